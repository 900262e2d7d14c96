#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Upgrades installations of 0.2.0's Debian packages under load, on machines with systemd. Requires root.

Each is upgraded, rolled back, upgraded again and raised to level 3, with the steps in the changelog.
WORK_DIR keeps the machines' Debian between runs.

usage: package_upgrade.py BIN_DIR E2E_CLIENT WORK_DIR [CASE...]
"""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

sys.path.extend([f"{sys.path[0]}/..", f"{sys.path[0]}/../e2e"])

from cluster_load import Load
from failover import COPIES_PER_ATTEMPT
from generated_cluster import BIN
from harness import case, eventually, isolate, run_cases, wire
from harness.machines import MACHINE, MachineSandbox
from harness.network import INSIDE, NETWORK, execute, make_hub
from old_release import OLD_RELEASE, old_tree
from systemd_site import Site

CLIENT, WORK = (pathlib.Path(path).resolve() for path in sys.argv[2:4])
UNITS = {"mqnamesrv": "orbitmq-namesrv", "mqbroker": "orbitmq-broker@broker-a"}
FILES = "/etc/orbitmq/namesrv.conf /etc/orbitmq/broker-a.conf"


class Installation(Site):
    """Hosts with the old packages installed, and with those of both releases in /srv."""

    def __init__(self, sandbox, host_count):
        super().__init__(sandbox)
        self.boot([WORK / "packages"] * host_count, WORK / "debian")
        for host in self.hosts:
            self.on(host, "dpkg -i /srv/old/*.deb")
        (self.home / "bin/mqadmin").symlink_to(old_tree() / "bin/mqadmin")

    def upgrade_workstation(self):
        (self.home / "bin/mqadmin").unlink()

    def expect(self, age, level):
        current = json.loads(self.run("mqadmin", "--version", "--json"))["version"]
        servers = json.loads(self.mqadmin("formatLevel", "--json"))["servers"]
        release = OLD_RELEASE if age == "old" else current
        assert {server["release"] for server in servers} == {release}, servers
        assert {server["formatLevel"] for server in servers if server["formatLevel"]} == {level}, servers


@case
def cluster_of_init_cluster(sandbox):
    site = Installation(sandbox, 3)
    site.init("--host", ",".join(site.hosts), "--console", "mq1")
    site.deploy()
    site.await_health(3)
    site.start_load()
    site.upgrade_workstation()
    site.deploy(*site.init())
    for age in ("new", "old", "new"):
        site.script("restart", "--linger", 1, "--install", *(WORK / "packages/srv" / age).glob("*.deb"))
        site.expect(age, 2)
        site.expect_progress()
    site.mqadmin("raiseFormatLevel", "--level", 3, "--yes")
    site.expect("new", 3)
    site.await_health(3)
    site.expect_progress()
    site.finish_load("broker-a")


class Pair(Installation):
    """A master and a slave without access control, set up as in the manual of 0.2.0."""

    def __init__(self, sandbox):
        super().__init__(sandbox, 2)
        self.addresses = {host: f"{NETWORK}.{number}" for number, host in enumerate(self.hosts, 11)}
        self.namesrv = ";".join(f"{address}:9876" for address in self.addresses.values())
        for broker_id, (host, role) in enumerate(zip(self.hosts, ("SYNC_MASTER", "SLAVE"), strict=True)):
            changes = (f"s/^brokerId=.*/brokerId={broker_id}/", f"s/^brokerRole=.*/brokerRole={role}/",
                       f"s/^#brokerIP1=.*/brokerIP1={self.addresses[host]}/",
                       f"s/^namesrvAddr=.*/namesrvAddr={self.namesrv}/", "s/=ASYNC_FLUSH/=SYNC_FLUSH/")
            self.on(host, f"sed -i '{'; '.join(changes)}' /etc/orbitmq/broker-a.conf && "
                          f"systemctl enable --now {' '.join(UNITS.values())}")
        self.leader, self.follower = self.hosts
        self.await_slave()
        sender = {"first": 0, "window": 32, "rate": 50, "defaults": "yes"}
        self.load = Load(sandbox, self.namesrv, {"broker-a": self.broker(self.leader)}, [sender],
                         COPIES_PER_ATTEMPT)
        self.load.await_progress()

    def mqadmin(self, *args, **options):
        return self.run("mqadmin", *args, "-n", self.namesrv, **options)

    def broker(self, host):
        return f"{self.addresses[host]}:10911"

    def await_slave(self):
        def in_sync():
            status = self.mqadmin("haStatus", "-b", self.broker(self.leader))
            assert re.search(rf"{self.addresses[self.follower]}.*\bOK\b", status), status

        eventually(in_sync, interval=0.5)

    def roll(self, install):
        """Calls `install(host)` for the slave's host, and after a switch for the former master's."""
        install(self.follower)
        self.await_slave()
        self.load.await_progress()
        self.mqadmin("switchMaster", "-b", "broker-a", "--yes")
        self.leader, self.follower = self.follower, self.leader
        self.load.masters["broker-a"] = self.broker(self.leader)
        self.load.await_progress()
        install(self.follower)
        self.await_slave()
        self.load.await_progress()
        self.load.compare()

    def allow_anonymous(self, host):
        self.on(host, f"echo allowAnonymous=true | tee -a {FILES}")

    def upgrade_unprepared(self, host):
        ids = f"systemctl show -p InvocationID {' '.join(UNITS.values())}"
        before = self.on(host, ids)
        output = self.on(host, "dpkg -i /srv/new/*.deb 2>&1")
        assert "allowAnonymous=true" in output and self.on(host, ids) == before, output
        self.allow_anonymous(host)
        commands = re.findall(r"^  (mq\w+ --check-restart .*)", output, re.M)
        assert len(commands) == len(UNITS), output
        for command in commands:
            self.on(host, command)

    def roll_back(self, host):
        self.on(host, f"sed -i /^allowAnonymous/d {FILES} && dpkg -i /srv/old/*.deb")

    def upgrade_prepared(self, host):
        self.allow_anonymous(host)
        output = self.on(host, "dpkg -i /srv/new/*.deb 2>&1")
        assert "warning" not in output, output


@case
def open_master_and_slave(sandbox):
    wire.credentials = None
    pair = Pair(sandbox)
    pair.upgrade_workstation()
    for age, install in (("new", pair.upgrade_unprepared), ("old", pair.roll_back),
                         ("new", pair.upgrade_prepared)):
        pair.roll(install)
        pair.expect(age, 1)
    pair.mqadmin("raiseFormatLevel", "--level", 3, "--yes")
    pair.expect("new", 3)
    pair.load.await_progress()
    pair.mqadmin("doctor")
    pair.load.finish()


def prepare():
    """Builds both releases' packages, and a Debian that has their dependencies."""
    shutil.rmtree(WORK / "packages", ignore_errors=True)
    dependencies = set()
    for age, tree in (("old", old_tree()), ("new", BIN.parent)):
        target = WORK / "packages/srv" / age
        # The install script only checks that the SDK's files exist too.
        subprocess.run(["cpack", "-B", target, "-D", "CPACK_COMPONENTS_ALL=server;tools",
                        "-D", "CPACK_INSTALL_SCRIPTS="], cwd=tree, check=True)
        shutil.rmtree(target / "_CPack_Packages")
        for package in target.glob("*.deb"):
            entries = execute("dpkg-deb", "-f", package, "Depends").split(",")
            dependencies.update(entry.split()[0] for entry in entries)
    subprocess.run(["unshare", "--mount", MACHINE, "image", WORK / "debian", "", *dependencies], check=True)


if __name__ == "__main__":
    WORK.mkdir(parents=True, exist_ok=True)
    os.environ.setdefault("TMPDIR", str(WORK))  # /tmp may be an overlay itself, or too small.
    if INSIDE not in os.environ:
        prepare()
    isolate("--net", "--mount", scratch=True)
    make_hub()
    sys.exit(run_cases(lambda workdir: MachineSandbox(workdir, (None, None, CLIENT)), sys.argv[4:]))
