# SPDX-License-Identifier: Apache-2.0
"""The official gRPC clients behind load balancers that are configured as in the manual.

haproxy     TLS passes through, and access control sees the client's address
nginx       Java and Go consume from two replica groups while all brokers restart
nginx-long  the same with all clients, whose listeners then hold their messages for over two minutes
"""

import collections
import contextlib
import json
import os
import pathlib
import re
import time

from harness import check, free_ports, replicas, until, wire
from interop import balancers, elected, popping, suite_grpc
from interop.grpc_scenarios import GrpcFixture, other_transport, tls_endpoint
from interop.pop_fixture import QUEUES, await_events, keys_of
from interop.popping import TIMEOUT_SECONDS
from interop.suite_access_control import Secured
from interop.suite_cluster import route

# With the default timeout of 3 s, a client on a busy machine may abandon a response that nginx has accepted.
CLIENT_OPTIONS = {'tls': 'on', 'timeout_s': 30}
# A stalled process must not cause an election that the test has not planned.
BROKER_OPTIONS = {'controllerHeartBeatTimeoutMills': 30000, 'slaveTimeout': 30000}
# A message that is in transit when its broker stops returns after up to 75 s.
DRAIN_SECONDS = 75 + TIMEOUT_SECONDS
# Exceeds a lease without heartbeats, nginx's default timeouts, and the broker's idle timeout (120 to 150 s).
LONG_HOLD_SECONDS = 165
# For this long after the last restart, a client may still replace a stream itself.
RECONNECT_SECONDS = 30
MESSAGE_GROUPS = ['account-%d' % number for number in range(12)]
# The arguments of each topic's producer. Consumers acknowledge no message of Held during the restarts, so any
# redelivery of one is a parallel delivery.
TOPICS = {'Normal': {}, 'Fifo': {'fifo': ','.join(MESSAGE_GROUPS)}, 'Held': {'tag': 'Hold'}}


def haproxy(context, report):
    with contextlib.ExitStack() as running:
        clients = suite_grpc.start_clients(context, running, 'haproxy', ('python', 'go'))
        secured, port = Secured(context, 'ours', 'haproxy', namesrv_kind='ours'), free_ports(1)
        _, tls_options = suite_grpc.create_certificates(context, 'haproxy')
        secured.pair.conf.update(tls_options, grpcServerPort=port, **balancers.proxy_protocol_options())
        running.callback(secured.pair.kill)
        secured.pair.start()
        users = suite_grpc.create_users(secured, running)
        # The first server is down.
        balancer = balancers.Balancer(running, secured.work, [free_ports(1), port, port, port])
        balancer.start_haproxy()
        behaviour = suite_grpc.ENDPOINT._replace(options=CLIENT_OPTIONS)
        target = suite_grpc.Target('haproxy', secured.pair, balancer.address, behaviour, users, None)
        report.case("haproxy: a client verifies the broker's certificate, sends and receives",
                    other_transport, GrpcFixture(target, 'python', 'GrpcTls', clients['python'].ready()))
        report.case("haproxy: ACLs and the audit log see the client's address",
                    client_address, GrpcFixture(target, 'go', 'GrpcAddress', clients['go'].ready()), secured)


def client_address(fixture, secured):
    def user_at(name, address):
        user = secured.user(name)
        secured.admin('createAcl', *secured.on, '-s', 'User:' + name, '-r', 'Topic:' + fixture.name,
                      '-a', 'Pub', '-i', address, '-d', 'Allow')
        return user

    def denied_addresses():
        lines = pathlib.Path(secured.work, 'store/audit/audit.jsonl').read_text('utf-8').split('\n')[:-1]
        return {entry['address'] for entry in map(json.loads, lines) if entry.get('user') == 'balancer'}

    fixture.create()
    fixture.send('m', 1, **user_at('client', '127.0.0.1'))
    text = fixture.rejected('send', **user_at('balancer', balancers.HAPROXY_SOURCE))
    check('UNAUTHORIZED' in text, 'wrong error', text)
    addresses = until(denied_addresses, TIMEOUT_SECONDS, 'the audit log has the denial')
    check(addresses == {'127.0.0.1'}, 'wrong addresses', addresses)


