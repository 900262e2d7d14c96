#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the broker CPU time that signatures and TLS add to a 1 KiB send.

    bench/security.py --build build/release            five interleaved runs, medians and ranges as Markdown
    bench/security.py --build build/release --smoke    one short run, as a smoke test

The sender is a normal user, so the broker verifies each signature and evaluates an ACL. It sends as fast as
it can, because at a low rate the broker's wake-ups cost far more than the checks.
"""

import argparse
import json
import os
import pathlib
import subprocess
import sys
import tempfile

import measure

MESSAGES_PER_RUN = 500_000
# Title, signed, TLS.
VARIANTS = (("open", False, False), ("signed", True, False), ("TLS", False, True),
            ("signed and TLS", True, True))
USER = {"ORBITMQ_ACCESS_KEY": "bench", "ORBITMQ_SECRET_KEY": "bench-password"}


def run(build, program, *args, variables=None):
    done = subprocess.run([build / "bin" / program, *args], env={**os.environ, **(variables or {})},
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{program} {args[0]} exited with {done.returncode}: {done.stderr[-2000:]}")
    return done.stdout


def cpu_per_send(build, secrets, signed, tls, count):
    """Returns the broker's CPU time per message in microseconds."""
    with tempfile.TemporaryDirectory() as directory:
        conf = pathlib.Path(directory, "broker.conf")
        lines = (secrets / "server.conf").read_text().splitlines(keepends=True)
        conf.write_text("".join(line for line in lines if (tls if line.startswith("tls.") else signed)))
        with measure.standalone(build, directory + "/data", arguments=("-c", conf)) as (process, _, namesrv):
            trust = ["--tls-ca", secrets / "ca.pem"] if tls else []
            if signed:
                admin = ["-n", namesrv, "--credentials", secrets / "admin.credentials", *trust]
                run(build, "mqadmin", "createUser", "-c", "DefaultCluster", "-u", USER["ORBITMQ_ACCESS_KEY"],
                    "-p", USER["ORBITMQ_SECRET_KEY"], *admin)
                run(build, "mqadmin", "grant", "-u", "bench", "--producer", "-t", "mqperf", *admin)

            def send(messages):
                result = run(build, "mqperf", "--namesrv", namesrv, "--json", "--count", str(messages),
                             *trust, variables=USER if signed else None)
                return json.loads(result)["sent"]

            send(count // 10)
            before = measure.thread_cpu_seconds(process.pid)
            sent = send(count)
            return (measure.thread_cpu_seconds(process.pid) - before) * 1e6 / sent


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="build directory containing bin/")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--smoke", action="store_true", help="one short run; prints `N passed, N failed`")
    options = parser.parse_args()
    build, metrics = options.build.resolve(), measure.Metrics()
    runs, count = (1, 1000) if options.smoke else (options.runs, MESSAGES_PER_RUN)
    with tempfile.TemporaryDirectory() as secrets:
        run(build, "mqadmin", "initSecurity", "--dir", secrets, "--no-context")
        for number in range(runs):
            print(f"run {number + 1} of {runs}", file=sys.stderr, flush=True)
            for title, signed, tls in VARIANTS:
                metrics.add(f"{title}: broker CPU per send", "us",
                            cpu_per_send(build, pathlib.Path(secrets), signed, tls, count))
    print(metrics.markdown())
    if options.smoke:
        print(f"{len(VARIANTS)} passed, 0 failed")


if __name__ == "__main__":
    main()
