#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs ShellCheck on every shell script."""

import pathlib
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Report

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
SHEBANGS = ("#!/bin/sh", "#!/usr/bin/env bash")


def scripts():
    """Yields the shell scripts that are tracked, or untracked but not ignored."""
    listing = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
                             cwd=ROOT, capture_output=True, text=True, check=True).stdout
    for name in sorted(set(listing.split("\0")) - {""}):
        path = ROOT / name
        if not path.is_file():
            continue
        with open(path, "rb") as file:
            first = file.readline(80).decode(errors="replace").rstrip()
        if name.endswith(".sh") or first in SHEBANGS:
            yield name


def check(shellcheck, name, folder):
    """Returns ShellCheck's findings. SC2317 is off because it misses functions called through `"$@"`."""
    result = subprocess.run([shellcheck, "-x", "-e", "SC2317", name], cwd=folder, capture_output=True,
                            text=True, check=False)
    return result.stdout + result.stderr if result.returncode else ""


def main():
    shellcheck = shutil.which("shellcheck")
    if not shellcheck:
        sys.exit("error: shellcheck not found; ./test.sh installs it, or run: apt-get install shellcheck")
    report = Report(quiet=True)
    with tempfile.TemporaryDirectory() as folder:
        sample = pathlib.Path(folder) / "sample.sh"
        sample.write_text("#!/bin/sh\nrm -r $1/data\n")
        report.expect("a deliberately unquoted variable is found", check(shellcheck, sample.name, folder))
    findings = [check(shellcheck, name, ROOT) for name in scripts()] or ["git lists no script"]
    report.expect_none("no script has a finding", list(filter(None, findings)))
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
