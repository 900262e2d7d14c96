# SPDX-License-Identifier: Apache-2.0
"""Priority messages, which must behave the same on Apache's broker and on OrbitMQ's."""

import contextlib
import json
import time
from concurrent.futures import ThreadPoolExecutor

from harness import check, until, wire
from interop import popping
from interop.popping import NOTHING, POP, TIMEOUT_SECONDS

PRIORITY = '_SYS_MSG_PRIORITY_'
UPDATE_CONFIG, END_TRANSACTION, GET_ROUTE, UPDATE_GROUP = 25, 37, 105, 200
GET_TOPIC_CONFIG, GET_GROUP_CONFIG = 351, 352
DEFAULTS = {
    'priorityOrderAsc': 'true',
    'popFromRetryProbabilityForPriority': 0,
    'useSeparateRetryQueue': 'false',
}


def priority(context, report):
    peers = {name: context.peer(name) for name in ('java-5.5.0', 'sdk')}
    with_defaults = [
        ('a priority selects the queue', queue_choice),
        ("the group's priority.factor", factor),
        ('retries come last', retries_last),
        ('Java sends, and a popping Java consumer receives', lambda pair: java(pair, peers['java-5.5.0'])),
    ]
    if context.sdk_program == 'ours':
        with_defaults.append(
            ('the SDK receives by priority from Java and itself', lambda pair: sdk(pair, peers))
        )
    pairs = [context.servers(kind) for kind in sorted({'apache', context.kind})]
    # The cases of a round run in parallel, because they mostly wait. Later rounds change broker options.
    for cases in (
        with_defaults,
        [('priorityOrderAsc=false', descending)],
        [('separate retry queues', separate)],
    ):
        with ThreadPoolExecutor(len(cases) * len(pairs)) as pool:
            for pair in pairs:
                for title, case in cases:
                    pool.submit(report.case, 'priority (%s): %s' % (pair.kind, title), case, pair)


@contextlib.contextmanager
def configured(pair, **options):
    def update(values):
        with wire.Connection(pair.broker) as connection:
            reply = connection.call(
                UPDATE_CONFIG, {}, ''.join('%s=%s\n' % item for item in values.items()).encode()
            )
        check(reply.code == 0, 'cannot change the options', reply)

    update(options)
    try:
        yield
    finally:
        update({name: DEFAULTS[name] for name in options})


class Topic:
    """A topic, and a group of the same name."""

    def __init__(self, pair, name, queues=4, kind='PRIORITY'):
        self.pair, self.broker, self.name, self.kind = pair, pair.broker, name, kind
        self.retries = '%%RETRY%%%s_%s' % (name, name)
        self.resize(queues)
        popping.create_group(self.broker, name)

    def resize(self, queues):
        self.queues = queues
        with wire.Connection(self.broker) as connection:
            reply = wire.create_topic(connection, self.name, queues, attributes='+message.type=' + self.kind)
        check(reply.code == 0, 'cannot create the topic', reply)

    def await_route(self):
        with wire.Connection(self.pair.namesrv) as namesrv:
            until(
                lambda: namesrv.call(GET_ROUTE, {'topic': self.name}).code == 0, TIMEOUT_SECONDS, 'a route'
            )

    def ends(self, topic=None):
        return [popping.end_of(self.broker, topic or self.name, queue) for queue in range(self.queues)]

    def await_total(self, count, topic=None):
        until(
            lambda: sum(self.ends(topic)) >= count, TIMEOUT_SECONDS, '%d messages are readable' % count
        )

    def send(self, body, properties, **changes):
        """Asks for queue 1, and returns the response's fields."""
        with wire.Connection(self.broker) as connection:
            reply = wire.send(connection, self.name, body, properties, queueId=1, **changes)
        check(reply.code == 0, 'a send failed', reply)
        return reply.ext

    def send_digits(self, digits):
        """Sends one message per digit, which is both its priority and its body."""
        total = sum(self.ends()) + len(digits)
        for digit in digits:
            self.send(digit.encode(), {PRIORITY: digit})
        self.await_total(total)

    def pop(self, count=32, invisible_ms=600000):
        header = {'consumerGroup': self.name, 'topic': self.name, 'queueId': -1, 'maxMsgNums': count}
        header.update(
            pollTime=10000, bornTime=int(time.time() * 1000), invisibleTime=invisible_ms, initMode=0
        )
        reply = popping.call(self.broker, POP, header, accepted=(0, *NOTHING))
        return ''.join(record['body'].decode() for record in wire.parse_records(reply.body)[0])

    def pop_singly(self, count):
        popped = ''
        for _ in range(count):
            popped += self.pop(1)
            # Apache's broker skips a queue that is still locked, and nothing shows when it is free.
            if self.pair.kind == 'apache':
                time.sleep(0.05)
        return popped

    def expire(self, digits):
        """Sends and pops these messages, and waits until they are in the retry topic."""
        total = sum(self.ends(self.retries)) + len(digits)
        self.send_digits(digits)
        expect(sorted(self.pop(len(digits), invisible_ms=100)), sorted(digits))
        self.await_total(total, self.retries)

    def retry_queue_count(self):
        reply = popping.call(self.broker, GET_TOPIC_CONFIG, {'topic': self.retries})
        return json.loads(reply.body)['readQueueNums']


