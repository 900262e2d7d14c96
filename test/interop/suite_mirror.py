# SPDX-License-Identifier: Apache-2.0
"""mqadmin mirror from Apache's broker to OrbitMQ's, and back."""

import json
import os

from harness import Sandbox, check, until, wire
from harness.sites import QUERY_OFFSET, UPDATE_GROUP, UPDATE_OFFSET, Admin, Link

TOPIC, GROUP, COUNT = 'Mirrored', 'mirrored', 300


def mirror(context, report):
    if context.kind == 'ours':
        report.case('mirror: messages and offsets, from Apache and back', round_trip, context)


def seen_by_consumers(connection):
    wanted = ('UNIQ_KEY', 'TAGS', 'KEYS', 'user')
    return [(record['body'], record['bornTimestamp'], record['flag'], *map(record['properties'].get, wanted))
            for record in wire.read_queue(connection, TOPIC, 'TOOLS_CONSUMER')]


def fill(connection, first, end):
    for number in range(first, end):
        pairs = {'UNIQ_KEY': f'id{number // 2}', 'TAGS': 'tag', 'KEYS': f'key{number}', 'user': '值'}
        reply = wire.send(connection, TOPIC, b'%d' % number, pairs, bornTimestamp=1000 + number, flag=number)
        check(reply.code == 0, 'the send failed', reply)
    until(lambda: len(seen_by_consumers(connection)) == end)


def round_trip(context):
    apache, ours = context.servers('apache'), context.servers('ours')
    work = os.path.join(context.work, 'mirror')
    os.makedirs(work)
    admin = Admin(Sandbox(work), os.path.join(context.build, 'bin', 'mqadmin'))
    for name, pair in (('apache', apache), ('ours', ours)):
        admin.run('context', 'set', name, pair.namesrv)
    there, back = Link(admin, 'apache', 'ours', TOPIC), Link(admin, 'ours', 'apache', TOPIC)
    queue = {'consumerGroup': GROUP, 'topic': TOPIC, 'queueId': 0}
    with wire.Connection(apache.broker) as source, wire.Connection(ours.broker) as target:
        admin.run('updateTopic', '--context', 'apache', '-b', apache.broker, '-t', TOPIC, '-r', 2, '-w', 2)
        until(lambda: admin.call('topicRoute', '--context', 'apache', '-t', TOPIC).returncode == 0)
        fill(source, 0, COUNT)
        source.call(UPDATE_GROUP, {}, json.dumps({'groupName': GROUP}).encode())
        source.call(UPDATE_OFFSET, {**queue, 'commitOffset': 120})
        there.once()
        check(seen_by_consumers(target) == seen_by_consumers(source), 'the copies differ')
        check(target.call(QUERY_OFFSET, queue).ext.get('offset') == '120', 'the offset was not carried')
        fill(target, COUNT, COUNT + 50)
        target.call(UPDATE_OFFSET, {**queue, 'commitOffset': COUNT + 10})
        back.once()
        there.once()
        check(len(seen_by_consumers(target)) == COUNT + 50, 'messages have looped')
        check(seen_by_consumers(source) == seen_by_consumers(target), "the copies on Apache's broker differ")
        back.run('move', '-g', GROUP)
        moved = source.call(QUERY_OFFSET, queue)
        check(moved.ext.get('offset') == str(COUNT + 10), 'the group was not moved back', moved)
