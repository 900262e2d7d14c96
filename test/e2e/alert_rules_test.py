#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Shows with promtool which alerts fire when a fault of the failover campaign lasts.

The input is what real servers exported under each fault; see record_faults.py. For the alerts that take
longer than a recording, each counter continues at its last rate, and each gauge keeps its last value.

usage: alert_rules_test.py PROMETHEUS_DIR
"""

import json
import pathlib
import subprocess
import sys
import tempfile

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, Report
from prometheus import unpack_prometheus
from record_faults import (ABSENT, RECORDINGS, RULES, SCENARIOS, SCRAPE_SECONDS, SCRAPES_BEFORE,
                           alerted_metrics)

FAULT_AT = (SCRAPES_BEFORE - 1) * SCRAPE_SECONDS
# Prometheus may evaluate the rules up to one interval later than promtool does.
SOON, LATER = 120 - SCRAPE_SECONDS, 7 * 60
LOST_BROKER = "ServerDown", "ReplicaOutOfSync"
RECOVERS = "", ""
# The alerts that fire within two minutes, and those that join them within seven. No other alert ever fires.
EXPECTED = {
    "kill": LOST_BROKER,
    "stop": LOST_BROKER,
    "partition": LOST_BROKER,
    "machine": LOST_BROKER,
    "move-master": LOST_BROKER,
    "wipe": LOST_BROKER,
    "slow-slave": ("", "ReplicaOutOfSync"),
    "deposed": ("ClusterTableStale", "ReplicaOutOfSync"),
    "split": ("ClusterTableStale", "ReplicaOutOfSync"),
    "kill-leader": ("ServerDown", ""),
    "partition-leader": ("ServerDown", ""),
    # Sends succeed, because only the table files lack space. monitoring_test.py fills a whole disk.
    "full-disk": ("", ""),
    "silent-clients": RECOVERS,
    "silent-master": RECOVERS,
    "silent-slave": RECOVERS,
    "move-namesrv": RECOVERS,
    "restart-namesrvs": RECOVERS,
    "blocked-replication": ("SendsFailing TooFewInSyncReplicas RepeatedElections", "ReplicaOutOfSync"),
    "rolling-restart": ("", ""),
}


def input_series(scenario):
    for line in (RECORDINGS / f"{scenario}.txt").read_text().splitlines():
        series, *values = line.split()
        if values[-1] != ABSENT:
            is_counter = series.split("{")[0].endswith(("_total", "_count")) and values[-2] != ABSENT
            step = max(0, int(values[-1]) - int(values[-2])) if is_counter else 0
            values[-1] += f"+{step}x{LATER // SCRAPE_SECONDS}"
        yield {"series": series, "values": " ".join(values)}


def expectation(selector, seconds, names):
    return {"expr": f"group by (alertname) ({selector})", "eval_time": f"{FAULT_AT + seconds}s",
            "exp_samples": [{"labels": f'{{alertname="OrbitMQ{name}"}}', "value": 1} for name in names]}


def check_scenario(promtool, scenario):
    soon, later = (names.split() for names in EXPECTED[scenario])
    firing = 'ALERTS{alertstate="firing"}'
    test = {"interval": f"{SCRAPE_SECONDS}s", "input_series": list(input_series(scenario)),
            "promql_expr_test": [expectation(firing, SOON, soon), expectation(firing, LATER, soon + later),
                                 expectation(f"max_over_time({firing}[1h])", LATER, soon + later)]}
    with tempfile.NamedTemporaryFile("w") as file:
        json.dump({"rule_files": [str(RULES)], "evaluation_interval": test["interval"], "tests": [test]},
                  file)
        file.flush()
        result = subprocess.run([promtool, "test", "rules", file.name], capture_output=True, text=True,
                                check=False, timeout=TIMEOUT)
    assert result.returncode == 0, result.stdout + result.stderr


def every_fault_has_a_case():
    assert EXPECTED.keys() == SCENARIOS.keys(), f"update EXPECTED: {EXPECTED.keys() ^ SCENARIOS.keys()}"
    for scenario in SCENARIOS:
        missing = alerted_metrics() - {row["series"].split("{")[0] for row in input_series(scenario)}
        assert not missing, f"run record_faults.py for {scenario}, which lacks {missing}"


def main():
    promtool = unpack_prometheus(pathlib.Path(sys.argv[1])) / "promtool"
    report = Report()
    report.case("every_fault_has_a_case", every_fault_has_a_case)
    for scenario in EXPECTED:
        report.case(scenario, check_scenario, promtool, scenario)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
