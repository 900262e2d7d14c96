# SPDX-License-Identifier: Apache-2.0
"""Checks the journal of `e2e_client features` against what the last master stores. Does no I/O.

A journal line is `MICROSECONDS CLIENT EVENT NUMBER [DETAILS]`, on the monotonic clock. A producer is named
after its topic and a consumer after its group. NUMBER is the body of the message, unique within its topic.

`grpc_load` writes a second journal in the same format; its "sent" has no details.

  producers      try; sent QUEUE OFFSET; failed EVENT (any client: the operation ended with an error)
  requests       answered
  timers         recalling (before the call); recalled
  transactions,  begun; committing, rolling-back (the application's decision); committed, rolled-back
    grpc-tx
  consumers      got QUEUE OFFSET (QUEUE is -1 for a retry topic)
  push           accepted; rejected (must be retried); poisoned (must become a dead letter)
  all that pop   acked INVISIBLE_MS; pop also has accepted
  pull           offset-committed QUEUE, offset-read QUEUE (NUMBER is the offset)
"""

import bisect
import collections
import itertools

DEAD_LETTERS = "%DLQ%push"
DEDUPLICATED = "plain"  # A topic with a dedup.window.
LEDGER = "ledger"  # Another, with an ordered producer that repeats failed sends.
LEDGER_KEY_COUNT = 3  # Message n has the key n % LEDGER_KEY_COUNT.
LATE_SEND = "late send"  # The kind of violation in which a failed send is stored behind a newer message.
# Consumer group to its topic.
CONSUMERS = {"push": "plain", "pull": "plain", "pop": "plain", "push-pop": "plain", "switching": "plain",
             "ordered": "keyed", "fifo": "keyed", "responder": "requests", "grpc-pop": "grpc",
             "grpc-tx-pop": "grpc-tx"}
# Producer to the event that reports its success.
PRODUCERS = {"plain": "sent", "keyed": "sent", "timers": "sent", "transactions": "begun",
             "requests": "answered", "grpc": "sent", "grpc-tx": "begun", LEDGER: "sent"}

Event = collections.namedtuple("Event", "time number details")  # The time is in seconds.
Stored = collections.namedtuple("Stored", "number queue offset")
# `time` is when the operation was acknowledged. `kind` is a key of acknowledged(), "delivery", "order",
# "duplicate", LATE_SEND, or the kind of an admin change.
Violation = collections.namedtuple("Violation", "time kind text")


class History:
    """The journal, indexed."""

    def __init__(self):
        self._events = collections.defaultdict(list)
        # Topic to message number to the time of its send call.
        self.send_times = collections.defaultdict(dict)
        # (Client, queue or None) to the times at which the client made progress there: a producer's
        # successes and a consumer's first deliveries.
        self.progress = collections.defaultdict(list)
        # The same keys to the time of the newest send call that the client has made progress with.
        self._reached = collections.defaultdict(float)
        self._delivered = set()

    def add(self, line):
        microseconds, client, what, number, *details = line.split()
        event = Event(int(microseconds) / 1e6, int(number), details)
        self._events[client, what].append(event)
        if what == "try":
            self.send_times[client][event.number] = event.time
        elif what == PRODUCERS.get(client):
            self._note_progress((client, None), client, event)
        elif what == "got" and details[0] != "-1" and (client, event.number) not in self._delivered:
            self._delivered.add((client, event.number))
            self._note_progress((client, int(details[0])), CONSUMERS[client], event)

    def _note_progress(self, stream, topic, event):
        self.progress[stream].append(event.time)
        self._reached[stream] = max(self._reached[stream], self.send_times[topic].get(event.number, 0))

    def events(self, client, what):
        return self._events[client, what]

    def numbers(self, client, what):
        return {event.number for event in self.events(client, what)}

    def stalled(self, since, queue_count):
        """The clients that have not yet succeeded, in every queue, with a message sent after `since`."""
        streams = [*itertools.product(PRODUCERS, [None]), *itertools.product(CONSUMERS, range(queue_count))]
        return sorted({client for client, queue in streams if self._reached[client, queue] <= since})

    def gap(self, client, begin, end):
        """The client's longest time without progress, in any one queue, between `begin` and `end`."""
        longest = 0
        for (name, _), times in self.progress.items():
            if name == client:
                inside = times[bisect.bisect_right(times, begin):bisect.bisect_right(times, end)]
                longest = max([longest, *(b - a for a, b in itertools.pairwise([begin, *inside, end]))])
        return longest


