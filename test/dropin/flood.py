# SPDX-License-Identifier: Apache-2.0
"""Sends messages while a broker stops or is killed, and verifies that the acknowledged ones survive."""

import threading

from dropin import snapshot
from harness import check, until, wire

TOPIC, QUEUES = 'DropFlood', 2
SENDERS = 3
MIN_ACKS = 200  # Roughly one 128 KiB segment.
PADDING = 'x' * 400


class Flood:
    """Sends over several connections until stop() is called or the broker exits.

    acknowledged() maps each acknowledged key to its (queue, offset).
    """

    def __init__(self, broker, name):
        self._broker, self._name, self._stopped = broker, name, threading.Event()
        self._lock, self._acknowledged = threading.Lock(), {}
        self._threads = [threading.Thread(target=self._send, args=(at,)) for at in range(SENDERS)]
        for thread in self._threads:
            thread.start()

    def acknowledged(self):
        with self._lock:
            return dict(self._acknowledged)

    def await_acks(self):
        until(lambda: len(self.acknowledged()) >= MIN_ACKS, 30, 'enough messages are acknowledged')
        return self.acknowledged()

    def stop(self):
        self._stopped.set()
        for thread in self._threads:
            thread.join(30)
        return self.acknowledged()

    def _send(self, sender):
        try:
            with self._broker.connect() as connection:
                number = 0
                while not self._stopped.is_set():
                    number += 1
                    key = '%s-%d-%d' % (self._name, sender, number)
                    reply = connection.call(310, header(key, number % QUEUES), body_of(key))
                    if reply.code == 0:
                        position = (int(reply.ext['queueId']), int(reply.ext['queueOffset']))
                        with self._lock:
                            self._acknowledged[key] = position
        except (OSError, EOFError):
            pass  # Expected: the test kills the broker during sends.


def header(key, queue):
    ext = {'a': 'DropFlooder', 'b': TOPIC, 'c': 'TBW102', 'd': QUEUES, 'e': queue, 'f': 0, 'g': 1, 'h': 0}
    return dict(ext, i=wire.properties({'KEYS': key}), j=0, k='false', m='false')


def body_of(key):
    return (key + PADDING).encode()


def check_kept(broker, acknowledged):
    """Checks that every acknowledged message is at its reported offset, with no gaps or duplicates."""
    check(acknowledged, 'nothing was acknowledged')
    positions, keys = {}, []
    with broker.connect() as connection:
        for queue in range(QUEUES):
            where = {'topic': TOPIC, 'queueId': queue}
            begin, end = (int(connection.call(code, where).ext['offset']) for code in (31, 30))
            check(begin == 0, 'queue %d does not start at offset 0' % queue, begin)
            at = begin
            while at < end:
                reply = connection.call(11, snapshot.pull_header(TOPIC, queue, at, 32))
                check(
                    reply.code == 0, 'queue %d returns nothing at offset %d of %d' % (queue, at, end), reply
                )
                for record in wire.parse_records(reply.body)[0]:
                    check(
                        record['queueOffset'] == at, 'queue %d has a gap at offset %d' % (queue, at), record
                    )
                    check(record['crc'] == wire.crc(record['body']), 'body CRC mismatch', record)
                    key, at = record['properties']['KEYS'], at + 1
                    check(record['body'] == body_of(key), 'wrong body', record)
                    positions[key] = (queue, record['queueOffset'])
                    keys.append(key)
    check(
        len(keys) == len(positions),
        'stored twice',
        sorted(key for key in positions if keys.count(key) > 1)[:9],
    )
    lost = {key: position for key, position in acknowledged.items() if positions.get(key) != position}
    text = '%d of %d acknowledged messages are lost' % (len(lost), len(acknowledged))
    check(not lost, text, sorted(lost)[:9])
