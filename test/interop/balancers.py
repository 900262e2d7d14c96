# SPDX-License-Identifier: Apache-2.0
"""Runs nginx and HAProxy with the configurations in docs/operating/networking.md."""

import os
import pathlib
import re
import socket

from harness import check, free_ports, servers, until
from interop.popping import TIMEOUT_SECONDS

PAGE = pathlib.Path(__file__).resolve().parents[2] / 'docs/operating/networking.md'
# HAProxy connects from this address, and clients from 127.0.0.1.
HAPROXY_SOURCE = '127.0.0.2'
# Replaces Debian's nginx.conf, to run a single process that writes only to its own directory.
NGINX_MAIN = """
daemon off;
master_process off;
pid nginx.pid;
error_log stderr warn;
events {}
http {
    log_format calls '$http_x_mq_language $uri $status $upstream_addr $request_time';
    access_log calls.log calls;
    client_body_temp_path temp;
    fastcgi_temp_path temp;
    proxy_temp_path temp;
    scgi_temp_path temp;
    uwsgi_temp_path temp;
%s}
"""


def from_manual(language, replacements):
    """Returns the section's first code block in this language, with the example's addresses replaced."""
    section = PAGE.read_text('utf-8').partition('\n## Load balancers\n')[2]
    text = re.search('^```%s\n(.*?)^```$' % language, section, re.M | re.S)[1]
    for old, new in replacements.items():
        check(old in text, 'the configuration does not contain ' + old, text)
        text = text.replace(old, new)
    return text


def proxy_protocol_options():
    """Returns the options of a broker behind HAProxy."""
    return dict(line.split('=') for line in from_manual('properties', {'10.0.0.100': HAPROXY_SOURCE}).split())


class Balancer:
    """A load balancer in front of four gRPC ports. It runs until the ExitStack `running` closes."""

    def __init__(self, running, work, ports):
        self._running, self._work, self._port, self.program = running, work, free_ports(1), None
        self.address = '127.0.0.1:%d' % self._port
        self._addresses = {'10.0.0.%d:8081' % number: '127.0.0.1:%d' % port
                           for number, port in zip((100, 1, 2, 3, 4), (self._port, *ports), strict=True)}

    def start_nginx(self, certificates):
        names = {**self._addresses, '/etc/nginx/tls': certificates, 'mq.example.com': 'localhost'}
        self._start('nginx', NGINX_MAIN % from_manual('nginx', names), '-p', self._work, '-c')

    def start_haproxy(self):
        text = from_manual('haproxy', {**self._addresses, '10.0.0.100': HAPROXY_SOURCE})
        # Without -n, HAProxy sizes its tables for the limit on open files, which can be a billion.
        self._start('haproxy', text, '-db', '-n', '1000', '-f')

    def finished_calls(self):
        """Returns the lines of nginx's access log."""
        return pathlib.Path(self._work, 'calls.log').read_text('utf-8').splitlines()

    def _start(self, name, configuration, *options):
        os.makedirs(self._work, exist_ok=True)
        path = pathlib.Path(self._work, name + '.conf')
        path.write_text(configuration, 'utf-8')
        self.program = servers.launch(name, ['/usr/sbin/' + name, *options, path], self._work)
        self._running.callback(self.program.kill)
        until(self._listens, TIMEOUT_SECONDS, name + ' listens')

    def _listens(self):
        check(self.program.running(), 'the balancer has exited', self.program.tail())
        with socket.socket() as probe:
            return probe.connect_ex(('127.0.0.1', self._port)) == 0
