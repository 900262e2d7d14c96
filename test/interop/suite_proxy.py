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
from popping import PATIENCE
from reminders import SLOT_MS, now_ms
from report import check, wait_until
from suite_cluster import route
from suite_filters import switch

JAVA = 'java-5.5.0'
QUEUES, RETRIES = 2, 2
ATTEMPTS = list(range(1, RETRIES + 2))
SOON = {'type': 'CUSTOMIZED', 'customizedRetryPolicy': {'next': [1000] * 5}}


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
            scene = GrpcScene(pair, 'Proxy' + name, client, '127.0.0.1:%d' % port)
            return report.case('proxy, ' + title, function, scene, *arguments)

        client.ready()
        if not case('Warm', 'a first message passes', warm_up):
            return
        # Most of the time the cases wait for timers.
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda row: case(*row), GRPC_CASES))


def start_proxy(peer_directory, work, namesrv, port):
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
    }
    with open(os.path.join(work, 'proxy.json'), 'w') as file:
        json.dump(settings, file)
    command = ['env', 'LD_PRELOAD=%s/loopback.so' % peer_directory, 'java', *servers.JVM, *servers.EXPORTS]
    command += ['-Djava.net.preferIPv4Stack=true', '-Drocketmq.home.dir=.', '-Duser.home=.']
    command += ['-cp', peer_directory + '/proxy/*', 'org.apache.rocketmq.proxy.ProxyStartup']
    return servers.Program('proxy', command + ['-pm', 'cluster', '-pc', 'proxy.json'], work)


class Scene:
    """A topic and a group of one name, for one case."""

    def __init__(self, pair, name, client):
        self.pair, self.name, self.client = pair, name, client
        self.ids = {}  # By key.

    def make(self, kind='NORMAL', retries=RETRIES):
        with wire.Connection(self.pair.broker) as connection:
            made = wire.create_topic(connection, self.name, QUEUES, attributes='+message.type=' + kind)
        check(made.code == 0, 'no topic', made)
        settings = {'retryMaxTimes': retries, 'groupRetryPolicy': SOON}
        popping.make_group(self.pair.broker, self.name, consumeMessageOrderly=kind == 'FIFO', **settings)
        wait_until(lambda: route(self.pair.namesrv, self.name), PATIENCE, 'the topic has a route')

    def sent(self, job, count):
        """The keys, once the job has sent them."""
        sent = await_events(job, 'sent', count)
        self.ids.update({event['key']: event['msgId'] for event in sent})
        return [event['key'] for event in sent]

    def finish(self, job, keys):
        """Ends a consumer that must get these keys, each as often as it is named. Returns the deliveries."""
        await_events(job, 'received', len(keys))
        popping.await_committed(self.pair.broker, self.name, self.name, QUEUES)
        job.stop(PATIENCE)
        received = job.of('received')
        check(sorted(keys_of(received)) == sorted(keys), 'other deliveries', keys_of(received), keys)
        for event in received:
            wanted = (self.name, self.ids[event['key']], peers.crc(peers.body_of(event['key'])))
            check((event['topic'], event['msgId'], event['crc']) == wanted, 'another message', event, wanted)
        return received

    def dead_letters(self):
        return popping.dead_letters(self.pair.broker, self.name)


class GrpcScene(Scene):
    def __init__(self, pair, name, client, address):
        super().__init__(pair, name, client)
        self.address = address

    def begin(self, command, **values):
        where = {'proxy': self.address, 'topic': self.name, 'group': self.name}
        return self.client.begin('grpc-' + command, **where, **values)

    def send(self, prefix, count, **values):
        return self.sent(self.begin('send', prefix=prefix, count=count, **values), count)


def await_events(job, name, count):
    job.until(lambda _: len(job.of(name)) >= count or job.of('error'), PATIENCE, '%d x %s' % (count, name))
    check(not job.of('error'), '"%s" failed' % job.line, job.of('error'))
    return job.of(name)


def keys_of(events):
    return [event['key'] for event in events]


def warm_up(scene):
    """The proxy gives its own calls 3 s, which a cold JVM on a busy machine may miss."""
    scene.make()
    for attempts_left in (2, 1, 0):
        try:
            scene.begin('send', prefix='warm', count=1).wait(PATIENCE)
            break
        except peers.PeerError:
            if not attempts_left:
                raise
    consumer = scene.begin('push')
    await_events(consumer, 'received', 1)
    consumer.stop(PATIENCE)


def everything(scene, kind):
    scene.make()
    keys = scene.send('before', 6)
    consumer = scene.begin(kind)
    await_events(consumer, 'received', len(keys))
    received = scene.finish(consumer, keys + scene.send('meanwhile', 6))
    check({event['attempt'] for event in received} == {1}, 'not the first attempt', received)


def filtered(scene, expression, wanted):
    scene.make()
    if scene.pair.kind == 'apache':
        switch(scene.pair, b'true')
    scene.send('a', 3)
    scene.send('b', 3, tag='TagB')
    scene.finish(scene.begin('simple', **expression), wanted)


def dead_letter(scene, kind, count, values):
    scene.make()
    keys = scene.send('m', count)
    consumer = scene.begin(kind, fail='m-0', **values)
    scene.dead_letters()
    received = scene.finish(consumer, keys + ['m-0'] * RETRIES)
    check([one['attempt'] for one in received if one['key'] == 'm-0'] == ATTEMPTS, 'other attempts', received)
    check(scene.dead_letters() == ['m-0'], 'other dead letters', scene.dead_letters())


