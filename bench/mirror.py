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
import pathlib
import re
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
COUNTS = {100: 2_000_000, 1024: 600_000}  # By body size.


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


def produce(programs: pathlib.Path, site: Site, topic: str, size: int, count: int) -> float:
    """Returns the messages per second of one asynchronous SDK producer with default options."""
    site.topic(topic, QUEUES)
    load = site.sandbox.start(programs / "sdk_load", site.namesrv)

    def run(command: str) -> float:
        began = time.monotonic()
        print(command, file=load.stdin, flush=True)
        load.wait_for("^done")
        return time.monotonic() - began

    run(f"producer {topic} {size} random plain 0")
    rate = count / run(f"send 600000 {count}")
    run("close")
    return rate


def stored(site: Site, topic: str) -> int:
    return sum(site.end(topic, queue) for queue in range(QUEUES))


def await_peak_mib(process: subprocess.Popen[bytes]) -> float:
    """Polls until the process exits. The peak that wait4 reports can be this script's, from before exec."""
    peak_kib = 0
    while process.poll() is None:
        if found := re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text()):
            peak_kib = int(found[1])
        time.sleep(0.02)
    return peak_kib / 1024


def one_round(programs: pathlib.Path, size: int, count: int, round_trip_ms: int) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as workdir:
        sandbox = Sandbox(workdir, (programs / "mqnamesrv", programs / "mqbroker", None))
        try:
            admin, relay = Admin(sandbox, programs / "mqadmin"), Relay()
            relay.upstream = free_ports(1)
            source = Site(admin, "source", port=relay.upstream, settings=[f"advertisedPort={relay.port}"])
            target = Site(admin, "target")
            local = produce(programs, target, "local", size, count)
            produce(programs, source, "mirrored", size, count)
            relay.delay = round_trip_ms / 2000
            words = Link(admin, "source", "target", "mirrored").words
            began = time.monotonic()
            with subprocess.Popen([*admin.command, "mirror", "run", *words, "--once", "--json"],
                                  stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as mirror:
                peak_mib = await_peak_mib(mirror)
                lines = mirror.communicate()[0].splitlines()
            elapsed, copied = time.monotonic() - began, json.loads(lines[-1])["copied"]
            if mirror.returncode != 0 or copied != stored(source, "mirrored"):
                raise RuntimeError(f"the mirror did not copy everything: {lines}")
            return {"local producer, msg/s": local, "mirror, msg/s": copied / elapsed,
                    "mirror / local, %": 100 * copied / elapsed / local,
                    "peak memory, MiB": peak_mib}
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
    for size, count in {1024: 10_000}.items() if options.smoke else COUNTS.items():
        rounds = [one_round(options.build.resolve() / "bin", size, count, options.round_trip_ms)
                  for _ in range(1 if options.smoke else options.rounds)]
        for name in rounds[0]:
            values = [result[name] for result in rounds]
            print(f"{size} bytes, {name}: {statistics.median(values):,.0f} "
                  f"({min(values):,.0f} to {max(values):,.0f})", flush=True)
    if options.smoke:
        print("1 passed, 0 failed")


if __name__ == "__main__":
    main()
