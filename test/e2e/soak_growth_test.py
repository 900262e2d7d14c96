#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the soak campaign's growth verdict on synthetic samples of a 90-minute run."""

import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Report
from soak_growth import ALLOWANCES, trends


def growing(minutes=90, **curves):
    """`curves` maps columns to functions of the minute. The other columns are constant."""
    rows = [{"seconds": 60 * minute, "process": "broker", "pid": 1, **dict.fromkeys(ALLOWANCES, 50),
             **{column: curve(minute) for column, curve in curves.items()}} for minute in range(minutes)]
    try:
        return [trend.resource for trend in trends(rows) if trend.grows]
    except AssertionError:
        return "no verdict"


def leak(minute):
    return 50 + minute // 2


def cases():
    for resource in ALLOWANCES:
        yield f"leak of {resource}", growing(**{resource: leak}), [resource]
    yield "leak under peaks", growing(files=lambda minute: leak(minute) + minute % 2 * 500), ["files"]
    yield "late leak", growing(threads=lambda minute: max(60, minute)), ["threads"]
    yield "warm-up", growing(memory_mib=lambda minute: min(minute, 30)), []
    yield "sawtooth", growing(files=lambda minute: minute % 7 * 5), []
    yield "long peak at the end", growing(descriptors=lambda minute: 500 if minute > 70 else 50), []
    yield "noise in a large heap", growing(memory_mib=lambda minute: 500 + leak(minute)), []
    yield "only files outlive a restart", growing(pid=leak, memory_mib=leak, files=leak), ["files"]
    yield "client without a store", growing(files=lambda _: "", threads=leak), ["threads"]
    yield "too few samples", growing(minutes=20), "no verdict"


def main():
    report = Report(quiet=True)
    for name, result, expected in cases():
        report.expect(name, result == expected, f"expected {expected}, got {result}")
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
