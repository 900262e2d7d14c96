#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that mqadmin's commands keep working through the election of a new master.

usage: mqadmin_election_test.py BIN_DIR [CASE...]
"""

import contextlib
import re
import signal
import subprocess
import sys
import threading

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import TIMEOUT, main
from harness import CASES, case, free_ports
from mqadmin_controller_test import NAME, ControllerFixture
from mqadmin_terminal_test import Terminal

CASES.clear()  # The import has registered that file's cases.


class ElectionFixture(ControllerFixture):
    replica_settings = ",minInSyncReplicas=1"  # The pair must stay writable when it loses its master.

    @contextlib.contextmanager
    def running(self, *args):
        """Starts mqadmin; yields the process and the file with its output."""
        output = self.workdir / f"{args[0]}.out"
        with open(output, "w", encoding="utf-8") as file, subprocess.Popen(
                [str(self.binaries / "mqadmin"), *map(str, args)], stdin=subprocess.PIPE, stdout=file,
                stderr=subprocess.PIPE, text=True, env=self.environment) as process:
            try:
                yield process, output
            finally:
                process.kill()

    def topic(self, name, queues=2):
        self.run("updateTopic", "-t", name, "-r", queues, "-w", queues)
        self.until(lambda: self.call("topicRoute", "-t", name).returncode == 0)
        return name

    def check_stream_through(self, topic, fault):
        """Sends a line before `fault` and one after it, and checks that a running reader commits both."""
        with (self.running("produce", "-t", self.topic(topic), "--rpc-timeout", "1s") as (producer, _),
              self.running("consume", "-t", topic, "-g", topic, "--rpc-timeout", "1s") as (consumer, read)):
            print("before", file=producer.stdin, flush=True)
            self.until(lambda: "before" in read.read_text())
            fault()
            _, errors = producer.communicate("after\n", TIMEOUT)
            assert producer.returncode == 0, errors
            self.until(lambda: "after" in read.read_text() or consumer.poll() is not None)
            consumer.send_signal(signal.SIGINT)
            _, errors = consumer.communicate(timeout=TIMEOUT)
            assert consumer.returncode == 0, errors
            assert read.read_text().split()[:2] == ["before", "after"], read.read_text()
        assert self.json("consumerProgress", "-g", topic, "-t", topic)["lag"] == 0


@case
def streams_outlast_a_planned_election(fixture):
    fixture.check_stream_through("planned", lambda: fixture.run("electMaster", "-bn", NAME, "-b", 2))
    fixture.await_group(master=2, in_sync=[1, 2])


@case
def streams_outlast_a_frozen_master(fixture):
    fixture.check_stream_through("frozen", lambda: fixture.processes[2].signal(signal.SIGSTOP))
    fixture.processes[2].signal(signal.SIGCONT)
    fixture.await_group(master=1, in_sync=[1, 2])


@case
def group_check_outlasts_a_frozen_master(fixture):
    fixture.run("produce", "-t", fixture.topic("checked"), input="x\n")
    for frozen, elected in ((1, 2), (2, 1)):
        fixture.processes[frozen].signal(signal.SIGSTOP)
        read = fixture.run("consume", "-t", "checked", "-g", f"after{frozen}", "-c", 1, "--rpc-timeout", "1s")
        assert read.stdout == "x\n", read
        fixture.processes[frozen].signal(signal.SIGCONT)
        fixture.await_group(master=elected, in_sync=[1, 2])


@case
def option_for_every_broker_is_confirmed(fixture):
    with Terminal(fixture, "updateBrokerConfig", "-k", "brokerPermission", "-v", 4) as terminal:
        terminal.wait_for(lambda text: "on all 2 brokers. Continue?" in text)
        terminal.type("n\n")
        assert terminal.wait()[1] == 1


@case
def commands_that_start_without_a_master_wait_for_one(fixture):
    fixture.run("sendMessage", "-t", fixture.topic("stored"), "-p", "early", "-b", NAME, "-i", 0)
    fixture.topic("late")
    fixture.processes["controller"].signal(signal.SIGSTOP)
    fixture.processes.pop(1).kill()
    fixture.until(lambda: fixture.addresses[1] not in fixture.call("topicRoute", "-t", "late").stdout)
    with (fixture.running("produce", "-t", "late") as (producer, _),
          fixture.running("consume", "-t", "late", "-g", "late", "-c", 1) as (consumer, read)):
        assert "waiting up to 30 s for a master" in producer.stderr.readline()
        fixture.processes["controller"].signal(signal.SIGCONT)
        for process, text in ((producer, "elected\n"), (consumer, "")):
            _, errors = process.communicate(text, TIMEOUT)
            assert process.returncode == 0, errors
        assert read.read_text() == "elected\n"
    assert fixture.json("consumerProgress", "-g", "late", "-t", "late")["lag"] == 0


@case
def offset_id_is_found_after_its_broker_has_gone(fixture):
    shown = fixture.run("queryMsgByOffset", "-t", "stored", "-b", NAME, "-i", 0, "-o", 0).stdout
    offset_id = re.search(r"OffsetID: +(\w+)", shown)[1]
    assert offset_id in fixture.run("queryMsgById", "-t", "stored", "-i", offset_id).stdout
    # The same position in the log of another broker is another message.
    fixture.run("queryMsgById", "-t", "stored", "-i", offset_id[:8] + "00000001" + offset_id[16:], code=1)


@case
def lagging_slave_does_not_end_a_read(fixture):
    port = free_ports(2)

    def start(data, more, port=0):
        process = fixture.launch_broker("static", data, f",brokerIP2=127.0.0.1{more}", port=port)
        return process, process.await_broker()

    def topics_of(address):
        fixture.run("exportMetadata", "-b", address, "-t", "-f", "export")
        return (fixture.workdir / "export/topic.json").read_text()

    master, address = start("master", f",haListenPort={port + 1},brokerRole=ASYNC_MASTER", port)
    fixture.run("updateTopic", "-b", address, "-t", "lagging", "-r", 1, "-w", 1)
    slave, slave_address = start("slave", ",brokerId=1,brokerRole=SLAVE,slaveReadEnable=true")
    fixture.until(lambda: "lagging" in topics_of(slave_address))
    fixture.until(lambda: slave_address in fixture.call("topicRoute", "-t", "lagging").stdout)
    slave.signal(signal.SIGSTOP)
    count = 8000  # More than fits into the buffers of the replication connection.
    fixture.run("produce", "-t", "lagging", input=("x" * 3000 + "\n") * count)
    fixture.until(lambda: f" {count} " in fixture.run("topicStatus", "-t", "lagging").stdout)
    command = [fixture.binaries / "mqadmin", "consume", "-t", "lagging", "-e", "-g", "lagging"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=fixture.environment) as reader:
        reader.stdout.readline()  # The full pipe now holds the reader near the start.
        master.kill()
        slave.signal(signal.SIGCONT)
        restart = threading.Timer(3, start, ("master", f",haListenPort={port + 1}", port))
        restart.start()
        lines = 1 + sum(1 for _ in reader.stdout)
        restart.join()
    assert (reader.returncode, lines) == (0, count), (reader.returncode, lines)


if __name__ == "__main__":
    sys.exit(main(ElectionFixture))
