# SPDX-License-Identifier: Apache-2.0
"""Replica groups whose master a controller elects. Each controller or broker is OrbitMQ or Apache."""

import json
import os
import threading

from harness import check, servers, until, wire
from interop.suite_cluster import route, table

CLUSTER = 'DefaultCluster'
TIMEOUT_SECONDS = 90
PAUSE_SECONDS = 0.02  # Pause after each message that a Journal sends.
APACHE_BROKER = {
    'allAckInSyncStateSet': 'true',  # By default, Apache's master acknowledges unreplicated messages.
    'haSendHeartbeatInterval': 500,  # Apache's slave starts replicating only at its first heartbeat.
    'syncBrokerMetadataPeriod': 500,
    'checkSyncStateSetPeriod': 500,
    'registerNameServerPeriod': 10000,  # The minimum that Apache allows.
    'timerWheelEnable': 'false',
}
# Starting JVMs can stall a process for seconds, and the cases depend on which broker is master.
ORBITMQ_BROKER = {'controllerHeartBeatTimeoutMills': 5000, 'slaveTimeout': 10000,
                  'initialFormatLevel': 1}  # Apache's brokers join later.


class Stage:
    """An OrbitMQ NameServer and all other servers that a test starts with it."""

    def __init__(self, context, name):
        self.context, self.work, self._started = context, os.path.join(context.work, name), []
        self._host = self.host('ours', 'namesrv')
        self.namesrv = self._host.namesrv

    def start(self):
        self._host.start_namesrv()
        self._host.name_server.await_boot()

    def host(self, kind, name, **more):
        work = os.path.join(self.work, name)
        host = servers.Servers(kind, self.context.build, self.context.peer_directory, work, **more)
        self._started.append(host)
        return host

    def outputs(self):
        return ''.join('%s:\n%s' % (os.path.basename(item.work), item.outputs()) for item in self._started)

    def stop(self):
        for item in self._started:
            item.kill()


class Controller:
    """A single controller, which forms a quorum on its own."""

    def __init__(self, stage, kind):
        self.stage, self._host = stage, stage.host(kind, 'controller-' + kind)
        self.address = self._host.namesrv

    def start(self):
        conf = {'controllerDLegerGroup': 'group1', 'controllerDLegerPeers': 'n0-' + self.address}
        conf.update(controllerDLegerSelfId='n0', controllerStorePath='store', bindAddress='127.0.0.1')
        if self._host.kind == 'apache':
            conf.update(mappedFileSize=1 << 20, scanNotActiveBrokerInterval=500)
        self._host.start_controller(conf)
        self._host.name_server.await_boot()
        until(
            lambda: self._call(1005).ext.get('isLeader') == 'true',
            TIMEOUT_SECONDS,
            'the controller is the leader',
        )

    def replicas(self, name):
        """Returns the controller's state of a replica group; empty if it is unknown or not yet available."""
        reply = self._call(1006, json.dumps([name]).encode())
        return table(reply.body)['replicasInfoTable'].get(name, {}) if reply.code == 0 else {}

    def _call(self, code, body=b''):
        with wire.Connection(self.address) as connection:
            return connection.call(code, body=body, timeout=30)


