# SPDX-License-Identifier: Apache-2.0
"""The SDK alongside the Java client: allocation strategies, ordered groups and broadcast offset files."""

import json
import os
import random
import subprocess

from harness import check, until, wire
from interop.suite_clients import COUNT, SERVERS, dead_letters

JAVA = 'java-5.5.0'
BOTH = ('sdk', JAVA)
STRATEGIES = ('AVG', 'AVG_BY_CIRCLE', 'CONSISTENT_HASH', 'MACHINE_ROOM', 'CONFIG')
INPUTS = 100
BROKERS = ('a@1', 'a@2', 'a@10', 'b@1', 'b@x@y', 'b@2@', 'c@', 'c@1', '@d', 'broker-a', 'Broker-B')


def ordered(context, report):
    context.begin_peers(*BOTH)
    for strategy in STRATEGIES:
        report.case('allocation: %s as in Java' % strategy, same_shares, context, strategy, {})
    for strategy in STRATEGIES[:-1]:
        title = 'allocation: nearby with %s as in Java' % strategy
        report.case(title, same_shares, context, strategy, {'nearby': 'on'})
    report.case("broadcast: each client resumes from the other's offset file", offset_file, context)
    for kind in dict.fromkeys((context.kind, 'apache')):
        context.servers(kind)  # Start here, so that a slow startup is not mistaken for a lock wait.
        title = 'ordered, %s: ' % SERVERS[kind]
        report.case(title + 'queues move between Java and the SDK under load', hand_over, context, kind)
        for name in BOTH:
            report.case(title + name + ' retries in place, then dead-letters', retries, context, kind, name)
            report.case(title + name + ' reads a globally ordered topic', global_order, context, kind, name)


def same_shares(context, strategy, more, other=JAVA):
    rng = random.Random(strategy)
    for _ in range(INPUTS):
        brokers = rng.sample(BROKERS, rng.randint(1, 5))
        queues = ['%s:%d' % (broker, at) for broker in brokers for at in range(rng.randint(1, 12))]
        # Duplicate ids are intentional.
        members = ['%s@%d' % (rng.choice('abz'), rng.randrange(30)) for _ in range(rng.randint(1, 9))]
        words = {'strategy': strategy, 'queues': ','.join(queues), 'members': ','.join(members), **more}
        words['rooms'] = ','.join(rng.sample('abc', rng.randint(1, 3)))
        words['config'] = ','.join(rng.sample(queues, rng.randint(1, len(queues))))
        if strategy == 'CONSISTENT_HASH' and rng.random() < 0.5:
            words['nodes'] = rng.randint(1, 40)
        ours, theirs = (context.peer(name).run('allocate', **words)[-1] for name in ('sdk', other))
        same = (ours['name'], ours['shares']) == (theirs['name'], theirs['shares'])
        check(same, 'the results differ', (words, ours, theirs))


class Topic:
    """A topic and a group of the same name."""

    def __init__(self, context, kind, name, queues):
        self.context, self.pair, self.name, self.queues = context, context.servers(kind), name, queues
        self.end = 0
        with wire.Connection(self.pair.broker) as connection:
            check(wire.create_topic(connection, name, queues).code == 0, 'cannot create the topic')
        with wire.Connection(self.pair.namesrv) as connection:
            until(lambda: connection.call(105, {'topic': name}).code == 0, 30, 'the topic has a route')

    def send_to_each_queue(self):
        with wire.Connection(self.pair.broker) as connection:
            for queue in range(self.queues):
                reply = wire.send(connection, self.name, b'step', {'KEYS': 'k', 'TAGS': 't'}, queueId=queue)
                check(reply.code == 0, 'a send failed', reply)
        self.end += 1

    def member(self, client, **words):
        where = {'namesrv': self.pair.namesrv, 'group': self.name, 'topic': self.name}
        return self.context.peer(client).begin('consume', timeout_ms=200000, **where, **words)

    def free_queues(self):
        """Locks and returns the queues that no member has locked."""
        queues = [{'topic': self.name, 'brokerName': 'broker-a', 'queueId': at} for at in range(self.queues)]
        body = json.dumps({'clientId': 'stranger', 'consumerGroup': self.name, 'mqSet': queues})
        with wire.Connection(self.pair.broker) as connection:
            return json.loads(connection.call(41, {}, body.encode()).body)['lockOKMQSet']


