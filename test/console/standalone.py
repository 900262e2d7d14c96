# SPDX-License-Identifier: Apache-2.0
"""A standalone broker with its console, and helpers for api_test.py."""

import os
import pathlib
import subprocess
import sys

from api_client import Api, path_of
from harness import eventually

BIN = pathlib.Path(sys.argv[1]).resolve()
JSON = {"Content-Type": "application/json"}
ROOT_USER = {"user": "root", "password": "root-secret"}


class Standalone:
    def __init__(self, sandbox, name, *flags, launcher=()):
        self.sandbox = sandbox
        self.process = sandbox.start(
            *launcher,
            BIN / "mqbroker",
            "--standalone",
            "--namesrv-port=0",
            "--console=127.0.0.1:0",
            f"--data-dir={sandbox.workdir}/{name}",
            "--set=listenPort=0,grpcServerPort=0,brokerName=a,traceTopicEnable=true",
            *flags,
        )
        self.url = self.process.wait_for(r"web console is at (\S+)").group(1)
        self.namesrv = self.process.await_namesrv()
        self.broker = self.process.await_broker()
        self.api = Api(self.url)

    def console(self, *flags):
        """Starts mqadmin console."""
        return self.sandbox.start(BIN / "mqadmin", "console", "-n", self.namesrv, *flags)

    def shell(self, command, feed=""):
        environment = {
            **os.environ,
            "PATH": f"{BIN}:{os.environ['PATH']}",
            "NAMESRV_ADDR": self.namesrv,
            "ORBITMQ_ACCESS_KEY": "root",
            "ORBITMQ_SECRET_KEY": ROOT_USER["password"],
        }
        result = subprocess.run(
            ["bash", "-c", command],
            input=feed,
            env=environment,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
            cwd=self.sandbox.workdir,
        )
        assert result.returncode == 0, f"{command}: {result.stderr}"
        return result.stdout

    def create(self, topic, **settings):
        self.api.call("PUT", f"/topics/{topic}", **settings)
        eventually(lambda: self.api.get(f"/topics/{topic}"))

    def await_messages(self, topic, count):
        def check():
            items = self.api.get(f"/topics/{topic}/messages", start="oldest", limit=500)["items"]
            assert len(items) == count, len(items)
            return items

        return eventually(check)


def url_of(console):
    return console.wait_for(r"console is at (\S+)").group(1)


def message_path(message):
    offset = message.get("queueOffset", message.get("offset"))  # The latter for an in-flight message.
    return path_of(
        "topics", message["topic"], "messages", message["brokerName"], message["queueId"], offset
    )


def first_item(api, path, **parameters):
    def check():
        items = api.get(path, **parameters)["items"]
        assert items, f"{path} is empty"
        return items[0]

    return eventually(check)
