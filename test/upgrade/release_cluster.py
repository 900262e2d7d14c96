# SPDX-License-Identifier: Apache-2.0
"""The servers that write or read a release's data."""

import json
import os
import subprocess
import sys
import time

import directory_bucket
from fixture import CLUSTER, Fixture
from harness import TIMEOUT, check, eventually, wire

# The committed data contains these names, ports and secrets, so they must not change.
PORTS = {"n0": 9876, "n1": 9886, "n2": 9896, "b0": 10911, "b1": 10921, "s3": 9000}
BROKER_NAME = "broker-a"
ADMIN, PASSWORD = "admin", "password-for-tests-only"

# A delay that outlasts the writing of the data, and has passed when a test reads it.
SOON_SECONDS = 30

GET_ROUTE, POP, ACK, NO_MESSAGE = 105, 200050, 200051, (19, 210)


def address(server, offset=0):
    return f"127.0.0.1:{PORTS[server] + offset}"


class ReleaseCluster(Fixture):
    """Runs one server for each file conf/NAME.conf, whose data is in the directory NAME."""

    def __init__(self, binaries, workdir):
        super().__init__(binaries, workdir)
        self.namesrvs, self.brokers = (sorted(path.stem for path in self.workdir.glob(f"conf/{kind}?.conf"))
                                       for kind in "nb")
        self.namesrv = address("n0")
        self.environment.update(NAMESRV_ADDR=";".join(map(address, self.namesrvs)),
                                ORBITMQ_ACCESS_KEY=ADMIN, ORBITMQ_SECRET_KEY=PASSWORD)
        self.processes = {}

    def start(self):
        if (self.workdir / "s3").exists():
            os.environ.update(AWS_ACCESS_KEY_ID="any", AWS_SECRET_ACCESS_KEY="any", no_proxy="127.0.0.1")
            self.sandbox.start(sys.executable, directory_bucket.__file__, PORTS["s3"],
                               cwd=self.workdir / "s3").await_boot()
        for program, names in (("mqnamesrv", self.namesrvs), ("mqbroker", self.brokers)):
            for name in names:
                self.processes[name] = self.sandbox.start(self.binaries / program, "-c", f"conf/{name}.conf",
                                                          "--strict", cwd=self.workdir)
            for name in names:
                self.processes[name].await_boot()
        eventually(self._find_master, interval=0.1)

    def _find_master(self):
        route = self.request(GET_ROUTE, {"topic": BROKER_NAME, "acceptStandardJsonOnly": "true"},
                             server=self.namesrv)
        addresses = json.loads(route.body)["brokerDatas"][0]["brokerAddrs"]
        check("0" in addresses and len(addresses) == len(self.brokers), "the route lacks a broker", addresses)
        self.broker = addresses["0"]
        self.send(BROKER_NAME, "ready")

    def move_master(self):
        (self.broker,) = set(map(address, self.brokers)) - {self.broker}
        eventually(lambda: self.run("electMaster", "-bn", BROKER_NAME, "-b", self.broker), interval=0.2)
        eventually(self._find_master, interval=0.1)

    def stop(self):
        slaves_first = sorted(self.brokers, key=lambda name: address(name) == self.broker)
        for name in slaves_first + self.namesrvs:
            check(self.processes[name].stop() == 0, f"{name} failed", self.processes[name].tail())

    def kill(self):
        for process in self.processes.values():
            process.kill()

    def mqstore(self, *args):
        result = subprocess.run([self.binaries / "mqstore", *args], capture_output=True, text=True,
                                timeout=TIMEOUT, check=False, cwd=self.workdir)
        check(result.returncode == 0, f"mqstore {args} failed", result.stdout, result.stderr)

    def change(self, command, *args):
        self.run(command, "-c", CLUSTER, "--yes", *args)

    def create_topic(self, name, attributes="", queues=1):
        self.change("updateTopic", "-t", name, "-r", queues, "-w", queues,
                    *(("-a", attributes) if attributes else ()))

    def request(self, code, fields=None, body=b"", server=None, login=(ADMIN, PASSWORD), accepted=(0,)):
        """Returns the response of `server`, by default the master."""
        with wire.Connection(server or self.broker) as connection:
            response = connection.call(code, wire.signed(fields, body, login[0], login[1].encode()), body)
        check(response.code in accepted, f"request {code} {fields}: {response}")
        return response

    def send(self, topic, body, properties=None, **fields):
        """Returns the fields of the response. A text body is also the message's id."""
        if isinstance(body, str):
            body, properties = body.encode(), {"UNIQ_KEY": body, **(properties or {})}
        return self.request(*wire.send_request(topic, body, properties or {}, **fields)).ext

    def records(self, topic, **fields):
        """Pulls all of queue 0."""
        records, offset = [], 0
        while True:
            header = wire.pull_header(topic, "Reader", offset=offset, **fields)
            response = self.request(11, header, accepted=(0, 19, 20, 21))
            records += wire.parse_records(response.body)[0]
            if int(response.ext["nextBeginOffset"]) <= offset:
                return records
            offset = int(response.ext["nextBeginOffset"])

    def expect(self, topic, *expected, **fields):
        """Waits until queue 0 holds exactly these bodies."""
        eventually(lambda: equal(bodies(self.records(topic, **fields)), list(expected)))

    def pop(self, topic, group, count, invisible_ms=SOON_SECONDS * 1000, **fields):
        """Pops at least `count` records. Each gets `ack`, the header that acknowledges a first delivery."""
        where, records = {"consumerGroup": group, "topic": topic}, []

        def receive():
            header = {**where, "queueId": -1, "maxMsgNums": 32, "invisibleTime": invisible_ms, "pollTime": 0,
                      "initMode": 0, "bornTime": now_ms(), **fields}
            response = self.request(POP, header, accepted=(0, *NO_MESSAGE))
            for record in wire.parse_records(response.body)[0]:
                queue, offset = record["queueId"], record["queueOffset"]
                times = "{popTime} {invisibleTime} {reviveQid}".format(**response.ext)
                handle = f"{offset} {times} 0 {BROKER_NAME} {queue} {offset}"
                records.append({**record, "popTime": int(response.ext["popTime"]),
                                "ack": {**where, "queueId": queue, "offset": offset, "extraInfo": handle}})
            check(len(records) >= count, f"{group} popped only {bodies(records)}")

        eventually(receive)
        return records

    def ack(self, record):
        self.request(ACK, record["ack"])


def now_ms():
    return time.time_ns() // 1_000_000


def bodies(records):
    return [record["body"].decode() for record in records]


def equal(found, expected):
    check(found == expected, f"found {found!r:.500}, expected {expected!r:.500}")
