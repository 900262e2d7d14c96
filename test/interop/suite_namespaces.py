# SPDX-License-Identifier: Apache-2.0
"""Namespaces: the Java client and the SDK map a name to the same topic and group."""

from harness import check, until, wire
from interop.suite_clients import SERVERS
from interop.suite_ordered import BOTH, JAVA, Topic


def namespaces(context, report):
    context.begin_peers(*BOTH)
    for kind, sender, receiver in (('ours', JAVA, 'sdk'), ('apache', 'sdk', JAVA)):
        context.servers(kind)
        title = 'namespaces, %s: %s sends and %s consumes' % (SERVERS[kind], sender, receiver)
        report.case(title, exchange, context, kind, sender, receiver)


def exchange(context, kind, sender, receiver):
    topic = Topic(context, kind, 'blue%Shared', 1)
    where = {'namesrv': topic.pair.namesrv, 'namespace': 'blue', 'topic': 'Shared', 'group': 'Shared'}
    context.peer(sender).run('send', **where, count=2, prefix='m')
    job = context.peer(receiver).begin('consume', **where, expect=2, timeout_ms=90000)
    job.wait(120)
    received = sorted((event['topic'], event['key']) for event in job.of('received'))
    check(received == [('Shared', 'm-0'), ('Shared', 'm-1')], 'wrong messages', job.events)

    def committed():
        query = {'consumerGroup': topic.name, 'topic': topic.name, 'queueId': 0}
        with wire.Connection(topic.pair.broker) as broker:
            return int(broker.call(14, query).ext.get('offset', 0)) > 0

    until(committed, 30, 'the qualified group has committed an offset')
