# SPDX-License-Identifier: Apache-2.0
"""Scenarios for the official gRPC clients. Each runs with every language and against every kind of server."""

from harness import check, until, wire
from interop import peers
from interop.pop_fixture import FAST_RETRY_POLICY, RETRIES, Fixture, await_events, keys_of
from interop.popping import TIMEOUT_SECONDS
from interop.timer_messages import RECALL_AHEAD_MS, SLOT_MS, now_ms

ATTEMPTS = list(range(1, RETRIES + 2))
TEXT = 'grüße-订单'
# The queue, out of 8, that Apache's proxy selects for a message group.
QUEUE_OF_GROUP = {'a': 0, 'order-1': 3, 'order-2': 2, 'user42': 1, 'k7': 7, '订单': 7}
COMPRESSIONS = ('ZLIB', 'LZ4', 'ZSTD')
UNAUTHORIZED, TOPIC_NOT_FOUND = '40100', '40402'
# The errors of the clients that do not report the status of a rejected route query, or of rejected settings.
# Go reports the name of a status instead of its number.
FAILED_ROUTE = {'python': 'failed to fetch topic', 'go': 'UNAUTHORIZED'}
FAILED_SETTINGS = {'java': 'Failed to fetch topics', 'go': 'PermissionDenied'}
EXPONENTIAL_POLICY = {'type': 'EXPONENTIAL',
                      'exponentialRetryPolicy': {'initial': 1000, 'max': 1000, 'multiplier': 1}}


class GrpcFixture(Fixture):
    """The fixture of one case. `target` is a suite_grpc.Target."""

    def __init__(self, target, language, name, client):
        super().__init__(target.pair, name, client)
        self.target, self.language, self.closing = target, language, []

    def begin(self, command, **values):
        values = {'endpoint': self.target.address, 'topic': self.name, 'group': self.name,
                  **self.target.behaviour.options, **self.target.users['app'], **values}
        arguments = {key: value for key, value in values.items() if value is not None}
        return self.client.begin('grpc-' + command, **arguments)

    def send(self, prefix, count, **values):
        job = self.begin('send', prefix=prefix, count=count, **values)
        job.wait(TIMEOUT_SECONDS)
        return self.sent(job, count)

    def stop(self, job):
        """Does not wait, because a push consumer first completes its long poll. The suite waits later."""
        self.client.begin('stop', of=job.number)
        self.closing.append((job, len(job.of('received'))))

    def rejected(self, command, **values):
        """Returns the error of a command that must fail."""
        job = self.begin(command, **{'prefix': 'rejected', 'count': 1, **values})
        job.until(lambda _: job.events, TIMEOUT_SECONDS, 'the rejection')
        check(job.of('error'), '"%s" was not rejected' % job.line, job.events)
        return job.of('error')[0]['text']

    def remoting(self, command, **values):
        """Runs a command with the remoting client."""
        where = {'namesrv': self.pair.namesrv, 'topic': self.name, 'group': self.name}
        job = self.target.remoting.begin(command, **{**where, **self.target.users['app'], **values})
        job.wait(TIMEOUT_SECONDS)
        return job

    def stored(self, count):
        """The topic's records. A send is acknowledged before its record is readable."""
        def read():
            return [record for queue in range(self.queues)
                    for record in wire.read_queue(connection, self.name, 'TOOLS_CONSUMER', queue)]

        with wire.Connection(self.pair.broker) as connection:
            until(lambda: len(read()) >= count, TIMEOUT_SECONDS, f'{count} records are readable')
            return read()


def check_fields(actual, **wanted):
    check({key: actual.get(key) for key in wanted} == wanted, 'wrong fields', actual, wanted)


def check_attempts(fixture, received, failing, wanted):
    attempts = [event['attempt'] for event in received if event['key'] == failing]
    check(attempts == wanted, 'wrong attempt numbers', received)
    check(fixture.dead_letters() == [failing], 'wrong dead letters', fixture.dead_letters())


def warm_up(fixture):
    """Requests time out after 3 s, which a cold client or proxy on a busy machine can exceed."""
    def succeeds(job, event):
        job.until(lambda _: job.events, TIMEOUT_SECONDS, 'an event')
        return job.of(event)

    def receives():
        job = fixture.begin('simple', invisible_ms=5000)
        if succeeds(job, 'received'):
            job.stop(TIMEOUT_SECONDS)
        return job.of('received')

    fixture.create()
    until(lambda: succeeds(fixture.begin('send', prefix='warm', count=1), 'sent'), TIMEOUT_SECONDS,
          lambda: 'a send succeeds\n' + fixture.client.tail())
    until(receives, TIMEOUT_SECONDS, lambda: 'a receive succeeds\n' + fixture.client.tail())


