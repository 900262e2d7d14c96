#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operating/retention.md against a real broker.

usage: mqadmin_retention_test.py BIN_DIR [CASE...]
"""

import random
import shutil
import struct
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, main
from harness import case

# Without record CRCs, the test can change the store times in the log.
SETTINGS = (",enabledAppendPropCRC=false,mappedFileSizeCommitLog=131072,maxMessageSize=32768,"
            "retentionBytes=1000000,fileReservedTime=2,clockJumpDelay=0")
RECORD_MAGIC = 0xDAA320A7
STORE_TIME_AT = 56


def backdate_log(fixture, hours):
    for segment in (fixture.workdir / "data" / "commitlog").iterdir():
        log = bytearray(segment.read_bytes())
        at = 0
        while at + 8 <= len(log) and struct.unpack_from(">I", log, at + 4)[0] == RECORD_MAGIC:
            (stored,) = struct.unpack_from(">q", log, at + STORE_TIME_AT)
            struct.pack_into(">q", log, at + STORE_TIME_AT, stored - hours * 3_600_000)
            at += struct.unpack_from(">I", log, at)[0]
        segment.write_bytes(log)


def set_time(fixture, topic, hours, *more):
    return fixture.json("updateTopic", "-c", CLUSTER, "-t", topic, "-a", f"+reserve.time={hours}", *more)


@case
def longer_time_holds_the_log_and_shorter_time_hides_messages(fixture):
    fixture.broker_process.stop()
    shutil.rmtree(fixture.workdir / "data")
    fixture.start_broker(SETTINGS)
    audit, bulk = fixture.topic("audit"), fixture.topic("bulk")
    assert "messagesToHide" not in set_time(fixture, audit, 720)
    assert [row["topic"] for row in fixture.json("topicRetention")["topics"]] == [audit]
    assert "attributes={reserve.time=720}" in fixture.run("updateTopic", "-c", CLUSTER, "-t", audit).stdout
    removed = fixture.run("updateTopic", "-c", CLUSTER, "-t", audit, "-a", "-reserve.time", "--dry-run")
    assert "attributes={}" in removed.stdout, removed
    fixture.run("produce", "-t", audit, input="a\nb\n")
    fixture.run("produce", "-t", bulk, input=(random.Random(1).randbytes(12_000).hex() + "\n") * 30)
    fixture.broker_process.stop()
    backdate_log(fixture, 3)
    fixture.start_broker(SETTINGS)
    fixture.until(lambda: fixture.broker in fixture.call("topicRoute", "-t", audit).stdout)
    fixture.run("deleteExpiredCommitLog", "-b", fixture.broker)

    (row,) = fixture.json("topicRetention", "-c", CLUSTER)["topics"]
    assert (row["topic"], row["reserveHours"], row["oldestHours"]) == (audit, 720, 3), row
    assert row["heldBytes"] >= 2 * 131072, row
    report = fixture.call("doctor").stdout
    assert "topic audit holds" in report and "but retentionBytes deletes its messages" in report, report

    def expires(key, value):
        plan = fixture.json("updateBrokerConfig", "-c", CLUSTER, "-k", key, "-v", value, "--dry-run")
        return plan.get("expiresMessages", False)

    assert expires("fileReservedTime", 1) and not expires("fileReservedTime", 3)
    assert expires("retentionBytes", 1) and not expires("retentionBytes", 900_000)
    assert not expires("tieredStoreFileReservedTime", 1)

    for attributes in ("{}", "{reserve.time: 1h}"):
        (fixture.workdir / "a.yaml").write_text(f"topics:\n  audit: {{queues: 2, attributes: {attributes}}}")
        (change,) = fixture.json("apply", "-f", "a.yaml", code=1)["changes"]
        assert [cost["loss"]["messages"] for cost in change["costs"]] == [2], change

    for change in ("-reserve.time", "+reserve.time=-1"):
        cleared = fixture.json("updateTopic", "-c", CLUSTER, "-t", audit, "-a", change, "--dry-run")
        assert cleared["loss"]["messages"] == 2 and "older than 2 hours" in cleared["description"], cleared
    assert set_time(fixture, audit, 1, "--dry-run")["messagesToHide"] == 2
    assert sorted(fixture.run("consume", "-t", audit, "-e").stdout.split()) == ["a", "b"]
    assert set_time(fixture, audit, 1, "--yes")["messagesToHide"] == 2
    fixture.until(lambda: fixture.run("consume", "-t", audit, "-e").stdout == "")
    fixture.run("deleteExpiredCommitLog", "-b", fixture.broker)
    fixture.until(lambda: not (fixture.workdir / "data" / "commitlog" / ("0" * 20)).exists())
    assert "topic audit" not in fixture.call("doctor").stdout


@case
def default_retention_keeps_unread_messages_and_doctor_names_the_group(fixture):
    settings = SETTINGS.replace(",fileReservedTime=2", "")
    fixture.broker_process.stop()
    shutil.rmtree(fixture.workdir / "data")
    fixture.start_broker(settings)
    orders = fixture.topic("orders")
    fixture.run("produce", "-t", orders, input="read\n")
    fixture.until(lambda: fixture.run("consume", "-t", orders, "-g", "billing", "-e").stdout == "read\n")
    fixture.run("produce", "-t", orders, input="unread\n")
    fixture.broker_process.stop()
    backdate_log(fixture, 100)
    fixture.start_broker(settings)
    finding = f"group billing has unread messages in topic {orders} that are up to 100 hours old"
    fixture.until(lambda: finding in fixture.call("doctor").stdout)
    plan = fixture.json("updateBrokerConfig", "-c", CLUSTER, "-k", "fileReservedTime", "-v", 96, "--dry-run")
    assert plan["expiresMessages"], plan
    assert fixture.run("consume", "-t", orders, "-g", "billing", "-e").stdout == "unread\n"


@case
def shrinking_a_topic_without_a_group_keeps_its_messages(fixture):
    topic = fixture.topic("unread")
    fixture.run("sendMessage", "-t", topic, "-p", "kept", "-b", "broker-a", "-i", 1)
    fixture.until(lambda: fixture.run("consume", "-t", topic, "-e").stdout == "kept\n")
    shrunk = fixture.run("updateTopic", "-c", CLUSTER, "-t", topic, "-r", 1, "-w", 1).stdout
    assert "no group has read their messages yet" in shrunk, shrunk


@case
def consume_and_why_report_purged_messages(fixture):
    topic = fixture.topic("purged")

    def send(body):
        fixture.run("sendMessage", "-t", topic, "-p", body, "-b", "broker-a", "-i", 0)

    def consume():
        return fixture.run("consume", "-t", topic, "-g", "late", "-e")

    send("read")
    fixture.until(lambda: consume().stdout == "read\n")
    send("lost")
    send("lost")
    fixture.run("purgeTopic", "-c", CLUSTER, "-t", topic, "--yes")
    output = consume()
    assert "queue 0: skipping 2 deleted messages from offset 1" in output.stderr and not output.stdout, output
    assert "skipping" not in consume().stderr
    assert "2 messages were deleted unread" in fixture.call("why", "late").stdout


if __name__ == "__main__":
    sys.exit(main())
