#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs mqadmin_calls.txt on a cluster, and checks the JSON members and their types against the baseline."""

import contextlib
import json
import re
import sys
import tempfile

sys.path.insert(1, f"{sys.path[0]}/..")

import baseline
from harness import eventually, free_ports, lite, wire
from harness.waiting import TIMEOUT, attempts
from tools.fixture import Fixture

CALLS = baseline.ROOT / "test/stability/mqadmin_calls.txt"
# The first two have no members, the console does not exit, a mirror needs a second cluster, and only Apache's
# brokers support the last.
NOT_CALLED = {"completion", "man", "console", "mirror", "resetMasterFlushOffset"}
# Any command may have these, depending on how the servers respond. The tests in test/tools cover them.
COMMON = {"messages", "remarks", "incomplete", "changed", "notChanged", "error"}
# The paths of objects whose keys are data, even if they look like member names.
MAPS = re.compile(r".*\.(properties|attributes|brokerAddrs|clusterAddrTable|producers\.data)|"
                  r"(brokerStatus|get(Broker|Namesrv|Controller)Config) .*")
TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "number", float: "number",
         type(None): "null"}
FILES = {"topics.json": '[{"topicName": "listed"}]', "groups.json": '[{"groupName": "listed"}]',
         "metadata.json": '{"topicConfigTable": {"moved": {}}, '
                          '"subscriptionGroupTable": {"moved": {}, "listed": {}}}',
         "cluster.yaml": "topics:\n  moved: {perm: 4}\n",
         "plain_acl.yml": "accounts:\n- {accessKey: imported, secretKey: imported-secret}\n"}
PULL, COMMIT, HEARTBEAT, SEND_BACK, POP = 11, 15, 34, 36, 200050


class Cluster(Fixture):
    """With access control. broker-a has a controller and the messages; broker-b has a master and a slave."""

    def start(self):
        for name, text in FILES.items():
            (self.workdir / name).write_text(text)
        self.run("initSecurity", "--dir", "security", "--no-context")
        wire.credentials = re.findall("=(.*)", (self.workdir / "security/admin.credentials").read_text())
        self.credentials = dict(zip(("ORBITMQ_ACCESS_KEY", "ORBITMQ_SECRET_KEY"), wire.credentials))
        self.environment.update(self.credentials)
        flags = ("-c", self.workdir / "security/server.conf", "--set=tls.server.mode=permissive")
        controller, metrics_port = f"127.0.0.1:{free_ports(1)}", free_ports(1)
        self.start_namesrv(
            f",enableControllerInNamesrv=true,controllerDLegerGroup=g,controllerDLegerPeers=n0-{controller},"
            f"controllerDLegerSelfId=n0,rocketmqHome={self.workdir},"
            f"metricsExporterType=PROM,metricsPromExporterPort={metrics_port}", flags)
        elected = self.launch_broker(
            "broker-a", "a", f",enableControllerMode=true,controllerAddr={controller},traceTopicEnable=true,"
            "transactionTimeOut=1,transactionCheckInterval=3600000,transactionCheckMax=15,"
            f"initialFormatLevel=1,{lite.SETTINGS}",
            flags)
        master = self.launch_broker("broker-b", "b", ",exposePasswordsToSuperUsers=true,initialFormatLevel=1",
                                    flags)
        self.launch_broker("broker-b", "slave", ",brokerId=1,brokerRole=SLAVE", flags).await_broker()
        self.broker = elected.await_broker()
        self.values = {"a": self.broker, "b": master.await_broker(), "namesrv": self.namesrv,
                       "controller": controller, "metrics": f"127.0.0.1:{metrics_port}",
                       "golden_log": baseline.ROOT / "test/golden/store/commitlog/00000000000000000000"}

    def populate(self, connection):
        """Creates one of everything that a command can list."""
        def attempt(request):
            response = connection.call(*request)
            assert response.code == 0, response
            return response.ext

        def call(*request):
            return eventually(lambda: attempt(request))

        def send(name, flag=0, **more):
            properties = {"UNIQ_KEY": name, "TAGS": "tag", "KEYS": "key", **more}
            return call(*wire.send_request("orders", b"text", properties, sysFlag=flag))

        eventually(lambda: self.run("updateTopic", "-b", self.broker, "-t", "orders", "-r", 1, "-w", 1,
                                    "-a", "+reserve.time=100"))
        eventually(lambda: self.run("topicRoute", "-t", "orders"))
        self.values["offset_id"] = send("first")["msgId"]
        send("second")
        send("open", 4, TRAN_MSG="true", PGROUP="offline")
        send("discarded", 4, TRAN_MSG="true", PGROUP="offline", TRANSACTION_CHECK_TIMES=15)
        self.values["recall_handle"] = send("timer", KEYS="later", TIMER_DELAY_SEC=3600)["recallHandle"]
        trace = ("Pub 1 region shop orders first tag key 127.0.0.1:1 4 1 0 id true\2"
                 "SubBefore 1 region readers request first 0 key\2"
                 "SubAfter request first 1 true key 0 1 readers\2")
        call(*wire.send_request("RMQ_SYS_TRACE_TOPIC", trace.replace(" ", "\1").encode(), {"KEYS": "first"}))
        log_offset = int(self.values["offset_id"][16:], 16)
        call(SEND_BACK, {"group": "billing", "offset": log_offset, "delayLevel": -1})
        queue = {"topic": "orders", "queueId": 0}
        for group in ("billing", "readers"):
            call(PULL, wire.pull_header("orders", group, offset=1))
            call(COMMIT, {**queue, "consumerGroup": group, "commitOffset": 1})
        # The broker resends dead letters only to a group that reads its retry topic.
        assert wire.create_topic(connection, "%RETRY%billing", 1).code == 0
        call(COMMIT, {**queue, "topic": "%RETRY%billing", "consumerGroup": "billing", "commitOffset": 0})
        call(POP, {**queue, "consumerGroup": "workers", "maxMsgNums": 1, "initMode": 0,
                   "invisibleTime": 3600000, "pollTime": 0, "bornTime": 0})
        call(HEARTBEAT, {}, b'{"clientID": "producer", "producerDataSet": [{"groupName": "shop"}]}')
        self.sandbox.start("env", *map("=".join, self.credentials.items()),
                           self.binaries.parent / "test-bin/e2e_client", "receive", f"namesrv={self.namesrv}",
                           "topic=orders", "group=readers")

    def populate_lite_topics(self):
        for command in ("raiseFormatLevel --level 2 --yes",
                        f"updateTopic -b {self.broker} -t chat -a +message.type=LITE",
                        f"updateSubGroup -b {self.broker} -g agents --attributes +lite.bind.topic=chat"):
            eventually(lambda words=command.split(): self.run(*words))
        lite.call(self.broker, lite.send("chat", "a"), lite.subscribe("chat", "agents", "a"),
                  lite.pop("chat", "agents"))


