# SPDX-License-Identifier: Apache-2.0
"""Interop tests: Apache's clients against OrbitMQ's servers, and OrbitMQ's SDK against Apache's servers.

The last line of output is `N passed, N failed`. To validate the cases themselves, `--servers=apache
--sdk=java` runs them with Apache's servers and the Java client in place of OrbitMQ.
"""

import shutil
import sys
import tempfile

sys.path.insert(1, f'{sys.path[0]}/..')

from harness import Report
from interop import command_line, peers
from interop.context import Context
from interop.suites import STAGES, SUITES


def main():
    parser = command_line.parser(__doc__, 'suite', SUITES)
    parser.add_argument('--servers', choices=('ours', 'apache'), default='ours')
    parser.add_argument('--sdk', choices=('ours', 'java'), default='ours')
    parser.add_argument('--stage', choices=STAGES, help='run only the suites of this stage of ./test.sh')
    options = command_line.read(parser)
    if options.stage:
        options.parts = [name for name in options.parts if name in STAGES[options.stage]]
    report = Report()
    if not report.case("Apache's servers and clients are installed", peers.install, options.peers):
        return report.finish()
    work = tempfile.mkdtemp(prefix='orbitmq-interop-')
    context = Context(options.build, options.peers, work, options.servers, options.sdk)
    try:
        for name in options.parts:
            failures = len(report.failed)
            with report.guard('suite ' + name):
                SUITES[name](context, report)
            if len(report.failed) > failures:
                print(context.outputs())
    finally:
        context.close()
        if options.keep:
            print('logs are in ' + work)
        else:
            shutil.rmtree(work, ignore_errors=True)
    return report.finish()


if __name__ == '__main__':
    sys.exit(main())
