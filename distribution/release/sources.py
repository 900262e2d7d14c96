#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes an archive with Debian's source package of each LGPL library that the SBOMs name.

It downloads exactly the bundled versions, and fails if the mirror no longer has one of them.
"""

import argparse
import json
import pathlib
import subprocess
import sys
import tempfile
import urllib.parse

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[2] / "test"))

from harness.downloads import DebianMirror
from toolchain import DEBIAN_CODENAME


def lgpl_sources(sbom):
    """Yields the name and version of each source package."""
    for component in json.loads(sbom.read_text())["components"]:
        name, licence = component["name"], component["licenses"][0].get("expression")
        if not licence:
            sys.exit(f"error: the licence of {name} is unknown; add it to distribution/release/sbom.py")
        if "LGPL" not in licence:
            continue
        if not component["purl"].startswith("pkg:deb/"):
            sys.exit(f"error: {name} is under the LGPL, but is not from Debian, so its source is unknown")
        upstream, = urllib.parse.parse_qs(component["purl"].partition("?")[2])["upstream"]
        # The source has its own version only if that differs from the binary package's.
        source, _, version = upstream.partition("@")
        yield source, version or component["version"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("archive", type=pathlib.Path, help="the .tar file to write")
    parser.add_argument("sboms", metavar="sbom", nargs="+", type=pathlib.Path)
    args = parser.parse_args()
    sources = sorted({source for sbom in args.sboms for source in lgpl_sources(sbom)})
    with tempfile.TemporaryDirectory() as scratch:
        mirror = DebianMirror(pathlib.Path(scratch, "apt"), DEBIAN_CODENAME)
        root = pathlib.Path(scratch, args.archive.stem)
        for name, version in sources:
            try:
                mirror.download_source(f"{name}={version}", root / f"{name}_{version}")
            except subprocess.CalledProcessError:
                sys.exit(f"error: cannot download the source of {name} {version}; if Debian has replaced "
                         "that version, build the release again")
        # The files are compressed already.
        subprocess.run(["tar", "--create", "--file", args.archive, "--sort=name", "--owner=root",
                        "--group=root", "--directory", scratch, root.name], check=True)


if __name__ == "__main__":
    main()
