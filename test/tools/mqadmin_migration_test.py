#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the commands that bring metadata, accounts and new replica groups into a cluster.

usage: mqadmin_migration_test.py BIN_DIR [CASE...]

test/interop/migration_routes.py runs them against Apache's servers.
"""

import json
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, Fixture, main
from harness import case, free_ports

IMPORT = ("importMetadata", "-c", CLUSTER, "-f")
ACCOUNTS = """accounts:
- {accessKey: shopping, secretKey: shopping-secret, topicPerms: [orders=PUB]}
- {accessKey: departed, secretKey: departed-secret}
- {accessKey: operator, secretKey: operator-secret, admin: true}
"""


class TwoGroups(Fixture):
    def start(self):
        super().start()
        self.key_option = f"clusterKeyFile={self.workdir}/{self.write('key', 'k3y' * 16)}\n"
        self.second = self.launch_broker("broker-b", "second").await_broker()
        self.until(lambda: "broker-b" in self.call("clusterList").stdout)

    def write(self, name, text):
        (self.workdir / name).write_text(text)
        return name

    def exported(self, broker):
        self.run("exportMetadata", "-b", broker, "-f", "export")
        return json.loads((self.workdir / "export/metadata.json").read_text())

    def queues(self, topic):
        tables = (self.exported(broker)["topicConfigTable"] for broker in (self.broker, self.second))
        return sorted(table[topic]["writeQueueNums"] for table in tables if topic in table)


def topic(queues, **more):
    return {"readQueueNums": queues, "writeQueueNums": queues, **more}


@case
def import_divides_queues_and_changes_nothing_that_exists(fixture):
    fixture.topic("kept", 3)
    fixture.run("updateSubGroup", "-b", fixture.broker, "-g", "kept", "-r", 3)
    topics = {"even": topic(16, attributes={"message.type": "FIFO"}), "odd": topic(5), "single": topic(1),
              "kept": topic(16), "%RETRY%shipping": topic(2)}
    groups = {"shipping": {"retryMaxTimes": 5, "retryQueueNums": 2}, "kept": {"retryMaxTimes": 9}}
    tables = {"topicConfigTable": topics, "subscriptionGroupTable": groups}
    path = fixture.write("cloud.json", json.dumps(tables))
    preview = fixture.run(*IMPORT, path, "--dry-run").stdout
    assert "would create 3 topics and 1 consumer group" in preview and "offsets" in preview, preview
    assert fixture.queues("even") == []
    fixture.run(*IMPORT, path)
    queues = [fixture.queues(name) for name in topics]
    assert queues == [[8, 8], [2, 3], [1], [3], []], queues
    first, second = fixture.exported(fixture.broker), fixture.exported(fixture.second)
    assert second["topicConfigTable"]["even"]["attributes"] == {"message.type": "FIFO"}
    shipping = second["subscriptionGroupTable"]["shipping"]
    assert (shipping["retryMaxTimes"], shipping["retryQueueNums"]) == (5, 1), shipping
    assert first["subscriptionGroupTable"]["kept"]["retryMaxTimes"] == 3
    assert "kept" not in second["subscriptionGroupTable"]
    fixture.run("exportMetadata", "-c", CLUSTER, "-f", "export")
    assert "created 0 topics and 0 consumer groups" in fixture.run(*IMPORT, "export/metadata.json").stdout


@case
def import_reports_bad_input_and_continues(fixture):
    for text in ("{}", "[1", '{"topicConfigTable":{"t":{"perm":"all"}}}'):
        error = fixture.run(*IMPORT, fixture.write("bad.json", text), code=1).stderr
        assert "not from exportMetadata" in error, error
    topics = {"a bad name": topic(4), "negative": topic(-4), "valid": topic(4)}
    path = fixture.write("mixed.json", json.dumps({"topicConfigTable": topics}))
    assert "2 items cannot be carried over" in fixture.run(*IMPORT, path, code=1).stderr
    assert fixture.queues("valid") == [2, 2]


@case
def accounts_are_in_place_at_the_first_start_and_stay_deleted(fixture):
    users = fixture.workdir / "swapped/config/orbitmqUsers.json"
    import_acl = ("importAcl", "-f", fixture.write("acl.yml", ACCOUNTS), "--broker-conf", "swapped.conf")
    conf = f"authenticationEnabled=true\nauthorizationEnabled=true\nstorePathRootDir={users.parents[1]}\n"
    fixture.write("swapped.conf", conf)
    assert "set clusterKeyFile" in fixture.run(*import_acl, code=1).stderr
    fixture.write("swapped.conf", conf + fixture.key_option)
    assert "not a broker's data directory" in fixture.run(*import_acl, code=1).stderr
    users.parent.mkdir(parents=True)
    assert "Topic:orders Allow Pub" in fixture.run(*import_acl, "--dry-run").stdout and not users.exists()
    fixture.run(*import_acl)
    assert "secret" not in users.read_text() and fixture.run(*import_acl).stdout.count("is up to date") == 3
    credentials = fixture.write("operator", "access_key=operator\nsecret_key=operator-secret\n")
    for expected in (["departed", "operator", "shopping"], ["operator", "shopping"]):
        broker = fixture.launch_broker("swapped", "swapped", ",brokerClusterName=Other",
                                       ("-c", fixture.workdir / "swapped.conf"))
        target = ("-b", broker.await_broker(), "--credentials", credentials)
        listed = fixture.run("listUser", *target).stdout
        assert [name for name in ("departed", "operator", "shopping") if name in listed] == expected, listed
        assert "a broker is running" in fixture.run(*import_acl, code=1).stderr
        fixture.run("deleteUser", "-u", "departed", *target)
        broker.stop()


@case
def planned_switch_keeps_the_last_change_of_users(fixture):
    fixture.write("pair.conf", fixture.key_option + "brokerClusterName=Pair\n"
                  'initAuthenticationUser={"username":"root","password":"root-secret"}\n')
    root = ("--credentials", fixture.write("root", "access_key=root\nsecret_key=root-secret\n"))
    flags = ("-c", fixture.workdir / "pair.conf")
    pair = [fixture.launch_broker("pair", name, role, flags, free_ports(5) + 2)
            for name, role in (("master", ""), ("slave", ",brokerRole=SLAVE,brokerId=1"))]
    master, slave = (process.await_broker() for process in pair)
    fixture.run("createUser", "-b", master, "-u", "departed", "-p", "departed-secret", *root)
    fixture.until(lambda: "departed" in fixture.call("listUser", "-b", slave, *root).stdout)
    fixture.run("deleteUser", "-b", master, "-u", "departed", *root)
    fixture.run("switchMaster", "-b", "pair")
    assert "departed" not in fixture.run("listUser", "-b", slave, *root).stdout
    for process in pair:
        process.stop()


@case
def dledger_store_is_named_with_the_way_out(fixture):
    (fixture.workdir / "raft/dledger-n0/data").mkdir(parents=True)
    verify = fixture.sandbox.start(fixture.binaries / "mqstore", "verify", fixture.workdir / "raft")
    for process in (verify, fixture.launch_broker("raft", "raft", flags=["--accept-missing"])):
        process.wait_for("is a DLedger store.*initCluster --join.*drainBroker")
        assert process.wait() != 0
    assert [path.name for path in (fixture.workdir / "raft").iterdir()] == ["dledger-n0"]


@case
def joining_groups_serve_the_existing_clients(fixture):
    def options(name):
        lines = (fixture.workdir / "joined/hosts/mq1" / name).read_text().splitlines()[1:]
        return dict(line.replace("\\", "").split("=", 1) for line in lines)

    conf = f"namesrvAddr={fixture.namesrv}\nmessageDelayLevel=1s 9s\nenableDLegerCommitLog=true\n"
    init = ("initCluster", "--dir", "joined", "--host", "mq1,mq2,mq3", "--join", "old.conf")
    for more, groups, error in (("", "2", "name the new groups"), ("", "broker-b", "choose another name"),
                                ("", "namesrv", "cannot name"), ("aclEnable=true", "x", "--credentials"),
                                ("brokerClusterName=Typo", "x", "know no broker")):
        fixture.write("old.conf", conf + more)
        result = fixture.call(*init, "--groups", groups)
        assert result.returncode and error in result.stderr, result
        assert not (fixture.workdir / "joined").exists()
    fixture.write("old.conf", conf)
    fixture.run(*init, "--groups", "orbit-b,broker-c")
    assert fixture.json(*init, "--groups", "orbit-b,broker-c")["changedHosts"] == []
    fixture.run("initCluster", "--dir", "joined", "--groups", "orbit-a")
    ports = [options(f"{name}.conf")["listenPort"] for name in ("orbit-b", "orbit-a", "broker-c")]
    assert ports == ["10911", "10921", "10931"], ports
    broker = options("orbit-a.conf")
    assert broker["namesrvAddr"].endswith(";" + fixture.namesrv) and "enableDLegerCommitLog" not in broker
    wanted = {"messageDelayLevel": "1s 9s", "autoCreateTopicEnable": "true", "authenticationEnabled": "false",
              "allowAnonymous": "true", "tls.server.mode": "permissive"}
    assert wanted.items() <= broker.items() and "newClusterBrokers" not in options("namesrv.conf"), broker
    assert "authorizationEnabled" not in broker, "turning authentication on must turn ACLs on too"
    assert "broker-b" in fixture.run("clusterList", "--context", "secure").stdout
    shared = fixture.workdir / "joined/server.conf"
    shared.write_text(shared.read_text() + "tls.server.mode=enforcing\n")
    assert "deploy tls.enable=true" in fixture.run("initCluster", "--dir", "joined", code=2).stderr


@case
def printing_the_options_reports_what_would_prevent_a_start(fixture):
    (fixture.workdir / "home/store/config").mkdir(parents=True)
    fixture.write("home/store/config/topics.json", "{}")
    for program, setting, error in (("mqbroker", "brokerId=0", "holds a store"),
                                    ("mqbroker", "authenticationEnabled=true", "needs clusterKeyFile"),
                                    ("mqnamesrv", "plaintextClientAddresses=10.0.0.7", "needs tls")):
        process = fixture.sandbox.start(fixture.binaries / program, "-p", f"--set={setting}",
                                        env={"HOME": fixture.workdir / "home"}, cwd=fixture.workdir / "home")
        process.wait_for(error)
        assert process.wait() == 2


@case
def migration_check_needs_an_apache_broker(fixture):
    error = fixture.call("doctor", "--broker-conf", fixture.write("ours.conf", "brokerId=0\n")).stderr
    assert "no Apache broker in the cluster DefaultCluster" in error, error


if __name__ == "__main__":
    sys.exit(main(TwoGroups))
