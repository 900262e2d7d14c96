# SPDX-License-Identifier: Apache-2.0
"""Runs random SQL92 conditions and properties through OrbitMQ's and Apache's filters and compares results.

Standalone usage: sql_differential.py BUILD PEERS COUNT SEED
"""

import collections
import os
import random
import subprocess
import sys

sys.path.insert(1, f'{sys.path[0]}/..')

from harness import check, servers, wire

NAMES = 'a b c A TAGS _x$1 android'.split()
SMALL = '0 1 2 3 5 7'.split()
NUMBERS = SMALL * 6 + (
    '5L 2147483647 2147483648 9007199254740993 9223372036854775807 1.0 2. .5 5.5 05.50 1e0 25E-1 1.e+1 '
    '9007199254740992.0 1.7976931348623157e308 4.9e-324 -1 -0 -2.5 +3 -2147483648'
).split()
TEXTS = ['', 'x', 'xy', 'yx', 'X', "it's", "'", ' ', '\\', '%', 'true', 'TRUE', '中文', '文', '😀', '--', '/*']
OTHER_DIGIT = '٥'
ODD_VALUES = (
    '-0.0 0.0 007 +-1 --1 - + . 1e e1 1e+ 5f 5.5D 5dd d NaN -NaN nan NaNd Infinity -Infinity inf 1e999 '
    '-1e999 1e-999 -1e-999 1e99999999999 0e99999999999 0x5 0x1p1 0X.8P+2f 0xAp-1 0xp1 0x-1p1 0x1p 0x1p9999 '
    '0x1p-9999 1_0 1,5 -2147483649 9223372036854775808 -9223372036854775808'
).split() + [' 5', '5 ', '\t5.5\n', '9' * 400, '.' + '0' * 400 + '1', OTHER_DIGIT]
JUNK = (
    '( ) , = <> < >= != == + - * ; . " \' /* -- AND OR NOT IS IN NULL BETWEEN LIKE CONTAINS 0.0 0L 007 0x1 '
    "1e999 1e-999 1e 9223372036854775808 a 1 'x' ä"
).split()
SEPARATORS = [' '] * 200 + ['', '\t', '\n', '\r\n', '\f', '/* c **/', '/**/', ' -- c\n', ' --\r']


class Cases(random.Random):
    """Generates random conditions. Each method returns a list of tokens."""

    def word(self, *words):
        word = self.choice(words)
        return (word if self.random() < 0.7 else word.lower()).split()

    def text(self):
        return ["'%s'" % self.choice(TEXTS + SMALL).replace("'", "''")]

    def operand(self, usual):
        if self.random() < 0.88:
            return [self.choice(usual)]
        return self.choice(
            (
                self.text,
                lambda: [self.choice(NAMES)],
                lambda: [self.choice(NAMES)],
                lambda: [self.choice(NUMBERS)],
                lambda: self.word('TRUE', 'FALSE', 'NULL'),
                lambda: self.word('-', '+', 'NOT') + self.operand(usual),
                lambda: ['(', *self.operand(usual), ')'],
                lambda: ['(', *self.condition(1), ')'],
            )
        )()

    def predicate(self):
        """Generates the part of a predicate after the left operand."""
        kind, negation = self.randrange(9), self.word('', 'NOT')
        if kind < 3:
            return self.word('=', '<>', '<', '<=', '>', '>=') + self.operand(NUMBERS + NAMES)
        if kind < 5:
            return self.word('=', '<>') + (self.text() if kind == 3 else self.word('TRUE', 'FALSE', 'a', 'b'))
        if kind == 5:
            return self.word('IS NULL', 'IS NOT NULL')
        if kind == 6:
            return negation + self.word('CONTAINS', 'STARTSWITH', 'ENDSWITH') + self.text()
        if kind == 7:
            low = self.operand(['0', '1', '.5', '-1'])
            return [*negation, 'BETWEEN', *low, 'and', *self.operand(NUMBERS)]
        more = [token for _ in range(self.randrange(6)) for token in (',', *self.text())]
        return [*negation, 'In', '(', *self.text(), *more, ')']

    def condition(self, depth):
        kind = self.random() if depth else 1
        if kind < 0.4:
            return self.condition(depth - 1) + self.word('AND', 'OR') + self.condition(depth - 1)
        if kind < 0.6:
            return [*self.word('', 'NOT'), '(', *self.condition(depth - 1), ')']
        tokens = self.operand(NAMES)
        for _ in range(1 if self.random() < 0.92 else self.randrange(3)):
            tokens += self.predicate()
        return tokens


def make_case(cases):
    tokens = cases.condition(cases.randrange(4))
    if cases.random() < 0.15:
        at = cases.randrange(len(tokens) + 1)
        tokens[at : at + cases.randrange(2)] = cases.choices(JUNK, k=cases.randrange(2))
    condition = ''.join(map(str.__add__, tokens, cases.choices(SEPARATORS, k=len(tokens))))
    values = cases.choice((SMALL, NUMBERS, TEXTS + SMALL, ODD_VALUES))
    return condition, wire.properties(dict(zip(cases.choices(NAMES, k=10), cases.choices(values, k=10))))


def classify(properties, ours, apache):
    """Returns the shared outcome, a known difference, or None for a mismatch.

    docs/reference/compatibility/consuming.md "Filters" lists the known differences.
    """
    if ours == apache.split()[0]:
        return ours
    if ours == 'refused' and apache.endswith(' rest'):
        return 'listed: text after the condition'
    if apache == 'refused zero':
        return 'listed: 0.0'
    if ours == 'error' and apache != 'refused' and OTHER_DIGIT in properties:
        return 'listed: digits of other scripts'
    return None


def compare(build, peers, count=100000, seed=1):
    source = Cases(seed)
    cases = [make_case(source) for _ in range(count)]
    lines = ''.join('%s %s\n' % (one.encode().hex(), other.encode().hex()) for one, other in cases)
    java = ['java', *servers.JVM, '-cp', '%s/java-peer:%s/java-5.5.0/*' % (peers, peers), 'SqlVerdicts']
    ours, apache = (
        subprocess.check_output(command, input=lines, text=True, timeout=600).splitlines()
        for command in ([os.path.join(build, 'test-bin', 'sql_verdicts')], java)
    )
    check(len(ours) == len(apache) == count, 'expected one outcome per case', len(ours), len(apache))
    kinds = collections.defaultdict(list)
    for case, one, other in zip(cases, ours, apache):
        kinds[classify(case[1], one, other)].append((*case, one, other))
    wrong = sorted(kinds.pop(None, []), key=lambda case: len(case[0]))
    print('; '.join('%s %d' % (kind, len(found)) for kind, found in sorted(kinds.items())))
    check(not wrong, '%d differences (condition, properties, OrbitMQ, Apache)' % len(wrong), *wrong[:10])
    for outcome in ('true', 'false', 'null', 'error', 'refused'):
        check(len(kinds[outcome]) > count / 20, 'too few cases have the outcome ' + outcome)


if __name__ == '__main__':
    compare(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4]))