def fifo(scene, kind, failing, values):
    scene.make('FIFO')
    keys = scene.send('m', 8, fifo='account')
    wanted = sorted(keys + [failing] * RETRIES)
    received = scene.finish(scene.begin(kind, fail=failing, **values), wanted)
    check(keys_of(received) == wanted, 'another order', keys_of(received))
    check([one['attempt'] for one in received if one['key'] == failing] == ATTEMPTS, 'attempts', received)
    check(scene.dead_letters() == [failing], 'other dead letters', scene.dead_letters())


def delay(scene):
    scene.make('DELAY')
    for after_ms in (6000, 18000, 54000):
        due = now_ms() + after_ms
        job = scene.begin('send', prefix='recalled', count=1, at_ms=due, recall='on', tag=after_ms)
        job.until(lambda _: job.of('sent') or job.of('error'), PATIENCE, 'the recall')
        # If the machine was too slow for the recall, again with more time and another tag.
        if now_ms() < due - 2 * SLOT_MS:
            break
    scene.sent(job, 1)
    keys = scene.send('kept', 2, at_ms=due + SLOT_MS, tag=after_ms)
    received = scene.finish(scene.begin('simple', tags=after_ms), keys)
    check(all(event['at_ms'] >= due + SLOT_MS for event in received), 'early', due, received)


def transaction(scene):
    scene.make('TRANSACTION')
    scene.send('undone', 2, end='rollback')
    keys = scene.send('done', 2, end='commit')
    producer = scene.begin('send', prefix='asked', count=1, end='open')
    scene.finish(scene.begin('simple'), keys + scene.sent(producer, 1))
    producer.stop(PATIENCE)


def wrong_type(scene):
    scene.make('FIFO')
    job = scene.begin('send', prefix='plain', count=1)
    job.until(lambda _: job.of('done') or job.of('error'), PATIENCE, 'its end')
    check('FIFO' in str(job.of('error')), 'not refused for its type', job.events)


GRPC_CASES = (
    ('Delay', 'delayed messages come in time, a recalled one does not', delay),
    ('PushDead', 'push consumer: failures end in one dead letter', dead_letter, 'push', 3, {}),
    ('Silent', 'simple consumer: so do missing acks', dead_letter, 'simple', 1, {'invisible_ms': 2000}),
    ('Change', 'simple consumer: a shorter invisible time', dead_letter, 'simple', 3, {'change_ms': 1000}),
    ('PushFifo', 'push consumer: FIFO, also around a dead letter', fifo, 'push', 'm-3', {}),
    # The failing message is the last of a receive, because the rest of one is handled whatever happens.
    ('SimpleFifo', 'simple consumer: FIFO up to a dead letter', fifo, 'simple', 'm-7', {'change_ms': 1000}),
    ('Transaction', 'transactions: commit, rollback, and a check', transaction),
    ('Push', 'push consumer gets everything once', everything, 'push'),
    ('Simple', 'simple consumer gets everything once', everything, 'simple'),
    ('Tag', 'filter by tag', filtered, {'tags': 'TagB'}, ['b-0', 'b-1', 'b-2']),
    ('Sql', 'filter by SQL92', filtered, {'sql': 'number>1'}, ['a-2', 'b-2']),
    ('Type', 'a topic takes only its type of message', wrong_type),
)


def pop_mode(context, report):
    pair, client = context.servers(), context.peer(JAVA)

    def case(name, title, function):
        scene = RemotingScene(pair, 'PopMode' + name, client)
        report.case('pop mode, %s: %s' % (JAVA, title), function, scene)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda row: case(*row), REMOTING_CASES))


class RemotingScene(Scene):
    def begin(self, command, **values):
        where = {'namesrv': self.pair.namesrv, 'topic': self.name, 'group': self.name}
        return self.client.begin(command, **where, **values)

    def send(self, prefix, count, **values):
        return self.sent(self.begin('send', prefix=prefix, count=count, **values), count)

    def consume(self, **values):
        return self.begin('consume', assign='broker', timeout_ms=10 * PATIENCE * 1000, **values)

    def set_mode(self, mode):
        popping.set_mode(self.pair.broker, self.name, self.name, mode)


def await_queues(job, queues):
    job.until(lambda _: [one['queues'] for one in job.of('assigned')[-1:]] == [queues], PATIENCE, queues)


def pull_then_pop(scene):
    scene.make()
    consumer = scene.consume(expression='TagA')
    await_queues(consumer, 'broker-a:0,broker-a:1')
    keys = scene.send('pulled', 6)
    popping.await_committed(scene.pair.broker, scene.name, scene.name, QUEUES)
    scene.set_mode('POP')
    await_queues(consumer, 'pop broker-a:-1')
    scene.send('other', 2, tag='TagB')
    scene.finish(consumer, keys + scene.send('popped', 40))


def retried(scene):
    scene.make(retries=1)
    scene.set_mode('POP')
    keys = scene.send('m', 1)
    consumer = scene.consume(fail='on')
    await_queues(consumer, 'pop broker-a:-1')
    received = await_events(consumer, 'received', 2)
    check([one['reconsume'] for one in received[:2]] == [0, 1], 'other counts', received)
    if scene.pair.kind != 'ours':  # Apache's broker goes on delivering.
        consumer.stop(PATIENCE)
        return
    check(scene.dead_letters() == keys, 'other dead letters', scene.dead_letters())
    scene.finish(consumer, keys * 2)


REMOTING_CASES = (
    ('Switch', 'a running consumer goes from pull to pop', pull_then_pop),
    ('Retry', 'a message that fails comes again', retried),
)
