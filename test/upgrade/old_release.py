# SPDX-License-Identifier: Apache-2.0
"""Builds the release from which the tests upgrade."""

import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
OLD_RELEASE = "0.2.0"


def old_tree():
    """Returns the release's build directory: ORBITMQ_OLD_TREE, or that of the commit in the changelog."""
    # The variable also keeps a script from building again after isolate() has restarted it.
    if "ORBITMQ_OLD_TREE" not in os.environ:
        os.environ["ORBITMQ_OLD_TREE"] = str(build())
    return pathlib.Path(os.environ["ORBITMQ_OLD_TREE"]).resolve()


def build():
    changelog = (ROOT / "CHANGELOG.md").read_text()
    commit = re.search(rf"^## {re.escape(OLD_RELEASE)} .*\s+Release commit: `(\w+)`", changelog, re.M)[1]
    sources = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=False)
    if sources.returncode != 0:
        sys.exit(f"error: cannot read commit {commit}; fetch the whole Git history, or set ORBITMQ_OLD_TREE "
                 f"to a build directory of {OLD_RELEASE}")
    tree = ROOT / "build" / f"orbitmq-{OLD_RELEASE}"
    tree.mkdir(parents=True, exist_ok=True)
    # The files get the time of the commit, so a later run compiles nothing.
    subprocess.run(["tar", "-x"], cwd=tree, input=sources.stdout, check=True)
    # Its packages include no C++ runtime, and Debian's is too old for today's compiler.
    static_runtime = "-DCMAKE_EXE_LINKER_FLAGS=-static-libstdc++ -static-libgcc"
    subprocess.run(["cmake", "--preset", "release", "-DORBITMQ_WERROR=OFF", static_runtime], cwd=tree,
                   check=True)
    subprocess.run(["cmake", "--build", "build/release", "--target", "server", "tools"], cwd=tree, check=True)
    return tree / "build/release"
