# SPDX-License-Identifier: Apache-2.0
"""Machines with a real systemd, their administrator, and the applications of a generated cluster."""

import functools
import pathlib
import re
import ssl
import tempfile

from generated_cluster import Workstation
from harness import TIMEOUT, eventually, wire
from harness.network import NETWORK, execute
from harness.sandbox import receive_all
from journals import QUEUES, Journals, Scan, assert_none, lost, stop_senders

CLUSTER, TOPIC, SHARED_NAME = ("-c", "DefaultCluster"), "orders", "mq.example.com"
PORTS = {"namesrv": 9876, "broker-a": 10911, "broker-b": 10921}
SSH = """#!/bin/sh
exec nsenter --all --target "$(cat "$HOME/${1#root@}.pid")" env -i PATH=/usr/sbin:/usr/bin sh -c "$2"
"""


def unit_of(server):
    return "orbitmq-namesrv" if server == "namesrv" else f"orbitmq-broker@{server}"


class Site(Workstation):
    def __init__(self, sandbox):
        super().__init__(sandbox)
        self.sandbox = sandbox
        (self.home / "bin").mkdir()
        (self.home / "bin/ssh").touch(0o755)
        (self.home / "bin/ssh").write_text(SSH)

    def boot(self, layers, debian):
        """Boots the hosts mq1, mq2 and so on, each with one of the directories on top of `debian`."""
        self.hosts = [f"mq{number}" for number in range(1, len(layers) + 1)]
        # It outlives the sandbox, because nothing can be mounted over a deleted file.
        names = pathlib.Path(tempfile.mkdtemp(), "etc/hosts")
        names.parent.mkdir()
        names.parents[1].chmod(0o755)
        names.write_text("".join(f"{NETWORK}.{number} {name}\n"
                                 for listed in (self.hosts, [SHARED_NAME] * 3)
                                 for number, name in enumerate(listed, 11)))
        execute("mount", "--bind", names, "/etc/hosts")
        for number, (host, layer) in enumerate(zip(self.hosts, layers, strict=True), 11):
            machine = self.sandbox.boot(number, layer, names.parents[1], debian)
            (self.home / f"{host}.pid").write_text(machine.pid)
        for host in self.hosts:
            eventually(functools.partial(self.on, host, "systemctl is-active multi-user.target"),
                       interval=0.5)

    def script(self, name, *args, **options):
        return self.run("sh", f"cluster/{name}.sh", *args, timeout=20 * TIMEOUT, **options)

    def on(self, host, command, **options):
        return self.run("ssh", host, command, **options)

    def deploy(self, *hosts):
        return self.run("sh", "cluster/deploy.sh", *hosts)

    def servers(self, host):
        """The NameServer comes first."""
        return [name for name in PORTS if (self.files / f"hosts/{host}/{name}.conf").exists()]

    def process_ids(self):
        return {self.on(host, f"systemctl show -p InvocationID {unit_of(server)}")
                for host in self.hosts for server in self.servers(host)}

    def master(self, group):
        return re.search(r"MasterAddr\s+(\S+)", self.mqadmin("getSyncStateSet", "-b", group))[1]

    def await_can_stop(self, host, server):
        self.mqadmin("canStop", "-b", f"{host}:{PORTS[server]}", "--wait", 120)

    def client(self, command, user, password, **options):
        return self.sandbox.client(command, (f"ORBITMQ_ACCESS_KEY={user}", f"ORBITMQ_SECRET_KEY={password}"),
                                   namesrv=";".join(f"{host}:9876" for host in self.hosts[:3]), topic=TOPIC,
                                   ca=self.files / "ca.pem", **options)

    def start_sender(self, password, first):
        path = self.home / f"{first}.journal"
        sender = self.client("journal", "shop", password, file=path, first=first, rate=50, defaults="yes",
                             timeout_ms=10000)
        sender.wait_for("^progress")
        self.journals.read_to[path] = 0
        return sender

    def expect_progress(self):
        self.sender.skip_lines()
        self.sender.wait_for("^progress")
        self.expect_no_failed_send()

    def expect_no_failed_send(self):
        for path in self.journals.read_to:
            assert_none(re.findall("^(?:failed|kept).*", path.read_text(), re.M))

    def start_load(self):
        self.mqadmin("updateTopic", *CLUSTER, "-t", TOPIC, "-r", QUEUES, "-w", QUEUES)
        for user, *rights in (("shop", "--producer"), ("billing", "--consumer", "-g", "billing")):
            self.mqadmin("createUser", *CLUSTER, "-u", user, "-p", "first-password")
            self.mqadmin("grant", *CLUSTER, "-u", user, "-t", TOPIC, *rights)
        self.journals = Journals([])
        self.sender = self.start_sender("first-password", 0)
        self.receiver = self.client("receive", "billing", "first-password", group="billing", journal="yes")

    def finish_load(self, *groups):
        """Checks that no send failed, and that every message was stored in these groups and consumed."""
        stop_senders([self.sender], self.journals)
        self.expect_no_failed_send()
        receive_all(self.receiver, self.journals.acked, 3 * TIMEOUT)
        wire.credentials = tuple(re.findall("=(.*)", (self.files / "admin.credentials").read_text()))
        scan = Scan(TOPIC)
        scan.update({group: self.master(group) for group in groups},
                    trust=ssl.create_default_context(cafile=self.files / "ca.pem"))
        assert_none(lost(self.journals.acked.items(), scan))
        print(f"        {len(self.journals.acked)} messages acknowledged, stored and consumed")