def offset_file(context):
    topic = Topic(context, context.kind, 'Broadcast-file', 3)
    path = os.path.join(context.work, 'offsets.json')
    for name in ('sdk', JAVA, 'sdk'):
        topic.send_to_each_queue()
        job = topic.member(name, offset_file=path, expect=topic.queues)
        job.wait()
        offsets = [event['offset'] for event in job.of('received')]
        check(offsets == [topic.end - 1] * topic.queues, name + ': expected only the new messages', offsets)


def hand_over(context, kind):
    topic, jobs = Topic(context, kind, 'Ordered-mixed', 4), []

    def send_until_it_serves(job, count):
        def serves():
            topic.send_to_each_queue()
            return len({event['queue'] for event in job.of('received')}) >= count

        until(serves, 90, '%s serves %d queues' % (job.peer.name, count))

    try:
        for name in ('sdk', JAVA, 'sdk'):
            jobs.append(topic.member(name, ordered='on'))
            if len(jobs) > 1:
                send_until_it_serves(jobs[-1], 2)
                check(not topic.free_queues(), 'a queue of the mixed group is not locked')
                jobs[-2].stop()
            send_until_it_serves(jobs[-1], 4)
        last = topic.end - 1
        jobs[-1].until(
            lambda job: sum(e['offset'] == last for e in job.of('received')) >= 4, 30, 'the last messages'
        )
    finally:
        for job in jobs:
            job.stop()
    check(len(topic.free_queues()) == 4, 'queues are still locked after the shutdown')
    calls = sorted((e['at_ns'], e['queue'], e['offset'], job) for job in jobs for e in job.of('received'))
    before = {}
    for _, queue, offset, job in calls:
        previous, caller = before.get(queue, (-1, job))
        # The Java client may unlock a queue before its last commit; the SDK must not.
        after_java = caller is not job and caller.peer.name != 'sdk' and offset <= previous
        check(offset == previous + 1 or after_java, 'queue %d: %d follows %d' % (queue, offset, previous))
        before[queue] = offset, job


def retries(context, kind, name):
    """The topic has one queue, so it is totally ordered. The other client produces."""
    topic = Topic(context, kind, 'Ordered-' + name.replace('.', '-'), 1)
    sender = context.peer(JAVA if name == 'sdk' else 'sdk')
    sender.run('send', namesrv=topic.pair.namesrv, group='P-ordered', topic=topic.name, count=2, prefix='m')
    job = topic.member(name, ordered='on', fail='on', max_reconsume=2)
    try:
        dead = until(
            lambda: dead_letters(topic.pair.broker, topic.name), 60, 'both messages are dead-lettered'
        )
    finally:
        job.stop()
    calls = [(event['key'], event['reconsume']) for event in job.of('received')]
    check(calls == [(key, at) for key in ('m-0', 'm-1') for at in range(3)], 'wrong listener calls', calls)
    found = [(record['properties']['KEYS'], record['properties']['RETRY_TOPIC']) for record in dead]
    check(found == [('m-0', topic.name), ('m-1', topic.name)], 'wrong dead letters', dead)


def global_order(context, kind, name):
    """The other client produces. The topic has four queues, so only the order conf keeps all sends in one."""
    pair, topic = context.servers(kind), 'Ordered-whole-' + name.replace('.', '-')
    command = [os.path.join(context.build, 'bin', 'mqadmin'), 'updateTopic', '-n', pair.namesrv, '-t', topic]
    command += ['-c', 'DefaultCluster', '-r', '1', '-w', '1', '-o', 'true']
    result = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    check(result.returncode == 0, 'cannot create the topic', result)
    with wire.Connection(pair.broker) as broker, wire.Connection(pair.namesrv) as namesrv:

        def await_queues(count):
            wanted = b'"writeQueueNums":%d' % count
            until(lambda: wanted in namesrv.call(105, {'topic': topic}).body, 60, 'the route is up to date')

        # Apache's broker registers asynchronously, so a second change could overtake the first.
        await_queues(1)
        check(wire.create_topic(broker, topic, 4, order='true').code == 0, 'cannot add queues to the topic')
        await_queues(4)
    where = {'namesrv': pair.namesrv, 'group': topic, 'topic': topic}
    context.peer(JAVA if name == 'sdk' else 'sdk').run('send', **where, count=COUNT, prefix='m')
    job = context.peer(name).begin('consume', **where, ordered='on', expect=COUNT, timeout_ms=90000)
    job.wait(120)
    calls = [(event['queue'], event['key']) for event in job.of('received')]
    check(calls == [(0, 'm-%d' % at) for at in range(COUNT)], 'wrong listener calls', calls)
