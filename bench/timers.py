#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures timer messages; prints Markdown, each figure as median (range).

    bench/timers.py --build build/release             ours and Apache 5.5.0 in turns: rates and lateness
    bench/timers.py --build build/release --pending   ours with 10 million pending: memory, restarts
    bench/timers.py --build build/release --burst     ours with a million due in one second, and other sends
    bench/timers.py --build build/release --smoke     all of ours, once and small; judges no figure

The brokers are set up as in bench/compare_apache, with ASYNC_FLUSH. A timer is "taken in" when the broker
counts it as pending, which may be long after the send was answered, and "delivered" when it stands in its
queue. Only lateness is measured with a consumer: from the time asked for until the pull reply arrives.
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

sys.dont_write_bytecode = True
HERE = pathlib.Path(__file__).resolve().parent
# A plain import finds only files that end in .py.
_loader = importlib.machinery.SourceFileLoader('compare_apache', str(HERE / 'compare_apache'))
compare = importlib.util.module_from_spec(importlib.util.spec_from_loader(_loader.name, _loader))
_loader.exec_module(compare)
wire = compare.wire

QUEUES = 8
WAIT_SECONDS = 300
HOUR_MS = 3_600_000
PACE = 1000  # Messages a second where latency or lateness is measured.
PACED = ['--rate', str(PACE), '--connections', '2', '--in-flight', '1024']
GET_MAX_OFFSET, GET_TIMER_METRICS, SEND_MESSAGE_V2 = 30, 61, 310


def until(what, fulfilled, pause=0.01):
    """Returns the time at which `fulfilled` was first seen to hold."""
    end = time.monotonic() + WAIT_SECONDS
    while not fulfilled():
        if time.monotonic() > end:
            raise RuntimeError(f'waited {WAIT_SECONDS} s in vain until {what}')
        time.sleep(pause)
    return time.time()


class Topic:
    """A new topic, so that all counts begin at 0."""

    numbers = itertools.count()

    def __init__(self, broker):
        self.broker, self.name = broker, f'timers-{next(self.numbers)}'
        self.words = ['--topic', self.name, '--queues', str(QUEUES), '--size', str(broker.options.size)]
        if (reply := wire.create_topic(broker.link, self.name, QUEUES)).code != 0:
            raise RuntimeError(f'{broker.kind} makes no topic: {reply}')

    def send(self, count, *words, mode='produce'):
        figures = self.broker.perf(mode, 3600, *self.words, '--count', str(count), *map(str, words))
        if figures['sent'] == 0 or figures.get('missing'):
            raise RuntimeError(f'{self.broker.kind} refused or lost timers: {figures}')
        return figures

    def pending(self):
        topics = json.loads(self.broker.link.call(GET_TIMER_METRICS, timeout=WAIT_SECONDS).body)
        return topics.get('timingCount', {}).get(self.name, {}).get('count', 0)

    def delivered(self):
        headers = ({'topic': self.name, 'queueId': queue} for queue in range(QUEUES))
        return sum(int(self.broker.link.call(GET_MAX_OFFSET, header).ext['offset']) for header in headers)


class Broker(compare.Broker):
    link = None
    intake_rate = None  # As last seen.

    def connect(self):
        if self.link:
            self.link.close()
        self.link = wire.Connection(self.address)


@contextlib.contextmanager
def fresh(kind, options):
    with tempfile.TemporaryDirectory(dir=options.work) as folder:
        broker = Broker(kind, 'ASYNC_FLUSH', options, pathlib.Path(folder))
        try:
            broker.await_ready()
            broker.connect()
            yield broker
        finally:
            broker.program.kill()


Batch = collections.namedtuple('Batch', 'topic count due answer_rate')


def schedule(broker, count, spread_ms, spare_seconds):
    """Timers that become due `spare_seconds` or more after the last one is taken in."""
    lead = 1.5 * count / (broker.intake_rate or (60_000 if broker.kind == 'ours' else 8000)) + 0.2
    while lead < WAIT_SECONDS:
        topic = Topic(broker)
        due = math.ceil(time.time() + lead + spare_seconds)
        # Apache files a whole second under the second before it.
        figures = topic.send(count, '--deliver-at-ms', due * 1000 + 1, '--spread-ms', spread_ms)
        answered, sent = time.time(), figures['sent']
        taken = until('all are pending', lambda: topic.pending() >= sent or time.time() > due)
        if taken < due - spare_seconds:
            broker.intake_rate = sent / (figures['seconds'] + taken - answered)
            return Batch(topic, sent, due, figures['send_per_second'])
        compare.say(f'{broker.kind} did not take them in within {lead:.1f} s; again with more time')
        until('all are delivered', lambda: topic.delivered() >= sent)
        lead = 2 * lead + 1
    raise RuntimeError(f'{broker.kind} never counted {count} timers as pending')


