#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests seed_campaign.py with a stand-in for the simulator, whose real seeds may fail.

usage: seed_campaign_test.py ORBITMQ_SIM
"""

import os
import pathlib
import re
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import run_cases
from seed_campaign import Campaign

HERE = pathlib.Path(__file__).resolve().parent
SIMULATOR = os.path.abspath(sys.argv[1])


def start(sandbox, script, *arguments):
    """`script` runs each seed; its arguments are SCENARIO --seeds N..N."""
    stand_in = pathlib.Path(sandbox.workdir, "sim")
    stand_in.write_text(f'#!/bin/sh\n[ "$1" != --list-scenarios ] || exec "{SIMULATOR}" "$1"\n{script}\n')
    stand_in.chmod(0o755)
    return sandbox.start(sys.executable, HERE / "seed_campaign.py", stand_in, *arguments)


def failure_prints_its_command(sandbox):
    script = '[ "$1 $3" != "--secured 7..7" ] || { echo "  FAIL lost (commit abc)"; exit 127; }'
    campaign = start(sandbox, script, "10", "--seed=7")
    campaign.wait_for(r"^FAILED  \S+/sim --secured --seed 7 --trace +# commit abc$")
    campaign.wait_for("FAIL lost")
    assert campaign.stop() == 1
    assert re.fullmatch(r"\d+ passed, 1 failed", campaign.drain()[-1]), campaign.lines


def first_seed_is_random_and_no_result_is_a_failure(sandbox):
    campaigns = [start(sandbox, "exec sleep 60", "0.005")]
    assert campaigns[0].wait() == 1 and "no seed finished" in campaigns[0].drain()[-2], campaigns[0].lines
    campaigns.append(start(sandbox, "exec sleep 60", "0.005"))
    assert campaigns[0].lines[0] != campaigns[1].drain()[0], campaigns[0].lines


def every_scenario_runs_but_two_get_most_time(_):
    campaign = Campaign(SIMULATOR, SIMULATOR, 1)
    for _ in range(280):
        scenario = campaign.next_scenario()
        scenario.started += 1
        scenario.seconds += 1
    seconds = {scenario.flag: scenario.seconds for scenario in campaign.scenarios}
    usage = subprocess.run([SIMULATOR, "--help"], capture_output=True, text=True, check=False).stderr
    assert set(seconds) == set(re.findall(r"^  (--\w+) +(?:simulate|like)", usage, re.M)), seconds
    assert min(seconds.values()) > 0 and seconds["--features"] + seconds["--secured"] > 280 * 0.6, seconds


def bad_duration_is_rejected(sandbox):
    for minutes in ("0", "nan", "soon"):
        campaign = start(sandbox, "", minutes)
        assert campaign.wait() == 2 and "MINUTES" in campaign.drain()[-1], campaign.lines


if __name__ == "__main__":
    CASES = (failure_prints_its_command, first_seed_is_random_and_no_result_is_a_failure,
             every_scenario_runs_but_two_get_most_time, bad_duration_is_rejected)
    sys.exit(run_cases(cases=CASES))
