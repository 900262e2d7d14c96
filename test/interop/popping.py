# SPDX-License-Identifier: Apache-2.0
"""Raw requests for the pop tests. `broker` is an address."""

import json

from harness import check, until, wire

POP, ACK, CHANGE, ACK_BATCH = 200050, 200051, 200053, 200151
PEEK, NOTIFICATION, POLLING_INFO = 200052, 200054, 200055
NOTHING = (19, 210)
TIMEOUT_SECONDS = 90


def call(broker, code, header=None, body=None, accepted=(0,)):
    with wire.Connection(broker) as connection:
        reply = connection.call(
            code, header, json.dumps(body).encode() if body else b'', timeout=TIMEOUT_SECONDS
        )
    check(reply.code in accepted, 'request %d was rejected' % code, header, body, reply)
    return reply


def create_group(broker, group, **settings):
    call(broker, 200, body={'groupName': group, **settings})


def set_mode(broker, topic, group, mode='POP', share=0):
    call(broker, 401, body={'topic': topic, 'consumerGroup': group, 'mode': mode, 'popShareQueueNum': share})


def end_of(broker, topic, queue=0):
    return int(call(broker, 30, {'topic': topic, 'queueId': queue}).ext['offset'])


def committed_offset(broker, topic, group, queue=0):
    """Returns 0 if the group has not committed an offset."""
    header = {'topic': topic, 'consumerGroup': group, 'queueId': queue}
    return int(call(broker, 14, header, accepted=(0, 22)).ext.get('offset', 0))


def await_committed(broker, topic, group, queues):
    """Waits until the group has committed the end of every queue. On OrbitMQ, all messages are then acked."""

    def behind(queue):
        offset = committed_offset(broker, topic, group, queue)
        return end_of(broker, topic, queue) - offset

    until(
        lambda: not any(map(behind, range(queues))), TIMEOUT_SECONDS, group + ' has committed everything'
    )


def dead_letters(broker, group):
    """Waits for the group's first dead letter, then returns the keys of all of them."""
    until(lambda: end_of(broker, '%DLQ%' + group), TIMEOUT_SECONDS, group + ' has a dead letter')
    with wire.Connection(broker) as connection:
        records = wire.read_queue(connection, '%DLQ%' + group, 'TOOLS_CONSUMER')
    return [record['properties']['KEYS'] for record in records]