class Group:
    """A replica group with one single-queue topic."""

    def __init__(self, controller, name, topic=None):
        self.controller, self.stage, self.name = controller, controller.stage, name
        self.topic, self.brokers = topic or name + '-topic', []

    def add(self, kind, **more):
        """Starts a broker and waits until it is in sync. The first broker becomes master."""
        conf = {'brokerName': self.name, 'enableControllerMode': 'true'}
        conf.update(APACHE_BROKER if kind == 'apache' else ORBITMQ_BROKER, **more)
        conf.update(controllerAddr=self.controller.address)
        number = len(self.brokers) + 1
        broker = self.stage.host(kind, '%s-%d' % (self.name, number), conf=conf, registrar=self.stage.namesrv)
        broker.number = number
        self.brokers.append(broker)
        broker.start_broker()
        broker.broker_process.await_boot()
        self.await_roles(self.brokers[0], *self.brokers[1:])
        if number == 1:
            with wire.Connection(broker.broker) as connection:
                reply = wire.create_topic(connection, self.topic, 1)
            check(reply.code == 0, 'cannot create the topic', reply)
            until(self._has_topic, TIMEOUT_SECONDS, 'the topic has a route')
        return broker

    def epoch(self):
        return self.controller.replicas(self.name)['masterEpoch']

    def await_roles(self, master, *slaves, after=0):
        """Waits until the controller and the NameServer report `master`, the epoch is greater than `after`,
        and exactly `slaves` are in sync with it.
        """
        wanted = (master.broker, master.broker, sorted(item.number for item in (master, *slaves)), True)

        def seen():
            state = self.controller.replicas(self.name)
            in_sync = sorted(item['brokerId'] for item in state.get('inSyncReplicas', []))
            return state.get('masterAddress'), self.master(), in_sync, state.get('masterEpoch', 0) > after

        until(
            lambda: seen() == wanted,
            TIMEOUT_SECONDS,
            lambda: 'the roles are %s; the NameServer reports %s, the controller reports %s'
            % (wanted, self.master(), self.controller.replicas(self.name)),
        )

    def master(self):
        """Returns the master's address according to the NameServer, or None."""
        with wire.Connection(self.stage.namesrv) as connection:
            reply = connection.call(901, {'clusterName': CLUSTER, 'brokerName': self.name})
        return table(reply.body)['brokerMemberGroup']['brokerAddrs'].get('0')

    def check_holds(self, acknowledged):
        """Checks that the master serves every (queue offset, key) in `acknowledged`."""
        missing = []

        def complete():
            with wire.Connection(self.master()) as connection:
                records = wire.read_queue(connection, self.topic, 'Reader')
            held = {(item['queueOffset'], item['properties']['KEYS']) for item in records}
            missing[:] = sorted(set(acknowledged) - held)
            return not missing

        check(acknowledged, 'nothing was acknowledged')
        until(
            complete, 20, lambda: '%d missing messages are readable: %s' % (len(missing), missing[:10])
        )

    def _has_topic(self):
        found = route(self.stage.namesrv, self.topic)
        return found and any(queues['brokerName'] == self.name for queues in found['queueDatas'])


class Journal:
    """Sends to a group's master until stopped, and records the acknowledged messages.

    Like a real client, it stays with one broker for as long as that broker accepts its messages.
    """

    def __init__(self, group):
        self._group, self._stopped, self._acknowledged = group, threading.Event(), []
        self.pause = threading.Lock()  # Hold this lock to suspend sending.
        self._thread = threading.Thread(target=self._send)
        self._thread.start()

    def check(self, more=20):
        """Waits for `more` acknowledgements, then checks that all acknowledged messages are readable."""
        wanted = len(self._acknowledged) + more
        until(lambda: len(self._acknowledged) >= wanted, TIMEOUT_SECONDS, 'messages are acknowledged')
        self._group.check_holds(list(self._acknowledged))

    def stop(self):
        self._stopped.set()
        self._thread.join()

    def _send(self):
        number = 0
        while not self._stopped.wait(PAUSE_SECONDS):
            try:
                master = self._group.master()
                if not master:
                    continue
                with wire.Connection(master) as connection:
                    while not self._stopped.wait(PAUSE_SECONDS):
                        number += 1
                        if not self._send_one(connection, 'key-%d' % number):
                            break
            except (OSError, EOFError):
                continue

    def _send_one(self, connection, key):
        with self.pause:
            reply = wire.send(connection, self._group.topic, key.encode(), {'KEYS': key, 'WAIT': 'true'})
        if reply.code == 0:
            self._acknowledged.append((int(reply.ext['queueOffset']), key))
        return reply.code == 0


def steady_java(stage, topic):
    """Starts a Java producer with its default timeout and retries. It sends until stopped."""
    return stage.context.peer('java-5.5.0').begin(
        'send', namesrv=stage.namesrv, group=topic, topic=topic, mode='steady', prefix=topic, timeout_ms=3000
    )


def await_more(job, count):
    wanted = len(job.of('sent')) + count
    job.until(lambda current: len(current.of('sent')) >= wanted, TIMEOUT_SECONDS, '%d messages' % wanted)
