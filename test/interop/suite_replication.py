# SPDX-License-Identifier: Apache-2.0
"""Replication between OrbitMQ and Apache brokers, in both directions.

Each side is killed under load, and both logs must end up byte-identical. sync_replication.py then tests the
same pairs with a SYNC_MASTER.
"""

import os
import shutil
import threading

from harness import check, servers, until, wire
from harness.logs import first_difference, log_end
from interop.sync_replication import SyncReplication

PAIRS = (('apache', 'ours'), ('ours', 'apache'), ('ours', 'ours'))
NAMES = {'ours': "OrbitMQ's", 'apache': "Apache's"}
TOPIC, QUEUES = 'Replicated', 4
SENDERS = 2
FILE_BYTES = 1 << 20
ROUND = 900  # Messages that fill roughly one segment of FILE_BYTES.
LOST_BYTES = 100 << 10
CATCH_UP_SECONDS = 90
PAUSE_SECONDS = 0.002  # Pause after each send, so that a long wait does not fill the disk.


def replication(context, report):
    context.begin_peers('java-5.5.0')
    for master, slave in PAIRS:
        Replication(context, report, master, slave).run()
    # Run in parallel, because both mostly wait for Apache's broker to start and to reconnect.
    threads = [
        threading.Thread(target=SyncReplication(context, report, master, slave).run)
        for master, slave in PAIRS[:2]
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def end_of(address):
    found = []
    until(lambda: found.append(log_end(address)) or found[-1] is not None, 60, 'the broker responds')
    return found[-1]


class Load:
    """Sends until stopped, and reconnects when the broker restarts."""

    def __init__(self, address):
        self._address, self._stopped, self._lock = address, threading.Event(), threading.Lock()
        self._acknowledged = set()
        self._threads = [threading.Thread(target=self._send, args=(at,)) for at in range(SENDERS)]
        for thread in self._threads:
            thread.start()

    def count(self):
        with self._lock:
            return len(self._acknowledged)

    def await_more(self, by):
        wanted = self.count() + by
        until(lambda: self.count() >= wanted, 90, '%d messages are acknowledged' % wanted)

    def stop(self):
        self._stopped.set()
        for thread in self._threads:
            thread.join(30)

    def _send(self, sender):
        number = 0
        while not self._stopped.is_set():
            try:
                with wire.Connection(self._address) as connection:
                    while not self._stopped.is_set():
                        number += 1
                        self._send_one(connection, '%d-%d' % (sender, number), number % QUEUES)
            except (OSError, EOFError):
                self._stopped.wait(0.2)

    def _send_one(self, connection, key, queue):
        ext = {'a': 'Replicator', 'b': TOPIC, 'c': 'TBW102', 'd': QUEUES, 'e': queue, 'f': 0, 'g': 1, 'h': 0}
        ext.update(i=wire.properties({'KEYS': key}), j=0, k='false', m='false')
        reply = connection.call(310, ext, (key + ' ' + 'r' * (len(key) * 97 % 1700)).encode())
        if reply.code in (0, 10, 11, 12):
            with self._lock:
                self._acknowledged.add(key)
            self._stopped.wait(PAUSE_SECONDS)
        else:
            self._stopped.wait(0.1)


class Replication:
    def __init__(self, context, report, master_kind, slave_kind):
        self.report = report
        self.title = '%s slave of %s master: ' % (NAMES[slave_kind], NAMES[master_kind])
        work = os.path.join(context.work, 'replication-%s-%s' % (master_kind, slave_kind))
        conf = {'mappedFileSizeCommitLog': FILE_BYTES, 'maxMessageSize': 65536, 'brokerName': 'broker-r'}
        if slave_kind == 'apache':
            conf['initialFormatLevel'] = 1
        build, directory = context.build, context.peer_directory
        self.master = servers.Servers(
            master_kind, build, directory, work + '/master', conf=dict(conf, brokerRole='ASYNC_MASTER')
        )
        ha_address = '127.0.0.1:%d' % self.master.conf['haListenPort']
        conf.update(brokerRole='SLAVE', brokerId=1)
        if slave_kind == 'ours':
            conf['haMasterAddress'] = ha_address
        # Apache's slave loses this option before it creates its HA client ("connect to master null"). Without
        # the option it gets the address from the NameServer, as in most deployments.
        self.slave = servers.Servers(
            slave_kind, build, directory, work + '/slave', conf=conf, registrar=self.master.namesrv
        )

    def run(self):
        case, load = self.report.case, None
        try:
            if not case(self.title + 'the master starts', self.master.start):
                return
            load = Load(self.master.broker)
            case(self.title + 'the master accepts messages without a slave', load.await_more, ROUND)
            if not case(self.title + 'the slave starts', self._start_slave):
                return
            case(self.title + 'the slave catches up under load', self._catches_up, load)
            case(self.title + 'the slave is killed and restarted under load', self._slave_killed, load)
            case(self.title + 'the master is killed and restarted under load', self._master_killed, load)
            load.stop()
            load = None
            if self.master.kind == 'ours':
                case(self.title + 'the master recovers from its slave after a power loss', self._power_loss)
            if case(self.title + 'the slave has the entire log', self._fully_replicated):
                case(self.title + "the queue end offsets match the master's", self._queues)
                case(self.title + 'the logs are equal, byte for byte', self._equal)
        finally:
            if load:
                load.stop()
            self.slave.kill()
            self.master.kill()

    def _start_slave(self):
        self.slave.start_broker()
        self.slave.broker_process.await_boot()

    def _catches_up(self, load):
        load.await_more(ROUND)
        goal = end_of(self.master.broker)
        self._reaches(goal)

    def _reaches(self, goal):
        def reached():
            end = log_end(self.slave.broker)
            return end is not None and end >= goal

        until(reached, CATCH_UP_SECONDS, 'the slave has the log up to %d' % goal)

    def _slave_killed(self, load):
        self.slave.broker_process.kill()
        load.await_more(ROUND // 2)
        self._start_slave()
        self._reaches(end_of(self.master.broker))

    def _master_killed(self, load):
        self.master.broker_process.kill()
        self.master.start_broker()
        self.master.broker_process.await_boot()
        load.await_more(ROUND // 2)
        self._reaches(end_of(self.master.broker))

    def _power_loss(self):
        end = end_of(self.master.broker)
        self._reaches(end)
        # Warm up the requests that the master will send: they time out after 2 s, and a cold JVM is slow.
        with wire.Connection(self.slave.broker) as connection:
            for code in (28, 26):
                check(connection.call(code).code == 0, 'request %d was rejected' % code)
        self.master.broker_process.kill()
        store = os.path.join(self.master.work, 'store')
        # Delete OrbitMQ's checkpoint too: after a real power loss it never covers unflushed data.
        shutil.rmtree(os.path.join(store, 'orbitmq'))
        begin = end - end % FILE_BYTES
        lost_from = max(begin, end - LOST_BYTES)
        with open(os.path.join(store, 'commitlog', '%020d' % begin), 'r+b') as log:
            log.seek(lost_from - begin)
            log.write(bytes(end - lost_from))
        # The master must fetch the lost data from its slave before it accepts writes, or the data stays lost.
        # It ignores a slave that does not respond in time, which happens to a JVM on a busy machine. Nothing
        # is being sent, so another start repeats the check.
        for _ in range(3):
            self.master.start_broker()
            until(
                lambda: end_of(self.master.broker) == end or self._slave_was_ignored(),
                CATCH_UP_SECONDS,
                lambda: 'the log end is back at %d from %d\n%s' % (end, lost_from, self.master.outputs()),
            )
            if end_of(self.master.broker) == end:
                return
            self.master.broker_process.kill()
        check(False, 'the master ignored its slave three times', self.master.outputs())

    def _slave_was_ignored(self):
        output = self.master.broker_process.tail()
        return 'cannot query the log range of a slave' in output or "cannot compare this master's" in output

    def _fully_replicated(self):
        self.end = end_of(self.master.broker)
        self._reaches(self.end)
        check(
            end_of(self.slave.broker) == self.end, "the slave's log end differs from the master's", self.end
        )

    def _queues(self):
        def ends(address):
            with wire.Connection(address) as connection:
                headers = ({'topic': TOPIC, 'queueId': queue} for queue in range(QUEUES))
                return [connection.call(30, where).ext.get('offset') for where in headers]

        wanted = ends(self.master.broker)
        check(all(int(end) > 0 for end in wanted), 'queues of the master are empty', wanted)
        until(
            lambda: ends(self.slave.broker) == wanted,
            CATCH_UP_SECONDS,
            lambda: 'the queues end at %s; they end at %s' % (wanted, ends(self.slave.broker)),
        )

    def _equal(self):
        self.slave.broker_process.kill()
        self.master.broker_process.kill()
        check(self.end > 2 * FILE_BYTES, 'the log is too short to prove anything', self.end)
        logs = [os.path.join(side.work, 'store', 'commitlog') for side in (self.master, self.slave)]
        # An empty Apache slave replicates from the master's last segment; an OrbitMQ slave copies all
        # segments.
        first = min(int(name) for name in os.listdir(logs[1]))
        check(
            first == 0 or self.slave.kind == 'apache', 'the OrbitMQ slave lacks the start of the log', first
        )
        check(self.end - first > FILE_BYTES, 'the slave has too little to prove anything', first, self.end)
        wrong = first_difference(logs, first, self.end, FILE_BYTES)
        check(wrong is None, 'the logs differ at offset %s' % wrong, self.end)
