#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the sample clusters under load while their members are killed and paused.

usage: cluster_faults.py CLUSTER_SH MQNAMESRV MQBROKER E2E_CLIENT SAMPLE...

cluster.sh starts the cluster, and kills and restarts its members. Each sample is a test case.
"""

import functools
import json
import os
import pathlib
import signal
import subprocess
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from cluster_load import Load
from harness import Sandbox, replicas, run_cases

SCRIPT_TIMEOUT = 150
STANDALONE = {"standalone": "broker-a"}  # Member name to broker name, where they differ.


class Cluster:
    """A cluster managed by cluster.sh."""

    def __init__(self, script, sandbox, sample):
        self.script = script
        self.sandbox = sandbox
        self.sample = sample
        self.initial_status = self.call("start")
        self.namesrv = self.initial_status["namesrvAddr"]
        self.synchronous = sample.endswith("-sync")
        slaves = self.members("slave")
        self.slaves = {name: f"{name}-s" for name in self.members("master") if f"{name}-s" in slaves}

    def call(self, command, *members, codes=(0,)):
        """Runs cluster.sh and returns its JSON output. `codes` are the allowed exit codes."""
        return json.loads(self.run(command, *members, codes=codes).stdout)

    def run(self, command, *members, codes=(0,)):
        """Like call(), but returns the CompletedProcess, which includes stderr."""
        result = subprocess.run(
            [self.script, command, self.sample, *members, "--json",
             "--dir", f"{self.sandbox.workdir}/cluster", "--timeout", "100"],
            capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=SCRIPT_TIMEOUT, check=False,
            env={**os.environ, "ORBITMQ_BIN": str(pathlib.Path(self.sandbox.broker_program).parent)})
        assert result.returncode in codes, (
            f"cluster.sh {command} {members}: {result.returncode}: {result.stderr}")
        return result

    def members(self, role):
        """Returns the names of the members with this role."""
        return [member["name"] for member in self.initial_status["members"] if member["role"] == role]

    def masters(self):
        """Returns the names of the members that accept sends."""
        return self.members("master") + self.members("standalone")

    def address(self, name):
        (address,) = [member["address"] for member in self.initial_status["members"]
                      if member["name"] == name]
        return address

    def data_of(self, name):
        """Returns the data directory of a broker."""
        return f"{self.sandbox.workdir}/cluster/{name}/data"

    def pid(self, name):
        """Returns a member's current pid. Other members may not have re-registered yet (exit code 1)."""
        status = self.call("status", codes=(0, 1))
        (pid,) = [member["pid"] for member in status["members"] if member["name"] == name]
        return pid


def kill_and_restart(cluster, load, member, masters):
    """Kills a member. The others keep serving, and it restarts with everything it acknowledged."""
    cluster.call("kill", member)
    check_sends_without(load, member, masters)
    cluster.call("start", member)
    if member in masters:
        load.await_acks(STANDALONE.get(member, member))
    load.verify()


def pause_and_resume(cluster, load, member, masters):
    """Pauses a member (SIGSTOP), so that its connections stay open but get no response, then resumes it."""
    pid = cluster.pid(member)
    os.kill(pid, signal.SIGSTOP)
    try:
        if member in masters:
            load.await_failure()
        check_sends_without(load, member, masters)
    finally:
        os.kill(pid, signal.SIGCONT)
    if member in masters:
        load.await_acks(STANDALONE.get(member, member))
    load.verify()


def pause_and_resume_slave(cluster, load, name, slave):
    """Pauses a slave. A synchronous master fails its sends, and the senders use the other master."""
    pid = cluster.pid(slave)
    os.kill(pid, signal.SIGSTOP)
    try:
        if cluster.synchronous:
            load.await_no_success(name, "replication timed out")
        load.await_progress()
    finally:
        os.kill(pid, signal.SIGCONT)
    replicas.await_slave(cluster.address(name))
    load.await_acks(name)
    load.verify()


def check_sends_without(load, member, masters):
    """Checks that sends succeed without `member`, or fail if it is the only master."""
    if masters == [member]:
        load.await_failure()
    else:
        load.await_progress()


def inject_faults(cluster, load):
    """Kills every member in turn, then pauses one member of each role."""
    masters = cluster.masters()
    nameservers = cluster.members("NameServer")
    for member in [*masters, *cluster.members("slave"), *nameservers]:
        began = time.monotonic()
        kill_and_restart(cluster, load, member, masters)
        print(f"        killed and restarted {member}: {time.monotonic() - began:.1f} s", flush=True)
    for member in [masters[0], *cluster.members("slave")[:1], *nameservers[:1]]:
        began = time.monotonic()
        if member in cluster.slaves.values():
            pause_and_resume_slave(cluster, load, masters[0], member)
        else:
            pause_and_resume(cluster, load, member, masters)
        print(f"        paused and resumed {member}: {time.monotonic() - began:.1f} s", flush=True)


def run(script, sandbox, sample):
    """Tests one sample."""
    cluster = Cluster(script, sandbox, sample)
    try:
        masters = {STANDALONE.get(name, name): cluster.address(name) for name in cluster.masters()}
        load = Load(sandbox, cluster.namesrv, masters)
        load.await_progress()
        inject_faults(cluster, load)
        load.finish()
        ends = {name: replicas.await_replicated(masters[name]) for name in cluster.slaves}
        assert not cluster.call("stop")["running"]
        for name, slave in cluster.slaves.items():
            replicas.assert_equal_logs([cluster.data_of(name), cluster.data_of(slave)], ends[name])
    finally:
        cluster.call("kill")


def main():
    script, *programs = sys.argv[1:5]
    cases = {sample: functools.partial(run, script, sample=sample) for sample in sys.argv[5:]}
    return run_cases(lambda workdir: Sandbox(workdir, programs), cases=cases)


if __name__ == "__main__":
    sys.exit(main())
