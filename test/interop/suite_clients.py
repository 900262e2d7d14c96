# SPDX-License-Identifier: Apache-2.0
"""Sending in every mode, consuming, and retrying into the dead-letter queue, for any client and server."""

import collections

from harness import check, until, wire
from interop import peers, popping

MODES = ('sync', 'async', 'oneway', 'batch', 'compressed')
COUNT = 8
SERVERS = {'ours': 'OrbitMQ servers', 'apache': 'Apache servers'}
TAGGED = 4
RETRY_MESSAGES, RETRY_TIMES = 2, 2


def clients(context, report):
    """The official clients against the servers under test."""
    matrix(context, report, context.servers(), 'clients', ('java-5.5.0', 'java-4.9.7', 'go'))


def sdk(context, report):
    """The SDK against Apache's servers, exchanging messages with the Java client."""
    matrix(context, report, context.servers('apache'), 'sdk', ('sdk', 'java-5.5.0'))


def matrix(context, report, pair, suite, names):
    """Every client sends to one topic, then consumes the messages of all clients."""
    context.begin_peers(*names)
    topic, expected = 'Interop-' + suite, {}
    for name in names:
        title = '%s, %s: ' % (SERVERS[pair.kind], name)
        for mode in MODES:
            report.case(title + 'send ' + mode, send, context, pair, name, topic, mode, expected)
        report.case(
            title + 'send with another tag', send, context, pair, name, topic, 'sync', expected, 'TagB'
        )
    for name in names:
        title, group = '%s, %s: ' % (SERVERS[pair.kind], name), '%s-%s' % (suite, name.replace('.', '-'))
        report.case(
            title + 'consume everything once', consume, context, pair, name, topic, group, dict(expected)
        )
        report.case(
            title + 'consume one tag', consume_tag, context, pair, name, topic, group + '-tag', dict(expected)
        )
        report.case(title + 'retry into the dead-letter queue', retry, context, pair, name, group)
        if pair.kind == 'ours':
            report.case(title + "the group's retry limit applies", group_retry, context, pair, name, group)
        report.case(title + 'the load command reports results', measure, context, pair, name, suite)


def measure(context, pair, name, suite):
    """Smoke test of the `load` command that bench/sdk uses. The measured values are ignored."""
    where = {'namesrv': pair.namesrv, 'group': 'load-%s-%s' % (suite, name.replace('.', '-'))}
    where['topic'] = where['group']
    for mode, metric in (('async', 'cpu_ns'), ('sync', 'rate'), ('latency', 'p99_us')):
        events = context.peer(name).run('load', mode=mode, count=20, width=2, **where)
        check(events[-1][metric] >= 0, '%s: %s' % (mode, events[-1]))
        where['topic'] += 'x'


def send(context, pair, name, topic, mode, expected, tag='TagA'):
    """Sends messages, checks every result, and adds them to `expected` as key -> (body, tag)."""
    count = TAGGED if tag == 'TagB' else COUNT
    prefix = '%s-%s-%s' % (name, mode, tag)
    events = context.peer(name).run(
        'send',
        namesrv=pair.namesrv,
        group='P-' + name.replace('.', '-'),
        topic=topic,
        mode=mode,
        count=count,
        prefix=prefix,
        tag=tag,
    )
    keys = ['%s-%d' % (prefix, at) for at in range(count)]
    expected.update({key: (peers.body_of(key, mode), tag) for key in keys})
    check(not [event for event in events if event['event'] == 'failed'], 'a send failed', events)
    done = events[-1]
    check(
        done['event'] == 'done' and done['sent'] == count, 'fewer than %d messages were sent' % count, events
    )
    if mode == 'batch':
        batch = [event for event in events if event['event'] == 'batch']
        check(len(batch) == 1 and batch[0]['status'] == 'SEND_OK', 'the batch was not stored', events)
        ids = batch[0]['offsetMsgId'].split(',')
        check(
            len(set(ids)) == count,
            'the response has %d offset ids for %d messages' % (len(set(ids)), count),
            ids,
        )
    elif mode != 'oneway':
        sent = [event for event in events if event['event'] == 'sent']
        check(sorted(event['key'] for event in sent) == sorted(keys), 'expected one result per message', sent)
        check(all(event['status'] == 'SEND_OK' for event in sent), 'not every status is SEND_OK', sent)
        check(len({event['offsetMsgId'] for event in sent}) == count, 'offset ids are not unique', sent)
        check(
            len({(event['queue'], event['offset']) for event in sent}) == count,
            'two results have the same queue and offset',
            sent,
        )


