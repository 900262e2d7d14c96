# SPDX-License-Identifier: Apache-2.0
"""The servers and client peers of one run. Each is started once, on first use."""

import os
import threading

from harness import servers
from interop import peers

# Retries and transaction checks fire after one second. The default delay table would retry after ten.
SHORT_DELAYS = {
    'messageDelayLevel': '1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s',
    'transactionTimeOut': 1000,
    'transactionCheckInterval': 1000,
}


class Context:
    def __init__(self, build, peer_directory, work, kind, sdk):
        self.build, self.peer_directory, self.work, self.kind, self.sdk_program = (
            build,
            peer_directory,
            work,
            kind,
            sdk,
        )
        self._servers, self._peers, self._lock = {}, {}, threading.Lock()

    def servers(self, kind=None):
        """Returns the shared NameServer and broker. kind: 'apache' or 'ours'; default: the kind under test.
        """
        kind = kind or self.kind
        if kind not in self._servers:
            work = os.path.join(self.work, 'servers-' + kind)
            pair = servers.Servers(kind, self.build, self.peer_directory, work, conf=SHORT_DELAYS)
            pair.conf.update(
                metricsExporterType='PROM',
                metricsPromExporterHost='127.0.0.1',
                metricsPromExporterPort=pair.metrics_port,
                recallMessageEnable='true',  # Apache's broker disables recalls by default.
                enableLmq='true',
                enableMultiDispatch='true',
                traceTopicEnable='true',
                **servers.UNBATCHED_OP_MESSAGES,
            )
            pair.namesrv_conf.update(orderMessageEnable='true')
            self._servers[kind] = pair
            pair.start()
        return self._servers[kind]

    def peer(self, name):
        """Returns a running peer. name: 'java-5.5.0', 'java-4.9.7', 'go' or 'sdk'."""
        if name not in self._peers:
            self.begin_peers(name)
        return self._peers[name].ready()

    def begin_peers(self, *names):
        """Starts several peers in parallel, without waiting for them."""
        for name in names:
            if name in self._peers:
                continue
            if name == 'go':
                self._peers[name] = peers.go(self.peer_directory, self.work)
            elif name == 'sdk' and self.sdk_program == 'ours':
                self._peers[name] = peers.sdk(self.build, self.work)
            else:
                version = '5.5.0' if name == 'sdk' else name.split('-', 1)[1]
                work = os.path.join(self.work, name)
                self._peers[name] = peers.java(version, self.peer_directory, work)

    def outputs(self):
        return ''.join('%s servers:\n%s' % (kind, pair.outputs()) for kind, pair in self._servers.items())

    def close(self):
        for peer in self._peers.values():
            peer.kill()
        for pair in self._servers.values():
            pair.kill()
