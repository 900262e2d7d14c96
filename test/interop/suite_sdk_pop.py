# SPDX-License-Identifier: Apache-2.0
"""Our SDK pops, with the same results at Apache's broker and at ours."""

from concurrent.futures import ThreadPoolExecutor

import popping
import wire
from report import check, wait_until

PATIENCE = 180
# Long enough for an ack on a machine under load.
INVISIBLE_MS = 10000


def sdk_pop(context, report):
    if context.sdk_program != 'ours':
        return
    sdk = context.peer('sdk')
    cases = (
        ('a simple consumer gets again only what it has not acknowledged', simple),
        ('a FIFO group gets a message again before the next one', fifo),
        ('a push consumer follows the mode, and makes a dead letter', push),
    )
    pairs = [context.servers(kind) for kind in sorted({'apache', context.kind})]
    # Side by side, because they mostly wait.
    with ThreadPoolExecutor(len(cases) * len(pairs)) as pool:
        for pair in pairs:
            for title, case in cases:
                pool.submit(report.case, 'sdk pops (%s): %s' % (pair.kind, title), case, sdk, pair)


def fill(pair, topic, *keys):
    """The key of a message tells the command `receive` what to do with it."""
    with wire.Connection(pair.broker) as broker:
        wire.create_topic(broker, topic, 1)
        for key in keys:
            reply = wire.send(broker, topic, b'job', {'KEYS': key, 'TAGS': 'BB' if key == 'other' else 'Aa'})
            check(reply.code == 0, 'a send failed', reply.remark)
    with wire.Connection(pair.namesrv) as namesrv:
        wait_until(lambda: namesrv.call(105, {'topic': topic}).code == 0, PATIENCE, 'the route of ' + topic)


def begin(sdk, pair, command, topic, **more):
    more.update(namesrv=pair.namesrv, topic=topic, group=topic, invisible_ms=INVISIBLE_MS)
    return sdk.begin(command, **more)


def seen(job):
    return ['%s/%d' % (event['key'], event['reconsume']) for event in job.of('received')]


def await_seen(job, what):
    job.until(lambda job: what in seen(job) or job.of('error'), PATIENCE, what)


def simple(sdk, pair):
    fill(pair, 'PopSimple', 'ack', 'other', 'renew', 'return', 'background')
    job = begin(sdk, pair, 'receive', 'PopSimple', expression='Aa')
    await_seen(job, 'return/1')
    # When this one has come again, so has any whose ack had no effect.
    fill(pair, 'PopSimple', 'outlast')
    await_seen(job, 'outlast/1')
    job.stop()
    expected = ['ack/0', 'renew/0', 'return/0', 'background/0', 'return/1', 'outlast/0', 'outlast/1']
    check(sorted(seen(job)) == sorted(expected), 'other deliveries', seen(job))
    check({event['topic'] for event in job.of('received')} == {'PopSimple'}, 'another topic', job.events)


def fifo(sdk, pair):
    fill(pair, 'PopFifo', 'renew', 'return', 'other', 'background', 'ack')
    job = begin(sdk, pair, 'receive', 'PopFifo', expression='Aa', fifo='on', count=1)
    await_seen(job, 'ack/0')
    job.stop()
    expected = ['renew/0', 'return/0', 'return/1', 'background/0', 'ack/0']
    check(seen(job) == expected, 'another order', seen(job))


def push(sdk, pair):
    topic = 'PopPush'
    fill(pair, topic)
    job = begin(sdk, pair, 'consume', topic, pop='on', fail='on', max_reconsume=1, timeout_ms=5000 * PATIENCE)

    def has_queue(queue_id):
        def is_last(job):
            return any(event['queues'].endswith(':%d' % queue_id) for event in job.of('assigned')[-1:])

        job.until(is_last, PATIENCE, 'queue %d' % queue_id)

    has_queue(0)
    popping.set_mode(pair.broker, topic, topic, 'POP')
    has_queue(-1)
    fill(pair, topic, 'popped')
    check(popping.dead_letters(pair.broker, topic) == ['popped'], 'other dead letters')
    await_seen(job, 'popped/1')
    check(seen(job) == ['popped/0', 'popped/1'], 'other deliveries', seen(job))
    popping.set_mode(pair.broker, topic, topic, 'PULL')
    has_queue(0)
    fill(pair, topic, 'pulled')
    await_seen(job, 'pulled/0')
    job.stop()
