#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Generates unity build files, so that shared headers and templates are compiled only once.

usage: unite_sources.py SIZE < PLAN

Each line of PLAN is TARGET;DIR;SOURCE;SOURCE... Writes files in DIR that each include up to SIZE sources, and
prints a line `TARGET PATH` for each. Sources whose unnamed namespaces define the same name go into different
files, so file-local names may repeat.
"""

import math
import os
import pathlib
import re
import sys

UNNAMED = re.compile(r"^namespace \{$(.*?)^\}  // namespace$", re.MULTILINE | re.DOTALL)
# clang-format starts these declarations in column 0. Matches types, aliases, functions and variables.
LOCAL_NAME = re.compile(r"^(?:template <.*> )?(?:struct|class|enum class|enum) (\w+)"
                        r"|^using (\w+) ="
                        r"|^(?!using |namespace )[A-Za-z][^=({;]*?\b(\w+)(?:\[.*?\])* ?(?:=|\(|\{|;)",
                        re.MULTILINE)
# These may repeat.
SHARED = {"", "TEST", "TEST_F", "TEST_P", "INSTANTIATE_TEST_SUITE_P"}


def local_names(text):
    """The file-local names that this source defines."""
    names = {name for body in UNNAMED.findall(text) for found in LOCAL_NAME.findall(body) for name in found}
    return names.union(re.findall(r"^#define (\w+)", text, re.MULTILINE)) - SHARED


def grouped(sources, size):
    """Splits the sources into groups of similar size without name conflicts, keeping neighbours together."""
    count = math.ceil(len(sources) / size)
    groups = [([], set()) for _ in range(count)]
    for index, path in enumerate(sources):
        names = local_names(path.read_text())
        for members, taken in [groups[index * count // len(sources)], *groups]:
            if len(members) < size and not names & taken:
                break
        else:
            members, taken = [], set()
            groups.append((members, taken))
        members.append(path)
        taken |= names
    return [members for members, _ in groups if members]


def main():
    """Rewrites only the files that changed, to avoid needless rebuilds."""
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    for line in sys.stdin.read().splitlines():
        target, folder, *sources = line.split(";")
        os.makedirs(folder, exist_ok=True)
        for number, members in enumerate(grouped(list(map(pathlib.Path, sources)), int(sys.argv[1])), 1):
            path = pathlib.Path(folder, f"{number}_{members[0].name}")
            # Use relative paths so that the compiler cache also hits in other checkouts.
            text = "".join(f'#include "{os.path.relpath(member, folder)}"\n' for member in members)
            if not path.exists() or path.read_text() != text:
                path.write_text(text)
            print(target, path)


if __name__ == "__main__":
    main()
