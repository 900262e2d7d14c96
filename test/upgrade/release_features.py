# SPDX-License-Identifier: Apache-2.0
"""What a release's data holds of each feature, and how a later release must treat it.

`write` returns facts, such as handles, which are stored with the data and passed to `verify`. An archive
names the features that it has, so add a class for new state instead of changing what a class writes.

No result may depend on the date. Each deadline is therefore either SOON_SECONDS or DISTANT_DAYS away.
"""

import json
import zlib

from harness import check, eventually, wire
from harness.logs import log_begin
from release_cluster import ACK, BROKER_NAME, PASSWORD, SOON_SECONDS, address, bodies, equal, now_ms

DISTANT_DAYS = 68 * 365  # About the longest delay of a timer message.
DELAY_LEVELS = f"1s {SOON_SECONDS}s"
QUERY_OFFSET, COMMIT_OFFSET, SEND_BACK, END_TRANSACTION, GET_KV = 14, 15, 36, 37, 101
GET_TOPICS, GET_GROUPS, GET_CONSUME_MODES, UPDATE_LEASE = 21, 201, 402, 900238
DELETE_EXPIRED_LOG, OPEN_TRANSACTIONS, NO_PERMISSION = 329, 900217, 16
POP_LITE, SUBSCRIBE_LITE = 200070, 200071
FEATURES = {}


def feature(kind, level=1):
    kind.level = level  # The format level that the feature needs.
    FEATURES[kind.__name__] = kind()
    return kind


def log_offset(sent):
    return int(sent["msgId"][16:], 16)


def table(cluster, code, name):
    return json.loads(cluster.request(code).body)[name]


def has(found, **expected):
    """Ignores other members, which a later release may add."""
    equal({key: found.get(key) for key in expected}, expected)


def prints(cluster, text, *command):
    output = cluster.run(*command).stdout
    check(text in " ".join(output.split()), f"{command} does not print {text!r}", output)


@feature
class Messages:
    # Enough for several segments, consume queue files and key index files.
    BODIES = [f"{number:02} " * 700 for number in range(40)]

    def write(self, cluster):
        cluster.create_topic("Orders")
        for number, body in enumerate(self.BODIES):
            cluster.send("Orders", body, {"UNIQ_KEY": f"order-{number}", "KEYS": f"all key-{number}",
                                          "TAGS": ("even", "odd")[number % 2], "number": number})

    def verify(self, cluster, _):
        cluster.expect("Orders", *self.BODIES[1::2], subscription="odd")
        cluster.expect("Orders", *self.BODIES[38:], subscription="number > 37", expressionType="SQL92")
        for number in (0, 39):
            prints(cluster, f"order-{number}", "queryMsgByKey", "-t", "Orders", "-k", f"key-{number}")
        cluster.send("Orders", "new")
        cluster.expect("Orders", *self.BODIES, "new")


@feature
class Compression:
    def write(self, cluster):
        cluster.create_topic("Compressed")
        cluster.send("Compressed", zlib.compress(b"text" * 100), sysFlag=0x301)

    def verify(self, cluster, _):
        prints(cluster, "text" * 100, "consume", "-t", "Compressed", "--until-end")


@feature
class Topics:
    def write(self, cluster):
        cluster.create_topic("Settings", f"+message.type=FIFO,+reserve.time={DISTANT_DAYS * 24}", queues=3)
        cluster.change("updateTopic", "-t", "Settings", "-p", 4)
        for topic in ("Deleted", "Recreated", "Purged"):
            cluster.create_topic(topic)
            cluster.send(topic, "before")
            cluster.expect(topic, "before")
            cluster.change("purgeTopic" if topic == "Purged" else "deleteTopic", "-t", topic)
        cluster.create_topic("Recreated")
        for topic in ("Recreated", "Purged"):
            cluster.send(topic, "after")

    def verify(self, cluster, _):
        topics = table(cluster, GET_TOPICS, "topicConfigTable")
        has(topics["Settings"], readQueueNums=3, perm=4,
            attributes={"message.type": "FIFO", "reserve.time": str(DISTANT_DAYS * 24)})
        check("Deleted" not in topics, "the deleted topic is back")
        for topic in ("Recreated", "Purged"):
            cluster.expect(topic, "after")


