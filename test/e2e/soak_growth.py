#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Samples the resources of processes, and judges whether they have stopped growing.

usage: soak_growth.py SAMPLES_CSV   judges saved samples, however short their run was
"""

import collections
import contextlib
import csv
import os
import pathlib
import re
import sys
import threading
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import cpu_seconds

MIB = 1 << 20
SAMPLE_COUNT = 1000  # Per process and run.
SAMPLES_PER_THIRD_MIN = 10
# Resource to the rise that counts as noise: the larger of an amount and a fraction of the earlier level.
# A controller gains about eight descriptors when it becomes the leader.
ALLOWANCES = {"memory_mib": (2, 0.1), "descriptors": (10, 0.1), "threads": (1, 0), "files": (10, 0.1),
              "disk_mib": (4, 0)}
# The audit log and the backups of truncated log tails grow by design, up to limits that no soak reaches.
UNCOUNTED = re.compile(r"/(audit|orbitmq/cut)(/|$)")
COLUMNS = ("seconds", "process", "pid", "cpu_seconds", *ALLOWANCES, "deleted_mib")

Trend = collections.namedtuple("Trend", "process resource before after grows")


def segments(store):
    """Returns the start offsets of a broker's commit log files, in order."""
    return sorted(int(path.name) for path in pathlib.Path(store).glob("commitlog/*") if path.name.isdigit())


def measure_process(pid):
    """Memory excludes mapped files, because the kernel decides how much of them is resident."""
    status = dict(re.findall(r"(\w+):\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text()))
    if "RssAnon" not in status:
        raise ProcessLookupError(pid)
    return {"pid": pid, "cpu_seconds": cpu_seconds(pid),
            "memory_mib": round((int(status["RssAnon"]) + int(status["VmSwap"])) / 1024, 2),
            "descriptors": len(os.listdir(f"/proc/{pid}/fd")), "threads": status["Threads"]}


def measure_store(store):
    paths = [f"{parent}/{name}" for parent, folders, files in os.walk(store) for name in folders + files
             if not UNCOUNTED.match(parent, len(store))]
    size = 0
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            size += os.stat(path).st_blocks * 512
    return {"files": len(paths), "disk_mib": round(size / MIB, 2),
            "deleted_mib": next((offset // MIB for offset in segments(store)), "")}


@contextlib.contextmanager
def sampling(path, seconds, processes):
    """Writes samples in the background. `processes()` maps names to (Process, data directory or None)."""
    began, stopping = time.monotonic(), threading.Event()

    def sample():
        while not stopping.wait(max(2, seconds / SAMPLE_COUNT)):
            for name, (process, store) in processes().items():
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # A fault has killed it.
                    row = measure_process(process.pid) | (measure_store(store) if store else {})
                    writer.writerow({"seconds": round(time.monotonic() - began), "process": name, **row})

    with open(path, "w", buffering=1, encoding="ascii") as file:
        writer = csv.DictWriter(file, COLUMNS, lineterminator="\n")
        writer.writeheader()
        thread = threading.Thread(target=sample)
        thread.start()
        try:
            yield
            assert thread.is_alive(), "the sampling has failed"
        finally:
            stopping.set()
            thread.join()


def level(values):
    """Returns the 20th percentile. Load and faults add peaks, but only a leak raises the troughs."""
    assert len(values) >= SAMPLES_PER_THIRD_MIN, f"a third of the run has only {len(values)} samples"
    return sorted(values)[len(values) // 5]


def trends(rows):
    """Compares the last third of the run with the middle one. The first third is the warm-up."""
    assert rows, "there are no samples"
    third = float(rows[-1]["seconds"]) / 3
    for process in dict.fromkeys(row["process"] for row in rows):
        own = [row for row in rows if row["process"] == process]
        restarted = own[0]["pid"] != own[-1]["pid"]
        for resource in ("files", "disk_mib") if restarted else ALLOWANCES:
            if own[0][resource] != "":
                before, after = (level([float(row[resource]) for row in own
                                        if float(row["seconds"]) // third == index]) for index in (1, 2))
                amount, fraction = ALLOWANCES[resource]
                yield Trend(process, resource, before, after, after - before > max(amount, fraction * before))


def check_growth(path):
    """Prints the levels in a file of samples, and asserts that none grows."""
    with open(path, encoding="ascii") as file:
        found = list(trends(list(csv.DictReader(file))))
    table = {"": {resource: resource for resource in ALLOWANCES}}
    for trend in found:
        table.setdefault(trend.process, {})[trend.resource] = f"{trend.before:g} -> {trend.after:g}"
    for process, cells in table.items():
        print(f"        {process:<14}" + "".join(f"{cells.get(name, '-'):>17}" for name in ALLOWANCES))
    growing = [f"{trend.resource} of {trend.process}" for trend in found if trend.grows]
    assert not growing, f"still growing: {', '.join(growing)}"


if __name__ == "__main__":
    if len(sys.argv) != 2 or not os.path.isfile(sys.argv[1]):
        sys.exit(__doc__)
    try:
        check_growth(sys.argv[1])
    except AssertionError as error:
        sys.exit(f"FAILED  {error}")
