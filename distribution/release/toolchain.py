#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Provides the toolchain of the release tarball: GCC and glibc 2.28 from conda-forge, and the third-party
libraries, which it compiles from Debian 12's sources. Decision 0132 explains why.

Writes BUILD/toolchain. A later run reuses that directory; delete it to pick up Debian's updates. It contains:
  toolchain.cmake   selects the toolchain
  libraries.json    tells pack.py where each shared library is, and which package it came from
  run               runs a program under the loader of glibc 2.28, and under QEMU for arm64
"""

import argparse
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2] / "test"))

import cxx_runtime
import sbom
from harness.downloads import DebianMirror, install_from_conda

DEBIAN_CODENAME, DEBIAN_DISTRO = "bookworm", "debian-12"
# By architecture: the GNU triplet, the command that precedes the loader, and conda-forge's packages.
TARGETS = {
    "amd64": ("x86_64-conda-linux-gnu", [], [
        "gxx_impl_linux-64=16.2.0=h0d273dc_7", "libstdcxx=16.2.0=h934c35e_7",
        "binutils_impl_linux-64=2.46.1=default_hfdba357_103", "sysroot_linux-64=2.28=h4ee821c_9"]),
    "arm64": ("aarch64-conda-linux-gnu", ["qemu-aarch64"], [
        "gxx_impl_linux-aarch64=16.2.0", "sysroot_linux-aarch64=2.28=h585391f_9",
        "binutils_impl_linux-aarch64=2.45.1=default_hc5fa074_102"]),
}
HARDENING = "-fstack-protector-strong -fstack-clash-protection -D_FORTIFY_SOURCE=2"
# The sources were written for the defaults of Debian 12's GCC and CMake. Without -fpermissive, a sloppy
# configure check would fail to compile, and silently disable a feature.
C_DIALECT, CXX_DIALECT, CMAKE_POLICIES = "-std=gnu17 -fpermissive", "-std=gnu++17", "3.5"

# The libraries are installed into the compiler's sysroot as /usr, so none of them records a path of the build
# machine. Some makefiles ignore DESTDIR in the environment, and would overwrite the host's files.
FUNCTIONS = """
make() { command make DESTDIR="$DESTDIR" "$@"; }
with_autotools() {
  autoreconf --force --install
  ./configure --prefix=/usr --host="$TRIPLET" --disable-static "$@"
  make install
}
with_cmake() {
  cmake -B tree -G Ninja --toolchain "$TOOLCHAIN" -DCMAKE_INSTALL_PREFIX=/usr -DCMAKE_INSTALL_LIBDIR=lib \\
    -DCMAKE_BUILD_TYPE=Release -DCMAKE_{C,CXX}_FLAGS_RELEASE="-DNDEBUG -ffile-prefix-map=$PWD=." \\
    -DCMAKE_SKIP_RPATH=ON -DBUILD_SHARED_LIBS=ON -DBUILD_TESTING=OFF "$@"
  cmake --build tree --target install
}
"""
# By Debian source package, in dependency order. librocketmq.a contains the static libraries of the first six.
RECIPES = {
    "zlib": "./configure --prefix=/usr; make install",
    "lz4": "make -C lib install PREFIX=/usr",
    "libzstd": "make -C lib install PREFIX=/usr",
    "libdeflate": "make install PREFIX=/usr",
    # Debian's target sets the security level. The loadable providers and engines are not bundled.
    "openssl": """
        ./Configure "debian-$ARCHITECTURE" --prefix=/usr --libdir=lib --openssldir=/usr/lib/ssl \\
          no-tests no-legacy no-idea no-mdc2 no-rdrand enable-ec_nistp_64_gcc_128
        make build_libs
        make install_dev""",
    "libevent": "with_autotools --enable-static --disable-libevent-regress --disable-samples",
    "gflags": "with_cmake -DBUILD_gflags_nothreads_LIB=OFF -DREGISTER_INSTALL_PREFIX=OFF",
    "fmtlib": "with_cmake -DFMT_DOC=OFF -DFMT_TEST=OFF",
    "spdlog": "with_cmake -DSPDLOG_FMT_EXTERNAL=ON -DSPDLOG_BUILD_EXAMPLE=OFF",
    # It expects other standard headers to include <cstdint>.
    "yaml-cpp": """
        CXXFLAGS+=" -include cstdint"
        with_cmake -DYAML_CPP_BUILD_TESTS=OFF -DYAML_CPP_BUILD_TOOLS=OFF""",
    "nghttp2": "with_cmake -DENABLE_LIB_ONLY=ON -DENABLE_DOC=OFF",
    # The controller replaces the library's I/O, so libuv is not needed.
    "raft": "with_autotools --disable-uv --disable-lz4 --disable-fixture",
    # jemalloc fails on a kernel with larger pages than it was built for, and RHEL 8 uses 64 KiB on arm64.
    # It calls an internal function of libstdc++, which <new> does not declare.
    "jemalloc": """
        sed -i 's/std::__throw_bad_alloc()/throw std::bad_alloc()/' src/jemalloc_cpp.cpp
        autoconf
        [ "$ARCHITECTURE" = amd64 ] && page_bits=12 || page_bits=16
        ./configure --prefix=/usr --host="$TRIPLET" --with-version=VERSION --with-lg-page=$page_bits \\
          --with-lg-hugepage=21
        make install_lib_shared install_lib_pc install_include""",
    # Object storage needs only HTTP/1.1 and TLS. remoting/s3 finds the CA bundle. In a cross build, curl
    # cannot test poll, and would use select, which fails for descriptors above 1023.
    "curl": """with_cmake -DHTTP_ONLY=ON -DBUILD_CURL_EXE=OFF -DCURL_USE_LIBPSL=OFF -DCURL_USE_LIBSSH2=OFF \\
        -DUSE_LIBIDN2=OFF -DCURL_ZLIB=OFF -DCURL_CA_BUNDLE=none -DCURL_CA_PATH=/etc/ssl/certs \\
        -DHAVE_POLL_FINE=1""",
}
HEADER_ONLY = ("rapidjson", "protozero")


def output(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


class Toolchain:
    def __init__(self, architecture, directory):
        self.architecture, self.directory = architecture, directory
        self.triplet, self.emulator, self.conda_packages = TARGETS[architecture]
        self.conda = directory / "conda"
        self.sysroot = self.conda / self.triplet / "sysroot"
        self.mirror = DebianMirror(directory / "apt", DEBIAN_CODENAME, architecture)
        self.libraries = {}  # Soname -> (path, sbom.Package).

    def install_compiler(self):
        install_from_conda(self.conda, *self.conda_packages)
        # This file only adds the conda prefix to every run path.
        next(self.conda.glob("lib/gcc/*/*/specs")).unlink()
        compiler = f"{self.conda}/bin/{self.triplet}-g++"
        for soname, (path, package) in cxx_runtime.of_compiler([compiler]).items():
            self.keep(path, soname, package)

    def keep(self, path, soname, package):
        stripped = self.directory / "lib" / soname
        stripped.parent.mkdir(exist_ok=True)
        output(f"{self.triplet}-strip", "--strip-unneeded", "-o", stripped, path)
        self.libraries[soname] = (stripped, package)

    def write_selectors(self):
        loader, = self.sysroot.glob("lib64/ld-linux-*")
        runner = [*self.emulator, str(loader), "--inhibit-cache", "--library-path"]
        (self.directory / "run").write_text(
            f'#!/bin/sh\nexec {shlex.join([*runner, str(loader.parent)])} "$@"\n')
        (self.directory / "run").chmod(0o755)
        with_libraries = [*runner, f"{loader.parent}:{self.directory}/lib"]
        (self.directory / "toolchain.cmake").write_text(f"""
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR {self.triplet.split("-")[0]})
set(CMAKE_C_COMPILER "{self.conda}/bin/{self.triplet}-gcc")
set(CMAKE_CXX_COMPILER "{self.conda}/bin/{self.triplet}-g++")
set(CMAKE_SYSROOT "{self.sysroot}")
# The build runs mqadmin to generate its man page and completion scripts.
set(CMAKE_CROSSCOMPILING_EMULATOR "{";".join(with_libraries)}")
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(ENV{{PKG_CONFIG_SYSROOT_DIR}} "{self.sysroot}")
set(ENV{{PKG_CONFIG_PATH}} "")
set(ENV{{PKG_CONFIG_LIBDIR}} "{self.sysroot}/usr/lib/pkgconfig:{self.sysroot}/usr/share/pkgconfig")
# Link with the pinned linker, not the host's.
set(ORBITMQ_HAVE_LLD OFF)
set(ORBITMQ_HAVE_GOLD OFF)
set(ORBITMQ_BUNDLE_ZLIB ON)
""")

    def link_host_headers(self):
        """The host's include directory itself would bring in its glibc."""
        for name in HEADER_ONLY:
            (self.sysroot / "usr/include" / name).symlink_to(f"/usr/include/{name}")
        config = self.sysroot / "usr/lib/cmake/RapidJSON/RapidJSONConfig.cmake"
        config.parent.mkdir(parents=True)
        config.write_text(f'set(RAPIDJSON_INCLUDE_DIRS "{self.sysroot}/usr/include")\n')

    def build_environment(self):
        """Nothing but PATH is inherited, so that the libraries do not depend on who builds them."""
        tools = {"CC": "gcc", "CXX": "g++", "AR": "ar", "RANLIB": "ranlib", "NM": "nm"}
        return {
            **{variable: f"{self.triplet}-{tool}" for variable, tool in tools.items()},
            "CFLAGS": f"-O2 -fPIC {C_DIALECT} {HARDENING}",
            "CXXFLAGS": f"-O2 {CXX_DIALECT} {HARDENING}",
            "LDFLAGS": "-Wl,-z,relro,-z,now", "CMAKE_POLICY_VERSION_MINIMUM": CMAKE_POLICIES,
            **dict.fromkeys(("DESTDIR", "PKG_CONFIG_SYSROOT_DIR"), str(self.sysroot)),
            "PKG_CONFIG_LIBDIR": f"{self.sysroot}/usr/lib/pkgconfig", "PATH": os.environ["PATH"],
            "MAKEFLAGS": f"-j{len(os.sched_getaffinity(0))}", "SOURCE_DATE_EPOCH": "1",
            "LDCONFIG": "true", "ARCHITECTURE": self.architecture, "TRIPLET": self.triplet,
            "TOOLCHAIN": str(self.directory / "toolchain.cmake")}

    def build_library(self, name):
        work, log = self.directory / "source", self.directory / f"{name}.log"
        self.mirror.download_source(name, work)
        description, = work.glob("*.dsc")
        directory = self.sysroot / "usr/lib"
        before = set(directory.glob("*.so*"))
        script = f"{FUNCTIONS}\ndpkg-source --extract {description.name} tree\ncd tree\n{RECIPES[name]}"
        with log.open("w") as file:
            if subprocess.call(["bash", "-exc", script], cwd=work, env=self.build_environment(),
                               stdin=subprocess.DEVNULL, stdout=file, stderr=file) != 0:
                sys.exit(f"error: cannot build {name}; see {log}")
        for path in directory.glob("*.la"):
            path.unlink()  # They refer to the host's /usr/lib.
        record = {"Package": name, "Architecture": "source",
                  "Version": re.search(r"^Version: (.*)", description.read_text(), re.M)[1]}
        licence = shutil.copy(work / "tree/debian/copyright", self.directory / f"{name}.copyright")
        installed = [path for path in set(directory.glob("*.so*")) - before if not path.is_symlink()]
        if not installed:
            sys.exit(f"error: {name} installed no shared library in {directory}; see {log}")
        for path in installed:
            self.keep(path, output("patchelf", "--print-soname", path),
                      sbom.debian_package(record, licence, DEBIAN_DISTRO))
        shutil.rmtree(work)

    def download_glibc(self):
        """The image gets a glibc that still receives security updates."""
        root = self.directory / "glibc"
        self.mirror.download("libc6", root)
        archive, = root.glob("*.deb")
        output("dpkg-deb", "--extract", archive, root)
        record = dict(re.findall(r"^(\w+): (.*)$", output("dpkg-deb", "--field", archive), re.M))
        package = sbom.debian_package(record, root / "usr/share/doc/libc6/copyright", DEBIAN_DISTRO)
        self.libraries |= {path.name: (path, package) for path in root.glob("lib/*/*.so*")}

    def provide(self):
        print(f"Installing the compiler for {self.architecture}", flush=True)
        self.install_compiler()
        self.write_selectors()
        self.link_host_headers()
        self.download_glibc()
        for number, name in enumerate(RECIPES, 1):
            print(f"Building {name} ({number} of {len(RECIPES)})", flush=True)
            self.build_library(name)
        (self.directory / "libraries.json").write_text(json.dumps(self.libraries, indent=2, default=str))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("architecture", choices=TARGETS)
    parser.add_argument("build", metavar="BUILD", type=pathlib.Path, help="the tarball's build directory")
    args = parser.parse_args()
    directory = args.build.resolve() / "toolchain"
    stamp, recipe = directory / "recipe", f"{directory}\n{pathlib.Path(__file__).read_text()}"
    if stamp.exists() and stamp.read_text() == recipe:
        return
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    Toolchain(args.architecture, directory).provide()
    stamp.write_text(recipe)


if __name__ == "__main__":
    main()
