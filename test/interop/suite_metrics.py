# SPDX-License-Identifier: Apache-2.0
"""Compares /metrics of both brokers after identical traffic, so that Apache dashboards work with OrbitMQ."""

import json
import re
import urllib.request

from harness import check, until, wire
from interop.popping import POP
from interop.suite_pop_queries import Queue
from interop.timer_messages import now_ms

TOPIC, GROUP, PRODUCER = 'MetricsTopic', 'MetricsGroup', 'MetricsProducer'
SENT = {'normal': 3, 'fifo': 2, 'delay': 1}
PREPARED, COMMIT, ROLLBACK = 4, 8, 12
TRANSACTIONS = (COMMIT, COMMIT, ROLLBACK, None)  # The outcome of each transaction. The last one stays open.
PROPERTIES = {'normal': {}, 'fifo': {'__SHARDINGKEY': 'k'}, 'delay': {'DELAY': '1'}}
# Timer messages use a separate topic. The first is delivered, and the others stay pending.
TIMED, DELAYS_S = TOPIC + 'Timed', (2, 7200, 100000)
TIMER_COUNTS = {
    'rocketmq_timer_enqueue_total': len(DELAYS_S),
    'rocketmq_timer_dequeue_total': 1,
    'rocketmq_timing_messages': len(DELAYS_S) - 1,
}

# Apache metrics for features that OrbitMQ lacks or implements differently (listed in
# docs/operating/monitoring.md).
APACHE_ONLY = re.compile(
    r'rocketmq_pop_|target_info$|rocketmq_(processor_watermark|rpc_latency_milliseconds)$|'
    r'rocketmq_\w+_create_execution_time_milliseconds$'
)
# This label identifies the instrumentation, not the series, so it is ignored.
SCOPE = 'otel_scope_name'
# Metrics whose values must be equal. The others are ages, or byte counts with broker-specific properties.
VALUES = re.compile(
    r'rocketmq_(messages_(in|out)|send_to_dlq_messages)_total$|rocketmq_\w+_connections$|'
    r'rocketmq_consumer_(lag|ready|inflight)_messages$|rocketmq_(commit|rollback)_messages_total$|'
    r'rocketmq_timing_messages$|rocketmq_timer_(en|de)queue_total$'
)


def metrics(context, report):
    pages = {}
    for kind in ('apache', 'ours'):
        report.case('metrics: traffic through ' + kind, generate_traffic, context, kind, pages)
    if len(pages) == 2:
        for name, family in sorted(pages['apache'].items()):
            if not APACHE_ONLY.match(name):
                report.case('metrics: ' + name, compare, name, family, pages['ours'].get(name))
    report.case('metrics: popped messages and their retries', compare_pops, context)


class Family:
    """A metric family: its type and its series, as (name, labels) -> value."""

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


def scrape(pair):
    with urllib.request.urlopen('http://127.0.0.1:%d/metrics' % pair.metrics_port, timeout=10) as response:
        return parse(response.read().decode())


def compare_pops(context):
    """Pops two messages, and one of them again after its invisible time."""
    name, series = 'CountedPops', {}
    for kind in ('apache', 'ours'):
        queue = Queue(kind, context.servers(kind).broker, name)
        queue.send('a', 'b')
        for invisible_ms in (1000, 600000, 600000):
            until(lambda: queue.call(POP, maxMsgNums=1, pollTime=2000, invisibleTime=invisible_ms)[2],
                  90, 'a message is popped')
        families = scrape(context.servers(kind))
        series[kind] = {key: value if 'messages' in key[0] else value > 0
                        for family in ('rocketmq_messages_out_total', 'rocketmq_throughput_out_total')
                        for key, value in families[family].series.items() if ('consumer_group', name) in key}
    check(len(series['apache']) == 4 and series['apache'] == series['ours'], 'the series differ', series)


