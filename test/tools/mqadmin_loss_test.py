#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Compares what the previews of mqadmin and the console say with what a change then does.

The cluster has two replica groups, access control, and every kind of pending message.

usage: mqadmin_loss_test.py BIN_DIR [CASE...]
"""

import json
import ssl
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")
sys.path.insert(1, f"{sys.path[0]}/../console")

from api_client import Api
from fixture import CLUSTER, TIMEOUT, Fixture, main
from harness import case, lite, wire

NO_LOSS = {"messages": 0, "unread": {}, "allGroupsKnown": True, "deadLetters": 0, "timers": 0,
           "transactions": 0, "omittedBrokerNames": []}


class SecuredGroups(Fixture):
    def start(self):
        self.secure()
        self.start_namesrv(flags=self.options)
        self.second = self.launch_broker("broker-b", "b", flags=self.options)
        self.start_broker(flags=self.options)
        self.brokers = (self.broker, self.second.await_broker())
        self.until(lambda: "broker-b" in self.call("clusterList").stdout)
        self.run("raiseFormatLevel", "--level", 3, "--yes")
        user, password = (self.environment[f"ORBITMQ_{kind}_KEY"] for kind in ("ACCESS", "SECRET"))
        authority = self.environment["MQADMIN_TLS_CA"]
        wire.credentials, wire.default_trust = (user, password), ssl.create_default_context(cafile=authority)
        console = self.sandbox.start(self.binaries / "mqadmin", "console", "-n", self.namesrv,
                                     "--listen=127.0.0.1:0", "--tls-ca", authority)
        self.api = Api(console.wait_for(r"console is at (\S+)").group(1))
        self.api.call("POST", "/session", user=user, password=password)

    def on_each(self, *requests):
        for broker in self.brokers:
            lite.call(broker, *requests)
            with wire.Connection(broker) as connection:
                wire.await_dispatch(connection)

    def shared_topic(self, name, *options):
        self.run("updateTopic", "-t", name, "-r", 1, "-w", 1, *options)
        self.until(lambda: self.call("topicRoute", "-t", name).stdout.count('"readQueueNums"') == 2)

    def preview(self, *command):
        return self.json(*command, "--dry-run")

    def same_in_console(self, preview, method, path, **parameters):
        shown = self.api.call(method, path, dryRun=True if method == "POST" else "true", **parameters)
        assert shown["description"] == preview["description"], (shown, preview)

    def lag(self, group):
        done = self.call("consumerProgress", "-g", group, "--json")
        queues = json.loads(done.stdout).get("queues", []) if done.returncode == 0 else []
        return sum(queue["lag"] for queue in queues)

    def timers(self, topic):
        return sum(row["pending"] for row in self.api.get("/timers")["items"] if row["topic"] == topic)

    def lines(self, *command):
        return len(self.call(*command).stdout.splitlines())


def send(topic, pairs=None, **changes):
    return wire.send_request(topic, b"m", pairs or {}, **changes)


def commit(group, topic, offset):
    return 15, {"consumerGroup": group, "topic": topic, "queueId": 0, "commitOffset": offset}, b""


def pop(group, topic, count, invisible_ms):
    header = {"consumerGroup": group, "topic": topic, "queueId": 0, "maxMsgNums": count, "initMode": 0}
    return 200050, {**header, "invisibleTime": invisible_ms, "pollTime": 0, "bornTime": 0}, b""


def fill(fixture, topic):
    """Gives each broker 10 messages, 3 timers, 2 messages with a delay level and an open transaction.

    On each, the group TOPIC-pull has 6 unread. TOPIC-pop has 2 in flight, 3 retries and 5 that it has not
    popped.
    """
    fixture.shared_topic(topic)
    for kind in ("pull", "pop"):
        fixture.run("updateSubGroup", "-g", f"{topic}-{kind}", "-m", "true")
    half = send(topic, {"TRAN_MSG": "true", "PGROUP": "P", "UNIQ_KEY": f"{topic}-half"}, sysFlag=4)
    fixture.on_each(*[send(topic)] * 10, *[send(topic, {"TIMER_DELAY_SEC": "3600"})] * 3,
                    *[send(topic, {"DELAY": "18"})] * 2, half)
    fixture.on_each(commit(f"{topic}-pull", topic, 4), pop(f"{topic}-pop", topic, 2, 3_600_000),
                    pop(f"{topic}-pop", topic, 3, 10))
    retries = f"%RETRY%{topic}-pop+{topic}", f"%RETRY%{topic}-pop_{topic}"
    fixture.until(lambda: sum(fixture.lines("consume", "-t", name, "-e") for name in retries) == 6)
    fixture.until(lambda: fixture.timers(topic) == 6 and fixture.lag(f"{topic}-pop") == 20)


@case
def purge_loses_messages_and_retries_but_no_timers(fixture):
    fill(fixture, "Purged")
    preview = fixture.preview("purgeTopic", "-t", "Purged")
    assert preview["loss"] == NO_LOSS | {"messages": 20, "unread": {"Purged-pull": 12, "Purged-pop": 20}}
    fixture.same_in_console(preview, "POST", "/topics/Purged/purge")
    assert (fixture.lines("consume", "-t", "Purged", "-e"), fixture.lag("Purged-pull")) == (20, 12)
    fixture.run("purgeTopic", "-t", "Purged")
    assert (fixture.lines("consume", "-t", "Purged", "-e"), fixture.timers("Purged")) == (0, 6)
    fixture.until(lambda: fixture.lag("Purged-pull") == fixture.lag("Purged-pop") == 0)


@case
def deletion_also_loses_timers_and_transactions(fixture):
    fill(fixture, "Deleted")
    preview = fixture.preview("deleteTopic", "-t", "Deleted")
    unread = {"Deleted-pull": 12, "Deleted-pop": 20}
    assert preview["loss"] == NO_LOSS | {"messages": 20, "unread": unread, "timers": 10, "transactions": 2}
    assert "20 messages, 10 pending timers, 2 open transactions" in preview["description"], preview
    fixture.same_in_console(preview, "DELETE", "/topics/Deleted")
    assert "success" in fixture.run("deleteTopic", "-t", "Deleted").stdout
    assert fixture.timers("Deleted") == fixture.lag("Deleted-pull") == fixture.lag("Deleted-pop") == 0
    again = fixture.run("deleteTopic", "-t", "Deleted")
    assert "has no topic Deleted" in again.stderr and "success" not in again.stdout, again
    fixture.shared_topic("Deleted")
    fixture.on_each(send("Deleted", {"TIMER_DELAY_SEC": "3600"}))
    fixture.until(lambda: fixture.timers("Deleted") == 2)


@case
def purge_of_a_parent_counts_its_lite_groups(fixture):
    fixture.shared_topic("chat", "-a", "+message.type=LITE")
    fixture.run("updateSubGroup", "-g", "agents", "--attributes", "+lite.bind.topic=chat")
    fixture.on_each(lite.subscribe("chat", "agents", "a", "b"), *(lite.send("chat", name) for name in "aab"))
    fixture.until(lambda: fixture.lag("agents") == 6)
    assert fixture.preview("purgeTopic", "-t", "chat")["loss"] == NO_LOSS | {"messages": 6,
                                                                             "unread": {"agents": 6}}
    fixture.run("purgeTopic", "-t", "chat")
    fixture.until(lambda: fixture.lag("agents") == 0)


@case
def group_deletion_loses_dead_letters_and_retries(fixture):
    fill(fixture, "Jobs")
    for broker in fixture.brokers:
        offset = int(lite.call(broker, send("Jobs")).ext["msgId"][-16:], 16)
        lite.call(broker, *((36, {"group": "Jobs-pull", "offset": offset, "delayLevel": level}, b"")
                            for level in (-1, -1, 18)))
    letters = ("deadLetters", "-g", "Jobs-pull", "--json")
    fixture.until(lambda: fixture.lines(*letters) == 4)
    delete = ("deleteSubGroup", "-g", "Jobs-pull")
    preview = fixture.preview(*delete)
    assert preview["loss"] == NO_LOSS | {"deadLetters": 4, "unread": {"Jobs-pull": 2}}, preview
    fixture.same_in_console(preview, "DELETE", "/groups/Jobs-pull")
    assert fixture.preview(*delete, "-r", "true")["loss"]["unread"] == {"Jobs-pull": 16}
    assert fixture.preview("deleteSubGroup", "-g", "Jobs-pop")["loss"] == NO_LOSS
    fixture.shared_topic("%RETRY%Jobs-pop")
    fixture.on_each(send("%RETRY%Jobs-pop"))
    assert fixture.preview("deleteSubGroup", "-g", "Jobs-pop")["loss"]["unread"] == {"Jobs-pop": 2}
    assert "no consumer group Jobs-typo" in fixture.run("deleteSubGroup", "-g", "Jobs-typo").stderr
    for group in ("Jobs-pull", "Jobs-pop"):
        fixture.run("deleteSubGroup", "-g", group)
    assert fixture.lines("consume", "-t", "%DLQ%Jobs-pull", "-e") == 0


@case
def reset_says_how_many_it_skips(fixture):
    fill(fixture, "Reset")
    target = ("-g", "Reset-pull", "-t", "Reset")
    preview = fixture.preview("skipAccumulatedMessage", *target)
    assert "skips 12 messages, counted before any filter" in preview["description"], preview
    fixture.same_in_console(preview, "POST", "/groups/Reset-pull/reset", topic="Reset", to="newest")
    replay = fixture.run("resetOffsetByTime", *target, "-s", 0, "--dry-run")
    assert "receives 8 messages again" in replay.stdout, replay
    one = ("resetOffsetByTime", *target, "-s", 0, "-b", fixture.broker, "-q", 0, "-o", 5)
    assert fixture.preview(*one)["loss"]["unread"] == {"Reset-pull": 1}
    fixture.run(*one)
    assert fixture.lag("Reset-pull") == 11
    fixture.run("updateSubGroup", "-g", "copy")
    fixture.run("skipAccumulatedMessage", "-g", "copy", "-t", "Reset")
    clone = ("cloneGroupOffset", "-s", "Reset-pull", "-d", "copy", "-t", "Reset")
    assert "receives 11 messages again" in fixture.preview(*clone)["description"]
    fixture.run(*clone)
    assert fixture.lag("copy") == 11


@case
def reset_of_a_broadcasting_group_claims_no_count_and_leaves_no_lag(fixture):
    fixture.shared_topic("News")
    fixture.run("updateSubGroup", "-g", "everybody", "-d", "true")
    fixture.on_each(*[send("News")] * 5)
    subscription = {"topic": "News", "subString": "*", "expressionType": "TAG", "subVersion": 1}
    member = {"groupName": "everybody", "consumeType": "CONSUME_PASSIVELY", "messageModel": "BROADCASTING",
              "consumeFromWhere": "CONSUME_FROM_FIRST_OFFSET", "subscriptionDataSet": [subscription]}
    heartbeat = json.dumps({"clientID": "member", "consumerDataSet": [member]}).encode()
    with wire.Connection(fixture.brokers[0]) as first, wire.Connection(fixture.brokers[1]) as second:
        assert first.call(34, {}, heartbeat).code == second.call(34, {}, heartbeat).code == 0
        reset = ("resetOffsetByTime", "-g", "everybody", "-t", "News", "-s", 0)
        preview = fixture.preview(*reset)
        assert preview["loss"]["unread"] == {"everybody": None} and "broadcasting" in preview["description"]
        assert fixture.preview("purgeTopic", "-t", "News")["loss"]["unread"] == {"everybody": None}
        assert "omit -f false" in fixture.run(*reset, "-f", "false", code=1).stderr
        assert "omit -f false" in fixture.run(*reset, "-f", "false", "-b", fixture.broker, "-q", 0,
                                              code=1).stderr
        fixture.run(*reset)
        fixture.until(lambda: first.call(34, {}, heartbeat) and 220 in [one.code for one in first.pushed])
    assert fixture.lag("everybody") == 0


@case
def what_cannot_be_asked_is_unknown(fixture):
    fill(fixture, "Owned")
    (fixture.workdir / "password").write_bytes(b"\xef\xbb\xbfs3cret\r\n")
    fixture.run("createUser", "-u", "owner", "--password-file", "password")
    fixture.run("createAcl", "-s", "User:owner", "-r", "Topic:Owned", "-a", "All", "-d", "Allow")
    done = subprocess.run(
        [fixture.binaries / "mqadmin", "deleteTopic", "-c", CLUSTER, "-t", "Owned", "--dry-run", "--json"],
        env=fixture.environment | {"ORBITMQ_ACCESS_KEY": "owner", "ORBITMQ_SECRET_KEY": "s3cret"},
        capture_output=True, timeout=TIMEOUT, check=False)
    preview = json.loads(done.stdout)
    unknown = {"unread": {"Owned-pull": None, "Owned-pop": None}, "timers": None, "transactions": None}
    assert preview["loss"] == NO_LOSS | {"messages": 20} | unknown, done
    assert "an unknown number of pending timers" in preview["description"], preview


@case
def preview_fails_where_the_change_does(fixture):
    fixture.shared_topic("Checked")
    fixture.run("createUser", "-u", "bob", "-p", "s3cret")
    fixture.run("updateSubGroup", "-g", "known")
    one_queue = ("resetOffsetByTime", "-g", "known", "-t", "Checked", "-s", 0, "-b", fixture.broker)
    for cause, *command in (
        ("not an integer", "updateBrokerConfig", "-k", "fileReservedTime", "-v", "7d"),
        ("restart", "updateBrokerConfig", "-k", "mappedFileSizeCommitLog", "-v", 1 << 20),
        ("must be one of", "updateTopic", "-t", "Checked", "-a", "+message.type=fifo"),
        ("not set", "updateTopic", "-t", "Checked", "-a", "-dedup.window"),
        ("unknown", "updateSubGroup", "-g", "checked", "--attributes", "+priority=1"),
        ("exist", "createUser", "-u", "bob", "-p", "other"),
        ("user", "updateUser", "-u", "missing", "-p", "other"),
        ("timerMaxDelaySec", "sendMessage", "-t", "Checked", "-p", "m", "--deliver-after", "115d"),
        ("timerMaxDelaySec", "produce", "-t", "Checked", "--deliver-after", "115d"),
        ("not exist", "skipAccumulatedMessage", "-g", "missing", "-t", "Checked"),
        ("queueId 7", *one_queue, "-q", 7),
        ("range", *one_queue, "-q", 0, "-o", 999),
        ("Missing", "purgeTopic", "-t", "Missing"),
        ("system topic", "deleteTopic", "-t", "TBW102"),
        ("system topic", "updateTopic", "-t", "DefaultCluster"),
    ):
        for mode in (["--dry-run"], []):
            done = fixture.call(*command, *mode, input="m\n")
            assert done.returncode != 0 and cause in done.stderr, done
    entry = {"resource": "Topic:Checked", "actions": ["Publish"], "decision": "Allow"}
    for dry_run in (True, False):
        for method, path, parameters in (("POST", "/users", {"user": "bob ", "password": "s3cret"}),
                                         ("POST", "/users", {"user": "bob", "password": "other"}),
                                         ("PUT", "/users/bob/acl", entry)):
            body = json.dumps({**parameters, "dryRun": dry_run})
            response = fixture.api.raw(method, "/api/v1" + path, body, {"Content-Type": "application/json"})
            assert response.status >= 400 and response.status not in (404, 405), (path, response.data)


@case
def preview_names_a_replica_group_that_is_down(fixture):
    fill(fixture, "Partial")
    fixture.second.kill()
    fixture.until(lambda: "broker-b is down" in fixture.call("topicStatus", "-t", "Partial").stderr)
    for command in (("purgeTopic", "-t", "Partial"), ("deleteSubGroup", "-g", "Partial-pop"),
                    ("skipAccumulatedMessage", "-g", "Partial-pull", "-t", "Partial")):
        assert "this omits broker-b" in fixture.call(*command, "--dry-run").stdout, command


if __name__ == "__main__":
    sys.exit(main(SecuredGroups))
