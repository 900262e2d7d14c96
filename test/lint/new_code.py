#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the standard linters on new code, and the type checkers on new code outside test/.

A file is new unless test/lint/older_files.txt lists it. The first run installs the checkers in build/linters.
"""

import argparse
import concurrent.futures
import itertools
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Collection, Iterator

sys.path.insert(1, f"{sys.path[0]}/..")

import tree
from harness.downloads import install

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
SETTINGS = HERE / "linters"
OLDER_FILES = "test/lint/older_files.txt"
COMPILE_COMMANDS = "build/release/compile_commands.json"

# The versions are pinned because each release finds more.
CLANG_TIDY = "clang-tidy-22"
PYTHON_PACKAGES = ("ruff==0.17.9", "mypy==2.5.0")
NODE_PACKAGES = ("eslint@10.17.0", "@eslint/js@10.0.1", "globals@17.16.0", "typescript@7.1.2",
                 "@types/node@26.6.13")
PYTHON_PREFIX = ROOT / "build/linters/python"
NODE_MODULES = ROOT / "build/linters/node/node_modules"

LANGUAGES = {".cc": "C++", ".cpp": "C++", ".h": "C++", ".py": "Python", ".js": "JavaScript",
             ".cjs": "JavaScript", ".mjs": "JavaScript"}
BROWSER_FOLDER = "tools/console/web/"
# For files with "windows" in their path. MinGW lacks the libraries' headers, and the host's will do except
# for libevent's configuration.
WINDOWS_FLAGS = ["--target=x86_64-w64-mingw32", "-std=c++20", "-DWIN32_LEAN_AND_MEAN", "-DNOMINMAX",
                 "-idirafter/usr/include", f"-idirafter/usr/include/{os.uname().machine}-linux-gnu",
                 "-DEVENT2_EVENT_CONFIG_H_INCLUDED_", "-DEVENT__HAVE_STDINT_H", "-DEVENT__SIZEOF_SIZE_T=8"]


def language(path: str, text: str) -> str | None:
    suffix = pathlib.PurePath(path).suffix
    return "Python" if not suffix and re.match(r"#!.*python", text) else LANGUAGES.get(suffix)


def grouped(paths: Collection[str], key: Callable[[str], str]) -> list[list[str]]:
    return [list(group) for _, group in itertools.groupby(sorted(paths, key=key), key)]


def findings(folder: pathlib.Path, *command: object, **variables: object) -> str:
    """Returns the output of a checker that fails, or nothing."""
    environment = os.environ | {name: str(value) for name, value in variables.items()}
    result = subprocess.run(list(map(str, command)), cwd=folder, env=environment, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    return (result.stdout or f"exit status {result.returncode}\n") if result.returncode else ""


def run_python_checker(folder: pathlib.Path, *command: object) -> str:
    install(PYTHON_PREFIX, [sys.executable, "-m", "pip", "install", "-q", "--only-binary=:all:",
                            "--root-user-action=ignore", "--target", str(PYTHON_PREFIX), *PYTHON_PACKAGES])
    return findings(folder, sys.executable, "-P", "-m", *command, PYTHONPATH=PYTHON_PREFIX)


def run_node_checker(folder: pathlib.Path, program: str, *arguments: object) -> str:
    install(NODE_MODULES.parent, ["npm", "install", "--prefix", str(NODE_MODULES.parent), "--ignore-scripts",
                                  "--no-audit", "--no-fund", "--loglevel=error", *NODE_PACKAGES])
    return findings(folder, NODE_MODULES / ".bin" / program, *arguments, NODE_PATH=NODE_MODULES)


def translation_units(root: pathlib.Path, paths: list[str]) -> Iterator[tuple[list[str], list[str]]]:
    """Yields groups of files with their compiler flags.

    Most of clang-tidy's time goes into shared headers. So sources are grouped as in the build's unity files,
    where their local names cannot clash, and headers by module.
    """
    commands = {pathlib.Path(entry["file"]): shlex.split(entry["command"])
                for entry in json.loads((root / COMPILE_COMMANDS).read_text())}
    every_word = sorted(set(itertools.chain(*commands.values())))
    includes = [word for word in every_word if word.startswith("-I")]
    windows = [path for path in paths if "windows" in path]
    yield from (([path], [*includes, *WINDOWS_FLAGS]) for path in windows)
    left = {root / path: path for path in paths if path not in windows}
    for unit, words in commands.items():
        members = [unit]
        if unit.parent.name.endswith("_united"):
            members = [unit.parent / name for name in re.findall(r'"(.+)"', unit.read_text())]
        if group := [left.pop(member) for member in map(pathlib.Path.resolve, members) if member in left]:
            yield group, [*includes, *(word for word in words if word.startswith("-D"))]
    # The rest belong to no target, so they get the settings of all: headers, and separately built examples.
    flags = [*includes, *(word for word in every_word if re.match(r'-DORBITMQ_\w+="', word))]
    # A source includes its own header.
    headers = [path for path in left.values() if path.endswith(".h") and f"{path[:-2]}.cc" not in paths]
    yield from ((group, flags) for group in grouped(headers, lambda path: path.partition("/")[0]))
    yield from (([path], flags) for path in left.values() if not path.endswith(".h"))


def clang_tidy(root: pathlib.Path, paths: list[str]) -> str:
    if not shutil.which(CLANG_TIDY):
        return f"{CLANG_TIDY} not found; ./test.sh format installs it\n"
    if not (root / COMPILE_COMMANDS).exists():
        return f"{COMPILE_COMMANDS} not found; run: cmake --preset release -DORBITMQ_BUILD_TESTS=ON\n"

    def check(unit: tuple[list[str], list[str]]) -> str:
        group, flags = unit
        with tempfile.NamedTemporaryFile("w", suffix=".cc") as source:
            print(*(f'#include "{root / path}"' for path in group), sep="\n", file=source, flush=True)
            return findings(root, CLANG_TIDY, "--quiet", f"--config-file={SETTINGS}/clang-tidy.yaml",
                            "--line-filter=" + json.dumps([{"name": str(root / path)} for path in paths]),
                            source.name, "--", "-std=c++23", *flags)

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return "".join(pool.map(check, translation_units(root, paths)))


def ruff(root: pathlib.Path, paths: list[str]) -> str:
    return run_python_checker(root, "ruff", "check", "--no-cache", "--config", SETTINGS / "ruff.toml", *paths)


def mypy(root: pathlib.Path, paths: list[str]) -> str:
    """Checks each directory separately, because scripts in different ones can have the same name."""
    return "".join(run_python_checker(root, "mypy", "--config-file", SETTINGS / "mypy.ini", *group)
                   for group in grouped(paths, os.path.dirname))


def eslint(root: pathlib.Path, paths: list[str]) -> str:
    return run_node_checker(root, "eslint", "--max-warnings=0", "--config", SETTINGS / "eslint.config.cjs",
                            *paths)


def tsc(root: pathlib.Path, paths: list[str]) -> str:
    """Checks copies of the files. Older modules are then absent, and whatever they export has any type."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        for path in paths:
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(root / path, folder / path)
        (folder / "absent.d.ts").write_text("declare module '*';\n")
        options = ["--allowJs", "--checkJs", "--strict", "--noEmit", "--skipLibCheck", "--target", "esnext",
                   "--module", "preserve", "--moduleDetection", "force", "absent.d.ts"]
        node = ["--lib", "esnext", "--typeRoots", str(NODE_MODULES / "@types"), "--types", "node"]
        groups = grouped(paths, lambda path: "browser" if path.startswith(BROWSER_FOLDER) else "node")
        return "".join(run_node_checker(folder, "tsc", *options, *group,
                                        *([] if group[0].startswith(BROWSER_FOLDER) else node))
                       for group in groups)


