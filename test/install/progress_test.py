#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests that quickstart.sh and test.sh show progress while apt-get, CMake and the compilers are silent.

The scripts run in a copy, with stand-ins for those programs that wait until this test releases them.
It also tests that they download a build tool only if the system's is too old.
"""

import functools
import os
import pathlib
import pty
import re
import select
import shutil
import signal
import subprocess
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, run_cases

ROOT = pathlib.Path(__file__).resolve().parents[2]
GAP_SECONDS_MAX = 10
AWAIT = 'await() { until [ -e "$1" ]; do sleep 0.05; done; }'
STAND_INS = {
    "id": "echo 0",
    "dpkg-query": "[ ! -e installed ] || printf installed",
    "apt-get": 'echo "output of apt-get"; [ "$2" = update ] || { await Installing; touch installed; }',
    "cmake": '[ "$1" != --version ] || exec echo cmake version 4.10.0\n'
             '[ "$1" = --build ] || { await Configuring; exit; }\n'
             'echo "[3/40] Building a.o"; mkdir -p build/release; cd build/release\n'
             'for part in 1 2; do c++ -o store/CMakeFiles/orbitmq_store.dir/$part.o & done; wait\n'
             'echo "a.cc:1: error: expected"; exit 1',
    "c++": '[ "$1" != -dumpversion ] || exec echo 16; await ../../Building',
    "micromamba": "exit 1",
    **dict.fromkeys(("g++", "ninja", "pkg-config", "ccache", "ld.lld"), ""),
}
# Installs a CMake of the version in the file `offered`. Its arguments are `create -y -q -p PREFIX ...`.
MICROMAMBA = ('echo "$*" >>downloads; mkdir -p "$5/bin"; echo "echo cmake $(cat offered)" >"$5/bin/cmake"\n'
              'chmod +x "$5/bin/cmake"')


class Script:
    """Runs a command in a copy of the scripts, with its output on a terminal or in a pipe."""

    def __init__(self, workdir, command, terminal, stand_ins=()):
        self.folder, self.text = pathlib.Path(workdir), ""
        shutil.copy(ROOT / "quickstart.sh", workdir)
        shutil.copytree(ROOT / "cmake", self.folder / "cmake")
        shutil.copytree(ROOT / "test/harness", self.folder / "test/harness")
        (self.folder / "bin").mkdir()
        for name, text in {**STAND_INS, **dict(stand_ins)}.items():
            (self.folder / "bin" / name).write_text(f"#!/bin/sh\n{AWAIT}\n{text}\n")
            (self.folder / "bin" / name).chmod(0o755)
        self.output, child_end = pty.openpty() if terminal else os.pipe()
        environment = {**os.environ, "PATH": f"{workdir}/bin:{os.environ['PATH']}",
                       "ORBITMQ_TOOLCHAIN": f"{workdir}/toolchain"}
        self.process = subprocess.Popen(command, cwd=workdir, stdout=child_end, stderr=child_end,
                                        env=environment, start_new_session=True)
        os.close(child_end)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        os.close(self.output)

    def wait_for(self, pattern, count=1):
        """Returns all matches once there are `count`."""
        deadline = time.monotonic() + TIMEOUT
        while len(found := re.findall(pattern, self.text)) < count:
            ready = select.select([self.output], [], [], max(0, deadline - time.monotonic()))[0]
            more = os.read(self.output, 4096) if ready else b""
            assert more, f"never printed /{pattern}/: {self.text!r}"
            self.text += more.decode()
        return found


def quickstart_shows_each_phase(terminal, sandbox):
    with Script(sandbox.workdir, ["./quickstart.sh"], terminal) as script:
        start, end = ("\r", "\033") if terminal else ("\n", r"(?=\n)")
        for phase, count, rest in (("Installing", 1, ""), ("Configuring", 1, ""),
                                   ("Building", 2, r" \[# +\] 3 of 40 steps, compiling store")):
            shown = [0, *map(int, script.wait_for(rf"{start}{phase}: 0:(\d\d){rest}{end}", count))]
            gaps = [later - earlier for earlier, later in zip(shown, shown[1:])]
            assert all(0 < gap <= GAP_SECONDS_MAX for gap in gaps), shown
            (script.folder / phase).touch()
        script.wait_for(r"(?s)a\.cc:1: error: expected.*the build failed")
        assert script.process.wait(TIMEOUT) == 1
        assert "output of apt-get" not in script.text, script.text
        assert "output of apt-get" in (script.folder / "build/logs/apt.log").read_text()
        assert not (script.folder / "toolchain").exists()


def failure_of_apt_is_shown(sandbox):
    stand_ins = {"apt-get": "echo 'E: no mirror'; exit 100", "sleep": ""}
    with Script(sandbox.workdir, ["./quickstart.sh"], False, stand_ins) as script:
        script.wait_for(r"(?s)E: no mirror.*mirror reachable.*see \S+/build/logs/apt\.log")
        assert script.process.wait(TIMEOUT) == 1


def old_cmake_is_replaced(offered, expected, sandbox):
    """Only the outdated tool is downloaded, once, and a new shell then uses it."""
    pathlib.Path(sandbox.workdir, "installed").touch()
    pathlib.Path(sandbox.workdir, "offered").write_text(offered)
    install = "bash -c '. cmake/deps.sh && orbitmq_install_packages build && echo \"using $(cmake)\"'"
    stand_ins = {"cmake": "echo cmake version 3.25.1", "micromamba": MICROMAMBA, "pip3": ""}
    with Script(sandbox.workdir, ["sh", "-c", f"{install}; {install}"], False, stand_ins) as script:
        script.wait_for(expected, 2)
        download, = (script.folder / "downloads").read_text().splitlines()
        assert download.endswith(" -c conda-forge cmake=4.4"), download


def stage_shows_the_latest_counter(sandbox):
    log = "[1/9] a\n[9/9] b\n 2/31 Test  #7: c ... Passed\n7: [1/2] d\n"
    pathlib.Path(sandbox.workdir, "log").write_text(log)
    program = (f"import sys, time; sys.path.insert(0, {str(ROOT / 'test')!r}); import stage_progress\n"
               f"with stage_progress.StageProgress('unit', 'log'): time.sleep({TIMEOUT})")
    with Script(sandbox.workdir, [sys.executable, "-B", "-c", program], True) as script:
        script.wait_for(r"\r +unit: 0:\d\d, 2 of 31 steps", 2)


if __name__ == "__main__":
    sys.exit(run_cases(cases={
        "quickstart_on_a_terminal": functools.partial(quickstart_shows_each_phase, True),
        "quickstart_in_a_pipe": functools.partial(quickstart_shows_each_phase, False),
        "failure_of_apt_is_shown": failure_of_apt_is_shown,
        "old_cmake_is_replaced": functools.partial(old_cmake_is_replaced, "4.4.0", "using cmake 4.4.0"),
        "old_download_is_reported": functools.partial(old_cmake_is_replaced, "4.3.9", "error: still .*cmake"),
        "stage_shows_the_latest_counter": stage_shows_the_latest_counter}))
