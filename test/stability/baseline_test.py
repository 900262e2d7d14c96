#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the comparison that all checks of stable interfaces share."""

import pathlib
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

import baseline
from harness import case, run_cases


def outcome(sandbox, facts, update):
    """Compares with the baseline a, b. Returns the failure's first sentence, and the baseline afterwards."""
    path = pathlib.Path(sandbox.workdir) / "baseline.txt"
    path.write_text("a\nb\n")
    try:
        baseline.compare(path, facts, update)
    except AssertionError as error:
        return str(error).split(".")[0], path.read_text()
    return None, path.read_text()


@case
def addition_fails_until_it_is_recorded(sandbox):
    assert outcome(sandbox, ["c", "b", "a"], update=False) == ("compatible additions", "a\nb\n")
    assert outcome(sandbox, ["c", "b", "a"], update=True) == (None, "a\nb\nc\n")


@case
def removal_fails_even_in_an_update(sandbox):
    for update in (False, True):
        assert outcome(sandbox, ["a", "c"], update) == ("INCOMPATIBLE CHANGE", "a\nb\n")


if __name__ == "__main__":
    sys.exit(run_cases())
