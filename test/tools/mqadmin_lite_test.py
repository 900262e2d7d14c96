#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/features/lite-topics.md on two replica groups. The cases build on each other.

usage: mqadmin_lite_test.py BIN_DIR
"""

import json
import sys
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, Fixture, main
from harness import case, lite, wire

AGENTS = ("-p", "chat", "-g", "agents")


class TwoGroups(Fixture):
    def start(self):
        self.start_namesrv()
        self.second_process = self.launch_broker("broker-b", "b", f",{lite.SETTINGS}")
        self.start_broker(f",{lite.SETTINGS}")
        self.second = self.second_process.await_broker()
        self.until(lambda: "broker-b" in self.call("clusterList").stdout)
        self.run("raiseFormatLevel", "--level", "2", "--yes")
        self.run("updateTopic", "-b", self.broker, "-t", "chat",
                 "-a", "+message.type=LITE,+lite.topic.expiration=60")
        self.run("updateSubGroup", "-b", self.broker, "-g", "agents", "--attributes", "+lite.bind.topic=chat")
        self.until(lambda: self.call("topicRoute", "-t", "chat").returncode == 0)

    def column(self, name, *args):
        return [row[name] for row in self.json(*args)["brokers"]]

    def states(self, name):
        return self.column("state", "why", "agents", "-l", name)

    def pop(self):
        return wire.parse_records(lite.call(self.broker, lite.pop("chat", "agents")).body)[0][0]


@case
def extending_a_parent_warns_and_copies_the_attributes(fixture):
    plan = fixture.json("extendTopics", "-c", CLUSTER, "-bn", "broker-b", "--all", "--yes")
    assert "chat" in plan["skippedTopics"], plan
    assert len(fixture.json("getBrokerLiteInfo", "-d")["parents"]) == 1
    extend = ("extendTopics", "-c", CLUSTER, "-bn", "broker-b", "-t", "chat", "--yes")
    assert "some of its lite topics will move" in fixture.run(*extend).stderr
    parents = fixture.json("getBrokerLiteInfo", "-d")["parents"]
    assert [(row["expirationMinutes"], row["groups"]) for row in parents] == [(60, ["agents"])] * 2, parents
    fixture.run("exportMetadata", "-c", CLUSTER, "-f", "export")
    exported = (fixture.workdir / "export/metadata.json").read_text()
    assert "lite.bind.topic" in exported and "lite.topic.expiration" in exported, exported


@case
def lag_covers_subscriptions_without_offsets(fixture):
    lite.call(fixture.broker, *(lite.send("chat", name) for name in "zaa"))
    lite.call(fixture.second, *(lite.send("chat", name) for name in "bbb"))
    for broker in (fixture.broker, fixture.second):
        lite.call(broker, lite.subscribe("chat", "agents", "a", "b"))
    fixture.until(lambda: fixture.json("consumerProgress", "-g", "agents")["lag"] == 5)
    queues = fixture.json("consumerProgress", "-g", "agents")["queues"]
    assert [(q["topic"], q["queueId"], q["lag"]) for q in queues] == [("chat", -1, 2), ("chat", -1, 3)]
    assert [(g["name"], g["lag"]) for g in fixture.json("consumerProgress")["groups"]] == [("agents", 5)]
    top = fixture.json("getLiteGroupInfo", *AGENTS, "-k", 1)
    assert [row["liteTopic"] for row in top["largest"] + top["oldest"]] == ["b", "a"], top
    assert fixture.column("lag", "getLiteGroupInfo", *AGENTS, "-l", "b") == [0, 3]
    assert fixture.column("liteTopics", "getParentTopicInfo", "-p", "chat") == [2, 1]
    assert fixture.column("maxOffset", "getLiteTopicInfo", "-p", "chat", "-l", "a") == [2, 0]
    assert fixture.column("subscriptions", "getBrokerLiteInfo") == [2, 2]
    assert fixture.json("getLiteClientInfo", *AGENTS, "-c", "client", "-s")["liteTopics"] == ["a", "b"]
    assert fixture.column("liteTopics", "getLiteClientInfo", *AGENTS, "-c", "other") == [None, None]
    assert fixture.run("triggerLiteDispatch", *AGENTS).stdout.count("dispatched") == 2


@case
def bad_names_are_rejected(fixture):
    plain = fixture.topic("plain")
    assert "message.type=LITE" in fixture.run("getParentTopicInfo", "-p", plain, code=1).stderr
    assert "bound to chat" in fixture.run("getLiteGroupInfo", "-p", plain, "-g", "agents", code=2).stderr
    assert "does not exist" in fixture.run("getLiteGroupInfo", "-p", "chat", "-g", "none", code=1).stderr
    fixture.run("getLiteTopicInfo", "-p", "chat", "-l", "a$b", code=1)
    fixture.run("getLiteGroupInfo", *AGENTS, "-k", 0, code=2)


@case
def why_explains_a_lite_topic_and_its_message_is_released_by_parent(fixture):
    assert fixture.states("a") == ["ready"]
    assert fixture.states("z") == ["noSubscriber"]
    assert fixture.states("never") == ["absent", "absent"]
    for enabled, state in (("false", "disabled"), ("true", "ready")):
        fixture.run("updateSubGroup", "-b", fixture.broker, "-g", "agents", "-s", enabled)
        assert fixture.states("a") + fixture.states("b") == [state, "ready"]
    assert "first subscriber hold 1 message" in fixture.run("why", "agents").stdout
    fixture.pop()
    assert fixture.states("a") == ["blocked"]
    assert "%LMQ%$chat$a" in fixture.run("inFlight", "-g", "agents", "-t", "chat").stdout
    fixture.run("releaseInFlight", "-g", "agents", "-t", "chat")
    assert fixture.pop()["properties"]["INNER_MULTI_QUEUE_OFFSET"] == "0"
    lite.call(fixture.broker, lite.subscribe("chat", "agents", "a", action="PARTIAL_REMOVE"))
    report = fixture.json("why", "agents")
    assert report["diagnosis"].startswith("no subscriber: lag is 5 messages, with 2"), report
    lite.call(fixture.broker, lite.subscribe("chat", "agents", "a"))


@case
def offsets_are_reset_per_lite_topic(fixture):
    skip = ("skipAccumulatedMessage", "-g", "agents", "-t")
    for command, code in ((skip, 1), (("cloneGroupOffset", "-s", "agents", "-d", "copy", "-t"), 2)):
        assert "-t '%LMQ%$chat$NAME'" in fixture.run(*command, "chat", code=code).stderr
    assert "no broker has" in fixture.run(*skip, "%LMQ%$chat$typo", code=1).stderr
    fixture.run(*skip, "%LMQ%$chat$a")
    assert fixture.states("a") == ["consumed"]
    fixture.run("resetOffsetByTime", "-g", "agents", "-t", "%LMQ%$chat$a", "-s", 0)
    assert fixture.pop()["properties"]["INNER_MULTI_QUEUE_OFFSET"] == "0"


@case
def no_message_goes_to_the_retry_topic(fixture):
    offset = int(lite.call(fixture.broker, lite.send("chat", "a")).ext["msgId"][16:], 16)
    lite.call(fixture.broker, (36, {"group": "agents", "offset": offset, "delayLevel": 0}),
              lite.send("%RETRY%agents", "a"))
    fixture.until(lambda: fixture.json("why", "agents")["deadLetters"] == 2)
    for options in ((), ("--dry-run",)):
        resent = fixture.run("resendDeadLetters", "-g", "agents", *options, code=1)
        assert "mqadmin produce -t chat -l" in resent.stderr and not resent.stdout, resent
    assert " chat/a " in fixture.run("deadLetters", "-g", "agents").stdout


@case
def a_drain_waits_for_unread_and_unclaimed_lite_topics(fixture):
    drain = ("drainBroker", "-b", "broker-a", "--dry-run")

    def blocking():
        remaining = fixture.json(*drain)["remaining"]
        return {item["kind"]: item["messages"] for item in remaining if item["topic"] == "chat"}

    assert "the lite topics of chat will move" in fixture.run(*drain).stderr
    assert blocking() == {"unread": 3, "no group": 1}, blocking()
    for name in "az":
        fixture.run("skipAccumulatedMessage", "-g", "agents", "-t", f"%LMQ%$chat${name}")
    assert not blocking()


@case
def all_commands_send_a_lite_topic_to_one_queue_and_consume_reads_it(fixture):
    for name in ("s1", "s2", "s3"):
        target = ("-t", "chat", "-l", name)
        fixture.run("produce", *target, input="1\n2\n")
        properties = json.dumps({"__LITE_TOPIC": name})
        fixture.run("sendMessage", "-t", "chat", "-p", "3", "--user-properties", properties)
        first = fixture.json("consume", *target, "-c", 1)
        fixture.run("queryMsgById", "-t", "chat", "-i", first["offsetMsgId"], "-s", "true")
        assert fixture.run("consume", *target, "-c", 4).stdout.split() == list("1231")
        assert len(set(fixture.run("consume", *target, "-e", "-f", "%B:%q\\n").stdout.split())) == 1
    # The offsets of this one differ from those in the parent's queue.
    lite.call(fixture.broker, *[lite.send("chat", "late")] * 3)
    resume = ("consume", "-t", "chat", "-l", "late", "-g", "agents", "-c")
    assert [fixture.run(*resume, *more).stdout.count("text") for more in ([1], [2])] == [1, 2]
    assert fixture.states("late") == ["consumed"]
    assert "message.type=LITE" in fixture.run("consume", "-t", "plain", "-l", "a", code=2).stderr
    for options in (("-l", ""), ("-l", "a", "-d", 1), ("-p", "__LITE_TOPIC=a")):
        fixture.run("produce", "-t", "chat", *options, code=2)


@case
def the_console_resends_to_the_lite_topic(fixture):
    console = fixture.sandbox.start(fixture.binaries / "mqadmin", "console", "-n", fixture.namesrv,
                                    "--listen", "127.0.0.1:0")
    url = console.wait_for(r"console is at (\S+)").group(1)
    read = ("consume", "-t", "chat", "-l", "s1", "-c")
    path = fixture.run(*read, 1, "-f", "/api/v1/topics/%t/messages/%B/%q/%o/resend").stdout
    request = urllib.request.Request(url + path, b"{}", {"Content-Type": "application/json"})
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()
    assert fixture.run(*read, 5).stdout.split() == list("12311")


@case
def changing_the_write_queues_warns(fixture):
    update = ("updateTopic", "-c", CLUSTER, "-t", "chat", "--dry-run", "-w")
    assert [fixture.run(*update, count).stderr.count("lite topics") for count in (8, 4)] == [0, 1]


@case
def doctor_finds_ineffective_attributes(fixture):
    assert "lite." not in fixture.call("doctor").stdout
    for group, attribute in (("g1", "bind.topic=typo"), ("g2", "bind.topic=plain"), ("g3", "sub.wildcard=1")):
        fixture.run("updateSubGroup", "-c", CLUSTER, "-g", group, "--attributes", f"+lite.{attribute}")
    fixture.run("updateTopic", "-b", fixture.broker, "-t", "plain", "-a", "+lite.topic.expiration=60")
    report = fixture.call("doctor").stdout
    for text in ("typo, which no broker", "plain, which lacks", "without lite.bind", "expiration has no"):
        assert report.count(text) == 1, report
    assert "enableLmq" not in report, report


@case
def a_partial_result_is_flagged(fixture):
    fixture.second_process.kill()
    output = fixture.call("getLiteGroupInfo", *AGENTS, "--json").stdout
    assert '"incomplete"' in output and '"largest"' in output, output


@case
def doctor_finds_a_broker_without_light_queues(fixture):
    fixture.launch_broker("broker-a", "slave", ",brokerId=1,brokerRole=SLAVE,enableLmq=false")
    fixture.until(lambda: "cannot serve the lite topics of chat" in fixture.call("doctor").stdout)


if __name__ == "__main__":
    sys.exit(main(TwoGroups))
