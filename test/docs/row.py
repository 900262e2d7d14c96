#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the tests cited by the table rows in docs/reference/compatibility/ that contain TEXT.

python3 test/docs/row.py 'empty body'

Build the tests first (`./test.sh build`). The exit status is 0 if they all pass.
"""

import argparse
import subprocess
import sys

sys.path.insert(1, f'{sys.path[0]}/..')

import tested_by


def matching_rows(text):
    text = text.lower()
    for row in tested_by.read_rows():
        if any(text in cell.lower() for cell in (*row.cells.values(), *row.tests)):
            yield row


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument('text', metavar='TEXT', help='text to find in a row or in a test name')
    parser.add_argument('--build', default='build/release', help='build directory (default: %(default)s)')
    parser.add_argument('--list', action='store_true', help='print the commands without running them')
    options = parser.parse_args()
    tests, commands = tested_by.Tests(), []
    for row in matching_rows(options.text):
        print('%s:%d: %s' % (row.page, row.line, ' | '.join(row.cells.values())))
        for name in row.tests:
            commands += [new for new in tests.commands(name, options.build) if new not in commands]
    if not commands:
        parser.error('no row with tests contains "%s"' % options.text)
    failed = 0
    for command in commands:
        print('$ ' + ' '.join(command), flush=True)
        if not options.list:
            failed += subprocess.run(command, cwd=tested_by.ROOT, check=False).returncode != 0
    if not options.list:
        print('%d of %d commands failed' % (failed, len(commands)))
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
