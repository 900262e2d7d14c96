#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""mqadmin with a controller and two brokers of one name. Each case builds on those before it.

usage: mqadmin_controller_test.py FOLDER_OF_PROGRAMS
"""

import json
import pathlib
import sys
import tempfile

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "interop"))

from mqadmin_program_test import CLUSTER, Server, Setting, run_cases  # noqa: E402
from mqadmin_terminal_test import Terminal  # noqa: E402
from ports import free_ports  # noqa: E402

CASES = []
NAME = "broker-a"
DOWN = "127.0.0.1:1"


def case(function):
    CASES.append(function)
    return function


class ElectedSetting(Setting):
    """A controller, a NameServer, and the brokers 1 and 2, of which the first is master."""

    def __init__(self, binaries, folder):
        super().__init__(binaries, folder)
        self.controller = ""
        self.addresses = {}
        self.programs = {}

    def start(self):
        self.start_controller()
        self.start_namesrv()
        for number in (1, 2):
            self.start_replica(number)

    def start_controller(self):
        # A controller finds its port in the list of peers, so the port must be known before it starts.
        self.controller = f"127.0.0.1:{free_ports(1)}"
        config = self.folder / "controller.conf"
        config.write_text(f"controllerDLegerGroup=g\ncontrollerDLegerPeers=n0-{self.controller}\n"
                          f"controllerDLegerSelfId=n0\ncontrollerStorePath={self.folder}/controller\n"
                          "bindAddress=127.0.0.1\n")
        self.launch("controller", "mqcontroller", "-c", config).wait_for("(Controller Server boot success)")
        self.until(lambda: self.call("getControllerMetaData", "-a", self.controller).returncode == 0)

    def start_replica(self, number):
        settings = (f"listenPort=0,brokerIP1=127.0.0.1,bindAddress=127.0.0.1,brokerName={NAME},"
                    f"enableControllerMode=true,controllerAddr={self.controller}")
        server = self.launch(number, "mqbroker", f"--data-dir={self.folder}/data{number}",
                             "-n=" + self.namesrv, "--set=" + settings)
        self.addresses[number] = "127.0.0.1:" + server.wait_for(r"127\.0\.0\.1:(\d+)\] boot success")
        self.await_group(master=1, in_sync=list(self.addresses))

    def launch(self, key, program, *words):
        self.programs[key] = Server([self.binaries / program, *words])
        self.servers.append(self.programs[key])
        return self.programs[key]

    def end(self, key):
        self.servers.remove(self.programs[key])
        self.programs.pop(key).stop()

    def group(self):
        groups = self.json("getSyncStateSet", "-a", self.controller)["groups"]
        return groups[0] if groups else {"masterBrokerId": None, "replicas": []}

    def await_group(self, master, in_sync):
        """Waits until the controller and the NameServer both know this state, and those in sync are well."""
        def decided():
            group = self.group()
            return (group["masterBrokerId"] == master and
                    [row["id"] for row in group["replicas"] if row["inSync"] and not row["why"]] == in_sync)

        def listed():
            rows = [line.split()[2:4] for line in self.call("clusterList").stdout.splitlines()]
            return all([str(0 if one == master else one), self.addresses[one]] in rows for one in in_sync)

        self.until(decided)
        self.until(listed)

    def shown(self, *words):
        """The words of each line on a terminal."""
        with Terminal(self, *words, NO_COLOR="1") as terminal:
            text, code = terminal.end()
        assert code == 0, text
        return [line.split() for line in text.splitlines()]

    def findings(self):
        told = json.loads(self.call("doctor", "--json").stdout)
        return [(row["severity"], row["finding"]) for row in told["findings"]]


@case
def controllers_are_found_and_shown(setting):
    at = setting.controller
    java = (f"\n#ControllerGroup\tg\n#ControllerLeaderId\tn0\n#ControllerLeaderAddress\t{at}\n"
            f"#Peer:\tn0:{at}\n")
    for words in ((), ("-a", at), ("-a", f"{DOWN};{at}")):
        assert setting.run("getControllerMetaData", *words).stdout == java
    told = setting.json("getControllerMetaData")
    assert (told["leaderId"], told["controllers"][0]["votes"]) == ("n0", True), told
    assert ["n0", at, "leader", str(told["term"]), "yes"] in setting.shown("getControllerMetaData")
    assert "(-a, controllerAddr)" in setting.run("getControllerMetaData", "-a", DOWN, code=3).stderr
    assert "is no controller" in setting.run("getSyncStateSet", "-a", setting.namesrv, code=1).stderr


@case
def replicas_and_epochs_are_shown(setting):
    first, second = setting.addresses[1], setting.addresses[2]
    for words in ((), ("-b", NAME), ("-c", CLUSTER), ("-a", f"{DOWN};{setting.controller}")):
        said = setting.run("getSyncStateSet", *words).stdout
        assert f"#MasterAddr\t{first}\n#MasterEpoch\t1\n" in said and "#SyncStateSetNums\t2\n" in said, said
    assert ["2", second, "slave", "yes", "yes"] in [row[:5] for row in setting.shown("getSyncStateSet")]
    assert "know no broker" in setting.run("getSyncStateSet", "-b", "other", code=1).stderr
    for words in (("-b", NAME), ("-c", CLUSTER)):
        assert set(setting.json("getBrokerEpoch", *words)) == {first, second}
    assert "#Epoch: EpochEntry{epoch=1, startOffset=0, " in setting.run("getBrokerEpoch", "-b", first).stdout
    assert ["#Epoch", "1"] in setting.shown("haStatus", "-b", first)
    assert "#Epoch" not in setting.run("haStatus", "-b", first).stdout


@case
def the_configuration_is_changed_and_shown(setting):
    key = "enableElectUncleanMaster"
    for value in ("true", "false"):
        said = setting.run("updateControllerConfig", "-k", key, "-v", value).stdout
        assert said == f"update controller config success![{setting.controller}]\n{key} : {value}\n", said
        assert setting.json("getControllerConfig")[setting.controller][key] == value
    assert "is unknown" in setting.run("updateControllerConfig", "-k", "nonsense", "-v", "1", code=1).stderr


@case
def doctor_only_hints_at_more_controllers(setting):
    findings = setting.findings()
    assert [severity for severity, text in findings if "1 controller votes" in text] == ["hint"], findings
    assert not [text for _, text in findings if "in sync" in text or "master is" in text], findings


@case
def the_master_is_changed_by_an_election_only(setting):
    assert "electMaster" in setting.run("switchMaster", "-b", NAME, code=1).stderr
    elect = ("electMaster", "-bn", NAME, "-b")
    setting.run(*elect, "nonsense", code=2)
    assert setting.addresses[2] in setting.run(*elect, 7, code=1).stderr
    assert "would make broker 2" in setting.run(*elect, 2, "--dry-run").stdout
    with Terminal(setting, *elect, 2) as terminal:
        terminal.wait_for(lambda text: "Go on?" in text)
        terminal.type("n\n")
        assert terminal.end()[1] == 1
    told = setting.json(*elect, 1)
    assert told["wasMaster"] and told["masterEpoch"] == 1, told
    said = setting.run(*elect, setting.addresses[2]).stdout
    assert f"#BrokerMasterAddr\t{setting.addresses[2]}\n#MasterEpoch\t2\n" in said, said
    setting.await_group(master=2, in_sync=[1, 2])


@case
def a_stopped_broker_is_reported_and_forgotten(setting):
    clean = ("cleanBrokerMetadata", "-bn", NAME, "-b")
    for ids in ("", ";", "1;x"):
        setting.run(*clean, ids, code=2)
    assert "alive" in setting.run(*clean, 1, code=1).stderr
    setting.end(1)
    setting.await_group(master=2, in_sync=[2])
    setting.until(lambda: not setting.group()["replicas"][0]["alive"])
    assert setting.addresses[1] in setting.run("getSyncStateSet").stderr
    findings = setting.findings()
    for start in ("it is not in sync: ", "only its master is in sync"):
        assert [text for _, text in findings if text.startswith(start)], findings
    assert "there is no broker" in setting.run(*clean, DOWN, code=1).stderr
    assert "the brokers 1 of" in setting.run(*clean, f"1;{setting.addresses[1]}", "--dry-run").stdout
    said = setting.run(*clean, setting.addresses[1]).stdout
    assert said == f"clear broker {NAME} metadata from controller success! \n", said
    assert [row["id"] for row in setting.group()["replicas"]] == [2]


@case
def a_stopped_controller_is_reported(setting):
    setting.end("controller")
    assert "no controller answers" in setting.run("getSyncStateSet", code=3).stderr
    assert "none of them leads" in setting.run("doctor", code=1).stdout


@case
def without_brokers_the_controllers_must_be_named(setting):
    setting.end(2)
    setting.until(lambda: "lists no broker" in setting.call("getSyncStateSet").stderr)
    assert "name them with -a" in setting.run("getControllerMetaData", code=1).stderr


def main():
    with tempfile.TemporaryDirectory() as folder:
        setting = ElectedSetting(sys.argv[1], folder)
        try:
            setting.start()
            return run_cases(CASES, setting)
        finally:
            setting.stop()


if __name__ == "__main__":
    sys.exit(main())
