# SPDX-License-Identifier: Apache-2.0
"""Machines with systemd as process 1. Requires root, a writable cgroup2 tree and network.make_hub()."""

import os
import pathlib
import re

from .network import Host, execute
from .sandbox import Sandbox
from .waiting import eventually

MACHINE = pathlib.Path(__file__).resolve().parents[1] / "install/systemd_machine.sh"


class MachineSandbox(Sandbox):
    """Boots machines, each in a cgroup below that of this process."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        mount = execute("findmnt", "-nt", "cgroup2", "-o", "TARGET").split()[0]
        own = re.search("^0::(.*)", pathlib.Path("/proc/self/cgroup").read_text(), re.M)[1]
        self.cgroup = pathlib.Path(f"{mount}{own}/orbitmq-test-{os.getpid()}")
        self.cgroup.mkdir()

    def boot(self, number, *layers):
        """Boots an overlay of the directories, topmost first. Returns its Host, whose `pid` is systemd's."""
        host = Host(self, number)
        (self.cgroup / host.address).mkdir()
        parent = self.start(*host.inside(MACHINE), "boot", ":".join(map(str, layers)),
                            f"{self.workdir}/{host.address}", self.cgroup / host.address)
        parent.wait_for("booting")
        host.pid = pathlib.Path(f"/proc/{parent.pid}/task/{parent.pid}/children").read_text().strip()
        return host

    def close(self):
        super().close()
        for directory, _, _ in os.walk(self.cgroup, topdown=False):
            eventually(lambda: os.rmdir(directory))
