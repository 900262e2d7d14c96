#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Attacks real servers that were configured by initSecurity, and inspects their files and programs.

usage: security.py BIN_DIR [CASE...]

It needs root, for a private network with a second address.
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import resource
import selectors
import socket
import ssl
import struct
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import TIMEOUT, eventually, free_ports, run_cases, wire

BIN = pathlib.Path(sys.argv[1]).resolve()
HOST, ATTACKER = "127.0.0.1", "127.0.0.66"
UNAUTHENTICATED_MIB_MAX = 160  # The bound in docs/operating/security.md.
GET_BROKER_CLUSTER_INFO, GET_BROKER_RUNTIME_INFO, UNREGISTER_CLIENT = 106, 28, 35


def run(program, *args, code=0):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("MQADMIN_")}
    result = subprocess.run([BIN / program, *map(str, args)], capture_output=True, text=True, check=False,
                            timeout=TIMEOUT, stdin=subprocess.DEVNULL,
                            env={**environment, "XDG_CONFIG_HOME": "/nonexistent"})
    assert code is None or result.returncode == code, result
    return result.stdout + result.stderr


class Secured:
    """A broker and a NameServer in one process, with every port open."""

    def __init__(self, sandbox, *settings, host=HOST, flags=()):
        self.files, self.data = (pathlib.Path(sandbox.workdir, name) for name in ("security", "data"))
        run("mqadmin", "initSecurity", "--dir", self.files, "--no-context")
        self.credentials = self.files / "admin.credentials"
        wire.credentials = [line.split("=")[1] for line in self.credentials.read_text().split()]
        self.trust = ssl.create_default_context(cafile=self.files / "ca.pem")
        self.host = host
        self.broker, self.namesrv, self.grpc, self.replication, self.metrics = (
            free_ports(1) for _ in range(5))
        self.process = sandbox.start(
            BIN / "mqbroker", "--standalone", "-c", self.files / "server.conf", f"--data-dir={self.data}",
            f"--namesrv-port={self.namesrv}", *flags,
            f"--set=listenPort={self.broker},grpcServerPort={self.grpc},haListenPort={self.replication},"
            f"metricsExporterType=PROM,metricsPromExporterPort={self.metrics},bindAddress={host},"
            + ",".join([f"brokerIP1={host}", *settings]))
        self.process.await_broker()

    def mqadmin(self, *args, code=0, tls=True):
        return run("mqadmin", *args, "-n", f"{self.host}:{self.namesrv}", "--credentials", self.credentials,
                   *(("--tls-ca", self.files / "ca.pem") if tls else ()), code=code)

    def expect_served(self):
        with wire.Connection(f"{HOST}:{self.broker}", TIMEOUT, self.trust) as client:
            assert client.call(GET_BROKER_RUNTIME_INFO, timeout=TIMEOUT).code == 0


def unfinished_hello(size):
    message = b"\1" + (size + 1).to_bytes(3, "big") + bytes(size)
    pieces = (message[at:at + 16000] for at in range(0, len(message), 16000))
    return b"".join(b"\x16\3\1" + struct.pack(">H", len(piece)) + piece for piece in pieces)


def open_streams(count):
    """Returns HTTP/2 frames that start unsigned calls and never finish them."""
    head = {":method": "POST", ":scheme": "http", ":path": "/apache.rocketmq.v2.MessagingService/SendMessage",
            ":authority": "x", "content-type": "application/grpc", "x-mq-client-id": "c"}
    block = b"".join(bytes([0, len(name)]) + name.encode() + bytes([len(value)]) + value.encode()
                     for name, value in head.items())
    frames = (struct.pack(">I", len(block))[1:] + struct.pack(">BBI", 1, 4, 2 * n + 1) + block
              for n in range(count))
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0" + b"".join(frames)


def attack(stack, port, data):
    """Returns a connection that has sent as much of `data` as the server accepted."""
    peer = stack.enter_context(socket.create_connection((HOST, port), TIMEOUT, (ATTACKER, 0)))
    peer.settimeout(0.01)
    with contextlib.suppress(OSError):
        peer.sendall(data)
    return peer


def strangers_on_all_ports_hold_bounded_memory(sandbox):
    server = Secured(sandbox, "tls.server.mode=permissive")
    frame = struct.pack(">I", 4 << 20) + bytes(100_000)
    hellos = [unfinished_hello(size) for size in (15_000, 131_000)]
    attacks = [(port, hello) for port in (server.broker, server.namesrv, server.grpc) for hello in hellos]
    attacks += [(server.broker, frame), (server.namesrv, frame), (server.grpc, open_streams(300)),
                (server.replication, b"\0"), (server.metrics, b"GET /" + b"x" * 4000)]
    server.expect_served()
    before = server.process.resident_mib()
    with contextlib.ExitStack() as stack:
        for number in range(1000):
            for port, data in attacks:
                attack(stack, port, data)
            if number % 100 == 99:
                held = server.process.resident_mib() - before
                assert held <= UNAUTHENTICATED_MIB_MAX, f"{held} MiB after {number} rounds"
                eventually(server.expect_served)  # On a busy machine, a handshake can miss its deadline.


