# SPDX-License-Identifier: Apache-2.0
"""A real file system that a test can fill."""

import errno
import os
import subprocess


class SmallDisk:
    """A tmpfs of a few MiB. Mounting it requires root."""

    def __init__(self, path, mebibytes):
        self.path = path
        os.makedirs(path)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "orbitmq-test", path],
                       check=True, timeout=60)

    def fill(self, leave):
        """Fills the disk until `leave` bytes are free."""
        with open(f"{self.path}/ballast", "ab") as ballast:
            while self.free() > leave:
                try:
                    ballast.write(b"b" * min(1 << 16, self.free() - leave))
                    ballast.flush()
                except OSError as error:
                    assert error.errno == errno.ENOSPC, f"the ballast: {error}"
                    break

    def exhaust(self):
        self.fill(0)

    def free(self):
        state = os.statvfs(self.path)
        return state.f_bavail * state.f_frsize

    def release(self):
        os.remove(f"{self.path}/ballast")

    def close(self):
        subprocess.run(["umount", "-l", self.path], check=True, timeout=60)
