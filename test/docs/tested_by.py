# SPDX-License-Identifier: Apache-2.0
"""Parses the tables in docs/reference/compatibility/ and resolves the tests that they cite.

Citations are resolved against the sources, so no build is needed. `*` matches any characters.

  Suite.Case        a gtest case
  script.case       a case of the script with that ctest name, such as mqadmin_program.files_are_exported
  interop SUITE     a suite of test/interop/run.py
  dropin [CHAIN]    test/dropin/run.py, or one of its chains
"""

import collections
import fnmatch
import os
import re

from dropin.chains import CHAINS
from interop.suites import SUITES

ROOT = os.path.abspath(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..', '..'))
COMPATIBILITY = os.path.join('docs', 'reference', 'compatibility')
COLUMN = 'Tested by'
# Instead of having that column, a table can cite one test at the end of the paragraph above it.
EVERY_ROW = re.compile(r'every row is tested by `([^`]+)`:$', re.IGNORECASE)
CMAKE_CALL = re.compile(r'(?m)^\s*(orbitmq_test|orbitmq_script_test)\(\s*NAME\s+(\S+)([^)]*)\)')
GTEST_CASE = re.compile(r'(?m)^TEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\)')
SCRIPT_CASE = re.compile(r'(?m)^@case\ndef (\w+)\(')

# page: the file name. section: the nearest heading. cells: text by column title. tests: the citations.
Row = collections.namedtuple('Row', 'page section line cells tests')


def read(*path):
    with open(os.path.join(ROOT, *path), encoding='utf-8') as file:
        return file.read()


def list_pages():
    return sorted(name for name in os.listdir(os.path.join(ROOT, COMPATIBILITY)) if name.endswith('.md'))


def read_rows():
    """Returns the table rows of all pages."""
    return [row for page in list_pages() for row in parse_rows(page, read(COMPATIBILITY, page))]


def parse_rows(page, text):
    """Returns the rows of all tables in a page, in order."""
    rows, section, titles, paragraph, after_blank, table_tests = [], '', None, '', True, []
    for number, line in enumerate(text.splitlines(), 1):
        if not line.startswith('|'):
            titles = None
            if line.startswith('#'):
                section = line.lstrip('# ')
            if line:
                paragraph = line if after_blank else paragraph + ' ' + line
            after_blank = not line
            continue
        cells = [cell.strip() for cell in re.split(r'(?<!\\)\|', line)[1:-1]]
        if titles is None:
            titles = cells
            table_tests = EVERY_ROW.findall(paragraph)
        elif set(line) - set('|-'):
            by_title = dict(zip(titles, cells, strict=True))
            tests = table_tests + re.findall('`([^`]+)`', by_title.get(COLUMN, ''))
            rows.append(Row(page, section, number, by_title, tests))
    return rows


class Tests:
    """An index of the tests that the CMake files declare, and of their cases in the sources."""

    def __init__(self):
        self._programs, self._scripts = {}, {}  # Case name -> gtest binary; case name -> ctest script.
        for directory, _, files in os.walk(os.path.join(ROOT, 'test')):
            if 'CMakeLists.txt' in files:
                for kind, name, arguments in CMAKE_CALL.findall(read(directory, 'CMakeLists.txt')):
                    if kind == 'orbitmq_test':
                        self._add_program(directory, name, arguments)
                    else:
                        self._add_script(directory, name, arguments)

    def _add_program(self, directory, name, arguments):
        for source in re.findall(r'[\w/.]+\.cc', arguments):
            for case in GTEST_CASE.findall(read(directory, source)):
                self._programs['.'.join(case)] = name

    def _add_script(self, directory, name, arguments):
        script = re.search(r'\$\{CMAKE_CURRENT_SOURCE_DIR\}/(\w+\.py)', arguments)
        if script:
            for case in SCRIPT_CASE.findall(read(directory, script.group(1))):
                self._scripts[name + '.' + case] = name

    def commands(self, name, build):
        """Returns the commands that run a cited test, or an empty list if the test does not exist."""
        suite, *parts = name.split()
        for known, all_parts in (('interop', SUITES), ('dropin', CHAINS)):
            if suite == known:
                exists = set(parts) <= set(all_parts)
                return [['python3', 'test/%s/run.py' % suite, '--build', build, *parts]] if exists else []
        programs = {self._programs[case] for case in fnmatch.filter(self._programs, name)}
        scripts = {self._scripts[case] for case in fnmatch.filter(self._scripts, name)}
        return [
            [os.path.join(build, 'test-bin', binary), '--gtest_filter=' + name] for binary in sorted(programs)
        ] + [['ctest', '--test-dir', build, '-R', '^%s$' % script, '-V'] for script in sorted(scripts)]
