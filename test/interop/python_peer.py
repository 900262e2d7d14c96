# SPDX-License-Identifier: Apache-2.0
"""Uses rocketmq-client-python as an application does. usage: python_peer.py CASE NAMESRV TOPIC"""

import ctypes
import os
import queue
import sys
import threading
import warnings

WAIT_SECONDS = 60
# Set at the end of the file. The suite imports this module for its list of cases, without the binding.
client = namesrv = topic = None


def started(producer):
    producer.set_name_server_address(namesrv)
    producer.set_timeout(30000)
    producer.start()
    return producer


def message(body):
    result = client.Message(topic)
    result.set_body(body)
    return result


def consume(callback, **options):
    consumer = client.PushConsumer(topic, **options)
    consumer.set_name_server_address(namesrv)
    consumer.subscribe(topic, callback)
    consumer.start()
    return consumer


class Inbox:
    """A callback that records `describe(message)`. It fails a message for which `fails` returns true."""

    def __init__(self, describe=lambda received: received.body, fails=lambda received: False):
        self._items, self._describe, self._fails = queue.Queue(), describe, fails

    def __call__(self, received):
        self._items.put(self._describe(received))
        return client.ConsumeStatus(int(self._fails(received)))

    def take(self, count):
        return [self._items.get(timeout=WAIT_SECONDS) for _ in range(count)]


def expect(actual, expected):
    if actual != expected:
        sys.exit('expected %r, got %r' % (expected, actual))


def sync_and_oneway():
    producer = started(client.Producer(topic))
    first = message('grüß ' * 2000)
    first.set_tags('paid')
    first.set_keys('a b')
    first.set_property('colour', 'red')
    result = producer.send_sync(first)
    expect(result.status, client.SendStatus.OK)
    inbox = Inbox(
        lambda got: (got.id, got.topic, str(got), got.tags, got.keys, got['colour'], got.queue_offset)
    )
    consumer = consume(inbox)
    expect(inbox.take(1), [(result.msg_id, topic, 'grüß ' * 2000, b'paid', b'a b', b'red', result.offset)])
    producer.send_oneway(message('one-way'))
    producer.shutdown()
    expect(inbox.take(1)[0][2:6], ('one-way', b'', b'', b''))
    consumer.shutdown()


def ordered():
    producer = started(client.Producer(topic, orderly=True))
    for number in range(30):
        producer.send_orderly_with_sharding_key(message(str(number)), 'order-%d' % (number % 3))
    producer.shutdown()
    inbox = Inbox(lambda got: (got['__SHARDINGKEY'], int(got.body)))
    consumer = consume(inbox, orderly=True)
    received = inbox.take(30)
    for key in range(3):
        expect([number for name, number in received if name == b'order-%d' % key], list(range(key, 30, 3)))
    consumer.shutdown()


def transactions():
    states, ids = client.TransactionStatus, {}

    def execute(half, state):
        ids[half.body] = half.id
        return states(state or 0)  # The binding passes the argument as a pointer, and 0 as None.

    def check(half):
        return states.COMMIT if half.id == ids.get(b'UNKNOWN') else states.UNKNOWN

    producer = started(client.TransactionMQProducer(topic, check, max_message_size=1 << 20))
    for state in (states.ROLLBACK, states.COMMIT, states.UNKNOWN):
        result = producer.send_message_in_transaction(message(state.name), execute, int(state))
        expect(result.msg_id, ids[state.name.encode()])
    inbox = Inbox()
    consumer = consume(inbox)
    bodies = set()  # A check that overlaps the commit can cause a duplicate.
    while len(bodies) < 2:
        bodies.update(inbox.take(1))
    expect(bodies, {b'COMMIT', b'UNKNOWN'})
    consumer.shutdown()
    producer.shutdown()


def retry():
    producer = started(client.Producer(topic))
    producer.send_sync(message('body'))
    inbox = Inbox(lambda got: (got.topic, got.reconsume_times), lambda got: got.reconsume_times == 0)
    consumer = consume(inbox)
    expect(inbox.take(2), [(topic, 0), (topic, 1)])
    consumer.shutdown()
    producer.shutdown()


def errors():
    from rocketmq import exceptions

    def fails(call, kind, text):
        try:
            call()
        except kind as error:
            expect(text in str(error) or str(error), True)
        else:
            sys.exit('no error with ' + text)

    producer = client.Producer(topic)
    producer.set_session_credentials('access', '', 'ALIYUN')
    fails(lambda: started(producer), exceptions.ProducerStartFailed, 'secret key is missing')
    fails(lambda: producer.send_sync(message('x')), exceptions.ProducerSendSyncFailed, 'not running')
    fails(lambda: producer.set_timeout(0), exceptions.NullPointerException, 'milliseconds is 0')
    consumer = client.PushConsumer(topic)
    consumer.set_name_server_address(namesrv)
    fails(consumer.start, exceptions.PushConsumerStartFailed, 'no callback')


def fork():
    """A worker of a preforking server restarts the producer that it inherits."""
    producer = started(client.Producer(topic))
    producer.send_sync(message('before'))
    # Python warns about a fork while other threads run, which is what this case tests.
    with warnings.catch_warnings(action='ignore', category=DeprecationWarning):
        child = os.fork()
    if child == 0:
        producer.shutdown()
        producer.start()
    producer.send_sync(message('after'))
    producer.shutdown()
    if child != 0:
        expect(os.waitpid(child, 0)[1], 0)


def exit_without_shutdown():
    """The interpreter exits while a backlog is being delivered and another thread is sending."""
    producer = started(client.Producer(topic))
    body = message('body')
    for _ in range(2000):
        producer.send_oneway(body)

    def send_forever():
        while True:
            producer.send_sync(body)

    threading.Thread(target=send_forever, daemon=True).start()
    inbox = Inbox()
    consumer = consume(inbox)
    inbox.take(20)
    # Stands in for a library whose exit handler takes 0.3 s, which runs after the interpreter is gone.
    libc = ctypes.CDLL(None)
    libc['__cxa_atexit'](libc.usleep, ctypes.c_void_p(300_000), None)
    return consumer


def exit_while_idle():
    """A message arrives after the interpreter has begun to exit, and the consumer is shut down even later."""
    producer = started(client.Producer(topic))
    inbox = Inbox()
    consumer = consume(inbox)
    producer.send_sync(message('early'))
    inbox.take(1)

    class Finalizer:
        def __del__(self, late=message('late')):
            for _ in range(50):
                producer.send_sync(late)
            consumer.shutdown()

    return Finalizer()


CASES = {
    case.__name__.replace('_', '-'): case
    for case in (
        transactions, retry, sync_and_oneway, ordered, errors, fork, exit_without_shutdown, exit_while_idle
    )
}

if __name__ == '__main__':
    from rocketmq import client

    namesrv, topic = sys.argv[2:]
    # The binding frees a client's callbacks with the client, so a running one must stay referenced.
    kept = CASES[sys.argv[1]]()
