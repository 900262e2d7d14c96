# SPDX-License-Identifier: Apache-2.0
"""Pop with Apache's clients: the gRPC client through Apache's proxy, and the remoting client in pop mode."""

import concurrent.futures
import contextlib
import json
import os

import peers
import popping
import servers
import wire
from popping import TIMEOUT_SECONDS
from report import check, wait_until
from suite_cluster import route
from suite_filters import set_property_filter
from timer_messages import SLOT_MS, now_ms

JAVA = 'java-5.5.0'
QUEUES, RETRIES = 2, 2
ATTEMPTS = list(range(1, RETRIES + 2))
FAST_RETRY_POLICY = {'type': 'CUSTOMIZED', 'customizedRetryPolicy': {'next': [1000] * 5}}


def proxy(context, report):
    pair, work = context.servers(), os.path.join(context.work, 'proxy')
    with contextlib.ExitStack() as running:
        port = servers.free_ports(2)
        program = start_proxy(context.peer_directory, work, pair.namesrv, port)
        running.callback(program.kill)
        client = peers.grpc(context.peer_directory, work)
        running.callback(client.kill)
        program.wait_for('startup successfully')

        def case(name, title, function, *arguments):
            fixture = GrpcFixture(pair, 'Proxy' + name, client, '127.0.0.1:%d' % port)
            return report.case('proxy, ' + title, function, fixture, *arguments)

        client.ready()
        if not case('Warm', 'a first message is delivered', warm_up):
            return
        # Run in parallel, because the cases mostly wait for timers.
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda row: case(*row), GRPC_CASES))


def start_proxy(peer_directory, work, namesrv, port, **more_settings):
    os.makedirs(work, exist_ok=True)
    settings = {
        'namesrvAddr': namesrv,
        'localServeAddr': '127.0.0.1',
        'grpcServerPort': port,
        'remotingListenPort': port + 1,
        'rocketmqMQClientNum': 1,
        'enablePrintJstack': False,
        'minInvisibleTimeMillsForRecv': 1000,
        'grpcClientConsumerMinLongPollingTimeoutMillis': 1000,
        'grpcClientConsumerMaxLongPollingTimeoutMillis': 2000,
        'transactionHeartbeatPeriodSecond': 1,
        **more_settings,
    }
    with open(os.path.join(work, 'proxy.json'), 'w') as file:
        json.dump(settings, file)
    command = ['env', 'LD_PRELOAD=%s/loopback.so' % peer_directory, 'java', *servers.JVM, *servers.EXPORTS]
    command += ['-Djava.net.preferIPv4Stack=true', '-Drocketmq.home.dir=.', '-Duser.home=.']
    command += ['-cp', peer_directory + '/proxy/*', 'org.apache.rocketmq.proxy.ProxyStartup']
    return servers.Program('proxy', command + ['-pm', 'cluster', '-pc', 'proxy.json'], work)


class Fixture:
    """The fixture of one case: a topic and a group with the same name."""

    def __init__(self, pair, name, client):
        self.pair, self.name, self.client = pair, name, client
        self.ids = {}  # By key.

    def create(self, kind='NORMAL', retries=RETRIES):
        with wire.Connection(self.pair.broker) as connection:
            reply = wire.create_topic(connection, self.name, QUEUES, attributes='+message.type=' + kind)
        check(reply.code == 0, 'cannot create the topic', reply)
        settings = {'retryMaxTimes': retries, 'groupRetryPolicy': FAST_RETRY_POLICY}
        popping.create_group(self.pair.broker, self.name, consumeMessageOrderly=kind == 'FIFO', **settings)
        wait_until(lambda: route(self.pair.namesrv, self.name), TIMEOUT_SECONDS, 'the topic has a route')

    def sent(self, job, count):
        """Waits until the job has sent `count` messages and returns their keys."""
        sent = await_events(job, 'sent', count)
        self.ids.update({event['key']: event['msgId'] for event in sent})
        return [event['key'] for event in sent]

    def finish(self, job, keys):
        """Stops a consumer after it has received exactly `keys`, repeats included. Returns the deliveries."""
        await_events(job, 'received', len(keys))
        popping.await_committed(self.pair.broker, self.name, self.name, QUEUES)
        job.stop(TIMEOUT_SECONDS)
        received = job.of('received')
        check(sorted(keys_of(received)) == sorted(keys), 'wrong deliveries', keys_of(received), keys)
        for event in received:
            wanted = (self.name, self.ids[event['key']], peers.crc(peers.body_of(event['key'])))
            check((event['topic'], event['msgId'], event['crc']) == wanted, 'wrong message', event, wanted)
        return received

    def dead_letters(self):
        return popping.dead_letters(self.pair.broker, self.name)


