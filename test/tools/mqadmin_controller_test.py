#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests mqadmin with a controller and a replica group of two brokers. Each case builds on the previous ones.

usage: mqadmin_controller_test.py BIN_DIR [CASE...]
"""

import json
import socket
import sys
import time
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, Fixture, main
from harness import case, free_ports
from mqadmin_terminal_test import Terminal

NAME = "broker-a"
DOWN = "127.0.0.1:1"


class ControllerFixture(Fixture):
    """A controller, a NameServer, and brokers 1 and 2. Broker 1 starts as master."""

    replica_settings = ""

    def __init__(self, binaries, workdir):
        super().__init__(binaries, workdir)
        self.controller = ""
        self.addresses = {}
        self.processes = {}
        self.metrics = {}

    def start(self):
        self.start_controller()
        self.start_namesrv()
        for number in (1, 2):
            self.start_replica(number)

    def start_controller(self):
        # A controller finds its port in the list of peers, so the port must be known before it starts.
        self.controller = f"127.0.0.1:{free_ports(1)}"
        config = self.workdir / "controller.conf"
        config.write_text(f"controllerDLegerGroup=g\ncontrollerDLegerPeers=n0-{self.controller}\n"
                          f"controllerDLegerSelfId=n0\ncontrollerStorePath={self.workdir}/controller\n"
                          "bindAddress=127.0.0.1\n")
        self.launch("controller", "mqcontroller", "-c", config).await_boot()
        self.until(lambda: self.call("getControllerMetaData", "-a", self.controller).returncode == 0)

    def start_replica(self, number):
        settings = (f"listenPort=0,brokerIP1=127.0.0.1,bindAddress=127.0.0.1,brokerName={NAME},"
                    f"enableControllerMode=true,controllerAddr={self.controller}{self.replica_settings}")
        server = self.launch(number, "mqbroker", f"--data-dir={self.workdir}/data{number}",
                             "-n=" + self.namesrv, "--set=" + settings)
        self.addresses[number] = server.await_broker()
        self.await_group(master=1, in_sync=list(self.addresses))

    def launch(self, key, program, *args):
        self.metrics[key] = f"127.0.0.1:{free_ports(1)}"
        exporter = "--set=metricsExporterType=PROM,metricsPromExporterPort=" + self.metrics[key].split(":")[1]
        self.processes[key] = self.sandbox.start(self.binaries / program, *args, exporter)
        return self.processes[key]

    def await_ready(self, key):
        self.until(lambda: self.call("health", "--ready", self.metrics[key]).returncode == 0)

    def await_unready(self, key, reason):
        self.until(lambda: reason in self.call("health", "--ready", self.metrics[key]).stderr)

    def stop_server(self, key):
        self.processes.pop(key).stop()

    def group(self):
        groups = self.json("getSyncStateSet", "-a", self.controller)["groups"]
        return groups[0] if groups else {"masterBrokerId": None, "replicas": []}

    def await_group(self, master, in_sync):
        """Waits until the controller and the NameServer agree on this master and these healthy replicas."""
        def controller_agrees():
            group = self.group()
            return (group["masterBrokerId"] == master and
                    [replica["id"] for replica in group["replicas"]
                     if replica["inSync"] and not replica["reason"]] == in_sync)

        def namesrv_agrees():
            rows = [line.split()[2:4] for line in self.call("clusterList").stdout.splitlines()]
            return all([str(0 if number == master else number), self.addresses[number]] in rows
                       for number in in_sync)

        self.until(controller_agrees)
        self.until(namesrv_agrees)

    def shown(self, *args):
        """Runs mqadmin on a terminal; returns the words of each output line."""
        with Terminal(self, *args, NO_COLOR="1") as terminal:
            text, code = terminal.wait()
        assert code == 0, text
        return [line.split() for line in text.splitlines()]

    def findings(self):
        report = json.loads(self.call("doctor", "--json").stdout)
        return [(row["severity"], row["finding"]) for row in report["findings"]]


@case
def controllers_are_found_and_shown(fixture):
    controller = fixture.controller
    java = (f"\n#ControllerGroup\tg\n#ControllerLeaderId\tn0\n#ControllerLeaderAddress\t{controller}\n"
            f"#Peer:\tn0:{controller}\n")
    for args in ((), ("-a", controller), ("-a", f"{DOWN};{controller}")):
        assert fixture.run("getControllerMetaData", *args).stdout == java
    report = fixture.json("getControllerMetaData")
    assert (report["leaderId"], report["controllers"][0]["votes"]) == ("n0", True), report
    assert ["n0", controller, "leader", str(report["term"]), "yes"] in fixture.shown("getControllerMetaData")
    assert "(-a, controllerAddr)" in fixture.run("getControllerMetaData", "-a", DOWN, code=3).stderr
    assert "is not a controller" in fixture.run("getSyncStateSet", "-a", fixture.namesrv, code=1).stderr


@case
def replicas_and_epochs_are_shown(fixture):
    first, second = fixture.addresses[1], fixture.addresses[2]
    for args in ((), ("-b", NAME), ("-c", CLUSTER), ("-a", f"{DOWN};{fixture.controller}")):
        output = fixture.run("getSyncStateSet", *args).stdout
        assert f"#MasterAddr\t{first}\n#MasterEpoch\t1\n" in output and "#SyncStateSetNums\t2\n" in output, (
            output)
    assert ["2", second, "slave", "yes", "yes"] in [row[:5] for row in fixture.shown("getSyncStateSet")]
    assert "have no replica group" in fixture.run("getSyncStateSet", "-b", "other", code=1).stderr
    for args in (("-b", NAME), ("-c", CLUSTER)):
        assert set(fixture.json("getBrokerEpoch", *args)) == {first, second}
    assert "#Epoch: EpochEntry{epoch=1, startOffset=0, " in fixture.run("getBrokerEpoch", "-b", first).stdout
    assert ["#Epoch", "1"] in fixture.shown("haStatus", "-b", first)
    assert "#Epoch" not in fixture.run("haStatus", "-b", first).stdout


@case
def config_is_updated_and_shown(fixture):
    key = "enableElectUncleanMaster"
    for value in ("true", "false"):
        output = fixture.run("updateControllerConfig", "-k", key, "-v", value).stdout
        assert output == f"update controller config success![{fixture.controller}]\n{key} : {value}\n", output
        assert fixture.json("getControllerConfig")[fixture.controller][key] == value
    assert "is unknown" in fixture.run("updateControllerConfig", "-k", "nonsense", "-v", "1", code=1).stderr


@case
def servers_are_healthy_and_export_process_metrics(fixture):
    for key in ("controller", 1):
        fixture.await_ready(key)
        assert fixture.json("health", fixture.metrics[key]) == {"healthy": True}
        with urllib.request.urlopen(f"http://{fixture.metrics[key]}/metrics") as page:
            samples = [line.split() for line in page.read().decode().splitlines()
                       if line.startswith("process_")]
        values = {name.removeprefix("process_"): float(value) for name, value in samples}
        assert len(samples) == len(values) == 7, samples
        assert 3 < values["open_fds"] < values["max_fds"] and values["threads"] > 1, values
        assert 2 ** 20 < values["resident_memory_bytes"] < values["virtual_memory_bytes"], values
        assert values["cpu_seconds_total"] >= 0, values
        assert abs(values["start_time_seconds"] - time.time()) < 86400, values


@case
def failed_health_check_exits_with_1(fixture):
    assert fixture.json("health", DOWN, code=1)["healthy"] is False
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        assert "no response" in fixture.run("health", address, "--rpc-timeout", 50, code=1).stderr
    fixture.run("health", code=2)


@case
def single_controller_is_only_a_hint(fixture):
    findings = fixture.findings()
    assert [severity for severity, text in findings if "1 voting controller" in text] == ["hint"], findings
    assert not [text for _, text in findings if "in sync" in text or "master is" in text], findings
    assert "0 of 1 voting controller" in fixture.run("canStop", "-b", fixture.controller, code=5).stdout


@case
def master_changes_only_by_election(fixture):
    assert "electMaster" in fixture.run("switchMaster", "-b", NAME, code=1).stderr
    elect = ("electMaster", "-bn", NAME, "-b")
    fixture.run(*elect, "nonsense", code=2)
    assert fixture.addresses[2] in fixture.run(*elect, 7, code=1).stderr
    assert "would elect broker 2" in fixture.run(*elect, 2, "--dry-run").stdout
    with Terminal(fixture, *elect, 2) as terminal:
        terminal.wait_for(lambda text: "Continue?" in text)
        terminal.type("n\n")
        assert terminal.wait()[1] == 1
    report = fixture.json(*elect, 1)
    assert report["wasMaster"] and report["masterEpoch"] == 1, report
    leave = ("electMaster", "-bn", NAME, "--from")
    assert fixture.json(*leave, fixture.addresses[2], "--linger", 3600)["fromMaster"] is False
    assert "would elect broker 2" in fixture.run(*leave, fixture.addresses[1], "--dry-run").stdout
    other_group = fixture.run("electMaster", "-bn", "other", "--from", fixture.addresses[1], code=1)
    assert "belongs to" in other_group.stderr
    for invalid in (("-b", 2), ("--linger", -1)):
        fixture.run(*leave, fixture.addresses[1], *invalid, code=2)
    fixture.run(*elect, 2, "--linger", 1, code=2)
    output = fixture.run(*elect, fixture.addresses[2]).stdout
    assert f"#BrokerMasterAddr\t{fixture.addresses[2]}\n#MasterEpoch\t2\n" in output, output
    fixture.await_group(master=2, in_sync=[1, 2])


@case
def stopped_broker_is_reported_and_removed(fixture):
    clean = ("cleanBrokerMetadata", "-bn", NAME, "-b")
    for ids in ("", ";", "1;x"):
        fixture.run(*clean, ids, code=2)
    assert "alive" in fixture.run(*clean, 1, code=1).stderr
    fixture.await_ready(1)
    fixture.await_ready(2)
    fixture.stop_server(1)
    fixture.await_group(master=2, in_sync=[2])
    fixture.until(lambda: not fixture.group()["replicas"][0]["alive"])
    assert fixture.addresses[1] in fixture.run("getSyncStateSet").stderr
    alone = fixture.run("electMaster", "-bn", NAME, "--from", fixture.addresses[2], code=1)
    assert "no healthy in-sync slave" in alone.stderr
    findings = fixture.findings()
    for start in ("down, but still eligible", "minInSyncReplicas is 2, but only 1 broker"):
        assert [text for _, text in findings if text.startswith(start)], findings
    assert "unknown broker" in fixture.run(*clean, DOWN, code=1).stderr
    assert "broker ids 1 of" in fixture.run(*clean, f"1;{fixture.addresses[1]}", "--dry-run").stdout
    output = fixture.run(*clean, fixture.addresses[1]).stdout
    assert output == f"clear broker {NAME} metadata from controller success! \n", output
    assert [row["id"] for row in fixture.group()["replicas"]] == [2]


@case
def stopped_controller_is_reported(fixture):
    fixture.stop_server("controller")
    assert "no controller is reachable" in fixture.run("getSyncStateSet", code=3).stderr
    assert "unknown whether they have a leader" in fixture.run("doctor", code=1).stdout
    fixture.run("health", "--ready", fixture.metrics[2])


@case
def controller_address_is_required_without_brokers(fixture):
    fixture.stop_server(2)
    fixture.until(lambda: "lists no broker" in fixture.call("getSyncStateSet").stderr)
    for command in ("topicList", "consumerProgress"):
        assert "no broker is running" in fixture.call(command).stderr
    assert "specify them with -a" in fixture.run("getControllerMetaData", code=1).stderr


@case
def broker_without_a_controller_is_live_but_not_ready(fixture):
    fixture.launch(3, "mqbroker", f"--data-dir={fixture.workdir}/data3", "-n=" + fixture.namesrv,
                   "--set=listenPort=0,brokerIP1=127.0.0.1,bindAddress=127.0.0.1,enableControllerMode=true,"
                   f"controllerAddr={DOWN}")
    fixture.await_unready(3, "no role from the controller")
    assert fixture.run("health", fixture.metrics[3]).stdout == "ok\n"


@case
def static_slave_becomes_ready_with_its_master_and_stays_ready(fixture):
    def start(key, more):
        fixture.launch(key, "mqbroker", f"--data-dir={fixture.workdir}/{key}", "-n=" + fixture.namesrv,
                       "--set=listenPort=0,brokerIP1=127.0.0.1,brokerIP2=127.0.0.1,bindAddress=127.0.0.1,"
                       f"brokerName=static,{more}")
        fixture.addresses[key] = fixture.processes[key].await_broker()

    start("slave", "brokerId=1,brokerRole=SLAVE")
    fixture.await_unready("slave", "not replicating from a master")
    start("master", f"haListenPort={free_ports(1)}")
    for key in ("master", "slave"):
        fixture.await_ready(key)
    slave, master = (fixture.addresses[key] for key in ("slave", "master"))
    fixture.until(lambda: "it would reject sends" in fixture.call("canStop", "-b", slave).stdout)
    fixture.run("updateBrokerConfig", "-b", master, "-k", "minInSyncReplicas", "-v", 1)
    fixture.run("canStop", "-b", slave, "--wait", 20)
    assert "switchMaster" in fixture.run("canStop", "-b", master, code=5).stdout
    fixture.stop_server("master")
    fixture.run("health", "--ready", fixture.metrics["slave"])
    fixture.stop_server("slave")


if __name__ == "__main__":
    sys.exit(main(ControllerFixture))