@feature
class Groups:
    QUEUE = {"consumerGroup": "Billing", "topic": "Orders", "queueId": 0}

    def write(self, cluster):
        policy = json.dumps({"type": "CUSTOMIZED", "customizedRetryPolicy": {"next": [1000, 7000]}})
        cluster.change("updateSubGroup", "-g", "Billing", "-r", 3, "-p", policy,
                       "--attributes", "+priority.factor=80")
        cluster.change("setConsumeMode", "-g", "Billing", "-t", "Settings", "-m", "POP", "-q", 2)
        cluster.request(COMMIT_OFFSET, {**self.QUEUE, "commitOffset": 17})
        cluster.change("updateSubGroup", "-g", "Deleted")
        cluster.change("deleteSubGroup", "-g", "Deleted")

    def verify(self, cluster, _):
        groups = table(cluster, GET_GROUPS, "subscriptionGroupTable")
        has(groups["Billing"], retryMaxTimes=3, attributes={"priority.factor": "80"})
        has(groups["Billing"]["groupRetryPolicy"]["customizedRetryPolicy"], next=[1000, 7000])
        check("Deleted" not in groups, "the deleted group is back")
        modes = table(cluster, GET_CONSUME_MODES, "messageRequestModeMap")
        has(modes["Settings"]["Billing"], mode="POP", popShareQueueNum=2)
        has(cluster.request(QUERY_OFFSET, self.QUEUE).ext, offset="17")


@feature
class Users:
    def write(self, cluster):
        for topic in ("ShopOpen", "ShopClosed"):
            cluster.create_topic(topic)
        for user in ("shop", "disabled", "deleted"):
            cluster.change("createUser", "-u", user, "-p", PASSWORD)
            cluster.change("createAcl", "-s", f"User:{user}", "-r", "Topic:Shop*", "-a", "Pub", "-d", "Allow",
                           "-i", "127.0.0.0/8")
        cluster.change("createAcl", "-s", "User:shop", "-r", "Topic:ShopClosed", "-a", "Pub", "-d", "Deny")
        cluster.change("updateUser", "-u", "shop", "-p", f"new-{PASSWORD}", "--keep-previous-seconds", 1)
        cluster.change("updateUser", "-u", "disabled", "-s", "disable")
        cluster.change("deleteUser", "-u", "deleted")

    def verify(self, cluster, _):
        def send(topic, login, code):
            cluster.request(*wire.send_request(topic, b"new", {}), login=login, accepted=(code,))

        for topic, code in (("ShopOpen", 0), ("ShopClosed", NO_PERMISSION), ("Orders", NO_PERMISSION)):
            send(topic, ("shop", f"new-{PASSWORD}"), code)
        for user in ("shop", "disabled", "deleted"):
            send("ShopOpen", (user, PASSWORD), NO_PERMISSION)
        # With controllers, a change replaces the brokers' users with those of the controllers' state.
        cluster.change("updateUser", "-u", "disabled", "-s", "enable")
        eventually(lambda: send("ShopOpen", ("disabled", PASSWORD), 0))
        users = cluster.json("listUser", "-b", cluster.broker)["users"]
        equal({user["name"] for user in users} & {"shop", "deleted"}, {"shop"})


@feature
class Quotas:
    QUOTAS = (("-t", "Orders", "--sendMessages", 701), ("-g", "Billing", "--consumeMessages", 702),
              ("--user", "shop", "--connections", 703), ("--address", "192.0.2.1", "--connections", 704))

    def write(self, cluster):
        for quota in self.QUOTAS:
            cluster.change("updateQuota", *quota)

    def verify(self, cluster, _):
        for kind, name, _, limit in self.QUOTAS:
            prints(cluster, str(limit), "quotas", kind, name)


