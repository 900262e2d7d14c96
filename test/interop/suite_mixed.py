# SPDX-License-Identifier: Apache-2.0
"""A consumer group of different clients: every queue is assigned to exactly one member."""

import collections
import itertools
import json
import time

from harness import check, until, wire

QUEUES = 8
COUNT = 80


def mixed(context, report):
    Mixed(context).run(report)


def polling(context, report):
    for kind in dict.fromkeys((context.kind, 'apache')):
        Mixed(context, kind, 'poll', 'Polled').run_polling(report, 'pull consumers, servers %s: ' % kind)


class Mixed:
    def __init__(self, context, kind=None, command='consume', topic='Mixed'):
        self.pair, self.context, self.command = context.servers(kind), context, command
        self.topic, self.group = topic, topic + 'Group'
        self.jobs, self._rounds = {}, itertools.count(1)

    def _create_topic(self):
        with wire.Connection(self.pair.broker) as connection:
            reply = wire.create_topic(connection, self.topic, QUEUES)
        check(reply.code == 0, 'cannot create the topic', reply)
        until(self._routed, 15, 'the NameServer knows the topic')

    def run_polling(self, report, title):
        self.context.begin_peers('java-5.5.0', 'sdk')
        self._create_topic()
        try:
            report.case(title + 'Java has all queues', self._join, 'java-5.5.0')
            report.case(title + "Java receives the SDK's messages", self._exchange, 'sdk')
            report.case(title + 'the SDK joins', self._join, 'sdk')
            since_ms = int(time.time() * 1000)
            report.case(title + "both resume from Java's commits", self._exchange)
            report.case(title + 'the SDK leaves', self._leave, 'sdk')
            report.case(title + "Java resumes from the SDK's commits", self._exchange)
            if self.context.sdk_program == 'ours':
                report.case(title + 'the SDK assigns, seeks a time, follows a reset', self._replay, since_ms)
        finally:
            for job in self.jobs.values():
                job.stop()

    def _replay(self, since_ms):
        self.group += 'Replay'
        job = self.jobs['sdk'] = self.context.peer('sdk').begin(
            'poll', namesrv=self.pair.namesrv, group=self.group, topic=self.topic, seek_ms=since_ms
        )

        def keys():
            return [event['key'] for event in job.of('received')]

        job.until(lambda _: len(set(keys())) >= 2 * COUNT, 30, 'rounds 2 and 3')
        self._committed()
        check(len(keys()) == 2 * COUNT, 'more than rounds 2 and 3', keys())
        with wire.Connection(self.pair.broker) as connection:
            reset = {'topic': self.topic, 'group': self.group, 'timestamp': 1, 'isForce': 'true'}
            reply = connection.call(222, reset)
        check(reply.code == 0, 'the offset reset was rejected', reply)
        self._send('sdk', 'wake')  # Apache's broker reports a reset only when a parked pull completes.
        job.until(lambda _: len(set(keys())) == 4 * COUNT, 45, 'all rounds')

    def run(self, report):
        self.context.begin_peers('java-5.5.0', 'sdk', 'java-4.9.7')
        self._create_topic()
        try:
            report.case(
                'mixed group: Java 5.5.0 and the SDK share the queues', self._join, 'java-5.5.0', 'sdk'
            )
            report.case('mixed group: two members get every message once', self._exchange)
            report.case('mixed group: Java 4.9.7 joins', self._join, 'java-4.9.7')
            report.case('mixed group: three members get every message once', self._exchange)
            report.case('mixed group: Java 5.5.0 leaves', self._leave, 'java-5.5.0')
            report.case('mixed group: the remaining members get every message once', self._exchange)
            report.case('mixed group: the SDK leaves', self._leave, 'sdk')
            report.case('mixed group: the last member gets every message once', self._exchange)
            report.case('mixed group: nothing is left unconsumed', self._committed)
        finally:
            for job in self.jobs.values():
                job.stop()

    def _routed(self):
        with wire.Connection(self.pair.namesrv) as connection:
            return connection.call(105, {'topic': self.topic}).code == 0

    def _join(self, *names):
        for name in names:
            self.jobs[name] = self.context.peer(name).begin(
                self.command, namesrv=self.pair.namesrv, group=self.group, topic=self.topic, timeout_ms=300000
            )
        self._balanced()

    def _leave(self, name):
        self.jobs.pop(name).stop()
        self._balanced()

    def _assigned(self):
        def latest(job):
            events = job.of('assigned')
            return [queue for queue in events[-1]['queues'].split(',') if queue] if events else []

        return {name: latest(job) for name, job in self.jobs.items()}

    def _balanced(self):
        """Waits until each queue has exactly one owner and the members' shares differ by at most one."""

        def is_balanced():
            shares = self._assigned().values()
            sizes = [len(share) for share in shares]
            every = [queue for share in shares for queue in share]
            return (
                sorted(every) == ['broker-a:%d' % at for at in range(QUEUES)] and max(sizes) - min(sizes) <= 1
            )

        until(is_balanced, 45, lambda: 'the queues are shared: %s' % self._assigned())

    def _send(self, sender, prefix):
        job = self.context.peer(sender).begin(
            'send',
            namesrv=self.pair.namesrv,
            group='MixedProducer',
            topic=self.topic,
            count=COUNT,
            prefix=prefix,
        )
        # Do not wait for the command to finish: the Java producer's shutdown idles for up to 3 s.
        job.until(lambda _: len(job.of('sent')) == COUNT or job.of('error'), 60, 'all sends')
        check(not job.of('error'), 'a send failed', job.of('error'))

    def _exchange(self, sender='java-5.5.0'):
        before = {name: len(job.of('received')) for name, job in self.jobs.items()}
        self._send(sender, 'round%d' % next(self._rounds))

        def received():
            return {name: job.of('received')[before[name] :] for name, job in self.jobs.items()}

        until(
            lambda: sum(map(len, received().values())) >= COUNT,
            30,
            lambda: 'all messages arrive: %s' % {name: len(events) for name, events in received().items()},
        )
        times = collections.Counter(event['key'] for events in received().values() for event in events)
        check(
            len(times) == COUNT and set(times.values()) == {1},
            'messages are missing or duplicated',
            [item for item in times.items() if item[1] != 1],
        )
        for name, events in received().items():
            queues = {'broker-a:%d' % event['queue'] for event in events}
            check(
                events and queues <= set(self._assigned()[name]),
                '%s received nothing, or read from an unassigned queue' % name,
                queues,
            )
        # If a queue moves before its owner's next periodic commit, the new owner correctly redelivers from
        # the previous commit. Wait for the commits so that the next round does not depend on that race.
        self._committed()

    def _committed(self):
        """Waits until the group has committed the end of every queue."""

        def lag():
            with wire.Connection(self.pair.broker) as connection:
                reply = connection.call(208, {'consumerGroup': self.group, 'topic': self.topic})
                ends = [
                    int(connection.call(30, {'topic': self.topic, 'queueId': at}).ext['offset'])
                    for at in range(QUEUES)
                ]
                offsets = [
                    int(
                        connection.call(
                            14, {'consumerGroup': self.group, 'topic': self.topic, 'queueId': at}
                        ).ext.get('offset', -1)
                    )
                    for at in range(QUEUES)
                ]
            check(reply.code == 0, "the broker does not report the group's progress", reply)
            return json.dumps([end - offset for end, offset in zip(ends, offsets)])

        until(lambda: lag() == json.dumps([0] * QUEUES), 20, lambda: 'the lag is zero: ' + lag())
