# SPDX-License-Identifier: Apache-2.0
"""librocketmq on both brokers: under the unmodified Python binding and the C and C++ cases of test/client."""

import concurrent.futures
import os
import subprocess
import sys

from harness import check, until, wire
from harness.servers import without_load_shedding
from interop import python_peer

CASE_SECONDS = 90


def c_api(context, report):
    package = os.path.join(context.peer_directory, 'python')

    def on(kind, language='c'):
        work = os.path.join(context.work, 'c-api-' + kind)
        return Cases(context.build, context.servers(kind), work, language)

    def python_cases(title, cases):
        return [(title + name, cases.run_python, name, package) for name in python_peer.CASES]

    # The unit tests run the C cases on OrbitMQ's servers, which they set up for the case `tls`.
    apache = on('apache')
    names = [name for name in apache.c_names() if name != 'tls']
    chosen = python_cases('OrbitMQ servers, Python: ', on('ours'))
    chosen += python_cases('Apache servers, Python: ', apache)
    chosen += [('Apache servers, C: ' + name, apache.run_c, name) for name in names]
    classes = on('apache', 'cpp')
    chosen += [('Apache servers, C++: ' + name, classes.run_c, name) for name in classes.c_names()]
    with without_load_shedding(apache.pair):
        run_concurrently(report, chosen)


def run_concurrently(report, cases):
    """Each case is a tuple of arguments for Report.case. The cases mostly wait for the broker's timers."""
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda case: report.case(*case), cases))


class Cases:
    """Runs each case in its own process, with its own topic. `work` is the home and working directory."""

    def __init__(self, build, pair, work, language='c'):
        self.build, self.pair, self.work = build, pair, work
        self.program = os.path.join(build, 'test-bin', language + '_api_cases')
        self.prefix = language.upper() + '-'
        os.makedirs(work, exist_ok=True)

    def c_names(self):
        return subprocess.check_output([self.program, '--list'], text=True).split()

    def run_c(self, name):
        if name == 'namespace':
            self._create('MQ_INST_7%' + self.prefix + name)
        self.run([self.program, name], self.prefix + name, APACHE_BROKER='1')

    def run_python(self, name, package):
        """The binding finds the library as it finds an installed one, with ctypes.util.find_library."""
        self.run([sys.executable, '-B', python_peer.__file__, name], 'Python-' + name, PYTHONPATH=package,
                 LD_LIBRARY_PATH=os.path.join(self.build, 'lib'))

    def _create(self, topic):
        with wire.Connection(self.pair.broker) as broker:
            check(wire.create_topic(broker, topic, 4).code == 0, 'cannot create ' + topic)
        with wire.Connection(self.pair.namesrv) as namesrv:
            until(lambda: namesrv.call(105, {'topic': topic}).code == 0, 60, topic + ' has a route')

    def run(self, command, topic, **variables):
        self._create(topic)
        environment = dict(os.environ, HOME=self.work, **variables)
        for name in ('NAMESRV_ADDR', 'ROCKETMQ_CLIENT_LOG_DIR'):
            environment.pop(name, None)
        try:
            result = subprocess.run(
                command + [self.pair.namesrv, topic], cwd=self.work, env=environment, stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT, text=True, errors='replace', timeout=CASE_SECONDS, check=False)
        except subprocess.TimeoutExpired as error:
            raise AssertionError('no exit within %d s; output: %s' % (CASE_SECONDS, error.output)) from None
        # Python only prints an exception that a callback raises. Some cases provoke the SDK's warnings.
        unexpected = [line for line in result.stdout.splitlines() if not line.startswith('orbitmq: ')]
        clean = result.returncode == 0 and not unexpected
        check(clean, 'exit status %d' % result.returncode, result.stdout)
