#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures how a broker's CPU time, memory and restart time grow with its number of objects.

    bench/scale.py --build build/release                  three sizes of each kind, as a Markdown table
    bench/scale.py --build build/release --only offsets
    bench/scale.py --build build/release --smoke          one small size of each kind, as a smoke test

Each row is one run on a new broker with a NameServer in the same process. "One more" is the CPU time for
adding objects one at a time to the filled broker, including the deferred writes that complete them.
"""

import argparse
import contextlib
import json
import pathlib
import resource
import sys
import tempfile
import time
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/../test")

from harness import free_ports, wire
from measure import memory_mib, server, thread_cpu_seconds

COMMIT, CREATE_TOPICS, CREATE_GROUP, CREATE_GROUPS, CLONE_OFFSETS = 15, 18, 200, 225, 314
OFFSETS_PER_GROUP = 1000  # 125 topics with 8 queues.


def call(connection, code, ext=None, body=b""):
    reply = connection.call(code, ext, body if isinstance(body, bytes) else json.dumps(body).encode(), 120)
    if reply.code != 0:
        raise RuntimeError(f"request {code} failed: {reply}")


def create_topics(connection, names):
    call(connection, CREATE_TOPICS, body={"topicConfigList": [
        {"topicName": name, "readQueueNums": 8, "writeQueueNums": 8, "perm": 6} for name in names]})


def commit_request(group, topic, queue=0):
    return COMMIT, {"consumerGroup": group, "topic": topic, "queueId": queue, "commitOffset": 0}, b""


def run_all(connection, requests):
    for reply in connection.pipeline(requests, 100):
        if reply.code != 0:
            raise RuntimeError(f"a request failed: {reply}")


def fill_topics(connect, size):
    """Each topic has one message. Like the other fill functions, returns a function that adds one more."""
    admin, names = connect(), [f"topic-{n}" for n in range(size)]
    create_topics(admin, names)
    run_all(admin, (wire.send_request(name, b"x", {}) for name in names))
    return lambda n: create_topics(admin, [f"new-{n}"])


def fill_groups(connect, size):
    """Each group lags by one message."""
    admin, names = connect(), [f"group-{n}" for n in range(size)]
    call(admin, *wire.send_request("t", b"x", {}))
    call(admin, CREATE_GROUPS, body={"groupConfigList": [{"groupName": name} for name in names]})
    run_all(admin, (commit_request(name, "t") for name in names))
    return lambda n: call(admin, CREATE_GROUP, body={"groupName": f"new-{n}"})


def fill_members(connect, size):
    """All members are in one group."""
    create_topics(connect(), ["t"])

    def join(name):
        call(connect(), *wire.heartbeat_request(name, ["group"], "t"))

    for n in range(size):
        join(f"member-{n}")
    return lambda n: join(f"new-{n}")


def fill_offsets(connect, size):
    admin, topics = connect(), [f"topic-{n}" for n in range(OFFSETS_PER_GROUP // 8)]
    groups = [f"group-{n}" for n in range(size // OFFSETS_PER_GROUP)]
    create_topics(admin, topics)
    call(admin, CREATE_GROUPS, body={"groupConfigList": [{"groupName": name} for name in [*groups, "new"]]})
    run_all(admin, (commit_request(groups[0], topic, queue) for topic in topics for queue in range(8)))
    run_all(admin, ((CLONE_OFFSETS, {"srcGroup": groups[0], "destGroup": group, "offline": "true"}, b"")
                    for group in groups[1:]))
    return lambda n: call(admin, *commit_request("new", topics[n // 8], n % 8))


KINDS = {"topics": (fill_topics, (100, 5000, 30_000)), "groups": (fill_groups, (100, 5000, 30_000)),
         "members": (fill_members, (100, 1000, 5000)),
         "offsets": (fill_offsets, (50_000, 500_000, 5_000_000))}


def measure(options, fill, size, directory):
    """Returns the cells of one row."""
    port = free_ports(5) + 2
    command = [str(options.build / "bin" / "mqbroker"), "--standalone", "--data-dir", directory,
               "--namesrv-port", "0", "--console", "off", "--set",
               f"listenPort={port},metricsExporterType=PROM,metricsPromExporterPort={port + 2}"]
    additions, settle_seconds = (5, 0) if options.smoke else (1000, 6)  # Offsets are saved every 5 s.
    with server(command) as (process, _), contextlib.ExitStack() as connections:
        def cpu_of(work):
            before = thread_cpu_seconds(process.pid)
            result = work()
            time.sleep(settle_seconds)
            return thread_cpu_seconds(process.pid) - before, result

        fill_cpu, add = cpu_of(
            lambda: fill(lambda: connections.enter_context(wire.Connection(f"127.0.0.1:{port}")), size))
        memory = memory_mib(process.pid)[1]
        add_cpu, _ = cpu_of(lambda: [add(n) for n in range(additions)])
        began = time.monotonic()
        with urllib.request.urlopen(f"http://127.0.0.1:{port + 2}/metrics", timeout=60) as response:
            page_bytes = len(response.read())
        scrape_seconds = time.monotonic() - began
        process.kill()
    with server(command) as (_, restart_seconds):
        return (f"{fill_cpu:.2f}", f"{add_cpu / additions * 1000:.2f}", f"{memory:.0f}",
                f"{page_bytes / 1e6:.1f}", f"{scrape_seconds:.2f}", f"{restart_seconds:.2f}")


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="build directory containing bin/")
    parser.add_argument("--only", action="append", choices=KINDS)
    parser.add_argument("--smoke", action="store_true", help="prints `N passed, N failed`")
    options = parser.parse_args()
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    print("| Size | CPU to fill (s) | CPU for one more (ms) | Memory (MiB) | `/metrics` (MB) | Scrape (s) "
          "| Restart after `kill -9` (s) |\n|---|---|---|---|---|---|---|", flush=True)
    rows = 0
    for kind in options.only or KINDS:
        fill, sizes = KINDS[kind]
        for size in sizes[:1] if options.smoke else sizes:
            with tempfile.TemporaryDirectory() as directory:
                cells = measure(options, fill, size, directory)
            print(f"| {size:,} {kind} | {' | '.join(cells)} |", flush=True)
            rows += 1
    if options.smoke:
        print(f"{rows} passed, 0 failed")


if __name__ == "__main__":
    main()
