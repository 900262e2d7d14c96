#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests mqadmin while the controllers take over users and quotas. Each case builds on the previous ones.

usage: mqadmin_cluster_users_test.py BIN_DIR [CASE...]
"""

import json
import sys
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, Fixture, main
from harness import case, free_ports

GROUPS = ("broker-a", "broker-b")


class TakeoverFixture(Fixture):
    """A secured NameServer and controller, and two single brokers that do not use the controller yet."""

    def start(self):
        self.secure()
        self.controller = f"127.0.0.1:{free_ports(1)}"
        self.controller_process = self.sandbox.start(
            self.binaries / "mqcontroller", *self.options,
            f"--set=controllerDLegerGroup=g,controllerDLegerPeers=n0-{self.controller},bindAddress=127.0.0.1,"
            f"controllerDLegerSelfId=n0,controllerStorePath={self.workdir}/controller")
        self.controller_process.await_boot()
        self.start_namesrv(flags=self.options)
        self.processes, self.addresses, self.metrics = {}, {}, {}
        for name in GROUPS:
            self.start_group(name)

    def start_group(self, name, settings=""):
        self.metrics[name] = free_ports(1)
        settings += f",metricsExporterType=PROM,metricsPromExporterPort={self.metrics[name]}"
        self.processes[name] = self.launch_broker(name, name, settings, self.options)
        self.addresses[name] = self.processes[name].await_broker()
        self.until(lambda: self.call("health", "--ready", f"127.0.0.1:{self.metrics[name]}").returncode == 0)

    def start_elected(self, name):
        self.start_group(name, f",enableControllerMode=true,controllerAddr={self.controller}")

    def users(self, name):
        return [user["name"] for user in self.json("listUser", "-b", self.addresses[name])["users"]]

    def findings(self):
        report = json.loads(self.call("doctor", "--json").stdout)
        return " ".join(row["finding"] for row in report["findings"])


@case
def doctor_compares_the_quotas_of_separate_groups(fixture):
    for name, user, rate in zip(GROUPS, ("alice", "bob"), (100, 200)):
        target = ("-b", fixture.addresses[name])
        fixture.run("createUser", *target, "-u", user, "-p", "s3cret")
        fixture.run("createUser", *target, "-u", "shop", "-p", f"s3cret-{name}")
        fixture.run("updateQuota", *target, "-t", "orders", "--sendMessages", rate)
    assert "quotas differ from those of broker-a" in fixture.findings()


@case
def takeover_lists_the_differences(fixture):
    for name in GROUPS:
        fixture.processes[name].stop()
        fixture.start_elected(name)
        fixture.until(lambda: fixture.call("reconcileAccess").returncode in (0, 5))
    fixture.until(lambda: fixture.findings().count("conflicts with the controllers'") == 2)
    rows = fixture.json("reconcileAccess", code=5)["differences"]
    assert [(row["name"], row["value"]) for row in rows if row["heldBy"] == ["broker-b"]] == [
        ("topic:orders", "sendMessages 200"), ("alice", None), ("bob", "Normal, password #1"),
        ("shop", "Normal, password #2")], rows
    assert "reconcileAccess" in fixture.call("deleteUser", "-c", CLUSTER, "-u", "shop").stderr


@case
def the_operator_chooses(fixture):
    assert "broker-b" in fixture.run("reconcileAccess", "--keep", "broker-x", code=2).stderr
    preview = fixture.run("reconcileAccess", "--keep", "broker-b", "--dry-run")
    assert "deletes the users alice" in preview.stderr
    fixture.run("reconcileAccess", code=5)
    fixture.run("reconcileAccess", "--keep", "broker-b", "--merge")
    fixture.until(lambda: all(fixture.users(name) == ["admin", "alice", "bob", "shop"] for name in GROUPS))
    assert fixture.json("reconcileAccess")["differences"] == []
    assert [row["capacity"] for row in fixture.json("quotas")["quotas"]] == [200, 200]


@case
def doctor_reports_a_nameserver_that_does_not_know_the_controllers(fixture):
    assert f"does not have the users of {CLUSTER}" in fixture.findings()


@case
def a_group_that_was_down_gets_the_change(fixture):
    assert len(fixture.json("deleteUser", "-c", CLUSTER, "-u", "alice")["messages"]) == 1
    fixture.processes["broker-a"].stop()
    fixture.run("deleteUser", "-c", CLUSTER, "-u", "bob")
    fixture.start_elected("broker-a")
    assert fixture.users("broker-a") == ["admin", "shop"]


@case
def without_the_controllers_only_changes_fail(fixture):
    fixture.controller_process.stop()
    assert "nothing was changed" in fixture.call("deleteUser", "-c", CLUSTER, "-u", "shop").stderr
    fixture.until(lambda: f"its copy of the users of {CLUSTER} is " in fixture.findings())
    assert fixture.users("broker-b") == ["admin", "shop"]
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{fixture.metrics['broker-b']}/metrics") as response:
        lines = response.read().decode().splitlines()
    ages = [int(line.split()[-1]) for line in lines if line.startswith("rocketmq_cluster_table_age_seconds")]
    assert len(ages) == 2 and min(ages) > 0, ages


if __name__ == "__main__":
    sys.exit(main(TakeoverFixture))
