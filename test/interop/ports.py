# SPDX-License-Identifier: Apache-2.0
"""Free ports for servers whose ports must be known before they start."""

import contextlib
import random
import socket
import threading

# Below the range from which the kernel gives ports to outgoing connections.
FIRST, END = 11000, 31000

# A port looks free while its server has not started yet, is being restarted, or is meant to be down.
_given = set()
_lock = threading.Lock()


def free_ports(count, host='127.0.0.1'):
    """The first of `count` neighbouring ports that nobody uses and that this process has not been given."""
    with _lock:
        for _ in range(200):
            first = random.randrange(FIRST, END)
            # Java's clients also try the port that is 2 below an address.
            around = range(first - 2, first + count + 1)
            # Outputs are compared with ports masked (mqadmin_mask.py): none may look like a time or a size.
            if any(port in _given or port % 100 == 0 or port == 16384 for port in around):
                continue
            if all(_is_unused(host, port) for port in range(first, first + count)):
                _given.update(around)
                return first
    raise OSError('no %d free neighbouring ports on %s' % (count, host))


def _is_unused(host, port):
    with socket.socket() as probe, contextlib.suppress(OSError):
        probe.bind((host, port))
        return True
    return False
