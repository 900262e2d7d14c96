# SPDX-License-Identifier: Apache-2.0
"""The features that came with format level 3. The rules of release_features.py apply."""

import functools
import json

from harness import eventually, wire
from release_cluster import ADMIN, PASSWORD, PORTS, address, equal
from release_features import GET_GROUPS, GET_TOPICS, SEND_BACK, feature, has, log_offset, prints, table

VIEW_MESSAGE = 33
feature_3 = functools.partial(feature, level=3)


@feature_3
class GroupStarts:
    def start(self, cluster, group):
        groups = json.loads(cluster.request(GET_GROUPS, {"orbitmqGroupStarts": "true"}).body)
        return groups["subscriptionGroupTable"][group]["orbitmqStart"]

    def write(self, cluster):
        cluster.change("updateSubGroup", "-g", "Early")
        cluster.change("updateSubGroup", "-g", "Replaying", "-m", "true")
        return self.start(cluster, "Early")["createdAt"]

    def verify(self, cluster, created_at):
        has(self.start(cluster, "Early"), createdAt=created_at)
        has(self.start(cluster, "Replaying"), fromMin=True)


@feature_3
class Namespaces:
    def write(self, cluster):
        cluster.create_topic("Invoices", "+grpc.namespace=prod")

    def verify(self, cluster, _):
        has(table(cluster, GET_TOPICS, "topicConfigTable")["Invoices"], attributes={"grpc.namespace": "prod"})


@feature_3
class PackedBatches:
    BODIES = [f"packed-{number}" for number in range(6)]

    def write(self, cluster):
        cluster.create_topic("Packed")
        body = wire.batch((text.encode(), {"UNIQ_KEY": f"{number:032X}", "KEYS": f"key-{number}",
                                           "TAGS": ("even", "odd")[number % 2]})
                          for number, text in enumerate(self.BODIES))
        ids = cluster.send("Packed", body, batch="true")["msgId"].split(",")
        # Only the messages of one record have consecutive log offsets.
        equal(log_offset({"msgId": ids[-1]}) - log_offset({"msgId": ids[0]}), len(ids) - 1)
        return ids

    def verify(self, cluster, ids):
        cluster.expect("Packed", *self.BODIES[1::2], subscription="odd")
        prints(cluster, f"{4:032X}", "queryMsgByKey", "-t", "Packed", "-k", "key-4")
        prints(cluster, "key-3", "queryMsgByUniqueKey", "-t", "Packed", "-i", f"{3:032X}")
        found = cluster.request(VIEW_MESSAGE, {"topic": "Packed", "offset": log_offset({"msgId": ids[2]})})
        equal(wire.parse_record(found.body)["body"].decode(), self.BODIES[2])
        cluster.send("Packed", "new")
        cluster.expect("Packed", *self.BODIES, "new")


@feature_3
class DeadLetters:
    def pending(self, cluster):
        lines = cluster.run("deadLetters", "-g", "Auditor", "--pending", "--json").stdout.splitlines()
        return [(letter["body"], letter["failureReason"]) for letter in map(json.loads, lines)]

    def write(self, cluster):
        cluster.create_topic("Audited")
        cluster.change("updateSubGroup", "-g", "Auditor")
        for body in ("discarded", "pending"):
            offset = log_offset(cluster.send("Audited", body))
            cluster.request(SEND_BACK, {"group": "Auditor", "offset": offset, "delayLevel": -1,
                                        "orbitmqFailureReason": "no stock", "orbitmqFailureConsumer": "c"})
        eventually(lambda: equal(len(self.pending(cluster)), 2))
        cluster.run("discardDeadLetters", "-g", "Auditor", "-i", "discarded", "--yes")

    def verify(self, cluster, _):
        eventually(lambda: equal(self.pending(cluster), [("pending", "no stock")]))


@feature_3
class FilterHolds:
    """After a restart, the members count for 80 seconds, however long the broker was down."""

    def write(self, cluster):
        cluster.create_topic("Filtered")
        cluster.change("updateSubGroup", "-g", "Disagreeing")
        self.members = []  # They stay connected until the broker stops.
        for tag in ("paid", "refunded"):
            self.members.append(self.join(cluster, tag))

    def join(self, cluster, tag):
        code, fields, body = wire.heartbeat_request(tag, ["Disagreeing"], "Filtered")
        heartbeat = json.loads(body)
        heartbeat["consumerDataSet"][0]["subscriptionDataSet"][0].update(
            subString=tag, tagsSet=[tag], codeSet=[wire.java_hash(tag)])
        body = json.dumps(heartbeat).encode()
        member = wire.Connection(cluster.broker)
        equal(member.call(code, wire.signed(fields, body, ADMIN, PASSWORD.encode()), body).code, 0)
        return member

    def verify(self, cluster, _):
        cluster.send("Filtered", "for the absent member", {"TAGS": "refunded"})
        cluster.expect("Filtered", "for the absent member")
        header = wire.pull_header("Filtered", "Disagreeing", subscription="paid")
        with self.join(cluster, "paid") as member:
            reply = member.call(11, wire.signed(header, b"", ADMIN, PASSWORD.encode()))
        has(reply.ext, nextBeginOffset="0")


@feature_3
class Mirror:
    """The cluster is the target, and so holds the mirror's state. The source is a standalone broker."""

    def copy(self, cluster, *setup, lines):
        source = cluster.sandbox.start(
            cluster.binaries / "mqbroker", "--standalone", "-c", "conf/source.conf", "--data-dir=source",
            f"--namesrv-port={PORTS['n1']}", "--console=off", cwd=cluster.workdir)
        source.await_broker()
        cluster.run("context", "set", "source", address("n1"))
        cluster.run(*setup, "-b", address("b1"), "--yes", "--context", "source")
        cluster.run("produce", "-t", "Mirrored", "--context", "source", input=lines)
        cluster.run("mirror", "run", "site", "--from", "source", "-n", cluster.namesrv, "-t", "Mirrored",
                    "--once")
        equal(source.stop(), 0)

    def write(self, cluster):
        self.copy(cluster, "updateTopic", "-t", "Mirrored", "-r", 1, "-w", 1, lines="first\nsecond\n")

    def verify(self, cluster, _):
        # Without the offsets at the source, only the state can keep the mirror from starting over.
        self.copy(cluster, "deleteSubGroup", "-g", "orbitmq-mirror-site", lines="new\n")
        cluster.expect("Mirrored", "first", "second", "new")
