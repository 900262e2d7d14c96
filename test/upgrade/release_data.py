#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Starts the current servers on the data that each release wrote, and verifies the state of each feature.

usage: release_data.py BIN_DIR [ARCHIVE...]

The data contains the servers' ports, so run this script with test/own_network.sh.
"""

import contextlib
import json
import pathlib
import sys
import tarfile
import tempfile

sys.path[1:1] = [f"{sys.path[0]}/..", f"{sys.path[0]}/../tools"]

import release_features_3  # noqa: F401 (registers its features)
from harness import Report
from release_cluster import ReleaseCluster
from release_features import FEATURES

# The name of each run, and the directory in the archive that it uses.
RUNS = {"single": "single", "restored": "single", "light": "light", "replicated": "replicated",
        "tiered": "tiered"}


def start(cluster, run):
    if run == "restored":
        cluster.mqstore("restore", "backup", "b0", "--yes")
    for broker in cluster.brokers:
        cluster.mqstore("verify", broker)
    cluster.start()


def stop(cluster):
    cluster.stop()
    for broker in cluster.brokers:
        cluster.mqstore("verify", broker)


def verify(report, archive, run):
    prefix = f"{archive.name.removesuffix('.tar.xz')} {run}"
    with report.guard(prefix), tempfile.TemporaryDirectory() as workdir:
        with tarfile.open(archive) as files:
            files.extractall(workdir, [file for file in files if file.name.split("/")[0] == RUNS[run]])
        with contextlib.closing(ReleaseCluster(sys.argv[1], f"{workdir}/{RUNS[run]}")) as cluster:
            if report.case(f"{prefix} starts", start, cluster, run):
                for name, facts in json.loads((cluster.workdir / "features.json").read_text()).items():
                    report.case(f"{prefix} {name}", FEATURES[name].verify, cluster, facts)
                report.case(f"{prefix} stops with intact stores", stop, cluster)


def runs_of(archive):
    if archive.name == "0.1.0.tar.xz":
        return [run for run in RUNS if run != "tiered"]
    # Only a cleanly stopped store was backed up.
    return [run for run in RUNS if run != "restored" or "-killed" not in archive.name]


def main():
    report = Report()
    for archive in sys.argv[2:] or sorted(pathlib.Path(sys.path[0], "data").glob("*.tar.xz")):
        for run in runs_of(pathlib.Path(archive)):
            verify(report, pathlib.Path(archive), run)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
