#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares the broker's gRPC endpoint with Apache's proxy and broker 5.5.0, using Apache's Java gRPC client.

    bench/grpc.py --build build/release                five interleaved runs, medians and ranges as Markdown
    bench/grpc.py --build build/release --smoke        one short run, as a smoke test
    bench/grpc.py --build build/release --ours-only    only OrbitMQ
    bench/grpc.py --build build/release --plain-text   without TLS, which the client uses by default

In each run, the client sends 1 KiB messages for a fixed time and then receives and acknowledges all of them,
with 64 requests in flight. The first runs warm up the JVMs and are discarded. CPU time, memory and threads
are the sums over the broker and the proxy; they exclude the NameServer, which is OrbitMQ's in both cases.
The rates include the client's cost, because it shares the machine.

Apache's software comes from test/interop/peers.sh, or from the directory in $ORBITMQ_PEERS.
"""

import argparse
import contextlib
import os
import pathlib
import sys
import tempfile
import time

sys.path.insert(1, f"{sys.path[0]}/../test")

import measure
from harness import cpu_seconds, free_ports, servers
from interop import peers
from interop.pop_fixture import Fixture

TOPIC, QUEUES, BODY_BYTES, IN_FLIGHT = "bench", 8, 1024, 64
SEND_MS, SHORT_SEND_MS = 6000, 300
# The warm-up ends after this many messages, or at the time limit. OrbitMQ's is for the client's JVM.
WARM_UP_MESSAGES, WARM_UP_LIMIT_S = 150_000, {"ours": 40, "apache": 200}
PHASE_LIMIT_S = 300
# These override the flags with which the tests trade peak performance for a fast start.
FULL_JIT = ["-XX:TieredStopAtLevel=4"]
# The collector of Apache's start scripts, with heaps sized for a small machine.
G1 = [*FULL_JIT, "-XX:-UseSerialGC", "-XX:+UseG1GC", "-XX:MaxDirectMemorySize=4g"]
BROKER_JVM, PROXY_JVM = [*G1, "-Xms2g", "-Xmx2g"], [*G1, "-Xms1g", "-Xmx1g"]
# Restores the defaults that the tests change and that affect this load.
BROKER_CONF = {"mappedFileSizeCommitLog": 1 << 30}
PROXY_SETTINGS = {"rocketmqMQClientNum": 6, "transactionHeartbeatPeriodSecond": 20}


class Server:
    """The processes behind one gRPC address. `kind` is "ours" or "apache"."""

    def __init__(self, kind, options, work, running):
        self.kind, self.title = kind, "OrbitMQ" if kind == "ours" else "Apache's proxy and broker"
        port, work = free_ports(2), os.path.join(work, kind)
        conf = dict(BROKER_CONF, grpcServerPort=port) if kind == "ours" else BROKER_CONF
        pair = servers.Servers(kind, str(options.build), options.peers, work, conf=conf, jvm=BROKER_JVM)
        pair.namesrv_kind = "ours"
        running.callback(pair.kill)
        self.pids = [pair.start().broker_process.pid]
        Fixture(pair, TOPIC, None).create(queues=QUEUES)
        if kind == "apache":
            proxy = servers.start_proxy(options.peers, work, pair.namesrv, port, PROXY_JVM, **PROXY_SETTINGS)
            running.callback(proxy.kill)
            proxy.wait_for("startup successfully")
            self.pids.append(proxy.pid)
        self.load = {"endpoint": f"127.0.0.1:{port}", "topic": TOPIC, "in_flight": IN_FLIGHT, "timeout_s": 30,
                     "tls": "off" if options.plain_text else "on"}

    def total(self, function):
        return sum(map(function, self.pids))

    def warm_up(self, client, messages, metrics):
        end = time.monotonic() + WARM_UP_LIMIT_S[self.kind]
        # A short run comes first, because a new group on Apache's broker may skip a large backlog.
        count = self.run(client, SHORT_SEND_MS, measure.Metrics())
        while count < messages and time.monotonic() < end:
            count += self.run(client, SEND_MS, measure.Metrics())
        metrics.add(f"{self.title}: warm-up", "messages", count)

    def run(self, client, send_ms, metrics):
        """Sends and receives, and returns the number of messages."""

        def phase(name, **arguments):
            before = self.total(cpu_seconds)
            done = client.run("grpc-load", **self.load, **arguments, seconds=PHASE_LIMIT_S)[-1]
            cpu_us = (self.total(cpu_seconds) - before) * 1e6 / done["count"]
            metrics.add(f"{self.title}: CPU per message {name}", "us", cpu_us)
            metrics.add(f"{self.title}: messages {name}", "msgs/s", done["count"] / done["seconds"])
            return done["count"], cpu_us

        count, send_us = phase("sent", size=BODY_BYTES, send_ms=send_ms)
        _, receive_us = phase("received and acknowledged", group=TOPIC, count=count)
        metrics.add(f"{self.title}: CPU per message in total", "us", send_us + receive_us)
        for at, name in enumerate(("resident memory", "resident memory, file pages excluded")):
            metrics.add(f"{self.title}: {name}", "MiB", self.total(lambda pid: measure.memory_mib(pid)[at]))
        metrics.add(f"{self.title}: threads", "", self.total(thread_count))
        return count


def thread_count(pid):
    return len(os.listdir(f"/proc/{pid}/task"))


def start_and_idle(build, metrics):
    for title, port in (("gRPC off", 0), ("gRPC on", free_ports(1))):
        with tempfile.TemporaryDirectory() as directory:
            arguments = ("--set", f"grpcServerPort={port}")
            with measure.standalone(build, directory, arguments=arguments) as (process, ready, _):
                time.sleep(0.5)  # Includes any work that the broker defers until after its start.
                title = "mqbroker --standalone, " + title
                metrics.add(title + ": start to ready", "ms", ready * 1000)
                metrics.add(title + ": idle memory", "MiB", measure.memory_mib(process.pid)[0])


def compare(options, metrics):
    with tempfile.TemporaryDirectory() as work, contextlib.ExitStack() as running:
        kinds = ("ours",) if options.ours_only else ("ours", "apache")
        targets = [Server(kind, options, work, running) for kind in kinds]
        client = peers.grpc("java", options.peers, work, FULL_JIT)
        running.callback(client.kill)
        client.ready()
        for target in targets:
            print("warming up " + target.title, file=sys.stderr, flush=True)
            target.warm_up(client, 0 if options.smoke else WARM_UP_MESSAGES, metrics)
        for number in range(options.runs):
            print(f"run {number + 1} of {options.runs}", file=sys.stderr, flush=True)
            for target in targets:
                target.run(client, SHORT_SEND_MS if options.smoke else SEND_MS, metrics)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="build directory containing bin/")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--smoke", action="store_true", help="one short run; prints `N passed, N failed`")
    parser.add_argument("--ours-only", action="store_true", help="do not run Apache's proxy and broker")
    parser.add_argument("--plain-text", action="store_true", help="turn off TLS in the client")
    options = parser.parse_args()
    options.build, options.runs = options.build.resolve(), 1 if options.smoke else options.runs
    options.peers = os.path.abspath(os.environ.get("ORBITMQ_PEERS", options.build / "peers"))
    peers.install(options.peers)
    metrics = measure.Metrics()
    for _ in range(options.runs):
        start_and_idle(options.build, metrics)
    compare(options, metrics)
    print(metrics.markdown())
    if options.smoke:
        print(f"{len(metrics.rows)} passed, 0 failed")


if __name__ == "__main__":
    main()