def consume(context, pair, name, topic, group, expected):
    check(expected, 'nothing was sent')
    events = context.peer(name).run(
        'consume', namesrv=pair.namesrv, group=group, topic=topic, expect=len(expected), timeout_ms=40000
    )
    check_received(events, expected)


def consume_tag(context, pair, name, topic, group, expected):
    wanted = {key: value for key, value in expected.items() if value[1] == 'TagB'}
    check(wanted, 'nothing was sent')
    events = context.peer(name).run(
        'consume',
        namesrv=pair.namesrv,
        group=group,
        topic=topic,
        expression='TagB',
        expect=len(wanted),
        timeout_ms=40000,
    )
    check_received(events, wanted)


def check_received(events, expected):
    received = [event for event in events if event['event'] == 'received']
    times = collections.Counter(event['key'] for event in received)
    missing, duplicates = set(expected) - set(times), [key for key, count in times.items() if count > 1]
    check(
        not missing, '%d of %d messages did not arrive' % (len(missing), len(expected)), sorted(missing)[:10]
    )
    check(not duplicates, 'delivered twice', duplicates[:10])
    check(set(times) == set(expected), 'delivered, but not sent', sorted(set(times) - set(expected))[:10])
    for event in received:
        body, tag = expected[event['key']]
        check(
            event['crc'] == peers.crc(body) and event['size'] == len(body), 'a body changed in transit', event
        )
        check(event['tag'] == tag and event['reconsume'] == 0, 'wrong tag or reconsume count', event)


def group_retry(context, pair, name, group):
    popping.create_group(pair.broker, group + '-tag', retryMaxTimes=RETRY_TIMES)
    retry(context, pair, name, group + '-tag', client_limit=-1)


def retry(context, pair, name, group, client_limit=RETRY_TIMES):
    """Fails every delivery until the message reaches the dead-letter queue.

    The group must have consumed before, because a client discovers a new retry topic only when it polls its
    routes (every 30 s).
    """
    client, topic = context.peer(name), 'Retry-' + group
    client.run(
        'send',
        namesrv=pair.namesrv,
        group='P-' + name.replace('.', '-'),
        topic=topic,
        count=RETRY_MESSAGES,
        prefix='retry-' + name,
    )
    job = client.begin(
        'consume',
        namesrv=pair.namesrv,
        group=group,
        topic=topic,
        fail='on',
        max_reconsume=client_limit,
        timeout_ms=60000,
    )
    total = RETRY_MESSAGES * (RETRY_TIMES + 1)
    job.until(lambda job: len(job.of('received')) >= total, 50, '%d deliveries' % total)
    dead = until(
        lambda: dead_letters(pair.broker, group), 20, 'the dead-letter queue of %s has all messages' % group
    )
    job.stop()
    deliveries = collections.Counter((event['key'], event['reconsume']) for event in job.of('received'))
    keys = ['retry-%s-%d' % (name, at) for at in range(RETRY_MESSAGES)]
    expected = collections.Counter((key, at) for key in keys for at in range(RETRY_TIMES + 1))
    check(deliveries == expected, 'the reconsume counts are not 0, 1, 2 for each message', dict(deliveries))
    check(
        sorted(record['properties'].get('KEYS') for record in dead) == keys, 'wrong dead letters', dead
    )
    for record in dead:
        check(
            record['body'] == peers.body_of(record['properties']['KEYS']),
            'a dead letter has the wrong body',
            record,
        )
        check(
            record['properties'].get('RETRY_TOPIC') == topic, 'a dead letter lost its original topic', record
        )


def dead_letters(broker, group):
    """Returns the records in the dead-letter queue, or None until all have arrived."""
    with wire.Connection(broker) as connection:
        reply = connection.call(11, wire.pull_header('%DLQ%' + group, group))
    records = wire.parse_records(reply.body)[0] if reply.code == 0 else []
    return records if len(records) >= RETRY_MESSAGES else None
