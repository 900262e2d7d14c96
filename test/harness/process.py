# SPDX-License-Identifier: Apache-2.0
"""Runs a child process and reads its output."""

import collections
import contextlib
import os
import pathlib
import queue
import re
import signal
import subprocess
import threading
import time

from .waiting import TIMEOUT

TAIL_LINES_MAX = 40


def cpu_seconds(pid):
    """Returns the user and system time of a process that has not been reaped."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Process:
    """A child process whose output lines can be awaited. `lines` holds those that have been read so far.

    `timeout` is the default for all waits. `log` names a file that gets a copy of the output. `on_line`
    receives the lines on another thread instead of next_line(), and None at their end. The other options are
    those of subprocess.Popen.
    """

    def __init__(self, *args, timeout=TIMEOUT, log=None, on_line=None, **options):
        self.args, self.timeout, self.lines = [str(arg) for arg in args], timeout, []
        self._unread, self._tail = queue.Queue(), collections.deque(maxlen=TAIL_LINES_MAX)
        self.began = time.monotonic()
        self.child = subprocess.Popen(self.args, stdout=subprocess.PIPE, encoding="utf-8", errors="replace",
                                      **{"stdin": subprocess.PIPE, "stderr": subprocess.STDOUT, **options})
        self.pid, self.stdin = self.child.pid, self.child.stdin
        self._reader = threading.Thread(target=self._read, args=(log, on_line or self._unread.put),
                                        daemon=True)
        self._reader.start()

    def _read(self, log, deliver):
        copy = open(log, "w", buffering=1, encoding="utf-8") if log else contextlib.nullcontext()
        with self.child.stdout as output, copy:
            for line in output:
                if log:
                    copy.write(line)
                self._tail.append(line)
                deliver(line.rstrip("\n"))
        deliver(None)

    def tail(self, count=TAIL_LINES_MAX):
        """Returns the end of the output as text, whether or not it has been read."""
        return "".join(list(self._tail)[-count:])

    def _failure(self, problem):
        state = "is still running" if self.running() else f"exited with {self.child.returncode}"
        return AssertionError(f"{self.args[0]} {problem}; it {state}, and its last lines are:\n{self.tail()}")

    def _deadline(self, timeout):
        return time.monotonic() + (self.timeout if timeout is None else timeout)

    def _take(self, deadline):
        try:
            line = self._unread.get(timeout=max(0.0, deadline - time.monotonic()))
        except queue.Empty:
            return None
        if line is None:
            self._unread.put(None)  # Later reads must see the end too.
        return line

    def next_line(self, deadline):
        """Returns the next line, or None at the end of the output or at the deadline."""
        if (line := self._take(deadline)) is not None:
            self.lines.append(line)
        return line

    def skip_lines(self):
        """Discards the output that has not been read yet."""
        while self._take(0) is not None:
            pass

    def drain(self, timeout=None):
        """Reads to the end of the output; returns every line so far."""
        deadline = self._deadline(timeout)
        while self.next_line(deadline) is not None:
            pass
        return self.lines

    def wait_for(self, pattern, timeout=None):
        """Reads up to the next line that matches, and returns the match."""
        deadline = self._deadline(timeout)
        while (line := self.next_line(deadline)) is not None:
            if match := re.search(pattern, line):
                return match
        raise self._failure(f"never printed /{pattern}/")

    def await_boot(self, pattern="boot success"):
        """Waits until an OrbitMQ or Apache server is ready. It may have been awaited before."""
        matches = filter(None, (re.search(pattern, line) for line in self.lines))
        return next(matches, None) or self.wait_for(pattern)

    def await_namesrv(self):
        """Like await_boot(), and returns the NameServer's address."""
        return self.await_boot(r"Name Server boot success.* (\S+)$")[1]

    def await_broker(self):
        """Like await_boot(), and returns the broker's advertised address."""
        return self.await_boot(r"broker\[.*, (\S+)\] boot success")[1]

    def running(self):
        return self.child.poll() is None

    def resident_mib(self):
        """Returns the resident memory without mapped files, rounded down."""
        with open(f"/proc/{self.pid}/status", encoding="utf-8") as status:
            return int(re.search(r"RssAnon:\s*(\d+)", status.read())[1]) >> 10

    def signal(self, number):
        """Does nothing if the process has exited."""
        self.child.send_signal(number)

    def terminate(self):
        self.signal(signal.SIGTERM)

    def wait(self, timeout=None):
        """Waits for the process to exit; returns the exit code."""
        try:
            return self.child.wait(self.timeout if timeout is None else timeout)
        except subprocess.TimeoutExpired as error:
            raise self._failure(f"did not exit within {error.timeout} s") from None

    def stop(self, timeout=None):
        """Shuts the process down gracefully, or kills it after the timeout; returns the exit code."""
        self.terminate()
        with contextlib.suppress(AssertionError):
            self.wait(timeout)
        return self.kill()

    def kill(self):
        """Kills the process unless it has exited, and collects its output; returns the exit code."""
        self.child.kill()
        self.child.wait()
        self._reader.join(5)  # A descendant may keep the pipe open.
        if self.stdin:
            with contextlib.suppress(BrokenPipeError):
                self.stdin.close()
        return self.child.returncode
