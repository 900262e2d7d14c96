#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that the vcpkg and Conan recipes match the project's version, SDK dependencies and options.

usage: recipes_test.py     The last line is `N passed, N failed`. Needs neither vcpkg nor Conan.
"""

import ast
import json
import pathlib
import re
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Report

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent

# Maps a pkg-config or find_package name to its vcpkg and Conan name (currently the same for both).
PORTS = {"openssl": "openssl", "zlib": "zlib", "libevent": "libevent",
         "liblz4": "lz4", "libzstd": "zstd", "libdeflate": "libdeflate", "RapidJSON": "rapidjson"}


def read(path):
    """Reads a file relative to the project root."""
    return (ROOT / path).read_text()


def required_ports():
    """Returns the ports that cmake/OrbitmqDependencies.cmake requires for an SDK-only build."""
    text = read("cmake/OrbitmqDependencies.cmake").split("if(NOT ORBITMQ_SDK_ONLY)")[0]
    found = re.findall(r"find_package\((\w+)", text)
    names = {name.lower() if name in ("OpenSSL", "ZLIB") else name for name in found}
    names -= {"Threads", "PkgConfig"}
    for modules in re.findall(r"pkg_check_modules\(\w+ IMPORTED_TARGET ([^)]+)\)", text):
        names |= set(modules.split())
    linked = set(re.search(r"set\(ORBITMQ_SDK_PACKAGES ([^)]+)\)", text)[1].split())
    assert names - {"RapidJSON"} == linked, f"ORBITMQ_SDK_PACKAGES has {linked}, expected {names}"
    unknown = names - PORTS.keys()
    assert not unknown, f"add {unknown} to PORTS and to the vcpkg and Conan recipes"
    return {PORTS[name] for name in names}


def assert_equal(found, expected):
    assert found == expected, f"the recipe has {found}, the project has {expected}"


def conan_calls(name):
    """The first argument of each call self.NAME("...") in the recipe."""
    calls = [node for node in ast.walk(ast.parse(read("conanfile.py"))) if isinstance(node, ast.Call)]
    return [node.args[0].value for node in calls if getattr(node.func, "attr", "") == name]


def vcpkg_version():
    """vcpkg requires a literal version."""
    assert_equal(json.loads(read("distribution/vcpkg/orbitmq/vcpkg.json"))["version"],
                 re.search(r"project\(OrbitMQ VERSION ([0-9.]+)", read("CMakeLists.txt"))[1])


def conan_version():
    """The Conan recipe reads the version from CMakeLists.txt."""
    pattern = next(node.args[0].value for node in ast.walk(ast.parse(read("conanfile.py")))
                   if isinstance(node, ast.Call) and getattr(node.func, "attr", "") == "search")
    assert re.search(pattern, read("CMakeLists.txt")), f"{pattern} does not find the version"


def vcpkg_dependencies():
    """Host dependencies are vcpkg's own helper scripts and are ignored."""
    listed = json.loads(read("distribution/vcpkg/orbitmq/vcpkg.json"))["dependencies"]
    listed = [{"name": port} if isinstance(port, str) else port for port in listed]
    assert_equal({port["name"] for port in listed if not port.get("host")}, required_ports())


def conan_dependencies():
    """Conan references have the form NAME/VERSION."""
    assert_equal({reference.split("/")[0] for reference in conan_calls("requires")}, required_ports())


def options():
    """Every option that a recipe sets exists in CMakeLists.txt."""
    known = set(re.findall(r"^option\((\w+)", read("CMakeLists.txt"), re.MULTILINE))
    for path in ("conanfile.py", "distribution/vcpkg/orbitmq/portfile.cmake"):
        used = set(re.findall(r'(?:-D|")(ORBITMQ_\w+)', read(path)))
        used.discard("ORBITMQ_USES_LIBCXX")  # A macro for applications.
        assert used and used <= known, f"{path} sets {used or 'nothing'}, options are {known}"


def main():
    report = Report()
    for case in (vcpkg_version, conan_version, vcpkg_dependencies, conan_dependencies, options):
        report.case(case.__name__, case)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
