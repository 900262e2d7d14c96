# SPDX-License-Identifier: Apache-2.0
"""Provides Zig's cross compiler for a target, and the SDK's third-party libraries for that target."""

import os
import pathlib
import shlex
import shutil
import subprocess
import sys

from harness.downloads import DebianMirror

HERE = pathlib.Path(__file__).resolve().parent

# The libraries that need no configuration: Debian source package -> library, sources and public headers.
PLAIN_LIBRARIES = {
    "zlib": ("z", ["[!g]*.c"], ["zlib.h", "zconf.h"]),  # Without the functions for gzip files.
    "lz4": ("lz4", ["lib/*.c"], ["lib/lz4frame.h"]),
    "libzstd": ("zstd", ["lib/common/*.c", "lib/*compress/*.c"], ["lib/zstd.h", "lib/zstd_errors.h"]),
    "libdeflate": ("deflate", ["lib/**/*.c"], ["libdeflate.h"]),
}
# Unless fdopen is a macro, zlib 1.2 defines it away on macOS.
PLAIN_FLAGS = ["-fPIC", "-w", "-Dfdopen=fdopen", "-DZSTD_DISABLE_ASM"]
LIBEVENT_SETTINGS = ["EVENT__LIBRARY_TYPE=STATIC", "CMAKE_POSITION_INDEPENDENT_CODE=ON", *(
    f"EVENT__DISABLE_{part}=ON" for part in ("OPENSSL", "BENCHMARK", "TESTS", "REGRESS", "SAMPLES"))]
# Omitting what the SDK does not use shortens the build.
OPENSSL_OMISSIONS = """shared module tests async engine legacy dso cmp cms ct ts ocsp srp srtp
    comp dtls dsa ec2m aria bf blake2 camellia cast des idea md4 mdc2 rc2 rc4 rmd160 seed sm2 sm3 sm4
    whirlpool""".split()
# Every user may create most directories on Windows, so OpenSSL must not read a configuration from the prefix.
OPENSSL_ON_WINDOWS = ["mingw64", "no-autoload-config", "--openssldir=C:/Windows/System32/OpenSSL"]
RECIPES = {**PLAIN_LIBRARIES, "libevent": LIBEVENT_SETTINGS, "openssl": OPENSSL_OMISSIONS}
HOST_HEADERS = "event2 openssl zlib.h zconf.h lz4.h lz4frame.h zstd.h zstd_errors.h libdeflate.h".split()
HOST_LIBRARIES = "event ssl crypto z lz4 zstd deflate".split()


def run(*command, **options):
    """Returns the output of a command that must succeed."""
    command = list(map(str, command))
    result = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True, errors="replace", check=False, **options)
    assert result.returncode == 0, (
        f"'{shlex.join(command)}' exited with status {result.returncode}:\n{result.stdout}")
    return result.stdout


def cmake_build(source, tree, settings, jobs, targets=("all",)):
    """Configures and builds a project, without optimization unless a setting selects another build type."""
    run("cmake", "-S", source, "-B", tree, "-GNinja", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_C_FLAGS_DEBUG=-O0",
        "-DCMAKE_CXX_FLAGS_DEBUG=-O0", "-DCMAKE_INSTALL_LIBDIR=lib", *("-D" + item for item in settings))
    run("ninja", "-C", tree, f"-j{jobs}", "-k0", *targets)


def once(stamp, recipe, action):
    """Calls `action`, unless it has already succeeded with the same recipe."""
    if not stamp.exists() or stamp.read_text() != recipe:
        action()
        stamp.write_text(recipe)


def write_if_changed(path, text):
    """An unchanged file keeps its time, so that nothing is rebuilt."""
    path.parent.mkdir(parents=True, exist_ok=True)
    if not path.exists() or path.read_text() != text:
        path.write_text(text)


