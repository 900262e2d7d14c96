# SPDX-License-Identifier: Apache-2.0
"""A real file system whose power a test can cut."""

import fcntl
import os
import struct

from .network import execute

EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2


class LoopDisk:
    """An ext4 file system in a sparse file. Mounting it requires root."""

    def __init__(self, path, gibibytes):
        self.path, self._image = path, f"{path}.img"
        os.makedirs(path)
        with open(self._image, "wb") as image:
            image.truncate(gibibytes << 30)
        execute("mkfs.ext4", "-q", "-m", "0", "-J", "size=32", "-E", "lazy_itable_init=1,lazy_journal_init=1",
                self._image)
        self._mount()

    def _mount(self):
        execute("mount", "-o", "loop,noinit_itable", self._image, self.path)

    def cut_power(self):
        """Stops all writes immediately. Call power_on once no process uses the file system."""
        assert os.path.ismount(self.path), "this would shut down the machine's own file system"
        root = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(root, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        finally:
            os.close(root)

    def power_on(self):
        """Mounts the file system again, with only what had reached the device."""
        execute("umount", self.path)
        self._mount()

    def fill(self, ratio):
        """Lets another program take the space up to this share of the disk."""
        state = os.statvfs(self.path)
        blocks = state.f_bavail - int((1 - ratio) * state.f_blocks)
        execute("fallocate", "-l", str(blocks * state.f_frsize), f"{self.path}/ballast")

    def release(self):
        os.remove(f"{self.path}/ballast")

    def close(self):
        execute("umount", "-l", self.path)
