# SPDX-License-Identifier: Apache-2.0
"""Records a broker's responses about everything in its store, and compares those of two brokers.

A snapshot of the broker that wrote the store collects queries for every queue, offset, key, timestamp and
group. The next broker to open the store receives the same raw requests and must return the same bytes.
"""

import collections
import json
import struct

from golden import lenient_json
from harness import wire

FOREVER = (1 << 63) - 1
HOUR = 3600 * 1000
QUEUES_MAX = 4  # Limits system topics that have many queues. The test's own topics have no more than this.
TIMES_MAX = 12
READER_GROUP = 'DropinAsker'  # A consumer group that no broker knows. Its pulls commit no offsets.

Query = collections.namedtuple('Query', 'code ext')


def pull_header(topic, queue, offset, count=1, subscription='*'):
    return wire.pull_header(topic, READER_GROUP, queue, offset, count, subscription=subscription)


class Snapshot:
    """`queries` and `responses` are keyed by query name, `records` by (topic, queue, offset)."""

    def __init__(self, connection, excluded=(), with_tags=True):
        self.queries, self.responses, self.records = {}, {}, {}
        self._connection, self._excluded, self._with_tags = connection, excluded, with_tags
        self._tables()
        for topic in sorted(self.responses['topics']):
            if topic not in excluded:
                self._topic(topic)
        self._log()
        self._keys()
        self._groups()

    def _query(self, name, code, ext):
        self.queries[name] = Query(code, ext)
        self.responses[name] = execute(self._connection, self.queries[name])
        return self.responses[name]

    def _tables(self):
        self._query('topics', 21, {})
        self._query('groups', 201, {})
        self._query('offsets of all groups', 43, {})
        self._query('offsets of all delay levels', 45, {})

    def _topic(self, topic):
        config = self.responses['topics'][topic]
        for queue in range(min(config['readQueueNums'], QUEUES_MAX)):
            where, position = {'topic': topic, 'queueId': queue}, '%s:%d' % (topic, queue)
            end = int(self._query('max ' + position, 30, where)[1]['offset'])
            begin = int(self._query('min ' + position, 31, where)[1]['offset'])
            self._query('earliest ' + position, 32, where)
            for offset in range(begin, end):
                _, _, body = self._query(
                    'pull %s@%d' % (position, offset), 11, pull_header(topic, queue, offset)
                )
                found = wire.parse_records(body)[0]
                if found:
                    self.records[topic, queue, offset] = found[0]
            if end > begin:
                self._edges(topic, queue, begin, end)
                self._times(topic, queue, begin, end)
        if any(position[0] == topic for position in self.records):
            self._query('statistics ' + topic, 202, {'topic': topic})
            self._query('consumers ' + topic, 300, {'topic': topic})

    def _edges(self, topic, queue, begin, end):
        position = '%s:%d' % (topic, queue)
        for offset in {0, begin - 1, end, end + 1, end + 100} - set(range(begin, end)) - {-1}:
            self._query('pull %s@%d' % (position, offset), 11, pull_header(topic, queue, offset))
        for count, tags in ((8, '*'), (32, 'TagA'), (32, 'TagA || TagB'), (32, 'NoSuchTag')):
            name = 'pull %d of %s %s@%d' % (count, tags, position, begin)
            self._query(name, 11, pull_header(topic, queue, begin, count, tags))

    def _times(self, topic, queue, begin, end):
        stored = [
            self.records[topic, queue, offset]['storeTimestamp']
            for offset in range(begin, end)
            if (topic, queue, offset) in self.records
        ]
        if not stored:
            return
        step = max(1, len(stored) // TIMES_MAX)
        times = {0, stored[0] - HOUR, stored[0] - 1, stored[-1], stored[-1] + 1, stored[-1] + HOUR}
        for time in stored[::step]:
            times |= {time - 1, time, time + 1}
        for time in sorted(times):
            for boundary in ('LOWER', 'UPPER'):
                ext = {'topic': topic, 'queueId': queue, 'timestamp': time, 'boundaryType': boundary}
                self._query('%s at %d %s:%d' % (boundary, time, topic, queue), 29, ext)

    def _log(self):
        for record in self.records.values():
            self._view(record['physicalOffset'])
        self._view(1 << 40)

    def _view(self, offset):
        self._query('view %d' % offset, 33, {'offset': offset})

    def _keys(self):
        for topic, unique, keys, tag in sorted(map(index_keys, self.records.values())):
            for key in keys.split():
                self._key('key', topic, key)
            if unique:
                self._key('unique key', topic, unique, _UNIQUE_KEY_QUERY='true')
            if tag and self._with_tags:
                self._key('tag', topic, tag, indexType='T')
        for topic in sorted({position[0] for position in self.records}):
            self._key('key', topic, 'no-such-key')

    def _key(self, kind, topic, key, **more):
        name = '%s %s#%s' % (kind, topic, key)
        if name not in self.queries:
            header = {'topic': topic, 'key': key, 'maxNum': 32, 'beginTimestamp': 0, 'endTimestamp': FOREVER}
            self._query(name, 12, dict(header, **more))

    def _groups(self):
        for position, queues in sorted(self.responses['offsets of all groups'].items()):
            topic, group = position.split('@', 1)
            for queue in queues:
                ext = {'consumerGroup': group, 'topic': topic, 'queueId': queue}
                self._query('offset of %s in %s:%s' % (group, topic, queue), 14, ext)
            self._query(
                'progress of %s in %s' % (group, topic), 208, {'consumerGroup': group, 'topic': topic}
            )

    def by_model(self):
        """Computes the expected results of searches by time from the records. UPPER follows Apache 5.5.0."""
        expected, times = {}, collections.defaultdict(list)
        for (topic, queue, offset), record in sorted(self.records.items()):
            times[topic, queue].append((offset, record['storeTimestamp']))
        for name, (code, ext) in self.queries.items():
            if code != 29:
                continue
            stored, time = times[ext['topic'], ext['queueId']], ext['timestamp']
            if ext['boundaryType'] == 'LOWER':
                found = [offset for offset, at in stored if at >= time][:1] or [stored[-1][0] + 1]
            else:
                found = [offset for offset, at in stored if at <= time][-1:] or [stored[0][0]]
            expected[name] = (0, {'offset': str(found[0])}, b'')
        return expected

    def repeat(self, connection):
        """Sends the same queries over `connection` and returns the responses."""
        return {name: execute(connection, query) for name, query in self.queries.items()}

    def without(self, head):
        """Returns the expected responses, by query name, once the log starts at offset `head`."""
        kept = {}
        deleted = {position for position, record in self.records.items() if record['physicalOffset'] < head}
        for name, (code, ext) in self.queries.items():
            if code in (14, 21, 30, 43, 45, 201, 300):
                kept[name] = self.responses[name]
            elif code == 11 and ext['maxMsgNums'] == 1:
                position = (ext['topic'], ext['queueId'], ext['queueOffset'])
                if position in self.records and position not in deleted:
                    kept[name] = without_min_offset(self.responses[name])
            elif code == 12:
                kept[name] = (0, {}, records_from(self.responses[name][2], head))
                if not kept[name][2]:
                    kept[name] = (22, {}, b'')
            elif code == 33 and self.responses[name][0] == 0 and ext['offset'] >= head:
                kept[name] = self.responses[name]
            elif code == 31:
                kept[name] = self._min_offset(ext['topic'], ext['queueId'], deleted)
        return kept

    def _min_offset(self, topic, queue, deleted):
        alive = [
            position[2]
            for position in self.records
            if position[:2] == (topic, queue) and position not in deleted
        ]
        end = self.responses['max %s:%d' % (topic, queue)][1]['offset']
        return 0, {'offset': str(min(alive)) if alive else end}, b''


def index_keys(record):
    properties = record['properties']
    return (
        record['topic'],
        properties.get('UNIQ_KEY', ''),
        properties.get('KEYS', ''),
        properties.get('TAGS', ''),
    )


def split(body):
    """Splits a response body into raw records."""
    pieces = []
    while body:
        size = struct.unpack('>i', body[:4])[0]
        pieces.append(body[:size])
        body = body[size:]
    return pieces


def without_min_offset(response):
    """Strips minOffset from a pull response, because it changes when the first segment is deleted."""
    code, ext, body = response
    return code, {key: value for key, value in ext.items() if key != 'minOffset'}, body


def records_from(body, head):
    return b''.join(piece for piece in split(body) if wire.parse_record(piece)['physicalOffset'] >= head)


def execute(connection, query):
    return normalize(query.code, connection.call(query.code, query.ext))


PULL_FIELDS = ('nextBeginOffset', 'minOffset', 'maxOffset')
TABLES = {
    21: 'topicConfigTable',
    201: 'subscriptionGroupTable',
    43: 'offsetTable',
    45: 'offsetTable',
    202: 'offsetTable',
    208: 'offsetTable',
    300: 'groupList',
}


def normalize(code, reply):
    """Reduces a response to the parts that are compared: the code, selected fields and the body."""
    if code in TABLES:
        if reply.code != 0:
            return {'code': reply.code}
        value = lenient_json.loads(reply.body.decode())[TABLES[code]]
        if code == 45:  # A level that has delivered nothing may be absent; level 2 can fire at any time.
            value = {level: offset for level, offset in value.items() if offset and level != '2'}
        if code == 43:  # The offsets of this group advance with transactions (transactions.py).
            value = {
                position: offsets
                for position, offsets in value.items()
                if '@CID_RMQ_SYS_TRANS' not in position
            }
        if code == 208:  # pullOffset is kept only in memory, and 4.9 does not report it.
            for progress in value.values():
                progress.pop('pullOffset', None)
        return sorted(value) if isinstance(value, list) else value
    if code == 11:
        fields = {key: reply.ext.get(key) for key in PULL_FIELDS}
    elif code in (14, 29, 30, 31):
        fields = {'offset': reply.ext.get('offset')}
    elif code == 32:
        fields = {'timestamp': reply.ext.get('timestamp')}
    else:
        fields = {}
    return reply.code, fields, reply.body


def compare(expected, seen, known=()):
    """Describes the differences, except those that a predicate (name, expected, seen) in `known` accepts."""
    differences = []
    for name, value in expected.items():
        other = seen.get(name)
        if name == 'topics' or name == 'groups':
            differences += compare_tables(name, value, other)
        elif value != other and not any(is_known(name, value, other) for is_known in known):
            differences.append('%s: expected %s, got %s' % (name, show(value), show(other)))
    return differences


def compare_tables(name, value, other):
    """Every topic or group must keep its field values. A newer broker may add entries and fields."""
    differences = []
    for key, fields in value.items():
        later = other.get(key)
        if later is None:
            differences.append('%s: %s is missing' % (name, key))
            continue
        changed = {
            field: value for field, value in fields.items() if later.get(field, value) != value
        }
        if changed:
            differences.append('%s: %s had %s, has %s' % (name, key, json.dumps(changed), json.dumps(later)))
    return differences


def show(value):
    if isinstance(value, tuple) and value[2]:
        try:
            positions = [
                (record['topic'], record['queueId'], record['queueOffset'], record['physicalOffset'])
                for record in wire.parse_records(value[2])[0]
            ]
        except (ValueError, LookupError):
            positions = 'no records'
        return '(%s %s %d bytes %s)' % (value[0], value[1], len(value[2]), positions)
    return str(value)[:300]


# Known differences. docs/reference/compatibility/stores.md lists each one with its reason.


def ends_with_queue_file(name, expected, seen):
    """Apache ends a pull at the end of a consume queue file; OrbitMQ returns the requested count."""
    if not name.startswith(('pull 32 of', 'pull 8 of')) or {expected[0], seen[0]} - {0, 20}:
        return False
    short, long = sorted((expected, seen), key=lambda value: int(value[1]['nextBeginOffset']))
    return long[2].startswith(short[2])


def before_the_first(name, expected, seen):
    """Apache's UPPER search before the first message returns 0, even if message 0 was deleted."""
    return name.startswith('UPPER at') and '0' in (expected[1]['offset'], seen[1]['offset'])


def indexed_twice(name, expected, seen):
    """After a crash, Apache indexes the last record of a retained index file a second time."""
    if not name.startswith(('key ', 'unique key ', 'tag ')) or expected[0] or seen[0]:
        return False
    shorter, longer = sorted(
        (list(dict.fromkeys(split(response[2]))) for response in (expected, seen)), key=len
    )
    both = len(split(expected[2])) + len(split(seen[2]))
    return (
        both - len(shorter) - len(longer) == 1
        and longer[-len(shorter) :] == shorter
        and len(longer) - len(shorter) <= 1
    )


def no_tag_index(name, expected, seen):
    """Apache 4.9 has no tag index."""
    return name.startswith('tag ')


def any_time(name, expected, seen):
    """Apache 4.9 ignores boundaryType and picks the nearest message. OrbitMQ is compared with by_model()."""
    return name.startswith(('LOWER at', 'UPPER at'))
