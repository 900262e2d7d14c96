#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks every OrbitMQ source with Clang's front end for warnings and missing includes.

usage: clang_syntax.py BUILD_DIR [PATH_PREFIX...]

Reads BUILD_DIR/compile_commands.json (a configured tree is enough, nothing needs to be built) and checks each
file below the given prefixes, or all of them.

Parsing headers is most of the work, so the sources of a target are checked in one run. Each source and each
header is a submodule there, and sees only what it includes itself (decision 0068). The precompiled standard
headers are visible to all; the lint rule standard-includes checks that they are included.
"""

import collections
import functools
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True

import unite_sources  # noqa: E402

ROOT = pathlib.Path(__file__).resolve().parent.parent
GCC_ONLY = {"-Wshadow=local", "-Wno-restrict", "-Wno-maybe-uninitialized", "-Wno-subobject-linkage"}
# Two submodules that include the same OpenSSL header each get a copy of its static functions.
ADDED = ["-Werror", "-Xclang", "-fmodules-local-submodule-visibility",
         "-Wno-modules-ambiguous-internal-linkage"]
# Not treated as submodules: tables that are included repeatedly, and headers that are not self-contained.
TEXTUAL = re.compile(r"\.def$|^spdlog/")
# C headers that lack extern "C" and are included inside an extern "C" block.
PLAIN_C = {"raft.h"}
HUGE_PAGES = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}

# files: source paths. precompiled: the text of their precompiled header.
Batch = collections.namedtuple("Batch", "files precompiled")


def words_of(entry):
    """The command line of an entry of compile_commands.json."""
    return shlex.split(entry["command"])


def clang_words(entries):
    """One command line for all entries: the union of their warnings, macros and include directories."""
    options = {}
    for entry in entries:
        words = words_of(entry)
        for word, following in zip(words, words[1:]):
            if word == "-isystem":
                options[word + following] = None
            elif word.startswith(("-W", "-D", "-I", "-std=")) and word not in GCC_ONLY:
                options[word] = None
    # An option such as -Wno-sign-conversion must come after the one that it narrows.
    ordered = sorted(options, key=lambda option: option.startswith("-Wno-"))
    return [os.environ.get("CLANGXX", "clang++-22"), *ordered, *ADDED]


def precompiled_of(entry):
    """The includes in an entry's precompiled header. An entry without one uses the libraries' header,
    because Clang cannot re-parse the standard library for each submodule."""
    words = words_of(entry)
    libraries = pathlib.Path(entry["directory"], "CMakeFiles/orbitmq_precompiled.dir/cmake_pch.hxx")
    text = pathlib.Path(words[words.index("-include") + 1] if "-include" in words else libraries).read_text()
    return "".join(re.findall(r"^#include <.*\n", text, re.MULTILINE))


def batches(entries):
    """Splits the entries into batches that are each checked in one run, largest first."""
    targets = collections.defaultdict(list)
    for entry in entries:
        target = re.search(r" -o (\S+?)\.dir/", entry["command"])[1]
        targets[target, precompiled_of(entry)].append(pathlib.Path(entry["file"]))
    found = [Batch(files, precompiled) for (_, precompiled), sources in targets.items()
             for files in unite_sources.grouped(sources, len(sources))]
    return sorted(found, key=lambda batch: -len(batch.files))


@functools.cache
def system_include_dirs(compiler):
    """The compiler's default include directories."""
    output = subprocess.run([compiler, "-x", "c++", "-E", "-v", os.devnull], capture_output=True, text=True,
                          check=False).stderr
    return [pathlib.Path(folder) for folder in re.findall(r"^ (/\S+)$", output, re.MULTILINE)]


def headers_of(files, words):
    """The headers that these files include, directly or through OrbitMQ headers."""
    folders = [pathlib.Path(word[2:]) for word in words if word.startswith("-I")]
    folders += system_include_dirs(words[0])
    seen, waiting = set(), list(files)
    while waiting:
        source = waiting.pop()
        for quote, name in re.findall(r'^# *include ([<"])([^>"]+)', source.read_text(), re.MULTILINE):
            if TEXTUAL.search(name) or source.parent.name == "openssl" and not name.startswith("openssl/"):
                continue
            searched = [source.parent, *folders] if quote == '"' else folders
            header = next((folder / name for folder in searched if (folder / name).is_file()), None)
            # OpenSSL's headers have `#pragma once`, so each that they share needs a submodule too.
            if (quote == '"' or name.startswith("openssl/")) and header is not None and header not in seen:
                waiting.append(header)
            seen.add(header)
    return sorted(seen - {None})


