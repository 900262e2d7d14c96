# SPDX-License-Identifier: Apache-2.0
"""The page /metrics of both brokers after the same traffic: boards made for Apache's must show ours."""

import json
import re
import urllib.request

import wire
from reminders import now_ms
from report import check, wait_until

TOPIC, GROUP, PRODUCER = 'FiguresTopic', 'FiguresGroup', 'FiguresProducer'
SENT = {'normal': 3, 'fifo': 2, 'delay': 1}
PREPARED, COMMIT, ROLLBACK = 4, 8, 12
TRANSACTIONS = (COMMIT, COMMIT, ROLLBACK, None)  # How each ends; the last one stays open.
PROPERTIES = {'normal': {}, 'fifo': {'__SHARDINGKEY': 'k'}, 'delay': {'DELAY': '1'}}
# Timer messages have a topic of their own. The first one is delivered, the others stay pending.
TIMED, DELAYS_S = TOPIC + 'Timed', (2, 7200, 100000)
TIMER_COUNTS = {
    'rocketmq_timer_enqueue_total': len(DELAYS_S),
    'rocketmq_timer_dequeue_total': 1,
    'rocketmq_timing_messages': len(DELAYS_S) - 1,
}

# Apache's figures of what our broker does not have, or does another way (docs/OPERATIONS.md names them).
NOT_OURS = re.compile(
    r'rocketmq_pop_|target_info$|rocketmq_(processor_watermark|rpc_latency_milliseconds)$|'
    r'rocketmq_\w+_create_execution_time_milliseconds$'
)
# How a figure is counted, not what it says.
SCOPE = 'otel_scope_name'
# What must be equal: other values are ages, and bytes of records with a broker's own properties.
VALUES = re.compile(
    r'rocketmq_(messages_(in|out)|send_to_dlq_messages)_total$|rocketmq_\w+_connections$|'
    r'rocketmq_consumer_(lag|ready|inflight)_messages$|rocketmq_(commit|rollback)_messages_total$|'
    r'rocketmq_timing_messages$|rocketmq_timer_(en|de)queue_total$'
)


def metrics(context, report):
    pages = {}
    for kind in ('apache', 'ours'):
        report.case('metrics: traffic through ' + kind, watch, context, kind, pages)
    if len(pages) == 2:
        for name, family in sorted(pages['apache'].items()):
            if not NOT_OURS.match(name):
                report.case('metrics: ' + name, compare, name, family, pages['ours'].get(name))


class Family:
    """A figure: its type, and its series of what this suite made: labels and value."""

    def __init__(self, kind):
        self.kind, self.series = kind, {}


def parse(page):
    families = {}
    family = None
    for line in page.splitlines():
        if line.startswith('# TYPE '):
            _, _, name, kind = line.split(' ')
            family = families[name] = Family(kind)
        elif line and not line.startswith('#'):
            name, labels, value = re.fullmatch(r'(\w+)(?:\{(.*)\})? (\S+)', line).groups()
            pairs = dict(re.findall(r'(\w+)="((?:[^"\\]|\\.)*)"', labels or ''))
            pairs.pop(SCOPE, None)
            family.series[(name, *sorted(pairs.items()))] = float(value)
    return families


def watch(context, kind, pages):
    """Sends, pulls, commits and gives up a message, and looks at the page while the client is connected."""
    pair = context.servers(kind)
    with wire.Connection(pair.broker) as client:
        check(wire.create_topic(client, TOPIC, 1).code == 0, 'no topic')
        send_timers(client)
        client.call(34, body=heartbeat())
        for kind_of_message, count in SENT.items():
            for _ in range(count):
                reply = client.call(310, send_header(PROPERTIES[kind_of_message]), b'0123456789')
                check(reply.code == 0, 'a send failed', reply)
        wait_until(lambda: queue_end(client) == 5, 10, 'all but the delayed message are in the queue')
        pulled = pull(client, 4)
        client.call(15, {'consumerGroup': GROUP, 'topic': TOPIC, 'queueId': 0, 'commitOffset': 2})
        reply = client.call(
            36,
            {
                'offset': pulled[0]['physicalOffset'],
                'group': GROUP,
                'delayLevel': 0,
                'originMsgId': '',
                'originTopic': TOPIC,
                'unitMode': 'false',
                'maxReconsumeTimes': 0,
            },
        )
        check(reply.code == 0, 'a message could not be given back', reply)
        for number, end in enumerate(TRANSACTIONS):
            transact(client, number, end)

        def page():
            with urllib.request.urlopen('http://127.0.0.1:%d/metrics' % pair.metrics_port, timeout=10) as got:
                families = parse(got.read().decode())
            for name, count in TIMER_COUNTS.items():
                if name not in families or sum(of_this_suite(families[name].series).values()) != count:
                    return None
            # Until the delayed message is there too.
            lag = of_this_suite(families['rocketmq_consumer_lag_messages'].series)
            return sum(lag.values()) == sum(SENT.values()) - 2 + TRANSACTIONS.count(COMMIT) and families

        pages[kind] = wait_until(page, 30, 'the page has what was done')


