#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that the sample configurations behave as documented, and that cluster.sh handles controllers.

usage: samples_test.py DISTRIBUTION_DIR MQNAMESRV MQBROKER MQCONTROLLER E2E_CLIENT [CASE...]
"""

import re
import socket
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Sandbox, acked, case, free_ports, replicas, run_cases, until, wire
from harness.certificates import make_certificates
from scripts_test import TIMEOUT, Site

TOPIC = "samples"
UPDATE_BROKER_CONFIG = 25
GET_TOPIC_CONFIG = 351
REPLICAS = ["broker-n0", "broker-n1", "broker-n2"]
NAMESRVS = ["namesrv-n0", "namesrv-n1", "namesrv-n2"]


def mounting(file, target, mode="rw"):
    """A prefix for a command that sees `file` mounted at `target`."""
    mount = f"mount --bind -o {mode} '{file}' '{target}'"
    return ["unshare", "--mount", "sh", "-c", mount + ' && exec "$@"', "sh"]


class SampleSite(Site):
    """An installation, plus a sandbox for clients and for servers that cluster.sh does not start."""

    def __init__(self, args, workdir):
        super().__init__(args, workdir)
        self.sandbox = Sandbox(workdir, [self.bin / name for name in ("mqnamesrv", "mqbroker", "e2e_client")])

    def close(self):
        self.sandbox.close()
        super().close()

    def send(self, status, numbers):
        """Sends the numbered messages, all of which must be acknowledged."""
        lines = self.sandbox.client("send", namesrv=status["namesrvAddr"], topic=TOPIC, first=numbers.start,
                                    count=len(numbers)).drain()
        assert acked(lines) == set(numbers), lines

    def register_often(self, sample):
        """Shortens the registration period, so that a restarted NameServer learns the brokers quickly."""
        for path in (self.home / "conf" / sample).glob("*broker*"):
            path.write_text(path.read_text() + "registerNameServerPeriod=1000\n")


def column(status, key, names):
    """Returns one field of each named member."""
    return [member[key] for member in status["members"] if member["name"] in names]


def masters(status):
    """Returns the names of the masters."""
    return [member["name"] for member in status["members"] if member["role"] == "master"]


@case
def three_replicas_survive_master_loss(site):
    """After kill -9, a new master has every message, and the old master rejoins as a slave."""
    table = site.run("cluster.sh", "start", "3-replicas").stdout
    status = site.cluster("status", "3-replicas")
    assert column(status, "role", REPLICAS) == ["master", "slave", "slave"], status
    assert sorted(column(status, "leader", NAMESRVS)) == [False, False, True], status
    assert status["controllerAddr"] == ";".join(column(status, "controller", NAMESRVS)), status
    assert len(set(column(status, "grpc", REPLICAS))) == table.count(" gRPC ") == 3, table
    for address in column(status, "grpc", REPLICAS):
        socket.create_connection(("127.0.0.1", int(address.rpartition(":")[2]))).close()
    assert table.count(" controller ") == 3 and f"-a '{status['controllerAddr']}'" in table, table
    assert sorted(site.running().values()) == 3 * ["mqbroker"] + 3 * ["mqnamesrv"], site.running()
    site.send(status, range(20))
    site.cluster("kill", "3-replicas", "broker-n0")
    (successor,) = until(lambda: masters(site.cluster("status", "3-replicas", code=1)), TIMEOUT,
                         "a master is elected")
    site.send(status, range(20, 40))
    restarted = site.cluster("start", "3-replicas")
    assert restarted["running"] and masters(restarted) == [successor] != ["broker-n0"], restarted
    restarted = site.cluster("restart", "3-replicas", successor)
    assert restarted["running"] and len(masters(restarted)) == 1, restarted
    site.sandbox.receive(status["namesrvAddr"], TOPIC, "all", range(40))
    assert column(site.cluster("stop", "3-replicas"), "role", REPLICAS) == 3 * ["replica"]
    assert not site.running(), site.running()


@case
def three_replicas_start_incrementally(site):
    """The first start needs all three controllers, later ones two. Their ports change only on a full restart.
    """
    site.register_often("3-replicas")
    output = site.run("cluster.sh", "start", "3-replicas", *NAMESRVS[:2]).stderr
    assert "no master can be elected until 3 of the controllers are running" in output, output
    status = site.cluster("status", "3-replicas", code=1)
    assert column(status, "state", NAMESRVS) == ["no leader", "no leader", "stopped"], status
    status = site.cluster("start", "3-replicas")
    assert status["running"], status
    site.send(status, range(10))
    site.cluster("stop", "3-replicas", "namesrv-n0")
    taken_address = column(status, "controller", ["namesrv-n0"])[0]
    with socket.create_server(("127.0.0.1", int(taken_address.rpartition(":")[2]))):
        site.fails("start", "3-replicas", messages=["namesrv-n0: port", "restart the whole cluster"])
        site.cluster("stop", "3-replicas")
        status = site.cluster("start", "3-replicas", *NAMESRVS[1:], *REPLICAS)
    assert taken_address not in status["controllerAddr"], status
    assert column(status, "state", REPLICAS) == 3 * ["running"] and len(masters(status)) == 1, status
    assert site.cluster("start", "3-replicas")["running"]
    site.send(status, range(10, 20))
    site.sandbox.receive(status["namesrvAddr"], TOPIC, "all", range(20))
    site.cluster("kill", "3-replicas")
    assert not site.running(), site.running()


@case
def standalone_controller_starts_and_stops(site):
    """Runs conf/controller.conf with the Apache-compatible launcher and mqshutdown."""
    assert site.run("mqshutdown", "controller", code=1).stdout == "No mqcontroller running.\n"
    controller = site.sandbox.start(
        "sh", site.home / "bin/mqcontroller", "-c", site.home / "conf/controller.conf", "--strict", "--set",
        f"bindAddress=127.0.0.1,controllerDLegerPeers=n0-127.0.0.1:{free_ports(1)},"
        f"controllerStorePath={site.workdir}/controller")
    controller.await_boot("The Controller Server boot success")
    assert f"mqcontroller({controller.pid}) OK" in site.run("mqshutdown", "controller").stdout
    assert controller.wait() == 0


@case
def samples_have_no_unknown_key(site):
    """Without --strict, the servers would only warn about an unknown key."""
    for path in (site.home / "conf").rglob("*.*"):
        program = next((name for name in ("namesrv", "controller") if path.name.startswith(name)), "broker")
        site.run("mq" + program, "-c", path, "--strict", "-p", "--set=allowAnonymous=true")
        assert not re.search("(?m)^allowAnonymous", path.read_text()), path


@case
def mutual_backup_survives_machine_loss(site):
    """Kills everything on machine 1. Machine 2 has the messages of both masters, and sends if told to."""
    status = site.cluster("start", "mutual-backup")
    assert masters(status) == ["m1-broker-a", "m2-broker-b"], status
    for address in column(status, "address", masters(status)):
        replicas.await_slave(address)
    site.send(status, range(100))
    # The first send has created the topic, which the slave copies apart from the messages.
    with wire.Connection(column(status, "address", ["m2-broker-a-s"])[0]) as connection:
        until(lambda: connection.call(GET_TOPIC_CONFIG, {"topic": TOPIC}).code == 0)
    site.cluster("kill", "mutual-backup", "namesrv-1", "m1-broker-a", "m1-broker-b-s")
    with wire.Connection(column(status, "address", ["m2-broker-b"])[0]) as connection:
        until(lambda: "not enough" in (wire.send(connection, "probe", b"x", {}).remark or ""))
        assert connection.call(UPDATE_BROKER_CONFIG, body=b"enableAutoInSyncReplicas=true").code == 0
    site.send(status, range(100, 120))
    site.sandbox.receive(status["namesrvAddr"], TOPIC, "all", range(120))


@case
def single_name_server_is_replaced_via_dns(site):
    """The host name moves to an empty NameServer at another address; the running broker registers there."""
    sandbox, sample = site.sandbox, site.home / "conf/single-namesrv"
    port = free_ports(1)
    hosts = site.workdir / "hosts"
    # Only processes started with this prefix can resolve the name.
    resolving = mounting(hosts, "/etc/hosts")

    def name_server(host):
        server = sandbox.start(sandbox.namesrv_program, "-c", sample / "namesrv.conf", "--set",
                               f"bindAddress={host},listenPort={port},"
                               f"kvConfigPath={site.workdir}/{host}.json")
        server.await_boot()
        return server

    def by_name(command, *args):
        return sandbox.start(*resolving, sandbox.client_program, command,
                             f"namesrv=namesrv.example.org:{port}", f"topic={TOPIC}", *args).drain()

    options = site.workdir / "broker.conf"
    options.write_text((sample / "broker-a.conf").read_text().replace(":9876", f":{port}"))
    hosts.write_text("127.0.0.1 namesrv.example.org\n")
    first = name_server("127.0.0.1")
    sandbox.start(*resolving, sandbox.broker_program, "-c", options, "--data-dir", site.workdir / "data",
                  "--set", "listenPort=0,bindAddress=127.0.0.1,allowAnonymous=true").await_boot()
    assert acked(by_name("send", "count=10")) == set(range(10))
    first.kill()
    name_server("127.0.0.2")
    lines = sandbox.client("queues", namesrv=f"127.0.0.2:{port}", topic=TOPIC).drain()
    assert any(line.startswith("none ") for line in lines), lines
    hosts.write_text("127.0.0.2 namesrv.example.org\n")
    sandbox.await_route(f"127.0.0.2:{port}", TOPIC)
    assert acked(by_name("send", "first=10", "count=10")) == set(range(10, 20))
    sandbox.receive(f"127.0.0.2:{port}", TOPIC, "all", range(20))


@case
def host_name_stands_for_all_its_addresses(site):
    """The broker connects to each address, but checks the certificates against the name."""
    sandbox, port, hosts, keys = site.sandbox, free_ports(1), site.workdir / "hosts", site.workdir / "keys"
    make_certificates(str(keys), signed={"server": "DNS:namesrv.example.org"})
    addresses = ("127.0.0.2", "127.0.0.3")
    hosts.write_text("".join(f"{address} namesrv.example.org\n" for address in addresses))
    for address in addresses:
        sandbox.namesrv(port, [f"bindAddress={address}", f"kvConfigPath={site.workdir}/{address}.json",
                               f"tls.server.certPath={keys}/server.pem",
                               f"tls.server.keyPath={keys}/server.key"])
    sandbox.start(*mounting(hosts, "/etc/hosts"), sandbox.broker_program, "-n", f"namesrv.example.org:{port}",
                  "--data-dir", site.workdir / "data", "--set",
                  "brokerName=a,listenPort=0,bindAddress=127.0.0.1,allowAnonymous=true,tls.enable=true,"
                  f"tls.client.authServer=true,tls.client.trustCertPath={keys}/ca.pem").await_boot()
    for address in addresses:
        sandbox.await_route(f"{address}:{port}", "a")


@case
def mounted_configuration_keeps_changes(site):
    """A file that is mounted by itself, as in a container, cannot be replaced even if it is writable."""
    for mode in ("rw", "ro"):
        options = site.workdir / f"{mode}.conf"
        options.write_text("brokerName=a\nbrokerIP1=127.0.0.1\nbindAddress=127.0.0.1\nlistenPort=0\n")
        command = [*mounting(options, options, mode), site.sandbox.broker_program, "-c", options,
                   "--data-dir", site.workdir / mode]
        broker = site.sandbox.start(*command)
        with wire.Connection(broker.await_broker(), TIMEOUT) as connection:
            for change in (b"fileReservedTime=168", b"brokerRole=SLAVE\nbrokerId=1"):
                reply = until(lambda: (r := connection.call(25, body=change)).code == 0 and r, TIMEOUT,
                              "the change is accepted")
                assert not reply.remark, reply
        assert broker.stop() == 0
        assert list(site.workdir.glob(f"{mode}.conf*")) == [options]
        with wire.Connection(site.sandbox.start(*command).await_broker(), TIMEOUT) as connection:
            assert {b"fileReservedTime=168", b"brokerRole=SLAVE"} <= set(connection.call(26).body.split())


if __name__ == "__main__":
    sys.exit(run_cases(lambda workdir: SampleSite(sys.argv[1:6], workdir), sys.argv[6:]))
