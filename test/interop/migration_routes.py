#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operating/migration.md from clusters of Apache's servers, under load. Requires root.

usage: migration_routes.py BUILD_DIR PEERS_DIR [CASE...]

The 4.9.7 clusters have their own NameServer and plain_acl.yml, and serve Java clients of 4.9.7 throughout.
"""

import json
import os
import pathlib
import re
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Sandbox, case, check, isolate, run_cases, servers, until
from harness.network import ANONYMOUS, Host, make_hub
from interop import peers
from interop.suite_migration import intact_keys

BUILD, PEERS = (pathlib.Path(path).resolve() for path in sys.argv[1:3])
SECONDS = 180
JARS = {"4.9.7": "server-4.9.7", "5.5.0": "java-5.5.0"}
LOGBACK = '<configuration><root level="OFF"/></configuration>'
SHOP = {"user": "shopping", "password": "12345678"}
# The brokers are on the whitelist, because Apache's slaves sign no requests.
PLAIN_ACL = """globalWhiteRemoteAddresses: [10.77.0.20-29]
accounts:
- accessKey: shopping
  secretKey: 12345678
  defaultTopicPerm: DENY
  defaultGroupPerm: SUB
  topicPerms: [orders=PUB|SUB, flaky=PUB|SUB]
- {accessKey: departed, secretKey: 11223344, defaultTopicPerm: SUB}
- {accessKey: operator, secretKey: 87654321, admin: true}
"""
SMALL_INDEX = {"maxHashSlotNum": 1000, "maxIndexNum": 40000}


class Installation(Sandbox):
    """Apache's NameServer and brokers, each on a host of its own, and the administrator's machine."""

    def __init__(self, workdir):
        super().__init__(workdir, timeout=SECONDS)
        self.home, self.version, self.java = pathlib.Path(workdir), "4.9.7", None
        self.namesrv_host = Host(self, 10)
        self.namesrv_address = f"{self.namesrv_host.address}:9876"
        (self.home / "conf").mkdir()
        for name in ("namesrv", "broker", "tools"):
            (self.home / f"conf/logback_{name}.xml").write_text(LOGBACK)
        (self.home / "conf/plain_acl.yml").write_text(PLAIN_ACL)
        (self.home / "conf/tools.yml").write_text("accessKey: operator\nsecretKey: 87654321\n")
        self.secret("operator.credentials", "access_key=operator\nsecret_key=87654321\n")
        self.connection = ["-n", self.namesrv_address, "--credentials", "operator.credentials",
                           "--allow-plaintext"]

    def close(self):
        if self.java:
            self.java.kill()
        super().close()
        for link in json.loads(subprocess.check_output(["ip", "-j", "link", "show", "master", "hub"])):
            subprocess.run(["ip", "link", "del", link["ifname"]], capture_output=True, check=False)

    def secret(self, name, text):
        (self.home / name).touch(0o600)
        (self.home / name).write_text(text)

    def apache(self, main):
        return ["java", *servers.JVM, *servers.EXPORTS, "--add-opens=java.base/java.lang=ALL-UNNAMED",
                f"-Drocketmq.home.dir={self.home}", f"-Duser.home={self.home}",
                "-cp", f"{PEERS}/{JARS[self.version]}/*", f"org.apache.rocketmq.{main}"]

    def launch(self, host, program, *args):
        return self.start(*host.inside(program), *args, cwd=self.home)

    def start_namesrv(self):
        process = self.launch(self.namesrv_host, *self.apache("namesrv.NamesrvStartup"))
        process.await_boot()
        return process

    def start_broker(self, host, name, **options):
        """Writes conf/NAME.conf, and starts Apache's broker with it."""
        conf = {"brokerClusterName": "Shop", "brokerName": "broker-a", "brokerIP1": host.address,
                "brokerIP2": host.address, "namesrvAddr": self.namesrv_address, "aclEnable": "true",
                "storePathRootDir": self.home / name, "mappedFileSizeCommitLog": 16 << 20, **SMALL_INDEX,
                "messageDelayLevel": "1s 2s 45s 45s", "transactionCheckInterval": 2000,
                "waitTimeMillsInSendQueue": 10000, "registerNameServerPeriod": 10000,
                "diskMaxUsedSpaceRatio": 95, **options}
        path = servers.write_properties(f"{self.home}/conf/{name}.conf", conf)
        return self.launch(host, *self.apache("broker.BrokerStartup"), "-c", path)

    def call(self, *command, code=0, text=""):
        """Returns all output. With `code` None, any exit code is accepted."""
        result = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False,
                                timeout=2 * SECONDS, input=text, cwd=self.home,
                                env={"PATH": f"{BUILD}/bin:{os.environ['PATH']}", "HOME": self.home})
        check(code in (None, result.returncode), f"{command[:2]} exited with {result.returncode}",
              result.stdout, result.stderr)
        return result.stdout + result.stderr

    def mqadmin(self, *args, **options):
        return self.call("mqadmin", *args, *self.connection, **options)

    def json(self, *args, **options):
        return json.JSONDecoder().raw_decode(self.mqadmin(*args, "--json", **options))[0]

    def await_listing(self, pattern):
        def listed():
            return re.search(pattern, self.mqadmin("clusterList", code=None))

        return until(listed, SECONDS, f"clusterList shows {pattern}", interval=1)

    def log_end(self, host):
        status = self.mqadmin("brokerStatus", "-b", f"{host.address}:10911")
        return int(re.search(r"commitLogMaxOffset *: (\d+)", status)[1])

    def create_topics(self, *topics):
        for topic in topics:
            self.mqadmin("updateTopic", "-c", "Shop", "-t", topic, "-r", 4, "-w", 4)
            until(lambda: "broker-a" in self.mqadmin("topicRoute", "-t", topic, code=None), SECONDS)

    def client(self, command, **options):
        if not self.java:
            self.java = peers.java("4.9.7", PEERS, self.workdir, jars="server-4.9.7").ready(SECONDS)
        return self.java.begin(command, namesrv=self.namesrv_address, timeout_ms=1_800_000, **SHOP, **options)


