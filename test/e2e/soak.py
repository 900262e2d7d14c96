#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs all features on a secured cluster under faults, and checks that nothing is lost and nothing leaks.

docs/internals/testing/soak.md describes the campaign. Requires root, HAProxy and Matplotlib.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

import feature_checker
import soak_probes
from admin_load import CLUSTER, Tables
from failover import elect, print_log_tails
from feature_load import BROKER_SETTINGS, GRPC_PORT, FeatureLoad
from group_faults import FAULTS, killed, partitioned
from harness import Report, Sandbox, attempts, isolate, replicas, wire
from harness.logs import first_difference
from harness.network import BROKER_PORT, NAMESRV_PORT, NETWORK, execute, ip
from journals import Scan, assert_none, lost
from soak_growth import MIB, check_growth, sampling, segments
from user_trial import UserTrial

DRAW_CHARTS = pathlib.Path(__file__).resolve().parents[2] / "bench/draw_charts.py"
PROGRAMS = ("bin/mqnamesrv", "bin/mqbroker", "test-bin/e2e_client", "bin/mqadmin", "test-bin/grpc_load")
STEP_TIMEOUT = 180  # Seconds. A loss is permanent, so a long wait hides none.
GROWTH_MINUTES_MIN = 60  # The warm-up must outlast the brokers' 15-minute caches.
RATE, SLOWDOWN = 5, 5  # Of the permanent producer, and of the feature clients.
FAULTS_PER_ROUND = 2
REST_SECONDS = 25  # After each round. The growth verdict compares these troughs.
# A round writes far less than is retained, so retention takes no message before it has been checked.
RETAINED_MIB, FILLER_MIB = 12, 4
FILLER_BODY = bytes(4096)  # Large messages would add steps of several MiB to the brokers' heaps.
# With small files, every kind of file is created and deleted many times.
SETTINGS = (*BROKER_SETTINGS, f"retentionBytes={RETAINED_MIB * MIB}", f"mappedFileSizeCommitLog={MIB}",
            "maxMessageSize=262144", "mappedFileSizeConsumeQueue=20000", "mappedFileSizeTimerLog=52000",
            "mapperFileSizeBatchConsumeQueue=184", "maxHashSlotNum=1000", "maxIndexNum=5000",
            "traceTopicEnable=true", "enableLmq=true", "enableMultiDispatch=true",
            "removeExpiredLmqFiles=true")
# The first group keeps its master, because a role change frees the state of the master services.
FAULTS_OF_GROUPS = (("stop-slave", "kill-slave", "slow-slave", "silent-slave", "silent-clients",
                     "stop-leader", "partition-leader", "kill-controller"),
                    ("kill", "stop", "partition", "deposed", "silent-master", "elect"))
FAULT_SECONDS = 12  # Longer than controllerHeartBeatTimeoutMills.


class TlsSandbox(Sandbox):
    """Its e2e_client commands use TLS."""

    def client(self, command, environment=(), **options):
        return super().client(command, environment, ca=os.environ["MQADMIN_TLS_CA"], **options)


class TunnelledSandbox(Sandbox):
    """Its processes reach the servers through start_tunnel()."""

    def start(self, *args, **options):
        return super().start("nsenter", "--net=/run/netns/tunnel", "--", *args, **options)


def start_tunnel(sandbox):
    """The feature clients lack TLS. In their namespace, HAProxy has every server's address and adds it."""
    execute("mount", "-t", "tmpfs", "run", "/run")
    ip("netns", "add", "tunnel")
    ip("-n", "tunnel", "link", "set", "lo", "up")
    ip("-n", "tunnel", "addr", "add", f"{NETWORK}.1/24", "dev", "lo")
    lines = ["global", "nbthread 1", "maxconn 400", "defaults", "mode tcp", "retries 0", "option nolinger",
             "timeout connect 5s", "timeout client 5m", "timeout server 5m", "timeout server-fin 1s"]
    for port in (NAMESRV_PORT, BROKER_PORT, GRPC_PORT):
        lines += [f"listen port{port}", f"bind :{port} namespace tunnel",
                  f"server original 0.0.0.0:{port} ssl no-ssl-reuse ca-file {os.environ['MQADMIN_TLS_CA']}"
                  + (" alpn h2" if port == GRPC_PORT else "")]
    conf = pathlib.Path(sandbox.workdir, "haproxy.conf")
    conf.write_text("\n".join([*lines, ""]), encoding="ascii")
    return sandbox.start("haproxy", "-db", "-f", conf)