@feature
class Options:
    def write(self, cluster):
        for broker in cluster.brokers:
            cluster.run("updateBrokerConfig", "-b", address(broker), "-k", "defaultQueryMaxNum", "-v", 77)
        cluster.run("updateNamesrvConfig", "-k", "orderMessageEnable", "-v", "true")
        cluster.run("updateKvConfig", "-s", "space", "-k", "key", "-v", "stored")

    def verify(self, cluster, _):
        prints(cluster, "defaultQueryMaxNum = 77", "getBrokerConfig", "-b", cluster.broker)
        for server in map(address, cluster.namesrvs):
            eventually(lambda: prints(cluster, "orderMessageEnable = true", "getNamesrvConfig", "-n", server))
            entry = cluster.request(GET_KV, {"namespace": "space", "key": "key"}, server=server)
            has(entry.ext, value="stored")


@feature
class BatchTopic:
    def send(self, cluster, *texts):
        body = wire.batch((text, {}) for text in texts)
        return cluster.send("Batches", body, {"UNIQ_KEY": "batch"}, batch="true")

    def write(self, cluster):
        cluster.create_topic("Batches", "+queue.type=BatchCQ")
        self.send(cluster, b"a", b"b", b"c")
        self.send(cluster, b"d", b"e")

    def verify(self, cluster, _):
        has(self.send(cluster, b"f", b"g"), queueOffset="5")
        eventually(lambda: equal(["".join(bodies(wire.parse_batch(record["body"])))
                                  for record in cluster.records("Batches")], ["abc", "de", "fg"]))


@feature
class LightQueues:
    QUEUE = {"consumerGroup": "%LMQ%device", "topic": "%LMQ%a", "queueId": 0}

    def write(self, cluster):
        cluster.create_topic("Commands")
        cluster.send("Commands", "one", {"INNER_MULTI_DISPATCH": "%LMQ%a"})
        cluster.send("Commands", "both", {"INNER_MULTI_DISPATCH": "%LMQ%a,%LMQ%b"})
        cluster.expect("%LMQ%a", "one", "both")
        cluster.request(COMMIT_OFFSET, {**self.QUEUE, "commitOffset": 1})

    def verify(self, cluster, _):
        cluster.send("Commands", "new", {"INNER_MULTI_DISPATCH": "%LMQ%b"})
        cluster.expect("%LMQ%a", "one", "both")
        cluster.expect("%LMQ%b", "both", "new")
        has(cluster.request(QUERY_OFFSET, self.QUEUE).ext, offset="1")


@feature
class Priority:
    def write(self, cluster):
        cluster.create_topic("Ranked", "+message.type=PRIORITY", queues=3)
        for priority in "102":
            cluster.send("Ranked", priority, {"_SYS_MSG_PRIORITY_": priority})

    def verify(self, cluster, _):
        equal(bodies(cluster.pop("Ranked", "Ranker", 3)), list("210"))


@feature
class IdempotentSends:
    def write(self, cluster):
        cluster.create_topic("Once", "+dedup.window=86400")
        for _ in range(2):
            cluster.send("Once", "old")

    def verify(self, cluster, _):
        # The longest window is a day, so repeating the old message would depend on the date.
        for body in ("new", "new", "last"):
            cluster.send("Once", body)
        cluster.expect("Once", "old", "new", "last")


@feature
class Traces:
    def write(self, cluster):
        fields = ("Pub", now_ms(), "DefaultRegion", "TracedProducer", "Orders", "order-0", "even", "key-0",
                  cluster.broker, 2100, 1, 0, "0" * 32, "true")
        body = "\x01".join(map(str, fields)) + "\x02"
        cluster.send("RMQ_SYS_TRACE_TOPIC", body.encode(), {"KEYS": "order-0"})

    def verify(self, cluster, _):
        prints(cluster, "TracedProducer", "queryMsgTraceById", "-i", "order-0")


