# SPDX-License-Identifier: Apache-2.0
"""Runs the servers and load generators of bench/compare_kafka."""

import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile

import measure
import report
import security
from harness import Process, check, eventually, free_ports, servers, until, wire

COMMAND_LIMIT_S = 90
# The heap is touched in advance, so that no run pays for its page faults, and the compiler threads never
# exit, so that their CPU time can be read.
JAVA = ['java', '-XX:+AlwaysPreTouch', '-XX:-UseDynamicNumberOfCompilerThreads',
        '-Dorg.slf4j.simpleLogger.defaultLogLevel=error']
# The options of Kafka's start script.
BROKER_JVM = ['-Xms1g', '-Xmx1g', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20', '-XX:MaxInlineLevel=15',
              '-XX:InitiatingHeapOccupancyPercent=35', '-XX:+ExplicitGCInvokesConcurrent']
# The client is faster with the throughput collector than with those options or the JVM's defaults.
CLIENT_JVM = ['-Xms2g', '-Xmx2g', '-XX:+UseParallelGC']
SUSPENSION_MS = 3_600_000  # For timeouts that must outlast one.
QUEUES = 8
CREATE_TOPIC = ['updateTopic', '-c', 'DefaultCluster', '-t', 'load', '-r', str(QUEUES), '-w', str(QUEUES)]


def call(client, *words, seconds=0):
    """Runs a command of a load generator, which should take `seconds`. Returns the numbers it prints."""
    with contextlib.suppress(BrokenPipeError):  # wait_for() reports the exit code and the last lines.
        print(*words, file=client.stdin, flush=True)
    return [int(word) for word in client.wait_for(r'^done(.*)', COMMAND_LIMIT_S + seconds)[1].split()]


@dataclasses.dataclass
class Target:
    """A topic that is ready for one measurement. With replicas, `broker` is the master. Without a `client`,
    the caller connects its own to one of the addresses."""
    topic: str
    client: Process | None
    broker: Process
    address: str = ''
    grpc_address: str = ''


def fetch(peers, name):
    subprocess.run([report.ROOT / 'test/interop/peers.sh', peers, name], check=True, stdout=sys.stderr)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(('127.0.0.1', port)) == 0


def launch(stack, name, command, work, **options):
    process = servers.launch(name, command, work, **options)
    stack.callback(process.kill)
    return process


class Suspended:
    """JVMs that keep their compiled code: between measurements, they are only suspended. They end when
    `stack` is closed."""

    def __init__(self, stack):
        self._stack, self.processes, self.numbers = stack, [], itertools.count()

    def launch(self, name, command, work, **options):
        # In this script's process group, a suspended process would get SIGHUP when the calling shell exits.
        self.processes.append(launch(self._stack, name, command, work, process_group=0, **options))
        return self.processes[-1]

    @contextlib.contextmanager
    def running(self):
        self._signal(signal.SIGCONT)
        try:
            yield
        except AssertionError as error:
            raise RuntimeError(f'{error}\nThe broker printed:\n{self.processes[0].tail()}') from error
        finally:
            self._signal(signal.SIGSTOP)

    def compiler_seconds(self):
        return sum(report.compiler_seconds(measure.cpu_seconds_by_thread(process.pid))
                   for process in self.processes)

    def _signal(self, number):
        for process in self.processes:
            process.signal(number)


