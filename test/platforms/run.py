#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Builds and installs the SDK alone for each supported platform, and runs applications against a broker.

docs/internals/testing/installation.md describes the checks. The last line is `N passed, N failed`.
"""

import argparse
import contextlib
import dataclasses
import os
import pathlib
import re
import shutil
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test"))

from harness.certificates import make_certificates  # noqa: E402
from harness.runner import Report  # noqa: E402
from harness.sandbox import Sandbox  # noqa: E402
from toolchains import ZigToolchain, cmake_build, run  # noqa: E402
from windows import wine_cases  # noqa: E402

TIMEOUT = 120
SCENARIOS = ("round_trip", "tls", "offset_file", "fork", "thread_exit")


@dataclasses.dataclass
class Platform:
    """Has either the CMake settings of a host compiler, or a target for Zig."""

    settings: tuple = ()
    target: str = ""
    linkages: tuple = ("shared", "static")  # Both are always linked. These can also run on the host.
    thread_exit: bool = False  # Whether a callback may call pthread_exit.
    unit_tests: bool = False


PLATFORMS = {
    "gcc11": Platform(("CMAKE_C_COMPILER=gcc-11", "CMAKE_CXX_COMPILER=g++-11"), thread_exit=True),
    "portable": Platform(("CMAKE_C_COMPILER=clang-16", "CMAKE_CXX_COMPILER=clang++-16",
                          "CMAKE_CXX_FLAGS=-stdlib=libc++ -DORBITMQ_LINUX_IO=0"), unit_tests=True),
    "glibc228": Platform(target=f"{os.uname().machine}-linux-gnu.2.28"),
    "musl": Platform(target=f"{os.uname().machine}-linux-musl", linkages=("static",), thread_exit=True),
    "macos": Platform(target="aarch64-macos.13.3", linkages=()),
    "windows": Platform(target=wine_cases.release.TARGET),
}


def build(platform, directory, jobs):
    """Creates the installation `prefix` and the applications in `programs`."""
    prefix = directory / "prefix"
    if "windows" in platform.target:
        settings = wine_cases.release.build(directory, jobs)
    else:
        settings = build_sdk(platform, directory, jobs)
    cmake_build(ROOT / "test/platforms/programs", directory / "programs", [
        *settings, f"SDK_PREFIX={prefix}", f"SDK_TREE={directory / 'sdk' if platform.unit_tests else ''}"],
        jobs)


def build_sdk(platform, directory, jobs):
    """Returns the CMake settings that select the toolchain."""
    settings = list(platform.settings) or ZigToolchain(directory.parent, platform.target, jobs).provide()
    prefix = directory / "prefix"
    # A missing function must fail the link instead of the application. Apple's linker does that by default.
    strict = [] if "macos" in platform.target else ["CMAKE_SHARED_LINKER_FLAGS=-Wl,-z,defs"]
    cmake_build(ROOT, directory / "sdk", [
        *settings, *strict, "ORBITMQ_SDK_ONLY=ON", "ORBITMQ_WERROR=ON", "ORBITMQ_UNITE=64",
        f"CMAKE_INSTALL_PREFIX={prefix}"], jobs, ["sdk", "rocketmq"])
    shutil.rmtree(prefix, ignore_errors=True)
    for component in ("sdk", "rocketmq"):
        run("cmake", "--install", directory / "sdk", "--component", component)
    return settings


def imports(directory):
    """The undefined symbols of the installed shared libraries."""
    suffix, options = ("dylib", []) if directory.name == "macos" else ("so", ["--dynamic"])
    return run("llvm-nm", "--undefined-only", *options, f"liborbitmq.{suffix}", f"librocketmq.{suffix}",
               cwd=directory / "prefix/lib")


def needs_no_newer_glibc(directory):
    newest = max(map(int, re.findall(r"@GLIBC_2\.(\d+)", imports(directory))))
    assert newest <= 28, f"a library needs glibc 2.{newest}"


def uses_no_linux_io(directory):
    found = re.findall(r"\b(eventfd|timerfd_create|accept4|sem_clockwait|pipe)\b", imports(directory))
    assert set(found) == {"pipe"}, found


def rejects_libstdcxx(directory):
    flags = run("pkg-config", "--cflags", directory / "prefix/lib/pkgconfig/orbitmq-client.pc").split()
    output = run("sh", "-c", '! g++ "$@"', "sh", "-std=c++20", "-fsyntax-only", *flags,
                 ROOT / "example/tls.cc")
    assert "OrbitMQ was built with libc++" in output, output


def uses_apples_calls(directory):
    missing = {"_kqueue", "_pthread_cond_timedwait_relative_np"} - set(imports(directory).split())
    assert not missing, missing


def passes_unit_tests(directory):
    output = run(directory / "programs/unit_tests", "--gtest_brief=1", timeout=TIMEOUT)
    assert re.search(r"PASSED  \] [1-9]", output), output


LIBRARY_CHECKS = {
    "portable": (uses_no_linux_io, rejects_libstdcxx, passes_unit_tests),
    "glibc228": (needs_no_newer_glibc,),
    "macos": (uses_apples_calls,),
}


def run_applications(report, name, programs, servers):
    with tempfile.TemporaryDirectory() as workdir, contextlib.closing(
            Sandbox(workdir, (str(servers / "mqnamesrv"), str(servers / "mqbroker"), None))) as sandbox:
        make_certificates(f"{workdir}/tls")
        tls = ["tls.server.mode=permissive", f"tls.server.certPath={workdir}/tls/server.pem",
               f"tls.server.keyPath={workdir}/tls/server.key"]
        _, namesrv = sandbox.namesrv(settings=tls)
        sandbox.broker(namesrv, settings=tls)

        def succeeds(program, *arguments):
            # A host name involves the resolver's threads.
            run(programs / program, namesrv.replace("127.0.0.1", "localhost"), *arguments, cwd=workdir,
                env={**os.environ, "HOME": workdir}, timeout=TIMEOUT)

        platform = PLATFORMS[name]
        for linkage in platform.linkages:
            for scenario in SCENARIOS:
                if scenario != "thread_exit" or platform.thread_exit:
                    report.case(f"{name}: {scenario}, {linkage}", succeeds, f"application_{linkage}",
                                scenario)
            report.case(f"{name}: librocketmq from C++11, {linkage}", succeeds, f"cpp11_{linkage}")
        if "shared" in platform.linkages:
            report.case(f"{name}: librocketmq", succeeds, "rocketmq_shared")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--servers", type=pathlib.Path, default=ROOT / "build/release/bin", metavar="DIR",
                        help="the directory of mqnamesrv and mqbroker (default: build/release/bin)")
    parser.add_argument("--work", type=pathlib.Path, default=ROOT / "build/platforms", metavar="DIR",
                        help="keeps the toolchains and build trees between runs (default: build/platforms)")
    parser.add_argument("-j", "--jobs", type=int, default=os.cpu_count(), help="parallel compilers")
    parser.add_argument("platform", nargs="*", help=f"any of {', '.join(PLATFORMS)} (default: all)")
    arguments = parser.parse_args()
    names = arguments.platform or list(PLATFORMS)
    for name in names:
        if name not in PLATFORMS:
            parser.error(f"unknown platform {name}; choose from {', '.join(PLATFORMS)}")
        if PLATFORMS[name].linkages and not (arguments.servers / "mqbroker").exists():
            parser.error(f"there is no mqbroker in {arguments.servers}; build it, or pass --servers")
    report = Report()
    for name in names:
        directory = arguments.work.resolve() / name
        if not report.case(f"{name}: build", build, PLATFORMS[name], directory, arguments.jobs):
            continue
        for check in LIBRARY_CHECKS.get(name, ()):
            report.case(f"{name}: {check.__name__}", check, directory)
        if name == "windows":
            with report.guard(f"{name}: Wine"):
                wine_cases.run_all(report, directory, arguments.servers.resolve())
        elif PLATFORMS[name].linkages:
            with report.guard(f"{name}: servers"):
                run_applications(report, name, directory / "programs", arguments.servers.resolve())
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
