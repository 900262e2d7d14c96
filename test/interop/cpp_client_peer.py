# SPDX-License-Identifier: Apache-2.0
"""Drives the build of rocketmq-client-cpp in the PyPI package `rocketmq`.

usage: cpp_client_peer.py CASE NAMESRV TOPIC
"""

import os
import queue
import sys
import time

from rocketmq import client, exceptions, ffi

WAIT_SECONDS = 60
CONNECT_SECONDS = 5
case, namesrv, topic = sys.argv[1:]
# The binding frees a client and its callbacks without a shutdown, so all stay alive until the exit.
clients = []


def started(handle):
    clients.append(handle)
    handle.set_namesrv_addr(namesrv)
    handle.start()
    return handle


def message(body, tag='paid'):
    result = client.Message(topic)
    result.set_body(body)
    result.set_tags(tag)
    return result


def once_connected(send, *arguments):
    """While its heartbeat thread is connecting to a broker, the client fails sends instead of waiting."""
    deadline = time.monotonic() + CONNECT_SECONDS
    while True:
        try:
            return send(*arguments)
        except exceptions.ProducerException as error:
            if 'No route info' not in str(error) or time.monotonic() > deadline:
                raise
        time.sleep(0.05)


def send_to(number, body):
    once_connected(producer.send_orderly, message(body), 0, 0, lambda count, *_: number % count)


class Consumer(client.PushConsumer):
    """Records the messages with the tag `paid`, and fails the first delivery of the body `again`."""

    def __init__(self, **options):
        super().__init__(topic, **options)
        self.bodies = queue.Queue()
        self.subscribe(topic, None, 'paid')
        # The binding's own callback cannot report a failure.
        self._register_callback(self._receive)
        started(self)

    def _receive(self, _, handle):
        received = client.RecvMessage(handle)
        self.bodies.put(received.body.decode())
        return int(received.body == b'again' and received.reconsume_times == 0)

    def take(self, count):
        return [self.bodies.get(timeout=WAIT_SECONDS) for _ in range(count)]


def sends():
    large = 'compressed ' * 1000
    once_connected(producer.send_sync, message('filtered', 'other'))
    assert producer.send_sync(message(large)).status == client.SendStatus.OK
    producer.send_oneway(message('one-way'))
    producer.send_batch([message('batch 1'), message('batch 2')])
    delayed = message('delayed')
    delayed.set_delay_time_level(1)
    producer.send_sync(delayed)
    bodies = sorted(Consumer().take(5))
    assert bodies == ['batch 1', 'batch 2', large, 'delayed', 'one-way'], bodies


def retry():
    once_connected(producer.send_sync, message('again'))
    assert Consumer().take(2) == ['again', 'again']


def orderly():
    bodies = [str(number) for number in range(50)]
    for body in bodies:
        send_to(1, body)
    assert Consumer(orderly=True).take(50) == bodies


def pull():
    once_connected(producer.send_sync, message('filtered', 'other'))
    sent = producer.send_sync(message('body'))
    consumer = started(client.PullConsumer(topic))
    found = []
    while not found:
        found = [(received.id, received.body) for received in consumer.pull(topic, 'paid')]
    assert found == [(sent.msg_id, b'body')], found


def resume_broadcasting():
    """Consumes all of queue 0, and saves the offsets."""
    consumer = Consumer(orderly=True, message_model=ffi.MessageModel.BROADCASTING)
    # The consumer starts at the end of the queue, at an unknown time.
    while consumer.bodies.empty():
        send_to(0, 'early')
    send_to(0, 'last')
    while consumer.take(1) != ['last']:
        pass
    consumer.shutdown()


def same_queues():
    for number in range(8):
        send_to(number, str(number))


producer = started(client.Producer(topic, timeout=30000))
globals()[case.replace('-', '_')]()
os._exit(0)
