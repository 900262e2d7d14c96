#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests what people type daily: the shortest command lines, and the tables on a terminal.

usage: mqadmin_everyday_test.py BIN_DIR [CASE...]
"""

import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, Fixture, main
from harness import CASES, case
from mqadmin_terminal_test import Terminal

CASES.clear()  # The import has registered that file's cases.


class LocalFixture(Fixture):
    """The NameServer is at its standard address, which mqadmin is not given."""

    def start_namesrv(self, more="", flags=()):
        settings = [f"kvConfigPath={self.workdir}/kvConfig.json"]
        self.namesrv_process, self.namesrv = self.sandbox.namesrv(9876, settings)

    def shown(self, *args):
        """Runs mqadmin on a terminal; returns its lines."""
        with Terminal(self, *args, NO_COLOR="1") as terminal:
            text, code = terminal.wait()
        assert code == 0, text
        return text.splitlines()


@case
def address_port_and_cluster_have_defaults(fixture):
    fixture.run("updateTopic", "-t", "orders", "-r", 2, "-w", 2)
    fixture.until(lambda: "orders" in fixture.run("topicList").stdout)
    assert "orders" in fixture.run("topicList", "-n", "127.0.0.1").stdout
    assert "127.0.0.1:9876" in fixture.run("context", "set", "here", "127.0.0.1").stdout
    fixture.run("context", "delete", "here")
    assert fixture.broker in fixture.run("getBrokerConfig").stdout
    assert f"from cluster [{CLUSTER}]" in fixture.run("deleteTopic", "-t", fixture.topic("gone")).stdout


@case
def times_and_durations_have_units(fixture):
    fixture.run("produce", "-t", "orders", input="new\n" * 10)
    assert fixture.run("consume", "-t", "orders", "-e", "-s", "-10m").stdout == "new\n" * 10
    assert fixture.run("consume", "-t", "orders", "-e", "-s", "+1m").stdout == ""
    assert "write -7d" in fixture.run("consume", "-t", "orders", "-s", "7d", code=2).stderr
    assert "reserve.time=168" in fixture.run("updateTopic", "-t", "orders", "-a", "+reserve.time=7d").stdout
    assert fixture.shown("updateTopic", "-t", "orders")[-1].endswith("reserve.time=168 hours")
    fixture.run("consume", "-t", "orders", "-g", "billing", "-e")
    fixture.run("resetOffsetByTime", "-g", "billing", "-t", "orders", "-s", "-1h")
    assert fixture.json("consumerProgress", "-g", "billing")["lag"] == 10


@case
def terminal_hides_internal_topics(fixture):
    lines = fixture.shown("topicList")
    assert lines[:3] == ["TOPIC", "orders", ""] and "see --all" in lines[3], lines
    assert "TBW102" in fixture.shown("topicList", "--all")
    assert "TBW102" not in "".join(fixture.shown("topicList", "-c"))
    assert "TBW102" in fixture.run("topicList").stdout.split()
    assert "TBW102" in "".join(fixture.shown("topicList", "--json"))


@case
def terminal_gets_plain_tables(fixture):
    fixture.topic("one", queues=1)
    fixture.run("produce", "-t", "one", "-k", "key", input="x\n" * 12)
    heading, row = fixture.shown("topicStatus", "-t", "one")[:2]
    assert heading == "BROKER    QUEUE  FIRST OFFSET  NEXT OFFSET  LAST WRITE", heading
    assert row.startswith("broker-a      0             0           12  20"), row
    for command in (("clusterList",), ("updateTopic", "-t", "orders"), ("consumerProgress",),
                    ("consumerProgress", "-g", "billing"), ("queryMsgByKey", "-t", "one", "-k", "key"),
                    ("context",)):
        lines = fixture.shown(*command)
        assert not any("#" in line or "TopicConfig" in line for line in lines), lines
        assert max(map(len, lines)) <= 100, lines
    assert fixture.shown("queryMsgByKey", "-t", "one", "-k", "key")[1].endswith("  x")
    assert fixture.run("topicStatus", "-t", "one").stdout.startswith("#Broker Name   ")


@case
def topic_status_shows_the_grpc_namespace(fixture):
    fixture.run("raiseFormatLevel", "--level", 3, "--yes")
    assert "namespace" not in fixture.run("topicStatus", "-t", "orders").stdout
    fixture.run("updateTopic", "-t", "orders", "-a", "+grpc.namespace=prod")
    assert fixture.shown("topicStatus", "-t", "orders")[-1] == "gRPC namespace on broker-a: prod"
    assert fixture.json("topicStatus", "-t", "orders")["grpcNamespaces"] == {"broker-a": "prod"}


@case
def several_clusters_need_a_name(fixture):
    other = fixture.launch_broker("broker-b", "other", ",brokerClusterName=Other")
    other.await_broker()
    fixture.until(lambda: "broker-b" in fixture.call("clusterList").stdout)
    error = fixture.run("deleteTopic", "-t", "orders", code=2).stderr
    assert f"({CLUSTER}, Other); specify --clusterName" in error, error
    other.stop()


@case
def missing_name_server_is_explained(fixture):
    fixture.namesrv_process.stop()
    error = fixture.run("topicList", code=3).stderr
    assert "127.0.0.1:9876" in error and "no NameServer specified; use -n" in error, error
    # A broker that is named may belong to another cluster, so the local NameServer is not asked.
    fixture.run("updateSubGroup", "-b", fixture.broker, "-g", "direct")


if __name__ == "__main__":
    sys.exit(main(LocalFixture))
