# SPDX-License-Identifier: Apache-2.0
"""Transactions of every client: consumers see a message exactly if it was committed, and once."""

import collections
import json

import peers
import wire
from report import check, wait_until

COUNT = 3
# What the local work gives, what the producer answers if it is asked, and whether the broker has to ask.
Ending = collections.namedtuple('Ending', 'work answer asked')
ENDINGS = (
    Ending('commit', 'commit', asked=False),
    Ending('rollback', 'rollback', asked=False),
    Ending('unknown', 'commit', asked=True),
    Ending('throw', 'rollback', asked=True),
)


def transactions(context, report):
    """All clients against the servers under test."""
    Transactions(context, report, context.servers(), ('java-5.5.0', 'java-4.9.7', 'go', 'sdk')).run()


class Transactions:
    """names: the clients; each also answers for another one that has gone."""

    def __init__(self, context, report, pair, names):
        self.context, self.report, self.pair, self.names = context, report, pair, names
        self.topic = 'Transactions-' + names[0].replace('.', '-')
        self.expected, self.jobs = set(), []
        # Apache's broker keeps in memory for 3 s what has ended. So it asks about that, and stores it twice.
        self.strict = pair.kind == 'ours'

    def run(self):
        self.context.begin_peers(*self.names)
        begun = [
            (name, ending, self._begin(name, name + '-' + ending.work, ending))
            for name in self.names
            for ending in ENDINGS
        ]
        for name, ending, job in begun:
            self._case('%s: the local work gives "%s"' % (name, ending.work), self._ended, job, ending)
        for name, other in zip(self.names, self.names[1:] + self.names[:1], strict=True):
            self._case('%s answers for %s, which has gone' % (other, name), self._inherit, name, other)
        if self.strict:
            self._case('nothing is open', self._nothing_open)
        asked = self._questions()
        for name in self.names:
            self._case(name + ' consumes what was committed, once', self._consume, name)
        self._case('the topic has nothing else', self._nothing_else)
        if self.strict:
            self._case('nobody is asked about what has ended', self._not_asked_since, asked)
        for job in self.jobs:
            if not job.of('error'):
                job.stop()

    def _case(self, title, function, *arguments):
        self.report.case('transactions, %s' % title, function, *arguments)

    def _begin(self, name, group, ending, count=COUNT):
        """Sends and stays. The messages are named after the group and the client."""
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
        """All are sent, and asked about if the broker does not know their end."""
        job.until(lambda job: job.of('waiting') or job.of('error'), 40, 'all to be sent')
        check(not job.of('error'), 'a transaction failed', job.events)
        keys = keys_of(job, 'ended')
        check(len(keys) == COUNT, 'not one result for each message', job.events)
        if ending.answer == 'commit':
            self.expected |= keys
        if ending.asked:
            self._asked(job, keys)

    def _asked(self, job, keys):
        job.until(lambda job: keys_of(job, 'checked') >= keys, 40, 'all questions')
        for event in job.of('checked'):
            check(event['topic'] == self.topic, 'a question names another topic', event)
            check(event['body'] == 'body of ' + event['key'], 'a question has another body', event)

    def _inherit(self, name, other):
        """Its own message makes the other one known to the broker: the Go client connects when it sends."""
        group = 'of-%s-and-%s' % (name, other)
        heir = self._begin(other, group, Ending('commit', 'commit', asked=False), 1)
        heir.until(lambda job: job.of('waiting'), 40, 'its own transaction')
        gone = self._begin(name, group, Ending('unknown', 'unknown', asked=True))
        gone.until(lambda job: job.of('waiting'), 40, 'all to be sent')
        self.jobs.remove(gone)
        gone.stop()
        keys = keys_of(gone, 'ended')
        check(len(keys) == COUNT, 'not one result for each message', gone.events)
        self.expected |= keys | keys_of(heir, 'ended')
        self._asked(heir, keys)

    def _consume(self, name):
        job = self.context.peer(name).begin(
            'consume',
            namesrv=self.pair.namesrv,
            group='T-consumer-' + name.replace('.', '-'),
            topic=self.topic,
            timeout_ms=60000,
        )
        job.until(lambda job: keys_of(job, 'received') >= self.expected, 40, 'all that was committed')
        job.stop()
        self._same([event['key'] for event in job.of('received')])
        for event in job.of('received'):
            check(event['crc'] == peers.crc(peers.body_of(event['key'])), 'another body', event)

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
        check(set(times) >= self.expected, 'committed, but not there', sorted(self.expected - set(times)))
        check(set(times) <= self.expected, 'there, but not committed', sorted(set(times) - self.expected))
        check(len(keys) == len(times) or not self.strict, 'there twice', times.most_common(5))

    def _nothing_open(self):
        def left():
            with wire.Connection(self.pair.broker) as connection:
                return json.loads(connection.call(28).body)['table'].get('transactionsOpen', '0')

        wait_until(lambda: left() == '0', 20, 'no transaction is open')

    def _questions(self):
        return [len(job.of('checked')) for job in self.jobs]

    def _not_asked_since(self, asked):
        check(self._questions() == asked, 'there were further questions', asked, self._questions())


def keys_of(job, event):
    return {one['key'] for one in job.of(event)}
