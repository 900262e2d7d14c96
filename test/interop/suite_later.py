# SPDX-License-Identifier: Apache-2.0
"""SDK messages that consumers receive later or never: transactional and timer messages.

All scenarios start up front, because most of them wait several seconds for the broker.
"""

import os
import time

from harness import check, until, wire
from interop import peers

COUNT = 3
NAMES = {'ours': "OrbitMQ's broker", 'apache': "Apache's broker"}


def later(context, report):
    for kind in ('apache', 'ours'):
        pair = context.servers(kind)
        parts = [Transactions(context, pair), TimerMessages(context, pair)]
        for part in parts:
            part.begin()
        for part in parts:
            part.finish(report)


class Part:
    def __init__(self, context, pair):
        self.context, self.pair, self.peer = context, pair, context.peer('sdk')

    def title(self, text):
        return 'sdk, %s: %s' % (NAMES[self.pair.kind], text)

    def create_topic(self, topic):
        with wire.Connection(self.pair.broker) as connection:
            reply = wire.create_topic(connection, topic, 1)
            check(reply.code == 0, 'cannot create topic ' + topic, reply)
        until(lambda: self._routed(topic), 20, topic + ' has a route')
        return topic

    def _routed(self, topic):
        with wire.Connection(self.pair.namesrv) as connection:
            return connection.call(105, {'topic': topic}).code == 0

    def where(self, topic):
        return {'namesrv': self.pair.namesrv, 'group': 'G-' + topic, 'topic': topic}

    def records(self, topic):
        """Returns the records that consumers see in a single-queue topic."""
        with wire.Connection(self.pair.broker) as connection:
            reply = connection.call(11, wire.pull_header(topic, 'Reader'))
        return wire.parse_records(reply.body)[0] if reply.code == 0 else []

    def keys(self, topic):
        return sorted(record['properties']['KEYS'] for record in self.records(topic))

    def await_keys(self, topic, keys):
        until(
            lambda: self.keys(topic) == sorted(keys),
            40,
            lambda: '%s are in %s, which has %s' % (sorted(keys), topic, self.keys(topic)),
        )


class Transactions(Part):
    """`work` is the outcome of the local transaction, and `answer` is the response to a transaction check."""

    CASES = (('commit', 'unknown'), ('rollback', 'unknown'), ('unknown', 'commit'), ('throw', 'rollback'))

    def begin(self):
        self.jobs = {}
        for work, answer in self.CASES:
            topic = self.create_topic('Later-' + work)
            self.jobs[work] = self.peer.begin(
                'transact', **self.where(topic), count=COUNT, prefix=work, end=work, answer=answer
            )
        self.orphaned = self.create_topic('Later-left')
        victim = peers.sdk(self.context.build, os.path.join(self.context.work, 'left-' + self.pair.kind))
        try:
            unresolved = {'count': COUNT, 'prefix': 'left', 'end': 'unknown', 'answer': 'unknown'}
            job = victim.ready().begin('transact', **self.where(self.orphaned), **unresolved)
            job.until(lambda job: job.of('waiting') or job.of('error'), 40, 'the end of the transactions')
        finally:
            victim.kill()
        # This producer sends nothing. It only responds to transaction checks.
        self.successor = self.peer.begin('transact', **self.where(self.orphaned), answer='commit')

    def finish(self, report):
        for work, answer in self.CASES:
            title = 'the local transaction returns "%s", the checker "%s"' % (work, answer)
            report.case(self.title(title), self._ended, work, answer)
        report.case(self.title('an idle producer resolves the transactions of a killed one'), self._inherited)

    def _ended(self, work, answer):
        topic, job = 'Later-' + work, self.jobs[work]
        job.until(lambda job: job.of('waiting') or job.of('error'), 40, 'the end of all transactions')
        ended = job.of('ended')
        keys = ['%s-%d' % (work, at) for at in range(COUNT)]
        check([event['key'] for event in ended] == keys, 'expected one result per message', job.events)
        check(all(event['status'] == 'kOk' for event in ended), 'the broker did not confirm', ended)
        if work == 'commit':
            # Once a commit is confirmed, the message must already be visible to consumers.
            check(self.keys(topic) == keys, 'committed messages are not visible', self.keys(topic))
        elif work == 'throw':
            check(
                all(event['exception'] == 'the work failed' for event in ended),
                'the exception is not reported',
                ended,
            )
        if work in ('unknown', 'throw'):
            job.until(
                lambda job: {event['key'] for event in job.of('checked')} == set(keys),
                40,
                'the transaction checks',
            )
        self.await_keys(topic, keys if 'commit' in (work, answer) else [])
        job.stop()
        ids = {event['key']: event['msgId'] for event in ended}
        for event in job.of('checked'):
            check(event['topic'] == topic and event['msgId'] == ids[event['key']], 'wrong message', event)
            check(event['body'].encode() == peers.body_of(event['key']), 'wrong body', event)
        for record in self.records(topic):
            key = record['properties']['KEYS']
            check(record['properties']['UNIQ_KEY'] == ids[key], 'wrong message id', record)
            check(record['body'] == peers.body_of(key), 'wrong body', record)

    def _inherited(self):
        self.await_keys(self.orphaned, ['left-%d' % at for at in range(COUNT)])
        self.successor.stop()


class TimerMessages(Part):
    def begin(self):
        self.due, self.handles = {}, []
        for kind in ('at_ms', 'after_ms'):
            topic = self.create_topic('Later-' + kind.replace('_', '-'))
            # Apache's broker has one-second resolution, so spread the times across a second.
            for at in range(8):
                now, after = time.time_ns() // 1000000, 2000 + 173 * at
                when = {kind: now + after if kind == 'at_ms' else after}
                self._send(topic, 't%d' % at, **when)
                self.due[topic, 't%d-0' % at] = now + after
        self.recalled = self.create_topic('Later-recalled')
        self.handles = [self._send(self.recalled, 'r%d' % at, after_ms=4000) for at in range(3)]
        self.peer.run('recall', **self.where(self.recalled), handle=self.handles[1])

    def _send(self, topic, prefix, **when):
        """Sends a timer message and returns its recall handle."""
        events = self.peer.run('send', **self.where(topic), prefix=prefix, **when)
        return [event['recall'] for event in events if event['event'] == 'sent'][0]

    def finish(self, report):
        for topic in ('Later-at-ms', 'Later-after-ms'):
            report.case(self.title(topic + ': all arrive, none early'), self._in_time, topic)
        report.case(self.title('a recalled message is not delivered'), self._recalled)
        report.case(self.title('a failed recall reports the reason'), self._rejected)

    def _in_time(self, topic):
        self.await_keys(topic, [key for where, key in self.due if where == topic])
        for record in self.records(topic):
            # Both timestamps come from the local clock.
            late = record['storeTimestamp'] - self.due[topic, record['properties']['KEYS']]
            check(late >= 0, '%d ms early' % -late, record)

    def _recalled(self):
        """All three messages had the same delay, so the recalled one would have arrived with the others."""
        self.await_keys(self.recalled, ['r0-0', 'r2-0'])

    def _rejected(self):
        for handle, words in ((self.handles[0], 'too late'), ('nonsense', 'not a valid recall handle')):
            try:
                self.peer.run('recall', **self.where(self.recalled), handle=handle)
            except peers.PeerError as error:
                check(words in str(error), 'wrong error message', error)
            else:
                check(False, 'the recall was not rejected: ' + handle)
