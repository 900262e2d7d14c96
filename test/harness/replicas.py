# SPDX-License-Identifier: Apache-2.0
"""Waits for a slave to catch up with its master, and compares their logs byte for byte."""

import json
import os

from . import wire
from .logs import first_difference
from .waiting import TIMEOUT, until

GET_BROKER_HA_STATUS = 907


def status(address):
    """Returns a broker's replication status."""
    with wire.Connection(address) as connection:
        reply = connection.call(GET_BROKER_HA_STATUS)
    assert reply.code == 0, f"{address}: code {reply.code}, {reply.remark}"
    return json.loads(reply.body)


def await_replicated(master):
    """Waits until the slaves of an idle master have acknowledged its log; returns the log's end offset."""
    def fully_replicated(state):
        end, slaves = state["masterCommitLogMaxOffset"], state["haConnectionInfo"]
        return slaves and all(slave["inSync"] and slave["slaveAckOffset"] == end for slave in slaves)

    return _await(master, fully_replicated, "has no slave that is behind")["masterCommitLogMaxOffset"]


def await_no_slave(master):
    """Waits until a master has dropped its slave."""
    _await(master, lambda state: not state["haConnectionInfo"], "has no slave")


def await_slave(master):
    """Waits until a master under load has a slave that is caught up."""
    def caught_up(state):
        return state["haConnectionInfo"] and all(slave["caughtUp"] for slave in state["haConnectionInfo"])

    _await(master, caught_up, "has a slave that is caught up")


def _await(master, condition, what):
    def satisfying_state():
        return condition(state := status(master)) and state

    return until(satisfying_state, 2 * TIMEOUT, lambda: f"{master} {what}: {status(master)}")


def assert_equal_logs(stores, end, begin=0):
    """Asserts that the logs of two stopped brokers are identical from the segment `begin` up to `end`."""
    assert end > begin, "the log is empty"
    logs = [os.path.join(store, "commitlog") for store in stores]
    segment_bytes = os.path.getsize(f"{logs[0]}/{begin:020}")
    offset = first_difference(logs, begin, end, segment_bytes)
    assert offset is None, f"{logs[0]} and {logs[1]} differ at byte {offset} of {end}"
    print(f"        {end - begin} log bytes are identical on master and slave", flush=True)
