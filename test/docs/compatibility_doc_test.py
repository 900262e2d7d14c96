#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks the tables in docs/reference/compatibility/.

Every row must cite tests that exist, the request codes must match the sources, and every expected mqadmin
difference must refer to an existing form. The last line is `N passed, N failed`.
"""

import collections
import functools
import os
import re
import sys

sys.path.insert(1, f'{sys.path[0]}/..')

import tested_by
from harness import Report, check
from interop import mqadmin_compare

FORMS_MIN = 3
SUMMARY_PAGE = 'README.md'
NAMESRV_HANDLERS = ('route_handlers.cc', 'config_handlers.cc')
CODE = re.compile(r'ORBITMQ_REQUEST_CODE\((k\w+), (\d+)\)')
# Input for the parser's self-test.
SAMPLE_PAGE = """
## One

This paragraph has two lines,
and every row is tested by `Suite.All*`:

| Case | Reason |
|---|---|
| a | b |

This paragraph cites no test.

| Case | Tested by |
|---|---|
| a \\| b | `Suite.One`, `interop tls` |
| c | no test |
"""


def check_parser():
    found = [(row.section, row.line, row.tests) for row in tested_by.parse_rows('sample', SAMPLE_PAGE)]
    check(
        found == [('One', 9, ['Suite.All*']), ('One', 15, ['Suite.One', 'interop tls']), ('One', 16, [])],
        'unexpected rows',
        found,
    )


def check_lookup(tests):
    valid = ('interop tls mqadmin', 'dropin', 'dropin 4.9.7', 'ErrataTest.Row7*', 'mqadmin_tls.everything*')
    invalid = ('interop nosuch', 'dropin 1', 'ErrataTest.Row7', 'NoTest.*', 'mqadmin_tls.nothing', 'tls')
    for name in valid:
        check(tests.commands(name, 'b'), 'valid citation not found: ' + name)
    for name in invalid:
        check(not tests.commands(name, 'b'), 'invalid citation accepted: ' + name)


def is_summary(row):
    """Only the summary page may have tables that cite no tests."""
    return row.page == SUMMARY_PAGE and tested_by.COLUMN not in row.cells and not row.tests


def check_pages_have_rows(rows):
    empty = set(tested_by.list_pages()) - {row.page for row in rows} - {SUMMARY_PAGE}
    check(not empty, 'pages without a table', sorted(empty))


def check_row(tests, row):
    check(row.tests, 'the row cites no test', row)
    for name in row.tests:
        check(tests.commands(name, 'b'), 'no test matches ' + name, row)


def check_no_duplicates(rows):
    def key(row):
        # The two mqadmin tables apply to different comparisons, so they may list the same pattern.
        return (row.section if 'Form' in row.cells else '', *list(row.cells.values())[:-1])

    duplicates = [cells for cells, count in collections.Counter(map(key, rows)).items() if count > 1]
    check(not duplicates, 'duplicate rows', duplicates)


def listed_codes(rows, title, known):
    """Returns the codes in the table that has the column `title`. "1..3" covers the defined codes only."""
    listed = []
    for row in rows:
        cell = row.cells['Codes'] if title in row.cells else ''
        for first, last in re.findall(r'(\d+)(?:\.\.(\d+))?', cell):
            codes = range(int(first), int(last or first) + 1)
            listed += [code for code in codes if not last or code in known.values()]
    return listed


def check_codes(rows, title, known, names):
    listed = listed_codes(rows, title, known)
    check(len(listed) == len(set(listed)), 'codes listed twice', sorted(listed))
    actual = {known[name] for name in names}
    check(actual, 'no codes found in the sources')
    check(set(listed) == actual, 'wrongly listed', set(listed) - actual, 'not listed', actual - set(listed))


def read_handler_table():
    for directory, _, files in os.walk(os.path.join(tested_by.ROOT, 'broker')):
        if 'handler_table.cc' in files:
            return tested_by.read(directory, 'handler_table.cc')
    raise LookupError('cannot find handler_table.cc under broker/')


def report_codes(report, rows):
    known = {
        name: int(code) for name, code in CODE.findall(tested_by.read('remoting', 'protocol', 'codes.def'))
    }
    supported = re.findall(r'\b(?:STATS_)?ROW\((k\w+),', read_handler_table())
    report.case('codes that the broker supports', check_codes, rows, 'Broker request', known, supported)
    rejected = known.keys() - set(supported)
    report.case('codes that the broker rejects', check_codes, rows, 'Rejected request', known, rejected)
    handlers = ''.join(tested_by.read('namesrv', name) for name in NAMESRV_HANDLERS)
    # MakeRequest marks a request that the NameServer sends rather than handles.
    names = re.findall(r'(?<!MakeRequest\()RequestCode::(k\w+)', handlers)
    report.case('codes that the NameServer supports', check_codes, rows, 'NameServer request', known, names)


def check_forms(forms):
    names = [(form.command, form.name) for form in forms if form.command]
    duplicates = [name for name, count in collections.Counter(names).items() if count > 1]
    check(not duplicates, 'duplicate form names', duplicates)
    counts = collections.Counter(command for command, _ in names)
    few = [command for command, count in counts.items() if count < FORMS_MIN]
    check(not few, 'commands with fewer than %d forms' % FORMS_MIN, few)
    down = {form.command for form in forms if 'down' in form.name}
    check(down == set(counts), 'commands without a form in which a server is down', set(counts) - down)


def check_listed(forms, row):
    names = {(form.command, form.name) for form in forms}
    matching = [name for name in names if row.command in ('*', name[0]) and row.form in ('*', name[1])]
    check(matching, 'the row matches no form in mqadmin_forms.txt', row)
    check(row.reason, 'the row has no reason', row)


def check_each(function, rows):
    """Applies one rule to all rows, which are keyed by their location."""
    problems = []
    for location, row in rows.items():
        try:
            function(row)
        except AssertionError as error:
            problems.append('%s: %s' % (location, error))
    check(rows and not problems, '\n  '.join(problems) or 'there are no rows')


def main():
    report = Report()
    report.case('the table parser works', check_parser)
    tests = tested_by.Tests()
    report.case('the test lookup works', check_lookup, tests)
    rows = tested_by.read_rows()
    report.case('every page has a table', check_pages_have_rows, rows)
    report.case('the rows cite tests', check_each, functools.partial(check_row, tests),
                {'%s:%d' % (row.page, row.line): row for row in rows if not is_summary(row)})
    report.case('no duplicate rows', check_no_duplicates, rows)
    report_codes(report, rows)
    forms = mqadmin_compare.read_forms()
    report.case('mqadmin forms', check_forms, forms)
    listed = [row for header in (mqadmin_compare.SERVERS_HEAD, mqadmin_compare.TOOLS_HEAD)
              for row in mqadmin_compare.read_listed(header)]
    report.case('the expected differences name forms', check_each, functools.partial(check_listed, forms),
                {'%s, %s' % (row.command, row.form): row for row in listed})
    return report.finish()


if __name__ == '__main__':
    sys.exit(main())
