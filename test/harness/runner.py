# SPDX-License-Identifier: Apache-2.0
"""Runs functions as unittest cases, and reports them in the format that test/test_counts.py reads."""

import contextlib
import sys
import tempfile
import textwrap
import threading
import time
import traceback
import unittest

from .sandbox import Sandbox

CASES = []


def case(function):
    """Adds a function to CASES, unless its script was only imported by the one that is running."""
    if function.__module__ == "__main__":
        CASES.append(function)
    return function


def _describe(error):
    """The message comes first, because test/failure_reasons.py shows only the first lines of a failure."""
    kind = "" if isinstance(error, AssertionError) else f"{type(error).__name__}: "
    stderr = getattr(error, "stderr", None) or ""
    frames = [frame for frame in traceback.extract_tb(error.__traceback__)
              if frame.filename not in (__file__, unittest.case.__file__)]
    return f"{kind}{error} {stderr}".rstrip(), textwrap.indent("".join(traceback.format_list(frames)), "    ")


class _Result(unittest.TestResult):
    """`problem` is the message and the stack of a case that did not pass."""

    problem = None

    def addError(self, test, err):
        self.problem = _describe(err[1])

    addFailure = addError

    def addSkip(self, test, reason):
        self.problem = f"a case must not be skipped: {reason}", ""


class Report:
    """Runs cases and counts them. With `quiet`, it prints only those that fail. Thread-safe."""

    def __init__(self, quiet=False):
        self.passed, self.failed = 0, []
        self._quiet, self._lock = quiet, threading.Lock()

    def case(self, name, function, *arguments):
        """Runs one case; returns whether it passed."""
        began, result = time.monotonic(), _Result()
        unittest.FunctionTestCase(lambda: function(*arguments)).run(result)
        if result.problem:
            self._fail(name, *result.problem)
            return False
        with self._lock:
            self.passed += 1
            if not self._quiet:
                print(f"ok      {name} ({time.monotonic() - began:.1f} s)", flush=True)
        return True

    def expect(self, name, ok, problem=""):
        """Counts a case whose outcome is already known."""
        if ok:
            self.case(name, lambda: None)
        else:
            self._fail(name, problem, "")

    def expect_none(self, name, problems):
        """Counts one case for a rule, however many files it has checked. `problems` has a text for each."""
        self.expect(name, not problems, "".join(f"\n  {problem}" for problem in problems))

    @contextlib.contextmanager
    def guard(self, name):
        """For the work around the cases: an error ends the block and counts as a failed case."""
        try:
            yield
        except Exception as error:
            self._fail(name, *_describe(error))

    def _fail(self, name, message, stack):
        with self._lock:
            self.failed.append(f"{name}: {message}" if message else name)
            print(f"FAILED  {self.failed[-1]}\n{stack}", end="", flush=True)

    def finish(self):
        """Prints the totals; returns the exit code. Running no case is a failure."""
        # Repeat the failures, because only the tail of a long log may be available.
        for failure in () if self._quiet else self.failed:
            print("failed: " + failure[:1500])
        print(f"{self.passed} passed, {len(self.failed)} failed", flush=True)
        return 1 if self.failed or not self.passed else 0


@contextlib.contextmanager
def _temporary(new_sandbox):
    # A namespace's mounts and leftover processes can prevent the removal; see isolate().
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as workdir:
        with contextlib.closing(new_sandbox(workdir)) as sandbox:
            yield sandbox


def _select(cases, names):
    if not isinstance(cases, dict):
        cases = {function.__name__: function for function in cases}
    if unknown := set(names) - set(cases):
        sys.exit(f"error: unknown case {', '.join(sorted(unknown))}; choose from {', '.join(cases)}")
    return [(name, function) for name, function in cases.items() if not names or name in names]


def run_cases(new_sandbox=Sandbox, names=(), cases=CASES):
    """Calls each case with its own `new_sandbox(workdir)`, which it then closes; returns the exit code.

    `cases` is a list of functions, or maps names to functions. `names` selects some of them.
    """
    def run(function):
        with _temporary(new_sandbox) as sandbox:
            function(sandbox)

    report = Report()
    for name, function in _select(cases, names):
        report.case(name, run, function)
    return report.finish()


def run_in_order(prepare, new_sandbox=Sandbox, names=(), cases=CASES):
    """Like run_cases(), but the cases share one sandbox. `prepare(sandbox)` returns their arguments."""
    report, selected = Report(), _select(cases, names)
    with report.guard("setup"), _temporary(new_sandbox) as sandbox:
        arguments = prepare(sandbox)
        for name, function in selected:
            report.case(name, function, *arguments)
    return report.finish()
