#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Injects faults into a controller-managed group of three brokers under load, and checks for lost messages.

The kinds of fault occur equally often, in shuffled order:
  kill            kill -9 of the master, followed by a restart
  stop            SIGSTOP of the master, and then SIGCONT
  partition       the master is disconnected from the network, and then reconnected
  machine         like partition, but also disconnects the NameServer and controller on the master's machine
Only with --features:
  deposed         the master is partitioned from the other servers, but clients still reach it
  split           like deposed, together with the NameServer and controller on the master's machine
  silent-clients  all established connections of the clients lose their packets; new ones work
  silent-master   the same for the connections between the master and the other servers
  silent-slave    the same for a slave
  slow-slave      a slave receives a fraction of the bytes that the master writes
  move-master     the master disappears, returns at a new address (same host name), and is elected again
  move-namesrv    the leading controller and its NameServer disappear and return at a new address
Only with --features --tiered, which gives the brokers tiered storage and small disks:
  s3-stop         SIGSTOP of the S3 server, during which all clients must make progress
  s3-kill         kill -9 of the S3 server and the master, which restarts first
  s3-full-disk    the S3 server is down until the master rejects sends because its disk is full

With --features, the load consists of every kind of producer and consumer, plus admin changes. For each kind
of fault, the report lists the acknowledged operations, the lost ones, and each client's gap in progress.
Timings are not asserted. Without --failovers, each kind of fault occurs once.

With --users, a cluster with access control grows from two groups to three, while its users, quotas and key
change. user_trial.py describes that campaign and its kinds of fault.

Otherwise the load is one sender with the SDK's default options and one consumer group. A fault lasts until
the new master has acknowledged a send. For each kind, the report lists the time from the fault to that first
acknowledgement, and the number of failed sends. Timings are not asserted, but no send may fail on kill -9.
Without --failovers and --kinds, the script runs two faults of each of the first three kinds, followed by the
other scenarios that controllers must survive.

