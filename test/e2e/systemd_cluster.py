#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operating/production.md under load, on four machines with a real systemd. Requires root.

Two machines install a Debian package of BIN_DIR's build, and two its tarball.
The cases build on each other. WORK_DIR keeps the machines' Debian between runs.

usage: systemd_cluster.py BIN_DIR E2E_CLIENT WORK_DIR
"""

import collections
import json
import os
import pathlib
import re
import ssl
import subprocess
import sys
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/..")

from generated_cluster import BIN, PROJECT, check_restore, prepare_restore, scrape
from harness import TIMEOUT, case, eventually, isolate, run_in_order, until
from harness.machines import MACHINE, MachineSandbox
from harness.network import Hub, execute, make_hub
from harness.s3_server import S3Server, provide_s3_server
from journals import assert_none
from prometheus import unpack_prometheus
from systemd_site import CLUSTER, PORTS, SHARED_NAME, Site

CLIENT, WORK = (pathlib.Path(path).resolve() for path in sys.argv[2:4])
GRPC_TOPIC = "events"
INSTALL = {"packages": "dpkg -i /srv/*.deb",
           "tarball": "cd /root && tar -xzf /srv/*.tar.gz && sh orbitmq-*/install.sh && rm -r orbitmq-*"}
WIPE = ("rm -r /var/lib/orbitmq/* /etc/orbitmq/* /etc/systemd/system/orbitmq-* "
        "/etc/systemd/system/multi-user.*/orbitmq-*")


class Cluster(Site):
    """A cluster on the first three machines, with a producer, a consumer and a gRPC producer."""

    def __init__(self, sandbox):
        super().__init__(sandbox)
        self.broker_count = 3
        self.run(MACHINE, "install", self.home / "package", BIN)
        self.build_package(1, self.home / "packages/srv")
        self.run(PROJECT / "distribution/release/pack.py", BIN.parent, self.home / "tarball/srv")
        origins = ("tarball", "packages") * 2
        self.boot([self.home / origin for origin in origins], WORK / "debian")
        for host, origin in zip(self.hosts, origins):
            self.on(host, INSTALL[origin])
        self.init("--host", ",".join(self.hosts[:3]), "--prometheus", Hub.address,
                  "--shared-name", SHARED_NAME, "--console", "mq1,mq2")
        self.deploy()
        self.mqadmin("doctor")
        self.await_health(self.broker_count)
        self.start_load()
        self.mqadmin("updateTopic", *CLUSTER, "-t", GRPC_TOPIC)
        self.mqadmin("createUser", *CLUSTER, "-u", "web", "-p", "web-password")
        self.mqadmin("grant", *CLUSTER, "-u", "web", "-t", GRPC_TOPIC, "--producer")
        self.grpc_sender, self.grpc_outcomes = None, []
        self.restart_grpc_sender()

    def build_package(self, version, directory):
        root, architecture = self.home / "package", execute("dpkg", "--print-architecture").strip()
        (root / "DEBIAN/control").write_text(
            f"Package: orbitmq-server\nVersion: {version}\nMaintainer: test\n"
            f"Architecture: {architecture}\nDescription: test\n")
        directory.mkdir(parents=True)
        self.run("dpkg-deb", "-Znone", "--build", root, directory)

    def build_release(self, version, broker=None):
        """Returns the files of another release. `broker` is a script that replaces the tarball's mqbroker."""
        directory = self.home / f"release-{version}"
        self.build_package(version, directory)
        [tarball] = (self.home / "tarball/srv").glob("*.tar.gz")
        self.run("tar", "-xzf", tarball, "-C", directory)
        name = tarball.name.removesuffix(".tar.gz")
        with open(directory / name / "bin/mqnamesrv", "a", encoding="ascii") as program:
            program.write(f"version {version}")
        if broker:
            (directory / name / "bin/mqbroker").write_text(broker)
        self.run("tar", "-I", "gzip -1", "-cf", directory / tarball.name, "-C", directory, name)
        return [*directory.glob("*.deb"), directory / tarball.name]

    def restart_grpc_sender(self):
        """The client reads ca.pem only when it starts."""
        if self.grpc_sender:
            self.expect_grpc_progress()
            self.grpc_sender.kill()
        # In /etc/hosts, gRPC's own resolver finds only one address of a name whose hosts have other names.
        self.grpc_sender = self.sandbox.start(
            "env", "-i", f"HOME={self.home}", f"PYTHONPATH={WORK}/grpc-python", "GRPC_DNS_RESOLVER=native",
            f"GRPC_DEFAULT_SSL_ROOTS_FILE_PATH={self.files}/ca.pem", sys.executable,
            PROJECT / "test/e2e/grpc_sender.py", f"{SHARED_NAME}:8081", "web", "web-password", GRPC_TOPIC)
        self.expect_grpc_progress()

    def expect_grpc_progress(self):
        self.grpc_outcomes += iter(lambda: self.grpc_sender.next_line(0), None)
        self.grpc_sender.wait_for("^sent")

    def rotate_ca(self):
        assert "ca switch" in self.script("rotate", "ca")
        assert "comes first" in self.script("rotate", "ca", "retire", code=1)
        self.restart_grpc_sender()
        for _ in range(2):  # Repeating a step must not take the next one.
            assert "ca retire" in self.script("rotate", "ca", "switch")
        assert "the rotation is complete" in self.script("rotate", "ca", "retire")

    def expect_console(self, host):
        trust = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.files / "ca.pem"))
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), trust,
                                              urllib.request.HTTPCookieProcessor())
        login = json.dumps({"user": "admin", "password": self.password("admin")}).encode()
        api = f"https://{host}:8443/api/v1"
        browser.open(urllib.request.Request(f"{api}/session", login, {"Content-Type": "application/json"}))
        assert json.load(browser.open(f"{api}/brokers"))["total"] == self.broker_count

    def expect_service(self):
        self.await_health(self.broker_count)
        self.expect_progress()
        self.expect_grpc_progress()


