#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs clang-format on every C++ file."""

import pathlib
import re
import shutil
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Report

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
# The version is pinned because versions format the same settings differently.
PROGRAM = "clang-format-14"


def sources():
    """Returns the C++ files that are tracked, or untracked but not ignored."""
    listing = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--",
                              "*.cc", "*.h"], cwd=ROOT, capture_output=True, text=True, check=True).stdout
    return [name for name in sorted(set(listing.split("\0")) - {""}) if (ROOT / name).is_file()]


def unformatted(program, names):
    """Returns the files that clang-format would change."""
    result = subprocess.run([program, "--dry-run", *names], cwd=ROOT, capture_output=True, text=True,
                            check=False)
    if result.returncode:
        sys.exit(f"error: {PROGRAM} cannot read the files:\n{result.stderr}")
    return set(re.findall(r"^(.+?):\d+:\d+: warning: code should be clang-formatted", result.stderr, re.M))


def main():
    program = shutil.which(PROGRAM)
    if not program:
        sys.exit(f"error: {PROGRAM} not found; ./test.sh installs it, or run: apt-get install {PROGRAM}")
    names = sources()
    if not names:
        sys.exit("error: git lists no C++ file")
    misformatted = unformatted(program, names)
    report = Report(quiet=True)
    report.expect_none("all files are formatted",
                       [f"run {PROGRAM} -i {name}" for name in sorted(misformatted)])
    sample = subprocess.run([program, "--assume-filename=sample.cc"], cwd=ROOT, input="int  a ;\n",
                             capture_output=True, text=True, check=True).stdout
    report.expect("a deliberately misformatted line is fixed", sample == "int a;\n", repr(sample))
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
