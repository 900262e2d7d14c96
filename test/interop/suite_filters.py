# SPDX-License-Identifier: Apache-2.0
"""SQL92 filters: Java clients and the SDK against OrbitMQ, the SDK against Apache, and a differential test.
"""

from harness import check, until, wire
from interop import sql_differential
from interop.suite_clients import SERVERS

CONDITION = "TAGS IN ('paid', 'sent') AND n BETWEEN 2 AND 7 AND city NOT STARTSWITH 'L''A'"
# (properties, matches). The last message matches, so receiving it shows that all earlier ones were filtered.
MESSAGES = (
    ({'TAGS': 'paid', 'n': '2', 'city': 'Rome'}, True),
    ({'TAGS': 'lost', 'n': '3', 'city': 'Rome'}, False),
    ({'TAGS': 'paid', 'n': '3.5', 'city': 'Rome'}, False),
    ({'TAGS': 'paid', 'n': '4', 'city': "L'Aquila"}, False),
    ({'TAGS': 'paid', 'city': 'Rome'}, False),
    ({'TAGS': 'sent', 'n': '7', 'city': '杭州'}, True),
)


def filters(context, report):
    title = "100,000 random conditions: OrbitMQ's filter agrees with Apache's"
    report.case(title, sql_differential.compare, context.build, context.peer_directory)
    pair = context.servers()
    for name in ('java-5.5.0', 'java-4.9.7', 'sdk'):
        title = '%s, %s: ' % (SERVERS[pair.kind], name)
        report.case(title + 'a condition filters old and new messages', selects_matching, context, pair, name)
        report.case(
            title + "an invalid condition fails the consumer's startup", rejects_invalid, context, pair, name
        )
        if pair.kind != 'apache':
            report.case(title + 'a rollout that widens a filter skips nothing', rollout, context, pair, name)
    if context.sdk_program == 'ours':
        report.case(
            'Apache servers, sdk: logs that filters are off, then recovers', filters_disabled, context
        )


def set_property_filter(pair, value):
    with wire.Connection(pair.broker) as broker:
        check(
            broker.call(25, {}, b'enablePropertyFilter=' + value).code == 0, 'cannot set enablePropertyFilter'
        )


def fill(pair, topic, prefix):
    """Sends MESSAGES; returns the keys of those that match."""
    with wire.Connection(pair.broker) as broker:
        wire.create_topic(broker, topic, 1)
        for at, (properties, _) in enumerate(MESSAGES):
            reply = wire.send(broker, topic, b'order', {**properties, 'KEYS': prefix + str(at)})
            check(reply.code == 0, 'a send failed', reply.remark)
    with wire.Connection(pair.namesrv) as namesrv:
        until(lambda: namesrv.call(105, {'topic': topic}).code == 0, 60, 'there is a route for ' + topic)
    return [prefix + str(at) for at, (_, matches) in enumerate(MESSAGES) if matches]


def subscribe(context, pair, name, topic, condition=CONDITION):
    # The peer protocol splits on spaces, so replace them with SQL comments.
    where = {'namesrv': pair.namesrv, 'group': topic, 'topic': topic}
    return context.peer(name).begin('consume', sql=condition.replace(' ', '/**/'), timeout_ms=180000, **where)


def receive(job, pair, topic, keys):
    job.until(lambda job: len(job.of('received')) >= len(keys), 60, 'the old messages')
    keys += fill(pair, topic, 'new')
    job.until(lambda job: len(job.of('received')) >= len(keys), 60, 'the new messages').stop()
    got = sorted(event['key'] for event in job.of('received'))
    check(got == sorted(keys), 'the received messages differ from the matching ones', got)


def selects_matching(context, pair, name):
    if pair.kind == 'apache':
        set_property_filter(pair, b'true')
    topic = 'Sql-' + name.replace('.', '-')
    keys = fill(pair, topic, 'old')
    receive(subscribe(context, pair, name, topic), pair, topic, keys)


def rollout(context, pair, name):
    topic, queues = 'Rollout-' + name.replace('.', '-'), range(4)
    with wire.Connection(pair.broker) as broker, wire.Connection(pair.namesrv) as namesrv:
        wire.create_topic(broker, topic, len(queues))
        until(lambda: namesrv.call(105, {'topic': topic}).code == 0, 60, 'there is a route for ' + topic)
        where = {'namesrv': pair.namesrv, 'group': topic, 'topic': topic, 'timeout_ms': 180000}
        old, new = (context.peer(name).begin('consume', expression=tags, **where)
                    for tags in ('paid', 'paid||refunded'))

        def received(job):
            return {event['key'] for event in job.of('received')}

        until(lambda: b'filterHold@' + topic.encode() in broker.call(28, {}).body, 60, 'both are members')
        # The member that joined first has all queues until it has rebalanced.
        for job in (old, new):
            job.until(lambda job: [event['queues'].count(':') for event in job.of('assigned')[-1:]] == [2],
                      60, 'its half of the queues')
        for tag in ('paid', 'refunded'):
            for queue in queues:
                properties = {'TAGS': tag, 'KEYS': f'{tag}{queue}'}
                reply = wire.send(broker, topic, b'order', properties, queueId=queue)
                check(reply.code == 0, 'a send failed', reply.remark)
    until(lambda: received(old) and any('refunded' in key for key in received(new)), 60, 'both consume')
    old.stop()
    refunds = {f'refunded{queue}' for queue in queues}
    new.until(lambda job: refunds <= received(job), 60, 'all refunds').stop()


def rejects_invalid(context, pair, name):
    job = subscribe(context, pair, name, 'Sql-' + name.replace('.', '-'), 'n>>1')
    text = job.until(lambda job: job.of('error'), 60, 'the rejection').of('error')[0]['text']
    check(pair.kind == 'apache' or 'position 3' in text, 'the error does not include the position', text)


def filters_disabled(context):
    pair = context.servers('apache')
    set_property_filter(pair, b'false')
    keys = fill(pair, 'Sql-off', 'old')
    job = subscribe(context, pair, 'sdk', 'Sql-off')
    until(
        lambda: 'enablePropertyFilter=true' in job.peer.tail(), 60, 'the SDK logs the option to enable'
    )
    set_property_filter(pair, b'true')
    receive(job, pair, 'Sql-off', keys)
