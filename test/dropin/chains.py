# SPDX-License-Identifier: Apache-2.0
"""Handover chains: sequences of brokers that open the same store, one after another."""

import contextlib
import copy
import os
import threading

from dropin import flood, snapshot, store_broker, transactions
from dropin.snapshot import Snapshot, compare
from dropin.store_broker import StoreBroker
from dropin.workload import LATE, LONG, Workload
from harness import check, until, wire

APACHE, OLD, ORBITMQ = 'apache-5.5.0', 'apache-4.9.7', 'orbitmq'
# Topics that snapshots skip. Delayed messages become due between snapshots, and the flood arrives after the
# last snapshot; Workload and flood.py verify those. Apache 4.9 stores an event for every pull past the end of
# a queue, so taking a snapshot changes OFFSET_MOVED_EVENT.
EXCLUDED = (LATE, 'OFFSET_MOVED_EVENT', flood.TOPIC, *transactions.TOPICS)
KNOWN_ALWAYS = (snapshot.ends_with_queue_file, snapshot.before_the_first)
CRC = '__CRC32#'
KNOWN_IN_4_9 = (snapshot.any_time,)
KNOWN_AFTER_CRASH = (snapshot.indexed_twice,)


class StepFailed(Exception):
    """A step failed, so the remaining steps of the chain are skipped."""


