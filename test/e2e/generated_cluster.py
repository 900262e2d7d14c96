#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks the files of `mqadmin initCluster`, and starts them as plain processes. Requires root.

usage: generated_cluster.py BIN_DIR [CASE...]
"""

import json
import os
import pathlib
import re
import shutil
import stat
import subprocess
import sys
import urllib.error
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, case, eventually, isolate, run_cases
from harness.network import Host, Hub, make_hub

BIN = pathlib.Path(sys.argv[1]).resolve()
PROJECT = pathlib.Path(__file__).resolve().parents[2]


def scrape(target):
    """Returns the HTTP status and the body."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://{target}/metrics", timeout=TIMEOUT) as page:
            return page.status, page.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


class Workstation:
    """The administrator's machine, with the cluster's directory and context."""

    def __init__(self, sandbox):
        self.home = pathlib.Path(sandbox.workdir)
        self.files = self.home / "cluster"

    def run(self, *command, code=0):
        """Returns the standard output, or the standard error of an expected failure."""
        path = f"{self.home}/bin:{BIN}:{os.environ['PATH']}"
        result = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False,
                                timeout=5 * TIMEOUT, stdin=subprocess.DEVNULL, cwd=self.home,
                                env={"PATH": path, "HOME": self.home})
        assert result.returncode == code, result
        return result.stderr if code else result.stdout

    def mqadmin(self, *args, **options):
        return self.run("mqadmin", *args, "--context", "secure", **options)

    def init(self, *args):
        """Returns the hosts that changed."""
        return json.loads(self.mqadmin("initCluster", "--dir", self.files, "--json", *args))["changedHosts"]

    def expect_rejection(self, message, *args, code=2):
        before = self.contents()
        error = self.mqadmin("initCluster", "--dir", self.files, *args, code=code)
        assert message in error and self.contents() == before, error

    def contents(self):
        return {str(path.relative_to(self.files)): path.read_text()
                for path in self.files.rglob("*") if path.is_file()}

    def edit(self, name, old, new):
        (self.files / name).write_text((self.files / name).read_text().replace(old, new))

    def targets(self):
        return re.findall(r'- "(.*)"', (self.files / "prometheus/prometheus.yml").read_text())

    def await_health(self, broker_count):
        def healthy():
            report = self.mqadmin("doctor")
            assert f"3 NameServers, 3 controllers, {broker_count} brokers" in report, report
            # Disk usage depends on the machine.
            assert not re.search("^WARNING(?!.*disk)", report, re.M), report

        eventually(healthy, interval=0.5)

    def rotate_secrets(self, deploy):
        """Replaces the cluster key and the CA. `deploy` copies the hosts' directories."""
        for step in ("add", "switch", "retire", "finish"):
            for secret in ("--cluster-key", "--ca"):
                output = eventually(lambda: self.mqadmin("rotateSecrets", "--dir", self.files, secret),
                                    interval=0.5)
                assert f"Step: {step}" in output, output
            assert self.init() == []
            deploy()


@case
def each_host_gets_only_its_own_secrets(sandbox):
    admin, hosts = Workstation(sandbox), ("--host", "MQ1.example.com,10.0.0.2,fd00::3")
    assert admin.init(*hosts, "--dry-run") and not list(admin.home.iterdir())
    assert admin.init(*hosts) == ["mq1.example.com", "10.0.0.2", "fd00::3"]
    files = admin.contents()
    for path in (admin.files, *admin.files.rglob("*")):
        assert stat.S_IMODE(path.stat().st_mode) == (0o700 if path.is_dir() else 0o600), path
    keys = [text for text in files.values() if "PRIVATE KEY" in text]
    assert len(keys) == len(set(keys)) == 5, "the CA, the administrator and each host have one key"
    verify = ("openssl", "verify", "-CAfile", "cluster/ca.pem", "-verify_hostname", "mq1.example.com")
    admin.run(*verify, "cluster/hosts/mq1.example.com/server.pem")
    admin.run(*verify, "cluster/hosts/10.0.0.2/server.pem", code=2)
    options = admin.run("mqbroker", "--strict", "-p", "-c", "cluster/hosts/fd00::3/broker-a.conf").split()
    assert {"flushDiskType=SYNC_FLUSH", "minInSyncReplicas=2", "allAckInSyncStateSet=true",
            "cleanFileForciblyEnable=false", "tls.server.mode=enforcing", "authorizationEnabled=true",
            "clusterKeyFile=/etc/orbitmq/cluster.key", "bindAddress=::"} <= set(options), options
    assert files["prometheus/alerts.yaml"] == (PROJECT / "distribution/monitoring/alerts.yaml").read_text()
    assert "[fd00::3]:5557" in admin.targets()


@case
def rerun_changes_only_what_is_new(sandbox):
    admin = Workstation(sandbox)
    admin.init("--host", "a,b,c")
    before = admin.contents()
    assert admin.init("--host", "c,b") == [] and admin.contents() == before
    assert admin.init("--host", "d,a") == [] and not (admin.files / "hosts/d").exists()
    assert admin.init("--host", "e", "--groups", 2) == ["a", "d", "e"]
    (admin.files / "hosts/b/server.pem").unlink()
    assert admin.init() == ["b"]
    changed = {name for name, _ in before.items() - admin.contents().items()}
    assert changed == {"layout.conf", "prometheus/prometheus.yml", "hosts/b/server.pem"}, changed
    admin.files = admin.files.rename(admin.home / "moved")
    (admin.files / "ca.key").unlink()
    assert admin.init("--no-context") == []
    admin.edit("all-namesrvs.conf", "\n", "\norderMessageEnable=true\n")
    assert admin.init("--no-context") == ["a", "b", "c"]


