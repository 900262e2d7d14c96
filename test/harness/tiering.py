# SPDX-License-Identifier: Apache-2.0
"""Moves messages from the local disk to tiered storage within seconds."""

import os

from . import wire
from .logs import log_begin, log_end
from .network import NETWORK, ip
from .s3_server import S3Server
from .waiting import TIMEOUT, until

SEGMENT_BYTES = 512 << 10
SMALL_FILES = (f"mappedFileSizeCommitLog={SEGMENT_BYTES}", "maxMessageSize=65536", "maxHashSlotNum=500",
               "maxIndexNum=2000", "mappedFileSizeConsumeQueue=4000", "mappedFileSizeTimerLog=65536")
SHORT_LOG = f"retentionBytes={SEGMENT_BYTES}"
RAISE_LEVEL = ("raiseFormatLevel", "--level", "2", "--yes")
DELETE_EXPIRED_COMMIT_LOG = 329


def start_bucket_for_hosts(sandbox, kind="garage"):
    """Starts a server that the hosts of a private network reach over TLS, and exports its credentials."""
    address = f"{NETWORK}.2"
    ip("link", "set", "lo", "up")
    ip("addr", "add", f"{address}/32", "dev", "lo")
    s3 = S3Server(sandbox, kind, tls=True, tls_host=address)
    os.environ.update(s3.environment)
    return s3


def send_all(master, topic, count):
    """Sends random bodies to queue 0, about 50 per segment, and returns them."""
    bodies = [os.urandom(10_000) for _ in range(count)]
    with wire.Connection(master) as connection:
        for body in bodies:
            reply = wire.send(connection, topic, body, {"WAIT": "true"})
            assert reply.code == 0, reply
    return bodies


def expect_bodies(broker, topic, bodies, at=0):
    """Asserts the contents of queue 0 from the offset `at`, and returns its records."""
    with wire.Connection(broker) as connection:
        records = wire.read_queue(connection, topic, "checker", at=at)
    assert [record["body"] for record in records] == bodies, (
        f"{topic} at {broker}: {len(records)} messages differ from the {len(bodies)} that were sent")
    return records


def run_retention(broker):
    """Starts a round of retention, which otherwise runs every 10 seconds."""
    with wire.Connection(broker) as connection:
        reply = connection.call(DELETE_EXPIRED_COMMIT_LOG)
    assert reply.code == 0, reply


def await_deleted(stores, end):
    """Waits until no broker has the log below `end`. `stores` maps addresses to data directories."""
    def deleted():
        for broker in stores:
            run_retention(broker)
        return min(map(log_begin, stores.values())) >= end

    until(deleted, 5 * TIMEOUT, lambda: f"the logs begin at {end}: {[*map(log_begin, stores.values())]}", 0.5)


def evict(master, stores):
    """Extends the log until every earlier message has left all disks. The brokers need SHORT_LOG."""
    end = log_end(master)
    send_all(master, "Filler", 160)
    await_deleted(stores, end)


def stores_of(group):
    return {machine.broker: machine.broker_store for machine in group.machines}