def unfinished_handshakes_are_closed(sandbox):
    server = Secured(sandbox)
    with contextlib.ExitStack() as stack:
        peers = [attack(stack, port, data) for port in (server.broker, server.namesrv, server.grpc)
                 for data in (b"", unfinished_hello(100))]
        for peer in peers:
            peer.settimeout(60)  # Half of the idle timeout.
            with contextlib.suppress(ConnectionResetError):
                while peer.recv(4096):
                    pass


class TlsClient:
    """Prepares its ClientHello in advance, so that one process can start many handshakes together."""

    def __init__(self, trust, port, code):
        self.port, self.code = port, code
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = trust.wrap_bio(self.incoming, self.outgoing, server_hostname=HOST)
        self.request = wire.encode(code)[0]
        self.served = False
        self.advance()

    def advance(self):
        with contextlib.suppress(ssl.SSLWantReadError):
            if self.request:
                self.tls.do_handshake()
                self.tls.write(self.request)
                self.request = b""
            self.served = b'"code":0' in self.tls.read(1000)

    def exchange(self, connection):
        """Returns False once it has been served or disconnected."""
        try:
            self.incoming.write(received := connection.recv(65536))
            self.advance()
            connection.sendall(self.outgoing.read())
        except ConnectionError:
            return False
        return bool(received) and not self.served


def thousands_reconnect_together_from_one_address(sandbox):
    server = Secured(sandbox, "tls.server.mode=permissive")
    with contextlib.ExitStack() as stack:
        address = f"{HOST}:{server.broker}"
        plain = [stack.enter_context(wire.Connection(address, TIMEOUT)) for _ in range(3000)]
        assert all(client.call(UNREGISTER_CLIENT, {"clientID": "c"}, timeout=TIMEOUT).code == 0
                   for client in plain)
    # Fewer use TLS, which is expensive, but more than can run their handshakes concurrently.
    server.trust.check_hostname, server.trust.verify_mode = False, ssl.CERT_NONE  # Saves CPU time.
    calls = [(server.broker, GET_BROKER_RUNTIME_INFO), (server.namesrv, GET_BROKER_CLUSTER_INFO)] * 250
    # On a busy machine this process is so slow that some handshakes time out. Real clients retry too.
    while calls:
        clients = [TlsClient(server.trust, *call) for call in calls]
        with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
            for client in clients:
                connection = stack.enter_context(socket.create_connection((HOST, client.port), TIMEOUT))
                connection.sendall(client.outgoing.read())
                selector.register(connection, selectors.EVENT_READ, client)
            while selector.get_map():
                for ready, _ in selector.select():
                    if not ready.data.exchange(ready.fileobj):
                        selector.unregister(ready.fileobj)
        calls = [(client.port, client.code) for client in clients if not client.served]
        print(f"{len(clients) - len(calls)} of {len(clients)} clients were served")
        assert len(calls) < len(clients)


def failed_console_logins_block_no_other_name_or_address(sandbox):
    port = free_ports(1)
    server = Secured(sandbox, flags=[f"--console={HOST}:{port}"])
    user, password = wire.credentials

    def log_in(source, name, secret):
        with contextlib.closing(http.client.HTTPConnection(HOST, port, TIMEOUT, (source, 0))) as browser:
            browser.request("POST", "/api/v1/session", json.dumps({"user": name, "password": secret}),
                            {"Content-Type": "application/json"})
            return browser.getresponse().status

    def login_is_audited():
        assert re.search(f'"user":"{user}".*CONSOLE_LOGIN.*127.0.0.7',
                         (server.data / "audit/audit.jsonl").read_text())

    # New addresses share a burst of 20 attempts per name, and each can use three of them. Six addresses leave
    # two for the logins below, however little time has passed.
    for number in range(60):
        assert log_in(HOST, f"name{number}", "guess") == 403
        assert log_in(f"127.0.6.{number % 6 + 1}", user, "guess") in (403, 429)
    assert log_in(HOST, user, password) == log_in("127.0.0.7", user, password) == 200
    eventually(login_is_audited)


def credentials_need_tls_on_the_way_to_another_host(sandbox):
    here, there = "192.0.2.1", "192.0.2.2"
    for command in (f"address replace {here}/32 dev lo",
                    f"route replace local {there} dev lo table local src {here}"):
        subprocess.run(["ip", *command.split()], check=True)
    server = Secured(sandbox, "tls.server.mode=permissive", "tls.enable=false", host=there)
    create = ("updateTopic", "-b", f"{there}:{server.broker}", "-t", "T")
    assert "--allow-plaintext" in server.mqadmin(*create, tls=False, code=None)
    doctor = ("doctor", "--tls-insecure")
    assert "without TLS in the last hour" not in server.mqadmin(*doctor, tls=False, code=None)
    server.mqadmin(*create, "--allow-plaintext", tls=False)
    server.process.wait_for("a super user has signed a request without TLS")
    assert "without TLS in the last hour" in server.mqadmin(*doctor, tls=False, code=None)
    # It succeeds because it is not signed.
    eventually(lambda: server.mqadmin("topicRoute", "-t", "T", tls=False))
    assert "--allow-plaintext" in server.mqadmin("consume", "-t", "T", "-e", tls=False, code=None)
    console = sandbox.start(BIN / "mqadmin", "console", "-n", f"{there}:{server.namesrv}",
                            f"--listen={HOST}:0")
    port = int(console.wait_for(r"console is at http://\S+:(\d+)").group(1))
    with contextlib.closing(http.client.HTTPConnection(HOST, port, TIMEOUT)) as browser:
        browser.request("GET", "/api/v1/session")
        assert json.load(browser.getresponse())["loginRequired"]
        browser.request("POST", "/api/v1/session", json.dumps({"user": "u", "password": "p"}),
                        {"Content-Type": "application/json"})
        assert b"without TLS" in browser.getresponse().read()


