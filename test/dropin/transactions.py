# SPDX-License-Identifier: Apache-2.0
"""Transactions that stay open across store handovers.

Each broker must check exactly the open transactions and deliver exactly the committed messages.
"""

import collections
import json
import time

from dropin import snapshot
from harness import check, until, wire

TOPIC, GROUP = 'DropPaid', 'DropPayer'
HALF, OP = 'RMQ_SYS_TRANS_HALF_TOPIC', 'RMQ_SYS_TRANS_OP_HALF_TOPIC'
# These topics grow while a snapshot is taken.
TOPICS = (TOPIC, HALF, OP)
PREPARED, COMMIT, ROLLBACK = 4, 8, 12
CHECK_TRANSACTION_STATE, END_TRANSACTION, OPEN_TRANSACTIONS = 39, 37, 900217
CHECKS_PER_BROKER = 2  # Checks to wait for, per transaction and broker.
IMMUNE = 'immune'  # Must not be checked for an hour (check immunity time).
OPEN = ('first', 'second')

Half = collections.namedtuple('Half', 'offset log_offset')


class OpenTransactions:
    """The producers' view of one store's transactions. Copy it along with the store. Not thread-safe."""

    def __init__(self):
        self._open = {}  # Key -> Half, from the send response.
        self._committed, self._rolled_back = set(), set()
        # Check counts by key, as last reported by OrbitMQ and as recorded by Apache's brokers until then.
        self._checks, self._apache_checks = collections.Counter(), collections.Counter()
        # Ended on an Apache broker, which buffers op messages for 3 s, so the next broker cannot know.
        self._unmarked = set()
        self._may_repeat = set()  # May be delivered twice for that reason.

    def begin(self, broker):
        """Opens transactions on the first broker and waits for it to check those that are not immune."""
        with broker.connect() as connection:
            check(wire.create_topic(connection, TOPIC, 1).code == 0, 'cannot create the topic')
            for key in OPEN:
                self._send(connection, key)
            self._send(connection, IMMUNE, {'CHECK_IMMUNITY_TIME_IN_SECONDS': '3600'})
        self.resume(broker)

    def end_some(self, broker, name):
        """Commits three and rolls back two transactions just before the broker stops."""
        with broker.connect() as connection:
            for outcome, count in ((COMMIT, 3), (ROLLBACK, 2)):
                for at in range(count):
                    key = '%s-%d-%d' % (name, outcome, at)
                    self._send(connection, key)
                    self._end(connection, key, outcome, self._open[key])
                    if not broker.is_orbitmq:
                        self._unmarked.add(key)

    def resume(self, broker, committed=()):
        """Verifies that the broker checks only open transactions, then commits the keys in `committed`."""
        wanted = {key: CHECKS_PER_BROKER for key in self._open if key != IMMUNE}
        known = self._unmarked  # Apache's brokers do not look for the committed message.
        if broker.is_orbitmq:
            known = self._unmarked & self._rolled_back
            self._check_counts(broker)
            wanted.update({key: 1 for key in self._checks if key in known})
        with broker.connect() as producer:
            heartbeat = {
                'clientID': 'payer@1',
                'producerDataSet': [{'groupName': GROUP}],
                'consumerDataSet': [],
            }
            check(
                producer.call(34, {}, json.dumps(heartbeat).encode()).code == 0, 'the heartbeat was rejected'
            )
            checks, last = self._read_checks(producer, wanted)
            for key in committed:
                self._end(producer, key, COMMIT, last[key], from_check=True)
                if not broker.is_orbitmq:
                    self._may_repeat.add(key)
            reply = producer.call(35, {'clientID': 'payer@1', 'producerGroup': GROUP})
            check(reply.code == 0, 'cannot unregister the producer', reply)
        unexpected = set(checks) - set(wanted) - known
        check(not unexpected, 'checks for transactions that have ended or are immune', sorted(unexpected))
        if broker.is_orbitmq:
            self._unmarked.clear()
            self._update_counts(broker, checks)
        self.check_delivered(broker)

    def commit_immune(self, broker):
        """Commits by the original offsets, even though brokers have re-appended the half message since."""
        with broker.connect() as connection:
            self._end(connection, IMMUNE, COMMIT, self._open[IMMUNE])

    def check_delivered(self, broker):
        """Checks that consumers see each committed message exactly once."""
        with broker.connect() as connection:
            def delivered():
                wire.await_dispatch(connection)
                return [record['properties']['UNIQ_KEY'] for record in read(connection, TOPIC)]

            # A commit is acknowledged before its flush, and visible only afterwards.
            until(lambda: self._committed <= set(delivered()), 20, 'the committed messages are visible')
            times = collections.Counter(delivered())
        check(set(times) == self._committed, 'the delivered messages differ from the committed ones',
              'missing: %s' % sorted(self._committed - set(times)),
              'unexpected: %s' % sorted(set(times) - self._committed))
        twice = {key for key, count in times.items() if count > 1}
        check(twice <= self._may_repeat, 'delivered twice', sorted(twice - self._may_repeat))

    def _read_checks(self, producer, wanted):
        """Reads checks until `wanted` is reached. Returns the count and the latest offsets of each key."""
        checks, last = collections.Counter(), {}
        end = time.monotonic() + 60
        while any(checks[key] < times for key, times in wanted.items()):
            check(time.monotonic() < end, 'the broker sent too few transaction checks', dict(checks), wanted)
            request = producer.pushed.pop(0) if producer.pushed else producer.read(60)
            if request.code != CHECK_TRANSACTION_STATE or request.is_response:
                continue
            record = wire.parse_record(request.body)
            key = record['properties']['UNIQ_KEY']
            check(record['topic'] == TOPIC and record['body'] == body_of(key), 'wrong message', record)
            checks[key] += 1
            last[key] = Half(request.ext['tranStateTableOffset'], request.ext['commitLogOffset'])
            if key in self._rolled_back:
                self._end(producer, key, ROLLBACK, last[key], from_check=True)
        return checks, last

    def _check_counts(self, broker):
        """OrbitMQ's counts must include the checks that Apache's brokers sent since it last ran."""
        until(
            lambda: set(self._open) <= set(list_open(broker)), 20, 'OrbitMQ lists the open transactions'
        )
        with broker.connect() as connection:  # The last copy of each half message has the current count.
            apache_checks = {
                record['properties']['UNIQ_KEY']: int(record['properties'].get('TRANSACTION_CHECK_TIMES', 0))
                for record in read(connection, HALF)
            }
        reported = list_open(broker)
        expected = {
            key: self._checks[key] + apache_checks[key] - self._apache_checks[key] for key in self._open
        }
        seen = {key: reported.get(key) for key in self._open}
        # The last check does not count if the broker stopped during its interval.
        right = all(seen[key] in (count, count - 1) for key, count in expected.items())
        check(right, 'wrong check counts', seen, expected)
        self._checks, self._apache_checks = collections.Counter(reported), collections.Counter(apache_checks)

    def _update_counts(self, broker, checks):
        """Verifies and saves OrbitMQ's counts. It may have sent more checks than the test has read."""
        until(
            lambda: set(list_open(broker)) == set(self._open),
            10,
            'exactly the expected transactions are open',
        )
        reported = collections.Counter(list_open(broker))
        undercounted = [key for key in self._open if reported[key] < self._checks[key] + checks[key]]
        check(not undercounted, 'checks were not counted', undercounted, reported, checks)
        self._checks = reported

    def _send(self, connection, key, more=None):
        properties = {'UNIQ_KEY': key, 'TRAN_MSG': 'true', 'PGROUP': GROUP, **(more or {})}
        ext = {'a': GROUP, 'b': TOPIC, 'c': 'TBW102', 'd': 1, 'e': 0, 'f': PREPARED, 'h': 0, 'j': 0}
        ext.update(g=int(time.time() * 1000), i=wire.properties(properties), k='false', m='false')
        reply = connection.call(310, ext, body_of(key))
        check(reply.code == 0, 'a half message was rejected', reply)
        self._open[key] = Half(reply.ext['queueOffset'], int(reply.ext['msgId'][16:], 16))

    def _end(self, connection, key, outcome, half, from_check=False):
        ext = {'producerGroup': GROUP, 'commitOrRollback': outcome, 'msgId': key, 'transactionId': key}
        ext.update(tranStateTableOffset=half.offset, commitLogOffset=half.log_offset)
        reply = connection.call(END_TRANSACTION, dict(ext, fromTransactionCheck=str(from_check).lower()))
        check(reply.code == 0, 'END_TRANSACTION was rejected', key, reply)
        self._open.pop(key, None)
        (self._committed if outcome == COMMIT else self._rolled_back).add(key)


def body_of(key):
    return b'payment ' + key.encode()


def list_open(broker):
    """Returns OrbitMQ's open transactions as key -> number of checks."""
    with broker.connect() as connection:
        reply = connection.call(OPEN_TRANSACTIONS)
    return {entry['msgId']: entry['checkCount'] for entry in json.loads(reply.body)['transactions']}


def read(connection, topic):
    return wire.read_queue(connection, topic, snapshot.READER_GROUP)
