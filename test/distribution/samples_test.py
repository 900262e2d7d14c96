#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The sample configurations do what their comments promise, and cluster.sh runs clusters with controllers.

usage: samples_test.py DISTRIBUTION_DIR MQNAMESRV MQBROKER MQCONTROLLER E2E_CLIENT [CASE...]
"""

import pathlib
import socket
import sys
import time

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent / part) for part in ("e2e", "interop")]

import replicas  # noqa: E402
from ports import free_ports  # noqa: E402
from processes import Place, acked, chosen_cases, run_cases  # noqa: E402
from scripts_test import PATIENCE, Site  # noqa: E402

CASES = []
TOPIC = "samples"
REPLICAS = ["broker-n0", "broker-n1", "broker-n2"]
NAMESRVS = ["namesrv-n0", "namesrv-n1", "namesrv-n2"]


def case(function):
    """Registers a test case; it gets a SampleSite."""
    CASES.append(function)
    return function


class SampleSite(Site):
    """An installation, and a place for clients and for servers that cluster.sh does not start."""

    def __init__(self, words, folder):
        super().__init__(words, folder)
        self.place = Place([self.bin / name for name in ("mqnamesrv", "mqbroker", "e2e_client")], folder)

    def close(self):
        self.place.close()
        super().close()

    def send(self, told, numbers):
        """Each of them must be acknowledged."""
        lines = self.place.client("send", namesrv=told["namesrvAddr"], topic=TOPIC, first=numbers.start,
                                  count=len(numbers)).drain()
        assert acked(lines) == set(numbers), lines

    def register_often(self, sample):
        """Spares a case the wait until a NameServer that was started anew knows the brokers."""
        for path in (self.home / "conf" / sample).glob("*broker*"):
            path.write_text(path.read_text() + "registerNameServerPeriod=1000\n")


def until(condition, what):
    """Returns the first true value of the condition."""
    deadline = time.monotonic() + PATIENCE
    while not (value := condition()):
        assert time.monotonic() < deadline, f"never happened: {what}"
        time.sleep(0.05)
    return value


def column(told, key, names):
    """One field of these members."""
    return [member[key] for member in told["members"] if member["name"] in names]


def masters(told):
    """Their names."""
    return [member["name"] for member in told["members"] if member["role"] == "master"]


@case
def three_replicas_outlive_their_master(site):
    """After kill -9 another one leads and has every message; the old master comes back as a slave."""
    table = site.run("cluster.sh", "start", "3-replicas").stdout
    told = site.cluster("status", "3-replicas")
    assert column(told, "role", REPLICAS) == ["master", "slave", "slave"], told
    assert sorted(column(told, "leader", NAMESRVS)) == [False, False, True], told
    assert told["controllerAddr"] == ";".join(column(told, "controller", NAMESRVS)), told
    assert table.count(" controller ") == 3 and f"-a '{told['controllerAddr']}'" in table, table
    assert sorted(site.running().values()) == 3 * ["mqbroker"] + 3 * ["mqnamesrv"], site.running()
    site.send(told, range(20))
    site.cluster("kill", "3-replicas", "broker-n0")
    (successor,) = until(lambda: masters(site.cluster("status", "3-replicas", code=1)), "an election")
    site.send(told, range(20, 40))
    again = site.cluster("start", "3-replicas")
    assert again["running"] and masters(again) == [successor] != ["broker-n0"], again
    again = site.cluster("restart", "3-replicas", successor)
    assert again["running"] and len(masters(again)) == 1, again
    site.place.receive(told["namesrvAddr"], TOPIC, "all", range(40))
    assert column(site.cluster("stop", "3-replicas"), "role", REPLICAS) == 3 * ["replica"]
    assert not site.running(), site.running()


@case
def three_replicas_start_in_parts(site):
    """Controllers need all three at first and two later; their ports move only while nothing runs."""
    site.register_often("3-replicas")
    said = site.run("cluster.sh", "start", "3-replicas", *NAMESRVS[:2]).stderr
    assert "no master is elected until 3 of the controllers run" in said, said
    told = site.cluster("status", "3-replicas", code=1)
    assert column(told, "state", NAMESRVS) == ["no leader", "no leader", "stopped"], told
    told = site.cluster("start", "3-replicas")
    assert told["running"], told
    site.send(told, range(10))
    site.cluster("stop", "3-replicas", "namesrv-n0")
    taken_address = column(told, "controller", ["namesrv-n0"])[0]
    with socket.create_server(("127.0.0.1", int(taken_address.rpartition(":")[2]))):
        site.refused("start", "3-replicas", says=["namesrv-n0: port", "restart the whole cluster"])
        site.cluster("stop", "3-replicas")
        told = site.cluster("start", "3-replicas", *NAMESRVS[1:], *REPLICAS)
    assert taken_address not in told["controllerAddr"], told
    assert column(told, "state", REPLICAS) == 3 * ["running"] and len(masters(told)) == 1, told
    assert site.cluster("start", "3-replicas")["running"]
    site.send(told, range(10, 20))
    site.place.receive(told["namesrvAddr"], TOPIC, "all", range(20))
    site.cluster("kill", "3-replicas")
    assert not site.running(), site.running()


@case
def controller_of_its_own_is_launched_and_shut_down(site):
    """conf/controller.conf with Apache's launcher and Apache's mqshutdown."""
    assert site.run("mqshutdown", "controller", code=1).stdout == "No mqcontroller running.\n"
    controller = site.place.start(
        "sh", site.home / "bin/mqcontroller", "-c", site.home / "conf/controller.conf", "--strict", "--set",
        f"bindAddress=127.0.0.1,controllerDLegerPeers=n0-127.0.0.1:{free_ports(1)},"
        f"controllerStorePath={site.folder}/controller")
    controller.wait_for("The Controller Server boot success")
    assert f"mqcontroller({controller.child.pid}) OK" in site.run("mqshutdown", "controller").stdout
    assert controller.end() == 0


@case
def samples_have_no_unknown_key(site):
    """The servers would only warn of one."""
    for path in (site.home / "conf").rglob("*.*"):
        program = next((name for name in ("namesrv", "controller") if path.name.startswith(name)), "broker")
        site.run("mq" + program, "-c", path, "--strict", "-p")


@case
def mutual_backup_outlives_a_machine(site):
    """All that runs on machine 1 is killed. Machine 2 takes messages, and has those of both masters."""
    told = site.cluster("start", "mutual-backup")
    assert masters(told) == ["m1-broker-a", "m2-broker-b"], told
    for address in column(told, "address", masters(told)):
        replicas.await_slave(address)
    site.send(told, range(100))
    site.cluster("kill", "mutual-backup", "namesrv-1", "m1-broker-a", "m1-broker-b-s")
    site.send(told, range(100, 120))
    site.place.receive(told["namesrvAddr"], TOPIC, "all", range(120))


@case
def single_name_server_is_replaced_behind_its_name(site):
    """The name moves to an empty NameServer at another address, and the broker, untouched, fills it."""
    place, sample = site.place, site.home / "conf/single-namesrv"
    port = free_ports(1)
    hosts = site.folder / "hosts"
    # Only what is started with these words knows the name.
    resolving = ["unshare", "--mount", "sh", "-c", f"mount --bind '{hosts}' /etc/hosts && exec \"$@\"", "sh"]

    def name_server(host):
        server = place.start(place.namesrv_program, "-c", sample / "namesrv.conf", "--set",
                             f"bindAddress={host},listenPort={port},kvConfigPath={site.folder}/{host}.json")
        server.wait_for("boot success")
        return server

    def by_name(command, *words):
        return place.start(*resolving, place.client_program, command, f"namesrv=namesrv.example.org:{port}",
                           f"topic={TOPIC}", *words).drain()

    options = site.folder / "broker.conf"
    options.write_text((sample / "broker-a.conf").read_text().replace(":9876", f":{port}"))
    hosts.write_text("127.0.0.1 namesrv.example.org\n")
    first = name_server("127.0.0.1")
    place.start(*resolving, place.broker_program, "-c", options, "--data-dir", site.folder / "data", "--set",
                "listenPort=0,bindAddress=127.0.0.1,brokerIP1=127.0.0.1").wait_for("boot success")
    assert acked(by_name("send", "count=10")) == set(range(10))
    first.kill()
    name_server("127.0.0.2")
    lines = place.client("queues", namesrv=f"127.0.0.2:{port}", topic=TOPIC).drain()
    assert any(line.startswith("none ") for line in lines), lines
    hosts.write_text("127.0.0.2 namesrv.example.org\n")
    place.await_route(f"127.0.0.2:{port}", TOPIC)
    assert acked(by_name("send", "first=10", "count=10")) == set(range(10, 20))
    place.receive(f"127.0.0.2:{port}", TOPIC, "all", range(20))


def main():
    words = sys.argv[1:6]
    return run_cases(chosen_cases(CASES, sys.argv[6:]), lambda folder: SampleSite(words, folder))


if __name__ == "__main__":
    sys.exit(main())
