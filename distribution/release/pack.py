#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Packs a finished build into the release tarball and the build context of the container image.

Compiles nothing. Prints the tarball's path. Decision 0132 explains the layout.
"""

import argparse
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile

# By ELF machine number: Debian's name for the architecture, its library directory, and the dynamic loader.
ARCHITECTURES = {62: ("amd64", "x86_64-linux-gnu", "lib64/ld-linux-x86-64.so.2"),
                 183: ("arm64", "aarch64-linux-gnu", "lib/ld-linux-aarch64.so.1")}
PROGRAMS = ("mqadmin", "mqbroker", "mqcontroller", "mqnamesrv", "mqperf", "mqstore")
# A process must have one C++ runtime, so these keep their names, and only the programs use the bundled copy.
CXX_RUNTIME = ("libstdc++.so.6", "libgcc_s.so.1")
DOCUMENTS = "share/doc/OrbitMQ"
# Libraries that are compiled into the programs, and whose licences must ship with them too.
HEADER_ONLY_PACKAGES = {"libprotozero-dev", "rapidjson-dev"}
IMAGE_FILES = {
    "etc/passwd": "root:x:0:0::/:/sbin/nologin\norbitmq:x:10001:10001::/var/lib/orbitmq:/sbin/nologin\n",
    "etc/group": "root:x:0:\norbitmq:x:10001:\n",
    # glibc has both of these services built in, so the image needs no NSS modules.
    "etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
}


def run(*command):
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"error: {' '.join(map(str, command))} exited with {result.returncode}")
    return result.stdout


def needed(path):
    return run("patchelf", "--print-needed", path).split()


def bundled_name(soname):
    """Returns a name that cannot satisfy another library's dependency on the host's copy."""
    return soname if soname in CXX_RUNTIME else soname.replace(".so", "-orbitmq.so", 1)


def copy(source, target):
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(source, target)


class Sysroot:
    """The Debian system, or unpacked packages, that the build was linked against."""

    def __init__(self, root, triplet):
        self.root, self.directory = root, root / "usr/lib" / triplet
        self.owners = {}
        pattern = re.compile(rf"^(?:/usr)?/lib/{triplet}/([^/\n]+)$", re.M)
        for listing in (root / "var/lib/dpkg/info").glob("*.list"):
            for name in pattern.findall(listing.read_text(errors="replace")):
                self.owners[name] = listing.stem.split(":")[0]
        status = (root / "var/lib/dpkg/status").read_text(errors="replace")
        records = [dict(re.findall(r"^(\w+): (.*)$", text, re.M)) for text in status.split("\n\n")]
        self.packages = {record.get("Package"): record for record in records}

    def owner(self, soname):
        if soname not in self.owners:
            sys.exit(f"error: {soname} is not from a Debian package in {self.directory}, so its licence is "
                     "unknown; build with Debian's libraries")
        return self.owners[soname]

    def dependencies(self, files):
        """Returns the names of all libraries that `files` load, directly or indirectly."""
        found, pending = set(), list(files)
        while pending:
            for soname in set(needed(pending.pop())) - found:
                self.owner(soname)
                found.add(soname)
                pending.append(self.directory / soname)
        return found

    def write_licences(self, sonames, target):
        lines = []
        for package in sorted({self.owner(soname) for soname in sonames} | HEADER_ONLY_PACKAGES):
            copy(self.root / "usr/share/doc" / package / "copyright", target / package / "copyright")
            record = self.packages[package]
            lines.append(f"{package}\t{record['Version']}\t{record.get('Source', package)}\n")
        (target / "packages.txt").write_text("# Debian package\tVersion\tSource package\n" + "".join(lines))
        # The copyright files refer to these texts instead of quoting them.
        shutil.copytree("/usr/share/common-licenses", target / "common-licenses")


def install(build, prefix):
    for component in ("server", "tools", "client", "dev", "rocketmq"):
        output = run("cmake", "--install", build, "--prefix", prefix, "--component", component, "--strip")
        if "Skipped (not built)" in output:
            sys.exit(f"error: first run: cmake --build {build} --target server tools sdk rocketmq")
    if not (prefix / "lib/liborbitmq.so").exists():
        sys.exit(f"error: configure {build} with -DCMAKE_INSTALL_LIBDIR=lib")
    # The units start the programs in /usr/bin.
    shutil.rmtree(prefix / "lib/systemd")
    shutil.rmtree(prefix / "lib/sysusers.d")


def bundle(prefix, sysroot):
    """Copies all libraries except glibc into the installation, and makes its ELF files load those copies."""
    run_paths = {prefix / "bin" / name: "$ORIGIN/../lib/orbitmq:$ORIGIN/../lib/orbitmq/runtime"
                 for name in PROGRAMS}
    run_paths.update({path: "$ORIGIN:$ORIGIN/orbitmq" for path in prefix.glob("lib/*.so*")
                      if not path.is_symlink()})
    # The test library's only dependencies are those of liborbitmq.
    roots = [path for path in run_paths if not path.name.startswith("liborbitmq_testing")]
    sonames = {name for name in sysroot.dependencies(roots) if sysroot.owner(name) != "libc6"}
    for soname in sonames:
        directory = "lib/orbitmq/runtime" if soname in CXX_RUNTIME else "lib/orbitmq"
        target = prefix / directory / bundled_name(soname)
        copy(sysroot.directory / soname, target)
        run("patchelf", "--set-soname", target.name, target)
        run_paths[target] = "$ORIGIN"
    for path, run_path in run_paths.items():
        renames = [word for soname in needed(path) if soname in sonames and soname not in CXX_RUNTIME
                   for word in ("--replace-needed", soname, bundled_name(soname))]
        if renames:
            run("patchelf", *renames, path)
        run("patchelf", "--set-rpath", run_path, path)
    sysroot.write_licences(sonames, prefix / DOCUMENTS / "third-party")


def write_image_context(prefix, sysroot, loader, context):
    """Writes the programs, their libraries and glibc, as distribution/container/Dockerfile expects them."""
    shutil.rmtree(context, ignore_errors=True)
    root = context / "rootfs"
    for name in PROGRAMS:
        copy(prefix / "bin" / name, root / "usr/bin" / name)
    shutil.copytree(prefix / "lib/orbitmq", root / "usr/lib/orbitmq")
    copy(prefix / DOCUMENTS / "LICENSE", root / "usr" / DOCUMENTS / "LICENSE")
    originals = {bundled_name(name): name for name in sysroot.owners}
    bundled = [originals[path.name] for path in prefix.glob("lib/orbitmq/**/*.so*")]
    glibc = {name for path in [*root.glob("usr/bin/*"), *root.glob("usr/lib/**/*.so*")]
             for name in needed(path) if sysroot.owners.get(name) == "libc6"}
    for name in glibc - {os.path.basename(loader)}:
        copy(sysroot.directory / name, root / "usr/lib" / sysroot.directory.name / name)
    copy(sysroot.directory / os.path.basename(loader), root / loader)
    sysroot.write_licences([*bundled, *glibc], root / "usr" / DOCUMENTS / "third-party")
    for directory in (root / "etc", root / "tmp", root / "var/lib", context / "state/orbitmq"):
        directory.mkdir(parents=True)
    (root / "tmp").chmod(0o1777)
    for name, text in IMAGE_FILES.items():
        (root / name).write_text(text)


def write_tarball(prefix, tarball):
    def owned_by_root(entry):
        entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "root", "root"
        return entry

    with tarfile.open(tarball, "w:gz", compresslevel=6) as archive:
        archive.add(prefix, tarball.name.removesuffix(".tar.gz"), filter=owned_by_root)
    digest = hashlib.sha256(tarball.read_bytes()).hexdigest()
    tarball.with_name(tarball.name + ".sha256").write_text(f"{digest}  {tarball.name}\n")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sysroot", type=pathlib.Path, default="/", help="the sysroot of a cross build")
    parser.add_argument("build", type=pathlib.Path, help="the build directory")
    parser.add_argument("output", type=pathlib.Path, help="the directory to write to")
    args = parser.parse_args()
    if not shutil.which("patchelf"):
        sys.exit("error: patchelf is missing; run: apt-get install patchelf")
    # The image's user must be able to read everything.
    os.umask(0o022)
    args.output.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=args.output) as scratch:
        prefix = pathlib.Path(scratch).resolve() / "prefix"
        install(args.build, prefix)
        with open(prefix / "bin/mqbroker", "rb") as program:
            machine = int.from_bytes(program.read(20)[18:], "little")
        if machine not in ARCHITECTURES:
            sys.exit("error: only amd64 and arm64 builds can be packed")
        architecture, triplet, loader = ARCHITECTURES[machine]
        sysroot = Sysroot(args.sysroot, triplet)
        bundle(prefix, sysroot)
        version = re.search(r"^CMAKE_PROJECT_VERSION:\w+=(.*)$",
                            (args.build / "CMakeCache.txt").read_text(), re.M).group(1)
        tarball = args.output / f"orbitmq-{version}-linux-{architecture}.tar.gz"
        write_tarball(prefix, tarball)
        write_image_context(prefix, sysroot, loader, args.output / f"image-{architecture}")
    print(tarball)


if __name__ == "__main__":
    main()
