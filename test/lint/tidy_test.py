#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Verifies that every lint rule catches a deliberate violation, then checks the repository.

usage: tidy_test.py [--rule NAME]...   (all rules by default; the last line is `N passed, N failed`)
"""

import argparse
import collections
import pathlib
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

import document_rules  # noqa: F401  (registers its rules)
import rule_fixtures
import rules
import tree
from harness import Report

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent


def fixture_tree(files):
    """Builds a small Tree from the given files."""
    layering = tree.Layering((HERE / "layering.table").read_text())
    return tree.Tree(dict(files), layering, tree.read_list(HERE / "wire_names.txt"))


def check_rule_fixtures(report, chosen):
    """Each rule finds exactly its sample violations, and reports nothing in the valid snippets."""
    problems = []
    for run in chosen:
        cases = rule_fixtures.VIOLATIONS.get(run.rule_name, [])
        if not cases:
            problems.append(f"{run.rule_name}: rule_fixtures.py has no violation for this rule")
        for files in cases:
            violations, path = run(fixture_tree(files)), next(iter(files))
            if [violation.path for violation in violations] != [path]:
                problems.append(f"{run.rule_name}: expected one violation in {path}, got {violations}")
        for description, files in rule_fixtures.VALID_CASES:
            if violations := run(fixture_tree(files)):
                problems.append(f"{description}: false positive: {violations}")
    report.expect_none("the rules judge their samples correctly", problems)


def check_functions(report):
    """The brace parser finds the functions in tricky text, with the right lengths."""
    for text, expected in rule_fixtures.FUNCTIONS:
        found, problem = rules.cxx_text.functions(rules.cxx_text.strip(text))
        lengths = [function.last - function.first + 1 for function in found]
        report.expect(f"functions of {text!r}", problem is None and lengths == expected,
                      f"expected {expected}, got {lengths}, problem {problem}")
    for text in rule_fixtures.UNBALANCED:
        _, problem = rules.cxx_text.functions(rules.cxx_text.strip(text))
        report.expect(f"unbalanced braces are detected in {text!r}", problem is not None)


def read_ratchet():
    """Maps (rule, path) to the number of known violations."""
    known = {}
    for line in tree.read_list(HERE / "ratchet.txt"):
        name, path, count = line.split()
        known[name, path] = int(count)
    return known


def check_repository(report, chosen):
    """One test case per rule: the repository has no violation beyond those in ratchet.txt."""
    files = tree.read_tree(ROOT, HERE)
    report.expect("the repository has C++ files", files.cxx())
    known = read_ratchet()
    for run in chosen:
        violations = run(files)
        per_path = collections.Counter(violation.path for violation in violations)
        shown = [violation for violation in violations if per_path[violation.path] > known.get((run.rule_name,
                                                                                       violation.path), 0)]
        lines = "".join(f"\n  {violation.path}:{violation.line}: {violation.text}" for violation in shown)
        report.expect(run.rule_name, not shown, f"{run.__doc__}{lines}")
        for (name, path), count in known.items():
            if name == run.rule_name and per_path[path] < count:
                report.expect("ratchet.txt", False,
                              f"{name} {path} shrank from {count} to {per_path[path]}; lower the count")


def main():
    """Runs all checks."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rule", action="append", help="run only this rule", metavar="NAME",
                        choices=[run.rule_name for run in rules.RULES])
    arguments = parser.parse_args()
    chosen = [run for run in rules.RULES if not arguments.rule or run.rule_name in arguments.rule]
    report = Report(quiet=True)
    check_rule_fixtures(report, chosen)
    check_functions(report)
    check_repository(report, chosen)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
