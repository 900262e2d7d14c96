#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the standard linters on new code, and the type checkers on new code outside test/.

A file is new unless test/lint/older_files.txt lists it. The first run installs the checkers in build/linters.
"""

import argparse
import collections
import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence

sys.path.insert(1, f"{sys.path[0]}/..")

import tree
from harness.downloads import install

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
SETTINGS = HERE / "linters"
OLDER_FILES = "test/lint/older_files.txt"
COMPILE_COMMANDS = "build/release/compile_commands.json"

# The versions are pinned because each release finds more.
CLANG_TIDY = "clang-tidy-19"
PYTHON_PACKAGES = ("ruff==0.17.8", "mypy==2.5.0")
NODE_PACKAGES = ("eslint@9.39.5", "@eslint/js@9.39.5", "globals@17.16.0", "typescript@5.9.3",
                 "@types/node@18.19.130")
PYTHON_PREFIX = ROOT / "build/linters/python"
NODE_MODULES = ROOT / "build/linters/node/node_modules"

LANGUAGES = {".cc": "C++", ".h": "C++", ".py": "Python", ".js": "JavaScript", ".cjs": "JavaScript",
             ".mjs": "JavaScript"}


def language(path: str, text: str) -> str | None:
    suffix = pathlib.PurePath(path).suffix
    return "Python" if not suffix and re.match(r"#!.*python", text) else LANGUAGES.get(suffix)


def findings(folder: pathlib.Path, *command: object, **variables: object) -> str:
    """Returns the output of a checker that fails, or nothing."""
    environment = os.environ | {name: str(value) for name, value in variables.items()}
    result = subprocess.run(list(map(str, command)), cwd=folder, env=environment, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    return (result.stdout or f"exit status {result.returncode}\n") if result.returncode else ""


def run_python_checker(folder: pathlib.Path, *command: object) -> str:
    install(PYTHON_PREFIX, [sys.executable, "-m", "pip", "install", "-q", "--only-binary=:all:", "--target",
                            str(PYTHON_PREFIX), *PYTHON_PACKAGES])
    return findings(folder, sys.executable, "-P", "-m", *command, PYTHONPATH=PYTHON_PREFIX)


def run_node_checker(folder: pathlib.Path, program: str, *arguments: object) -> str:
    install(NODE_MODULES.parent, ["npm", "install", "--prefix", str(NODE_MODULES.parent), "--ignore-scripts",
                                  "--no-audit", "--no-fund", "--loglevel=error", *NODE_PACKAGES])
    return findings(folder, NODE_MODULES / ".bin" / program, *arguments, NODE_PATH=NODE_MODULES)


def translation_units(root: pathlib.Path, paths: list[str]) -> Iterator[tuple[list[str], list[str]]]:
    """Yields groups of files with their compiler flags.

    Most of clang-tidy's time goes into shared headers. So sources are grouped as in the build's unity files,
    where their local names cannot clash, and all headers form one more group.
    """
    commands = {pathlib.Path(entry["file"]): shlex.split(entry["command"])
                for entry in json.loads((root / COMPILE_COMMANDS).read_text())}
    includes = sorted({word for words in commands.values() for word in words if word.startswith("-I")})
    left = {(root / path).resolve() for path in paths}
    for unit, words in commands.items():
        members = [unit]
        if unit.parent.name.endswith("_united"):
            members = [unit.parent / name for name in re.findall(r'"(.+)"', unit.read_text())]
        group = [member for member in map(pathlib.Path.resolve, members) if member in left]
        left -= set(group)
        if group:
            yield list(map(str, group)), [*includes, *(word for word in words if word.startswith("-D"))]
    if headers := sorted(str(path) for path in left if path.suffix == ".h"):
        yield headers, includes
    # Examples and other programs that have builds of their own.
    yield from (([str(path)], includes) for path in sorted(left) if path.suffix != ".h")


def clang_tidy(root: pathlib.Path, paths: list[str]) -> str:
    if not shutil.which(CLANG_TIDY):
        return f"{CLANG_TIDY} not found; ./test.sh format installs it\n"
    if not (root / COMPILE_COMMANDS).exists():
        return f"{COMPILE_COMMANDS} not found; run: cmake --preset release -DORBITMQ_BUILD_TESTS=ON\n"

    def check(unit: tuple[list[str], list[str]]) -> str:
        group, flags = unit
        with tempfile.NamedTemporaryFile("w", suffix=".cc") as source:
            print(*(f'#include "{path}"' for path in group), sep="\n", file=source, flush=True)
            return findings(root, CLANG_TIDY, "--quiet", f"--config-file={SETTINGS}/clang-tidy.yaml",
                            "--line-filter=" + json.dumps([{"name": f"/{path}"} for path in paths]),
                            source.name, "--", "-std=c++20", *flags)

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return "".join(pool.map(check, translation_units(root, paths)))


def ruff(root: pathlib.Path, paths: list[str]) -> str:
    return run_python_checker(root, "ruff", "check", "--no-cache", "--config", SETTINGS / "ruff.toml", *paths)


def mypy(root: pathlib.Path, paths: list[str]) -> str:
    """Checks each directory separately, because scripts in different ones can have the same name."""
    folders = collections.defaultdict(list)
    for path in paths:
        folders[os.path.dirname(path)].append(path)
    return "".join(run_python_checker(root, "mypy", "--config-file", SETTINGS / "mypy.ini", *group)
                   for group in folders.values())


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
        return run_node_checker(folder, "tsc", "--allowJs", "--checkJs", "--strict", "--noEmit",
                                "--skipLibCheck", "--target", "es2022", "--module", "preserve",
                                "--moduleDetection", "force", "--typeRoots", NODE_MODULES / "@types",
                                "--types", "node", "absent.d.ts", *paths)


LINTERS = {"clang-tidy": ("C++", clang_tidy), "ruff": ("Python", ruff), "ESLint": ("JavaScript", eslint)}
TYPE_CHECKERS = {"mypy": ("Python", mypy), "tsc": ("JavaScript", tsc)}


def check(root: pathlib.Path, only: Sequence[str] = ()) -> Iterator[tuple[str, str]]:
    """Yields the name and the findings of each checker that has files to check."""
    texts = tree.read_tree(root, HERE).files
    older = set(tree.read_list(root / OLDER_FILES))
    yield OLDER_FILES, "".join(f"{path} is gone: write its new path there, or delete its line\n"
                               for path in sorted(older - texts.keys()))
    new = sorted((texts.keys() - older) & set(only or texts))
    source = [path for path in new if not path.startswith("test/")]
    for checkers, candidates in ((LINTERS, new), (TYPE_CHECKERS, source)):
        for name, (wanted, checker) in checkers.items():
            if paths := [path for path in candidates if language(path, texts[path]) == wanted]:
                yield name, checker(root, paths)


def file_in_repository(text: str) -> str:
    path = pathlib.Path(text).resolve()
    if not path.is_file() or not path.is_relative_to(ROOT):
        raise argparse.ArgumentTypeError(f"'{text}' is not a file of this repository")
    return str(path.relative_to(ROOT))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", nargs="*", type=file_in_repository,
                        help="check only these files, as far as they are new (default: all new files)")
    status = 0
    for name, text in check(ROOT, parser.parse_args().file):
        print(f"{name}: failed\n{text}" if text else f"{name}: ok", flush=True)
        status |= bool(text)
    return status


if __name__ == "__main__":
    sys.exit(main())
