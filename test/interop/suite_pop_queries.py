# SPDX-License-Identifier: Apache-2.0
"""Pop requests that consume no message (peek, notification, polling info) must match on both brokers."""

import time
from concurrent.futures import ThreadPoolExecutor

from harness import check, until, wire
from interop import popping
from interop.popping import NOTIFICATION, PEEK, POLLING_INFO, POP, TIMEOUT_SECONDS


def pop_queries(context, report):
    brokers = {kind: context.servers(kind).broker for kind in ('ours', 'apache')}
    for title, script in (('peek', peek), ('notification', notification), ('polling info', polling_info)):
        report.case("pop: %s responses match Apache's" % title, compare, brokers, script)


def compare(brokers, script):
    name = 'Pop-' + script.__name__
    ours, theirs = (dict(script(Queue(kind, broker, name))) for kind, broker in brokers.items())
    different = [(step, ours[step], theirs[step]) for step in ours if ours[step] != theirs[step]]
    check(not different, 'the responses differ (step, OrbitMQ, Apache)', *different)


class Queue:
    """A topic with one queue, and a group of the same name."""

    def __init__(self, kind, broker, name):
        self.kind, self.broker, self.name = kind, broker, name
        with wire.Connection(broker) as connection:
            check(wire.create_topic(connection, name, 1).code == 0, 'cannot create the topic')
        popping.create_group(broker, name)

    def send(self, *keys):
        end = popping.end_of(self.broker, self.name) + len(keys)
        with wire.Connection(self.broker) as connection:
            for key in keys:
                reply = wire.send(connection, self.name, b'job', {'KEYS': key, 'TAGS': key})
                check(reply.code == 0, 'a send failed', reply)
        until(
            lambda: popping.end_of(self.broker, self.name) == end,
            TIMEOUT_SECONDS,
            'all messages are readable',
        )

    def call(self, code, **changes):
        """Returns the response's code, fields and message keys. Each request type ignores the others' fields.
        """
        header = {'consumerGroup': self.name, 'topic': self.name, 'queueId': 0, 'maxMsgNums': 32}
        header.update(pollTime=0, bornTime=int(time.time() * 1000), invisibleTime=600000, initMode=0)
        with wire.Connection(self.broker) as connection:
            reply = connection.call(code, {**header, **changes}, timeout=TIMEOUT_SECONDS)
        keys = [record['properties']['KEYS'] for record in wire.parse_records(reply.body)[0]]
        return reply.code, reply.ext, keys

    def pop(self, key):
        # Apache's broker rejects a pop that it processes half a second after its poll time has expired.
        response = self.call(POP, maxMsgNums=1, pollTime=60000)
        check(response[2] == [key], 'the pop did not get ' + key, response)
        if self.kind == 'apache':
            # Apache's broker moves the pop offset from a buffer to the offset table in the background. A peek
            # or notification that races with the move can miss both and report the popped message again.
            until(
                lambda: popping.committed_offset(self.broker, self.name, self.name) > 0,
                TIMEOUT_SECONDS,
                'the pop offset is committed',
            )


def peek(queue):
    yield 'empty', queue.call(PEEK)
    queue.send('a', 'b', 'c')
    yield 'two of three', queue.call(PEEK, maxMsgNums=2)
    yield 'any queue', queue.call(PEEK, queueId=-1)
    queue.pop('a')
    yield 'one is in flight', queue.call(PEEK)


def notification(queue):
    yield 'empty', queue.call(NOTIFICATION)
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(queue.call, NOTIFICATION, pollTime=60000)
        yield 'the wait times out', queue.call(NOTIFICATION, pollTime=200)
        queue.send('a')
        yield 'a message arrives', waiting.result()
    yield 'any queue', queue.call(NOTIFICATION, queueId=-1)
    for tag in 'ab':
        yield 'tag ' + tag, queue.call(NOTIFICATION, expType='TAG', exp=tag)
    queue.pop('a')
    yield 'all are in flight', queue.call(NOTIFICATION)


def polling_info(queue):
    yield 'no pop waits', queue.call(POLLING_INFO)
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(queue.pop, 'a')
        until(lambda: queue.call(POLLING_INFO)[1].get('pollingNum') == '1', 50, 'the pop is counted')
        yield 'a pop waits', queue.call(POLLING_INFO)
        yield 'the pop waits on a different queue', queue.call(POLLING_INFO, queueId=-1)
        queue.send('a')
        waiting.result()
    yield 'the pop has completed', queue.call(POLLING_INFO)
