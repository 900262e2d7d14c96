# SPDX-License-Identifier: Apache-2.0
"""Runs all features together on a controller-managed group: clients, admin changes, checks and report."""

import bisect
import collections
import math
import pathlib
import time

import feature_checker
from admin_load import CLUSTER, LIFE_CYCLES, AdminLoad, Tables
from feature_checker import CONSUMERS, DEAD_LETTERS, DEDUPLICATED, LEDGER, PRODUCERS, History, Stored
from harness import TIMEOUT, attempts, eventually, wire
from harness.logs import log_end

QUEUE_COUNT = 2  # As in feature_clients.cc.
GRPC_PORT = 8081  # Each broker has a network namespace of its own.
# Transactions are checked soon and never discarded. A lost topic is not recreated by the next send.
BROKER_SETTINGS = ("transactionTimeOut=2000", "transactionCheckInterval=1000", "transactionCheckMax=1000000",
                   "autoCreateTopicEnable=false", f"grpcServerPort={GRPC_PORT}")
NO_FAULT = "no fault"
VIOLATIONS_SHOWN_PER_KIND = 5

# Operations from `began` to the next Period count for this one. `gaps` maps each client to seconds.
Period = collections.namedtuple("Period", "fault began gaps")


class FeatureLoad:
    """Runs from construction until finish() or close(). `slowdown` divides the rate of operations.

    The clients run in `sandbox`, by default the group's. `only_group` says that the cluster has no other."""

    def __init__(self, group, mqadmin, slowdown=1, sandbox=None, user="app", only_group=True):
        sandbox = sandbox or group.sandbox
        self.group = group
        self.history = History()
        self.periods = [Period(NO_FAULT, 0, {})]
        self.violations = None  # Known after finish().
        self.tolerated = []
        self.local_log_bytes = None  # If set, deduplication is expected to reach back only this far.
        self.admin = AdminLoad(mqadmin, group, slowdown, sandbox.workdir, only_group)
        commands = [f"updateTopic {self.admin.target()} -t {topic} -r {QUEUE_COUNT} -w {QUEUE_COUNT}"
                    + (" -a +dedup.window=3600" if topic in (DEDUPLICATED, LEDGER) else "")
                    for topic in PRODUCERS]
        commands.append(f"setConsumeMode {self.admin.target()} -g push-pop -t plain -m POP")
        environment, credentials = [], []
        if group.secured:
            # The applications are a normal user, who exists only in the replicated user table.
            commands += [f"createUser -c {CLUSTER} -u {user} -p app-password",
                         f"createAcl -c {CLUSTER} -s User:{user} -r Topic:*,Group:* -a Pub,Sub,Get -d Allow"]
            environment = [f"ORBITMQ_ACCESS_KEY={user}", "ORBITMQ_SECRET_KEY=app-password"]
            credentials = [user, "app-password"]
        for command in commands:
            eventually(lambda command=command: self._require(command))
        journal, grpc_journal = (f"{sandbox.workdir}/{name}.journal" for name in ("features", "grpc"))
        self._read_to = {journal: 0, grpc_journal: 0}
        self._repeated_to = [0] * QUEUE_COUNT  # The queue offsets up to which sends have been repeated.
        self.clients = sandbox.client("features", environment, namesrv=group.namesrv, slowdown=slowdown,
                                      file=journal, log=f"{sandbox.workdir}/clients.log")
        endpoints = ";".join(f"{machine.broker_name}:{GRPC_PORT}" for machine in group.machines)
        grpc_clients = sandbox.start(pathlib.Path(sandbox.client_program).with_name("grpc_load"),
                                     grpc_journal, group.name, endpoints, *credentials)
        self.processes = (self.clients, grpc_clients)
        for process in self.processes:
            process.wait_for("^started")
        self.await_clients()
        self.admin.start()

    def _require(self, command):
        assert self.admin.run(command) == 0, f"mqadmin {command} failed"

    def _catch_up(self):
        for process in self.processes:
            assert process.running(), f"the clients have exited: {process.drain()[-8:]}"
        for journal, position in self._read_to.items():
            with open(journal, "rb") as file:
                file.seek(position)
                text = file.read()
            text = text[:text.rfind(b"\n") + 1]
            self._read_to[journal] += len(text)
            for line in text.decode().splitlines():
                self.history.add(line)

    def stalled_after(self, since, timeout):
        """Waits until all clients succeed with messages sent after `since`; returns those that did not."""
        for _ in attempts(timeout, 0.025):
            self._catch_up()
            if not (stalled := self.history.stalled(since, QUEUE_COUNT)):
                break
        return stalled

    def await_clients(self):
        """Waits until all clients succeed with messages sent from now on."""
        stalled = self.stalled_after(time.monotonic(), TIMEOUT)
        assert not stalled, f"these clients make no progress: {', '.join(stalled)}"

    def begin_period(self, fault):
        self.periods.append(Period(fault, time.monotonic(), {}))

    def end_period(self, fault_began):
        """Waits for the clients, verifies the admin changes and returns the gaps. Needs a healthy group."""
        self.await_clients()
        now = time.monotonic()
        self._catch_up()
        gaps = self.periods[-1].gaps
        for client in [*PRODUCERS, *CONSUMERS]:
            gaps[client] = self.history.gap(client, fault_began, now)
        self.admin.verify()
        eventually(self._repeat_sends)
        return gaps

    def _repeat_sends(self):
        """Sends the messages from before and during the fault again, to the current master.

        The producer itself rarely retries a stored message, because few faults strike between the replication
        of a send and its response."""
        begin = log_end(self.group.master.broker) - self.local_log_bytes if self.local_log_bytes else 0
        with wire.Connection(self.group.master.broker) as connection:
            for queue, offset in enumerate(self._repeated_to):
                for record in wire.read_queue(connection, DEDUPLICATED, "checker", queue, offset):
                    if record["physicalOffset"] < begin:
                        continue
                    identity = {name: value for name, value in record["properties"].items()
                                if name in ("UNIQ_KEY", "TAGS", "KEYS")}
                    reply = wire.send(connection, DEDUPLICATED, record["body"], identity)
                    assert reply.code == 0, f"a repeated send failed: {reply}"
                    self._repeated_to[queue] = record["queueOffset"] + 1

    def _read_store(self):
        store = {}
        with wire.Connection(self.group.master.broker) as connection:
            topics = Tables(connection).topics
            for topic in topics.keys() & {*PRODUCERS, DEAD_LETTERS}:
                store[topic] = [Stored(int(record["body"]), queue, record["queueOffset"])
                                for queue in range(topics[topic]["readQueueNums"])
                                for record in wire.read_queue(connection, topic, "checker", queue)]
        return store

    def _is_tolerated(self, violation):
        """A paused broker's kernel receives requests that the sender cannot withdraw (decision 0115)."""
        fault = self.periods[self._period_at(violation.time)].fault
        return violation.kind == feature_checker.LATE_SEND and fault == "stop"

    def finish(self):
        """Stops the producers, waits for pending retries, timers and checks, and asserts no violations."""
        self.stop_producers()
        self.finish_stopped()

    def finish_stopped(self):
        self.verify()
        self.stop_consumers()
        assert not self.violations, f"{len(self.violations)} violations; the report below lists them"
        self._check_all_kinds_acknowledged()

    def stop_producers(self):
        self.begin_period(NO_FAULT)
        self.admin.stop()
        for process in self.processes:
            print(file=process.stdin, flush=True)
            process.wait_for("^stopped")

    def verify(self):
        """Sets `violations`. The producers must have stopped."""
        for _ in attempts(TIMEOUT, 1):
            # The journal is read first: the store then has everything that the journal says it should.
            self._catch_up()
            found = feature_checker.violations(self.history, self._read_store())
            self.tolerated = [violation for violation in found if self._is_tolerated(violation)]
            found = [violation for violation in found if violation not in self.tolerated]
            if not found:
                break
        self.admin.verify(everything=True)
        self.violations = sorted(found + self.admin.violations)

    def stop_consumers(self):
        for process in self.processes:
            process.stdin.close()
            assert process.wait() == 0, f"the clients failed to shut down: {process.drain()[-8:]}"

    def await_all_kinds(self, interval=0.025):
        """Waits until every kind of operation has been acknowledged. Needs a healthy group."""
        def check():
            self._catch_up()
            self.admin.verify()
            self._check_all_kinds_acknowledged()

        eventually(check, interval=interval)

    def _check_all_kinds_acknowledged(self):
        idle = [kind for kind, times in feature_checker.acknowledged(self.history).items() if not times]
        idle += {change.kind for life in LIFE_CYCLES.values() for change in life}.difference(
            kind for _, kind in self.admin.acknowledged)
        assert not idle, f"these operations were never acknowledged, so nothing was checked: {idle}"

    def close(self):
        self.admin.stop()

    def _period_at(self, moment):
        return bisect.bisect_right(self.periods, moment, key=lambda period: period.began) - 1

    def print_report(self):
        """Prints tables with one column per kind of fault."""
        faults = sorted({period.fault for period in self.periods} - {NO_FAULT})
        acknowledged = [(moment, kind) for kind, times in feature_checker.acknowledged(self.history).items()
                        for moment in times] + self.admin.acknowledged
        # Without the final check, only the admin changes have been verified.
        violations = self.admin.violations if self.violations is None else self.violations
        counts = collections.Counter(period.fault for period in self.periods if period.gaps)
        print_table("faults", faults, {"count": [counts[fault] for fault in faults]})
        self._print_counts("acknowledged", faults, acknowledged)
        self._print_counts("lost or undone", faults, [violation[:2] for violation in violations])
        print_table("gap in s, p50/max", faults, {
            f"{'producer' if client in PRODUCERS else 'consumer'} {client}": [
                median_and_maximum([period.gaps[client] for period in self.periods
                                    if period.fault == fault and period.gaps]) for fault in faults]
            for client in [*PRODUCERS, *CONSUMERS]})
        shown = collections.Counter()
        for violation in violations:
            shown[violation.kind] += 1
            if shown[violation.kind] <= VIOLATIONS_SHOWN_PER_KIND:
                index = self._period_at(violation.time)
                print(f"        {violation.kind}, period {index} ({self.periods[index].fault}), "
                      f"at {violation.time * 1e6:.0f}: {violation.text}")
        for violation in self.tolerated:
            print(f"        tolerated, because the send failed at a paused broker: {violation.text}")
        if self.violations is None:
            print("        the run ended before the final check, so only admin changes were verified")
        else:
            print(f"        {counts.total()} faults, {len(acknowledged)} acknowledged operations, "
                  f"{len(violations)} lost or undone")

    def _print_counts(self, title, faults, operations):
        """`operations` holds (time, kind) pairs."""
        counts = collections.defaultdict(collections.Counter)
        for moment, kind in operations:
            counts[kind][self.periods[self._period_at(moment)].fault] += 1
        counts["all"] = sum(counts.values(), collections.Counter())
        columns = [*faults, NO_FAULT]
        print_table(title, [*columns, "total"],
                    {kind: [*(row[fault] for fault in columns), row.total()] for kind, row in counts.items()})


def median_and_maximum(values):
    values = sorted(values)
    return f"{values[math.ceil(len(values) / 2) - 1]:.1f}/{values[-1]:.1f}" if values else "-"


def print_table(title, columns, rows):
    """`rows` maps each label to its cells."""
    widths = [max(len(column), 9) + 1 for column in columns]
    print()
    for label, cells in [(title, columns), *((f"  {label}", cells) for label, cells in rows.items())]:
        print(f"        {label:<24}" + "".join(f"{cell:>{width}}" for cell, width in zip(cells, widths)))
