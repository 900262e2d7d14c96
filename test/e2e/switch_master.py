#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests mqadmin switchMaster under load, after a crash, and in the cases that it must reject.

usage: switch_master.py CLUSTER_SH MQNAMESRV MQBROKER E2E_CLIENT MQADMIN [CASE...]
"""

import json
import os
import pathlib
import pty
import shlex
import shutil
import signal
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from cluster_faults import Cluster
from cluster_load import Load
from harness import TIMEOUT, Sandbox, attempts, case, replicas, run_cases, until, wire
from stub_broker import StubBroker

PULL, SERVICE_NOT_AVAILABLE = 11, 14
NAME = "broker-a"
SLAVE_1, MASTER = "brokerRole=SLAVE\nbrokerId=1\n", "brokerRole=SYNC_MASTER\nbrokerId=0\n"


class Site(Sandbox):
    """A Sandbox that also has cluster.sh and mqadmin."""

    def __init__(self, script, programs, mqadmin, workdir):
        super().__init__(workdir, programs)
        self.script, self.mqadmin = script, mqadmin

    def admin(self, *args, code=0):
        """Runs mqadmin to completion and checks its exit code."""
        result = subprocess.run([self.mqadmin, *args], capture_output=True, text=True, check=False,
                                stdin=subprocess.DEVNULL, timeout=3 * TIMEOUT)
        assert result.returncode == code, f"{args}: exit {result.returncode}, not {code}: {result}"
        return result

    def switch(self, namesrv, *args, code=0):
        return self.admin("switchMaster", "-n", namesrv, "-b", NAME, *args, code=code)

    def registered(self, namesrv):
        """Returns the group's map of broker ids to addresses, on which all NameServers must agree."""
        views = []
        for server in namesrv.split(";"):
            rows = json.loads(self.admin("clusterList", "-n", server, "--json").stdout)["brokers"]
            views.append({row["brokerId"]: row["address"] for row in rows if row["brokerName"] == NAME})
        assert all(view == views[0] for view in views), views
        return views[0]

    def await_registered(self, namesrv, *ids):
        """Waits until exactly these members of the group are registered."""
        until(lambda: self.registered(namesrv).keys() == set(ids), TIMEOUT,
              lambda: f"{ids} are registered: {self.registered(namesrv)}", interval=0)

    def rejected(self, namesrv, *args, message, code=1):
        """Expects switchMaster to fail, with `message` on a single line of stderr and no other output."""
        result = self.switch(namesrv, *args, code=code)
        assert message in result.stderr and not result.stdout, result
        assert result.stderr.count("\n") == 1, result.stderr
        return result


def pair(site):
    """Starts a cluster with the sample's first master and its slave."""
    source = pathlib.Path(site.workdir) / "pair"
    source.mkdir()
    sample = pathlib.Path(site.script).parent.parent / "conf" / "2m-2s-sync"
    for path in sample.glob(f"{NAME}*.properties"):
        shutil.copy(path, source)
    return Cluster(site.script, site, str(source))


def reported_roles(cluster):
    status = cluster.call("status")
    return {member["name"]: member["role"] for member in status["members"]
            if member["role"] != "NameServer"}


def pull_code(address, topic):
    with wire.Connection(address) as connection:
        return connection.call(PULL, wire.pull_header(topic, "probe", count=1)).code


def switch_under_load(site, cluster, load, target, **after):
    """`after` gives the expected `master` and `slave` addresses after the switch."""
    output = json.loads(site.switch(cluster.namesrv, *target, "--json").stdout)
    roles = {row["address"]: (row["id"]["after"], row["role"]["after"]) for row in output["members"]}
    assert roles == {after["master"]: (0, "SYNC_MASTER"), after["slave"]: (1, "SLAVE")}, output
    load.masters[NAME] = after["master"]
    load.await_acks(NAME)
    load.verify()
    assert site.registered(cluster.namesrv) == {0: after["master"], 1: after["slave"]}


