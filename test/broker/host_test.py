#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker on a host with container bridges, or with a stalled log reader. Needs a network of its own.

usage: host_test.py PATH_OF_MQBROKER [CASE...]
"""

import fcntl
import os
import re
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, Sandbox, case, run_cases, wire
from harness.network import ip

BROKER = sys.argv[1]


def add_interface(name, address):
    ip("link", "add", name, "type", "veth", "peer", "name", f"to-{name}")
    ip("addr", "add", address, "dev", name)
    ip("link", "set", name, "up")


@case
def container_bridge_is_advertised_only_without_another_address(sandbox):
    def advertised():
        broker = sandbox.start(BROKER, f"--data-dir={sandbox.workdir}/data",
                               "--set=listenPort=0,grpcServerPort=0,allowAnonymous=true,bindAddress=0.0.0.0")
        address = broker.await_broker()
        broker.stop()
        return address.partition(":")[0]

    add_interface("docker0", "172.17.0.1/16")
    add_interface("virbr0", "192.168.122.1/24")
    assert advertised() == "172.17.0.1"
    add_interface("br0", "10.77.9.5/24")
    assert advertised() == "10.77.9.5"


@case
def sigterm_stops_a_broker_whose_log_is_blocked(sandbox):
    command = [BROKER, "--standalone", "--console=off", "--namesrv-port=0",
               f"--data-dir={sandbox.workdir}/data", "--set=listenPort=0,grpcServerPort=0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as broker:
        try:
            output = b""
            while not (booted := re.search(rb"broker\[.*, (\S+)\] boot success", output)):
                output += os.read(broker.stdout.fileno(), 65536)
                assert broker.poll() is None, output
            fcntl.fcntl(broker.stdout, fcntl.F_SETPIPE_SZ, 4096)
            with wire.Connection(booted[1].decode()) as connection:
                for number in range(100):  # Each change is logged.
                    assert wire.create_topic(connection, "T", 1 + number).code == 0
            broker.terminate()
            assert broker.wait(TIMEOUT) == 0
        finally:
            broker.kill()


if __name__ == "__main__":
    sys.exit(run_cases(Sandbox, sys.argv[2:]))