class ZigToolchain:
    """The tools and libraries for one of Zig's targets. They are kept in `work` for later runs."""

    def __init__(self, work, target, jobs):
        self._work, self._target, self._jobs = work, target, jobs
        self._macos, self._windows = "macos" in target, "windows" in target
        # The libraries for Windows go into a release.
        self._optimization = ["-O2", "-DNDEBUG"] if self._windows else ["-O0", "-DZSTD_NO_INLINE"]
        self._prefix = work / "toolchains" / target
        self._file = self._prefix / "toolchain.cmake"

    def provide(self):
        """Downloads and builds what is missing; returns the CMake settings that select the toolchain."""
        requirements = HERE / "zig_requirements.txt"
        once(self._work / "zig/installed", requirements.read_text(), lambda: run(
            sys.executable, "-m", "pip", "install", "--upgrade", "--no-compile", "--require-hashes",
            "--target", self._work / "zig", "-r", requirements))
        self._write_tools()
        self._copy_host_headers(["rapidjson"])
        write_if_changed(self._prefix / "lib/cmake/RapidJSON/RapidJSONConfig.cmake",
                         f'set(RAPIDJSON_INCLUDE_DIRS "{self._prefix}/include")\n')
        if "-linux-gnu" in self._target:
            self._use_host_libraries()
        else:
            for package, recipe in RECIPES.items():
                once(self._prefix / f"{package}.built", repr(recipe), lambda name=package: self._build(name))
        return [f"CMAKE_TOOLCHAIN_FILE={self._file}"]

    def _write_tools(self):
        # Unlike Clang, Zig adds sanitizer traps and debug information to unoptimized code.
        flags = f"-target {self._target} -fno-sanitize=undefined -g0"
        for tool, arguments in {"cc": flags, "c++": flags, "ar": "", "ranlib": ""}.items():
            write_if_changed(self._prefix / "bin" / tool, f"""#!/bin/sh
# The partial link of a static library needs GNU ld, which Zig cannot run.
case " $* " in *" -fuse-ld=bfd "*) exec g++ "$@" ;; esac
export ZIG_GLOBAL_CACHE_DIR="{self._work}/zig-cache" ZIG_LOCAL_CACHE_DIR="{self._work}/zig-cache"
exec "{self._work}/zig/ziglang/zig" {tool} {arguments} "$@"
""")
            (self._prefix / "bin" / tool).chmod(0o755)
        system, version = ("Darwin", "22.4") if self._macos else ("Linux", "4.18")
        if self._windows:
            system, version = "Windows", "10.0"
        write_if_changed(self._file, f"""
set(CMAKE_SYSTEM_NAME {system})
set(CMAKE_SYSTEM_VERSION {version})
set(CMAKE_SYSTEM_PROCESSOR {self._target.split("-")[0]})
set(CMAKE_C_COMPILER "{self._prefix}/bin/cc")
set(CMAKE_CXX_COMPILER "{self._prefix}/bin/c++")
set(CMAKE_AR "{self._prefix}/bin/ar" CACHE FILEPATH "")
set(CMAKE_RANLIB "{self._prefix}/bin/ranlib" CACHE FILEPATH "")
set(CMAKE_INSTALL_NAME_TOOL "{run("llvm-config", "--bindir").strip()}/llvm-install-name-tool")
set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON)
set(CMAKE_FIND_ROOT_PATH "{self._prefix}")
set(CMAKE_PREFIX_PATH "{self._prefix}")
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(ENV{{PKG_CONFIG_LIBDIR}} "{self._prefix}/lib/pkgconfig")
""")

    def _copy_host_headers(self, names):
        """The host's include directory itself would bring in its C library."""
        (self._prefix / "include").mkdir(exist_ok=True)
        for directory in ("/usr/include", "/usr/include/" + run("gcc", "-print-multiarch").strip()):
            for path in (pathlib.Path(directory, name) for name in names):
                if path.exists():
                    run("cp", "-rp", path, self._prefix / "include")

    def _use_host_libraries(self):
        """Shared libraries hide their own glibc requirements from the linker, so the host's will do."""
        self._copy_host_headers(HOST_HEADERS)
        for name in HOST_LIBRARIES:
            self._write_pkg_config(name)
            run("cp", "-p", run("gcc", f"-print-file-name=lib{name}.so").strip(), self._prefix / "lib")

    def _write_pkg_config(self, library):
        """Describes the library as the host does, but in this toolchain's directories."""
        package = {"z": "zlib", "ssl": "openssl"}.get(library, "lib" + library)
        write_if_changed(self._prefix / f"lib/pkgconfig/{package}.pc", (
            f"Name: {package}\nDescription:\nVersion: {run('pkg-config', '--modversion', package)}"
            f"Cflags: -I{self._prefix}/include\n"
            f"Libs: -L{self._prefix}/lib {run('pkg-config', '--libs-only-l', package)}"))

    def _build(self, package):
        source = self._prefix / "source"
        DebianMirror(self._work / "apt").download_source(package, source)
        description, = source.glob("*.dsc")
        run("dpkg-source", "--extract", description, source / "tree")
        records = self._prefix / "sources"
        records.mkdir(exist_ok=True)
        shutil.copy(description, records / f"{package}.dsc")
        source /= "tree"
        shutil.copy(source / "debian/copyright", records / f"{package}.copyright")
        tools = {name.upper(): str(self._prefix / "bin" / name) for name in ("cc", "ar", "ranlib")}
        if package in PLAIN_LIBRARIES:
            library, patterns, headers = PLAIN_LIBRARIES[package]
            files = [path for pattern in patterns for path in sorted(source.glob(pattern))]
            for path in files:
                run(tools["CC"], "-c", *self._optimization, *PLAIN_FLAGS, f"-I{source}", path,
                    "-o", f"{path}.o")
            archive = self._prefix / f"lib/lib{library}.a"
            archive.unlink(missing_ok=True)
            run(tools["AR"], "qcs", archive, *(f"{path}.o" for path in files))
            run("cp", *headers, self._prefix / "include", cwd=source)
            self._write_pkg_config(library)
        elif package == "openssl":
            unix = ["darwin64-arm64" if self._macos else "linux-generic64", "no-asm"]
            # Zig does not have the headers of Apple's CommonCrypto.
            flags = shlex.join([*self._optimization, "-DOPENSSL_NO_APPLE_CRYPTO_RANDOM"])
            run("perl", "Configure", *(OPENSSL_ON_WINDOWS if self._windows else unix), "--libdir=lib",
                f"--prefix={self._prefix}", *("no-" + part for part in OPENSSL_OMISSIONS), cwd=source,
                env={**os.environ, **tools, "CFLAGS": flags})
            run("make", f"-j{self._jobs}", "install_dev", cwd=source)
        else:
            settings = [f"CMAKE_TOOLCHAIN_FILE={self._file}", f"CMAKE_INSTALL_PREFIX={self._prefix}",
                        "CMAKE_POLICY_VERSION_MINIMUM=3.5",
                        f"CMAKE_BUILD_TYPE={'Release' if self._windows else 'Debug'}"]
            cmake_build(source, source / "tree", settings + LIBEVENT_SETTINGS, self._jobs, ["install"])
        shutil.rmtree(source.parent)
