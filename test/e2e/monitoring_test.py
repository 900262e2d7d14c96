#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests distribution/monitoring with Prometheus against a replica group under load. Requires root.

Every query of the dashboard must return data, and every alert must fire when it is provoked. The rules run
with seconds in place of minutes. The cases build on each other. This cluster has no bucket, so
alert_rules_test.py covers the alerts and panels of tiered storage, backups and mirrors, and the slowest one.

usage: monitoring_test.py MQNAMESRV MQBROKER E2E_CLIENT MQADMIN PROMETHEUS_DIR
"""

import json
import os
import pathlib
import re
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from feature_load import BROKER_SETTINGS, FeatureLoad
from group_faults import blocked_replication, killed
from harness import Sandbox, eventually, isolate, run_in_order, wire
from harness.certificates import make_certificates
from harness.cluster import Group
from harness.network import execute
from prometheus import Prometheus, unpack_prometheus

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEART_BEAT, UNREGISTER_CLIENT = 34, 35
RULES = ROOT / "distribution/monitoring/alerts.yaml"
DASHBOARD = json.loads((ROOT / "distribution/monitoring/grafana-dashboard.json").read_text())
# What Grafana substitutes by default.
VARIABLES = {"$cluster": "DefaultCluster", "$broker": ".*", "$topic": ".*", "$group": ".*",
             "$__rate_interval": "20s"}
SMALL_STORE = ("mappedFileSizeCommitLog=1048576", "mappedFileSizeConsumeQueue=20000", "maxHashSlotNum=1000",
               "maxIndexNum=4000", "maxMessageSize=500000")
PULL_MESSAGE, UPDATE_CONSUMER_OFFSET, UPDATE_BROKER_CONFIG = 11, 15, 25


def accelerated(rules):
    """Ranges must still span several scrapes, and the servers' own timing does not shrink."""
    for old, new in (("interval: 15s", ""), ("[1m]", "[3s]"), ("[30s]", "[2s]"), ("for: 45s", "for: 1s"),
                     ("failovers_total[10m]", "failovers_total[1h]"), (") > 30", ") > 4"), (" * 60", "")):
        assert old in rules, f"the rules no longer contain {old}"
        rules = rules.replace(old, new)
    return re.sub(r"\b(\d+)m\b", r"\1s", rules)


class Monitored:
    """A replica group whose brokers have small disks, and a Prometheus that scrapes all of its servers."""

    def __init__(self, sandbox, mqadmin, programs):
        self.mqadmin, self.programs, self.provoked = mqadmin, programs, set()
        for name in ("n0", "n1", "n2"):
            os.mkdir(f"{sandbox.workdir}/broker-{name}")
            execute("mount", "-t", "tmpfs", "-o", "size=128m", "tmpfs", f"{sandbox.workdir}/broker-{name}")
        os.environ["ORBITMQ_SET_metricsExporterType"] = "PROM"
        self.certificates = f"{sandbox.workdir}/certificates"
        make_certificates(self.certificates, days=31)
        self.group = Group(sandbox, broker_settings=(
            *BROKER_SETTINGS, *SMALL_STORE, "cleanFileForciblyEnable=true",
            f"tls.server.certPath={self.certificates}/server.pem",
            f"tls.server.keyPath={self.certificates}/server.key"))
        targets = [target for machine in self.group.machines
                   for target in (f"{machine.broker_name}:5557", f"{machine.namesrv_name}:5558")]
        self.prometheus = Prometheus(sandbox, programs, targets, accelerated(RULES.read_text()))

    def await_alert(self, name, text, meanwhile=lambda: None):
        def check():
            meanwhile()
            firing = self.prometheus.firing()
            assert any(text in summary for summary in firing.get(name, [])), f"no {name}: {firing}"
            assert not re.search(r"<no value>|<error|  ", str(firing)), f"a summary is incomplete: {firing}"
            self.provoked.add(name)

        eventually(check)

    def await_no_alerts(self):
        def check():
            assert not self.prometheus.get("alerts")["alerts"], self.prometheus.get("alerts")

        eventually(check)

    def call_master(self, *request):
        with wire.Connection(self.group.master.broker) as connection:
            reply = connection.call(*request)
        assert reply.code == 0, reply

    def fill_disk(self, fraction):
        """Fills the master's disk to this fraction with a file that the broker does not know."""
        store = self.group.master.broker_store
        with open(f"{store}/filler", "ab") as filler:
            disk = os.statvfs(store)
            missing = int((disk.f_bfree - (1 - fraction) * disk.f_blocks) * disk.f_frsize)
            if missing > 0:
                filler.write(bytes(missing))


