#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Upgrades a running cluster of release 0.2.0, turns on tiered storage, rolls it back and upgrades it again.

It follows docs/operating/upgrades.md, with access control and under load. No send may fail. The first upgrade
is at format level 1, and the rest at level 2, which both releases support. Requires root.
"""

import argparse
import contextlib
import json
import pathlib
import sys
import tempfile

sys.path[1:1] = [f"{sys.path[0]}/..", f"{sys.path[0]}/../e2e"]

from cluster_load import Load
from failover import COPIES_PER_ATTEMPT, DEFAULT_RATE, print_log_tails
from harness import CASES, TIMEOUT, Report, Sandbox, case, isolate, tiering
from harness.cluster import Group
from harness.logs import log_end
from harness.network import execute
from harness.s3_server import provide_s3_server
from old_release import OLD_RELEASE, old_tree


class Cluster:
    def __init__(self, sandbox, old, new):
        self.sandbox, self.old, self.new = sandbox, old, new
        self.s3 = tiering.start_bucket_for_hosts(sandbox)
        self.select(old)
        self.group = Group(sandbox, broker_settings=tiering.SMALL_FILES, secured=True)
        assert self.versions("release") == {OLD_RELEASE}, f"{old} has {self.versions('release')}"
        sender = {"first": 0, "window": 32, "rate": DEFAULT_RATE, "defaults": "yes"}
        self.load = Load(sandbox, self.group.namesrv, {self.group.name: self.group.master.broker}, [sender],
                         COPIES_PER_ATTEMPT)
        self.settle()

    def select(self, binaries):
        self.binaries = binaries
        self.sandbox.namesrv_program = binaries / "mqnamesrv"
        self.sandbox.broker_program = binaries / "mqbroker"

    def mqadmin(self, *args):
        return execute(self.binaries / "mqadmin", *args, "-n", self.group.namesrv, feed="")

    def versions(self, key):
        return {server[key] for server in json.loads(self.mqadmin("formatLevel", "--json"))["servers"]
                if server[key]}

    def settle(self, elections=0):
        self.group.await_healthy(self.group.epoch + elections)
        self.load.masters[self.group.name] = self.group.master.broker
        self.load.await_progress()
        self.load.compare()
        assert not self.load.journals.failures, f"sends failed: {dict(self.load.journals.failures)}"

    def stop(self, address, process):
        self.mqadmin("canStop", "-b", address, "--wait", TIMEOUT)
        assert process.stop() == 0, process.tail()
        self.load.await_progress()

    def restart_brokers(self):
        group = self.group
        for machine in [*group.others(group.master), group.master]:
            if machine is group.master:
                self.mqadmin("electMaster", "-bn", group.name, "-b", group.others(machine)[0].broker)
                self.settle(elections=1)
            self.stop(machine.broker, machine.broker_process)
            group.start_broker(machine)
            self.settle()

    def install(self, binaries):
        levels = self.versions("formatLevel")
        self.select(binaries)
        for machine in self.group.machines:
            self.stop(machine.namesrv, machine.namesrv_process)
            self.group.start_namesrv(machine)
            self.settle()
        self.restart_brokers()
        release = json.loads(execute(binaries / "mqadmin", "--version", "--json"))["version"]
        assert (self.versions("release"), self.versions("formatLevel")) == ({release}, levels)


@case
def upgrade(cluster):
    cluster.install(cluster.new)


@case
def raise_the_level(cluster):
    assert cluster.versions("formatLevel") == {1}
    cluster.mqadmin(*tiering.RAISE_LEVEL)
    assert cluster.versions("formatLevel") == {2}
    cluster.settle()


@case
def turn_on_tiered_storage(cluster):
    group = cluster.group
    group.broker_settings += (f"tieredStoreUrl={cluster.s3.address()}", tiering.SHORT_LOG)
    cluster.restart_brokers()
    end = log_end(group.master.broker)
    tiering.await_deleted(tiering.stores_of(group), end)
    print(f"        the first {end} log bytes have left all disks")
    cluster.settle()


@case
def roll_back(cluster):
    cluster.install(cluster.old)


@case
def upgrade_again(cluster):
    cluster.install(cluster.new)


@case
def every_message_is_read_back(cluster):
    load = cluster.load
    load.finish()
    assert not load.journals.failures
    cluster.sandbox.receive(cluster.group.namesrv, load.topic, "replay", load.journals.acked, journal="yes")
    cluster.mqadmin("archive", "-b", cluster.group.master.broker, "--verify", "--content")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tree", type=pathlib.Path, help="the build directory of the new release")
    tree = parser.parse_args().tree.resolve()
    old = old_tree() / "bin"
    provide_s3_server()
    isolate("--net")
    report = Report()
    with report.guard("startup"), tempfile.TemporaryDirectory() as workdir:
        with contextlib.closing(Sandbox(workdir, (None, None, tree / "test-bin/e2e_client"))) as sandbox:
            cluster = Cluster(sandbox, old, tree / "bin")
            if not all(report.case(step.__name__, step, cluster) for step in CASES):
                print_log_tails(workdir)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
