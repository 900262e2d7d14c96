#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures what tiered storage costs: CPU for uploads, and the rate and the downloads of a replay.

A broker fills three segments with 1 KiB messages, with and without a local Garage, in interleaved runs. The
bodies are random hexadecimal digits, which compress to about half; mqperf's would compress to nothing.
"""

import argparse
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import re
import socket
import sys
import tempfile
import threading
import time
import urllib.request

from measure import Metrics, cpu_seconds_by_thread, memory_mib
from harness import Sandbox, until, wire
from harness.ports import free_ports
from harness.s3_server import S3Server

SEGMENTS, TOPIC, BODY_BYTES = 3, "Orders", 1024
PULL, RAISE_FORMAT_LEVEL = 11, 900250
BODIES = [os.urandom(BODY_BYTES // 2).hex().encode() for _ in range(4099)]


def receive_frame(stream):
    size = stream.read(4)
    return size + stream.read(int.from_bytes(size, "big"))


def fill(port, queues, count):
    """Sends about `count` messages round robin, with enough in flight to keep the broker busy."""
    requests = (wire.send_request(TOPIC, BODIES[0], {"UNIQ_KEY": f"{i:032X}"}, queueId=i % queues)
                for i in range(1000))
    heads = [wire.encode(*request, binary=True)[0][:-BODY_BYTES] for request in requests]
    rounds, bodies, window = count // len(heads) + 1, itertools.cycle(BODIES), threading.Semaphore(3)
    with socket.create_connection(("127.0.0.1", port)) as connection, connection.makefile("rb") as stream:
        def send():
            for _ in range(rounds):
                window.acquire()
                connection.sendall(b"".join(itertools.chain.from_iterable(zip(heads, bodies))))

        threading.Thread(target=send, daemon=True).start()
        for _ in range(rounds):
            for _ in heads:
                reply = receive_frame(stream)
                assert reply[8:10] == b"\0\0", wire.Frame(reply).remark
            window.release()
    return rounds * len(heads)


def replay(port, count):
    """Pulls at least `count` messages of queue 0; returns their bytes."""
    offset = total = 0
    with socket.create_connection(("127.0.0.1", port)) as connection, connection.makefile("rb") as stream:
        while offset < count:
            header = wire.pull_header(TOPIC, "replay", 0, offset, min(1024, count - offset),
                                      orbitmqSizedByBytes="true")
            connection.sendall(wire.encode(PULL, header)[0])
            reply = wire.Frame(receive_frame(stream))
            assert reply.code == 0, reply.remark
            offset, total = int(reply.ext["nextBeginOffset"]), total + len(reply.body)
    return total


def downloaded_bytes(port):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as page:
        text = page.read().decode()
    return float(re.search(r"^rocketmq_archive_downloaded_bytes_total.* (\S+)$", text, re.M)[1])


def server_read_rate(s3):
    """Bytes per second for whole objects over four connections, as many as one replay uses."""
    keys, began = s3.list(), time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        return sum(pool.map(lambda key: len(s3.get(key)), keys)) / (time.monotonic() - began)


def run(sandbox, segment_bytes, queues, tiered, metrics):
    """Returns the broker's CPU seconds per message."""
    label, metrics_port = f"{queues} queues", free_ports(1)
    settings = [f"mappedFileSizeCommitLog={segment_bytes}", "retentionBytes=1",
                "metricsExporterType=PROM", f"metricsPromExporterPort={metrics_port}"]
    if tiered:
        s3 = S3Server(sandbox)
        os.environ.update(s3.environment)
        settings.append(f"tieredStoreUrl={s3.address()}")
    broker, port = sandbox.broker(sandbox.namesrv()[1], settings=settings, flush=None)
    with wire.Connection(f"127.0.0.1:{port}") as connection:
        assert connection.call(RAISE_FORMAT_LEVEL, {"level": 2}).code == 0
        assert wire.create_topic(connection, TOPIC, queues).code == 0
    fill(port, queues, 0)
    time.sleep(2)  # The queues create their files.
    archived = SEGMENTS * (segment_bytes // replay(port, 1))
    before = cpu_seconds_by_thread(broker.pid)
    sent = fill(port, queues, archived)
    log = pathlib.Path(sandbox.workdir, "data/commitlog")
    until(lambda: int(min(os.listdir(log))) >= SEGMENTS * segment_bytes, 300, "the segments are deleted")
    used = cpu_seconds_by_thread(broker.pid) - before
    metrics.add(f"{label}: CPU per message {'with' if tiered else 'without'} tiering", "us",
                used.total() / sent * 1e6)
    if tiered:
        for thread in ("store-upload", "s3-hash", "s3-http"):
            metrics.add(f"{label}: of that, {thread}", "us", used[thread] / sent * 1e6)
        time.sleep(2)  # The queues are trimmed.
        own_rate = server_read_rate(s3)
        began = time.monotonic()
        delivered = replay(port, archived // queues - 100 // queues - 1)
        seconds, downloaded = time.monotonic() - began, downloaded_bytes(metrics_port)
        metrics.add(f"{label}: Garage's own read rate", "MB/s", own_rate / 1e6)
        metrics.add(f"{label}: replay of one, delivered", "MB/s", delivered / seconds / 1e6)
        metrics.add(f"{label}: replay of one, downloaded", "MB/s", downloaded / seconds / 1e6)
        metrics.add(f"{label}: downloaded per byte that it has in the bucket", "x",
                    downloaded / (sum(s3.list().values()) / queues))
        metrics.add(f"{label}: memory after the replay", "MiB", memory_mib(broker.pid)[1])
    return used.total() / sent


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="build directory containing bin/")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--segment-mib", type=int, default=256)
    options, metrics = parser.parse_args(), Metrics()
    programs = (options.build / "bin/mqnamesrv", options.build / "bin/mqbroker", None)
    for number, queues in itertools.product(range(options.runs), (2, 1000)):
        print(f"run {number + 1} of {options.runs}, {queues} queues", file=sys.stderr, flush=True)
        seconds = {}
        for tiered in (False, True):
            with tempfile.TemporaryDirectory() as path, contextlib.closing(Sandbox(path, programs)) as box:
                seconds[tiered] = run(box, options.segment_mib << 20, queues, tiered, metrics)
        metrics.add(f"{queues} queues: CPU added", "%", 100 * (seconds[True] / seconds[False] - 1))
    print(metrics.markdown())


if __name__ == "__main__":
    main()
