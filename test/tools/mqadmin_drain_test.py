#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Retires one of two replica groups as docs/operating/maintenance.md describes.

The cases build on each other.

usage: mqadmin_drain_test.py BIN_DIR [CASE...]
"""

import signal
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import Fixture, main
from harness import case, wire

DRAIN = ("drainBroker", "-b", "broker-a", "--quiet-period", "1s")
NOT_SAFE = 5
TOMORROW = int(time.time() + 86400) * 1000


class TwoGroups(Fixture):
    def start(self):
        self.start_namesrv()
        self.brokers = {}
        self.broker = self.start_group("broker-a")
        self.other = self.start_group("broker-b", "timerMaxDelaySec=172800\n")

    def start_group(self, name, more=""):
        config = self.workdir / f"{name}.conf"
        if not config.exists():
            config.write_text(f"listenPort=0\nbrokerIP1=127.0.0.1\nbindAddress=127.0.0.1\nbrokerName={name}\n"
                              f"flushDiskType=SYNC_FLUSH\nautoCreateTopicEnable=false\n{more}")
        self.brokers[name] = self.sandbox.start(
            self.binaries / "mqbroker", f"--data-dir={self.workdir}/{name}", "-n=" + self.namesrv,
            f"-c={config}")
        address = self.brokers[name].await_broker()
        self.until(lambda: address in self.call("clusterList").stdout)
        return address

    def writable(self, topic):
        queues = self.json("topicRoute", "-t", topic)["route"]["queueDatas"]
        return sorted(queue["brokerName"] for queue in queues if queue["perm"] & 2)

    def pending(self, topic="orders"):
        return self.json("timers", "-t", topic, "--list")["items"]

    def send(self, key, *args):
        return self.json("sendMessage", "-t", "orders", "-p", "body of " + key, "-k", key, "-c", "tag", *args)


def remaining(report):
    return {(row["kind"], row["topic"], row["group"]): row["messages"] for row in report["remaining"]}


@case
def dedup_window_on_one_group_is_reported_and_spares_resends(fixture):
    fixture.run("updateTopic", "-b", fixture.broker, "-t", "once", "-a", "+dedup.window=600")
    fixture.until(lambda: fixture.call("topicRoute", "-t", "once").returncode == 0)
    fixture.run("sendMessage", "-t", "once", "-p", "body")
    fixture.until(lambda: fixture.run("consume", "-t", "once", "-e").stdout)
    sent = fixture.run("printMsg", "-t", "once").stdout.split("MSGID: ")[1].split()[0]
    fixture.run("queryMsgById", "-t", "once", "-i", sent, "-s", "true")
    fixture.until(lambda: fixture.run("consume", "-t", "once", "-e").stdout == "body\nbody\n")
    assert "dedup.window" not in fixture.call("doctor").stdout
    fixture.run("updateTopic", "-b", fixture.other, "-t", "once")
    fixture.until(lambda: "the dedup.window of 1 topic: once\n" in fixture.call("doctor").stdout)
    fixture.run("deleteTopic", "-c", "DefaultCluster", "-t", "once", "--yes")


@case
def timers_are_listed_by_due_time(fixture):
    fixture.topic("orders")
    fixture.topic("local")
    fixture.send("read")
    fixture.until(lambda: fixture.run("consume", "-t", "orders", "-g", "billing", "-e").stdout)
    fixture.send("unread")
    fixture.run("produce", "-t", "local", input="a\n")
    fixture.handles = {key: fixture.send(key, *when)["recallHandle"] for key, when in (
        ("far", ("--deliver-after", "30d")), ("second", ("--deliver-at", TOMORROW)),
        ("first", ("--deliver-after", "2h")), ("near", ("--deliver-after", "5m")))}
    fixture.until(lambda: len(fixture.pending()) == 4)
    fixture.before = fixture.pending()
    assert [(row["keys"], row["tag"], row["recallHandle"]) for row in fixture.before] == [
        (key, "tag", fixture.handles[key]) for key in ("near", "first", "second", "far")], fixture.before
    page = fixture.json("timers", "-t", "orders", "--list", "--from", TOMORROW, "--max", 1)
    assert [row["keys"] for row in page["items"]] == ["second"] and page["incomplete"], page


@case
def dry_run_warns_and_changes_nothing(fixture):
    report = fixture.json(*DRAIN, "--dry-run")
    assert report["timersWithoutDestination"] == 3 and "move" not in report["messages"][0], report
    fixture.run("updateTopic", "-b", fixture.other, "-t", "orders", "-r", 1, "-w", 1,
                "-a", "+dedup.window=600")
    fixture.until(lambda: fixture.writable("orders") == ["broker-a", "broker-b"])
    report = fixture.json(*DRAIN, "--dry-run")
    assert report["soleTopics"] == ["local"] and not report["safeToStop"], report
    assert "move 3 timer messages" in report["messages"][0], report
    assert fixture.pending() == fixture.before and len(fixture.writable("orders")) == 2
    fixture.run(*DRAIN, "--move-timers-after", "59s", code=2)
    fixture.run("drainBroker", "-b", "nowhere", code=1)


@case
def timers_stay_while_the_destination_is_unresponsive(fixture):
    fixture.brokers["broker-b"].signal(signal.SIGSTOP)
    try:
        report = fixture.json(*DRAIN, "--rpc-timeout", 2000, code=NOT_SAFE)
    finally:
        fixture.brokers["broker-b"].signal(signal.SIGCONT)
    assert report["timersNotMoved"][0]["count"] == 3 and fixture.pending() == fixture.before, report


@case
def interrupted_move_is_resumed_without_duplicates(fixture):
    # Makes the move fail between storing the copies and cancelling the originals.
    recalls = ("updateBrokerConfig", "-b", fixture.broker, "-k", "recallMessageEnable", "-v")
    fixture.run(*recalls, "false")
    assert fixture.json(*DRAIN, code=NOT_SAFE)["timersMoved"] == 0
    fixture.until(lambda: len(fixture.pending()) == 6)
    fixture.run(*recalls, "true")
    report = fixture.json(*DRAIN, code=NOT_SAFE)
    assert report["timersMoved"] == 2 and "timerMaxDelaySec" in report["timersNotMoved"][0]["error"], report
    assert remaining(report) == {("timers", "orders", ""): 2, ("unread", "orders", "billing"): 1,
                                 ("no group", "local", ""): 1}, report
    after = fixture.pending()
    assert [row["brokerName"] for row in after] == ["broker-a", "broker-b", "broker-b", "broker-a"], after
    for old, new in zip(fixture.before, after):
        assert all(old[name] == new[name] for name in ("dueMs", "msgId", "tag", "keys")), (old, new)


@case
def moved_timer_is_recalled_by_key(fixture):
    (row,) = fixture.json("timers", "-t", "orders", "-k", "first")["items"]
    stale = fixture.run("recallMessage", "-t", "orders", "-r", fixture.handles["first"], code=1).stderr
    assert "moved to broker-b" in stale and row["recallHandle"] in stale, stale
    fixture.run("recallMessage", "-t", "orders", "-r", row["recallHandle"])
    assert [row["keys"] for row in fixture.pending()] == ["near", "second", "far"]


@case
def drain_survives_a_restart_and_can_be_undone(fixture):
    fixture.brokers["broker-a"].stop()
    fixture.broker = fixture.start_group("broker-a")
    fixture.until(lambda: len(fixture.json("topicRoute", "-t", "orders")["route"]["queueDatas"]) == 2)
    assert fixture.writable("orders") == ["broker-b"]
    findings = fixture.call("doctor").stdout
    assert "it is drained" in findings and "accepts messages for 1 topic: local\n" in findings, findings
    fixture.run("drainBroker", "-b", "broker-a", "--undo")
    fixture.until(lambda: len(fixture.writable("orders")) == 2)


@case
def timer_is_not_moved_back_to_a_group_that_would_cancel_it(fixture):
    report = fixture.json("drainBroker", "-b", "broker-b", code=NOT_SAFE)
    assert "moved away from broker-a" in report["timersNotMoved"][0]["error"], report
    assert "second" in [row["keys"] for row in fixture.pending()]
    fixture.run("drainBroker", "-b", "broker-b", "--undo")


@case
def group_is_safe_to_stop_once_nothing_is_left(fixture):
    for key in ("near", "far"):
        fixture.run("recallMessage", "-t", "orders", "-r", fixture.handles[key])
    fixture.until(lambda: "unread" in fixture.run("consume", "-t", "orders", "-g", "billing", "-e").stdout)
    fixture.run("purgeTopic", "-b", fixture.broker, "-t", "local")
    assert fixture.run(*DRAIN, "--wait").stdout.endswith("broker-a is safe to stop\n")


@case
def connected_group_without_committed_offsets_blocks(fixture):
    code, ext, clustering = wire.heartbeat_request("client", ["stuck"], "orders")
    broadcasting = clustering.replace(b"stuck", b"broadcast").replace(b"CLUSTERING", b"BROADCASTING")
    with wire.Connection(fixture.broker) as consumer:
        for body in (clustering, broadcasting):
            assert consumer.call(code, ext, body).code == 0
        assert remaining(fixture.json(*DRAIN, code=NOT_SAFE)) == {("unread", "orders", "stuck"): 2}


@case
def delayed_message_blocks(fixture):
    fixture.run("drainBroker", "-b", "broker-a", "--undo")
    fixture.until(lambda: fixture.writable("local") == ["broker-a"])
    fixture.run("produce", "-t", "local", "-d", 18, input="a\n")
    fixture.until(lambda: remaining(fixture.json(*DRAIN, "--dry-run")) == {("delayed", "", ""): 1})
    fixture.run(*DRAIN, code=NOT_SAFE)


if __name__ == "__main__":
    sys.exit(main(TwoGroups))
