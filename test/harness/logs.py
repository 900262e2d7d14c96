# SPDX-License-Identifier: Apache-2.0
"""Helpers to read the bounds of a broker's commit log and to compare two logs on disk."""

import json
import os

from . import wire

CHUNK_BYTES = 1 << 20


def first_difference(logs, begin, end, file_bytes):
    """Returns the first log offset in [begin, end) at which two commit log directories differ, or None.

    `begin` must be the start of a segment. A truncated file differs at its end.
    """
    for file_begin in range(begin, end, file_bytes):
        left = min(file_bytes, end - file_begin)
        files = [open(os.path.join(log, '%020d' % file_begin), 'rb') for log in logs]
        try:
            for at in range(0, left, CHUNK_BYTES):
                count = min(CHUNK_BYTES, left - at)
                one, two = (file.read(count) for file in files)
                if one == two and len(one) == count:
                    continue
                same = next((i for i, (a, b) in enumerate(zip(one, two)) if a != b), min(len(one), len(two)))
                return file_begin + at + same
        finally:
            for file in files:
                file.close()
    return None


def log_begin(store):
    """Returns the log offset of the first segment file in a data directory."""
    return min(int(name) for name in os.listdir(os.path.join(store, 'commitlog')) if name.isdigit())


def log_end(address):
    """Returns a broker's log end offset, or None if it does not respond.

    Apache's broker prints "boot success" before it can respond.
    """
    try:
        with wire.Connection(address) as connection:
            reply = connection.call(28)
    except (OSError, EOFError):
        return None
    return int(json.loads(reply.body)['table']['commitLogMaxOffset']) if reply.code == 0 else None