def nginx(context, report):
    rolling_restart(context, report, 'nginx', ('java', 'go'), hold_seconds=0)


def nginx_long(context, report):
    rolling_restart(context, report, 'nginx-long', suite_grpc.LANGUAGES, LONG_HOLD_SECONDS)


def rolling_restart(context, report, suite, languages, hold_seconds):
    failures = len(report.failed)
    with contextlib.ExitStack() as running:
        clients = suite_grpc.start_clients(context, running, suite, languages)
        stage = elected.Stage(context, suite)
        running.callback(stage.stop)
        certificates, tls_options = suite_grpc.create_certificates(context, suite)
        groups = start_groups(stage, tls_options)
        balancer = balancers.Balancer(running, os.path.join(stage.work, 'nginx'), [
            broker.conf['grpcServerPort'] for group in groups for broker in group.brokers])
        balancer.start_nginx(certificates)
        traffic = Traffic(groups, balancer, clients)
        steps = [('messages flow through the balancer', traffic.start),
                 ('messages flow after the restart of each broker', traffic.restart_brokers)]
        if all(report.case('%s: %s' % (suite, title), step) for title, step in steps):
            if hold_seconds:
                report.case(suite + ': an idle Telemetry stream stays open', traffic.idle, hold_seconds)
            traffic.release()
            for language in languages:
                for title, function in (('no loss', traffic.check_complete),
                                        ('no parallel delivery', traffic.check_exclusive),
                                        ('no FIFO reordering', traffic.check_order)):
                    report.case('%s, %s: %s' % (suite, language, title), function, language)
        if len(report.failed) > failures:
            print(stage.outputs() + balancer.program.tail())


def start_groups(stage, options):
    stage.start()
    controller = elected.Controller(stage, 'ours')
    controller.start()
    groups = [elected.Group(controller, name) for name in ('broker-a', 'broker-b')]
    for group in groups * 2:
        group.add('ours', grpcServerPort=free_ports(1), **BROKER_OPTIONS, **options)
    return groups