Each fault starts once all three brokers are in sync again. Requires root, for the network namespaces.
"""

import argparse
import contextlib
import math
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from cluster_load import Load
from feature_checker import CONSUMERS, PRODUCERS
from feature_load import BROKER_SETTINGS, FeatureLoad
from group_faults import FAULTS, bucket_faults, killed
from harness import TIMEOUT, Report, Sandbox, eventually, isolate, tiering
from harness.cluster import CONTROLLER_PORT, NAME, Group
from harness.logs import log_begin, log_end
from harness.network import ANONYMOUS, NETWORK, execute
from harness.s3_server import provide_s3_server
from user_trial import USER_FAULTS, UserTrial

DEFAULT_RATE = 200  # Messages per second. This script reads them all and cannot keep up with thousands.
COPIES_PER_ATTEMPT = 3  # The SDK retries a send twice.
DEFAULT_KINDS = ("kill", "stop", "partition")
SEND_KINDS = (*DEFAULT_KINDS, "machine")  # The kinds that work without --features.
# With --features, a repairable fault ends after this many seconds even if a client is still stalled.
FAULT_SECONDS_MAX = 10
DEFAULT_FAILOVERS_PER_KIND = 2
EXIT_BAD_CONFIGURATION = 2
SMALL_DISK_BYTES = 24 << 20


def elect(mqadmin, machine, controllers, name=NAME):
    args = [mqadmin, "electMaster", "-a", controllers, "-bn", name, "-b", machine.broker]
    result = subprocess.run(args, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL,
                            timeout=TIMEOUT)
    assert result.returncode == 0, result


class Trial:
    """The group under load, and its measurements."""

    def __init__(self, sandbox, mqadmin, rate):
        self.sandbox, self.mqadmin, self.rate = sandbox, mqadmin, rate
        self.group = Group(sandbox)
        sender = {"first": 0, "window": 32, "rate": rate, "defaults": "yes"}
        self.load = Load(sandbox, self.group.namesrv, {NAME: self.group.master.broker}, [sender],
                         COPIES_PER_ATTEMPT)
        self.settled_count = 0  # All messages with lower numbers are acknowledged.
        self.results = {}  # Fault kind to the (seconds, failed sends) of each failover.
        self.await_sends()

    def await_sends(self, count=1):
        """Waits until all sends so far, and `count` more, are acknowledged."""
        journals = self.load.journals
        journals.catch_up()
        end = len(journals.attempts) + count

        def all_acknowledged():
            journals.catch_up()
            while self.settled_count in journals.acked:
                self.settled_count += 1
            assert self.settled_count >= end, (
                f"message {self.settled_count} was never acknowledged; failed: {dict(journals.failures)}")

        eventually(all_acknowledged)

    def failed_count(self):
        """Returns the number of failed sends so far."""
        self.load.journals.catch_up()
        return self.load.journals.failures.total()

    @contextlib.contextmanager
    def no_send_fails(self):
        before = self.failed_count()
        yield
        failed = self.failed_count() - before
        assert failed == 0, f"{failed} sends failed; since the start: {dict(self.load.journals.failures)}"

    def await_successor(self, victim, since):
        """Returns the seconds from `since` to the first acknowledgement by a broker other than `victim`."""
        deadline = time.monotonic() + TIMEOUT
        while True:
            line = self.load.senders[0].wait_for(r"^stored by (\w+) at (\d+)", deadline - time.monotonic())
            seconds = int(line.group(2)) / 1e6 - since
            if seconds > 0 and line.group(1) != victim.store_host:
                return seconds

    def settle(self, elections=1):
        """Waits until the group is healthy after at least `elections` elections, and verifies the master."""
        self.group.await_healthy(self.group.epoch + elections)
        self.load.masters[NAME] = self.group.master.broker
        self.await_sends()
        self.load.compare()

    def elect(self, machine, controllers):
        """Makes the machine's broker the master with mqadmin electMaster."""
        elect(self.mqadmin, machine, controllers)

    def hand_over(self, successor):
        """Performs a planned master change in a healthy group."""
        self.elect(successor, self.group.controllers)
        self.settle()
        assert self.group.master is successor, f"{self.group.master.broker} won, not {successor.broker}"

    def finish(self):
        """Checks that the last master and the consumer have every message, and that the logs match."""
        self.load.finish()
        self.group.compare_logs()

    def report(self):
        if self.results:
            print_results(self.results)


class FeatureTrial:
    """The group under the load of all features."""

    def __init__(self, sandbox, mqadmin, secured, settings=(), disk_bytes=None):
        self.mqadmin, self.faults = mqadmin, FAULTS
        self.group = Group(sandbox, named=True, broker_settings=(*BROKER_SETTINGS, *settings),
                           secured=secured, disk_bytes=disk_bytes)
        self.load = FeatureLoad(self.group, mqadmin)

    def run_fault(self, kind):
        """Injects one fault and waits for recovery, and prints the measurements."""
        group, load, fault = self.group, self.load, self.faults[kind]
        victim, epoch_min = group.master, group.epoch + fault.deposes
        load.begin_period(kind)
        with fault.inject(group, victim) as began:
            if fault.deposes:
                group.await_successor(victim)
            if fault.permanent:
                group.await_healthy(epoch_min)
                load.await_clients()
            stalled = load.stalled_after(max(time.monotonic(), began + fault.seconds),
                                         began + FAULT_SECONDS_MAX - time.monotonic())
        group.await_healthy(epoch_min)
        if kind == "move-master":  # Only a master has clients, which must find it at its new address.
            load.await_clients()
            # The controllers may have elected it already, if its log begins before that of its successor.
            if group.master is not victim:
                eventually(lambda: elect(self.mqadmin, victim, group.controllers))
                group.await_healthy(group.epoch + 1)
        gaps = load.end_period(began)
        producer, consumer = (max(clients, key=gaps.get) for clients in (PRODUCERS, CONSUMERS))
        summary = (f"longest gaps {gaps[producer]:.1f} s ({producer}) and "
                   f"{gaps[consumer]:.1f} s ({consumer})")
        if stalled and not fault.permanent:
            summary += f"; stalled until the repair: {', '.join(stalled)}"
        if load.admin.violations:
            summary += f"; {len(load.admin.violations)} admin changes undone so far"
        print(f"        {summary}")

    def finish(self):
        self.load.finish()
        self.group.compare_logs()

    def report(self):
        self.load.close()
        self.load.print_report()