class GrpcFixture(Fixture):
    def __init__(self, pair, name, client, address):
        super().__init__(pair, name, client)
        self.address = address

    def begin(self, command, **values):
        where = {'proxy': self.address, 'topic': self.name, 'group': self.name}
        return self.client.begin('grpc-' + command, **where, **values)

    def send(self, prefix, count, **values):
        return self.sent(self.begin('send', prefix=prefix, count=count, **values), count)


def await_events(job, name, count):
    job.until(
        lambda _: len(job.of(name)) >= count or job.of('error'), TIMEOUT_SECONDS, '%d x %s' % (count, name)
    )
    check(not job.of('error'), '"%s" failed' % job.line, job.of('error'))
    return job.of(name)


def keys_of(events):
    return [event['key'] for event in events]


def warm_up(fixture):
    """The proxy's internal calls time out after 3 s, which a cold JVM on a busy machine can exceed."""
    fixture.create()
    for attempts_left in (2, 1, 0):
        try:
            fixture.begin('send', prefix='warm', count=1).wait(TIMEOUT_SECONDS)
            break
        except peers.PeerError:
            if not attempts_left:
                raise
    consumer = fixture.begin('push')
    await_events(consumer, 'received', 1)
    consumer.stop(TIMEOUT_SECONDS)


def receives_all(fixture, kind):
    fixture.create()
    keys = fixture.send('before', 6)
    consumer = fixture.begin(kind)
    await_events(consumer, 'received', len(keys))
    received = fixture.finish(consumer, keys + fixture.send('meanwhile', 6))
    check({event['attempt'] for event in received} == {1}, 'not the first attempt', received)


def filtered(fixture, expression, wanted):
    fixture.create()
    if fixture.pair.kind == 'apache':
        set_property_filter(fixture.pair, b'true')
    fixture.send('a', 3)
    fixture.send('b', 3, tag='TagB')
    fixture.finish(fixture.begin('simple', **expression), wanted)


def dead_letter(fixture, kind, count, values):
    fixture.create()
    keys = fixture.send('m', count)
    consumer = fixture.begin(kind, fail='m-0', **values)
    fixture.dead_letters()
    received = fixture.finish(consumer, keys + ['m-0'] * RETRIES)
    check(
        [event['attempt'] for event in received if event['key'] == 'm-0'] == ATTEMPTS,
        'wrong attempt numbers',
        received,
    )
    check(fixture.dead_letters() == ['m-0'], 'wrong dead letters', fixture.dead_letters())


def fifo(fixture, kind, failing, values):
    fixture.create('FIFO')
    keys = fixture.send('m', 8, fifo='account')
    wanted = sorted(keys + [failing] * RETRIES)
    received = fixture.finish(fixture.begin(kind, fail=failing, **values), wanted)
    check(keys_of(received) == wanted, 'wrong order', keys_of(received))
    check(
        [event['attempt'] for event in received if event['key'] == failing] == ATTEMPTS,
        'wrong attempt numbers',
        received,
    )
    check(fixture.dead_letters() == [failing], 'wrong dead letters', fixture.dead_letters())


def delay(fixture):
    fixture.create('DELAY')
    for after_ms in (6000, 18000, 54000):
        due = now_ms() + after_ms
        job = fixture.begin('send', prefix='recalled', count=1, at_ms=due, recall='on', tag=after_ms)
        job.until(lambda _: job.of('sent') or job.of('error'), TIMEOUT_SECONDS, 'the recall')
        # If the machine was too slow for the recall, retry with a longer delay and a new tag.
        if now_ms() < due - 2 * SLOT_MS:
            break
    fixture.sent(job, 1)
    keys = fixture.send('kept', 2, at_ms=due + SLOT_MS, tag=after_ms)
    received = fixture.finish(fixture.begin('simple', tags=after_ms), keys)
    check(all(event['at_ms'] >= due + SLOT_MS for event in received), 'delivered early', due, received)