def receives_all(fixture, kind, values):
    fixture.create()
    keys = fixture.send('before', 6)
    consumer = fixture.begin(kind, **values)
    await_events(consumer, 'received', len(keys))
    received = fixture.finish(consumer, keys + fixture.send('meanwhile', 6))
    check({event['attempt'] for event in received} == {1}, 'not the first attempt', received)


def attributes(fixture):
    fixture.create()
    began = now_ms() - 1000  # Python truncates the time to seconds.
    fixture.send('m', 1, tag=TEXT, note=TEXT)
    fixture.ids['m-0 second'], fixture.bodies['m-0 second'] = fixture.ids['m-0'], peers.body_of('m-0')
    [event] = fixture.finish(fixture.begin('simple'), ['m-0 second'])
    check_fields(event, tag=TEXT, properties='note=%s number=0' % TEXT, fifo='', due_ms=0, attempt=1)
    check(began <= event['born_ms'] <= now_ms() and event['born_host'], 'wrong origin', event)


def filtered(fixture, expression, wanted):
    fixture.create()
    fixture.send('a', 3)
    fixture.send('b', 3, tag='TagB')
    fixture.finish(fixture.begin('simple', **expression), wanted)


def dead_letter(fixture, kind, count, values):
    fixture.create()
    keys = fixture.send('m', count)
    consumer = fixture.begin(kind, fail='m-0', **values)
    await_events(consumer, 'received', count + RETRIES)
    fixture.dead_letters()
    check_attempts(fixture, fixture.finish(consumer, keys + ['m-0'] * RETRIES), 'm-0', ATTEMPTS)


def fifo_queues(fixture):
    fixture.create('FIFO', queues=8)
    keys = fixture.send('m', 3 * len(QUEUE_OF_GROUP), fifo=','.join(QUEUE_OF_GROUP))
    records = fixture.stored(len(keys))
    queues = {(record['properties']['__SHARDINGKEY'], record['queueId']) for record in records}
    check(queues == set(QUEUE_OF_GROUP.items()), 'wrong queues', queues)
    received = fixture.finish(fixture.begin('simple'), keys)
    for at, group in enumerate(QUEUE_OF_GROUP):
        in_group = [event['key'] for event in received if event['fifo'] == group]
        check(in_group == keys[at::len(QUEUE_OF_GROUP)], 'wrong order in ' + group, in_group)


def fifo_failure(fixture, kind, failing, values):
    # The push consumer for Node.js ignores a list of delays, and the one for Python an exponential policy.
    fixture.create('FIFO', policy=EXPONENTIAL_POLICY if fixture.language == 'nodejs' else FAST_RETRY_POLICY)
    keys = fixture.send('m', 8, fifo='account')
    if fixture.language == 'go':  # Its push consumer continues with a batch while a message awaits its retry.
        failing = keys[-1]
    wanted = sorted(keys + [failing] * RETRIES)
    received = fixture.finish(fixture.begin(kind, fail=failing, **values), wanted)
    check(keys_of(received) == wanted, 'wrong order', keys_of(received))
    # Python does not count the attempts that its push consumer repeats locally.
    counted = (fixture.language, kind) != ('python', 'push')
    check_attempts(fixture, received, failing, ATTEMPTS if counted else [1] * len(ATTEMPTS))


def delay(fixture):
    fixture.create('DELAY')
    for after_ms in (6000, 18000, 54000):
        due = (now_ms() + after_ms) // 1000 * 1000  # Python takes whole seconds.
        job = fixture.begin('send', prefix='recalled', count=1, at_ms=due, recall='on', tag=after_ms)
        job.until(lambda _: job.events, TIMEOUT_SECONDS, 'the recall')
        # If the machine was too slow for the recall, retry with a longer delay and a new tag.
        if now_ms() < due - RECALL_AHEAD_MS:
            break
    fixture.sent(job, 1)
    due += SLOT_MS
    keys = fixture.send('kept', 2, at_ms=due, tag=after_ms)
    for event in fixture.finish(fixture.begin('simple', tags=after_ms), keys):
        check(event['at_ms'] >= due == event['due_ms'], 'wrong delivery time', due, event)


