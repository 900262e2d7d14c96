# SPDX-License-Identifier: Apache-2.0
"""The cluster of year.py: the files of `mqadmin initCluster --bucket` on three hosts, and its faults."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import ssl
import subprocess
import time
import urllib.request

from admin_load import CLUSTER
from group_faults import partitioned
from harness import replicas, until, wire
from harness.network import BROKER_PORT, NAMESRV_PORT, Host, Hub, make_hub
from harness.s3_server import S3Server
from harness.small_disk import SmallDisk
from soak_growth import MIB, measure_process, measure_store

DAY = 86_400
GROUP = "broker-a"
DISK_MIB = 96
SIZES = (f"mappedFileSizeCommitLog={2 * MIB}", "maxMessageSize=262144", "mappedFileSizeConsumeQueue=20000",
         "mappedFileSizeTimerLog=52000", "maxHashSlotNum=1000", "maxIndexNum=5000", "maxLightQueues=400",
         # A new master expires no lite topic for this long, and no broker follows a step of the wall clock
         # for this long. Both go by the monotonic clock, which takes no steps.
         "minLiteTTl=5000", "clockJumpDelay=0")
LIFECYCLE_DAYS = 45  # The generated retention is 30 days.
RECOVERY_SECONDS = 120
GET_ROUTE = 105


class Machine:
    """A host with one small disk, and what systemd would do on it."""

    def __init__(self, sandbox, number):
        self.sandbox, self.host = sandbox, Host(sandbox, number)
        self.name, self.broker = f"host{number}", f"{self.host.address}:{BROKER_PORT}"
        self.files = pathlib.Path(sandbox.workdir, self.name, "etc")
        self.disk = SmallDisk(f"{sandbox.workdir}/{self.name}/disk", DISK_MIB)
        self.store, self.servers = f"{self.disk.path}/{GROUP}", {}

    def deploy(self, generated):
        shutil.copytree(generated / "hosts" / self.host.address, self.files)
        for path in filter(pathlib.Path.is_file, self.files.rglob("*")):
            text = path.read_text().replace("/etc/orbitmq", str(self.files))
            path.write_text(text.replace("/var/lib/orbitmq", self.disk.path))

    def start(self, name):
        unit, program = ("orbitmq-namesrv", "mqnamesrv")
        if name == GROUP:
            unit, program = (f"orbitmq-broker@{GROUP}", "mqbroker")
        drop_in = (self.files / f"{unit}.service.d/cluster.conf").read_text()
        variables = dict(re.findall(r"^Environment=(\w+)=(.*)", drop_in, re.M))
        log = f"{self.files.parent}/{name}-{time.strftime('%Y%m%d')}.log"
        self.servers[name] = self.sandbox.start(*self.host.inside(program), "--strict", "-c",
                                                self.files / f"{name}.conf", env=os.environ | variables,
                                                log=log, on_line=lambda line: None)

    def used_share(self):
        return 1 - self.disk.free() / (DISK_MIB * MIB)

    def get(self, path):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{self.host.address}:5557/{path}", timeout=10) as page:
            return page.read().decode()


class YearCluster:
    """The programs must be in PATH."""

    def __init__(self, sandbox):
        make_hub()
        self.s3 = S3Server(sandbox, tls=True, tls_host=Hub.address)
        self.machines = [Machine(sandbox, number) for number in (11, 12, 13)]
        self.first_seen = {}  # When each object of the archive appeared.
        generated = pathlib.Path(sandbox.workdir, "cluster")
        self.run("mqadmin", "initCluster", "--dir", generated, "--prometheus", Hub.address, "--host",
                 ",".join(machine.host.address for machine in self.machines), "--bucket",
                 self.s3.address("mq"), variables=self.s3.environment)
        with open(generated / "all-brokers.conf", "a", encoding="ascii") as options:
            print(*SIZES, sep="\n", file=options)
        self.run("mqadmin", "initCluster", "--dir", generated)
        secrets = (generated / "admin.credentials").read_text()
        wire.credentials = tuple(re.findall(r"^(?:access|secret)_key\s*=\s*(\S+)", secrets, re.M))
        wire.default_trust = ssl.create_default_context(cafile=generated / "ca.pem")
        for machine in self.machines:
            machine.deploy(generated)
            machine.start("namesrv")
        for machine in self.machines:
            machine.start(GROUP)
        self.await_healthy()
        # A restart hides leaks, so the other two hosts keep their processes.
        self.killable = self.slaves()[-1]

    @staticmethod
    def run(*command, variables=None):
        result = subprocess.run(list(map(str, command)), capture_output=True, text=True, check=False,
                                stdin=subprocess.DEVNULL, timeout=300, env=os.environ | (variables or {}))
        assert result.returncode == 0, f"{result.args}: {result.stdout[-2000:]}{result.stderr[-2000:]}"
        return result.stdout

    def admin(self, command):
        return self.run("mqadmin", *command.split(), "-c", CLUSTER, "--context", "secure")

    def master(self):
        """Returns the machine that most NameServers name, or None."""
        votes = []
        for machine in self.machines:
            with contextlib.suppress(OSError, EOFError):
                with wire.Connection(f"{machine.host.address}:{NAMESRV_PORT}", timeout=1) as namesrv:
                    route = namesrv.call(GET_ROUTE, {"topic": CLUSTER}, timeout=1).body.decode()
                votes += re.findall(r'[{,]"?0"?:"([^"]+)"', route)
        return next((machine for machine in self.machines if votes.count(machine.broker) > 1), None)

    def slaves(self):
        master = self.master()
        return [machine for machine in self.machines if machine is not master]

    def assert_running(self):
        for machine in self.machines:
            for name, server in machine.servers.items():
                assert server.running(), f"{name} on {machine.name} has exited:\n{server.tail()}"

    def await_healthy(self):
        def healthy():
            self.assert_running()
            with contextlib.suppress(OSError, EOFError, AssertionError):
                for machine in self.machines:
                    machine.get("readyz")
                if master := self.master():
                    slaves = replicas.status(master.broker)["haConnectionInfo"]
                    return sum(slave["inSync"] for slave in slaves) == 2
            return False

        until(healthy, RECOVERY_SECONDS, "all replicas are in sync", 0.5)

    def back_up(self):
        first = self.machines[0]
        self.run(*first.host.inside("sh"), first.files / "backup.sh", GROUP)

    def apply_lifecycle_rule(self):
        now, keys = time.time(), self.s3.list("mq/archive/")
        self.first_seen = {key: self.first_seen.get(key, now) for key in keys}
        for key in [key for key, seen in self.first_seen.items() if now - seen > LIFECYCLE_DAYS * DAY]:
            self.s3.delete(key)
            del self.first_seen[key]

    def measure(self):
        """Roles move, so each value is the largest among the servers of a kind."""
        found = {}

        def add(prefix, values):
            for name, value in values.items():
                found[f"{prefix} {name}"] = max(found.get(f"{prefix} {name}", 0), float(value))

        for machine in self.machines:
            for name, server in machine.servers.items():
                process, store = measure_process(server.pid), measure_store(f"{machine.disk.path}/{name}")
                add(name, {key: store[key] for key in ("files", "disk_mib")})
                if machine is not self.killable:
                    add(name, {key: process[key] for key in ("memory_mib", "descriptors", "threads")})
            add("limit", dict(re.findall(r'^rocketmq_limit_used{.*limit="(\w+)".*} (\S+)',
                                         machine.get("metrics"), re.M)))
        for prefix in ("archive", "backups"):
            sizes = self.s3.list(f"mq/{prefix}/")
            add(prefix, {"objects": len(sizes), "disk_mib": round(sum(sizes.values()) / MIB, 1)})
        return found

    @contextlib.contextmanager
    def restarted(self, names, stop="kill", wipe=False):
        for name in names:
            getattr(self.killable.servers[name], stop)()
        if wipe:
            shutil.rmtree(self.killable.store)
        yield
        for name in names:
            self.killable.start(name)

    @contextlib.contextmanager
    def paused(self, machine):
        machine.servers[GROUP].signal(signal.SIGSTOP)
        yield
        machine.servers[GROUP].signal(signal.SIGCONT)

    @contextlib.contextmanager
    def without_bucket(self):
        self.s3.stop()
        yield
        self.s3.start()

    def faults(self):
        """Returns functions that return context managers."""
        return {"kill-broker": lambda: self.restarted([GROUP]),
                "kill-host": lambda: self.restarted(["namesrv", GROUP]),
                "stop-broker": lambda: self.restarted([GROUP], stop="stop"),
                "empty-disk": lambda: self.restarted([GROUP], wipe=True),
                "pause-master": lambda: self.paused(self.master()),
                "partition-master": lambda: partitioned(self.master().host),
                "partition-slave": lambda: partitioned(self.slaves()[0].host),
                "bucket-outage": self.without_bucket}
