#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Keeps the commands, numbers and links of README.zh-CN.md equal to those of README.md.

The last line is `N passed, N failed`.
"""

import collections
import pathlib
import re
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Report

PROJECT = pathlib.Path(__file__).resolve().parent.parent.parent
NAMES = ("README.md", "README.zh-CN.md")
CODE_BLOCK = re.compile(r"^```(\w*)\n(.*?)^```$", re.M | re.S)
NUMBER = re.compile(r"[0-9]+(?:[.,][0-9]+)*(?: (?:[KMG]iB|[mµ]s))?")
# Changes to the English page alone, which the comparison must find.
MISTAKES = [("-t demo", "-t other"), ("1 KiB", "1 MiB"), ("x86-64", "x86-32"),
            ("`hello.cc`", "`main.cc`"), ("(LICENSE)", "(NOTICE)")]


def facts_of(page):
    """Returns what a translation must keep. It may reorder a sentence, but not a table's row."""
    page = re.sub(r"<!--.*?-->", "", page)
    prose = CODE_BLOCK.sub("", page)
    facts = [re.sub(r" +# .*", "", code) for language, code in CODE_BLOCK.findall(page)
             if language != "mermaid"]
    facts += re.findall(r"`[^`]+`", prose)
    facts += [target for target in re.findall(r"\]\(([^)]+)\)", prose) if target not in NAMES]
    facts += NUMBER.findall(page)
    facts += [" | ".join(NUMBER.findall(row)) for row in re.findall(r"^\|.*", prose, re.M)]
    return collections.Counter(facts)


def differences(english, chinese):
    left, right = facts_of(english), facts_of(chinese)
    return ([f"only in {NAMES[0]}: {fact}" for fact in left - right] +
            [f"only in {NAMES[1]}: {fact}" for fact in right - left])


def main():
    report = Report(quiet=True)
    english, chinese = ((PROJECT / name).read_text("utf-8") for name in NAMES)
    for old, new in MISTAKES:
        report.expect(f"'{new}' for '{old}' is found", differences(english.replace(old, new), english), "")
    found = differences(english, chinese)
    report.expect("the translation has the same facts", not found, "\n".join(found))
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