@feature
class Transactions:
    PREPARED, COMMIT, ROLLBACK = 4, 8, 12

    def end(self, cluster, halves, name, outcome):
        cluster.request(END_TRANSACTION, {
            "producerGroup": "P", "commitOrRollback": outcome, "msgId": name, "transactionId": name,
            "tranStateTableOffset": halves[name]["queueOffset"], "commitLogOffset": log_offset(halves[name]),
            "fromTransactionCheck": "false"})

    def expect_open(self, cluster, *names):
        eventually(lambda: equal(
            [entry["msgId"] for entry in table(cluster, OPEN_TRANSACTIONS, "transactions")], list(names)))

    def write(self, cluster):
        # They stay open at any age, because no producer of the group connects.
        cluster.create_topic("Payments")
        properties = {"TRAN_MSG": "true", "PGROUP": "P"}
        halves = {name: cluster.send("Payments", name, properties, sysFlag=self.PREPARED)
                  for name in ("to-commit", "committed", "rolled-back", "to-roll-back")}
        self.end(cluster, halves, "committed", self.COMMIT)
        self.end(cluster, halves, "rolled-back", self.ROLLBACK)
        self.expect_open(cluster, "to-commit", "to-roll-back")
        return halves

    def verify(self, cluster, halves):
        self.expect_open(cluster, "to-commit", "to-roll-back")
        self.end(cluster, halves, "to-roll-back", self.ROLLBACK)
        self.end(cluster, halves, "to-commit", self.COMMIT)
        self.expect_open(cluster)
        cluster.expect("Payments", "committed", "to-commit")


@feature
class DelayLevels:
    def write(self, cluster):
        cluster.create_topic("Delayed")
        for body, level in (("delivered", 1), ("soon", 2)):
            cluster.send("Delayed", body, {"DELAY": level})
        cluster.expect("Delayed", "delivered")

    def verify(self, cluster, _):
        cluster.expect("Delayed", "delivered", "soon")


@feature
class Timers:
    def write(self, cluster):
        def send(body, seconds, topic="Timers"):
            return cluster.send(topic, body, {"TIMER_DELAY_SEC": seconds})["recallHandle"]

        cluster.create_topic("Timers")
        send("delivered", 1)
        cluster.expect("Timers", "delivered")
        for body, seconds in (("recalled", SOON_SECONDS), ("recalled-distant", DISTANT_DAYS * 86400)):
            cluster.run("recallMessage", "-t", "Timers", "-r", send(body, seconds), "--yes")
        cluster.create_topic("TimersRecreated")
        send("dropped", SOON_SECONDS, "TimersRecreated")
        cluster.change("deleteTopic", "-t", "TimersRecreated")
        cluster.create_topic("TimersRecreated")
        send("soon", SOON_SECONDS)  # Its arrival shows that the broker has skipped the earlier ones.
        return send("distant", DISTANT_DAYS * 86400)

    def verify(self, cluster, handle):
        def pending():
            return [entry["recallHandle"] for entry in cluster.json("timers", "-t", "Timers", "-l")["items"]]

        cluster.expect("Timers", "delivered", "soon")
        cluster.expect("TimersRecreated")
        eventually(lambda: equal(pending(), [handle]))
        cluster.run("recallMessage", "-t", "Timers", "-r", handle, "--yes")
        eventually(lambda: equal(pending(), []))


