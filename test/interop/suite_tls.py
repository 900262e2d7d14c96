# SPDX-License-Identifier: Apache-2.0
"""TLS on the regular ports: permissive and enforcing servers with the Java client, raw clients and the SDK.
"""

import os
import socket
import ssl

from harness import check, servers, until, wire
from harness.certificates import make_certificates
from interop import peers

COUNT = 6


def tls(context, report):
    Tls(context).run(report)


class Tls:
    def __init__(self, context):
        self.context, self.directory = context, os.path.join(context.work, 'certificates')
        make_certificates(self.directory)
        self.ca = os.path.join(self.directory, 'ca.pem')

    def run(self, report):
        flags = [
            '-Dtls.test.mode.enable=false',
            '-Dtls.client.authServer=true',
            '-Dtls.client.trustCertPath=' + self.ca,
        ]
        self.java = peers.java(
            '5.5.0', self.context.peer_directory, os.path.join(self.context.work, 'tls-client'), flags
        )
        try:
            for mode in ('permissive', 'enforcing'):
                pair = self._servers('tls-' + mode, mode, mode)
                if mode == 'enforcing':
                    pair.trust = ssl.create_default_context(cafile=self.ca)
                try:
                    pair.start()
                    self._with_servers(report, pair, mode)
                finally:
                    pair.kill()
            report.case('TLS: an enforcing NameServer rejects plaintext clients', self._enforcing_namesrv)
            report.case('TLS: the SDK rejects a certificate for another host', self._wrong_host)
        finally:
            self.java.kill()

    def _settings(self, mode, certificate):
        return {
            'tls.server.mode': mode,
            'tls.test.mode.enable': 'false',
            'tls.server.certPath': os.path.join(self.directory, certificate + '.pem'),
            'tls.server.keyPath': os.path.join(self.directory, certificate + '.key'),
        }

    def _servers(self, name, namesrv_mode, broker_mode, certificate='server'):
        """Apache reads TLS settings from JVM system properties; OrbitMQ reads its configuration files."""
        context = self.context
        work = os.path.join(context.work, name)
        namesrv, broker = self._settings(namesrv_mode, certificate), self._settings(broker_mode, certificate)
        if namesrv_mode == 'enforcing':
            # The broker needs TLS on its outgoing connections to register.
            broker['tls.enable'] = 'true'
            broker['tls.client.authServer'] = 'true'
            broker['tls.client.trustCertPath'] = self.ca
        if context.kind == 'ours':
            broker['tls.client.trustCertPath'] = self.ca  # An enforcing broker verifies its NameServer.
            return servers.Servers(
                'ours', context.build, context.peer_directory, work, conf=broker, namesrv_conf=namesrv
            )
        pair = servers.Servers('apache', context.build, context.peer_directory, work)
        pair.namesrv_jvm = ['-D%s=%s' % item for item in namesrv.items()]
        pair.broker_jvm = ['-D%s=%s' % item for item in broker.items()]
        return pair

    def _with_servers(self, report, pair, mode):
        java = self.java.ready()
        report.case(
            'TLS %s: Java sends and consumes over TLS' % mode, self._exchange, java, pair, 'on', 'Tls' + mode
        )
        if mode == 'permissive':
            report.case(
                'TLS permissive: Java sends and consumes in plaintext',
                self._exchange,
                java,
                pair,
                'off',
                'Plain',
            )
        else:
            report.case(
                'TLS enforcing: the broker rejects a plaintext Java client',
                self._plaintext_rejected,
                java,
                pair,
            )
        report.case('TLS %s: raw clients over TLS and in plaintext' % mode, self._raw, pair.broker, mode)
        sdk = self.context.peer('sdk')
        if self.context.sdk_program == 'ours':
            report.case(
                'TLS %s: the SDK sends and consumes over TLS' % mode,
                self._exchange,
                sdk,
                pair,
                'on',
                'Sdk' + mode,
            )

    def _exchange(self, client, pair, tls, topic):
        where = {'namesrv': pair.namesrv, 'topic': topic, 'tls': tls, 'ca': self.ca}
        events = client.run('send', group='P' + topic, prefix=topic, count=COUNT, **where)
        check(events[-1]['sent'] == COUNT, 'not all messages were sent', events)
        events = client.run('consume', group='C' + topic, expect=COUNT, **where)
        keys = [event['key'] for event in events if event['event'] == 'received']
        check(sorted(keys) == ['%s-%d' % (topic, at) for at in range(COUNT)], 'wrong messages', keys)

    def _plaintext_rejected(self, java, pair):
        try:
            java.run(
                'send',
                namesrv=pair.namesrv,
                group='PRejected',
                topic='Tlsenforcing',
                prefix='rejected',
                count=1,
                retries=0,
                timeout_ms=4000,
            )
        except peers.PeerError:
            pass
        else:
            check(False, 'a plaintext client could send')
        with self._connect_tls(pair.broker) as secured:
            frame, _ = wire.encode(30, {'topic': 'Tlsenforcing', 'queueId': 0})
            secured.sendall(frame)
            check(wire.Frame(read_frame(secured)).code == 0, 'the broker no longer serves TLS clients')

    def _connect_tls(self, address):
        host, port = address.rsplit(':', 1)
        trust = ssl.create_default_context(cafile=self.ca)
        return trust.wrap_socket(socket.create_connection((host, int(port)), 5), server_hostname=host)

    def _raw(self, address, mode):
        with self._connect_tls(address) as secured:
            frame, opaque = wire.encode(9999)
            secured.sendall(frame)
            reply = wire.Frame(read_frame(secured))
            check(reply.code == 3 and reply.opaque == opaque, 'wrong response over TLS', reply)
            check(secured.version() in ('TLSv1.2', 'TLSv1.3'), 'outdated TLS version', secured.version())
        check(
            accepts_plaintext(address) == (mode == 'permissive'),
            'plaintext handling does not match the TLS mode',
        )

    def _enforcing_namesrv(self):
        pair = self._servers('tls-namesrv', 'enforcing', 'enforcing')
        try:
            pair.start_namesrv()
            pair.name_server.await_boot()
            self._raw(pair.namesrv, 'enforcing')
        finally:
            pair.kill()

    def _wrong_host(self):
        """The certificate chain is valid but the host name is wrong. A Python client confirms that first."""
        pair = self._servers('tls-other', 'enforcing', 'enforcing', 'other')
        try:
            pair.start_namesrv()
            pair.name_server.await_boot()
            try:
                self._connect_tls(pair.namesrv).close()
            except ssl.SSLCertVerificationError:
                pass
            else:
                check(False, 'the certificate unexpectedly matches this host')
            if self.context.sdk_program != 'ours':
                return  # The Java client does not verify the host name.
            try:
                self.context.peer('sdk').run(
                    'send',
                    namesrv=pair.namesrv,
                    group='POther',
                    topic='Other',
                    prefix='other',
                    count=1,
                    retries=0,
                    timeout_ms=4000,
                    tls='on',
                    ca=self.ca,
                )
            except peers.PeerError as error:
                check(
                    'certificate' in str(error) or 'host' in str(error),
                    'the error does not give the reason',
                    error,
                )
            else:
                check(False, 'the SDK accepted a certificate for another host')
        finally:
            pair.kill()


def read_frame(stream):
    data = b''
    stream.settimeout(10)
    while True:
        frames, _ = wire.split_frames(data)
        if frames:
            return frames[0]
        chunk = stream.recv(65536)
        check(chunk, 'the server closed the connection')
        data += chunk


def accepts_plaintext(address):
    """Returns true if a plaintext request gets a response, and false if the connection is closed."""

    def probe():
        with wire.Connection(address) as connection:
            return connection.call(9999, timeout=10).code == 3

    try:
        return until(probe, 5, 'the server responds')
    except (EOFError, ConnectionError):
        return False
