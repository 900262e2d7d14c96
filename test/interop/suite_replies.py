# SPDX-License-Identifier: Apache-2.0
"""Request-reply between Java, Go and the SDK, on OrbitMQ's broker and on Apache's."""

from harness import check, until, wire
from interop.suite_later import NAMES, Part

CLIENTS = ('go', 'java-5.5.0', 'sdk')
# (mode, reply size). Replies of the second size are compressed. The Go peer has only one mode.
VARIANTS = (('sync', 5), ('async', 8192))


def replies(context, report):
    context.begin_peers(*CLIENTS)
    for kind in ('ours', 'apache'):
        Replies(context, context.servers(kind)).run(report)


class Replies(Part):
    def run(self, report):
        for responder in CLIENTS:
            topic = self.create_topic('Requests-' + responder.split('-')[0])
            names = [name for name in CLIENTS if self.pair.kind == 'ours' or 'sdk' in (name, responder)]
            # The Go client sends its first heartbeat one second after startup, and no broker can reach it
            # until then. It therefore sends its requests first, and the responder starts once the broker
            # knows the client.
            early = self._request('go', topic) if 'go' in names else []
            known = '%s: go is known before %s replies' % (NAMES[self.pair.kind], responder)
            if early:
                report.case(known, until, lambda: self._known('go', topic), 38,
                            "the broker has Go's heartbeats")
            job = self.context.peer(responder).begin('respond', **self.where(topic))
            self.request_count = 0
            for name in names:
                title = '%s: %s requests, %s replies' % (NAMES[self.pair.kind], name, responder)
                report.case(
                    title, self._check_replies, early if name == 'go' else self._request(name, topic), job
                )
            if responder == 'sdk':
                report.case(
                    self.title('a reply to a disconnected requester fails'),
                    self._requester_disconnected,
                    topic,
                    job,
                )
            job.stop()

    def _request(self, name, topic):
        peer, where = self.context.peer(name), dict(self.where(topic), group=name.split('-')[0] + topic)
        return [peer.begin('request', **where, mode=mode, size=size) for mode, size in VARIANTS]

    def _known(self, name, topic):
        with wire.Connection(self.pair.broker) as connection:
            return connection.call(204, {'producerGroup': name + topic}).body.count(b'clientId') == len(
                VARIANTS
            )

    def _check_replies(self, requesters, responder):
        self.request_count += len(requesters)
        responder.until(lambda job: len(job.events) >= self.request_count, 50, 'all replies')
        check(
            len(responder.of('replied')) == self.request_count,
            'not every request got a reply',
            responder.events,
        )
        for job, (_, size) in zip(requesters, VARIANTS):
            job.stop()
            check(job.of('reply')[0]['body'] == 'r' * size, 'wrong body', job.events)

    def _requester_disconnected(self, topic, responder):
        names = wire.properties({'CORRELATION_ID': '1', 'REPLY_TO_CLIENT': 'no-such-client'})
        header = dict(a='P', b=topic, c='TBW102', d=1, e=0, f=0, g=1, h=0, i=names)
        with wire.Connection(self.pair.broker) as connection:
            check(connection.call(310, header, b'5').code == 0, 'the request is not stored')
        failed = responder.until(lambda job: job.of('failed'), 40, 'a failure').of('failed')[0]
        check('the requester is not connected' in failed['text'], 'wrong error message', failed)
