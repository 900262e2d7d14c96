# SPDX-License-Identifier: Apache-2.0
"""A steady stream of admin changes through mqadmin, and the check that none of them is undone.

Each topic and group goes through a fixed series of changes. It gets its next change only after the previous
one was verified at a settled master, so that a later change cannot hide the loss of an earlier one. A
change that was rejected and had no effect is retried. After any other failure the outcome is unknown, and
the topic or group is not used again.
"""

import collections
import concurrent.futures
import itertools
import json
import re
import subprocess
import threading
import time

from feature_checker import Violation
from harness import TIMEOUT, wire

CLUSTER = "DefaultCluster"
GROUP_TOPIC = "plain"  # The topic for which the groups get offsets and consume modes.
GET_ALL_TOPICS, GET_ALL_OFFSETS, GET_ALL_GROUPS, GET_ALL_MODES = 21, 43, 201, 402
CHANGE_INTERVAL = 0.3  # Seconds.
IN_FLIGHT_MAX = 12
SUCCEEDED, REJECTED, NO_REPLY = 0, 1, 3  # Exit codes of mqadmin.

# `command` holds mqadmin's arguments; None sends a message instead. `state` is the expected result.
Change = collections.namedtuple("Change", "kind command state")
TopicState = collections.namedtuple("TopicState", "queues messages")
GroupState = collections.namedtuple("GroupState", "retries mode offset")

DELETE_TOPIC = Change("delete topic", f"deleteTopic -c {CLUSTER} -t {{name}}", None)
RESET = f"resetOffsetByTime -g {{name}} -t {GROUP_TOPIC} -s now -b {{master}} -q 0 -o "
LIFE_CYCLES = {
    "topic": (
        Change("create topic", "updateTopic {target} -t {name} -r 1 -w 1", TopicState(1, 0)),
        Change("send", None, TopicState(1, 1)),
        Change("purge topic", "purgeTopic {target} -t {name}", TopicState(1, 0)),
        Change("send", None, TopicState(1, 1)),
        DELETE_TOPIC,
        Change("create topic", "updateTopic {target} -t {name} -r 2 -w 2", TopicState(2, 0)),
        DELETE_TOPIC),
    "group": (
        Change("update group", "updateSubGroup {target} -g {name} -r 3", GroupState(3, None, None)),
        Change("consume mode", f"setConsumeMode {{target}} -g {{name}} -t {GROUP_TOPIC} -m POP",
               GroupState(3, "POP", None)),
        Change("reset offset", RESET + "2", GroupState(3, "POP", 2)),
        Change("reset offset", RESET + "1", GroupState(3, "POP", 1)),
        Change("update group", "updateSubGroup {target} -g {name} -r 5", GroupState(5, "POP", 1)),
        Change("delete group", "deleteSubGroup {target} -g {name} -r true", None)),
}


class Subject:
    """A topic or group that is progressing through LIFE_CYCLES."""

    def __init__(self, family, number):
        self.family, self.number, self.name = family, number, f"admin-{family}-{number}"
        self.done_count = 0
        self.acknowledged_at = 0
        self.rejected = False  # Whether the next change was rejected.

    def last_change(self):
        return LIFE_CYCLES[self.family][self.done_count - 1]

    def check(self, state):
        """Returns a Violation if `state` is not the result of the last acknowledged change."""
        change = self.last_change()
        if state == change.state:
            return None
        if self.rejected:
            # A rejected change may have taken effect. A deletion has several steps, so it may be partial.
            rejected = LIFE_CYCLES[self.family][self.done_count]
            if rejected.state in (state, None):
                return None
        return Violation(self.acknowledged_at, change.kind, f"{self.name} should be {change.state} after "
                         f"change {self.done_count}, but is {state}")


class Tables:
    """A broker's topics, groups, consume modes and offsets."""

    def __init__(self, connection):
        self.connection = connection
        self.topics = self._get(GET_ALL_TOPICS)["topicConfigTable"]
        self.groups = self._get(GET_ALL_GROUPS)["subscriptionGroupTable"]
        self.modes = self._get(GET_ALL_MODES)["messageRequestModeMap"].get(GROUP_TOPIC, {})
        self.offsets = self._get(GET_ALL_OFFSETS)["offsetTable"]

    def _get(self, code):
        reply = self.connection.call(code)
        assert reply.code == 0, f"request {code} failed with code {reply.code}: {reply.remark}"
        return json.loads(re.sub(rb"([{,]\s*)(\d+):", rb'\1"\2":', reply.body))  # Numeric keys lack quotes.

    def state_of(self, subject):
        """Returns a TopicState or GroupState, or None if the subject does not exist."""
        name = subject.name
        if subject.family == "topic":
            if name not in self.topics:
                return None
            messages = wire.read_queue(self.connection, name, "checker")
            return TopicState(self.topics[name]["writeQueueNums"], len(messages))
        retries = self.groups.get(name, {}).get("retryMaxTimes")
        offset = self.offsets.get(f"{GROUP_TOPIC}@{name}", {}).get("0")
        if retries is None and offset is None:
            return None
        return GroupState(retries, self.modes.get(name, {}).get("mode"), offset)


