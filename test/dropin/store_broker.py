# SPDX-License-Identifier: Apache-2.0
"""Runs an OrbitMQ or Apache broker on a store directory that other brokers also open."""

import json
import os
import shutil
import signal
import struct
import subprocess

from golden import lenient_json
from harness import check, free_ports, servers, until, wire

SEGMENT = 128 << 10
# Level 1 fires under the same broker, level 2 under the next one, and level 3 stays pending.
DELAYS = '1s 25s 2h'


class StoreBroker:
    """kind: 'orbitmq', 'apache-5.5.0' or 'apache-4.9.7'. There is no NameServer; tests connect directly."""

    def __init__(self, context, kind, store, conf=None):
        self.kind, self.store, self._context = kind, store, context
        self.work = context.directory(kind)
        port = free_ports(4) + 2
        self.address = '127.0.0.1:%d' % port
        self.conf = {
            'brokerClusterName': 'DefaultCluster',
            'brokerName': 'dropin',
            'brokerId': 0,
            'listenPort': port,
            'bindAddress': '127.0.0.1',
            'brokerIP1': '127.0.0.1',
            'brokerIP2': '127.0.0.1',
            'haListenPort': port + 1,
            'storePathRootDir': store,
            'storePathCommitLog': os.path.join(store, 'commitlog'),
            'mappedFileSizeCommitLog': SEGMENT,
            'mappedFileSizeConsumeQueue': 600,
            'maxHashSlotNum': 200,
            'maxIndexNum': 800,
            'maxMessageSize': 60000,
            'initialFormatLevel': 1,
            'messageDelayLevel': DELAYS,
            'flushConsumerOffsetInterval': 1000,
            'flushDelayOffsetInterval': 1000,
            'transactionTimeOut': 1000,
            'transactionCheckInterval': 1000,
            'transactionCheckMax': 100000,  # Apache's brokers count a check even with no producer connected.
            # With the defaults, retention would depend on the time of day and on the host's disk usage.
            'deleteWhen': '04',
            'fileReservedTime': 100000,
            'diskMaxUsedSpaceRatio': 95,
            'diskSpaceCleanForciblyRatio': 85,
        }
        self.conf.update(conf or {})
        self.program = None

    @property
    def is_orbitmq(self):
        return self.kind == 'orbitmq'

    def start(self):
        self.begin()
        return self.ready()

    def begin(self):
        """Starts the process; ready() waits for it."""
        servers.write_properties(os.path.join(self.work, 'broker.conf'), self.conf)
        if self.is_orbitmq:
            command = [os.path.join(self._context.build, 'bin', 'mqbroker')]
        else:
            command = self._java()
        self.program = servers.launch('broker', command + ['-c', 'broker.conf'], self.work)
        self._context.started(self.program)

    def _java(self):
        version = self.kind.split('-', 1)[1]
        jars = {'5.5.0': 'java-5.5.0', '4.9.7': 'server-4.9.7'}[version]
        home = ['-Drocketmq.home.dir=.', '-Duser.home=.', '-Drocketmq.log.root.level=WARN']
        # Apache 4.9 does not start without a logging configuration.
        directory = os.path.join(self.work, 'conf')
        os.makedirs(directory, exist_ok=True)
        with open(os.path.join(directory, 'logback_broker.xml'), 'w') as file:
            file.write('<configuration><root level="OFF"/></configuration>\n')
        opens = ['--add-opens=java.base/%s=ALL-UNNAMED' % package for package in ('sun.nio.ch', 'java.lang')]
        main = 'org.apache.rocketmq.broker.BrokerStartup'
        classes = '%s/%s/*' % (self._context.peer_directory, jars)
        return ['java', *servers.JVM, *home, *servers.EXPORTS, *opens, '-cp', classes, main]

    def ready(self):
        self.program.await_boot()
        # Apache's broker loads more classes for its first request, while other JVMs compete for the CPU.
        until(self._responds, servers.BOOT_SECONDS, 'the broker responds')
        return self

    def _responds(self):
        try:
            with self.connect() as connection:
                return connection.call(28, {}).code == 0
        except (OSError, EOFError):
            return False

    def connect(self):
        return wire.Connection(self.address)

    def image(self, target):
        """Copies the store as kill -9 would leave it now. The broker keeps running."""
        self.program.signal(signal.SIGSTOP)
        try:
            copy(self.store, target)
        finally:
            self.program.signal(signal.SIGCONT)
        abort_file = os.path.join(target, 'abort')
        check(os.path.exists(abort_file), 'the image of a running broker lacks the abort file')
        return target

    def terminate(self):
        self.program.terminate()

    def stop(self, seconds=90):
        """Shuts the broker down gracefully. Apache's broker takes 18 s."""
        self.terminate()
        self.program.wait(seconds)
        abort_file = os.path.join(self.store, 'abort')
        check(
            not os.path.exists(abort_file),
            '%s left the abort file after a clean shutdown' % self.kind,
            self.output(),
        )
        return self

    def kill(self):
        self.program.kill()
        check(os.path.exists(os.path.join(self.store, 'abort')), 'a killed broker left no abort file')
        return self

    def await_saved(self, name, accepts):
        """Waits until the JSON file config/`name` satisfies `accepts`."""

        def holds():
            try:
                with open(os.path.join(self.store, 'config', name)) as file:
                    return accepts(lenient_json.loads(file.read()))
            except (OSError, ValueError, LookupError):
                return False  # The broker is replacing the file.

        until(holds, 30, '%s writes %s' % (self.kind, name))

    def output(self):
        return '--- %s\n%s' % (self.kind, self.program.tail(30))


def copy(source, target):
    """Copies sparsely, because Apache's files are mostly empty."""
    result = subprocess.run(
        ['cp', '-a', '--sparse=always', source, target],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=120,
        check=False,
    )
    check(result.returncode == 0, 'cannot copy ' + source, result.stdout)
    return target


def segments(store):
    return sorted(os.listdir(os.path.join(store, 'commitlog')))


def remove_first_segment(store):
    """Simulates retention: deletes the first segment and the queue files that point only into it.

    Returns the new start offset of the log.
    """
    names = segments(store)
    check(len(names) > 3, 'there are only %d segments' % len(names))
    os.remove(os.path.join(store, 'commitlog', names[0]))
    head, removed = int(names[1]), 0
    for directory, _, files in os.walk(os.path.join(store, 'consumequeue')):
        for name in sorted(files)[:-1]:
            path = os.path.join(directory, name)
            with open(path, 'rb') as file:
                file.seek(-20, os.SEEK_END)
                if struct.unpack('>q', file.read(8))[0] >= head:
                    break
            os.remove(path)
            removed += 1
    check(removed > 0, 'no queue file points only into the first segment')
    return head


def prepare(store, groups):
    """Creates a store with groups whose names exceed the 120 characters that a request allows."""
    os.makedirs(os.path.join(store, 'config'))
    table = {
        name: {'groupName': name, 'consumeEnable': True, 'retryQueueNums': 1, 'retryMaxTimes': 16}
        for name in groups
    }
    value = {
        'dataVersion': {'counter': 1, 'stateVersion': 0, 'timestamp': 1700000000000},
        'forbiddenTable': {},
        'subscriptionGroupTable': table,
    }
    with open(os.path.join(store, 'config', 'subscriptionGroup.json'), 'w') as file:
        json.dump(value, file)
    return store


def remove(store):
    shutil.rmtree(store, ignore_errors=True)