def substituted(expression):
    for name, value in VARIABLES.items():
        expression = expression.replace(name, value)
    return expression


def rules_are_valid_and_have_runbooks(cluster):
    execute(cluster.programs / "promtool", "check", "rules", RULES)
    links = re.findall(r"runbook: (\S+)#(\S+)", RULES.read_text())
    names = re.findall(r"alert: (\w+)", RULES.read_text())
    assert [anchor for _, anchor in links] == [name.lower() for name in names], links
    for (page, _), name in zip(links, names):
        assert f"\n### {name}\n" in (ROOT / page).read_text(), f"{page} has no section on {name}"


def healthy_cluster_raises_no_alert(cluster):
    def scraped_for_a_while():
        assert len(cluster.prometheus.query("up offset 10s == 1")) == 6

    eventually(scraped_for_a_while)
    cluster.await_no_alerts()


def dashboard_has_data_and_dead_letters_alert(cluster):
    def check_queries():
        queries = [target["expr"] for panel in DASHBOARD["panels"] for target in panel.get("targets", [])
                   if "rocketmq_archive_" not in target["expr"]]
        empty = [query for query in queries if not cluster.prometheus.query(substituted(query))]
        assert queries and not empty, f"these queries return no data: {empty}"

    execute(cluster.mqadmin, "updateQuota", "-n", cluster.group.namesrv, "-c", "DefaultCluster",
            "-t", "plain", "--sendMessages", 100_000)
    load = FeatureLoad(cluster.group, cluster.mqadmin)
    try:
        cluster.await_alert("OrbitMQDeadLetters", "push failed to process messages of plain")
        eventually(check_queries)
        for variable in DASHBOARD["templating"]["list"][1:]:
            selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
            matching = {"match[]": substituted(selector)}
            assert cluster.prometheus.get(f"label/{label}/values", **matching), variable
    finally:
        load.close()
        for process in load.processes:
            process.kill()


def growing_lag_alerts_once(cluster):
    def send():
        cluster.call_master(*wire.send_request("plain", b"0", {}))

    cluster.call_master(UPDATE_CONSUMER_OFFSET,
                        {"consumerGroup": "pull", "topic": "plain", "queueId": 0, "commitOffset": 0})
    cluster.await_alert("OrbitMQConsumerLagGrowing", "The group pull is", meanwhile=send)
    instances = {labels["instance"] for labels, _ in
                 cluster.prometheus.query('ALERTS{alertname="OrbitMQConsumerLagGrowing"}')}
    assert len(instances) == 1, f"slaves raise the alert too: {instances}"


def conflicting_filters_alert(cluster):
    with wire.Connection(cluster.group.master.broker) as old, \
            wire.Connection(cluster.group.master.broker) as new:
        def send_heartbeats():
            for member, tag in ((old, "paid"), (new, "refunded")):
                subscription = {"topic": "plain", "subString": tag, "tagsSet": [tag]}
                consumer = {"groupName": "rollout", "subscriptionDataSet": [subscription]}
                heartbeat = {"clientID": tag, "consumerDataSet": [consumer]}
                assert member.call(HEART_BEAT, {}, json.dumps(heartbeat).encode()).code == 0

        cluster.await_alert("OrbitMQConflictingFilters", "rollout have different filters for plain",
                            meanwhile=send_heartbeats)
        for member, tag in ((old, "paid"), (new, "refunded")):
            member.call(UNREGISTER_CLIENT, {"clientID": tag, "consumerGroup": "rollout"})


def nearly_reached_limit_alerts(cluster):
    cluster.call_master(UPDATE_BROKER_CONFIG, {}, b"maxTopics=100")
    with wire.Connection(cluster.group.master.broker) as connection:
        for number in range(80):
            wire.create_topic(connection, f"filler{number}", 1)
    cluster.await_alert("OrbitMQLimitNearlyReached", "of its limit on topics")
    cluster.call_master(UPDATE_BROKER_CONFIG, {}, b"maxTopics=1000")


def dead_slave_alerts(cluster):
    cluster.group.await_healthy()
    slave = cluster.group.others(cluster.group.master)[0]
    slave.broker_process.kill()
    cluster.await_alert("OrbitMQServerDown", f"{slave.broker_name}:5557")
    cluster.await_alert("OrbitMQReplicaOutOfSync", "broker-a")
    cluster.group.start_broker(slave)
    cluster.await_no_alerts()