def acknowledged(history):
    """Kind of operation to the times at which such operations were acknowledged.

    A listener does not see the broker's reply to a send-back, so every message that it rejects counts."""
    def times(*sources):
        return [event.time for source in sources for event in history.events(*source)]

    def times_per_message(client, what, exempt=frozenset()):
        return list({event.number: event.time for event in history.events(client, what)
                     if event.number not in exempt}.values())

    committed = history.numbers("transactions", "committed")
    return {
        "grpc send": times(("grpc", "sent")),
        "grpc commit": times(("grpc-tx", "committed")),
        "grpc ack": times(("grpc-pop", "acked"), ("grpc-tx-pop", "acked")),
        "send": times(("plain", "sent"), ("keyed", "sent")),
        "ordered send": times((LEDGER, "sent")),
        "retry": times_per_message("push", "rejected"),
        "dead letter": times_per_message("push", "poisoned"),
        "commit": times(("transactions", "committed")),
        "checked commit": times_per_message("transactions", "committing", exempt=committed),
        "rollback": times(("transactions", "rolled-back")),
        "timer": times(("timers", "sent")),
        "recall": times(("timers", "recalled")),
        "pop ack": times(("pop", "acked"), ("fifo", "acked")),
        "offset commit": times(("pull", "offset-committed")),
    }


def copies(store, topic):
    """Maps each message number to the number of copies in the topic."""
    return collections.Counter(stored.number for stored in store.get(topic, []))


def check_sends(history, store):
    """A message stays at the queue and offset that were reported to its producer or any consumer."""
    for topic in ("plain", "keyed"):
        stored = set(store.get(topic, []))
        observed = [("send", topic, event) for event in history.events(topic, "sent")]
        observed += [("delivery", group, event) for group in CONSUMERS if CONSUMERS[group] == topic
                     for event in history.events(group, "got") if event.details[0] != "-1"]
        for kind, client, event in observed:
            queue, offset = map(int, event.details)
            if (event.number, queue, offset) not in stored:
                yield Violation(event.time, kind, f"{client} saw message {event.number} at queue {queue}, "
                                f"offset {offset} of {topic}, but it is not there")


def check_grpc_sends(history, store):
    """A gRPC producer does not learn the queue, so its message only has to be somewhere in the topic."""
    stored = copies(store, "grpc")
    for event in history.events("grpc", "sent"):
        if not stored[event.number]:
            yield Violation(event.time, "grpc send", f"message {event.number} of grpc is not stored")


def check_duplicates(history, store):
    """A topic with a dedup.window stores no message twice, however often its producer retried."""
    for number, count in copies(store, DEDUPLICATED).items():
        if count > 1:
            yield Violation(history.send_times[DEDUPLICATED].get(number, 0), "duplicate",
                            f"message {number} of {DEDUPLICATED} is stored {count} times")


def check_deliveries(history, _):
    """Every group gets every acknowledged message of its topic."""
    for group, topic in CONSUMERS.items():
        got = history.numbers(group, "got")
        for event in history.events(topic, "sent"):
            if event.number not in got:
                yield Violation(event.time, "delivery", f"group {group} never got message {event.number}")


def check_retries(history, store):
    """A message that a listener rejects, or that gets no ack, is retried or becomes a dead letter."""
    for group, what in (("push", "rejected"), ("pop", "got")):
        accepted = history.numbers(group, "accepted")
        for number, time in {event.number: event.time for event in history.events(group, what)}.items():
            if number not in accepted:
                yield Violation(time, "retry", f"group {group} never got message {number} again")
    dead = copies(store, DEAD_LETTERS)
    poisoned = {event.number: event.time for event in history.events("push", "poisoned")}
    for number, time in poisoned.items():
        if not dead[number]:
            yield Violation(time, "dead letter", f"message {number} always failed but is not a dead letter")
    for number in dead.keys() - poisoned.keys():
        yield Violation(history.send_times["plain"].get(number, 0), "dead letter",
                        f"message {number} is a dead letter although its retry never failed")


def check_transactions(history, store):
    """A transaction's message is stored once if the application decided to commit, and never otherwise."""
    for topic in ("transactions", "grpc-tx"):
        stored = copies(store, topic)
        commits = {event.number: event.time for event in history.events(topic, "committing")}
        committed = history.numbers(topic, "committed")
        for number, time in commits.items():
            if stored[number] != 1:
                yield Violation(time, "commit" if number in committed else "checked commit",
                                f"{topic} {number} was committed, but is stored {stored[number]} times")
        for number in stored.keys() - commits.keys():
            yield Violation(history.send_times[topic].get(number, 0), "rollback",
                            f"{topic} {number} was not committed, but its message is stored")


