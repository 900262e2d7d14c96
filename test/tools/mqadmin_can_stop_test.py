#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests mqadmin canStop, and updateBrokerConfig with a stopped replica, on a cluster with TLS and access
control. Each case builds on the previous ones.

usage: mqadmin_can_stop_test.py BIN_DIR [CASE...]
"""

import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, Fixture, main
from harness import case, free_ports

NO = 5
WAIT_SECONDS = 60


class SecuredCluster(Fixture):
    """Three NameServers with embedded controllers, a group of three brokers, and a group of one."""

    def start(self):
        self.secure()
        port = free_ports(3)
        self.controllers = [f"127.0.0.1:{port + index}" for index in range(3)]
        peers = ";".join(f"n{index}-{address}" for index, address in enumerate(self.controllers))
        self.processes = {}
        for index in range(3):
            process, address = self.sandbox.namesrv(arguments=self.options, settings=[
                "enableControllerInNamesrv=true", "controllerDLegerGroup=g", f"controllerDLegerPeers={peers}",
                f"controllerDLegerSelfId=n{index}", f"controllerStorePath={self.workdir}/n{index}"])
            self.processes[address] = process
        self.namesrvs = list(self.processes)
        self.namesrv = self.environment["NAMESRV_ADDR"] = ";".join(self.namesrvs)
        self.replicas = [self.start_replica("broker-a", f"a{index}") for index in range(3)]
        self.single = self.start_replica("broker-b", "b")

    def start_replica(self, name, data):
        settings = f",enableControllerMode=true,controllerAddr={';'.join(self.controllers)}"
        process = self.launch_broker(name, data, settings, self.options)
        address = process.await_broker()
        self.processes[address] = process
        return address

    def await_yes(self, address):
        """Returns the reason for each role."""
        report = self.json("canStop", "-b", address, "--wait", WAIT_SECONDS)
        assert report["canStop"], report
        return {role["role"]: role["reason"] for role in report["roles"]}

    def await_no(self, address, text, *args):
        """The answer must always be no, but the reason may change while the cluster reacts to a fault."""
        self.until(lambda: text in self.run("canStop", "-b", address, *args, code=NO).stdout)


@case
def any_redundant_server_can_stop(cluster):
    expected = {"broker": "broker-a would have 2 in-sync replicas, and sends need 2"}
    for address in (*cluster.replicas, cluster.replicas[0].replace("127.0.0.1", "localhost")):
        cluster.until(lambda address=address: cluster.await_yes(address) == expected)
    for address in (cluster.namesrvs[0], cluster.controllers[0]):
        assert set(cluster.await_yes(address)) == {"NameServer", "controller"}


@case
def last_server_of_its_kind_cannot_stop(cluster):
    cluster.await_no(cluster.single, "broker-b would have 0 in-sync replicas", "--wait", 1)
    first = cluster.namesrvs[0]
    cluster.await_no(first.replace("127.0.0.1", "localhost"), "-n must list every NameServer", "-n", first)


@case
def option_of_the_cluster_reaches_every_replica_or_reports_it(cluster):
    def update(key, value, code=0):
        return cluster.run("updateBrokerConfig", "-c", CLUSTER, "-k", key, "-v", value, code=code)

    def values(key):
        return [config[key] for config in cluster.json("getBrokerConfig", "-c", CLUSTER).values()]

    cluster.run("raiseFormatLevel", "--level", 2)
    update("defaultQueryMaxNum", 77)
    assert values("defaultQueryMaxNum") == ["77"] * 4
    cluster.run("updateBrokerConfig", "-b", cluster.single, "-k", "fileReservedTime", "-v", 100)
    assert "fileReservedTime is 100 here and 72 on broker-a" in cluster.call("doctor").stdout

    groups = cluster.json("getSyncStateSet", "-b", "broker-a")["groups"]
    slave = next(address for address in cluster.replicas if address != groups[0]["masterAddress"])
    cluster.processes[slave].stop()
    assert slave in update("defaultQueryMaxNum", 32, code=3).stderr
    assert f"{slave} does not respond; it will copy" in update("fileReservedTime", 168).stderr
    index = cluster.replicas.index(slave)
    cluster.replicas[index] = cluster.start_replica("broker-a", f"a{index}")
    cluster.until(lambda: values("fileReservedTime") == ["168"] * 4)
    cluster.await_yes(cluster.replicas[index - 1])


@case
def errors_have_their_own_exit_codes(cluster):
    cluster.run("canStop", "-b", "127.0.0.1:1", code=3)
    cluster.run("canStop", "-b", cluster.single, "--wait", -1, code=2)
    password = cluster.environment["ORBITMQ_SECRET_KEY"]
    cluster.environment["ORBITMQ_SECRET_KEY"] = "wrong"
    cluster.run("canStop", "-b", cluster.replicas[0], code=4)
    cluster.environment["ORBITMQ_SECRET_KEY"] = password


@case
def second_replica_must_wait_for_the_first(cluster):
    stopped = cluster.replicas.pop()
    cluster.processes[stopped].stop()
    for address in cluster.replicas:
        cluster.await_no(address, f"1 in-sync replica, and sends need 2: it would reject sends while this "
                                  f"broker is down\n    {stopped}: ")
    cluster.start_replica("broker-a", "a2")
    cluster.await_yes(cluster.replicas[0])


@case
def embedded_controller_keeps_its_namesrv_running(cluster):
    cluster.processes[cluster.namesrvs[2]].kill()
    for address in (cluster.namesrvs[0], cluster.controllers[1]):
        cluster.await_no(address, "1 of 3 voting controllers would remain")
    cluster.await_yes(cluster.replicas[0])


@case
def no_broker_can_stop_without_a_majority_of_controllers(cluster):
    cluster.processes[cluster.namesrvs[1]].kill()
    cluster.await_no(cluster.replicas[0], "no majority of controllers")


if __name__ == "__main__":
    sys.exit(main(SecuredCluster))
