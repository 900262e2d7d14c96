# SPDX-License-Identifier: Apache-2.0
"""Transactions that stay open while a store changes hands.

Whoever has the store must ask about exactly those, and deliver exactly what was committed.
"""

import collections
import json
import time

import interview
import wire
from report import check, wait_until

TOPIC, GROUP = 'DropPaid', 'DropPayer'
HALF, ENDED = 'RMQ_SYS_TRANS_HALF_TOPIC', 'RMQ_SYS_TRANS_OP_HALF_TOPIC'
# These grow while a broker is interviewed.
TOPICS = (TOPIC, HALF, ENDED)
PREPARED, COMMIT, ROLLBACK = 4, 8, 12
CHECK_TRANSACTION_STATE, END_TRANSACTION, OPEN_TRANSACTIONS = 39, 37, 900217
TIMES = 2  # How often each broker asks.
PATIENT = 'patient'  # Wants to be asked after an hour.
OPEN = ('first', 'second')

Half = collections.namedtuple('Half', 'offset log_offset')


class Payments:
    """What the producers of one store know; a copy of it belongs to a copy of the store. For one thread."""

    def __init__(self):
        self._open = {}  # Key -> Half, as the broker told it when the message was sent.
        self._committed, self._rolled_back = set(), set()
        # How often each was asked about: as our last broker said, and as Apache's had noted by then.
        self._asked, self._apaches = collections.Counter(), collections.Counter()
        # Ended at an Apache broker, which keeps that in memory for 3 s: the next broker cannot know it.
        self._unmarked = set()
        self._twice = set()  # May be there twice for that reason.

    def begin(self, broker):
        """The first writer asks about some of the open transactions."""
        with broker.connect() as connection:
            check(wire.create_topic(connection, TOPIC, 1).code == 0, 'no topic')
            for key in OPEN:
                self._send(connection, key)
            self._send(connection, PATIENT, {'CHECK_IMMUNITY_TIME_IN_SECONDS': '3600'})
        self.go_on(broker)

    def end_at_last(self, broker, name):
        """What is ended right before the broker's own end."""
        with broker.connect() as connection:
            for how, count in ((COMMIT, 3), (ROLLBACK, 2)):
                for at in range(count):
                    key = '%s-%d-%d' % (name, how, at)
                    self._send(connection, key)
                    self._end(connection, key, how, self._open[key])
                    if not broker.is_ours:
                        self._unmarked.add(key)

    def go_on(self, broker, committed=()):
        """The broker asks about what is open, and about nothing else. `committed`: the answer for these."""
        wanted = {key: TIMES for key in self._open if key != PATIENT}
        known = self._unmarked  # Apache's brokers do not look whether there is a committed message.
        if broker.is_ours:
            known = self._unmarked & self._rolled_back
            self._check_counts(broker)
            wanted.update({key: 1 for key in self._asked if key in known})
        with broker.connect() as producer:
            beat = {'clientID': 'payer@1', 'producerDataSet': [{'groupName': GROUP}], 'consumerDataSet': []}
            check(producer.call(34, {}, json.dumps(beat).encode()).code == 0, 'the heartbeat was refused')
            asked, last = self._questions(producer, wanted)
            for key in committed:
                self._end(producer, key, COMMIT, last[key], from_check=True)
                if not broker.is_ours:
                    self._twice.add(key)
            reply = producer.call(35, {'clientID': 'payer@1', 'producerGroup': GROUP})
            check(reply.code == 0, 'the producer cannot leave', reply)
        more = set(asked) - set(wanted) - known
        check(not more, 'questions about what has ended or must wait', sorted(more))
        if broker.is_ours:
            self._unmarked.clear()
            self._count(broker, asked)
        self.delivered(broker)

    def end_patient(self, broker):
        """Its producer knows the message by its first place, wherever brokers have stored it again since."""
        with broker.connect() as connection:
            self._end(connection, PATIENT, COMMIT, self._open[PATIENT])

    def delivered(self, broker):
        """Consumers see what was committed, once."""
        with broker.connect() as connection:
            keys = [record['properties']['UNIQ_KEY'] for record in read(connection, TOPIC)]
        times = collections.Counter(keys)
        check(set(times) == self._committed, 'committed and delivered are not the same',
              'missing: %s' % sorted(self._committed - set(times)),
              'too many: %s' % sorted(set(times) - self._committed))
        twice = {key for key, count in times.items() if count > 1}
        check(twice <= self._twice, 'delivered twice', sorted(twice - self._twice))

    def _questions(self, producer, wanted):
        """Until there are enough: how many there were about each message, and where it lay at last."""
        asked, last = collections.Counter(), {}
        end = time.monotonic() + 60
        while any(asked[key] < times for key, times in wanted.items()):
            check(time.monotonic() < end, 'the broker does not ask', dict(asked), wanted)
            question = producer.pushed.pop(0) if producer.pushed else producer.read(60)
            if question.code != CHECK_TRANSACTION_STATE or question.is_response:
                continue
            record = wire.parse_record(question.body)
            key = record['properties']['UNIQ_KEY']
            check(record['topic'] == TOPIC and record['body'] == body_of(key), 'another message', record)
            asked[key] += 1
            last[key] = Half(question.ext['tranStateTableOffset'], question.ext['commitLogOffset'])
            if key in self._rolled_back:
                self._end(producer, key, ROLLBACK, last[key], from_check=True)
        return asked, last

    def _check_counts(self, broker):
        """Our broker adds what Apache's brokers have asked since it had the store."""
        wait_until(lambda: set(self._open) <= set(listed(broker)), 20, 'our broker knows what is open')
        with broker.connect() as connection:  # The last copy of each counts.
            apaches = {
                record['properties']['UNIQ_KEY']: int(record['properties'].get('TRANSACTION_CHECK_TIMES', 0))
                for record in read(connection, HALF)
            }
        told = listed(broker)
        expected = {key: self._asked[key] + apaches[key] - self._apaches[key] for key in self._open}
        seen = {key: told.get(key) for key in self._open}
        check(seen == expected, 'other numbers of questions', seen, expected)
        self._asked, self._apaches = collections.Counter(told), collections.Counter(apaches)

    def _count(self, broker, asked):
        """After the questions of our broker. Some may have come after the last one that was read."""
        wait_until(lambda: set(listed(broker)) == set(self._open), 10, 'the right ones are open')
        told = collections.Counter(listed(broker))
        few = [key for key in self._open if told[key] < self._asked[key] + asked[key]]
        check(not few, 'questions that do not count', few, told, asked)
        self._asked = told

    def _send(self, connection, key, more=None):
        properties = {'UNIQ_KEY': key, 'TRAN_MSG': 'true', 'PGROUP': GROUP, **(more or {})}
        ext = {'a': GROUP, 'b': TOPIC, 'c': 'TBW102', 'd': 1, 'e': 0, 'f': PREPARED, 'h': 0, 'j': 0}
        ext.update(g=int(time.time() * 1000), i=wire.properties(properties), k='false', m='false')
        reply = connection.call(310, ext, body_of(key))
        check(reply.code == 0, 'a half message was refused', reply)
        self._open[key] = Half(reply.ext['queueOffset'], int(reply.ext['msgId'][16:], 16))

    def _end(self, connection, key, how, half, from_check=False):
        ext = {'producerGroup': GROUP, 'commitOrRollback': how, 'msgId': key, 'transactionId': key}
        ext.update(tranStateTableOffset=half.offset, commitLogOffset=half.log_offset)
        reply = connection.call(END_TRANSACTION, dict(ext, fromTransactionCheck=str(from_check).lower()))
        check(reply.code == 0, 'the end of a transaction was refused', key, reply)
        self._open.pop(key, None)
        (self._committed if how == COMMIT else self._rolled_back).add(key)


def body_of(key):
    return b'payment ' + key.encode()


def listed(broker):
    """What is open at our broker: key -> how often was asked."""
    with broker.connect() as connection:
        reply = connection.call(OPEN_TRANSACTIONS)
    return {one['msgId']: one['asked'] for one in json.loads(reply.body)['transactions']}


def read(connection, topic):
    return wire.read_queue(connection, topic, interview.ASKER)
