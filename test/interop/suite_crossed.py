# SPDX-License-Identifier: Apache-2.0
"""An Apache broker with an OrbitMQ NameServer and vice versa, each with clients that discover the broker."""

import os

from harness import check, servers, until, wire
from interop import suite_clients

CLIENTS = ('java-5.5.0', 'sdk')
OTHER = {'ours': 'apache', 'apache': 'ours'}
NAMES = {'ours': "OrbitMQ's", 'apache': "Apache's"}


def crossed(context, report):
    for registry_kind in ('ours', 'apache'):
        Crossed(context, report, registry_kind).run()


class Crossed:
    def __init__(self, context, report, registry_kind):
        self.context, self.report, self.kind = context, report, registry_kind
        self.title = '%s broker with %s NameServer: ' % (NAMES[OTHER[registry_kind]], NAMES[registry_kind])
        work = os.path.join(context.work, 'crossed-' + registry_kind)
        self.registry = servers.Servers(
            registry_kind, context.build, context.peer_directory, work + '/registry'
        )
        self.pair = servers.Servers(
            OTHER[registry_kind],
            context.build,
            context.peer_directory,
            work + '/broker',
            conf={'registerNameServerPeriod': 10000},
            registrar=self.registry.namesrv,
        )

    def run(self):
        self.context.begin_peers(*CLIENTS)
        pair, registry, case = self.pair, self.registry, self.report.case
        try:
            registry.start_namesrv()
            pair.namesrv, pair.name_server = registry.namesrv, registry.name_server
            if not case(self.title + 'the broker registers', pair.start):
                return
            case(self.title + 'its topics have routes', self._routed, 'TBW102', 8)
            self._exchange()
            case(self.title + 'a killed NameServer recovers its routes', self._restarted)
            self._exchange('again-')
            case(self.title + 'a killed broker is removed from the routes', self._broker_killed)
        finally:
            pair.kill()
            registry.kill()

    def _exchange(self, prefix=''):
        topic, expected = 'Crossed%s-%s' % (prefix, self.kind), {}
        for name in CLIENTS:
            self.report.case(
                '%s%s%s sends' % (self.title, prefix, name),
                suite_clients.send,
                self.context,
                self.pair,
                name,
                topic,
                'sync',
                expected,
            )
        for name in CLIENTS:
            self.report.case(
                '%s%s%s consumes' % (self.title, prefix, name),
                suite_clients.consume,
                self.context,
                self.pair,
                name,
                topic,
                '%sCrossed-%s' % (prefix, name.replace('.', '-')),
                dict(expected),
            )

    def _route(self, topic):
        with wire.Connection(self.registry.namesrv) as connection:
            return connection.call(105, {'topic': topic})

    def _routed(self, topic, queues):
        reply = until(
            lambda: self._route(topic).code == 0 and self._route(topic), 20, 'the NameServer knows ' + topic
        )
        check(self.pair.broker.encode() in reply.body, 'the route has the wrong broker', reply)
        check(b'"readQueueNums":%d' % queues in reply.body, 'the route has the wrong queue count', reply)

    def _restarted(self):
        """NameServers do not persist routes, so the broker must register everything again."""
        topic = 'Crossed-' + self.kind
        self.registry.name_server.kill()
        self.registry.start_namesrv()
        self.registry.name_server.await_boot()
        self.pair.name_server = self.registry.name_server
        until(lambda: self._route(topic).code == 0, 45, 'the route of %s is back' % topic)
        self._routed(topic, 4)

    def _broker_killed(self):
        check(self._route('TBW102').code == 0, 'the route is missing before the kill')
        self.pair.broker_process.kill()
        until(lambda: self._route('TBW102').code == 17, 15, 'the route is removed')