LINTERS = {"clang-tidy": ("C++", clang_tidy), "ruff": ("Python", ruff), "ESLint": ("JavaScript", eslint)}
TYPE_CHECKERS = {"mypy": ("Python", mypy), "tsc": ("JavaScript", tsc)}


def check(root: pathlib.Path, only: Collection[str] | None = None) -> Iterator[tuple[str, str]]:
    """Yields what was checked, and the findings."""
    texts = tree.read_tree(root, HERE).files
    older = set(tree.read_list(root / OLDER_FILES))
    if gone := sorted(older - texts.keys()):
        # A moved file would count as new, and its findings would bury this.
        yield OLDER_FILES, "".join(f"{path} is gone: change or delete its line\n" for path in gone)
        return
    new = {path: language(path, text) for path, text in texts.items() if path not in older}
    for name, (wanted, checker) in (LINTERS | TYPE_CHECKERS).items():
        paths = [path for path in new if new[path] == wanted]
        if name in TYPE_CHECKERS:
            paths = [path for path in paths if not path.startswith("test/")]
        if chosen := [path for path in paths if only is None or path in only]:
            # A change of types also affects the files that use them.
            yield name, checker(root, paths if name in TYPE_CHECKERS else chosen)


def changed_files(commit: str) -> list[str]:
    """Returns the files that differ from the commit, or are untracked."""
    listings = (subprocess.check_output(["git", *command], cwd=ROOT, text=True)
                for command in (("diff", "-z", "--name-only", commit, "--"),
                                ("ls-files", "-z", "--others", "--exclude-standard")))
    return "".join(listings).split("\0")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit", nargs="?",
                        help="check only what has changed since this commit, such as HEAD (default: all)")
    commit = parser.parse_args().commit
    failed = []
    try:
        for name, text in check(ROOT, changed_files(commit) if commit else None):
            print(f"{name}: failed\n{text}" if text else f"{name}: ok", flush=True)
            failed.append(bool(text))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: {error}")
    if not failed:
        print("There is no new code to check.")
    return int(any(failed))


if __name__ == "__main__":
    sys.exit(main())