def members(path, value):
    """Yields the path and the type of a value and of everything in it."""
    yield path, TYPES[type(value)]
    if isinstance(value, list):
        for element in value:
            yield from members(path + "[]", element)
    elif isinstance(value, dict):
        for key, member in value.items():
            is_name = re.fullmatch(r"\w+", key) and not MAPS.fullmatch(path)
            yield from members(f"{path}.{key if is_name else '*'}", member)


def shape(label, output, recorded):
    found = set()
    for document in map(json.loads, output.splitlines()):
        found.update(members(label, {key: document[key] for key in document.keys() - COMMON}))
    known = {(path, kind) for path, kind in found if kind != "null"}
    # Whether a value is known yet can depend on timing, so null matches the recorded type.
    for path in dict(found).keys() - dict(known).keys():
        known |= {pair for pair in recorded if pair[0] == path} or {(path, "null")}
    return known


def run_calls(cluster):
    recorded = {tuple(line.split(": ")) for line in baseline.read(baseline.BASELINES / "mqadmin_json.txt")}
    calls = re.findall(r"^(\? )?(?:=(\d) )?([\w-].*)", CALLS.read_text(), re.M)
    commands = {command["name"] for command in cluster.json("help")["commands"]}
    missing = commands - NOT_CALLED - {line.split()[0] for _, _, line in calls}
    assert not missing, f"add a call of {', '.join(sorted(missing))} to {CALLS}"
    seconds = TIMEOUT
    for is_query, code, line in calls:
        if line.startswith("getBrokerLiteInfo"):  # Earlier calls need format level 1.
            cluster.populate_lite_topics()
        label = f"{line} $"
        expected = {pair for pair in recorded if pair[0].startswith(label)}
        words = [word.format(**cluster.values) for word in line.split()]
        for _ in attempts(seconds, 0.05):
            result = cluster.call(*words, "--json", input="text\n")
            succeeded = result.returncode in (0, int(code or 0))
            found = shape(label, result.stdout, expected)
            if succeeded and (found == expected or not is_query or not expected):
                break
        else:
            seconds = 3  # The output has changed, perhaps that of many more calls too.
        assert succeeded, f"mqadmin {line} exited with {result.returncode}: {result.stderr}"
        yield from found


def mqadmin_json(bin_dir):
    with tempfile.TemporaryDirectory() as workdir, contextlib.closing(Cluster(bin_dir, workdir)) as cluster:
        cluster.start()
        with wire.Connection(cluster.broker) as connection:
            cluster.populate(connection)
            return [f"{path}: {kind}" for path, kind in run_calls(cluster)]


if __name__ == "__main__":
    sys.exit(baseline.main([mqadmin_json], "bin_dir"))
