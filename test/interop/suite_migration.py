# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operating/migration.md: from Apache RocketMQ to OrbitMQ and back, under load.

The cluster has two NameServers, an ASYNC_MASTER and a slave. Every server keeps its address, configuration
file and data directory. The same Java producers and consumer run from the first step to the last.
"""

import os
import subprocess

from harness import check, servers, until, wire
from harness.logs import first_difference, log_end
from interop import peers
from interop.suite_cluster import create_topic, ends, route, table

TOPIC, GROUP = 'Migrated', 'MigratedGroup'
NAMES = {'ours': 'OrbitMQ', 'apache': 'Apache'}
PRODUCERS = 2
SENDS_PER_STEP = 20  # Each producer must have this many more messages acknowledged after every step.
TIMEOUT_SECONDS = 180


def migration(context, report):
    Migration(context).run(report)


class Migration:
    def __init__(self, context):
        self.context, self.producers, self.consumer = context, [], None
        self.name_servers = [self._server('namesrv-%d' % number) for number in (1, 2)]
        self.address = ';'.join(server.namesrv for server in self.name_servers)
        self.master, self.slave = self.brokers = [
            self._server(
                'broker-%d' % number,
                registrar=self.address,
                # Apache's shortest registration period, which saves 20 s for each NameServer.
                conf={'brokerId': number, 'brokerRole': role, 'registerNameServerPeriod': 10000},
            )
            for number, role in enumerate(('ASYNC_MASTER', 'SLAVE'))
        ]

    def _server(self, name, **more):
        work = os.path.join(self.context.work, 'migration', name)
        return servers.Servers('apache', self.context.build, self.context.peer_directory, work, **more)

    def run(self, report):
        steps = [('an Apache cluster serves Java clients', self._start)]
        for kind in ('ours', 'apache'):
            to = 'to %s: ' % NAMES[kind]
            steps += [
                (to + 'the NameServers are replaced', self._replace_name_servers, kind),
                (to + 'the slave is replaced', self._replace_broker, self.slave, kind),
                (to + 'the master is replaced', self._replace_broker, self.master, kind),
                (to + 'the consumer catches up', self._consumer_catches_up),
            ]
        steps.append(('no acknowledged message is lost', self._nothing_is_lost))
        try:
            for name, *step in steps:
                if not report.case('migration: ' + name, *step):
                    print(''.join(server.outputs() for server in self.name_servers + self.brokers))
                    break
        finally:
            for server in self.brokers + self.name_servers:
                server.kill()
            for job in self.producers + [self.consumer]:
                if job and not job.of('done') and not job.of('error'):
                    job.peer.begin('stop', of=job.number)

    def _start(self):
        self.context.begin_peers('java-5.5.0')
        for server in self.name_servers:
            server.start_namesrv()
        for server in self.name_servers:
            server.name_server.await_boot()
        for broker in self.brokers:
            broker.start_broker()
        for broker in self.brokers:
            broker.broker_process.await_boot()
        self._await_registrations()
        create_topic(self.master.broker, TOPIC)
        until(self._routed, TIMEOUT_SECONDS, 'the topic has a route')
        java = self.context.peer('java-5.5.0')
        self.consumer = java.begin(
            'consume', namesrv=self.address, group=GROUP, topic=TOPIC, timeout_ms=1_800_000
        )
        self.producers = [
            java.begin('send', namesrv=self.address, group=name, topic=TOPIC, prefix=name, mode='steady')
            for name in ('Migrating%d' % number for number in range(PRODUCERS))
        ]
        self._await_sends()
        self._await_replication()
        self._consumer_catches_up()

    def _replace_name_servers(self, kind):
        for server in self.name_servers:
            stop_gracefully(server.name_server)
            server.kind = kind
            server.start_namesrv()
            server.name_server.await_boot()
            self._await_registrations()
            until(self._routed, TIMEOUT_SECONDS, 'the topic has a route')
            listed = self._tool('mqadmin', 'clusterList', '-n', server.namesrv)
            check(all(broker.broker in listed for broker in self.brokers), 'a broker is not listed', listed)
            self._await_sends()

    def _replace_broker(self, broker, kind):
        stop_gracefully(broker.broker_process)
        self._tool('mqstore', 'verify', os.path.join(broker.work, 'store'))
        broker.kind = kind
        broker.start_broker()
        broker.broker_process.await_boot()
        self._await_registrations()
        self._await_sends()
        self._await_replication()
        self._tool('mqadmin', 'haStatus', '-n', self.address, '-b', self.master.broker)

    def _consumer_catches_up(self):
        self._await_delivery(self.consumer, self._acknowledged())

    def _nothing_is_lost(self):
        for job in self.producers:
            job.stop()
        acknowledged = self._acknowledged()
        # A new group reads the store from the start, and so finds what was consumed first and lost later.
        audit = self.context.peer('java-5.5.0').begin(
            'consume', namesrv=self.address, group='MigratedAudit', topic=TOPIC, timeout_ms=1_800_000
        )
        try:
            for job in (self.consumer, audit):
                self._await_delivery(job, acknowledged)
        finally:
            audit.stop()
        self._await_replication()
        until(
            lambda: ends(self.slave, TOPIC) == ends(self.master, TOPIC),
            TIMEOUT_SECONDS,
            'both brokers have the same queues',
        )
        logs = [os.path.join(broker.work, 'store', 'commitlog') for broker in self.brokers]
        segment_bytes = self.master.conf['mappedFileSizeCommitLog']
        differs = first_difference(logs, 0, log_end(self.slave.broker), segment_bytes)
        check(differs is None, 'the logs differ at this offset', differs)
        received = self.consumer.of('received')
        print(
            'migration: %d messages acknowledged, %d lost, %d repeated deliveries, %d failed sends'
            % (
                len(acknowledged),
                len(acknowledged - (intact_keys(audit) & intact_keys(self.consumer))),
                len(received) - len({event['key'] for event in received}),
                sum(len(job.of('failed')) for job in self.producers),
            )
        )

    def _acknowledged(self):
        return {event['key'] for job in self.producers for event in job.of('sent')}

    def _await_delivery(self, job, keys):
        until(
            lambda: keys <= intact_keys(job),
            TIMEOUT_SECONDS,
            lambda: '%d of %d acknowledged messages are delivered to "%s"'
            % (len(keys - intact_keys(job)), len(keys), job.line),
        )

    def _await_sends(self):
        for job, before in [(job, len(job.of('sent'))) for job in self.producers]:
            job.until(
                lambda current, least=before + SENDS_PER_STEP: len(current.of('sent')) >= least,
                TIMEOUT_SECONDS,
                'acknowledgements',
            )

    def _await_replication(self):
        end = until(lambda: log_end(self.master.broker), TIMEOUT_SECONDS, 'the master responds')
        until(lambda: (log_end(self.slave.broker) or 0) >= end, TIMEOUT_SECONDS, 'the slave catches up')

    def _await_registrations(self):
        expected = {str(number): broker.broker for number, broker in enumerate(self.brokers)}
        until(
            lambda: all(members(server.namesrv) == expected for server in self.name_servers),
            TIMEOUT_SECONDS,
            'both NameServers list both brokers',
        )

    def _routed(self):
        return all(route(server.namesrv, TOPIC) for server in self.name_servers)

    def _tool(self, name, *words):
        program = os.path.join(self.context.build, 'bin', name)
        done = subprocess.run(
            [program, *words], capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False
        )
        check(done.returncode == 0, '%s %s failed' % (name, words[0]), done.stdout + done.stderr)
        return done.stdout


def stop_gracefully(program):
    program.terminate()
    program.wait(TIMEOUT_SECONDS)


def members(namesrv):
    """Returns the addresses of broker-a by id."""
    try:
        with wire.Connection(namesrv) as connection:
            groups = table(connection.call(106).body)['brokerAddrTable']
    except (OSError, EOFError):
        return {}
    return groups.get('broker-a', {}).get('brokerAddrs', {})


def intact_keys(job):
    """Returns the keys of the messages that a consumer has received with the right body."""
    return {e['key'] for e in job.of('received') if e['crc'] == peers.crc(peers.body_of(e['key']))}
