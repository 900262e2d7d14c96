# SPDX-License-Identifier: Apache-2.0
"""Request and reply between Java, Go and our SDK, at our broker and at Apache's."""

import wire
from report import check, wait_until
from suite_later import NAMES, Part

CLIENTS = ('go', 'java-5.5.0', 'sdk')
# Replies of the second size are compressed. The Go peer has one mode only.
FORMS = (('sync', 5), ('async', 8192))


def replies(context, report):
    context.begin_peers(*CLIENTS)
    for kind in ('ours', 'apache'):
        Replies(context, context.servers(kind)).run(report)


class Replies(Part):
    def run(self, report):
        for responder in CLIENTS:
            topic = self.make_topic('Requests-' + responder.split('-')[0])
            names = [name for name in CLIENTS if self.pair.kind == 'ours' or 'sdk' in (name, responder)]
            # The Go client sends its first heartbeat a second after its start, and no broker finds it
            # before. So it asks first, and the responder starts when it is known.
            early = self._ask('go', topic) if 'go' in names else []
            known = '%s: go is known before %s replies' % (NAMES[self.pair.kind], responder)
            if early:
                report.case(known, wait_until, lambda: self._known('go', topic), 38, 'heartbeats of go')
            job = self.context.peer(responder).begin('respond', **self.where(topic))
            self.asked = 0
            for name in names:
                title = '%s: %s asks, %s replies' % (NAMES[self.pair.kind], name, responder)
                report.case(title, self._answered, early if name == 'go' else self._ask(name, topic), job)
            if responder == 'sdk':
                report.case(self.title('a reply to a requester that is gone'), self._gone, topic, job)
            job.stop()

    def _ask(self, name, topic):
        peer, where = self.context.peer(name), dict(self.where(topic), group=name.split('-')[0] + topic)
        return [peer.begin('request', **where, mode=mode, size=size) for mode, size in FORMS]

    def _known(self, name, topic):
        with wire.Connection(self.pair.broker) as connection:
            return connection.call(204, {'producerGroup': name + topic}).body.count(b'clientId') == len(FORMS)

    def _answered(self, requesters, responder):
        self.asked += len(requesters)
        responder.until(lambda job: len(job.events) >= self.asked, 50, 'the end of its replies')
        check(len(responder.of('replied')) == self.asked, 'not all are replied', responder.events)
        for job, (_, size) in zip(requesters, FORMS):
            job.stop()
            check(job.of('reply')[0]['body'] == 'r' * size, 'another body', job.events)

    def _gone(self, topic, responder):
        names = wire.properties({'CORRELATION_ID': '1', 'REPLY_TO_CLIENT': 'nobody'})
        header = dict(a='P', b=topic, c='TBW102', d=1, e=0, f=0, g=1, h=0, i=names)
        with wire.Connection(self.pair.broker) as connection:
            check(connection.call(310, header, b'5').code == 0, 'the request is not stored')
        failed = responder.until(lambda job: job.of('failed'), 40, 'a failure').of('failed')[0]
        check('the requester is not connected' in failed['text'], 'another reason', failed)
