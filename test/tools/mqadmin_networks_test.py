#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operating/networking.md: brokers behind port mappings, with internal and external clients.

The brokers listen on 127.0.0.2, and are reached only through mappings: on 127.0.0.1 by servers and internal
clients, and on 127.0.0.3 by external clients. Each case builds on the previous ones.

usage: mqadmin_networks_test.py BIN_DIR [CASE...]
"""

import contextlib
import json
import socket
import subprocess
import sys
import threading

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, TIMEOUT, main
from harness import case, free_ports, wire
from mqadmin_controller_test import NAME, ControllerFixture

INTERNAL, LISTENING, EXTERNAL = "127.0.0.1", "127.0.0.2", "127.0.0.3"
TOPIC = "Mapped"


class Mapping:
    """Forwards a free port of `host` to `port` of LISTENING, and records what the clients send."""

    def __init__(self, host, port):
        self.target, self.sent = (LISTENING, port), bytearray()
        self.listener = socket.create_server((host, 0))
        self.port = self.listener.getsockname()[1]
        self.address = f"{host}:{self.port}"
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            threading.Thread(target=self._serve, args=(self.listener.accept()[0],), daemon=True).start()

    def _serve(self, client):
        with client, contextlib.suppress(OSError), socket.create_connection(self.target) as server:
            responses = threading.Thread(target=self._copy, args=(server, client, bytearray()), daemon=True)
            responses.start()
            self._copy(client, server, self.sent)
            responses.join()

    @staticmethod
    def _copy(source, sink, record):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                record += data
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


class NetworksFixture(ControllerFixture):
    def __init__(self, binaries, workdir):
        super().__init__(binaries, workdir)
        self.outside = ""  # The NameServer's address for external clients.
        self.ports, self.internal, self.replication, self.external = {}, {}, {}, {}

    def start_namesrv(self, more="", flags=()):
        port = free_ports(1)
        self.outside = f"127.0.0.1:{port}"
        super().start_namesrv(f",externalListenPort={port}{more}", flags)

    def start_replica(self, number):
        port = self.ports[number] = free_ports(2, LISTENING)
        self.internal[number], self.external[number] = Mapping(INTERNAL, port), Mapping(EXTERNAL, port)
        self.replication[number] = Mapping(INTERNAL, port + 1)
        self.addresses[number] = self.internal[number].address
        self.boot(number, self.external[number].address)
        self.await_group(master=1, in_sync=list(self.addresses))

    def boot(self, number, external):
        settings = (f"brokerName={NAME},enableControllerMode=true,controllerAddr={self.controller},"
                    "minInSyncReplicas=1,"
                    f"controllerHeartBeatTimeoutMills=30000,bindAddress={LISTENING},"
                    f"listenPort={self.ports[number]},brokerIP1={INTERNAL},"
                    f"advertisedPort={self.internal[number].port},"
                    f"haAdvertisedPort={self.replication[number].port},externalAddress={external}")
        self.launch(number, "mqbroker", f"--data-dir={self.workdir}/data{number}", "-n=" + self.namesrv,
                    "--set=" + settings).await_boot()

    def routed(self, namesrv, topic=TOPIC):
        """Returns the addresses in the topic's route, the master's first."""
        shown = self.call("topicRoute", "-n", namesrv, "-t", topic, "--json")
        if shown.returncode != 0:
            return []
        addresses = json.loads(shown.stdout)["route"]["brokerDatas"][0]["brokerAddrs"]
        return [addresses[key] for key in sorted(addresses)]

    def send(self, namesrv, body, topic=TOPIC):
        words = ("sendMessage", "-n", namesrv, "-t", topic, "-p", body)
        self.until(lambda: "SEND_OK" in self.call(*words).stdout)
        self.until(lambda: body in self.call("consumeMessage", "-n", namesrv, "-t", topic).stdout)

    def read(self, namesrv):
        return self.run("consumeMessage", "-n", namesrv, "-t", TOPIC).stdout


@case
def each_port_lists_its_own_addresses(fixture):
    fixture.run("updateTopic", "-n", fixture.outside, "-c", CLUSTER, "-t", TOPIC, "-r", 1, "-w", 1)
    inside = [fixture.internal[number].address for number in (1, 2)]
    outside = [fixture.external[number].address for number in (1, 2)]
    fixture.until(lambda: fixture.routed(fixture.namesrv) == inside)
    assert fixture.routed(fixture.outside) == outside
    for namesrv, shown, hidden in ((fixture.namesrv, inside, outside), (fixture.outside, outside, inside)):
        listed = fixture.run("clusterList", "-n", namesrv).stdout
        assert all(address in listed for address in shown), listed
        assert not any(address in listed for address in hidden), listed
        with wire.Connection(namesrv) as connection:
            assert json.loads(connection.call(304).body)["brokerAddr"] == shown[0]


@case
def clients_send_through_their_own_mapping(fixture):
    fixture.send(fixture.namesrv, "from-inside")
    fixture.send(fixture.outside, "from-outside")
    inside, outside = fixture.internal[1].sent, fixture.external[1].sent
    assert b"from-inside" in inside and b"from-inside" not in outside
    assert b"from-outside" in outside and b"from-outside" not in inside
    assert fixture.replication[1].sent, "the slave did not use haAdvertisedPort"


@case
def doctor_accepts_both_views(fixture):
    for namesrv in (fixture.namesrv, fixture.outside):
        done = fixture.run("doctor", "-n", namesrv)
        assert "externalAddress" not in done.stdout, done.stdout
        assert ("the controllers are not checked" in done.stderr) == (namesrv == fixture.outside), done.stderr


@case
def write_permission_is_wiped_on_both_ports(fixture):
    def permissions():
        routes = [fixture.json("topicRoute", "-n", namesrv, "-t", TOPIC)["route"]
                  for namesrv in (fixture.namesrv, fixture.outside)]
        return [route["queueDatas"][0]["perm"] for route in routes]

    fixture.run("wipeWritePerm", "-n", fixture.outside, "-b", NAME)
    assert permissions() == [4, 4]
    assert "the revocation is lost when a NameServer" in fixture.call("doctor").stdout
    fixture.run("addWritePerm", "-b", NAME)
    assert permissions() == [6, 6]


@case
def both_networks_follow_a_failover(fixture):
    fixture.processes[1].kill()
    fixture.stop_server(1)
    fixture.await_group(master=2, in_sync=[2])
    fixture.until(lambda: fixture.routed(fixture.outside) == [fixture.external[2].address])
    fixture.send(fixture.outside, "after-failover")
    assert b"after-failover" in fixture.external[2].sent
    for namesrv in (fixture.namesrv, fixture.outside):
        read = fixture.read(namesrv)
        assert all(body in read for body in ("from-inside", "from-outside", "after-failover")), read


@case
def broker_without_external_address_keeps_its_internal_one(fixture):
    fixture.boot(1, external="")
    fixture.await_group(master=2, in_sync=[1, 2])
    assert fixture.replication[2].sent, "the old master did not use haAdvertisedPort"
    assert fixture.routed(fixture.outside) == [fixture.external[2].address, fixture.internal[1].address]
    warned = [row["where"] for row in json.loads(fixture.call("doctor", "--json").stdout)["findings"]
              if "has no externalAddress" in row["finding"]]
    assert warned == [f"{NAME} {fixture.internal[1].address}"], warned


@case
def standalone_broker_serves_both_networks(fixture):
    port, namesrv = free_ports(2, LISTENING), free_ports(2, LISTENING)
    broker, outside = Mapping(EXTERNAL, port), Mapping(EXTERNAL, namesrv + 1)
    settings = f"brokerName=alone,bindAddress={LISTENING},listenPort={port},externalAddress={broker.address}"
    fixture.launch("alone", "mqbroker", "--standalone", "--console=off", "--set=grpcServerPort=0",
                   f"--data-dir={fixture.workdir}/alone",
                   "--set=" + settings, f"--namesrv-port={namesrv}",
                   f"--namesrv-external-port={namesrv + 1}").await_broker()
    fixture.send(outside.address, "to-standalone", topic="alone")
    assert b"to-standalone" in broker.sent
    assert fixture.routed(f"{LISTENING}:{namesrv}", topic="alone") == [f"{LISTENING}:{port}"]


@case
def invalid_settings_are_rejected(fixture):
    used = fixture.outside.split(":")[1]
    for program, argument, text in (
            ("mqbroker", "--set=externalAddress=mq.example.com", "externalAddress: "),
            ("mqbroker", "--set=externalAddress=10.0.0:1", "externalAddress: '10.0.0' is neither"),
            ("mqbroker", "--namesrv-external-port=1", "requires --standalone"),
            ("mqnamesrv", f"--set=listenPort={used},externalListenPort={used}", "must differ"),
            ("mqnamesrv", f"--set=listenPort=0,externalListenPort={used}", "--set externalListenPort=N")):
        done = subprocess.run([fixture.binaries / program, argument, "--set=bindAddress=127.0.0.1"],
                              capture_output=True, text=True, timeout=TIMEOUT, check=False,
                              cwd=fixture.workdir)
        assert done.returncode != 0 and text in done.stderr, (argument, done.stderr)


if __name__ == "__main__":
    sys.exit(main(NetworksFixture))