def blocked_replication_alerts(cluster):
    """A kill causes the first failover, because the controllers delay their third handover."""
    group = cluster.group

    def send():
        with wire.Connection(group.master.broker) as connection:
            connection.call(*wire.send_request("plain", b"0", {}))

    group.await_healthy()
    with killed(group, group.master):
        group.await_successor(group.master)
    group.await_healthy()
    with blocked_replication(group):
        for name in ("OrbitMQSendsFailing", "OrbitMQTooFewInSyncReplicas", "OrbitMQRepeatedElections"):
            cluster.await_alert(name, "broker-a", meanwhile=send)


def lost_quorum_alerts(cluster):
    """From here on the master cannot change, as it otherwise would when its disk is full."""
    cluster.group.await_healthy()
    for machine in cluster.group.machines[1:]:
        machine.namesrv_process.kill()
    cluster.await_alert("OrbitMQNoControllerLeader", "orbitmq")
    cluster.await_alert("OrbitMQClusterTableStale", f"{cluster.group.master.broker_name}:5557")


def corrupt_message_alerts(cluster):
    master = cluster.group.master
    with wire.Connection(master.broker) as connection:
        sent = connection.call(*wire.send_request("plain", b"to be corrupted", {}))
    for segment in pathlib.Path(master.broker_store, "commitlog").iterdir():
        if (at := segment.read_bytes().find(b"to be corrupted")) >= 0:
            with open(segment, "r+b") as file:
                os.pwrite(file.fileno(), b"T", at)

    def pull():
        with wire.Connection(master.broker) as connection:
            connection.call(PULL_MESSAGE, {
                "consumerGroup": "pull", "topic": "plain", "queueId": 0, "maxMsgNums": 1, "sysFlag": 4,
                "queueOffset": sent.ext["queueOffset"], "commitOffset": 0, "suspendTimeoutMillis": 0,
                "subscription": "*", "subVersion": 0})

    cluster.await_alert("OrbitMQMessageUnreadable", master.broker_name, meanwhile=pull)


def filling_disk_alerts(cluster):
    for _ in range(8):
        cluster.call_master(*wire.send_request("plain", bytes(400_000), {}))
    address = cluster.group.master.broker_name
    cluster.fill_disk(0.82)
    cluster.await_alert("OrbitMQDiskFilling", f"The disk of {address}:5557 is filling up: 8")
    cluster.fill_disk(0.88)
    cluster.await_alert("OrbitMQUnreadMessagesDeleted", "messages of plain before pull")

    def fill_with_a_delayed_message_pending():
        with wire.Connection(cluster.group.master.broker) as connection:
            connection.call(*wire.send_request("plain", b"overdue", {"DELAY": "2"}))
        cluster.fill_disk(0.95)

    cluster.await_alert("OrbitMQStoreNotWritable", address, meanwhile=fill_with_a_delayed_message_pending)
    cluster.await_alert("OrbitMQDeliveryOverdue", "broker-a", meanwhile=fill_with_a_delayed_message_pending)


def expiring_certificate_alerts(cluster):
    os.rename(cluster.certificates, f"{cluster.certificates}.old")
    make_certificates(cluster.certificates, days=29)
    cluster.await_alert("OrbitMQCertificateExpiring",
                        f"/CN=server of {cluster.group.master.broker_name}:5557 has 29 days left")


def dead_master_alerts(cluster):
    cluster.group.master.broker_process.kill()
    cluster.await_alert("OrbitMQNoMaster", "broker-a")


def every_alert_was_provoked(cluster):
    expected = set(re.findall(r"alert: (?!OrbitMQ(?:Archive|Backup|Mirror|UnreadMessagesHeld))(\w+)",
                              RULES.read_text()))
    assert cluster.provoked == expected, cluster.provoked


CASES = (rules_are_valid_and_have_runbooks, healthy_cluster_raises_no_alert,
         dashboard_has_data_and_dead_letters_alert, growing_lag_alerts_once, nearly_reached_limit_alerts,
         conflicting_filters_alert,
         dead_slave_alerts, blocked_replication_alerts, lost_quorum_alerts, corrupt_message_alerts,
         filling_disk_alerts, expiring_certificate_alerts, dead_master_alerts, every_alert_was_provoked)


def main():
    *servers, mqadmin, directory = sys.argv[1:6]
    programs = unpack_prometheus(pathlib.Path(directory))  # Before this process loses its network.
    isolate("--net", "--mount", scratch=True)
    return run_in_order(lambda sandbox: [Monitored(sandbox, mqadmin, programs)],
                        lambda workdir: Sandbox(workdir, servers), cases=CASES)


if __name__ == "__main__":
    sys.exit(main())