@case
def mistakes_change_nothing(sandbox):
    admin = Workstation(sandbox)
    for host in ("../x", "..", "-oProxyCommand", "c:9876", "c;d", "c\nx=y", "0.0.0.0", "::", "10.0.0.256"):
        admin.expect_rejection("is not the name or IP address", "--host", f"a,b,{host}")
    admin.expect_rejection("a occurs twice", "--host", "a,b,A")
    admin.expect_rejection("at least three", "--host", "a,b")
    admin.init("--host", "a,b,c,d", "--groups", 2)
    admin.expect_rejection("already has 2", "--groups", 1)
    admin.expect_rejection("not in range", "--groups", 27)
    admin.expect_rejection("option --prometheus", "--prometheus", "monitor")
    for name in ("all-brokers.conf", "server.conf"):
        moved = (admin.files / name).rename(admin.home / name)
        admin.expect_rejection(f"{name} is missing", code=1)
        moved.rename(admin.files / name)
    admin.edit("server.conf", "/ca.pem", "/clients.pem")
    admin.expect_rejection("deploy.sh does not copy")
    admin.edit("server.conf", "/clients.pem", "/ca.pem")
    admin.edit("all-brokers.conf", "minInSyncReplicas=2", "minInSyncReplicas=3")
    admin.expect_rejection("less than the number of replicas")
    admin.edit("all-brokers.conf", "minInSyncReplicas", "listenPort")
    admin.expect_rejection("sets listenPort itself")
    admin.edit("layout.conf", "broker-b=", "broker-b=x,")
    admin.expect_rejection("layout.conf:5: add x")
    admin.edit("layout.conf", "broker-b", "#")
    admin.expect_rejection(f"delete {admin.files}/hosts/a/broker-b.conf", code=1)
    (admin.files / "layout.conf").unlink()
    admin.expect_rejection("layout.conf is missing", "--host", "c,b,a", code=1)


@case
def secured_server_names_the_remedy_for_a_rejected_scrape(sandbox):
    admin, host = Workstation(sandbox), Host(sandbox, 9)

    def start(prometheus):
        admin.mqadmin("initSecurity", "--dir", admin.files, "--prometheus", prometheus)
        server = sandbox.start(*host.inside(BIN / "mqnamesrv"), "-c", "cluster/server.conf", cwd=admin.home)
        server.await_boot()
        return server

    server = start("10.1.0.0/16")
    status, body = scrape(f"{host.address}:5558")
    assert status == 403 and f"add {Hub.address} to metricsAllowedAddresses" in body, body
    server.wait_for(f"metricsAllowedAddresses.*address={Hub.address}")
    server.kill()
    start(Hub.address)
    assert scrape(f"{host.address}:5558")[0] == 200


@case
def cluster_is_healthy_and_rotates_its_secrets(sandbox):
    admin, hosts = Workstation(sandbox), [Host(sandbox, number) for number in (11, 12, 13)]
    admin.init("--host", ",".join(host.address for host in hosts), "--groups", 2, "--prometheus", Hub.address)

    def deploy():
        shutil.copytree(admin.files / "hosts", admin.home / "hosts", dirs_exist_ok=True)

    deploy()
    small = "--set=mappedFileSizeCommitLog=16777216,maxHashSlotNum=1000,maxIndexNum=40000"
    for name, program, *args in (("namesrv", "mqnamesrv"), ("broker-a", "mqbroker", small),
                                 ("broker-b", "mqbroker", small)):
        servers = []
        for host in hosts:
            home = admin.home / "hosts" / host.address
            conf = home / f"{name}.relocated"
            conf.touch(0o600)
            conf.write_text(re.sub("/(etc|var/lib)/orbitmq", str(home), (home / f"{name}.conf").read_text()))
            servers.append(sandbox.start(*host.inside(BIN / program), "--strict", "-c", conf, *args))
        for server in servers:
            server.await_boot()
    admin.await_health(6)
    # A new cluster raises its own format level.
    admin.mqadmin("updateTopic", "-c", "DefaultCluster", "-t", "chat", "-a", "+message.type=LITE")
    admin.mqadmin("updateTopic", "-c", "DefaultCluster", "-t", "orders")
    eventually(lambda: admin.mqadmin("sendMessage", "-t", "orders", "-p", "hello"), interval=0.5)
    assert admin.mqadmin("consume", "-t", "orders", "-c", 1).split() == ["hello"]
    assert [scrape(target)[0] for target in admin.targets()] == [200] * 9
    before = admin.contents()
    admin.rotate_secrets(deploy)
    kept = [name for name, _ in before.items() & admin.contents().items() if name.endswith((".key", ".pem"))]
    assert not kept, kept
    # A controller must not mistake the security options in its file for errors.
    admin.mqadmin("updateControllerConfig", "-k", "notifyBrokerRoleChanged", "-v", "true")
    admin.await_health(6)


if __name__ == "__main__":
    isolate("--net")
    make_hub()
    sys.exit(run_cases(names=sys.argv[2:]))
