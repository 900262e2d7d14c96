# SPDX-License-Identifier: Apache-2.0
"""Light message queues: the Java client and the SDK send to them and consume from them."""

from harness import check, until, wire
from interop.suite_clients import COUNT, SERVERS
from interop.suite_ordered import BOTH, JAVA, Topic


def light_queues(context, report):
    context.begin_peers(*BOTH)
    for kind, name in (('ours', JAVA), ('ours', 'sdk'), ('apache', 'sdk')):
        context.servers(kind)
        title = 'light queues, %s: Java and the SDK consume messages from %s' % (SERVERS[kind], name)
        report.case(title, exchange, context, kind, name)


def exchange(context, kind, name):
    topic = Topic(context, kind, 'Light-' + name.replace('.', '-'), 2)
    first, second = ('%LMQ%' + topic.name + end for end in ('-a', '-b'))
    where = {'namesrv': topic.pair.namesrv, 'group': topic.name}
    topic.send_to_each_queue()  # These messages must not appear in the light queues.
    light = first + ',' + second
    context.peer(name).run('send', **where, topic=topic.name, count=COUNT, prefix='m', light=light)
    keys = ['m-%d' % at for at in range(COUNT)]

    def stored(queue):
        with wire.Connection(topic.pair.broker) as broker:
            return [record['properties']['KEYS'] for record in wire.read_queue(broker, queue, 'Reader')]

    for queue in (first, second):
        until(lambda: stored(queue) == keys, 60, lambda: 'all are in %s: %s' % (queue, stored(queue)))
    where.update(topic=first, parent=topic.name, expect=COUNT, timeout_ms=90000)
    job = context.peer(JAVA).begin('consume', **where)
    where.update(topic=second, group=topic.name + '-sdk')
    sdk_job = context.peer('sdk').begin('consume', **where)
    job.wait(120)
    check(sorted(event['key'] for event in job.of('received')) == keys, 'wrong messages', job.events)
    sdk_job.wait(120)
    # Java reports the queues and offsets of the parent topic; the SDK reports those of the light queue.
    positions = sorted((event['queue'], event['offset'], event['key']) for event in sdk_job.of('received'))
    check(
        positions == [(0, at, key) for at, key in enumerate(keys)],
        'wrong messages or offsets',
        sdk_job.events,
    )
