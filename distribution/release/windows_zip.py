#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Cross-compiles the SDK for Windows, and packs the C API into the release's zip. Prints the zip's path."""

import argparse
import os
import pathlib
import re
import shutil
import sys
import zipfile

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2] / "test"))
sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2] / "test/platforms"))

from toolchains import ZigToolchain, cmake_build, run

SOURCE = pathlib.Path(__file__).resolve().parents[2]
TARGET = "x86_64-windows-gnu"
# The runtimes that Zig links into the DLL, by their directories in its library.
RUNTIME_LICENCES = {"libcxx": "libcxx/LICENSE.TXT", "libcxxabi": "libcxxabi/LICENSE.TXT",
                    "libunwind": "libunwind/LICENSE.TXT", "mingw-w64": "libc/mingw/COPYING",
                    "zig": "../LICENSE"}


def build(directory: pathlib.Path, jobs: int) -> list[str]:
    """Installs the SDK in directory/prefix, and keeps the toolchain in the parent directory.

    Returns the CMake settings that select the toolchain.
    """
    settings: list[str] = ZigToolchain(directory.parent, TARGET, jobs).provide()
    cmake_build(SOURCE, directory / "sdk", [
        *settings, "ORBITMQ_SDK_ONLY=ON", "ORBITMQ_WERROR=ON", "ORBITMQ_UNITE=64", "CMAKE_BUILD_TYPE=Release",
        f"CMAKE_CXX_FLAGS_RELEASE=-O2 -DNDEBUG -ffile-prefix-map={SOURCE}=.",
        f"CMAKE_INSTALL_PREFIX={directory / 'prefix'}"], jobs, ["sdk", "rocketmq"])
    shutil.rmtree(directory / "prefix", ignore_errors=True)
    for component in ("sdk", "rocketmq"):
        run("cmake", "--install", directory / "sdk", "--component", component)
    return settings


def third_party_files(work: pathlib.Path) -> dict[str, bytes]:
    """Returns the licences of the code in the DLL, and the versions of its libraries."""
    sources = work / "toolchains" / TARGET / "sources"
    licences = {path.stem: path for path in sources.glob("*.copyright")}
    licences["rapidjson"] = pathlib.Path("/usr/share/doc/rapidjson-dev/copyright")
    licences |= {name: work / "zig/ziglang/lib" / path for name, path in RUNTIME_LICENCES.items()}
    versions = {path.stem: re.findall(r"^Version: (.*)", path.read_text(), re.M)[0]
                for path in sources.glob("*.dsc")}
    versions["rapidjson"] = run("dpkg-query", "--show", "--showformat=${Version}", "rapidjson-dev")
    versions["zig"] = run(work / "zig/ziglang/zig", "version").strip()
    files = {f"third-party/{name}.txt": path.read_bytes() for name, path in licences.items()}
    listing = "".join(f"{name} {version}\n" for name, version in sorted(versions.items()))
    return files | {"third-party/versions.txt": listing.encode()}


def pack(directory: pathlib.Path, output: pathlib.Path) -> pathlib.Path:
    """The C++ headers are left out, because they need the standard library that built the DLL."""
    version = re.findall(r"^project\(OrbitMQ VERSION (\S+)", (SOURCE / "CMakeLists.txt").read_text(), re.M)[0]
    paths = {"bin/rocketmq.dll": directory / "prefix/bin/rocketmq.dll",
             "lib/rocketmq.lib": directory / "prefix/lib/librocketmq.dll.a", "LICENSE": SOURCE / "LICENSE"}
    paths |= {f"include/rocketmq/{path.name}": path for path in SOURCE.glob("client/c/include/rocketmq/*.h")}
    files = {name: path.read_bytes() for name, path in paths.items()} | third_party_files(directory.parent)
    output.mkdir(parents=True, exist_ok=True)
    target = output / f"orbitmq-{version}-c-api-windows-amd64.zip"
    with zipfile.ZipFile(target, "w") as archive:
        for name, content in sorted(files.items()):
            entry = zipfile.ZipInfo(f"{target.stem}/{name}")  # It has a fixed time.
            entry.external_attr = 0o644 << 16
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return target


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work", type=pathlib.Path, help="the directory for the toolchain and the build")
    parser.add_argument("output", type=pathlib.Path, help="the directory to write to")
    arguments = parser.parse_args()
    directory = arguments.work.resolve() / "windows"
    build(directory, int(os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL") or os.process_cpu_count() or 1))
    print(pack(directory, arguments.output))


if __name__ == "__main__":
    main()
