# SPDX-License-Identifier: Apache-2.0
"""Pop consumption with the SDK, which must behave the same on Apache's broker and on OrbitMQ's."""

from concurrent.futures import ThreadPoolExecutor

from harness import check, until, wire
from interop import popping

TIMEOUT_SECONDS = 180
# Long enough for an ack on a busy machine.
INVISIBLE_MS = 10000


def sdk_pop(context, report):
    if context.sdk_program != 'ours':
        return
    sdk = context.peer('sdk')
    cases = (
        ('a simple consumer gets only unacknowledged messages again', simple),
        ('a FIFO group gets a redelivery before the next message', fifo),
        ('a push consumer follows mode changes and dead-letters a message', push),
    )
    pairs = [context.servers(kind) for kind in sorted({'apache', context.kind})]
    # Run in parallel, because the cases mostly wait.
    with ThreadPoolExecutor(len(cases) * len(pairs)) as pool:
        for pair in pairs:
            for title, case in cases:
                pool.submit(report.case, 'sdk pops (%s): %s' % (pair.kind, title), case, sdk, pair)


def fill(pair, topic, *keys):
    """Sends one message per key. The key selects what the peer's `receive` command does with the message."""
    with wire.Connection(pair.broker) as broker:
        wire.create_topic(broker, topic, 1)
        for key in keys:
            reply = wire.send(broker, topic, b'job', {'KEYS': key, 'TAGS': 'BB' if key == 'other' else 'Aa'})
            check(reply.code == 0, 'a send failed', reply.remark)
    with wire.Connection(pair.namesrv) as namesrv:
        until(
            lambda: namesrv.call(105, {'topic': topic}).code == 0,
            TIMEOUT_SECONDS,
            'there is a route for ' + topic,
        )


def begin(sdk, pair, command, topic, **more):
    more.update(namesrv=pair.namesrv, topic=topic, group=topic, invisible_ms=INVISIBLE_MS)
    return sdk.begin(command, **more)


def seen(job):
    return ['%s/%d' % (event['key'], event['reconsume']) for event in job.of('received')]


def await_seen(job, what):
    job.until(lambda job: what in seen(job) or job.of('error'), TIMEOUT_SECONDS, what)


def simple(sdk, pair):
    fill(pair, 'PopSimple', 'ack', 'other', 'renew', 'return', 'background')
    job = begin(sdk, pair, 'receive', 'PopSimple', expression='Aa')
    await_seen(job, 'return/1')
    # Once this message is redelivered, any message whose ack was lost has been redelivered too.
    fill(pair, 'PopSimple', 'outlast')
    await_seen(job, 'outlast/1')
    job.stop()
    expected = ['ack/0', 'renew/0', 'return/0', 'background/0', 'return/1', 'outlast/0', 'outlast/1']
    check(sorted(seen(job)) == sorted(expected), 'wrong deliveries', seen(job))
    check({event['topic'] for event in job.of('received')} == {'PopSimple'}, 'wrong topic', job.events)


def fifo(sdk, pair):
    fill(pair, 'PopFifo', 'renew', 'return', 'other', 'background', 'ack')
    job = begin(sdk, pair, 'receive', 'PopFifo', expression='Aa', fifo='on', count=1)
    await_seen(job, 'ack/0')
    job.stop()
    expected = ['renew/0', 'return/0', 'return/1', 'background/0', 'ack/0']
    check(seen(job) == expected, 'wrong order', seen(job))


def push(sdk, pair):
    topic = 'PopPush'
    fill(pair, topic)
    job = begin(
        sdk, pair, 'consume', topic, pop='on', fail='on', max_reconsume=1, timeout_ms=5000 * TIMEOUT_SECONDS
    )

    def has_queue(queue_id):
        def is_last(job):
            return any(event['queues'].endswith(':%d' % queue_id) for event in job.of('assigned')[-1:])

        job.until(is_last, TIMEOUT_SECONDS, 'queue %d' % queue_id)

    has_queue(0)
    popping.set_mode(pair.broker, topic, topic, 'POP')
    has_queue(-1)
    fill(pair, topic, 'popped')
    check(popping.dead_letters(pair.broker, topic) == ['popped'], 'wrong dead letters')
    await_seen(job, 'popped/1')
    check(seen(job) == ['popped/0', 'popped/1'], 'wrong deliveries', seen(job))
    popping.set_mode(pair.broker, topic, topic, 'PULL')
    has_queue(0)
    fill(pair, topic, 'pulled')
    await_seen(job, 'pulled/0')
    job.stop()
