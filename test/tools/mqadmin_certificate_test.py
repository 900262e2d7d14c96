#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests client certificates as identities, certificate reloading, and secrets on the command line.

usage: mqadmin_certificate_test.py BIN_DIR [CASE...]
"""

import http.client
import re
import shutil
import socket
import ssl
import subprocess
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import Fixture, main
from harness import case
from harness.certificates import make_certificates

DENIED = 4


def holder_of(name):
    """The mqadmin options that present the certificate whose common name is `name`."""
    return ("--tls-ca", "tls/ca.pem", "--tls-cert", f"tls/{name}.pem", "--tls-key", f"tls/{name}.key")


def served_names(fixture):
    """The common names in the certificates that the NameServer and the broker present."""
    context = ssl.create_default_context(cafile=fixture.workdir / "tls/ca.pem")
    context.check_hostname = False
    context.load_cert_chain(fixture.workdir / "tls/client.pem", fixture.workdir / "tls/client.key")
    names = set()
    for address in (fixture.namesrv, fixture.broker):
        with socket.create_connection(address.split(":")) as raw, context.wrap_socket(raw) as connection:
            names.add(connection.getpeercert()["subject"][0][0][1])
    return names


@case
def certificate_is_the_user(fixture):
    create = ("updateTopic", "-b", fixture.broker, "-t", "Orders", "-r", "1", "-w", "1")
    assert "username cannot be null" in fixture.run(*create, code=DENIED).stderr
    assert "User:other of the client" in fixture.run(*create, *holder_of("other"), code=DENIED).stderr
    fixture.run(*create, *holder_of("client"))
    fixture.until(lambda: fixture.call("topicRoute", "-t", "Orders").returncode == 0)

    user = ("-b", fixture.broker, "-u", "other", *holder_of("client"))
    fixture.run("createUser", *user, "-p", "unused-password")
    produce = ("produce", "-t", "Orders", *holder_of("other"))
    assert "needs Pub" in fixture.call(*produce, input="hello\n").stderr
    fixture.run("grant", *user, "--producer", "-t", "Orders")
    fixture.run(*produce, input="hello\n")
    fixture.run("updateUser", *user, "-s", "disable")
    assert "User:other is disabled" in fixture.call(*produce, input="hello\n").stderr


@case
def signature_takes_precedence_over_the_certificate(fixture):
    credentials = fixture.workdir / "wrong.credentials"
    credentials.write_text("access_key=client\nsecret_key=wrong\n")
    credentials.chmod(0o600)
    fixture.run("getBrokerConfig", "-b", fixture.broker, "--credentials", credentials, *holder_of("client"),
                code=DENIED)


@case
def namesrv_admits_its_super_user_and_trusted_names(fixture):
    fixture.run("topicList", code=DENIED)
    fixture.run("topicList", *holder_of("other"), code=DENIED)
    fixture.run("topicList", *holder_of("client"))
    fixture.run("topicList", *holder_of("server"))


@case
def metrics_admit_only_listed_addresses_but_probes_are_open(fixture):
    def get(path, source):
        connection = http.client.HTTPConnection("127.0.0.1", fixture.metrics_port, source_address=(source, 0))
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    assert get("/metrics", "127.0.0.2")[0] == 200
    for path in ("/metrics", "/healthz/../metrics", "/"):
        status, body = get(path, "127.0.0.3")
        assert status == 403 and body.startswith(b"Forbidden: add 127.0.0.3 "), path
    for path in ("/healthz", "/readyz"):
        assert get(path, "127.0.0.3") == (200, b"ok\n"), path


@case
def secret_on_the_command_line_is_rejected(fixture):
    setting = '--set=initAuthenticationUser={"username":"a","password":"s3cret"}'
    for program in ("mqbroker", "mqnamesrv", "mqcontroller"):
        result = subprocess.run([fixture.binaries / program, "-p", setting], capture_output=True, text=True,
                                check=False)
        assert result.returncode == 2 and "process list" in result.stderr, result
        assert "s3cret" not in result.stdout + result.stderr, result


@case
def rewritten_configuration_stays_private(fixture):
    path = fixture.workdir / "server.conf"
    path.chmod(0o600)
    fixture.run("updateBrokerConfig", "-b", fixture.broker, "-k", "fileReservedTime", "-v", "99",
                *holder_of("client"))
    assert "fileReservedTime=99" in path.read_text() and path.stat().st_mode & 0o777 == 0o600


@case
def certificates_reload_once_they_are_consistent(fixture):
    tls = fixture.workdir / "tls"
    shutil.copy(tls / "other.pem", tls / "live.pem")
    fixture.until(lambda: "cannot reload the TLS" in (fixture.workdir / "namesrv.log").read_text())
    fixture.broker_process.wait_for("cannot reload the TLS")
    assert served_names(fixture) == {"server"}
    shutil.copy(tls / "other.key", tls / "live.key")
    fixture.until(lambda: served_names(fixture) == {"other"})


def write_configuration(workdir):
    tls = workdir / "tls"
    make_certificates(tls)
    shutil.copy(tls / "server.pem", tls / "live.pem")
    shutil.copy(tls / "server.key", tls / "live.key")
    (workdir / "cluster.key").write_text("k" * 32)
    (workdir / "server.conf").write_text(f"""
        tls.server.certPath={tls}/live.pem
        tls.server.keyPath={tls}/live.key
        tls.server.trustCertPath={tls}/ca.pem
        tls.server.authClient=true
        authenticationEnabled=true
        authorizationEnabled=true
        certificateAuthenticationEnabled=true
        clusterKeyFile={workdir}/cluster.key
        initAuthenticationUser={{"username":"client","password":"client-password"}}
        trustedServerNames=server
        metricsAllowedAddresses=127.0.0.2
    """)
    return f"-c={workdir}/server.conf"


class CertificateFixture(Fixture):
    def start(self):
        configuration, log = write_configuration(self.workdir), self.workdir / "namesrv.log"
        self.start_namesrv(",metricsExporterType=PROM,metricsPromExporterPort=0",
                           [configuration, f"--log={log}"])
        self.until(lambda: "/metrics" in log.read_text())
        self.metrics_port = int(re.search(r":(\d+)/metrics", log.read_text()).group(1))
        self.start_broker("", [configuration])


if __name__ == "__main__":
    sys.exit(main(CertificateFixture))