def transaction(fixture):
    fixture.create('TRANSACTION')
    fixture.send('undone', 2, end='rollback')
    keys = fixture.send('done', 2, end='commit')
    # This producer would also commit a message whose rollback was lost.
    producer = fixture.begin('send', prefix='checked', count=1, end='open')
    # Apache's broker stores a message twice if its check overlaps the commit, as it can on a busy machine.
    fixture.finish(fixture.begin('simple'), keys + fixture.sent(producer, 1),
                   extra_copies=fixture.pair.kind == 'apache')
    fixture.stop(producer)
    overlapping = keys if fixture.pair.kind == 'apache' else ()
    checks = [event for event in await_events(producer, 'checked', 1) if event['key'] not in overlapping]
    check(checks, 'the open transaction was not checked')
    for event in checks:
        check_fields(event, topic=fixture.name, key='checked-0', msgId=fixture.ids['checked-0'], tag='TagA',
                     crc=peers.crc(peers.body_of('checked-0')))


def priority(fixture):
    fixture.create('PRIORITY', queues=4)
    # Node.js treats priority 0 as a normal message.
    keys = fixture.send('m', 6, priority='1,3,2')
    received = fixture.finish(fixture.begin('simple'), keys)
    check(keys_of(received) == ['m-1', 'm-4', 'm-2', 'm-5', 'm-0', 'm-3'], 'wrong order', received)
    if fixture.language != 'go':  # Go does not expose the priority of a received message.
        check([event['priority'] for event in received] == [3, 3, 2, 2, 1, 1], 'wrong priorities', received)


def to_remoting(fixture):
    fixture.create('FIFO')
    fixture.send('m', 1, tag=TEXT, note=TEXT, fifo='account')
    [record] = fixture.stored(1)
    check_fields(record['properties'], UNIQ_KEY=fixture.ids['m-0'], TAGS=TEXT, note=TEXT, number='0',
                 __SHARDINGKEY='account')
    check(sorted(record['properties']['KEYS'].split()) == ['m-0', 'second'], 'wrong keys', record)
    check(abs(record['bornTimestamp'] - now_ms()) < TIMEOUT_SECONDS * 1000, 'wrong born time', record)
    [event] = fixture.remoting('consume', expect=1).of('received')
    check_fields(event, msgId=fixture.ids['m-0'], tag=TEXT, crc=peers.crc(peers.body_of('m-0')))


def from_remoting(fixture):
    fixture.create()
    key, born_ms = 'raw second', now_ms() - 1234
    fixture.ids[key], fixture.bodies[key] = '7F00000100002A9F0000000000000001', bytes(range(256))
    pairs = dict(UNIQ_KEY=fixture.ids[key], KEYS=key, TAGS=TEXT, note=TEXT, __SHARDINGKEY='account')
    with wire.Connection(fixture.pair.broker) as connection:
        reply = wire.send(connection, fixture.name, fixture.bodies[key], pairs, bornTimestamp=born_ms)
    check(reply.code == 0, 'cannot send', reply)
    [event] = fixture.finish(fixture.begin('simple'), [key])
    check_fields(event, tag=TEXT, fifo='account', born_ms=born_ms, attempt=1)
    check('note=' + TEXT in event['properties'].split(), 'the property is missing', event)


def compressed(fixture):
    fixture.create()
    keys = fixture.sent(fixture.remoting('send', prefix='plain'), 1)
    for name in fixture.target.behaviour.compressions[fixture.language]:
        [key] = fixture.sent(fixture.remoting('send', prefix=name, mode='compressed', compression=name), 1)
        fixture.bodies[key] = peers.body_of(key, 'compressed')
        keys.append(key)
    fixture.finish(fixture.begin('simple'), keys)
    records = fixture.stored(len(keys))
    check(sum(record['sysFlag'] & 1 for record in records) == len(keys) - 1, 'not compressed')


def wrong_type(fixture):
    fixture.create('FIFO')
    text = fixture.rejected('send')
    check('type' in text.lower(), 'wrong error', text)


