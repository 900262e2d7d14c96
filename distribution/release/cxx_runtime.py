#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Adds the C++ runtime of a build's compiler to the files of a Debian package, for CPack.

The tarball and the image find their runtime through this module too. Decision 0132 explains why they all
need a copy.
"""

import argparse
import json
import pathlib
import platform
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Sequence
from typing import NamedTuple

import sbom

# By soname: the name under which the linker finds the library. libgcc_s.so is only a linker script.
LINKED_AS = {"libstdc++.so.6": "libstdc++.so", "libgcc_s.so.1": "libgcc_s.so.1"}


class Library(NamedTuple):
    path: pathlib.Path
    package: sbom.Package


def run(*command: str | pathlib.Path) -> str:
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"error: {' '.join(map(str, command))} exited with {result.returncode}")
    return result.stdout


def require_patchelf() -> None:
    if not shutil.which("patchelf"):
        sys.exit("error: patchelf is missing; run: apt-get install patchelf")


def cache_value(build: pathlib.Path, name: str) -> str:
    cache = build / "CMakeCache.txt"
    found = cache.exists() and re.search(rf"^{name}:\w+=(.*)$", cache.read_text(), re.M)
    if not found:
        sys.exit(f"error: {name} is missing from {cache}; configure that build first")
    return found[1]


def distro() -> str:
    system = platform.freedesktop_os_release()
    return f"{system['ID']}-{system.get('VERSION_ID', 'unstable')}"


def conda_owner(path: pathlib.Path) -> sbom.Package | None:
    for prefix in path.parents:
        for file in sorted(prefix.glob("conda-meta/*.json")):
            record = json.loads(file.read_text())
            if str(path.relative_to(prefix)) not in record.get("files", ()):
                continue
            # Several of GCC's packages have a copy of the same text.
            licences = sorted(prefix.glob("share/licenses/*/RUNTIME.LIBRARY.EXCEPTION"))
            if not licences:
                sys.exit(f"error: {prefix}/share/licenses lacks GCC's licence; install the compiler again")
            return sbom.conda_package(record, "gcc", licences[0])
    return None


def debian_owner(path: pathlib.Path) -> sbom.Package | None:
    # dpkg lists some files under /lib, which is a link to /usr/lib.
    search = subprocess.run(["dpkg-query", "--search", path, str(path).removeprefix("/usr")],
                            capture_output=True, text=True, check=False)
    owner = re.search(r"^(\S+): /", search.stdout, re.M)
    if not owner:
        return None
    record = dict(re.findall(r"^(\w+): (.*)$", run("dpkg-query", "--status", owner[1]), re.M))
    return sbom.debian_package(record, f"/usr/share/doc/{record['Package']}/copyright", distro())


def of_compiler(compiler: Sequence[str]) -> dict[str, Library]:
    """Returns the libraries that this command links, by soname. The host's may be older."""
    libraries = {}
    for soname, name in LINKED_AS.items():
        # A compiler that lacks the file prints the bare name.
        path = pathlib.Path(run(*compiler, f"-print-file-name={name}").strip())
        if not path.is_absolute():
            sys.exit(f"error: {compiler[0]} has no {name}; use a compiler that links GCC's shared runtime")
        path = path.resolve()
        package = conda_owner(path) or debian_owner(path)
        if not package:
            sys.exit(f"error: {compiler[0]} links {path}, which belongs to no Debian or conda package, so "
                     "its version and licence are unknown; build with a compiler from Debian or conda-forge")
        libraries[soname] = Library(path, package)
    return libraries


def of_build(build: pathlib.Path) -> dict[str, Library]:
    return of_compiler(shlex.split(cache_value(build, "ORBITMQ_COMPILER_COMMAND")))


def copy(build: pathlib.Path, source: pathlib.Path, target: pathlib.Path) -> None:
    """conda-forge's libraries have debug information, and a run path that suits only their prefix."""
    target.parent.mkdir(parents=True, exist_ok=True)
    run(cache_value(build, "CMAKE_STRIP"), "--strip-unneeded", "-o", target, source)
    run("patchelf", "--set-rpath", "$ORIGIN", target)
    target.chmod(0o644)


def is_elf(path: pathlib.Path) -> bool:
    if path.is_symlink() or not path.is_file():
        return False
    with path.open("rb") as file:
        return file.read(4) == b"\x7fELF"


def add_to_package(build: pathlib.Path, prefix: pathlib.Path, name: str) -> None:
    for path in filter(is_elf, prefix.glob("bin/*")):
        run("patchelf", "--set-rpath", f"$ORIGIN/../lib/{name}", path)
    # A library uses the runtime of its process, but conda-forge's compiler adds its prefix to the run path.
    for path in filter(is_elf, prefix.glob("lib/**/*.so*")):
        run("patchelf", "--remove-rpath", path)
    if name.endswith("-dev"):
        return  # It depends on the library's package, which has the runtime.
    with (prefix / "share/doc" / name / "copyright").open("a") as notices:
        for soname, (path, package) in of_build(build).items():
            copy(build, path, prefix / "lib" / name / soname)
            notices.write(f"\nThis package contains {soname} from {package.purl}, under "
                          f"{sbom.LICENCES['gcc']}; see /usr/share/common-licenses/GPL-3 and the following:"
                          f"\n\n{pathlib.Path(package.licence_file).read_text()}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="the build directory")
    parser.add_argument("prefix", type=pathlib.Path, help="the directory that becomes the package's /usr")
    parser.add_argument("name", help="the package's name")
    args = parser.parse_args()
    require_patchelf()
    add_to_package(args.build, args.prefix, args.name)


if __name__ == "__main__":
    main()
