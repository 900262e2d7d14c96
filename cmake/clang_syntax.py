#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks every translation unit of ours with Clang's front end, warnings as errors.

usage: clang_syntax.py BUILD_DIR [PATH_PREFIX...]

Reads BUILD_DIR/compile_commands.json (a configured tree is enough, nothing needs to be built) and runs
`clang++ -fsyntax-only` on each file below the given prefixes, or on all of them.

Headers that many files of a folder include are parsed once for them. Each file gets only what it includes
itself, so that a forgotten include is found.
"""

import collections
import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

import shared_includes

# What only GCC knows, what would write files, and the precompiled headers (each source must do without).
DROPPED = {"-c", "-Wshadow=local", "-Wno-restrict", "-Wno-maybe-uninitialized", "-Winvalid-pch",
           "-Wno-subobject-linkage"}
DROPPED_WITH_VALUE = {"-o", "-MF", "-MT", "-MQ", "-include"}
# What makes no difference to a check, but would need a precompiled header of its own.
DROPPED_PREFIXES = ("-fsanitize", "-M", "-fuse-ld", "-O", "-g", "-fPI")
COMPILER = re.compile(r"(^|-)(clang|g|c)\+\+(-\d+)?$")
ADDED = ["-Werror", "-Wno-unused-command-line-argument"]
# The templates that these headers use are instantiated once, too.
PRECOMPILE = ["-fpch-instantiate-templates", "-x", "c++-header"]
HUGE_PAGES = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}


def clang_words(entry):
    """The clang++ command line for one entry of compile_commands.json, without the file."""
    words = shlex.split(entry["command"]) if "command" in entry else list(entry["arguments"])
    while not COMPILER.search(pathlib.Path(words[0]).name):
        words.pop(0)  # A launcher such as ccache, and its settings.
    kept = []
    skip = False
    for word in words[1:]:
        if skip:
            skip = False
        elif word in DROPPED_WITH_VALUE:
            skip = True
        elif word not in DROPPED and word != entry["file"] and not word.startswith(DROPPED_PREFIXES):
            kept.append(word)
    return [os.environ.get("CLANGXX", "clang++"), *kept, *ADDED]


def run_clang(words, folder):
    """None, or what clang said."""
    try:
        result = subprocess.run(words, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                                env=os.environ | HUGE_PAGES, check=False)
    except OSError as error:
        return f"cannot run clang++: {error}\n"
    return None if result.returncode == 0 else result.stderr


def check(group):
    """Checks files of one folder and the same flags; returns [(file, None or what clang said)]."""
    words, shared, entries = group
    folder = entries[0]["directory"]
    with tempfile.TemporaryDirectory() as scratch:
        header, precompiled = pathlib.Path(scratch) / "shared.h", f"{scratch}/shared.pch"
        header.write_text(shared_includes.header_text(shared))
        # A header with a warning is not precompiled: the files that include it will tell.
        if shared and run_clang([*words, *PRECOMPILE, str(header), "-o", precompiled], folder) is None:
            words = [*words, "-include-pch", precompiled]
        return [(entry["file"], run_clang([*words, "-fsyntax-only", entry["file"]], folder))
                for entry in entries]


def grouped(entries):
    """Divides entries of compile_commands.json into groups for check(), the largest first."""
    alike = collections.defaultdict(list)
    for entry in entries:
        alike[(pathlib.Path(entry["file"]).parent, *clang_words(entry))].append(entry)
    groups = []
    for (_, *words), members in alike.items():
        folders = tuple(pathlib.Path(word[2:]) for word in words if word.startswith("-I"))
        by_path = {pathlib.Path(entry["file"]): entry for entry in members}
        includes = {path: shared_includes.own_includes(path, folders) for path in by_path}
        groups += [(words, shared, [by_path[path] for path in paths])
                   for shared, paths in shared_includes.share(includes)]
    return sorted(groups, key=lambda group: -len(group[2]))


def main():
    """Checks all chosen files in parallel and prints what failed."""
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    root = pathlib.Path(__file__).resolve().parent.parent
    table = pathlib.Path(sys.argv[1]) / "compile_commands.json"
    if not (table.parent / "CMakeCache.txt").exists():
        sys.exit(f"error: {table.parent} is not configured; for example: cmake --preset release")
    prefixes = sys.argv[2:]
    entries = {}
    # CMake writes no table while no target has a source file.
    for entry in json.loads(table.read_text()) if table.exists() else []:
        path = os.path.relpath(entry["file"], root)
        if path.startswith("build/"):
            continue  # The precompiled headers themselves.
        if not prefixes or path.startswith(tuple(prefixes)):
            entries[path] = entry
    failed = 0
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for results in pool.map(check, grouped(entries.values())):
            for path, problem in results:
                if problem is not None:
                    failed += 1
                    print(f"FAILED: {os.path.relpath(path, root)}\n{problem}", flush=True)
    print(f"{len(entries) - failed} files without a warning, {failed} with")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