@feature
class Retries:
    def write(self, cluster):
        def fail(body, level):
            offset = log_offset(cluster.send("Failing", body))
            cluster.request(SEND_BACK, {"group": "Retrier", "offset": offset, "delayLevel": level})

        cluster.create_topic("Failing")
        cluster.change("updateSubGroup", "-g", "Retrier")
        fail("soon", 2)
        fail("resent", -1)
        fail("dead", -1)
        eventually(lambda: prints(cluster, "dead", "consume", "-t", "%DLQ%Retrier", "--until-end"))
        cluster.run("resendDeadLetters", "-g", "Retrier", "-i", "resent", "--yes")
        cluster.expect("%RETRY%Retrier", "resent")

    def verify(self, cluster, _):
        cluster.expect("%RETRY%Retrier", "resent", "soon")
        cluster.run("resendDeadLetters", "-g", "Retrier", "--yes")
        cluster.expect("%RETRY%Retrier", "resent", "soon", "dead")


def hold_first_and_last(cluster, name, **fields):
    """Pops three messages and acknowledges the second, which a committed offset alone cannot express."""
    cluster.create_topic(name)
    for body in ("first", "acked", "last"):
        cluster.send(name, body)
    cluster.expect(name, "first", "acked", "last")
    first, acked, last = cluster.pop(name, name, 3, **fields)
    cluster.ack(acked)
    return first, last


@feature
class Pop:
    def write(self, cluster):
        hold_first_and_last(cluster, "Popped")

    def verify(self, cluster, _):
        equal(sorted(bodies(cluster.pop("Popped", "Popped", 2))), ["first", "last"])
        equal(sorted(bodies(cluster.records("%RETRY%Popped_Popped"))), ["first", "last"])


@feature
class OrderedPop:
    def write(self, cluster):
        hold_first_and_last(cluster, "Ordered", order="true", attemptId="old")
        cluster.send("Ordered", "blocked")

    def verify(self, cluster, _):
        records = cluster.pop("Ordered", "Ordered", 3, order="true", attemptId="new")
        equal(bodies(records), ["first", "last", "blocked"])


@feature
class Leases:
    """Sends the requests that the gRPC endpoint sends for a push consumer."""

    HOLDER, RELEASE, BEGIN = {"consumerGroup": "Leased", "clientId": "holder"}, 1, 2

    def write(self, cluster):
        deliveries = [{"topic": "Leased", "queueId": 0, "offset": held["queueOffset"],
                       "popTime": held["popTime"]}
                      for held in hold_first_and_last(cluster, "Leased", orbitmqLeaseHolder="holder")]
        cluster.request(UPDATE_LEASE, {**self.HOLDER, "action": self.BEGIN},
                        json.dumps({"messages": deliveries}).encode())

    def verify(self, cluster, _):
        # The leases have ended already, unless the data is less than five minutes old.
        eventually(lambda: cluster.request(UPDATE_LEASE, {**self.HOLDER, "action": self.RELEASE}))
        equal(sorted(bodies(cluster.pop("Leased", "Leased", 2))), ["first", "last"])


@feature
class LiteTopics:
    """Subscriptions outlast any downtime, because their timeout restarts with the broker."""

    GROUP = {"consumerGroup": "Chatters", "topic": "Chats"}

    def send(self, cluster, name, *texts):
        for text in texts:
            cluster.send("Chats", text, {"__LITE_TOPIC": name})

    def subscribe(self, cluster, action, client, *names):
        change = {"action": action, "clientId": client, "group": "Chatters", "topic": "Chats",
                  "liteTopicSet": names}
        cluster.request(SUBSCRIBE_LITE, {}, json.dumps({"subscriptionSet": [change]}).encode())

    def pop(self, cluster, client, *expected):
        response = cluster.request(POP_LITE, {**self.GROUP, "clientId": client, "maxMsgNum": 32,
                                              "invisibleTime": SOON_SECONDS * 1000, "pollTime": 5000})
        equal(bodies(wire.parse_records(response.body)[0]), list(expected))
        return response.ext

    def write(self, cluster):
        cluster.create_topic("Chats", "+message.type=LITE")
        self.send(cluster, "kept", "deleted with the parent")
        cluster.change("deleteTopic", "-t", "Chats")
        cluster.create_topic("Chats", "+message.type=LITE")
        cluster.change("updateSubGroup", "-g", "Chatters",
                       "--attributes", "+lite.bind.topic=Chats,+lite.sub.model=Exclusive")
        self.subscribe(cluster, "PARTIAL_ADD", "evicted", "kept", "moved")
        self.subscribe(cluster, "PARTIAL_ADD", "owner", "moved")
        self.send(cluster, "kept", "unread")
        self.send(cluster, "moved", "first", "acked", "last")
        cluster.expect("%LMQ%$Chats$moved", "first", "acked", "last")
        popped = self.pop(cluster, "owner", "first", "acked", "last")
        handle = "1 {popTime} {invisibleTime} {reviveQid} 0 {} 0 1".format(BROKER_NAME, **popped)
        cluster.request(ACK, {**self.GROUP, "liteTopic": "moved", "queueId": 0, "offset": 1,
                              "extraInfo": handle})

    def verify(self, cluster, _):
        self.send(cluster, "moved", "new")
        cluster.expect("%LMQ%$Chats$moved", "first", "acked", "last", "new")
        eventually(lambda: self.subscribe(cluster, "COMPLETE_ADD", "evicted", "kept", "moved"))
        self.pop(cluster, "evicted", "unread")
        self.pop(cluster, "owner", "first", "last", "new")