@case
def only_the_service_reads_the_secrets(cluster):
    for path in ("/etc/orbitmq/namesrv.conf", "/etc/orbitmq/broker-a.conf", "/etc/orbitmq/controller.conf",
                 "/etc/orbitmq/cluster.key", "/etc/orbitmq/server.key", "/var/lib/orbitmq/broker-a"):
        cluster.on(cluster.hosts[0], f"runuser -u orbitmq -- test -r {path}")
        cluster.on(cluster.hosts[0], f"runuser -u daemon -- test ! -r {path}")
    assert cluster.on(cluster.hosts[0], "find /tmp -name '*.key'") == ""


@case
def console_is_served_and_cannot_see_the_cluster_key(cluster):
    for host in ("mq1", "mq2", SHARED_NAME):
        cluster.expect_console(host)
    cluster.on("mq1", "cd /proc/$(systemctl show --value -p MainPID orbitmq-console)/root && "
                      "test -e etc/orbitmq/console/console.key && test ! -e etc/orbitmq/cluster.key")


@case
def files_of_another_cluster_are_rejected(cluster):
    cluster.mqadmin("initCluster", "--dir", "other", "--no-context", "--host", ",".join(cluster.hosts[:3]))
    assert cluster.run("sh", "other/deploy.sh", code=1).count("has another cluster key") == 3


@case
def host_with_a_server_of_its_own_is_rejected(cluster):
    spare = cluster.hosts[3]
    cluster.mqadmin("initCluster", "--dir", "third", "--no-context", "--host", ",".join(cluster.hosts[1:4]))
    cluster.on(spare, "systemctl enable orbitmq-namesrv")
    assert "already runs orbitmq-namesrv" in cluster.run("sh", "third/deploy.sh", f"root@{spare}", code=1)
    cluster.on(spare, "systemctl disable orbitmq-namesrv")