# ---- what is measured: functions of (broker, options) that return {row: value}

def rates(broker, options):
    batch = schedule(broker, options.count, 0, 0.1)
    time.sleep(max(0, batch.due - 0.05 - time.time()))
    # Lateness is a figure of its own, so the time counts from the last look that found nothing.
    began = time.time()

    def all_delivered():
        nonlocal began
        now, delivered = time.time(), batch.topic.delivered()
        if delivered == 0:
            began = now
        return delivered >= batch.count

    ended = until('all are delivered', all_delivered, 0.02)
    return {'sends of timers answered, a second': batch.answer_rate,
            'timers taken in, a second': broker.intake_rate,
            f'timers delivered, {options.count:,} due at once, a second': batch.count / (ended - began)}


def lateness(broker, options):
    count = math.ceil(PACE * options.seconds)
    figures = Topic(broker).send(count, *PACED, '--delay-ms', 100 if options.smoke else 2000,
                                 '--missing-seconds', WAIT_SECONDS, mode='e2e')
    rows = {f'lateness at {PACE:,} a second: {name}, ms': figures['end_to_end'][key] / 1000
            for name, key in (('p50', 'p50_us'), ('p99', 'p99_us'), ('p99.9', 'p999_us'))}
    return {**rows, f'came early, of {count:,}': figures['early']}


def pending(broker, options):
    topic = Topic(broker)
    rows = {'anonymous memory with no timer, MiB': broker.anonymous_kib() / 1024}
    sent = topic.send(options.pending, '--delay-ms', HOUR_MS,
                      '--spread-ms', int(options.pending_hours * HOUR_MS))['sent']
    until('all are pending', lambda: topic.pending() >= sent)
    rows[f'anonymous memory with {options.pending:,} pending, MiB'] = broker.anonymous_kib() / 1024
    for how in ('SIGKILL', 'SIGTERM'):
        if how == 'SIGKILL':
            broker.program.kill()
        elif (status := broker.program.stop(WAIT_SECONDS)) != 0:
            raise RuntimeError(f'the broker ended with {status}')
        began = time.time()
        broker.start()
        broker.await_ready()
        broker.connect()
        # The topic is new, so that a double from before the restart is not taken for this timer.
        probe = Topic(broker)
        header = {'a': 'probe', 'b': probe.name, 'c': 'TBW102', 'd': QUEUES, 'e': 0, 'f': 0, 'g': 0, 'h': 0,
                  'i': wire.properties({'TIMER_DELAY_MS': 10})}
        until('it takes a timer', lambda: broker.link.call(SEND_MESSAGE_V2, header, b'probe').code == 0)
        ended = until('it delivers again', probe.delivered)
        rows[f'after {how}: start until a new timer is delivered, s'] = ended - began
        until('all are pending again', lambda: topic.pending() >= sent)
        rows[f'after {how}: anonymous memory, MiB'] = broker.anonymous_kib() / 1024
    return rows


def sends_between(broker, begin, over):
    """(p99 in ms of ordinary sends from the time `begin` until `over` holds, the time when it did)."""
    topic = Topic(broker)
    command = broker.perf_command('produce', 1, *topic.words, *PACED, '--until-input-ends',
                                  '--warmup-seconds', str(max(0, begin - time.time())))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
        ended = until('the measurement is over', over, 0.05)
        printed, _ = perf.communicate(timeout=WAIT_SECONDS)
    figures = json.loads(printed)
    if figures['send_failed']:
        raise RuntimeError(f'ordinary sends failed: {figures}')
    # On a busy machine a short run may be over before the first answer.
    return figures.get('send_latency', {}).get('p99_us', math.nan) / 1000, ended


def processor_ticks():
    """(ticks that all processors have worked, ticks that they have waited for a virtual machine's host)."""
    ticks = pathlib.Path('/proc/stat').read_text().split()[1:9]
    user, nice, system, _, _, irq, softirq, steal = map(int, ticks)
    return user + nice + system + irq + softirq, steal