class TieredTrial(FeatureTrial):
    """Adds tiered storage, and a sender that fills the disks. Only disk usage makes the brokers delete."""

    def __init__(self, sandbox, mqadmin, secured, rate):
        s3 = tiering.start_bucket_for_hosts(sandbox)
        settings = (*tiering.SMALL_FILES, f"tieredStoreUrl={s3.address()}", "tieredStoreDeleteDelay=0",
                    "cleanFileForciblyEnable=false", "diskSpaceCleanForciblyRatio=50")
        super().__init__(sandbox, mqadmin, secured, settings, SMALL_DISK_BYTES)
        execute(mqadmin, *tiering.RAISE_LEVEL, "-n", self.group.namesrv)
        self.faults = FAULTS | bucket_faults(s3)
        self.load.local_log_bytes = SMALL_DISK_BYTES // 8
        sender = {"first": 0, "window": 32, "rate": rate, "defaults": "yes"}
        self.bulk = Load(sandbox, self.group.namesrv, {NAME: self.group.master.broker}, [sender],
                         COPIES_PER_ATTEMPT)

    def finish(self):
        group, master = self.group, self.group.master.broker
        self.load.stop_producers()
        # The checks below must find every operation of the features in the archive.
        tiering.await_deleted(tiering.stores_of(group), log_end(master))
        self.bulk.masters[NAME] = master
        self.bulk.finish()
        self.load.finish_stopped()
        # This downloads one object at a time, and a full campaign has about a thousand segments.
        timeout = TIMEOUT + log_end(master) // tiering.SEGMENT_BYTES
        summary = execute(self.mqadmin, "archive", "-b", master, "--verify", "--content", timeout=timeout)
        print(f"        {summary.strip()}")
        deleted = min(log_begin(machine.broker_store) for machine in group.machines)
        print(f"        the first {deleted} of {log_end(master)} log bytes were only in the bucket; each "
              f"disk has {SMALL_DISK_BYTES} bytes")
        group.compare_logs(trimmed=True)


def fail_over(trial, kind):
    """Injects one fault at the master and waits for it to rejoin, and prints the measurements."""
    victim, failed_before = trial.group.master, trial.failed_count()
    with FAULTS[kind].inject(trial.group, victim) as began:
        seconds = trial.await_successor(victim, began)
    trial.settle()
    failed = trial.failed_count() - failed_before
    trial.results.setdefault(kind, []).append((seconds, failed))
    assert kind != "kill" or failed == 0, (
        f"{failed} sends failed; since the start: {dict(trial.load.journals.failures)}")
    print(f"        acknowledged after {seconds * 1000:.0f} ms, {failed} sends failed, "
          f"epoch {trial.group.epoch}")


def planned_election_fails_no_send(trial):
    """Each broker becomes master once."""
    group = trial.group
    with trial.no_send_fails():
        for successor in [*group.others(group.master), group.master]:
            trial.hand_over(successor)


