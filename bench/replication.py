#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Benchmarks replication between a local master and slave: ASYNC_MASTER, SYNC_MASTER and controller mode.

    bench/replication.py --build build/release                     512 in flight, one at a time, slave lag
    bench/replication.py --build build/release --flush SYNC_FLUSH  both brokers flush before replying
    bench/replication.py --build build/release --smoke             one short run; prints `N passed, N failed`

Both brokers use the same flush mode, async by default, so the comparison isolates the wait for the slave.
Interleaves five runs of each mode and prints a Markdown table with each metric as median (range).
"""

import argparse
import contextlib
import itertools
import json
import pathlib
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import time

sys.path.insert(1, f"{sys.path[0]}/../test")

import measure
from harness import free_ports

ELECTED = "with a controller"
CATCH_UP_TIMEOUT_S = 120  # Seconds that a slave may take to catch up.


def log_end(port):
    """Returns the commitLogMaxOffset of the broker on `port`."""
    head = json.dumps({"code": 28, "flag": 0, "language": "CPP", "opaque": 1, "version": 513,
                       "serializeTypeCurrentRPC": "JSON"}).encode()
    with socket.create_connection(("127.0.0.1", port), 5) as link:
        link.sendall(struct.pack(">ii", 4 + len(head), len(head)) + head)
        stream = link.makefile("rb")
        size, header_word = struct.unpack(">ii", stream.read(8))
        stream.read(header_word & 0xFFFFFF)
        body = stream.read(size - 4 - (header_word & 0xFFFFFF))
    return int(json.loads(body)["table"]["commitLogMaxOffset"])


def broker(build, directory, name, port, settings):
    """Returns a context manager that runs a broker."""
    conf = pathlib.Path(directory, name + ".conf")
    conf.write_text(f"brokerName=b0\nlistenPort={port}\nbindAddress=127.0.0.1\nbrokerIP1=127.0.0.1\n"
                    f"storePathRootDir={directory}/{name}\n" + settings.replace(",", "\n"))
    return measure.server([f"{build}/bin/mqbroker", "-c", str(conf)])


def controller(build, directory, port):
    """Returns a context manager that runs a controller."""
    return measure.server([f"{build}/bin/mqcontroller", "--set",
                           f"controllerDLegerGroup=g,controllerDLegerPeers=n0-127.0.0.1:{port},"
                           f"controllerDLegerSelfId=n0,controllerStorePath={directory}/controller"])


def elected_group(build, controller_port):
    """Returns the controller's state for the replica group."""
    command = [f"{build}/bin/mqadmin", "getSyncStateSet", "-a", f"127.0.0.1:{controller_port}", "--json"]
    return json.loads(subprocess.run(command, check=True, capture_output=True, text=True).stdout)["groups"][0]


@contextlib.contextmanager
def pair(build, role, flush):
    """Runs both brokers and yields (master port, slave port). Warns if the load changed the elected roles."""
    with tempfile.TemporaryDirectory(prefix="orbitmq-ha-") as directory, contextlib.ExitStack() as stack:
        master, slave, controller_port = free_ports(4) + 2, free_ports(4) + 2, free_ports(1)
        if role == ELECTED:
            stack.enter_context(controller(build, directory, controller_port))
            settings = [f"enableControllerMode=true,controllerAddr=127.0.0.1:{controller_port}"] * 2
        else:
            settings = [f"brokerRole={role},haListenPort={master + 1}",
                        f"brokerRole=SLAVE,brokerId=1,haMasterAddress=127.0.0.1:{master + 1}"]
        for name, port, extra in zip(("master", "slave"), (master, slave), settings):
            stack.enter_context(broker(build, directory, name, port, f"flushDiskType={flush},{extra}"))
        time.sleep(1)  # Wait for the slave to connect.
        yield master, slave
        if role == ELECTED:
            # The in-sync set changes once when the master is elected, and once when the slave joins.
            group = elected_group(build, controller_port)
            if (group["masterEpoch"], group["syncStateSetEpoch"]) != (1, 2):
                print(f"The load changed the master or the in-sync replicas: {group}\n")


def mqperf(build, port, *args):
    command = [f"{build}/bin/mqperf", f"--broker=127.0.0.1:{port}", "--broker-name=b0", "--json", *args]
    return json.loads(subprocess.run(command, check=True, capture_output=True, text=True).stdout)


def spread(values):
    """Formats the values as median (range)."""
    values = sorted(values)
    return f"{values[len(values) // 2]:,.0f} ({values[0]:,.0f}-{values[-1]:,.0f})"


def one_run(options, role):
    """Returns (messages per second, p50, p99, ms until the slave has caught up)."""
    seconds = "2" if options.smoke else "8"
    count = 20_000 if options.smoke else options.count
    with pair(options.build, role, options.flush) as (master, slave):
        busy = mqperf(options.build, master, "--connections=8", "--in-flight=64", f"--seconds={seconds}")
        single = mqperf(options.build, master, "--connections=1", "--in-flight=1", f"--seconds={seconds}")
        mqperf(options.build, master, "--connections=8", "--in-flight=64", f"--count={count}")
        ended = time.monotonic()
        goal = log_end(master)
        while log_end(slave) < goal:
            if time.monotonic() - ended > CATCH_UP_TIMEOUT_S:
                raise RuntimeError(f"{role}: the slave has not caught up after {CATCH_UP_TIMEOUT_S} s")
            time.sleep(0.001)
        lag = time.monotonic() - ended
        latency = single["send_latency"]
        return busy["send_per_second"], latency["p50_us"], latency["p99_us"], lag * 1000


def run(options):
    rows = {"ASYNC_MASTER": [], "SYNC_MASTER": [], ELECTED: []}
    for _ in range(1 if options.smoke else options.runs):
        for role, runs in rows.items():
            runs.append(one_run(options, role))
    print(f"| {options.flush} | 512 in flight, msgs/s | one at a time: p50, us | p99, us "
          "| slave catch-up time, ms |")
    print("|---|---|---|---|---|")
    for role, runs in rows.items():
        print(f"| {role} | " + " | ".join(spread(column) for column in zip(*runs)) + " |")
    print()
    for base, role in itertools.pairwise(rows):
        share, slower = (statistics.median(row[at] / other[at] for other, row in zip(rows[base], rows[role]))
                         for at in (0, 1))
        print(f"{role}: {share:.0%} of the rate of {base}, {slower:.2f} times its p50 (medians of the runs).")
    if options.smoke:
        print(f"{len(rows)} passed, 0 failed")
    return 0


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", required=True, help="build directory containing bin/")
    parser.add_argument("--flush", choices=("ASYNC_FLUSH", "SYNC_FLUSH"), default="ASYNC_FLUSH")
    parser.add_argument("--runs", type=int, default=5, help="interleaved runs per mode")
    parser.add_argument("--count", type=int, default=1_000_000,
                        help="messages to send before measuring the slave's lag")
    parser.add_argument("--smoke", action="store_true", help="one short run")
    return run(parser.parse_args())


if __name__ == "__main__":
    sys.exit(main())
