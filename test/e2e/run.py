#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests: real NameServer, broker and client processes on loopback.

usage: run.py PATH_OF_MQNAMESRV PATH_OF_MQBROKER PATH_OF_E2E_CLIENT [CASE...]
"""

import os
import signal
import subprocess
import sys
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import Sandbox, acked, case, run_cases

# Brokers re-register within 2 s of a NameServer restart; the other 3 s allow for starting the querying client
# on a busy machine. The documented bound is 10 s.
ROUTE_RESTORE_SECONDS = 2 + 3


@case
def messages_reach_consumer_group(sandbox):
    """The basic flow, with two servers and two clients."""
    _, namesrv = sandbox.namesrv()
    broker, _ = sandbox.broker(namesrv)
    sent = sandbox.send(namesrv, "journey", range(300))
    assert len(sent) == 300, f"only {len(sent)} of 300 sends were acknowledged"
    sandbox.receive(namesrv, "journey", "readers", sent)
    assert broker.stop() == 0
    assert not os.path.exists(f"{sandbox.workdir}/data/abort"), "a clean shutdown left an abort file"


@case
def quickstart_waits_for_its_consumers(sandbox):
    """Both consumers join before the first send, so the printed latency excludes the time to join."""
    _, namesrv = sandbox.namesrv()
    sandbox.broker(namesrv)
    with open(f"{sandbox.workdir}/lines", "w", encoding="utf-8") as file:
        file.writelines(f"line {number}\n" for number in range(16))
    program = os.path.join(os.path.dirname(sandbox.broker_program), "orbitmq_quickstart")
    quickstart = sandbox.start(program, "--namesrv", namesrv, "--file", f"{sandbox.workdir}/lines")
    output = "\n".join(quickstart.drain())
    assert quickstart.wait() == 0, output
    assert "(member 1: 8, member 2: 8), duplicates 0" in output, output
    assert "end to end p50" in output and "the first 16 lines resent" in output, output


@case
def clean_restart_keeps_messages_and_offsets(sandbox):
    """An existing group resumes at its committed offset; a new group reads everything."""
    _, namesrv = sandbox.namesrv()
    broker, port = sandbox.broker(namesrv)
    before = sandbox.send(namesrv, "restart", range(200))
    sandbox.receive(namesrv, "restart", "readers", before)
    assert broker.stop() == 0
    broker, _ = sandbox.broker(namesrv, port=port)
    sandbox.await_route(namesrv, "restart")
    after = sandbox.send(namesrv, "restart", range(200, 400))
    receiver = sandbox.client("receive", namesrv=namesrv, topic="restart", group="readers")
    missing, redelivered = set(after), set()
    deadline = time.monotonic() + 40
    while missing:
        line = receiver.next_line(deadline)
        assert line is not None, f"{len(missing)} messages never arrived"
        if line.startswith("got "):
            number = int(line[4:])
            missing.discard(number)
            if number < 200:
                redelivered.add(number)
    assert not redelivered, f"{len(redelivered)} consumed messages were redelivered after a clean restart"
    sandbox.receive(namesrv, "restart", "newcomers", before | after)


@case
def killed_broker_loses_nothing_acknowledged(sandbox):
    """kill -9 under load, three times; SYNC_FLUSH."""
    _, namesrv = sandbox.namesrv()
    broker, port = sandbox.broker(namesrv)
    all_acked = sandbox.send(namesrv, "killed", range(50))
    for round_number in range(1, 4):
        first = round_number * 100_000
        sender = sandbox.client("send", namesrv=namesrv, topic="killed", first=first, count=3000, window=64)
        for _ in range(120 * round_number):
            sender.wait_for("^acked ")
        broker.kill()
        broker, _ = sandbox.broker(namesrv, port=port)
        all_acked |= acked(sender.drain(120))
    assert len(all_acked) > 700
    sandbox.receive(namesrv, "killed", "auditors", all_acked)


@case
def namesrv_restart_restores_routes(sandbox):
    """A NameServer is stateless: after a kill and a restart, the next registration restores its routes."""
    nameserver, namesrv = sandbox.namesrv()
    sandbox.broker(namesrv)
    assert sandbox.send(namesrv, "routes", range(5)) == set(range(5))
    nameserver.kill()
    _, address = sandbox.namesrv(port=namesrv.rsplit(":", 1)[1])
    assert address == namesrv
    seconds = sandbox.await_route(namesrv, "routes")
    assert seconds < ROUTE_RESTORE_SECONDS, f"the route was restored only after {seconds:.1f} s"
    assert sandbox.send(namesrv, "routes", range(5, 10)) == set(range(5, 10))


@case
def second_namesrv_takes_over(sandbox):
    """With two NameServers, clients tolerate the loss of one."""
    first, first_address = sandbox.namesrv()
    _, second_address = sandbox.namesrv()
    both = f"{first_address};{second_address}"
    sandbox.broker(both)
    assert len(sandbox.send(both, "pair", range(20))) == 20
    first.kill()
    assert len(sandbox.send(both, "pair", range(20, 40))) == 20
    sandbox.receive(both, "pair", "pair_readers", range(40))


@case
def repeated_sigterm_still_stops_gracefully(sandbox):
    """GNU timeout signals the process and then its process group. The shutdown must still be graceful."""
    _, namesrv = sandbox.namesrv()
    broker, port = sandbox.broker(namesrv)
    sent = sandbox.send(namesrv, "sigterm", range(100))
    broker.signal(signal.SIGTERM)
    broker.wait_for("stopping on a signal")
    broker.signal(signal.SIGTERM)
    assert broker.wait() == 0
    sandbox.broker(namesrv, port=port)
    sandbox.await_route(namesrv, "sigterm")
    sandbox.receive(namesrv, "sigterm", "sigterm_readers", sent)


@case
def standalone_starts_quickly(sandbox):
    """A single process runs both the NameServer and the broker."""
    process = sandbox.start(sandbox.broker_program, "--standalone", "--namesrv-port=0",
                            f"--data-dir={sandbox.workdir}/data", "--set=listenPort=0")
    namesrv = process.await_namesrv()
    process.await_broker()
    seconds = time.monotonic() - process.began
    print(f"        mqbroker --standalone was ready after {seconds * 1000:.0f} ms")
    assert seconds < 5, f"ready after {seconds:.1f} s"
    sent = sandbox.send(namesrv, "alone", range(100))
    assert len(sent) == 100
    sandbox.receive(namesrv, "alone", "readers", sent)
    assert process.stop() == 0


@case
def unknown_key_warning_suggests_nearest_name(sandbox):
    """A misspelled key must not be silently ignored."""
    path = f"{sandbox.workdir}/broker.conf"
    with open(path, "w", encoding="ascii") as file:
        file.write("brokerName=e2e\nflushDiskTyp=SYNC_FLUSH\n")
    _, namesrv = sandbox.namesrv()
    broker, _ = sandbox.broker(namesrv, arguments=["-c", path])
    warning = [line for line in broker.lines if "flushDiskTyp" in line and "flushDiskType" in line]
    assert warning and f"{path}:2" in warning[0], broker.lines
    assert broker.stop() == 0


@case
def namesrv_reports_startup_errors(sandbox):
    """A port in use, a bad value or an unknown argument produces a one-line error and an exit code."""
    _, address = sandbox.namesrv()
    port = address.rsplit(":", 1)[1]
    path = f"{sandbox.workdir}/namesrv.conf"
    with open(path, "w", encoding="ascii") as file:
        file.write("# comment\nlistenPort=many\n")
    for args, code, texts in (
            ([f"--set=listenPort={port},bindAddress=127.0.0.1"], 1, ["in use", port]),
            (["-c", path], 2, [f"{path}:2", "listenPort", "many"]),
            (["-c", f"{sandbox.workdir}/absent.conf"], 2, ["absent.conf"]),
            (["start"], 2, ["'start'"])):
        result = subprocess.run([sandbox.namesrv_program, *args], capture_output=True, text=True, timeout=40,
                                check=False)
        output = result.stderr.strip()
        assert result.returncode == code, f"{args}: exit {result.returncode}, {output}"
        missing = [text for text in texts if text not in output]
        assert not missing, f"{args}: no {missing} in: {output}"


@case
def descriptor_exhaustion_is_reported(sandbox):
    """Running out of descriptors at any point of startup produces an error and an exit code, not an abort."""
    for limit in range(4, 19, 2):
        args = [sandbox.broker_program, "--standalone", "--namesrv-port=0", "--set=listenPort=0",
                f"--data-dir={sandbox.workdir}/few{limit}"]
        result = subprocess.run(["prlimit", f"--nofile={limit}:{limit}", *args], capture_output=True,
                                text=True, timeout=40, check=False)
        last = (result.stderr.strip().splitlines() or [""])[-1]
        assert result.returncode == 1 and "ulimit -Hn" in last, f"{limit}: exit {result.returncode}, {last}"


def make_certificate(workdir, name):
    """Creates a self-signed certificate for 127.0.0.1, which also serves as its own CA."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2",
                    "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1",
                    "-keyout", f"{workdir}/{name}.key", "-out", f"{workdir}/{name}.pem"],
                   check=True, capture_output=True, timeout=60)


