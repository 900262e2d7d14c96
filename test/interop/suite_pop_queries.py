# SPDX-License-Identifier: Apache-2.0
"""The requests of pop that take no message: the same ones get the same answers from both brokers."""

import time
from concurrent.futures import ThreadPoolExecutor

import popping
import wire
from popping import NOTIFICATION, PATIENCE, PEEK, POLLING_INFO, POP
from report import check, wait_until


def pop_queries(context, report):
    brokers = [context.servers(kind).broker for kind in ('ours', 'apache')]
    for title, script in (('peek', peek), ('notification', notification), ('polling info', polling_info)):
        report.case("pop: %s is answered as by Apache's broker" % title, compare, brokers, script)


def compare(brokers, script):
    ours, theirs = (dict(script(Queue(broker, 'Pop-' + script.__name__))) for broker in brokers)
    different = [(step, ours[step], theirs[step]) for step in ours if ours[step] != theirs[step]]
    check(not different, "the answers differ (step, ours, Apache's)", *different)


class Queue:
    """A topic with one queue, and a group of the same name."""

    def __init__(self, broker, name):
        self.broker, self.name = broker, name
        with wire.Connection(broker) as connection:
            check(wire.create_topic(connection, name, 1).code == 0, 'the topic was not made')
        popping.make_group(broker, name)

    def send(self, *keys):
        end = popping.end_of(self.broker, self.name) + len(keys)
        with wire.Connection(self.broker) as connection:
            for key in keys:
                reply = wire.send(connection, self.name, b'job', {'KEYS': key, 'TAGS': key})
                check(reply.code == 0, 'a send failed', reply)
        wait_until(lambda: popping.end_of(self.broker, self.name) == end, PATIENCE, 'all can be read')

    def ask(self, code, **changes):
        """The code, the fields and the keys of the answer. Each request ignores the fields of the others."""
        header = {'consumerGroup': self.name, 'topic': self.name, 'queueId': 0, 'maxMsgNums': 32}
        header.update(pollTime=0, bornTime=int(time.time() * 1000), invisibleTime=600000, initMode=0)
        with wire.Connection(self.broker) as connection:
            reply = connection.call(code, {**header, **changes}, timeout=PATIENCE)
        keys = [record['properties']['KEYS'] for record in wire.parse_records(reply.body)[0]]
        return reply.code, reply.ext, keys

    def take(self, key):
        # Apache's broker refuses a pop that it sees half a second after the end of its wait.
        answer = self.ask(POP, maxMsgNums=1, pollTime=60000)
        check(answer[2] == [key], 'the pop did not get ' + key, answer)


def peek(queue):
    yield 'empty', queue.ask(PEEK)
    queue.send('a', 'b', 'c')
    yield 'two of three', queue.ask(PEEK, maxMsgNums=2)
    yield 'any queue', queue.ask(PEEK, queueId=-1)
    queue.take('a')
    yield 'one is in flight', queue.ask(PEEK)


def notification(queue):
    yield 'empty', queue.ask(NOTIFICATION)
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(queue.ask, NOTIFICATION, pollTime=60000)
        yield 'the wait ends', queue.ask(NOTIFICATION, pollTime=200)
        queue.send('a')
        yield 'a message arrives', waiting.result()
    yield 'any queue', queue.ask(NOTIFICATION, queueId=-1)
    for tag in 'ab':
        yield 'tag ' + tag, queue.ask(NOTIFICATION, expType='TAG', exp=tag)
    queue.take('a')
    yield 'all are in flight', queue.ask(NOTIFICATION)


def polling_info(queue):
    yield 'no pop waits', queue.ask(POLLING_INFO)
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(queue.take, 'a')
        wait_until(lambda: queue.ask(POLLING_INFO)[1].get('pollingNum') == '1', 50, 'the pop is counted')
        yield 'a pop waits', queue.ask(POLLING_INFO)
        yield 'it waits for another queue', queue.ask(POLLING_INFO, queueId=-1)
        queue.send('a')
        waiting.result()
    yield 'it has its message', queue.ask(POLLING_INFO)