class Application:
    """A producer and a consumer that are never restarted."""

    def __init__(self, installation):
        self.installation = installation
        self.consumer = installation.client("consume", group="shipping", topic="orders")
        self.producer = installation.java.begin("send", namesrv=installation.namesrv_address, group="shop",
                                                topic="orders", prefix="order", mode="steady", **SHOP)
        self.await_progress()

    def await_progress(self, broker="broker-a"):
        """Waits until this replica group has acknowledged more sends, and everything is delivered."""
        def count():
            return sum(event["broker"] == broker for event in self.producer.of("sent"))

        least = count() + 50
        until(lambda: count() >= least, SECONDS,
              lambda: f"{broker} acknowledges: {self.producer.events[-2:]}")
        self.await_delivery()

    def await_delivery(self):
        keys = {event["key"] for event in self.producer.of("sent")}
        until(lambda: keys <= intact_keys(self.consumer), SECONDS,
              lambda: f"{len(keys - intact_keys(self.consumer))} more messages are delivered", interval=1)

    def finish(self):
        self.producer.stop()
        self.await_delivery()
        failed = [event["text"] for event in self.producer.of("failed")]
        denied = [text for text in failed if re.search("CODE: 16|AclException", text)]
        for path in self.installation.home.rglob("audit.jsonl"):
            lines = path.read_text().splitlines()
            denied += [line for line in lines if '"denied"' in line and "shopping" in line]
        check(not denied, "the application was denied", *denied[:3])
        print(f"{len(self.producer.of('sent'))} messages acknowledged, none lost, {len(failed)} failed sends")


