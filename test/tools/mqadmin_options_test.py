#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how mqadmin's options combine, and the effect of their values.

usage: mqadmin_options_test.py BIN_DIR [CASE...]
"""

import re
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, main
from harness import case


@case
def broker_option_overrides_cluster_option(fixture):
    fixture.topic("Both")
    both = ("-b", fixture.broker, "-c", "Nowhere")
    for args in (("getBrokerConfig",), ("haStatus",), ("exportMetadata", "-f", "export"),
                 ("updateBrokerConfig", "-k", "fileReservedTime", "-v", "71"),
                 ("updateSubGroup", "-g", "both"),
                 ("setConsumeMode", "-t", "Both", "-g", "both", "-m", "PULL"),
                 ("updateTopicPerm", "-t", "Both", "-p", "4"), ("deleteSubGroup", "-g", "both")):
        fixture.run(*args, *both)
        fixture.run(*args, "-c", "Nowhere", code=1)
    # These commands require exactly one of the two, as in Java's mqadmin.
    fixture.run("updateTopic", "-t", "Both", *both, code=2)
    fixture.run("brokerStatus", *both, code=2)


@case
def mistyped_retry_policy_is_rejected_and_changes_nothing(fixture):
    update = ("updateSubGroup", "-b", fixture.broker, "-g", "typist", "-p")
    fixture.run(*update, '{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":[2345]}}')
    for policy, code, error in (
            ('{"type":"CUSTOMIZED","next":[2000]}', 2, "no member 'next' there"),
            ('{"type":"exponential"}', 2, "must be CUSTOMIZED or EXPONENTIAL"),
            ('{"exponentialRetryPolicy":{"initial":1000}}', 2, "no member 'exponentialRetryPolicy'"),
            ('{"type":"EXPONENTIAL","exponentialRetryPolicy":{"first":1}}', 2, "no member 'first'"),
            ('{"type":"EXPONENTIAL","exponentialRetryPolicy":{"max":0}}', 1, "initial <= max"),
            ('{"customizedRetryPolicy":{"next":[-1]}}', 1, "negative delay")):
        assert error in fixture.run(*update, policy, code=code).stderr, policy
    assert "2345" in fixture.run("getConsumerConfig", "-g", "typist").stdout


@case
def topic_permissions_can_be_revoked(fixture):
    fixture.topic("Closed", queues=1)
    fixture.run("produce", "-t", "Closed", input="before\n")
    def perm_of_route():
        return fixture.json("topicRoute", "-t", "Closed")["route"]["queueDatas"][0]["perm"]

    for perm, text in (("0", "---"), ("7", "RWX"), ("5", "R-X"), ("6", "RW-")):
        output = fixture.run("updateTopicPerm", "-b", fixture.broker, "-t", "Closed", "-p", perm).stdout
        assert f"perm={text}," in output, output
        fixture.until(lambda want=int(perm): perm_of_route() == want)
    output = fixture.run("updateTopic", "-c", CLUSTER, "-t", "Closed", "-r", "1", "-w", "1", "-p", "0").stdout
    assert "perm=---," in output, output
    fixture.run("updateTopic", "-c", CLUSTER, "-t", "Closed", "-p", "8", code=2)


@case
def priorities_are_configured_and_sent(fixture):
    topic, group = "Jobs", "job-workers"
    fixture.topic(topic, queues=4)
    fixture.run("updateTopic", "-c", CLUSTER, "-t", topic, "-a", "+message.type=PRIORITY")
    send = ("sendMessage", "-t", topic, "-p", "job", "--priority")
    assert fixture.run(*send, "9").stdout.splitlines()[1].split()[1] == "3"
    assert "0 or more" in fixture.run(*send, "-1", code=2).stderr
    assert "delivery time" in fixture.run(*send, "1", "--deliver-after", "1h", code=2).stderr
    update = ("updateSubGroup", "-c", CLUSTER, "-g", group)
    fixture.run(*update, "--attributes", "+priority.factor=80")
    assert "0 to 100" in fixture.run(*update, "--attributes", "+priority.factor=101", code=1).stderr
    fixture.run(*update, "-r", "3")
    assert "priority.factor=80" in fixture.run("getConsumerConfig", "-g", group).stdout


@case
def produce_respects_rate_limit(fixture):
    topic = fixture.topic("Slowly", queues=1)
    began = time.monotonic()
    fixture.run("produce", "-t", topic, "-r", "20", input="line\n" * 10)
    elapsed = time.monotonic() - began
    # The first message is sent immediately, followed by nine waits of 50 ms.
    assert elapsed >= 0.4, elapsed
    assert fixture.json("topicStatus", "-t", topic)["queues"][0]["maxOffset"] == 10


@case
def unspecified_settings_are_preserved(fixture):
    def group():
        shown = fixture.run("getConsumerConfig", "-g", "kept").stdout
        return dict(re.findall(r"^(\w+) +=  (.*)$", shown, re.M))

    update = ("updateSubGroup", "-b", fixture.broker, "-g", "kept")
    fixture.run(*update, "-r", "3", "-d", "true", "-q", "2")
    before = group()
    fixture.run(*update, "-s", "false")
    assert group() == {**before, "consumeEnable": "false"}, group()
    (fixture.workdir / "kept.json").write_text('[{"groupName":"kept","consumeEnable":true}]')
    fixture.run("updateSubGroupList", "-b", fixture.broker, "-f", "kept.json")
    assert group() == before, group()
    fixture.run(*update, "-s", "false", "--java-defaults")
    assert (group()["retryMaxTimes"], group()["consumeBroadcastEnable"]) == ("16", "false"), group()

    update = ("updateTopic", "-c", CLUSTER, "-t", "Kept")
    output = fixture.run(*update, "-r", "3", "-w", "2", "-p", "4", "-a", "+message.type=NORMAL").stdout
    assert "readQueueNums=3, writeQueueNums=2, perm=R--" in output, output
    output = fixture.run(*update, "-r", "5").stdout
    assert "readQueueNums=5, writeQueueNums=2, perm=R--" in output, output
    (fixture.workdir / "kept.json").write_text('[{"topicName":"Kept","writeQueueNums":4}]')
    fixture.run("updateTopicList", "-b", fixture.broker, "-f", "kept.json")
    output = fixture.run(*update, "-o", "true").stdout
    assert "readQueueNums=5, writeQueueNums=4, perm=R--" in output and "order=true" in output, output
    output = fixture.run("updateTopicPerm", "-b", fixture.broker, "-t", "Kept", "-p", "6").stdout
    assert "perm=RW-" in output and "order=true" in output, output
    output = fixture.run(*update, "-r", "5", "--java-defaults").stdout
    assert "readQueueNums=5, writeQueueNums=8, perm=RW-" in output and "order=false" in output, output
    assert "readQueueNums=16, writeQueueNums=16" in fixture.run(*update, "-w", "16").stdout
    assert "all 16 write queues of Kept" in fixture.run(*update, "-r", "4").stderr


if __name__ == "__main__":
    sys.exit(main())