@contextlib.contextmanager
def processors_awake(wanted):
    """Gives each processor something to do that yields to everything else, much as idle=poll does.

    A virtual processor that has gone to sleep may wait for milliseconds until its host runs it again.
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
    # About as long as the burst. The p99 of a few seconds mostly misses the rare stalls of any machine.
    usual = 4 * options.seconds
    batch = schedule(broker, options.burst, 999, usual + 3 * warm_up)
    end = batch.due - 2 * warm_up
    with processors_awake(options.awake):
        worked, stolen = processor_ticks()
        # Both look at the queues equally often, so that this load is in both figures.
        before, _ = sends_between(broker, end - usual, lambda: batch.topic.delivered() or time.time() >= end)
        during, ended = sends_between(broker, batch.due, lambda: batch.topic.delivered() >= batch.count)
        worked_then, stolen_then = processor_ticks()
    return {f'{options.burst:,} due in one second: from its begin until all are delivered, s':
            ended - batch.due,
            f'{PACE:,} ordinary sends a second: p99 before, ms': before,
            f'{PACE:,} ordinary sends a second: p99 meanwhile, ms': during,
            'p99 meanwhile / p99 before': during / before,
            'time that the host withheld from the processors, % of their work':
            100 * (stolen_then - stolen) / max(1, worked_then - worked)}


def run(step, broker, options, results):
    for row, value in step(broker, options).items():
        results.setdefault(row, {}).setdefault(broker.kind, []).append(value)
        compare.say(f'  {broker.kind}: {row}: {compare.number(value)}')


def in_turns(options, results):
    compare.find_peers(options)
    with contextlib.ExitStack() as stack:
        brokers = []
        for kind in ['ours'] if options.ours_only else ['apache', 'ours']:
            brokers.append(stack.enter_context(fresh(kind, options)))
            if options.warm_rounds:  # A JVM needs about a million sends to reach its speed.
                Topic(brokers[-1]).send(8 * options.count)
            brokers[-1].pause()
        for number in range(-options.warm_rounds, options.rounds):
            compare.say('warming up' if number < 0 else f'round {number + 1}/{options.rounds}')
            for broker in brokers if number % 2 == 0 else reversed(brokers):
                with broker.running():
                    broker.connect()  # It closes connections that were silent for long.
                    for step in (rates, lateness):
                        run(step, broker, options, {} if number < 0 else results)


def measure(options):
    results = {}
    large = [step for step, count in ((pending, options.pending), (burst, options.burst)) if count]
    if options.smoke or not large:
        in_turns(options, results)
    for step, number in itertools.product(large, range(options.rounds)):
        compare.say(f'{step.__name__}: round {number + 1}/{options.rounds}')
        with fresh('ours', options) as broker:
            run(step, broker, options, results)
    return results


def markdown(results):
    titles = {kind: title for kind, title in (('ours', 'OrbitMQ'), ('apache', 'Apache 5.5.0'))
              if any(kind in found for found in results.values())}
    lines = [f'| figure | {" | ".join(titles.values())} |', '|---' * (1 + len(titles)) + '|']
    lines += [f'| {row} | {" | ".join(compare.span(found[kind]) for kind in titles)} |'
              for row, found in results.items()]
    return '\n'.join(lines)


def parse():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add('--build', type=pathlib.Path, required=True, help='build folder with bin/')
    add('--peers', help='folder with java-5.5.0/ (default: $ORBITMQ_PEERS, build/peers)')
    add('--rounds', type=int, default=5, help='of each measurement (5)')
    add('--warm-rounds', type=int, default=2, help='rounds of the comparison that do not count (2)')
    add('--count', type=int, default=100_000, help='timers with which the rates are measured (100,000)')
    add('--seconds', type=float, default=5, help='of each paced load (5)')
    add('--size', type=int, default=128, help='bytes of a body (128)')
    add('--pending', type=int, nargs='?', const=10_000_000, metavar='N', help='instead of the comparison')
    add('--pending-hours', type=float, default=39 * 24, help='over which they are spread (39 days)')
    add('--burst', type=int, nargs='?', const=1_000_000, metavar='N', help='instead of the comparison')
    add('--awake', action='store_true', help='during --burst, keep idle processors from sleeping')
    add('--touch-gib', type=int, help='memory to touch first (default: half of what is free)')
    add('--work', type=pathlib.Path, help='where the stores go (default: the temporary folder)')
    add('--ours-only', action='store_true', help='without Apache')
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
