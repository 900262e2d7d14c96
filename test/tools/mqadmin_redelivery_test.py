#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operating/dead-letters.md: lists, resends and discards dead letters, releases messages.

usage: mqadmin_redelivery_test.py BIN_DIR [CASE...]
"""

import base64
import json
import re
import subprocess
import sys
import urllib.request
import zlib

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import TIMEOUT, Fixture, main
from harness import case, wire

BINARY = bytes(range(256))


class FixtureWithMetrics(Fixture):
    def start(self):
        self.start_namesrv()
        log = self.workdir / "broker.log"
        self.start_broker(",metricsExporterType=PROM,metricsPromExporterPort=0", [f"--log={log}"])
        self.until(lambda: "/metrics" in log.read_text())
        self.metrics_url = "http://127.0.0.1" + re.search(r":\d+/metrics", log.read_text())[0]

    def pending_gauge(self, group):
        """Returns None if the broker has no sample."""
        with urllib.request.urlopen(self.metrics_url, timeout=TIMEOUT) as response:
            page = response.read().decode()
        sample = re.search(rf'(?m)^rocketmq_dlq_pending_messages{{.*consumer_group="{group}".* (\d+)$', page)
        return int(sample[1]) if sample else None


def lines(fixture, *args, code=0):
    return [json.loads(line) for line in fixture.run(*args, "--json", code=code).stdout.splitlines()]


def why(fixture, group):
    return json.loads(fixture.call("why", group, "--json").stdout)


def join_group(fixture, topic, group):
    """Commits the offsets that a push consumer leaves behind."""
    retries = f"%RETRY%{group}"
    fixture.topic(retries, 1)
    with wire.Connection(fixture.broker) as connection:
        for name in (topic, retries):
            commit = {"consumerGroup": group, "topic": name, "queueId": 0, "commitOffset": 0}
            assert connection.call(15, commit).code == 0


def make_dead_letters(fixture, topic, group, count, reason=None):
    """Message N has the id idN and the property n=N. All bodies are binary and compressed."""
    with wire.Connection(fixture.broker) as connection:
        for n in range(count):
            properties = wire.properties({"UNIQ_KEY": f"id{n}", "TAGS": "odd" if n % 2 else "even",
                                          "KEYS": f"key{n}", "n": str(n)})
            header = {"a": "P", "b": topic, "c": "TBW102", "d": 1, "e": 0, "f": 1, "g": 0, "h": 0,
                      "i": properties, "j": 0}
            sent = connection.call(310, header, zlib.compress(BINARY))
            offset = int(sent.ext["msgId"][16:], 16)
            back = {"group": group, "offset": offset, "delayLevel": -1}
            if reason:
                back |= {"orbitmqFailureReason": f"{reason} {n}", "orbitmqFailureConsumer": "host@7"}
            assert connection.call(36, back).code == 0
    fixture.until(lambda: len(lines(fixture, "deadLetters", "-g", group)) == count)


@case
def dead_letters_are_exported_and_resent_once(fixture):
    topic = fixture.topic("Orders", 1)
    make_dead_letters(fixture, topic, "billing", 40)
    fixture.run("updateTopicPerm", "-b", fixture.broker, "-t", "%DLQ%billing", "-p", "2")
    exported = lines(fixture, "deadLetters", "-g", "billing")
    assert [row["msgId"] for row in exported] == [f"id{n}" for n in range(40)], exported
    assert base64.b64decode(exported[1]["bodyBase64"]) == BINARY and exported[1]["topic"] == topic
    assert "key39" in fixture.run("deadLetters", "-g", "billing", "-i", "id39").stdout

    def resend(*args, code=0):
        return lines(fixture, "resendDeadLetters", "-g", "billing", "-r", 1000, *args, code=code)[-1]

    assert resend("--dry-run") == {"wouldResend": 40, "alreadyResent": 0}
    assert resend("-e", exported[0]["storeTimestamp"])["resent"] == 0
    assert resend("-i", "id1,missing", code=1)["resent"] == 1
    assert resend("--sql", "n < 4") == {"resent": 3, "alreadyResent": 1, "failed": 0}
    assert resend("-x", "odd") == {"resent": 18, "alreadyResent": 2, "failed": 0}
    assert len(lines(fixture, "deadLetters", "-g", "billing", "--pending")) == 18
    assert resend() == {"resent": 18, "alreadyResent": 22, "failed": 0}
    assert resend("-i", "id1", "--again", "now")["resent"] == 1
    fixture.run("resendDeadLetters", "-g", "billing", "-i", "", code=2)
    assert 'condition "n <": ' in fixture.run("deadLetters", "-g", "billing", "--sql", "n <", code=2).stderr

    with wire.Connection(fixture.broker) as connection:
        pulled = connection.call(11, wire.pull_header("%RETRY%billing", "reader"))
    copy = wire.parse_records(pulled.body)[0][0]
    assert (zlib.decompress(copy["body"]), copy["sysFlag"] & 1, copy["reconsumeTimes"]) == (BINARY, 1, 0)
    wanted = {"UNIQ_KEY": "id1", "TAGS": "odd", "KEYS": "key1", "n": "1", "RETRY_TOPIC": topic}
    assert wanted.items() <= copy["properties"].items(), copy

    def consumed_retries():
        queues = fixture.json("consumerProgress", "-g", "billing", "-t", "%RETRY%billing")["queues"]
        return [(queue["consumerOffset"], queue["maxOffset"]) for queue in queues]

    member = [str(fixture.binaries.parent / "test-bin/group_member"), fixture.namesrv, topic, "billing"]
    with subprocess.Popen(member, stdin=subprocess.PIPE) as consumer:
        fixture.until(lambda: consumed_retries() == [(41, 41)])
        consumer.communicate(b"\n", timeout=TIMEOUT)


@case
def failure_is_shown_as_text_and_not_resent(fixture):
    make_dead_letters(fixture, fixture.topic("Labels", 1), "labels", 3, "no\nstreet \x1b[2J<b>")
    shown = "no street \\x1b[2J<b> 2"
    last = lines(fixture, "deadLetters", "-g", "labels")[-1]
    assert (last["failureReason"], last["failureConsumer"]) == (shown, "host@7"), last
    join_group(fixture, "Labels", "labels")
    for command in (("deadLetters", "-g", "labels"), ("why", "labels"), ("doctor",)):
        text = fixture.call(*command).stdout
        assert "<b> 2" in text and "\x1b" not in text, text
    assert len(lines(fixture, "deadLetters", "-g", "labels", "--sql", "FAILURE_CONSUMER = 'host@7'")) == 3

    fixture.run("discardDeadLetters", "-g", "labels", "-i", "id2")
    fixture.until(lambda: why(fixture, "labels")["failureReason"].endswith("<b> 1"))
    fixture.run("resendDeadLetters", "-g", "labels")
    with wire.Connection(fixture.broker) as connection:
        copies = wire.parse_records(connection.call(11, wire.pull_header("%RETRY%labels", "reader")).body)[0]
    assert len(copies) == 2 and "FAILURE_" not in str([copy["properties"] for copy in copies]), copies


@case
def counts_leave_out_resent_and_discarded_dead_letters(fixture):
    topic = fixture.topic("Parcels", 1)
    make_dead_letters(fixture, topic, "parcels", 40)
    join_group(fixture, topic, "parcels")

    def totals(command, *args, code=0):
        return lines(fixture, f"{command}DeadLetters", "-g", "parcels", *args, code=code)[-1]

    def expect_pending(count):
        fixture.until(lambda: fixture.pending_gauge("parcels") == count)
        assert len(lines(fixture, "deadLetters", "-g", "parcels", "--pending")) == count
        assert why(fixture, "parcels")["deadLetters"] == count
        assert ("deadLetters -g parcels" in fixture.call("doctor").stdout) == (count > 0)

    assert totals("resend", "-i", "id1")["resent"] == 1
    preview = totals("discard", "-x", "odd", "--dry-run")
    assert preview == {"wouldDiscard": 19, "alreadyResent": 1, "alreadyDiscarded": 0}, preview
    totals("discard", "-i", "missing", code=1)
    fixture.run("discardDeadLetters", "-g", "parcels", "-i", "", code=2)
    expect_pending(39)
    assert totals("discard", "-x", "odd")["discarded"] == 19
    expect_pending(20)
    assert totals("discard") == {"discarded": 20, "alreadyResent": 1, "alreadyDiscarded": 19, "failed": 0}
    expect_pending(0)
    assert "discarded" in fixture.run("deadLetters", "-g", "parcels", "-i", "id3").stdout

    again = ("--again", "now")
    assert totals("resend", *again) == {"resent": 1, "alreadyResent": 0, "alreadyDiscarded": 39, "failed": 0}
    assert totals("resend", "-i", "id3")["resent"] == 0
    assert totals("resend", "-i", "id3", *again)["resent"] == 1
    (revived,) = lines(fixture, "deadLetters", "-g", "parcels", "-i", "id3")
    assert revived["resentTimestamp"] and revived["discardedTimestamp"] is None, revived


@case
def in_flight_messages_are_listed_and_released(fixture):
    topic = fixture.topic("Jobs", 1)
    fixture.run("produce", "-t", topic, input="a\nb\n")
    pop = {"consumerGroup": "workers", "topic": topic, "queueId": -1, "maxMsgNums": 32, "initMode": 0,
           "invisibleTime": 3600000, "pollTime": 3000, "bornTime": 0}

    def held(*args):
        return fixture.json("inFlight", "-g", "workers", *args)

    with wire.Connection(fixture.broker) as connection:
        fixture.until(lambda: connection.call(200050, pop).code == 0 and held()["total"] == 2)
        first = held("-c", 1)["inFlight"]
        assert [row["offset"] for row in first] == [0], first
        assert held("--holder", first[0]["holder"])["total"] == 2
        assert held("--holder", "other")["total"] == held("--older-than", 3600)["total"] == 0
        assert [held("--older-than", age)["total"] for age in ("0s", "10m")] == [2, 0]
        fixture.run("inFlight", "-g", "workers", "--older-than=-1", code=2)
        assert "would release 2" in fixture.run("releaseInFlight", "-g", "workers", "--dry-run").stdout
        results = fixture.json("releaseInFlight", "-g", "workers", "-o", 1)["results"]
        assert [row["outcome"] for row in results] == ["released"], results
        fixture.until(lambda: connection.call(200050, pop).code == 0)
        assert [row["topic"] for row in held()["inFlight"]] == [topic, "%RETRY%workers_Jobs"]
    for command in ("inFlight", "deadLetters", "resendDeadLetters"):
        assert "no broker has the group" in fixture.run(command, "-g", "typo", code=1).stderr
    assert "has no dead letters" in fixture.run("deadLetters", "-g", "workers").stderr
    assert "no broker has the topic" in fixture.run("inFlight", "-g", "workers", "-t", "typo", code=1).stderr
    nothing = fixture.run("inFlight", "-g", "workers", "-t", topic, "--holder", "other").stdout
    assert nothing.endswith("no matching message is in flight\n"), nothing


@case
def dead_letter_resent_to_a_pop_group_counts_as_lag(fixture):
    topic = fixture.topic("Tasks", 1)
    fixture.run("updateSubGroup", "-b", fixture.broker, "-g", "doers", "-r", 0)
    fixture.run("produce", "-t", topic, input="a\n")
    pop = {"consumerGroup": "doers", "topic": topic, "queueId": -1, "maxMsgNums": 1, "initMode": 0,
           "invisibleTime": 1000, "pollTime": 3000, "bornTime": 0}
    with wire.Connection(fixture.broker) as connection:
        fixture.until(lambda: connection.call(200050, pop).code == 0)

    def lag():
        return fixture.json("consumerProgress", "-g", "doers")["lag"]

    fixture.until(lambda: lines(fixture, "deadLetters", "-g", "doers") and lag() == 0)
    assert lines(fixture, "resendDeadLetters", "-g", "doers")[-1]["resent"] == 1

    def retries():
        remaining = fixture.json("drainBroker", "-b", "broker-a", "--dry-run")["remaining"]
        return [row["group"] for row in remaining if row["topic"] == "%RETRY%doers_Tasks"]

    fixture.until(retries)
    assert (retries(), lag(), fixture.json("why", "doers")["lag"]) == (["doers"], 1, 1)


@case
def why_counts_a_retry_that_waits_for_a_timer(fixture):
    topic = fixture.topic("Daily", queues=1)
    policy = {"type": "CUSTOMIZED", "customizedRetryPolicy": {"next": [86_400_000]}}
    fixture.run("updateSubGroup", "-b", fixture.broker, "-g", "daily", "-p", json.dumps(policy))
    with wire.Connection(fixture.broker) as connection:
        offset = int(connection.call(*wire.send_request(topic, b"m", {})).ext["msgId"][16:], 16)
        fixture.until(lambda: fixture.run("consume", "-t", topic, "-g", "daily", "-e").stdout)
        assert connection.call(36, {"group": "daily", "offset": offset, "delayLevel": 0}).code == 0
    fixture.until(lambda: why(fixture, "daily")["scheduledRetries"] == 1)


if __name__ == "__main__":
    sys.exit(main(FixtureWithMetrics))
