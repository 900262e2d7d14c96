#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Backs up and restores real brokers, following docs/operating/backup.md.

usage: mqstore_backup_test.py BIN_DIR [CASE...]
"""

import contextlib
import itertools
import json
import shutil
import subprocess
import sys
import threading

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import TIMEOUT
from harness import case, free_ports, lite, run_cases, wire
from interop import popping
from mqadmin_controller_test import NAME, ControllerFixture
from mqadmin_offsets_test import open_transactions
from mqadmin_timers_test import await_pending

TOPIC = "Orders"
SMALL_FILES = ("mappedFileSizeCommitLog=262144,maxMessageSize=65536,mappedFileSizeConsumeQueue=6000,"
               "maxHashSlotNum=500,maxIndexNum=2000")
UPDATE_CONSUMER_OFFSET, DELETE_TOPIC = 15, 215


class Group(ControllerFixture):
    """The brokers of one replica group. Each keeps its address across restarts."""

    def launch_member(self, number, settings):
        if number not in self.addresses:
            self.addresses[number] = f"127.0.0.1:{free_ports(2)}"
        self.processes[number] = self.launch_broker(
            NAME, f"data{number}", f",flushConsumerOffsetInterval=100,{SMALL_FILES},slaveReadEnable=true,"
            f"{settings}", port=self.addresses[number].split(":")[1])
        return self.processes[number]

    def boot(self, number, settings):
        self.launch_member(number, settings).await_boot()
        return self.addresses[number]

    def kill(self, *numbers):
        for number in numbers:
            self.processes[number].kill()

    def data(self, number):
        return self.workdir / f"data{number}"

    def mqstore(self, *args, code=0):
        """Returns the JSON objects that mqstore printed, or its error message if `code` is not 0."""
        result = subprocess.run([self.binaries / "mqstore", *args, "--json"], stdin=subprocess.DEVNULL,
                                capture_output=True, text=True, timeout=TIMEOUT, check=False,
                                cwd=self.workdir)
        assert result.returncode == code, result
        objects = [json.loads(line) for line in result.stdout.splitlines()]
        assert not code or objects[-1]["error"] in result.stderr, result
        return result.stderr if code else objects

    def send(self, broker, body):
        """Retries until the broker acknowledges the message."""
        def acknowledged():
            with wire.Connection(broker) as connection:
                return wire.send(connection, TOPIC, body.encode(), {"KEYS": body}).code == 0

        self.until(acknowledged)

    def await_bodies(self, broker, expected):
        """Ignores duplicates, which a retried send can cause."""
        self.until(lambda: list(dict.fromkeys(bodies(broker))) == expected)

    def await_in_sync(self, *numbers):
        def in_sync():
            return sorted(replica["address"] for replica in self.group()["replicas"] if replica["inSync"])

        self.until(lambda: in_sync() == sorted(self.addresses[number] for number in numbers))


def bodies(broker):
    with wire.Connection(broker) as connection:
        reply = connection.call(11, wire.pull_header(TOPIC, "TOOLS_CONSUMER"))
        records = wire.read_queue(connection, TOPIC, "TOOLS_CONSUMER") if reply.code == 0 else []
    return [record["body"].decode().strip() for record in records]


def send_until_killed(broker, acknowledged):
    with contextlib.suppress(OSError, EOFError), wire.Connection(broker) as connection:
        for number in itertools.count():
            body = f"m{number}"
            if wire.send(connection, TOPIC, body.ljust(1000).encode(), {"KEYS": body}).code == 0:
                acknowledged.append(body)


def pop_one(broker):
    """Returns the body of the next message, which stays in flight for an hour."""
    header = {"consumerGroup": "popper", "topic": "Jobs", "queueId": 0}
    reply = popping.call(broker, popping.POP, {**header, "maxMsgNums": 1, "invisibleTime": 3600000,
                                               "pollTime": 0, "bornTime": 0, "initMode": 0})
    (record,) = wire.parse_records(reply.body)[0]
    return record["body"]


@case
def restore_after_kill_under_load_has_all_acknowledged_messages(group):
    group.start_namesrv()
    log = group.workdir / "log"
    settings, log_flag = f"storePathCommitLog={log}", f"--commit-log={log}"
    broker = group.broker = group.boot(1, settings)
    for topic in (TOPIC, "Jobs"):
        group.topic(topic, queues=1)
    group.run("produce", "-t", "Jobs", input="first\nsecond\n")
    group.run("sendMessage", "-t", "Jobs", "-p", "later", "--deliver-after", "1h")
    open_transactions(group, "Jobs", "shop", ["open"])
    popping.create_group(broker, "popper")
    assert pop_one(broker) == b"first"
    popping.create_group(broker, "billing")
    popping.call(broker, UPDATE_CONSUMER_OFFSET,
                 {"consumerGroup": "billing", "topic": "Jobs", "queueId": 0, "commitOffset": 2})

    def offset_is_saved():
        with contextlib.suppress(FileNotFoundError):
            return "Jobs@billing" in (group.data(1) / "config/consumerOffset.json").read_text()
        return False

    group.until(offset_is_saved)

    acknowledged = []
    sender = threading.Thread(target=send_until_killed, args=(broker, acknowledged), daemon=True)
    sender.start()
    assert "--commit-log" in group.mqstore("backup", "data1", "backups", code=3)
    for count in (600, 1200):
        group.until(lambda: len(acknowledged) >= count)
        expected = list(acknowledged)
        older_files = set(group.workdir.glob("backups/chunks/*/*"))
        (backup,) = group.mqstore("backup", "data1", "backups", log_flag)
    assert backup["id"] == 2 and backup["writtenBytes"] < backup["bytes"], backup
    assert "stop it first" in group.mqstore("restore", "backups", "data1", log_flag, "--yes", code=3)
    assert sender.is_alive()
    group.kill(1)
    sender.join()

    backups = group.workdir / "backups"
    assert not [path for path in (backups, *backups.rglob("*")) if path.stat().st_mode & 0o077]
    assert [row["id"] for row in group.mqstore("verify-backups", "backups")] == [1, 2]
    assert "remove backup 1, freeing " in group.mqstore("prune-backups", "backups", "--keep=1", code=2)
    chunk = min(set(backups.glob("chunks/*/*")) - older_files)
    chunk.rename(group.workdir / "hidden")
    assert "nothing was removed" in group.mqstore("prune-backups", "backups", "--keep=1", "--yes", code=1)
    (group.workdir / "hidden").rename(chunk)
    assert group.mqstore("prune-backups", "backups", "--keep=1", "--yes")[0]["removed"] == [1]
    assert [row["id"] for row in group.mqstore("list-backups", "backups")] == [2]
    assert "--commit-log" in group.mqstore("restore", "backups", "data1", "--yes", code=2)
    assert "--yes" in group.mqstore("restore", "backups", "data1", log_flag, code=2)
    (previous,) = group.mqstore("restore", "backups", "data1", log_flag, "--dry-run")[0]["previousStore"]
    assert not (group.workdir / previous).exists()
    shutil.rmtree(group.data(1))
    shutil.rmtree(log)
    group.mqstore("restore", "backups", "data1", log_flag)

    group.boot(1, settings)
    assert bodies(broker)[:len(expected)] == expected
    assert popping.committed_offset(broker, "Jobs", "billing") == 2
    await_pending(group, "Jobs", 1)
    group.until(lambda: len(group.json("transactions", "-b", broker)["transactions"]) == 1)
    assert pop_one(broker) == b"second"
    assert popping.committed_offset(broker, "Jobs", "popper") == 0
    group.stop_server(1)
    group.mqstore("verify", "data1", log_flag)
    next(path for path in backups.glob("chunks/*/*")).write_bytes(b"")
    assert "nothing was changed" in group.mqstore("restore", "backups", "data1", log_flag, "--yes", code=1)
    group.mqstore("verify-backups", "backups", code=1)


@case
def master_and_slave_are_restored_from_the_slaves_backup(group):
    group.start_namesrv()
    as_master, as_slave = "brokerRole=SYNC_MASTER", "brokerId=1,brokerRole=SLAVE"
    master = group.broker = group.boot(1, as_master)
    group.topic(TOPIC, queues=1)
    slave = group.boot(2, as_slave)
    group.send(master, "kept")
    group.await_bodies(slave, ["kept"])
    group.until(lambda: (group.data(2) / "config/topics.json").exists())
    group.mqstore("backup", "data2", "backups")
    (listed,) = group.mqstore("list-backups", "backups")
    assert listed["replicaGroup"] == f"DefaultCluster/{NAME}", listed
    assert listed["origin"].endswith(f":{group.data(2).resolve()}"), listed
    group.send(master, "undone")
    group.kill(1)
    group.mqstore("restore", "backups", "data1", "--yes")

    # The operator has forgotten the slave, whose newer log must not undo the restore.
    group.launch_member(1, as_master).wait_for("restored from a backup, but its slave was not")
    group.stop_server(1)
    group.stop_server(2)
    for number in (1, 2):
        group.mqstore("restore", "backups", f"data{number}", "--yes")
    group.boot(1, as_master)
    group.boot(2, as_slave)
    group.send(master, "new")
    for broker in (master, slave):
        group.await_bodies(broker, ["kept", "new"])
    group.until(lambda: not (group.data(1) / "orbitmq/restored").exists())


@case
def three_elected_replicas_are_restored(group):
    group.start_namesrv()
    group.start_controller()
    settings = f"enableControllerMode=true,controllerAddr={group.controller},minInSyncReplicas=2"
    master, second, third = (group.boot(number, settings) for number in (1, 2, 3))
    group.await_in_sync(1, 2, 3)
    group.broker = master
    group.until(lambda: group.call("updateTopic", "-b", master, "-t", TOPIC).returncode == 0)
    group.send(master, "kept")
    group.mqstore("backup", "data1", "backups")
    group.send(master, "undone")
    group.await_bodies(third, ["kept", "undone"])
    (newer,) = group.mqstore("backup", "data3", "newer")
    group.until(lambda: confirmed_offset(group.data(3)) >= newer["logEnd"])
    group.kill(1, 2, 3)

    target = ("-a", group.controller, "-bn", NAME)
    group.until(lambda: group.call("cleanBrokerMetadata", *target).returncode == 0)
    for number in (1, 2):
        group.mqstore("restore", "backups", f"data{number}", "--yes")
    group.launch_member(2, settings)
    group.until(lambda: group.call("electMaster", *target, "-b", second).returncode == 0)
    group.boot(1, settings)
    group.await_in_sync(1, 2)
    group.send(second, "new")

    # A replica that was not restored keeps its newer log, and neither leads nor joins.
    group.launch_member(3, settings).wait_for("log has diverged from the master's")
    group.await_in_sync(1, 2)
    assert group.group()["masterAddress"] == second
    group.stop_server(3)
    group.mqstore("restore", "backups", "data3", "--yes")
    group.boot(3, settings)
    group.await_in_sync(1, 2, 3)
    for broker in (master, second, third):
        group.await_bodies(broker, ["kept", "new"])


@case
def lite_topics_survive_repair_rebuild_and_restore(group):
    def send(parent, names):
        lite.call(broker, *(lite.send(parent, name) for name in names))

    def create(parent):
        group.run("updateTopic", "-b", broker, "-t", parent, "-a", "+message.type=LITE")

    def offsets(name):
        with wire.Connection(broker) as connection:
            records = wire.read_queue(connection, f"%LMQ%${name}", "TOOLS_CONSUMER")
        return [int(record["properties"]["INNER_MULTI_QUEUE_OFFSET"]) for record in records]

    group.start_namesrv()
    broker = group.boot(1, lite.SETTINGS)
    group.until(lambda: group.call("raiseFormatLevel", "--level", "2", "--yes").returncode == 0)
    for parent in ("chat", "purged", "deleted"):
        create(parent)
        send(parent, "aabbc")
    group.run("updateSubGroup", "-b", broker, "-g", "agents", "--attributes", "+lite.bind.topic=chat")
    group.stop_server(1)  # Writes the queue files.
    group.boot(1, lite.SETTINGS)
    # These stand in for expiry and forgetting, which take more than a minute.
    group.run("purgeTopic", "-b", broker, "-t", "purged", "--yes")
    lite.call(broker, *((DELETE_TOPIC, {"topic": topic}) for topic in ("deleted", "%LMQ%$chat$a")))
    create("deleted")
    for parent in ("chat", "purged", "deleted"):
        send(parent, "a")
    lite.call(broker, lite.subscribe("chat", "agents", "b"), lite.pop("chat", "agents"),
              lite.subscribe("chat", "agents", "c"))
    group.mqstore("backup", "data1", "backups")
    group.kill(1)

    expected = {"chat$a": [0], "chat$b": [0, 1], "purged$a": [2], "purged$b": [], "deleted$a": [0],
                "deleted$b": []}
    for command in (("repair", "data1"), ("restore", "backups", "data1"), ("repair", "data1", "--rebuild")):
        tool = group.sandbox.start(group.binaries / "mqstore", *command, "--yes", cwd=group.workdir)
        assert tool.wait() == 0, tool.tail()
        group.boot(1, lite.SETTINGS)
        assert (found := {name: offsets(name) for name in expected}) == expected, (command, found)
        group.stop_server(1)
        group.mqstore("verify", "data1")

    shutil.rmtree(group.data(1) / "consumequeue/%LMQ%$chat$c")
    tool = group.sandbox.start(group.binaries / "mqstore", "repair", "data1", "--yes", cwd=group.workdir)
    assert tool.wait() == 0, tool.tail()

    # The subscriptions remain, and "b" is still blocked by its message in flight.
    group.boot(1, lite.SETTINGS)
    (record,) = wire.parse_records(lite.call(broker, lite.pop("chat", "agents")).body)[0]
    assert record["properties"]["__LITE_TOPIC"] == "c", record


def confirmed_offset(data):
    with contextlib.suppress(FileNotFoundError, ValueError):
        return int((data / "orbitmq/confirmed").read_text())
    return -1


if __name__ == "__main__":
    sys.exit(run_cases(lambda workdir: Group(sys.argv[1], workdir), sys.argv[2:]))
