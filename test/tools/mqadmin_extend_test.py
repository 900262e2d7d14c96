#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Adds replica groups to a secured cluster and extends topics to them. Each case builds on the previous ones.

usage: mqadmin_extend_test.py BIN_DIR [CASE...]
"""

import json
import signal
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, Fixture, main
from harness import case, eventually, free_ports

EXTEND = ("extendTopics", "-c", CLUSTER, "-bn")
SECRET = "s3cr3t-value"


class GrowingFixture(Fixture):
    """A NameServer with a controller, and at first one replica group. Nothing is created on first use."""

    def start(self):
        self.run("initSecurity", "--dir", "security", "--no-context")
        security = self.workdir / "security"
        self.options = ("-c", security / "server.conf")
        self.controller = f"127.0.0.1:{free_ports(1)}"
        self.start_namesrv(",enableControllerInNamesrv=true,controllerDLegerGroup=g,controllerDLegerSelfId=n0"
                           f",controllerDLegerPeers=n0-{self.controller}"
                           f",controllerStorePath={self.workdir}/controller", self.options)
        user, password = (line.split("=")[1] for line in (security / "admin.credentials").read_text().split())
        self.environment.update(MQADMIN_TLS_CA=str(security / "ca.pem"),
                                ORBITMQ_ACCESS_KEY=user, ORBITMQ_SECRET_KEY=password)
        self.processes, self.addresses = {}, {}
        self.broker = self.add_group("broker-a")

    def add_group(self, name, elected=True):
        settings = ",autoCreateTopicEnable=false,autoCreateSubscriptionGroup=false"
        if elected:
            settings += f",enableControllerMode=true,controllerAddr={self.controller}"
        self.processes[name] = self.launch_broker(name, name, settings, self.options)
        self.addresses[name] = self.processes[name].await_broker()
        master = [name, "0", self.addresses[name]]
        self.until(lambda: any(row.split()[1:4] == master
                               for row in self.call("clusterList").stdout.splitlines()))
        return self.addresses[name]

    def group(self, name, *options):
        self.run("updateSubGroup", "-b", self.broker, "-g", name, *options)

    def table(self, broker, name):
        return json.loads((self.workdir / broker / "config" / f"{name}.json").read_text())

    def resume(self, topic, group="offline"):
        """Returns what a group consumes that starts at the end of the queues in which it has no offset."""
        return self.run("consume", "-t", topic, "-g", group, "-s", "last", "-e").stdout.split()

    def used_topic(self, name, group="offline"):
        """Creates a topic on broker-a in whose queues the group has offsets."""
        self.topic(name)
        self.run("produce", "-t", name, input="1\n2\n")
        self.run("consume", "-t", name, "-g", group, "-c", 2)

    def await_messages(self, topic, count):
        self.until(lambda: len(set(self.run("consume", "-t", topic, "-e").stdout.split())) == count)

    def send_everywhere(self, topic):
        self.until(lambda: "broker-b" in self.run("topicRoute", "-t", topic).stdout)
        self.run("produce", "-t", topic, input="".join(f"{number}\n" for number in range(3, 43)))
        self.await_messages(topic, 42)


@case
def under_load_no_send_fails_and_no_group_skips(fixture):
    for group in ("push", "pull", "pop", "offline"):
        fixture.group(group, "-r", 5)
    fixture.used_topic("orders")
    clients = fixture.sandbox.start(fixture.binaries.parent / "test-bin/scale_out_clients", fixture.namesrv,
                                    fixture.environment["MQADMIN_TLS_CA"], "broker-b",
                                    env=fixture.environment)
    clients.wait_for("^started")
    fixture.add_group("broker-b")
    plan = fixture.json(*EXTEND, "broker-b", "--all", "--dry-run")
    assert [(row["topic"], row["newQueues"]) for row in plan["topics"]] == [("orders", 2)], plan
    assert "groupsToCreate" not in plan and "groupsToUpdate" not in plan, plan
    assert "orders" not in fixture.table("broker-b", "topics")["topicConfigTable"]
    fixture.run(*EXTEND, "broker-b", "--all")
    sent = int(clients.wait_for(r"every group received (\d+)")[1])
    assert len(set(fixture.resume("orders"))) == sent
    assert fixture.json(*EXTEND, "broker-b", "--all")["topics"][0]["newQueues"] == 0


@case
def other_commands_that_add_queues_skip_nothing(fixture):
    (fixture.workdir / "list.json").write_text('[{"topicName": "listed"}]')
    for topic, *command in (("updated", "updateTopic", "-t", "updated", "-r", 4, "-w", 4),
                            ("listed", "updateTopicList", "-f", "list.json"),
                            ("permitted", "updateTopicPerm", "-t", "permitted", "-p", 6)):
        fixture.used_topic(topic)
        fixture.run(*command, "-c", CLUSTER)
        fixture.send_everywhere(topic)
        assert len(set(fixture.resume(topic))) == 40, topic


@case
def ordinary_user_cannot_claim_the_retry_topic_of_another_group(fixture):
    for group in ("team", "team_own"):
        fixture.run("updateSubGroup", "-c", CLUSTER, "-g", group)
    fixture.used_topic("own", "team")
    fixture.run("consume", "-t", "own", "-g", "offline", "-c", 2)
    fixture.run("createUser", "-c", CLUSTER, "-u", "owner", "--password-file", "-", input=SECRET)
    fixture.run("createAcl", "-c", CLUSTER, "-s", "owner", "-r", "Topic:own", "-a", "All", "-d", "Allow")
    credentials = fixture.workdir / "owner.credentials"
    credentials.write_text(f"access_key=owner\nsecret_key={SECRET}\n")
    credentials.chmod(0o600)
    status = ("topicStatus", "-t", "own", "--credentials", credentials)
    fixture.until(lambda: fixture.call(*status).returncode == 0)
    create = ("updateTopic", "-b", fixture.addresses["broker-b"], "-t", "own", "--credentials", credentials)
    assert "ambiguous retry topic" in fixture.run(*create, code=1).stderr
    fixture.run("deleteSubGroup", "-c", CLUSTER, "-g", "team_own")
    fixture.run(*create)
    fixture.send_everywhere("own")
    assert len(set(fixture.resume("own", "team"))) == len(set(fixture.resume("own"))) == 40


@case
def without_a_controller_copies_groups_modes_and_attributes(fixture):
    fixture.run("updateTopic", "-b", fixture.broker, "-t", "ledger", "-o", "true", "-a", "+message.type=FIFO")
    fixture.run("updateTopic", "-b", fixture.broker, "-t", "bulk", "-a", "+queue.type=BatchCQ")
    fixture.group("offline", "-o", "true")
    fixture.run("setConsumeMode", "-b", fixture.broker, "-t", "ledger", "-g", "push", "-m", "POP")
    fixture.add_group("broker-c", elected=False)
    warnings = fixture.run(*EXTEND, "broker-c", "-t", "ledger,bulk,orders").stderr
    for text in ("marked as ordered", "FIFO", "fixed queue list", "offline consumes in order", "disagree"):
        assert text in warnings and "bulk" not in warnings, warnings
    for name, *keys in (("topics", "topicConfigTable", "ledger"), ("topics", "topicConfigTable", "bulk"),
                        ("subscriptionGroup", "subscriptionGroupTable", "offline"),
                        ("messageRequestMode", "messageRequestModeMap", "ledger")):
        def compare(name=name, keys=keys):
            old, added = (fixture.table(at, name)[keys[0]][keys[1]] for at in ("broker-a", "broker-c"))
            for entry in (old, added):
                entry.get("orbitmqStart", {}).pop("logEnd", None)  # Each replica group has its own log.
            assert old == added, (old, added)

        eventually(compare)  # The broker adopts a group's start in the background.
    # A run that was interrupted before its last step.
    fixture.run("updateOrderConf", "-t", "ledger", "-m", "put", "-v", "broker-a:8")
    fixture.run(*EXTEND, "broker-c", "-t", "ledger,bulk")
    conf = fixture.json("updateOrderConf", "-t", "ledger", "-m", "get")["orderConf"]
    assert conf == "broker-a:8;broker-c:8", conf


@case
def bad_or_incomplete_input_changes_nothing(fixture):
    def rejects(broker, topics, reason):
        proc = fixture.call(*EXTEND, broker, "-t", topics)
        assert proc.returncode != 0 and reason in proc.stderr, proc

    fixture.run("updateTopic", "-b", fixture.broker, "-t", "updated", "-a", "+message.type=DELAY")
    rejects("broker-c", "listed,updated", "differ between")
    rejects("broker-c", "listed,missing", "not in this cluster")
    rejects("broker-c", "listed,%RETRY%push", "creates its own")
    rejects("broker-c", "listed,", "separated by commas")
    rejects("broker-x", "listed", "has no replica group")
    fixture.processes["broker-b"].signal(signal.SIGSTOP)
    stalled = fixture.call("updateTopic", "-b", fixture.addresses["broker-c"], "-t", "listed")
    fixture.processes["broker-b"].kill()
    assert stalled.returncode != 0 and "might skip messages" in stalled.stderr, stalled
    rejects("broker-c", "listed", "nothing was changed")
    assert "listed" not in fixture.table("broker-c", "topics")["topicConfigTable"]


if __name__ == "__main__":
    sys.exit(main(GrowingFixture))
