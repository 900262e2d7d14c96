# SPDX-License-Identifier: Apache-2.0
"""The campaign of `failover.py --users`: a growing cluster whose users and key change under faults.

The faults strike the replica groups in turn. During each, mqadmin changes users, ACLs and quotas, and the key
rotation advances by one step. Besides kill, stop, partition and deposed, the kinds are:
  wipe              the master is killed and loses its disk
  full-disk         no broker of the group can write its table files
  kill-leader       kill -9 of the leading controller and its NameServer
  partition-leader  they are disconnected from the network
  restart-namesrvs  all NameServers and controllers are killed and restarted
"""

import concurrent.futures
import contextlib
import itertools
import pathlib
import shutil
import subprocess

from admin_load import CLUSTER
from cluster_load import TOPIC, Load
from grants import (GrantChecker, fingerprint, key_grant, key_steps, life_of, password_changes,
                    password_grant)
from group_faults import FAULTS, killed, partitioned
from harness import TIMEOUT, eventually, until, wire
from harness.cluster import Group, act_as, query
from harness.network import execute
from harness.sandbox import receive_all

GET_BROKER_CONFIG, GET_NAMESRV_CONFIG, GET_CONTROLLER_CONFIG = 26, 319, 1010
SEND_RETRIES = 2  # The SDK's default.
RECENT_GRANTS = 40  # These are checked at each fault, and all at the end.
# Nine brokers share one disk.
SMALL_STORE = ("mappedFileSizeCommitLog=16777216", "maxHashSlotNum=10000", "maxIndexNum=100000")


# Each fault takes the first group and the target, and yields the addresses that cannot reach the leader.
def at_master(kind):
    @contextlib.contextmanager
    def inject(_, group):
        with FAULTS[kind].inject(group, group.master):
            yield {group.master.broker}
            group.await_successor(group.master)

    return inject


@contextlib.contextmanager
def wiped(_, group):
    with killed(group, group.master):
        shutil.rmtree(group.master.broker_store)
        yield {group.master.broker}


@contextlib.contextmanager
def full_disks(_, group):
    """Covers each directory of table files with a file system that has no room for a file."""
    with contextlib.ExitStack() as mounts:
        for machine in group.machines:
            directory = f"{machine.broker_store}/config"
            execute("mount", "-t", "tmpfs", "-o", "nr_inodes=1", "full", directory)
            mounts.callback(execute, "umount", "--lazy", directory)
        yield set()


@contextlib.contextmanager
def killed_leader(first, _):
    leader = eventually(first.leader)
    leader.namesrv_process.kill()
    yield {leader.namesrv, leader.controller}
    first.start_namesrv(leader)


@contextlib.contextmanager
def partitioned_leader(first, _):
    leader = eventually(first.leader)
    with partitioned(leader.namesrv_host):
        yield {leader.namesrv, leader.controller}


@contextlib.contextmanager
def restarted_namesrvs(first, _):
    for machine in first.machines:
        machine.namesrv_process.kill()
    for machine in first.machines:
        first.start_namesrv(machine)
    yield set()


USER_FAULTS = {**{kind: at_master(kind) for kind in ("kill", "stop", "partition", "deposed")},
               "wipe": wiped, "full-disk": full_disks, "kill-leader": killed_leader,
               "partition-leader": partitioned_leader, "restart-namesrvs": restarted_namesrvs}


