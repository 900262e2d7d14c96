# SPDX-License-Identifier: Apache-2.0
"""The official gRPC client for Python, with the commands of java/src/Grpc.java and GrpcLite.java.

The simple consumer does not wait until the server has its settings. With early=retry, grpc-simple repeats a
receive that Apache's proxy rejects for that reason.
"""

import asyncio
import contextlib
import json
import os
import sys
import threading
import time
import zlib

import rocketmq
from rocketmq import ConsumeResult, TransactionResolution
from rocketmq.grpc_protocol import FilterType
from rocketmq.v5.exception import InternalErrorException

_output_lock = threading.Lock()


def emit(number, event, **values):
    with _output_lock:
        print(json.dumps({'id': number, 'event': event, **values}), flush=True)


@contextlib.contextmanager
def started(client):
    # If a route arrives very quickly, the client opens its stream on this thread, which then needs a loop.
    asyncio.set_event_loop(client.rpc_client.get_channel_io_loop())
    client.startup()
    try:
        yield client
    finally:
        client.shutdown()


class Command(rocketmq.MessageListener, rocketmq.TransactionChecker):
    """One input line. It is also the listener and the transaction checker of its client."""

    running = {}  # By id.

    def __init__(self, line):
        self.number, self.name, *words = line.split()
        self.values = dict(word.split('=', 1) for word in words)
        self.stopped, self.released = threading.Event(), threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.lite_consumer = None
        self.running[self.number] = self

    def run(self):
        actions = {'grpc-send': self.produce, 'grpc-push': self.listen, 'grpc-simple': self.receive,
                   'grpc-lite-push': self.listen_lite, 'grpc-lite-simple': self.receive_lite,
                   'subscribe': self.subscribe, 'unsubscribe': self.unsubscribe,
                   'release': self.release, 'stop': self.stop}
        try:
            actions[self.name]()
            emit(self.number, 'done')
        except Exception as error:  # The client also raises plain Exceptions.
            emit(self.number, 'error', text='%s: %s' % (type(error).__name__, error))

    def release(self):
        self.running[self.values['of']].released.set()

    def stop(self):
        other = self.running[self.values['of']]
        other.stopped.set()
        other.thread.join()

    def client(self, kind, *arguments, **options):
        """Returns a context manager that runs a client of this class."""
        if 'tls' in self.values:
            options['tls_enable'] = self.values['tls'] == 'on'
        return started(kind(self.configuration(), *arguments, **options))

    def configuration(self):
        credentials = rocketmq.Credentials(self.values.get('user'), self.values.get('password'))
        options = {'request_timeout': int(self.values['timeout_s'])} if 'timeout_s' in self.values else {}
        return rocketmq.ClientConfiguration(self.values['endpoint'], credentials, **options)

    def produce(self):
        topic, end = self.values['topic'], self.values.get('end')
        with self.client(rocketmq.Producer, [topic], checker=self) as producer:
            for number in range(int(self.values['count'])):
                key = '%s-%d' % (self.values['prefix'], number)
                transaction = producer.begin_transaction() if end else None
                sent = producer.send(self.message(key, number), transaction)
                if end == 'commit':
                    transaction.commit()
                elif end == 'rollback':
                    transaction.rollback()
                elif 'recall' in self.values:
                    producer.recall_message(topic, sent.recall_handle)
                emit(self.number, 'sent', key=key, msgId=sent.message_id)
            if end == 'open':
                self.stopped.wait()

    def check(self, message):
        if self.values['end'] != 'open':
            return TransactionResolution.TRANSACTION_RESOLUTION_UNSPECIFIED
        self.report('checked', message)
        return TransactionResolution.COMMIT

    def message(self, key, number):
        def in_turn(name):
            values = self.values[name].split(',')
            return values[number % len(values)]

        message = rocketmq.Message()
        message.topic, message.tag = self.values['topic'], self.values.get('tag', 'TagA')
        message.keys, message.body = key, ('body of ' + key).encode()
        message.add_property('number', str(number))
        if 'note' in self.values:
            message.keys = 'second'  # Each assignment adds a key.
            message.add_property('note', self.values['note'])
        if 'fifo' in self.values:
            message.message_group = in_turn('fifo')
        if 'lite' in self.values:
            message.lite_topic = in_turn('lite')
        if 'priority' in self.values:
            message.priority = int(in_turn('priority'))
        if 'at_ms' in self.values:
            message.delivery_timestamp = self.seconds('at_ms')
        return message

    def seconds(self, name, default_ms=None):
        return int(self.values.get(name, default_ms)) // 1000

    def subscription(self):
        if 'sql' in self.values:
            return {self.values['topic']: rocketmq.FilterExpression(self.values['sql'], FilterType.SQL)}
        return {self.values['topic']: rocketmq.FilterExpression(self.values.get('tags', '*'))}

    def listen(self):
        with self.client(rocketmq.PushConsumer, self.values['group'], self, self.subscription()):
            self.stopped.wait()

    def receive(self):
        invisible = self.seconds('invisible_ms', 600000)
        with self.client(rocketmq.SimpleConsumer, self.values['group'], self.subscription(),
                         await_duration=1) as consumer:
            while not self.stopped.is_set():
                for message in self.poll(consumer, invisible):
                    if self.consume(message) == ConsumeResult.SUCCESS:
                        if 'extend' in self.values:
                            consumer.change_invisible_duration(message, invisible)
                        consumer.ack(message)
                    elif 'change_ms' in self.values:
                        consumer.change_invisible_duration(message, self.seconds('change_ms'))

    def listen_lite(self):
        group, topic = self.values['group'], self.values['topic']
        with self.client(rocketmq.LitePushConsumer, group, topic, self) as self.lite_consumer:
            emit(self.number, 'started')
            self.stopped.wait()

    def receive_lite(self):
        consumer = rocketmq.LiteSimpleConsumer(self.values['topic'], self.configuration(),
                                               self.values['group'], await_duration=1)
        with started(consumer) as self.lite_consumer:
            consumer._init_settings_event.wait()  # Until then, its quota is 0.
            emit(self.number, 'started')
            while not self.stopped.is_set():
                for message in consumer.receive(3, 600):
                    self.consume(message)
                    consumer.change_invisible_duration(message, 600)
                    consumer.ack(message)

    def subscribe(self):
        self.running[self.values['of']].lite_consumer.subscribe_lite(self.values['lite'])

    def unsubscribe(self):
        self.running[self.values['of']].lite_consumer.unsubscribe_lite(self.values['lite'])

    def poll(self, consumer, invisible):
        try:
            return consumer.receive(3, invisible)
        except InternalErrorException as error:
            if 'early' not in self.values or '"settings" is null' not in str(error):
                raise
            self.stopped.wait(0.1)
            return []

    def consume(self, message):
        self.report('received', message)
        if message.tag == 'Hold':
            self.released.wait()
        return ConsumeResult.FAILURE if self.values.get('fail') in message.keys else ConsumeResult.SUCCESS

    def report(self, event, message):
        if message.corrupted:
            emit(self.number, 'error', text='wrong body digest in ' + message.message_id)
        emit(self.number, event, topic=message.topic, key=' '.join(sorted(message.keys)),
             tag=message.tag or '', fifo=message.message_group or '', priority=message.priority,
             properties=' '.join('%s=%s' % pair for pair in sorted(message.properties.items())),
             due_ms=message.delivery_timestamp, born_ms=message.born_timestamp, born_host=message.born_host,
             msgId=message.message_id, attempt=message.delivery_attempt, crc=zlib.crc32(message.body),
             lite=message.lite_topic or '', at_ms=time.time_ns() // 1_000_000)


def main():
    emit('0', 'ready')
    for line in sys.stdin.buffer:
        Command(line.decode()).thread.start()
    os._exit(0)  # Does not wait for the threads of running clients.


if __name__ == '__main__':
    main()
