#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs one libFuzzer target on its seeds and its committed corpus, and then on new inputs.

A failing input is saved next to the fuzzer binary. Pass that file to the binary to reproduce the failure,
and add it to the corpus together with the fix.
"""

import argparse
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import cpu_seconds

CORPUS = pathlib.Path(__file__).resolve().parent / "corpus"
# Limits for --update-corpus, which keep the repository small.
KEPT_FILES_MAX = 24
KEPT_BYTES_MAX = 512


def keep_new_inputs(program, found, seeds, corpus):
    """Adds short inputs that reach code which neither the seeds nor the corpus reach."""
    shutil.copytree(corpus, seeds, dirs_exist_ok=True)
    known = set(seeds.iterdir())
    subprocess.run([program, "-merge=1", "-use_counters=0", seeds, found], check=True, capture_output=True)
    short = sorted((path for path in set(seeds.iterdir()) - known if path.stat().st_size <= KEPT_BYTES_MAX),
                   key=lambda path: path.name)
    for path in short[:KEPT_FILES_MAX]:
        shutil.copy(path, corpus)


def run(command, seeds, seconds):
    """Runs the fuzzer until it exits or has used `seconds` of CPU time; returns its status and output.

    libFuzzer's own limit is in wall-clock time, so a busy machine would silently shorten the campaign.
    """
    with subprocess.Popen(command, text=True, errors="replace", stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, env=dict(os.environ, ORBITMQ_FUZZ_SEEDS=seeds)) as fuzzer:
        while True:
            try:
                output, _ = fuzzer.communicate(timeout=1)
                break
            except subprocess.TimeoutExpired:
                if seconds is not None and cpu_seconds(fuzzer.pid) >= seconds:
                    # libFuzzer finishes the input and exits with 0. Signal only once, because send_signal()
                    # reaps an exited process, whose CPU time is then unreadable.
                    fuzzer.send_signal(signal.SIGUSR1)
                    output, _ = fuzzer.communicate()
                    break
    return fuzzer.returncode, output


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=pathlib.Path)
    length = parser.add_mutually_exclusive_group(required=True)
    length.add_argument("--runs", type=int, help="number of inputs to run, including the corpus")
    length.add_argument("--seconds", type=int, help="CPU time of the run")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--update-corpus", action="store_true", help="add some new inputs to the corpus")
    arguments = parser.parse_args()
    program = arguments.program.resolve()
    corpus = CORPUS / program.name
    runs = -1 if arguments.runs is None else arguments.runs
    with tempfile.TemporaryDirectory() as found, tempfile.TemporaryDirectory() as seeds:
        status, output = run([program, f"-runs={runs}", f"-seed={arguments.seed}", "-timeout=60",
                              "-max_len=65536", "-print_final_stats=1", f"-artifact_prefix={program}-",
                              found, seeds, corpus], seeds, arguments.seconds)
        if status == 0 and arguments.update_corpus:
            keep_new_inputs(program, found, pathlib.Path(seeds), corpus)
    progress = ("NEW ", "REDUCE ", "pulse ", "NEW_FUNC")
    for line in output.splitlines():
        if not any(word in line for word in progress) and not line.startswith('"'):
            print(line)
    print("0 passed, 1 failed" if status else "1 passed, 0 failed")
    return 1 if status else 0


if __name__ == "__main__":
    sys.exit(main())
