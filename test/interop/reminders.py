# SPDX-License-Identifier: Apache-2.0
"""Timer messages that one broker takes and another one delivers: none early, none lost, none recalled.

Nobody knows how long a change of the broker takes. So each broker gets a ladder of messages, due from a
second to minutes ahead. Some come before its end, some fall due while no broker runs, and the next broker
is watched until the first of the rest has come. All clocks are this machine's, in epoch milliseconds.
"""

import collections
import itertools
import os
import struct
import time

import peers
import wire
from report import check, wait_until

TOPIC, TIMERS = 'Reminders', 'rmq_sys_wheel_timer'
SEND, RECALL = 310, 370
BUSY = (2, 14)  # A cold JVM refuses now and then, and has stored nothing.
LADDER_MS = [*range(1000, 12000, 1100), *(int(12000 * 1.12**step) for step in range(30))]
SLOT_MS = 1000
# Apache's broker acknowledges a recall before it is in the wheel, and drops it if the slot is over by then.
RECALL_AHEAD_MS = 3000
PATIENCE = 90

# The head of config/timercheck. Slots before `slot_ms` are finished for the records below `offset`.
Checkpoint = collections.namedtuple('Checkpoint', 'slot_ms flushed own_offset offset')


def now_ms():
    return time.time_ns() // 1000000


def checkpoint(store):
    try:
        with open(os.path.join(store, 'config', 'timercheck'), 'rb') as file:
            return Checkpoint(*struct.unpack('>4q', file.read(32)))
    except (FileNotFoundError, struct.error):
        return Checkpoint(0, 0, 0, 0)  # Not written yet, or between two renames.


class Reminders:
    """What the producers of one log know. `broker` is an address. For one thread."""

    def __init__(self):
        self._numbers = itertools.count()
        self._due, self._handles = {}, {}  # By key.
        self._spare = []  # The keys that are left for the next broker to recall.
        self._recalled = set()
        self._optional = set()  # May come even if they were recalled.
        self._changes = []  # The last Checkpoint of each broker that has ended, and when it ended.

    def schedule(self, broker):
        """Three messages a rung: one is to come, one is recalled here, one at the next broker."""
        with wire.Connection(broker) as connection:
            check(wire.create_topic(connection, TOPIC, 1).code == 0, 'no topic')
            self._spare = []
            for rung, after_ms in enumerate(LADDER_MS):
                due = now_ms() + after_ms
                if rung % 3 == 2:
                    due -= due % SLOT_MS  # A whole second belongs to the slot before it.
                self._send(connection, 'kept', due)
                self._recall(connection, self._send(connection, 'recalled', due))
                self._spare.append(self._send(connection, 'spare', due))

    def settle(self, broker, store):
        """Waits until some have come and the broker's file says so. Returns a Checkpoint that it reached."""
        due = self.catch_up(broker)
        with wire.Connection(broker) as connection:
            end = int(connection.call(30, {'topic': TIMERS, 'queueId': 0}).ext['offset'])

        def reached():
            found = checkpoint(store)
            return found.slot_ms >= due and found.offset >= end

        wait_until(reached, PATIENCE, lambda: '%s is at %d, %d' % (checkpoint(store), due, end))
        return Checkpoint(due, 0, end, end)

    def ended(self, known):
        """The broker has ended, and the next one knows of its work up to the Checkpoint `known`."""
        self._changes.append((known, now_ms()))

    def excuse_late_rolls(self, broker):
        """Apache's broker ignores the recall if it rolls that or the message when they are due already."""
        for record in read(broker, TIMERS):
            late = max(self._changes[-1][1], self._due[key_of(record)] - 2 * SLOT_MS)
            if rolls(record) and record['storeTimestamp'] > late:
                self._optional.add(key_of(record))

    def recall_spares(self, broker):
        """With the handles of the broker before. Returns when the recalled ones would be due."""
        with wire.Connection(broker) as connection:
            times = [self._due[key] for key in self._spare if self._recall(connection, key)]
        check(times, 'the change of the broker took longer than the ladder reaches')
        return times

    def catch_up(self, broker, due=None):
        """Waits for all that are due by then, and for one of a later slot. Returns the time of that one."""
        due = (due or now_ms()) + SLOT_MS
        with wire.Connection(broker) as connection:
            self._send(connection, 'last', due)
        wanted = {key for key, when in self._due.items() if when <= due} - self._recalled

        def missing():
            return sorted(wanted - set(map(key_of, read(broker, TOPIC))))

        wait_until(lambda: not missing(), PATIENCE, lambda: 'these arrive: %s' % missing())
        return due

    def check_delivered(self, broker):
        """Returns the records of all that have come."""
        records = read(broker, TOPIC)
        for record in records:
            early = self._due[key_of(record)] - record['storeTimestamp']
            check(early <= 0, '%d ms early' % early, record)
            check(record['body'] == peers.body_of(key_of(record)), 'another body', record)
        times = collections.Counter(map(key_of, records))
        unwanted = set(times) & (self._recalled - self._optional)
        check(not unwanted, 'recalled messages came', sorted(unwanted), self._changes)
        doubtful = {key_of(record) for record in records + read(broker, TIMERS) if self._doubtful(record)}
        twice = {key for key, count in times.items() if count > 1} - doubtful
        check(not twice, 'messages came twice', sorted(twice), self._changes)
        return records

    def _doubtful(self, record):
        """Whether a broker delivered, rolled or took it in after its last checkpoint."""
        stored = record['storeTimestamp']
        knowns = [known for known, end in self._changes if stored <= end]
        if record['topic'] == TOPIC:
            return any(self._due[key_of(record)] > known.slot_ms for known in knowns)
        return any(stored >= known.slot_ms or record['queueOffset'] >= known.offset for known in knowns)

    def _send(self, connection, name, due):
        key = '%s-%d-at-%d' % (name, next(self._numbers), due)
        ext = {'a': 'Reminder', 'b': TOPIC, 'c': 'TBW102', 'd': 1, 'e': 0, 'f': 0, 'g': now_ms(), 'h': 0}
        ext.update(i=wire.properties({'UNIQ_KEY': key, 'TIMER_DELIVER_MS': str(due)}), j=0)
        reply = insist(connection, SEND, ext, peers.body_of(key))
        check(reply.code == 0, 'a timer message was refused', reply)
        self._due[key], self._handles[key] = due, reply.ext.get('recallHandle')
        return key

    def _recall(self, connection, key):
        """Returns whether that was in good time."""
        last_ms = self._due[key] - RECALL_AHEAD_MS
        if now_ms() > last_ms:
            return False
        ext = {'producerGroup': 'Reminder', 'topic': TOPIC, 'recallHandle': self._handles[key]}
        reply = insist(connection, RECALL, ext)
        self._recalled.add(key)
        if now_ms() > last_ms:
            self._optional.add(key)
            return False
        check(reply.code == 0 and reply.ext['msgId'] == key, 'a recall failed', key, reply)
        return True


def insist(connection, code, ext, body=b''):
    def answer():
        reply = connection.call(code, ext, body, timeout=PATIENCE)
        return reply.code not in BUSY and reply

    return wait_until(answer, PATIENCE, 'the broker takes request %d' % code)


def key_of(record):
    return record['properties']['UNIQ_KEY']


def rolls(record):
    return int(record['properties'].get('TIMER_ROLL_TIMES', 0))


def read(broker, topic):
    with wire.Connection(broker) as connection:
        return wire.read_queue(connection, topic, 'Reminded')
