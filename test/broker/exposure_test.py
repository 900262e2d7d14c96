#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests where the servers listen, and when they refuse to serve other machines.

No server listens beyond loopback here: where one may, the test reads the choice from -p.

usage: exposure_test.py DIRECTORY_OF_THE_PROGRAMS [CASE...]
"""

import os
import pathlib
import re
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, Sandbox, case, eventually, free_ports, run_cases
from harness.certificates import make_certificates

BIN = pathlib.Path(sys.argv[1]).resolve()
REMOTE = "192.0.2.1"
REMEDIES = "either secure it (mqadmin initSecurity), or set allowAnonymous=true"
CONTROLLER = "controllerDLegerGroup=g,controllerDLegerSelfId=n0,controllerDLegerPeers=n0-{}"
METRICS = "metricsExporterType=PROM,metricsPromExporterPort=0"
SERVERS = (("mqbroker",), ("mqnamesrv",), ("mqcontroller", "--set", CONTROLLER.format("127.0.0.1:9878")))
NETWORK_REQUESTS = [
    *((*server, "--set", setting, setting.rpartition(",")[2]) for server in SERVERS
      for setting in ("bindAddress=0.0.0.0", "bindAddress=::", f"{METRICS},metricsPromExporterHost=0.0.0.0")),
    *(("mqbroker", "--set", f"{key}={REMOTE}", f"{REMOTE} in {key}") for key in ("brokerIP1", "brokerIP2")),
    *(("mqbroker", "--set", f"{key}={REMOTE}:1", f"{REMOTE} in {key}")
      for key in ("externalAddress", "haMasterAddress")),
    ("mqbroker", "-n", "127.0.0.1:1;mq.example.com:1", "mq.example.com in namesrvAddr"),
    ("mqbroker", "--set", f"enableControllerMode=true,controllerAddr={REMOTE}:1", "in controllerAddr"),
    ("mqbroker", "--set", f"bindAddress=127.0.0.1,brokerIP1={REMOTE}", "in brokerIP1"),
    ("mqbroker", "--standalone", "--set", "bindAddress=0.0.0.0", "bindAddress=0.0.0.0"),
    ("mqbroker", "--standalone", "--console", "0.0.0.0:0", "--console 0.0.0.0:0"),
    ("mqnamesrv", "--set", f"controllerAddr={REMOTE}:1", "in controllerAddr"),
    ("mqnamesrv", "--set", "enableControllerInNamesrv=true," + CONTROLLER.format(f"{REMOTE}:1"),
     "in controllerDLegerPeers"),
    ("mqcontroller", "--set", CONTROLLER.format(f"127.0.0.1:1;n1-{REMOTE}:1;n2-127.0.0.1:2"),
     "in controllerDLegerPeers"),
]


def run(sandbox, program, *arguments, code=0, **variables):
    result = subprocess.run([BIN / program, *arguments], capture_output=True, text=True, timeout=TIMEOUT,
                            cwd=sandbox.workdir, env={"HOME": sandbox.workdir, **variables}, check=False)
    assert result.returncode == code, result
    return result.stdout + result.stderr


def printed(sandbox, key, *command, **variables):
    return re.search(f"(?m)^{key}=(.*)", run(sandbox, *command, "-p", **variables))[1].replace("\\", "")


def start(sandbox, program, *arguments):
    process = sandbox.start(BIN / program, *arguments, cwd=sandbox.workdir, env={"HOME": sandbox.workdir})
    process.await_boot()
    return process


def listening(process):
    """Returns the address of each listening socket, as /proc/net/tcp shows it."""
    sockets = {os.path.basename(os.path.realpath(path))
               for path in pathlib.Path(f"/proc/{process.pid}/fd").iterdir()}
    rows = [line.split() for table in ("tcp", "tcp6")
            for line in pathlib.Path(f"/proc/{process.pid}/net/{table}").read_text().splitlines()[1:]]
    return [row[1].partition(":")[0] for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets]


def send(sandbox, namesrv):
    eventually(lambda: run(sandbox, "mqadmin", "sendMessage", "-n", namesrv, "-t", "orders", "-p", "x"))


@case
def every_port_is_on_loopback_and_the_servers_say_so(sandbox):
    first = free_ports(8)
    namesrv = start(sandbox, "mqnamesrv", f"--set=listenPort=0,externalListenPort={first},{METRICS}",
                    "--set=enableControllerInNamesrv=true," + CONTROLLER.format(f"127.0.0.1:{first + 1}"))
    controller = start(sandbox, "mqcontroller", f"--set=controllerStorePath=alone,{METRICS}",
                       "--set=" + CONTROLLER.format(f"localhost:{first + 2}"))
    broker = start(sandbox, "mqbroker", "-n", namesrv.await_namesrv(),
                   f"--set=listenPort={first + 5},grpcServerPort={first + 7},{METRICS}")
    for server, ports in ((namesrv, 4), (controller, 2), (broker, 5)):
        assert listening(server) == ["0100007F"] * ports, (server.args, listening(server))
        assert any(line.startswith("Only this machine can connect") and line.endswith(REMEDIES)
                   for line in server.lines), server.lines
    assert broker.await_broker() == f"127.0.0.1:{first + 5}"
    send(sandbox, namesrv.await_namesrv())


@case
def bind_address_and_advertised_address_follow_each_other(sandbox):
    namesrv = start(sandbox, "mqnamesrv", "--set=listenPort=0").await_namesrv()
    for setting in ("bindAddress=127.0.0.2", "brokerIP1=127.0.0.2"):
        broker = start(sandbox, "mqbroker", "-n", namesrv, f"--set=listenPort=0,{setting}")
        assert broker.await_broker().startswith("127.0.0.2:") and set(listening(broker)) == {"0200007F"}
        send(sandbox, namesrv)
        assert broker.stop() == 0
    for key in ("brokerIP1", "brokerIP2"):
        assert printed(sandbox, key, "mqbroker", f"--set=bindAddress={REMOTE},allowAnonymous=true") == REMOTE
    assert printed(sandbox, "bindAddress", "mqcontroller", "--set", CONTROLLER.format("[::1]:1")) == "::1"


@case
def request_for_the_network_is_refused_with_both_remedies(sandbox):
    for *command, cause in NETWORK_REQUESTS:
        # -p comes first, so that a server that has lost the check is never started.
        error = run(sandbox, *command, "-p", code=2)
        assert f"{cause} asks for the network" in error and error.strip().endswith(REMEDIES), error
        assert run(sandbox, *command, code=2) == error
        run(sandbox, *command, "--set=allowAnonymous=true", "-p")
    assert not os.listdir(sandbox.workdir), "a refused start must create nothing"


@case
def only_complete_protection_opens_the_network(sandbox):
    make_certificates(f"{sandbox.workdir}/keys", signed={"server": "DNS:localhost"})
    pathlib.Path(sandbox.workdir, "cluster.key").write_text("0123456789abcdef" * 4)
    users = "authenticationEnabled=true,clusterKeyFile=cluster.key"
    certificates = ("tls.server.mode=enforcing,tls.server.certPath=keys/server.pem,"
                    "tls.server.keyPath=keys/server.key,tls.server.trustCertPath=keys/ca.pem")
    required = f"{certificates},tls.server.authClient=true"
    for server in SERVERS:
        assert printed(sandbox, "bindAddress", *server) == "127.0.0.1"
        for settings in ("allowAnonymous=true", users, required,
                         f"{certificates},tls.server.need.client.auth=require"):
            assert printed(sandbox, "bindAddress", *server, "--set", settings) == "0.0.0.0", settings
        weak = {certificates: "no authentication", f"{users},accessControlDryRun=true": "accessControlDryRun",
                required.replace("enforcing", "permissive"): "unless tls.server.mode=enforcing",
                f"{certificates},tls.server.need.client.auth=optional": "are optional"}
        if server == ("mqbroker",):
            weak[f"{required},haPlainTextEnable=true"] = "replication needs no client certificate"
        for settings, reason in weak.items():
            assert printed(sandbox, "bindAddress", *server, "--set", settings) == "127.0.0.1", settings
            assert reason in run(sandbox, *server, "-p", f"--set={settings},bindAddress=0.0.0.0", code=2)


@case
def standalone_broker_leaves_loopback_only_for_a_remote_address(sandbox):
    standalone = ("mqbroker", "--standalone", "--set=allowAnonymous=true")
    assert printed(sandbox, "bindAddress", *standalone) == "127.0.0.1"
    assert printed(sandbox, "bindAddress", *standalone, f"--set=brokerIP1={REMOTE}") == "0.0.0.0"


@case
def container_needs_the_variable_that_the_error_shows(sandbox):
    for server in (*SERVERS, ("mqbroker", "--standalone")):
        error = run(sandbox, *server, "-p", code=2, ORBITMQ_IN_CONTAINER="1")
        name, value = re.search(r"docker run -e (\w+)=(\w+)", error).groups()
        variables = {"ORBITMQ_IN_CONTAINER": "1", name: value}
        assert printed(sandbox, "bindAddress", *server, **variables) == "0.0.0.0"
        run(sandbox, *server, "-p", "--set=bindAddress=127.0.0.1", ORBITMQ_IN_CONTAINER="1")


@case
def run_time_change_cannot_ask_for_the_network(sandbox):
    conf = pathlib.Path(sandbox.workdir, "broker.conf")
    conf.write_text("listenPort=0\n")
    address = start(sandbox, "mqbroker", "-c", conf).await_broker()
    update = ("mqadmin", "updateBrokerConfig", "-b", address)
    for key, value, error in (("namesrvAddr", f"{REMOTE}:1", REMEDIES), ("brokerIP1", REMOTE, REMEDIES),
                              ("allowAnonymous", "true", "restart"), ("bindAddress", "0.0.0.0", "restart")):
        assert error in run(sandbox, *update, "-k", key, "-v", value, code=1), key
    assert conf.read_text() == "listenPort=0\n"
    run(sandbox, *update, "-k", "brokerIP1", "-v", "localhost")


@case
def saved_run_time_change_counts_as_configuration(sandbox):
    home = pathlib.Path(sandbox.workdir)
    (home / "broker.conf").touch()
    (home / "data").mkdir()
    (home / "data/changed_options.properties").write_text(f"namesrvAddr={REMOTE}:1\n")
    assert "in namesrvAddr" in run(sandbox, "mqbroker", "-c", "broker.conf", "-p", code=2)
    run(sandbox, "mqbroker", "-c", "broker.conf", "-n", "127.0.0.1:1", "-p")


if __name__ == "__main__":
    sys.exit(run_cases(Sandbox, sys.argv[2:]))
