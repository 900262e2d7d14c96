#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Partitions the members of a sample cluster under load: packets are dropped, but connections stay open.

usage: cluster_partitions.py CONF MQNAMESRV MQBROKER E2E_CLIENT SAMPLE

CONF is the directory of the sample configurations. Every member has its own network namespace, connected to a
bridge in the namespace of this script and the clients. The addresses exist only inside these namespaces,
which disappear with their last process. Requires root. Each partition is a test case.
"""

import contextlib
import pathlib
import sys
import tempfile

sys.path.insert(1, f"{sys.path[0]}/..")

from cluster_load import Load
from harness import Report, Sandbox, isolate, replicas
from harness.network import ANONYMOUS, BROKER_PORT, NAMESRV_PORT, Host, make_hub

# Shorter than the defaults, so that a master drops an unresponsive slave and times out its sends sooner.
SHORT_TIMEOUTS = "haHousekeepingInterval=6000,haSendHeartbeatInterval=1000,slaveTimeout=1000"

TIMED_OUT, REJECTED = "replication timed out", "in-sync replicas not enough"


class Cluster:
    """Two NameServers and the brokers of a sample, each on its own host."""

    def __init__(self, sandbox, conf, sample):
        self.sandbox = sandbox
        make_hub()
        # Files are named after their brokers, except in the standalone sample.
        self.files = {path.stem.replace("broker", "broker-a") if sample == "standalone" else path.stem: path
                      for path in sorted((pathlib.Path(conf) / sample).iterdir())}
        self.namesrv_hosts = [Host(sandbox, 11), Host(sandbox, 12)]
        self.hosts = {name: Host(sandbox, 21 + number) for number, name in enumerate(self.files)}
        self.namesrv = ";".join(f"{host.address}:{NAMESRV_PORT}" for host in self.namesrv_hosts)
        self.slaves = {name: f"{name}-s" for name in self.hosts if f"{name}-s" in self.hosts}
        self.masters = {name: f"{host.address}:{BROKER_PORT}" for name, host in self.hosts.items()
                        if name not in self.slaves.values()}
        self.synchronous = any("brokerRole=SYNC_MASTER" in path.read_text() for path in self.files.values())
        self.processes = {}
        for number, host in enumerate(self.namesrv_hosts):
            home = f"{sandbox.workdir}/namesrv{number}"
            process = sandbox.start(*host.inside(sandbox.namesrv_program), ANONYMOUS,
                                    f"--set=listenPort={NAMESRV_PORT},kvConfigPath={home}")
            process.await_namesrv()
        for name in self.hosts:
            self.start_broker(name)

    def start_broker(self, name):
        """Starts the broker on its existing data directory. It detects its own address."""
        host = self.hosts[name]
        process = self.sandbox.start(
            *host.inside(self.sandbox.broker_program), "-c", self.files[name],
            f"--data-dir={self.sandbox.workdir}/{name}", "-n", self.namesrv, ANONYMOUS,
            f"--set=listenPort={BROKER_PORT},{SHORT_TIMEOUTS}")
        assert process.await_broker() == f"{host.address}:{BROKER_PORT}", process.lines
        self.processes[name] = process

    def compare_logs(self):
        """Checks that each slave's log matches its master's. The senders must be idle."""
        ends = {name: replicas.await_replicated(self.masters[name]) for name in self.slaves}
        for process in self.processes.values():
            process.kill()
        for name, slave in self.slaves.items():
            replicas.assert_equal_logs([f"{self.sandbox.workdir}/{member}" for member in (name, slave)],
                                       ends[name])


def master_is_partitioned(cluster, load):
    """Sends to the master time out while other masters keep serving. It accepts sends again afterwards."""
    host = cluster.hosts["broker-a"]
    host.disconnect()
    load.await_failure()
    if len(cluster.masters) > 1:
        load.await_progress()
    host.reconnect()
    load.await_acks("broker-a")
    load.verify()


def nameservers_are_partitioned(cluster, load):
    """Clients with a cached route and replication keep working. New clients get routes afterwards."""
    for host in cluster.namesrv_hosts:
        host.disconnect()
    load.await_progress()
    for name in cluster.masters:
        load.await_acks(name)
    lines = cluster.sandbox.client("queues", namesrv=cluster.namesrv, topic=load.topic).drain()
    assert not any(line.startswith("queues ") for line in lines), f"a NameServer was reached: {lines}"
    for host in cluster.namesrv_hosts:
        host.reconnect()
    cluster.sandbox.await_route(cluster.namesrv, load.topic, load.queue_count)
    load.verify()


def one_nameserver_is_partitioned(cluster, load):
    """Clients that start during the partition use the other NameServer."""
    cluster.namesrv_hosts[0].disconnect()
    cluster.sandbox.await_route(cluster.namesrv, load.topic, load.queue_count)
    load.await_progress()
    cluster.namesrv_hosts[0].reconnect()
    load.verify()


def broker_starts_while_partitioned(cluster, load):
    """A broker that restarts while no NameServer is reachable registers once the partition ends."""
    host = cluster.hosts["broker-b"]
    host.disconnect()
    cluster.processes["broker-b"].kill()
    cluster.start_broker("broker-b")
    load.await_progress()
    host.reconnect()
    load.await_acks("broker-b")
    load.verify()


def slave_starts_without_nameservers(cluster, load):
    """A slave that restarts without a NameServer starts replicating once it can look up its master."""
    for host in cluster.namesrv_hosts:
        host.disconnect()
    cluster.processes["broker-b-s"].kill()
    cluster.start_broker("broker-b-s")
    expect_no_replication(cluster, load, "broker-b", (REJECTED,))
    for host in cluster.namesrv_hosts:
        host.reconnect()
    expect_replication(cluster, load, "broker-b")


def replication_link_is_down(cluster, load):
    """Only the link between master and slave is down, so clients keep working."""
    master, slave = cluster.hosts["broker-a"], cluster.hosts["broker-a-s"]
    master.block(slave)
    slave.block(master)
    expect_no_replication(cluster, load)
    master.unblock(slave)
    slave.unblock(master)
    expect_replication(cluster, load)


def slave_acks_are_dropped(cluster, load):
    """The log reaches the slave, but its acknowledgements do not reach the master."""
    master, slave = cluster.hosts["broker-b"], cluster.hosts["broker-b-s"]
    slave.block(master)
    expect_no_replication(cluster, load, "broker-b")
    slave.unblock(master)
    expect_replication(cluster, load, "broker-b")


def expect_no_replication(cluster, load, name="broker-a", remarks=(TIMED_OUT, REJECTED)):
    """Without its slave, a synchronous master fails sends with these remarks in turn."""
    if cluster.synchronous:
        for remark in remarks:
            load.await_no_success(name, remark)
    else:
        replicas.await_no_slave(cluster.masters[name])
    load.await_progress()


def expect_replication(cluster, load, name="broker-a"):
    """Waits until the slave has caught up and the master returns OK again."""
    replicas.await_slave(cluster.masters[name])
    load.await_acks(name)
    load.verify()


# Each case takes seconds, so a sample runs only the cases that are specific to it.
# master_is_partitioned needs the master in the senders' routes, so it comes first: after a NameServer's
# partition ends, a broker can be missing from its routes until the broker has reconnected.
CASES = {
    "standalone": (master_is_partitioned, one_nameserver_is_partitioned),
    "2m-noslave": (master_is_partitioned, nameservers_are_partitioned, one_nameserver_is_partitioned,
                   broker_starts_while_partitioned),
    "2m-2s-async": (master_is_partitioned, replication_link_is_down, slave_starts_without_nameservers),
    "2m-2s-sync": (master_is_partitioned, replication_link_is_down, slave_acks_are_dropped,
                   nameservers_are_partitioned),
}


def run(report, sandbox, conf, sample):
    """Runs the sample's cases on one cluster, and stops at the first failure."""
    cluster = Cluster(sandbox, conf, sample)
    load = Load(sandbox, cluster.namesrv, cluster.masters)
    load.await_progress()
    if all(report.case(f"{sample}: {case.__name__}", case, cluster, load) for case in CASES[sample]):
        load.finish()
        cluster.compare_logs()


def main():
    conf, *programs, sample = sys.argv[1:]
    isolate("--net")
    report = Report()
    with report.guard(f"{sample}: setup or final check"), tempfile.TemporaryDirectory() as workdir:
        with contextlib.closing(Sandbox(workdir, programs)) as sandbox:
            run(report, sandbox, conf, sample)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
