# SPDX-License-Identifier: Apache-2.0
"""The limits of this machine: the free space, the disk's speed and that of the loopback interface."""

import pathlib
import re
import shutil
import socket
import threading
import time

import security

GIB = 1 << 30
SPACE_BYTES_MIN = 2 * GIB  # For the loads that can be stopped only between steps, and the disk's test.
OVERHEAD_BYTES = 512  # A message's header and index entries, rounded up.
DISK_LIMIT = re.compile(r'(?m)^\| machine: ((?:sequential write|synced appends).*), (\S+) \| ([\d.]+) \|')


def usable_bytes(directory: pathlib.Path) -> int:
    """Returns half of the free space. Raises an error if that is too little."""
    usable = shutil.disk_usage(directory).free // 2
    if usable < SPACE_BYTES_MIN:
        raise RuntimeError(f'{directory} has less than {2 * SPACE_BYTES_MIN // GIB} GiB free; see --work')
    return usable


def message_count_max(directory: pathlib.Path, body_bytes: int) -> int:
    return usable_bytes(directory) // (body_bytes + OVERHEAD_BYTES)


def loopback_megabytes_per_second(seconds: float) -> float:
    """One TCP connection with a thread at each end, in steps of 1 MiB."""
    with socket.create_server(('127.0.0.1', 0)) as listener:
        sender, (receiver, _) = socket.create_connection(listener.getsockname()), listener.accept()
    block, buffer, received, start = b'x' * (1 << 20), bytearray(1 << 20), 0, time.monotonic()

    def send() -> None:
        with sender:
            while time.monotonic() < start + seconds:
                sender.sendall(block)

    threading.Thread(target=send, daemon=True).start()
    with receiver:
        while count := receiver.recv_into(buffer):
            received += count
    return received / 1e6 / (time.monotonic() - start)


def limits(build: pathlib.Path, directory: pathlib.Path, seconds: float) -> dict[str, float]:
    """Returns the values by title. The tests take about as long as a row of that many seconds."""
    usable_bytes(directory)
    mebibytes = max(1, min(1024, round(100 * seconds)))
    output = security.run(build, 'commit_log_bench', f'--dir={directory}', '--only=machine',
                          f'--machine_mib={mebibytes}', f'--sync_rounds={max(10, mebibytes)}')
    found = DISK_LIMIT.findall(output)
    if not found:
        raise RuntimeError(f'commit_log_bench reported no limits: {output}')
    return {**{f'{title[0].upper()}{title[1:]} ({unit.replace("us", "µs")})': float(value)
               for title, unit, value in found},
            'Loopback (MB/s)': loopback_megabytes_per_second(seconds / 5)}
