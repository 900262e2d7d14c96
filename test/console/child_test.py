#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the console that mqbroker --standalone runs as a child process.

usage: child_test.py BIN_DIR [CASE]...
"""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import eventually, run_cases
from standalone import BIN, Standalone


def console_pid(broker):
    pid = broker.process.pid
    return int(pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text())


def child_inherits_nothing_and_ends_with_the_broker(sandbox):
    home = pathlib.Path(sandbox.workdir, "home")
    (home / ".config/orbitmq").mkdir(parents=True)
    (home / ".config/orbitmq/contexts").write_text("current = far\nfar = 127.0.0.1:1\nfar tls = true\n")
    variables = {"HOME": str(home), "MQADMIN_TLS": "true", "ORBITMQ_ACCESS_KEY": "user-without-a-secret"}
    # A descriptor without close-on-exec, like the lock of a script that starts the broker.
    launcher = ["env", *map("=".join, variables.items()), "sh", "-c", f'exec "$@" 9>{home}/lock', "sh"]
    for number in (signal.SIGKILL, signal.SIGTERM):
        broker = Standalone(sandbox, "parent", launcher=launcher)
        broker.create("reached")
        child = pathlib.Path(f"/proc/{console_pid(broker)}")
        assert not {line.split("=")[0] for line in (child / "environ").read_text().split("\0")} & {*variables}
        shared = {path for path in open_files(child) & open_files(f"/proc/{broker.process.pid}")
                  if not path.startswith("anon_inode:")}
        assert not shared, shared
        os.kill(int(child.name), signal.SIGSTOP)  # It must not depend on the child's cooperation.
        broker.process.signal(number)
        assert broker.process.wait() == (0 if number == signal.SIGTERM else -number)
        eventually(lambda child=child: check_ended(child))


def open_files(process):
    found = set()
    for path in pathlib.Path(process, "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            found.add(os.readlink(path))
    return found


def check_ended(process):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        assert "State:\tZ" in (process / "status").read_text(), "the console is still running"


def broker_outlives_its_console(sandbox):
    broker = Standalone(sandbox, "bereft")
    os.kill(console_pid(broker), signal.SIGKILL)
    broker.process.wait_for("web console has exited")
    broker.shell("mqadmin updateTopic -c DefaultCluster -t alive")
    assert broker.process.stop() == 0


def broker_runs_without_mqadmin(sandbox):
    folder = pathlib.Path(sandbox.workdir, "alone")
    folder.mkdir()
    program = shutil.copy(BIN / "mqbroker", folder)
    for expected in ("install mqadmin beside mqbroker.*No such file", "not available.*Exec format error"):
        broker = sandbox.start(
            "env", f"PATH={BIN}", program, "--standalone", "--namesrv-port=0", "--console=127.0.0.1:0",
            f"--data-dir={folder}/data", "--set=listenPort=0,grpcServerPort=0",
        )
        broker.await_broker()
        assert broker.stop() == 0
        assert re.search(expected, "\n".join(broker.drain())), broker.lines
        (folder / "mqadmin").touch(0o755)


def child_reaches_a_broker_that_enforces_tls(sandbox):
    prefix = f"{sandbox.workdir}/enforcing"
    openssl = sandbox.start("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=a",
                            "-keyout", f"{prefix}.key", "-out", f"{prefix}.pem")
    assert openssl.wait() == 0, openssl.drain()
    settings = f"tls.server.mode=enforcing,tls.server.certPath={prefix}.pem,tls.server.keyPath={prefix}.key"
    broker = Standalone(sandbox, "enforcing", f"--set={settings}")
    broker.create("reached")
    assert broker.process.stop() == 0


if __name__ == "__main__":
    CASES = (child_inherits_nothing_and_ends_with_the_broker, broker_outlives_its_console,
             broker_runs_without_mqadmin, child_reaches_a_broker_that_enforces_tls)
    sys.exit(run_cases(names=sys.argv[2:], cases=CASES))