@case
def host_and_replica_group_are_added(cluster):
    def new_group_has_messages():
        cluster.journals.catch_up()
        return any(position[0] == "broker-b" for position in cluster.journals.acked.values())

    before = cluster.process_ids()
    assert "needs a restart" not in cluster.deploy(*cluster.init("--host", cluster.hosts[3], "--groups", 2))
    cluster.broker_count = 6
    eventually(lambda: cluster.mqadmin("extendTopics", *CLUSTER, "-bn", "broker-b", "--all"), interval=1)
    until(new_group_has_messages, 2 * TIMEOUT, "broker-b acknowledges a message")
    cluster.expect_service()
    assert before < cluster.process_ids()


@case
def prometheus_can_scrape_every_server(cluster):
    promtool = unpack_prometheus(WORK / "prometheus") / "promtool"
    assert "rules found" in cluster.run(promtool, "check", "config", "cluster/prometheus/prometheus.yml")
    assert [scrape(target)[0] for target in cluster.targets()] == [200] * 9


@case
def certificates_and_keys_are_replaced_without_a_restart(cluster):
    host, before = cluster.hosts[0], cluster.process_ids()
    certificate = cluster.files / f"hosts/{host}/server.pem"
    certificate.unlink()
    assert cluster.init() == [host]
    cluster.deploy(f"root@{host}")
    for port in PORTS.values():
        until(lambda: ssl.get_server_certificate((host, port)) == certificate.read_text(),
              what=f"port {port} has the new certificate", interval=0.5)
    cluster.run("cp", "-a", "cluster", "outdated")
    assert "no rotation of the CA" in cluster.script("rotate", "ca", "switch", code=1)
    assert "the rotation is complete" in cluster.script("rotate", "key")
    cluster.rotate_ca()
    cluster.expect_console(host)
    assert "needs a restart" not in cluster.deploy(*cluster.init())
    key = cluster.home / f"outdated/hosts/{host}/cluster.key"
    current = (cluster.files / "cluster.key").read_text()
    for text, error in ((f"{key.read_text()}\naccept {current}", "has retired"), (current, "another CA")):
        key.write_text(text)
        assert error in cluster.run("sh", "outdated/deploy.sh", host, code=1)
    cluster.expect_service()
    assert cluster.process_ids() == before


@case
def password_is_replaced(cluster):
    update = ("updateUser", *CLUSTER, "-u", "shop", "-p", "second-password")
    cluster.mqadmin(*update, "--keep-previous-seconds", 3600)
    previous, cluster.sender = cluster.sender, cluster.start_sender("second-password", 1_000_000)
    previous.stdin.close()
    assert previous.wait() == 0
    cluster.mqadmin(*update)
    cluster.client("send", "shop", "first-password").wait_for("^failed")
    cluster.expect_service()


@case
def disk_of_a_master_and_a_controller_is_replaced(cluster):
    host = cluster.master("broker-a").split(":")[0]
    for server in cluster.servers(host):
        cluster.await_can_stop(host, server)
    cluster.on(host, "systemctl stop 'orbitmq-*' && rm -r /var/lib/orbitmq/*")
    assert "is not running" in cluster.deploy(host)
    cluster.expect_progress()
    cluster.expect_grpc_progress()
    assert "is stopped" in cluster.script("restart", code=1)
    cluster.on(host, "cd /etc/systemd/system/multi-user.target.wants && systemctl start orbitmq-*")
    cluster.expect_service()