def untyped_topic(fixture):
    fixture.create(None)
    keys = fixture.send('normal', 1)
    for name, values in (('fifo', {'fifo': 'account'}), ('delay', {'at_ms': now_ms() + 2000}),
                         ('transaction', {'end': 'commit'})):
        if fixture.target.behaviour.untyped_accepts_all:
            keys += fixture.send(name, 1, **values)
        else:
            text = fixture.rejected('send', **values)
            check('type' in text.lower(), 'wrong error', text)
    fixture.finish(fixture.begin('simple'), keys)


def missing_topic(fixture):
    if not fixture.target.behaviour.creates_topics:
        text = fixture.rejected('send')
        check(FAILED_ROUTE.get(fixture.language, TOPIC_NOT_FOUND) in text, 'wrong error', text)
        return
    keys = fixture.send('m', 4)
    fixture.finish(fixture.begin('simple'), keys)


def tls_endpoint(language, address):
    """The Node.js client sends the host as the TLS server name, and Node.js rejects an IP address there."""
    return address.replace('127.0.0.1', 'localhost') if language == 'nodejs' else address


def other_transport(fixture):
    """Java uses plain text instead of TLS. The others use TLS and verify the configured certificate."""
    fixture.create()
    options = {'tls': 'off' if fixture.language == 'java' else 'on',
               'endpoint': tls_endpoint(fixture.language, fixture.target.address)}
    keys = fixture.send('m', 1, **options)
    fixture.finish(fixture.begin('simple', **options), keys)


def denied(fixture, command, user, errors):
    fixture.create()
    keys = fixture.send('m', 1)
    text = fixture.rejected(command, **fixture.target.users[user])
    check(UNAUTHORIZED in text or errors.get(fixture.language, UNAUTHORIZED) in text, 'wrong error', text)
    # The rejected client has neither added a message nor taken one.
    [event] = fixture.finish(fixture.begin('simple'), keys)
    check_fields(event, attempt=1)


# Topic name, title, function, arguments. Push consumers come first, because they are slow to shut down.
CASES = (
    ('PushDead', 'push consumer: failures end in one dead letter', dead_letter, 'push', 3, {}),
    ('PushFifo', 'push consumer: FIFO holds across a dead letter', fifo_failure, 'push', 'm-3', {}),
    ('Push', 'push consumer gets everything once', receives_all, 'push', {}),
    ('Delay', 'delayed messages arrive on time, a recalled one never', delay),
    ('NoAck', 'simple consumer: missing acks end in a dead letter', dead_letter, 'simple', 1,
     {'invisible_ms': 2000}),
    ('Change', 'simple consumer: a shorter invisible time', dead_letter, 'simple', 3, {'change_ms': 1000}),
    # The failing message is the last of its batch, because the peer processes the rest of a batch regardless.
    ('SimpleFifo', 'simple consumer: FIFO up to a dead letter', fifo_failure, 'simple', 'm-7',
     {'change_ms': 1000}),
    ('Transaction', 'transactions: commit, rollback, and a check', transaction),
    ('Untyped', 'a topic without a message type', untyped_topic),
    ('Missing', 'a topic that does not exist', missing_topic),
    ('Simple', 'simple consumer extends and acks everything once', receives_all, 'simple', {'extend': 'on'}),
    ('Attributes', 'tag, keys and properties arrive unchanged', attributes),
    ('Tag', 'filter by tag', filtered, {'tags': 'TagB'}, ['b-0', 'b-1', 'b-2']),
    ('Sql', 'filter by SQL92', filtered, {'sql': 'number>1'}, ['a-2', 'b-2']),
    ('Queues', "message groups keep their order and the proxy's queues", fifo_queues),
    ('Priority', 'higher priorities arrive first', priority),
    ('ToRemoting', 'a remoting client reads all attributes', to_remoting),
    ('FromRemoting', 'all attributes arrive from a remoting client', from_remoting),
    ('Compressed', 'compressed bodies arrive from a remoting client', compressed),
    ('Type', 'a topic accepts only its own message type', wrong_type),
)
TRANSPORT = (('Transport', 'one port serves TLS and plain text', other_transport),)
DENIALS = (
    ('Anonymous', 'a send without credentials is denied', denied, 'send', 'anonymous', FAILED_ROUTE),
    ('Password', 'a send with a wrong password is denied', denied, 'send', 'impostor', FAILED_ROUTE),
    ('NoPub', 'a send without Pub is denied', denied, 'send', 'reader', FAILED_SETTINGS),
    ('NoSub', 'a receive without Sub is denied', denied, 'simple', 'writer', FAILED_SETTINGS),
)