def swap(site, host, name, process):
    """Replaces a running Apache broker, and returns OrbitMQ's."""
    original = (site.home / f"conf/{name}.conf").read_text()
    conf = f"conf/{name}.orbitmq.conf"
    access = f"authenticationEnabled=true\nauthorizationEnabled=true\nclusterKeyFile={site.home}/cluster.key"
    site.secret(conf, original.replace("aclEnable=true", access))
    site.call("mqbroker", "-c", conf, "-p")
    import_acl = ("mqadmin", "importAcl", "-f", "conf/plain_acl.yml", "--broker-conf", conf)
    # The exit code reports the whitelist.
    assert "would create user shopping" in site.call(*import_acl, "--dry-run", code=1)
    assert "user shopping imported" in site.call(*import_acl, code=1)
    process.stop()
    site.call("mqstore", "verify", name)
    ours = site.launch(host, BUILD / "bin/mqbroker", "-c", conf)
    ours.await_boot()
    return ours


@case
def master_slave_pair_is_swapped_under_its_old_nameserver(site):
    namesrv = site.start_namesrv()
    hosts = {"master": Host(site, 21), "slave": Host(site, 22)}
    brokers = {"master": site.start_broker(hosts["master"], "master", brokerRole="ASYNC_MASTER"),
               "slave": site.start_broker(hosts["slave"], "slave", brokerRole="SLAVE", brokerId=1,
                                          regionId="华东")}
    site.await_listing(r"(?s)broker-a +0.*broker-a +1")
    # Apache's 4.9.7 fails this request until it has taken the first sample of its rates.
    for host in hosts.values():
        status = ("brokerStatus", "-b", f"{host.address}:10911")
        until(lambda: "commitLogMaxOffset" in site.mqadmin(*status, code=None), SECONDS, interval=1)
    misread = site.mqadmin("doctor", "--broker-conf", "conf/slave.conf", code=None)
    assert "another regionId" in misread and "Latin-1" in misread, misread
    conf = site.home / "conf/slave.conf"
    conf.write_text(conf.read_text().replace("regionId=华东\n", ""))
    site.create_topics("orders")
    application = Application(site)
    report = site.json("doctor", "--broker-conf", "conf/master.conf")
    assert report["route"] == "swap" and "globalWhiteRemoteAddresses" in str(report), report
    # Nothing may wait for a response that this NameServer never sends.
    for command in (["doctor"], ["limits"], ["getNamesrvConfig"], ["formatLevel"], ["getSyncStateSet"],
                    ["getControllerMetaData", "-a", site.namesrv_address]):
        output = site.mqadmin(*command, code=None)
        assert "did not respond" not in output, output
    site.secret("cluster.key", os.urandom(32).hex())
    for name in ("slave", "master"):
        end = site.log_end(hosts["master"])
        until(lambda: site.log_end(hosts["slave"]) >= end, SECONDS, "the slave catches up", interval=1)
        brokers[name] = swap(site, hosts[name], name, brokers[name])
        site.await_listing(f"{hosts[name].address}:10911 +V5")
        application.await_progress()
    site.mqadmin("deleteUser", "-c", "Shop", "-u", "departed")
    # The slave reads the members from the 4.9.7 NameServer, and the new master registers there.
    site.mqadmin("switchMaster", "-b", "broker-a")
    site.await_listing(f"broker-a +0 +{hosts['slave'].address}")
    application.await_progress()
    brokers["master"].stop()
    site.launch(hosts["master"], BUILD / "bin/mqbroker", "-c", "conf/master.orbitmq.conf").await_boot()
    for host in hosts.values():
        users = site.mqadmin("listUser", "-b", f"{host.address}:10911")
        assert "shopping" in users and "departed" not in users, users
    namesrv.stop()
    site.launch(site.namesrv_host, BUILD / "bin/mqnamesrv", ANONYMOUS).await_boot()
    site.await_listing(r"(?s)broker-a +0.*broker-a +\d")
    application.await_progress()
    site.mqadmin("doctor")
    application.finish()


