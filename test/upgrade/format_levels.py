#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Upgrades a secured cluster to the programs in test-bin/next. Each case builds on the previous ones.

usage: format_levels.py BIN_DIR [CASE...]
"""

import re
import subprocess
import sys
import urllib.request

sys.path[1:1] = [f"{sys.path[0]}/..", f"{sys.path[0]}/../tools"]

from fixture import TIMEOUT, Fixture, main
from harness import case, free_ports

# The group "a" has a controller, and the group "s" has static roles.
BROKERS = ("a0", "a1", "s0", "s1")
LEVEL, NEXT_LEVEL = 3, 4  # The highest levels of this release and of next_release.h.
RAISE = ("raiseFormatLevel", "--level", NEXT_LEVEL)


class UpgradedCluster(Fixture):
    def start(self):
        self.secure()
        self.old, self.next = self.binaries, self.binaries.parent / "test-bin/next"
        first = free_ports(25)
        self.ports = {name: first + 5 * index + 2 for index, name in enumerate(("n", *BROKERS))}
        self.namesrv = self.environment["NAMESRV_ADDR"] = self.address("n")
        self.processes, self.sent = {}, set()
        self.install(self.old, *self.ports)
        self.run("updateTopic", "-c", "DefaultCluster", "-t", "T", "-r", 1, "-w", 1)

    def address(self, name, offset=0):
        return f"127.0.0.1:{self.ports[name] + offset}"

    def launch(self, release, name, data=None):
        controller, directory = self.address("n", 1), self.workdir / (data or name)
        settings = [f"listenPort={self.ports[name]}", "bindAddress=127.0.0.1", "metricsExporterType=PROM",
                    f"metricsPromExporterPort={self.ports[name] + 2}"]
        if name == "n":
            settings += ["enableControllerInNamesrv=true", f"controllerDLegerPeers=n0-{controller}",
                         "controllerDLegerGroup=g", "controllerDLegerSelfId=n0",
                         f"controllerStorePath={directory}", f"kvConfigPath={self.workdir}/kv/kvConfig.json"]
        else:
            settings += [f"storePathRootDir={directory}", f"brokerName={name[0]}", "brokerIP1=127.0.0.1",
                         f"namesrvAddr={self.namesrv}", "haSendHeartbeatInterval=500",
                         "mappedFileSizeCommitLog=8388608", "initialFormatLevel=1"]
            settings += {"s0": [], "s1": ["brokerRole=SLAVE", "brokerId=1"]}.get(
                name, ["enableControllerMode=true", f"controllerAddr={controller}"])
        program = release / ("mqnamesrv" if name == "n" else "mqbroker")
        self.processes[name] = self.sandbox.start(program, *self.options, "--set", ",".join(settings))
        return self.processes[name]

    def install(self, release, *names):
        for name in names:
            if name in self.processes:
                self.processes[name].stop()
            self.launch(release, name).await_boot()
        self.until(self.is_whole)

    def is_whole(self):
        listed = self.call("clusterList").stdout
        return (all(self.address(name) in listed for name in BROKERS)
                and self.call("doctor").returncode == 0)

    def versions(self, *keys):
        return {tuple(server[key] for key in keys) for server in self.json("formatLevel")["servers"]
                if server["kind"] != "namesrv"}

    def send(self):
        bodies = {f"message-{len(self.sent) + number}" for number in range(10)}
        self.until(lambda: self.call("produce", "-t", "T", input="\n".join(bodies)).returncode == 0)
        self.sent |= bodies

    def mqstore(self, release, *args):
        return subprocess.run([release / "mqstore", *args], capture_output=True, text=True, timeout=TIMEOUT,
                              check=False, cwd=self.workdir)


@case
def new_servers_report_the_release_and_start_at_level_1(cluster):
    release = cluster.json("--version")["version"]
    assert cluster.versions("release", "formatLevel", "formatLevelMax") == {(release, 1, LEVEL)}
    for name in ("n", "a0"):
        with urllib.request.urlopen(f"http://{cluster.address(name, 2)}/metrics", timeout=TIMEOUT) as page:
            metrics = page.read().decode()
        assert f'release="{release}"}} 1' in metrics
        assert re.search(r"^rocketmq_format_level\b.* 1$", metrics, re.M)
    cluster.run("raiseFormatLevel", "--level", 1)
    cluster.run("raiseFormatLevel", "--level", 0, code=2)
    cluster.send()
    cluster.run("raiseFormatLevel", "--level", LEVEL, "--yes")


@case
def rolled_back_servers_prevent_the_raise(cluster):
    cluster.install(cluster.next, *cluster.ports)
    cluster.send()
    assert f"all servers support format level {NEXT_LEVEL}" in cluster.run("doctor").stdout
    cluster.install(cluster.old, "a1", "s1")
    cluster.send()
    assert "different releases" in cluster.run("doctor").stdout
    assert cluster.run(*RAISE, "--yes", code=1).stderr.count(f"supports at most level {LEVEL}") == 2
    assert cluster.mqstore(cluster.old, "backup", "s1", "backups").returncode == 0


@case
def stopped_replica_prevents_the_raise(cluster):
    cluster.install(cluster.next, "s1")
    cluster.processes["a1"].stop()
    assert cluster.address("a1") in cluster.run(*RAISE, "--yes", code=1).stderr
    cluster.install(cluster.next, "a1")


@case
def raise_needs_a_confirmed_list_and_can_be_repeated(cluster):
    assert "--yes" in cluster.run(*RAISE, code=2).stderr
    cluster.run(*RAISE, "--dry-run")
    assert cluster.versions("formatLevel") == {(LEVEL,)}
    cluster.run(*RAISE, "--yes")
    assert cluster.versions("formatLevel") == {(NEXT_LEVEL,)}
    cluster.run(*RAISE)
    assert "cannot be lowered" in cluster.run("raiseFormatLevel", "--level", 1, code=1).stderr
    cluster.send()
    cluster.until(lambda: set(re.findall(r"message-\d+", cluster.call("printMsg", "-t", "T").stdout))
                  == cluster.sent)


@case
def old_replicas_with_empty_disks_are_reported(cluster):
    cluster.processes["s1"].stop()
    cluster.launch(cluster.old, "s1", "empty").wait_for("too old for its cluster")
    health = ("health", "--ready", cluster.address("s1", 2))
    cluster.until(lambda: "too old" in cluster.call(*health).stderr)
    cluster.processes["a1"].stop()
    cluster.launch(cluster.old, "a1", "also-empty")
    cluster.until(lambda: "running, but has not joined" in cluster.call("formatLevel").stderr)
    as_recovery = ("formatLevel", "--credentials", "security/recovery.credentials")
    cluster.until(lambda: f"controllers have format level {NEXT_LEVEL}" in cluster.call(*as_recovery).stderr)


@case
def old_programs_leave_a_raised_directory_alone(cluster):
    def files():
        return {path: path.stat().st_mtime_ns for name in ("n", "s1")
                for path in (cluster.workdir / name).rglob("*")}

    cluster.sandbox.close()
    assert cluster.mqstore(cluster.next, "backup", "s1", "raised").returncode == 0
    before = files()
    for name in ("n", "s1"):
        process = cluster.launch(cluster.old, name)
        process.wait_for(f"has format level {NEXT_LEVEL}")
        assert process.wait() != 0
    for args in (("verify", "s1"), ("repair", "s1"), ("backup", "s1", "backups"),
                 ("restore", "backups", "s1"), ("restore", "raised", "new")):
        result = cluster.mqstore(cluster.old, *args)
        assert result.returncode != 0 and f"has format level {NEXT_LEVEL}" in result.stderr, result
    assert files() == before


if __name__ == "__main__":
    sys.exit(main(UpgradedCluster))