def master_survives_loss_of_two_controllers(trial):
    """Kills the leader and one more controller. The master keeps serving, also after they return."""
    group = trial.group
    epoch, survivor = group.epoch, group.others(eventually(group.leader))[0]

    def knows_no_leader():
        view = survivor.controller_view()
        assert not view.get("controllerLeaderId") and "no majority" in view.get("problem", ""), view

    with trial.no_send_fails():
        for machine in group.others(survivor):
            machine.namesrv_process.kill()
        eventually(knows_no_leader)
        trial.await_sends(2 * trial.rate)  # These sends outlast the heartbeat timeout.
        for machine in group.others(survivor):
            group.start_namesrv(machine)
        trial.settle(elections=0)
    assert group.epoch == epoch, f"the epoch went from {epoch} to {group.epoch}"


def wiped_controller_votes_again(trial):
    """The leader loses its disk. Afterwards another controller is killed, so an election needs its vote."""
    group = trial.group
    wiped = eventually(group.leader)
    wiped.namesrv_process.kill()
    shutil.rmtree(wiped.controller_store)
    group.start_namesrv(wiped)
    trial.settle(elections=0)
    leader = eventually(group.leader)
    absent = next(machine for machine in group.others(wiped) if machine is not leader)
    absent.namesrv_process.kill()
    trial.elect(group.others(group.master)[0], leader.controller)
    group.start_namesrv(absent)
    trial.settle()


def controller_with_wrong_peers_exits(trial):
    """A controller that claims to be n2 at an unknown address exits without disturbing the others."""
    group = trial.group
    wrong = group.peers.replace(group.machines[2].controller, f"{NETWORK}.1:{CONTROLLER_PORT}")
    rogue = trial.sandbox.start(trial.sandbox.namesrv_program, ANONYMOUS,
                                group.namesrv_settings("n2", wrong, f"{trial.sandbox.workdir}/rogue"))
    lines = rogue.drain()
    assert rogue.wait() == EXIT_BAD_CONFIGURATION, lines
    assert all(text in lines[-1] for text in ("controllerDLegerPeers", group.peers, wrong)), lines
    assert not any("boot success" in line for line in lines), lines
    trial.settle(elections=0)


def wiped_master_joins_as_new_replica(trial):
    """The master restarts at its old address with an empty store. It is re-elected so its log is verified."""
    group = trial.group
    victim = group.master
    old_id = group.id_of(victim)
    with killed(group, victim):
        shutil.rmtree(victim.broker_store)
    trial.settle()
    assert group.master is not victim, "the broker with the empty store is master"
    assert group.id_of(victim) > len(group.machines), f"old id {old_id}, new id {group.id_of(victim)}"
    trial.hand_over(victim)


SCENARIOS = (planned_election_fails_no_send, master_survives_loss_of_two_controllers,
             wiped_controller_votes_again, controller_with_wrong_peers_exits,
             wiped_master_joins_as_new_replica)


def kinds_of(arguments):
    """Returns the kinds of fault that the selected campaign supports."""
    if arguments.users:
        return tuple(USER_FAULTS)
    if arguments.tiered:
        return (*FAULTS, *bucket_faults(None))
    return tuple(FAULTS) if arguments.features else SEND_KINDS


