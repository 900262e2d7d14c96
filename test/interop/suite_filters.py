# SPDX-License-Identifier: Apache-2.0
"""SQL92 filters: Java's clients and our SDK with our broker, our SDK with Apache's, and the two filters."""

import sql_differential
import wire
from report import check, wait_until
from suite_clients import SERVERS

CONDITION = "TAGS IN ('paid', 'sent') AND n BETWEEN 2 AND 7 AND city NOT STARTSWITH 'L''A'"
# Properties, and whether they match. The last one does: who has it was not spared any of the others.
MESSAGES = (
    ({'TAGS': 'paid', 'n': '2', 'city': 'Rome'}, True),
    ({'TAGS': 'lost', 'n': '3', 'city': 'Rome'}, False),
    ({'TAGS': 'paid', 'n': '3.5', 'city': 'Rome'}, False),
    ({'TAGS': 'paid', 'n': '4', 'city': "L'Aquila"}, False),
    ({'TAGS': 'paid', 'city': 'Rome'}, False),
    ({'TAGS': 'sent', 'n': '7', 'city': '杭州'}, True),
)


def filters(context, report):
    title = '100,000 random conditions: our filter decides as the one of Apache'
    report.case(title, sql_differential.compare, context.build, context.peer_directory)
    pair = context.servers()
    for name in ('java-5.5.0', 'java-4.9.7', 'sdk'):
        title = '%s, %s: ' % (SERVERS[pair.kind], name)
        report.case(title + 'a condition chooses old and new messages', choose, context, pair, name)
        report.case(title + 'a bad condition ends the start', refuse, context, pair, name)
    if context.sdk_program == 'ours':
        report.case('Apache servers, sdk: says that filters are off, works once they are on', off, context)


def switch(pair, value):
    with wire.Connection(pair.broker) as broker:
        check(broker.call(25, {}, b'enablePropertyFilter=' + value).code == 0, 'the option was not changed')


def fill(pair, topic, prefix):
    """Sends MESSAGES; returns the keys of those that match."""
    with wire.Connection(pair.broker) as broker:
        wire.create_topic(broker, topic, 1)
        for at, (properties, _) in enumerate(MESSAGES):
            reply = wire.send(broker, topic, b'order', {**properties, 'KEYS': prefix + str(at)})
            check(reply.code == 0, 'a send failed', reply.remark)
    with wire.Connection(pair.namesrv) as namesrv:
        wait_until(lambda: namesrv.call(105, {'topic': topic}).code == 0, 60, 'the route of ' + topic)
    return [prefix + str(at) for at, (_, matches) in enumerate(MESSAGES) if matches]


def subscribe(context, pair, name, topic, condition=CONDITION):
    # Blanks separate the words of a command, so comments take their place.
    where = {'namesrv': pair.namesrv, 'group': topic, 'topic': topic}
    return context.peer(name).begin('consume', sql=condition.replace(' ', '/**/'), timeout_ms=180000, **where)


def receive(job, pair, topic, keys):
    job.until(lambda job: len(job.of('received')) >= len(keys), 60, 'the old messages')
    keys += fill(pair, topic, 'new')
    job.until(lambda job: len(job.of('received')) >= len(keys), 60, 'the new messages').stop()
    got = sorted(event['key'] for event in job.of('received'))
    check(got == sorted(keys), 'other messages than those that match', got)


def choose(context, pair, name):
    if pair.kind == 'apache':
        switch(pair, b'true')
    topic = 'Sql-' + name.replace('.', '-')
    keys = fill(pair, topic, 'old')
    receive(subscribe(context, pair, name, topic), pair, topic, keys)


def refuse(context, pair, name):
    job = subscribe(context, pair, name, 'Sql-' + name.replace('.', '-'), 'n>>1')
    text = job.until(lambda job: job.of('error'), 60, 'its refusal').of('error')[0]['text']
    check(pair.kind == 'apache' or 'position 3' in text, 'the position is not named', text)


def off(context):
    pair = context.servers('apache')
    switch(pair, b'false')
    keys = fill(pair, 'Sql-off', 'old')
    job = subscribe(context, pair, 'sdk', 'Sql-off')
    wait_until(lambda: 'enablePropertyFilter=true' in job.peer.tail(), 60, 'the advice in the log')
    switch(pair, b'true')
    receive(job, pair, 'Sql-off', keys)
