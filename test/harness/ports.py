# SPDX-License-Identifier: Apache-2.0
"""Allocates ports for servers whose ports must be known before they start."""

import contextlib
import random
import socket
import threading

# Below the kernel's ephemeral port range.
FIRST, END = 11000, 31000

# Ports already handed out. A port looks free while its server is starting, restarting or meant to be down.
_allocated = set()
_lock = threading.Lock()


def free_ports(count, host='127.0.0.1'):
    """Returns the first of `count` consecutive ports that are free and not yet allocated by this process."""
    with _lock:
        for _ in range(200):
            first = random.randrange(FIRST, END)
            # Java clients also try the port 2 below an address.
            around = range(first - 2, first + count + 1)
            # mqadmin_mask.py masks ports in command output, so no port may resemble a time or a size.
            if any(port in _allocated or port % 100 == 0 or port == 16384 for port in around):
                continue
            if all(_is_unused(host, port) for port in range(first, first + count)):
                _allocated.update(around)
                return first
    raise OSError('cannot find %d consecutive free ports on %s' % (count, host))


def _is_unused(host, port):
    with socket.socket() as probe, contextlib.suppress(OSError):
        probe.bind((host, port))
        return True
    return False
