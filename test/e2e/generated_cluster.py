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
import time
import urllib.error
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, case, eventually, isolate, run_cases
from harness.network import Host, Hub, make_hub
from harness.s3_server import S3Server, provide_s3_server

BIN = pathlib.Path(sys.argv[1]).resolve()
PROJECT = pathlib.Path(__file__).resolve().parents[2]
SMALL_FILES = "mappedFileSizeCommitLog=16777216\nmaxHashSlotNum=1000\nmaxIndexNum=40000\n"
# Stand-ins for the programs that restore.sh uses. A host's files and data are in machines/HOST.
STAND_INS = {"ssh": """#!/bin/sh
export MACHINE="$HOME/machines/$1"
sed -E "s#/(etc|var/lib)/orbitmq#$MACHINE#g" |
  nsenter --net="$(cat "$MACHINE.net")" unshare --uts sh -c "hostname $(cat "$MACHINE/name"); $2"
""", "systemctl": """#!/bin/sh
cd "$MACHINE"
verb=$1
shift
for unit in "$@"; do
  case $unit in
    orbitmq-namesrv) name=namesrv program=mqnamesrv ;;
    orbitmq-broker@*) name=${unit#*@} program=mqbroker ;;
    *) continue ;;
  esac
  if [ "$verb" = stop ]; then
    flock -n "$name.pid" true || kill "$(cat "$name.pid")"
    flock "$name.pid" true
  elif flock -n "$name.pid" true; then
    env $(sed -n 's/^Environment=//p' "$unit.service.d/cluster.conf") \\
      flock -F "$name.pid" "$program" --strict -c "$name.conf" >>"$name.log" 2>&1 &
    echo $! >"$name.pid"
  fi
done
"""}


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
        self.variables = {}

    def run(self, *command, code=0, timeout=5 * TIMEOUT):
        """Returns the standard output, or the standard error of an expected failure."""
        path = f"{self.home}/bin:{BIN}:{os.environ['PATH']}"
        result = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False,
                                timeout=timeout, stdin=subprocess.DEVNULL, cwd=self.home,
                                env={"PATH": path, "HOME": self.home, **self.variables})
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

    def password(self, account):
        return (self.files / f"{account}.credentials").read_text().split("=")[-1].strip()

    def accepts(self, address, user, password):
        result = subprocess.run([BIN / "mqadmin", "limits", "-b", address, "--tls-ca", self.files / "ca.pem"],
                                env={"ORBITMQ_ACCESS_KEY": user, "ORBITMQ_SECRET_KEY": password,
                                     "NAMESRV_ADDR": address}, capture_output=True, check=False)
        assert result.returncode in (0, 4), result
        return result.returncode == 0

    def masters(self):
        return re.findall(r"MasterAddr\s+([^:]+)", self.mqadmin("getSyncStateSet"))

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
                exposed = step == "finish" and secret == "--cluster-key"
                assert output.endswith("did not create:\n  admin\n") == exposed, output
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
    admin.init("--shared-name", "MQ.example.com", "--console", "10.0.0.2")
    for name in ("mq1.example.com/server", "10.0.0.2/server", "10.0.0.2/console"):
        admin.run(*verify[:-1], "mq.example.com", f"cluster/hosts/{name}.pem")
    admin.run(*verify, "cluster/hosts/mq1.example.com/server.pem")
    # This is also true of a password that the operator writes into an option.
    admin.edit("all-brokers.conf", "autoCreate",
               'innerClientAuthenticationCredentials={"accessKey":"a","secretKey":"hunter2"}\nautoCreate')
    admin.init()
    on_hosts = "".join(text for name, text in admin.contents().items() if name.startswith("hosts/"))
    assert not any(secret in on_hosts for secret in ("hunter2", *map(admin.password, ("admin", "recovery"))))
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
    admin.expect_rejection("is one of the hosts", "--shared-name", "a")
    admin.expect_rejection("is not the name or IP address", "--shared-name", "mq:8081")
    admin.expect_rejection("is not a host that runs", "--console", "e")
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
    small = "--set=" + ",".join(SMALL_FILES.split())
    brokers = []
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
        brokers += servers if program == "mqbroker" else []
    admin.await_health(6)
    # A new cluster raises its own format level.
    admin.mqadmin("updateTopic", "-c", "DefaultCluster", "-t", "chat", "-a", "+message.type=LITE")
    admin.mqadmin("updateTopic", "-c", "DefaultCluster", "-t", "orders")
    eventually(lambda: admin.mqadmin("sendMessage", "-t", "orders", "-p", "hello"), interval=0.5)
    assert admin.mqadmin("consume", "-t", "orders", "-c", 1).split() == ["hello"]
    assert [scrape(target)[0] for target in admin.targets()] == [200] * 9
    admin.mqadmin("balanceMasters", "--avoid", hosts[0].address)
    admin.await_health(6)
    admin.mqadmin("balanceMasters", "--avoid", hosts[1].address)
    assert hosts[1].address not in admin.masters()
    admin.await_health(6)
    admin.mqadmin("balanceMasters")
    assert len(set(admin.masters())) == 2
    before, recovery = admin.contents(), admin.password("recovery")
    admin.rotate_secrets(deploy)
    for address in (f"{host.address}:{port}" for host in hosts for port in (9876, 9878, 10911)):
        assert admin.accepts(address, "recovery", admin.password("recovery"))
        assert not admin.accepts(address, "recovery", recovery)
    kept = [name for name, _ in before.items() & admin.contents().items() if name.endswith((".key", ".pem"))]
    assert not kept, kept
    # A controller must not mistake the security options in its file for errors.
    admin.mqadmin("updateControllerConfig", "-k", "notifyBrokerRoleChanged", "-v", "true")
    admin.await_health(6)
    for broker in brokers:
        broker.kill()
    for port in (9876, 9878):
        assert admin.accepts(f"{hosts[0].address}:{port}", "recovery", admin.password("recovery"))


