# SPDX-License-Identifier: Apache-2.0
"""Compares the producers' journals (journal_sender.h) with the contents of the brokers' queues."""

import collections

from harness import TIMEOUT, wire

QUEUE_OFFSET_MAX, PULL = 30, 11
QUEUES = 4  # Queues of the topic on each broker.


def body_of(number):
    """Must match JournalBody in journal_sender.cc."""
    return (f"message {number}:" + chr(ord("a") + number % 26) * (number * 37 % 1400)).encode()


def parse_position(text):
    """Parses the end of a journal line into (broker, queue, offset)."""
    queue, offset, broker = text.split(" ", 2)
    return broker, int(queue), int(offset)


class Journals:
    """The send attempts and outcomes that the producers recorded."""

    def __init__(self, paths, copies_per_attempt=1):
        self.copies_per_attempt = copies_per_attempt  # More than one if the SDK retries sends.
        self.read_to = dict.fromkeys(paths, 0)
        self.attempts = collections.Counter()
        self.acked = {}  # Message number to (broker, queue, offset).
        self.degraded = []  # (number, position) of messages stored without the requested durability.
        self.fresh = []  # Acknowledged since the last comparison.
        self.failures = collections.Counter()

    def catch_up(self):
        """Reads the complete lines added since the last call."""
        for path, begin in self.read_to.items():
            with open(path, "rb") as file:
                file.seek(begin)
                text = file.read()
            complete = text[: text.rfind(b"\n") + 1]
            self.read_to[path] = begin + len(complete)
            for line in complete.decode().splitlines():
                fields = line.split(" ", 2)
                number = int(fields[1])
                if fields[0] == "try":
                    self.attempts[number] += 1
                elif fields[0] == "acked":
                    assert number not in self.acked, f"message {number} was acknowledged twice"
                    self.acked[number] = parse_position(fields[2])
                    self.fresh.append((number, self.acked[number]))
                elif fields[0].startswith("kept:"):
                    self.degraded.append((number, parse_position(fields[2])))
                    self.failures[fields[0][5:]] += 1
                else:
                    self.failures[fields[2].split(":")[0]] += 1


class Scan:
    """The messages in the queues, found by reading every queue."""

    def __init__(self, topic):
        self.topic = topic
        self.next = collections.Counter()  # (Broker, queue) to the offset to read next.
        self.found = collections.defaultdict(list)  # Message number to its (broker, queue, offset) list.
        self.fresh = []  # Numbers found since the last comparison.

    def update(self, brokers, trust=None):
        """Reads the messages added since the last call. `brokers` maps names to addresses."""
        for broker, address in brokers.items():
            with wire.Connection(address, trust=trust) as connection:
                for queue in range(QUEUES):
                    self.read(connection, (broker, queue))

    def read(self, connection, queue):
        reply = connection.call(QUEUE_OFFSET_MAX, {"topic": self.topic, "queueId": queue[1]})
        assert reply.code == 0, f"queue {queue}: code {reply.code}, {reply.remark}"
        end = int(reply.ext["offset"])
        assert end >= self.next[queue], f"queue {queue} moved backwards from {self.next[queue]} to {end}"
        while self.next[queue] < end:
            self._pull(connection, queue)

    def _pull(self, connection, queue):
        offset = self.next[queue]
        reply = wire.read(connection, PULL, wire.pull_header(self.topic, "journal_scan", queue[1], offset))
        assert reply.code == 0, f"queue {queue} at {offset}: code {reply.code}, {reply.remark}"
        records, used = wire.parse_records(reply.body)
        assert used == len(reply.body), f"queue {queue} at {offset}: no record at byte {used} of the reply"
        for record in records:
            position = (*queue, record["queueOffset"])
            assert record["queueOffset"] == self.next[queue], f"{position}: expected {self.next[queue]}"
            assert wire.crc(record["body"]) == record["crc"] & 0x7FFFFFFF, f"{position}: the CRC is wrong"
            number = int(record["body"][8:record["body"].index(b":")])
            assert record["body"] == body_of(number), f"{position}: message {number} is corrupt"
            self.found[number].append(position)
            self.fresh.append(number)
            self.next[queue] += 1


def lost(acked, scan):
    """Yields a description of each acknowledged (number, position) that the scan did not find."""
    for number, position in acked:
        positions = scan.found.get(number, [])
        if position not in positions:
            yield (f"message {number} was acknowledged at {position} and is "
                   + (f"at {positions}" if positions else "lost"))


def duplicated(numbers, journals, scan):
    """Yields a description of each message that is stored more often than it was sent."""
    for number in numbers:
        if len(scan.found[number]) > journals.attempts[number] * journals.copies_per_attempt:
            yield (f"message {number} was sent {journals.attempts[number]} times but is stored at "
                   f"{scan.found[number]}")


def assert_none(problems):
    """Fails with the first few problems, if there are any."""
    problems = list(problems)
    assert not problems, f"{len(problems)} messages: " + "; ".join(problems[:5])


def stop_senders(senders, journals):
    """Lets the senders finish their pending sends, then reads the rest of their journals."""
    for sender in senders:
        sender.stdin.close()
    for sender in senders:
        assert sender.wait(3 * TIMEOUT) == 0
    journals.catch_up()
    assert set(journals.attempts) == set(journals.acked), "some messages were never acknowledged"
