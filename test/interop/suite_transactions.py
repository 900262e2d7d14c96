# SPDX-License-Identifier: Apache-2.0
"""Transactions from every client: consumers see each committed message exactly once, and no others."""

import collections
import json

from harness import check, until, wire
from interop import peers

COUNT = 3
# The local transaction's outcome, the response to a check, and whether the broker must send a check.
Ending = collections.namedtuple('Ending', 'work answer checked')
ENDINGS = (
    Ending('commit', 'commit', checked=False),
    Ending('rollback', 'rollback', checked=False),
    Ending('unknown', 'commit', checked=True),
    Ending('throw', 'rollback', checked=True),
)


def transactions(context, report):
    """All clients against the servers under test."""
    Transactions(context, report, context.servers(), ('java-5.5.0', 'java-4.9.7', 'go', 'sdk')).run()


class Transactions:
    """`names` lists the clients. Each one also resolves the transactions of another that has exited."""

    def __init__(self, context, report, pair, names):
        self.context, self.report, self.pair, self.names = context, report, pair, names
        self.topic = 'Transactions-' + names[0].replace('.', '-')
        self.expected, self.jobs = set(), []
        # Apache's broker buffers op messages for 3 s, so it may check an ended transaction and store it
        # twice.
        self.strict = pair.kind == 'ours'

    def run(self):
        self.context.begin_peers(*self.names)
        begun = [
            (name, ending, self._begin(name, name + '-' + ending.work, ending))
            for name in self.names
            for ending in ENDINGS
        ]
        for name, ending, job in begun:
            self._case(
                '%s: the local transaction returns "%s"' % (name, ending.work), self._ended, job, ending
            )
        for name, other in zip(self.names, self.names[1:] + self.names[:1], strict=True):
            self._case(
                '%s resolves the transactions of %s, which has exited' % (other, name),
                self._inherit,
                name,
                other,
            )
        if self.strict:
            self._case('no transaction is open', self._nothing_open)
        counts = self._check_counts()
        for name in self.names:
            self._case(name + ' consumes each committed message once', self._consume, name)
        self._case('the topic contains only committed messages', self._nothing_else)
        if self.strict:
            self._case('ended transactions are not checked', self._no_checks_since, counts)
        for job in self.jobs:
            if not job.of('error'):
                job.stop()

    def _case(self, title, function, *arguments):
        self.report.case('transactions, %s' % title, function, *arguments)

    def _begin(self, name, group, ending, count=COUNT):
        """Sends transactions and stays connected. Message keys contain the group and the client name."""
        job = self.context.peer(name).begin(
            'transact',
            namesrv=self.pair.namesrv,
            group='T-' + group.replace('.', '-'),
            topic=self.topic,
            prefix='%s-by-%s' % (group, name),
            count=count,
            end=ending.work,
            answer=ending.answer,
            timeout_ms=120000,
        )
        self.jobs.append(job)
        return job

    def _ended(self, job, ending):
        """Waits until all messages are sent and, if their outcome is unknown, checked by the broker."""
        job.until(lambda job: job.of('waiting') or job.of('error'), 40, 'all sends')
        check(not job.of('error'), 'a transaction failed', job.events)
        keys = keys_of(job, 'ended')
        check(len(keys) == COUNT, 'expected one result per message', job.events)
        if ending.answer == 'commit':
            self.expected |= keys
        if ending.checked:
            self._await_checks(job, keys)

    def _await_checks(self, job, keys):
        job.until(lambda job: keys_of(job, 'checked') >= keys, 40, 'all transaction checks')
        for event in job.of('checked'):
            check(event['topic'] == self.topic, 'a check has the wrong topic', event)
            check(event['body'] == 'body of ' + event['key'], 'a check has the wrong body', event)

    def _inherit(self, name, other):
        """`other` sends a message first to register with the broker: the Go client connects only on a send.
        """
        group = 'of-%s-and-%s' % (name, other)
        successor = self._begin(other, group, Ending('commit', 'commit', checked=False), 1)
        successor.until(lambda job: job.of('waiting'), 40, "the successor's transaction")
        departed = self._begin(name, group, Ending('unknown', 'unknown', checked=True))
        departed.until(lambda job: job.of('waiting'), 40, 'all sends')
        self.jobs.remove(departed)
        departed.stop()
        keys = keys_of(departed, 'ended')
        check(len(keys) == COUNT, 'expected one result per message', departed.events)
        self.expected |= keys | keys_of(successor, 'ended')
        self._await_checks(successor, keys)

    def _consume(self, name):
        job = self.context.peer(name).begin(
            'consume',
            namesrv=self.pair.namesrv,
            group='T-consumer-' + name.replace('.', '-'),
            topic=self.topic,
            timeout_ms=60000,
        )
        job.until(lambda job: keys_of(job, 'received') >= self.expected, 40, 'all committed messages')
        job.stop()
        self._same([event['key'] for event in job.of('received')])
        for event in job.of('received'):
            check(event['crc'] == peers.crc(peers.body_of(event['key'])), 'wrong body', event)

    def _nothing_else(self):
        records = []
        with wire.Connection(self.pair.broker) as connection:
            for queue in range(int(self._queues(connection))):
                reply = connection.call(11, wire.pull_header(self.topic, 'T-reader', queue, count=1000))
                records += wire.parse_records(reply.body)[0] if reply.code == 0 else []
        self._same([record['properties']['KEYS'] for record in records])

    def _queues(self, connection):
        table = json.loads(connection.call(21).body)['topicConfigTable']
        return table[self.topic]['readQueueNums']

    def _same(self, keys):
        times = collections.Counter(keys)
        check(set(times) >= self.expected, 'committed but missing', sorted(self.expected - set(times)))
        check(set(times) <= self.expected, 'stored but not committed', sorted(set(times) - self.expected))
        check(len(keys) == len(times) or not self.strict, 'stored twice', times.most_common(5))

    def _nothing_open(self):
        def open_count():
            with wire.Connection(self.pair.broker) as connection:
                return json.loads(connection.call(28).body)['table'].get('transactionsOpen', '0')

        until(lambda: open_count() == '0', 20, 'no transaction is open')

    def _check_counts(self):
        return [len(job.of('checked')) for job in self.jobs]

    def _no_checks_since(self, counts):
        check(self._check_counts() == counts, 'the broker sent more checks', counts, self._check_counts())


def keys_of(job, event):
    return {item['key'] for item in job.of(event)}
