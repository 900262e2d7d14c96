#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker with cleanFileForciblyEnable=false on a disk without a free block (requires root).

usage: exhausted_disk.py MQNAMESRV MQBROKER tmpfs|xfs|btrfs [CASE...]

The simulator cannot show these cases, because its files are not sparse.
"""

import contextlib
import mmap
import pathlib
import shutil
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Sandbox, case, run_cases, until, wire
from harness.loop_disk import LoopDisk
from harness.network import execute
from harness.small_disk import SmallDisk

SETTINGS = ("mappedFileSizeCommitLog=1048576", "maxMessageSize=65536", "maxHashSlotNum=1000",
            "maxIndexNum=4000", "mappedFileSizeConsumeQueue=6000", "cleanFileForciblyEnable=false")
QUERY_MESSAGE, UPDATE_CONFIG, POP, ACK = 12, 25, 200050, 200051
FILE_SYSTEM = sys.argv[3]
DISK_MIB = 24
SETTINGS += (f"diskRatioBaseBytes={DISK_MIB << 20}",)  # XFS and btrfs cannot be that small.


class Site(Sandbox):
    def __init__(self, workdir):
        super().__init__(workdir, (*sys.argv[1:3], None))
        path = f"{workdir}/data"
        self.disk = SmallDisk(path, DISK_MIB) if FILE_SYSTEM == "tmpfs" else LoopDisk(path, 1, FILE_SYSTEM)
        self.first_segment = pathlib.Path(self.disk.path, "commitlog", "0" * 20)
        self.process = self.connection = None

    def close(self):
        super().close()
        self.disk.close()

    def start_broker(self):
        self.process, port = self.broker(self.namesrv()[1], settings=SETTINGS)
        self.connection = wire.Connection(f"127.0.0.1:{port}")

    def put(self, topic, size=1, **properties):
        reply = wire.send(self.connection, topic, b"x" * size, properties)
        assert reply.code == 0, reply

    def log_end(self):
        return int(wire.runtime_info(self.connection)["commitLogMaxOffset"])

    def fill_segments(self):
        for _ in range(80):
            self.put("filler", 60_000)

    def fill_page(self):
        """Makes the next append need a new block."""
        before = self.log_end()
        self.put("filler")
        overhead = self.log_end() - before - 1
        self.put("filler", mmap.PAGESIZE - (self.log_end() + overhead) % mmap.PAGESIZE)

    def await_checkpoint(self):
        checkpoint, end = pathlib.Path(self.disk.path, "orbitmq/checkpoint"), self.log_end().to_bytes(8)

        def covers_log():
            with contextlib.suppress(FileNotFoundError):  # It is being replaced.
                return end in checkpoint.read_bytes()

        until(covers_log, what="the checkpoint covers the log")

    def pop_and_ack(self):
        self.put("popped")
        queue = {"consumerGroup": "G", "topic": "popped", "queueId": 0}
        popped = self.connection.call(POP, dict(queue, maxMsgNums=1, invisibleTime=60_000, pollTime=9000,
                                                bornTime=int(time.time() * 1000), initMode=0))
        assert popped.code == 0, popped
        at = wire.parse_record(popped.body)["queueOffset"]
        handle = "{0} {popTime} {invisibleTime} {reviveQid} 0 e2e 0 {0}".format(at, **popped.ext)
        assert self.connection.call(ACK, dict(queue, offset=at, extraInfo=handle)).code == 0

    def restart_full_and_expire(self):
        assert self.process.stop() == 0
        shutil.rmtree(f"{self.disk.path}/timerlog", ignore_errors=True)  # The broker must write it again.
        self.disk.exhaust()
        self.start_broker()
        self.disk.exhaust()
        self.connection.call(UPDATE_CONFIG, body=b"fileReservedTime=0\n")

    def await_sends(self):
        until(lambda: wire.send(self.connection, "filler", b"x", {}).code == 0, what="sends succeed again")


@case
def failed_append_at_a_page_boundary_is_not_fatal(site):
    site.start_broker()
    site.fill_page()
    site.disk.exhaust()
    assert wire.send(site.connection, "filler", b"x" * 60_000, {}).code != 0
    site.disk.release()
    site.await_sends()


@case
def acknowledged_pops_do_not_hold_segments(site):
    site.start_broker()
    site.pop_and_ack()
    site.fill_segments()
    assert site.process.stop() == 0
    site.start_broker()  # Writes a snapshot, as the broker otherwise does every ten minutes.
    site.pop_and_ack()
    site.fill_page()
    site.restart_full_and_expire()
    site.await_sends()


@case
def delivered_timers_do_not_hold_segments(site):
    site.start_broker()
    site.put("timed", TIMER_DELAY_SEC="1")
    until(lambda: wire.read_queue(site.connection, "timed", "G"))
    site.fill_segments()
    for _ in range(2000):
        site.put("timed", TIMER_DELAY_SEC="9000")
    site.restart_full_and_expire()
    site.await_sends()


@case
def pending_timers_hold_their_segment_until_there_is_space(site):
    site.start_broker()
    for _ in range(2000):
        site.put("timed", TIMER_DELAY_SEC="9000")
    site.fill_segments()
    site.restart_full_and_expire()
    site.process.wait_for("may have pending messages")
    assert site.first_segment.exists()
    site.disk.release()
    site.await_sends()


def restart_serves_reads_and_deletes_expired_segments(site, end_process):
    site.start_broker()
    for number in range(20):
        site.put("orders", KEYS=f"order-{number}")
    site.fill_segments()
    wire.await_dispatch(site.connection)
    for _ in range(3):
        end_process(site.process)
        site.disk.exhaust()
        site.start_broker()
        assert len(wire.read_queue(site.connection, "orders", "G")) == 20
        site.await_checkpoint()  # The reserve that it needs is released only once.
        site.disk.exhaust()
    site.connection.call(UPDATE_CONFIG, body=b"fileReservedTime=0\n")
    until(lambda: not site.first_segment.exists(), what="the first segment is deleted")
    site.disk.release()
    site.await_sends()


@case
def stopped_broker_starts_again(site):
    restart_serves_reads_and_deletes_expired_segments(site, lambda process: process.stop())


@case
def killed_broker_starts_again(site):
    restart_serves_reads_and_deletes_expired_segments(site, lambda process: process.kill())


def bad_sector_in_the_key_index_is_rebuilt(site):
    """btrfs reports a read error for a block that fails its checksum."""
    site.start_broker()
    for number in range(500):
        site.put("orders", KEYS=f"order-{number}")
    assert site.process.stop() == 0
    (index,) = pathlib.Path(site.disk.path, "index").iterdir()
    slots = index.read_bytes()[:4096]
    execute("umount", site.disk.path)
    with open(site.disk.image, "r+b") as file, mmap.mmap(file.fileno(), 0) as image:
        at = image.find(slots)
        assert at >= 0
        image[at + 100] ^= 1
    site.disk.mount()
    site.start_broker()
    assert any(f"{index}: Input/output error" in line for line in site.process.lines), site.process.lines
    query = {"topic": "orders", "key": "order-7", "maxNum": 9, "beginTimestamp": 0, "endTimestamp": 1 << 60}
    found = site.connection.call(QUERY_MESSAGE, query)
    assert wire.parse_record(found.body)["queueOffset"] == 7, found


if FILE_SYSTEM == "btrfs":
    case(bad_sector_in_the_key_index_is_rebuilt)

if __name__ == "__main__":
    sys.exit(run_cases(Site, sys.argv[4:]))
