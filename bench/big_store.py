#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the restart time of a broker with a large store after kill -9, and the cost of its queues.

    bench/big_store.py --build build/release --slice      1 GiB, 500 queues; checks bytes scanned, not times
    bench/big_store.py --build build/release              20 GiB, 10,000 queues (needs 25 GB of disk)
    bench/big_store.py --build build/release --bytes 0 --topics 10000    80,000 queues of one message each

Creates a store with bench/store_bench, starts mqbroker on it, kills the broker with SIGKILL after a few
seconds of load, and restarts it. All files go in a temporary directory (see --dir) that is removed on exit.
"""

import argparse
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time

sys.path.insert(1, f"{sys.path[0]}/../test")

from harness import Process, Report

GIB = 1 << 30
START_LIMIT_S = 300
QUEUES_PER_TOPIC = 8
LOAD_SECONDS = 4
LOAD_RATE = 2000
SLICE_SCANNED_MAX = 64 << 20
DESCRIPTORS_MAX = 700


class Broker:
    """A standalone broker on free ports. ready_s is the time from launch to its "boot success" line."""

    def __init__(self, binaries, directory):
        self.process = Process(
            binaries / "mqbroker", "--standalone", "--data-dir", directory, "--namesrv-port", "0",
            "--console", "off", "--set", "listenPort=0,diskMaxUsedSpaceRatio=95", "--log", f"{directory}.log",
            timeout=START_LIMIT_S, stdin=subprocess.DEVNULL)
        try:
            self.process.await_broker()
        except AssertionError:
            self.process.kill()
            raise
        self.ready_s = time.monotonic() - self.process.began
        self.namesrv = self.process.await_namesrv()

    def stop(self, signal_number):
        self.process.signal(signal_number)
        self.process.wait(120)

    def metrics(self):
        proc = pathlib.Path(f"/proc/{self.process.pid}")
        status = (proc / "status").read_text()
        memory = {name: int(kib) for name, kib in re.findall(r"^(VmRSS|RssAnon):\s+(\d+) kB", status, re.M)}
        return {"ready_s": round(self.ready_s, 3), "rss_mib": memory["VmRSS"] // 1024,
                "rss_anon_mib": memory["RssAnon"] // 1024, "descriptors": len(os.listdir(proc / "fd")),
                "mappings": len((proc / "maps").read_text().splitlines())}


def last_recovery(directory):
    """Returns the fields of the last `store recovered` line in the broker's log."""
    text = pathlib.Path(str(directory) + ".log").read_text(errors="replace")
    line = [line for line in text.splitlines() if "store recovered" in line][-1]
    return dict(re.findall(r"(\w+)=(\S+)", line))


def create_store(binaries, directory, options):
    done = subprocess.run(
        [str(binaries / "store_bench"), "make", "--dir", str(directory), "--topics", str(options.topics),
         "--queues", str(QUEUES_PER_TOPIC), "--bytes", str(options.bytes), "--body_bytes",
         str(options.body_bytes)],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=3600, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"store_bench exited with {done.returncode}: {done.stderr[-2000:]}")
    write_topics(directory, options.topics)
    return json.loads(done.stdout.strip().splitlines()[-1])


def write_topics(directory, count):
    """Writes the broker's topic table (config/topics.json) for the topics in the store."""
    topics = {}
    for number in range(count):
        name = f"BigTopic{number:05}"
        topics[name] = {"attributes": {}, "order": False, "perm": 6, "readQueueNums": QUEUES_PER_TOPIC,
                        "topicFilterType": "SINGLE_TAG", "topicName": name, "topicSysFlag": 0,
                        "writeQueueNums": QUEUES_PER_TOPIC}
    version = {"counter": 1, "stateVersion": 0, "timestamp": int(time.time() * 1000)}
    (directory / "config").mkdir(exist_ok=True)
    (directory / "config/topics.json").write_text(
        json.dumps({"dataVersion": version, "topicConfigTable": topics}, indent="\t"))


def run(binaries, directory, options):
    created = create_store(binaries, directory, options)
    broker = Broker(binaries, directory)
    try:
        first = broker.metrics()
        load = subprocess.Popen(
            [str(binaries / "mqperf"), "--namesrv", broker.namesrv, "--mode", "produce", "--rate",
             str(LOAD_RATE), "--seconds", "60", "--warmup-seconds", "0", "--topic", "load"],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            load.wait(LOAD_SECONDS)
            raise RuntimeError(f"mqperf exited early with {load.returncode}")
        except subprocess.TimeoutExpired:
            pass
    finally:
        broker.stop(signal.SIGKILL)
    load.kill()
    load.wait()
    broker = Broker(binaries, directory)
    try:
        restarted = broker.metrics()
        recovery = last_recovery(directory)
    finally:
        broker.stop(signal.SIGTERM)
    return {"made": created, "first_start": first, "after_kill": restarted,
            "bounds_source": recovery["bounds_source"], "exit": recovery["exit"],
            "scanned_bytes": int(recovery["log_end"]) - int(recovery["scan_begin"]),
            "log_end": int(recovery["log_end"]), "recovery_ms": int(recovery["ms"]),
            "truncated_bytes": int(recovery["truncated_bytes"])}


def check_result(result, options):
    """Checks that recovery scans only a few seconds of log, regardless of the size of the store."""
    checks = {
        "the store was fully created": result["made"]["queues"] == options.topics * QUEUES_PER_TOPIC
        and result["made"]["made_bytes"] >= options.bytes,
        "recovery detected the crash": result["exit"] == "crash",
        "queue end offsets came from the checkpoint": result["bounds_source"] == "checkpoint",
        "the load reached the log": result["log_end"] > result["made"]["made_bytes"],
        f"at most {SLICE_SCANNED_MAX} bytes were scanned": result["scanned_bytes"] <= SLICE_SCANNED_MAX,
        f"at most {DESCRIPTORS_MAX} descriptors were open":
            max(result[key]["descriptors"] for key in ("first_start", "after_kill")) <= DESCRIPTORS_MAX,
    }
    report = Report()
    for name, passed in checks.items():
        report.expect(name, passed)
    return report.finish()


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True)
    parser.add_argument("--bytes", type=int, default=20 * GIB)
    parser.add_argument("--topics", type=int, default=10_000 // QUEUES_PER_TOPIC)
    parser.add_argument("--body_bytes", type=int, default=64 << 10)
    parser.add_argument("--dir", type=pathlib.Path, default=None, help="parent of the temporary directory")
    parser.add_argument("--slice", action="store_true")
    options = parser.parse_args()
    if options.slice:
        options.bytes, options.topics = GIB, 500 // QUEUES_PER_TOPIC
    if options.bytes == 0:
        options.body_bytes = 100
    with tempfile.TemporaryDirectory(dir=options.dir) as directory:
        result = run(options.build / "bin", pathlib.Path(directory) / "store", options)
    print(json.dumps(result))
    return check_result(result, options) if options.slice else 0


if __name__ == "__main__":
    sys.exit(main())