@case
def every_server_restarts_and_keeps_its_run_time_changes(cluster):
    cluster.mqadmin("drainBroker", "-b", "broker-b", code=5)  # No group reads the gRPC client's topic.
    cluster.mqadmin("updateNamesrvConfig", "-k", "waitSecondsForService", "-v", 7)
    controllers = ("-a", ";".join(f"{host}:9878" for host in cluster.hosts[:3]))
    cluster.mqadmin("updateControllerConfig", *controllers, "-k", "enableElectUncleanMaster", "-v", "true")
    cluster.edit("all-brokers.conf", "autoCreate", "fileReserveTime=100\nautoCreate")
    assert "did you mean fileReservedTime" in cluster.run("sh", "cluster/deploy.sh", *cluster.init(), code=1)
    cluster.edit("all-brokers.conf", "fileReserveTime", "fileReservedTime")
    changed = cluster.init()
    assert "run deploy.sh first" in cluster.script("restart", code=1)
    assert cluster.deploy(*changed).count("needs a restart") == 6
    assert cluster.deploy().count("needs a restart") == 6
    before = cluster.process_ids()

    def expect_setting(count, key, value, *command):
        output = eventually(lambda: cluster.mqadmin(*command), interval=0.5)
        assert re.findall(rf"^{key}\s*=\s*(\S+)", output, re.M) == [value] * count, output

    # While broker-b is drained, the producers have no other group to turn to.
    assert "Restarted servers: 6." in cluster.script("restart")
    assert len(before & cluster.process_ids()) == 3, "the NameServers had no reason to restart"
    assert "No server needed a restart" in cluster.script("restart")
    assert "Restarted servers: 11." in cluster.script("restart", "--all", "--linger", 1)
    expect_setting(3, "waitSecondsForService", "7", "getNamesrvConfig")
    expect_setting(3, "enableElectUncleanMaster", "true", "getControllerConfig", *controllers)
    cluster.mqadmin("updateControllerConfig", *controllers, "-k", "enableElectUncleanMaster", "-v", "false")
    for host in (host for host in cluster.hosts if "broker-b" in cluster.servers(host)):
        expect_setting(1, "brokerPermission", "4", "getBrokerConfig", "-b", f"{host}:10921")
        expect_setting(1, "fileReservedTime", "100", "getBrokerConfig", "-b", f"{host}:10921")
    cluster.mqadmin("drainBroker", "-b", "broker-b", "--undo")
    cluster.expect_service()
    assert not before & cluster.process_ids() and len(set(cluster.masters())) == 2


@case
def upgrade_stops_at_a_broken_release_and_completes_with_a_good_one(cluster):
    broken = cluster.build_release(2, broker='#!/bin/sh\ntest "$1" != -c\n')
    before = cluster.process_ids()
    output = cluster.script("restart", "--linger", 1, "--install", *broken, code=1)
    assert "broker-a on mq1 did not start" in output, output
    assert len(before - cluster.process_ids()) == 2, "only the NameServer and one broker were stopped"
    cluster.expect_progress()
    cluster.expect_grpc_progress()
    good = cluster.build_release(3)
    output = cluster.script("restart", "--linger", 1, "--install", *good)
    # systemd may already have restarted the failing broker with the good program.
    assert re.search("Restarted servers: 1[01].(?s:.*)The format level is unchanged", output), output
    assert "No server needed a restart" in cluster.script("restart", "--install", *good)
    cluster.expect_service()
    assert not before & cluster.process_ids() and len(set(cluster.masters())) == 2


