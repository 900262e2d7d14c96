# SPDX-License-Identifier: Apache-2.0
"""A replica group of three brokers whose master is elected by three controllers embedded in NameServers.

Each of three machines runs a NameServer and a broker. Every process has its own network namespace, so a
broker can be partitioned with or without the controller on its machine. All timeouts are the defaults.

With `named`, servers and clients address each other only by host name, so that a host can change its address.
The names are in a file mounted over /etc/hosts, so the caller needs a private mount namespace.
"""

import copy
import itertools
import json
import os
import pathlib
import re
import socket
import ssl

from . import replicas, wire
from .certificates import make_certificates
from .logs import log_begin
from .network import ANONYMOUS, BROKER_PORT, NAMESRV_PORT, NETWORK, Host, execute, make_hub
from .waiting import eventually

NAME = "broker-a"
CONTROLLER_PORT = 9878
GET_BROKER_CLUSTER_INFO, GET_METADATA_INFO, GET_SYNC_STATE_DATA = 106, 1005, 1006


def query(address, code, body=b""):
    """Sends a request that must succeed, and returns the reply."""
    with wire.Connection(address, timeout=1) as connection:
        reply = connection.call(code, body=body)
    assert reply.code == 0, f"request {code} to {address} failed with code {reply.code}: {reply.remark}"
    return reply


def act_as(user, password):
    """From now on, this process and its new children sign as the user."""
    wire.credentials = user, password
    os.environ.update(ORBITMQ_ACCESS_KEY=user, ORBITMQ_SECRET_KEY=password, MQADMIN_ALLOW_PLAINTEXT="true")


def enable_tls(directory):
    """Returns the servers' options. From now on, this process and mqadmin connect with TLS."""
    addresses = ",".join(f"IP:{NETWORK}.{number}" for number in range(11, 30))
    make_certificates(directory, signed={"server": addresses})
    ca = os.environ["MQADMIN_TLS_CA"] = f"{directory}/ca.pem"
    wire.default_trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    wire.default_trust.load_verify_locations(ca)
    return (f"tls.server.mode=enforcing\ntls.test.mode.enable=false\n"
            f"tls.server.certPath={directory}/server.pem\ntls.server.keyPath={directory}/server.key\n"
            f"tls.client.authServer=true\ntls.client.trustCertPath={ca}\n")


def enable_access_control(directory, tls=False):
    """Returns the servers' arguments. From now on, this process and its children act as the super user."""
    key, conf = pathlib.Path(directory, "cluster.key"), pathlib.Path(directory, "access.conf")
    key.write_text(os.urandom(32).hex(), encoding="ascii")
    user, password = "root", os.urandom(8).hex()
    act_as(user, password)
    conf.write_text(f"authenticationEnabled=true\nauthorizationEnabled=true\nclusterKeyFile={key}\n"
                    f"initAuthenticationUser={json.dumps({'username': user, 'password': password})}\n"
                    + (enable_tls(f"{directory}/tls") if tls else ""), encoding="ascii")
    return ["-c", conf]


class Machine:
    """A NameServer with an embedded controller, and a broker. Attributes named after them hold addresses."""

    def __init__(self, sandbox, index, named):
        self.name = f"n{index}"
        self.namesrv_host = Host(sandbox, 11 + index)
        self.namesrv_name = f"namesrv{index}.test" if named else self.namesrv_host.address
        self.namesrv = f"{self.namesrv_name}:{NAMESRV_PORT}"
        self.controller = f"{self.namesrv_name}:{CONTROLLER_PORT}"
        self.controller_store = f"{sandbox.workdir}/controller-{self.name}"
        self.namesrv_process = None
        self.place_broker(sandbox, index, named)

    def place_broker(self, sandbox, number, named):
        """`number` must be unique among the brokers of all groups."""
        self.broker_host = Host(sandbox, 21 + number)
        self.broker_name = f"broker{number}.test" if named else self.broker_host.address
        self.broker = f"{self.broker_name}:{BROKER_PORT}"
        # The prefix of the ids of messages that this broker stored at its initial address.
        self.store_host = f"{socket.inet_aton(self.broker_host.address).hex().upper()}{BROKER_PORT:08X}"
        self.broker_store = f"{sandbox.workdir}/broker-n{number}"
        self.broker_process = None

    def controller_view(self):
        """Returns the controller's view of the controller cluster."""
        return query(self.controller, GET_METADATA_INFO).ext

    def registered_brokers(self, name):
        """Returns the NameServer's addresses of a group's brokers by id. The ids lack quotes on the wire."""
        body = query(self.namesrv, GET_BROKER_CLUSTER_INFO).body
        groups = json.loads(re.sub(rb"([{,]\s*)(\d+):", rb'\1"\2":', body))["brokerAddrTable"]
        addresses = groups[name]["brokerAddrs"] if name in groups else {}
        return {int(number): address for number, address in addresses.items()}


