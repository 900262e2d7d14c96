# SPDX-License-Identifier: Apache-2.0
"""The servers that the tests of the tools run mqadmin against."""

import json
import os
import pathlib
import re
import subprocess
import sys

from harness import CASES, Sandbox, run_in_order, until

TIMEOUT = 120
CLUSTER = "DefaultCluster"


class Fixture:
    """One NameServer, one broker, and mqadmin."""

    def __init__(self, binaries, workdir):
        self.binaries = pathlib.Path(binaries).resolve()
        self.workdir = pathlib.Path(workdir)
        programs = self.binaries / "mqnamesrv", self.binaries / "mqbroker", None
        self.sandbox = Sandbox(workdir, programs, TIMEOUT)
        self.environment = {name: value for name, value in os.environ.items()
                            if name not in ("NAMESRV_ADDR", "NO_COLOR") and not name.startswith("MQADMIN_")}
        self.environment["XDG_CONFIG_HOME"] = str(self.workdir / "config")
        self.namesrv = self.broker = ""
        self.broker_process = None

    def start(self):
        self.start_namesrv()
        self.start_broker()

    def secure(self):
        """Creates secrets for mqadmin, and for the servers that are given `options`."""
        self.run("initSecurity", "--dir", "security", "--no-context")
        security = self.workdir / "security"
        self.options = ("-c", security / "server.conf")
        user, password = (line.split("=")[1] for line in (security / "admin.credentials").read_text().split())
        self.environment.update(MQADMIN_TLS_CA=str(security / "ca.pem"),
                                ORBITMQ_ACCESS_KEY=user, ORBITMQ_SECRET_KEY=password)

    def start_namesrv(self, more="", flags=()):
        settings = [f"kvConfigPath={self.workdir}/kvConfig.json{more}"]
        _, self.namesrv = self.sandbox.namesrv(settings=settings, arguments=flags)
        self.environment["NAMESRV_ADDR"] = self.namesrv

    def launch_broker(self, name, data, more="", flags=(), port=0):
        """Returns the process without waiting for it. Each setting in `more` follows a comma."""
        return self.sandbox.broker_process(self.namesrv, name, data, port, more.split(",")[1:], flags, None)

    def start_broker(self, more="", flags=()):
        self.broker_process = self.launch_broker("broker-a", "data", more, flags)
        self.broker = self.broker_process.await_broker()
        self.until(lambda: "broker-a" in self.call("clusterList").stdout)

    def until(self, condition):
        until(condition, TIMEOUT, interval=0.05)

    def close(self):
        self.sandbox.close()

    def call(self, *args, input=""):
        return subprocess.run([str(self.binaries / "mqadmin"), *map(str, args)], input=input,
                              capture_output=True, text=True, errors="replace", timeout=TIMEOUT, check=False,
                              env=self.environment, cwd=self.workdir)

    def run(self, *args, code=0, input=""):
        proc = self.call(*args, input=input)
        assert proc.returncode == code, f"{args}: {proc.returncode}, not {code}: {proc.stdout}{proc.stderr}"
        if self.broker and args and args[0] in ("produce", "sendMessage", "resendDeadLetters",
                                                "discardDeadLetters"):
            self.await_dispatch()
        return proc

    def await_dispatch(self):
        """Like wire.await_dispatch, with mqadmin's credentials. Returns if the broker is down."""
        behind = re.compile(r"dispatchBehindBytes *: [1-9]")
        self.until(lambda: not behind.search(self.call("brokerStatus", "-b", self.broker).stdout))

    def json(self, *args, code=0, input=""):
        return json.loads(self.run(*args, "--json", code=code, input=input).stdout)

    def topic(self, name, queues=2):
        self.run("updateTopic", "-b", self.broker, "-t", name, "-r", queues, "-w", queues)
        self.until(lambda: self.call("topicRoute", "-t", name).returncode == 0)
        return name


def main(kind=Fixture, cases=CASES):
    """Runs the cases against the same servers. The command line is BIN_DIR [CASE...]."""
    def prepare(fixture):
        fixture.start()
        return [fixture]

    return run_in_order(prepare, lambda workdir: kind(sys.argv[1], workdir), sys.argv[2:], cases)
