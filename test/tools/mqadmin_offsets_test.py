#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""mqadmin: how far groups are, what why tells of retries and tags, and transactions ended by hand.

usage: mqadmin_offsets_test.py FOLDER_OF_PROGRAMS
"""

import pathlib
import subprocess
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "interop"))

import wire  # noqa: E402
from mqadmin_program_test import CLUSTER, WAIT, Server, main  # noqa: E402

CASES = []


def case(function):
    CASES.append(function)
    return function


def offset_of(setting, group, topic):
    return setting.json("consumerProgress", "-g", group, "-t", topic)["queues"][0]["consumerOffset"]


@case
def one_queue_is_moved_whatever_is_pending(setting):
    topic = setting.topic("Single", queues=1)
    setting.run("produce", "-t", topic, feed="a\nb\nc\nd\n")
    setting.run("consume", "-t", topic, "-g", "single", "-e")
    words = ("resetOffsetByTime", "-g", "single", "-t", topic, "-s", "-1")
    single = (*words, "-b", setting.broker)
    # Nobody has picked this one up when the next comes.
    setting.run(*words)
    assert offset_of(setting, "single", topic) == 4
    told = setting.run(*single, "-q", "0", "-o", "2", "--dry-run").stdout
    assert told.count("would ") == 1 and "queue 0 to 2" in told, told
    said = setting.run(*single, "-q", "0", "-o", "2").stdout
    assert said.endswith("reset consumer offset to 2\n") and offset_of(setting, "single", topic) == 2, said
    for wrong, why in ((("-q", "0", "-o", "5"), "Target offset 5 not in consume queue range [0-4]"),
                       (("-q", "0", "-o", "-2"), "Target offset -2 not in consume queue range [0-4]"),
                       (("-q", "1", "-o", "0"), "queueId 1 is not in 0..0")):
        said = setting.run(*single, *wrong, code=1)
        assert why in said.stderr and "reset consumer offset to" not in said.stdout, said
        assert offset_of(setting, "single", topic) == 2
    setting.run(*single, "-q", "-1", "-o", "0", code=2)
    setting.run(*single, "-q", "0", "-o", "-1")
    assert offset_of(setting, "single", topic) == 4
    # Who comes begins there.
    setting.run(*single, "-q", "0", "-o", "3")
    assert setting.run("consume", "-t", topic, "-g", "single", "-e").stdout == "d\n"


@case
def a_slave_resets_nothing(setting):
    topic = setting.topic("Led", queues=1)
    setting.run("produce", "-t", topic, feed="a\nb\n")
    setting.run("consume", "-t", topic, "-g", "led", "-e")
    settings = ("listenPort=0,brokerIP1=127.0.0.1,bindAddress=127.0.0.1,brokerName=broker-a,brokerRole=SLAVE,"
                "brokerId=1")
    server = Server([setting.binaries / "mqbroker", f"--data-dir={setting.folder}/slave",
                     "-n=" + setting.namesrv, "--set=" + settings])
    setting.servers.append(server)
    slave = "127.0.0.1:" + server.wait_for(r"127\.0\.0\.1:(\d+)\] boot success")
    said = setting.run("resetOffsetByTime", "-g", "led", "-t", topic, "-s", "0", "-b", slave, "-q", "0",
                       "-o", "1", code=1)
    assert "Can not reset offset in slave broker" in said.stderr, said
    assert offset_of(setting, "led", topic) == 2


def open_transactions(setting, topic, group, names, **more):
    with wire.Connection(setting.broker) as connection:
        for name in names:
            properties = wire.properties({"TRAN_MSG": "true", "PGROUP": group, "UNIQ_KEY": name, **more})
            header = {"a": group, "b": topic, "c": "TBW102", "d": 4, "e": 0, "f": 4, "g": 0, "h": 0,
                      "i": properties, "j": 0}
            sent = connection.call(310, header, name.encode())
            assert sent.code == 0, sent


@case
def transactions_are_listed_and_ended_by_hand(setting):
    topic = setting.topic("Payments")
    open_transactions(setting, topic, "shop", ("paid", "refused"))
    listed = setting.run("transactions", "-c", CLUSTER).stdout.splitlines()
    assert [line.split()[1:4] for line in listed[1:]] == [[name, topic, "shop"]
                                                          for name in ("paid", "refused")], listed
    assert setting.json("transactions", "-b", setting.broker, "-g", "other")["transactions"] == []
    end = ("endTransaction", "-b", setting.broker, "-i")
    assert "would commit" in setting.run(*end, "paid", "-m", "commit", "--dry-run").stdout
    assert setting.run(*end, "paid", "-m", "commit", "--yes").stdout == "committed paid\n"
    assert setting.run(*end, "refused", "-m", "rollback", "--yes").stdout == "rolled back refused\n"
    setting.run(*end, "paid", "-m", "commit", code=1)
    setting.until(lambda: "paid" in setting.run("consume", "-t", topic, "-e").stdout)
    assert "refused" not in setting.run("consume", "-t", topic, "-e").stdout


@case
def a_transaction_that_was_given_up_is_told_of_and_resumed(setting):
    topic = setting.topic("Forgotten")
    option = ("updateBrokerConfig", "-b", setting.broker, "-k", "transactionTimeOut", "-v")
    setting.run(*option, 1)
    open_transactions(setting, topic, "silent", ["lost"], TRANSACTION_CHECK_TIMES=15)
    setting.until(lambda: "ended them: 1" in setting.call("doctor").stdout)
    setting.run(*option, 6000)
    given_up = ("printMsg", "-t", "TRANS_CHECK_MAX_TIME_TOPIC")
    setting.until(lambda: "MSGID: lost" in setting.call(*given_up).stdout)
    commit = ("endTransaction", "-b", setting.broker, "-i", "lost", "-m", "commit", "--yes")
    assert "resumeTransaction" in setting.run(*commit, code=1).stderr
    resume = ("resumeTransaction", "-b", setting.broker, "-i")
    assert "has not given up" in setting.run(*resume, "other", code=1).stderr
    assert "would open" in setting.run(*resume, "lost", "--dry-run").stdout
    setting.run(*commit, code=1)
    assert "open again" in setting.run(*resume, "lost").stdout
    setting.until(lambda: setting.call(*commit).returncode == 0)
    setting.until(lambda: setting.run("consume", "-t", topic, "-e").stdout == "lost\n")


@case
def a_transaction_is_found_behind_more_than_are_listed(setting):
    topic = setting.topic("Refunds", queues=1)
    setting.run("produce", "-t", topic, feed="a\n")
    setting.run("consume", "-t", topic, "-g", "bookkeeping", "-e")
    open_transactions(setting, topic, "stuck", (f"old-{number}" for number in range(1010)))
    open_transactions(setting, topic, "desk", ["young"])
    setting.until(lambda: setting.json("why", "bookkeeping").get("uncommitted") == 1011)
    of_desk = setting.run("transactions", "-b", setting.broker, "-g", "desk").stdout.splitlines()
    assert [line.split()[1] for line in of_desk[1:]] == ["young"], of_desk
    ended = setting.run("endTransaction", "-b", setting.broker, "-i", "young", "-m", "commit", "--yes")
    assert ended.stdout == "committed young\n", ended


@case
def a_group_without_dead_letters_is_no_mystery(setting):
    for topic, why in (("%DLQ%lucky", "no dead letters yet"), ("%RETRY%lucky", "no retries yet")):
        said = setting.run("consume", "-t", topic, "-e", code=1).stderr
        assert why in said, said


@case
def why_tells_of_retries_and_tags(setting):
    def member(topic, group, *tags):
        return subprocess.Popen([str(setting.binaries.parent / "test-bin/group_member"), setting.namesrv,
                                 topic, group, *tags], stdin=subprocess.PIPE)

    topic = setting.topic("Refused")
    setting.run("produce", "-t", topic, feed="now\nlater\n")
    with member(topic, "refuser") as refuser:
        setting.until(lambda: setting.call("why", "refuser").returncode == 0)
        setting.until(lambda: setting.json("why", "refuser")["retriesLater"] == 1)
        setting.until(lambda: setting.json("why", "refuser")["lag"] == 0)
        told = setting.json("why", "refuser")
        assert (told["state"], told["retries"]) == ("fine", 0) and "filters" not in told, told
        assert "1 refused message, which comes again" in told["verdict"], told
        refuser.communicate(b"\n", timeout=WAIT)
    with member(topic, "typist", "paid | shipped") as typist:
        setting.until(lambda: setting.call("why", "typist").returncode == 0)
        setting.until(lambda: setting.json("why", "typist")["members"] == 1
                      and setting.json("why", "typist")["lag"] == 0)
        told = setting.json("why", "typist")
        assert told["filters"] == f"{topic}: paid | shipped", told
        assert 'the tag "paid | shipped", which looks like several' in told["verdict"], told
        assert "paid || shipped" in told["remedy"], told
        typist.communicate(b"\n", timeout=WAIT)


@case
def why_counts_the_acks_of_a_simple_consumer_as_finished(setting):
    topic = setting.topic("Popped")
    setting.run("produce", "-t", topic, feed="job\n")
    for group in ("acks", "background-acks"):
        words = [str(setting.binaries.parent / "test-bin/group_member"), setting.namesrv, topic, group]
        with subprocess.Popen(words, stdin=subprocess.PIPE) as member:
            setting.until(lambda: setting.call("why", group).returncode == 0)
            setting.until(lambda: setting.json("why", group)["okTps"] > 0)
            member.communicate(b"\n", timeout=WAIT)


@case
def progress_of_a_broadcasting_group_is_with_its_members(setting):
    with subprocess.Popen([str(setting.binaries.parent / "test-bin/group_member"), setting.namesrv,
                           setting.topic("Broadcast"), "everybody"], stdin=subprocess.PIPE) as member:
        setting.until(lambda: "is broadcasting" in setting.call("consumerProgress", "-g", "everybody").stderr)
        member.communicate(b"\n", timeout=WAIT)


if __name__ == "__main__":
    sys.exit(main(CASES))
