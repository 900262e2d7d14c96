# SPDX-License-Identifier: Apache-2.0
"""Timer messages that one broker accepts and another delivers: never early, lost, or after a recall.

The duration of a broker change is unpredictable, so each broker receives messages with delays from one second
to several minutes. Some are delivered before it stops, some become due while no broker is running, and the
test watches the next broker until the first of the rest arrives. All times are epoch milliseconds on the
local clock.
"""

import collections
import itertools
import os
import struct
import time

from harness import check, until, wire
from interop import peers

TOPIC, TIMERS = 'Reminders', 'rmq_sys_wheel_timer'
SEND, RECALL = 310, 370
BUSY = (2, 14)  # A cold JVM sometimes returns these codes. Nothing was stored.
DELAYS_MS = [*range(1000, 12000, 1100), *(int(12000 * 1.12**step) for step in range(30))]
SLOT_MS = 1000
# Apache's broker acknowledges a recall before it reaches the timer wheel, and drops it if the slot has passed
# by then.
RECALL_AHEAD_MS = 3000
TIMEOUT_SECONDS = 90

# The header of config/timercheck. Slots before `slot_ms` are complete for the records below `offset`.
Checkpoint = collections.namedtuple('Checkpoint', 'slot_ms flushed own_offset offset')


def now_ms():
    return time.time_ns() // 1000000


def checkpoint(store):
    try:
        with open(os.path.join(store, 'config', 'timercheck'), 'rb') as file:
            return Checkpoint(*struct.unpack('>4q', file.read(32)))
    except (FileNotFoundError, struct.error):
        return Checkpoint(0, 0, 0, 0)  # Not written yet, or being replaced.