class Group:
    """The running machines. `master` and `epoch` are the values last seen by await_healthy()."""

    def __init__(self, sandbox, named=False, broker_settings=(), secured=False, tls=False, disk_bytes=None):
        """With `disk_bytes`, each broker has a file system of that size, which needs a mount namespace."""
        assert not tls or secured and not named, "TLS needs `secured`, and its certificate has no host names"
        self._poll_interval = 0.5 if tls else 0.025  # Each query costs a handshake.
        self.sandbox, self.named, self.broker_settings = sandbox, named, broker_settings
        self.name, self.secured = NAME, secured
        self._access_arguments = enable_access_control(sandbox.workdir, tls) if secured else [ANONYMOUS]
        make_hub()
        self.machines = [Machine(sandbox, index, named) for index in range(3)]
        self._spare_addresses = itertools.cycle(f"{NETWORK}.{number}" for number in range(100, 250))
        self._hosts_file = pathlib.Path(sandbox.workdir, "hosts")
        if named:
            self._hosts_file.touch()
            self._publish_names()
            execute("mount", "--bind", self._hosts_file, "/etc/hosts")
        self.namesrv = ";".join(machine.namesrv for machine in self.machines)
        self.controllers = ";".join(machine.controller for machine in self.machines)
        self.peers = ";".join(f"{machine.name}-{machine.controller}" for machine in self.machines)
        self.master, self.epoch = None, 0
        for machine in self.machines:
            self.start_namesrv(machine)
        eventually(self.leader)
        for machine in self.machines:
            if disk_bytes:
                os.mkdir(machine.broker_store)
                execute("mount", "-t", "tmpfs", "-o", f"size={disk_bytes},mode=700", "tmpfs",
                        machine.broker_store)
            self.start_broker(machine)
        self.await_healthy()

    def start_sibling(self, number):
        """Starts and returns another group, numbered from 1. The NameServers' processes stay this group's."""
        assert not self.named, "only the first group's names are published"
        sibling = copy.copy(self)
        sibling.name = f"broker-{chr(ord('a') + number)}"
        sibling.machines = [copy.copy(machine) for machine in self.machines]
        for index, machine in enumerate(sibling.machines, number * len(self.machines)):
            machine.namesrv_process = None
            machine.place_broker(self.sandbox, index, named=False)
            sibling.start_broker(machine)
        sibling.await_healthy()
        return sibling

    def others(self, machine):
        return [other for other in self.machines if other is not machine]

    def hosts(self):
        return [host for machine in self.machines for host in (machine.namesrv_host, machine.broker_host)]

    def _publish_names(self):
        """Overwrites the file in place at a constant length, so that a resolver never finds it empty."""
        lines = [f"{machine.namesrv_host.address:<16}{machine.namesrv_name}\n"
                 f"{machine.broker_host.address:<16}{machine.broker_name}\n" for machine in self.machines]
        with open(self._hosts_file, "r+", encoding="ascii") as file:
            file.write("".join(["127.0.0.1 localhost\n", *lines]))

    def move(self, host):
        """Assigns a new address to a host, keeping its name."""
        assert self.named, "only a host with a name can change its address"
        used = {other.address for other in self.hosts()}
        host.address = next(address for address in self._spare_addresses if address not in used)
        host.ip([f"addr flush dev {host.device}", f"addr add {host.address}/24 dev {host.device}"])
        self._publish_names()

    def namesrv_settings(self, name, peers, store):
        """Returns the argument that makes a NameServer run a controller."""
        return (f"--set=listenPort={NAMESRV_PORT},kvConfigPath={store}.kv,enableControllerInNamesrv=true,"
                f"controllerDLegerGroup=e2e,controllerDLegerPeers={peers},controllerDLegerSelfId={name},"
                f"controllerStorePath={store}")

    def start_namesrv(self, machine):
        machine.namesrv_process = self.sandbox.start(
            *machine.namesrv_host.inside(self.sandbox.namesrv_program),
            f"--log={machine.controller_store}.log", *self._access_arguments,
            self.namesrv_settings(machine.name, self.peers, machine.controller_store))
        machine.namesrv_process.await_namesrv()

    def start_broker(self, machine):
        settings = [*self.broker_settings, *([f"brokerIP1={machine.broker_name}"] if self.named else [])]
        machine.broker_process = self.sandbox.start(
            *machine.broker_host.inside(self.sandbox.broker_program), f"--log={machine.broker_store}.log",
            f"--data-dir={machine.broker_store}", "-n", self.namesrv, *self._access_arguments,
            f"--set=listenPort={BROKER_PORT},brokerName={self.name},enableControllerMode=true,"
            f"controllerAddr={self.controllers},{','.join(['minInSyncReplicas=2', *settings])}")
        assert machine.broker_process.await_broker() == machine.broker, machine.broker_process.lines

    def leader(self):
        """Returns the machine of the leading controller. All three must be voters and agree on it."""
        views = [machine.controller_view() for machine in self.machines]
        for view in views:
            assert view.get("voters") == "n0;n1;n2" and not view.get("problem"), f"bad controller: {view}"
            assert view.get("controllerLeaderId") == views[0].get("controllerLeaderId"), views
        leaders = [machine for machine, view in zip(self.machines, views) if view["isLeader"] == "true"]
        assert len(leaders) == 1, f"expected exactly one leader: {views}"
        return leaders[0]

    def record(self):
        """Returns the leading controller's record of the replica group."""
        reply = query(self.leader().controller, GET_SYNC_STATE_DATA, b"[]")
        table = json.loads(reply.body)["replicasInfoTable"]
        assert self.name in table, f"the controllers know only {table}"
        return table[self.name]

    def id_of(self, machine):
        """Returns the id that the controllers assigned to the machine's broker, which must be in sync."""
        return next(replica["brokerId"] for replica in eventually(self.record)["inSyncReplicas"]
                    if replica["brokerAddress"] == machine.broker)

    def await_successor(self, victim):
        """Waits until a NameServer on another machine lists a master other than `victim`."""
        def check():
            known = self.others(victim)[0].registered_brokers(self.name)
            assert known.get(0, victim.broker) != victim.broker, f"no new master: {known}"

        eventually(check, interval=self._poll_interval)

    def await_healthy(self, epoch_min=1):
        """Waits until the controllers, the master and the NameServers agree that all brokers are in sync."""
        self.master, self.epoch = eventually(lambda: self._check_healthy(epoch_min),
                                             interval=self._poll_interval)

    def _check_healthy(self, epoch_min):
        record = self.record()
        assert record["masterEpoch"] >= epoch_min and not record.get("reason"), f"no new master: {record}"
        addresses = sorted(machine.broker for machine in self.machines)
        in_sync = sorted(replica["brokerAddress"] for replica in record["inSyncReplicas"]
                         if replica["alive"] and not replica.get("reason"))
        assert in_sync == addresses, f"not all brokers are in sync: {record}"
        master = next(machine for machine in self.machines if machine.broker == record["masterAddress"])
        slaves = replicas.status(master.broker).get("haConnectionInfo", [])
        assert [slave["inSync"] for slave in slaves] == [True, True], f"slaves are not in sync: {slaves}"
        for machine in self.machines:
            known = machine.registered_brokers(self.name)
            assert known.get(0) == master.broker and sorted(known.values()) == addresses, (
                f"the master is {master.broker}, but the NameServer {machine.namesrv} lists {known}")
        return master, record["masterEpoch"]

    def compare_logs(self, trimmed=False):
        """Kills the brokers and checks that their three logs are identical. The senders must be idle.

        With `trimmed`, it compares only the segments that retention has left on all three."""
        end = replicas.await_replicated(self.master.broker)
        for machine in self.machines:
            machine.broker_process.kill()
        begin = max(log_begin(machine.broker_store) for machine in self.machines) if trimmed else 0
        for slave in self.others(self.master):
            replicas.assert_equal_logs([self.master.broker_store, slave.broker_store], end, begin)
