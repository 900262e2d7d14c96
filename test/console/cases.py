# SPDX-License-Identifier: Apache-2.0
"""Runs test cases that share one set of servers and build on each other."""

import pathlib
import sys
import time
import traceback

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent / name) for name in ("e2e", "interop")]


def run_in_order(cases, *arguments):
    """Returns the exit code."""
    failed = 0
    for case in cases:
        began = time.monotonic()
        try:
            case(*arguments)
            print(f"ok      {case.__name__} ({time.monotonic() - began:.1f} s)", flush=True)
        except Exception:  # A browser fails in many ways.
            failed += 1
            print(f"FAILED  {case.__name__}: {traceback.format_exc()[-4000:]}", flush=True)
    print(f"{len(cases) - failed} passed, {failed} failed")
    return 1 if failed else 0
