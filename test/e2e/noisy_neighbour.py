#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs each abusive client pattern beside a well-behaved producer and consumer.

usage: noisy_neighbour.py MQNAMESRV MQBROKER E2E_CLIENT MQADMIN [CASE...]

The well-behaved client must get no error and no timeout, and the server's memory must stay bounded. The
broker has a single network thread, which all clients therefore share.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import json
import re
import resource
import subprocess
import sys
import threading
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, Sandbox, attempts, case, free_ports, run_cases, wire

PULL, COMMIT, GET_ALL_TOPICS, MEMBERS_CHANGED, POP = 11, 15, 21, 40, 200050
GET_CONTROLLER_METADATA, GET_SYNC_STATE, APPLY_BROKER_ID = 1005, 1006, 1013
LONG_POLL = {"sysFlag": 6, "suspendTimeoutMillis": 20_000}


def succeeded(reply):
    assert reply.code == 0, f"a well-behaved request failed: {reply}"
    return reply


def pop_request(topic, group, queue=-1):
    return POP, {"consumerGroup": group, "topic": topic, "queueId": queue, "maxMsgNums": 32, "pollTime": 0,
                 "invisibleTime": 600_000, "bornTime": int(time.time() * 1000), "initMode": 0}, b""


def codes(replies):
    return collections.Counter(reply.code for reply in replies)


class Site(Sandbox):
    """A broker with the topics `quiet`, for the well-behaved client, and `noisy`."""

    def __init__(self, programs, mqadmin, workdir):
        super().__init__(workdir, programs)
        self.mqadmin = mqadmin
        self.connections = []

    def close(self):
        for connection in self.connections:
            connection.close()
        super().close()

    def connect(self):
        self.connections.append(wire.Connection(self.address, TIMEOUT))
        return self.connections[-1]

    def admin(self, *args):
        return subprocess.run([self.mqadmin, *args, "-n", self.namesrv_address], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=TIMEOUT, check=False).stdout

    def round_trip(self, connection, number):
        """Sends a 300 kB message, pulls it, commits, and pops it in another group."""
        body = b"%300000d" % number
        succeeded(wire.send(connection, "quiet", body, {}))
        pulled = connection.call(PULL, wire.pull_header("quiet", "pulling", offset=number, **LONG_POLL))
        assert [record["body"] for record in wire.parse_records(succeeded(pulled).body)[0]] == [body]
        succeeded(connection.call(COMMIT, {"consumerGroup": "pulling", "topic": "quiet", "queueId": 0,
                                           "commitOffset": number + 1}))
        succeeded(connection.call(*pop_request("quiet", "popping", 0)))

    @contextlib.contextmanager
    def neighbour(self, *settings, memory_mib=200):
        """Starts the broker, and runs the well-behaved client until the block has ended."""
        _, self.namesrv_address = self.namesrv()
        self.server, port = self.broker(self.namesrv_address, flush="ASYNC_FLUSH",
                                        settings=["serverSelectorThreads=1", *settings])
        self.address = f"127.0.0.1:{port}"
        quiet = self.connect()
        for topic, queues in (("quiet", 1), ("noisy", 64)):
            succeeded(wire.create_topic(quiet, topic, queues))
        self.round_trip(quiet, 0)
        done = threading.Event()

        def run():
            for number in itertools.count(1):
                last = done.wait(0.05)
                self.round_trip(quiet, number)
                if last:
                    return

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            result = pool.submit(run)
            try:
                yield
            finally:
                done.set()
            result.result()
        used_mib = self.server.resident_mib()
        assert used_mib <= memory_mib, f"the broker uses {used_mib} MiB"

    def expect_reported(self, limit, option, largest):
        """Checks that the log, doctor and `mqadmin limits` name the limit and its largest consumer."""
        self.server.wait_for(f"a shared limit was reached.*{option}.*{re.escape(largest)}")
        doctor = " ".join(self.admin("doctor").split())
        assert re.search(f"the limit {limit} is .*{re.escape(largest)}.*{option}", doctor), doctor
        table = self.admin("limits", "-b", self.address)
        assert re.search(f"{limit} .*{re.escape(largest)}", table), table


