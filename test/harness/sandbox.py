# SPDX-License-Identifier: Apache-2.0
"""The processes of one test, which are always cleaned up."""

import re
import time

from .process import Process
from .waiting import TIMEOUT, until

# Lets a broker run on a large disk that is nearly full, as a standalone one does.
SHARED_DISK = f"--set=diskRatioBaseBytes={20 << 30}"


class Sandbox:
    """A private directory and the processes started for it.

    `programs` are the paths of mqnamesrv, mqbroker and e2e_client, and `timeout` is that of the processes.
    """

    def __init__(self, workdir, programs=(None, None, None), timeout=TIMEOUT):
        self.namesrv_program, self.broker_program, self.client_program = programs
        self.workdir, self.timeout = workdir, timeout
        self.started = []

    def start(self, *args, **options):
        has_base = "--standalone" in args or any("diskRatioBaseBytes=" in str(word) for word in args)
        if any(str(word).endswith("/mqbroker") for word in args) and not has_base:
            args = (*args, SHARED_DISK)
        process = Process(*args, timeout=self.timeout, **options)
        self.started.append(process)
        return process

    def close(self):
        for process in self.started:
            process.kill()

    def namesrv(self, port=0, settings=(), arguments=()):
        """Starts a NameServer; returns the process and its address."""
        overrides = ",".join([f"listenPort={port}", "bindAddress=127.0.0.1", *settings])
        process = self.start(self.namesrv_program, "--set=" + overrides, *arguments)
        return process, process.await_namesrv()

    def broker_process(self, namesrv, name="e2e", data="data", port=0, settings=(), arguments=(),
                       flush="SYNC_FLUSH"):
        """Starts a broker without waiting for it to be ready. With `flush` None, it uses its default."""
        overrides = ",".join([f"listenPort={port}", "brokerIP1=127.0.0.1", "bindAddress=127.0.0.1",
                              f"brokerName={name}", *([f"flushDiskType={flush}"] if flush else []),
                              *settings])
        return self.start(self.broker_program, f"--data-dir={self.workdir}/{data}", "-n=" + namesrv,
                          "--set=" + overrides, *arguments)

    def broker(self, namesrv, **options):
        """Starts a broker, with synchronous flush by default; returns the process and its port."""
        process = self.broker_process(namesrv, **options)
        return process, int(process.await_broker().removeprefix("127.0.0.1:"))

    def client(self, command, environment=(), **options):
        """Starts e2e_client. `environment` has additional variables as NAME=VALUE."""
        return self.start(*(("env", *environment) if environment else ()), self.client_program, command,
                          *(f"{key}={value}" for key, value in options.items()))

    def await_route(self, namesrv, topic, queue_count=r"\d+"):
        """Waits until the topic has a route, optionally with this many queues; returns the seconds waited."""
        def answer():
            return "\n".join(self.client("queues", namesrv=namesrv, topic=topic).drain())

        began = time.monotonic()
        until(lambda: re.search(f"^queues {queue_count}$", answer(), re.M), TIMEOUT,
              lambda: f"{topic} has {queue_count} queues: {answer()}", interval=0)
        return time.monotonic() - began

    def send(self, namesrv, topic, numbers, **options):
        """Sends the numbered messages; returns the numbers that were acknowledged."""
        sender = self.client("send", namesrv=namesrv, topic=topic, first=numbers.start,
                             count=len(numbers), **options)
        return acked(sender.drain())

    def receive(self, namesrv, topic, group, expected, **options):
        """Consumes with a new group until all expected messages have arrived."""
        receiver = self.client("receive", namesrv=namesrv, topic=topic, group=group, **options)
        receive_all(receiver, expected, TIMEOUT)


def receive_all(receiver, expected, seconds):
    """Waits until `e2e_client receive` has all expected messages, and then lets it exit."""
    missing = set(expected)
    deadline = time.monotonic() + seconds
    while missing:
        line = receiver.next_line(deadline)
        assert line is not None, (f"{len(missing)} of {len(expected)} messages never arrived: "
                                  f"{sorted(missing)[:9]}")
        assert not line.startswith("corrupt"), line[:200]
        if line.startswith("got "):
            missing.discard(int(line[4:]))
    receiver.stdin.close()
    assert receiver.wait() == 0


def acked(lines):
    """Returns the acknowledged message numbers in a sender's output."""
    return {int(line.split()[1]) for line in lines if line.startswith("acked ")}