class Kafka(Suspended):
    """`replicas` brokers, of which the first is also the controller, and a load generator."""

    def __init__(self, stack, peers, work, replicas=1):
        super().__init__(stack)
        port = free_ports(replicas + 1)
        self.replicas, self._work, self._address = replicas, work, f'127.0.0.1:{port + 1}'
        java = [*JAVA, '-cp', f'{peers}/kafka/*:{peers}/kafka-load']
        for node in range(1, replicas + 1):
            home, listener = work / f'kafka-{node}', f'PLAINTEXT://127.0.0.1:{port + node}'
            servers.write_properties(home / 'kafka.properties', {
                'process.roles': 'broker,controller' if node == 1 else 'broker', 'node.id': node,
                'listeners': f'{listener},CONTROLLER://127.0.0.1:{port}' if node == 1 else listener,
                'controller.listener.names': 'CONTROLLER', 'controller.quorum.voters': f'1@127.0.0.1:{port}',
                'offsets.topic.replication.factor': 1, 'offsets.topic.num.partitions': 1, 'log.dirs': 'kafka',
                'auto.create.topics.enable': 'false',
                # Free the space of a deleted topic before the next measurement.
                'log.initial.task.delay.ms': 0, 'log.segment.delete.delay.ms': 50,
                'broker.session.timeout.ms': SUSPENSION_MS,
            })
            formatter = launch(stack, 'format', [*java, 'kafka.tools.StorageTool', 'format', '-c',
                                                 'kafka.properties', '-t', 'Y29tcGFyZV9rYWZrYS0wMQ'], home)
            if formatter.wait() != 0:
                raise RuntimeError(f'cannot format the store of Kafka: {formatter.tail()}')
            self.launch('kafka', [*java, *BROKER_JVM, 'kafka.Kafka', 'kafka.properties'], home)
        self.client = self.launch('load', [*java, *CLIENT_JVM, 'KafkaLoad', self._address], work,
                                  stdin=subprocess.PIPE)
        with self.running():
            for node in range(1, replicas + 1):
                until(lambda: is_listening(port + node), COMMAND_LIMIT_S, f'broker {node} of Kafka listens')

    @contextlib.contextmanager
    def target(self, options):
        """`options` are those of the topic, which is deleted afterwards, also after a failure."""
        topic = f'load{next(self.numbers)}'
        with self.running():
            call(self.client, 'create', topic, QUEUES, self.replicas, *itertools.chain(*options.items()))
            try:
                yield Target(topic, self.client, self.processes[0], self._address)
            finally:
                call(self.client, 'delete', topic)
                until(lambda: not any(self._work.glob(f'kafka-*/kafka/{topic}-*')), COMMAND_LIMIT_S,
                      'Kafka has deleted the files of the topic', interval=0.02)


class ApacheGroup(Suspended):
    """A master and two slaves of Apache RocketMQ. Their roles are static, so no suspension changes them."""

    def __init__(self, stack, build, peers, work, flush):
        super().__init__(stack)
        self.build, self.work = build, work / f'apache-{flush}'
        self.namesrv = launch(stack, 'namesrv', [build / 'bin/mqnamesrv', '--set',
                                                 'bindAddress=127.0.0.1,listenPort=0,kvConfigPath=kv.json'],
                              self.work).await_namesrv()
        ports = [free_ports(4) + 2 for _ in range(3)]
        for number, port in enumerate(ports):
            servers.write_properties(self.work / str(number) / 'broker.conf', {
                'brokerName': 'broker-a', 'brokerId': number, 'listenPort': port, 'haListenPort': port + 1,
                'bindAddress': '127.0.0.1', 'brokerIP1': '127.0.0.1', 'brokerIP2': '127.0.0.1',
                'namesrvAddr': self.namesrv, 'storePathRootDir': 'store', 'flushDiskType': flush,
                'brokerRole': 'SLAVE' if number else 'SYNC_MASTER', 'totalReplicas': 3, 'inSyncReplicas': 3,
                'haHousekeepingInterval': SUSPENSION_MS,
                # Otherwise it rejects a send that has waited for 200 ms, instead of answering it late.
                'brokerFastFailureEnable': 'false',
            })
            # The heap is as large as Kafka's.
            self.launch('broker', [*JAVA, *servers.APACHE_START_SCRIPT_JVM, '-Xms1g', '-Xmx1g',
                                   *servers.EXPORTS, '-cp', f'{peers}/java-5.5.0/*',
                                   'org.apache.rocketmq.broker.BrokerStartup', '-c', 'broker.conf'],
                        self.work / str(number)).await_boot()  # A slave asks for its master at startup.
        self.master = f'127.0.0.1:{ports[0]}'
        self._signal(signal.SIGSTOP)

    def _replicates(self):
        with wire.Connection(self.master) as master:
            return wire.send(master, 'probe', b'probe', {'WAIT': 'true'}).code == 0

    @contextlib.contextmanager
    def target(self):
        topic = f'load{next(self.numbers)}'

        def admin(*arguments):
            return security.run(self.build, 'mqadmin', *arguments, '-n', self.namesrv, '-t', topic)

        with self.running(), contextlib.ExitStack() as stack:
            admin('updateTopic', '-b', self.master, '-r', str(QUEUES), '-w', str(QUEUES))
            eventually(lambda: admin('topicRoute'), (RuntimeError,))
            until(self._replicates, COMMAND_LIMIT_S, 'both slaves acknowledge')
            client = launch(stack, 'load', [self.build / 'bin/sdk_load', self.namesrv], self.work,
                            stdin=subprocess.PIPE)
            yield Target(topic, client, self.processes[0])


