#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures one mqnamesrv under the requests of a large cluster.

    bench/namesrv_load.py --build build/release           1,000 brokers and 100,000 clients
    bench/namesrv_load.py --build build/release --smoke   a small cluster, as a smoke test

The brokers form replica groups of two. Each broker has its own connection, sends a heartbeat every second and
registers every 30 s. Each client requests the routes of 5 topics every 30 s; --connections connections carry
the requests of all clients, one request per write. A topic is on 16 replica groups, except for one that is on
all of them, as TBW102 is when brokers create topics automatically.
"""

import argparse
import collections
import itertools
import json
import pathlib
import resource
import selectors
import socket
import sys
import tempfile
import time

sys.path.insert(1, f"{sys.path[0]}/../test")

from harness import wire
from measure import memory_mib, server, thread_cpu_seconds

REGISTER_BROKER, GET_ROUTE, BROKER_HEARTBEAT = 103, 105, 904
INTERVAL_SECONDS, TOPICS_PER_CLIENT, GROUPS_PER_TOPIC, TOPICS_PER_BROKER = 30, 5, 16, 320
EVERYWHERE = "TBW102"


class Cluster:
    """Builds the frames that the brokers and clients send."""

    def __init__(self, brokers):
        self.shards = max(1, brokers // 2 // GROUPS_PER_TOPIC)
        self.heartbeats = [wire.encode(BROKER_HEARTBEAT, self.identity(n))[0] for n in range(brokers)]
        self.registrations = [self.registration(n, 1) for n in range(brokers)]
        self.routes = [self.route(topic) for shard in range(self.shards) for topic in self.topics(shard)]

    @staticmethod
    def identity(n):
        return {"clusterName": "c", "brokerName": f"broker-{n // 2}", "brokerId": n % 2,
                "brokerAddr": f"10.0.{n // 250}.{n % 250 + 1}:10911"}

    @staticmethod
    def topics(shard):
        return [f"topic-{shard}-{n}" for n in range(TOPICS_PER_BROKER)]

    @staticmethod
    def route(topic):
        return wire.encode(GET_ROUTE, {"topic": topic})[0]

    def registration(self, n, version):
        """Each version has a different new topic."""
        table = {name: {"topicName": name, "readQueueNums": 8, "writeQueueNums": 8, "perm": 6}
                 for name in [*self.topics(n // 2 % self.shards), EVERYWHERE, f"new-{n // 2}-{version}"]}
        body = {"topicConfigSerializeWrapper": {"dataVersion": {"counter": version, "timestamp": version},
                                                "topicConfigTable": table}}
        header = {**self.identity(n), "haServerAddr": "10.0.0.1:10912", "compressed": "false", "bodyCrc32": 0}
        return wire.encode(REGISTER_BROKER, header, json.dumps(body).encode())[0]


class Load:
    """Sends frames at fixed rates without waiting for responses, and records the latency of each."""

    def __init__(self, port):
        self.port, self.selector = port, selectors.DefaultSelector()
        self.latencies, self.pending, self.received_bytes = [], 0, 0

    def connect(self):
        connection = socket.create_connection(("127.0.0.1", self.port))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.selector.register(connection, selectors.EVENT_READ, (bytearray(), collections.deque()))
        return connection

    def send(self, connection, frame):
        self.selector.get_key(connection).data[1].append(time.monotonic())
        self.pending += 1
        connection.sendall(frame)

    def poll(self):
        for key, _ in self.selector.select(0.001):
            buffer, sent_at = key.data
            piece = key.fileobj.recv(1 << 18)
            if not piece:
                raise RuntimeError("the NameServer closed a connection")
            buffer += piece
            self.received_bytes += len(piece)
            while len(buffer) >= 4 and len(buffer) >= (size := 4 + int.from_bytes(buffer[:4], "big")):
                if b'"code":0,' not in buffer[8:200]:
                    raise RuntimeError(f"a request failed: {buffer[8:300]}")
                del buffer[:size]
                self.pending -= 1
                self.latencies.append(time.monotonic() - sent_at.popleft())

    def run(self, streams, seconds):
        """Each stream is (requests per second, iterator of (connection, frame)). Returns the elapsed time."""
        self.latencies, self.received_bytes = [], 0
        began, sent = time.monotonic(), [0] * len(streams)
        while (elapsed := time.monotonic() - began) < seconds or self.pending:
            for index, (rate, requests) in enumerate(streams):
                due = min(int(min(elapsed, seconds) * rate) - sent[index], 100)
                for connection, frame in itertools.islice(requests, due):
                    self.send(connection, frame)
                sent[index] += due
            self.poll()
        return elapsed


def workloads(options, load):
    """Yields the name, streams and duration of each workload."""
    cluster = Cluster(options.brokers)
    brokers = [load.connect() for _ in range(options.brokers)]
    clients = [load.connect() for _ in range(options.connections)]

    def stream(rate, connections, frames):
        return rate, zip(itertools.cycle(connections), itertools.cycle(frames))

    yield "All brokers register within one second", [(len(brokers), zip(brokers, cluster.registrations))], 1.1
    polls = options.clients / INTERVAL_SECONDS
    heartbeats = stream(len(brokers), brokers, cluster.heartbeats)
    routes = stream(polls * TOPICS_PER_CLIENT, clients, cluster.routes)
    registrations = stream(len(brokers) / INTERVAL_SECONDS, brokers, cluster.registrations)
    yield "Steady state", [heartbeats, routes, registrations], options.seconds
    wide = stream(polls / 10, clients, [cluster.route(EVERYWHERE)])
    yield "A tenth of the clients also poll a topic that is on all brokers", \
        [heartbeats, routes, registrations, wide], options.seconds
    changed = [cluster.registration(n, 2) for n in range(options.brokers)]
    yield "The same, and every registration changes a topic", \
        [heartbeats, routes, stream(registrations[0], brokers, changed), wide], options.seconds


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="build directory containing bin/")
    parser.add_argument("--brokers", type=int, default=1000)
    parser.add_argument("--clients", type=int, default=100_000)
    parser.add_argument("--connections", type=int, default=10_000)
    parser.add_argument("--seconds", type=float, default=15, help="duration of each workload")
    parser.add_argument("--smoke", action="store_true", help="prints `N passed, N failed`")
    options = parser.parse_args()
    if options.smoke:
        options.brokers, options.clients, options.connections, options.seconds = 40, 1000, 20, 0.3
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    print("| Workload | Requests/s | Responses (MB/s) | CPU (% of a core) | p50 (ms) | p99 (ms) "
          "| Memory (MiB) |\n|---|---|---|---|---|---|---|", flush=True)
    rows = 0
    with tempfile.TemporaryDirectory() as home:
        command = [str(options.build / "bin" / "mqnamesrv"), "--set",
                   f"listenPort=0,bindAddress=127.0.0.1,rocketmqHome={home}"]
        with server(command) as (process, _):
            load = Load(int(process.await_namesrv().rpartition(":")[2]))
            for name, streams, seconds in workloads(options, load):
                before = thread_cpu_seconds(process.pid)
                elapsed = load.run(streams, seconds)
                cpu = thread_cpu_seconds(process.pid) - before
                times = sorted(load.latencies)
                print(f"| {name} | {len(times) / elapsed:,.0f} | {load.received_bytes / elapsed / 1e6:.0f} | "
                      f"{cpu / elapsed * 100:.0f} | {times[len(times) // 2] * 1000:.1f} | "
                      f"{times[len(times) * 99 // 100] * 1000:.1f} | {memory_mib(process.pid)[1]:.0f} |",
                      flush=True)
                rows += 1
    if options.smoke:
        print(f"{rows} passed, 0 failed")


if __name__ == "__main__":
    main()
