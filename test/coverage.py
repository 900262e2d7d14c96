#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Reports the line coverage of the unit tests, by product folder.

It builds the preset `coverage` with Clang and runs the tests with the label `unit`. The simulations and the
end-to-end tests are not counted, so code that only they reach shows as uncovered.
"""

import argparse
import collections
import json
import os
import pathlib
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
TREE = ROOT / "build/coverage"
PROFILE = TREE / "unit.profdata"
PRODUCT = ("common", "remoting", "store", "namesrv", "broker", "client", "tools")


def run(*args, **options):
    return subprocess.run([str(arg) for arg in args], cwd=ROOT, check=True, **options)


def measure():
    """Builds and runs the tests, and merges their profiles."""
    raw = TREE / "profiles"
    run("cmake", "--preset", "coverage", stdout=subprocess.DEVNULL)
    run("cmake", "--build", TREE, "--target", "tests_unit")
    shutil.rmtree(raw, ignore_errors=True)
    run("ctest", "--test-dir", TREE, "-L", "^unit$", "-j", os.cpu_count(), "--output-on-failure",
        env=dict(os.environ, LLVM_PROFILE_FILE=f"{raw}/%m.profraw"))
    run("llvm-profdata-22", "merge", "-sparse", "-o", PROFILE, *raw.iterdir())


def llvm_cov(command, *options):
    binaries = [f"-object={path}" for path in sorted((TREE / "test-bin").glob("*_test"))]
    first = binaries.pop().removeprefix("-object=")
    return run("llvm-cov-22", command, f"-instr-profile={PROFILE}", first, *binaries, *options, text=True,
               stdout=subprocess.PIPE, stderr=subprocess.DEVNULL).stdout


def lines_by_file():
    """Product file -> (covered lines, lines)."""
    found = {}
    for entry in json.loads(llvm_cov("export", "-summary-only"))["data"][0]["files"]:
        path = os.path.relpath(os.path.normpath(entry["filename"]), ROOT)
        if path.split("/")[0] in PRODUCT:
            found[path] = (entry["summary"]["lines"]["covered"], entry["summary"]["lines"]["count"])
    return found


def print_table(title, rows):
    print(f"\n{title:<52}{'lines':>7}{'missed':>8}{'covered':>9}")
    for name, (covered, count) in rows:
        print(f"{name:<52}{count:>7}{count - covered:>8}{100 * covered / max(count, 1):>7.1f} %")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--no-run", action="store_true", help="report on the previous run")
    parser.add_argument("--json", action="store_true", help="print the folders as JSON")
    parser.add_argument("--show", metavar="FILE", help="print this source file with its execution counts")
    arguments = parser.parse_args()
    if not arguments.no_run:
        measure()
    if arguments.show:
        print(llvm_cov("show", ROOT / arguments.show), end="")
        return
    files = lines_by_file()
    folders = collections.defaultdict(lambda: (0, 0))
    for path, (covered, count) in files.items():
        for name in (os.path.dirname(path), "total"):
            folders[name] = (folders[name][0] + covered, folders[name][1] + count)
    if arguments.json:
        print(json.dumps({name: {"covered": row[0], "lines": row[1]} for name, row in folders.items()}))
        return
    print_table("folder", sorted(folders.items()))
    worst = sorted(files.items(), key=lambda row: row[1][0] - row[1][1])
    print_table("files with the most missed lines", worst[:20])


if __name__ == "__main__":
    try:
        main()
    except (subprocess.CalledProcessError, OSError) as error:
        sys.exit(f"error: {error}\n./test.sh coverage installs the tools and measures")