class Traffic:
    """A producer for each of TOPICS, and for each language a push consumer with its own group."""

    def __init__(self, groups, balancer, clients):
        self.groups, self.balancer, self.clients = groups, balancer, clients
        self.producers, self.consumers, self.fifo_before_release = {}, {}, {}

    def begin(self, language, command, topic, **values):
        endpoint = tls_endpoint(language, self.balancer.address)
        return self.clients[language].ready().begin(
            'grpc-' + command, endpoint=endpoint, topic=topic, **CLIENT_OPTIONS, **values)

    def create(self, topic):
        def in_all_groups():
            found = route(self.groups[0].stage.namesrv, topic)
            return found and len(found['queueDatas']) == len(self.groups)

        for group in self.groups:
            with wire.Connection(group.master()) as connection:
                reply = wire.create_topic(connection, topic, QUEUES)
            check(reply.code == 0, 'cannot create the topic', reply)
            for language in self.clients:
                popping.create_group(group.master(), topic + language, consumeMessageOrderly=topic == 'Fifo')
        until(in_all_groups, TIMEOUT_SECONDS, topic + ' has a complete route')

    def start(self):
        for topic in TOPICS:
            self.create(topic)
        # This message blocks one queue of Fifo during the restarts, while the others keep moving.
        blocker = self.begin('go', 'send', 'Fifo', prefix='held', count=1, tag='Hold', fifo=MESSAGE_GROUPS[0])
        blocker.wait(TIMEOUT_SECONDS)
        self.consumers = {(language, topic): self.begin(language, 'push', topic, group=topic + language)
                          for language in self.clients for topic in TOPICS}
        for language in self.clients:
            await_events(self.consumers[language, 'Fifo'], 'received', 1)
        self.producers = {topic: self.begin('go', 'send', topic, prefix='m', steady='on', **values)
                          for topic, values in TOPICS.items()}
        for language in self.clients:
            await_events(self.consumers[language, 'Held'], 'received', 1)
        self.await_progress()

    def await_progress(self):
        jobs = [(producer, 'sent') for producer in self.producers.values()]
        jobs += [(self.consumers[language, 'Normal'], 'received') for language in self.clients]
        for job, event, count in [(job, event, len(job.of(event))) for job, event in jobs]:
            await_events(job, event, count + len(MESSAGE_GROUPS))

    def restart_brokers(self):
        for group in self.groups:
            first, second = group.brokers
            # The slave restarts first. The master hands its role over when it stops.
            for broker, master in ((second, first), (first, second)):
                check(broker.broker_process.stop(TIMEOUT_SECONDS) == 0, 'the broker did not stop gracefully')
                broker.start_broker()
                broker.broker_process.await_boot()
                group.await_roles(master, broker)
                replicas.await_slave(master.broker)
                self.await_progress()
        for producer in self.producers.values():
            producer.stop(TIMEOUT_SECONDS)

    def idle(self, seconds):
        """Java reopens its Telemetry streams right after a restart, and then leaves them idle."""
        def ended_streams():
            return [line for line in self.balancer.finished_calls() if re.match(r'JAVA \S+/Telemetry ', line)]

        time.sleep(RECONNECT_SECONDS)
        earlier = len(ended_streams())
        check(earlier, 'the access log lacks the streams that the restarts ended')
        time.sleep(seconds - RECONNECT_SECONDS)
        check(len(ended_streams()) == earlier, 'a stream has ended', ended_streams()[earlier:])

    def release(self):
        self.fifo_before_release = {language: self.received(language, 'Fifo') for language in self.clients}
        for (language, _), consumer in self.consumers.items():
            self.clients[language].run('release', of=consumer.number)

    def sent(self, topic):
        return keys_of(self.producers[topic].of('sent'))

    def received(self, language, topic):
        return self.consumers[language, topic].of('received')

    def check_complete(self, language):
        def missing():
            return [(topic, key) for topic in TOPICS
                    for key in sorted(set(self.sent(topic)) - set(keys_of(self.received(language, topic))))]

        until(lambda: not missing(), DRAIN_SECONDS, lambda: 'these messages arrive: %s' % missing())
        for group in self.groups:
            for topic in TOPICS:
                popping.await_committed(group.master(), topic, topic + language, QUEUES)

    def check_exclusive(self, language):
        # The producer's retries may have stored a message more than once.
        surplus = collections.Counter(keys_of(self.received(language, 'Held')))
        for group in self.groups:
            with wire.Connection(group.master()) as connection:
                surplus.subtract(record['properties']['KEYS'].strip() for queue in range(QUEUES)
                                 for record in wire.read_queue(connection, 'Held', 'TOOLS_CONSUMER', queue))
        repeated = [event for event in self.received(language, 'Held') if surplus[event['key']] > 0]
        check(not repeated, 'held messages were delivered again', repeated)
        blocked = [item for item in self.fifo_before_release[language] if item['fifo'] == MESSAGE_GROUPS[0]]
        check(keys_of(blocked) == ['held-0'], 'the held message did not block its group', blocked)

    def check_order(self, language):
        # A failed send may be stored late, and a message whose acknowledgement was lost may arrive again.
        position = {key: at for at, key in enumerate(self.sent('Fifo'))}
        for name in MESSAGE_GROUPS:
            events = [event for event in self.received(language, 'Fifo') if event['fifo'] == name]
            keys = [key for key in dict.fromkeys(keys_of(events)) if key in position]
            check(keys and keys == sorted(keys, key=position.get), 'wrong order in ' + name, keys_of(events))
