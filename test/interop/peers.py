# SPDX-License-Identifier: Apache-2.0
"""Drives peers: client processes that implement the line protocol described in java/src/Peer.java."""

import itertools
import json
import os
import pathlib
import subprocess
import threading
import time
import zlib

from harness import servers

COMPRESSED_BODY_SIZE = 8192
HERE = os.path.dirname(os.path.abspath(__file__))
GRPC_PEERS = {'java': 'Peer', 'python': HERE + '/grpc/peer.py', 'nodejs': HERE + '/grpc/peer.js'}
GRPC_LANGUAGES = (*GRPC_PEERS, 'go')


class PeerError(AssertionError):
    """A peer failed or timed out. The message names the command and includes the peer's last output."""


def install(directory):
    """Installs Apache's servers and clients in `directory` if needed. Raises PeerError on failure."""
    result = subprocess.run(
        [os.path.join(HERE, 'peers.sh'), directory],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=900,
        check=False,
    )
    if result.returncode != 0:
        raise PeerError("cannot install Apache's servers and clients:\n" + result.stdout[-4000:])


def body_of(key, mode='sync'):
    """Returns the body that every peer generates for this key."""
    if mode == 'compressed':
        return ((key + ' ') * (COMPRESSED_BODY_SIZE // (len(key) + 1) + 1))[:COMPRESSED_BODY_SIZE].encode()
    return ('body of ' + key).encode()


class Job:
    """One running command of a peer."""

    def __init__(self, peer, number, line):
        self.peer, self.number, self.line = peer, number, line
        self.events, self._changed = [], threading.Condition()

    def add(self, event):
        with self._changed:
            self.events.append(event)
            self._changed.notify_all()

    def of(self, name):
        with self._changed:
            return [event for event in self.events if event['event'] == name]

    def wait(self, seconds=60):
        """Waits for the command to finish and returns its events. Raises PeerError on error or timeout."""
        self.until(lambda job: job.of('done') or job.of('error'), seconds, 'completion')
        if self.of('error'):
            raise PeerError(
                '%s: "%s" failed: %s\n%s'
                % (self.peer.name, self.line, self.of('error')[0]['text'], self.peer.tail())
            )
        return self.events

    def until(self, condition, seconds, what):
        end = time.monotonic() + seconds
        with self._changed:
            while not condition(self):
                left = end - time.monotonic()
                if left <= 0 or self.peer.ended:
                    state = 'exited' if self.peer.ended else 'timed out (%d s)' % seconds
                    raise PeerError(
                        '%s %s while waiting for %s of "%s"; last events %s\n%s'
                        % (self.peer.name, state, what, self.line, self.events[-3:], self.peer.tail())
                    )
                self._changed.wait(min(left, 0.5))
        return self

    def stop(self, seconds=40):
        self.peer.run('stop', of=self.number, seconds=seconds)
        return self.wait(seconds)


class Peer:
    """A client process that reads commands from stdin. One process runs many commands."""

    def __init__(self, name, command, work):
        self.name, self.ended = name, False
        self._jobs, self._numbers, self._lock = {}, itertools.count(1), threading.Lock()
        self._jobs['0'] = self._boot = Job(self, 0, 'start')
        # Only the standard output has events, and other lines must not interrupt them.
        os.makedirs(work, exist_ok=True)
        self._errors = pathlib.Path(work, name + '.err')
        with open(self._errors, 'wb') as errors:
            self._program = servers.launch(name, command, work, stdin=subprocess.PIPE, stderr=errors,
                                           on_line=self._dispatch)
        self.pid = self._program.pid

    def _dispatch(self, line):
        if line is None:
            self.ended = True
            return
        try:
            event = json.loads(line)
            job = self._jobs[event['id']]
        except (ValueError, KeyError, TypeError):
            return  # Not an event: log output from the client library.
        job.add(event)

    def ready(self, seconds=30):
        self._boot.until(lambda job: job.of('ready'), seconds, 'the ready event')
        return self

    def begin(self, name, *words, **values):
        """Starts a command and returns its job."""
        number = str(next(self._numbers))
        line = ' '.join([number, name, *map(str, words)] + ['%s=%s' % pair for pair in values.items()])
        job = self._jobs[number] = Job(self, number, line)
        with self._lock:
            try:
                self._program.stdin.write(line + '\n')
                self._program.stdin.flush()
            except (OSError, ValueError):  # ValueError: kill() has closed the pipe.
                raise PeerError('%s exited before "%s"\n%s' % (self.name, line, self.tail())) from None
        return job

    def run(self, name, *words, seconds=60, **values):
        """Runs a command to completion and returns its events."""
        return self.begin(name, *words, **values).wait(seconds)

    def tail(self):
        errors = self._errors.read_text(errors='replace').splitlines(keepends=True)[-15:]
        return '--- last lines of %s\n%s%s' % (self.name, self._program.tail(12), ''.join(errors))

    def kill(self):
        self._program.kill()


def java(version, peers, work, flags=(), jars=None):
    """`jars` names another directory in `peers` for the end of the class path."""
    home = os.path.join(work, 'java-' + version)
    classpath = '%s/java-peer:%s/java-%s/*' % (peers, peers, version)
    if jars:
        classpath += ':%s/%s/*' % (peers, jars)
    # Without the last option, a new retry topic waits up to 20 s for the next rebalance.
    options = [
        '-Duser.home=' + home,
        '-Drocketmq.home.dir=' + home,
        '-Drocketmq.client.logLevel=WARN',
        '-Drocketmq.client.rebalance.waitInterval=1000',
    ]
    name = 'java-' + version
    return Peer(name, ['java', *servers.JVM, *options, *flags, '-cp', classpath, 'Peer'], work)


def grpc_launcher(language, peers, work, flags=()):
    """Returns the start of a command line that runs a program with a gRPC client. The client logs in `work`.

    `language` is one of GRPC_PEERS, and `flags` are for the JVM. With TLS, Python and Node.js trust
    certificates/ca.pem in `work`.
    """
    if language == 'java':
        options = ['-Duser.home=' + work, '-Drocketmq.log.level=WARN', *flags]
        return ['java', *servers.JVM, *options, '-cp', '%s/java-peer:%s/grpc/*' % (peers, peers)]
    environment = ['env', 'HOME=' + work, 'GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=%s/certificates/ca.pem' % work]
    if language == 'python':
        return [*environment, 'PYTHONPATH=%s/grpc-python' % peers, 'python3']
    return [*environment, 'NODE_PATH=%s/grpc-nodejs/node_modules' % peers, 'node']


def grpc(language, peers, work, flags=()):
    """Starts a gRPC peer, which supports only the commands of java/src/Grpc.java."""
    if language == 'go':
        command = ['env', 'HOME=' + work, os.path.join(peers, 'grpc-go')]
    else:
        command = grpc_launcher(language, peers, work, flags) + [GRPC_PEERS[language]]
    return Peer('grpc-' + language, command, work)


def grpc_example(language, source, peers, work):
    """Returns the command line that runs a source file with a gRPC client. Compiles a Go program first."""
    if language != 'go':
        return grpc_launcher(language, peers, work) + [source]
    program = os.path.splitext(source)[0]
    environment = dict(os.environ, GOTOOLCHAIN='local', PATH=os.environ['PATH'] + ':/usr/local/go/bin')
    # The peer's module pins the client, and peers.sh has left its packages in the build cache.
    subprocess.run(['go', 'build', '-mod=readonly', '-o', program, source], cwd=HERE + '/grpc/go',
                   env=environment, capture_output=True, text=True, timeout=600, check=True)
    return ['env', 'HOME=' + work, program]


def go(peers, work):
    # A broadcasting consumer stores its offsets in the home directory.
    return Peer('go', ['env', 'HOME=' + work, os.path.join(peers, 'go-peer')], work)


def sdk(build, work):
    return Peer('sdk', [os.path.join(build, 'bin', 'sdk_peer')], work)


def crc(body):
    return zlib.crc32(body)
