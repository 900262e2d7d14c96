# SPDX-License-Identifier: Apache-2.0
"""Messages of our SDK that consumers get later, or never: transactions and delivery times.

Everything begins at once, because the brokers take some seconds for most of it.
"""

import os
import time

import peers
import wire
from report import check, wait_until

COUNT = 3
NAMES = {'ours': 'our broker', 'apache': "Apache's broker"}


def later(context, report):
    for kind in ('apache', 'ours'):
        pair = context.servers(kind)
        parts = [Transactions(context, pair), Times(context, pair)]
        for part in parts:
            part.begin()
        for part in parts:
            part.finish(report)


class Part:
    def __init__(self, context, pair):
        self.context, self.pair, self.peer = context, pair, context.peer('sdk')

    def title(self, text):
        return 'sdk, %s: %s' % (NAMES[self.pair.kind], text)

    def make_topic(self, topic):
        with wire.Connection(self.pair.broker) as connection:
            reply = wire.create_topic(connection, topic, 1)
            check(reply.code == 0, 'no topic ' + topic, reply)
        wait_until(lambda: self._routed(topic), 20, topic + ' has a route')
        return topic

    def _routed(self, topic):
        with wire.Connection(self.pair.namesrv) as connection:
            return connection.call(105, {'topic': topic}).code == 0

    def where(self, topic):
        return {'namesrv': self.pair.namesrv, 'group': 'G-' + topic, 'topic': topic}

    def records(self, topic):
        """What consumers see of a topic with one queue."""
        with wire.Connection(self.pair.broker) as connection:
            reply = connection.call(11, wire.pull_header(topic, 'Reader'))
        return wire.parse_records(reply.body)[0] if reply.code == 0 else []

    def keys(self, topic):
        return sorted(record['properties']['KEYS'] for record in self.records(topic))

    def arrive(self, topic, keys):
        wait_until(
            lambda: self.keys(topic) == sorted(keys),
            40,
            lambda: '%s are in %s, which has %s' % (sorted(keys), topic, self.keys(topic)),
        )


class Transactions(Part):
    """work: what the local work gives; answer: what the producer says when it is asked."""

    CASES = (('commit', 'unknown'), ('rollback', 'unknown'), ('unknown', 'commit'), ('throw', 'rollback'))

    def begin(self):
        self.jobs = {}
        for work, answer in self.CASES:
            topic = self.make_topic('Later-' + work)
            self.jobs[work] = self.peer.begin(
                'transact', **self.where(topic), count=COUNT, prefix=work, end=work, answer=answer
            )
        self.left = self.make_topic('Later-left')
        gone = peers.sdk(self.context.build, os.path.join(self.context.work, 'left-' + self.pair.kind))
        try:
            open_ones = {'count': COUNT, 'prefix': 'left', 'end': 'unknown', 'answer': 'unknown'}
            job = gone.ready().begin('transact', **self.where(self.left), **open_ones)
            job.until(lambda job: job.of('waiting') or job.of('error'), 40, 'the end of its transactions')
        finally:
            gone.kill()
        # It sends nothing: it is there only to answer.
        self.heir = self.peer.begin('transact', **self.where(self.left), answer='commit')

    def finish(self, report):
        for work, answer in self.CASES:
            title = 'the work gives "%s", the checker "%s"' % (work, answer)
            report.case(self.title(title), self._ended, work, answer)
        report.case(self.title('a process that has sent nothing answers for a killed one'), self._inherited)

    def _ended(self, work, answer):
        topic, job = 'Later-' + work, self.jobs[work]
        job.until(lambda job: job.of('waiting') or job.of('error'), 40, 'the end of all transactions')
        ended = job.of('ended')
        keys = ['%s-%d' % (work, at) for at in range(COUNT)]
        check([event['key'] for event in ended] == keys, 'not one result for each', job.events)
        check(all(event['status'] == 'kOk' for event in ended), 'the broker did not confirm', ended)
        if work == 'commit':
            # Confirmed means that consumers have it now, not soon.
            check(self.keys(topic) == keys, 'not there', self.keys(topic))
        elif work == 'throw':
            check(all(event['exception'] == 'the work failed' for event in ended), 'not told why', ended)
        if work in ('unknown', 'throw'):
            job.until(lambda job: {event['key'] for event in job.of('checked')} == set(keys), 40, 'questions')
        self.arrive(topic, keys if 'commit' in (work, answer) else [])
        job.stop()
        ids = {event['key']: event['msgId'] for event in ended}
        for event in job.of('checked'):
            check(event['topic'] == topic and event['msgId'] == ids[event['key']], 'another message', event)
            check(event['body'].encode() == peers.body_of(event['key']), 'another body', event)
        for record in self.records(topic):
            key = record['properties']['KEYS']
            check(record['properties']['UNIQ_KEY'] == ids[key], 'another id', record)
            check(record['body'] == peers.body_of(key), 'another body', record)

    def _inherited(self):
        self.arrive(self.left, ['left-%d' % at for at in range(COUNT)])
        self.heir.stop()


class Times(Part):
    def begin(self):
        self.due, self.handles = {}, []
        for kind in ('at_ms', 'after_ms'):
            topic = self.make_topic('Later-' + kind.replace('_', '-'))
            # Apache's broker keeps times in whole seconds: these lie anywhere between two.
            for at in range(8):
                now, after = time.time_ns() // 1000000, 2000 + 173 * at
                when = {kind: now + after if kind == 'at_ms' else after}
                self._send(topic, 't%d' % at, **when)
                self.due[topic, 't%d-0' % at] = now + after
        self.recalled = self.make_topic('Later-recalled')
        self.handles = [self._send(self.recalled, 'r%d' % at, after_ms=4000) for at in range(3)]
        self.peer.run('recall', **self.where(self.recalled), handle=self.handles[1])

    def _send(self, topic, prefix, **when):
        """Returns the handle for a recall."""
        events = self.peer.run('send', **self.where(topic), prefix=prefix, **when)
        return [event['recall'] for event in events if event['event'] == 'sent'][0]

    def finish(self, report):
        for topic in ('Later-at-ms', 'Later-after-ms'):
            report.case(self.title(topic + ': all arrive, none early'), self._in_time, topic)
        report.case(self.title('a recalled message does not come'), self._withdrawn)
        report.case(self.title('a recall that cannot succeed says why'), self._refused)

    def _in_time(self, topic):
        self.arrive(topic, [key for where, key in self.due if where == topic])
        for record in self.records(topic):
            # Both clocks are this machine's.
            late = record['storeTimestamp'] - self.due[topic, record['properties']['KEYS']]
            check(late >= 0, '%d ms early' % -late, record)

    def _withdrawn(self):
        """All three had the same time."""
        self.arrive(self.recalled, ['r0-0', 'r2-0'])

    def _refused(self):
        for handle, words in ((self.handles[0], 'too late'), ('nonsense', 'no handle')):
            try:
                self.peer.run('recall', **self.where(self.recalled), handle=handle)
            except peers.PeerError as error:
                check(words in str(error), 'another reason', error)
            else:
                check(False, 'not refused: ' + handle)