@case
def thousands_join_one_group(site):
    with site.neighbour():
        members = [site.connect() for _ in range(3000)]
        for number, member in enumerate(members):
            member.write(wire.encode(*wire.heartbeat_request(f"c{number}", ["crowd"], "noisy"))[0])
        for member in members:
            while not member.read().is_response:
                pass
        succeeded(members[0].call(38, {"consumerGroup": "crowd"}))
        notifications = codes(members[0].pushed)[MEMBERS_CHANGED]
        assert notifications < 100, f"a member was notified {notifications} times"


@case
def uploads_stall_before_their_last_byte(site):
    def stall(connection, frame):
        with contextlib.suppress(OSError):  # The broker closes the connection.
            connection.write(frame)

    with site.neighbour(memory_mib=300), concurrent.futures.ThreadPoolExecutor(200) as pool:
        for size, count in ((16_000_000, 30), (1_000_000, 150)):
            frame = wire.encode(*wire.send_request("noisy", bytes(size), {}))[0][:-1]
            for _ in range(count):
                pool.submit(stall, site.connect(), frame)
            time.sleep(1)
            # The pause guarantees that the broker sees this request as incomplete too.
            newcomer = site.connect()
            request = wire.encode(*wire.send_request("noisy", bytes(300_000), {}))[0]
            newcomer.write(request[:100_000])
            time.sleep(0.05)
            newcomer.write(request[100_000:])
            succeeded(newcomer.read())
        site.server.wait_for("bytes of a request unfinished")


@case
def parked_pulls_with_expensive_filters(site):
    with site.neighbour():
        noisy = site.connect()
        for pull in range(1000):
            condition = " OR ".join(f"a CONTAINS '{'a' * 15}b{pull}-{term}'" for term in range(100))
            noisy.write(wire.encode(PULL, wire.pull_header("noisy", "picky", subscription=condition,
                                                           expressionType="SQL92", **LONG_POLL))[0])
        succeeded(noisy.call(30, {"topic": "noisy", "queueId": 0}, timeout=TIMEOUT))
        for _ in range(30):
            succeeded(wire.send(noisy, "noisy", b"x", {"a": "a" * 29_000}))
        time.sleep(2)  # The filters keep the broker busy for longer than this.


@case
def pops_of_new_groups_fill_the_offset_table(site):
    with site.neighbour("maxConsumerOffsets=20000"):
        replies = list(site.connect().pipeline(pop_request("noisy", f"leak-{n}") for n in range(400)))
        assert any("maxConsumerOffsets" in (reply.remark or "") for reply in replies), codes(replies)
        succeeded(site.connect().call(*pop_request("quiet", "newcomer")))
        site.expect_reported("consumer_offsets", "maxConsumerOffsets", "leak-")


@case
def transactions_are_left_open(site):
    def half(number, group):
        properties = {"TRAN_MSG": "true", "PGROUP": group, "UNIQ_KEY": str(number)}
        return wire.send_request("noisy", b"x", properties, sysFlag=4)

    with site.neighbour("maxOpenTransactions=5000", memory_mib=60):
        noisy = site.connect()
        assert codes(noisy.pipeline((half(n, f"{n:030000}") for n in range(5000)), 50)) == {13: 5000}
        accepted = 0
        for first in range(0, 6000, 50):
            accepted += codes(noisy.pipeline(half(n, f"{n:0255}") for n in range(first, first + 50)))[0]
            wire.await_dispatch(noisy)  # A transaction counts from then on.
        assert 4500 <= accepted <= 4600, accepted
        succeeded(site.connect().call(*half(-1, "newcomer")))
        site.expect_reported("open_transactions", "maxOpenTransactions", "127.0.0.1:")


@case
def popped_messages_are_never_acknowledged(site):
    with site.neighbour("maxPopInFlight=200000"):
        noisy = site.connect()
        sends = (wire.send_request("noisy", b"x", {}, queueId=n % 4) for n in range(3200))
        assert codes(noisy.pipeline(sends)) == {0: 3200}
        replies = list(noisy.pipeline(pop_request("noisy", f"hoard-{n // 100}") for n in range(6200)))
        assert any("maxPopInFlight" in (reply.remark or "") for reply in replies), codes(replies)
        site.expect_reported("pop_in_flight", "maxPopInFlight", "hoard-")


