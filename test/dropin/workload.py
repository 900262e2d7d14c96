# SPDX-License-Identifier: Apache-2.0
"""The workload that each broker in turn writes to a store, and the checks on its results."""

import json
import struct
import zlib

from dropin import flood, snapshot
from harness import attempts, check, until, wire

MIX, FILL, LATE = 'DropMix', 'DropFill', 'DropLate'
DELETED = 'DropGone'  # Created, filled and deleted by each broker that writes to the store.
GROUP, OTHER = 'DropGroup', 'DropOther'
LONG = 'DropLong' * 20  # Its retry topic name exceeds 127 bytes, which requires V2 records.
BORN = 1700000000000
COMPRESSED = {'ZLIB': 0x301, 'LZ4': 0x101, 'ZSTD': 0x201}
MULTI_TAGS = 0x2
# Body size in bytes. About 60 such messages fill a 128 KiB segment.
FILLER = 2000


class Workload:
    """The history of one store. `features`: which of v2, timer and compressions its first broker supports."""

    def __init__(self, features):
        self.features, self._unique = features, 0
        self.delivered, self.pending = [], []  # Keys of delayed messages: level 1 and level 2.
        self.timed = []
        self.committed, self._retries = {}, {}
        self.flooded = {}  # Acknowledged while a broker was being killed: key -> (queue, offset).

    def populate(self, broker):
        """The first broker's workload: more than three segments with every kind of record."""
        with broker.connect() as self._connection:
            self._create_topic(MIX, 4)
            self._create_topic(FILL, 2)
            self._create_topic(LATE, 1)
            self._create_topic(flood.TOPIC, flood.QUEUES)
            for group, times in ((GROUP, 1), (OTHER, 16)):
                body = {'groupName': group, 'retryMaxTimes': times, 'retryQueueNums': 1}
                self._call(200, None, json.dumps(body).encode())
            self._fill('first', 90)
            self._create_and_delete('first')
            first = self._send_variety('first')
            self._delay('first', 1)
            for group in [GROUP, OTHER] + ([LONG] if 'v2' in self.features else []):
                self._send_back(group, first, 1)
            self._send_back(GROUP, first, -1)
            self._fill('second', 110)
            self._await_retries([GROUP, OTHER] + ([LONG] if 'v2' in self.features else []), 1)
            self._commit(MIX, 0, GROUP, 3)
            self._commit(MIX, 1, GROUP, 1)
            self._commit(FILL, 0, GROUP, 60)
            self._commit(FILL, 1, OTHER, 99)
            self._await_delivered(self.delivered)
            self._await_persisted(broker)
            self._delay('second', 2)
            self._delay('third', 3)
            if 'timer' in self.features:
                self._timer()

    def resume(self, broker, name):
        """A later broker's workload: resumes consuming, sends to old and new queues, and rolls a segment."""
        with broker.connect() as self._connection:
            self._resume_consuming()
            first = self._send_variety(name)
            self._delay(name, 1)
            self._send('one more', {'UNIQ_KEY': self._id(), 'KEYS': 'new-' + name}, topic='DropNew-' + name)
            self._send_back(GROUP, first, 1)
            self._await_retries([GROUP], 1)
            self._create_and_delete(name)
            self._fill(name, 70)
            self._await_delivered(self.delivered)
            self._await_persisted(broker)

    def check_deleted(self, broker):
        """Checks that the topic deleted by the previous broker is neither listed nor readable."""
        with broker.connect() as connection:
            reply = connection.call(11, snapshot.pull_header(DELETED, 0, 0))
            check(reply.code == 17, 'a deleted topic is served', reply)
            check(
                DELETED not in snapshot.execute(connection, snapshot.Query(21, {})),
                'a deleted topic is in the topic table',
            )

    def recreate_topic(self, broker, name, strict):
        """Re-creates the deleted topic and reads new messages back. With `strict`, no old one may appear."""
        with broker.connect() as self._connection:
            self._create_topic(DELETED, 2)
            sent = {}
            for at in range(4):
                body = 'again %s %d' % (name, at)
                reply = self._send(body, {'UNIQ_KEY': self._id()}, topic=DELETED, queue=at % 2)
                sent[int(reply.ext['queueId']), int(reply.ext['queueOffset'])] = body.encode()
            for (queue, offset), body in sent.items():
                until(lambda: self._max(DELETED, queue) > offset, 20, 'the message is dispatched')
                record = self._record(DELETED, queue, offset)
                check(record['body'] == body, 'wrong message', record)
            ends = [(self._min(DELETED, queue), self._max(DELETED, queue)) for queue in range(2)]
            check(not strict or ends == [(0, 2), (0, 2)], 'the re-created topic has old messages', ends)
            self._call(215, {'topic': DELETED})

    def image_under_load(self, broker, target):
        """Takes a crash image during sends. Returns its path and all messages that the broker acknowledged.
        """
        senders = flood.Flood(broker, 'image')
        try:
            self.flooded.update(senders.await_acks())
            broker.image(target)
        finally:
            everything = senders.stop()
        return target, everything

    def kill_under_load(self, broker, name):
        senders = flood.Flood(broker, name)
        try:
            senders.await_acks()
            broker.kill()
        finally:
            self.flooded.update(senders.stop())

    def await_delayed(self, broker):
        """Waits for the level 2 message, which was sent to the first broker and became due later."""
        with broker.connect() as self._connection:
            self._await_delivered(self.delivered + self.pending, 45)

    def await_timer(self, broker):
        """Waits for the timer message that was sent to the first broker."""
        with broker.connect() as self._connection:
            until(lambda: set(self.timed) <= set(self._delayed_keys()), 40, 'the timer message arrives')

    # Writing.

    def _send_variety(self, name):
        """Sends one message of each kind. Returns the log offset of a tagged one, for send-backs."""
        self._send('without properties', queue=0)
        ident = self._id()
        tagged = self._send(
            'tags and keys',
            {'UNIQ_KEY': ident, 'KEYS': 'red green-%s' % name, 'TAGS': 'TagA', 'WAIT': 'true'},
        )
        text = 'na\u00efve \u6d88\u606f \U0001f680'
        self._send('a flag', {'UNIQ_KEY': self._id(), 'user': text}, flag=7, queue=1)
        for kind, bits in COMPRESSED.items():
            if kind == 'ZLIB' or 'compressions' in self.features:
                body = zlib.compress(b'compressed ' * 500, 5)  # Brokers never decompress a body.
                self._send(body, {'UNIQ_KEY': self._id(), 'TAGS': 'TagB', 'KEYS': kind}, bits=bits, queue=2)
        batch = b''.join(
            batch_entry('batch %d' % at, {'UNIQ_KEY': self._id(), 'TAGS': 'TagC', 'KEYS': 'in-batch'})
            for at in range(5)
        )
        self._send(batch, {'UNIQ_KEY': self._id()}, code=320, queue=1, batch=True)
        for at in range(6):
            properties = {'UNIQ_KEY': self._id(), 'TAGS': 'Tag%s' % 'ABCDEF'[at], 'KEYS': 'red'}
            self._send('tag %d' % at, properties, queue=at % 4)
        self._send('two tags', {'UNIQ_KEY': self._id(), 'TAGS': 'TagX || TagY'}, bits=MULTI_TAGS)
        return int(tagged.ext['msgId'][16:], 16)

    def _fill(self, name, count):
        for at in range(count):
            key = 'fill-%s-%d' % (name, at)
            properties = {'UNIQ_KEY': self._id(), 'KEYS': key, 'TAGS': 'Tag%s' % 'AB'[at % 2]}
            self._send(key * (FILLER // len(key)), properties, topic=FILL, queue=at % 2)

    def _create_and_delete(self, name):
        """Creates, fills and deletes a topic. Later messages follow its records in the log."""
        self._create_topic(DELETED, 2)
        ends = [int(self._send('gone %s %d' % (name, at), {'UNIQ_KEY': self._id(), 'KEYS': 'gone-' + name},
                               topic=DELETED, queue=at % 2).ext['queueOffset']) + 1 for at in range(6)]
        for queue in range(2):
            until(
                lambda: self._max(DELETED, queue) >= ends[4 + queue], 20, 'the messages are dispatched'
            )
        self._call(215, {'topic': DELETED})

    def _delay(self, name, level):
        key = 'late-%s-%d' % (name, level)
        properties = {'UNIQ_KEY': self._id(), 'KEYS': key, 'TAGS': 'TagL', 'DELAY': str(level)}
        self._send('delayed ' + key, properties, topic=LATE)
        if level == 1:
            self.delivered.append(key)
        elif level == 2:
            self.pending.append(key)

    def _timer(self):
        """Uses the default sizes of the timer wheel and its files. timer_chain.py covers other cases."""
        before = self._max('rmq_sys_wheel_timer')
        properties = {'UNIQ_KEY': self._id(), 'KEYS': 'late-timer', 'TIMER_DELAY_SEC': '12'}
        self._send('delayed late-timer', properties, topic=LATE)
        until(lambda: self._max('rmq_sys_wheel_timer') == before + 1, 20, 'the timer message is stored')
        self.timed.append('late-timer')

    def _id(self):
        self._unique += 1
        return '7F00000100000000000000%010X' % self._unique

    def _call(self, code, ext, body=b''):
        for _ in attempts(20, 0.05):
            reply = self._connection.call(code, ext, body, language='JAVA')
            # A cold JVM sometimes rejects requests. Codes 2 and 14 guarantee that nothing was stored.
            if reply.code not in (2, 14):
                break
        check(reply.code == 0, 'request %d was rejected' % code, reply)
        return reply

    def _create_topic(self, topic, queues):
        ext = {'topic': topic, 'defaultTopic': 'TBW102', 'readQueueNums': queues, 'writeQueueNums': queues}
        ext.update({'perm': 6, 'topicFilterType': 'SINGLE_TAG', 'topicSysFlag': 0, 'order': 'false'})
        self._call(17, ext)

    def _send(self, body, properties=None, code=310, topic=MIX, queue=0, bits=0, flag=0, batch=False):
        body = body.encode() if isinstance(body, str) else body
        ext = {'a': 'DropProducer', 'b': topic, 'c': 'TBW102', 'd': 4, 'e': queue, 'f': bits, 'g': BORN}
        ext.update({'h': flag, 'i': wire.properties(properties or {}), 'j': 0, 'k': 'false'})
        return self._call(code, dict(ext, m='true' if batch else 'false'), body)

    def _send_back(self, group, offset, level):
        ext = {'offset': offset, 'group': group, 'delayLevel': level, 'originTopic': MIX, 'unitMode': 'false'}
        self._call(36, dict(ext, originMsgId='', maxReconsumeTimes=16))

    def _commit(self, topic, queue, group, offset):
        ext = {'consumerGroup': group, 'topic': topic, 'queueId': queue, 'commitOffset': offset}
        self._call(15, ext)
        self.committed[topic, queue, group] = offset

    def _max(self, topic, queue=0):
        reply = self._connection.call(30, {'topic': topic, 'queueId': queue})
        return int(reply.ext['offset']) if reply.code == 0 else 0

    def _min(self, topic, queue=0):
        return int(self._call(31, {'topic': topic, 'queueId': queue}).ext['offset'])

    def _record(self, topic, queue, offset):
        reply = self._connection.call(11, snapshot.pull_header(topic, queue, offset))
        check(reply.code == 0, 'nothing at %s:%d@%d' % (topic, queue, offset), reply)
        record = wire.parse_records(reply.body)[0][0]
        position = (record['topic'], record['queueId'], record['queueOffset'])
        check(position == (topic, queue, offset), 'the pull returned the wrong message', position)
        return record

    # Verification.

    def _resume_consuming(self):
        """Each group resumes at its committed offset, reads the new messages and commits."""
        for (topic, queue, group), offset in sorted(self.committed.items()):
            where = {'consumerGroup': group, 'topic': topic, 'queueId': queue}
            reported = int(self._call(14, where).ext['offset'])
            check(reported == offset, '%s in %s:%d was at %d' % (group, topic, queue, offset), reported)
            begin, end = max(reported, self._min(topic, queue)), self._max(topic, queue)
            check(begin < end, '%s has nothing to consume in %s:%d' % (group, topic, queue), begin, end)
            step = max(1, (end - begin) // 3)
            for at in range(begin, end - 1, step):
                self._record(topic, queue, at)
            self._commit(topic, queue, group, end - 1)

    def _await_retries(self, groups, more):
        for group in groups:
            topic = '%RETRY%' + group
            count = self._retries.get(topic, 0) + more
            until(
                lambda: self._max(topic) >= count,
                20,
                'the retry topic of %s has %d messages' % (group, count),
            )
            check(self._max(topic) == count, 'the retry topic has too many messages', self._max(topic))
            self._retries[topic] = count

    def _await_delivered(self, keys, seconds=20):
        """Waits for the delayed messages in `keys`, then checks for duplicate and early deliveries."""

        def all_delivered():
            return set(keys) <= set(self._delayed_keys())

        until(all_delivered, seconds, lambda: 'the delayed messages arrive: %s' % self._delayed_keys())
        keys_found = self._delayed_keys()
        for key in self.delivered:
            check(keys_found.count(key) == 1, 'delivered more than once: %s' % key, keys_found)
        check(
            set(keys_found) <= set(self.delivered + self.pending + self.timed),
            'delivered too early',
            keys_found,
        )

    def _delayed_keys(self):
        begin, end = self._min(LATE), self._max(LATE)
        return [self._record(LATE, 0, at)['properties'].get('KEYS') for at in range(begin, end)]

    def _await_persisted(self, broker):
        """Waits until the consumer offsets and delay offsets are on disk, so that they survive kill -9."""

        def offsets(value):
            table = value['offsetTable']
            return all(
                int(table['%s@%s' % (topic, group)][str(queue)]) == offset
                for (topic, queue, group), offset in self.committed.items()
            )

        broker.await_saved('consumerOffset.json', offsets)
        scheduled = self._max('SCHEDULE_TOPIC_XXXX', 0)
        broker.await_saved('delayOffset.json', lambda value: int(value['offsetTable']['1']) == scheduled)


def batch_entry(text, properties):
    body, pairs = text.encode(), wire.properties(properties).encode()
    head = struct.pack('>iiii', 0, wire.crc(body), 0, len(body))
    rest = head + body + struct.pack('>h', len(pairs)) + pairs
    return struct.pack('>i', 4 + len(rest)) + rest