@case
def bucket_is_validated_and_remembered(sandbox):
    admin, bucket = Workstation(sandbox), ("--bucket", "s3://data/mq/?region=eu-west-1")
    admin.init("--host", "a,b,c,d", "--groups", 2)
    admin.expect_rejection("must not contain credentials", "--bucket", "s3://id:secret@data")
    admin.expect_rejection("readable PEM file", "--bucket", "s3://data?caFile=cluster/layout.conf")
    key = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "hunter2"}
    for message, admin.variables in (("session token", key | {"AWS_SESSION_TOKEN": "t"}),
                                     ("lacks a valid", {"AWS_ACCESS_KEY_ID": "id"}),
                                     ("add endpoint to the", {"AWS_ENDPOINT_URL": "https://s3.example.com"})):
        admin.expect_rejection(message, *bucket)
    admin.variables = {}
    assert "own roles" in admin.run("sh", "-c", 'mqadmin initCluster --dir cluster "$@" 2>&1', "-", *bucket)
    files = admin.contents()
    assert "AWS_" not in "".join(files.values())
    assert {"tieredStoreUrl=s3://data/mq/archive?region=eu-west-1",
            "tieredStoreFileReservedTime=720"} <= set(files["hosts/a/broker-a.conf"].split())
    scheduled = [re.search("scheduled='(.*)'", files[f"hosts/{host}/backup.env"])[1] for host in "abcd"]
    assert scheduled == ["", "", "broker-b", "broker-a"], scheduled
    admin.variables = key
    assert admin.init() == [], "only --bucket takes credentials"
    assert admin.init(*bucket) == list("abcd")
    admin.variables = {}
    admin.edit("all-brokers.conf", "tieredStoreFileReservedTime=720", "")
    assert admin.init(*bucket) == list("abcd") and "tieredStore" not in admin.contents()["all-brokers.conf"]
    holders = {name.split("/")[-1] for name, text in admin.contents().items() if "hunter2" in text}
    assert holders == {"s3-credentials"}, holders
    admin.expect_rejection("are in s3://data/mq;", "--bucket", "s3://data/other")
    for name in ("s3-credentials", "bucket.url"):
        (admin.files / name).unlink()
        admin.expect_rejection(f"{name} is missing", code=1)


def prepare_restore(admin):
    """Stores a message on each of two groups, and adds a user."""
    admin.mqadmin("updateTopic", "-c", "DefaultCluster", "-t", "saved")
    admin.mqadmin("createUser", "-c", "DefaultCluster", "-u", "saver", "-p", "saver-password")
    for group in ("broker-a", "broker-b"):
        send = ("sendMessage", "-t", "saved", "-b", group, "-i", 0, "-p", group)
        eventually(lambda: admin.mqadmin(*send), interval=0.5)


def check_restore(admin):
    eventually(lambda: admin.mqadmin("archive", "-c", "DefaultCluster", "--resume"), interval=0.5)
    admin.mqadmin("archive", "-c", "DefaultCluster", "--verify")  # The brokers list the bucket.
    admin.await_health(6)
    assert "saver" in admin.mqadmin("listUser", "-c", "DefaultCluster")
    assert sorted(admin.mqadmin("consume", "-t", "saved", "-c", 2).split()) == ["broker-a", "broker-b"]