@case
def topics_are_leaked(site):
    with site.neighbour("maxTopics=2000"):
        requests = (wire.send_request(f"leak-{n}", b"x", {}) for n in range(2200))
        assert 0 < codes(site.connect().pipeline(requests, 100))[0] < 1800
        succeeded(wire.send(site.connect(), "newcomer", b"x", {}))
        site.expect_reported("topics", "maxTopics", "leak-*")


@case
def admin_requests_flood_the_broker(site):
    with site.neighbour():
        noisy = site.connect()
        topics = [{"topicName": f"t{n}", "readQueueNums": 1, "writeQueueNums": 1} for n in range(3000)]
        succeeded(noisy.call(18, {}, json.dumps({"topicConfigList": topics}).encode(), timeout=TIMEOUT))
        noisy.write(wire.encode(GET_ALL_TOPICS)[0] * 8000)
        succeeded(wire.create_topic(site.connect(), "newcomer", 1))


@case
def pops_of_a_wide_topic_are_pipelined(site):
    with site.neighbour():
        noisy, quiet = site.connect(), site.connect()
        succeeded(wire.create_topic(noisy, "wide", 1024))
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            flood = pool.submit(codes, noisy.pipeline([pop_request("wide", "eager")] * 8000, 8000))
            responses = 0
            while not flood.done():
                quiet.call(*pop_request("noisy", "modest", 0))
                responses += 1
                time.sleep(0.002)
        assert responses >= 40, f"another client got only {responses} responses during the flood"


@case
def heartbeat_lists_too_many_groups(site):
    with site.neighbour():
        reply = site.connect().call(*wire.heartbeat_request("c", map(str, range(60_000)), "noisy"))
        assert "at most 10000 groups" in reply.remark, reply


@case
def queries_flood_the_controller(site):
    ports = [free_ports(1) for _ in range(3)]
    peers = ";".join(f"n{n}-127.0.0.1:{port}" for n, port in enumerate(ports))
    for n in range(3):
        site.namesrv(settings=["enableControllerInNamesrv=true", "controllerDLegerGroup=g",
                               f"controllerDLegerPeers={peers}", f"controllerDLegerSelfId=n{n}",
                               f"controllerStorePath={site.workdir}/controller{n}"])
    for port, _ in zip(itertools.cycle(ports), attempts(TIMEOUT, 0.1)):
        site.address = f"127.0.0.1:{port}"
        with wire.Connection(site.address) as quiet:
            before = quiet.call(GET_CONTROLLER_METADATA).ext
        if before.get("isLeader") == "true":
            break
    assert before.get("isLeader") == "true", "no leader was elected"
    for _ in range(2):
        site.started[ports.index(port)].wait_for("promoting it to voter")
    noisy, quiet = site.connect(), site.connect()
    groups = ((APPLY_BROKER_ID, {"clusterName": "c", "brokerName": f"g{n}", "appliedBrokerId": 1,
                                 "registerCheckCode": "127.0.0.1:1;1"}, b"") for n in range(500))
    assert (created := codes(noisy.pipeline(groups, 10))) == {0: 500}, created
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        flood = pool.submit(codes, noisy.pipeline([(GET_SYNC_STATE, {}, b"")] * 3000, 3000))
        responses = 0
        while not flood.done():
            responses += 1
            after = quiet.call(GET_CONTROLLER_METADATA).ext
            assert (after["isLeader"], after["term"]) == ("true", before["term"]), after
            time.sleep(0.005)
        assert responses >= 50, f"another client got only {responses} responses during the flood"
        assert flood.result() == {0: 3000}, flood.result()


def main():
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    *programs, mqadmin = sys.argv[1:5]
    return run_cases(lambda workdir: Site(programs, mqadmin, workdir), sys.argv[5:])


if __name__ == "__main__":
    sys.exit(main())