def deploy(site, hosts):
    """Starts the generated servers as deploy.sh would; returns the brokers by address."""
    started = {}
    for name, program in (("namesrv", "mqnamesrv"), ("orbit-a", "mqbroker")):
        for host in hosts:
            home = site.home / "cluster/hosts" / host.address
            text = re.sub("/(etc|var/lib)/orbitmq", str(home), (home / f"{name}.conf").read_text())
            site.secret(f"{host.address}-{name}.conf", text)
            started[host.address] = site.launch(host, BUILD / "bin" / program, "--strict", "-c",
                                                f"{host.address}-{name}.conf")
        for process in started.values():
            process.await_boot()
    return started


@case
def dledger_group_is_drained_into_a_generated_group(site):
    site.start_namesrv()
    old_hosts, new_hosts = ([Host(site, first + i) for i in range(3)] for first in (21, 31))
    members = ";".join(f"n{i}-{host.address}:40911" for i, host in enumerate(old_hosts))
    old = [site.start_broker(host, f"n{i}", enableDLegerCommitLog="true", dLegerGroup="broker-a",
                             dLegerPeers=members, dLegerSelfId=f"n{i}") for i, host in enumerate(old_hosts)]
    site.await_listing(r"(?s)broker-a +0.*broker-a.*broker-a")
    site.create_topics("orders", "flaky")
    application = Application(site)
    assert site.json("doctor", "--broker-conf", "conf/n0.conf")["route"] == "add-groups"

    join = ("mqadmin", "initCluster", "--dir", "cluster", "--join", "conf/n0.conf", "--credentials",
            "operator.credentials", "--host", ",".join(host.address for host in new_hosts), "--groups")
    assert "choose another name" in site.call(*join, "broker-a", code=2)
    site.call(*join, "orbit-a")
    site.connection = ["--context", "secure"]
    new = deploy(site, new_hosts)
    master = site.await_listing(r"orbit-a +0 +(\S+)")[1]
    until(lambda: "shopping imported" in site.mqadmin("importAcl", "-f", "conf/plain_acl.yml", "-b", master,
                                                      code=None), SECONDS, interval=1)
    site.mqadmin("extendTopics", "-c", "Shop", "-bn", "orbit-a", "--all")
    application.await_progress("orbit-a")

    # Retries wait for their delay level on the old group, and their next ones must go to the new group.
    flaky = site.client("consume", group="retrying", topic="flaky", fail="on", max_reconsume=2)
    site.client("send", group="shop", topic="flaky", prefix="flaky", count=8).wait()
    until(lambda: len(flaky.of("received")) >= 8, SECONDS)
    until(lambda: "delayed" in site.mqadmin("drainBroker", "-b", "broker-a", "--dry-run"), interval=1)
    assert not site.json("drainBroker", "-b", "broker-a", code=5)["safeToStop"]
    # Registering its retry topic would undo wipeWritePerm.
    site.client("consume", group="newcomer", topic="orders")
    assert "broker-a is safe to stop" in site.mqadmin("drainBroker", "-b", "broker-a", "--wait")
    for process in old:
        process.kill()
    application.await_progress("orbit-a")
    until(lambda: len(flaky.of("received")) >= 8 * 3, SECONDS, "every message was retried twice")
    check(not application.producer.of("failed"), "a send failed", *application.producer.of("failed")[:3])
    # The 4.9.7 NameServer must follow an election.
    new[master.split(":")[0]].stop()
    application.await_progress("orbit-a")
    levels = {server["formatLevel"] for server in site.json("formatLevel", code=None)["servers"]}
    assert levels == {1, None}, levels
    application.finish()
    for command in (("mqstore", "verify", "n0"), ("mqbroker", "--data-dir", "n0")):
        error = site.call(*command, code=None)
        assert "is a DLedger store" in error and "accept-missing" not in error, error


