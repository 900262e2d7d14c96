# SPDX-License-Identifier: Apache-2.0
"""Installs test programs that Debian does not have."""

import os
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
