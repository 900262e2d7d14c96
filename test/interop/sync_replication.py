# SPDX-License-Identifier: Apache-2.0
"""A SYNC_MASTER and its slave, one OrbitMQ and one Apache: what SEND_OK guarantees, and the other outcomes.
"""

import os
import signal
import threading

from harness import check, servers, until, wire
from harness.logs import first_difference, log_end

NAMES = {'ours': "OrbitMQ's", 'apache': "Apache's"}
TOPIC, QUEUES = 'Promised', 4
FILE_BYTES = 1 << 20
SENDERS = 4
UNDER_LOAD = 600  # Messages acknowledged before the slave is killed.
STATUS_SAMPLES = 3  # Consecutive sends that must all return the expected status.
SLAVE_TIMEOUT_MS = 1500
OK, SLAVE_TIMED_OUT = 'SEND_OK', 'FLUSH_SLAVE_TIMEOUT'
# Where Apache's master returns a warning status, OrbitMQ's fails the send with one of these remarks.
REJECTED, UNKNOWN = 'in-sync replicas not enough', 'replication timed out'


class SyncReplication:
    def __init__(self, context, report, master_kind, slave_kind):
        self.report, self.context, self.number = report, context, 0
        self.title = '%s SYNC_MASTER, %s slave: ' % (NAMES[master_kind], NAMES[slave_kind])
        ours = master_kind == 'ours'
        self.without_slave = REJECTED if ours else SLAVE_TIMED_OUT
        self.with_hung_slave = UNKNOWN if ours else SLAVE_TIMED_OUT
        self.statuses = {}  # Key -> status of every Java send.
        work = os.path.join(context.work, 'sync-%s-%s' % (master_kind, slave_kind))
        conf = {
            'brokerName': 'broker-s',
            'mappedFileSizeCommitLog': FILE_BYTES,
            'maxMessageSize': 65536,
            'slaveTimeout': SLAVE_TIMEOUT_MS,
            # Keeps a suspended slave connected while the test waits for the timeout.
            'haHousekeepingInterval': 60000,
        }
        if slave_kind == 'apache':
            conf['initialFormatLevel'] = 1
        sync = dict(conf, brokerRole='SYNC_MASTER', inSyncReplicas=2)
        build, directory = context.build, context.peer_directory
        self.master = servers.Servers(master_kind, build, directory, work + '/master', conf=sync)
        conf.update(brokerRole='SLAVE', brokerId=1)
        self.slave = servers.Servers(
            slave_kind, build, directory, work + '/slave', conf=conf, registrar=self.master.namesrv
        )

    def run(self):
        case = self.report.case
        try:
            if not case(self.title + 'both start, Java gets SEND_OK', self._start):
                return
            case(
                self.title + 'a slave killed under load has every acknowledged message',
                self._acks_are_replicated,
            )
            case(self.title + 'without a slave, Java gets no SEND_OK', self._without_slave)
            case(self.title + 'the slave restarts, Java gets SEND_OK', self._slave_returns)
            case(self.title + 'with a hung slave, Java gets no SEND_OK', self._slave_hangs)
            case(self.title + 'Java consumes every stored message', self._consumed)
            case(self.title + 'the logs are equal, byte for byte', self._equal)
        finally:
            self.slave.kill()
            self.master.kill()

    def _start(self):
        self.master.start()
        with wire.Connection(self.master.broker) as connection:
            reply = wire.create_topic(connection, TOPIC, QUEUES)
        check(reply.code == 0, 'cannot create the topic', reply)
        self._start_slave()
        self._becomes_ok()

    def _start_slave(self):
        self.slave.start_broker()
        self.slave.broker_process.await_boot()

    def _send(self, count):
        """Sends with a default Java producer and returns each send's status or cause of failure."""
        self.number += 1
        events = self.context.peer('java-5.5.0').run(
            'send',
            namesrv=self.master.namesrv,
            group='SyncProducer',
            topic=TOPIC,
            prefix='java-%d' % self.number,
            count=count,
            mode='async',  # Reports each failure, with the broker's remark.
            timeout_ms=10000,
        )
        statuses = {event['key']: event['status'] for event in events if event['event'] == 'sent'}
        for event in events:
            if event['event'] == 'failed':
                known = (remark for remark in (REJECTED, UNKNOWN) if remark in event['text'])
                statuses[event['key']] = next(known, event['text'])
        check(len(statuses) == count, 'some sends returned no status', events)
        self.statuses.update(statuses)
        return list(statuses.values())

    def _becomes_ok(self):
        """Sends until the slave has caught up, which no event signals. All later sends must return SEND_OK.
        """
        until(lambda: self._send(1) == [OK], 60, 'a send returns SEND_OK')
        statuses = self._send(20)
        check(set(statuses) == {OK}, 'wrong status with a healthy slave', statuses)

    def _acks_are_replicated(self):
        load = Load(self.master.broker)
        try:
            until(lambda: load.count(0) >= UNDER_LOAD, 90, 'messages are acknowledged under load')
            self.slave.broker_process.kill()
            until(lambda: load.count(1, 12, 14) > 0, 90, "a send reports the slave's failure")
        finally:
            load.stop()
        log = os.path.join(self.slave.work, 'store', 'commitlog')
        slave_log = b''.join(read(os.path.join(log, name)) for name in sorted(os.listdir(log)))
        acknowledged = load.keys(0)
        missing = [key for key in acknowledged if b' %s ' % key.encode() not in slave_log]
        check(
            not missing,
            'of %d acknowledged messages, the slave lacks %d' % (len(acknowledged), len(missing)),
            missing,
        )

    def _without_slave(self):
        # The master may still wait for the slave that was just killed.
        until(lambda: self._send(1) == [self.without_slave], 60, 'a send reports that there is no slave')
        statuses = self._send(STATUS_SAMPLES)
        check(set(statuses) == {self.without_slave}, 'wrong status without a slave', statuses)

    def _slave_returns(self):
        self._start_slave()
        self._becomes_ok()

    def _slave_hangs(self):
        self.slave.broker_process.signal(signal.SIGSTOP)
        try:
            statuses = self._send(STATUS_SAMPLES)
        finally:
            self.slave.broker_process.signal(signal.SIGCONT)
        check(set(statuses) == {self.with_hung_slave}, 'wrong status with a hung slave', statuses)
        self._becomes_ok()

    def _consumed(self):
        job = self.context.peer('java-5.5.0').begin(
            'consume', namesrv=self.master.namesrv, group='SyncConsumer', topic=TOPIC, timeout_ms=120000
        )
        missing = {key for key, status in self.statuses.items() if status != REJECTED}

        def all_received(current):
            missing.difference_update(event['key'] for event in current.of('received'))
            return not missing

        try:
            job.until(all_received, 60, 'all messages that Java sent')
        finally:
            job.stop()
        check(len(set(self.statuses.values())) > 1, 'every send was OK, which proves nothing', self.statuses)

    def _equal(self):
        end = log_end(self.master.broker)
        until(lambda: log_end(self.slave.broker) == end, 60, 'the slave has the log up to %d' % end)
        self.slave.broker_process.kill()
        self.master.broker_process.kill()
        logs = [os.path.join(side.work, 'store', 'commitlog') for side in (self.master, self.slave)]
        first = min(int(name) for name in os.listdir(logs[1]))
        wrong = first_difference(logs, first, end, FILE_BYTES)
        check(wrong is None, 'the logs differ at offset %s' % wrong, end)


class Load:
    """Sends each message once until stopped, and records the response codes."""

    def __init__(self, address):
        self._address, self._stopped, self._lock = address, threading.Event(), threading.Lock()
        self._codes = {}
        self._threads = [threading.Thread(target=self._send, args=(at,)) for at in range(SENDERS)]
        for thread in self._threads:
            thread.start()

    def keys(self, *codes):
        with self._lock:
            return [key for key, code in self._codes.items() if code in codes]

    def count(self, *codes):
        return len(self.keys(*codes))

    def stop(self):
        self._stopped.set()
        for thread in self._threads:
            thread.join(30)

    def _send(self, sender):
        with wire.Connection(self._address) as connection:
            number = 0
            while not self._stopped.is_set():
                number += 1
                key = 'load-%d-%d' % (sender, number)
                ext = {'a': 'Load', 'b': TOPIC, 'c': 'TBW102', 'd': QUEUES, 'e': number % QUEUES}
                ext.update(f=0, g=1, h=0, i='', j=0, k='false', m='false')
                reply = connection.call(310, ext, b' %s ' % key.encode() + b'p' * (number * 97 % 1700))
                with self._lock:
                    self._codes[key] = reply.code


def read(path):
    with open(path, 'rb') as file:
        return file.read()
