#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks the symbols and headers of librocketmq, and runs its C and C++ cases against OrbitMQ's servers.

usage: c_api_test.py BUILD_DIR C_COMPILER
"""

import os
import pathlib
import re
import subprocess
import sys
import tempfile

sys.path.insert(1, f'{sys.path[0]}/../..')

from harness import Report, check, servers
from harness.certificates import make_certificates
from harness.warning_relay import WarningRelay
from interop.context import SHORT_DELAYS
from interop.suite_c_api import Cases, run_concurrently

ROOT = pathlib.Path(__file__).resolve().parents[3]
DISK = {'diskRatioBaseBytes': 20 << 30}  # It may be large and nearly full.
HEADERS = sorted((ROOT / 'client/c/include/rocketmq').glob('*.h'))


def output_of(*command):
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    check(result.returncode == 0, '%s failed' % command[0], result.stdout)
    return result.stdout


def exports(library):
    """nm appends `@VERSION` to a versioned symbol, so this also checks that there are none."""
    text = ''.join(header.read_text() for header in HEADERS)
    declared = set(re.findall(r'^ROCKETMQ_C_LINKAGE [^(]*?(\w+)\(', text, re.M))
    check(len(declared) == 115, 'rocketmq-client-cpp declares 115 functions', len(declared))
    exported = {line.split()[-1] for line in output_of('nm', '-D', '--defined-only', library).splitlines()}
    # A member without the tag could have the same symbol in rocketmq-client-cpp.
    exported -= set(filter(re.compile('_ZNK?8rocketmq.*B8orbitmq1|_ZT[ISV]N8rocketmq').match, exported))
    difference = exported ^ (declared | {'SetProducerCompressMsgBodyOverHowmuch'})
    check(not difference, 'the exported and the declared functions differ', difference)


def dynamic_section(library):
    text = output_of('readelf', '--dynamic', library)
    check(re.search(r'SONAME.*\[librocketmq\.so\]', text), 'wrong SONAME', text)
    check('NODELETE' in text and 'liborbitmq' not in text, 'must stay loaded and be self-contained', text)


def headers(compiler, language, standard):
    check(len(HEADERS) == 13, 'rocketmq-client-cpp has 13 C headers', HEADERS)
    with tempfile.TemporaryDirectory() as directory:
        sources = [pathlib.Path(directory, header.stem) for header in HEADERS]
        for source, header in zip(sources, HEADERS):
            source.write_text('#include "%s"\n' % header)
        output_of(compiler, '-std=' + standard, '-pedantic', '-Wall', '-Wextra', '-Werror', '-fsyntax-only',
                  '-x', language, *sources)


def names(compiler):
    """Applications use Apache's tags, and any name that its headers leave free."""
    structs = ('_CMQException_', '_CMessageQueue_', '_CPullResult_', '_SendResult_')
    enums = ('_CStatus_', '_CLogLevel_', '_CMessageModel_', '_CTraceModel_', 'E_CPullStatus',
             'E_CConsumeStatus', 'E_CSendStatus_', 'E_CTransactionStatus')
    types = ['struct ' + tag for tag in structs] + ['enum ' + tag for tag in enums]
    cpp_headers = sorted((HEADERS[0].parents[3] / 'cpp/include/rocketmq').glob('*.h'))
    programs = (('c', HEADERS, 'int sizes[] = {%s};' % ', '.join('sizeof(%s)' % name for name in types)),
                ('c++', cpp_headers, 'using namespace rocketmq; DefaultMQProducer* producer;'
                 'struct MQClient {}; struct MQProducer {}; namespace internal { int value; }'
                 'MQClient client; MQProducer wrapper; int copy = internal::value;'))
    with tempfile.TemporaryDirectory() as directory:
        source = pathlib.Path(directory, 'program')
        for language, included, code in programs:
            source.write_text(''.join('#include "%s"\n' % header for header in included) + code)
            output_of(compiler, '-fsyntax-only', '-x', language, source)


def log_file(work):
    """Only the case shutdown-releases turns logging on."""
    files = list(pathlib.Path(work, 'logs/rocketmq-client').iterdir())
    check(len(files) == 1 and re.fullmatch(r'client-\d+-1\.log', files[0].name), 'wrong log files', files)
    text = files[0].read_text()
    line = r'\d{4}-\d\d-\d\dT[\d:.]{12}Z (DEBUG|INFO|WARN|ERROR) .+\n'
    check(re.fullmatch('(%s)+' % line, text), 'wrong log', text)


def tls_settings(work):
    """Writes the files for the case `tls`, and returns the servers' settings."""
    directory = os.path.join(work, 'certificates')
    make_certificates(directory)
    for name, trusted in (('trusting', 'ca.pem'), ('distrusting', 'other.pem')):
        servers.write_properties(os.path.join(work, name + '.properties'),
                                 {'tls.client.trustCertPath': os.path.join(directory, trusted)})
    return {'tls.test.mode.enable': 'false',
            'tls.server.certPath': os.path.join(directory, 'server.pem'),
            'tls.server.keyPath': os.path.join(directory, 'server.key')}


def without_slave(build, work):
    relay = WarningRelay()
    conf = DISK | {'advertisedPort': relay.port, 'autoCreateTopicEnable': 'false'}
    pair = servers.Servers('ours', build, None, work, conf=conf)
    relay.target = pair.broker
    try:
        Cases(build, pair.start(), work, 'cpp').run_c('without-slave')
    finally:
        relay.close()
        pair.kill()


def main():
    build, compiler = os.path.abspath(sys.argv[1]), sys.argv[2]
    library = os.path.join(build, 'lib/librocketmq.so')
    report = Report()
    report.case('exported symbols', exports, library)
    report.case('dynamic section', dynamic_section, library)
    report.case("the headers have Apache's tags and leave other names free", names, compiler)
    report.case('each header compiles as C99', headers, compiler, 'c', 'c99')
    report.case('each header compiles as C++17', headers, compiler, 'c++', 'c++17')
    with tempfile.TemporaryDirectory(prefix='orbitmq-c-api-') as work:
        tls = tls_settings(work)
        conf = DISK | SHORT_DELAYS | tls
        pair = servers.Servers('ours', build, None, work, conf=conf, namesrv_conf=tls).start()
        try:
            cases = Cases(build, pair, work)
            classes = Cases(build, pair, work, 'cpp')
            run_concurrently(report, [
                *((name, cases.run_c, name) for name in cases.c_names()),
                *(('C++: ' + name, classes.run_c, name) for name in classes.c_names()),
                ('C++: without-slave', without_slave, build, os.path.join(work, 'without-slave'))])
            report.case('log file', log_file, work)
        finally:
            pair.kill()
    return report.finish()


if __name__ == '__main__':
    sys.exit(main())
