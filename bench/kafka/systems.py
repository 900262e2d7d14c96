# SPDX-License-Identifier: Apache-2.0
"""Runs the servers and load generators of bench/compare_kafka."""

import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import signal
import subprocess
import tempfile

import measure
import security
from harness import Process, check, eventually, free_ports, servers, until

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
FLUSH_MS, NEVER_MS = 500, 2**63 - 1  # The default flush intervals of OrbitMQ and Kafka.
FEW_QUEUES, MANY_QUEUES = 8, 2000
QUEUE_ROOTS = {'SimpleCQ': 'consumequeue', 'BatchCQ': 'batchconsumequeue'}


def call(client, *words):
    """Runs a command of a load generator, and returns the numbers that it prints."""
    with contextlib.suppress(BrokenPipeError):  # wait_for() reports the exit code and the last lines.
        print(*words, file=client.stdin, flush=True)
    return [int(word) for word in client.wait_for(r'^done(.*)', COMMAND_LIMIT_S)[1].split()]


@dataclasses.dataclass
class Target:
    """A topic that is ready for one measurement. With replicas, `broker` is the master."""
    topic: str
    client: Process
    broker: Process
    queue_directories: tuple = ()

    def await_files(self):
        """Kafka creates a queue's files with the topic, but OrbitMQ only at the checkpoint after the first
        message. With many queues, that one-time cost would dominate a short run."""
        until(lambda: all(map(os.path.exists, self.queue_directories)), what='all queues have files')


def launch(stack, name, command, work, **options):
    process = servers.launch(name, command, work, **options)
    stack.callback(process.kill)
    return process


class Kafka:
    """A broker and a load generator that keep their compiled code: between measurements, they are only
    suspended. They end when `stack` is closed."""

    def __init__(self, stack, peers, work):
        port = free_ports(2)
        servers.write_properties(work / 'kafka.properties', {
            'process.roles': 'broker,controller', 'node.id': 1, 'log.dirs': 'kafka',
            'listeners': f'PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1}',
            'controller.listener.names': 'CONTROLLER', 'controller.quorum.voters': f'1@127.0.0.1:{port + 1}',
            'offsets.topic.replication.factor': 1, 'offsets.topic.num.partitions': 1,
            'auto.create.topics.enable': 'false', 'log.flush.scheduler.interval.ms': FLUSH_MS,
            # Flush from the start, and free the disk space of a deleted topic before the next measurement.
            'log.initial.task.delay.ms': 0, 'log.segment.delete.delay.ms': 50,
            'broker.session.timeout.ms': 3_600_000,  # Outlasts a suspension.
        })
        java = [*JAVA, '-cp', f'{peers}/kafka/*:{peers}/kafka-load']
        formatter = launch(stack, 'format', [*java, 'kafka.tools.StorageTool', 'format', '-c',
                                             'kafka.properties', '-t', 'Y29tcGFyZV9rYWZrYS0wMQ'], work)
        if formatter.wait() != 0:
            raise RuntimeError(f'cannot format the store of Kafka: {formatter.tail()}')
        # In this script's process group, a suspended process would get SIGHUP when the calling shell exits.
        self.broker = launch(stack, 'kafka', [*java, *BROKER_JVM, 'kafka.Kafka', 'kafka.properties'], work,
                             process_group=0)
        self.client = launch(stack, 'load', [*java, *CLIENT_JVM, 'KafkaLoad', f'127.0.0.1:{port}'], work,
                             stdin=subprocess.PIPE, process_group=0)
        self.numbers = itertools.count()
        with self._running():
            call(self.client, 'create', 'many', MANY_QUEUES)

    @contextlib.contextmanager
    def _running(self):
        self._signal(signal.SIGCONT)
        try:
            yield
        except AssertionError as error:
            raise RuntimeError(f'{error}\nThe broker printed:\n{self.broker.tail()}') from error
        finally:
            self._signal(signal.SIGSTOP)

    def _signal(self, number):
        self.broker.signal(number)
        self.client.signal(number)

    @contextlib.contextmanager
    def target(self, queues, flush_ms):
        reused = queues == MANY_QUEUES
        topic = 'many' if reused else f'load{next(self.numbers)}'
        with self._running():
            if not reused:
                call(self.client, 'create', topic, queues)
            call(self.client, 'flush', topic, flush_ms)
            yield Target(topic, self.client, self.broker)
            if reused:
                call(self.client, 'flush', topic, NEVER_MS)  # Or the next measurement would pay for it.
            else:
                call(self.client, 'delete', topic)


def topic_command(queues):
    return ['updateTopic', '-c', 'DefaultCluster', '-t', 'load', '-r', str(queues), '-w', str(queues)]


@contextlib.contextmanager
def single_broker(build, parent, queues, queue_type):
    """Yields a Target on a new OrbitMQ broker with default options."""
    with tempfile.TemporaryDirectory(dir=parent) as work, contextlib.ExitStack() as stack:
        broker, _, namesrv = stack.enter_context(measure.standalone(build, f'{work}/store'))
        stack.callback(broker.kill)  # A graceful shutdown would sync files that are about to be deleted.
        security.run(build, 'mqadmin', *topic_command(queues), '-n', namesrv,
                     '-a', f'+queue.type={queue_type}')
        client = launch(stack, 'load', [build / 'bin/sdk_load', namesrv], work, stdin=subprocess.PIPE)
        directories = tuple(f'{work}/store/{QUEUE_ROOTS[queue_type]}/load/{queue}' for queue in range(queues))
        yield Target('load', client, broker, directories if queues == MANY_QUEUES else ())


@contextlib.contextmanager
def production_group(build, parent, queues):
    """Yields a Target on three new replicas with the durability and security of `mqadmin initCluster`."""
    with tempfile.TemporaryDirectory(dir=parent) as work, contextlib.ExitStack() as stack:
        secrets = pathlib.Path(work, 'secrets')
        security.run(build, 'mqadmin', 'initSecurity', '--dir', secrets, '--no-context')

        def start(name, program, settings):
            return launch(stack, name, [build / 'bin' / program, '-c', secrets / 'server.conf', '--set',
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
                           f'minInSyncReplicas=2,flushDiskType=SYNC_FLUSH,storePathRootDir={name}')
            brokers[broker.await_broker()] = broker
        access = ['-n', namesrv, '--credentials', secrets / 'admin.credentials',
                  '--tls-ca', secrets / 'ca.pem']

        def admin(*arguments):
            return eventually(lambda: security.run(build, 'mqadmin', *arguments, *access), (RuntimeError,))

        def roles():
            group = json.loads(admin('getSyncStateSet', '-a', controller, '--json'))['groups'][0]
            in_sync = sum(replica['inSync'] for replica in group['replicas'])
            check(in_sync == len(brokers), 'not all replicas are in sync', group)
            return group['masterAddress'], group['syncStateSetEpoch']

        master, epoch = eventually(roles)
        user = security.USER['ORBITMQ_ACCESS_KEY']
        admin('createUser', '-c', 'DefaultCluster', '-u', user, '-p', security.USER['ORBITMQ_SECRET_KEY'])
        admin(*topic_command(queues))
        admin('grant', '-u', user, '--producer', '--consumer', '-t', 'load', '-g', 'reader*')
        client = launch(stack, 'load', [build / 'bin/sdk_load', namesrv, secrets / 'ca.pem'], work,
                        stdin=subprocess.PIPE, env={**os.environ, **security.USER})
        yield Target('load', client, brokers[master])
        check(roles() == (master, epoch), 'the load changed the master or the in-sync replicas')
