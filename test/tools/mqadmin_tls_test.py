#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests mqadmin against servers that enforce TLS: options, environment, contexts and error messages.

usage: mqadmin_tls_test.py BIN_DIR [CASE...]
"""

import contextlib
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import Fixture, main
from harness import case
from harness.certificates import make_certificates


def enforcing(fixture, certificate="server"):
    """Returns the server settings that enforce TLS."""
    path = fixture.workdir / "certificates" / certificate
    return (",tls.server.mode=enforcing,tls.test.mode.enable=false"
            f",tls.server.certPath={path}.pem,tls.server.keyPath={path}.key")


@contextlib.contextmanager
def another_namesrv(fixture, name, settings):
    """Runs an additional NameServer and yields its address."""
    workdir = fixture.workdir / name
    workdir.mkdir()
    other = Fixture(fixture.binaries, workdir)
    try:
        other.start_namesrv(settings)
        yield other.namesrv
    finally:
        other.close()


def certificate(fixture, name):
    return str(fixture.workdir / "certificates" / name)


@case
def everything_goes_over_tls(fixture):
    args = ("--tls-ca", certificate(fixture, "ca.pem"))
    fixture.run("updateTopic", "-b", fixture.broker, "-t", "Secure", "-r", "1", "-w", "1", *args)
    fixture.until(lambda: fixture.call("topicRoute", "-t", "Secure", *args).returncode == 0)
    assert "broker-a" in fixture.run("getBrokerConfig", "-b", fixture.broker, *args).stdout
    assert "sent 1 message, " in fixture.run("produce", "-t", "Secure", *args, input="secret\n").stdout
    assert fixture.run("consume", "-t", "Secure", "-e", *args).stdout == "secret\n"
    loads = fixture.json("bench", "-t", "Secure", "-d", "1", "-r", "50", *args)["loads"]
    assert loads[0]["messages"] > 0 and loads[0]["errors"] == 0, loads


@case
def tls_is_configured_by_environment_or_context(fixture):
    ca = certificate(fixture, "ca.pem")
    fixture.environment["MQADMIN_TLS_CA"] = ca
    fixture.run("clusterList")
    fixture.environment["MQADMIN_TLS"] = "false"
    assert "--tls" in fixture.run("clusterList", code=3).stderr
    fixture.environment["MQADMIN_TLS"] = "perhaps"
    assert "neither true nor false" in fixture.run("clusterList", code=2).stderr
    del fixture.environment["MQADMIN_TLS"], fixture.environment["MQADMIN_TLS_CA"]
    fixture.run("context", "set", "secure", fixture.namesrv, "--tls-ca", ca)
    assert f"tls-ca={ca}" in fixture.run("context", "list").stdout
    fixture.run("clusterList", "--context", "secure")
    output = fixture.run("context", "set", "broken", fixture.namesrv, "--tls-ca", "/nowhere.pem",
                         code=2).stderr
    assert "/nowhere.pem" in output, output
    fixture.run("context", "set", "plain", fixture.namesrv)
    fixture.run("clusterList", "--context", "plain", code=3)
    fixture.run("clusterList", "--context", "plain", "--tls-ca", ca)


@case
def failures_suggest_a_remedy(fixture):
    output = fixture.run("clusterList", code=3).stderr
    assert "closed the connection" in output and "try --tls" in output, output
    output = fixture.run("clusterList", "--tls", code=3).stderr
    assert "certificate verify failed" in output and "--tls-ca" in output, output
    fixture.run("clusterList", "--tls-insecure")
    output = fixture.run("clusterList", "--tls-ca", "/nowhere.pem", code=1).stderr
    assert "/nowhere.pem" in output, output
    output = fixture.run("clusterList", "--tls-cert", certificate(fixture, "client.pem"), code=2).stderr
    assert "--tls-key" in output, output


@case
def certificate_of_another_host_is_rejected(fixture):
    with another_namesrv(fixture, "other", enforcing(fixture, "other")) as namesrv:
        args = ("topicList", "-n", namesrv)
        output = fixture.run(*args, "--tls-ca", certificate(fixture, "ca.pem"), code=3).stderr
        assert "mismatch" in output and "another name" in output, output
        fixture.run(*args, "--tls-insecure")


@case
def plaintext_server_is_detected(fixture):
    with another_namesrv(fixture, "plain", ",tls.server.mode=disabled") as namesrv:
        output = fixture.run("topicList", "-n", namesrv, "--tls-insecure", code=3).stderr
        assert "does not appear to support TLS" in output, output


@case
def client_certificate_is_presented(fixture):
    ca = certificate(fixture, "ca.pem")
    mutual_tls = f"{enforcing(fixture)},tls.server.authClient=true,tls.server.trustCertPath={ca}"
    with another_namesrv(fixture, "strict", mutual_tls) as namesrv:
        args = ("topicList", "-n", namesrv, "--tls-ca", ca)
        output = fixture.run(*args, code=3).stderr
        assert "client certificate" in output and "--tls-cert" in output, output
        fixture.run(*args, "--tls-cert", certificate(fixture, "client.pem"), "--tls-key",
                    certificate(fixture, "client.key"))


class TlsFixture(Fixture):
    def start(self):
        make_certificates(self.workdir / "certificates")
        ca = certificate(self, "ca.pem")
        self.start_namesrv(enforcing(self))
        self.environment["MQADMIN_TLS_CA"] = ca
        self.start_broker(f"{enforcing(self)},tls.enable=true,tls.client.authServer=true,"
                          f"tls.client.trustCertPath={ca}")
        del self.environment["MQADMIN_TLS_CA"]


if __name__ == "__main__":
    sys.exit(main(TlsFixture))
