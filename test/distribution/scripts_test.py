#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the scripts in distribution/bin as an operator would: clusters, shutdown, and error cases.

usage: scripts_test.py DISTRIBUTION_DIR MQNAMESRV MQBROKER MQCONTROLLER [CASE...]

Each case has its own installation, so that `mqshutdown` does not find the servers of other tests.
"""

import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import urllib.request

sys.path.insert(1, f"{sys.path[0]}/..")

from harness import case, free_ports, run_cases, until

TIMEOUT = 120  # Seconds, for operations that take one second on an idle machine.


class Site:
    """An installed tree and a working directory."""

    def __init__(self, args, workdir):
        distribution, *self.programs = args
        self.workdir = pathlib.Path(workdir).resolve()
        self.bin = self.workdir / "prefix/bin"
        self.home = self.workdir / "prefix/share/orbitmq"
        self.bin.mkdir(parents=True)
        for program in self.programs:
            # A hard link has its own path in /proc/PID/exe.
            try:
                os.link(program, self.bin / pathlib.Path(program).name)
            except OSError:
                shutil.copy2(program, self.bin)
        shutil.copytree(distribution, self.home)

    def run(self, script, *args, code=0, environment=None):
        """Runs a script of this installation to completion and checks its exit code."""
        result = subprocess.run([self.home / "bin" / script, *map(str, args)], cwd=self.workdir, text=True,
                                capture_output=True, stdin=subprocess.DEVNULL, timeout=TIMEOUT, check=False,
                                env={**os.environ, **(environment or {})})
        assert result.returncode == code, \
            f"{script} {args}: exit {result.returncode}, not {code}: {result.stdout}{result.stderr}"
        return result

    def cluster(self, *args, code=0):
        """Runs cluster.sh with --json and returns the parsed output."""
        output = self.run("cluster.sh", *args, "--json", code=code).stdout
        return json.loads(output)

    def fails(self, *args, code=1, messages=()):
        """Expects cluster.sh to fail with these messages, without starting or stopping any process."""
        before = self.running()
        output = self.run("cluster.sh", *args, code=code).stderr
        missing = [text for text in messages if text not in output]
        assert not missing, f"{args}: no {missing} in: {output}"
        assert self.running() == before, f"{args}: the set of running processes changed"

    def running(self):
        """Returns the running processes of this installation, as a map of pid to binary name."""
        found = {}
        for link in pathlib.Path("/proc").glob("[0-9]*/exe"):
            try:
                target = os.readlink(link)
            except OSError:
                continue
            if target.startswith(f"{self.workdir}/"):
                found[int(link.parent.name)] = pathlib.Path(target).name
        return found

    def await_none_running(self):
        """Waits until all processes of this installation have exited."""
        until(lambda: not self.running(), TIMEOUT, lambda: f"{self.running()} have exited", 0.01)

    def close(self):
        """Kills the processes that a failed case left behind."""
        for pid in self.running():
            os.kill(pid, signal.SIGKILL)


def ports_of(status):
    """Maps each cluster member to its listen address."""
    return {member["name"]: member["address"] for member in status["members"]}


def await_text(path, text):
    """Waits until the file contains `text`."""
    until(lambda: path.exists() and text in path.read_text(errors="replace"), TIMEOUT,
          f"'{text}' is in {path}", 0.01)


def hang(pid):
    """Stops all threads of a process."""
    os.kill(pid, signal.SIGSTOP)
    until(lambda: all(task.read_text().rpartition(")")[2].split()[0] == "T"
                      for task in pathlib.Path(f"/proc/{pid}/task").glob("*/stat")),
          TIMEOUT, f"{pid} has stopped", 0.01)


@case
def two_clusters_start_concurrently(site):
    """Clusters started concurrently share no port, stop independently, and leave no process behind."""
    script = site.home / "bin/cluster.sh"
    starts = [subprocess.Popen([script, "start", "2m-noslave", "--json", "--dir", name], cwd=site.workdir,
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
              for name in ("one", "two")]
    status = []
    for start in starts:
        out, error = start.communicate(timeout=TIMEOUT)
        assert start.returncode == 0, error
        status.append(json.loads(out))
    addresses = [address for cluster in status for address in ports_of(cluster).values()]
    assert len(set(addresses)) == 8, addresses
    assert all(cluster["running"] for cluster in status), status
    assert sorted(site.running().values()) == 4 * ["mqbroker"] + 4 * ["mqnamesrv"], site.running()
    assert not site.cluster("stop", "2m-noslave", "--dir", "one")["running"]
    assert site.cluster("status", "2m-noslave", "--dir", "two") == status[1]
    site.cluster("stop", "2m-noslave", "--dir", "two")
    assert not site.running(), site.running()


@case
def killed_members_restart_on_same_ports(site):
    """`kill` and `start` affect only the named member. A broker that crashed is reported as dead."""
    first = site.cluster("start", "2m-noslave")
    site.run("cluster.sh", "kill", "2m-noslave", "broker-a")
    state = site.cluster("status", "2m-noslave", code=1)
    assert [member["state"] for member in state["members"]] == ["running", "running", "stopped", "running"]
    (crashed_pid,) = [member["pid"] for member in first["members"] if member["name"] == "broker-b"]
    os.kill(crashed_pid, signal.SIGKILL)
    until(lambda: site.cluster("status", "2m-noslave", code=1)["members"][3]["state"] == "dead", TIMEOUT,
          "the crash is detected")
    site.fails("stop", "2m-noslave", "broker-z", code=2, messages=["broker-z", "broker-a broker-b"])
    resumed = site.cluster("start", "2m-noslave")
    assert resumed["running"] and ports_of(resumed) == ports_of(first), (first, resumed)
    assert [member["pid"] for member in resumed["members"]][:2] == \
        [member["pid"] for member in first["members"]][:2], "a running member was restarted"
    restarted = site.cluster("restart", "2m-noslave")
    assert ports_of(restarted) == ports_of(first)
    assert not site.cluster("kill", "2m-noslave")["running"]
    assert not site.running(), site.running()


@case
def start_prints_members_and_next_steps(site):
    """The output lists the members and three commands, without colours if it is not a terminal."""
    output = site.run("cluster.sh", "start", "standalone")
    status = site.cluster("status", "standalone")
    assert status["members"][0]["address"] in output.stdout, output.stdout
    assert status["namesrvAddr"] in output.stdout, output.stdout
    assert len(output.stdout.split("Next:\n")[1].strip().split("\n")) == 3, output.stdout
    assert "\033" not in output.stdout + output.stderr, output
    assert "listens on" in output.stderr, output.stderr
    assert len(site.running()) == 1, "a standalone server is one process"
    # The last of the three commands works as printed.
    command = output.stdout.strip().split("\n")[-1].strip()
    subprocess.run(["sh", "-c", command], cwd=site.workdir, check=True, timeout=TIMEOUT,
                   capture_output=True)
    assert not site.running(), site.running()


@case
def apache_config_directory_starts_as_cluster(site):
    """The files have a licence header or Windows line endings, and one sets listenPort.

    Both also have settings that assume a dedicated machine: the commit log directory, the replication port,
    and a remote master address.
    """
    conf_dir = site.workdir / "mine"
    conf_dir.mkdir()
    port = free_ports(4) + 2
    elsewhere = site.workdir / "elsewhere"
    sample = (site.home / "conf/2m-noslave/broker-a.properties").read_text()
    sample += f"storePathCommitLog={elsewhere}\nhaListenPort={port}\nhaMasterAddress=203.0.113.9:10912\n"
    (conf_dir / "left.properties").write_text(f"# Licensed to the ASF\n{sample}listenPort = {port}\n")
    (conf_dir / "right.properties").write_bytes(
        sample.replace("broker-a", "broker-b").replace("\n", "\r\n").encode())
    status = site.cluster("start", conf_dir)
    assert ports_of(status)["left"] == f"127.0.0.1:{port}", status
    assert [member["name"] for member in status["members"]] == ["namesrv-1", "namesrv-2", "left", "right"]
    assert status["dir"] == str(site.workdir / "data/clusters/mine")
    assert not elsewhere.exists()
    site.fails("start", "standalone", "--dir", status["dir"], messages=["belongs to cluster", "--dir"])
    site.cluster("stop", conf_dir)


@case
def usage_errors(site):
    """Usage errors exit with code 2 and list the valid choices."""
    for args, messages in (
            ([], ["usage:"]), (["dance"], ["'dance'", "usage:"]), (["start"], ["2m-noslave", "standalone"]),
            (["start", "5m-noslave"], ["'5m-noslave'", "2m-noslave"]),
            (["start", "2m-noslave", "--fast"], ["'--fast'"]),
            (["start", "2m-noslave", "--dir"], ["--dir needs a value"]),
            (["start", "2m-noslave", "--dir", ""], ["--dir must not be empty"]),
            (["status", "2m-noslave", "--dir="], ["--dir must not be empty"]),
            (["start", "2m-noslave", "--timeout", "soon"], ["'soon'"]),
            (["start", "2m-noslave", "--dir", "a,b"], ["comma"])):
        site.fails(*args, code=2, messages=messages)
    assert "start|status|stop" in site.run("cluster.sh", "--help").stdout
    assert site.run("cluster.sh", "--version").stdout.startswith("mqbroker OrbitMQ ")
    site.fails("stop", "2m-noslave", messages=["no cluster has been started", "--dir"])
    site.fails("status", "2m-noslave", messages=["no cluster has been started"])
    (site.workdir / "full").mkdir()
    (site.workdir / "full/file").touch()
    site.fails("start", "2m-noslave", "--dir", "full", messages=["was not created by cluster.sh"])
    (site.workdir / "empty").mkdir()
    site.fails("start", site.workdir / "empty", messages=["no broker *.properties"])
    (site.workdir / "twice").mkdir()
    for name in ("one", "other"):
        (site.workdir / f"twice/{name}.properties").write_text("brokerName=same\nbrokerId=0\n")
    site.fails("start", site.workdir / "twice",
               messages=["one.properties", "other.properties", "brokerName=same"])
    (site.workdir / "apart").mkdir()
    shutil.copy(site.home / "conf/controller.conf", site.workdir / "apart")
    site.fails("start", site.workdir / "apart",
               messages=["controller.conf", "enableControllerInNamesrv=true"])


@case
def failed_start_reports_reason(site):
    """Covers a port in use, a bad option, a missing binary and a second start. No process is left behind."""
    conf_dir = site.workdir / "odd"
    conf_dir.mkdir()
    path = conf_dir / "broker.properties"
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        path.write_text(f"brokerName=odd\nlistenPort={port}\n")
        site.fails("start", conf_dir, messages=[str(port), "in use", "listenPort"])
    shutil.rmtree(site.workdir / "data")
    path.write_text("brokerName=odd\nflushDiskType=NEVER\n")
    site.fails("start", conf_dir, messages=["broker exited before it was ready", "broker.conf:2", "NEVER"])
    shutil.rmtree(site.workdir / "data")
    site.cluster("start", "standalone")
    site.fails("start", "standalone", messages=["already running", "cluster.sh status standalone;", "--dir"])
    site.cluster("stop", "standalone")
    (site.bin / "mqbroker").unlink()
    site.fails("start", "standalone", messages=["cannot find mqbroker", str(site.bin), "ORBITMQ_BIN"])
    output = site.run("cluster.sh", "start", "standalone", code=1, environment={"ORBITMQ_BIN": "nowhere"})
    assert "nowhere (ORBITMQ_BIN)" in output.stderr, output.stderr


@case
def interrupted_start_leaves_nothing(site):
    """cluster.sh is interrupted while it waits for a member."""
    started = subprocess.Popen([site.home / "bin/cluster.sh", "start", "2m-noslave"], cwd=site.workdir,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    await_text(site.workdir / "data/clusters/2m-noslave/broker-a/pid", " ")
    started.send_signal(signal.SIGTERM)
    output = started.communicate(timeout=TIMEOUT)[0]
    if started.returncode == 0:  # Startup finished before the signal arrived.
        site.run("cluster.sh", "stop", "2m-noslave")
    else:
        assert started.returncode == 143, (started.returncode, output)
    assert not site.running(), site.running()


@case
def start_interrupted_during_launch_leaves_nothing(site):
    """The signal arrives after a process is spawned but before its pid is saved (simulated by a slow `mv`).
    """
    slow = site.workdir / "slow"
    slow.mkdir()
    marker = site.workdir / "marker"
    (slow / "mv").write_text(f"#!/bin/sh\ncase $* in */last-pid*/pid) touch '{marker}'; sleep 1 ;; esac\n"
                             f"exec {shutil.which('mv')} \"$@\"\n")
    (slow / "mv").chmod(0o755)
    site.cluster("start", "standalone")
    site.cluster("stop", "standalone")
    started = subprocess.Popen([site.home / "bin/cluster.sh", "start", "standalone"], cwd=site.workdir,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                               env={**os.environ, "PATH": f"{slow}:{os.environ['PATH']}"})
    until(lambda: marker.exists() or started.poll() is not None, TIMEOUT, "the pid is written", 0.01)
    assert marker.exists(), "the pid was never written"
    started.send_signal(signal.SIGTERM)
    output = started.communicate(timeout=TIMEOUT)[0]
    assert started.returncode == 143, (started.returncode, output)
    assert not site.running(), site.running()


@case
def reused_pid_is_not_treated_as_member(site):
    """A pid file survives a reboot, after which the pid may belong to an unrelated process."""
    status = site.cluster("start", "standalone")
    site.cluster("kill", "standalone")
    other = subprocess.Popen(["sleep", "600"])
    try:
        pid = pathlib.Path(status["dir"]) / "standalone/pid"
        pid.write_text(f"{other.pid} 1\n")
        state = site.cluster("status", "standalone", code=1)["members"][0]
        assert (state["state"], state["pid"]) == ("dead", None), state
        site.cluster("stop", "standalone")
        pid.write_text(f"{other.pid} 1\n")
        site.cluster("kill", "standalone")
        pid.write_text(f"{other.pid} 1\n")
        assert site.cluster("restart", "standalone")["running"]
        site.cluster("stop", "standalone")
        assert other.poll() is None, "an unrelated process was killed"
    finally:
        other.kill()
        other.wait()


@case
def ports_in_use_are_replaced(site):
    """Covers a port that was taken since the last start, and one that is taken during the start."""
    before = site.cluster("start", "standalone")["members"][0]["address"]
    site.cluster("stop", "standalone")
    port = int(before.rpartition(":")[2])
    with socket.socket() as taken:
        taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        taken.bind(("127.0.0.1", port))
        taken.listen()
        output = site.run("cluster.sh", "start", "standalone").stderr
        assert f"standalone: port {port} is now in use by another process; using " in output, output
        second = site.cluster("status", "standalone")["members"][0]["address"]
        assert second != before, second
        site.cluster("stop", "standalone")
    # The first server finds its port in use, the second one starts.
    programs = site.workdir / "programs"
    programs.mkdir()
    (programs / "mqnamesrv").symlink_to(site.bin / "mqnamesrv")
    marker = site.workdir / "late"
    (programs / "mqbroker").write_text(f"#!/bin/sh\nif [ ! -e '{marker}' ]; then touch '{marker}'\n"
                                       "echo 'mqbroker: listen: the port is in use by another process' >&2\n"
                                       f"exit 1; fi\nexec '{site.bin}/mqbroker' \"$@\"\n")
    (programs / "mqbroker").chmod(0o755)
    # As on a busy machine, the first server exits before the script has read its start time.
    delay = site.workdir / "delay.sh"
    delay.write_text('read() { [ "${FUNCNAME[2]:-}" != launch ] || sleep 0.5; builtin read "$@"; }\n')
    output = site.run("cluster.sh", "start", "standalone",
                      environment={"ORBITMQ_BIN": str(programs), "BASH_ENV": str(delay)}).stderr
    assert marker.exists() and "is now in use by another process; using " in output, output
    status = site.cluster("status", "standalone")
    assert status["running"] and status["members"][0]["address"] != second, (status, second)
    site.cluster("stop", "standalone")


@case
def brokers_get_distinct_metrics_ports(site):
    """Configurations written for separate machines all use the same Prometheus port."""
    conf_dir = site.workdir / "shown"
    conf_dir.mkdir()
    for name in ("a", "b"):
        sample = (site.home / f"conf/2m-noslave/broker-{name}.properties").read_text()
        (conf_dir / f"{name}.properties").write_text(f"{sample}\nmetricsExporterType=PROM\n"
                                                     "metricsPromExporterPort=5557\n")
    status = site.cluster("start", conf_dir)
    endpoints = [member["metrics"] for member in status["members"] if "metrics" in member]
    assert len(set(endpoints)) == 2 and status["running"], status
    for address in endpoints:
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=TIMEOUT) as page:
            assert b"rocketmq_" in page.read()
    table = site.run("cluster.sh", "status", conf_dir).stdout
    assert all(f"http://{address}/metrics" in table for address in endpoints), table
    site.cluster("restart", conf_dir)
    assert site.cluster("status", conf_dir)["members"][2]["metrics"] == endpoints[0]
    site.cluster("stop", conf_dir)


@case
def name_servers_log_to_files(site):
    """A NameServer prints only its startup lines or its startup error; the rest goes to the log file."""
    status = site.cluster("start", "2m-noslave", "namesrv-1")
    home = pathlib.Path(status["dir"]) / "namesrv-1"
    printed = (home / "out").read_text().splitlines()
    assert len(printed) == 2 and printed[0].startswith("Only this machine can connect"), printed
    assert (home / "log").stat().st_size > 0
    site.cluster("stop", "2m-noslave", "namesrv-1")
    (home / "kvConfig.json").write_text("{")
    output = site.run("cluster.sh", "start", "2m-noslave", "namesrv-1", code=1).stderr
    assert "namesrv-1 exited before it was ready" in output and "kvConfig.json" in output, output


@case
def stop_kills_unresponsive_member(site):
    """A paused process does not handle SIGTERM. `stop` reports that, kills the process and fails."""
    status = site.cluster("start", "standalone")
    os.kill(status["members"][0]["pid"], signal.SIGSTOP)
    output = site.run("cluster.sh", "stop", "standalone", "--timeout", 2, code=1)
    assert "standalone did not stop in time" in output.stderr, output.stderr
    assert not site.running(), site.running()


@case
def unresponsive_members_are_identified(site):
    """A paused process looks alive to the kernel. Broker state comes from the NameServers that respond."""
    status = site.cluster("start", "2m-noslave")
    pids = {member["name"]: member["pid"] for member in status["members"]}
    for name in ("namesrv-1", "broker-b"):
        hang(pids[name])
    states = {member["name"]: member["state"]
              for member in site.cluster("status", "2m-noslave", "--timeout", 3, code=1)["members"]}
    assert states == {"namesrv-1": "no answer", "namesrv-2": "running", "broker-a": "running",
                      "broker-b": "no answer"}, states
    os.kill(pids["broker-b"], signal.SIGCONT)
    site.run("cluster.sh", "kill", "2m-noslave", "broker-a")
    # The script's queries and the broker's boot both wait for the unresponsive NameServer. Together they
    # take up to 8 s on a busy machine.
    output = site.run("cluster.sh", "start", "2m-noslave", "broker-a", "--timeout", 20, code=1).stderr
    expected = "broker-a did not register with every NameServer (no response from namesrv-1) within 20 s"
    assert expected in output, output
    os.kill(pids["namesrv-1"], signal.SIGCONT)
    # Brokers that kept running must be found through the restarted NameServers.
    site.run("cluster.sh", "kill", "2m-noslave", "namesrv-1", "namesrv-2")
    status = site.cluster("start", "2m-noslave")
    assert status["running"], status
    site.cluster("stop", "2m-noslave")


@case
def full_disk_does_not_prevent_restart(site):
    """An existing cluster starts even though neither the scripts nor the servers can write files."""
    disk = site.workdir / "disk"
    disk.mkdir()
    steps = f"""
        set -e
        mount -t tmpfs -o size=8m none '{disk}'
        cluster='{site.home}/bin/cluster.sh'
        $cluster start standalone --dir '{disk}/c'
        cat /dev/zero >'{disk}/filler' || true
        $cluster stop standalone --dir '{disk}/c'
        cat /dev/zero >>'{disk}/filler' || true
        $cluster start standalone --dir '{disk}/c'
        $cluster status standalone --dir '{disk}/c'
        $cluster stop standalone --dir '{disk}/c'
    """
    result = subprocess.run(["unshare", "--mount", "bash", "-c", steps], cwd=site.workdir, text=True,
                            capture_output=True, check=False, timeout=TIMEOUT)
    assert result.returncode == 0 and f"the disk of {disk}/c is full" in result.stderr, result
    assert not site.running(), site.running()


@case
def first_start_on_full_disk_is_recoverable(site):
    """Wherever the disk fills up, the leftover files neither turn a slave into a master nor block a restart.
    """
    disk = site.workdir / "disk"
    disk.mkdir()
    steps = f"""
        set -e
        mount -t tmpfs -o size=64m none '{disk}'
        cluster='{site.home}/bin/cluster.sh'
        cat /dev/zero >'{disk}/filler' || true
        for page in $(seq 11); do
            ! $cluster start 2m-2s-async --dir '{disk}/c' --timeout 5 || exit 3
            [ -z "$(find '{disk}/c' -empty \\( -name broker.conf -o -name cluster \\))" ] || exit 4
            truncate -s -4096 '{disk}/filler'
        done
        rm '{disk}/filler'
        $cluster start 2m-2s-async --dir '{disk}/c'
        $cluster stop 2m-2s-async --dir '{disk}/c'
        : >'{disk}/c/cluster'
        echo brokerName=broker-a >'{disk}/c/broker-a-s/broker.conf'
        ! $cluster start 2m-2s-async --dir '{disk}/c' || exit 5
        : >'{disk}/c/broker-a-s/broker.conf'
        $cluster start 2m-2s-async --dir '{disk}/c' --json
        $cluster stop 2m-2s-async --dir '{disk}/c'
    """
    result = subprocess.run(["unshare", "--mount", "bash", "-c", steps], cwd=site.workdir, text=True,
                            capture_output=True, check=False, timeout=TIMEOUT)
    assert result.returncode == 0, result
    status = json.loads(next(line for line in result.stdout.splitlines() if line.startswith("{")))
    assert [member["role"] for member in status["members"]] == \
        ["NameServer", "NameServer", "master", "master", "slave", "slave"], status
    assert "does not set brokerClusterName, but " in result.stderr, result.stderr
    assert not site.running(), site.running()


@case
def printed_commands_can_be_pasted(site):
    """Printed commands work with any characters in the path. A closed standard output is not an error."""
    conf_dir = site.workdir / "with space and it's ü"
    output = site.run("cluster.sh", "start", "standalone", "--dir", conf_dir).stdout
    stop = output.splitlines()[-1].strip()
    result = subprocess.run(["bash", "-c", stop], cwd=site.workdir, text=True, capture_output=True,
                            check=False, timeout=TIMEOUT)
    assert result.returncode == 0, (stop, result)
    assert not site.running(), site.running()
    script = site.home / "bin/cluster.sh"
    result = subprocess.run(["bash", "-c", f"'{script}' start standalone >&-"], cwd=site.workdir, text=True,
                            capture_output=True, check=False, timeout=TIMEOUT)
    assert result.returncode == 0 and "error" not in result.stderr, result
    site.cluster("stop", "standalone")


@case
def mqshutdown_stops_running_servers(site):
    """mqshutdown prints Apache's messages and ignores the servers of other installations."""
    none = site.run("mqshutdown", "broker", code=1)
    assert none.stdout == "No mqbroker running.\n", none
    status = site.cluster("start", "2m-noslave")
    brokers = " ".join(sorted(str(member["pid"]) for member in status["members"]
                              if member["role"] == "master"))
    output = site.run("mqshutdown", "broker").stdout
    pids = re.match(r"The mqbroker\(([0-9 ]+)\) is running\.\.\.\n", output).group(1)
    assert " ".join(sorted(pids.split())) == brokers, (output, brokers)
    assert output.endswith(f"Send shutdown request to mqbroker({pids}) OK\n"), output
    site.run("mqshutdown", "namesrv")
    site.await_none_running()
    assert site.run("mqshutdown", "proxy", code=1).stdout == "No mqproxy running.\n"
    for args in ([], ["everything"]):
        assert "Usage: mqshutdown broker | namesrv" in site.run("mqshutdown", *args, code=2).stderr


@case
def launchers_run_under_sh(site):
    """`sh bin/mqbroker` works as in Apache's manuals, also through a symlink."""
    for program, option in (("mqbroker", "brokerName"), ("mqnamesrv", "listenPort"),
                            ("mqcontroller", "controllerDLegerPeers")):
        link = site.workdir / f"link-to-{program}"
        link.symlink_to(site.home / "bin" / program)
        for path in (site.home / "bin" / program, link):
            output = subprocess.run(["sh", path, "-p"], cwd=site.workdir, capture_output=True, text=True,
                                    timeout=TIMEOUT, check=True).stdout
            assert f"{option}=" in output, output


if __name__ == "__main__":
    sys.exit(run_cases(lambda workdir: Site(sys.argv[1:5], workdir), sys.argv[5:]))
