# SPDX-License-Identifier: Apache-2.0
"""bench/compare_kafka --steady: the latency of three replicas at a fixed rate, with a consumer at the tail.

docs/reference/replicated-latency.md describes the method, which follows the OpenMessaging Benchmark.
"""

import itertools
import os
import sys
import time

import report
import systems
from systems import call

ORBITMQ, KAFKA, APACHE = 'OrbitMQ', 'Kafka', 'Apache RocketMQ'
SYNCED, UNSYNCED = 'With syncs', 'Without syncs'
FLUSH = {SYNCED: 'SYNC_FLUSH', UNSYNCED: 'ASYNC_FLUSH'}
RATE, BODY_BYTES, SKIPPED_SECONDS = 1000, 1024, 3
WARM_UP_STEP_SECONDS, WARM_COMPILER_CORES = 20, 0.15
PERCENTILES = [50, 70, 80, 90, 95, 97, 98, 99, 99.5, 99.7, 99.8, 99.9, 99.95, 99.97, 99.98, 99.99]
TABLE_PERCENTILES = [50, 99, 99.9, 99.99]
LATENCIES = {'Delivery': 'delivery_ms', 'Acknowledgement': 'ack_ms'}


def value_at(percentile, result, latency):
    return result[latency][result['percentiles'].index(percentile)]


class Comparison:
    ROWS = dict.fromkeys(FLUSH, (ORBITMQ, KAFKA, APACHE))
    RESULTS, PROGRAMS = 'steady-results.jsonl', ('sdk_load',)
    DEFAULTS = {'seconds': 60, 'warm_seconds': 600}

    def __init__(self, stack, options, needed):
        self.options, needed = options, {system for _, system in needed}
        if KAFKA in needed:
            systems.fetch(options.peers, 'kafka')
            self.kafka = systems.Kafka(stack, options.peers, options.work, replicas=3)
            self._warm_up(KAFKA, self.kafka, FLUSH)
        if APACHE in needed:
            systems.fetch(options.peers, 'apache')
            self.apache = {title: systems.ApacheGroup(stack, options.build, options.peers, options.work, mode)
                           for title, mode in FLUSH.items()}
            for title, group in self.apache.items():
                self._warm_up(APACHE, group, [title])

    def _warm_up(self, system, jvms, titles):
        """Several JVMs on few cores compile for minutes, and meanwhile take most of the CPU time."""
        deadline = time.monotonic() + self.options.warm_seconds
        for title in itertools.cycle(titles):
            if time.monotonic() >= deadline:
                return
            before = jvms.compiler_seconds()
            found = self._run(title, system, WARM_UP_STEP_SECONDS)
            cores = (jvms.compiler_seconds() - before) / WARM_UP_STEP_SECONDS
            print(f'warming up: {title}, {system}: {self.summary(found)}; compiling on {cores:.2f} cores',
                  file=sys.stderr)
            if cores < WARM_COMPILER_CORES:
                return

    def _target(self, title, system):
        if system == KAFKA:
            syncs = {'flush.messages': 1} if title == SYNCED else {}
            return self.kafka.target({'min.insync.replicas': 2, **syncs})
        if system == APACHE:
            return self.apache[title].target()
        return systems.production_group(self.options.build, self.options.work, FLUSH[title], secured=False)

    def _run(self, title, system, seconds):
        with self._target(title, system) as target:
            call(target.client, 'producer', target.topic, BODY_BYTES, 'random', 'plain', 0)
            call(target.client, 'consumer', f'reader-{target.topic}', 'pull')
            os.sync()  # Otherwise this system would wait for the writes of the previous one.
            micros = call(target.client, 'steady', RATE, SKIPPED_SECONDS * 1000, round(seconds * 1000),
                          len(PERCENTILES), *(round(value * 10_000) for value in PERCENTILES),
                          seconds=seconds)
            call(target.client, 'close')
        millis = [value / 1000 for value in micros]
        return {'percentiles': PERCENTILES, 'ack_ms': millis[:len(PERCENTILES)],
                'delivery_ms': millis[len(PERCENTILES):]}

    def measure(self, title, system):
        return self._run(title, system, self.options.seconds)

    @staticmethod
    def summary(result):
        return ', '.join(f'p{percentile} {report.number(value_at(percentile, result, "delivery_ms"))} ms'
                         for percentile in TABLE_PERCENTILES)

    @staticmethod
    def tables(rows, results):
        def lines(latency):
            for row in rows:
                if runs := [result for result in results if (result['workload'], result['system']) == row]:
                    yield [*row, *(report.span([value_at(percentile, run, latency) for run in runs])
                                   for percentile in TABLE_PERCENTILES)]

        header = ['Durability', 'System', *(f'p{percentile} (ms)' for percentile in TABLE_PERCENTILES)]
        return {heading: report.markdown(header, lines(latency)) for heading, latency in LATENCIES.items()}
