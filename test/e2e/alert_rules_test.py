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
    run_promtool(promtool, test)


def run_promtool(promtool, test):
    with tempfile.NamedTemporaryFile("w") as file:
        json.dump({"rule_files": [str(RULES)], "evaluation_interval": test["interval"], "tests": [test]},
                  file)
        file.flush()
        result = subprocess.run([promtool, "test", "rules", file.name], capture_output=True, text=True,
                                check=False, timeout=TIMEOUT)
    assert result.returncode == 0, result.stdout + result.stderr


def tiered_storage_alerts_and_panels(promtool):
    """The series are synthetic; test/s3/archive_admin_test.py checks that a broker exports them.

    A single error, a lagging slave and an old gap are harmless. The bucket fails after 30 minutes.
    """
    rows = (("ha_in_sync_replicas", "master", "", "2x70"),
            ("archive_topic_bytes", "master", 'topic="t"', "5x70"),
            ("archive_lag_bytes", "master", "", "0x70"),
            ("archive_lag_milliseconds", "master", "", "0x30 0+60000x40"),
            ("archive_lag_milliseconds", "slave", "", "9000000x70"),
            ("archive_errors_total", "master", 'operation="upload"', "0x5 1x24 2+1x40"),
            ("archive_gap_bytes", "master", "", "7x60 9x10"),
            ("archive_gap_bytes", "slave", "", "0x15 7x55"))
    series = [{"series": f'rocketmq_{name}{{job="orbitmq",cluster="c",node_id="a",instance="{host}",{more}}}',
               "values": values} for name, host, more, values in rows]
    fired = 'max_over_time(ALERTS{alertstate="firing",alertname=~"OrbitMQArchive.*"}[2h])'
    names = ["ArchiveErrors", "ArchiveLagging", "ArchiveGap"]
    assert len(names) == RULES.read_text().count("alert: OrbitMQArchive")
    checks = [expectation(fired, minute * 60 - FAULT_AT, names[:count])
              for count, minute in enumerate((35, 45, 55, 65))]
    dashboard = RULES.with_name("grafana-dashboard.json").read_text()
    for name, value in (("$cluster", "c"), ("$broker", "a"), ("$topic", "t"), ("$__rate_interval", "5m")):
        dashboard = dashboard.replace(name, value)
    checks += [{"expr": f"count({target['expr']})", "eval_time": "1h",
                "exp_samples": [{"labels": "{}", "value": 1}]}
               for panel in json.loads(dashboard)["panels"] for target in panel.get("targets", [])
               if "rocketmq_archive_" in target["expr"]]
    run_promtool(promtool, {"interval": "1m", "input_series": series, "promql_expr_test": checks})


def held_messages_alert_once_and_name_their_holder(promtool):
    """The series are synthetic; broker_metrics_test.cc checks a broker's."""
    labels = 'cluster="c",topic="orders",consumer_group="billing"'
    rows = [{"series": f'rocketmq_unread_held_bytes{{{labels},instance="{host}"}}', "values": "1024x10"}
            for host in ("master", "slave")]
    firing = 'ALERTS{alertstate="firing",alertname="OrbitMQUnreadMessagesHeld"}'
    check = {"expr": f"count by (cluster, topic, consumer_group) ({firing})", "eval_time": "6m",
             "exp_samples": [{"labels": f"{{{labels}}}", "value": 1}]}
    run_promtool(promtool, {"interval": "1m", "input_series": rows, "promql_expr_test": [check]})


def backup_alerts(promtool):
    """The series are synthetic; generated_cluster.py checks a broker's."""
    def series(name, group, host, values):
        return {"series": f'rocketmq_{name}{{cluster="c",node_id="{group}",instance="{host}"}}',
                "values": values}

    def firing(name, hours, *groups):
        alerts = f'ALERTS{{alertstate="firing",alertname="OrbitMQBackup{name}"}}'
        return {"expr": f"group by (node_id) (max_over_time({alerts}[9d]))", "eval_time": f"{hours}h",
                "exp_samples": [{"labels": f'{{node_id="{group}"}}', "value": 1} for group in groups]}

    # The samples are five minutes apart. "lost" loses the replica that is backed up, and "removed" all.
    times = {"daily": "0x287 86400x287 172800x287", "stuck": "0x864", "lost": "0x12", "removed": "0x12"}
    rows = [series("backup_timestamp_seconds", group, "a", values) for group, values in times.items()]
    rows.append(series("backup_timestamp_seconds", "daily", "former", "0x864"))
    for group in ("daily", "stuck", "lost", "never", "untiered"):
        rows.append(series("store_writable", group, "b", "1x864"))
        if group != "untiered":
            rows.append(series("archive_active", group, "b", "1x100 _x3 1x760"))
    checks = [firing("TooOld", 29), firing("TooOld", 31, "stuck", "lost"), firing("Missing", 29),
              firing("Missing", 31, "never"), firing("TooOld", 70, "stuck", "lost"),
              firing("Missing", 70, "never", "lost")]
    run_promtool(promtool, {"interval": "5m", "input_series": rows, "promql_expr_test": checks})


def mirror_alerts(promtool):
    """The series are synthetic; test/tools/mqadmin_mirror_test.py checks that a mirror exports them.

    The mirror starts with a gap, has a short outage, and is stuck from minute 60 on.
    """
    rows = (("active", 'instance="a"', "1x90"), ("active", 'instance="standby"', "0x90"),
            ("problems", 'instance="a"', "0x40 1 0x17 1x30"),
            ("lost_messages_total", 'topic="t"', "7x90"), ("rewinds_total", 'topic="t"', "0x90"),
            ("messages_total", 'topic="t"', "0+100x59 5900x30"),
            ("lag_messages", 'topic="t"', "9x59 9+100x30"))
    series = [{"series": f'rocketmq_mirror_{name}{{mirror="m",{labels}}}', "values": values}
              for name, labels, values in rows]
    firing = 'ALERTS{alertstate="firing",alertname=~"OrbitMQMirror.*"}'
    expected = {1: ["MirrorGap"], 42: [], 59: [], 65: ["MirrorStalled"],
                85: ["MirrorStalled", "MirrorLagging"]}
    checks = [expectation(firing, minute * 60 - FAULT_AT, names) for minute, names in expected.items()]
    run_promtool(promtool, {"interval": "1m", "input_series": series, "promql_expr_test": checks})


def every_fault_has_a_case():
    assert EXPECTED.keys() == SCENARIOS.keys(), f"update EXPECTED: {EXPECTED.keys() ^ SCENARIOS.keys()}"
    for scenario in SCENARIOS:
        missing = alerted_metrics() - {row["series"].split("{")[0] for row in input_series(scenario)}
        assert not missing, f"run record_faults.py for {scenario}, which lacks {missing}"


def main():
    promtool = unpack_prometheus(pathlib.Path(sys.argv[1])) / "promtool"
    report = Report()
    report.case("every_fault_has_a_case", every_fault_has_a_case)
    report.case("tiered_storage_alerts_and_panels", tiered_storage_alerts_and_panels, promtool)
    report.case("backup_alerts", backup_alerts, promtool)
    report.case("mirror_alerts", mirror_alerts, promtool)
    report.case("held_messages_alert", held_messages_alert_once_and_name_their_holder, promtool)
    for scenario in EXPECTED:
        report.case(scenario, check_scenario, promtool, scenario)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