class StandInCluster(Workstation):
    """Three hosts whose servers are plain processes, behind the STAND_INS."""

    def __init__(self, sandbox):
        super().__init__(sandbox)
        self.hosts = [Host(sandbox, number) for number in (21, 22, 23)]
        self.machines = self.home / "machines"
        (self.home / "bin").mkdir()
        for name, script in STAND_INS.items():
            (self.home / "bin" / name).touch(0o755)
            (self.home / "bin" / name).write_text(script)

    def on(self, host, command, **options):
        return self.run("sh", "-c", 'echo "$1" | ssh "$0" sh', host, command, **options)

    def deploy_new_machines(self, generation):
        shutil.rmtree(self.machines, ignore_errors=True)
        shutil.copytree(self.files / "hosts", self.machines)
        for host in self.hosts:
            home = self.machines / host.address
            for path in filter(pathlib.Path.is_file, home.rglob("*")):
                path.write_text(re.sub("/(etc|var/lib)/orbitmq", str(home), path.read_text()))
            (home / "name").write_text(f"{generation}-{host.link}")
            (self.machines / f"{host.address}.net").write_text(host.namespace)
            self.on(host.address, "systemctl start orbitmq-namesrv")
        for host in self.hosts:
            self.on(host.address, "systemctl start orbitmq-broker@broker-a orbitmq-broker@broker-b")
        self.await_health(6)

    def kill_servers(self):
        for path in self.machines.glob("*/*.pid"):
            self.run("sh", "-c", 'flock -n "$0" true || kill -KILL "$(cat "$0")"; flock "$0" true', path)


@case
def lost_cluster_is_restored_from_its_bucket(sandbox):
    admin, s3 = StandInCluster(sandbox), S3Server(sandbox, tls=True, tls_host=Hub.address)
    hosts, first = admin.hosts, admin.hosts[0].address
    admin.variables = s3.environment
    admin.init("--host", ",".join(host.address for host in hosts), "--groups", 2, "--prometheus", Hub.address,
               "--bucket", s3.address("mq"))
    admin.variables = {}
    admin.edit("all-brokers.conf", "autoCreate", f"{SMALL_FILES}autoCreate")
    admin.init()

    def back_up(words, host=first, **options):
        return admin.on(host, f"sh /etc/orbitmq/backup.sh {words}", **options)

    try:
        admin.deploy_new_machines("old")
        assert "found no backup" in admin.run("sh", "cluster/restore.sh", "--yes", code=1)
        prepare_restore(admin)
        assert "does not back up" in back_up("broker-a", hosts[1].address, code=1)
        assert "rocketmq_backup" not in scrape(f"{first}:5557")[1]
        for group in ["broker-a"] * 8 + ["broker-b"]:
            back_up(group)
        stamp = re.search(r"^rocketmq_backup_timestamp_seconds\S* (\d+)", scrape(f"{first}:5557")[1], re.M)
        assert abs(int(stamp[1]) - time.time()) < 2 * TIMEOUT
        backups = s3.list("mq/backups/broker-a/manifests/")
        assert len(backups) == 7, backups
        admin.kill_servers()
        assert "is not ready" in back_up("broker-a", code=1)

        admin.deploy_new_machines("new")
        assert "does not continue" in back_up("broker-a --take-over", code=2)
        assert s3.list("mq/backups/broker-a/manifests/") == backups
        # This makes the new controllers' users conflict with the restored ones.
        admin.mqadmin("createUser", "-c", "DefaultCluster", "-u", "hasty", "-p", "hasty-password")
        assert "pass --yes" in admin.run("sh", "cluster/restore.sh", code=1)
        assert "name one group" in admin.run("sh", "cluster/restore.sh", "--id", 2, code=1)
        # The restore fails halfway, and is repeated.
        obstacle = admin.machines / hosts[1].address / "broker-b/restore_incomplete"
        obstacle.mkdir()
        assert "same command again" in admin.run("sh", "cluster/restore.sh", "--yes", code=3)
        obstacle.rmdir()
        assert "archive -c DefaultCluster --resume" in admin.run("sh", "cluster/restore.sh", "--yes")
        check_restore(admin)
        assert "hasty" not in admin.mqadmin("listUser", "-c", "DefaultCluster")
        for group in ("broker-a", "broker-b"):
            back_up(group)

        # The controllers survive this time, so their users stay.
        admin.mqadmin("createUser", "-c", "DefaultCluster", "-u", "later", "-p", "later-password")
        assert "restored backup 4 " in admin.run("sh", "cluster/restore.sh", "--yes", "--id", 4, "broker-a")
        check_restore(admin)
        assert "later" in admin.mqadmin("listUser", "-c", "DefaultCluster")
        back_up("broker-a")
    finally:
        admin.kill_servers()


if __name__ == "__main__":
    provide_s3_server()
    isolate("--net")
    make_hub()
    sys.exit(run_cases(names=sys.argv[2:]))