class TimerMessages:
    """The producers' view of the timer messages in one log. `broker` is an address. Not thread-safe."""

    def __init__(self):
        self._numbers = itertools.count()
        self._due, self._handles = {}, {}  # By key.
        self._spare = []  # Keys left for the next broker to recall.
        self._recalled = set()
        self._optional = set()  # Recalled keys that may be delivered anyway.
        self._changes = []  # The last Checkpoint and the exit time of each previous broker.

    def schedule(self, broker):
        """Sends three messages per delay: one to deliver, one to recall now, one to recall at the next
        broker.
        """
        with wire.Connection(broker) as connection:
            check(wire.create_topic(connection, TOPIC, 1).code == 0, 'cannot create the topic')
            self._spare = []
            for index, after_ms in enumerate(DELAYS_MS):
                due = now_ms() + after_ms
                if index % 3 == 2:
                    due -= due % SLOT_MS  # A time on an exact second belongs to the preceding slot.
                self._send(connection, 'kept', due)
                self._recall(connection, self._send(connection, 'recalled', due))
                self._spare.append(self._send(connection, 'spare', due))

    def settle(self, broker, store):
        """Waits until some messages are delivered and checkpointed. Returns a Checkpoint the broker reached.
        """
        due = self.catch_up(broker)
        with wire.Connection(broker) as connection:
            end = int(connection.call(30, {'topic': TIMERS, 'queueId': 0}).ext['offset'])

        def reached():
            found = checkpoint(store)
            return found.slot_ms >= due and found.offset >= end

        until(reached, TIMEOUT_SECONDS, lambda: '%s is at %d, %d' % (checkpoint(store), due, end))
        return Checkpoint(due, 0, end, end)

    def ended(self, known):
        """Records that the broker has exited and that its successor starts from the Checkpoint `known`."""
        self._changes.append((known, now_ms()))

    def tolerate_late_rolls(self, broker):
        """Tolerates recalls that Apache ignores: it rolled the recall or the message when already due."""
        for record in read(broker, TIMERS):
            late = max(self._changes[-1][1], self._due[key_of(record)] - 2 * SLOT_MS)
            if rolls(record) and record['storeTimestamp'] > late:
                self._optional.add(key_of(record))

    def recall_spares(self, broker):
        """Recalls the spares with the previous broker's handles. Returns the recalled messages' due times."""
        with wire.Connection(broker) as connection:
            times = [self._due[key] for key in self._spare if self._recall(connection, key)]
        check(times, 'the broker change took longer than the longest delay')
        return times

    def catch_up(self, broker, due=None):
        """Waits for all messages due by `due` and for a marker in a later slot. Returns the marker's time."""
        due = (due or now_ms()) + SLOT_MS
        with wire.Connection(broker) as connection:
            self._send(connection, 'last', due)
        wanted = {key for key, when in self._due.items() if when <= due} - self._recalled

        def missing():
            return sorted(wanted - set(map(key_of, read(broker, TOPIC))))

        until(lambda: not missing(), TIMEOUT_SECONDS, lambda: 'these messages arrive: %s' % missing())
        return due

    def check_delivered(self, broker):
        """Verifies all deliveries so far and returns their records."""
        records = read(broker, TOPIC)
        for record in records:
            early = self._due[key_of(record)] - record['storeTimestamp']
            check(early <= 0, '%d ms early' % early, record)
            check(record['body'] == peers.body_of(key_of(record)), 'wrong body', record)
        times = collections.Counter(map(key_of, records))
        unwanted = set(times) & (self._recalled - self._optional)
        check(not unwanted, 'recalled messages were delivered', sorted(unwanted), self._changes)
        may_repeat = {key_of(record) for record in records + read(broker, TIMERS) if self._may_repeat(record)}
        twice = {key for key, count in times.items() if count > 1} - may_repeat
        check(not twice, 'messages were delivered twice', sorted(twice), self._changes)
        return records

    def _may_repeat(self, record):
        """Whether a broker delivered, rolled or enqueued the record after its last checkpoint."""
        stored = record['storeTimestamp']
        checkpoints = [known for known, end in self._changes if stored <= end]
        if record['topic'] == TOPIC:
            return any(self._due[key_of(record)] > known.slot_ms for known in checkpoints)
        return any(stored >= known.slot_ms or record['queueOffset'] >= known.offset for known in checkpoints)

    def _send(self, connection, name, due):
        key = '%s-%d-at-%d' % (name, next(self._numbers), due)
        ext = {'a': 'Reminder', 'b': TOPIC, 'c': 'TBW102', 'd': 1, 'e': 0, 'f': 0, 'g': now_ms(), 'h': 0}
        ext.update(i=wire.properties({'UNIQ_KEY': key, 'TIMER_DELIVER_MS': str(due)}), j=0)
        reply = call_with_retry(connection, SEND, ext, peers.body_of(key))
        check(reply.code == 0, 'a timer message was rejected', reply)
        self._due[key], self._handles[key] = due, reply.ext.get('recallHandle')
        return key

    def _recall(self, connection, key):
        """Recalls a message. Returns whether the recall was early enough to be reliable."""
        last_ms = self._due[key] - RECALL_AHEAD_MS
        if now_ms() > last_ms:
            return False
        ext = {'producerGroup': 'Reminder', 'topic': TOPIC, 'recallHandle': self._handles[key]}
        reply = call_with_retry(connection, RECALL, ext)
        self._recalled.add(key)
        if now_ms() > last_ms:
            self._optional.add(key)
            return False
        check(reply.code == 0 and reply.ext['msgId'] == key, 'a recall failed', key, reply)
        return True


def call_with_retry(connection, code, ext, body=b''):
    def attempt():
        reply = connection.call(code, ext, body, timeout=TIMEOUT_SECONDS)
        return reply.code not in BUSY and reply

    return until(attempt, TIMEOUT_SECONDS, 'the broker accepts request %d' % code)


def key_of(record):
    return record['properties']['UNIQ_KEY']


def rolls(record):
    return int(record['properties'].get('TIMER_ROLL_TIMES', 0))


def read(broker, topic):
    with wire.Connection(broker) as connection:
        return wire.read_queue(connection, topic, 'Reminded')
