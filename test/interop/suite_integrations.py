# SPDX-License-Identifier: Apache-2.0
"""The Spring Boot example, and the Go client without TLS, on the cluster that initCluster generates."""

import os
import pathlib
import re
import shutil
import subprocess

from harness import Process, check, eventually, free_ports, servers, wire
from harness.certificates import make_certificates
from interop.context import SHORT_DELAYS

PROJECT = pathlib.Path(__file__).resolve().parents[2]
PAGE = PROJECT / 'docs/getting-started/integrations.md'
HOSTS = ('127.0.0.11', '127.0.0.12', '127.0.0.13')
CLIENT_ADDRESS = '127.0.0.1'  # The source of a connection to any of the HOSTS.
# The generated ports, and their distances from the first free port. A broker also takes 10909 and 10912.
PORTS = {9876: 0, 9878: 1, 5558: 2, 5557: 3, 8081: 4, 10911: 7}
SMALL_FILES = {'mappedFileSizeCommitLog': 16 << 20, 'maxHashSlotNum': 1000, 'maxIndexNum': 40000}
ON = ('-c', 'DefaultCluster')
NO_PERMISSION = 16


def integrations(context, report):
    cluster = GeneratedCluster(context)
    try:
        cluster.start()
        shop, go = SpringExample(cluster), GoWithoutTls(cluster, context.peer('go'))
        failures = len(report.failed)
        if report.case('Spring Boot: the example builds', shop.build):
            report.case('Spring Boot: the example sends and consumes over TLS', shop.sends_and_consumes)
            report.case('Spring Boot: the example verifies the server', shop.rejects_another_authority)
        report.case('without TLS: Go sends, consumes and retries as a normal user', go.exchanges)
        report.case('without TLS: Go is denied without credentials, and as a super user', go.is_denied)
        report.case("without TLS: a slave forwards a send with the client's rights", go.is_forwarded)
        report.case('without TLS: doctor mentions the risk of replay', go.is_reported)
        if len(report.failed) > failures:
            print(*(server.tail() for server in cluster.servers), sep='\n')
    finally:
        for server in cluster.servers:
            server.kill()


class GeneratedCluster:
    """Three hosts with the generated files, moved to free ports and into the work directory."""

    def __init__(self, context):
        self.bin, self.work = pathlib.Path(context.build, 'bin'), pathlib.Path(context.work, 'integrations')
        self.files, self.servers = self.work / 'cluster', []
        first = free_ports(max(PORTS.values()) + 2)
        self.ports = {generated: first + distance for generated, distance in PORTS.items()}
        self.namesrvs = ['%s:%d' % (host, self.ports[9876]) for host in HOSTS]
        self.brokers = ['%s:%d' % (host, self.ports[10911]) for host in HOSTS]

    def start(self):
        self.work.mkdir()
        init = ('initCluster', '--dir', self.files, '--no-context')
        self._mqadmin(*init, '--host', ','.join(HOSTS))
        with open(self.files / 'server.conf', 'a', encoding='utf-8') as options:
            options.write('plaintextClientAddresses=%s\n' % CLIENT_ADDRESS)
        self._mqadmin(*init)
        for name, program, options in (('namesrv', 'mqnamesrv', {}),
                                       ('broker-a', 'mqbroker', {**SMALL_FILES, **SHORT_DELAYS})):
            self.servers += [self._launch(host, name, program, options) for host in HOSTS]
            for server in self.servers:
                server.await_boot()
        eventually(lambda: self.admin('updateTopic', *ON, '-t', 'probe'), interval=0.5)
        eventually(lambda: self.admin('sendMessage', '-t', 'probe', '-p', 'probe'), interval=0.5)

    def _launch(self, host, name, program, options):
        home = self.files / 'hosts' / host
        text = (home / (name + '.conf')).read_text()
        for generated, port in self.ports.items():
            text = re.sub(r'(?<=[=:])%d\b' % generated, str(port), text)
        text = re.sub('/(etc|var/lib)/orbitmq', str(home), text)
        conf = home / (name + '.relocated')
        conf.touch(0o600)
        conf.write_text(text + ''.join('%s=%s\n' % pair for pair in dict(options, bindAddress=host).items()))
        return servers.launch(name, [self.bin / program, '--strict', '-c', conf], home)

    def _mqadmin(self, *words, stdin=''):
        result = subprocess.run([self.bin / 'mqadmin', *words], env={'HOME': self.work}, input=stdin,
                                capture_output=True, text=True, timeout=120, check=False)
        check(result.returncode == 0, 'mqadmin %s failed' % words[0], result.stdout, result.stderr)
        return result.stdout

    def admin(self, *words, **options):
        return self._mqadmin(*words, '-n', ';'.join(self.namesrvs), '--tls-ca', self.files / 'ca.pem',
                             '--credentials', self.files / 'admin.credentials', '--rpc-timeout', '30000',
                             **options)

    def application(self, user, topic, group):
        """Creates the topic and a user who may send and consume, as the manual does. Returns the password."""
        password = os.urandom(16).hex()
        self.admin('updateTopic', *ON, '-t', topic)
        self.admin('createUser', *ON, '-u', user, '--password-file', '-', stdin=password)
        self.admin('grant', '-u', user, '--producer', '--consumer', '-t', topic, '-g', group)
        return password

    def generated_user(self, name):
        keys = dict(re.findall(r'^(\w+)=(.*)', (self.files / (name + '.credentials')).read_text(), re.M))
        return {'user': keys['access_key'], 'password': keys['secret_key']}


