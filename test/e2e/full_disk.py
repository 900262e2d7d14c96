#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker on a real file system that fills up (requires root).

usage: full_disk.py MQNAMESRV MQBROKER E2E_CLIENT
"""

import os
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Sandbox, acked, case, run_cases
from harness.small_disk import SmallDisk


def fill_and_release(sandbox, disk, ratio, leave):
    """Fills the disk above the ratio, or completely.

    The broker must reject sends, keep serving reads, accept sends again once space is freed, and lose
    nothing.
    """
    _, namesrv = sandbox.namesrv()
    settings = ["mappedFileSizeCommitLog=1048576", "maxMessageSize=65536", "maxHashSlotNum=1000",
                "maxIndexNum=4000", "mappedFileSizeConsumeQueue=6000", "diskMaxUsedSpaceRatio=95",
                "diskSpaceCleanForciblyRatio=100", f"diskSpaceWarningLevelRatio={ratio}"]
    data = f"small/data{ratio}"
    broker, port = sandbox.broker(namesrv, data=data, settings=settings)
    stored = sandbox.send(namesrv, "full", range(200))
    assert len(stored) > 100, f"only {len(stored)} of 200 sends were acknowledged with space left"
    seen = set(stored)
    disk.fill(leave)
    deadline = time.monotonic() + 20
    for first in range(1000, 100_000, 2000):
        # Send concurrently, because each send keeps retrying until its timeout.
        lines = sandbox.client("send", namesrv=namesrv, topic="full", first=first, count=2000,
                               window=2000, singly="yes").drain()
        stored |= acked(lines)
        rejected = [line for line in lines if line.startswith("failed")]
        if rejected:
            break
        assert time.monotonic() < deadline, "the broker never rejected a send on a full disk"
    for part in ("disk is full", f"{data}/commitlog", "% full", f"above {ratio}", "bytes are free"):
        assert part in rejected[-1], rejected[-1]
    # Messages acknowledged just before the disk filled may not be dispatched until space is freed.
    sandbox.receive(namesrv, "full", f"readers{ratio}", seen)
    disk.release()
    began = time.monotonic()
    number = 200_000
    while not sandbox.send(namesrv, "full", range(number, number + 1)):
        number += 1
        assert time.monotonic() - began < 5, "not writable 5 s after space was freed"
    print(f"        ratio {ratio}: writable again {time.monotonic() - began:.1f} s after space was freed")
    stored.add(number)
    broker.kill()
    sandbox.broker(namesrv, data=data, port=port, settings=settings)
    sandbox.await_route(namesrv, "full")
    sandbox.receive(namesrv, "full", f"auditors{ratio}", stored)


@case
def full_disk_rejects_sends_and_recovers(sandbox):
    """Uses a real 48 MiB file system; store_test covers a simulated one."""
    for ratio, leave in ((90, 3 << 20), (100, 0)):
        disk = SmallDisk(f"{sandbox.workdir}/small", 48)
        try:
            fill_and_release(sandbox, disk, ratio, leave)
        finally:
            sandbox.close()
            sandbox.started.clear()
            disk.close()
            os.rmdir(disk.path)


if __name__ == "__main__":
    sys.exit(run_cases(lambda workdir: Sandbox(workdir, sys.argv[1:4])))