@case
def switch_and_switch_back_then_crash(site):
    """Every acknowledged message stays readable throughout, and ends up in both logs."""
    cluster = pair(site)
    try:
        first, second = cluster.address(NAME), cluster.address(f"{NAME}-s")
        load = Load(site, cluster.namesrv, {NAME: first})
        load.await_progress()
        replicas.await_slave(first)
        plan = site.switch(cluster.namesrv, "--dry-run").stdout
        assert plan == (f"would set brokerRole=SLAVE, brokerId=1 at {first}\n"
                        f"would set brokerRole=SYNC_MASTER, brokerId=0 at {second}\n"), plan
        assert site.registered(cluster.namesrv) == {0: first, 1: second}
        switch_under_load(site, cluster, load, (), master=second, slave=first)
        assert reported_roles(cluster) == {NAME: "slave", f"{NAME}-s": "master"}
        cluster.call("restart", NAME, f"{NAME}-s")
        load.await_acks(NAME)
        load.verify()
        assert site.registered(cluster.namesrv) == {0: second, 1: first}
        replicas.await_slave(second)
        switch_under_load(site, cluster, load, ("-t", first), master=first, slave=second)
        replicas.await_slave(first)
        fail_over(site, cluster, load)
        load.finish()
        end = replicas.await_replicated(second)
        cluster.call("stop")
        replicas.assert_equal_logs([cluster.data_of(NAME), cluster.data_of(f"{NAME}-s")], end)
    finally:
        cluster.call("kill")


def fail_over(site, cluster, load):
    """Kills the master, promotes the slave, and rejoins the old master."""
    dead, successor = cluster.address(NAME), cluster.address(f"{NAME}-s")
    cluster.call("kill", NAME)
    rejection = site.rejected(cluster.namesrv, message="no NameServer lists a master")
    assert "--force" in rejection.stderr and successor in rejection.stderr, rejection
    result = site.switch(cluster.namesrv, "--force", "--json")
    assert "will be lost" in result.stderr, result
    output = json.loads(result.stdout)
    changed = [(row["address"], row["role"]["after"]) for row in output["members"]]
    assert changed == [(successor, "SYNC_MASTER")]
    load.masters[NAME] = successor
    load.await_acks(NAME)
    # The old master starts as master, detects the split brain, and rejects requests.
    started = cluster.call("start", NAME, codes=(1,))
    assert not started["running"] and site.registered(cluster.namesrv) == {0: successor}, started
    assert pull_code(dead, load.topic) == SERVICE_NOT_AVAILABLE
    report = site.admin("doctor", "-n", cluster.namesrv).stdout
    assert f"--rejoin {dead}" in report, report
    assert output["rejoin"].endswith(" ADDRESS"), output
    command = output["rejoin"].replace("ADDRESS", dead)
    plan = site.admin(*shlex.split(command)[1:], "--dry-run").stdout
    assert plan == f"would set brokerRole=SLAVE, brokerId=1 at {dead}\n", plan
    output = json.loads(site.admin(*shlex.split(command)[1:], "--json").stdout)
    roles = {row["address"]: row["role"]["after"] for row in output["members"]}
    assert roles == {successor: "SYNC_MASTER", dead: "SLAVE"}, output
    assert site.registered(cluster.namesrv) == {0: successor, 1: dead}
    assert reported_roles(cluster) == {NAME: "slave", f"{NAME}-s": "master"}
    site.rejected(cluster.namesrv, "--rejoin", dead, message="is already a slave")
    site.rejected(cluster.namesrv, "--rejoin", successor, message="is the current master of broker-a")
    load.verify()


@case
def full_restart_after_failover_keeps_new_master(site):
    """The replaced master restarts first and claims to be master, but its successor keeps the role."""
    cluster = pair(site)
    try:
        namesrv = cluster.namesrv
        first, second = cluster.address(NAME), cluster.address(f"{NAME}-s")
        site.admin("updateTopic", "-n", namesrv, "-b", first, "-t", "kept", "-r", "1", "-w", "1")
        site.admin("sendMessage", "-n", namesrv, "-t", "kept", "-p", "older")
        replicas.await_replicated(first)
        cluster.call("kill", NAME)
        site.switch(namesrv, "--force")
        site.admin("sendMessage", "-n", namesrv, "-t", "kept", "-p", "newer")
        cluster.call("kill")
        started = cluster.call("start", codes=(1,))
        site.await_registered(namesrv, 0)
        assert site.registered(namesrv) == {0: second}, started
        assert pull_code(first, "kept") == SERVICE_NOT_AVAILABLE
        site.switch(namesrv, "--rejoin", first)
        assert site.registered(namesrv) == {0: second, 1: first}
        replicas.await_replicated(second)
        kept = site.admin("consume", "-n", namesrv, "-t", "kept", "-e").stdout
        assert kept.split() == ["older", "newer"], kept
    finally:
        cluster.call("kill")


