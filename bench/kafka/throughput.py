# SPDX-License-Identifier: Apache-2.0
"""The default comparison of bench/compare_kafka: each way to send and read, at full speed.

docs/reference/kafka-performance.md describes the method.
"""

import argparse
import contextlib
import itertools
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

import librdkafka
import machine
import report
import rows
import samples
import systems
from interop import popping
from java_clients import JavaClient
from measure import touch_memory
from rows import KAFKA, KAFKA_SYNCED, ORBITMQ, Row
from samples import Sample
from systems import call

LIMITS, MACHINE = 'limits', 'This machine'
BACKLOG_BYTES_MAX = 2 * machine.GIB  # A backlog must fit into the page cache.
BACKLOG_TIME_SHARE = 0.6  # How long a backlog is written at most, relative to the length of a run.
WARM_UP_STEP_SECONDS = 1.0
JAVA_WARM_UP_SHARE = 1 / 6  # For each system of a Java client's row, relative to Kafka's broker.
PROGRAMS = {'sdk': 'sdk_load', 'c-api': 'c_api_load'}


def run_timed(client: Any, target: systems.Target, *words: object, seconds: float = 0) -> Sample:
    def work() -> Sample:
        return dict(zip(('count', 'p50_ns', 'p99_ns'), call(client, *words, seconds=seconds), strict=False))

    sample = samples.take(client.pid, target.broker.pid, work)
    call(client, 'close')
    return sample


class Comparison:
    """steady.Comparison has the same public members."""
    ROWS = {LIMITS: (MACHINE,), **{name: row.systems for name, row in rows.ROWS.items()}}
    RESULTS = 'kafka-results.jsonl'
    PROGRAMS = ('commit_log_bench', *PROGRAMS.values())
    DEFAULTS = {'seconds': 5, 'warm_seconds': 120}
    summary, tables = staticmethod(report.summary), staticmethod(report.tables)

    def __init__(self, stack: contextlib.ExitStack, options: argparse.Namespace,
                 needed: list[tuple[str, str]]) -> None:
        """Starts and warms up the JVMs of the `needed` pairs of row and system."""
        self._options, self._groups = options, (f'reader{number}' for number in itertools.count())
        pairs = [(rows.ROWS[name], system) for name, system in needed if name != LIMITS]
        on_java = [(row, system) for row, system in pairs if row.client not in PROGRAMS and system == ORBITMQ]
        self._java = {row.client: JavaClient(stack, row.client, options.peers, options.work)
                      for row, _ in on_java}
        if on_kafka := [(row, system) for row, system in pairs if system in (KAFKA, KAFKA_SYNCED)]:
            systems.fetch(options.peers, 'kafka')
            self._rdkafka_load = librdkafka.load_program(options.peers)
            self._kafka = systems.Kafka(stack, options.peers, options.work)
            self._warm_up(on_kafka, options.warm_seconds)
        for pair in pairs:
            if pair[0].client not in PROGRAMS:
                self._warm_up([pair], JAVA_WARM_UP_SHARE * options.warm_seconds)

    def _warm_up(self, pairs: list[tuple[Row, str]], seconds: float) -> None:
        """Repeats the workloads, because a JVM compiles code again when a workload takes a new path."""
        deadline = time.monotonic() + seconds
        # This order mixes sends and reads, so that a short warm-up has both.
        for row, system in itertools.cycle(sorted(pairs, key=lambda pair: pair[0].body_bytes)):
            if (left := deadline - time.monotonic()) <= 0:
                return
            found = self._run(row, system, min(WARM_UP_STEP_SECONDS, self._options.seconds))
            print(f'warming up, {left:.0f} s left: {row.title}, {system}: {self.summary(found)}',
                  file=sys.stderr)

    def measure(self, name: str, system: str) -> dict[str, Any]:
        options = self._options
        if name == LIMITS:
            os.sync()
            return {LIMITS: machine.limits(options.build, options.work, options.seconds)}
        return self._run(rows.ROWS[name], system, options.seconds)

    @contextlib.contextmanager
    def _target(self, row: Row, system: str) -> Iterator[systems.Target]:
        """Yields a new topic, whose data is deleted afterwards, and its load generator."""
        build, work = self._options.build, self._options.work
        with contextlib.ExitStack() as stack:
            if system == rows.CLUSTER:
                yield stack.enter_context(systems.production_group(build, work))
                return
            if system in (KAFKA, KAFKA_SYNCED):
                settings = {'flush.messages': 1} if system == KAFKA_SYNCED else {}
                if row.body_bytes >= rows.MIB:  # The default leaves no space for the headers.
                    settings['max.message.bytes'] = 2 * row.body_bytes
                target, program = stack.enter_context(self._kafka.target(settings)), self._rdkafka_load
            else:
                flush = 'ASYNC_FLUSH' if system == rows.ORBITMQ_UNSYNCED else None
                target = stack.enter_context(systems.single_broker(build, work, flush))
                program = build / 'bin' / PROGRAMS.get(row.client, '')
            if row.client in PROGRAMS:
                target.client = systems.launch(stack, 'client', [program, target.address], work,
                                               stdin=subprocess.PIPE)
            yield target

    def _run(self, row: Row, system: str, seconds: float) -> dict[str, Sample]:
        with self._target(row, system) as target:
            if target.client:
                call(target.client, 'producer', target.topic, row.body_bytes, row.content, row.way,
                     row.threads)
            os.sync()  # Otherwise this system would wait for the deletion of the previous one's data.
            touch_memory(1 if seconds > WARM_UP_STEP_SECONDS else 0)
            samples.await_idle(target.broker.pid)
            if not target.client:
                return {'send': self._java[row.client].send(target, row, seconds)}
            count_max = machine.message_count_max(self._options.work, row.body_bytes)
            if row.read_way:
                return {'read': self._read(target, row, seconds, count_max)}
            return {'send': self._send(target, seconds, count_max)}

    def _send(self, target: systems.Target, seconds: float, count_max: int) -> Sample:
        sample = run_timed(target.client, target, 'send', round(seconds * 1000), count_max, seconds=seconds)
        if sample['count'] >= count_max:
            raise RuntimeError('stopped early, at half of the free space; see --work')
        return sample

    def _read(self, target: systems.Target, row: Row, seconds: float, count_max: int) -> Sample:
        """Writes a backlog, and reads all of it with one new group after another."""
        count_max = min(count_max, row.backlog_count_max, BACKLOG_BYTES_MAX // row.body_bytes)
        millis = round(BACKLOG_TIME_SHARE * seconds * 1000)
        count = 1 + call(target.client, 'send', millis, count_max, seconds=seconds)[0]  # See `producer`.
        call(target.client, 'close')
        os.sync()

        def read_all() -> Sample:
            group = next(self._groups)
            if row.read_way == 'push-pop':
                popping.set_mode(target.broker.await_broker(), target.topic, group)
            call(target.client, 'consumer', group, row.read_way)
            samples.await_idle(target.broker.pid)
            return run_timed(target.client, target, 'read', count)

        return samples.repeat(seconds, read_all)