class Chain:
    features = ('v2', 'timer', 'compressions')
    first = APACHE

    def __init__(self, context, report, name):
        self.context, self.report, self.name = context, report, name
        self.load, self.txns = Workload(self.features), transactions.OpenTransactions()

    def run(self):
        try:
            self.steps()
        except StepFailed:
            pass

    def step(self, text, function, *arguments):
        result = []
        passed = self.report.case(
            '%s: %s' % (self.name, text), lambda: result.append(function(*arguments))
        )
        if not passed:
            raise StepFailed
        return result[0]

    def expect(self, text, function, *arguments):
        """Runs a case. Unlike with step(), a failure does not abort the chain."""
        self.report.case('%s: %s' % (self.name, text), function, *arguments)

    @contextlib.contextmanager
    def in_background(self, text, function, *arguments):
        """Runs a case concurrently with the body of the `with` statement."""
        thread = threading.Thread(target=self.expect, args=(text, function, *arguments))
        thread.start()
        try:
            yield
        finally:
            thread.join()

    def snapshot(self, broker):
        with broker.connect() as connection:
            state = Snapshot(connection, EXCLUDED, with_tags=broker.kind != OLD)
        if broker.kind != OLD:
            differences = compare(state.by_model(), state.responses, [snapshot.before_the_first])
            check(not differences, 'offsets found by time do not match the records', *differences[:25])
        return state

    def check_same(self, broker, expected, responses, known):
        """Checks that the broker returns the same responses as its predecessor.

        `responses`, if given, replaces those recorded in the snapshot `expected`.
        """
        responses = expected.responses if responses is None else responses
        with broker.connect() as connection:
            seen = expected.repeat(connection)
        differences = compare(responses, seen, [*KNOWN_ALWAYS, *known])
        if snapshot.any_time in known:
            differences += compare(expected.by_model(), seen) if broker.is_orbitmq else []
        check(
            not differences,
            '%d of %d responses differ' % (len(differences), len(responses)),
            *differences[:25],
        )

    def populate(self):
        """Starts the first broker and fills the store. Returns the running broker and its snapshot."""
        store = store_broker.prepare(self.context.directory(self.name) + '/store', [LONG])
        broker = StoreBroker(self.context, self.first, store)
        self.step('%s starts on an empty directory' % self.first, broker.start)
        self.step('%s fills the store' % self.first, self.load.populate, broker)
        with self.in_background('%s checks open transactions' % self.first, self.txns.begin, broker):
            state = self.step('snapshot of %s' % self.first, self.snapshot, broker)
        self.step('the store contains every kind of record', self.check_complete, store, state)
        self.step('more transactions are committed and rolled back', self.txns.end_some, broker, 'first')
        return broker, state

    def check_complete(self, store, state):
        """Guards against later comparisons passing only because there is nothing to compare."""
        check(len(store_broker.segments(store)) >= 4, 'too few segments', store_broker.segments(store))
        topics = {position[0] for position in state.records}
        wanted = {'DropMix', 'DropFill', '%RETRY%DropGroup', '%DLQ%DropGroup', 'SCHEDULE_TOPIC_XXXX'}
        if 'v2' in self.features:
            wanted.add('%RETRY%' + LONG)
        if 'timer' in self.features:
            wanted.add('rmq_sys_wheel_timer')
        check(wanted <= topics, 'topics without records', wanted - topics)
        magics = {record['magic'] for record in state.records.values()}
        check(
            ('v2' in self.features) == ('%08X' % wire.MAGIC_V2 in magics),
            'unexpected record versions',
            magics,
        )
        kinds = [name.split()[0] for name in state.queries]
        for kind, least in (('pull', 250), ('view', 225), ('key', 200), ('unique', 200), ('LOWER', 100)):
            check(kinds.count(kind) >= least, 'only %d queries of kind "%s"' % (kinds.count(kind), kind))
        found = [state.responses[name][0] for name in state.queries if name.startswith('key ')]
        check(found.count(0) >= 200, 'only %d keys are found' % found.count(0))

    def take_over(self, kind, store, expected, how, responses=None, known=(), flooded=None):
        """Starts a broker on the store and verifies it against its predecessor's snapshot."""
        broker = StoreBroker(self.context, kind, store)
        self.step('%s opens the store %s' % (kind, how), broker.start)
        self.expect(
            '%s returns the same responses %s' % (kind, how),
            self.check_same,
            broker,
            expected,
            responses,
            known,
        )
        self.expect('%s does not restore the deleted topic %s' % (kind, how), self.load.check_deleted, broker)
        flooded = self.load.flooded if flooded is None else flooded
        if flooded:
            text = '%s has every message acknowledged before the handover, %s' % (kind, how)
            self.expect(text, flood.check_kept, broker, flooded)
        return broker

    def kill(self, broker, name):
        self.expect('transactions end just before the kill (%s)' % name, self.txns.end_some, broker, name)
        text = '%s is killed under load (%s)' % (broker.kind, name)
        self.step(text, self.load.kill_under_load, broker, name)

    def kill_at_start(self, store):
        """Kills OrbitMQ at three points of its first startup, which must not harm the inherited store."""
        state_dir = os.path.join(store, 'orbitmq')
        check(not os.path.exists(state_dir), 'OrbitMQ has already opened this store')
        orbitmq = StoreBroker(self.context, ORBITMQ, store)
        orbitmq.begin()
        orbitmq.kill()
        orbitmq.begin()
        until(lambda: os.path.exists(state_dir), 20, 'the first checkpoint is being written')
        orbitmq.kill()
        orbitmq.begin()
        orbitmq.program.await_boot()
        orbitmq.kill()

    def recreate_topic(self, broker, name, strict, load=None):
        """Re-creates the deleted topic. With `strict`, none of its old messages may reappear.

        They can reappear after a kill: Apache's brokers rebuild queues from the last segments, and so does
        OrbitMQ if an Apache broker deleted the topic (docs/reference/compatibility/stores.md).
        """
        text = '%s re-creates the deleted topic (%s)' % (broker.kind, name)
        self.expect(text, (load or self.load).recreate_topic, broker, name, strict)

    def resume(self, broker, name, after_kill=True, committed=()):
        """Runs more of the workload on the broker and returns a new snapshot."""
        self.recreate_topic(broker, name, not after_kill)
        text = '%s checks open transactions (%s)' % (broker.kind, name)
        with self.in_background(text, self.txns.resume, broker, committed):
            self.step('%s continues the workload (%s)' % (broker.kind, name), self.load.resume, broker, name)
        return self.step('snapshot of %s (%s)' % (broker.kind, name), self.snapshot, broker)

    def populate_and_image(self):
        """Like populate(), then copies the store as kill -9 would leave it and sends the broker SIGTERM."""
        broker, first = self.populate()
        store, flooded = self.step(
            'crash image of the store under load',
            self.load.image_under_load,
            broker,
            broker.work + '/killed',
        )
        broker.terminate()
        return broker, first, store, flooded


