#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Apache's Java clients for remoting and gRPC consume messages that are only in tiered storage.

Each case has its own topic and group, so its first read finds nothing in the broker's cache.

usage: tiered_clients_test.py BIN_DIR PEERS_DIR [CASE...]
"""

import functools
import os
import sys
import time

sys.path[1:1] = [f"{sys.path[0]}/..", f"{sys.path[0]}/../tools"]

from harness import CASES, case, run_in_order, tiering, until, wire
from interop import peers, popping
from interop.pop_fixture import RETRIES, Fixture, await_events, keys_of
from interop.popping import TIMEOUT_SECONDS
from interop.timer_messages import now_ms
from tiered_test import TieredBroker


class Topic(Fixture):
    """Holds the keys `early` with TagA, and from the time `middle` on, the keys `late` with TagB."""

    def __init__(self, site, name, java, grpc):
        super().__init__(site, name, java)
        self.grpc = grpc
        self.create()
        self.early = self.send("early", tag="TagA")
        self.middle = now_ms() + 1
        time.sleep(0.002)
        self.late = self.send("late", tag="TagB")
        self.keys = self.early + self.late

    def send(self, prefix, **values):
        return self.sent(self.remoting("send", prefix=prefix, count=4, **values), 4)

    def remoting(self, command, **values):
        return self.client.begin(command, namesrv=self.pair.namesrv, topic=self.name, group=self.name,
                                 timeout_ms=TIMEOUT_SECONDS * 1000, **values)

    def pop(self, **values):
        popping.set_mode(self.pair.broker, self.name, self.name)
        return self.remoting("consume", assign="broker", **values)

    def receive(self, kind, **values):
        return self.grpc.begin(f"grpc-{kind}", endpoint=f"127.0.0.1:{self.pair.grpc_port}", topic=self.name,
                               group=self.name, timeout_s=30, **values)

    def reset(self, timestamp):
        """Uses Apache's mqadmin."""
        self.client.run("admin", "resetOffsetByTime", "-n", self.pair.namesrv, "-g", self.name,
                        "-t", self.name, "-s", timestamp)

    def finish_with_dead_letters(self, job, failing):
        until(lambda: len(self.dead_letters()) >= len(failing), TIMEOUT_SECONDS, "all dead letters exist")
        self.finish(job, self.keys + failing * RETRIES)
        assert sorted(self.dead_letters()) == failing, self.dead_letters()


@case
def push_consumer_skips_nothing_during_an_outage(topic):
    topic.pair.s3.stop()
    try:
        job = topic.remoting("consume")
        topic.pair.broker_process.wait_for("cannot read.*tiered storage")
        assert not job.of("received"), job.events
    finally:
        topic.pair.s3.start()
    topic.finish(job, topic.keys)


@case
def pull_consumer(topic):
    job = topic.remoting("poll")
    assert sorted(keys_of(await_events(job, "received", len(topic.keys)))) == topic.keys, job.events
    topic.stop(job)


@case
def tag_filter(topic):
    topic.finish(topic.remoting("consume", expression="TagB"), topic.late)


@case
def sql_filter(topic):
    topic.finish(topic.remoting("consume", sql="TAGS<>'TagA'"), topic.late)


@case
def retries_end_in_dead_letters(topic):
    began = now_ms()
    topic.finish_with_dead_letters(topic.remoting("consume", fail="on", max_reconsume=RETRIES), topic.keys)
    # The client hides a failed send-back by sending a copy, which has a later born time.
    with wire.Connection(topic.pair.broker) as connection:
        retries = wire.read_queue(connection, f"%RETRY%{topic.name}", "checker")
    assert max(record["bornTimestamp"] for record in retries) < began


@case
def reset_by_time(topic):
    topic.reset(topic.middle)
    topic.finish(topic.remoting("consume"), topic.late)


@case
def pop_with_a_filter(topic):
    topic.finish(topic.pop(expression="TagB"), topic.late)


@case
def pop_retries_end_in_dead_letters(topic):
    topic.finish_with_dead_letters(topic.pop(fail="on"), topic.keys)


@case
def grpc_group_replays_only_after_a_reset(topic):
    job = topic.receive("simple")
    popping.await_committed(topic.pair.broker, topic.name, topic.name, topic.queues)
    assert not job.of("received"), job.events
    topic.reset(topic.middle)
    topic.finish(job, topic.late)


@case
def grpc_missing_acks_end_in_a_dead_letter(topic):
    topic.reset(1)
    topic.finish_with_dead_letters(topic.receive("simple", fail="early-0", change_ms=1000), ["early-0"])


@case
def grpc_push_failures_end_in_a_dead_letter(topic):
    topic.reset(1)
    topic.finish_with_dead_letters(topic.receive("push", fail="early-0"), ["early-0"])


def prepare(site):
    directory = os.path.abspath(sys.argv[2])
    peers.install(directory)
    site.start()
    site.run(*tiering.RAISE_LEVEL)
    work = str(site.workdir)
    java, grpc = peers.java("5.5.0", directory, work), peers.grpc("java", directory, work)
    site.sandbox.started += [java, grpc]
    topics = {function: Topic(site, function.__name__, java.ready(), grpc.ready()) for function in CASES}
    site.evict()
    return [topics]


def with_own_topic(function):
    return functools.wraps(function)(lambda topics: function(topics[function]))


if __name__ == "__main__":
    sys.exit(run_in_order(prepare, functools.partial(TieredBroker, sys.argv[1]), sys.argv[3:],
                          [*map(with_own_topic, CASES)]))