@contextlib.contextmanager
def single_broker(build, parent, flush):
    """Yields a Target without a client. The broker is new, because a deleted topic stays in its log."""
    with tempfile.TemporaryDirectory(dir=parent) as work, contextlib.ExitStack() as stack:
        grpc_port = free_ports(1)
        broker, _, namesrv = stack.enter_context(
            measure.standalone(build, f'{work}/store', flush, ('--set', f'grpcServerPort={grpc_port}')))
        stack.callback(broker.kill)  # A graceful shutdown would sync files that are about to be deleted.
        security.run(build, 'mqadmin', *CREATE_TOPIC, '-n', namesrv)
        yield Target('load', None, broker, namesrv, f'127.0.0.1:{grpc_port}')


@contextlib.contextmanager
def production_group(build, parent, flush='SYNC_FLUSH', secured=True):
    """Yields a Target on three new replicas. The defaults are those of `mqadmin initCluster`."""
    with tempfile.TemporaryDirectory(dir=parent) as work, contextlib.ExitStack() as stack:
        secrets = pathlib.Path(work, 'secrets')
        server_options, admin_options, client_options = [], [], []
        if secured:
            security.run(build, 'mqadmin', 'initSecurity', '--dir', secrets, '--no-context')
            server_options, client_options = ['-c', secrets / 'server.conf'], [secrets / 'ca.pem']
            admin_options = ['--credentials', secrets / 'admin.credentials', '--tls-ca', secrets / 'ca.pem']

        def start(name, program, settings):
            return launch(stack, name, [build / 'bin' / program, *server_options, '--set',
                                        f'bindAddress=127.0.0.1,{settings}'], work)

        controller = f'127.0.0.1:{free_ports(1)}'
        namesrv = start('namesrv', 'mqnamesrv',
                        'listenPort=0,kvConfigPath=kv.json,enableControllerInNamesrv=true,'
                        f'controllerDLegerGroup=g,controllerDLegerPeers=n0-{controller},'
                        'controllerDLegerSelfId=n0,controllerStorePath=controller').await_namesrv()
        brokers = {}
        for name in ('n0', 'n1', 'n2'):
            broker = start(name, 'mqbroker',
                           f'brokerName=broker-a,brokerIP1=127.0.0.1,listenPort={free_ports(4) + 2},'
                           f'namesrvAddr={namesrv},enableControllerMode=true,controllerAddr={controller},'
                           f'minInSyncReplicas=2,flushDiskType={flush},storePathRootDir={name}')
            brokers[broker.await_broker()] = broker
        access = ['-n', namesrv, *admin_options]

        def admin(*arguments):
            return eventually(lambda: security.run(build, 'mqadmin', *arguments, *access), (RuntimeError,))

        def roles():
            group = json.loads(admin('getSyncStateSet', '-a', controller, '--json'))['groups'][0]
            in_sync = sum(replica['inSync'] for replica in group['replicas'])
            check(in_sync == len(brokers), 'not all replicas are in sync', group)
            return group['masterAddress'], group['syncStateSetEpoch']

        master, epoch = eventually(roles)
        admin(*CREATE_TOPIC)
        if secured:
            user, key = security.USER['ORBITMQ_ACCESS_KEY'], security.USER['ORBITMQ_SECRET_KEY']
            admin('createUser', '-c', 'DefaultCluster', '-u', user, '-p', key)
            admin('grant', '-u', user, '--producer', '--consumer', '-t', 'load', '-g', 'reader*')
        client = launch(stack, 'load', [build / 'bin/sdk_load', namesrv, *client_options], work,
                        stdin=subprocess.PIPE, env={**os.environ, **(security.USER if secured else {})})
        yield Target('load', client, brokers[master])
        check(roles() == (master, epoch), 'the load changed the master or the in-sync replicas')