class ApacheFirst(Chain):
    """Apache 5.5.0 -> OrbitMQ -> Apache -> OrbitMQ -> Apache -> OrbitMQ, starting from a crash image.

    In parallel, OrbitMQ opens the store that Apache left after a clean shutdown.
    """

    def steps(self):
        broker, first, store, flooded = self.populate_and_image()
        clean = threading.Thread(
            target=self._after_clean_shutdown, args=(broker, first, flooded, copy.deepcopy(self.txns))
        )
        clean.start()
        try:
            self._after_crash(store, first)
        finally:
            clean.join()

    def _after_clean_shutdown(self, broker, first, flooded, txns):
        try:
            self.step('apache-5.5.0 shuts down cleanly', broker.stop)
            load = Workload(())
            orbitmq = self.take_over(ORBITMQ, broker.store, first, 'after a clean shutdown', flooded=flooded)
            self.recreate_topic(orbitmq, 'clean', True, load)
            self.expect('orbitmq checks open transactions after a clean shutdown', txns.resume, orbitmq)
            self.step('orbitmq is killed immediately', orbitmq.kill)
            orbitmq = self.take_over(ORBITMQ, broker.store, first, 'after its own kill -9', flooded=flooded)
            self.recreate_topic(orbitmq, 'clean-kill', True, load)
            self.step('orbitmq shuts down cleanly', orbitmq.stop)
        except StepFailed:
            pass

    def _after_crash(self, store, first):
        self.step('orbitmq is killed three times while it opens the store', self.kill_at_start, store)
        orbitmq = self.take_over(ORBITMQ, store, first, 'after kill -9 of apache-5.5.0')
        second = self.resume(orbitmq, 'second')
        self.kill(orbitmq, 'second-kill')
        apache = self.take_over(APACHE, store, second, 'after kill -9 of orbitmq', None, KNOWN_AFTER_CRASH)
        self.step('the timer message of apache-5.5.0 arrives', self.load.await_timer, apache)
        third = self.resume(apache, 'third')
        self.kill(apache, 'third-kill')
        orbitmq = self.take_over(
            ORBITMQ, store, third, 'after kill -9 of apache-5.5.0, again', None, KNOWN_AFTER_CRASH
        )
        fourth = self.resume(orbitmq, 'fourth', committed=transactions.OPEN[:1])
        self.expect('a half message that Apache re-appended is committed', self.txns.commit_immune, orbitmq)
        self.step('orbitmq shuts down cleanly', orbitmq.stop)
        head = self.step('the first segment is deleted', store_broker.remove_first_segment, store)
        rest = fourth.without(head)
        apache = self.take_over(APACHE, store, fourth, 'without the first segment', rest, [min_offset_moved])
        text = 'apache-5.5.0 checks the last open transaction'
        self.expect(text, self.txns.resume, apache, transactions.OPEN[1:])
        fifth = self.step('snapshot of apache-5.5.0 without the first segment', self.snapshot, apache)
        self.kill(apache, 'fifth-kill')
        orbitmq = self.take_over(ORBITMQ, store, fifth, 'without the first segment')
        self.resume(orbitmq, 'sixth')
        self.expect(
            'the delayed message that outlived the first broker arrived', self.load.await_delayed, orbitmq
        )
        self.step('orbitmq shuts down cleanly at the end', orbitmq.stop)