def expect(actual, expected):
    check(actual == expected, 'expected %r' % (expected,), actual)


def queue_choice(pair):
    topic = Topic(pair, 'PriorityQueues', kind='NORMAL')
    for value in ('0', '2', '9', '-1', 'high'):
        topic.send(value.encode(), {PRIORITY: value})
    topic.send(b'fifo', {PRIORITY: '3', '__SHARDINGKEY': 'k'})
    topic.send(b'level', {PRIORITY: '3', 'DELAY': '1'})
    topic.send(b'timer', {PRIORITY: '3', 'TIMER_DELIVER_MS': '1'})
    half = topic.send(
        b'half', {PRIORITY: '3', 'TRAN_MSG': 'true', 'PGROUP': 'P', 'UNIQ_KEY': 'half'}, sysFlag=4
    )
    commit = {'producerGroup': 'P', 'topic': topic.name, 'commitOrRollback': 8, 'msgId': 'half'}
    commit.update(tranStateTableOffset=half['queueOffset'], commitLogOffset=int(half['msgId'][-16:], 16))
    popping.call(pair.broker, END_TRANSACTION, {**commit, 'fromTransactionCheck': 'false'})
    topic.send(wire.batch([(b'batch', {PRIORITY: '3'})]), {}, batch='true')
    topic.await_total(10)
    with wire.Connection(pair.broker) as connection:
        stored = {
            record['body'].decode(): (queue, record['properties'].get(PRIORITY))
            for queue in range(topic.queues)
            for record in wire.read_queue(connection, topic.name, topic.name, queue)
        }
    expected = {
        '0': (0, '0'),
        '2': (2, '2'),
        '9': (3, '9'),
        '-1': (1, '-1'),
        'high': (1, 'high'),
        'batch': (1, '3'),
    }
    expect(stored, {**expected, **dict.fromkeys(('fifo', 'level', 'timer', 'half'), (1, None))})


def factor(pair):
    topic = Topic(pair, 'PriorityFactor', queues=2)
    topic.send_digits('0' * 30 + '1' * 40)
    expect(topic.pop_singly(10), '1' * 10)
    popping.create_group(pair.broker, topic.name, attributes={'+priority.factor': '0'})
    popping.create_group(pair.broker, topic.name)  # An update without changes keeps the attributes.
    popping.call(
        pair.broker,
        UPDATE_GROUP,
        body={'groupName': topic.name, 'attributes': {'+priority.factor': '101'}},
        accepted=(1, 29),
    )
    group = json.loads(popping.call(pair.broker, GET_GROUP_CONFIG, {'group': topic.name}).body)
    expect(group['attributes'], {'priority.factor': '0'})
    expect(set(topic.pop_singly(30)), {'0', '1'})


def retries_last(pair):
    topic = Topic(pair, 'PriorityRetries')
    topic.expire('3')
    expect((topic.retry_queue_count(), topic.ends(topic.retries)), (1, [1, 0, 0, 0]))
    topic.send_digits('01201')
    expect(topic.pop(), '211003')


def descending(pair):
    topic = Topic(pair, 'PriorityDescending')
    topic.send_digits('30213021')
    with configured(pair, priorityOrderAsc='false'):
        expect(topic.pop_singly(8), '00112233')


def separate(pair):
    topic = Topic(pair, 'PrioritySeparate', queues=3)
    with configured(pair, useSeparateRetryQueue='true'):
        topic.expire('01')
        expect(topic.retry_queue_count(), 3)
        topic.resize(5)
        topic.expire('4')
        expect((topic.retry_queue_count(), topic.ends(topic.retries)), (5, [1, 1, 0, 0, 1]))
    topic.send_digits('23')
    expect(topic.pop(1), '3')
    with configured(pair, popFromRetryProbabilityForPriority=100):
        expect(topic.pop(), '4102')


def send_with(peer, topic, priorities):
    where = {'namesrv': topic.pair.namesrv, 'group': 'P-' + topic.name, 'topic': topic.name}
    jobs = [peer.begin('send', prefix='p%d' % value, priority=value, **where) for value in priorities]
    for job, value in zip(jobs, priorities):
        job.wait()
        expect(job.of('sent')[0]['queue'], min(value, topic.queues - 1))


def java(pair, peer):
    topic = Topic(pair, 'PriorityJava')
    popping.set_mode(pair.broker, topic.name, topic.name)
    topic.await_route()
    send_with(peer, topic, (1, 7))
    where = {'namesrv': pair.namesrv, 'group': topic.name, 'topic': topic.name}
    events = peer.run('consume', seconds=120, assign='broker', expect=2, timeout_ms=90000, **where)
    expect(sorted(event['priority'] for event in events if event['event'] == 'received'), [1, 7])


def sdk(pair, peers):
    topic = Topic(pair, 'PrioritySdk')
    topic.await_route()
    send_with(peers['java-5.5.0'], topic, (2,))
    send_with(peers['sdk'], topic, (0, 1, 7))
    topic.await_total(4)
    job = peers['sdk'].begin('receive', namesrv=pair.namesrv, topic=topic.name, group=topic.name, count=1)
    job.until(lambda job: len(job.of('received')) == 4 or job.of('error'), TIMEOUT_SECONDS, 'four messages')
    job.stop()
    expect([event['priority'] for event in job.of('received')], [7, 2, 1, 0])