@case
def diverged_slave_is_reported_with_remedy(site):
    """cluster.sh prints the commands that resolve the divergence, and those commands work."""
    cluster = pair(site)
    slave = f"{NAME}-s"
    try:
        namesrv, first = cluster.namesrv, cluster.address(NAME)
        site.admin("updateTopic", "-n", namesrv, "-b", first, "-t", "kept", "-r", "1", "-w", "1")
        site.admin("sendMessage", "-n", namesrv, "-t", "kept", "-p", "older")
        replicas.await_replicated(first)
        cluster.call("kill")
        shutil.rmtree(cluster.data_of(NAME))
        cluster.call("start", "namesrv-1", "namesrv-2", NAME)
        site.admin("updateTopic", "-n", namesrv, "-b", first, "-t", "kept", "-r", "1", "-w", "1")
        site.admin("sendMessage", "-n", namesrv, "-t", "kept", "-p", "newer")
        # The slave may register with the NameServers before it has compared its log.
        for _ in attempts(TIMEOUT, 0):
            output = cluster.run("restart", slave, codes=(0, 1)).stderr
            if "is not replicating from its master" in output or "has another master" in output:
                break
        assert "is not replicating from its master" in output, output
        command = output.partition("To keep the master's log: ")[2].splitlines()[0]
        site.admin(*shlex.split(command)[1:])
        replicas.await_replicated(first)
        kept = site.admin("consume", "-n", namesrv, "-t", "kept", "-e").stdout
        assert kept.split() == ["newer"], kept
    finally:
        cluster.call("kill")


@case
def switch_with_empty_log(site):
    """A slave of an empty log counts as replicating, so the roles can be switched back and forth."""
    cluster = pair(site)
    try:
        first, second = cluster.address(NAME), cluster.address(f"{NAME}-s")
        for master, slave in ((first, second), (second, first)):
            assert replicas.await_replicated(master) == 0
            result = site.switch(cluster.namesrv)
            assert "is not replicating" not in result.stderr, result
            assert site.registered(cluster.namesrv) == {0: slave, 1: master}
    finally:
        cluster.call("kill")


@case
def rejected_switch_changes_nothing(site):
    """Each rejection reports a remedy and the right exit code."""
    nameserver, namesrv = site.namesrv()
    named = [f"brokerName={NAME}"]
    site.rejected(namesrv, message="no NameServer lists a replica group named")
    master, port = site.broker(namesrv, data="master", settings=[*named, "brokerRole=ASYNC_MASTER"])
    site.rejected(namesrv, message="has no slave. Nothing was changed; start one")
    # The slave's replication address points to a closed port.
    settings = [*named, "brokerRole=SLAVE", "brokerId=1", "haMasterAddress=127.0.0.1:1"]
    _, slave_port = site.broker(namesrv, data="slave", settings=settings)
    site.await_registered(namesrv, 0, 1)
    site.rejected(namesrv, message="is not replicating from its master")
    site.rejected(namesrv, "-t", "1", message="is not replicating from its master")
    site.rejected(namesrv, "-t", "7", message="has no slave '7'; its slaves are: 1 127.0.0.1")
    site.rejected(namesrv, "-t", "0", message="is already the master of broker-a")
    site.rejected(namesrv, "-t", "bogus", message="is neither a brokerId nor host:port", code=2)
    site.rejected(namesrv, "--rejoin", "127.0.0.1:1", "--force",
                  message="--rejoin cannot be combined", code=2)
    site.rejected(namesrv, "--rejoin", "127.0.0.1:1", message="127.0.0.1:1", code=3)
    master.signal(signal.SIGSTOP)
    site.rejected(namesrv, "--rpc-timeout", "500", message="is not responding")
    master.signal(signal.SIGCONT)
    assert site.registered(namesrv) == {0: f"127.0.0.1:{port}", 1: f"127.0.0.1:{slave_port}"}
    assert nameserver.stop() == 0
    site.rejected(namesrv, message=namesrv, code=3)


@case
def busy_target_is_retried(site):
    """The target may notice the demotion a moment late, so mqadmin retries the promotion."""
    _, namesrv = site.namesrv()
    with StubBroker(namesrv, NAME, 0, "SYNC_MASTER") as master, \
            StubBroker(namesrv, NAME, 1, "SLAVE") as slave:
        slave.rejections = ["the role was not changed: this slave still has a live master (x)",
                            "the role was not changed: this slave is resyncing its log; retry"]
        slave.reasons = ["MASTER_ALIVE", "ROLE_BUSY"]
        slave.remark = "lasts until the restart"
        result = site.switch(namesrv)
        warning = f"{slave.address} changed its role with a warning: lasts until the restart"
        assert warning in result.stderr and result.stderr.count("a warning:") == 1, result
        assert master.requests == [SLAVE_1] and slave.requests == [MASTER] * 3, (
            master.requests, slave.requests)
        assert site.registered(namesrv) == {0: slave.address, 1: master.address}


