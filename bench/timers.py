#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Benchmarks timer messages and prints a Markdown table with each metric as median (range).

    bench/timers.py --build build/release             OrbitMQ and Apache 5.5.0, interleaved: rates, lateness
    bench/timers.py --build build/release --pending   OrbitMQ with 10 million pending: memory, restarts
    bench/timers.py --build build/release --burst     OrbitMQ with a million due in one second, plus sends
    bench/timers.py --build build/release --smoke     OrbitMQ only, one small run of everything

The brokers are configured as in bench/compare_apache, with ASYNC_FLUSH. A timer is "indexed" when the broker
counts it as pending, which may be long after the send was acknowledged, and "delivered" when it is in its
destination queue. Only lateness is measured with a consumer: from the requested delivery time until the pull
reply arrives. A smoke run does not check values.
"""

import argparse
import collections
import contextlib
import importlib.machinery
import importlib.util
import itertools
import json
import math
import os
import pathlib
import subprocess
import sys
import tempfile
import time

sys.path.insert(1, f'{sys.path[0]}/../test')

from harness import until, wire

HERE = pathlib.Path(__file__).resolve().parent
# A plain import only finds files that end in .py.
_loader = importlib.machinery.SourceFileLoader('compare_apache', str(HERE / 'compare_apache'))
compare = importlib.util.module_from_spec(importlib.util.spec_from_loader(_loader.name, _loader))
_loader.exec_module(compare)

QUEUES = 8
WAIT_SECONDS = 300
HOUR_MS = 3_600_000
FIXED_RATE = 1000  # Messages per second in the latency and lateness measurements.
FIXED_RATE_ARGS = ['--rate', str(FIXED_RATE), '--connections', '2', '--in-flight', '1024']
GET_MAX_OFFSET, GET_TIMER_METRICS, SEND_MESSAGE_V2 = 30, 61, 310


def time_when(description, condition, pause=0.01):
    """Polls until `condition` is true, and returns the time at which it first was."""
    until(condition, WAIT_SECONDS, description, pause)
    return time.time()


class Topic:
    """A new topic, so that all counts start at 0."""

    numbers = itertools.count()

    def __init__(self, broker):
        self.broker, self.name = broker, f'timers-{next(self.numbers)}'
        self.args = ['--topic', self.name, '--queues', str(QUEUES), '--size', str(broker.options.size)]
        if (reply := wire.create_topic(broker.link, self.name, QUEUES)).code != 0:
            raise RuntimeError(f'{broker.kind} cannot create the topic: {reply}')

    def send(self, count, *args, mode='produce'):
        stats = self.broker.perf(mode, 3600, *self.args, '--count', str(count), *map(str, args))
        if stats['sent'] == 0 or stats.get('missing'):
            raise RuntimeError(f'{self.broker.kind} rejected or lost timers: {stats}')
        return stats

    def pending(self):
        topics = json.loads(self.broker.link.call(GET_TIMER_METRICS, timeout=WAIT_SECONDS).body)
        return topics.get('timingCount', {}).get(self.name, {}).get('count', 0)

    def delivered(self):
        headers = ({'topic': self.name, 'queueId': queue} for queue in range(QUEUES))
        return sum(int(self.broker.link.call(GET_MAX_OFFSET, header).ext['offset']) for header in headers)


class Broker(compare.Broker):
    link = None
    index_rate = None  # The last measured value.

    def connect(self):
        if self.link:
            self.link.close()
        self.link = wire.Connection(self.address)


@contextlib.contextmanager
def fresh(kind, options):
    with tempfile.TemporaryDirectory(dir=options.work) as directory:
        broker = Broker(kind, 'ASYNC_FLUSH', options, pathlib.Path(directory))
        try:
            broker.await_ready()
            broker.connect()
            yield broker
        finally:
            broker.program.kill()


Batch = collections.namedtuple('Batch', 'topic count due ack_rate')


def schedule(broker, count, spread_ms, spare_seconds):
    """Sends timers that become due at least `spare_seconds` after the last one is indexed."""
    lead = 1.5 * count / (broker.index_rate or (60_000 if broker.kind == 'orbitmq' else 8000)) + 0.2
    while lead < WAIT_SECONDS:
        topic = Topic(broker)
        due = math.ceil(time.time() + lead + spare_seconds)
        # Apache assigns an exact second to the previous second's slot, so add 1 ms.
        stats = topic.send(count, '--deliver-at-ms', due * 1000 + 1, '--spread-ms', spread_ms)
        acked, sent = time.time(), stats['sent']
        indexed = time_when('all timers are pending', lambda: topic.pending() >= sent or time.time() > due)
        if indexed < due - spare_seconds:
            broker.index_rate = sent / (stats['seconds'] + indexed - acked)
            return Batch(topic, sent, due, stats['send_per_second'])
        compare.log(f'{broker.kind} did not index the timers within {lead:.1f} s; retrying with more time')
        time_when('all timers are delivered', lambda: topic.delivered() >= sent)
        lead = 2 * lead + 1
    raise RuntimeError(f'{broker.kind} never counted {count} timers as pending')


# ---- Measurements: functions of (broker, options) that return {row: value}

def rates(broker, options):
    batch = schedule(broker, options.count, 0, 0.1)
    time.sleep(max(0, batch.due - 0.05 - time.time()))
    # Lateness is reported separately, so start timing at the last poll that found no deliveries.
    began = time.time()

    def all_delivered():
        nonlocal began
        now, delivered = time.time(), batch.topic.delivered()
        if delivered == 0:
            began = now
        return delivered >= batch.count

    ended = time_when('all timers are delivered', all_delivered, 0.02)
    return {'timer sends acknowledged per second': batch.ack_rate,
            'timers indexed per second': broker.index_rate,
            f'timers delivered per second, {options.count:,} due together': batch.count / (ended - began)}


def lateness(broker, options):
    count = math.ceil(FIXED_RATE * options.seconds)
    stats = Topic(broker).send(count, *FIXED_RATE_ARGS, '--delay-ms', 100 if options.smoke else 2000,
                               '--missing-seconds', WAIT_SECONDS, mode='e2e')
    rows = {f'lateness at {FIXED_RATE:,} msgs/s: {name}, ms': stats['end_to_end'][key] / 1000
            for name, key in (('p50', 'p50_us'), ('p99', 'p99_us'), ('p99.9', 'p999_us'))}
    return {**rows, f'delivered early, of {count:,}': stats['early']}


def pending(broker, options):
    topic = Topic(broker)
    rows = {'anonymous memory with no timers, MiB': broker.anonymous_kib() / 1024}
    sent = topic.send(options.pending, '--delay-ms', HOUR_MS,
                      '--spread-ms', int(options.pending_hours * HOUR_MS))['sent']
    time_when('all timers are pending', lambda: topic.pending() >= sent)
    rows[f'anonymous memory with {options.pending:,} pending, MiB'] = broker.anonymous_kib() / 1024
    for how in ('SIGKILL', 'SIGTERM'):
        if how == 'SIGKILL':
            broker.program.kill()
        elif (status := broker.program.stop(WAIT_SECONDS)) != 0:
            raise RuntimeError(f'the broker exited with {status}')
        began = time.time()
        broker.start()
        broker.await_ready()
        broker.connect()
        # Use a new topic, so that a duplicate from before the restart is not mistaken for this timer.
        probe = Topic(broker)
        header = {'a': 'probe', 'b': probe.name, 'c': 'TBW102', 'd': QUEUES, 'e': 0, 'f': 0, 'g': 0, 'h': 0,
                  'i': wire.properties({'TIMER_DELAY_MS': 10})}
        time_when('a timer is accepted',
                  lambda: broker.link.call(SEND_MESSAGE_V2, header, b'probe').code == 0)
        ended = time_when('a timer is delivered', probe.delivered)
        rows[f'after {how}: start until a new timer is delivered, s'] = ended - began
        time_when('all timers are pending again', lambda: topic.pending() >= sent)
        rows[f'after {how}: anonymous memory, MiB'] = broker.anonymous_kib() / 1024
    return rows


def sends_between(broker, begin, finished):
    """Sends normal messages from time `begin` until `finished` is true. Returns (p99 in ms, end time)."""
    topic = Topic(broker)
    command = broker.perf_command('produce', 1, *topic.args, *FIXED_RATE_ARGS, '--until-input-ends',
                                  '--warmup-seconds', str(max(0, begin - time.time())))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
        ended = time_when('the measurement is finished', finished, 0.05)
        printed, _ = perf.communicate(timeout=WAIT_SECONDS)
    stats = json.loads(printed)
    if stats['send_failed']:
        raise RuntimeError(f'normal sends failed: {stats}')
    # On a busy machine, a short run may finish before the first response.
    return stats.get('send_latency', {}).get('p99_us', math.nan) / 1000, ended


def processor_ticks():
    """Returns (busy ticks, steal ticks), summed over all CPUs."""
    ticks = pathlib.Path('/proc/stat').read_text().split()[1:9]
    user, nice, system, _, _, irq, softirq, steal = map(int, ticks)
    return user + nice + system + irq + softirq, steal


@contextlib.contextmanager
def processors_awake(wanted):
    """Runs an idle-priority spin loop on each CPU, which has much the same effect as idle=poll.

    A sleeping virtual CPU can wait milliseconds for the host to schedule it again.
    """
    spin = ('import os, sys\n'
            'os.sched_setaffinity(0, [int(sys.argv[1])])\n'
            'os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))\n'
            'while os.getppid() == int(sys.argv[2]): os.sched_yield()')
    with contextlib.ExitStack() as stack:
        for processor in os.sched_getaffinity(0) if wanted else []:
            child = subprocess.Popen([sys.executable, '-c', spin, str(processor), str(os.getpid())])
            stack.enter_context(child)
            stack.callback(child.kill)
        yield


def burst(broker, options):
    warm_up = options.seconds / 5
    # About as long as the burst, because a p99 over a few seconds usually misses a machine's rare stalls.
    baseline = 4 * options.seconds
    batch = schedule(broker, options.burst, 999, baseline + 3 * warm_up)
    end = batch.due - 2 * warm_up
    with processors_awake(options.awake):
        worked, stolen = processor_ticks()
        # Both runs poll the queues equally often, so the polling load affects both results.
        before, _ = sends_between(broker, end - baseline,
                                  lambda: batch.topic.delivered() or time.time() >= end)
        during, ended = sends_between(broker, batch.due, lambda: batch.topic.delivered() >= batch.count)
        worked_then, stolen_then = processor_ticks()
    return {f'{options.burst:,} due in one second: time until all are delivered, s':
            ended - batch.due,
            f'{FIXED_RATE:,} normal sends per second: p99 before the burst, ms': before,
            f'{FIXED_RATE:,} normal sends per second: p99 during the burst, ms': during,
            'p99 during / p99 before': during / before,
            'CPU steal time, % of busy time':
            100 * (stolen_then - stolen) / max(1, worked_then - worked)}


def run(step, broker, options, results):
    for row, value in step(broker, options).items():
        results.setdefault(row, {}).setdefault(broker.kind, []).append(value)
        compare.log(f'  {broker.kind}: {row}: {compare.number(value)}')


def compare_brokers(options, results):
    compare.find_peers(options)
    with contextlib.ExitStack() as stack:
        brokers = []
        for kind in ['orbitmq'] if options.ours_only else ['apache', 'orbitmq']:
            brokers.append(stack.enter_context(fresh(kind, options)))
            if options.warm_rounds:  # A JVM needs about a million sends to reach its speed.
                Topic(brokers[-1]).send(8 * options.count)
            brokers[-1].pause()
        for number in range(-options.warm_rounds, options.rounds):
            compare.log('warming up' if number < 0 else f'round {number + 1}/{options.rounds}')
            for broker in brokers if number % 2 == 0 else reversed(brokers):
                with broker.running():
                    broker.connect()  # The broker closes connections that were idle for long.
                    for step in (rates, lateness):
                        run(step, broker, options, {} if number < 0 else results)


def measure(options):
    results = {}
    large = [step for step, count in ((pending, options.pending), (burst, options.burst)) if count]
    if options.smoke or not large:
        compare_brokers(options, results)
    for step, number in itertools.product(large, range(options.rounds)):
        compare.log(f'{step.__name__}: round {number + 1}/{options.rounds}')
        with fresh('orbitmq', options) as broker:
            run(step, broker, options, results)
    return results


def markdown(results):
    titles = {kind: title for kind, title in (('orbitmq', 'OrbitMQ'), ('apache', 'Apache 5.5.0'))
              if any(kind in found for found in results.values())}
    lines = [f'| metric | {" | ".join(titles.values())} |', '|---' * (1 + len(titles)) + '|']
    lines += [f'| {row} | {" | ".join(compare.span(found[kind]) for kind in titles)} |'
              for row, found in results.items()]
    return '\n'.join(lines)


def parse():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add('--build', type=pathlib.Path, required=True, help='build directory containing bin/')
    add('--peers', help='directory containing java-5.5.0/ (default: $ORBITMQ_PEERS, build/peers)')
    add('--rounds', type=int, default=5, help='rounds per measurement (5)')
    add('--warm-rounds', type=int, default=2, help='warm-up rounds before the comparison (2)')
    add('--count', type=int, default=100_000, help='number of timers for the rate measurements (100,000)')
    add('--seconds', type=float, default=5, help='duration of each fixed-rate workload (5)')
    add('--size', type=int, default=128, help='message body size in bytes (128)')
    add('--pending', type=int, nargs='?', const=10_000_000, metavar='N',
        help='measure N pending timers instead of running the comparison')
    add('--pending-hours', type=float, default=39 * 24, help='time span of the pending timers (39 days)')
    add('--burst', type=int, nargs='?', const=1_000_000, metavar='N',
        help='measure a burst of N timers instead of running the comparison')
    add('--awake', action='store_true', help='during --burst, keep idle processors from sleeping')
    add('--touch-gib', type=int, help='GiB of memory to pre-fault (default: half of the available memory)')
    add('--work', type=pathlib.Path, help='directory for the stores (default: a temporary directory)')
    add('--ours-only', action='store_true', help='measure only OrbitMQ')
    add('--smoke', action='store_true', help='prints `N passed, N failed`')
    options = parser.parse_args()
    options.build = options.build.resolve()
    if options.smoke:
        options.rounds, options.warm_rounds, options.seconds, options.touch_gib = 1, 0, 0.2, 0
        options.count = options.pending = options.burst = 1000
        options.ours_only = True
    if options.touch_gib is None:
        options.touch_gib = compare.available_gib() // 2
    return options


def main():
    options = parse()
    compare.touch_memory(options.touch_gib)
    results = measure(options)
    print(markdown(results))
    if options.smoke:
        print(f'{len(results)} passed, 0 failed')


if __name__ == '__main__':
    main()
