#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests mqadmin's timer message commands, and mqstore on a store that contains timer messages.

usage: mqadmin_timers_test.py BIN_DIR [CASE...]
"""

import subprocess
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, TIMEOUT, main
from harness import case


def await_pending(fixture, topic, count):
    def rows():
        return fixture.json("timers", "-b", fixture.broker, "-t", topic)["timers"]

    fixture.until(lambda: sum(row["pending"] for row in rows()) == count)


def deliver_one(fixture, topic, body):
    """Sends a timer message and waits for its delivery; returns its recall handle."""
    sent = fixture.json("sendMessage", "-t", topic, "-p", body, "--deliver-after", "20ms")
    fixture.until(lambda: body in fixture.run("consume", "-t", topic, "-e").stdout)
    return sent["recallHandle"]


def mqstore(fixture, command, *args):
    result = subprocess.run([fixture.binaries / "mqstore", command, fixture.workdir / "data", *args],
                            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT,
                            check=False)
    assert result.returncode == 0, result
    return result.stdout


@case
def pending_timers_are_listed_and_recalled(fixture):
    topic = fixture.topic("Reminders")
    tomorrow = int(time.time() + 86400) * 1000
    output = fixture.run("sendMessage", "-t", topic, "-p", "a", "--deliver-at", tomorrow).stdout
    handles = [output.split("recall handle: ")[1].strip()]
    for args in (("--deliver-after", "30d"), ("--deliver-at", tomorrow)):
        rows = fixture.json("produce", "-t", topic, *args, input="b\n\nc\n")["recallHandles"]
        assert sorted(row["line"] for row in rows) == [1, 3], rows
        handles += [row["recallHandle"] for row in rows]
    assert "would recall" in fixture.run("recallMessage", "-t", topic, "-r", handles[0], "--dry-run").stdout
    await_pending(fixture, topic, 5)
    listed = [line.split() for line in fixture.run("timers", "-c", CLUSTER).stdout.splitlines()]
    assert listed[1][:2] == [fixture.broker, "5"] and listed[-1] == [fixture.broker, topic, "5", "-"], listed
    assert fixture.json("timers", "-c", CLUSTER, "-t", "Other")["timers"] == []
    for handle in handles[1:]:
        assert fixture.run("recallMessage", "-t", topic, "-r", handle).stdout == "recalled\n"
    await_pending(fixture, topic, 1)
    assert fixture.run("consume", "-t", topic, "-e").stdout == ""


@case
def handle_is_found_by_key_and_truncated_handle_is_rejected(fixture):
    topic = fixture.topic("Carts")
    sent = fixture.json("sendMessage", "-t", topic, "-p", "a", "-k", "cart", "--deliver-after", "1h")
    handle = sent["recallHandle"]
    await_pending(fixture, topic, 1)
    assert "no such" in fixture.run("recallMessage", "-t", topic, "-r", handle[:-8], code=1).stderr
    (row,) = fixture.json("timers", "-t", topic, "-k", "cart")["items"]
    assert row["recallHandle"] == handle and not row["recalled"], row
    fixture.run("recallMessage", "-t", topic, "-r", handle)
    await_pending(fixture, topic, 0)
    assert fixture.json("timers", "-t", topic, "-k", "cart")["items"][0]["recalled"]
    assert fixture.broker in fixture.run("timers").stdout


@case
def delivered_timer_has_lateness_and_cannot_be_recalled(fixture):
    topic = fixture.topic("Soon")
    handle = deliver_one(fixture, topic, "due")
    await_pending(fixture, topic, 0)
    (row,) = fixture.json("timers", "-c", CLUSTER, "-t", topic)["timers"]
    assert row["lastLatenessMs"] >= 0, row
    assert "too late" in fixture.run("recallMessage", "-t", topic, "-r", handle, code=1).stderr


@case
def invalid_times_and_handles_are_reported(fixture):
    topic = fixture.topic("Mistakes")
    send = ("sendMessage", "-t", topic, "-p", "a")
    for delay in ("5", "ms", "-1ms", "1.5h", "1h 5m"):
        assert "such as 90s" in fixture.run(*send, f"--deliver-after={delay}", code=2).stderr
    fixture.run(*send, "--deliver-after", "1s", "--deliver-at", "2020-01-31", code=2)
    fixture.run("produce", "-t", topic, "--deliver-after", "1s", "--delay", "1", code=2)
    fixture.run(*send, "--deliver-after", "41d", code=1)
    assert "no recall handle" in fixture.run(*send, "--deliver-at", "2020-01-31").stderr
    fixture.run("recallMessage", "-t", topic, "-r", "nonsense", code=2)
    fixture.run("timers", "-b", "127.0.0.1:1", code=3)


@case
def why_counts_pending_timers_of_group_topics(fixture):
    topic = fixture.topic("Awaited")
    fixture.run("produce", "-t", topic, input="a\n")
    fixture.until(lambda: fixture.run("consume", "-t", topic, "-g", "waiter", "-e").stdout)
    assert "timersPending" not in fixture.json("why", "waiter")
    fixture.run("produce", "-t", topic, "--deliver-after", "1d", input="b\nc\n")
    await_pending(fixture, topic, 2)
    report = fixture.json("why", "waiter")
    assert (report["timersPending"], report["lag"]) == (2, 0) and "timerFindings" not in report, report
    assert "timer" not in fixture.call("doctor").stdout


@case
def timers_survive_store_repair(fixture):
    topic = fixture.topic("Kept", queues=1)
    fixture.run("produce", "-t", topic, "--deliver-after", "1d", input="a\nb\n")
    deliver_one(fixture, topic, "before")
    fixture.broker_process.stop()
    assert mqstore(fixture, "dump", "--topic=rmq_sys_wheel_timer", "--queue=1"), "no progress is recorded"
    assert "0 corrupt, 0 notes" in (output := mqstore(fixture, "verify")), output
    assert "nothing that repair can fix" in mqstore(fixture, "repair")
    mqstore(fixture, "repair", "--rebuild", "--yes")
    fixture.start_broker()
    deliver_one(fixture, topic, "after")
    await_pending(fixture, topic, 2)
    assert fixture.run("consume", "-t", topic, "-e").stdout == "before\nafter\n"


if __name__ == "__main__":
    sys.exit(main())