def send_timers(client):
    check(wire.create_topic(client, TIMED, 1).code == 0, 'no topic')
    for delay in DELAYS_S:
        header = dict(send_header({'TIMER_DELAY_SEC': str(delay)}), b=TIMED, g=now_ms())
        reply = client.call(310, header, b'0123456789')
        check(reply.code == 0, 'a timer message failed', reply)


def transact(client, number, end):
    """In a group that nobody can ask."""
    group, identity = 'FiguresGone', 'transaction-%d' % number
    properties = {'TRAN_MSG': 'true', 'PGROUP': group, 'UNIQ_KEY': identity}
    half = client.call(310, dict(send_header(properties), f=PREPARED), b'0123456789')
    check(half.code == 0, 'a half message failed', half)
    if end:
        ext = {'producerGroup': group, 'commitOrRollback': end, 'fromTransactionCheck': 'false'}
        ext['tranStateTableOffset'] = half.ext['queueOffset']
        ext['commitLogOffset'] = int(half.ext['msgId'][16:], 16)
        reply = client.call(37, dict(ext, msgId=identity, transactionId=identity))
        check(reply.code == 0, 'a transaction could not be ended', reply)


def heartbeat():
    subscription = {
        'topic': TOPIC,
        'subString': '*',
        'tagsSet': [],
        'codeSet': [],
        'subVersion': 1,
        'expressionType': 'TAG',
        'classFilterMode': False,
    }
    consumer = {
        'groupName': GROUP,
        'consumeType': 'CONSUME_PASSIVELY',
        'messageModel': 'CLUSTERING',
        'consumeFromWhere': 'CONSUME_FROM_FIRST_OFFSET',
        'subscriptionDataSet': [subscription],
        'unitMode': False,
    }
    return json.dumps(
        {
            'clientID': '127.0.0.1@figures',
            'producerDataSet': [{'groupName': PRODUCER}],
            'consumerDataSet': [consumer],
        }
    ).encode()


def send_header(properties):
    fields = {'UNIQ_KEY': '7F0000010000000000000000000000%02X' % len(properties), **properties}
    return {
        'a': PRODUCER,
        'b': TOPIC,
        'c': 'TBW102',
        'd': 1,
        'e': 0,
        'f': 0,
        'g': 1,
        'h': 0,
        'i': wire.properties(fields),
        'j': 0,
        'k': 'false',
        'm': 'false',
    }


def queue_end(client):
    return int(client.call(30, {'topic': TOPIC, 'queueId': 0}).ext['offset'])


def pull(client, count):
    reply = client.call(11, wire.pull_header(TOPIC, GROUP, count=count, sysFlag=2 | 4, subVersion=1))
    records = wire.parse_records(reply.body)[0] if reply.code == 0 else []
    check(len(records) == count, 'another number of messages than %d' % count, reply)
    return records


def of_this_suite(series):
    """Those with our topic or group, or without either; other suites left traces of their own."""
    kept = {}
    for key, value in series.items():
        labels = dict(key[1:])
        if labels.get('message_type') == 'transaction':
            continue  # Apache counts them for RMQ_SYS_TRANS_HALF_TOPIC.
        if labels.get('topic') == TIMED and 'message_type' in labels:
            continue  # And these for rmq_sys_wheel_timer.
        names = [labels[name] for name in ('topic', 'consumer_group') if name in labels]
        if all(TOPIC in name or GROUP in name for name in names):
            kept[key] = value
    return kept


def compare(name, apaches, ours):
    check(ours is not None, 'our page lacks it', list(apaches.series)[:3])
    check(ours.kind == apaches.kind, 'ours is a %s, Apache\'s a %s' % (ours.kind, apaches.kind))
    theirs, mine = of_this_suite(apaches.series), of_this_suite(ours.series)
    check(set(theirs) == set(mine), 'other series', 'Apache: %s' % sorted(set(theirs) - set(mine)),
          'ours: %s' % sorted(set(mine) - set(theirs)))
    if VALUES.match(name):
        check(theirs == mine, 'other values', theirs, mine)
