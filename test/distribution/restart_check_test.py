#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What would go wrong at a server's next start is found while it still runs. Requires root.

usage: restart_check_test.py DISTRIBUTION_DIR BIN_DIR [CASE...]

A server of an earlier release is played by one whose file loses a line after it has started.
"""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from e2e.stub_broker import GET_CONFIG, GET_RUNTIME, StubBroker, encode_reply
from harness import TIMEOUT, Process, Sandbox, case, isolate, run_cases, until, wire
from harness.certificates import make_certificates
from harness.network import execute, make_hub
from harness.small_disk import SmallDisk

DISTRIBUTION, BIN = (pathlib.Path(path).resolve() for path in sys.argv[1:3])
OPEN, LOCAL, UNVERIFIED = "allowAnonymous=true", "bindAddress=127.0.0.1", "tls.client.authServer=false"
CONTROLLER = ("controllerDLegerGroup=g", "controllerDLegerSelfId=n0", "controllerStorePath=controller",
              "controllerDLegerPeers=n0-127.0.0.1:9878")
GET_ALL_TOPICS, GET_ALL_GROUPS, GET_CONSUMERS, GET_RUNNING_INFO = 21, 201, 203, 307


class Server:
    """Its file has a relative path, which only its own working directory resolves."""

    def __init__(self, site, program, *lines, name=None, flags=(), **options):
        self.site, self.program, self.file = site, program, site.home / f"{name or program}.conf"
        self.write(*lines)
        self.process = Process(site.bin / program, "-c", self.file.name, *flags, cwd=site.home, **options)
        site.started.append(self.process)
        self.process.await_boot()

    def write(self, *lines):
        self.file.write_text("".join(f"{line}\n" for line in lines))

    def check(self, *lines, code=1):
        """Checks a restart with these lines as the file; returns the output."""
        self.write(*lines)
        output = self.site.call(BIN / self.program, "--check-restart", self.process.pid, code=code)
        assert self.process.running() and (code or not output), output
        return output


class Site(Sandbox):
    def __init__(self, workdir):
        super().__init__(workdir)
        self.home, self.bin = pathlib.Path(workdir), BIN
        (self.home / "fake").mkdir()

    def call(self, *command, code=0):
        path = f"{self.home}/fake:{BIN}:{os.environ['PATH']}"
        result = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False, cwd="/",
                                timeout=TIMEOUT, env={"PATH": path, "HOME": self.home})
        assert result.returncode == code, result
        return result.stdout + result.stderr

    def fake(self, program, script):
        (self.home / "fake" / program).touch(0o755)
        (self.home / "fake" / program).write_text(f"#!/bin/sh\n{script}\n")

    def fake_systemd(self, units):
        """`units` maps names to running servers. Returns the file that records restarts."""
        restarts = self.home / "restarts"
        restarts.touch()
        ids = "".join(f"*{unit.removesuffix('.service')}*) echo {server.process.pid} ;;\n"
                      for unit, server in units.items())
        self.fake("systemctl", f'case "$*" in\nlist-units*) printf "%s loaded\\n" {" ".join(units)} ;;\n'
                               f'restart*) echo "$*" >>{restarts} ;;\n{ids}esac')
        self.fake("deb-systemd-invoke", f'echo "$*" >>{restarts}')
        return restarts

    def certificate(self, name):
        if not (self.home / "tls").exists():
            make_certificates(self.home / "tls")
        return f"tls.server.certPath=tls/{name}.pem", f"tls.server.keyPath=tls/{name}.key"


@case
def every_server_that_would_leave_the_network_or_not_start_is_found(site):
    for program, base in (("mqnamesrv", ()), ("mqcontroller", CONTROLLER), ("mqbroker", ("brokerName=a",))):
        server = Server(site, program, *base, OPEN)
        server.check(*base, OPEN, code=0)
        output = server.check(*base)
        assert "would leave the network" in output and OPEN in output and LOCAL in output, output
        assert server.file.name in output, output
        server.check(*base, LOCAL, code=0)
        output = server.check(*base, "bindAddress=0.0.0.0")
        assert "would refuse to start" in output and OPEN in output, output
        output = server.check(*base, "tls.enable=true", "tls.client.trustCertPath=missing.pem")
        assert "missing.pem" in output and "would leave the network" in output, output
        assert "not in range" in server.check(*base, "metricsPromExporterPort=70000", code=2)


@case
def servers_on_loopback_can_restart(site):
    Server(site, "mqnamesrv", "listenPort=9000").check("listenPort=9000", code=0)
    enforcing = "tls.server.mode=enforcing"
    Server(site, "mqbroker", enforcing, flags=("--standalone", "--console=off")).check(enforcing, code=0)


@case
def flags_environment_and_account_are_those_of_the_server(site):
    Server(site, "mqnamesrv", "listenPort=9001", flags=("--set", OPEN)).check(code=0)
    Server(site, "mqnamesrv", "listenPort=9002", env={"ORBITMQ_SET_ALLOW_ANONYMOUS": "true"}).check(code=0)
    site.home.chmod(0o777)
    site.home.parent.chmod(0o755)
    site.bin = site.home
    shutil.copy(BIN / "mqnamesrv", site.home)
    server = Server(site, "mqnamesrv", "kvConfigPath=own/kv.json", user="daemon")
    server.check(code=0)
    assert "server.key" in server.check(*site.certificate("server")), "only root can read the key"
    for process in (os.getpid(), server.process.pid, -1, 0):
        assert "not a running mqbroker" in site.call("mqbroker", "--check-restart", process, code=2)


@case
def certificates_of_nameservers_and_other_brokers_are_checked(site):
    trusting = ("tls.enable=true", "tls.client.trustCertPath=tls/ca.pem")
    Server(site, "mqnamesrv", *site.certificate("server"))
    base = ("namesrvAddr=127.0.0.1:9876;127.0.0.1:9000", "brokerName=a")  # The second is down.
    broker = Server(site, "mqbroker", *base, *trusting, UNVERIFIED)
    broker.check(*base, *trusting, code=0)
    output = broker.check(*base, "tls.server.mode=enforcing", "tls.server.trustCertPath=tls/ca.pem")
    assert "certificate of 127.0.0.1:9876" in output and "add tls.client.trustCertPath=tls/ca.pem" in output
    Server(site, "mqbroker", base[0], "brokerName=b", "listenPort=10921", "storePathRootDir=b",
           *site.certificate("other"), name="b")
    until(lambda: ":10921" in site.call("mqadmin", "clusterList", "-n", "127.0.0.1:9876"))
    output = broker.check(*base, *trusting)
    assert "certificate of 127.0.0.1:10921" in output and UNVERIFIED in output, output
    assert ":9876" not in output, output
    broker.check(*base, *trusting, UNVERIFIED, code=0)


@case
def broker_that_would_begin_to_apply_acls_is_found(site):
    (site.home / "cluster.key").touch(0o600)
    (site.home / "cluster.key").write_text("0123456789abcdef" * 4)
    users = (LOCAL, "authenticationEnabled=true", "clusterKeyFile=cluster.key")
    off = "authorizationEnabled=false"
    broker = Server(site, "mqbroker", *users, off)
    output = broker.check(*users)
    assert "would deny the users that have no ACL" in output and off in output, output
    for decision in (off, "authorizationEnabled=true"):
        broker.check(*users, decision, code=0)
    assert broker.process.stop() == 0
    Server(site, "mqbroker", *users).check(*users, code=0)


@case
def server_that_would_sign_with_another_key_is_found(site):
    for name, digits in (("same", "0123456789abcdef"), ("first", "0123456789abcdef"), ("other", "7" * 16)):
        (site.home / f"{name}.key").touch(0o600)
        (site.home / f"{name}.key").write_text(digits * 4)
    for program, *lines in (("mqnamesrv",), ("mqcontroller", *CONTROLLER), ("mqbroker",)):
        lines += [LOCAL, "authenticationEnabled=true"]
        server = Server(site, program, *lines, "clusterKeyFile=first.key")
        output = server.check(*lines, "clusterKeyFile=other.key")
        assert "would sign with another cluster key" in output and "warning" not in output, output
        server.check(*lines, "clusterKeyFile=same.key", code=0)
        assert server.process.stop() == 0


@case
def broker_with_a_ca_does_not_register_with_an_impostor(site):
    Server(site, "mqnamesrv")
    broker = Server(site, "mqbroker", "namesrvAddr=127.0.0.1:9876", "brokerName=verifying", "tls.enable=true",
                    *site.certificate("server"), "tls.client.trustCertPath=tls/ca.pem")
    until(lambda: "certificate verify failed" in broker.process.tail())
    assert "verifying" not in site.call("mqadmin", "queryServer", "-a", "127.0.0.1:9876")


@case
def broker_that_lives_on_forced_cleaning_is_found(site):
    disk, forced = SmallDisk(site.home / "disk", 128), "cleanFileForciblyEnable=true"
    base = (LOCAL, "storePathRootDir=disk/store", f"mappedFileSizeCommitLog={1 << 20}",
            "maxMessageSize=200000", "maxHashSlotNum=1000", "maxIndexNum=4000",
            "mappedFileSizeConsumeQueue=20000")
    broker = Server(site, "mqbroker", *base, forced)
    with wire.Connection("127.0.0.1:10911") as connection:
        assert wire.create_topic(connection, "T", 1).code == 0
        for _ in range(60):
            assert wire.send(connection, "T", os.urandom(100_000), {}).code == 0
        broker.check(*base, code=0)
        disk.fill(leave=18 << 20)
        until(lambda: wire.runtime_info(connection)["commitLogMinOffset"] != "0", what="a segment is deleted")
    output = broker.check(*base)
    assert "lives on forced cleaning" in output and forced in output, output
    for decision in (forced, "diskSpaceCleanForciblyRatio=85", "cleanFileForciblyEnable=false",
                     "fileReservedTime=0", "retentionBytes=2000000"):
        broker.check(*base, decision, code=0)
    disk.release()
    broker.check(*base, code=0)


@case
def broker_whose_disk_is_too_small_without_forced_cleaning_is_found(site):
    disk, forced = SmallDisk(site.home / "disk", 64), "cleanFileForciblyEnable=true"
    base = (LOCAL, "storePathRootDir=disk/store", f"mappedFileSizeCommitLog={32 << 20}",
            "maxHashSlotNum=1000", "maxIndexNum=4000", "mappedFileSizeConsumeQueue=20000")
    broker = Server(site, "mqbroker", *base, forced)
    with wire.Connection("127.0.0.1:10911") as connection:
        assert wire.create_topic(connection, "T", 1).code == 0
        for _ in range(20):
            assert wire.send(connection, "T", os.urandom(1 << 20), {}).code == 0
    broker.check(*base, code=0)
    disk.fill(leave=16 << 20)
    output = broker.check(*base)
    assert "would reject sends" in output and forced in output, output


@case
def package_upgrade_restarts_only_what_can_restart(site):
    namesrv, broker = Server(site, "mqnamesrv"), Server(site, "mqbroker", OPEN)
    restarts = site.fake_systemd({"orbitmq-namesrv.service": namesrv, "orbitmq-broker@a.b.service": broker})
    # This action restarts like `configure`, but writes nothing into /etc.
    upgrade = ("sh", DISTRIBUTION / "debian/postinst", "abort-upgrade", "0.2.0")
    broker.write()
    output = site.call(*upgrade)
    assert OPEN in output and "orbitmq-broker@a.b.service keeps running" in output, output
    broker.write(OPEN)
    assert site.call(*upgrade) == ""
    assert restarts.read_text().splitlines() == [
        "try-restart orbitmq-namesrv.service",
        "try-restart orbitmq-namesrv.service orbitmq-broker@a.b.service"]


@case
def restart_script_leaves_the_server_running(site):
    namesrv, cluster = Server(site, "mqnamesrv", OPEN), site.home / "cluster"
    restarts = site.fake_systemd({"orbitmq-namesrv.service": namesrv})
    site.fake("ssh", 'exec sh -c "$2"')
    shutil.copytree(DISTRIBUTION / "cluster", cluster)
    (cluster / "hosts/mq1").mkdir(parents=True)
    for name in ("admin.credentials", "ca.pem", "admin.pem", "admin.key", "hosts/mq1/namesrv.conf"):
        (cluster / name).touch()
    (cluster / "hosts/mq1/unit-state.sh").write_text("echo outdated\n")
    namesrv.write()
    output = site.call("sh", cluster / "restart.sh", "--all", code=1)
    assert OPEN in output and "namesrv on mq1 was left running" in output, output
    assert restarts.read_text() == ""


class ApacheBroker(StubBroker):
    """Its disk is 85% full with the messages of ten hours."""

    def respond(self, request):
        runtime = {"brokerVersionDesc": "V4_9_7", "commitLogDiskRatio": "0.85",
                   "commitLogDirCapacity": "Total : 1.0 TiB, Free : 153.6 GiB.",
                   "commitLogMinOffset": str(900 << 30), "commitLogMaxOffset": str(1700 << 30),
                   "earliestMessageTimeStamp": str(int(time.time() - 10 * 3600) * 1000)}
        bodies = {GET_RUNTIME: json.dumps({"table": runtime}), GET_CONFIG: "brokerName=old\n",
                  GET_ALL_TOPICS: '{"topicConfigTable":{}}',
                  GET_ALL_GROUPS: '{"subscriptionGroupTable":{"billing":{"groupName":"billing"}}}',
                  GET_CONSUMERS: '{"connectionSet":[{"clientId":"paid"},{"clientId":"refunded"}]}'}
        if request.code == GET_RUNNING_INFO:
            tag = request.ext["clientId"]
            subscription = {"topic": "orders", "subString": tag, "tagsSet": [tag]}
            bodies[GET_RUNNING_INFO] = json.dumps({"subscriptionSet": [subscription]})
        return encode_reply(request.opaque, 0, None, bodies.get(request.code, "").encode(), None)


@case
def migration_check_finds_the_same_and_the_unsafe_lines(site):
    def findings(*lines, code=1):
        (site.home / "apache.conf").write_text("\n".join(("brokerName=old", *lines)))
        output = site.call("mqadmin", "doctor", "--broker-conf", site.home / "apache.conf",
                           "-n", "127.0.0.1:9876", "--json", code=code)
        return str(json.JSONDecoder().raw_decode(output)[0]["findings"])

    Server(site, "mqnamesrv")
    with ApacheBroker("127.0.0.1:9876", "old", 0, "ASYNC_MASTER"):
        output = findings()
        assert "would leave the network" in output and OPEN in output, output
        assert "messages of 10 h" in output and "add cleanFileForciblyEnable=true" in output, output
        assert "group billing" in output and 'paid subscribes to orders with "paid"' in output, output
        assert 'refunded subscribes to orders with "refunded"' in output, output
        rewritten = ("bindAddress=0.0.0.0", "flushDiskType=ASYNC_FLUSH", "cleanFileForciblyEnable=true")
        output = findings(*rewritten)
        assert "would refuse to start" in output and OPEN in output and "lives on" not in output, output
        assert "flushDiskType=ASYNC_FLUSH" in findings(*rewritten, OPEN, code=0)
        output = findings("authenticationEnabled=true", "fileReservedTime=11", code=0)
        assert "as an OrbitMQ broker" not in output, output
        output = findings(OPEN, "namesrvAddr=127.0.0.1:9876", "tls.server.mode=enforcing")
        assert "certificate of 127.0.0.1:9876" in output, output


if __name__ == "__main__":
    isolate("--net", "--mount", scratch=True)
    make_hub()
    execute("mount", "-t", "tmpfs", "orbitmq-test", "/run")
    os.makedirs("/run/systemd/system")
    sys.exit(run_cases(Site, sys.argv[3:]))
