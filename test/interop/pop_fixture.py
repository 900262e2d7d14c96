# SPDX-License-Identifier: Apache-2.0
"""The fixture of the cases in which a client pops, over remoting or gRPC."""

from harness import check, until, wire
from interop import peers, popping
from interop.popping import TIMEOUT_SECONDS
from interop.suite_cluster import route

QUEUES, RETRIES = 2, 2
FAST_RETRY_POLICY = {'type': 'CUSTOMIZED', 'customizedRetryPolicy': {'next': [1000] * 5}}


class Fixture:
    """The fixture of one case: a topic and a group with the same name."""

    def __init__(self, pair, name, client):
        self.pair, self.name, self.client = pair, name, client
        self.queues, self.ids, self.bodies = QUEUES, {}, {}  # The last two are by key.

    def create(self, kind='NORMAL', retries=RETRIES, queues=QUEUES, policy=FAST_RETRY_POLICY):
        """`kind` is the topic's message type, or None."""
        self.queues, attributes = queues, {'attributes': '+message.type=' + kind} if kind else {}
        with wire.Connection(self.pair.broker) as connection:
            reply = wire.create_topic(connection, self.name, queues, **attributes)
        check(reply.code == 0, 'cannot create the topic', reply)
        settings = {'retryMaxTimes': retries, 'groupRetryPolicy': policy}
        popping.create_group(self.pair.broker, self.name, consumeMessageOrderly=kind == 'FIFO', **settings)
        until(lambda: route(self.pair.namesrv, self.name), TIMEOUT_SECONDS, 'the topic has a route')

    def sent(self, job, count):
        """Waits until the job has sent `count` messages and returns their keys."""
        sent = await_events(job, 'sent', count)
        self.ids.update({event['key']: event['msgId'] for event in sent})
        return [event['key'] for event in sent]

    def finish(self, job, keys, extra_copies=False):
        """Stops a consumer after it has received exactly `keys`, repeats included. Returns the deliveries.

        With `extra_copies`, any of the keys may arrive more often."""
        await_events(job, 'received', len(keys))
        if extra_copies:
            job.until(lambda _: set(keys) <= set(keys_of(job.of('received'))), TIMEOUT_SECONDS, 'every key')
        popping.await_committed(self.pair.broker, self.name, self.name, self.queues)
        self.stop(job)
        received = job.of('received')
        compared = set if extra_copies else sorted
        check(compared(keys_of(received)) == compared(keys), 'wrong deliveries', keys_of(received), keys)
        for event in received:
            body = self.bodies.get(event['key'], peers.body_of(event['key']))
            wanted = (self.name, self.ids[event['key']], peers.crc(body))
            check((event['topic'], event['msgId'], event['crc']) == wanted, 'wrong message', event, wanted)
        return received

    def stop(self, job):
        job.stop(TIMEOUT_SECONDS)

    def dead_letters(self):
        return popping.dead_letters(self.pair.broker, self.name)


def await_events(job, name, count):
    job.until(
        lambda _: len(job.of(name)) >= count or job.of('error'), TIMEOUT_SECONDS, '%d x %s' % (count, name)
    )
    check(not job.of('error'), '"%s" failed' % job.line, job.of('error'))
    return job.of(name)


def keys_of(events):
    return [event['key'] for event in events]
