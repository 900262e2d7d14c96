# SPDX-License-Identifier: Apache-2.0
"""Raw requests for the tests of pop. `broker` is an address."""

import json

import wire
from report import check, wait_until

POP, ACK, CHANGE, ACK_BATCH = 200050, 200051, 200053, 200151
PEEK, NOTIFICATION, POLLING_INFO = 200052, 200054, 200055
NOTHING = (19, 210)
PATIENCE = 90


def ask(broker, code, header=None, body=None, accepted=(0,)):
    with wire.Connection(broker) as connection:
        reply = connection.call(code, header, json.dumps(body).encode() if body else b'', timeout=PATIENCE)
    check(reply.code in accepted, 'request %d is refused' % code, header, body, reply)
    return reply


def make_group(broker, group, **settings):
    ask(broker, 200, body={'groupName': group, **settings})


def set_mode(broker, topic, group, mode='POP', share=0):
    ask(broker, 401, body={'topic': topic, 'consumerGroup': group, 'mode': mode, 'popShareQueueNum': share})


def end_of(broker, topic, queue=0):
    return int(ask(broker, 30, {'topic': topic, 'queueId': queue}).ext['offset'])


def await_committed(broker, topic, group, queues):
    """Waits until the group's offsets are at the end. On our broker everything is acknowledged then."""

    def behind(queue):
        header = {'topic': topic, 'consumerGroup': group, 'queueId': queue}
        offset = ask(broker, 14, header, accepted=(0, 22)).ext.get('offset', 0)
        return end_of(broker, topic, queue) - int(offset)

    wait_until(lambda: not any(map(behind, range(queues))), PATIENCE, group + ' has committed everything')


def dead_letters(broker, group):
    """Their keys, once there is one."""
    wait_until(lambda: end_of(broker, '%DLQ%' + group), PATIENCE, group + ' has a dead letter')
    with wire.Connection(broker) as connection:
        records = wire.read_queue(connection, '%DLQ%' + group, 'TOOLS_CONSUMER')
    return [record['properties']['KEYS'] for record in records]
