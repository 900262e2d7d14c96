#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares how fast `mqadmin mirror` copies a backlog over a long link with the rate of a local producer.

    bench/mirror.py --build build/release            five interleaved rounds, medians and ranges
    bench/mirror.py --build build/release --smoke    one short round

A relay in front of the source's broker delays every byte by half the round-trip time. It does not model
TCP's congestion window. Both clusters, the relay and the mirror share this machine.
"""

import argparse
import asyncio
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(1, f"{sys.path[0]}/../test")

from harness import Sandbox, free_ports
from harness.sites import Admin, Link, Site

QUEUES = 8


class Relay:
    """Forwards the connections to `port` to `upstream`, each byte `delay` seconds late."""

    def __init__(self) -> None:
        self.port: int = free_ports(1)
        self.upstream, self.delay = 0, 0.0
        self.loop = asyncio.new_event_loop()
        self.server = self.loop.run_until_complete(asyncio.start_server(self.serve, "127.0.0.1", self.port))
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.upstream, limit=1 << 20)
        await asyncio.gather(self.forward(reader, far_writer), self.forward(far_reader, writer),
                             return_exceptions=True)

    async def forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while chunk := await reader.read(1 << 20):
                self.loop.call_later(self.delay, writer.write, chunk)
        finally:
            self.loop.call_later(self.delay, writer.close)


def produce(site: Site, topic: str, size: int, seconds: int) -> float:
    """Returns the messages per second of one SDK producer that never waits for an acknowledgement."""
    site.topic(topic, QUEUES)
    began = time.monotonic()
    site.run("bench", "-t", topic, "-s", size, "-f", 8192, "-d", seconds)
    return stored(site, topic) / (time.monotonic() - began)


def stored(site: Site, topic: str) -> int:
    return sum(site.end(topic, queue) for queue in range(QUEUES))


def one_round(programs: pathlib.Path, size: int, seconds: int, round_trip_ms: int) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as workdir:
        sandbox = Sandbox(workdir, (programs / "mqnamesrv", programs / "mqbroker", None))
        try:
            admin, relay = Admin(sandbox, programs / "mqadmin"), Relay()
            relay.upstream = free_ports(1)
            source = Site(admin, "source", port=relay.upstream, settings=[f"advertisedPort={relay.port}"])
            target = Site(admin, "target")
            local = produce(target, "local", size, seconds)
            produce(source, "mirrored", size, 2 * seconds)
            relay.delay = round_trip_ms / 2000
            words = Link(admin, "source", "target", "mirrored").words
            began = time.monotonic()
            with subprocess.Popen([*admin.command, "mirror", "run", *words, "--once", "--json"],
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as mirror:
                lines = mirror.stdout.readlines() if mirror.stdout else []
                _, status, usage = os.wait4(mirror.pid, 0)
            elapsed, copied = time.monotonic() - began, json.loads(lines[-1])["copied"]
            if status != 0 or copied != stored(source, "mirrored"):
                raise RuntimeError(f"the mirror did not copy everything: {lines}")
            return {"local producer, msg/s": local, "mirror, msg/s": copied / elapsed,
                    "mirror / local, %": 100 * copied / elapsed / local,
                    "peak memory, MiB": usage.ru_maxrss / 1024}
        finally:
            sandbox.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="build directory containing bin/")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--round-trip-ms", type=int, default=50)
    parser.add_argument("--smoke", action="store_true", help="one short round; prints `N passed, N failed`")
    options = parser.parse_args()
    seconds = 1 if options.smoke else 3
    for size in (1024,) if options.smoke else (100, 1024):
        rounds = [one_round(options.build.resolve() / "bin", size, seconds, options.round_trip_ms)
                  for _ in range(1 if options.smoke else options.rounds)]
        for name in rounds[0]:
            values = [result[name] for result in rounds]
            print(f"{size} bytes, {name}: {statistics.median(values):,.0f} "
                  f"({min(values):,.0f} to {max(values):,.0f})", flush=True)
    if options.smoke:
        print("1 passed, 0 failed")


if __name__ == "__main__":
    main()
