# SPDX-License-Identifier: Apache-2.0
"""Starts the processes under test on free ports, reads their output, and always cleans them up."""

import queue
import re
import signal
import subprocess
import tempfile
import threading
import time

# Seconds to wait for an expected event; generous, because the machine may be busy.
TIMEOUT = 40


class Process:
    """A child process whose output lines can be awaited."""

    def __init__(self, args):
        self.args = [str(arg) for arg in args]
        self.began = time.monotonic()
        self.child = subprocess.Popen(self.args, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                      stderr=subprocess.STDOUT, text=True, errors="replace")
        self.lines = []
        self.unread = queue.Queue()
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        for line in self.child.stdout:
            self.unread.put(line.rstrip("\n"))
        self.unread.put(None)

    def next_line(self, deadline):
        """Returns the next line, or None at the end of the output or at the deadline."""
        try:
            line = self.unread.get(timeout=max(0.0, deadline - time.monotonic()))
        except queue.Empty:
            return None
        if line is not None:
            self.lines.append(line)
        return line

    def wait_for(self, pattern, timeout=TIMEOUT):
        """Returns the match for the first matching line, or raises AssertionError with the output."""
        deadline = time.monotonic() + timeout
        while (line := self.next_line(deadline)) is not None:
            match = re.search(pattern, line)
            if match:
                return match
        raise AssertionError(f"{self.args[0]} never printed /{pattern}/; its last lines:\n  "
                             + "\n  ".join(self.lines[-8:]))

    def skip_lines(self):
        """Discards the output that has not been read yet."""
        try:
            while self.unread.get_nowait() is not None:
                pass
        except queue.Empty:
            pass

    def drain(self, timeout=TIMEOUT):
        """Reads to the end of the output; returns every line so far."""
        deadline = time.monotonic() + timeout
        while self.next_line(deadline) is not None:
            pass
        return self.lines

    def signal(self, number):
        self.child.send_signal(number)

    def wait(self, timeout=TIMEOUT):
        """Waits for the process to exit; returns the exit code."""
        return self.child.wait(timeout)

    def stop(self):
        """Shuts the process down gracefully; returns the exit code."""
        self.signal(signal.SIGTERM)
        return self.wait()

    def kill(self):
        """Kills the process and closes its pipes."""
        if self.child.poll() is None:
            self.child.kill()
        self.child.wait()
        self.reader.join(5)
        self.child.stdin.close()
        self.child.stdout.close()


class Sandbox:
    """The environment of one test: the binaries, a private directory, and the processes it started."""

    def __init__(self, programs, workdir):
        self.namesrv_program, self.broker_program, self.client_program = programs
        self.workdir = workdir
        self.started = []

    def start(self, *args):
        process = Process(args)
        self.started.append(process)
        return process

    def close(self):
        for process in self.started:
            process.kill()

    def namesrv(self, port=0, settings=()):
        """Starts a NameServer; returns the process and its address."""
        overrides = ",".join([f"listenPort={port}", "bindAddress=127.0.0.1", *settings])
        process = self.start(self.namesrv_program, "--set=" + overrides)
        port = process.wait_for(r"Name Server boot success.*:(\d+)$").group(1)
        return process, f"127.0.0.1:{port}"

    def broker_process(self, namesrv, data="data", port=0, settings=(), arguments=(), flush="SYNC_FLUSH"):
        """Starts a broker without waiting for it to be ready."""
        overrides = ",".join([f"listenPort={port}", "brokerIP1=127.0.0.1", "bindAddress=127.0.0.1",
                              "brokerName=e2e", f"flushDiskType={flush}", *settings])
        return self.start(self.broker_program, f"--data-dir={self.workdir}/{data}", "-n=" + namesrv,
                          "--set=" + overrides, *arguments)

    def broker(self, namesrv, **options):
        """Starts a broker, with synchronous flush by default; returns the process and its port."""
        process = self.broker_process(namesrv, **options)
        return process, int(process.wait_for(r"127\.0\.0\.1:(\d+)\] boot success").group(1))

    def client(self, command, environment=(), **options):
        """Starts e2e_client. `environment` has additional variables as NAME=VALUE."""
        return self.start(*(("env", *environment) if environment else ()), self.client_program, command,
                          *(f"{key}={value}" for key, value in options.items()))

    def await_route(self, namesrv, topic, timeout=TIMEOUT, **options):
        """Waits until the NameServer has a route for the topic; returns the elapsed seconds."""
        began = time.monotonic()
        while True:
            lines = self.client("queues", namesrv=namesrv, topic=topic, **options).drain()
            if any(line.startswith("queues ") for line in lines):
                return time.monotonic() - began
            assert time.monotonic() - began < timeout, f"no route to {topic}: {lines}"

    def send(self, namesrv, topic, numbers, **options):
        """Sends the numbered messages; returns the numbers that were acknowledged."""
        sender = self.client("send", namesrv=namesrv, topic=topic, first=numbers.start,
                             count=len(numbers), **options)
        return acked(sender.drain())

    def receive(self, namesrv, topic, group, expected, **options):
        """Consumes with a new group until all expected messages have arrived."""
        receiver = self.client("receive", namesrv=namesrv, topic=topic, group=group, **options)
        missing = set(expected)
        deadline = time.monotonic() + TIMEOUT
        while missing:
            line = receiver.next_line(deadline)
            assert line is not None, (f"{len(missing)} of {len(expected)} messages never arrived: "
                                      f"{sorted(missing)[:9]}")
            assert not line.startswith("corrupt"), line
            if line.startswith("got "):
                missing.discard(int(line[4:]))
        receiver.child.stdin.close()
        assert receiver.wait() == 0


def acked(lines):
    """Returns the acknowledged message numbers in a sender's output."""
    return {int(line.split()[1]) for line in lines if line.startswith("acked ")}


def run_cases(cases, new_sandbox):
    """Runs each (name, function) case in its own new_sandbox(workdir); returns the exit code."""
    passed = failed = 0
    for name, function in cases:
        began = time.monotonic()
        with tempfile.TemporaryDirectory() as workdir:
            sandbox = new_sandbox(workdir)
            try:
                function(sandbox)
                passed += 1
                print(f"ok      {name} ({time.monotonic() - began:.1f} s)", flush=True)
            except (AssertionError, subprocess.SubprocessError, OSError, EOFError, ValueError) as error:
                failed += 1
                print(f"FAILED  {name}: {error}", flush=True)
            finally:
                sandbox.close()
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


def select_cases(functions, names):
    """Returns the named functions, or all if `names` is empty, as cases for run_cases."""
    return [(function.__name__, function) for function in functions
            if not names or function.__name__ in names]
