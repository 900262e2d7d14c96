#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the console's lists on a large broker, and its effect on the send latency.

    bench/console.py --build build/release            30,000 topics and 10,000 groups; five runs
    bench/console.py --build build/release --smoke    one small run, as a smoke test

"First" is the first request to a new console, and "next page" follows it immediately. The send latency is
measured without a console and with one whose overview and lists refresh as in a browser, in alternating runs.
"""

import argparse
import collections
import contextlib
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/../test")

from harness import wire
from measure import standalone
from scale import CREATE_GROUPS, call, commit_request, create_topics, run_all

# A page asks for the names first, and then for their metrics.
LISTS = (
    "/topics?sort=name&namesOnly=true",
    "/topics?sort=name",
    "/groups?sort=name&namesOnly=true",
    "/groups?sort=name",
    "/topics?sort=messages&order=desc",
    "/groups?sort=lag&order=desc",
)
OPEN_PAGES = ("/overview", "/history", "/topics", "/groups")


@contextlib.contextmanager
def console(build, namesrv):
    """Yields a function that requests a path and returns the elapsed milliseconds."""
    command = [build / "bin/mqadmin", "console", "-n", namesrv, "--listen=127.0.0.1:0", "--json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:

        def get(path):
            began = time.monotonic()
            with urllib.request.urlopen(f"{url}/api/v1{path}", timeout=120) as response:
                warnings = json.load(response)["warnings"]
                # Every group lags here, and the overview says that it examines only the largest lags.
                if any("largest lags" not in warning for warning in warnings):
                    raise RuntimeError(f"{path}: {warnings}")
            return (time.monotonic() - began) * 1000

        try:
            url = json.loads(process.stdout.readline())["url"]
            yield get
        finally:
            process.terminate()


def fill(namesrv, topic_count, group_count):
    """Each group lags by one message in a topic of its own."""
    with wire.Connection(namesrv) as connection:
        address = "127.0.0.1:" + connection.call(106).body.decode().split('"127.0.0.1:')[1].split('"')[0]
    topics, groups = [f"topic-{n}" for n in range(topic_count)], [f"group-{n}" for n in range(group_count)]
    with wire.Connection(address) as broker:
        create_topics(broker, topics)
        call(broker, CREATE_GROUPS, body={"groupConfigList": [{"groupName": name} for name in groups]})
        run_all(broker, (wire.send_request(topic, b"x", {}) for topic in topics[:group_count]))
        run_all(broker, map(commit_request, groups, topics))


def send_latency(options, namesrv):
    command = [
        options.build / "bin/mqadmin",
        "bench",
        "-n",
        namesrv,
        "-t",
        "topic-0",
        "--rate=2000",
        "--json",
        f"--duration={1 if options.smoke else 15}",
    ]
    return json.loads(subprocess.run(command, capture_output=True, check=True).stdout)["loads"][0]


def send_latency_with_console(options, namesrv):
    stopped = threading.Event()

    def refresh(path):
        get(path)
        while not stopped.wait(5):
            get(path)

    with console(options.build, namesrv) as get:
        tabs = [threading.Thread(target=refresh, args=(path,)) for path in OPEN_PAGES]
        for tab in tabs:
            tab.start()
        try:
            return send_latency(options, namesrv)
        finally:
            stopped.set()
            for tab in tabs:
                tab.join()


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--build", type=pathlib.Path, required=True)
    parser.add_argument("--topics", type=int, default=30_000, help="there is a group for every third topic")
    parser.add_argument("--smoke", action="store_true")
    options = parser.parse_args()
    runs, results = 1 if options.smoke else 5, collections.defaultdict(list)
    with tempfile.TemporaryDirectory() as directory, standalone(options.build, directory) as (_, _, namesrv):
        topics = 300 if options.smoke else options.topics
        fill(namesrv, topics, topics // 3)
        time.sleep(1 if options.smoke else 10)  # The broker registers and saves its tables.
        for run in range(runs):
            print(f"run {run + 1} of {runs}", file=sys.stderr, flush=True)
            with console(options.build, namesrv) as get:
                time.sleep(0 if options.smoke else 2)  # The console takes its first sample.
                for path in LISTS:
                    results[f"`{path}`, first"].append(get(path))
                    results[f"`{path}`, next page"].append(get(path + "&offset=50"))
                results["`/overview`, first"].append(get("/overview"))
            for name, measure in (
                ("without a console", send_latency),
                ("with a console", send_latency_with_console),
            ):
                latency = measure(options, namesrv)
                for quantile in ("p50", "p99"):
                    results[f"Send latency {quantile}, {name}"].append(latency[quantile + "Ms"])
    print("| Measurement | Median in ms | Range |\n|---|---|---|")
    for name, values in results.items():
        print(f"| {name} | {statistics.median(values):.2f} | {min(values):.2f} to {max(values):.2f} |")
    print(f"{len(results)} passed, 0 failed")


if __name__ == "__main__":
    main()