class UserTrial:
    """The cluster under load. The applications are a normal user, and this script a created super user."""

    def __init__(self, sandbox, mqadmin, rate, broker_settings=SMALL_STORE, tls=False):
        self.mqadmin = mqadmin
        self.first = Group(sandbox, broker_settings=broker_settings, secured=True, tls=tls)
        self.groups = [self.first, self.first.start_sibling(1)]
        self.key_file = pathlib.Path(sandbox.workdir, "cluster.key")
        self.keys = self.key_file.read_text(encoding="ascii"), [], []
        self.key_steps = key_steps(self.keys[0])
        self.checker = GrantChecker()
        self.checker.record([password_grant(*wire.credentials), key_grant(self.keys[0])], [])
        self.checker.configured = list(self.checker.expected)
        self.lives = [password_changes(*wire.credentials)]
        self.user_numbers = itertools.count()
        self.fault_count = self.change_count = 0
        self.run("createUser -u operator -p operator-password -t Super")
        act_as("operator", "operator-password")
        self.run("createUser -u app -p app-password")
        self.run("createAcl -s User:app -r Topic:*,Group:* -a Pub,Sub,Get -d Allow")
        self.checker.record([password_grant(*wire.credentials)], [])
        self.check()
        app = ["ORBITMQ_ACCESS_KEY=app", "ORBITMQ_SECRET_KEY=app-password"]
        sender = {"first": 0, "rate": rate, "retries": SEND_RETRIES, "timeout_ms": 10000, "environment": app}
        masters = {group.name: group.master.broker for group in self.groups}
        self.load = Load(sandbox, self.first.namesrv, masters, [sender], 1 + SEND_RETRIES)
        self.latecomer = sandbox.client("receive", app, namesrv=self.first.namesrv, topic=TOPIC,
                                        group="latecomers", journal="yes", last="yes")
        self.latecomer.wait_for("^got ")

    def run(self, command):
        """Repeats an mqadmin command until it succeeds. Thread-safe."""
        def attempt():
            args = [self.mqadmin, *command.split(), "-c", CLUSTER, "-n", self.first.namesrv, "--yes"]
            result = subprocess.run(args, text=True, stdin=subprocess.DEVNULL, capture_output=True,
                                    check=False, timeout=3 * TIMEOUT)
            assert result.returncode == 0, f"mqadmin {command}: {result.stderr}"

        eventually(attempt, interval=0.2)

    def servers(self):
        """Maps the address of each server to the request for its configuration."""
        codes = {machine.broker: GET_BROKER_CONFIG for group in self.groups for machine in group.machines}
        for machine in self.first.machines:
            codes.update({machine.namesrv: GET_NAMESRV_CONFIG, machine.controller: GET_CONTROLLER_CONFIG})
        return codes

    def check(self, absent=frozenset(), recent=RECENT_GRANTS):
        brokers = {machine.broker for group in self.groups for machine in group.machines}
        self.checker.check(brokers - absent, self.servers().keys() - brokers - absent, recent)

    def change_users(self):
        """Adds a user, and advances every user by one stage."""
        self.lives.append(life_of(f"user{next(self.user_numbers)}"))
        changes = [change for life in self.lives for change in next(life, [])]
        with concurrent.futures.ThreadPoolExecutor(len(changes)) as pool:
            list(pool.map(self.run, [change.command for change in changes]))
        for change in changes:
            self.checker.record(change.gives, change.revokes)
        self.change_count += len(changes)

    def begin_key_step(self):
        primary, accepted, retired = self.keys = next(self.key_steps)
        lines = [primary, *(f"accept {key}" for key in accepted), *(f"retired {key}" for key in retired)]
        temporary = self.key_file.with_suffix(".new")
        temporary.write_text("\n".join(lines), encoding="ascii")
        temporary.replace(self.key_file)
        self.checker.record(list(map(key_grant, accepted)), list(map(key_grant, retired)))

    def await_key_step(self):
        primary, *others = self.keys
        wanted = "|".join(",".join(map(fingerprint, keys)) for keys in ([primary], *others))

        def check():
            for address, code in self.servers().items():
                assert wanted.encode() in query(address, code).body, f"{address} does not report {wanted}"

        eventually(check, interval=0.2)

    def await_sends(self):
        """Waits until all sends so far are acknowledged; returns the number of failures since the start."""
        journals = self.load.journals
        journals.catch_up()
        sent = set(journals.attempts)
        until(lambda: journals.catch_up() or sent <= journals.acked.keys(), what="all sends are acknowledged")
        return journals.failures.total()

    @contextlib.contextmanager
    def no_send_fails(self):
        before = self.await_sends()
        yield
        assert self.await_sends() == before, f"sends failed: {dict(self.load.journals.failures)}"

    def settle(self):
        for group in self.groups:
            group.await_healthy()
            self.load.masters[group.name] = group.master.broker
        for group in self.groups:
            self.load.await_acks(group.name)
        self.load.compare()

    def rotate_key(self):
        with self.no_send_fails():
            for _ in range(3):
                self.begin_key_step()
                self.change_users()
                self.check()
                self.await_key_step()

    def scale_out(self):
        with self.no_send_fails():
            self.groups.append(self.first.start_sibling(len(self.groups)))
            self.run(f"extendTopics -bn {self.groups[-1].name} --all")
            self.settle()
        self.check()

    def run_fault(self, kind):
        self.fault_count += 1
        self.begin_key_step()
        with USER_FAULTS[kind](self.first, self.groups[self.fault_count % len(self.groups)]) as absent:
            self.change_users()  # Its success shows that there is a leader.
            self.check(absent)
        self.check()
        self.await_key_step()
        self.settle()

    def finish(self):
        self.check(recent=0)
        self.load.finish()
        in_new_queues = [number for number, (broker, *_) in self.load.journals.acked.items()
                         if broker == self.groups[-1].name]
        receive_all(self.latecomer, in_new_queues, TIMEOUT)
        for group in self.groups:
            group.compare_logs()

    def report(self):
        print(f"        {self.fault_count} faults, {self.change_count} acknowledged changes, "
              f"{self.checker.check_count} checks")
