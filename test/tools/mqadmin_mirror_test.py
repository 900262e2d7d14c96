#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests `mqadmin mirror` between clusters without access control. Each case has its own clusters.

usage: mqadmin_mirror_test.py BIN_DIR [CASE...]

test/e2e/mirror_ledger.py kills the mirror and the masters of secured clusters.
"""

import json
import pathlib
import signal
import sys
import time
import zlib

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, Sandbox, case, run_cases, until, wire
from harness.sites import LEASE_SECONDS, Admin, Link, Site

BIN = pathlib.Path(sys.argv[1]).resolve()
END_TRANSACTION, SEND_BACK, POP, UPDATE_CONFIG = 37, 36, 200050, 25
SYSTEM_ERROR, MESSAGE_ILLEGAL = 1, 13


def two_sites(sandbox, topics="t", **options):
    admin = Admin(sandbox, BIN / "mqadmin")
    return Site(admin, "a", **options), Site(admin, "b"), Link(admin, "a", "b", topics)


def numbered(first, end, prefix="m"):
    return [f"{prefix}{number}".encode() for number in range(first, end)]


def half_message(site, body):
    """Sends a half message, and returns the header that commits it."""
    sent = site.call(*wire.send_request("t", body, {"TRAN_MSG": "true", "PGROUP": "P", "UNIQ_KEY": "tx"},
                                        sysFlag=4)).ext
    return {"topic": "t", "producerGroup": "P", "tranStateTableOffset": sent["queueOffset"], "msgId": "tx",
            "commitLogOffset": int(sent["msgId"][16:], 16), "commitOrRollback": 8,
            "fromTransactionCheck": "false"}


@case
def copies_keep_what_consumers_see(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t", 2, "-a", "+reserve.time=100")
    mine = {"UNIQ_KEY": "same", "TAGS": "tag", "KEYS": "k1 k2", "__SHARDINGKEY": "key", "名": "值",
            "TIMER_OWNER": "billing"}
    for born in (1234, 1_900_000_000_000, 5678):
        a.send("t", [bytes(range(256))], pairs=mine, bornTimestamp=born, flag=7)
    a.send("t", [zlib.compress(b"z" * 9000)], sysFlag=0x301)
    a.send("t", [bytes(4 << 20)])
    entries = [(b"", {"UNIQ_KEY": "empty"}), (b"no id", {})]
    entries += [(body, {"UNIQ_KEY": body.decode()}) for body in numbered(0, 3000)]
    assert a.call(*wire.send_request("t", wire.batch(entries), {}, batch="true")).code == 0
    assert a.call(END_TRANSACTION, half_message(a, b"committed")).code == 0
    assert a.call(*wire.send_request("t", b"timer", {"TIMER_DELAY_MS": "1"})).code == 0
    assert a.call(*wire.send_request("t", b"delayed", {"DELAY": "1"})).code == 0
    until(lambda: a.end("t") == 3010)
    half_message(a, b"open")
    assert "copied 3010 messages" in link.once().stdout
    originals, copies = a.read("t"), b.read("t")
    assert len(copies) == len(originals)
    for original, copy in zip(originals, copies, strict=True):
        for field in ("body", "flag", "bornTimestamp"):
            assert copy[field] == original[field], (field, copy["queueOffset"])
        assert copy["sysFlag"] == original["sysFlag"] & 0x701, copy
        kept = {name: value for name, value in original["properties"].items() if name in mine}
        added = {"CLUSTER", "MSG_REGION", "TRACE_ON", "MIRRORED_FROM", "UNIQ_KEY", "__CRC32#"}
        assert kept.items() <= copy["properties"].items() and set(copy["properties"]) <= {*kept, *added}, copy
    assert copies[6]["properties"]["UNIQ_KEY"].endswith(f"{originals[6]['physicalOffset']:016X}")
    config = json.loads(b.call(351, {"topic": "t"}).body)
    assert (config["writeQueueNums"], config["attributes"]) == (2, {"reserve.time": "100"}), config
    members = ("copied", "messagesPerSecond", "bytesPerSecond", "lag", "lost", "rewinds")
    assert json.loads(link.once("--json").stdout) == dict.fromkeys(members, 0)
    assert a.offset("orbitmq-mirror-a-to-b", "t") == 3010


@case
def equal_ids_and_priorities_stay_in_their_queue(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t", 1)
    b.topic("t", 4, "-a", "+dedup.window=300")
    pairs = {"UNIQ_KEY": "order-1", "_SYS_MSG_PRIORITY_": "3"}
    a.send("t", numbered(0, 9), pairs=pairs)
    assert "let the groups drain before the producers switch" in link.once().stderr
    for first, end in ((9, 10), (10, 13)):  # A single send, and a mixed batch.
        for number in range(first, end):
            a.send("t", numbered(number, number + 1), pairs=pairs, bornTimestamp=number)
        link.once()
    assert b.bodies("t") == numbered(0, 13)


@case
def follows_new_topics_and_queues_of_two_replica_groups(sandbox):
    a, b, link = two_sites(sandbox, "t*", groups=("broker-a", "broker-b"))
    a.topic("t", 2)
    a.topic("other")
    a.send("t", [b"b1"], queue=1, group="broker-b")
    mirror = link.start()
    until(lambda: b.bodies("t", 3) == [b"b1"])
    assert "hash" not in mirror.tail(), mirror.tail()
    a.topic("t", 3)
    a.topic("t2")
    a.send("t", [b"b1 again"], queue=1, group="broker-b")
    a.send("t", [b"b2"], queue=2, group="broker-b")
    a.send("t2", [b"new"])
    expected = [b"b1", b"b1 again"], [b"b2"], [b"new"]
    until(lambda: (b.bodies("t", 3), b.bodies("t", 5), b.bodies("t2")) == expected)
    mirror.wait_for("let the groups drain")
    assert "other" not in b.run("topicList").stdout
    assert mirror.stop() == 0


@case
def offsets_follow_until_the_group_is_at_home(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t", 2)
    a.send("t", numbered(0, 100))
    for group in ("moves", "stays", "idle"):
        a.create_group(group)
        a.commit(group, "t", 0 if group == "idle" else 40)
    link.once()
    assert [b.offset(group, "t") for group in ("moves", "stays", "idle")] == [40, 40, 0]
    assert b.offset("moves", "t", 1) == 0
    b.send("t", [b"local"])
    a.send("t", numbered(100, 110))
    b.commit("moves", "t", 45)
    a.commit("moves", "t", 60)
    a.commit("stays", "t", 70)
    mirror = link.start()
    mirror.wait_for("group moves consumes t at the target")
    until(lambda: b.offset("stays", "t") == 70)
    a.commit("stays", "t", 110)
    until(lambda: b.offset("stays", "t") == 100)
    a.commit("stays", "t", 10)
    until(lambda: b.offset("stays", "t") == 10)
    assert b.offset("moves", "t") == 45
    link.run("move", "-g", "moves", "--dry-run")
    assert b.offset("moves", "t") == 45
    with wire.Connection(b.master()) as member:
        member.call(*wire.heartbeat_request("client", ["moves"], "t"))
        assert "stop the members" in link.run("move", "-g", "moves", code=1).stderr
    until(lambda: link.admin.call("mirror", "move", *link.words, "-g", "moves").returncode == 0)
    assert b.offset("moves", "t") == 60
    a.commit("moves", "t", 80)
    until(lambda: b.offset("moves", "t") == 80)


@case
def lost_commit_is_repeated_and_a_lower_one_is_respected(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t")
    a.send("t", numbered(0, 100))
    for group in ("lost", "own"):
        a.create_group(group)
    for offset in (20, 50):
        a.commit("lost", "t", offset)
        a.commit("own", "t", offset)
        link.once()
    b.commit("lost", "t", 20)
    b.commit("own", "t", 10)
    link.once()
    assert (b.offset("lost", "t"), b.offset("own", "t")) == (50, 10)
    assert link.remaining() == {"offsets": 40}


@case
def commits_in_a_recreated_queue_pass_no_old_copies(sandbox):
    a, b, link = two_sites(sandbox, "t,u")
    for topic in ("t", "u"):
        a.topic(topic)
        a.send(topic, numbered(0, 100))
    a.create_group("g")
    a.commit("g", "t", 4)
    a.run("purgeTopic", "-c", "DefaultCluster", "-t", "u", "--yes")
    link.once()
    for topic, count in (("t", 50), ("u", 105)):
        a.run("deleteTopic", "-c", "DefaultCluster", "-t", topic, "--yes")
        a.topic(topic)
        a.send(topic, numbered(0, count, "new"))
    a.run("resetOffsetByTime", "-g", "g", "-t", "t", "-s", "now", "--yes")
    assert link.remaining() == {"uncopied": 155}
    link.once()
    assert b.offset("g", "t") == 4 and b.bodies("t", at=100) == numbered(0, 50, "new")
    assert b.bodies("u") == numbered(0, 105, "new")


@case
def topics_deleted_at_the_target_are_restored_once(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t")
    a.send("t", numbered(0, 10))
    link.once()
    for topic, remaining in (("t", {"uncopied": 10}), ("orbitmq-mirror-a-to-b", None)):
        b.run("deleteTopic", "-c", "DefaultCluster", "-t", topic, "--yes")
        assert remaining is None or link.remaining() == remaining
        link.once()
        assert b.bodies("t") == numbered(0, 10)


@case
def opposite_mirrors_do_not_loop_and_a_rebuilt_site_gets_everything(sandbox):
    a, b, link = two_sites(sandbox)
    c, back = Site(link.admin, "c"), Link(link.admin, "b", "a", "t")
    onward, from_c = Link(link.admin, "b", "c", "t"), Link(link.admin, "c", "b", "t")
    a.topic("t")
    a.send("t", numbered(0, 50, "a"))
    a.create_group("g")
    a.commit("g", "t", 20)
    link.once()
    b.send("t", numbered(0, 5, "b"))
    # An application that sends a copy again, with all of its properties, has sent a new message.
    b.send("t", [b"again"], pairs=b.read("t")[0]["properties"], bornTimestamp=2)
    everything = [*numbered(0, 50, "a"), *numbered(0, 5, "b"), b"again"]
    for mirror in (back, link, onward, from_c, back):
        mirror.once()
    assert a.bodies("t") == b.bodies("t") == c.bodies("t") == everything
    b.commit("g", "t", 53)
    back.once()
    assert a.offset("g", "t") == 20
    back.run("move", "-g", "g")
    assert a.offset("g", "t") == 53
    a.restart(a.master(), wipe=True)
    back.once()
    assert a.bodies("t") == everything
    link.once()
    assert b.bodies("t") == everything


@case
def rejected_message_stops_only_its_queue(sandbox):
    a, b, link = two_sites(sandbox)
    assert b.call(UPDATE_CONFIG, {}, b"maxMessageSize=10000").code == 0
    a.topic("t", 2)
    a.send("t", [*numbered(0, 500), bytes(20000), b"last"])
    a.send("t", [b"other"], queue=1)
    mirror = link.start()
    mirror.wait_for("the target rejects the message t/broker-a/0/500")
    until(lambda: mirror.metric("rejected_queues") == 1 and mirror.metric("lag_messages") == 2)
    assert (b.bodies("t"), b.bodies("t", 1)) == (numbered(0, 500), [b"other"])
    assert mirror.stop() == 0
    assert "t/broker-a/0/500" in link.once(code=1).stderr
    assert "1 message of t/broker-a/0" in link.once("--skip", "t/broker-a/0/500", code=5).stderr
    assert b.bodies("t", at=500) == [b"last"]


@case
def recreated_and_purged_sources_are_reported(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t")
    a.send("t", numbered(0, 10))
    a.create_group("g")
    a.commit("g", "t", 4)
    link.once()
    recreate(a, 15, "new")
    assert link.remaining() == {"uncopied": 15}
    a.run("resetOffsetByTime", "-g", "g", "-t", "t", "-s", "now", "--yes")
    assert "recreated or rewound" in link.once().stderr
    assert b.bodies("t") == numbered(0, 10) + numbered(0, 15, "new")
    assert b.offset("g", "t") == 4
    assert a.offset("orbitmq-mirror-a-to-b", "t") == 15
    a.send("t", numbered(0, 7, "gone"))
    a.run("purgeTopic", "-c", "DefaultCluster", "-t", "t", "--yes")
    a.send("t", [b"kept"])
    mirror = link.start()
    until(lambda: mirror.metric("lost_messages_total") == 7 and b.bodies("t", at=25) == [b"kept"])


def recreate(site, count, prefix):
    site.run("deleteTopic", "-c", "DefaultCluster", "-t", "t", "--yes")
    site.topic("t")
    site.send("t", numbered(0, count, prefix))


@case
def source_recreated_after_a_skip_is_copied_whole(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t")
    a.send("t", numbered(0, 10))
    link.once()
    a.send("t", [b"skipped"])
    link.once("--skip", "t/broker-a/0/10", code=5)
    recreate(a, 15, "new")
    assert link.remaining() == {"uncopied": 15}
    assert "recreated or rewound" in link.once().stderr
    recreate(a, 20, "third")
    assert "recreated or rewound" in link.once("--skip", "t/broker-a/0/15", code=5).stderr
    assert b.bodies("t") == [*numbered(0, 10), *numbered(0, 15, "new"), *numbered(0, 15, "third"),
                             *numbered(16, 20, "third")]


@case
def source_recreated_after_the_state_expired_is_copied_whole(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t")
    a.send("t", numbered(0, 10))
    link.once()
    for topic in ("orbitmq-mirror-a-to-b", "t"):
        b.run("purgeTopic", "-c", "DefaultCluster", "-t", topic, "--yes")
    link.once()
    recreate(a, 15, "new")
    assert "recreated or rewound" in link.once().stderr
    assert b.bodies("t", at=10) == numbered(0, 15, "new")


@case
def target_topic_that_lost_a_queue_gets_it_back(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t", 2)
    link.once()
    b.topic("t", 1, "--yes")
    a.send("t", numbered(0, 5), queue=1)
    link.once()
    assert b.bodies("t", 1) == numbered(0, 5)


@case
def vanished_source_group_fails_the_check(sandbox):
    a, _, link = two_sites(sandbox, groups=("broker-a", "broker-b"))
    a.topic("t")
    link.once()
    a.send("t", [b"uncopied"], group="broker-b")
    assert a.processes[a.master("broker-b")].stop() == 0
    assert "broker-b is not running" in link.run("check", code=5).stdout


@case
def deleted_topic_of_a_prefix_is_reported(sandbox):
    a, b, link = two_sites(sandbox, "t*")
    for topic in ("t1", "t2"):
        a.topic(topic)
        a.send(topic, [b"first"])
    mirror = link.start()
    until(lambda: b.bodies("t1") == [b"first"])
    a.run("deleteTopic", "-c", "DefaultCluster", "-t", "t1", "--yes")
    mirror.wait_for("t1 was deleted at the source")
    a.send("t2", [b"second"])
    until(lambda: b.bodies("t2") == [b"first", b"second"] and mirror.metric("problems") == 0)


@case
def expired_state_continues_at_the_sources_commit(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t")
    a.send("t", numbered(0, 10))
    link.once()
    b.run("purgeTopic", "-c", "DefaultCluster", "-t", "orbitmq-mirror-a-to-b", "--yes")
    a.send("t", numbered(10, 20))
    link.once()
    assert b.bodies("t") == numbered(0, 20)


@case
def replaced_instance_stores_nothing(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t")
    a.send("t", numbered(0, 10))
    first = link.start()
    until(lambda: b.end("t") == 10)
    second = link.start()
    second.wait_for("standing by")
    assert (first.metric("active"), second.metric("active")) == (1, 0)
    first.signal(signal.SIGSTOP)
    a.send("t", numbered(10, 20))
    second.wait_for("this instance is copying", TIMEOUT + LEASE_SECONDS)
    until(lambda: b.end("t") == 20)
    first.signal(signal.SIGCONT)
    first.wait_for("standing by")
    late = b.call(*wire.send_request("t", b"late", {}, producerGroup="orbitmq-mirror-a-to-b", orbitmqFence=1))
    assert late.code == SYSTEM_ERROR and "replaced" in late.remark, late
    assert second.stop() == 0
    a.send("t", numbered(20, 30))
    until(lambda: b.end("t") >= 30)
    assert b.bodies("t") == numbered(0, 30)


@case
def check_counts_what_a_switch_would_leave_behind(sandbox):
    a, _, link = two_sites(sandbox)
    a.topic("t")
    a.topic("other")
    a.send("t", numbered(0, 3))
    assert "run the mirror first" in link.run("check", code=1).stderr
    link.once()
    assert a.call(*wire.send_request("other", b"x", {"TIMER_DELAY_SEC": "3600"})).code == 0
    until(lambda: link.remaining() == {} and link.admin.call("mirror", "check", *link.words).returncode == 0)
    a.create_group("g")
    a.commit("g", "t", 3)
    offset = a.read("t")[0]["physicalOffset"]
    assert a.call(SEND_BACK, {"offset": offset, "group": "g", "delayLevel": -1, "originTopic": "t"}).code == 0
    assert a.call(*wire.send_request("%RETRY%g", b"retry", {"RETRY_TOPIC": "t"})).code == 0
    for pairs in ({"TIMER_DELAY_SEC": "3600"}, {"DELAY": "18"}, {}):
        assert a.call(*wire.send_request("t", b"x", pairs)).code == 0
    half_message(a, b"open")
    popped = a.call(POP, {"consumerGroup": "popper", "topic": "t", "queueId": 0, "maxMsgNums": 1,
                          "invisibleTime": 600_000, "bornTime": int(time.time() * 1000), "initMode": 0,
                          "expType": "TAG", "exp": "*", "pollTime": 0, "order": "false"})
    assert popped.code == 0, popped
    kinds = ("uncopied", "timers", "delayed", "transactions", "retries", "in flight", "dead letters")
    until(lambda: link.remaining() == {**dict.fromkeys(kinds, 1), "offsets": 6}, what=link.remaining)


@case
def rate_limit_leaves_a_lag(sandbox):
    """At this rate, the copy would take over five minutes."""
    a, b, link = two_sites(sandbox)
    a.topic("t")
    a.send("t", [bytes(1000)] * 3500)
    mirror = link.start("--max-rate", 10)
    until(lambda: mirror.metric("messages_total") >= 10)
    assert b.end("t") < 3500 and mirror.metric("lag_messages") > 0


@case
def bad_input_names_its_cause(sandbox):
    a, b, link = two_sites(sandbox)
    a.topic("t")
    for words, code, text in (
            (("run", "m", "--from", "a", "--context", "a", "-t", "t"), 2, "are the same"),
            (("run", "m", "--from", "nowhere", "--context", "b", "-t", "t"), 1, "nowhere"),
            (("run", "a b", *link.words[1:]), 2, "a mirror's name"),
            (("copy", *link.words), 2, "expected run, check or move"),
            (("move", *link.words), 2, "-g is required"),
            (("check", *link.words, "--once"), 2, "applies only to run"),
            (("run", *link.words, "--skip", "t/5"), 2, "TOPIC/BROKER/QUEUE/OFFSET"),
            *((("run", *link.words, "--once", "--skip", f"t/a/0/1,{entry}"), 2, f"not '{entry}'")
              for entry in ("t/a/0/-1", "t/a/-1/1", "/a/0/1", "t//0/1")),
            (("run", *link.words[:-1], "t,"), 2, "neither a topic nor a prefix"),
            (("run", *link.words[:-1], "%DLQ%g"), 2, "cannot be mirrored"),
            (("run", *link.words[:-1], "t,missing", "--once"), 1, "missing"),
            (("run", *link.words[:-1], "x*", "--once"), 1, "no topic of the source matches")):
        assert text in link.admin.run("mirror", *words, code=code).stderr, words
    for times in ("1", "1,x", "1,2,3"):
        reply = b.call(*wire.send_request("t", wire.batch([(b"x", {"UNIQ_KEY": "x"})] * 2), {}, batch="true",
                                          orbitmqMixed="true", orbitmqBornTimes=times))
        assert reply.code == MESSAGE_ILLEGAL, reply


if __name__ == "__main__":
    PROGRAMS = BIN / "mqnamesrv", BIN / "mqbroker", None
    sys.exit(run_cases(lambda workdir: Sandbox(workdir, PROGRAMS), sys.argv[2:]))
