#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the amd64 tarball of `distribution/release.sh --tarball-only` on glibc 2.28 and with GCC 8.

usage: tarball_test.py [CASE...]    Needs root. The last line is `N passed, N failed`.
"""

import os
import pathlib
import re
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from containers import DISTRIBUTION, expect_failure, run
from harness import case, run_in_order, servers
from harness.downloads import install_from_conda
from interop.context import SHORT_DELAYS
from interop.suite_c_api import Cases

ROOT = DISTRIBUTION.parent
BUILD = ROOT / "build/tarball-amd64"
OLD_LOADER = BUILD / "toolchain/run"
GCC_8 = ("gxx_impl_linux-64=8.5.0", "libstdcxx-ng=8.5.0", "sysroot_linux-64=2.28")


def write_script(path, command):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    path.chmod(0o755)


class Unpacked:
    """`prefix` is the tarball, and `old` has scripts that run its programs under the loader of glibc 2.28."""

    def __init__(self, sandbox):
        self.work = pathlib.Path(sandbox.workdir)
        tarball = max(ROOT.glob("build/dist/*-amd64.tar.gz"), key=os.path.getmtime)
        run("tar", "-xzf", tarball, "-C", self.work)
        self.prefix, self.old = self.work / tarball.name.removesuffix(".tar.gz"), self.work / "old"
        for program in self.prefix.glob("bin/*"):
            write_script(self.old / "bin" / program.name, f"{OLD_LOADER} {program}")

    def files(self):
        return (path for path in self.prefix.rglob("*") if path.is_file() and not path.is_symlink())


@case
def no_file_needs_a_newer_glibc(unpacked):
    binaries = [path for path in unpacked.files() if path.read_bytes().startswith(b"\x7fELF")]
    versions = re.findall(r"Name: GLIBC_(\S+)", run("readelf", "--version-info", *binaries))
    assert max(int(version.split(".")[1]) for version in versions) <= 28, set(versions)


@case
def no_file_names_the_build_directory(unpacked):
    """OpenSSL, for example, would load its configuration from there."""
    found = [path for path in unpacked.files() if bytes(BUILD) in path.read_bytes()]
    assert not found, found


@case
def libcurl_handles_high_descriptors(unpacked):
    library, = unpacked.prefix.glob("lib/orbitmq/libcurl*")
    imported = re.findall(r" U (\w+)", run("nm", "--dynamic", library))
    assert "poll" in imported and "select" not in imported, imported


@case
def secured_replica_groups_serve_a_client(unpacked):
    run(sys.executable, ROOT / "test/e2e/generated_cluster.py", unpacked.old / "bin",
        "cluster_is_healthy_and_rotates_its_secrets")


@case
def object_storage_works(unpacked):
    run(sys.executable, ROOT / "test/s3/backup_test.py", unpacked.old / "bin", "garage", "--full",
        timeout=900)


@case
def gcc_8_program_links_librocketmq_and_catches_its_exceptions(unpacked):
    compiler = BUILD / "gcc-8"
    install_from_conda(compiler, *GCC_8)
    for specs in compiler.glob("lib/gcc/*/*/specs"):
        specs.unlink()  # It would add the compiler's libraries to the run path.
    write_script(unpacked.work / "path/g++", compiler / "bin/x86_64-conda-linux-gnu-g++")
    (unpacked.work / "app.cpp").symlink_to(ROOT / "test/client/cpp/cpp_api_cases.cc")
    page = (ROOT / "docs/getting-started/install.md").read_text()
    command = re.search(r"(?m)^g\+\+ app\.cpp .*(?:\\\n.*)*?(?=\n```)", page)[0]
    run("sh", "-c", command, cwd=unpacked.work,
        env={"PATH": f"{unpacked.work}/path:/usr/bin", "ORBITMQ": unpacked.prefix})
    assert "8.5.0" in run("readelf", "--string-dump=.comment", unpacked.work / "app")
    write_script(unpacked.old / "test-bin/cpp_api_cases", f"{OLD_LOADER} {unpacked.work}/app")
    settings = SHORT_DELAYS | {"diskRatioBaseBytes": 20 << 30}
    pair = servers.Servers("ours", str(unpacked.old), None, str(unpacked.work), conf=settings).start()
    try:
        cases = Cases(unpacked.old, pair, unpacked.work, "cpp")
        assert cases.c_names()
        for name in cases.c_names():
            cases.run_c(name)
    finally:
        pair.kill()


@case
def static_sdk_links_on_a_newer_glibc(unpacked):
    description = unpacked.prefix / "lib/pkgconfig/orbitmq-client-static.pc"
    flags = run("pkg-config", "--cflags", "--libs", description)
    run("g++", "-std=c++20", ROOT / "example/tags.cc", *flags.split(), "-o", unpacked.work / "static")


@case
def static_librocketmq_needs_no_other_library(unpacked):
    include = unpacked.prefix / "include"
    for output, options in (("program", ()), ("plugin.so", ("-shared", "-fPIC", "-Wl,-z,defs"))):
        run("g++", *options, f"-I{include}", ROOT / "example/cpp11_api.cpp",
            unpacked.prefix / "lib/librocketmq.a", "-pthread", "-ldl", "-o", unpacked.work / output)


@case
def image_has_all_libraries(unpacked):
    inside = ("unshare", "--mount", "sh", "-c", 'mount --bind /proc "$0/proc" && exec chroot "$0" "$@"',
              unpacked.work / "image")
    run("cp", "-a", ROOT / "build/dist/image-amd64/rootfs", unpacked.work / "image")
    (unpacked.work / "image/proc").mkdir()
    run(DISTRIBUTION / "release/smoke_test.sh", "/usr/bin", "/var/lib/data", *inside)
    expect_failure("no credentials", *inside, "/usr/bin/mqstore", "list-backups", "s3://backups",
                   env={"PATH": os.environ["PATH"], "AWS_EC2_METADATA_DISABLED": "true"})


if __name__ == "__main__":
    sys.exit(run_in_order(lambda sandbox: [Unpacked(sandbox)], names=sys.argv[1:]))