class SpringExample:
    def __init__(self, cluster):
        self.cluster, self.directory = cluster, cluster.work / 'spring'
        self.password = cluster.application('shop', 'orders', 'shipping')

    def build(self):
        shutil.copytree(PROJECT / 'example/spring', self.directory, ignore=shutil.ignore_patterns('target'))
        for _ in range(3):  # Package registries fail intermittently.
            result = subprocess.run(['mvn', '-B', '-q', 'package'], cwd=self.directory, capture_output=True,
                                    text=True, timeout=600, check=False)
            if result.returncode == 0:
                return
        check(False, 'mvn package failed', result.stdout, result.stderr)

    def _start(self, authority):
        """Runs the page's own command line."""
        shutil.copy(authority, self.directory / 'ca.pem')
        command = re.search(r'^java (.*?shop\.jar)$', PAGE.read_text().replace('\\\n', ''), re.M)[1].split()
        variables = {'NAMESRV_ADDR': ';'.join(self.cluster.namesrvs), 'SHOP_PASSWORD': self.password}
        return Process('java', *servers.JVM, '-Duser.home=%s' % self.directory, *command, timeout=120,
                       cwd=self.directory, env={**os.environ, **variables})

    def sends_and_consumes(self):
        # This address may also use plaintext, but a super user may not. So the connections must have TLS.
        self.cluster.admin('updateUser', *ON, '-u', 'shop', '-t', 'super')
        self._ship_an_order()
        self.cluster.admin('updateUser', *ON, '-u', 'shop', '-t', 'normal')
        self._ship_an_order()

    def _ship_an_order(self):
        shop = self._start(self.cluster.files / 'ca.pem')
        try:
            shop.await_boot('^placed: SEND_OK$')
            shop.await_boot(r'^shipping Order\[id=order-1, quantity=2\]$')
        finally:
            shop.stop()

    def rejects_another_authority(self):
        make_certificates(self.directory / 'other')
        shop = self._start(self.directory / 'other/ca.pem')
        try:
            check(shop.wait() != 0, 'the application did not fail')
            check('placed: SEND_OK' not in shop.drain(), 'it trusted the server', shop.tail())
        finally:
            shop.kill()


class GoWithoutTls:
    def __init__(self, cluster, peer):
        self.cluster, self.peer = cluster, peer
        self.user = {'user': 'sensors', 'password': cluster.application('sensors', 'readings', 'charts')}
        self.where = {'namesrv': cluster.namesrvs[0], 'topic': 'readings', 'group': 'charts'}

    def exchanges(self):
        self.peer.run('send', **self.where, **self.user, prefix='go', count=4)
        job = self.peer.begin('consume', **self.where, **self.user, fail='on', timeout_ms=120000)
        expected = {('go-%d' % number, attempt) for number in range(4) for attempt in (0, 1)}
        job.until(lambda job: expected <= {(got['key'], got['reconsume']) for got in job.of('received')}, 120,
                  'each message and its retry')
        job.stop()

    def is_denied(self):
        for who, remark in (({}, 'username cannot be null'),
                            (self.cluster.generated_user('admin'), 'needs TLS'),
                            (self.cluster.generated_user('recovery'), 'needs TLS')):
            job = self.peer.begin('send', **self.where, **who, prefix='denied', count=1)
            job.until(lambda job: job.of('error') or job.of('done'), 60, 'completion')
            check(any(remark in error['text'] for error in job.of('error')), 'wrong result', job.events)

    def is_forwarded(self):
        def send(broker, topic, **claims):
            code, ext, body = wire.send_request(topic, b'forwarded', {}, **claims)
            with wire.Connection(broker) as connection:
                ext = wire.signed(ext, body, self.user['user'], self.user['password'].encode())
                return connection.call(code, ext, body)

        for broker in self.cluster.brokers:
            reply = send(broker, 'readings')
            check(reply.code == 0, broker + ' rejected the send', reply)
            reply = send(broker, 'orders', orbitmqUser='admin', orbitmqUserAddress=CLIENT_ADDRESS)
            check(reply.code == NO_PERMISSION, broker + " believed the client's claim", reply)

    def is_reported(self):
        output = self.cluster.admin('doctor')
        check(re.search('^HINT.* and 5 more: .*without TLS from %s.*replay' % CLIENT_ADDRESS, output, re.M),
              'no hint', output)