class TunnelledLoad(FeatureLoad):
    def stalled_after(self, since, timeout):
        """The constructor waits here too, and it cannot be retried."""
        return super().stalled_after(since, max(timeout, STEP_TIMEOUT))

    def _is_tolerated(self, violation):
        """A sender cannot withdraw a failed send that the tunnel has accepted, whatever the fault."""
        return violation.kind == feature_checker.LATE_SEND

    def assert_nothing_lost(self):
        self.verify()
        assert_none(violation.text for violation in self.violations)


@contextlib.contextmanager
def paused(process):
    process.signal(signal.SIGSTOP)
    yield
    process.signal(signal.SIGCONT)


def shuffled_forever(items, generator):
    while True:
        yield from generator.sample(items, len(items))


def new_token():
    return os.urandom(16).hex().upper()


class Soak(UserTrial):
    """The cluster of the users campaign, with its permanent producer and consumer."""

    def __init__(self, sandbox, mqadmin, seed):
        super().__init__(sandbox, mqadmin, RATE, SETTINGS, tls=True)
        self.latecomer.kill()  # It serves only the scale-out.
        self.run("deleteSubGroup -g latecomers -r true")
        self.sandbox, self.tunnel = sandbox, start_tunnel(sandbox)
        # Only these are ever killed, because a restart hides leaks.
        self.killable = {group: group.others(group.master)[-1] for group in self.groups}
        self.killable_controller = self.first.others(self.retry(self.first.leader))[-1]
        self.faults = {group: shuffled_forever(kinds, random.Random(seed))
                       for group, kinds in zip(self.groups, FAULTS_OF_GROUPS)}
        self.timers = {group: soak_probes.LongTimers() for group in self.groups}
        self.first_epochs = {group: group.epoch for group in self.groups}
        self.received = set()  # By the permanent consumer, and not yet checked.
        self.acknowledged, self.injected = collections.Counter(), collections.Counter()
        for command in (*soak_probes.SETUP, "updateTopic -t filler -r 1 -w 1"):
            self.run(command)
        for _ in range(RETAINED_MIB // FILLER_MIB + 1):
            self.advance_logs()
        self.permanent = self.retry(self.deletions)

    def processes(self):
        found = {f"{group.name}-{machine.name}": (machine.broker_process, machine.broker_store)
                 for group in self.groups for machine in group.machines}
        found.update({f"controller-{machine.name}": (machine.namesrv_process, machine.controller_store)
                      for machine in self.first.machines})
        return {**found, "producer": (self.load.senders[0], None), "consumer": (self.load.receiver, None)}

    def assert_running(self):
        for name, (process, _) in {**self.processes(), "HAProxy": (self.tunnel, None)}.items():
            assert process.running(), f"{name} has exited with {process.wait()}:\n{process.tail()}"

    def await_healthy(self):
        for group in self.groups:
            group.await_healthy()

    def retry(self, function, *arguments):
        """On a busy machine, any request can time out, and a master can be replaced at any time."""
        errors = (AssertionError, OSError, EOFError, subprocess.TimeoutExpired)
        for _ in attempts(STEP_TIMEOUT, 1):
            self.assert_running()
            try:
                return function(*arguments)
            except errors as error:
                last_error = error
                with open(f"{self.sandbox.workdir}/retries.log", "a", encoding="utf-8") as log:
                    print(time.strftime("%T"), repr(error)[:300], file=log)
            with contextlib.suppress(*errors):
                self.await_healthy()
        raise last_error

    def at_master(self, group, function):
        """Retries a function that takes a connection."""
        def attempt():
            with wire.Connection(group.master.broker) as connection:
                return function(connection)

        return self.retry(attempt)

    def admin(self, command):
        """Runs mqadmin once; returns its output."""
        try:
            return execute(self.mqadmin, *command.split(), "-n", self.first.namesrv, feed="")
        except subprocess.CalledProcessError as error:
            raise AssertionError(f"mqadmin {command}: {error.stderr}") from None

    def run_round(self, number, group, kinds, deadline):
        """New clients of a new user use every feature on one group, and all that they created is deleted."""
        if time.monotonic() + soak_probes.LongTimers.DELAY < deadline:
            self.at_master(group, lambda master: self.timers[group].send(master, new_token()))
        checks = [self.at_master(group, lambda master, probe=probe: probe(master, new_token(), self.admin))
                  for probe in soak_probes.PROBES]
        self.begin_key_step()
        self.change_users()
        clients = TunnelledSandbox(f"{self.sandbox.workdir}/round", (None, None, self.sandbox.client_program),
                                   STEP_TIMEOUT)
        os.mkdir(clients.workdir)
        with contextlib.closing(clients):
            self.run_features(TunnelledLoad(group, self.mqadmin, SLOWDOWN, clients, f"app{number}",
                                            only_group=False), kinds)
        self.retry(self.check_retention)
        for check in checks:
            self.at_master(group, check)
        self.retry(lambda: self.check(recent=10))
        self.retry(self.await_key_step)
        self.run(f"deleteUser -u app{number}")
        self.retry(self.delete_leftovers)
        self.advance_logs()
        shutil.rmtree(clients.workdir)
        self.sandbox.started = [process for process in self.sandbox.started if process.running()]
        time.sleep(REST_SECONDS)

    def run_features(self, load, kinds):
        with contextlib.closing(load):
            for kind in kinds:
                load.begin_period(kind)
                with self.fault(kind, load.group):
                    time.sleep(FAULT_SECONDS)
                self.injected[kind] += 1
                self.retry(self.await_healthy)
                self.retry(load.end_period, load.periods[-1].began)
            self.retry(load.await_all_kinds, 1)
            load.stop_producers()
            self.retry(load.assert_nothing_lost)
            self.retry(self.assert_no_open_transaction)
            load.stop_consumers()
        for kind, times in feature_checker.acknowledged(load.history).items():
            self.acknowledged[kind] += len(times)
        self.acknowledged["admin change"] += len(load.admin.acknowledged)

    def assert_no_open_transaction(self):
        """The producers of a later round would take it for their own transaction with the same number."""
        listed = json.loads(self.admin(f"transactions -c {CLUSTER} --json"))
        assert not listed["transactions"], f"transactions stay open: {listed}"

    def fault(self, kind, group):
        """Returns a context manager."""
        if kind in ("kill", "elect"):
            self.retry(self.hand_over, group,
                       self.killable[group] if kind == "kill" else group.others(group.master)[0])
        own = {"elect": contextlib.nullcontext,
               "kill": lambda: killed(group, self.killable[group]),
               "kill-slave": lambda: killed(group, self.killable[group]),
               "kill-controller": self.killed_controller,
               "stop-slave": lambda: paused(group.others(group.master)[0].broker_process),
               "stop-leader": lambda: paused(self.retry(self.first.leader).namesrv_process),
               "partition-leader": lambda: partitioned(self.retry(self.first.leader).namesrv_host)}
        return own[kind]() if kind in own else FAULTS[kind].inject(group, group.master)

    def hand_over(self, group, successor):
        if group.master is not successor:
            elect(self.mqadmin, successor, group.controllers, group.name)
            group.await_healthy(group.epoch + 1)

    @contextlib.contextmanager
    def killed_controller(self):
        self.killable_controller.namesrv_process.kill()
        yield
        self.first.start_namesrv(self.killable_controller)

    def deletions(self):
        """Returns the commands that would delete every consumer group and topic."""
        commands = set()
        for group in self.groups:
            with wire.Connection(group.master.broker) as connection:
                tables = Tables(connection)
            commands.update(f"deleteSubGroup -r true -g {name}" for name in tables.groups)
            commands.update(f"deleteTopic -t {name}" for name in tables.topics
                            if name.startswith(("admin-", "%RETRY%", "%DLQ%", *feature_checker.PRODUCERS)))
        return commands

    def delete_leftovers(self):
        for verb in ("deleteSubGroup", "deleteTopic"):  # The first also deletes topics.
            commands = [f"{command} -c {CLUSTER} --yes" for command in self.deletions() - self.permanent
                        if command.startswith(verb)]
            with concurrent.futures.ThreadPoolExecutor(4) as pool:
                list(pool.map(self.admin, commands))

    def check_permanent_load(self):
        """Checks the messages that were acknowledged since the last call, and forgets them."""
        load, journals = self.load, self.load.journals

        def check():
            scan = Scan(load.topic)
            for broker, queue, offset in sorted(journals.acked.values(), reverse=True):
                scan.next[broker, queue] = offset
            for group in self.groups:
                with wire.Connection(group.master.broker) as connection:
                    for queue in [queue for queue in scan.next if queue[0] == group.name]:
                        scan.read(connection, queue)
            assert_none(lost(journals.acked.items(), scan))
            while (line := load.receiver.next_line(0)) is not None:
                if line.startswith("got "):
                    self.received.add(int(line[4:]))
            assert_none(f"{number} was never consumed" for number in journals.acked.keys() - self.received)

        def await_acks():
            journals.catch_up()
            idle = {group.name for group in self.groups} - {broker for broker, *_ in journals.acked.values()}
            assert not idle, f"{idle} acknowledged no send of the permanent producer"

        self.retry(await_acks)
        self.retry(check)
        self.acknowledged["permanent send"] += len(journals.acked)
        self.received -= journals.acked.keys()
        for checked in (journals.acked, journals.attempts, journals.fresh, journals.degraded,
                        load.receiver.lines):
            checked.clear()
        load.senders[0].skip_lines()
        for path, size in journals.read_to.items():
            execute("fallocate", "--punch-hole", "--length", size, path)

    def advance_logs(self):
        """Checks what is still unchecked, and then pushes the oldest segments out of the retained range."""
        def fill(master):
            requests = [wire.send_request("filler", FILLER_BODY, {})] * (MIB // 4 // len(FILLER_BODY))
            for reply in master.pipeline(requests, window=8):
                soak_probes.succeeded(reply)

        self.check_permanent_load()
        for group in self.groups:
            self.at_master(group, self.timers[group].check)
            for _ in range(FILLER_MIB * 4):
                self.at_master(group, fill)

    def check_retention(self):
        for group in self.groups:
            for machine in group.machines:
                kept = segments(machine.broker_store)
                # Besides the retained range, there are partly used and preallocated segments.
                assert kept[0] > 0 and len(kept) <= RETAINED_MIB + 3, (
                    f"retention left {len(kept)} segments from offset {kept[0]} in {machine.broker_store}")

    def finish(self):
        self.retry(lambda: self.check(recent=0))
        for group in self.groups:
            self.at_master(group, self.timers[group].check)
        self.check_permanent_load()
        for client in (self.load.senders[0], self.load.receiver):
            client.stdin.close()
            assert client.wait() == 0, client.tail()
        for group in self.groups:
            group.await_healthy()
            end = replicas.await_replicated(group.master.broker)
            for machine in group.machines:
                machine.broker_process.kill()
            begin = max(segments(machine.broker_store)[0] for machine in group.machines)
            for slave in group.others(group.master):
                logs = [f"{machine.broker_store}/commitlog" for machine in (group.master, slave)]
                offset = first_difference(logs, begin, end, MIB)
                assert offset is None, f"{logs} differ at byte {offset}"

    def report(self):
        for title, counts in (("faults", self.injected), ("checked operations", self.acknowledged)):
            print(f"        {counts.total()} {title}: "
                  + ", ".join(f"{count} {kind}" for kind, count in sorted(counts.items())))
        print(f"        {self.change_count} changes of users, ACLs and quotas")
        for group in self.groups:
            deleted = min(segments(machine.broker_store)[0] for machine in group.machines) // MIB
            print(f"        {group.name}: master {group.master.name} after "
                  f"{group.epoch - self.first_epochs[group]} elections, {deleted} segments deleted on each "
                  f"replica, {self.timers[group].delivered_count} long timers delivered")


def run(sandbox, arguments, report):
    """Runs rounds until the time is up or one fails."""
    soak = Soak(sandbox, arguments.build / "bin/mqadmin", arguments.seed)
    samples, seconds = arguments.output / "samples.csv", arguments.minutes * 60
    began, number = time.monotonic(), 0
    with sampling(samples, seconds, soak.processes):
        while not report.failed and (elapsed := time.monotonic() - began) < seconds:
            group = soak.groups[number % len(soak.groups)]
            kinds = [next(soak.faults[group]) for _ in range(FAULTS_PER_ROUND)]
            number += 1
            report.case(f"minute {elapsed / 60:.0f}/{arguments.minutes}, round {number} on {group.name}: "
                        f"{', '.join(kinds)}", soak.run_round, number, group, kinds, began + seconds)
    if report.failed or not report.case("replicas_agree_and_nothing_is_lost", soak.finish):
        print_log_tails(sandbox.workdir)
    elif arguments.minutes >= GROWTH_MINUTES_MIN:
        report.case("resources_stop_growing", check_growth, samples)
    else:
        print(f"        growth is NOT judged, because that needs at least {GROWTH_MINUTES_MIN} minutes")
    soak.report()
    images = [arguments.output / name for name in ("soak.svg", "soak.png")]
    subprocess.run([DRAW_CHARTS, "--soak", samples, *images], check=True)


def parse_arguments():
    def absolute(text):
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=absolute, help="a build directory with tests, such as build/release")
    parser.add_argument("output", type=absolute, help="a new directory for samples, plots, stores and logs")
    parser.add_argument("--minutes", type=int, default=90, help="the duration (default: 90)")
    parser.add_argument("--seed", type=int, default=1, help="determines the order of the faults")
    arguments = parser.parse_args()
    if arguments.minutes < 1:
        parser.error("--minutes must be at least 1")
    if missing := [name for name in PROGRAMS if not (arguments.build / name).exists()]:
        parser.error(f"{arguments.build} lacks {', '.join(missing)}; test/campaign.sh soak builds them")
    if arguments.output.exists():
        parser.error(f"{arguments.output} exists; remove it or name another directory")
    if not shutil.which("haproxy") or subprocess.call(["/usr/bin/python3", "-c", "import matplotlib"]):
        parser.error("a tool is missing; run: apt-get install haproxy python3-matplotlib")
    return arguments


def main():
    arguments = parse_arguments()
    isolate("--net", "--mount")
    # If other work starves the tunnel, its handshakes outlast the clients' timeouts and no client connects.
    os.nice(-10)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # So that the servers are stopped.
    workdir, report = arguments.output / "cluster", Report()
    workdir.mkdir(parents=True)
    print(f"        the samples, plots, stores and logs go to {arguments.output}", flush=True)
    sandbox = TlsSandbox(workdir, [arguments.build / name for name in PROGRAMS[:3]], STEP_TIMEOUT)
    with report.guard("campaign"), contextlib.closing(sandbox):
        run(sandbox, arguments, report)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