@feature
class TieredStorage:
    """Only with a bucket. Reading the messages takes the catalog, several manifests and their objects."""

    def archive(self, cluster):
        for number, body in enumerate(Messages.BODIES):
            last = cluster.send("Archived", body, {"TAGS": ("even", "odd")[number % 2]})
        for _ in range(30):
            cluster.send(BROKER_NAME, bytes(8000))

        def deleted():
            cluster.request(DELETE_EXPIRED_LOG)
            check(log_begin(cluster.workdir / "b0") > log_offset(last), "the messages are still local")

        eventually(deleted, interval=0.2)

    def write(self, cluster):
        cluster.create_topic("Archived")
        self.archive(cluster)

    def verify(self, cluster, _):
        cluster.expect("Archived", *Messages.BODIES[1::2], subscription="odd")
        self.archive(cluster)
        cluster.expect("Archived", *Messages.BODIES * 2)


@feature
class Elections:
    """Only with controllers. It comes last, so that the other features' state passes through elections."""

    def state(self, cluster):
        (group,) = cluster.json("getSyncStateSet", "-b", BROKER_NAME)["groups"]
        logs = cluster.json("getBrokerEpoch", "-b", BROKER_NAME)
        return {"ids": {replica["address"]: replica["id"] for replica in group["replicas"]},
                "epochs": {broker: {str(epoch["epoch"]): epoch["startOffset"] for epoch in log["epochList"]}
                           for broker, log in logs.items()}}

    def write(self, cluster):
        for _ in range(2):
            cluster.move_master()
        return self.state(cluster)

    def verify(self, cluster, written):
        cluster.move_master()
        state = self.state(cluster)
        equal(state["ids"], written["ids"])
        for broker, epochs in written["epochs"].items():
            has(state["epochs"][broker], **epochs)
        cluster.expect("Orders", *Messages.BODIES, "new")


@feature
class LastWrites:
    """Only before a kill, which follows immediately, so that recovery must find these in the log."""

    def write(self, cluster):
        cluster.create_topic("Last")
        properties = {"TRAN_MSG": "true", "PGROUP": "P"}
        half = cluster.send("Last", "half", properties, sysFlag=Transactions.PREPARED)
        cluster.send("Last", "timer", {"TIMER_DELAY_SEC": SOON_SECONDS})
        cluster.send("Last", "plain", {"KEYS": "last-key"})
        return {"half": half}

    def verify(self, cluster, halves):
        cluster.expect("Last", "plain", "timer")
        prints(cluster, "plain", "queryMsgByKey", "-t", "Last", "-k", "last-key")
        FEATURES["Transactions"].end(cluster, halves, "half", Transactions.COMMIT)
        cluster.expect("Last", "plain", "timer", "half")
