#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker without any option keeps every acknowledged message through power cuts, kill -9 and a disk that
another program fills (requires root).

usage: default_faults.py MQBROKER [ROUNDS [SEED [FILE_SYSTEM]]]
"""

import contextlib
import itertools
import random
import signal
import sys
import tempfile
import threading

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Report, Sandbox, isolate, until, wire
from harness.loop_disk import LoopDisk
from harness.network import execute

ADDRESS = "127.0.0.1:10911"
SENDERS = 8
# The broker checks its disk every ten seconds.
DISK_CHECK_TIMEOUT = 60


class Campaign(Sandbox):
    def __init__(self, workdir, seed):
        super().__init__(workdir, (None, sys.argv[1], None))
        self.random = random.Random(seed)
        self.disk = LoopDisk(f"{workdir}/disk", 16, *sys.argv[4:5])
        self.numbers, self.acked, self.rejected = itertools.count(), set(), set()
        self.process = None

    def close(self):
        super().close()
        self.disk.close()

    def start_broker(self):
        self.process = self.start(self.broker_program, cwd=self.disk.path)
        self.process.await_broker()

    def send(self, connection):
        number = next(self.numbers)
        # Some client libraries set WAIT=false on every message.
        code = wire.send(connection, "orders", b"%d" % number, {"WAIT": ("true", "false")[number % 2]}).code
        if code == 0:
            self.acked.add(number)
        elif code == wire.SERVICE_NOT_AVAILABLE:
            self.rejected.add(number)
        return code

    def send_until(self, stop):
        with contextlib.suppress(OSError, EOFError), wire.Connection(ADDRESS) as connection:
            while not stop.is_set():
                if self.send(connection) != 0:
                    stop.wait(0.05)

    def await_acks(self):
        wanted = len(self.acked) + self.random.randrange(100, 2000)
        until(lambda: len(self.acked) >= wanted, DISK_CHECK_TIMEOUT, "sends succeed", interval=0.005)

    @contextlib.contextmanager
    def load(self):
        stop = threading.Event()
        senders = [threading.Thread(target=self.send_until, args=(stop,)) for _ in range(SENDERS)]
        for sender in senders:
            sender.start()
        try:
            yield
        finally:
            stop.set()
            for sender in senders:
                sender.join()

    def close_first_segment(self):
        """The newest segment is never deleted, so the first orders must be in an older one."""
        self.start_broker()
        with self.load():
            self.await_acks()
        with wire.Connection(ADDRESS) as connection:
            for _ in range(257):
                reply = wire.send(connection, "clicks", b"c" * (4 << 20), {})
                assert reply.code == 0, reply

    def crash(self, cut_power):
        if cut_power:
            self.process.signal(signal.SIGSTOP)
            self.disk.cut_power()
        self.process.kill()
        if cut_power:
            self.disk.power_on()

    def crash_under_load(self, cut_power):
        with self.load():
            self.await_acks()
            self.crash(cut_power)
        self.start_broker()
        self.verify()

    def fill_disk(self, cut_power):
        with self.load():
            before = len(self.rejected)
            self.disk.fill(self.random.uniform(0.93, 0.999))
            until(lambda: len(self.rejected) > before, DISK_CHECK_TIMEOUT, "sends are rejected")
            if cut_power:
                self.crash(cut_power)
        if cut_power:
            self.start_broker()
        self.verify()
        with self.load():
            self.disk.release()
            self.await_acks()
        self.verify()

    def verify(self):
        with wire.Connection(ADDRESS) as connection:
            wire.await_dispatch(connection)
            stored = [int(record["body"]) for record in wire.read_queue(connection, "orders", "checker")]
        lost = self.acked.difference(stored)
        assert not lost, f"{len(lost)} of {len(self.acked)} acknowledged messages are gone"
        assert len(stored) == len(set(stored)), "a message is stored twice"
        assert self.rejected.isdisjoint(stored), "a rejected message is stored"


def main():
    isolate("--net", "--mount", scratch=True)
    execute("ip", "link", "set", "lo", "up")
    rounds = int(sys.argv[2]) if len(sys.argv) > 2 else 1
    seed = int(sys.argv[3]) if len(sys.argv) > 3 else 1
    report = Report()
    with tempfile.TemporaryDirectory() as workdir, contextlib.closing(Campaign(workdir, seed)) as campaign:
        faults = [("power cut", campaign.crash_under_load, True)] * 4
        faults += [("kill -9", campaign.crash_under_load, False)] * 2
        faults += [("full disk", campaign.fill_disk, False)]
        faults += [("power cut on a full disk", campaign.fill_disk, True)]
        faults *= rounds
        campaign.random.shuffle(faults)
        report.case("a full segment", campaign.close_first_segment)
        for number, (name, fault, cut_power) in enumerate(faults):
            report.case(f"seed {seed}, fault {number}: {name}", fault, cut_power)
        print(f"{len(campaign.acked)} messages acknowledged, {len(campaign.rejected)} rejected")
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