@case
def mqadmin_operates_497_and_imports_its_export(site):
    site.start_namesrv()
    for number, name in enumerate(("broker-a", "broker-b")):
        site.start_broker(Host(site, 21 + number), name, brokerName=name)
    site.await_listing(r"(?s)broker-a +0.*broker-b +0")
    # They fail to report their statistics until they have taken the first sample.
    until(lambda: "SYSTEM_ERROR" not in site.mqadmin("clusterList", code=None), SECONDS, interval=1)
    site.create_topics("orders")
    site.mqadmin("updateSubGroup", "-c", "Shop", "-g", "shipping", "-r", 5)
    # The group gets an offset in only one queue.
    site.mqadmin("produce", "-t", "orders", text="1\n" * 16)
    site.mqadmin("consume", "-t", "orders", "-g", "shipping", "-s", "first", "-c", 1)
    assert "Inflight Total: 0" in site.mqadmin("consumerProgress", "-g", "shipping")
    assert not re.search(r"waited for \d{5}", site.mqadmin("doctor"))
    site.mqadmin("skipAccumulatedMessage", "-g", "shipping", "-t", "orders")
    assert "Diff Total: 0" in site.mqadmin("consumerProgress", "-g", "shipping")
    # Its statistics omit the queues that are only readable.
    site.mqadmin("sendMessage", "-t", "orders", "-b", "broker-a", "-i", 3, "-p", "last")
    site.mqadmin("updateTopic", "-c", "Shop", "-t", "orders", "-w", 2)
    until(lambda: "unread" in site.mqadmin("drainBroker", "-b", "broker-a", "--dry-run"), interval=1)
    site.mqadmin("updateTopic", "-c", "Shop", "-t", "orders", "-w", 4)
    site.call(*site.apache("tools.command.MQAdminStartup"), "exportMetadata", "-n", site.namesrv_address,
              "-c", "Shop", "-f", "export")
    host = Host(site, 31)
    site.launch(host, BUILD / "bin/mqbroker", "--standalone", "--console=off", ANONYMOUS,
                f"--set=bindAddress={host.address}").await_boot()
    site.connection = ["-n", f"{host.address}:9876"]
    report = site.json("importMetadata", "-c", "DefaultCluster", "-f", "export/metadata.json")
    assert [(row["topic"], row["queues"]) for row in report["topics"]] == [("orders", 8)], report
    assert report["groupsToCreate"] == ["shipping"], report


@case
def drain_of_550_names_what_it_cannot_check(site):
    site.version = "5.5.0"
    site.start_namesrv()
    site.start_broker(Host(site, 21), "master", **servers.UNBATCHED_OP_MESSAGES)
    site.await_listing(r"broker-a +0")
    site.create_topics("orders")
    drain = ("drainBroker", "-b", "broker-a", "--quiet-period", "1s")
    site.mqadmin("produce", "-t", "orders", text="1\n2\n")
    until(lambda: [(row["kind"], row["messages"]) for row in site.json(*drain, code=5)["remaining"]]
          == [("no group", 2)])
    site.mqadmin("consume", "-t", "orders", "-g", "shipping", "-s", "first", "-c", 2)
    assert site.json(*drain, "--wait")["safeToStop"]
    site.mqadmin("drainBroker", "-b", "broker-a", "--undo")
    until(lambda: '"perm":6' in site.mqadmin("topicRoute", "-t", "orders").replace(" ", ""))
    java = site.java = peers.java("5.5.0", PEERS, site.workdir).ready(SECONDS)
    java.run("send", namesrv=site.namesrv_address, group="shop", topic="orders", prefix="timer", after_s=3600)
    until(lambda: "timers" in str(site.json(*drain, code=5)["remaining"]), interval=1)
    assert "not checked: timer messages" in site.mqadmin(*drain, code=5)


if __name__ == "__main__":
    peers.install(PEERS)
    isolate("--net")
    make_hub()
    sys.exit(run_cases(Installation, sys.argv[3:]))
