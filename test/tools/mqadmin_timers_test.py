#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Timer messages in mqadmin, and a store that has some in mqstore.

usage: mqadmin_timers_test.py FOLDER_OF_PROGRAMS
"""

import subprocess
import sys
import time

sys.dont_write_bytecode = True

from mqadmin_program_test import CLUSTER, WAIT, main  # noqa: E402

CASES = []


def case(function):
    CASES.append(function)
    return function


def await_pending(setting, topic, count):
    def rows():
        return setting.json("timers", "-b", setting.broker, "-t", topic)["timers"]

    setting.until(lambda: sum(row["pending"] for row in rows()) == count)


def deliver_one(setting, topic, body):
    """Returns its handle."""
    sent = setting.json("sendMessage", "-t", topic, "-p", body, "--deliver-after", "20ms")
    setting.until(lambda: body in setting.run("consume", "-t", topic, "-e").stdout)
    return sent["recallHandle"]


def mqstore(setting, command, *words):
    done = subprocess.run([setting.binaries / "mqstore", command, setting.folder / "data", *words],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=WAIT, check=False)
    assert done.returncode == 0, done
    return done.stdout


@case
def pending_ones_are_listed_and_recalled(setting):
    topic = setting.topic("Reminders")
    tomorrow = int(time.time() + 86400) * 1000
    said = setting.run("sendMessage", "-t", topic, "-p", "a", "--deliver-at", tomorrow).stdout
    handles = [said.split("recall handle: ")[1].strip()]
    for words in (("--deliver-after", "30d"), ("--deliver-at", tomorrow)):
        rows = setting.json("produce", "-t", topic, *words, feed="b\n\nc\n")["recallHandles"]
        assert sorted(row["line"] for row in rows) == [1, 3], rows
        handles += [row["recallHandle"] for row in rows]
    assert "would recall" in setting.run("recallMessage", "-t", topic, "-r", handles[0], "--dry-run").stdout
    await_pending(setting, topic, 5)
    listed = [line.split() for line in setting.run("timers", "-c", CLUSTER).stdout.splitlines()]
    assert listed[1][:2] == [setting.broker, "5"] and listed[-1] == [setting.broker, topic, "5", "-"], listed
    assert setting.json("timers", "-c", CLUSTER, "-t", "Other")["timers"] == []
    for handle in handles[1:]:
        assert setting.run("recallMessage", "-t", topic, "-r", handle).stdout == "recalled\n"
    await_pending(setting, topic, 1)
    assert setting.run("consume", "-t", topic, "-e").stdout == ""


@case
def a_handle_is_found_by_the_key_and_a_cut_one_is_refused(setting):
    topic = setting.topic("Carts")
    sent = setting.json("sendMessage", "-t", topic, "-p", "a", "-k", "cart", "--deliver-after", "1h")
    handle = sent["recallHandle"]
    await_pending(setting, topic, 1)
    assert "no such" in setting.run("recallMessage", "-t", topic, "-r", handle[:-8], code=1).stderr
    (row,) = setting.json("timers", "-t", topic, "-k", "cart")["messages"]
    assert row["recallHandle"] == handle and not row["recalled"], row
    setting.run("recallMessage", "-t", topic, "-r", handle)
    await_pending(setting, topic, 0)
    assert setting.json("timers", "-t", topic, "-k", "cart")["messages"][0]["recalled"]
    assert setting.broker in setting.run("timers").stdout


@case
def a_delivered_one_has_a_lateness_and_cannot_be_recalled(setting):
    topic = setting.topic("Soon")
    handle = deliver_one(setting, topic, "due")
    await_pending(setting, topic, 0)
    (row,) = setting.json("timers", "-c", CLUSTER, "-t", topic)["timers"]
    assert row["lastLateMs"] >= 0, row
    assert "too late" in setting.run("recallMessage", "-t", topic, "-r", handle, code=1).stderr


@case
def wrong_times_and_handles_are_told(setting):
    topic = setting.topic("Mistakes")
    send = ("sendMessage", "-t", topic, "-p", "a")
    for delay in ("5", "ms", "-1ms", "1.5h", "1h 5m"):
        assert "such as 90s" in setting.run(*send, f"--deliver-after={delay}", code=2).stderr
    setting.run(*send, "--deliver-after", "1s", "--deliver-at", "2020-01-31", code=2)
    setting.run("produce", "-t", topic, "--deliver-after", "1s", "--delay", "1", code=2)
    setting.run(*send, "--deliver-after", "41d", code=1)
    assert "no recall handle" in setting.run(*send, "--deliver-at", "2020-01-31").stderr
    setting.run("recallMessage", "-t", topic, "-r", "nonsense", code=2)
    setting.run("timers", "-b", "127.0.0.1:1", code=3)


@case
def why_counts_those_of_the_groups_topics(setting):
    topic = setting.topic("Awaited")
    setting.run("produce", "-t", topic, feed="a\n")
    setting.until(lambda: setting.run("consume", "-t", topic, "-g", "waiter", "-e").stdout)
    assert "timersPending" not in setting.json("why", "waiter")
    setting.run("produce", "-t", topic, "--deliver-after", "1d", feed="b\nc\n")
    await_pending(setting, topic, 2)
    told = setting.json("why", "waiter")
    assert (told["timersPending"], told["lag"]) == (2, 0) and "timerFindings" not in told, told
    assert "timer" not in setting.call("doctor").stdout


@case
def their_store_is_sound_and_they_outlive_a_repair(setting):
    topic = setting.topic("Kept", queues=1)
    setting.run("produce", "-t", topic, "--deliver-after", "1d", feed="a\nb\n")
    deliver_one(setting, topic, "before")
    setting.servers.pop().stop()
    assert mqstore(setting, "dump", "--topic=rmq_sys_wheel_timer", "--queue=1"), "no progress is recorded"
    assert "0 damaged, 0 to note" in (said := mqstore(setting, "verify")), said
    assert "nothing that repair could mend" in mqstore(setting, "repair")
    mqstore(setting, "repair", "--rebuild", "--yes")
    setting.start_broker()
    deliver_one(setting, topic, "after")
    await_pending(setting, topic, 2)
    assert setting.run("consume", "-t", topic, "-e").stdout == "before\nafter\n"


if __name__ == "__main__":
    sys.exit(main(CASES))
