# SPDX-License-Identifier: Apache-2.0
"""Independent clusters on loopback, each with an mqadmin context, for the tests of `mqadmin mirror`."""

import collections
import json
import pathlib
import shutil
import ssl
import subprocess
import urllib.request

from . import wire
from .ports import free_ports
from .waiting import TIMEOUT, eventually, until

QUERY_OFFSET, UPDATE_OFFSET, GET_MAX_OFFSET, UPDATE_GROUP = 14, 15, 30, 200
QUERY_NOT_FOUND = 22
LEASE_SECONDS = 15


class Admin:
    """Runs mqadmin with a contexts file of its own."""

    def __init__(self, sandbox, program):
        self.sandbox, self.workdir = sandbox, pathlib.Path(sandbox.workdir)
        self.command = ["env", "-u", "NAMESRV_ADDR", f"XDG_CONFIG_HOME={self.workdir}/config", str(program)]

    def call(self, *words):
        return subprocess.run([*self.command, *map(str, words)], capture_output=True, text=True, check=False,
                              stdin=subprocess.DEVNULL, timeout=3 * TIMEOUT, cwd=self.workdir)

    def run(self, *words, code=0):
        done = self.call(*words)
        assert done.returncode == code, f"{words}: {done.returncode}, not {code}: {done.stdout}{done.stderr}"
        return done


class Link:
    """The mirror from one context to another."""

    def __init__(self, admin, source, target, topics):
        self.admin, self.name = admin, f"{source}-to-{target}"
        self.words = (self.name, "--from", source, "--context", target, "-t", topics)

    def run(self, action, *more, code=0):
        return self.admin.run("mirror", action, *self.words, *more, code=code)

    def once(self, *more, code=0):
        return self.run("run", "--once", *more, code=code)

    def remaining(self):
        """Returns what `mirror check` counts, by kind."""
        done = self.admin.call("mirror", "check", *self.words, "--json")
        report = json.loads(done.stdout)
        assert done.returncode == (0 if report.get("readyToSwitch") else 5), done
        counts = collections.Counter()
        for item in report["remaining"]:
            counts[item["kind"]] += item["messages"]
        return dict(counts)

    def start(self, *more):
        """Returns the process, with a method `metric` that sums the series of one of the mirror's metrics."""
        address = f"127.0.0.1:{free_ports(1)}"
        process = self.admin.sandbox.start(*self.admin.command, "mirror", "run", *self.words,
                                           "--metrics", address, *map(str, more))

        def metric(name):
            def scrape():
                with urllib.request.urlopen(f"http://{address}/metrics", timeout=TIMEOUT) as page:
                    return page.read().decode().splitlines()

            return sum(int(line.split()[-1]) for line in eventually(scrape)
                       if line.startswith(f"rocketmq_mirror_{name}{{"))

        process.metric = metric
        return process