class OrbitmqFirst(Chain):
    """OrbitMQ on an empty directory -> Apache 5.5.0 -> OrbitMQ, with clean shutdowns.

    In parallel, an Apache broker that verifies record CRCs opens a crash image of the first store.
    """

    first = ORBITMQ

    def steps(self):
        orbitmq, first = self.populate()
        image, flooded = self.step(
            'crash image of the store under load',
            self.load.image_under_load,
            orbitmq,
            orbitmq.work + '/killed',
        )
        self.step('orbitmq shuts down cleanly', orbitmq.stop)
        in_image, self.load.flooded = self.load.flooded, flooded
        checking = threading.Thread(target=self._with_crc_verification, args=(image, first, in_image))
        checking.start()
        try:
            self._round_trip(orbitmq, first)
        finally:
            checking.join()

    def _with_crc_verification(self, image, first, flooded):
        """Apache truncates the log at the first record whose CRC property is missing or wrong."""
        self.expect('orbitmq records end with a CRC', self.check_crcs, first)
        apache = StoreBroker(
            self.context, APACHE, image, {'enabledAppendPropCRC': 'true', 'forceVerifyPropCRC': 'true'}
        )
        try:
            self.step('apache-5.5.0 that checks record CRCs opens the image', apache.start)
            self.expect(
                'apache-5.5.0 returns the same responses from the image',
                self.check_same,
                apache,
                first,
                None,
                KNOWN_AFTER_CRASH,
            )
            self.expect(
                'apache-5.5.0 has every acknowledged message in the image', flood.check_kept, apache, flooded
            )
            self.step('apache-5.5.0 is killed', apache.kill)
            how = 'after an Apache broker that writes record CRCs'
            orbitmq = self.take_over(ORBITMQ, image, first, how, None, KNOWN_AFTER_CRASH, flooded)
            self.recreate_topic(orbitmq, 'checked', True, Workload(()))
        except StepFailed:
            pass

    def check_crcs(self, state):
        without = [position for position, record in state.records.items() if CRC not in record['properties']]
        check(state.records and not without, 'records without ' + CRC, without[:5])

    def _round_trip(self, orbitmq, first):
        apache = self.take_over(APACHE, orbitmq.store, first, 'after a clean shutdown of orbitmq')
        second = self.resume(apache, 'second', after_kill=False)
        self.expect('the timer message of orbitmq arrives', self.load.await_timer, apache)
        self.step('apache-5.5.0 shuts down cleanly', apache.stop)
        orbitmq = self.take_over(ORBITMQ, orbitmq.store, second, 'after a clean shutdown of apache-5.5.0')
        self.resume(orbitmq, 'third', after_kill=False, committed=transactions.OPEN)
        self.step('orbitmq shuts down cleanly at the end', orbitmq.stop)


class OldFirst(Chain):
    """Apache 4.9.7 -> OrbitMQ -> Apache 4.9.7 -> OrbitMQ, starting from a crash image.

    OrbitMQ also opens the store that Apache left after a clean shutdown.
    """

    features = ()
    first = OLD

    def steps(self):
        broker, first, store, flooded = self.populate_and_image()
        orbitmq = self.take_over(ORBITMQ, store, first, 'after kill -9 of apache-4.9.7', None, KNOWN_IN_4_9)
        second = self.resume(orbitmq, 'second')
        self.kill(orbitmq, 'second-kill')
        self.step('apache-4.9.7 shuts down cleanly', broker.stop)
        how = 'after a clean shutdown of apache-4.9.7'
        orbitmq = self.take_over(ORBITMQ, broker.store, first, how, None, KNOWN_IN_4_9, flooded)
        self.recreate_topic(orbitmq, 'clean', True, Workload(()))
        self.step('orbitmq shuts down cleanly', orbitmq.stop)
        known = (*KNOWN_IN_4_9, *KNOWN_AFTER_CRASH, snapshot.no_tag_index)
        old = self.take_over(OLD, store, second, 'after kill -9 of orbitmq', None, known)
        third = self.resume(old, 'third')
        self.kill(old, 'third-kill')
        orbitmq = self.take_over(ORBITMQ, store, third, 'after kill -9 of apache-4.9.7, again', None, known)
        self.expect('orbitmq checks open transactions again', self.txns.resume, orbitmq, transactions.OPEN)
        self.expect(
            'the delayed message that outlived the first broker arrived', self.load.await_delayed, orbitmq
        )
        self.step('orbitmq shuts down cleanly at the end', orbitmq.stop)


CHAINS = {'5.5.0': ApacheFirst, 'ours': OrbitmqFirst, '4.9.7': OldFirst}


def min_offset_moved(name, expected, seen):
    """Known difference: deleting the first segment changes minOffset in pull responses."""
    return name.startswith('pull ') and expected[0] == seen[0] == 0 and expected[2] == seen[2]
