# SPDX-License-Identifier: Apache-2.0
"""Go client consumers alongside the SDK: ordered, pull, filtered, broadcasting and traced."""

import os
import subprocess

from harness import check, until, wire
from interop.suite_clients import dead_letters
from interop.suite_filters import selects_matching
from interop.suite_ordered import Topic, same_shares

COUNT = 20


def go_consumers(context, report):
    context.begin_peers('go', 'sdk')
    pair = context.servers()
    for strategy in ('AVG', 'AVG_BY_CIRCLE'):
        report.case('go: allocates %s as the SDK does' % strategy, same_shares, context, strategy, {}, 'go')
    report.case('go: an ordered consumer alternates with the SDK', ordered_turns, context)
    report.case('go: an ordered consumer retries in place, then dead-letters', retries, context)
    report.case('go: a pull consumer alternates with the SDK', polled_turns, context)
    report.case('go: a pull consumer reads from an offset', pull_from, context)
    report.case('go: a condition filters old and new messages', selects_matching, context, pair, 'go')
    report.case('go: each broadcasting member receives every message', broadcast, context)
    report.case("go: OrbitMQ's mqadmin reads a consumer's trace", traced, context)
    report.case("go: OrbitMQ's mqadmin reads a producer's trace", traced_send, context)


class FedTopic(Topic):
    """A topic that the SDK produces to."""

    def __init__(self, context, name, queues):
        super().__init__(context, context.kind, name, queues)
        self.where = {'namesrv': self.pair.namesrv, 'group': name, 'topic': name}

    def feed(self, count):
        job = self.context.peer('sdk').begin('send', **self.where, count=count, prefix='m')
        job.wait()
        return job.of('sent')

    def await_commits(self, sent):
        ends = {event['queue']: str(event['offset'] + 1) for event in sent}
        header = {'consumerGroup': self.name, 'topic': self.name}
        with wire.Connection(self.pair.broker) as broker:

            def offsets():
                return {
                    queue: broker.call(14, {**header, 'queueId': queue}).ext.get('offset') for queue in ends
                }

            until(lambda: offsets() == ends, 30, lambda: 'the offsets %s are %s' % (offsets(), ends))


def by_queue(events):
    """Sorts events by queue, preserving the order within each queue."""
    return [(e['queue'], e['offset'], e['key']) for e in sorted(events, key=lambda event: event['queue'])]


def received(job, count):
    job.until(lambda job: len(job.of('received')) >= count, 40, '%d messages' % count)
    return by_queue(job.of('received'))


def ordered_turns(context):
    topic = FedTopic(context, 'Go-ordered', 2)
    for name in ('sdk', 'go', 'sdk'):
        sent, job = topic.feed(COUNT), topic.member(name, ordered='on')
        try:
            check(received(job, COUNT) == by_queue(sent), name + ': wrong messages or order', job.events)
            check(not topic.free_queues(), name + ' has not locked every queue')
            topic.await_commits(sent)
        finally:
            job.stop()


def retries(context):
    topic = FedTopic(context, 'Go-tries', 1)
    topic.feed(2)
    job = topic.member('go', ordered='on', fail='on', max_reconsume=0)
    try:
        dead = until(
            lambda: dead_letters(topic.pair.broker, topic.name), 40, 'both messages are dead-lettered'
        )
    finally:
        job.stop()
    # The Go client makes one more attempt than Java's. It does not report these attempts to the broker, so
    # with any maximum other than 0 the messages would pass through the retry topic first.
    calls = [(event['key'], event['reconsume']) for event in job.of('received')]
    check(calls == [('m-0', 0), ('m-0', 1), ('m-1', 0), ('m-1', 1)], 'wrong listener calls', calls)
    check([record['properties']['KEYS'] for record in dead] == ['m-0', 'm-1'], 'wrong dead letters', dead)


def polled_turns(context):
    topic = FedTopic(context, 'Go-polled', 2)
    for name in ('sdk', 'go', 'sdk'):
        sent, job = topic.feed(COUNT), context.peer(name).begin('poll', **topic.where)
        try:
            check(
                received(job, COUNT) == by_queue(sent), name + ': expected only the new messages', job.events
            )
            topic.await_commits(sent)
        finally:
            job.stop()


def pull_from(context):
    topic = FedTopic(context, 'Go-offset', 1)
    sent = topic.feed(5)
    with wire.Connection(topic.pair.broker) as broker:
        queue = {'topic': topic.name, 'queueId': 0}
        until(lambda: broker.call(30, queue).ext['offset'] == '5', 30, 'all messages are readable')
    job = context.peer('go').begin('poll', **topic.where, broker='broker-a', queue=0, offset=2)
    job.wait()
    check(by_queue(job.of('received')) == by_queue(sent[2:]), 'wrong messages', job.events)


def broadcast(context):
    topic = FedTopic(context, 'Go-broadcast', 2)
    sent, path = topic.feed(COUNT), os.path.join(context.work, 'beside-go.json')
    jobs = [topic.member('sdk', offset_file=path), topic.member('go', broadcast='on')]
    try:
        for job in jobs:
            check(
                sorted(received(job, COUNT)) == by_queue(sent), job.peer.name + ': wrong messages', job.events
            )
    finally:
        for job in jobs:
            job.stop()


def traced(context):
    topic, trace = FedTopic(context, 'Go-traced', 1), Topic(context, context.kind, 'Go-trace', 1).name
    message_id = topic.feed(1)[0]['msgId']
    await_trace(topic.member('go', trace=trace), topic, trace, message_id, 'Sub')


def traced_send(context):
    topic, trace = FedTopic(context, 'Go-sent', 1), Topic(context, context.kind, 'Go-send-trace', 1).name
    job = context.peer('go').begin('send', **topic.where, prefix='m', trace=trace)
    job.until(lambda job: job.of('sent'), 40, 'the send')
    await_trace(job, topic, trace, job.of('sent')[0]['msgId'], 'Pub')


def await_trace(job, topic, trace, message_id, kind):
    """Waits until mqadmin shows the trace, then stops the job."""
    command = [os.path.join(topic.context.build, 'bin', 'mqadmin'), 'queryMsgTraceById']
    command += ['-i', message_id, '-t', trace, '-n', topic.pair.namesrv]

    def shown():
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout

    def rows():
        return [line.split()[:2] for line in shown().splitlines() if line.strip().endswith('success')]

    try:
        until(lambda: rows() == [[kind, topic.name]], 30, lambda: 'the trace is shown: ' + shown())
    finally:
        job.stop()
