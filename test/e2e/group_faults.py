# SPDX-License-Identifier: Apache-2.0
"""The faults that failover.py injects into a controller-managed replica group.

Each fault is a context manager that takes the group and its master's machine. It yields the time at which the
fault began, and lasts for the body of the `with`. The time is taken before the commands that inject the
fault, so the measured gaps are a few milliseconds too long.
"""

import collections
import contextlib
import shutil
import signal
import time

from harness import TIMEOUT, eventually, until, wire
from harness.network import BLACKHOLE_MAC, BROKER_PORT, NETWORK, Hub, execute

# This routing table sends everything to a gateway that does not exist, so the sender sees no error.
VOID_TABLE, VOID_GATEWAY = 9, f"{NETWORK}.254"
TCP = 6  # `ip` knows the name only from /etc/protocols, which a minimal Debian lacks.
SLOW_LINK = "tbf rate 48kbit burst 4k latency 50ms"  # A fraction of what the load replicates.


@contextlib.contextmanager
def killed(group, victim):
    began = time.monotonic()
    victim.broker_process.kill()
    yield began
    group.start_broker(victim)


@contextlib.contextmanager
def stopped(_, victim):
    began = time.monotonic()
    victim.broker_process.signal(signal.SIGSTOP)
    yield began
    victim.broker_process.signal(signal.SIGCONT)


@contextlib.contextmanager
def partitioned(*hosts):
    began = time.monotonic()
    for host in hosts:
        host.disconnect()
    yield began
    for host in hosts:
        host.reconnect()


@contextlib.contextmanager
def isolated_from_servers(group, *hosts):
    """Drops the packets that the hosts send to the other servers. Clients still reach every server."""
    others = [other.address for other in group.hosts() if other not in hosts]
    began = time.monotonic()
    for host in hosts:
        host.ip(f"neigh replace {other} lladdr {BLACKHOLE_MAC} nud permanent dev {host.device}"
                for other in others)
    yield began
    for host in hosts:
        host.ip(f"neigh del {other} dev {host.device}" for other in others)


@contextlib.contextmanager
def blackholed(sources, targets):
    """Drops all packets of the established TCP flows between two sets of hosts. New connections work."""
    by_address = {host.address: host for host in targets}
    rules = collections.defaultdict(list)
    for host in sources:
        for line in execute(*host.inside("ss"), "-Htn4", "state", "established").splitlines():
            near, far = (end.split(":") for end in line.split()[2:4])
            if far[0] in by_address:
                for sender, source, target in ((host, near, far), (by_address[far[0]], far, near)):
                    rules[sender].append(f"rule add to {target[0]} ipproto {TCP} sport {source[1]} "
                                         f"dport {target[1]} lookup {VOID_TABLE}")
    assert rules, "there is no TCP flow to blackhole"
    began = time.monotonic()
    for host, commands in rules.items():
        host.ip([f"neigh replace {VOID_GATEWAY} lladdr {BLACKHOLE_MAC} nud permanent dev {host.device}",
                 f"route replace default via {VOID_GATEWAY} table {VOID_TABLE}", *commands])
    yield began
    for host in rules:
        host.ip([f"rule flush table {VOID_TABLE}"])


def blackholed_broker(group, machine):
    host = machine.broker_host
    return blackholed([host], [other for other in group.hosts() if other is not host])


@contextlib.contextmanager
def blocked_replication(group):
    """No broker reaches another's replication port. The group cannot survive this, so it is not in FAULTS."""
    rule = f"ipproto {TCP} dport {BROKER_PORT + 1} blackhole"
    began = time.monotonic()
    for machine in group.machines:
        machine.broker_host.ip([f"rule add {rule}"])
    yield began
    for machine in group.machines:
        machine.broker_host.ip([f"rule del {rule}"])


@contextlib.contextmanager
def slowed(host):
    began = time.monotonic()
    execute("tc", "qdisc", "add", "dev", host.link, "root", *SLOW_LINK.split())
    yield began
    execute("tc", "qdisc", "del", "dev", host.link, "root")


@contextlib.contextmanager
def moved_master(group, victim):
    """The broker disappears without closing its connections and returns at a new address, same name."""
    with partitioned(victim.broker_host) as began:
        victim.broker_process.kill()
        group.move(victim.broker_host)
        yield began
    group.start_broker(victim)


@contextlib.contextmanager
def moved_namesrv(group, _):
    """Like moved_master, for the NameServer of the leading controller, which returns immediately."""
    victim = eventually(group.leader)
    with partitioned(victim.namesrv_host) as began:
        victim.namesrv_process.kill()
        group.move(victim.namesrv_host)
    group.start_namesrv(victim)
    yield began


@contextlib.contextmanager
def paused_bucket(s3):
    began = time.monotonic()
    s3.pause()
    yield began
    s3.resume()


@contextlib.contextmanager
def killed_with_bucket(s3, group, victim):
    """The broker also restarts without the bucket."""
    s3.stop()
    with killed(group, victim) as began:
        yield began
    s3.start()


@contextlib.contextmanager
def filled_disk(s3, group, master):
    """The bucket is down until the master rejects sends for lack of space."""
    def rejects():
        reply = wire.send(connection, "Filler", bytes(20_000), {})
        return reply.code != 0 and "disk" in reply.remark

    def usages():
        disks = (shutil.disk_usage(machine.broker_store) for machine in group.machines)
        return [disk.used / disk.total for disk in disks]

    began = time.monotonic()
    s3.stop()
    with wire.Connection(master.broker) as connection:
        assert wire.create_topic(connection, "Filler", 1).code == 0
        until(rejects, 3 * TIMEOUT, lambda: f"the disk is full: {usages()}")
    yield began
    s3.start()
    # Until then, each new master may fill its disk again and hand over its role.
    until(lambda: max(usages()) < 0.7, 3 * TIMEOUT, lambda: f"the disks have space: {usages()}")


# inject:    the context manager
# deposes:   whether another broker must become master
# permanent: whether the clients and the group must recover while the fault lasts
# seconds:   the minimum duration of the fault. A deposed master needs slaveTimeout (3 s) to reply.
Fault = collections.namedtuple("Fault", "inject deposes permanent seconds", defaults=(True, False, 0))

FAULTS = {
    "kill": Fault(killed),
    "stop": Fault(stopped),
    "partition": Fault(lambda _, victim: partitioned(victim.broker_host)),
    "machine": Fault(lambda _, victim: partitioned(victim.broker_host, victim.namesrv_host)),
    "deposed": Fault(lambda group, victim: isolated_from_servers(group, victim.broker_host), seconds=4),
    "split": Fault(
        lambda group, victim: isolated_from_servers(group, victim.broker_host, victim.namesrv_host),
        seconds=4),
    "silent-clients": Fault(lambda group, _: blackholed([Hub()], group.hosts()), False, True),
    "silent-master": Fault(blackholed_broker, True, True),
    "silent-slave": Fault(lambda group, master: blackholed_broker(group, group.others(master)[0]),
                          False, True),
    "slow-slave": Fault(lambda group, master: slowed(group.others(master)[0].broker_host), False, seconds=4),
    "move-master": Fault(moved_master),
    "move-namesrv": Fault(moved_namesrv, False, True),
}


def bucket_faults(s3):
    """Returns the additional faults of a group with tiered storage and small disks."""
    return {
        "s3-stop": Fault(lambda *_: paused_bucket(s3), False, True, 6),
        "s3-kill": Fault(lambda group, victim: killed_with_bucket(s3, group, victim), seconds=4),
        "s3-full-disk": Fault(lambda group, master: filled_disk(s3, group, master), False),
    }
