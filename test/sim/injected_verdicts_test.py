#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that --check-injected-bugs does not take a timeout or a crash for a checker's finding.

usage: injected_verdicts_test.py ORBITMQ_SIM
"""

import functools
import os
import pathlib
import signal
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import eventually, run_cases


def interrupted_run_catches_nothing(number, verdict, sandbox):
    check = sandbox.start(sys.argv[1], "--check-injected-bugs", "--seeds", "1..1", "--shard", "0/1000")

    def child():
        pids = pathlib.Path(f"/proc/{check.pid}/task/{check.pid}/children").read_text().split()
        assert pids, "the simulator did not start a run"
        return int(pids[0])

    os.kill(eventually(child), number)
    check.wait_for(f"not counting seed 1: {verdict}")
    check.wait_for("^0 passed, 1 failed")
    assert check.wait() != 0


if __name__ == "__main__":
    VERDICTS = {signal.SIGPROF: "TIMED OUT", signal.SIGABRT: "CRASHED"}
    sys.exit(run_cases(cases={number.name: functools.partial(interrupted_run_catches_nothing, number, verdict)
                              for number, verdict in VERDICTS.items()}))
