#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the mqstore binary on intact and corrupt stores, and checks its exit codes and error messages.

usage: mqstore_program_test.py BIN_DIR GOLDEN_STORE [CASE...]
"""

import contextlib
import errno
import json
import os
import pathlib
import pty
import shutil
import subprocess
import sys
import zlib

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Sandbox, case, eventually, free_ports, run_cases, wire

TIMEOUT = 120
MESSAGES = 400
END_TRANSACTION, GET_MAX_OFFSET = 37, 30


class Fixture(Sandbox):
    """The binaries, and a fresh directory for one case."""

    def __init__(self, binaries, golden, workdir):
        super().__init__(pathlib.Path(workdir), timeout=TIMEOUT)
        self.binaries = binaries
        self.golden = golden

    def run(self, *args, code=0, stdin=subprocess.DEVNULL):
        result = subprocess.run([str(self.binaries / "mqstore"), *map(str, args)], stdin=stdin,
                                capture_output=True, text=True, timeout=TIMEOUT, check=False)
        assert result.returncode == code, (
            f"{args}: {result.returncode}, not {code}: {result.stdout}{result.stderr}")
        return result

    def create_store(self, *more):
        store = self.workdir / "store"
        subprocess.run([str(self.binaries / "store_bench"), "make", "--dir", str(store), "--topics", "5",
                        "--queues", "8", "--bytes", str(MESSAGES * 400), "--body_bytes", "100",
                        "--segment_bytes", "32768", "--index=false", *more],
                       stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT, check=True)
        return store


def flip(path, at, count=1):
    with open(path, "r+b") as file:
        file.seek(at)
        original = file.read(count)
        file.seek(at)
        file.write(bytes(byte ^ 0x55 for byte in original))


def on_terminal(command):
    """Runs the command with a terminal as its standard error; returns that output and the exit code."""
    master, slave = pty.openpty()
    devnull = subprocess.DEVNULL
    with subprocess.Popen(command, stdin=devnull, stdout=devnull, stderr=slave) as process:
        os.close(slave)
        shown = b""
        try:
            while chunk := os.read(master, 1 << 16):
                shown += chunk
        except OSError as error:
            assert error.errno == errno.EIO, error  # The process has closed its end.
        os.close(master)
        return shown.decode(), process.wait(TIMEOUT)


@case
def help_names_commands_and_exit_codes(fixture):
    for word in ("--help", "-h", "help"):
        output = fixture.run(word).stdout
        for part in ("mqstore dump", "mqstore verify", "mqstore repair", "exit code:", "examples:"):
            assert part in output, output


@case
def usage_error_exits_with_2(fixture):
    for args in ((), ("dump",), ("look", "x"), ("dump", "x", "y"), ("verify", "x", "--bogus"),
                 ("dump", fixture.workdir, "--from", "soon"),
                 ("dump", fixture.workdir, "--text", "--no-body"),
                 ("repair", fixture.workdir, "--no-lock")):
        output = fixture.run(*args, code=2).stderr
        assert output.startswith("mqstore: ") and output.count("\n") == 1, output


@case
def missing_store_exits_with_3(fixture):
    output = fixture.run("verify", fixture.workdir / "nowhere", code=3).stderr
    assert "nowhere: no such directory" in output, output
    output = fixture.run("dump", fixture.workdir, code=3).stderr
    assert "not a store directory" in output, output


@case
def dump_prints_one_json_object_per_record(fixture):
    store = fixture.create_store()
    lines = fixture.run("dump", store, "--text").stdout.splitlines()
    records = [json.loads(line) for line in lines]
    assert len(records) >= MESSAGES, len(records)
    assert [r["logOffset"] for r in records] == sorted({r["logOffset"] for r in records})
    assert all(r["bodyText"] == "b" * 100 and r["tags"] == "t" for r in records)
    filtered = [json.loads(line) for line in
                fixture.run("dump", store, "--topic", "BigTopic00003", "--queue=2", "--limit=3", "--no-body")
                .stdout.splitlines()]
    assert [(r["topic"], r["queueId"], r["queueOffset"]) for r in filtered] == \
        [("BigTopic00003", 2, n) for n in range(3)], filtered
    key = records[17]["uniqueKey"]
    assert len(fixture.run("dump", store, "--key", key).stdout.splitlines()) == 1


@case
def intact_store_is_clean(fixture):
    store = fixture.create_store()
    output = fixture.run("verify", store).stdout
    assert "0 corrupt, 0 notes" in output, output
    totals = json.loads(fixture.run("verify", store, "--json").stdout.splitlines()[-1])
    assert totals["corruptions"] == 0 and totals["records"] >= MESSAGES and totals["queues"] == 40, totals
    assert "nothing that repair can fix" in fixture.run("repair", store).stdout


@case
def apache_store_is_clean_and_dumped(fixture):
    store = fixture.workdir / "apache"
    shutil.copytree(fixture.golden, store)
    output = fixture.run("verify", store).stdout
    assert " 0 corrupt" in output, output
    topics = {json.loads(line)["topic"] for line in fixture.run("dump", store).stdout.splitlines()}
    assert {"GoldenStore", "SCHEDULE_TOPIC_XXXX"} <= topics, topics


@case
def killed_store_has_only_notes_and_repair_closes_it(fixture):
    store = fixture.create_store("--crash")
    assert (store / "abort").exists()
    output = fixture.run("verify", store).stdout
    assert " 0 corrupt" in output and "did not shut down cleanly" in output, output
    fixture.run("repair", store, "--yes")
    assert not (store / "abort").exists()
    assert "0 corrupt, 0 notes" in fixture.run("verify", store).stdout


@case
def repairs_in_quick_succession_print_only_json(fixture):
    store = fixture.create_store()
    for _ in range(3):
        result = fixture.run("repair", store, "--rebuild", "--yes", "--json")
        assert [json.loads(line)["corruptions"] for line in result.stdout.splitlines()] == [0, 0]
        assert "backed up in" in result.stderr, result.stderr
    assert len(list(store.glob("orbitmq/repair-2*"))) == 3


@case
def corruption_is_located_and_repaired(fixture):
    store = fixture.create_store()
    log = sorted((store / "commitlog").iterdir())[0]
    at = json.loads(fixture.run("dump", store, "--limit=61").stdout.splitlines()[-1])["logOffset"]
    flip(log, at + 90, 20)
    found = [json.loads(line) for line in fixture.run("verify", store, "--json", code=1).stdout.splitlines()]
    assert (found[0]["severity"], found[0]["file"], found[0]["byte"]) == ("corruption", str(log), at), found
    before = {path: path.read_bytes() for path in store.rglob("*") if path.is_file()}
    assert "skip the corrupt range" in fixture.run("repair", store, "--dry-run", code=1).stdout
    assert "--yes" in fixture.run("repair", store, code=2).stderr
    after = {path: path.read_bytes() for path in store.rglob("*") if path.is_file()}
    assert before == after, "the store was modified"
    fixture.run("repair", store, "--yes", code=1)  # The lost message remains a gap.
    output = fixture.run("verify", store, code=1).stdout
    assert "1 corrupt" in output and "messages between them are not in the log" in output, output
    backups = list((store / "orbitmq").glob("repair-*/commitlog-*"))
    assert len(backups) == 1 and backups[0].read_bytes() in before[log], backups


@case
def repair_of_a_replica_needs_accept_loss(fixture):
    def start(name, settings):
        return fixture.start(fixture.binaries / "mqbroker", f"--data-dir={fixture.workdir / name}",
                             "--set=listenPort=0,brokerIP1=127.0.0.1,mappedFileSizeCommitLog=8388608,"
                             + settings)

    ha_port = free_ports(1)
    master = start("master", f"haListenPort={ha_port}")
    with wire.Connection(master.await_broker()) as connection:
        slave = start("slave", f"brokerRole=SLAVE,brokerId=1,haMasterAddress=127.0.0.1:{ha_port}")
        slave.await_broker()
        wire.create_topic(connection, "T", 1)
        for body in (b"first", b"second"):
            connection.call(*wire.send_request("T", body, {}))

    def replicated():
        assert "second" in fixture.run("dump", fixture.workdir / "slave", "--no-lock", "--text").stdout

    eventually(replicated)
    assert (slave.stop(), master.stop()) == (0, 0)
    for store in (fixture.workdir / "master", fixture.workdir / "slave"):
        fixture.run("repair", store, "--yes", "--rebuild")
        log = sorted((store / "commitlog").iterdir())[0]
        flip(log, log.read_bytes().index(b"first"))
        before = log.read_bytes()
        assert "--accept-loss" in fixture.run("repair", store, "--yes", code=1).stderr
        # As in an elected replica of 0.1.0 with storePathEpochFile.
        (store / "orbitmq/replicated").rename(store / "orbitmq/confirmed")
        assert "--accept-loss" in fixture.run("repair", store, "--yes", code=1).stderr
        assert log.read_bytes() == before
        assert "done" in fixture.run("repair", store, "--yes", "--accept-loss").stdout


@case
def repair_does_not_extract_a_record_from_a_body(fixture):
    data = fixture.workdir / "data"
    log = pathlib.Path("commitlog", "0" * 20)

    def send(body, record_crc):
        broker = fixture.start(fixture.binaries / "mqbroker", f"--data-dir={data}",
                               "--set=listenPort=0,brokerIP1=127.0.0.1,mappedFileSizeCommitLog=8388608,"
                               f"enabledAppendPropCRC={record_crc}")
        with wire.Connection(broker.await_broker()) as connection:
            wire.create_topic(connection, "T", 1)
            reply = connection.call(*wire.send_request("T", body, {}))
        assert broker.stop() == 0
        return int(reply.ext["msgId"][-16:], 16)

    first = send(b"first", "true")
    # A copy of the first record, with the log offset that it will have inside the second.
    forged = bytearray((data / log).read_bytes()[first:first + 1000])
    del forged[int.from_bytes(forged[:4], "big"):]
    outer = first + len(forged)
    forged[28:36] = (outer + forged.index(b"first") + 1000).to_bytes(8, "big")
    filler = bytes.fromhex("00001000cbd43194")  # It would hide the rest of the segment.
    body = b"x" * 1000 + forged + filler + b"x" * 1000
    assert send(b"x" * len(body), "false") == outer
    with open(data / log, "r+b") as file:  # Our broker would move this body, but Apache's does not.
        os.pwrite(file.fileno(), (zlib.crc32(body) & 0x7FFFFFFF).to_bytes(4, "big"), outer + 8)
        os.pwrite(file.fileno(), body, outer + forged.index(b"first"))
    send(b"third", "false")

    def bodies_after_repair(name, corrupt, code):
        store = fixture.workdir / name
        subprocess.run(["cp", "-r", "--sparse=always", data, store], check=True)
        corrupt(store)
        fixture.run("repair", store, "--yes", code=code)
        lines = fixture.run("dump", store, "--text", "--topic=T").stdout.splitlines()
        return [json.loads(line)["bodyText"] for line in lines]

    def lose_head(store):
        with open(store / log, "r+b") as file:
            file.seek(outer)
            file.write(bytes(512))

    def crash(store):
        lose_head(store)
        shutil.rmtree(store / "consumequeue")
        for path in store.glob("**/checkpoint*"):
            path.unlink()
        (store / "abort").touch()
        assert "No queue entry confirms" in fixture.run("repair", store, "--dry-run", code=1).stdout

    def lose_power(store):
        crash(store)
        (store / "orbitmq/boot").write_text("synced")
        mark = outer.to_bytes(8, "big")
        (store / "orbitmq/flushed").write_bytes(mark + zlib.crc32(mark).to_bytes(4, "big"))

    assert bodies_after_repair("body", lambda store: flip(store / log, outer + 500), 1) == ["first", "third"]
    assert bodies_after_repair("head", lose_head, 1) == ["first", "third"]
    assert bodies_after_repair("torn", lose_power, 0) == ["first"]
    assert (fixture.workdir / "torn/orbitmq/boot").read_text() == "", "the replica claims to be complete"


@case
def timers_and_transactions_at_reused_offsets_are_delivered(fixture):
    """Without the old queues, as on a new replica of a repaired log, the last offsets are used again."""
    data = fixture.workdir / "data"

    @contextlib.contextmanager
    def running():
        broker = fixture.start(fixture.binaries / "mqbroker", f"--data-dir={data}",
                               "--set=listenPort=0,brokerIP1=127.0.0.1,mappedFileSizeCommitLog=8388608")
        with wire.Connection(broker.await_broker()) as connection:
            yield connection
        assert broker.stop() == 0

    def begin(connection, name):
        connection.call(*wire.send_request("T", b"timer " + name, {"TIMER_DELAY_SEC": "2"}))
        half = {"TRAN_MSG": "true", "PGROUP": "P"}
        return connection.call(*wire.send_request("T", b"half " + name, half, sysFlag=4)).ext

    def finish(connection, half, total):
        def all_delivered():
            assert connection.call(GET_MAX_OFFSET, {"topic": "T", "queueId": 0}).ext["offset"] == str(total)

        reply = connection.call(END_TRANSACTION, {
            "producerGroup": "P", "tranStateTableOffset": half["queueOffset"], "commitOrRollback": 8,
            "commitLogOffset": int(half["msgId"][-16:], 16), "fromTransactionCheck": "false", "msgId": ""})
        assert reply.code == 0, reply
        eventually(all_delivered)

    with running() as connection:
        wire.create_topic(connection, "T", 1)
        finish(connection, begin(connection, b"first"), 2)
        finish(connection, begin(connection, b"second"), 4)
    log = sorted((data / "commitlog").iterdir())[0]
    for body in (b"timer second", b"half second"):
        flip(log, log.read_bytes().index(body))
    shutil.rmtree(data / "consumequeue")
    fixture.run("repair", data, "--yes")
    with running() as connection:
        half = begin(connection, b"third")
    assert half["queueOffset"] == "1", half
    with running() as connection:
        finish(connection, half, 6)


@case
def store_in_use_is_rejected(fixture):
    data = fixture.workdir / "data"
    broker = fixture.start(fixture.binaries / "mqbroker", f"--data-dir={data}",
                           "--set=listenPort=0,brokerIP1=127.0.0.1")
    broker.await_broker()
    for command in ("dump", "verify", "repair"):
        output = fixture.run(command, data, code=3).stderr
        assert f"a broker is running on {data}" in output, output
    fixture.run("dump", data, "--no-lock")
    assert broker.stop() == 0
    assert " 0 corrupt" in fixture.run("verify", data).stdout


@case
def progress_is_shown_on_a_terminal_only(fixture):
    store = fixture.create_store("--bytes", str(20 * MESSAGES * 250))
    assert "verify [" not in fixture.run("verify", store).stderr
    for command in ("verify", "dump"):
        shown, code = on_terminal([str(fixture.binaries / "mqstore"), command, str(store)])
        assert code == 0 and f"\r{command} [#" in shown and "%" in shown, (code, shown[-2000:])
        assert shown.endswith("\r\x1b[K"), f"the progress bar was not cleared: {shown[-200:]!r}"


@case
def full_output_is_an_error(fixture):
    store = fixture.create_store()
    with open("/dev/full", "w", encoding="ascii") as full:
        result = subprocess.run([str(fixture.binaries / "mqstore"), "dump", str(store)], stdout=full,
                                stderr=subprocess.PIPE, text=True, timeout=TIMEOUT, check=False)
    assert result.returncode == 3 and "cannot write the output" in result.stderr, result


if __name__ == "__main__":
    sys.exit(run_cases(lambda workdir: Fixture(*map(pathlib.Path, sys.argv[1:3]), workdir), sys.argv[3:]))