def tls_settings(workdir, mode):
    """Returns the TLS settings for a broker or NameServer."""
    return [f"tls.server.mode={mode}", f"tls.server.certPath={workdir}/server.pem",
            f"tls.server.keyPath={workdir}/server.key", "tls.test.mode.enable=false",
            f"tls.client.trustCertPath={workdir}/server.pem"]


@case
def tls_enforcing_rejects_plaintext_clients(sandbox):
    """TLS clients are served; a plaintext client and a client that trusts another CA are not."""
    for name in ("server", "other"):
        make_certificate(sandbox.workdir, name)
    settings = tls_settings(sandbox.workdir, "permissive")
    _, namesrv = sandbox.namesrv(settings=settings)
    sandbox.broker(namesrv, settings=tls_settings(sandbox.workdir, "enforcing"))
    trusted = f"{sandbox.workdir}/server.pem"
    sent = sandbox.send(namesrv, "secret", range(100), ca=trusted)
    assert len(sent) == 100
    sandbox.receive(namesrv, "secret", "insiders", sent, ca=trusted)
    assert not sandbox.send(namesrv, "secret", range(100, 103)), "a plain client was served"
    assert not sandbox.send(namesrv, "secret", range(103, 106), ca=f"{sandbox.workdir}/other.pem"), \
        "the client accepted an untrusted certificate"


@case
def tls_permissive_serves_both(sandbox):
    """Plaintext and TLS clients share one port."""
    make_certificate(sandbox.workdir, "server")
    settings = tls_settings(sandbox.workdir, "permissive")
    _, namesrv = sandbox.namesrv(settings=settings)
    sandbox.broker(namesrv, settings=settings)
    plain = sandbox.send(namesrv, "both", range(50))
    encrypted = sandbox.send(namesrv, "both", range(50, 100), ca=f"{sandbox.workdir}/server.pem")
    assert len(plain | encrypted) == 100
    sandbox.receive(namesrv, "both", "mixed", range(100))


if __name__ == "__main__":
    sys.exit(run_cases(lambda workdir: Sandbox(workdir, sys.argv[1:4]), sys.argv[4:]))
