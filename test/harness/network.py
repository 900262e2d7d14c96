# SPDX-License-Identifier: Apache-2.0
"""Private namespaces, and hosts on a bridge whose links a test can cut. Requires root."""

import os
import subprocess
import sys
import tempfile

from .waiting import until

NETWORK = "10.77.0"
BLACKHOLE_MAC = "02:00:00:00:00:01"  # No interface has this MAC address.
NAMESRV_PORT, BROKER_PORT = 9876, 10911  # Every host has its own ports.
ANONYMOUS = "--set=allowAnonymous=true"  # Lets a server without access control serve the other hosts.
INSIDE = "ORBITMQ_TEST_ISOLATED"


def isolate(*flags, scratch=False):
    """Restarts the script under `unshare` with these flags, and returns only in the restarted script.

    With `scratch`, its temporary files are removed after the namespaces have ended, together with any mounts
    and processes that keep those files in use.
    """
    if os.environ.pop(INSIDE, None):
        return
    if os.geteuid() != 0:
        sys.exit("FAILED  this test uses namespaces; run it as root\n0 passed, 1 failed")
    command, environment = ["unshare", *flags, sys.executable, *sys.argv], {**os.environ, INSIDE: "1"}
    if not scratch:
        os.execvpe(command[0], command, environment)
    with tempfile.TemporaryDirectory() as directory:
        sys.exit(subprocess.call(command, env={**environment, "TMPDIR": directory}))


def execute(*args, feed=None, timeout=60):
    """Runs a command that must succeed within `timeout` seconds; returns its output."""
    return subprocess.run([*map(str, args)], input=feed, check=True, timeout=timeout, capture_output=True,
                          text=True).stdout


def ip(*args):
    """Runs the `ip` command."""
    execute("ip", *args)


def make_hub():
    """Creates the bridge that connects the hosts. It has the address of this script and the clients."""
    ip("link", "set", "lo", "up")
    ip("link", "add", "hub", "type", "bridge")
    ip("addr", "add", f"{NETWORK}.1/24", "dev", "hub")
    ip("link", "set", "hub", "up")


class Hub:
    """The network namespace of this script and the clients. Implements part of Host's interface."""

    address, device = f"{NETWORK}.1", "hub"

    def inside(self, program):
        return [program]

    def ip(self, commands):
        execute("ip", "-batch", "-", feed="\n".join(commands))


class Host:
    """A network namespace with one address, connected to the bridge."""

    device = "eth0"

    def __init__(self, sandbox, number):
        self.sandbox = sandbox
        self.link = f"m{number}"
        self.address = f"{NETWORK}.{number}"
        # The namespace lives as long as this process.
        self.holder = sandbox.start("unshare", "-n", "cat")
        self.namespace = f"/proc/{self.holder.pid}/ns/net"
        until(lambda: os.readlink(self.namespace) != os.readlink("/proc/self/ns/net"),
              what="unshare has created a namespace", interval=0.01)
        ip("link", "add", self.link, "type", "veth", "peer", "name", "eth0", "netns", self.holder.pid)
        ip("link", "set", self.link, "master", "hub", "up")
        for args in (["link", "set", "lo", "up"], ["addr", "add", f"{self.address}/24", "dev", "eth0"],
                     ["link", "set", "eth0", "up"]):
            execute(*self.inside("ip"), *args)

    def inside(self, program):
        """Returns the command line that runs `program` in this namespace."""
        return ["nsenter", f"--net={self.namespace}", "--", program]

    def ip(self, commands):
        """Runs `ip` commands in this namespace, in one process so that they take effect together."""
        execute(*self.inside("ip"), "-batch", "-", feed="\n".join(commands))

    def disconnect(self):
        """Drops all packets to and from this host."""
        ip("link", "set", self.link, "down")

    def reconnect(self):
        """Undoes disconnect()."""
        ip("link", "set", self.link, "up")

    def block(self, other):
        """Drops the packets that this host sends to `other`."""
        self.neighbour("replace", other, "lladdr", BLACKHOLE_MAC, "nud", "permanent")

    def unblock(self, other):
        """Undoes block()."""
        self.neighbour("del", other)

    def neighbour(self, verb, other, *args):
        """Runs `ip neigh` in this namespace."""
        execute(*self.inside("ip"), "neigh", verb, other.address, *args, "dev", "eth0")