class AdminLoad:
    """Applies changes on background threads from start() to stop(). Call its methods on one thread."""

    _numbers = itertools.count()  # Shared, so that successive loads use different names.

    def __init__(self, mqadmin, group, slowdown, workdir, only_group):
        self.only_group = only_group
        self.mqadmin, self.group, self.slowdown = mqadmin, group, slowdown
        self.acknowledged = []  # The (time, kind) of each change.
        self.violations = []
        self._lock = threading.Lock()  # Guards the three collections of subjects.
        self._unverified, self._finished = [], []
        self._ready = collections.defaultdict(list)  # (Family, index of the next change) to subjects.
        self._stopping = threading.Event()
        self._pool = concurrent.futures.ThreadPoolExecutor(IN_FLIGHT_MAX)
        self._futures = []
        self._scheduler = threading.Thread(target=self._schedule, daemon=True)
        self._log_path = f"{workdir}/mqadmin.log"

    def target(self):
        """Returns mqadmin's option that selects the replica group, by its cluster if it is the only one."""
        return f"-c {CLUSTER}" if self.only_group else f"-b {self.group.master.broker}"

    def run(self, command):
        """Runs mqadmin; returns its exit code. Thread-safe."""
        began = time.monotonic()
        result = subprocess.run([self.mqadmin, *command.split(), "-n", self.group.namesrv], text=True,
                                stdin=subprocess.DEVNULL, capture_output=True, check=False,
                                timeout=3 * TIMEOUT)
        with open(self._log_path, "a", encoding="utf-8") as log:
            log.write(f"{began * 1e6:.0f} {time.monotonic() * 1e6:.0f} {command}: exit {result.returncode} "
                      f"{' '.join(result.stderr.split())}\n")
        return result.returncode

    def start(self):
        """First advances one subject to each stage, so that even the first fault hits every change."""
        def advance(family, count):
            subject = Subject(family, next(self._numbers))
            if all(self._apply(subject) == SUCCEEDED for _ in range(count)):
                with self._lock:
                    self._unverified.append(subject)

        stages = [(family, count) for family, life in LIFE_CYCLES.items() for count in range(1, len(life))]
        list(self._pool.map(advance, *zip(*stages)))
        self.verify()
        self._scheduler.start()

    def stop(self):
        self._stopping.set()
        if self._scheduler.is_alive():
            self._scheduler.join()
        self._pool.shutdown()

    def _schedule(self):
        stages = [(family, index) for family, life in LIFE_CYCLES.items() for index in range(len(life))]
        modes = itertools.cycle(("POP", "PULL"))
        for family, index in itertools.cycle(stages):
            in_flight = sum(not future.done() for future in self._futures)
            if in_flight < IN_FLIGHT_MAX:
                with self._lock:
                    ready = self._ready[family, index]
                    if index > 0 and not ready:
                        continue
                    subject = ready.pop(0) if ready else Subject(family, next(self._numbers))
                self._futures.append(self._pool.submit(self._change, subject))
                if (family, index) == stages[0]:
                    switch = f"setConsumeMode {self.target()} -g switching -t {GROUP_TOPIC} -m {next(modes)}"
                    self._futures.append(self._pool.submit(self.run, switch))
            if self._stopping.wait(CHANGE_INTERVAL * self.slowdown):
                return

    def _change(self, subject):
        if self._apply(subject) != NO_REPLY and subject.done_count > 0:
            with self._lock:
                self._unverified.append(subject)

    def _apply(self, subject):
        """Applies the subject's next change; returns the outcome."""
        change = LIFE_CYCLES[subject.family][subject.done_count]
        # During a fault, this is still the old master. Most changes go straight to it.
        master = self.group.master.broker
        target = f"-b {master}" if (subject.number + subject.done_count) % 3 else self.target()
        if change.command:
            outcome = self.run(change.command.format(name=subject.name, target=target, master=master))
        else:
            outcome = send(master, subject.name)
        assert outcome in (SUCCEEDED, REJECTED, NO_REPLY), f"{change} ended with exit code {outcome}"
        subject.rejected = outcome == REJECTED
        if outcome == SUCCEEDED:
            subject.done_count += 1
            subject.acknowledged_at = time.monotonic()
            self.acknowledged.append((subject.acknowledged_at, change.kind))
        return outcome

    def verify(self, everything=False):
        """Checks the changes since the last call at the master, or the last change of every subject."""
        for future in [future for future in self._futures if future.done()]:
            future.result()  # Re-raises any exception from the change.
        with self._lock:
            subjects, self._unverified = self._unverified, []
            if everything:
                subjects += [*self._finished, *itertools.chain(*self._ready.values())]
                self._finished, self._ready = [], collections.defaultdict(list)
        with wire.Connection(self.group.master.broker) as connection:
            tables = Tables(connection)
            states = [(subject, tables.state_of(subject)) for subject in subjects]
        with self._lock:
            for subject, state in states:
                if violation := subject.check(state):
                    self.violations.append(violation)
                elif state != subject.last_change().state:
                    continue  # The rejected change had a partial or full effect.
                elif subject.done_count == len(LIFE_CYCLES[subject.family]):
                    self._finished.append(subject)
                else:
                    subject.rejected = False
                    self._ready[subject.family, subject.done_count].append(subject)


def send(broker, topic):
    """Sends one message to queue 0; returns the outcome."""
    try:
        with wire.Connection(broker) as connection:
            return REJECTED if wire.send(connection, topic, b"0", {"WAIT": "true"}).code else SUCCEEDED
    except (OSError, EOFError):
        return NO_REPLY