def generate_traffic(context, kind, pages):
    """Sends, pulls, commits and dead-letters messages, then scrapes while the client is still connected."""
    pair = context.servers(kind)
    with wire.Connection(pair.broker) as client:
        check(wire.create_topic(client, TOPIC, 1).code == 0, 'cannot create the topic')
        send_timers(client)
        client.call(34, body=heartbeat())
        for kind_of_message, count in SENT.items():
            for _ in range(count):
                reply = client.call(310, send_header(PROPERTIES[kind_of_message]), b'0123456789')
                check(reply.code == 0, 'a send failed', reply)
        until(lambda: queue_end(client) == 5, 10, 'all but the delayed message are in the queue')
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
        check(reply.code == 0, 'the send-back failed', reply)
        for number, end in enumerate(TRANSACTIONS):
            transact(client, number, end)

        def page():
            families = scrape(pair)
            for name, count in TIMER_COUNTS.items():
                if name not in families or sum(of_this_suite(families[name].series).values()) != count:
                    return None
            # Wait until the lag includes the delayed message.
            lag = of_this_suite(families['rocketmq_consumer_lag_messages'].series)
            return sum(lag.values()) == sum(SENT.values()) - 2 + TRANSACTIONS.count(COMMIT) and families

        pages[kind] = until(page, 30, 'the metrics reflect the traffic')


def send_timers(client):
    check(wire.create_topic(client, TIMED, 1).code == 0, 'cannot create the topic')
    for delay in DELAYS_S:
        header = dict(send_header({'TIMER_DELAY_SEC': str(delay)}), b=TIMED, g=now_ms())
        reply = client.call(310, header, b'0123456789')
        check(reply.code == 0, 'a timer message failed', reply)


def transact(client, number, end):
    """Uses a producer group with no connected member, so that the broker cannot check the transaction."""
    group, identity = 'MetricsGone', 'transaction-%d' % number
    properties = {'TRAN_MSG': 'true', 'PGROUP': group, 'UNIQ_KEY': identity}
    half = client.call(310, dict(send_header(properties), f=PREPARED), b'0123456789')
    check(half.code == 0, 'a half message failed', half)
    if end:
        ext = {'producerGroup': group, 'commitOrRollback': end, 'fromTransactionCheck': 'false'}
        ext['tranStateTableOffset'] = half.ext['queueOffset']
        ext['commitLogOffset'] = int(half.ext['msgId'][16:], 16)
        reply = client.call(37, dict(ext, msgId=identity, transactionId=identity))
        check(reply.code == 0, 'cannot end a transaction', reply)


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
            'clientID': '127.0.0.1@metrics',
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
    check(len(records) == count, 'expected %d messages' % count, reply)
    return records


def of_this_suite(series):
    """Keeps the series that have this suite's topic or group, or neither label. Other suites add series too.
    """
    kept = {}
    for key, value in series.items():
        labels = dict(key[1:])
        if labels.get('message_type') == 'transaction':
            continue  # Apache counts these under RMQ_SYS_TRANS_HALF_TOPIC.
        if labels.get('topic') == TIMED and 'message_type' in labels:
            continue  # Apache counts these under rmq_sys_wheel_timer.
        names = [labels[name] for name in ('topic', 'consumer_group') if name in labels]
        if all(TOPIC in name or GROUP in name for name in names):
            kept[key] = value
    return kept


def compare(name, apache, orbitmq):
    check(orbitmq is not None, 'OrbitMQ does not export this metric', list(apache.series)[:3])
    check(
        orbitmq.kind == apache.kind,
        'the type is %s in OrbitMQ and %s in Apache' % (orbitmq.kind, apache.kind),
    )
    theirs, mine = of_this_suite(apache.series), of_this_suite(orbitmq.series)
    check(
        set(theirs) == set(mine),
        'the series differ',
        'only in Apache: %s' % sorted(set(theirs) - set(mine)),
        'only in OrbitMQ: %s' % sorted(set(mine) - set(theirs)),
    )
    if VALUES.match(name):
        check(theirs == mine, 'the values differ', theirs, mine)
