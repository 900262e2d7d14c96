# SPDX-License-Identifier: Apache-2.0
"""Compares a stable interface with its committed baseline. See docs/internals/testing/stability.md.

An interface is a set of lines. Each line is a fact that a user may rely on, and is worded so that an
incompatible change makes it disappear.
"""

import argparse
import pathlib
import shlex
import sys

from harness import Report

ROOT = pathlib.Path(__file__).resolve().parents[2]
BASELINES = ROOT / "test/stability/baselines"


def read(path):
    return set(path.read_text().splitlines()) if path.exists() else set()


def compare(path, facts, update):
    """Fails if the facts differ from the file. With `update`, records additions, but never a removal."""
    facts, recorded = set(facts), read(path)
    assert facts, "the interface is empty; has the format of its source changed?"
    removed = "".join(f"\n  - {line}" for line in sorted(recorded - facts))
    added = "".join(f"\n  + {line}" for line in sorted(facts - recorded))
    assert not removed, (
        "INCOMPATIBLE CHANGE. Restore what is marked with -, or, if docs/reference/stability.md allows the "
        f"change, delete those lines from {path} and run with --update.{removed}{added}")
    if added:
        assert update, f"compatible additions. To record them, run: {shlex.join(sys.argv)} --update{added}"
        path.write_text("".join(line + "\n" for line in sorted(facts)))


def main(interfaces, *operands):
    """Checks each function against the baseline of its name. `operands` name the paths that it receives."""
    parser = argparse.ArgumentParser(description=sys.modules["__main__"].__doc__)
    for name in operands:
        parser.add_argument(name, type=pathlib.Path)
    parser.add_argument("--update", action="store_true", help="record compatible additions")
    options = parser.parse_args()

    def check(interface):
        facts = interface(*(getattr(options, name).resolve() for name in operands))
        compare(BASELINES / f"{interface.__name__}.txt", facts, options.update)

    report = Report(quiet=True)
    for interface in interfaces:
        report.case(interface.__name__, check, interface)
    return report.finish()
