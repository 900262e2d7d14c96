#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operating/kubernetes.md on a real control plane, under load.

usage: kubernetes_test.py BUILD_DIR [CASE...]    Needs root. The cases build on each other.
The pods' logs are kept in BUILD_DIR/kubernetes-logs.
"""

import json
import pathlib
import re
import secrets
import shutil
import ssl
import sys
import textwrap

sys.path[1:1] = [f"{sys.path[0]}/..", f"{sys.path[0]}/../e2e"]

import control_plane
from chart import CHART, NAMESPACE
from containers import DISTRIBUTION, Image, check_console_login, expect_failure, fetch, own_namespaces, run
from control_plane import IN_NAMESPACE, ZONES, api, find
from harness import Sandbox, case, eventually, run_in_order, until
from harness.sandbox import receive_all
from journals import Journals, Scan, assert_none, body_of, lost, stop_senders
from pods import contents
from prometheus import ADDRESS, Prometheus, unpack_prometheus

BUILD = pathlib.Path(sys.argv[1]).resolve()
DOMAIN = f"orbitmq.{NAMESPACE}.svc"
NAMESRV = ";".join(f"orbitmq-namesrv-{index}.{DOMAIN}:9876" for index in range(3))
CLUSTER = ("-c", "DefaultCluster")
HELM = ("helm", "upgrade", "--install", "orbitmq", CHART, "--reuse-values")
ROLLOUT_SECONDS = 600


def kubectl(*words, **options):
    return run("kubectl", *words, timeout=ROLLOUT_SECONDS, **options)


def secret(name):
    return contents(find("Secret", name))


def pods(selector="orbitmq/server"):
    listed = api(f"{IN_NAMESPACE}/pods?labelSelector={selector}")["items"]
    return {pod["metadata"]["name"]: pod for pod in listed}


def pod_ids():
    return {pod["metadata"]["uid"] for pod in pods().values()}


def is_ready(pod):
    conditions = {entry["type"]: entry["status"] for entry in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


def drain(pod):
    return "drain", pods()[pod]["spec"]["nodeName"]


class Cluster:
    """The installed chart, a producer and a consumer."""

    def __init__(self, sandbox, scratch):
        self.sandbox, self.scratch, self.ca, self.groups = sandbox, scratch, scratch / "ca.pem", ["broker-a"]
        self.nodes = control_plane.start(sandbox, scratch, Image(BUILD, scratch))
        run(*HELM, "--wait", "--set", "spread.zones=required", timeout=ROLLOUT_SECONDS)
        self.await_ready()
        self.ca.write_text(secret("orbitmq-tls")["ca.crt"])
        self.mqadmin("updateTopic", *CLUSTER, "-t", "orders")
        for user, role in (("shop", ["--producer"]), ("billing", ["--consumer", "-g", "billing"])):
            self.mqadmin("createUser", *CLUSTER, "-u", user, "--password-file", "-", input="first-password")
            self.mqadmin("grant", *CLUSTER, "-u", user, *role, "-t", "orders")
        self.journals, self.senders = Journals([]), []
        self.receiver = self.client("receive", "billing", "first-password", group="billing", journal="yes")
        self.start_sender("first-password")

    def mqadmin(self, *words, **options):
        return run(*self.nodes.containers["orbitmq-namesrv-0"].exec_command(["mqadmin", *words]), **options)

    def client(self, command, user, password, **options):
        return self.sandbox.client(command, [f"ORBITMQ_ACCESS_KEY={user}", f"ORBITMQ_SECRET_KEY={password}"],
                                   namesrv=NAMESRV, ca=self.ca, topic="orders", **options)

    def start_sender(self, password):
        journal = self.scratch / f"{password}.journal"
        self.journals.read_to[journal] = 0
        self.senders.append(self.client("journal", "shop", password, file=journal, rate=50, defaults="yes",
                                        timeout_ms=10000, first=len(self.senders) * 10**8))
        self.expect_progress()

    def expect_progress(self):
        """Checks that sends succeed, and that none has failed since the previous call."""
        self.senders[-1].skip_lines()
        self.senders[-1].wait_for("^progress")
        self.journals.catch_up()
        failed = self.journals.failures.total()
        self.journals.failures.clear()
        assert not failed, (failed, [re.findall("^(?:failed|kept).*", path.read_text(), re.M)[-3:]
                                     for path in self.journals.read_to])

    def wait(self, condition, what):
        until(lambda: self.nodes.problems or condition(), ROLLOUT_SECONDS, what, interval=2)
        problems, self.nodes.problems = self.nodes.problems, []
        assert not problems, "\n".join(problems)

    def await_ready(self):
        count = 3 + 3 * len(self.groups)
        self.wait(lambda: sum(map(is_ready, pods().values())) == count, "all pods are ready")

    def replicas(self):
        """Returns the pods of broker-a, with the master first."""
        group, = json.loads(self.mqadmin("getSyncStateSet", "-b", "broker-a", "--json"))["groups"]
        return sorted(pods("orbitmq/group=broker-a"), key=lambda name: name not in group["masterAddress"])

    def check_stored(self, acked):
        scan = Scan("orders")
        stored = self.mqadmin("consume", "-t", "orders", "--until-end", "-f", r"%B %q %o %b\n")
        for line in stored.splitlines():
            broker, queue, offset, body = line.split(" ", 3)
            number = int(re.match(r"message (\d+):", body)[1])
            assert body.encode() == body_of(number), f"message {number} is corrupt"
            scan.found[number].append((broker, int(queue), int(offset)))
        assert_none(lost(acked.items(), scan))
        return scan


@case
def group_is_added_without_a_restart_or_new_secrets(cluster):
    names = ("orbitmq-auth", "orbitmq-ca", "orbitmq-tls", "orbitmq-console-tls")
    running, before = pod_ids(), list(map(secret, names))
    expect_failure("the installed group broker-a is missing", *HELM, "--set", "groups[0].name=broker-b")
    cluster.groups.append("broker-b")
    run(*HELM, "--set", "groups[0].name=broker-a,groups[1].name=broker-b")
    cluster.await_ready()
    cluster.mqadmin("extendTopics", *CLUSTER, "-bn", "broker-b", "--all")

    def new_group_is_used():
        cluster.expect_progress()
        return any(position[0] == "broker-b" for position in cluster.journals.acked.values())

    cluster.wait(new_group_is_used, "broker-b stores messages")
    assert running < pod_ids() and before == list(map(secret, names))
    for group in ("namesrv", *cluster.groups):
        assert len({ZONES[pod["spec"]["nodeName"]] for pod in pods(f"orbitmq/group={group}").values()}) == 3


@case
def added_group_survives_a_rollback(cluster):
    running = pod_ids()
    run("helm", "rollback", "orbitmq", 1)
    kubectl("get", "statefulset/orbitmq-broker-b", "pdb/orbitmq-broker-b")
    expect_failure("the installed group broker-b is missing", *HELM)
    run(*HELM, "--set", "groups[0].name=broker-a,groups[1].name=broker-b")
    cluster.expect_progress()
    assert running == pod_ids()


@case
def unsafe_changes_are_rejected(cluster):
    expect_failure("clusterName must stay DefaultCluster", *HELM, "--set", "clusterName=Other")
    # No node matches the selector, so this release is degraded and runs nothing.
    idle = ("helm", "upgrade", "--install", "idle", CHART, "--set",
            "broker.nodeSelector.pool=none,namesrv.nodeSelector.pool=none,console.enabled=false", "--set")
    run(*idle, "broker.replicas=5")
    expect_failure("remove one at a time", *idle, "broker.replicas=3,allowDegradedUpgrade=true")
    expect_failure("only 0 of its pods are ready", *idle, "broker.replicas=4")
    run(*idle, "broker.replicas=4,allowDegradedUpgrade=true")
    run("helm", "uninstall", "idle")
    assert "idle" not in kubectl("get", "statefulset,pdb")
    cluster.wait(lambda: not pods("app.kubernetes.io/instance=idle"), "its pods are gone")


@case
def prometheus_scrapes_every_server(cluster):
    for name, text in contents(find("ConfigMap", "orbitmq-prometheus")).items():
        (cluster.scratch / name).write_text(text)
    server = cluster.sandbox.start(unpack_prometheus(BUILD / "prometheus") / "prometheus",
                                   "--config.file=prometheus.yaml", f"--web.listen-address={ADDRESS}",
                                   cwd=cluster.scratch)
    server.wait_for("Server is ready")
    scraped = 'up{job=~"orbitmq.*"} == 1'
    cluster.wait(lambda: len(Prometheus.get("query", query=scraped)["result"]) == len(pods()),
                 "every server is scraped")
    assert "OrbitMQNoMaster" in json.dumps(Prometheus.get("rules"))
    server.stop()


@case
def certificate_is_renewed_without_a_restart(cluster):
    def is_presented(certificate):
        ports = {name: 9876 if "namesrv" in name else 10911 for name in pods()}
        return all(ssl.get_server_certificate((f"{name}.{DOMAIN}", port), ca_certs=cluster.ca) == certificate
                   for name, port in ports.items())

    running, previous = pod_ids(), secret("orbitmq-tls")["tls.crt"]
    kubectl("delete", "secret", "orbitmq-tls")
    for arguments in ((), ("--set", "tls.extraHosts={mq.example.com}")):
        run(*HELM, *arguments)
        renewed = secret("orbitmq-tls")["tls.crt"]
        assert renewed != previous
        cluster.wait(lambda: is_presented(renewed), "the servers present the new certificate")
        previous = renewed
    assert running == pod_ids()
    cluster.expect_progress()


@case
def passwords_are_changed(cluster):
    update = ("updateUser", *CLUSTER, "-p", "second-password", "-u")
    cluster.mqadmin(*update, "shop", "--keep-previous-seconds", "3600")
    cluster.start_sender("second-password")
    cluster.senders[0].stdin.close()
    assert cluster.senders[0].wait() == 0
    cluster.mqadmin(*update, "shop")
    console = cluster.nodes.containers[next(iter(pods("app.kubernetes.io/component=console")))].address
    check_console_login(console, None, secret("orbitmq-auth")["admin-password"])
    cluster.mqadmin(*update, "admin")
    check_console_login(console, None, "second-password")
    cluster.expect_progress()


@case
def cluster_key_is_rotated_and_survives_a_rollback(cluster):
    old, new = secret("orbitmq-auth")["cluster.key"], secrets.token_hex(32)
    logs = [cluster.nodes.containers[name].log for name in pods()]
    for text in (f"{old}\naccept {new}", f"{new}\naccept {old}", f"{new}\nretired {old}"):
        before = {log: len(log.read_text()) for log in logs}
        kubectl("patch", "secret", "orbitmq-auth", "-p", json.dumps({"stringData": {"cluster.key": text}}))
        cluster.wait(lambda: all("reloaded clusterKeyFile" in log.read_text()[before[log]:] for log in logs),
                     "the servers have loaded the keys")
    run("helm", "rollback", "orbitmq")
    assert secret("orbitmq-auth")["cluster.key"] == text
    cluster.expect_progress()


@case
def disks_are_replaced(cluster):
    for pod in (cluster.replicas()[0], "orbitmq-namesrv-1"):
        volume = find("PersistentVolumeClaim", f"data-{pod}")["spec"]["volumeName"]
        kubectl("delete", f"pvc/data-{pod}", f"pod/{pod}")
        cluster.await_ready()
        assert find("PersistentVolumeClaim", f"data-{pod}")["spec"]["volumeName"] != volume
        cluster.expect_progress()


@case
def upgrade_restarts_every_server(cluster):
    running = pod_ids()
    run(*HELM, "--set", "monitoring.allowedAddresses={192.0.2.0/24}")
    cluster.wait(lambda: not running & pod_ids(), "every pod is replaced")
    cluster.await_ready()
    cluster.expect_progress()


@case
def recovery_password_is_changed(cluster):
    running = pod_ids()
    kubectl("patch", "secret", "orbitmq-auth", "-p", '{"stringData": {"recovery-password": "a $new one"}}')
    with cluster.nodes.tolerating_failed_hooks():
        kubectl("rollout", "restart", "statefulset")
        cluster.wait(lambda: not running & pod_ids(), "every pod is replaced")
    cluster.await_ready()
    cluster.expect_progress()


@case
def slave_out_of_sync_blocks_evictions_and_upgrades(cluster):
    master, stale, healthy = cluster.replicas()
    rules = ("nsenter", "-t", cluster.nodes.containers[stale].pid(), "--net", "ip", "rule")
    budget = ("wait", "pdb/orbitmq-broker-a", "--timeout=120s", "--for")
    kubectl(*budget, "jsonpath={.status.disruptionsAllowed}=1")
    run(*rules, "add", "dport", 10912, "blackhole")
    kubectl(*budget, "jsonpath={.status.disruptionsAllowed}=0")
    expect_failure("would violate the pod's disruption budget", "kubectl", *drain(healthy),
                   "--pod-selector=orbitmq/group=broker-a", "--timeout=10s")
    expect_failure("only 2 of its pods are ready", *HELM, "--set", "broker.options.fileReservedTime=96")
    assert [name for name, pod in pods().items() if not is_ready(pod)] == [stale]
    # The budget must not trap the broken pod itself. Its replacement can replicate again.
    kubectl(*drain(stale), "--pod-selector=orbitmq/group=broker-a")
    kubectl("uncordon", *ZONES)
    kubectl(*drain(master))
    kubectl("uncordon", *ZONES)
    cluster.await_ready()
    cluster.expect_progress()


@case
def backup_job_succeeds(cluster):
    api(f"{IN_NAMESPACE}/persistentvolumeclaims", "POST", {"metadata": {"name": "backups"}, "spec": {
        "accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "200Gi"}}}})
    run(*HELM, "--set", "broker.backup.claim=backups,broker.backup.keep=1")
    for job in ("first", "second"):
        cluster.expect_progress()
        cluster.backed_up = dict(cluster.journals.acked)
        kubectl("create", "job", job, "--from=cronjob/orbitmq-broker-a-backup")
        kubectl("wait", f"job/{job}", "--for=condition=complete", "--timeout=120s")
    nodes = {pod["spec"]["nodeName"] for pod in pods("app.kubernetes.io/component=backup").values()}
    assert nodes == {pods()["orbitmq-broker-a-0"]["spec"]["nodeName"]}


@case
def nothing_is_lost(cluster):
    cluster.expect_progress()
    stop_senders(cluster.senders, cluster.journals)
    assert not cluster.journals.failures, cluster.journals.failures
    cluster.check_stored(cluster.journals.acked)
    receive_all(cluster.receiver, cluster.journals.acked, ROLLOUT_SECONDS)
    print(f"        {len(cluster.journals.acked)} acknowledged, all stored and consumed")
    report = cluster.mqadmin("doctor")
    assert " 0 errors, 0 warnings" in report, report


@case
def group_is_restored_from_the_backup(cluster):
    # The master's hook fails if its slaves stop first, which does no harm here.
    with cluster.nodes.tolerating_failed_hooks():
        kubectl("scale", "statefulset/orbitmq-broker-a", "--replicas=0")
        cluster.wait(lambda: not pods("orbitmq/group=broker-a"), "broker-a has stopped")
    page = (DISTRIBUTION.parent / "docs/operating/kubernetes.md").read_text()
    section = page.partition("## Restore a replica group")[2]
    kubectl("create", "-f", "-", input=textwrap.dedent(re.search("```yaml\n(.*?)```", section, re.S)[1]))
    kubectl("wait", "pod/restore", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=120s")
    kubectl("delete", "pod/restore", "pvc/data-orbitmq-broker-a-1", "pvc/data-orbitmq-broker-a-2")
    group = ("-a", NAMESRV.split(":")[0] + ":9878", "-bn", "broker-a")
    eventually(lambda: cluster.mqadmin("cleanBrokerMetadata", *group), interval=2)
    kubectl("scale", "statefulset/orbitmq-broker-a", "--replicas=1")
    restored = f"orbitmq-broker-a-0.{DOMAIN}"
    cluster.wait(lambda: fetch(f"{restored}:5557/healthz"), "the restored broker runs")
    eventually(lambda: cluster.mqadmin("electMaster", *group, "-b", f"{restored}:10911"), interval=2)
    kubectl("scale", "statefulset/orbitmq-broker-a", "--replicas=3")
    cluster.await_ready()
    assert len(cluster.check_stored(cluster.backed_up).found) < len(cluster.journals.acked)


@case
def reinstallation_keeps_the_data_and_needs_its_secrets(cluster):
    with cluster.nodes.tolerating_failed_hooks():
        run("helm", "uninstall", "orbitmq")
        cluster.wait(lambda: not pods(), "all servers have stopped")
    expect_failure("the installed group broker-b is missing", *HELM)
    for kind in ("auth", "tls"):
        api(f"{IN_NAMESPACE}/secrets", "POST",
            {"metadata": {"name": f"own-{kind}"}, "stringData": secret(f"orbitmq-{kind}")})
    kubectl("delete", "secret", "orbitmq-auth", "orbitmq-tls", "orbitmq-ca")
    expect_failure("volumes need its cluster key", *HELM)
    expect_failure("needs the key cluster.key", *HELM, "--set", "auth.existingSecret=own-tls")
    expect_failure("would not trust a new CA", *HELM, "--set", "auth.existingSecret=own-auth")
    run(*HELM, "--set", "auth.existingSecret=own-auth,tls.existingSecret=own-tls",
        "--set-json", "groups=" + json.dumps([{"name": name} for name in cluster.groups]))
    cluster.await_ready()
    cluster.check_stored(cluster.backed_up)


def main():
    def download():
        control_plane.provide_programs(BUILD / "kubernetes")
        unpack_prometheus(BUILD / "prometheus")

    scratch = own_namespaces(BUILD, download)
    status = run_in_order(lambda sandbox: [Cluster(sandbox, scratch)],
                          lambda workdir: Sandbox(workdir, (None, None, BUILD / "test-bin/e2e_client")),
                          names=sys.argv[2:])
    logs = BUILD / "kubernetes-logs"
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir()
    for log in scratch.glob("pods/*/log"):
        shutil.copy(log, logs / f"{log.parent.name}.log")
    return status


if __name__ == "__main__":
    sys.exit(main())
