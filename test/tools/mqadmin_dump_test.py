#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/operating/dump-and-load.md: dumps topics and ranges of them, and loads them again.

usage: mqadmin_dump_test.py BIN_DIR [CASE...]
"""

import base64
import collections
import json
import pathlib
import random
import struct
import subprocess
import sys
import zlib

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import TIMEOUT, main
from harness import case, wire

KEY = "__SHARDINGKEY"
ADDED_BY_A_SEND = {"UNIQ_KEY", "WAIT", "CLUSTER", "MSG_REGION", "TRACE_ON", "__CRC32#"}
TEXTS = ["plain", "数据 😀", 'quote " and \\',
         "line\nbreak\r\n", "\x1b[31m\x7f\u2028", " padded ", "{}", "\ufeff"]


def varied_message(number, rng):
    """Returns the flag, the body and the properties, all as a producer would send them."""
    kind = number % 4
    body = rng.randbytes(rng.randrange(1, 200)) if kind == 0 else f"{number} {rng.choice(TEXTS)}".encode()
    if number % 5000 == 1:
        body += bytes(300_000)
    pairs = {b"n": b"%d" % number}
    if kind != 1:
        pairs[b"TAGS"] = rng.choice(["paid", "a || b", *TEXTS]).encode()
    if kind != 2:
        pairs[b"KEYS"] = rng.choice([f"k{number}", f"k{number} 键"]).encode()
    if number % 3:
        pairs[KEY.encode()] = f"账户 {rng.randrange(500)}".encode()
    if number % 7 == 0:
        pairs[rng.choice(TEXTS).encode()] = rng.choice(TEXTS).encode()
    if number % 1000 == 0:
        pairs |= {b"latin1": b"caf\xe9", b"\xff": b"name", b"_own": b"v" * 20_000}
    return rng.choice([0, 0, 7, -(2**31)]), body, pairs


def store_batch(connection, topic, queue, messages):
    entries = []
    for flag, body, pairs in messages:
        raw = b"".join(b"%s\x01%s\x02" % pair for pair in pairs.items())
        rest = struct.pack(">ii", flag, len(body)) + body + struct.pack(">h", len(raw)) + raw
        entries.append(struct.pack(">iii", len(rest) + 12, 0, 0) + rest)
    reply = wire.send(connection, topic, b"".join(entries), {}, queueId=queue, batch="true")
    assert reply.code == 0, reply


def content(row):
    """Returns what varied_message returns, for a line of a dump."""
    body = row["body"].encode() if "body" in row else base64.b64decode(row["bodyBase64"])
    pairs = {name.encode(): value.encode() for name, value in row["properties"].items()}
    if "propertiesBase64" in row:
        exact = base64.b64decode(row["propertiesBase64"])
        pairs = dict(pair.split(b"\x01") for pair in exact.split(b"\x02")[:-1])
    for name in ADDED_BY_A_SEND:
        pairs.pop(name.encode(), None)
    return row["flag"], body, pairs


def dump(fixture, topic, *args):
    return fixture.run("consume", "-t", topic, "-e", "--json", *args).stdout


def rows_of(text):
    return [json.loads(line) for line in text.split("\n")[:-1]]


def bodies(fixture, topic, *args):
    return fixture.run("consume", "-t", topic, *args).stdout.split()


def save(fixture, text):
    path = fixture.workdir / "input.jsonl"
    path.write_bytes(text if isinstance(text, bytes) else text.encode())
    return path


def as_lines(objects):
    return "".join(json.dumps(item) + "\n" for item in objects)


@case
def a_dump_and_load_returns_100000_varied_messages_unchanged(fixture):
    source, target = fixture.topic("Source", 4), fixture.topic("Target", 7)
    rng = random.Random(1)
    messages = [varied_message(number, rng) for number in range(100_000)]
    queues = collections.defaultdict(list)
    for number, message in enumerate(messages):
        queues[zlib.crc32(message[2].get(KEY.encode(), b"%d" % number)) % 4].append(message)
    with wire.Connection(fixture.broker, TIMEOUT) as connection:
        for queue, own in queues.items():
            for at in range(0, len(own), 1000):
                store_batch(connection, source, queue, own[at : at + 1000])
    fixture.await_dispatch()

    path = save(fixture, dump(fixture, source))
    report = fixture.json("produce", "-t", target, "--dump", path, "--rpc-timeout", 60_000)
    assert (report["sent"], report["failed"]) == (len(messages), 0), report
    seen, last_of_key = set(), {}
    for row in rows_of(dump(fixture, target)):
        number = int(row["properties"]["n"])
        assert content(row) == messages[number] and number not in seen, row
        seen.add(number)
        if key := row["properties"].get(KEY):
            queue, before = last_of_key.get(key, (row["queueId"], -1))
            assert queue == row["queueId"] and before < number, row
            last_of_key[key] = queue, number
    assert (len(seen), len(last_of_key)) == (len(messages), 500)


@case
def the_largest_body_survives_the_longest_escapes(fixture):
    source, target = fixture.topic("Large", 1), fixture.topic("LargeCopy", 1)
    body = "\x03" * (4 << 20)
    fixture.run("produce", "-t", source, input=body)
    fixture.run("produce", "-t", target, "--dump", input=dump(fixture, source))
    assert [row["body"] for row in rows_of(dump(fixture, target))] == [body]


@case
def dead_letters_are_loaded_as_new_messages(fixture):
    source, target = fixture.topic("Failing", 1), fixture.topic("Repaired", 1)
    kept = {"TAGS": "t", "KEYS": "a b", KEY: "k", "region": "eu"}
    history = {"MIRRORED_FROM": "site", "FAILURE_REASON": "boom", "FAILURE_RECONSUME_TIMES": "0",
               "TRANSACTION_CHECK_TIMES": "1"}
    with wire.Connection(fixture.broker) as connection:
        sent = wire.send(connection, source, zlib.compress(b"\xff\x00"), kept | history, sysFlag=1, flag=3)
        offset = int(sent.ext["msgId"][16:], 16)
        assert connection.call(36, {"group": "billing", "offset": offset, "delayLevel": -1}).code == 0
    fixture.until(lambda: fixture.call("deadLetters", "-g", "billing", "--json").stdout)
    exported = fixture.run("deadLetters", "-g", "billing", "--json").stdout
    fixture.run("produce", "-t", target, "--dump", "-p", "region=us", "-", input=exported)
    (row,) = rows_of(dump(fixture, target))
    expected = {name.encode(): value.encode() for name, value in (kept | {"region": "us"}).items()}
    assert content(row) == (3, b"\xff\x00", expected) and row["reconsumeTimes"] == 0, row


@case
def a_load_keeps_priorities_and_drops_delays(fixture):
    topic = fixture.topic("Urgent", 4)
    pairs = {"_SYS_MSG_PRIORITY_": "2", "DELAY": "18", "TIMER_DELAY_SEC": "3600", "TRAN_MSG": "true"}
    fixture.run("produce", "-t", topic, "--dump", input=as_lines([{"body": "x", "properties": pairs}]))
    (row,) = rows_of(dump(fixture, topic))
    assert (row["queueId"], content(row)[2]) == (2, {b"_SYS_MSG_PRIORITY_": b"2"}), row


@case
def a_failed_load_says_how_to_resume_and_keeps_the_order(fixture):
    topic = fixture.topic("Resumed", 4)
    rows = [{"body": str(n), "properties": {KEY: f"k{n % 5}"}} for n in range(3000)]
    corrupt = [*rows[:1000], {"body": "", "properties": {KEY: "k0"}}, *rows[1001:]]
    failed = fixture.run("produce", "-t", topic, "--dump", save(fixture, as_lines(corrupt)), "--json", code=1)
    report = json.loads(failed.stdout)
    assert report["failedLines"][0] == 1001 and "line 1001: Message::body is empty" in failed.stderr, failed
    assert f"--lines {report['resumeLines']}\n" in failed.stderr, failed
    fixture.run("produce", "-t", topic, "--dump", "--lines", report["resumeLines"], input=as_lines(rows))
    stored = [int(body) for body in bodies(fixture, topic, "-e")]
    assert sorted(stored, key=lambda n: n % 5) == sorted(range(3000), key=lambda n: n % 5)


@case
def a_bad_line_is_named_and_stops_the_load(fixture):
    topic = fixture.topic("Refused", 1)
    for line, cause in (('{"body": "cut', "expected one JSON object per line"),
                        ('{"body": "a"} {"body": "b"}', "expected one JSON object per line"),
                        ("[1]", "expected one JSON object per line"),
                        ('{"id": 1}', "no member body or bodyBase64"),
                        ('{"body": {"id": 1}}', "the member body must be a string"),
                        ('{"bodyBase64": "?"}', "the member bodyBase64 is not valid Base64"),
                        ('{"body": "a", "bodyBase64": "YQ=="}', "the members body and bodyBase64"),
                        ('{"compressedBodyBase64": "YQ=="}', "the body is corrupt"),
                        ('{"body": "a", "properties": {"p": []}}', "the property 'p' must be a string"),
                        ('{"body": "a", "flag": 4294967296}', "the member flag")):
        text = f'{{"body": "ok"}}\n{line}\n{{"body": "late"}}\n'
        failed = fixture.run("produce", "-t", topic, "--dump", input=text, code=1)
        assert f"line 2: {cause}" in failed.stderr and "--lines 2-\n" in failed.stderr, failed
    assert bodies(fixture, topic, "-e") == ["ok"] * 10
    assert "line 2" in fixture.run("produce", "-t", topic, "--dump", "--dry-run", input=text, code=1).stderr
    assert "No such file" in fixture.run("produce", "-t", topic, "missing.jsonl", code=1).stderr
    assert "Is a directory" in fixture.run("produce", "-t", topic, ".", code=1).stderr
    unloaded = fixture.run("produce", "-t", topic, "--dry-run", input=dump(fixture, topic))
    assert "without --dump" in unloaded.stderr
    for args in (("--dump", "--raw"), ("--dump", "-c", "t"), ("--key-field", "a", "-k", "b"),
                 ("--key-field", ""), ("a", "b"),
                 *(("--lines", text) for text in ("", "0", "5,3", "4-2", "1-,7", "1,", "x"))):
        fixture.run("produce", "-t", topic, *args, code=2)


@case
def a_file_is_read_however_it_was_saved(fixture):
    topic = fixture.topic("Saved", 1)
    text = as_lines({"body": body} for body in ("é😀", "b", "c", "d", "e"))
    path = save(fixture, "\ufeff" + text.replace("\n", "\r\n").rstrip())
    fixture.run("produce", "-t", topic, "--dump", path, "--lines", "1,3-3,5-", "--in-flight", 1)
    fixture.run("produce", "-t", topic, "--dump", "/dev/stdin", "--lines", "2", input=text)
    assert bodies(fixture, topic, "-e") == ["é😀", "c", "e", "b"]
    failed = fixture.run("produce", "-t", topic, "--dump", save(fixture, text.encode("utf-16")), code=1)
    assert "line 1: the text is UTF-16" in failed.stderr, failed


@case
def keys_and_tags_come_from_named_fields(fixture):
    topic = fixture.topic("Events", 8)
    produce = ("produce", "-t", topic, "--key-field", "customer.id", "--tag-field", "type", "--by-key")
    text = as_lines([{"customer": {"id": 12345678901234567890}, "type": "paid"},
                     {"customer.id": "c-2", "type": None}, {"customer": {"id": None}, "type": "new"}])
    fixture.run(*produce, input=text)
    found = {row["body"]: [row["properties"].get(name) for name in ("KEYS", KEY, "TAGS")]
             for row in rows_of(dump(fixture, topic))}
    assert [found[line] for line in text.splitlines()] == [
        ["12345678901234567890", "12345678901234567890", "paid"], ["c-2", "c-2", None], [None, None, "new"]]
    for line, cause in (('{"type": "a"}', "the object has no field 'customer.id'"),
                        ('{"customer": {"id": [1]}}', "the field 'customer.id' is an array"),
                        ("text", "expected one JSON object per line")):
        assert f"line 1: {cause}" in fixture.run(*produce, input=line, code=1).stderr


@case
def consume_reads_a_range(fixture):
    topic = fixture.topic("Ranges", 3)
    with wire.Connection(fixture.broker) as connection:
        for n in range(300):
            pairs = {"n": str(n), "TAGS": "rare" if n % 100 == 7 else "common"}
            assert wire.send(connection, topic, b"%d" % n, pairs, queueId=0 if n > 290 else n % 3).code == 0
    fixture.await_dispatch()

    def read(*args):
        return sorted(int(body) for body in bodies(fixture, topic, *args))

    assert read("-e", "--last", 20) == list(range(280, 300))
    assert read("--last", 3, "-c", 3) == [297, 298, 299]
    assert read("-e", "--last", 1000) == list(range(300))
    assert read("-e", "--last", 2, "-x", "rare") == [107, 207]
    assert read("-e", "--last", 2, "--sql", "n < 50") == [48, 49]
    assert read("-e", "--sql", "n BETWEEN 5 AND 8 AND TAGS = 'common'") == [5, 6, 8]
    assert read("-i", 1, "-o", 10, "-c", 3) == [31, 34, 37]
    assert read("-e", "-b", "broker-a", "-i", 2, "--last", 2) == [287, 290]

    times = {int(row["body"]): row["storeTimestamp"] for row in rows_of(dump(fixture, topic))}
    early = sorted(n for n, time in times.items() if time < times[200])
    assert read("--before", times[200]) == early and len(early) > 2
    assert read("--before", times[200], "--last", 2) == early[-2:]
    assert read("--before", times[200], "-s", times[1] + 1) == [n for n in early if times[n] > times[1]]
    assert read("--before", "+1h") == list(range(300))
    assert read("--before", "-1h") == []

    assert read("-g", "audit", "--before", times[200]) == early
    assert read("-g", "audit", "-e") == list(range(len(early), 300))
    assert read("-g", "audit", "--before", times[200]) == []
    assert read("-g", "audit", "-e", "--last", 1, "--dry-run") == [299]
    assert read("-g", "audit", "-e") == [], "the group must not have moved back"

    assert "past the end" in fixture.run("consume", "-t", topic, "-i", 1, "-o", 999, code=1).stderr
    assert "no readable queue 9" in fixture.run("consume", "-t", topic, "-i", 9, code=1).stderr
    for args in (("-o", 1), ("-i", 0, "-o", -1), ("--last", 0), ("--last", 1, "-s", "first"),
                 ("--last", 1, "-g", "audit"), ("-s", "-1m", "--before", "-2m"),
                 ("--sql", "n <"), ("--sql", "n = 1", "-x", "a")):
        fixture.run("consume", "-t", topic, *args, code=2)


@case
def print_commands_stream_their_json(fixture):
    topic = fixture.topic("Streamed", 1)
    count, size = 400, 100_000
    fixture.run("produce", "-t", topic, input=("x" * size + "\n") * count)
    command = [fixture.binaries / "mqadmin", "printMsg", "-t", topic, "--json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=fixture.environment) as process:
        first = process.stdout.read(size)
        status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
        found = json.loads(first + process.stdout.read())["found"]
    assert [len(row["body"]) for row in found] == [size] * count
    held = int(status.split("RssAnon:")[1].split()[0]) * 1024
    assert held < count * size, f"{held} bytes were in memory when the output began"
    row = found[0]
    partial = fixture.json("queryMsgById", "-t", topic, "-i", f"{row['offsetMsgId']},00", code=1)
    assert partial["found"][0]["message"]["msgId"] == row["msgId"] and "error" in partial, partial.keys()


if __name__ == "__main__":
    sys.exit(main())
