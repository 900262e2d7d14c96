#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs new seeds of every simulation scenario for a fixed time, on all cores and at the lowest priority.

It runs a copy of the simulator, so the build tree may change meanwhile. Ctrl-C ends the campaign early.
Exit status: 0 if all seeds passed, 1 if one failed or none finished, 2 for a usage error.
"""

import argparse
import collections
import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time

# The first two combine the most features, and find the most bugs. Every other scenario has the weight 1.
WEIGHTS = {"--features": 19, "--secured": 19, "--groups": 2, "--users": 2, "--tiered": 2, "--lite": 2,
           "--delivery": 2}
POLL_SECONDS = 0.05
PROGRESS_SECONDS = 30

Run = collections.namedtuple("Run", "scenario seed process output began")


class Scenario:
    def __init__(self, flag):
        self.flag = flag
        self.started = self.passed = self.failed = 0
        self.seconds = 0


def start(simulator, scenario, seed):
    output = tempfile.TemporaryFile("w+", errors="replace")
    process = subprocess.Popen(["nice", "-n", "19", simulator, scenario.flag, "--seeds", f"{seed}..{seed}"],
                               stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT,
                               start_new_session=True)
    try:  # Linux divides CPU time among sessions first.
        pathlib.Path(f"/proc/{process.pid}/autogroup").write_text("19")
    except OSError:
        pass
    scenario.started += 1
    return Run(scenario, seed, process, output, time.monotonic())


class Campaign:
    def __init__(self, simulator, copy, first_seed):
        self.simulator, self.copy, self.first_seed = simulator, copy, first_seed
        flags = subprocess.run([copy, "--list-scenarios"], check=True, capture_output=True, text=True).stdout
        self.scenarios = [Scenario(flag) for flag in flags.split()]
        self.running = []
        self.failures = []  # The command that reproduces each.
        self.stopping = False

    def next_scenario(self):
        """Each scenario runs once, and then the one that is furthest behind its share of the time."""
        def used(scenario):
            current = sum(time.monotonic() - run.began for run in self.running if run.scenario is scenario)
            return scenario.started > 0, (scenario.seconds + current) / WEIGHTS.get(scenario.flag, 1)

        return min(self.scenarios, key=used)

    def record(self, run):
        run.scenario.seconds += time.monotonic() - run.began
        with run.output:
            run.output.seek(0)
            text = run.output.read()
        if run.process.returncode == 0:
            run.scenario.passed += 1
            return
        run.scenario.failed += 1
        commit = re.search(r"commit (\w+)", text)
        self.failures.append(f"{shlex.quote(self.simulator)} {run.scenario.flag} --seed {run.seed} --trace"
                             + (f"   # commit {commit[1]}" if commit else ""))
        lines = [f"    {line[:300]}" for line in text.splitlines()
                 if not re.match(r"to reproduce|last failure|\d+ passed", line)]
        print(f"FAILED  {self.failures[-1]}", *lines[:6], sep="\n", flush=True)

    def totals(self):
        return f"{sum(scenario.passed for scenario in self.scenarios)} passed, {len(self.failures)} failed"

    def run(self, minutes):
        began = reported = time.monotonic()
        try:
            while not self.stopping and (now := time.monotonic()) - began < minutes * 60:
                for run in [run for run in self.running if run.process.poll() is not None]:
                    self.running.remove(run)
                    self.record(run)
                while len(self.running) < len(os.sched_getaffinity(0)):
                    scenario = self.next_scenario()
                    self.running.append(start(self.copy, scenario, self.first_seed + scenario.started))
                if now - reported >= PROGRESS_SECONDS:
                    reported = now
                    print(f"{(now - began) / 60:.1f} of {minutes:g} minutes: {self.totals()}", flush=True)
                time.sleep(POLL_SECONDS)
        finally:
            for run in self.running:
                os.killpg(run.process.pid, signal.SIGKILL)
                run.process.wait()

    def report(self):
        print(f"\n{'scenario':<14}{'passed':>8}{'failed':>8}{'minutes':>9}")
        for scenario in self.scenarios:
            print(f"{scenario.flag:<14}{scenario.passed:>8}{scenario.failed:>8}{scenario.seconds / 60:>9.1f}")
        unfinished = ", ".join(f"{run.scenario.flag} {run.seed}" for run in self.running)
        print(f"\nStill running at the end, and not counted: {unfinished or 'none'}")
        if self.failures:
            print("To reproduce the failures:", *self.failures, sep="\n  ")
        elif not any(scenario.passed for scenario in self.scenarios):
            print("error: no seed finished; allow more minutes, or run when the machine is less busy")
        print(self.totals())
        return int(bool(self.failures) or not any(scenario.passed for scenario in self.scenarios))


def main():
    parser = argparse.ArgumentParser(prog="test/campaign.sh seeds", usage="[SEED=n] %(prog)s [MINUTES]",
                                     description=__doc__)
    parser.add_argument("simulator")
    parser.add_argument("minutes", type=float, metavar="MINUTES")
    parser.add_argument("--seed", type=int, default=random.randrange(10**4, 10**9), help="the first seed")
    arguments = parser.parse_args()
    if not arguments.minutes > 0 or not 0 <= arguments.seed < 2**63:
        parser.error("MINUTES must be positive, and SEED between 0 and 2^63")
    # The system's temporary directory may forbid executables.
    with tempfile.TemporaryDirectory(dir=os.path.dirname(os.path.abspath(arguments.simulator))) as folder:
        campaign = Campaign(arguments.simulator, shutil.copy(arguments.simulator, folder), arguments.seed)
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, lambda *_: setattr(campaign, "stopping", True))
        print(f"Running from seed {arguments.seed} for {arguments.minutes:g} minutes", flush=True)
        campaign.run(arguments.minutes)
    return campaign.report()


if __name__ == "__main__":
    sys.exit(main())
