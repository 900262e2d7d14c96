#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Repeatedly kills a real broker (kill -9) while real producers send to it.

usage: kill_loop.py MQNAMESRV MQBROKER E2E_CLIENT [--cycles N] [--seed S]

The producers record each attempt and its outcome in a journal (journal_sender.h). After each kill the broker
restarts, alternating between synchronous and asynchronous flush (the page cache outlives a killed process).
Some cycles kill it again during recovery. Every queue is then scanned: each acknowledged message must be at
its acknowledged position, a message may be stored twice only if it was sent twice, and no message may be
corrupt or unknown. Each cycle counts as a test case.
"""

import argparse
import contextlib
import pathlib
import random
import signal
import sys
import tempfile
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Report, Sandbox, wire
from journals import Journals, Scan, assert_none, duplicated, lost, stop_senders

TOPIC = "killed"
# Small files, so that kills also hit the broker while it rolls over to new files.
SETTINGS = ("mappedFileSizeCommitLog=1048576", "maxMessageSize=65536", "mappedFileSizeConsumeQueue=20000",
            "maxHashSlotNum=1000", "maxIndexNum=5000", "defaultTopicQueueNums=4")
SENDERS = ((0, 32), (1_000_000_000, 32), (2_000_000_000, 1))  # (first message number, sends in flight)
KILL_AGAIN_EVERY = 5


class Loop:
    """The state of one run."""

    def __init__(self, sandbox, seed):
        self.sandbox = sandbox
        self.random = random.Random(seed)
        self.broker = None
        self.port = 0
        self.namesrv = ""
        self.senders = []
        self.journals = None
        self.scan = Scan(TOPIC)
        self.restart_seconds = []

    def start_broker(self, cycle):
        """Starts the broker. In some cycles, first starts one and kills it during recovery."""
        options = {"port": self.port, "settings": SETTINGS,
                   "flush": "SYNC_FLUSH" if cycle % 2 == 0 else "ASYNC_FLUSH"}
        if cycle % KILL_AGAIN_EVERY == KILL_AGAIN_EVERY - 1:
            interrupted = self.sandbox.broker_process(self.namesrv, **options)
            interrupted.next_line(time.monotonic() + self.random.random() / 50)
            interrupted.kill()
        began = time.monotonic()
        self.broker, self.port = self.sandbox.broker(self.namesrv, **options)
        self.restart_seconds.append(time.monotonic() - began)

    def begin(self):
        """Starts the servers and the senders."""
        _, self.namesrv = self.sandbox.namesrv()
        self.start_broker(0)
        paths = []
        for first, window in SENDERS:
            paths.append(f"{self.sandbox.workdir}/journal{first}")
            pathlib.Path(paths[-1]).touch()
            self.senders.append(self.sandbox.client("journal", namesrv=self.namesrv, topic=TOPIC, first=first,
                                                    window=window, file=paths[-1]))
        self.journals = Journals(paths)

    def cycle(self, number):
        """Waits for some load, kills and restarts the broker, and verifies its queues."""
        for sender in self.senders:
            sender.skip_lines()  # Discard output from before the restart.
        for _ in range(self.random.randint(1, 20)):
            self.senders[self.random.randrange(2)].wait_for("^progress")
        self.broker.kill()
        # The broker's last acknowledgements reach the journals only once the senders see their connections
        # close. The next cycle verifies any that are late.
        self.start_broker(number)
        # Pause the senders: on an idle machine they would send faster than this script can read.
        for sender in self.senders:
            sender.signal(signal.SIGSTOP)
        try:
            self.compare()
        finally:
            for sender in self.senders:
                sender.signal(signal.SIGCONT)

    def compare(self):
        """Checks that every acknowledged message is stored, and that every stored message was sent."""
        self.journals.catch_up()
        acked, self.journals.fresh = self.journals.fresh, []
        with wire.Connection(f"127.0.0.1:{self.port}") as connection:
            wire.await_dispatch(connection)
        self.scan.update({"e2e": f"127.0.0.1:{self.port}"})
        assert_none(lost(acked, self.scan))
        self.journals.catch_up()
        found, self.scan.fresh = self.scan.fresh, []
        assert_none(duplicated(found, self.journals, self.scan))

    def finish(self):
        """Lets the senders finish, restarts the broker gracefully, and rescans all queues from the start."""
        stop_senders(self.senders, self.journals)
        assert self.broker.stop() == 0
        self.start_broker(0)
        self.scan = Scan(TOPIC)
        self.scan.update({"e2e": f"127.0.0.1:{self.port}"})
        assert_none(lost(self.journals.acked.items(), self.scan))
        assert_none(duplicated(self.scan.found, self.journals, self.scan))

    def report(self):
        """Prints the statistics of the run."""
        stored = sum(len(positions) for positions in self.scan.found.values())
        print(f"{len(self.journals.acked)} messages acknowledged, 0 lost, 0 corrupt; {stored} stored, "
              f"{stored - len(self.scan.found)} of them duplicates from attempts that got no response; "
              f"{sum(self.journals.attempts.values())} attempts, failed: {dict(self.journals.failures)}; "
              f"slowest start {max(self.restart_seconds) * 1000:.0f} ms")


def run(report, loop, cycles):
    """Stops at the first failure."""
    loop.begin()
    for number in range(1, cycles + 1):
        if not report.case(f"cycle {number}", loop.cycle, number):
            return
        if number % 10 == 0:
            print(f"cycle {number}: {len(loop.journals.acked)} acknowledged", flush=True)
    if report.case("final scan", loop.finish):
        loop.report()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("programs", nargs=3)
    parser.add_argument("--cycles", type=int, default=50)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    began, report = time.monotonic(), Report(quiet=True)
    with tempfile.TemporaryDirectory() as workdir:
        with contextlib.closing(Sandbox(workdir, args.programs)) as sandbox:
            with report.guard("setup"):
                run(report, Loop(sandbox, args.seed), args.cycles)
            if report.failed:
                for process in sandbox.started[-6:]:
                    print(f"last lines of {process.args[0]}:\n{process.tail(5)}")
    print(f"{args.cycles} cycles with seed {args.seed} took {time.monotonic() - began:.0f} s")
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
