#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tiered storage and backups against stand-ins for Amazon S3 and Alibaba OSS.

usage: providers_test.py BIN_DIR [CASE...]
"""

import os
import pathlib
import subprocess
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, Sandbox, case, run_cases, tiering, until
from harness.logs import log_begin
from harness.s3_stand_in import AMAZON_WITH_OBJECT_LOCK, OSS, StandIn

BINARIES = pathlib.Path(sys.argv[1]).resolve()
STORE = pathlib.Path(__file__).resolve().parent.parent / "golden/store"
DENIED = 403, "AccessDenied", "The policy allows only uploads."


def mqstore(*args, code=0):
    result = subprocess.run([BINARIES / "mqstore", *args, "--yes"], capture_output=True, text=True,
                            timeout=TIMEOUT, check=False)
    assert result.returncode == code, result
    return result.stderr


def start_tiered_broker(sandbox, s3, data):
    _, namesrv = sandbox.namesrv(settings=[f"kvConfigPath={sandbox.workdir}/{data}.json"])
    settings = [*tiering.SMALL_FILES, tiering.SHORT_LOG, f"tieredStoreUrl={s3.address('archive')}"]
    process, port = sandbox.broker(namesrv, data=data, settings=settings, flush="ASYNC_FLUSH")
    return process, f"127.0.0.1:{port}", pathlib.Path(sandbox.workdir, data)


@case
def archive_and_backups_are_readable_with_each_provider(sandbox):
    for name, profile in (("amazon", AMAZON_WITH_OBJECT_LOCK), ("oss", OSS)):
        s3 = StandIn(profile)
        _, broker, store = start_tiered_broker(sandbox, s3, name)
        bodies = tiering.send_all(broker, "Orders", 120)
        tiering.evict(broker, {broker: store})
        tiering.expect_bodies(broker, "Orders", bodies)
        for _ in range(2):
            mqstore("backup", STORE, s3.address("backups"))
        mqstore("restore", s3.address("backups"), f"{sandbox.workdir}/{name}-restored")


@case
def refused_path_style_names_the_remedy(_):
    error = mqstore("list-backups", StandIn(OSS).address("backups", "path"), code=3)
    assert "addressing=host" in error and "virtual-hosted" in error and "credentials" not in error, error


@case
def what_cannot_be_read_back_is_neither_deleted_nor_called_a_backup(sandbox):
    s3 = StandIn(AMAZON_WITH_OBJECT_LOCK)
    s3.fault = lambda method, key: method == "GET" and key in s3.objects and DENIED
    process, broker, store = start_tiered_broker(sandbox, s3, "write-only")
    bodies = tiering.send_all(broker, "Orders", 170)
    process.wait_for("cannot be read back.*allows only uploads")
    tiering.run_retention(broker)
    assert log_begin(store) == 0
    assert "cannot be read back" in mqstore("backup", STORE, s3.address("backups"), code=3)
    assert not s3.keys("backups/manifests/") and not s3.keys("backups/locks/")
    s3.fault = lambda *_: None
    until(lambda: tiering.run_retention(broker) or log_begin(store) > 0, what="the archive works again")
    tiering.expect_bodies(broker, "Orders", bodies)


@case
def backup_outlasts_throttling(_):
    s3, ends = StandIn(AMAZON_WITH_OBJECT_LOCK), []

    def slow_down(_, key):
        if "/chunks/" in key and not ends:
            ends.append(time.monotonic() + 4)
        return ends and time.monotonic() < ends[0] and (503, "SlowDown", "Reduce your request rate.")

    s3.fault = slow_down
    assert "Reduce your request rate" in mqstore("backup", STORE, s3.address("backups"))
    assert s3.keys("backups/manifests/") and not s3.keys("backups/locks/")


if __name__ == "__main__":
    os.environ.update(AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY="secret", no_proxy="*")
    programs = BINARIES / "mqnamesrv", BINARIES / "mqbroker", None
    sys.exit(run_cases(lambda workdir: Sandbox(workdir, programs), sys.argv[2:]))
