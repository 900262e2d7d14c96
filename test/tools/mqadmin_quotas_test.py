#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operating/quotas.md with real processes.

usage: mqadmin_quotas_test.py BIN_DIR [CASE...]
"""

import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, main
from harness import case, wire


def quotas(fixture, *args):
    return {row["limit"]: row for row in fixture.json("quotas", *args)["quotas"]}


@case
def quotas_are_set_listed_and_deleted(fixture):
    update = ("updateQuota", "-c", CLUSTER, "-t", "Orders", "--sendMessages", "2k", "--sendBytes", "10MiB")
    assert "would" in fixture.run(*update, "--dry-run").stdout
    assert quotas(fixture) == {}
    assert "no broker has the topic Orders" in fixture.run(*update).stderr
    assert {name: row["capacity"] for name, row in quotas(fixture).items()} == {"sendMessages": 2000,
                                                                             "sendBytes": 10 << 20}
    assert "10.0 MiB/s" in fixture.run("quotas").stdout
    fixture.run("updateQuota", "-c", CLUSTER, "-t", "Orders", "--sendMessages", "unlimited")
    assert list(quotas(fixture)) == ["sendBytes"]
    assert "no quota" in fixture.run("deleteQuota", "-c", CLUSTER, "-t", "Misspelled").stdout
    fixture.run("deleteQuota", "-c", CLUSTER, "-t", "Orders")
    assert quotas(fixture) == {}


@case
def mistakes_are_explained(fixture):
    for args, text in ((("-t", "T"), "at least one limit"), (("--sendBytes", "1"), "exactly one of"),
                       (("-t", "T", "--sendBytes", "0"), "'unlimited'"),
                       (("-t", "T", "--sendBytes", "1Mb"), "10MiB"),
                       (("-g", "G", "--sendMessages", "1"), "does not apply")):
        assert text in fixture.run("updateQuota", "-c", CLUSTER, *args, code=2).stderr, args
    rejected = fixture.call("updateQuota", "-c", CLUSTER, "--user", "alice", "--connections", "1")
    assert rejected.returncode != 0 and "authenticationEnabled" in rejected.stderr, rejected


@case
def producer_waits_for_its_quota_and_then_fails_clearly(fixture):
    topic = fixture.topic("Uploads")
    assert not fixture.run("updateQuota", "-c", CLUSTER, "-t", topic, "--sendMessages", "20").stderr
    fixture.run("produce", "-t", topic, input="m\n" * 40)
    assert fixture.run("consume", "-t", topic, "-e").stdout == "m\n" * 40
    fixture.run("updateQuota", "-c", CLUSTER, "-t", topic, "--sendBytes", "1")
    fixture.run("sendMessage", "-t", topic, "-p", "x" * 1000)
    rejected = quotas(fixture, "-t", topic)["sendBytes"]["rejected"]
    failed = fixture.call("produce", "-t", topic, input="x\n")
    assert failed.returncode != 0 and "quota of 1 bytes sent" in failed.stderr + failed.stdout, failed
    # The SDK's default of two retries would allow only three attempts.
    assert quotas(fixture, "-t", topic)["sendBytes"]["rejected"] > rejected + 3
    fixture.run("sendMessage", "-t", fixture.topic("Unlimited"), "-p", "x")


@case
def throttled_group_receives_everything_and_why_names_the_quota(fixture):
    topic = fixture.topic("Events")
    fixture.run("produce", "-t", topic, input="m\n" * 60)
    update = ("updateQuota", "-c", CLUSTER, "-g", "reports", "--consumeMessages", "20")
    assert "no broker has the group reports" in fixture.run(*update).stderr
    assert fixture.run("consume", "-t", topic, "-g", "reports", "-e").stdout == "m\n" * 60
    assert quotas(fixture, "-g", "reports")["consumeMessages"]["delayed"] > 0
    assert "the quota of group reports" in fixture.json("why", "reports")["throttledBy"][0]


@case
def consume_names_the_connection_quota(fixture):
    topic = fixture.topic("Crowded", 1)
    fixture.run("updateQuota", "-c", CLUSTER, "--address", "127.0.0.1", "--connections", "1")
    with wire.Connection(fixture.broker) as connection:
        fixture.until(lambda: wire.send(connection, topic, b"m", {}).code == 0)
        wire.await_dispatch(connection)
        for group in ((), ("-g", "latecomer")):
            error = fixture.run("consume", "-t", topic, "-e", *group, "--rpc-timeout", 1500, code=1).stderr
            assert "quota of 1 connections" in error and error.count(fixture.broker) == 1, error


if __name__ == "__main__":
    sys.exit(main())