def joined(files):
    """One source with each file as a submodule. The text is copied, because Clang warns of unused constants
    in the main file only."""
    texts = [path.read_text() for path in files]
    # Otherwise an unnamed namespace would be visible only to the first file that opens it.
    names = {name for text in texts for name in re.findall(r"^namespace (\S+) \{$", text, re.MULTILINE)}
    parts = ["namespace {}\n", *(f"namespace {name} {{ namespace {{}} }}\n" for name in sorted(names))]
    for number, (path, text) in enumerate(zip(files, texts)):
        parts.append(f'#pragma clang module begin all.source{number}\n#pragma clang diagnostic push\n'
                     f'#line 1 "{path}"\n{text}#pragma clang diagnostic pop\n#pragma clang module end\n')
    # Templates are instantiated at the end, and need the types of every file.
    parts += [f"#pragma clang module import all.source{number}\n" for number in range(len(files))]
    return "".join(parts)


def run_clang(words):
    """Returns None on success, otherwise Clang's diagnostics."""
    try:
        result = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                                env=os.environ | HUGE_PAGES, check=False)
    except OSError as error:
        return f"cannot run Clang: {error}\n"
    return None if result.returncode == 0 else result.stderr


def check(words, files):
    """Checks files in one run. Returns None on success, otherwise Clang's diagnostics."""
    modules = [f'module header{number} {"" if path.is_relative_to(ROOT) else "[system]"} '
               f'{"[extern_c]" if path.name in PLAIN_C else ""} '
               f'{{ header "{path}" export * }}' for number, path in enumerate(headers_of(files, words))]
    modules += [f"module source{number} {{ export * }}" for number in range(len(files))]
    with tempfile.TemporaryDirectory() as scratch:
        source, table = pathlib.Path(scratch, "all.cc"), pathlib.Path(scratch, "all.modulemap")
        source.write_text(joined(files))
        table.write_text("module all {\n" + "\n".join(modules) + "\n}\n")
        return run_clang([*words, "-fmodule-name=all", f"-fmodule-map-file={table}", "-fsyntax-only", source])


def precompile(words, text, path):
    """Returns the options that put `text` before a source."""
    header, pch, mentions = (path.with_suffix(ending) for ending in (".h", ".pch", ".macros"))
    header.write_text(text)
    problem = (run_clang([*words, "-fpch-instantiate-templates", "-x", "c++-header", header, "-o", pch])
               or run_clang([*words, "-x", "c++", "-dM", "-E", header, "-o", mentions]))
    if problem:
        sys.exit(f"error: the standard headers cannot be precompiled:\n{problem}")
    # Clang loads a precompiled macro when it is first mentioned, and submodules get only those loaded before.
    macros = re.findall(r"^#define (\w+)", mentions.read_text(), re.MULTILINE)
    mentions.write_text("".join(f"#ifdef {name}\n#endif\n" for name in macros))
    return ["-include-pch", str(pch), "-include", str(mentions)]


def chosen_entries(build, prefixes):
    """An entry for each C++23 file below the prefixes. The tests of the C API use older standards."""
    table = build / "compile_commands.json"
    if not table.exists():
        sys.exit(f"error: {build} is not configured; for example: cmake --preset dev")
    entries = {}
    for entry in json.loads(table.read_text()):
        path = os.path.relpath(entry["file"], ROOT)
        if path.startswith("build/") or "-std=c++23" not in words_of(entry):
            continue
        if not prefixes or path.startswith(tuple(prefixes)):
            entries.setdefault(path, entry)
    if not entries:
        sys.exit(f"error: {table} has no matching source")
    return list(entries.values())


def main():
    """Checks all chosen files in parallel and prints the failures."""
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    entries = chosen_entries(pathlib.Path(sys.argv[1]), sys.argv[2:])
    words, work = clang_words(entries), batches(entries)
    failed = 0
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(os.cpu_count()) as pool:
        before = {text: precompile(words, text, pathlib.Path(folder, str(number)))
                  for number, text in enumerate({batch.precompiled for batch in work})}
        for problem in pool.map(lambda batch: check(words + before[batch.precompiled], batch.files), work):
            if problem is not None:
                failed += 1
                print(f"FAILED:\n{problem}", flush=True)
    print(f"{len(entries)} files in {len(work)} runs, of which {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