@case
def secrets_of_a_stolen_host_stop_working(cluster):
    stolen = cluster.hosts[3]
    skip, files = ("--skip", stolen), f"hosts/{stolen}"
    cluster.run("cp", "-a", "cluster", "before-theft")
    passwords = {account: cluster.password(account) for account in ("admin", "recovery")}
    cluster.on(stolen, "systemctl stop 'orbitmq-*'")
    assert "is not a host" in cluster.script("rotate", "--skip", "mq44", "key", code=2)
    assert "  admin\n  billing\n  shop\n  web\n" in cluster.script("rotate", *skip, "key")
    # The scripts remember the host, although it still accepts ssh.
    cluster.script("rotate", "admin")
    cluster.rotate_ca()
    assert f"== {stolen}" not in cluster.deploy()
    assert "is skipped" in cluster.script("deploy", stolen, code=1)
    for name in ("cluster.key", "server.key"):
        before = cluster.run("cat", f"before-theft/{files}/{name}")
        assert cluster.on(stolen, f"cat /etc/orbitmq/{name}") == before
    cluster.run("openssl", "verify", "-CAfile", "cluster/ca.pem", f"before-theft/{files}/server.pem", code=2)
    for address in (f"{host}:{port}" for host in cluster.hosts[:3] for port in (9876, 9878, 10911)):
        for account, password in passwords.items():
            assert cluster.accepts(address, account, cluster.password(account)), (address, account)
            assert not cluster.accepts(address, account, password), (address, account)
    cluster.on(stolen, WIPE)
    (cluster.files / "skipped" / stolen).unlink()
    cluster.deploy(stolen)
    cluster.expect_service()
    cluster.script("restart", "--linger", 1)
    cluster.expect_service()


@case
def no_send_failed_and_no_message_is_lost(cluster):
    cluster.finish_load("broker-a", "broker-b")
    cluster.expect_grpc_progress()
    cluster.grpc_sender.kill()
    sent = {line.split()[1] for line in cluster.grpc_outcomes if line.startswith("sent")}
    stored = cluster.mqadmin("consume", "-t", GRPC_TOPIC, "--until-end", "--json")
    assert_none([message_id for message_id in sent if message_id not in stored])
    failed = collections.Counter(line for line in cluster.grpc_outcomes if line.startswith("failed"))
    print(f"        gRPC: {len(sent)} messages acknowledged and stored", *failed.items(), sep="\n        ")


@case
def bucket_is_added_and_restores_the_lost_cluster(cluster):
    s3 = S3Server(cluster.sandbox, tls=True, tls_host=Hub.address)
    cluster.variables = s3.environment
    changed = cluster.init("--bucket", s3.address("mq"))
    cluster.variables = {}
    assert cluster.deploy(*changed).count("needs a restart") == 6
    cluster.script("restart", "--linger", 0)
    cluster.await_health(6)
    prepare_restore(cluster)

    def timers():
        command = "systemctl list-units --state=active 'orbitmq-*.timer'"
        return [(host, group) for host in cluster.hosts
                for group in re.findall(r"backup@(\S+)\.timer", cluster.on(host, command))]

    def back_up(host, group):
        cluster.on(host, f"systemctl start --wait orbitmq-backup@{group}")
        assert "rocketmq_backup_timestamp" in scrape(f"{host}:{PORTS[group] - 10911 + 5557}")[1]

    scheduled = timers()
    assert sorted(group for _, group in scheduled) == ["broker-a", "broker-b"], scheduled
    for host, group in scheduled:
        back_up(host, group)
    for host in cluster.hosts:
        cluster.on(host, f"systemctl stop 'orbitmq-*' && {WIPE}")
    cluster.deploy()
    cluster.run("sh", "cluster/restore.sh", "--yes", "--user", "root")
    check_restore(cluster)
    assert timers() == scheduled
    back_up(*scheduled[0])


if __name__ == "__main__":
    WORK.mkdir(parents=True, exist_ok=True)
    os.environ.setdefault("TMPDIR", str(WORK))  # /tmp may be an overlay itself, or too small.
    # The downloads need the host's network.
    subprocess.run(["unshare", "--mount", MACHINE, "image", WORK / "debian"], check=True)
    unpack_prometheus(WORK / "prometheus")
    provide_s3_server()
    if not (WORK / "grpc-python").exists():
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-deps",
                        "--only-binary", ":all:", "-r", PROJECT / "test/interop/grpc/requirements.txt",
                        "--target", WORK / "grpc-python"], check=True)
    isolate("--net", "--mount", scratch=True)
    make_hub()
    sys.exit(run_in_order(lambda sandbox: [Cluster(sandbox)],
                          lambda workdir: MachineSandbox(workdir, (None, None, CLIENT))))
