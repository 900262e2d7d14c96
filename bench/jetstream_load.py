#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs mqperf's send and pull workloads against NATS JetStream, for compare_apache --nats.

It accepts the mqperf flags that these workloads use, and prints the same JSON keys. Messages go to one
file-backed stream with one replica and eight subjects. A pull fetches 32 messages from a consumer that needs
no acknowledgements, because mqperf commits no offsets either. This program is slower than mqperf, so compare
the servers' CPU time per message rather than the rates.
"""

import argparse
import json
import selectors
import socket
import time

STREAM, SUBJECTS, BODY, BATCH = "compare", 8, b"x" * 1024, 32


class Connection:
    """A NATS connection that is subscribed to its own inbox."""

    def __init__(self, address, number):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), 30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.inbox = f"inbox{number}"
        self.socket.recv(65536)  # INFO
        self.socket.sendall(f'CONNECT {{"verbose":false,"headers":true}}\r\nSUB {self.inbox} 1\r\n'.encode())
        self.rest = b""

    def encode(self, subject, body):
        return f"PUB {subject} {self.inbox} {len(body)}\r\n".encode() + body + b"\r\n"

    def read(self):
        """Returns the complete lines that have arrived. No body contains a line break."""
        piece = self.socket.recv(1 << 18)
        if not piece:
            raise RuntimeError("nats-server closed the connection")
        lines, separator, self.rest = (self.rest + piece).rpartition(b"\n")
        if b"PING\r" in lines:
            self.socket.sendall(b"PONG\r\n")
        if b'"error"' in lines or b"-ERR" in lines:
            raise RuntimeError(f"nats-server reported an error: {lines[:300]}")
        return lines + separator

    def request(self, subject, body):
        self.socket.sendall(self.encode(f"$JS.API.{subject}", json.dumps(body).encode()))
        while b"{" not in (lines := self.read()):
            pass
        return json.loads(lines[lines.index(b"{"):lines.rindex(b"}") + 1])


def run(connections, seconds, count, on_data):
    """Calls on_data(connection, lines), which returns a number of messages. Returns (messages, seconds)."""
    selector = selectors.DefaultSelector()
    for connection in connections:
        selector.register(connection.socket, selectors.EVENT_READ, connection)
    began, total = time.monotonic(), 0
    while time.monotonic() - began < seconds and total < count:
        total += sum(on_data(key.data, key.data.read()) for key, _ in selector.select(0.1))
    return total, time.monotonic() - began


def produce(options, connections):
    frames = {connection: connection.encode(f"{STREAM}.{n % SUBJECTS}", BODY)
              for n, connection in enumerate(connections)}

    def on_data(connection, lines):
        acks = lines.count(b'"seq":')
        connection.socket.sendall(frames[connection] * acks)
        return acks

    for connection, frame in frames.items():
        connection.socket.sendall(frame * options.in_flight)
    sent, seconds = run(connections, options.seconds, options.count, on_data)
    return {"sent": sent, "received": 0, "send_per_second": sent / seconds}


def consume(options, connections, state):
    """Each connection reads the backlog with its own consumer. Stops when they have all read it once."""
    pulls, outstanding = {}, dict.fromkeys(connections, BATCH)
    backlog = min(options.backlog, state["messages"])
    for connection in connections:
        config = {"ack_policy": "none", "deliver_policy": "by_start_sequence",
                  "opt_start_seq": state["last_seq"] - backlog + 1}
        created = connection.request(f"CONSUMER.CREATE.{STREAM}", {"stream_name": STREAM, "config": config})
        name = created["name"]
        pulls[connection] = connection.encode(f"$JS.API.CONSUMER.MSG.NEXT.{STREAM}.{name}", b"%d" % BATCH)

    def on_data(connection, lines):
        messages = lines.count(b"x\r\n")
        outstanding[connection] -= messages
        if outstanding[connection] == 0:
            outstanding[connection] = BATCH
            connection.socket.sendall(pulls[connection])
        return messages

    for connection, pull in pulls.items():
        connection.socket.sendall(pull)
    received, seconds = run(connections, options.seconds, backlog * len(connections), on_data)
    return {"sent": 0, "received": received, "receive_per_second": received / seconds}


def main():
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--mode", choices=["produce", "consume"], required=True)
    parser.add_argument("--broker", required=True)
    parser.add_argument("--seconds", type=float, required=True)
    parser.add_argument("--count", type=int, default=1 << 62)
    parser.add_argument("--connections", type=int, default=8)
    parser.add_argument("--in-flight", type=int, default=64)
    parser.add_argument("--backlog", type=int, default=100_000)
    options, _ = parser.parse_known_args()
    connections = [Connection(options.broker, n) for n in range(options.connections)]
    stream = connections[0].request(f"STREAM.CREATE.{STREAM}",
                                    {"name": STREAM, "subjects": [f"{STREAM}.*"], "storage": "file"})
    print(json.dumps(produce(options, connections) if options.mode == "produce"
                     else consume(options, connections, stream["state"])))


if __name__ == "__main__":
    main()