class Site:
    """A NameServer and its brokers. With `replicas`, they form one group under an embedded controller."""

    def __init__(self, admin, name, groups=("broker-a",), settings=(), secured=False, replicas=0, port=0):
        self.admin, self.sandbox, self.name = admin, admin.sandbox, name
        self.directory = admin.workdir / name
        self.directory.mkdir()
        self.settings, self.arguments, self.access = list(settings), (), ()
        self.trust = self.credentials = None
        if secured:
            self._secure()
        own = [f"kvConfigPath={self.directory}/kv.json"]
        if replicas:
            controller = f"127.0.0.1:{free_ports(1)}"
            own += ["enableControllerInNamesrv=true", "controllerDLegerGroup=g", "controllerDLegerSelfId=n0",
                    f"controllerDLegerPeers=n0-{controller}", f"controllerStorePath={self.directory}/raft"]
            self.settings += ["enableControllerMode=true", f"controllerAddr={controller}"]
        _, self.namesrv = self.sandbox.namesrv(settings=own, arguments=self.arguments)
        self.add_context(name, *self.access)
        self.processes, self._launches = {}, {}
        for index, group in enumerate(list(groups) * max(replicas, 1)):
            self._start(group, f"{name}/data{index}", port)
        for group in groups:
            self.master(group)

    def _secure(self):
        security = self.directory / "security"
        self.admin.run("initSecurity", "--dir", security, "--no-context")
        self.arguments = ("-c", security / "server.conf")
        self.access = ("--tls-ca", security / "ca.pem", "--credentials", security / "admin.credentials")
        self.trust = ssl.create_default_context(cafile=security / "ca.pem")
        self.trust.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self.credentials = [line.split("=")[1] for line in self.access[3].read_text().split()]

    def _start(self, group, data, port):
        process, advertised = self.sandbox.broker(self.namesrv, name=group, data=data, port=port,
                                                  settings=self.settings, arguments=self.arguments)
        address = f"127.0.0.1:{advertised}"
        self.processes[address], self._launches[address] = process, (group, data, port or advertised)

    def add_context(self, name, *access):
        self.admin.run("context", "set", name, self.namesrv, *access)

    def run(self, *words, code=0):
        return self.admin.run(*words, "--context", self.name, code=code)

    def master(self, group="broker-a"):
        def listed():
            with wire.Connection(self.namesrv, trust=self.trust) as connection:
                table = connection.call(106).body.decode().replace('"0":', "0:")
            addresses = [address for address, (name, _, _) in self._launches.items()
                         if name == group and f'0:"{address}"' in table and self.processes[address].running()]
            return addresses and addresses[0]

        return until(listed, what=f"{group} of {self.name} has a master")

    def restart(self, address, wipe=False):
        """Kills the broker if it runs, and starts it again, optionally without its data."""
        self.processes[address].kill()
        if wipe:
            shutil.rmtree(self.admin.workdir / self._launches[address][1])
        self._start(*self._launches[address])

    def calls(self, requests, group="broker-a"):
        """Sends (code, ext, body) requests to the master, and returns the replies in any order."""
        if self.credentials:
            user, password = self.credentials
            requests = [(code, wire.signed(ext, body, user, password.encode()), body)
                        for code, ext, body in requests]
        with wire.Connection(self.master(group), trust=self.trust) as connection:
            return list(connection.pipeline(requests))

    def call(self, code, ext, body=b"", group="broker-a"):
        return self.calls([(code, ext, body)], group)[0]

    def topic(self, name, queues=1, *more):
        self.run("updateTopic", "-c", "DefaultCluster", "-t", name, "-r", queues, "-w", queues, *more)

    def end(self, topic, queue=0, group="broker-a"):
        return int(self.call(GET_MAX_OFFSET, {"topic": topic, "queueId": queue}, group=group).ext["offset"])

    def send(self, topic, bodies, queue=0, group="broker-a", pairs=None, **changes):
        """Stores the messages in order, and waits until they can be read."""
        replies = self.calls([wire.send_request(topic, body, pairs or {}, queueId=queue, **changes)
                              for body in bodies], group)
        assert all(reply.code == 0 for reply in replies), replies[:3]
        last = max(int(reply.ext["queueOffset"]) for reply in replies)
        until(lambda: self.end(topic, queue, group) > last, interval=0.01)

    def read(self, topic, queue=0, at=0, group="broker-a"):
        """Returns a queue's records from `at`; none if it does not exist."""
        records = []
        while True:
            header = wire.pull_header(topic, "TOOLS_CONSUMER", queue, at, 1024, orbitmqSizedByBytes="true")
            reply = self.call(11, header, group=group)
            if reply.code != 0 and int(reply.ext.get("nextBeginOffset", 0)) <= at:
                return records
            records += wire.parse_records(reply.body)[0]
            at = int(reply.ext["nextBeginOffset"])

    def bodies(self, topic, queue=0, at=0, group="broker-a"):
        return [record["body"] for record in self.read(topic, queue, at, group)]

    def offset(self, consumer, topic, queue=0):
        """Returns the group's committed offset, or None."""
        reply = self.call(QUERY_OFFSET, {"consumerGroup": consumer, "topic": topic, "queueId": queue,
                                         "setZeroIfNotFound": "false"})
        assert reply.code in (0, QUERY_NOT_FOUND), reply
        return int(reply.ext["offset"]) if reply.code == 0 else None

    def create_group(self, consumer):
        assert self.call(UPDATE_GROUP, {}, json.dumps({"groupName": consumer}).encode()).code == 0

    def commit(self, consumer, topic, offset, queue=0):
        reply = self.call(UPDATE_OFFSET, {"consumerGroup": consumer, "topic": topic, "queueId": queue,
                                          "commitOffset": offset})
        assert reply.code == 0, reply
