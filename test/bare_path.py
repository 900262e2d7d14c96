# SPDX-License-Identifier: Apache-2.0
"""Builds a PATH that has only the commands of a minimal Debian and of the core suite's packages.

CI installs the packages of all suites, so without this it would not notice that a core test needs one of
them. Tested by test/lint/counts_test.py.
"""

import collections
import os
import pathlib
import re
import shutil
import subprocess
import sys

DEPS = pathlib.Path(__file__).resolve().parent.parent / "cmake/deps.sh"
COMMAND = re.compile(r"(/usr)?/s?bin/[^/]+")
PACKAGE_NAME = re.compile(r"[^\s:(]+")
# Debian's versions of these are too old, so cmake/toolchain.sh or the machine's owner has installed others.
TOOLCHAIN = ("c++", "cc", "cpp", "g++", "gcc", "gcc-ar", "gcc-nm", "gcc-ranlib", "gcov", "cmake", "cpack",
             "ctest")


def output_of(*args):
    return subprocess.run(args, check=True, capture_output=True, text=True).stdout.splitlines()


def with_dependencies(wanted):
    """Returns the installed packages that a minimal Debian has after installing the wanted ones."""
    needs, providers, pending = {}, collections.defaultdict(list), ["apt", *wanted]
    fields = "${db:Status-Status}\t${Package}\t${Priority}\t${Provides}\t${Pre-Depends},${Depends}\n"
    for line in output_of("dpkg-query", "-W", "-f", fields):
        status, package, priority, provides, depends = line.split("\t")
        if status != "installed":
            continue
        needs[package] = [[PACKAGE_NAME.search(choice)[0] for choice in group.split("|")]
                          for group in depends.split(",") if group.strip()]
        providers[package].insert(0, package)
        for name in filter(None, provides.split(",")):
            providers[PACKAGE_NAME.search(name)[0]].append(package)
        if priority == "required":  # As in debootstrap's minbase variant.
            pending.insert(0, package)
    found = set()
    while pending:
        package = pending.pop()
        if package in found or package not in needs:
            continue
        found.add(package)
        for choices in needs[package]:
            candidates = [provider for choice in choices for provider in providers[choice]]
            if not {*found, *pending}.intersection(candidates):
                pending += candidates[:1]
    return found


def core_commands():
    """Maps the name of each command to its file."""
    script = '. "$0" && orbitmq_package_set test'
    entries = [line.split() for line in output_of("bash", "-c", script, str(DEPS))]
    packages = with_dependencies(entry[-1] for entry in entries)
    # Naming a package without its architecture is ambiguous if several are installed.
    names = output_of("dpkg-query", "-W", "-f", "${binary:Package}\n", *packages)
    files = [path for path in output_of("dpkg-query", "-L", *names)
             if COMMAND.fullmatch(path) and os.path.isfile(path)]
    commands = {os.path.basename(path): path for path in files}
    # Commands such as awk belong to no package. Use the variant that the minimal system would have.
    available = set(map(os.path.realpath, files))
    for name in os.listdir("/etc/alternatives"):
        if name not in commands and shutil.which(name):
            listed = subprocess.run(["update-alternatives", "--list", name], check=False, capture_output=True,
                                    text=True).stdout.split()
            commands.update((name, path) for path in listed if os.path.realpath(path) in available)
    # The scripts accept a tool however it was installed.
    for tool, _ in (entry for entry in entries if len(entry) == 2):
        commands.setdefault(tool, shutil.which(tool))
    commands.update((tool, path) for tool in TOOLCHAIN if (path := shutil.which(tool)))
    # The python3 in PATH may be a version manager's script, which needs the rest of PATH.
    commands["python3"] = os.path.realpath(sys.executable)
    return commands


def create(folder):
    """Fills `folder` with links to the commands, and returns the value for PATH."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for name, path in core_commands().items():
        (folder / name).symlink_to(path)
    return str(folder)
