#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Injects one loss of each kind into a correct journal and store, and expects exactly that violation."""

import sys

sys.path.insert(1, f"{sys.path[0]}/..")

import feature_checker
from admin_load import LIFE_CYCLES, Subject
from feature_checker import DEAD_LETTERS, History, Stored
from harness import Report

# One line per millisecond. The send of message 2 of each topic failed.
JOURNAL = """
plain try 0, plain sent 0 0 0, plain try 1, plain sent 1 0 1, plain try 2, plain failed 2 sent
push got 0 0 0, push rejected 0, push got 0 -1 0, push accepted 0, push got 1 0 1, push poisoned 1
pull got 0 0 0, pull got 1 0 1, pull offset-read -1 0, pull offset-committed 2 0, pull offset-read 2 0
pop got 0 0 0, pop accepted 0, pop acked 0 6000, pop got 1 0 1, pop got 1 -1 0, pop accepted 1
push-pop got 0 0 0, push-pop got 1 0 1, switching got 0 0 0, switching got 1 0 1
keyed try 0, keyed sent 0 0 0, keyed try 1, keyed sent 1 0 1, keyed try 2, keyed failed 2 sent
keyed try 3, keyed sent 3 0 2, ordered got 0 0 0, ordered got 1 0 1, ordered got 3 0 2
fifo got 0 0 0, fifo acked 0 2000, fifo got 1 0 1, fifo acked 1 1, fifo got 3 0 2
transactions try 0, transactions begun 0, transactions committing 0, transactions committed 0
transactions try 1, transactions begun 1, transactions rolling-back 1, transactions rolled-back 1
transactions try 2, transactions failed 2 begun
transactions try 3, transactions begun 3, transactions committing 3
timers try 0, timers sent 0 0 0, timers try 1, timers sent 1 0 1, timers recalling 1, timers recalled 1
timers try 2, timers failed 2 sent, timers try 3, timers sent 3 0 2, timers recalling 3
ledger try 0, ledger try 3, ledger sent 0 0 0, ledger sent 3 0 1
grpc try 0, grpc sent 0, grpc-pop got 0 0 0, grpc-pop acked 0 4000
grpc-tx try 1, grpc-tx begun 1, grpc-tx committing 1, grpc-tx committed 1, grpc-tx-pop got 1 0 0
""".strip().replace("\n", ", ").split(", ")
# The numbers in queue 0 of each topic.
STORE = {"plain": [0, 1], "keyed": [0, 1, 3], "transactions": [0, 3], "timers": [0], DEAD_LETTERS: [1],
         "grpc": [0], "grpc-tx": [1], "ledger": [0, 3]}


def history_of(lines):
    history = History()
    for index, line in enumerate(lines):
        history.add(f"{(index + 1) * 1000} {line}")
    return history


def kinds(without=(), more=(), store=None):
    """The kinds of violation after lines are removed from and added to JOURNAL, and topics are replaced."""
    assert set(without) <= set(JOURNAL), without
    history = history_of([*(line for line in JOURNAL if line not in without), *more])
    topics = {topic: [Stored(number, 0, offset) for offset, number in enumerate(numbers)]
              for topic, numbers in {**STORE, **(store or {})}.items()}
    return {violation.kind for violation in feature_checker.violations(history, topics)}


