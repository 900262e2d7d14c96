# SPDX-License-Identifier: Apache-2.0
"""Downloads what apt cannot install: programs that Debian does not have, and Debian's source packages."""

import getpass
import os
import platform
import re
import shutil
import subprocess
import sys

from .waiting import until

RATTLER = "py-rattler==0.30.0"
# Arguments: the prefix and the packages.
RATTLER_SCRIPT = """
import asyncio, os, sys, rattler
async def main():
    records = await rattler.solve(["conda-forge"], sys.argv[2:],
                                  virtual_packages=rattler.VirtualPackage.detect())
    await rattler.install(records, sys.argv[1], show_progress=False)
    os._exit(0)  # Does not wait for the library's threads.
asyncio.run(main())
"""


def install(prefix, command):
    """Runs a command that installs into `prefix`, unless it has run before, and puts the programs in PATH."""
    def attempt():
        shutil.rmtree(prefix, ignore_errors=True)
        return subprocess.call(command) == 0

    stamp, line = prefix / "installed-by", " ".join(command)
    if not stamp.exists() or stamp.read_text() != line:
        until(attempt, 90, f"'{line}' succeeds", interval=10)  # A mirror can fail for a few seconds.
        stamp.write_text(line)
    os.environ["PATH"] = f"{prefix}/bin:{os.environ['PATH']}"


def install_from_conda(prefix, *packages):
    """Debian has no conda client, so without micromamba this uses the conda project's library from PyPI."""
    if shutil.which("micromamba"):
        command = ["micromamba", "create", "-y", "-q", "-p", str(prefix), "-c", "conda-forge"]
    else:
        library = prefix.with_name("rattler")
        install(library, [sys.executable, "-m", "pip", "install", "-q", "--no-deps", "--only-binary=:all:",
                          "--target", str(library), RATTLER])
        command = ["env", f"PYTHONPATH={library}", sys.executable, "-c", RATTLER_SCRIPT, str(prefix)]
    install(prefix, [*command, *packages])


class DebianMirror:
    """Downloads from the host's mirror, by default for its release, without changing the host's apt state."""

    def __init__(self, directory, codename=None, architecture=None):
        own = platform.freedesktop_os_release()["VERSION_CODENAME"]
        mirrors = subprocess.check_output(
            ["apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE) main", "Created-By: Packages",
             "Origin: Debian", "Component: main"], text=True)
        lines = {line.replace(f" {own}", f" {codename or own}") for line in mirrors.splitlines()
                 if re.search(f" {own}(-security|-updates)? ", line)}
        if not lines:
            sys.exit("error: apt knows no Debian mirror; run apt-get update")
        (directory / "lists/partial").mkdir(parents=True, exist_ok=True)
        (directory / "sources.list").write_text("".join(f"deb {line}\ndeb-src {line}\n" for line in lines))
        (directory / "status").touch()
        settings = {"Dir::Etc::SourceList": directory / "sources.list", "Dir::Etc::SourceParts": "-",
                    "Dir::State::Lists": directory / "lists", "Dir::State::status": directory / "status",
                    "Dir::Cache": directory, "Acquire::Retries": 3, "APT::Sandbox::User": getpass.getuser()}
        if architecture:
            settings |= dict.fromkeys(("APT::Architecture", "APT::Architectures"), architecture)
        self._apt = ["apt-get", "-qq", *(f"-o{name}={value}" for name, value in settings.items())]
        subprocess.run([*self._apt, "update", "--error-on=any"], check=True)

    def download(self, package, destination):
        """Replaces the directory `destination` with one that has the package's .deb file."""
        self._fetch(destination, "download", package)

    def download_source(self, package, destination):
        """Replaces the directory `destination` with one that has the source package's files."""
        self._fetch(destination, "source", "--download-only", "--only-source", package)

    def _fetch(self, destination, *arguments):
        shutil.rmtree(destination, ignore_errors=True)
        destination.mkdir(parents=True)
        subprocess.run([*self._apt, *arguments], cwd=destination, stdout=subprocess.DEVNULL, check=True)