def files_are_closed_to_others_and_open_secrets_are_reported(sandbox):
    os.umask(0)
    server = Secured(sandbox)
    server.mqadmin("updateTopic", "-b", f"{HOST}:{server.broker}", "-t", "T")
    assert "every local user" not in server.mqadmin("doctor", code=None)
    for name in ("server.conf", "cluster.key", "server.key", "admin.credentials"):
        (server.files / name).chmod(0o644)
    findings = json.loads(server.mqadmin("doctor", "--json", code=None))["findings"]
    reported = " ".join(row["finding"] for row in findings if "every local user" in row["finding"])
    for secret in ("the configuration file", "clusterKeyFile", "tls.server.keyPath", "admin.credentials"):
        assert secret in reported, findings
    assert server.process.stop() == 0
    assert not [path for path in server.data.rglob("*") if path.stat().st_mode & 0o007]
    sandbox.start(*server.process.args).wait_for("by every local user.*cluster.key")


def misspelt_tls_key_stops_the_start(sandbox):
    conf = pathlib.Path(sandbox.workdir, "server.conf")
    for program in ("mqbroker", "mqnamesrv", "mqcontroller"):
        for key in ("tls.server.authclient", "tls.server.mod", "tls.whatever", "tsl.server.mode"):
            conf.write_text(f"{key}=true\n")
            process = sandbox.start(BIN / program, "-c", conf, "-p")
            process.wait_for(re.escape(key) + ": unknown key(?!, ignored)")
            assert process.wait() != 0
        conf.write_text("tls.server.need.client.auth=none\ntls.protocols=TLSv1.3\ntls.ciphers=\n")
        assert "unknown" not in run(program, "-c", conf, "-p", "--strict")


def mqstore_follows_only_the_links_that_the_operator_names(sandbox):
    server = Secured(sandbox)
    with wire.Connection(f"{HOST}:{server.broker}", TIMEOUT, server.trust) as client:
        assert wire.create_topic(client, "T", 1).code == wire.send(client, "T", b"body", {}).code == 0
    assert server.process.stop() == 0
    backups, disk, secret = (pathlib.Path(sandbox.workdir, name) for name in ("backups", "disk", "secret"))
    secret.write_text("only for root")
    (server.data / "commitlog").rename(disk)
    (server.data / "commitlog").symlink_to(disk)
    assert "--linked-dirs" in run("mqstore", "backup", server.data, backups, code=None)
    run("mqstore", "backup", server.data, backups, "--linked-dirs", disk)
    assert "--linked-dirs" in run("mqstore", "restore", backups, server.data, "--yes", code=None)
    run("mqstore", "restore", backups, server.data, "--yes", "--linked-dirs", disk)
    assert (server.data / "commitlog").is_symlink() and list(disk.iterdir())
    (server.data / "config/topics.json").unlink()
    (server.data / "config/topics.json").symlink_to(secret)
    run("mqstore", "backup", server.data, backups, "--linked-dirs", disk, code=None)
    assert not [path for path in backups.rglob("*") if path.is_file() and path.stat().st_size < 1 << 20
                and b"only for root" in path.read_bytes()]
    run("mqstore", "restore", backups, server.data, "--yes", "--linked-dirs", disk, code=None)
    assert secret.read_text() == "only for root"


def programs_are_hardened(_):
    for program in ("mqbroker", "mqnamesrv", "mqcontroller", "mqadmin", "mqstore"):
        elf = subprocess.run(["readelf", "-hldW", "--dyn-syms", BIN / program], capture_output=True,
                             text=True, check=True).stdout
        for mark in (r"DYN \(", "GNU_STACK.* RW ", "GNU_RELRO", "BIND_NOW", "__stack_chk_fail", r"_chk@"):
            assert re.search(mark, elf), f"{program} lacks {mark}"


CASES = [strangers_on_all_ports_hold_bounded_memory, unfinished_handshakes_are_closed,
         thousands_reconnect_together_from_one_address, failed_console_logins_block_no_other_name_or_address,
         credentials_need_tls_on_the_way_to_another_host,
         files_are_closed_to_others_and_open_secrets_are_reported, misspelt_tls_key_stops_the_start,
         mqstore_follows_only_the_links_that_the_operator_names, programs_are_hardened]

if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    sys.exit(run_cases(names=sys.argv[2:], cases=CASES))