def journal_cases():
    """Yields (name, result, expected result) tuples."""
    yield "correct run", kinds(), set()
    yield "failed send is stored", kinds(store={"plain": [0, 1, 2]}), set()
    yield "failed recall has no effect", kinds(store={"timers": [0, 3]}), set()
    yield "timer delivered twice", kinds(store={"timers": [0, 0]}), set()
    yield "ordered consumer repeats", kinds(more=["ordered got 1 0 1", "ordered got 3 0 2"]), set()
    yield "redelivery after a late ack", kinds(more=["fifo got 1 0 1"]), set()
    yield "send stored twice", kinds(more=["pop got 0 0 2"], store={"plain": [0, 1, 0]}), {"duplicate"}
    yield "send lost", kinds(store={"plain": [0]}), {"send", "delivery"}
    yield "send moved", kinds(store={"plain": [1, 0]}), {"send", "delivery"}
    yield "consumed message truncated", kinds(more=["pull got 2 0 2"]), {"delivery"}
    for line in ("pull got 1 0 1", "push-pop got 0 0 0", "switching got 1 0 1", "ordered got 3 0 2"):
        yield f"{line.split()[0]} misses a message", kinds(without=[line]), {"delivery"}
    yield "retry lost", kinds(without=["push got 0 -1 0", "push accepted 0"]), {"retry"}
    yield "pop retry lost", kinds(without=["pop got 1 -1 0", "pop accepted 1"]), {"retry"}
    yield "dead letter lost", kinds(store={DEAD_LETTERS: []}), {"dead letter"}
    yield "dead letter without cause", kinds(store={DEAD_LETTERS: [1, 0]}), {"dead letter"}
    yield "gRPC send lost", kinds(store={"grpc": []}), {"grpc send"}
    yield "gRPC delivery lost", kinds(without=["grpc-pop got 0 0 0", "grpc-pop acked 0 4000"]), {"delivery"}
    yield "gRPC ack lost", kinds(more=["grpc-pop got 0 -1 0"]), {"pop ack"}
    yield "gRPC commit lost", kinds(store={"grpc-tx": []}), {"commit"}
    yield "commit lost", kinds(store={"transactions": [3]}), {"commit"}
    yield "commit stored twice", kinds(store={"transactions": [0, 3, 0]}), {"commit"}
    yield "checked commit lost", kinds(store={"transactions": [0]}), {"checked commit"}
    yield "rollback undone", kinds(store={"transactions": [0, 3, 1]}), {"rollback"}
    yield "failed transaction delivered", kinds(store={"transactions": [0, 3, 2]}), {"rollback"}
    yield "timer lost", kinds(store={"timers": []}), {"timer"}
    yield "recall undone", kinds(store={"timers": [0, 1]}), {"recall"}
    yield "pop ack undone", kinds(more=["pop got 0 -1 1"]), {"pop ack"}
    yield "fifo ack undone", kinds(more=["fifo got 0 0 0"]), {"pop ack"}
    yield "offset commit undone", kinds(more=["pull offset-read 1 0"]), {"offset commit"}
    yield "abandoned send stored late", kinds(store={"keyed": [0, 1, 3, 2]}), {"late send"}
    yield "acknowledged send stored again", kinds(store={"keyed": [0, 1, 3, 1]}), {"order"}
    for fault, numbers in {"lost": [0], "skipped": [3], "repeated": [0, 3, 3], "overtaken": [3, 0]}.items():
        yield f"ordered send {fault}", kinds(store={"ledger": numbers}), {"ordered send"}
    postponed = ["ordered got 1 0 1"]
    yield "ordered consumer skips", kinds(without=postponed, more=postponed), {"order"}
    counts = {len(times) > 0 for times in feature_checker.acknowledged(history_of(JOURNAL)).values()}
    yield "every kind of operation is counted", counts, {True}


def progress_cases():
    sends = [f"plain try {number}" for number in range(4)]
    history = history_of([*sends, "pull got 0 0 0", "pull got 1 1 0", "pull got 2 0 1", "pull got 1 1 0"])
    yield "gap is that of the slowest queue", round(history.gap("pull", 0.004, 0.009), 3), 0.003
    yield "old messages do not end a stall", "pull" in history.stalled(0.0025, 2), True
    yield "new messages in every queue end a stall", "pull" in history.stalled(0.0005, 2), False


def admin_cases():
    """Every change must be distinguishable from the state before it."""
    for family, life in LIFE_CYCLES.items():
        subject, before = Subject(family, 0), None
        for change in life:
            subject.done_count += 1
            found = subject.check(change.state), getattr(subject.check(before), "kind", None)
            yield f"{family} change {subject.done_count} undone", found, (None, change.kind)
            before = change.state
    subject, life = Subject("group", 0), LIFE_CYCLES["group"]
    subject.done_count, subject.rejected = 2, True
    yield "rejected change takes effect", subject.check(life[2].state), None
    yield "rejected change hides no loss", subject.check(life[0].state).kind, life[1].kind


def main():
    report = Report(quiet=True)
    for name, result, expected in [*journal_cases(), *progress_cases(), *admin_cases()]:
        report.expect(name, result == expected, f"expected {expected}, got {result}")
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
