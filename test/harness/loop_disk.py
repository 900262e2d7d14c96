# SPDX-License-Identifier: Apache-2.0
"""A real file system whose power a test can cut."""

import contextlib
import fcntl
import os
import struct

from .network import execute

# ext4 and XFS share this request.
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2
MKFS_OPTIONS = {"ext4": ("-m", "0", "-J", "size=32", "-E", "lazy_itable_init=1,lazy_journal_init=1")}
MOUNT_OPTIONS = {"ext4": "loop,noinit_itable"}


class LoopDisk:
    """A file system in a sparse file. Mounting it requires root."""

    def __init__(self, path, gibibytes, kind="ext4"):
        self.path, self.image, self._kind = path, f"{path}.img", kind
        os.makedirs(path)
        with open(self.image, "wb") as image:
            image.truncate(gibibytes << 30)
        execute(f"mkfs.{kind}", "-q", *MKFS_OPTIONS.get(kind, ()), self.image)
        self.mount()

    def mount(self):
        execute("mount", "-o", MOUNT_OPTIONS.get(self._kind, "loop"), self.image, self.path)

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
        self.mount()

    def fill(self, ratio):
        """Lets another program take the space up to this share of the disk."""
        state = os.statvfs(self.path)
        blocks = state.f_bavail - int((1 - ratio) * state.f_blocks)
        execute("fallocate", "-l", str(blocks * state.f_frsize), f"{self.path}/ballast")

    def exhaust(self):
        """Lets another program take every block that it can get."""
        with open(f"{self.path}/ballast", "ab", buffering=0) as ballast:
            for _ in range(3):  # A sync can free blocks that were only reserved.
                for size in (1 << 24, 1 << 20, 1 << 16):
                    with contextlib.suppress(OSError):
                        while True:
                            os.posix_fallocate(ballast.fileno(), os.fstat(ballast.fileno()).st_size, size)
                with contextlib.suppress(OSError):
                    while ballast.write(b"b" * 4096):
                        pass
                execute("sync", "--file-system", self.path)

    def release(self):
        os.remove(f"{self.path}/ballast")

    def close(self):
        execute("umount", "-l", self.path)
