#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Mirrors a ledger between two secured clusters through kills, then moves a consuming group to the target.

The mirror's users have only the rights that docs/operating/second-site.md lists.

usage: mirror_ledger.py BIN_DIR
"""

import concurrent.futures
import itertools
import os
import pathlib
import sys
import threading

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, Sandbox, case, eventually, run_cases, until, wire
from harness.sites import LEASE_SECONDS, Admin, Link, Site

BIN = pathlib.Path(sys.argv[1]).resolve()
TOPIC, GROUP, QUEUES = "ledger", "billing", 4
SHARED_RIGHTS = {"Group:TOOLS_CONSUMER": "Sub", "Topic:ledger": "Sub,Get"}
SOURCE_RIGHTS = {**SHARED_RIGHTS, "Group:orbitmq-mirror-*": "Sub,Get,Create", "Group:billing": "Get"}
TARGET_RIGHTS = {**SHARED_RIGHTS, "Topic:ledger": "Pub,Sub,Get,Create", "Group:orbitmq-mirror-*": "Get",
                 "Topic:orbitmq-mirror-*": "Pub,Sub,Get,Create", "Group:billing": "Sub,Get,Create"}


def add_mirror_context(site, rights):
    password, credentials = os.urandom(16).hex(), site.directory / "mirror.credentials"
    credentials.touch(mode=0o600)
    credentials.write_text(f"access_key=mirror\nsecret_key={password}\n")
    eventually(lambda: site.run("createUser", "-c", "DefaultCluster", "-u", "mirror", "-p", password))
    for resource, actions in rights.items():
        site.run("createAcl", "-c", "DefaultCluster", "-s", "User:mirror", "-r", resource, "-a", actions,
                 "-d", "Allow")
    site.add_context(f"{site.name}-mirror", *site.access[:2], "--credentials", credentials)


class Ledger:
    """Produces numbered entries at the source, a key to each queue, and consumes them a little behind."""

    def __init__(self, site):
        self.site, self.stopped = site, threading.Event()
        self.acknowledged, self.consumed = set(), set()

    def run(self):
        numbers, committed = itertools.count(), [0] * QUEUES
        while not self.stopped.wait(0.02):
            sends = [wire.send_request(TOPIC, str(number).encode(), {"__SHARDINGKEY": f"k{number % QUEUES}"},
                                       queueId=number % QUEUES, bornTimestamp=number)
                     for number in itertools.islice(numbers, 40)]
            queue = next(numbers) % QUEUES
            try:
                if all(reply.code == 0 for reply in self.site.calls(sends)):
                    self.acknowledged.update(body for _, _, body in sends)
                records = self.site.read(TOPIC, queue, committed[queue])[:-25]
                self.consumed.update(record["body"] for record in records)
                if records:
                    self.site.commit(GROUP, TOPIC, records[-1]["queueOffset"] + 1, queue)
                    committed[queue] = records[-1]["queueOffset"] + 1
            except (OSError, EOFError, AssertionError):
                continue  # The source is failing over.


@case
def ledger_survives_kills_and_a_switch(sandbox):
    admin = Admin(sandbox, BIN / "mqadmin")
    source, target = (Site(admin, name, secured=True, replicas=3) for name in ("east", "west"))
    add_mirror_context(source, SOURCE_RIGHTS)
    add_mirror_context(target, TARGET_RIGHTS)
    eventually(lambda: source.topic(TOPIC, QUEUES))
    source.create_group(GROUP)
    link, ledger = Link(admin, "east-mirror", "west-mirror", TOPIC), Ledger(source)

    def await_copies():
        wanted = len(ledger.acknowledged) + 200
        until(lambda: sum(target.end(TOPIC, queue) for queue in range(QUEUES)) > wanted,
              2 * TIMEOUT + LEASE_SECONDS, lambda: f"the mirror catches up:\n{mirror.tail()}")

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        load = pool.submit(ledger.run)
        try:
            mirror = link.start()
            await_copies()
            for site in (target, source):
                victim = site.master()
                site.processes[victim].kill()
                await_copies()
                site.restart(victim)
            mirror.kill()
            mirror = link.start()
            await_copies()
        finally:
            ledger.stopped.set()
        load.result()

    def assert_same(read):
        for queue in range(QUEUES):
            assert read(target, queue) == read(source, queue), f"queue {queue}:\n{mirror.tail()}"

    eventually(lambda: assert_same(lambda site, queue: site.bodies(TOPIC, queue)))
    eventually(lambda: assert_same(lambda site, queue: site.offset(GROUP, TOPIC, queue)))
    until(lambda: mirror.metric("problems") == 0, what=mirror.tail)
    assert mirror.metric("lost_messages_total") == mirror.metric("rewinds_total") == 0, mirror.tail()
    checker = Link(admin, "east", "west", TOPIC)
    checker.words = (link.name, *checker.words[1:])
    until(lambda: checker.remaining() == {}, what=checker.remaining)
    for queue in range(QUEUES):
        rest = target.bodies(TOPIC, queue, target.offset(GROUP, TOPIC, queue))
        numbers = [int(body) for body in target.bodies(TOPIC, queue)]
        assert rest and numbers == sorted(set(numbers)), f"the key of queue {queue} is out of order"
        ledger.consumed.update(rest)
    assert ledger.acknowledged <= ledger.consumed, len(ledger.acknowledged - ledger.consumed)


if __name__ == "__main__":
    sys.exit(run_cases(lambda workdir: Sandbox(workdir, (BIN / "mqnamesrv", BIN / "mqbroker", None))))