def steps_of(arguments):
    """Returns the steps to run, as (name, function that takes the trial) pairs."""
    only_sends = not arguments.features and not arguments.users
    kinds = arguments.kinds or (DEFAULT_KINDS if only_sends else kinds_of(arguments))
    count = arguments.failovers or (DEFAULT_FAILOVERS_PER_KIND if only_sends else 1) * len(kinds)
    faults = [kinds[index % len(kinds)] for index in range(count)]
    # In a fixed rotation, each kind would always hit the same broker and follow the same other kind.
    random.Random(count).shuffle(faults)
    step = fail_over if only_sends else lambda trial, kind: trial.run_fault(kind)
    steps = [(f"{index + 1}/{count} {kind}", lambda trial, kind=kind: step(trial, kind))
             for index, kind in enumerate(faults)]
    if arguments.users:
        steps.insert(count // 2, ("scale_out_fails_no_send", UserTrial.scale_out))
        steps.insert(0, ("key_rotation_fails_no_send", UserTrial.rotate_key))
    if only_sends and not arguments.kinds and not arguments.failovers:
        steps += [(scenario.__name__, scenario) for scenario in SCENARIOS]
    return [*steps, ("nothing_acknowledged_is_lost", lambda trial: trial.finish())]


def print_results(results):
    """Percentiles are by nearest rank."""
    print("        from the fault to the first acknowledgement by the new master:")
    print(f"        {'kind':<10}{'failovers':>10}{'p50 ms':>9}{'p99 ms':>9}{'max ms':>9}{'failed sends':>14}")
    for kind, failovers in results.items():
        times = sorted(seconds * 1000 for seconds, _ in failovers)
        ranks = "".join(f"{times[math.ceil(len(times) * rank / 100) - 1]:>9.0f}" for rank in (50, 99, 100))
        print(f"        {kind:<10}{len(times):>10}{ranks}{sum(failed for _, failed in failovers):>14}")


def print_log_tails(workdir):
    for path in sorted(pathlib.Path(workdir).glob("*.log")):
        print(f"        last lines of {path.name}:")
        for line in path.read_text(errors="replace").splitlines()[-8:]:
            print(f"          {line[:300]}")


def run(sandbox, arguments):
    """Runs all steps on one cluster, stopping at the first failure; returns the exit code."""
    report, trial = Report(), None
    with report.guard("startup"):
        if arguments.users:
            trial = UserTrial(sandbox, arguments.mqadmin, arguments.rate)
        elif arguments.tiered:
            trial = TieredTrial(sandbox, arguments.mqadmin, arguments.secured, arguments.rate)
        elif arguments.features:
            trial = FeatureTrial(sandbox, arguments.mqadmin, arguments.secured)
        else:
            trial = Trial(sandbox, arguments.mqadmin, arguments.rate)
    if not (trial and all(report.case(name, step, trial) for name, step in steps_of(arguments))):
        print_log_tails(sandbox.workdir)
    if trial:
        trial.report()
    return report.finish()


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    for program in ("mqnamesrv", "mqbroker", "e2e_client", "mqadmin"):
        parser.add_argument(program)
    campaign = parser.add_mutually_exclusive_group()
    campaign.add_argument("--features", action="store_true", help="run all features under all kinds of fault")
    campaign.add_argument("--users", action="store_true", help="add a group, and change users and keys")
    parser.add_argument("--secured", action="store_true", help="with --features: enforce access control")
    parser.add_argument("--tiered", action="store_true", help="with --features: tiered storage, small disks")
    parser.add_argument("--failovers", type=int, metavar="N", help="total number of faults")
    parser.add_argument("--kinds", type=lambda text: text.split(","), help="comma-separated kinds of fault")
    parser.add_argument("--rate", type=int, default=DEFAULT_RATE, metavar="N",
                        help="messages per second (with --features, only for --tiered)")
    parser.add_argument("--keep", metavar="DIR", help="keep the stores and logs in this new directory")
    arguments = parser.parse_args()
    if not set(arguments.kinds or ()) <= set(kinds_of(arguments)):
        parser.error(f"--kinds: this campaign has only {','.join(kinds_of(arguments))}")
    if (arguments.secured or arguments.tiered) and not arguments.features:
        parser.error("--secured and --tiered need --features")
    return arguments


def main():
    arguments = parse_arguments()
    if arguments.tiered:
        provide_s3_server()
    isolate("--net", "--mount", scratch=arguments.tiered)
    if arguments.keep:
        os.makedirs(arguments.keep)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=arguments.tiered) as temporary:
        workdir = os.path.abspath(arguments.keep or temporary)
        programs = arguments.mqnamesrv, arguments.mqbroker, arguments.e2e_client
        with contextlib.closing(Sandbox(workdir, programs)) as sandbox:
            return run(sandbox, arguments)


if __name__ == "__main__":
    sys.exit(main())
