# SPDX-License-Identifier: Apache-2.0
"""A topic of type BatchCQ: every client sends batches to it and receives individual messages."""

from harness import check, until, wire
from interop.suite_clients import COUNT

NAMES = ('java-5.5.0', 'java-4.9.7', 'go', 'sdk')
TOPIC = 'InnerBatches'


def batches(context, report):
    pair = context.servers('ours')
    context.begin_peers(*NAMES)
    report.case('BatchCQ: the batches of Java 5.5.0 and the SDK become one record each', fill, context, pair)
    for name in NAMES:
        report.case('BatchCQ, %s: receives each message' % name, consume, context, pair, name, NAMES, 1)
    for name in ('java-5.5.0', 'sdk'):
        report.case('BatchCQ, %s: filters by tag and retries' % name, consume, context, pair, name, [name], 2)
    pair, title = context.servers('apache'), 'BatchCQ, Apache servers, sdk: '
    report.case(title + 'its batch becomes one record', fill, context, pair, ['sdk'])
    report.case(title + 'receives each message', consume, context, pair, 'sdk', ['sdk'], 1)


def fill(context, pair, senders=NAMES):
    with wire.Connection(pair.broker) as broker, wire.Connection(pair.namesrv) as namesrv:
        check(
            wire.create_topic(broker, TOPIC, 1, attributes='+queue.type=BatchCQ').code == 0,
            'cannot create the topic',
        )
        empty = broker.call(31, {'topic': TOPIC, 'queueId': 0})
        check(empty.ext.get('offset') == '-1', 'wrong minimum offset of an empty queue', empty)
        until(lambda: namesrv.call(105, {'topic': TOPIC}).code == 0, 60, 'the topic has a route')
        where = {'namesrv': pair.namesrv, 'group': 'P-batches', 'topic': TOPIC}
        for name in senders:
            job = context.peer(name).begin('send', mode='batch', count=COUNT, prefix=name, tag=name, **where)
            job.wait()
            ids = job.of('batch')[0]['offsetMsgId'].split(',')
            check(
                len(ids) == (1 if name in ('java-5.5.0', 'sdk') else COUNT),
                'wrong number of offset ids from ' + name,
                ids,
            )


def consume(context, pair, name, senders, times):
    keys = sorted('%s-%d' % (sender, at) for sender in senders for at in list(range(COUNT)) * times)
    options = {'expression': senders[0], 'fail': 'on', 'max_reconsume': 1} if times > 1 else {}
    options.update(
        group='batches-%s-%d' % (name.replace('.', '-'), times), expect=len(keys), timeout_ms=90000
    )
    events = context.peer(name).run('consume', seconds=120, namesrv=pair.namesrv, topic=TOPIC, **options)
    got = sorted(event['key'] for event in events if event['event'] == 'received')
    check(got == keys, 'the received messages differ from the sent ones', got)
