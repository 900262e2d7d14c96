#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests mqadmin against servers that are down, unresponsive or misbehaving.

usage: mqadmin_faults_test.py BIN_DIR [CASE...]
"""

import contextlib
import json
import re
import socket
import struct
import subprocess
import sys
import threading

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, TIMEOUT, main
from harness import case, until
from harness.warning_relay import WarningRelay

REGISTER_BROKER = 103
BROKER_CONFIG = 26
RUNTIME_STATS = 28
TIMER_METRICS = 61
NO_PERMISSION = 16
SYSTEM_ERROR = 1
SYSTEM_BUSY = 2
PULL_MESSAGE = 11
PULL_NOT_FOUND = 19
HEARTBEAT = 34
RUNNING_INFO = 307


def frame(header, body=b""):
    text = json.dumps({"language": "JAVA", "version": 513, "flag": 0, **header}).encode()
    return struct.pack(">ii", 4 + len(text) + len(body), len(text)) + text + body


def read_exactly(stream, size):
    data = b""
    while len(data) < size:
        piece = stream.recv(size - len(data))
        if not piece:
            return None
        data += piece
    return data


class FakeBroker:
    """A broker that registers `topics` with the NameServer and records the request codes it receives.

    It never responds unless `response_code` is set. In that case it returns SYSTEM_BUSY to the first `busy`
    requests and `response_code` to the rest. `bodies` maps request codes to the bodies of successful
    responses.
    """

    def __init__(self, fixture, name, broker_id=0, topics=(), response_code=None, busy=0, bodies=None):
        self.requests = []
        self.bodies = bodies or {}
        self.response_code = response_code
        self.busy = busy
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.clients = []
        threading.Thread(target=self._accept, daemon=True).start()
        host, port = fixture.namesrv.split(":")
        self.connection = socket.create_connection((host, int(port)), timeout=TIMEOUT)
        table = {topic: {"topicName": topic, "readQueueNums": 1, "writeQueueNums": 1, "perm": 6,
                         "topicFilterType": "SINGLE_TAG", "topicSysFlag": 0, "order": False}
                 for topic in topics}
        body = {"topicConfigSerializeWrapper": {"topicConfigTable": table,
                                                "dataVersion": {"timestamp": 1, "counter": 1}},
                "filterServerList": []}
        self.connection.sendall(frame({"code": REGISTER_BROKER, "opaque": 1, "extFields": {
            "brokerName": name, "brokerAddr": self.address, "clusterName": CLUSTER, "haServerAddr": "",
            "brokerId": str(broker_id), "compressed": "false", "bodyCrc32": "0"}}, json.dumps(body).encode()))
        reply = self._read(self.connection)
        assert reply["code"] == 0, reply
        fixture.until(lambda: self.address in fixture.call("clusterList", "--rpc-timeout", "200").stdout)
        self.requests.clear()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for sock in (self.connection, self.listener, *self.clients):
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
            sock.close()

    @staticmethod
    def _read(stream):
        head = read_exactly(stream, 8)
        if head is None:
            return None
        total, length = struct.unpack(">ii", head)
        return json.loads(read_exactly(stream, total - 4)[:length & 0xFFFFFF])

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                self.clients.append(client)
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client):
        with contextlib.suppress(OSError):
            while request := self._read(client):
                if {"orbitmqGroupStarts", "orbitmqClusteringOnly"} & set(request.get("extFields", {})):
                    continue  # The real broker asks its neighbours about their groups.
                self.requests.append(request["code"])
                if self.response_code is not None:
                    code = SYSTEM_BUSY if len(self.requests) <= self.busy else self.response_code
                    body = self.bodies.get(request["code"], b"")
                    body = body if isinstance(body, bytes) else json.dumps(body).encode()
                    client.sendall(frame({"code": 0 if body else code, "flag": 1, "opaque": request["opaque"],
                                         "remark": "no"}, body))


class FakeMember:
    """A consumer group member that holds messages and has not consumed any."""

    def __init__(self, fixture, group, topic, client_id, held, tag="*"):
        state = {"cachedMsgCount": held, "cachedMsgMinOffset": 0, "lastPullTimestamp": 1000,
                 "lastConsumeTimestamp": 1000}
        queue = json.dumps({"brokerName": "broker-a", "queueId": 0, "topic": topic})
        subscription = {"topic": topic, "subString": tag, "subVersion": 1, "tagsSet": list({tag} - {"*"})}
        self.info = json.dumps({"mqTable": {queue: state}, "subscriptionSet": [subscription],
                                "properties": {"PROP_CONSUME_TYPE": "CONSUME_PASSIVELY"}}).encode()
        host, port = fixture.broker.split(":")
        self.connection = socket.create_connection((host, int(port)), timeout=TIMEOUT)
        heartbeat = {"clientID": client_id, "producerDataSet": [], "consumerDataSet": [
            {"groupName": group, "consumeType": "CONSUME_PASSIVELY", "messageModel": "CLUSTERING",
             "consumeFromWhere": "CONSUME_FROM_FIRST_OFFSET", "subscriptionDataSet": [subscription]}]}
        self.connection.sendall(frame({"code": HEARTBEAT, "opaque": 1}, json.dumps(heartbeat).encode()))
        self.joined = threading.Event()
        threading.Thread(target=self._serve, daemon=True).start()
        assert self.joined.wait(TIMEOUT), "no response to the heartbeat"

    def _serve(self):
        with contextlib.suppress(OSError):
            while request := FakeBroker._read(self.connection):
                if request["flag"] & 1:
                    self.joined.set()
                elif request["code"] == RUNNING_INFO:
                    self.connection.sendall(frame({"code": 0, "flag": 1, "opaque": request["opaque"]},
                                                  self.info))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(OSError):
            self.connection.shutdown(socket.SHUT_RDWR)
        self.connection.close()


@case
def why_reports_lag_of_group_without_offset(fixture):
    topic = fixture.topic("First", queues=1)
    fixture.run("produce", "-t", topic, input="a\nb\nc\n")
    with FakeMember(fixture, "hung", topic, "10.0.0.1@1", held=2):
        fixture.until(lambda: fixture.json("why", "hung")["lag"] == 3)
        report = fixture.json("why", "hung")
        assert report["inFlight"] == 2 and "lag is 3 messages" in report["diagnosis"], report
        assert "hung has not consumed any message yet" in fixture.run("consumerProgress").stderr
        with FakeMember(fixture, "hung", topic, "10.0.0.1@1", held=0):
            report = fixture.json("why", "hung")
            assert report["state"] == "duplicateIds" and "10.0.0.1@1" in report["diagnosis"], report


@case
def why_and_doctor_name_members_with_different_filters(fixture):
    topic = fixture.topic("Rollout", queues=1)
    members = f'old@1 subscribes to {topic} with "paid"', f'new@1 subscribes to {topic} with "*"'

    def conflicts():
        findings = json.loads(fixture.call("doctor", "--json").stdout)["findings"]
        return [row["finding"] for row in findings if "subscription conflict" in row["finding"]]

    with FakeMember(fixture, "rolling", topic, "old@1", held=0, tag="paid"), \
            FakeMember(fixture, "rolling", topic, "new@1", held=0):
        report = fixture.json("why", "rolling")
        assert report["state"] == "conflict", report
        for text in (report["diagnosis"], *conflicts()):
            assert all(member in text for member in members) and "until they agree" in text, text
        assert len(conflicts()) == 1, conflicts()
        fixture.run("updateSubGroup", "-b", fixture.broker, "-g", "rolling",
                    "--attributes", "+filter.hold=false")
        text = fixture.json("why", "rolling")["diagnosis"]
        assert all(member in text for member in members) and "until they agree" not in text, text
        assert not conflicts()


@case
def doctor_probes_unresponsive_broker_once(fixture):
    with FakeBroker(fixture, "broker-hung") as hung:
        result = fixture.call("doctor", "--rpc-timeout", "1000", "--json")
        report = [row for row in json.loads(result.stdout)["findings"] if hung.address in row["where"]]
        assert result.returncode == 1 and len(report) == 1 and "not responding" in report[0]["finding"], (
            result.stdout)
        assert hung.requests == [RUNTIME_STATS], hung.requests


@case
def permission_denied_exits_with_4(fixture):
    with FakeBroker(fixture, "broker-closed", response_code=NO_PERMISSION) as closed:
        args = ("updateSubGroup", "-b", closed.address, "-g", "unwanted")
        result = fixture.run(*args, code=4)
        assert result.stderr.startswith("mqadmin: updateSubGroup: ") and "NO_PERMISSION" in result.stderr, (
            result)
        assert len(closed.requests) == 1, closed.requests
        fixture.run("getBrokerConfig", "-b", closed.address, code=4)
        fixture.run(*args, "--java-exit")


@case
def busy_broker_is_retried(fixture):
    with FakeBroker(fixture, "broker-busy", response_code=0, busy=2) as busy:
        fixture.run("updateSubGroup", "-b", busy.address, "-g", "late", "--java-defaults")
        assert len(busy.requests) == 3 and len(set(busy.requests)) == 1, busy.requests
    with FakeBroker(fixture, "broker-late", topics=("Late", "Later"), response_code=PULL_NOT_FOUND,
                    busy=2) as busy:
        fixture.call("queryMsgByOffset", "-t", "Late", "-b", "broker-late", "-i", "0", "-o", "0")
        assert busy.requests == [PULL_MESSAGE] * 3, busy.requests
    with FakeBroker(fixture, "broker-full", response_code=SYSTEM_BUSY) as busy:
        result = fixture.call("getBrokerConfig", "-b", busy.address, "--rpc-timeout", "500")
        assert result.returncode != 0 and "SYSTEM_BUSY" in result.stderr, result
        assert len(busy.requests) > 1, busy.requests


@case
def lists_exit_with_3_if_broker_is_unresponsive(fixture):
    fixture.topic("Healthy")
    with FakeBroker(fixture, "broker-hung", topics=("Hung1", "Hung2")) as hung:
        result = fixture.run("clusterList", "--rpc-timeout", "1000", code=3)
        assert fixture.broker in result.stdout and hung.address in result.stdout, result.stdout
        assert result.stderr.startswith(f"mqadmin: clusterList: {hung.address} did not "), result.stderr
        fixture.run("clusterList", "--rpc-timeout", "1000", "--java-exit")
        result = fixture.run("statsAll", "--rpc-timeout", "1000", code=3)
        assert "\nHealthy " in result.stdout and hung.address in result.stderr, (
            result.stdout, result.stderr)
        fixture.run("statsAll", "-t", "Healthy", "--rpc-timeout", "1000")


@case
def partial_update_lists_changed_servers(fixture):
    topic = fixture.topic("Changed")
    with_dead_namesrv = f"{fixture.namesrv};127.0.0.1:1"
    for args in (("updateKvConfig", "-s", "space", "-k", "key", "-v", "1"),
                 ("updateNamesrvConfig", "-k", "orderMessageEnable", "-v", "false"),
                 ("deleteKvConfig", "-s", "space", "-k", "key")):
        output = fixture.run(*args, "-n", with_dead_namesrv, code=3).stderr
        assert f"applied on {fixture.namesrv}; failed or unconfirmed on 127.0.0.1:1\n" in output, output
        assert "127.0.0.1:1: " in output.splitlines()[-1], output
    report = fixture.json(*args, "-n", with_dead_namesrv, code=3)
    assert (report["changed"], report["notChanged"]) == ([fixture.namesrv], ["127.0.0.1:1"]), report
    with FakeBroker(fixture, "broker-lost", broker_id=1):
        for args in (("updateTopicPerm", "-t", topic, "-p", "4"), ("cleanUnusedTopic",), ("cleanExpiredCQ",),
                     ("updateTopic", "-t", topic)):
            output = fixture.run(*args, "-c", CLUSTER, "--rpc-timeout", "1000", code=3).stderr
            assert "broker-lost" in output.splitlines()[-1] and f"applied on {fixture.broker}" in output, (
                output)
        output = fixture.run("cleanUnusedTopic", code=3).stderr
        assert "broker broker-lost has no registered master" in output, output
    fixture.until(lambda: fixture.call("cleanUnusedTopic", "-c", CLUSTER).returncode == 0)


@case
def offsets_are_reset_on_reachable_brokers(fixture):
    topic = fixture.topic("Half", queues=1)
    fixture.run("produce", "-t", topic, input="a\nb\n")
    for group in ("mover", "copier"):
        fixture.run("consume", "-t", topic, "-g", group, "-e")
    back = ("resetOffsetByTime", "-g", "mover", "-t", topic, "-s", "0")
    skip = ("skipAccumulatedMessage", "-g", "mover", "-t", topic)

    def lag(group="mover"):
        shown = fixture.call("consumerProgress", "-g", group, "-t", topic, "--rpc-timeout", "1000", "--json")
        return json.loads(shown.stdout)["lag"]

    with FakeBroker(fixture, "broker-0", topics=(topic, "Half0")) as master:
        for args, expected_lag in ((back, 2), (skip, 0)):
            output = fixture.run(*args, "--rpc-timeout", "1000", code=3).stderr
            assert f"applied on {fixture.broker}; failed or unconfirmed on {master.address}\n" in output, (
                output)
            assert lag() == expected_lag, args
        with FakeBroker(fixture, "broker-0", broker_id=1) as slave:
            master.connection.close()
            fixture.until(lambda: master.address not in fixture.run("topicRoute", "-t", topic).stdout)
            down = "broker broker-0 has no registered master"
            report = fixture.run(*back, "--dry-run", code=3)
            assert fixture.broker in report.stdout and slave.address not in report.stdout, report.stdout
            assert down in report.stderr, report.stderr
            assert lag() == 0
            for args, expected_lag in ((back, 2), (skip, 0), (back, 2)):
                result = fixture.json(*args, code=3)
                assert (result["changed"], result["notChanged"]) == ([fixture.broker], ["broker-0"]), result
                assert down in result["error"] and len(result["offsets"]) == 1 and lag() == expected_lag, (
                    result)


@case
def incomplete_results_name_missing_brokers(fixture):
    topic = fixture.topic("Gaps", queues=1)
    fixture.run("produce", "-t", topic, input="a\nb\nc\n")
    fixture.run("consume", "-t", topic, "-g", "gapper", "-c", "1")
    progress = ("consumerProgress", "-g", "gapper", "--rpc-timeout", "1000")
    with FakeBroker(fixture, "broker-hung", topics=(topic, "Only")) as hung:
        for args, shown in ((("topicStatus", "-t", topic), "broker-a "), (progress, "Diff Total: 2\n"),
                            (("consume", "-t", topic, "-e"), "a\nb\nc\n"),
                            (("why", "gapper"), f"{hung.address} is unknown\n")):
            result = fixture.run(*args, "--rpc-timeout", "1000", code=3)
            assert shown in result.stdout and hung.address in result.stderr, (args, result)
        incomplete = fixture.json(*progress, code=3)["incomplete"]
        assert any(text.startswith(hung.address) for text in incomplete), incomplete
    down = f"broker broker-hung (last seen at {hung.address}) is down"
    fixture.until(lambda: down in fixture.call(*progress).stderr)
    result = fixture.json(*progress)
    assert result["lag"] == 2 and any(text.startswith(down) for text in result["incomplete"]), result
    output = fixture.run("why", "gapper").stdout
    assert re.search(rf"lag on .*broker-hung \(last seen at {hung.address}\).* is unknown", output), output
    assert "ERROR    broker-hung: all brokers of this replica group" in fixture.run("doctor", code=1).stdout
    output = fixture.run("topicStatus", "-t", "Only", code=1).stderr
    assert "TOPIC_NOT_EXIST" in output and f"broker-hung (last seen at {hung.address})" in output, output
    with FakeBroker(fixture, "broker-hung", broker_id=1) as slave:
        output = fixture.run(*progress, code=3).stderr
        assert f"broker-hung has no master: querying its slave {slave.address} instead" in output, output
        assert down not in output, output


@case
def queries_return_results_of_responsive_brokers(fixture):
    topic = fixture.topic("Sought", queues=1)
    record = "Pub 1700000000000 Region Sales Orders ID-1 red key 10.0.0.9:1 5 12 0 OFFSET true"
    fixture.run("produce", "-t", topic, "-k", "ID-1 untraced", input=record.replace(" ", "\x01") + "\x02\n")
    by_key = ("queryMsgByKey", "-t", topic, "-k", "ID-1")
    fixture.until(lambda: fixture.call(*by_key).returncode == 0)
    found = fixture.json(*by_key)["items"][0]["msgId"]
    with FakeBroker(fixture, "broker-hung", topics=(topic, "Sought0")) as hung:
        short_timeout = ("--rpc-timeout", "1000")
        for args, shown in ((by_key, found), (("queryMsgByUniqueKey", "-t", topic, "-i", found), found),
                            (("queryMsgTraceById", "-t", topic, "-i", "ID-1"), "Sales")):
            result = fixture.run(*args, *short_timeout, code=3)
            assert shown in result.stdout and hung.address in result.stderr, (args, result)
        incomplete = fixture.json(*by_key, *short_timeout, code=3)["incomplete"]
        assert len(incomplete) == 1 and incomplete[0].startswith(hung.address), incomplete
        for args in (("queryMsgByKey", "-t", topic, "-k", "none"),
                     ("queryMsgTraceById", "-t", topic, "-i", "untraced")):
            result = fixture.run(*args, *short_timeout, code=3)
            assert hung.address in result.stderr and result.stderr.count("\n") == 1, result


@case
def unresponsive_broker_times_out_once_per_round(fixture):
    topic = fixture.topic("Busy", queues=1)
    fixture.run("produce", "-t", topic, input="a\nb\nc\n")
    fixture.run("consume", "-t", topic, "-g", "busy", "-c", "1")
    topics = (topic, "Mute1", "Mute2", "%RETRY%mute1", "%RETRY%mute2")
    short_timeout = ("--rpc-timeout", "1000")
    with FakeBroker(fixture, "broker-hung", topics=topics) as hung:
        for args, shown, rounds in ((("top", "-s", "lag"), r"^Busy +busy .* 2$", 1),
                                    (("statsAll",), r"^Busy +busy +2 ", 1),
                                    (("startMonitoring", "-i", "1", "--count", "2"), r"^busy .* 2 ", 2),
                                    (("consumerProgress",), r"^busy .* 2$", 1),
                                    (("why", "busy"), r"^Busy +broker-a +0 +2 ", 1)):
            hung.requests.clear()
            result = fixture.run(*args, *short_timeout, code=3)
            assert len(re.findall(shown, result.stdout, re.M)) == rounds, (args, result.stdout)
            assert hung.address in result.stderr and len(hung.requests) == rounds, (
                args, hung.requests, result.stderr)
        rows = fixture.json("top", *short_timeout, code=3)
        assert [row["lag"] for row in rows["busiest"] if row["group"] == "busy"] == [2], rows
        assert len(rows["incomplete"]) == 1 and hung.address in rows["incomplete"][0], rows


@case
def bench_reports_messages_that_are_not_durable(fixture):
    topic = fixture.topic("Unsafe", queues=1)
    relay = WarningRelay(fixture.broker)

    def advertise(port):
        fixture.run("updateBrokerConfig", "-b", fixture.broker, "-k", "listenPort", "-v", str(port))
        until(lambda: f":{port}" in fixture.run("topicRoute", "-t", topic).stdout, what="the route changes")

    advertise(relay.port)
    try:
        result = fixture.run("bench", "-t", topic, "-d", "1", "-f", "1", "-r", "10")
        output = r"\d+ of the messages were stored, but not flushed or replicated in time"
        assert re.search(output, result.stderr), result
        report = fixture.json("bench", "-t", topic, "-d", "1", "-f", "1", "-r", "10")
        assert report["notDurable"] == report["loads"][0]["messages"] > 0, report
    finally:
        advertise(fixture.broker.rpartition(":")[2])
        relay.close()
    assert fixture.json("bench", "-t", topic, "-d", "1", "-r", "10")["notDurable"] == 0


@case
def groups_without_a_retry_topic_are_listed(fixture):
    topic = fixture.topic("Listed", queues=1)
    fixture.run("produce", "-t", topic, input="a\nb\nc\n")
    fixture.run("consume", "-t", topic, "-g", "lister", "-c", "1")
    listed = {row["name"]: row for row in fixture.json("consumerProgress")["groups"]}
    assert listed["lister"]["lag"] == 2 and "TOOLS_CONSUMER" not in listed, listed
    watched = fixture.json("startMonitoring", "--count", "1")
    assert [row["lag"] for row in watched["groups"] if row["group"] == "lister"] == [2], watched


@case
def clone_fails_if_source_has_no_offsets(fixture):
    topic, other = fixture.topic("Kept", queues=1), fixture.topic("Unrelated", queues=1)
    for name, group in ((topic, "keeper"), (other, "other")):
        fixture.run("produce", "-t", name, input="a\nb\n")
        fixture.run("consume", "-t", name, "-g", group, "-e")
    for source in ("absent", "other"):
        args = ("cloneGroupOffset", "-s", source, "-d", "keeper", "-t", topic)
        for result in (fixture.run(*args, code=1), fixture.run(*args, "--dry-run", code=1)):
            assert result.stdout == "", result.stdout
            message = f"no broker has offsets for group {source} in topic {topic}"
            assert message in result.stderr, result.stderr
    assert fixture.json("consumerProgress", "-g", "keeper", "-t", topic)["lag"] == 0


@case
def produce_names_the_lines_that_failed(fixture):
    produce = ("produce", "-t", fixture.topic("Partial", queues=1), "-s", ":")
    text = "k:a\n" + "k" * 40000 + ":the key is too long\nk:c\nk:d\n"
    report = fixture.json(*produce, input=text, code=1)
    assert report["failedLines"] == [2] and report["sent"] == report["lastLine"] - 1, report
    report = fixture.json(*produce, "--in-flight", 1, input=text, code=1)
    assert (report["failedLines"], report["lastLine"], report["sent"]) == ([2], 2, 1), report


@case
def produce_sends_more_long_lines_than_the_sdk_can_hold(fixture):
    report = fixture.json("produce", "-t", fixture.topic("Long"), input=("x" * 400_000 + "\n") * 500)
    assert (report["sent"], report["failed"]) == (500, 0), report


@case
def produce_keeps_its_backlog_short_under_a_quota(fixture):
    topic = fixture.topic("Throttled")
    fixture.run("updateQuota", "-b", fixture.broker, "-t", topic, "--sendMessages", 1000)
    report = fixture.json("produce", "-t", topic, input="m\n" * 8000)
    assert (report["sent"], report["failed"]) == (8000, 0), report


@case
def remedy_depends_on_the_unreachable_server(fixture):
    with FakeBroker(fixture, "broker-unmapped") as unmapped:
        update = ("updateTopic", "-t", "Mapped", "--rpc-timeout", "500")
        error = fixture.run(*update, "-b", unmapped.address, code=3).stderr
        assert "advertisedPort" in error and "NAMESRV_ADDR" not in error, error
        assert "NAMESRV_ADDR" in fixture.run(*update, "-c", CLUSTER, "-n", unmapped.address, code=3).stderr


@case
def unreadable_input_is_reported(fixture):
    topic = fixture.topic("Unread", queues=1)
    for redirection, message in (("< /", "Is a directory"), ("<&-", "Bad file descriptor")):
        shell = f"exec {fixture.binaries}/mqadmin produce -t {topic} {redirection}"
        result = subprocess.run(["sh", "-c", shell], capture_output=True, text=True, timeout=TIMEOUT,
                                check=False, env=fixture.environment)
        assert result.returncode == 1 and f"cannot read input line 1: {message}" in result.stderr, result
        assert result.stdout.startswith("sent 0 messages, "), result.stdout


@case
def query_cq_falls_back_to_responsive_broker(fixture):
    topic = fixture.topic("Shown", queues=1)
    fixture.run("sendMessage", "-t", topic, "-p", "x", "-b", "broker-a", "-i", "0")
    args = ("queryCq", "-t", topic, "-q", "0", "-i", "0", "--rpc-timeout", "1000")
    with FakeBroker(fixture, "broker-0", topics=(topic, "Mute")) as master:
        shown = fixture.run(*args)
        assert "ConsumeQueueData{" in shown.stdout, shown.stdout
        warning = f"querying broker-a at {fixture.broker} because the topic's first master {master.address} "
        assert warning in shown.stderr, shown.stderr
        with FakeBroker(fixture, "broker-0", broker_id=1) as slave:
            master.connection.close()
            fixture.until(lambda: master.address not in fixture.run("topicRoute", "-t", topic).stdout)
            output = fixture.run(*args).stderr
            head = f"mqadmin: queryCq: querying broker-0 at {slave.address}, a slave, because the topic's"
            assert output.startswith(head + " first master is not registered\n"), output
            assert f"querying broker-a at {fixture.broker} because" in output, output


@case
def why_reports_late_timer_messages(fixture):
    topic = fixture.topic("Alarms", queues=1)
    bodies = {RUNTIME_STATS: {"table": {"timerCongestNum": "5", "timerLagMs": "30000"}},
              TIMER_METRICS: {"timingCount": {topic: {"count": 5, "timeStamp": 1}}}}
    with FakeMember(fixture, "sleeper", topic, "10.0.0.1@1", 0):
        fixture.until(lambda: fixture.call("why", "sleeper").returncode == 0)
        report = fixture.json("why", "sleeper")
        assert report["diagnosis"].startswith("healthy"), report
        with FakeBroker(fixture, "broker-timers", response_code=NO_PERMISSION, bodies=bodies) as late:
            report = fixture.json("why", "sleeper")
            (finding,) = report["timerFindings"]
            assert (report["state"], report["remedy"]) == ("timers", finding["remedy"]), report
            assert late.address in report["diagnosis"] and "30 s behind" in report["diagnosis"], report
            gap = f"open transactions are unknown: {late.address}"
            assert any(text.startswith(gap) for text in report["incomplete"]), report


@case
def why_reports_failed_queries_as_unknown(fixture):
    def unknown():
        gaps = fixture.json("why", "waiter")["incomplete"]
        return {gap.partition(" are unknown: ")[0] for gap in gaps if failing.address in gap}

    topic = fixture.topic("Reminders", queues=1)
    with FakeMember(fixture, "waiter", topic, "10.0.0.1@1", 0):
        fixture.until(lambda: fixture.call("why", "waiter").returncode == 0)
        topics = ("%DLQ%waiter", "Failing")
        with FakeBroker(fixture, "broker-0", topics=topics, response_code=SYSTEM_ERROR) as failing:
            assert unknown() >= {"pending timers", "dead letters"}, unknown()
            failing.bodies[BROKER_CONFIG] = b"timerWheelEnable=false\n"
            assert "pending timers" not in unknown()


if __name__ == "__main__":
    sys.exit(main())
