#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a replica group under ThreadSanitizer through all features and role changes. Any report fails it.

usage: races.py MQNAMESRV MQBROKER E2E_CLIENT MQADMIN LIBRARY_WITH_A_RACE

The servers, the console and the clients are all instrumented. The load is that of `failover.py --features
--secured`, slowed down because instrumented code is. Requires root, for the network namespaces.
"""

import concurrent.futures
import os
import pathlib
import sys

sys.path.insert(1, f"{sys.path[0]}/..")

from console.api_client import Api
from failover import elect, print_log_tails
from feature_load import BROKER_SETTINGS, FeatureLoad
from harness import Sandbox, eventually, isolate, run_cases
from harness.cluster import Group

MQNAMESRV, MQBROKER, E2E_CLIENT, MQADMIN, LIBRARY_WITH_A_RACE = sys.argv[1:6]
SLOWDOWN = 3
REPORT_BYTES_SHOWN = 20000
CONSOLE_PAGES = ("/overview", "/history", "/topics", "/topics/plain", "/topics/plain/messages", "/groups",
                 "/groups/push-pop", "/timers", "/transactions", "/brokers", "/users")


def new_sandbox(workdir):
    """Each process writes its reports to a file of its own, so that even those of a killed one count."""
    os.environ["TSAN_OPTIONS"] = f"log_path={workdir}/tsan-report second_deadlock_stack=1"
    return Sandbox(workdir, (MQNAMESRV, MQBROKER, E2E_CLIENT))


def check_no_reports(sandbox):
    paths = sorted(pathlib.Path(sandbox.workdir).glob("tsan-report.*"))
    text = "".join(path.read_text(errors="replace") for path in paths)
    assert not paths, f"ThreadSanitizer reported in {len(paths)} process(es):\n{text[:REPORT_BYTES_SHOWN]}"


def programs_are_instrumented(_):
    for program in (MQNAMESRV, MQBROKER, E2E_CLIENT, MQADMIN):
        assert b"__tsan_func_entry" in pathlib.Path(program).read_bytes(), f"{program} is not instrumented"


def deliberate_race_is_reported(sandbox):
    os.environ["TSAN_OPTIONS"] += " symbolize=0"  # The symbolizer would preload the library too.
    sandbox.start("env", f"LD_PRELOAD={LIBRARY_WITH_A_RACE}", MQBROKER, "-p").wait()
    try:
        check_no_reports(sandbox)
    except AssertionError as error:
        assert "data race" in str(error) and "deliberate_race" in str(error), error
    else:
        raise AssertionError("the deliberate race went unnoticed")


def use_console(api, topic):
    """Loads pages concurrently, as a browser does, and makes a change."""
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda page: eventually(lambda: api.get(page)), CONSOLE_PAGES))
    eventually(lambda: api.call("PUT", f"/topics/{topic}", queues=1))


def stop(process):
    code = process.stop()
    assert code == 0, f"{process.args} exited with status {code}: {process.drain()[-8:]}"


def exercise(sandbox):
    group = Group(sandbox, broker_settings=BROKER_SETTINGS, secured=True)
    load = FeatureLoad(group, MQADMIN, SLOWDOWN)
    try:
        console = sandbox.start(MQADMIN, "console", "-n", group.namesrv, "--listen=127.0.0.1:0")
        api = Api(console.wait_for(r"console is at (\S+)")[1])
        eventually(lambda: api.call("POST", "/session", user=os.environ["ORBITMQ_ACCESS_KEY"],
                                    password=os.environ["ORBITMQ_SECRET_KEY"]))
        use_console(api, "before")
        load.await_all_kinds()

        # A planned election demotes and promotes running brokers.
        successor = group.others(group.master)[0]
        eventually(lambda: elect(MQADMIN, successor, group.controllers))
        group.await_healthy(group.epoch + 1)
        load.await_clients()
        load.admin.verify()
        use_console(api, "after")

        # A restart adds shutdown and recovery under load.
        victim = group.master
        stop(victim.broker_process)
        group.start_broker(victim)
        group.await_healthy(group.epoch + 1)
        load.await_clients()
        load.admin.verify()
        load.finish()
    finally:
        load.close()
    stop(console)
    for machine in group.machines:
        stop(machine.broker_process)
    for machine in group.machines:
        stop(machine.namesrv_process)


def replica_group_has_no_race(sandbox):
    try:
        exercise(sandbox)
    except Exception:
        print_log_tails(sandbox.workdir)
        raise
    finally:
        # A report also explains why a process failed, so it takes precedence.
        check_no_reports(sandbox)


if __name__ == "__main__":
    isolate("--net")
    CASES = (programs_are_instrumented, deliberate_race_is_reported, replica_group_has_no_race)
    sys.exit(run_cases(new_sandbox, cases=CASES))