@case
def failed_switch_restores_master(site):
    """The master is restored if the target rejects the role or lacks part of the log."""
    _, namesrv = site.namesrv()
    with StubBroker(namesrv, NAME, 0, "SYNC_MASTER") as master, \
            StubBroker(namesrv, NAME, 1, "SLAVE") as slave:
        slave.rejections = ["the role was not changed: no space"]
        result = site.switch(namesrv, code=1)
        assert "no space" in result.stderr and "is the master of broker-a again" in result.stderr, result
        assert (master.requests, slave.requests) == ([SLAVE_1, MASTER], [MASTER]), (
            master.requests, slave.requests)
        slave.register()  # Brokers re-register every few seconds. The master briefly had this slave's id.
        slave.log_end = 999
        result = site.switch(namesrv, code=1)
        assert "is missing the last 1 byte of the log;" in result.stderr, result
        assert (master.requests, slave.requests) == ([SLAVE_1, MASTER] * 2, [MASTER]), (
            master.requests, slave.requests)
        slave.register()
        # If the master rejects its demotion, no request goes to the target.
        master.rejections = ["the role was not changed: no"]
        site.switch(namesrv, code=1)
        assert len(master.requests) == 5 and len(slave.requests) == 1, (master.requests, slave.requests)
        master.is_orbitmq = False
        site.rejected(namesrv, message="is not an OrbitMQ broker")
        master.is_orbitmq, slave.is_orbitmq = True, False
        site.rejected(namesrv, message="is not an OrbitMQ broker")
        slave.is_orbitmq, slave.log_end, master.log_end = True, 0, (16 << 20) + 1
        site.rejected(namesrv, message="has not caught up with its master")
        assert len(master.requests) == 5 and len(slave.requests) == 1, (master.requests, slave.requests)
        assert site.registered(namesrv) == {0: master.address, 1: slave.address}


@case
def forced_promotion_can_be_rejected(site):
    """A slave may reject a forced promotion; the error says that the group has no new master."""
    _, namesrv = site.namesrv()
    with StubBroker(namesrv, NAME, 3, "SLAVE") as slave:
        slave.rejections = ["the role was not changed: no"]
        result = site.switch(namesrv, "--force", code=1)
        assert "no. broker-a has no new master" in result.stderr, result
        site.switch(namesrv, "--force", "--role", "ASYNC_MASTER", "--yes")
        expected = [MASTER, MASTER.replace("SYNC", "ASYNC"), "totalReplicas=1\n"]
        assert slave.requests == expected, slave.requests
        assert site.registered(namesrv) == {0: slave.address}


def on_a_terminal(site, answer, *args):
    """Runs switchMaster on a terminal with `answer` as the user's input; returns the exit code."""
    user, terminal = pty.openpty()
    try:
        os.write(user, answer.encode())
        return subprocess.run([site.mqadmin, "switchMaster", *args], stdin=terminal, stdout=terminal,
                              stderr=subprocess.DEVNULL, timeout=3 * TIMEOUT, check=False).returncode
    finally:
        os.close(user)
        os.close(terminal)


@case
def terminal_prompts_for_confirmation(site):
    """On a terminal, mqadmin asks for confirmation unless --yes is given."""
    _, namesrv = site.namesrv()
    with StubBroker(namesrv, NAME, 0, "SYNC_MASTER") as master, \
            StubBroker(namesrv, NAME, 1, "SLAVE") as slave:
        args = ("-n", namesrv, "-b", NAME)
        assert on_a_terminal(site, "n\n", *args) == 1 and not master.requests, master.requests
        assert on_a_terminal(site, "y\n", *args) == 0 and slave.requests == [MASTER], slave.requests
        assert on_a_terminal(site, "n\n", *args, "--yes") == 0
        assert master.requests == [SLAVE_1, MASTER], master.requests


def main():
    script, *programs, mqadmin = sys.argv[1:6]
    return run_cases(lambda workdir: Site(script, programs, mqadmin, workdir), sys.argv[6:])


if __name__ == "__main__":
    sys.exit(main())
