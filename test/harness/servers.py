# SPDX-License-Identifier: Apache-2.0
"""Starts a NameServer and a broker, Apache or OrbitMQ, from the same configuration files."""

import contextlib
import json
import os
import subprocess

from . import wire
from .ports import free_ports
from .process import Process
from .waiting import until

BOOT_SECONDS, STOP_SECONDS = 180, 20
EXPORTS = [
    '--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED',
    '--add-exports=java.base/sun.nio.ch=ALL-UNNAMED',
    '--add-opens=java.base/java.nio=ALL-UNNAMED',
]
# Apache's jars load native libraries and use sun.misc.Unsafe. The JVM's warnings about that would mix with
# the output that tests compare.
NATIVE_ACCESS = ['--enable-native-access=ALL-UNNAMED', '--sun-misc-unsafe-memory-access=allow']
JVM = ['-Xmx512m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:-UsePerfData', '-Xshare:auto',
       *NATIVE_ACCESS,
       # These flags speed up JVM startup.
       '-XX:+UnlockDiagnosticVMOptions', '-XX:-BytecodeVerificationRemote', '-XX:MetaspaceSize=128m']
# For benchmarks: the options of Apache's start script, with a heap sized for a small machine.
APACHE_START_SCRIPT_JVM = [
    '-server', '-Xms2g', '-Xmx2g', '-XX:MaxDirectMemorySize=4g', '-XX:+UseG1GC', '-XX:G1HeapRegionSize=16m',
    '-XX:G1ReservePercent=25', '-XX:InitiatingHeapOccupancyPercent=30', '-XX:SoftRefLRUPolicyMSPerMB=0',
    '-XX:-OmitStackTraceInFastThrow', '-Drocketmq.home.dir=.', '-Duser.home=.',
    '-Drocketmq.log.root.level=WARN', *NATIVE_ACCESS,
]
# Apache's broker writes op messages in batches, 3 s late, and keeps checking those transactions meanwhile. If
# that interval passes without a transaction, one of its threads spins forever. These settings avoid both.
UNBATCHED_OP_MESSAGES = {'transactionOpMsgMaxSize': 1, 'transactionOpBatchInterval': 86_400_000}


def launch(name, command, work, **options):
    """Starts a process in the directory `work`, and keeps a copy of its output there."""
    os.makedirs(work, exist_ok=True)
    return Process(*command, timeout=BOOT_SECONDS, log=os.path.join(work, name + '.out'), cwd=work,
                   **{'stdin': subprocess.DEVNULL, **options})


def write_properties(path, pairs):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, 'w') as file:
        file.writelines('%s=%s\n' % pair for pair in pairs.items())
    return path


def start_proxy(peer_directory, work, namesrv, port, jvm=(), **more_settings):
    """Starts Apache's proxy in cluster mode on `port` and the next port. `jvm` adds flags for the JVM."""
    os.makedirs(work, exist_ok=True)
    settings = {
        'namesrvAddr': namesrv,
        'localServeAddr': '127.0.0.1',
        'grpcServerPort': port,
        'remotingListenPort': port + 1,
        'rocketmqMQClientNum': 1,
        'enablePrintJstack': False,
        'minInvisibleTimeMillsForRecv': 1000,
        'grpcClientConsumerMinLongPollingTimeoutMillis': 1000,
        'grpcClientConsumerMaxLongPollingTimeoutMillis': 2000,
        'transactionHeartbeatPeriodSecond': 1,
        **more_settings,
    }
    with open(os.path.join(work, 'proxy.json'), 'w') as file:
        json.dump(settings, file)
    command = ['env', 'LD_PRELOAD=%s/loopback.so' % peer_directory, 'java', *JVM, *EXPORTS, *jvm]
    command += ['-Djava.net.preferIPv4Stack=true', '-Drocketmq.home.dir=.', '-Duser.home=.']
    command += ['-cp', peer_directory + '/proxy/*', 'org.apache.rocketmq.proxy.ProxyStartup']
    return launch('proxy', command + ['-pm', 'cluster', '-pc', 'proxy.json'], work)


