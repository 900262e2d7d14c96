#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operating/rotation.md on real servers while the SDK sends. The cases build on each other.

usage: rotation.py BIN_DIR E2E_CLIENT
"""

import json
import os
import pathlib
import re
import shutil
import socket
import ssl
import subprocess
import sys
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, Sandbox, eventually, free_ports, run_in_order

BIN, CLIENT = (pathlib.Path(path).resolve() for path in sys.argv[1:3])
HOST = "127.0.0.1"
SECRETS = ("--cluster-key", "--ca")


def run(*command, succeeds=True):
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False,
                            timeout=TIMEOUT, stdin=subprocess.DEVNULL,
                            env={"PATH": os.environ["PATH"], "XDG_CONFIG_HOME": "/nonexistent"})
    assert succeeds is None or (result.returncode == 0) == succeeds, result
    return result.stdout if succeeds else result.stdout + result.stderr


class Server:
    """A server with its own copy of the security files."""

    def __init__(self, cluster, name, program):
        self.cluster, self.program, self.home = cluster, program, cluster.root / name
        self.port, self.metrics = free_ports(3) + 2, free_ports(1)  # A broker also listens two ports lower.
        self.address, self.tls_ports, self.process = f"{HOST}:{self.port}", [self.port], None
        self.home.mkdir()
        self.receive("cluster.key", "ca.pem", "server.pem", "server.key")

    def receive(self, *names):
        for name in names:
            shutil.copy(self.cluster.files / name, self.home)

    def configure(self, *settings):
        secured = (self.cluster.files / "server.conf").read_text()
        (self.home / "conf").write_text("\n".join([
            secured.replace(str(self.cluster.files), str(self.home)), f"bindAddress={HOST}",
            "tls.server.need.client.auth=optional", "metricsExporterType=PROM",
            f"metricsPromExporterPort={self.metrics}", *settings]))

    def start(self):
        self.process = self.cluster.sandbox.start(BIN / self.program, "-c", self.home / "conf")
        return self.process


class Sender:
    def __init__(self, cluster, password):
        self.journal = cluster.root / f"{password}.journal"
        self.process = cluster.sandbox.start(
            "env", "ORBITMQ_ACCESS_KEY=shop", f"ORBITMQ_SECRET_KEY={password}", CLIENT, "journal",
            f"namesrv={cluster.namesrv.address}", "topic=T", f"file={self.journal}", "rate=50",
            "defaults=yes", "timeout_ms=10000", f"ca={cluster.files}/ca.pem")
        self.expect_progress()

    def expect_progress(self):
        self.process.skip_lines()
        self.process.wait_for("progress")
        failures = re.findall("^(?:failed|kept).*", self.journal.read_text(), re.M)
        assert not failures, failures

    def finish(self):
        self.expect_progress()
        self.process.kill()


class Cluster:
    """A NameServer, a controller and two replicas, with a backup and a copy of the original secrets."""

    def __init__(self, sandbox):
        self.sandbox, self.root = sandbox, pathlib.Path(sandbox.workdir)
        self.files, self.original = self.root / "security", self.root / "original"
        run(BIN / "mqadmin", "initSecurity", "--dir", self.files, "--no-context", "--host", "mq.invalid,::1")
        shutil.copytree(self.files, self.original)
        self.servers = [Server(self, "namesrv", "mqnamesrv"), Server(self, "controller", "mqcontroller"),
                        Server(self, "master", "mqbroker"), Server(self, "slave", "mqbroker")]
        self.namesrv, self.controller, self.master, self.slave = self.servers
        self.namesrv.configure(f"listenPort={self.namesrv.port}", f"kvConfigPath={self.namesrv.home}/kv.json")
        self.controller.configure(f"controllerDLegerPeers=n0-{self.controller.address}",
                                  "controllerDLegerSelfId=n0", "controllerDLegerGroup=g",
                                  f"controllerStorePath={self.controller.home}/data")
        for broker in (self.master, self.slave):
            replication, grpc = free_ports(1), free_ports(1)
            broker.tls_ports += [replication, grpc]
            broker.configure(
                f"listenPort={broker.port}", f"haListenPort={replication}", f"grpcServerPort={grpc}",
                f"brokerIP1={HOST}", "brokerName=broker-a", f"namesrvAddr={self.namesrv.address}",
                "enableControllerMode=true", f"controllerAddr={self.controller.address}",
                f"storePathRootDir={broker.home}/data", "mappedFileSizeCommitLog=16777216",
                "maxHashSlotNum=1000", "maxIndexNum=40000")
        for server in self.servers[:-1]:
            server.start().await_boot()
        eventually(lambda: self.mqadmin("updateTopic", "-c", "DefaultCluster", "-t", "T"))
        self.start_slave()
        eventually(lambda: self.set_password("createUser", "old-password"))
        # A case revokes U to force a reconnect. That closes only connections that were used with the right.
        for topic in ("T", "U"):
            self.mqadmin("grant", "-c", "DefaultCluster", "-u", "shop", "--producer", "-t", topic)
        self.sender = Sender(self, "old-password")
        run(BIN / "mqstore", "backup", self.master.home / "data", self.root / "backups")

    def mqadmin(self, *args, identity=None, **options):
        identity = identity or self.files
        return run(BIN / "mqadmin", *args, "-n", self.namesrv.address, "--tls-ca", self.files / "ca.pem",
                   "--credentials", self.files / "admin.credentials", "--tls-cert", identity / "admin.pem",
                   "--tls-key", identity / "admin.key", **options)

    def start_slave(self):
        def in_sync():
            state = self.mqadmin("getSyncStateSet", "-a", self.controller.address, "-b", "broker-a")
            assert re.search(rf"\bInSyncReplica:.*{self.slave.address}", state), state

        self.slave.start().await_boot()
        eventually(in_sync, interval=0.2)

    def set_password(self, command, password, *args):
        self.mqadmin(command, "-c", "DefaultCluster", "-u", "shop", "-p", password, *args)

    def rotate(self, secret, *args, **options):
        return self.mqadmin("rotateSecrets", "--dir", self.files, secret, *args, **options)

    def step(self, name, servers):
        """Takes this step for both secrets as soon as it is allowed, and copies the files to `servers`."""
        for secret in SECRETS:
            result = json.loads(eventually(lambda: self.rotate(secret, "--json"), interval=0.4))
            assert result["step"] == name and len(result["servers"]) == len(self.servers), result
            for server in servers:
                server.receive(*result["copyToServers"])

    def expect_rejection(self, server, reason):
        before = self.contents()
        for secret in SECRETS:
            output = self.rotate(secret, succeeds=False)
            assert re.search(f"{server.address} +{reason}", output), output
        assert self.contents() == before

    def contents(self):
        return {path.name: path.read_text() for path in self.files.iterdir()}

    def doctor(self):
        return self.mqadmin("doctor", succeeds=None)


def password_is_changed_with_an_overlap(cluster):
    cluster.set_password("updateUser", "new-password", "--keep-previous-seconds", 3600)
    previous, cluster.sender = cluster.sender, Sender(cluster, "new-password")
    previous.finish()
    cluster.set_password("updateUser", "new-password")
    cluster.sender.expect_progress()


def step_waits_for_a_server_without_the_files(cluster):
    cluster.step("add", [server for server in cluster.servers if server is not cluster.controller])
    cluster.expect_rejection(cluster.controller, "has not loaded")
    cluster.controller.receive("cluster.key", "ca.pem")


def step_waits_for_a_stopped_server_unless_it_is_skipped(cluster):
    assert cluster.slave.process.stop() == 0
    cluster.expect_rejection(cluster.slave, "cannot be checked")
    before = cluster.contents()
    for secret in SECRETS:
        eventually(lambda: cluster.rotate(secret, "--skip", cluster.slave.address, "--dry-run"), interval=0.4)
    assert cluster.contents() == before
    cluster.start_slave()
    assert len(re.findall("a rotation of the (cluster key|CA) is unfinished", cluster.doctor())) == 2


def interrupted_step_is_repeated(cluster):
    before = cluster.contents()
    assert "Step: switch" in cluster.rotate("--ca")
    (cluster.files / "admin.pem").rename(cluster.files / "admin.pem.tmp")
    for name in ("admin.pem", "ca.pem"):  # As if it had died after admin.key.
        (cluster.files / name).write_text(before[name])
    assert "Step: switch" in cluster.rotate("--ca")
    for name in ("server.pem", "admin.key", "admin.pem", "ca.pem"):  # As if it had died after server.key.
        (cluster.files / name).write_text(before[name])
    cluster.step("switch", cluster.servers[:-1])
    cluster.expect_rejection(cluster.slave, "has not loaded")
    cluster.slave.receive("cluster.key", "server.pem", "server.key")


def finished_rotation_leaves_only_the_new_secrets(cluster):
    cluster.mqadmin("topicList", identity=cluster.original)
    cluster.step("retire", cluster.servers)
    cluster.step("finish", [])
    cluster.mqadmin("topicList", identity=cluster.original, succeeds=False)
    assert not re.search("rotation|cluster key|certificate|the CA", cluster.doctor()), cluster.doctor()
    assert not list(cluster.files.glob("next-*"))
    for name in ("ca.key", "server.key", "admin.key"):
        assert cluster.contents()[name] != (cluster.original / name).read_text()
    trust = ssl.create_default_context(cafile=cluster.files / "ca.pem")
    assert len(trust.get_ca_certs()) == 1
    for port in (port for server in cluster.servers for port in server.tls_ports):
        for name in ("mq.invalid", "::1"):
            trust.wrap_socket(socket.create_connection((HOST, port), TIMEOUT), server_hostname=name).close()
    cluster.sender.expect_progress()


def client_reconnects_with_the_new_ca(cluster):
    # Retiring the CA closed all connections between the servers, which may have caused a failover.
    brokers = (cluster.master.process, cluster.slave.process)

    def disconnected():
        lines = [line for broker in brokers for line in iter(lambda: broker.next_line(0), None)]
        assert any("closing the connections of a user" in line for line in lines), lines

    for broker in brokers:
        broker.skip_lines()
    cluster.mqadmin("deleteAcl", "-c", "DefaultCluster", "-s", "User:shop", "-r", "Topic:U")
    eventually(disconnected)
    cluster.sender.expect_progress()
    cluster.sender.finish()


def old_backup_needs_the_retired_key(cluster):
    slave = cluster.slave
    assert slave.process.stop() == 0
    run(BIN / "mqstore", "restore", cluster.root / "backups", slave.home / "data", "--yes")
    primary, retired = cluster.contents()["cluster.key"].splitlines()
    assert retired == "retired " + (cluster.original / "cluster.key").read_text()
    (slave.home / "cluster.key").write_text(primary)
    slave.start().wait_for("add the line 'retired OLD_KEY'")
    assert slave.process.wait() != 0
    slave.receive("cluster.key")
    cluster.start_slave()


def expiring_certificate_is_exported_and_reported(cluster):
    files = cluster.files
    run("openssl", "req", "-x509", "-new", "-key", files / "server.key", "-days", 29, "-subj", "/CN=mq",
        "-CA", files / "ca.pem", "-CAkey", files / "ca.key", "-addext", "basicConstraints=CA:FALSE",
        "-addext", f"subjectAltName=IP:{HOST}", "-out", files / "server.pem")
    end = run("openssl", "x509", "-in", files / "server.pem", "-noout", "-enddate").strip().split("=")[1]

    def exported():
        for server in cluster.servers:
            with urllib.request.urlopen(f"http://{HOST}:{server.metrics}/metrics", timeout=TIMEOUT) as page:
                expiry = dict(re.findall(r'_certificate_expiry.*use="(\w+)".* (\d+)', page.read().decode()))
            assert int(expiry["server"]) == ssl.cert_time_to_seconds(end) < int(expiry["ca"]), expiry

    for server in cluster.servers:
        server.receive("server.pem")
    eventually(exported, interval=0.4)
    assert "and 3 more: the certificate /CN=mq expires within 29 days" in cluster.doctor(), cluster.doctor()


CASES = (password_is_changed_with_an_overlap, step_waits_for_a_server_without_the_files,
         step_waits_for_a_stopped_server_unless_it_is_skipped, interrupted_step_is_repeated,
         finished_rotation_leaves_only_the_new_secrets,
         client_reconnects_with_the_new_ca, old_backup_needs_the_retired_key,
         expiring_certificate_is_exported_and_reported)

if __name__ == "__main__":
    sys.exit(run_in_order(lambda sandbox: [Cluster(sandbox)], Sandbox, cases=CASES))