def check_timers(history, store):
    """A timer message is delivered unless it was recalled. After a failed recall, either outcome is valid."""
    stored, attempted = copies(store, "timers"), history.numbers("timers", "recalling")
    for event in history.events("timers", "sent"):
        if event.number not in attempted and not stored[event.number]:
            yield Violation(event.time, "timer", f"timer message {event.number} was never delivered")
    for event in history.events("timers", "recalled"):
        if stored[event.number]:
            yield Violation(event.time, "recall", f"timer message {event.number} was recalled but delivered")


def check_pop_acks(history, store):
    """A message is not redelivered after an ack within its invisible time.

    The invisible time cannot have begun before the send call, so that call bounds it from below. Messages
    that a send retry stored twice are exempt."""
    for group in ("pop", "fifo", "grpc-pop", "grpc-tx-pop"):
        topic = CONSUMERS[group]
        stored = copies(store, topic)
        last_delivery = {event.number: event.time for event in history.events(group, "got")}
        for ack in history.events(group, "acked"):
            in_time = ack.time < history.send_times[topic][ack.number] + int(ack.details[0]) / 1000
            if in_time and stored[ack.number] == 1 and last_delivery[ack.number] > ack.time:
                yield Violation(ack.time, "pop ack", f"group {group} got message {ack.number} after its ack")


def check_offsets(history, _):
    """A group's offset is never below the last acknowledged commit."""
    commits = collections.defaultdict(list)
    for commit in history.events("pull", "offset-committed"):
        commits[commit.details[0]].append(commit)
    for read in history.events("pull", "offset-read"):
        queue = read.details[0]
        index = bisect.bisect_left(commits[queue], read.time, key=lambda commit: commit.time)
        if index and read.number < (commit := commits[queue][index - 1]).number:
            yield Violation(commit.time, "offset commit",
                            f"the offset of queue {queue} went back from {commit.number} to {read.number}")


def check_order(history, store):
    """A queue of `keyed` is in the order of the send calls, and ordered consumers skip nothing in it."""
    newest = {}
    failed_at = {event.number: event.time for event in history.events("keyed", "failed")}
    for stored in sorted(store.get("keyed", []), key=lambda stored: stored.offset):
        if stored.number < newest.get(stored.queue, -1):
            # The time of the failure names the fault that caused it; the call may have begun earlier.
            time = failed_at.get(stored.number, history.send_times["keyed"].get(stored.number, 0))
            yield Violation(time, LATE_SEND if stored.number in failed_at else "order",
                            f"keyed message {stored.number} is stored behind {newest[stored.queue]}")
        newest[stored.queue] = max(stored.number, newest.get(stored.queue, -1))
    for group in ("ordered", "fifo"):
        due = collections.Counter()
        for event in history.events(group, "got"):
            queue, offset = map(int, event.details)
            if offset > due[queue]:
                yield Violation(event.time, "order",
                                f"group {group} got offset {offset} of queue {queue} before {due[queue]}")
            due[queue] = max(due[queue], offset + 1)


def check_ledger(history, store):
    """The messages of each key are stored once, in order, without gaps and up to the last acknowledged."""
    due = list(range(LEDGER_KEY_COUNT))
    for stored in sorted(store.get(LEDGER, []), key=lambda stored: stored.offset):
        key = stored.number % LEDGER_KEY_COUNT
        if stored.number != due[key]:
            yield Violation(history.send_times[LEDGER].get(stored.number, 0), "ordered send",
                            f"message {stored.number} of {LEDGER} is stored in place of {due[key]}")
        due[key] = max(due[key], stored.number + LEDGER_KEY_COUNT)
    for event in history.events(LEDGER, "sent"):
        if event.number >= due[event.number % LEDGER_KEY_COUNT]:
            yield Violation(event.time, "ordered send", f"message {event.number} of {LEDGER} is not stored")


CHECKS = (check_sends, check_duplicates, check_deliveries, check_retries, check_transactions, check_timers,
          check_pop_acks, check_offsets, check_order, check_ledger, check_grpc_sends)


def violations(history, store):
    """All violations, oldest first. `store` maps each topic to its Stored messages."""
    return sorted(violation for check in CHECKS for violation in check(history, store))
