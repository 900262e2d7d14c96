#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the rows of bench/compare_kafka that need no download, very briefly, and checks its safeguards.

usage: compare_kafka_test.py BUILD_DIRECTORY
"""

import contextlib
import json
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / folder) for folder in ("test", "bench", "bench/kafka")]

import machine  # noqa: E402
import rows  # noqa: E402
import systems  # noqa: E402
from harness import Process, Report, check  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()


def compare(directory: pathlib.Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    (directory / "work").mkdir(exist_ok=True)
    return subprocess.run([sys.executable, ROOT / "bench/compare_kafka", "--build", BUILD, "--ours-only",
                           "--work", directory / "work", "--results", directory / "results", "--seconds=0.02",
                           *arguments], capture_output=True, text=True, timeout=240, check=False)


def saved(directory: pathlib.Path) -> list[tuple[int, str]]:
    results = map(json.loads, (directory / "results").read_text().splitlines())
    return [(result["run"], result["workload"]) for result in results]


@contextlib.contextmanager
def reader_of_ten(directory: pathlib.Path) -> Iterator[Process]:
    """Yields a load generator whose consumer is about to read a topic with ten messages."""
    with systems.single_broker(BUILD, directory, None) as target, contextlib.ExitStack() as stack:
        client = systems.launch(stack, "load", [BUILD / "bin/sdk_load", target.address], directory,
                                stdin=subprocess.PIPE)
        systems.call(client, "producer", target.topic, 100, "json", "plain", 0)
        check(systems.call(client, "send", 60_000, 9) == [9], "the count did not limit the sends")
        systems.call(client, "consumer", "reader", "pull")
        yield client


def each_row_is_reported_and_leaves_no_data(directory: pathlib.Path) -> None:
    chosen = {name: row for name, row in rows.ROWS.items() if row.client not in ("java", "grpc")}
    done = compare(directory, "--rounds=1", "--rows", "limits", *chosen)
    check(done.returncode == 0, "the run failed", done.stderr[-2000:])
    check({name for _, name in saved(directory)} == {"limits", *chosen}, "a result was not saved")
    for text in ("Loopback", "4 KiB", *(f"| {row.title} |" for row in chosen.values()),
                 *(row.no_kafka for row in chosen.values())):
        check(text in done.stdout, f"the tables lack {text}", done.stdout)
    check(not any((directory / "work").iterdir()), "data was left behind")


def resume_measures_only_what_is_missing(directory: pathlib.Path) -> None:
    compare(directory, "--rounds=1", "--rows", "send-blocking-32")
    compare(directory, "--rounds=2", "--rows", "send-blocking-32", "--resume")
    check(saved(directory) == [(1, "send-blocking-32"), (2, "send-blocking-32")], "wrong", saved(directory))


def unknown_row_is_rejected(directory: pathlib.Path) -> None:
    done = compare(directory, "--rows", "send-nothing")
    check(done.returncode == 2 and "no row matches" in done.stderr, "it was accepted", done.stderr)


def missing_message_fails_a_read(directory: pathlib.Path) -> None:
    with reader_of_ten(directory) as client:
        print("read 11", file=client.stdin, flush=True)
        client.wait_for("error: 1 of 11 messages did not arrive", 60)


def sends_use_half_of_the_free_space(directory: pathlib.Path) -> None:
    with mock.patch("shutil.disk_usage", return_value=mock.Mock(free=10 * machine.GIB)):
        check(5000 < machine.message_count_max(directory, rows.MIB) < 5120, "the limit is wrong")
    with mock.patch("shutil.disk_usage", return_value=mock.Mock(free=machine.GIB)):
        with contextlib.suppress(RuntimeError):
            check(False, "a nearly full disk was used", machine.message_count_max(directory, 100))


def main() -> int:
    report = Report()
    for case in (each_row_is_reported_and_leaves_no_data, resume_measures_only_what_is_missing,
                 unknown_row_is_rejected, missing_message_fails_a_read, sends_use_half_of_the_free_space):
        with tempfile.TemporaryDirectory() as directory:
            report.case(case.__name__, case, pathlib.Path(directory))
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