def transaction(fixture):
    fixture.create('TRANSACTION')
    fixture.send('undone', 2, end='rollback')
    keys = fixture.send('done', 2, end='commit')
    producer = fixture.begin('send', prefix='checked', count=1, end='open')
    fixture.finish(fixture.begin('simple'), keys + fixture.sent(producer, 1))
    producer.stop(TIMEOUT_SECONDS)


def wrong_type(fixture):
    fixture.create('FIFO')
    job = fixture.begin('send', prefix='plain', count=1)
    job.until(lambda _: job.of('done') or job.of('error'), TIMEOUT_SECONDS, 'completion')
    check('FIFO' in str(job.of('error')), 'the message type was not rejected', job.events)


GRPC_CASES = (
    ('Delay', 'delayed messages arrive on time, a recalled one never', delay),
    ('PushDead', 'push consumer: failures end in one dead letter', dead_letter, 'push', 3, {}),
    (
        'NoAck',
        'simple consumer: missing acks end in a dead letter',
        dead_letter,
        'simple',
        1,
        {'invisible_ms': 2000},
    ),
    ('Change', 'simple consumer: a shorter invisible time', dead_letter, 'simple', 3, {'change_ms': 1000}),
    ('PushFifo', 'push consumer: FIFO holds across a dead letter', fifo, 'push', 'm-3', {}),
    # The failing message is the last of its batch, because the client processes the rest of a batch
    # regardless.
    ('SimpleFifo', 'simple consumer: FIFO up to a dead letter', fifo, 'simple', 'm-7', {'change_ms': 1000}),
    ('Transaction', 'transactions: commit, rollback, and a check', transaction),
    ('Push', 'push consumer gets everything once', receives_all, 'push'),
    ('Simple', 'simple consumer gets everything once', receives_all, 'simple'),
    ('Tag', 'filter by tag', filtered, {'tags': 'TagB'}, ['b-0', 'b-1', 'b-2']),
    ('Sql', 'filter by SQL92', filtered, {'sql': 'number>1'}, ['a-2', 'b-2']),
    ('Type', 'a topic accepts only its own message type', wrong_type),
)


def pop_mode(context, report):
    pair, client = context.servers(), context.peer(JAVA)

    def case(name, title, function):
        fixture = RemotingFixture(pair, 'PopMode' + name, client)
        report.case('pop mode, %s: %s' % (JAVA, title), function, fixture)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda row: case(*row), REMOTING_CASES))


class RemotingFixture(Fixture):
    def begin(self, command, **values):
        where = {'namesrv': self.pair.namesrv, 'topic': self.name, 'group': self.name}
        return self.client.begin(command, **where, **values)

    def send(self, prefix, count, **values):
        return self.sent(self.begin('send', prefix=prefix, count=count, **values), count)

    def consume(self, **values):
        return self.begin('consume', assign='broker', timeout_ms=10 * TIMEOUT_SECONDS * 1000, **values)

    def set_mode(self, mode):
        popping.set_mode(self.pair.broker, self.name, self.name, mode)


def await_queues(job, queues):
    job.until(
        lambda _: [event['queues'] for event in job.of('assigned')[-1:]] == [queues], TIMEOUT_SECONDS, queues
    )


def pull_then_pop(fixture):
    fixture.create()
    consumer = fixture.consume(expression='TagA')
    await_queues(consumer, 'broker-a:0,broker-a:1')
    keys = fixture.send('pulled', 6)
    popping.await_committed(fixture.pair.broker, fixture.name, fixture.name, QUEUES)
    fixture.set_mode('POP')
    await_queues(consumer, 'pop broker-a:-1')
    fixture.send('other', 2, tag='TagB')
    fixture.finish(consumer, keys + fixture.send('popped', 40))


def retried(fixture):
    fixture.create(retries=1)
    fixture.set_mode('POP')
    keys = fixture.send('m', 1)
    consumer = fixture.consume(fail='on')
    await_queues(consumer, 'pop broker-a:-1')
    received = await_events(consumer, 'received', 2)
    check([event['reconsume'] for event in received[:2]] == [0, 1], 'wrong reconsume counts', received)
    if fixture.pair.kind != 'ours':  # Apache's broker keeps redelivering.
        consumer.stop(TIMEOUT_SECONDS)
        return
    check(fixture.dead_letters() == keys, 'wrong dead letters', fixture.dead_letters())
    fixture.finish(consumer, keys * 2)


REMOTING_CASES = (
    ('Switch', 'a running consumer switches from pull to pop', pull_then_pop),
    ('Retry', 'a failed message is redelivered', retried),
)
