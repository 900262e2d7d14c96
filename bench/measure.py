#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures startup time, idle memory, and the throughput and latency that mqperf reports.

    bench/measure.py --build build/release            five runs each, medians and ranges as Markdown
    bench/measure.py --build build/release --smoke    one short run each, as a smoke test

Each run starts fresh servers on free loopback ports, with their data in a temporary directory. Values are
not checked: a smoke run fails only if a process fails or reports no results.
"""

import argparse
import collections
import contextlib
import json
import mmap
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(1, f"{sys.path[0]}/../test")

from harness import Process, cpu_seconds

START_LIMIT_S = 30
STOP_LIMIT_S = 15


@contextlib.contextmanager
def server(args):
    """Runs a server and yields (process, seconds until it was ready)."""
    process = Process(*args, timeout=START_LIMIT_S, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        # The standalone broker prints the NameServer's line first.
        if "--standalone" in args:
            process.await_broker()
        process.await_boot()
        yield process, time.monotonic() - process.began
    finally:
        process.stop(STOP_LIMIT_S)


@contextlib.contextmanager
def standalone(build, directory, flush="ASYNC_FLUSH", arguments=()):
    """Runs a standalone broker and yields (process, seconds until ready, NameServer address).

    A `flush` of None keeps the broker's default.
    """
    settings = f"listenPort=0,flushDiskType={flush}" if flush else "listenPort=0"
    args = [str(pathlib.Path(build) / "bin" / "mqbroker"), "--standalone", "--data-dir", str(directory),
             "--namesrv-port", "0", "--console", "off", "--set", settings, *arguments]
    with server(args) as (process, ready):
        yield process, ready, process.await_namesrv()


def memory_mib(pid):
    """Returns (resident memory, resident memory excluding mapped files) in MiB."""
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    kib = {name: int(value) for name, value in re.findall(r"^(VmRSS|RssAnon):\s+(\d+) kB", status, re.M)}
    return kib["VmRSS"] / 1024, kib["RssAnon"] / 1024


def cpu_seconds_by_thread(pid):
    """The CPU time of the live threads, summed by thread name, with nanosecond resolution."""
    seconds = collections.Counter()
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):
            name = (task / "comm").read_text().strip()
            seconds[name] += int((task / "schedstat").read_text().split()[0]) / 1e9
    return seconds


def thread_cpu_seconds(pid):
    return cpu_seconds_by_thread(pid).total()


def touch_memory(gib):
    """Pre-faults memory. In a virtual machine the first touch of a page is slow, which would skew a run."""
    if gib <= 0:
        return
    flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE
    mmap.mmap(-1, gib << 30, flags=flags).close()


class Metrics:
    """Named series of numbers with units, printed as medians and ranges."""

    def __init__(self):
        self.rows = {}

    def add(self, name, unit, value):
        self.rows.setdefault((name, unit), []).append(value)

    def markdown(self):
        lines = ["| metric | median | range | runs |", "|---|---|---|---|"]
        for (name, unit), values in self.rows.items():
            lines.append(f"| {name} | {statistics.median(values):,.2f} {unit} | "
                         f"{min(values):,.2f} - {max(values):,.2f} | {len(values)} |")
        return "\n".join(lines)


class Bench:
    def __init__(self, build, smoke):
        self.build, self.bin = build, build / "bin"
        self.smoke = smoke
        self.metrics = Metrics()

    def program(self, name, *args):
        return [str(self.bin / name), *args]

    def start_and_idle(self):
        with tempfile.TemporaryDirectory() as directory:
            args = self.program("mqnamesrv", "--set", f"listenPort=0,rocketmqHome={directory}")
            with server(args) as (process, ready):
                self.metrics.add("mqnamesrv: start to ready", "ms", ready * 1000)
                self.metrics.add("mqnamesrv: idle memory", "MiB", memory_mib(process.pid)[0])
            args = self.program("mqbroker", "--data-dir", directory + "/data", "--set",
                                 "listenPort=0,brokerIP1=127.0.0.1")
            with server(args) as (process, ready):
                self.metrics.add("mqbroker: start to ready, empty store", "ms", ready * 1000)
                self.metrics.add("mqbroker: idle memory", "MiB", memory_mib(process.pid)[0])
            with standalone(self.build, pathlib.Path(directory) / "one") as (process, ready, _):
                self.metrics.add("mqbroker --standalone: start to ready", "ms", ready * 1000)
                self.metrics.add("mqbroker --standalone: idle memory", "MiB", memory_mib(process.pid)[0])

    def perf(self, namesrv, *args):
        seconds = ["--seconds", "1", "--warmup-seconds", "0"] if self.smoke else ["--seconds", "5"]
        command = self.program("mqperf", "--namesrv", namesrv, "--json", *seconds, *args)
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120,
                              check=False)
        if done.returncode != 0:
            stderr = done.stderr[-2000:]
            raise RuntimeError(f"mqperf {' '.join(args)} exited with {done.returncode}: {stderr}")
        return json.loads(done.stdout.strip().splitlines()[-1])

    def load(self, flush, name, *args):
        with tempfile.TemporaryDirectory() as directory:
            with standalone(self.build, directory, flush) as (process, _, namesrv):
                before = cpu_seconds(process.pid)
                result = self.perf(namesrv, "--mode", "produce", *args)
                self.record(f"produce, {name}", result)
                used = cpu_seconds(process.pid) - before
                resident = memory_mib(process.pid)[1]
                self.metrics.add(f"produce, {name}: resident memory, file pages excluded", "MiB", resident)
                self.metrics.add(f"produce, {name}: server CPU, warm-up included", "s", used)
                if flush == "ASYNC_FLUSH":
                    # Consume for only one second from the first message, so that the backlog cannot run out.
                    self.record("consume a backlog", self.perf(namesrv, "--mode", "consume", "--seconds", "1",
                                                               "--warmup-seconds", "0"))
                    for acks in ("single", "batch"):
                        self.record(f"pop with {acks} acks",
                                    self.perf(namesrv, "--mode", "consume", "--from", "loop", "--pop", acks))
                    self.record("end to end, 5,000 msgs/s offered",
                                self.perf(namesrv, "--mode", "e2e", "--rate", "5000", "--topic", "e2e"))

    def record(self, name, result):
        found = 0
        for key, value in flatten(result):
            if value and key.endswith("_per_second"):
                self.metrics.add(f"{name}: {key.split('_')[0]} rate", "msgs/s", value)
            elif re.search(r"p50_us|p99_us", key):
                self.metrics.add(f"{name}: {key.replace('_us', '')}", "us", value)
            else:
                continue
            found += 1
        if found == 0:
            raise RuntimeError(f"mqperf reported no results for {name}: {result}")

    def run(self, runs):
        for at in range(runs):
            print(f"run {at + 1} of {runs}", file=sys.stderr, flush=True)
            self.start_and_idle()
            self.load("ASYNC_FLUSH", "async flush, 8 x 64 in flight, 1 KiB")
            self.load("SYNC_FLUSH", "sync flush, 8 x 64 in flight, 1 KiB")
            self.load("SYNC_FLUSH", "sync flush, one at a time", "--connections", "1", "--in-flight", "1")


def flatten(value, prefix=""):
    """Yields the numbers in nested JSON as (dotted key, number)."""
    for key, item in value.items():
        name = f"{prefix}.{key}" if prefix else key
        if isinstance(item, dict):
            yield from flatten(item, name)
        elif isinstance(item, (int, float)) and not isinstance(item, bool):
            yield name, item


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="build directory containing bin/")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--smoke", action="store_true", help="one short run; prints `N passed, N failed`")
    options = parser.parse_args()
    bench = Bench(options.build.resolve(), options.smoke)
    if not options.smoke:
        bench.run(options.runs)
        print(bench.metrics.markdown())
        return 0
    try:
        bench.run(1)
    except (AssertionError, RuntimeError, subprocess.TimeoutExpired, OSError, ValueError) as error:
        print(f"FAILED: {error}")
        print("0 passed, 1 failed")
        return 1
    print(bench.metrics.markdown())
    print(f"{len(bench.metrics.rows)} passed, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
