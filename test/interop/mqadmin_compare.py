# SPDX-License-Identifier: Apache-2.0
"""Reads the forms (command invocations) of suite `mqadmin` and the expected differences; compares two runs.

The forms are in mqadmin_forms.txt. The expected differences are in the two tables of
docs/reference/compatibility/mqadmin-output.md.
"""

import collections
import difflib
import json
import os
import re
import shlex

from interop.mqadmin_mask import mask

HERE = os.path.dirname(os.path.abspath(__file__))
FORMS = os.path.join(HERE, 'mqadmin_forms.txt')
DIFFERENCES_PAGE = os.path.join(HERE, '..', '..', 'docs/reference/compatibility/mqadmin-output.md')
SERVERS_HEAD = '| Apache command | Form | Lines that differ | Reason |'
TOOLS_HEAD = '| OrbitMQ command | Form | Lines that differ | Reason |'
TABLE = re.compile(r'\{([^{}=]+=[^{}]*)\}')
KEY_AND_VALUE = re.compile(r'\S+ +=')

Form = collections.namedtuple('Form', 'command name words options')
Listed = collections.namedtuple('Listed', 'command form lines reason')
# A command's stdout, stderr and exit status, and the contents of its form's output file (None if absent).
Output = collections.namedtuple('Output', 'out err exit file')


def read_forms(path=FORMS):
    """Returns the forms in file order. An "await" line becomes a Form without a command."""
    forms = []
    with open(path) as file:
        for line in file:
            line = line.strip()
            if line.startswith('await '):
                forms.append(Form('', '', line.split()[1:], {}))
            elif line and not line.startswith('#'):
                parts = line.split(' | ', 3)
                options = dict(part.split('=', 1) for part in parts[3:])
                forms.append(Form(parts[0], parts[1], parts[2].split(), options))
    return forms


def read_listed(header, path=DIFFERENCES_PAGE):
    """Returns the expected differences from the table whose header line is `header`."""
    with open(path, encoding='utf-8') as file:
        lines = file.read().split(header + '\n', 1)[1].splitlines()[1:]
    rows = []
    for line in lines:
        if not line.startswith('|'):
            break
        command, form, pattern, reason = (cell.strip() for cell in re.split(r'(?<!\\)\|', line)[1:-1])
        pattern = re.compile(pattern.strip('`').replace('\\|', '|'))
        rows.append(Listed(command.strip('`'), form, pattern, reason))
    return rows


def server_lines(form, output, names):
    """Returns the lines to compare between servers. The same tool printed both, so all output counts."""
    text = output.out + ''.join('stderr: %s\n' % line for line in output.err.splitlines())
    text += 'exit %d\n' % output.exit if output.exit else ''
    if 'file' in form.options:
        text += 'no file\n' if output.file is None else '\n' + output.file
    return mask(text, names)


def tool_lines(form, output, names):
    """Returns the lines to compare between tools: stdout, failure, exit status and JSON file contents.

    Error text is not compared, because Java prints a stack trace and OrbitMQ prints one line.
    """
    text = TABLE.sub(sorted_table, output.out)
    text += '' if text.endswith('\n') or not text else '\n'
    text += 'FAILURE\n' if output.err else ''
    text += 'exit %d\n' % output.exit if output.exit else ''
    if 'file' in form.options:
        text += 'no file\n' if output.file is None else ''.join(
            line + '\n' for line in leaves(json.loads(output.file), '')
        )
    return mask(text, names)


def sorted_table(found):
    """Sorts a printed Java map such as "{b=2, a=1}", whose entries are in hash order."""
    return '{' + ', '.join(sorted(found.group(1).split(', '))) + '}'


def leaves(value, path):
    """Flattens JSON into one "path value" line per leaf."""
    if isinstance(value, dict) and value:
        return [line for key in sorted(value) for line in leaves(value[key], path + '.' + key)]
    if isinstance(value, list) and value:
        return sorted(line for item in value for line in leaves(item, path + '[]'))
    return [path[1:] + ' ' + json.dumps(value)]


class Comparison:
    """Compares two runs form by form. A run maps (command, form name) to output lines."""

    def __init__(self, forms, listed, theirs, ours, tools=False):
        """`tools` is true when comparing two tools, and false when comparing one tool against two servers."""
        self._forms = [form for form in forms if form.command]
        self._tools = tools
        self._listed, self._used = listed, set()
        self._theirs, self._ours = theirs, ours
        self.results = {}

    def check_command(self, command):
        bad = []
        for form in self._forms:
            if form.command == command:
                result, text = self._compare(form)
                self.results[command, form.name] = result
                if result == 'MISMATCH':
                    bad.append('%s, %s: mqadmin %s\n%s' % (command, form.name, shlex.join(form.words), text))
        if bad:
            raise AssertionError('the output differs:\n' + '\n'.join(bad))

    def unused(self):
        return [row for row in self._listed if row not in self._used]

    def _compare(self, form):
        options = dict(form.options)
        if self._tools and 'tools' in options:
            options['order'] = options['tools']
        theirs, ours = arranged(
            options,
            self._theirs[form.command, form.name],
            self._ours[form.command, form.name],
        )
        if theirs == ours:
            return 'same', ''
        rows = [
            row
            for row in self._listed
            if row.command in ('*', form.command) and row.form in ('*', form.name)
        ]

        def unlisted(lines):
            left = []
            for line in lines:
                matching = [row for row in rows if row.lines.fullmatch(line)]
                self._used.update(matching)
                if not matching:
                    left.append(line)
            return left

        if unlisted(theirs) == unlisted(ours):
            return 'listed', ''
        return 'MISMATCH', difference(unlisted(theirs), unlisted(ours))


def arranged(options, theirs, ours):
    """Filters and sorts both outputs according to the form's options."""
    if options.get('keys') == 'common':

        def key(line):
            return KEY_AND_VALUE.match(line) and line.split('=')[0].strip()

        common = {key(line) for line in theirs} & {key(line) for line in ours}
        theirs, ours = ([line for line in lines if key(line) in common] for lines in (theirs, ours))
    if options.get('order') == 'any' or 'keys' in options:
        return sorted(theirs), sorted(ours)
    return theirs, ours


def difference(theirs, ours):
    return '\n'.join(list(difflib.unified_diff(theirs, ours, 'Apache', 'OrbitMQ', lineterm='', n=1))[:60])
