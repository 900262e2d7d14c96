# SPDX-License-Identifier: Apache-2.0
"""Apache's remoting client for Java in pop mode."""

import concurrent.futures

from harness import check
from interop import popping
from interop.pop_fixture import QUEUES, Fixture, await_events
from interop.popping import TIMEOUT_SECONDS

JAVA = 'java-5.5.0'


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
