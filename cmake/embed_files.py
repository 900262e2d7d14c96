#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Generates the C++ source that compiles files into a program.

usage: embed_files.py OUTPUT HEADER NAMESPACE NAME=PATH...

HEADER declares Asset and Assets() in NAMESPACE.
"""

import pathlib
import sys

BYTES_PER_LINE = 100


def literal(content):
    """Returns adjacent string literals with these bytes. Octal escapes cannot absorb the next character."""
    def escaped(byte):
        return chr(byte) if 32 <= byte < 127 and chr(byte) not in '"\\?' else f"\\{byte:03o}"

    lines = (content[start:start + BYTES_PER_LINE] for start in range(0, len(content), BYTES_PER_LINE))
    return "\n".join('"' + "".join(map(escaped, line)) + '"' for line in lines) or '""'


def main():
    output, header, namespace, *files = sys.argv[1:]
    entries = []
    for argument in files:
        name, path = argument.split("=", 1)
        content = pathlib.Path(path).read_bytes()
        entries.append(f'{{"{name}", {{{literal(content)}, {len(content)}}}}},\n')
    pathlib.Path(output).write_text(
        f'#include "{header}"\n'
        f"namespace {namespace} {{\n"
        f"constexpr Asset kAssets[] = {{\n{''.join(entries)}}};\n"
        "std::span<const Asset> Assets() { return kAssets; }\n"
        "}\n", "ascii")


if __name__ == "__main__":
    main()