class Servers:
    """A NameServer and one broker on loopback. They run in `work`, and all configured paths are relative.

    `kind` is 'apache' or 'ours' (OrbitMQ). `conf` and `namesrv_conf` add broker and NameServer options, and
    `jvm` adds flags for Apache's JVMs. `registrar` is the address of a different NameServer for the broker to
    register with.
    """

    def __init__(self, kind, build, peers, work, conf=None, namesrv_conf=None, jvm=None, registrar=None):
        self.kind, self.build, self.peers, self.work = kind, build, peers, work
        self.registrar, self.namesrv_kind = registrar, None  # None: the same kind as the broker.
        self.namesrv_jvm, self.broker_jvm = list(jvm or []), list(jvm or [])
        self.namesrv_port = free_ports(1)
        # listenPort - 2 is the broker's VIP port, and listenPort + 1 is its replication port.
        self.broker_port = free_ports(5) + 2
        self.metrics_port = self.broker_port + 2
        self.namesrv = '127.0.0.1:%d' % self.namesrv_port
        self.broker = '127.0.0.1:%d' % self.broker_port
        self.namesrv_conf = {
            'listenPort': self.namesrv_port,
            'bindAddress': '127.0.0.1',
            'kvConfigPath': 'namesrv/kvConfig.json',
        }
        self.namesrv_conf.update(namesrv_conf or {})
        self.conf = {
            'brokerClusterName': 'DefaultCluster',
            'brokerName': 'broker-a',
            'brokerId': 0,
            'listenPort': self.broker_port,
            'bindAddress': '127.0.0.1',
            'brokerIP1': '127.0.0.1',
            'brokerIP2': '127.0.0.1',
            'haListenPort': self.broker_port + 1,
            'namesrvAddr': registrar or self.namesrv,
            'storePathRootDir': 'store',
            'storePathCommitLog': 'store/commitlog',
            'autoCreateTopicEnable': 'true',
            'mappedFileSizeCommitLog': 16 << 20,
        }
        if kind == 'apache' and build:
            # An idle Apache broker spends an eighth of a core flushing its timer wheel every second. Golden
            # captures (test/golden, which passes no build) keep the default.
            self.conf['timerFlushIntervalMs'] = 20000
            self.conf['transactionMetricFlushInterval'] = 500  # A thread spins until the first flush.
        self.conf.update(conf or {})
        self.trust = None  # An SSLContext when the NameServer enforces TLS.
        self.name_server = self.broker_process = None

    def start(self):
        try:
            if not self.name_server:
                self.start_namesrv()
            self.start_broker()
            self._await_registration()
        except BaseException:
            self.stop()
            raise
        return self

    def start_namesrv(self):
        write_properties(os.path.join(self.work, 'namesrv.conf'), self.namesrv_conf)
        self.name_server = self._launch(
            'namesrv', 'org.apache.rocketmq.namesrv.NamesrvStartup', ['-c', 'namesrv.conf']
        )

    def start_broker(self):
        write_properties(os.path.join(self.work, 'broker.conf'), self.conf)
        main = 'org.apache.rocketmq.broker.BrokerStartup'
        self.broker_process = self._launch('broker', main, ['-c', 'broker.conf'], EXPORTS)

    def start_controller(self, conf):
        """Starts a controller instead of the NameServer."""
        write_properties(os.path.join(self.work, 'controller.conf'), conf)
        main = 'org.apache.rocketmq.controller.ControllerStartup'
        self.name_server = self._launch('controller', main, ['-c', 'controller.conf'], EXPORTS)

    def _launch(self, name, main, arguments, exports=()):
        if (name == 'namesrv' and self.namesrv_kind or self.kind) == 'ours':
            return launch(name, [os.path.join(self.build, 'bin', 'mq' + name)] + arguments, self.work)
        home = ['-Drocketmq.home.dir=.', '-Duser.home=.', '-Drocketmq.log.root.level=WARN']
        flags = self.broker_jvm if name == 'broker' else self.namesrv_jvm
        command = ['java', *JVM, *home, *exports, *flags, '-cp', self.peers + '/java-5.5.0/*', main]
        return launch(name, command + arguments, self.work)

    def _await_registration(self):
        self.name_server.await_boot()
        self.broker_process.await_boot()
        until(self._is_registered, BOOT_SECONDS,
              lambda: '%s is registered:\n%s' % (self.conf['brokerName'], self.broker_process.tail()))

    def _is_registered(self):
        try:
            with wire.Connection(self.namesrv, trust=self.trust) as connection:
                return self.conf['brokerName'].encode() in connection.call(106).body
        except (OSError, EOFError):
            return False

    def stop(self):
        """Stops both servers, the broker first."""
        for program in (self.broker_process, self.name_server):
            if program:
                program.stop(STOP_SECONDS)

    def kill(self):
        """Kills both servers. A graceful shutdown of Apache's broker would take 18 s."""
        for program in (self.broker_process, self.name_server):
            if program:
                program.kill()

    def outputs(self):
        programs = {'namesrv or controller': self.name_server, 'broker': self.broker_process}
        return ''.join('--- %s\n%s' % (name, item.tail(15)) for name, item in programs.items() if item)


@contextlib.contextmanager
def without_load_shedding(pair):
    """Apache's broker drops a send that has been queued for 200 ms, which happens on a busy machine."""

    def enable(value):
        with wire.Connection(pair.broker) as broker:
            broker.call(25, body=b'brokerFastFailureEnable=' + value, timeout=60)

    enable(b'false')
    try:
        yield
    finally:
        enable(b'true')
