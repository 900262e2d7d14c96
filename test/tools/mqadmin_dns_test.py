#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""mqadmin and the SDK with one host name for several NameServers (requires root).

usage: mqadmin_dns_test.py MQNAMESRV MQBROKER E2E_CLIENT MQADMIN [CASE...]
"""

import pathlib
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Sandbox, case, isolate, run_cases, wire
from harness.network import execute, ip

GET_KV = 101
LIVE = ("127.0.0.2", "127.0.0.3")
DEAD = ("2001:db8::2", "2001:db8::3")


class Site(Sandbox):
    def __init__(self, workdir):
        super().__init__(workdir, sys.argv[1:4])
        for host in LIVE:
            self.namesrv(9876, settings=[f"bindAddress={host}", f"kvConfigPath={workdir}/{host}.json"])

    def name(self, *hosts):
        hosts_file = pathlib.Path(self.workdir, "hosts")
        hosts_file.write_text("127.0.0.1 localhost\n" + "".join(f"{host} ns.test\n" for host in hosts))
        execute("mount", "--bind", hosts_file, "/etc/hosts")
        return "ns.test:9876"

    def close(self):
        super().close()
        execute("umount", "/etc/hosts")


def change_reaches_every_nameserver(namesrv):
    execute(sys.argv[4], "updateKvConfig", "-n", namesrv, "-s", "space", "-k", "key", "-v", "value")
    for host in LIVE:
        with wire.Connection(f"{host}:9876") as connection:
            reply = connection.call(GET_KV, {"namespace": "space", "key": "key"})
            assert reply.ext.get("value") == "value", (host, reply)


@case
def mqadmin_changes_the_nameserver_at_each_address(site):
    change_reaches_every_nameserver(site.name(*LIVE))


@case
def mqadmin_uses_the_address_family_that_works(site):
    change_reaches_every_nameserver(site.name(*DEAD, *LIVE))


@case
def sdk_finds_a_broker_that_only_the_last_nameserver_knows(site):
    site.broker(f"{LIVE[-1]}:9876")
    site.await_route(f"{LIVE[-1]}:9876", "TBW102")
    assert site.send(site.name(*DEAD, *LIVE), "orders", range(10)) == set(range(10))


@case
def mqadmin_blames_the_nameserver_when_no_address_answers(site):
    command = [sys.argv[4], "topicList", "-n", site.name("127.0.0.4", "127.0.0.5")]
    errors = subprocess.run(command, capture_output=True, text=True, check=False).stderr
    assert "NAMESRV_ADDR" in errors, errors
    assert "brokerIP1" not in errors, errors


def main():
    isolate("--net", "--mount")
    ip("link", "set", "lo", "up")
    ip("link", "add", "void", "type", "veth", "peer", "name", "nowhere")
    for link in ("void", "nowhere"):
        ip("link", "set", link, "up")
    ip("addr", "add", "2001:db8::1/64", "dev", "void", "nodad")
    return run_cases(Site, sys.argv[5:])


if __name__ == "__main__":
    sys.exit(main())
