#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Records what a secured replica group under load exports during a fault, for alert_rules_test.py.

It holds the fault for over two minutes, scrapes every server as Prometheus would, and writes the series that
the availability alerts use to fault_metrics/SCENARIO.txt. Several scenarios can run concurrently.
Requires root.

usage: record_faults.py MQNAMESRV MQBROKER E2E_CLIENT SCENARIO
"""

import collections
import concurrent.futures
import contextlib
import os
import pathlib
import re
import sys
import tempfile
import time
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/..")

from cluster_load import Load
from group_faults import FAULTS, blocked_replication
from harness import Sandbox, isolate
from harness.cluster import NAME, Group
from harness.network import Hub
from user_trial import SMALL_STORE, USER_FAULTS

RULES = pathlib.Path(__file__).resolve().parents[2] / "distribution/monitoring/alerts.yaml"
RECORDINGS = pathlib.Path(__file__).resolve().parent / "fault_metrics"
SCRAPE_SECONDS, SCRAPE_TIMEOUT = 15, 10
# A fault begins just after a scrape, which delays its alerts the most.
SCRAPES_BEFORE, SCRAPES_DURING = 2, 9
ABSENT = "stale"  # In promtool's notation.


@contextlib.contextmanager
def rolling_restart(group):
    """Restarts six servers, each for long enough to miss a scrape. Every broker is stopped as the master."""
    for machine in group.machines:
        machine.namesrv_process.stop()
        time.sleep(SCRAPE_SECONDS)
        group.start_namesrv(machine)
        group.await_healthy()
    for _ in group.machines:
        group.master.broker_process.stop()
        time.sleep(SCRAPE_SECONDS)
        group.start_broker(group.master)
        group.await_healthy(group.epoch + 1)
    yield


# Every fault of failover.py, and two more. Each takes the group and returns a context manager.
SCENARIOS = {
    **{kind: lambda group, inject=inject: inject(group, group) for kind, inject in USER_FAULTS.items()},
    **{kind: lambda group, fault=fault: fault.inject(group, group.master) for kind, fault in FAULTS.items()},
    "blocked-replication": blocked_replication, "rolling-restart": rolling_restart}


def alerted_metrics():
    """Returns the names of the metrics in the first group of rules."""
    return set(re.findall(r"rocketmq_\w+", RULES.read_text().split("- name:")[1]))


def scrape(target):
    """Returns the value of each series, with the labels that Prometheus adds."""
    added = f'job="orbitmq",instance="{target}"'
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with without_proxy.open(f"http://{target}/metrics", timeout=SCRAPE_TIMEOUT) as response:
            began, page = time.monotonic(), b""
            while chunk := response.read1():
                page += chunk
                if time.monotonic() - began > SCRAPE_TIMEOUT:
                    raise TimeoutError
    except OSError:
        return {f"up{{{added}}}": "0"}
    values, wanted = {f"up{{{added}}}": "1"}, alerted_metrics()
    for name, labels, value in re.findall(r"^(\w+)(?:{(.*)})? (\S+)$", page.decode(), re.MULTILINE):
        if name in wanted and not re.search(r'state="(?!following)', labels):
            values[f"{name}{{{added}{labels and ','}{labels}}}"] = value
    return values


def record(group, scenario):
    """Returns the values of each series, one for each scrape."""
    targets = [target for machine in group.machines
               for target in (f"{machine.broker_name}:5557", f"{machine.namesrv_name}:5558")]
    count, began, scrapes = SCRAPES_BEFORE + SCRAPES_DURING, time.monotonic(), []
    with contextlib.ExitStack() as fault, concurrent.futures.ThreadPoolExecutor(16) as pool:
        for index in range(count):
            time.sleep(max(0, began + index * SCRAPE_SECONDS - time.monotonic()))
            scrapes += [(index, pool.submit(scrape, target)) for target in targets]
            if index == SCRAPES_BEFORE - 1:
                concurrent.futures.wait(future for _, future in scrapes)
                injection = pool.submit(fault.enter_context, SCENARIOS[scenario](group))
        injection.result(timeout=0)
    series = collections.defaultdict(lambda: [ABSENT] * count)
    for index, future in scrapes:
        for name, value in future.result().items():
            series[name][index] = value
    return series


def main():
    if len(sys.argv) != 5 or sys.argv[4] not in SCENARIOS:
        sys.exit(f"{__doc__}\nscenarios: {' '.join(SCENARIOS)}")
    *programs, scenario = sys.argv[1:]
    isolate("--net", "--mount", scratch=True)
    os.environ.update(ORBITMQ_SET_metricsExporterType="PROM",
                      ORBITMQ_SET_metricsAllowedAddresses=Hub.address)
    with contextlib.closing(Sandbox(tempfile.mkdtemp(), programs)) as sandbox:
        group = Group(sandbox, named=True, broker_settings=SMALL_STORE, secured=True)
        # Only this fault depends on the rate, which must exceed that of the slow link.
        sender = {"first": 0, "rate": 100 if scenario == "slow-slave" else 5, "defaults": "yes"}
        Load(sandbox, group.namesrv, {NAME: group.master.broker}, [sender]).await_acks(NAME)
        series = record(group, scenario)
    RECORDINGS.mkdir(exist_ok=True)
    (RECORDINGS / f"{scenario}.txt").write_text(
        "".join(f"{name} {' '.join(values)}\n" for name, values in sorted(series.items())))


if __name__ == "__main__":
    main()
