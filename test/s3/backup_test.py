#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Backs up to a real S3 server. --full adds TLS and the slow cases.

usage: backup_test.py BIN_DIR garage|seaweedfs [--full]
"""

import json
import os
import pathlib
import pty
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import CASES, TIMEOUT, Sandbox, case, eventually, run_in_order, wire
from harness.s3_server import S3Server

BINARIES, KIND, FULL = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2], "--full" in sys.argv
STORE = pathlib.Path(__file__).resolve().parent.parent / "golden/store"


def mqstore(*args, code=0, **variables):
    """Returns the JSON objects that mqstore printed, or its error message if `code` is not 0."""
    result = subprocess.run([BINARIES / "mqstore", *args, "--json", "--yes"], env=os.environ | variables,
                            capture_output=True, text=True, timeout=3 * TIMEOUT, check=False)
    assert result.returncode == code, result
    assert os.environ["AWS_SECRET_ACCESS_KEY"] not in result.stdout + result.stderr
    return result.stderr if code else [json.loads(line) for line in result.stdout.splitlines()]


@case
def restored_broker_has_the_messages(sandbox, s3):
    _, namesrv = sandbox.namesrv()
    settings = ["mappedFileSizeCommitLog=8388608", "maxHashSlotNum=500", "maxIndexNum=2000"]
    broker, port = sandbox.broker(namesrv, settings=settings)
    address, bodies = s3.address("live/a"), [os.urandom(100_000) for _ in range(101)]
    for batch in (bodies[:100], bodies[100:]):
        with wire.Connection(f"127.0.0.1:{port}") as connection:
            assert all(wire.send(connection, "Orders", body, {}).code == 0 for body in batch)
        (backup,) = mqstore("backup", "data", address)
    assert 100_000 < backup["writtenBytes"] < 1_000_000, backup
    broker.kill()
    assert "DefaultCluster/e2e" in mqstore("backup", STORE, address, code=2)
    assert mqstore("prune-backups", address, "--keep=1")[0]["removed"] == [1]
    assert [backup["id"] for backup in mqstore("list-backups", address)] == [2]
    mqstore("restore", address, "restored")
    _, port = sandbox.broker(namesrv, data="restored", settings=settings)
    with wire.Connection(f"127.0.0.1:{port}") as connection:
        assert [record["body"] for record in wire.read_queue(connection, "Orders", "readers")] == bodies


@case
def corrupt_chunk_is_found_and_rewritten(_, s3):
    address = s3.address("corrupt")
    mqstore("backup", STORE, address)
    key = min(s3.list("corrupt/chunks/"))
    content = s3.get(key)
    s3.delete(key)
    assert "is missing" in mqstore("restore", address, "never", code=1)
    for wrong in (b"", content + b"x", bytes(len(content))):
        s3.put(key, wrong)
        assert "checksum" in mqstore("restore", address, "never", code=1)
    assert not os.path.exists("never")
    mqstore("backup", STORE, address, "--full")
    mqstore("verify-backups", address)


@case
def another_host_reads_but_writes_only_after_taking_over(_, s3):
    address = s3.address("owned")
    mqstore("backup", STORE, address)
    s3.put("owned/owner", b"elsewhere\n")
    assert "only the host elsewhere" in mqstore("backup", STORE, address, code=3)
    assert "--take-over" in mqstore("prune-backups", address, "--keep=1", code=3)
    mqstore("verify-backups", address)
    mqstore("backup", STORE, address, "--take-over")
    assert mqstore("backup", STORE, address)[0]["writtenBytes"] == 0


@case
def prune_and_backup_exclude_each_other(sandbox, s3):
    address = s3.address("race")
    for _ in range(2):
        mqstore("backup", STORE, address)
    keyboard, terminal = pty.openpty()
    prune = sandbox.start(BINARIES / "mqstore", "prune-backups", address, "--keep=1", stdin=terminal)
    prune.wait_for("will remove backup 1")
    assert "another mqstore" in mqstore("backup", STORE, address, code=3)
    mqstore("backup", STORE, address, "--take-over")
    os.write(keyboard, b"y\n")
    prune.wait_for("lost the lock")
    assert prune.wait() == 3 and len(mqstore("list-backups", address)) == 3 and not s3.list("race/locks/")


@case
def mistakes_are_explained(_, s3):
    address = s3.address("unused")
    assert "not a prefix that mqstore backup created" in mqstore("list-backups", address, code=3)
    assert "check the credentials" in mqstore("list-backups", address, code=3, AWS_SECRET_ACCESS_KEY="x")
    assert "NoSuchBucket" in mqstore("backup", STORE, address.replace("//orbitmq", "//absent"), code=3)
    assert "local directory" in mqstore("restore", STORE, address, code=2)
    assert "--take-over" in mqstore("backup", STORE, "local", "--take-over", code=2)
    for wrong in ("s3:/orbitmq", f"s3://id:{os.environ['AWS_SECRET_ACCESS_KEY']}@orbitmq"):
        assert "invalid S3 address" in mqstore("backup", STORE, wrong, code=2)


def certificate_is_verified(_, s3):
    untrusted = s3.address("tls").partition("&caFile")[0]
    assert "caFile" in mqstore("backup", STORE, untrusted, code=3)
    mqstore("backup", STORE, untrusted, AWS_CA_BUNDLE=s3.ca_file)
    wrong_name = s3.address("tls").replace("127.0.0.1", "localhost")
    assert "certificate" in mqstore("list-backups", wrong_name, code=3, no_proxy="localhost")


def prune_reads_every_page(_, s3):
    mqstore("backup", STORE, s3.address("pages"))
    before = s3.list("pages/")
    for _ in range(2100):
        name = os.urandom(32).hex()
        s3.put(f"pages/chunks/{name[:2]}/{name}", b"x")
    assert mqstore("prune-backups", s3.address("pages"), "--keep=1")[0]["freedBytes"] == 2100
    assert s3.list("pages/") == before


def outage_is_not_taken_for_corruption(sandbox, s3):
    address = s3.address("outage")
    s3.pause()
    backup = sandbox.start(BINARIES / "mqstore", "backup", STORE, address)
    output = backup.drain(1)
    s3.resume()
    assert not output and backup.wait() == 0, backup.tail()
    s3.stop()
    mqstore("verify-backups", address, code=3)
    s3.start()
    eventually(lambda: mqstore("verify-backups", address))


def prepare(sandbox):
    s3 = S3Server(sandbox, KIND, tls=FULL)
    os.environ.update(s3.environment)
    os.chdir(sandbox.workdir)
    return sandbox, s3


if __name__ == "__main__":
    if FULL:
        CASES += [certificate_is_verified, prune_reads_every_page, outage_is_not_taken_for_corruption]
    programs = (BINARIES / "mqnamesrv", BINARIES / "mqbroker", None)
    sys.exit(run_in_order(prepare, lambda workdir: Sandbox(workdir, programs)))
