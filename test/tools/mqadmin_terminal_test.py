#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests mqadmin's interactive features (colours, prompts, watch mode, completion) and offline commands.

usage: mqadmin_terminal_test.py BIN_DIR [CASE...]
"""

import errno
import fcntl
import json
import os
import pathlib
import pty
import re
import select
import shutil
import signal
import statistics
import struct
import subprocess
import sys
import termios
import threading
import time

sys.path.insert(1, f"{sys.path[0]}/..")

from fixture import CLUSTER, TIMEOUT, main
from harness import CASES, case
from mqadmin_offsets_test import open_transactions

RUNS = 15


class Terminal:
    """A process whose streams in `on` are a terminal. The others use /dev/null (input) or a file (output)."""

    def __init__(self, fixture, *args, program="mqadmin", columns=0, on=(0, 1, 2), **more):
        self.main, inner = pty.openpty()
        if columns:
            fcntl.ioctl(inner, termios.TIOCSWINSZ, struct.pack("4H", 24, columns, 0, 0))
        self.redirected = fixture.workdir / "aside"
        with open(self.redirected, "wb") as redirected:
            streams = [inner if stream in on else redirected if stream else subprocess.DEVNULL
                       for stream in range(3)]
            self.child = subprocess.Popen([str(fixture.binaries / program), *map(str, args)],
                                          stdin=streams[0], stdout=streams[1], stderr=streams[2],
                                          env={**fixture.environment, "TERM": "xterm", **more},
                                          cwd=fixture.workdir, start_new_session=True,
                                          preexec_fn=lambda: fcntl.ioctl(inner, termios.TIOCSCTTY, 0))
        os.close(inner)
        self.text = ""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.child.kill()
        self.child.wait()
        os.close(self.main)

    def read(self):
        """Reads more terminal output; returns False at the end."""
        try:
            readable, _, _ = select.select([self.main], [], [], 1)
            piece = os.read(self.main, 65536) if readable else b" "
        except OSError as error:
            if error.errno == errno.EIO:  # The other end is closed.
                return False
            raise
        self.text += piece.decode(errors="replace") if readable else ""
        return bool(piece)

    def wait_for(self, condition):
        deadline = time.monotonic() + TIMEOUT
        while not condition(self.text):
            assert time.monotonic() < deadline and self.read(), (
                f"expected text did not appear; got: {self.text!r}")

    def type(self, text):
        os.write(self.main, text.encode())

    def wait(self):
        """Waits for the process to exit; returns its terminal output and exit code."""
        while self.read():
            pass
        return self.text, self.child.wait(TIMEOUT)


@case
def colours_are_for_terminals(fixture):
    with Terminal(fixture, "clusterList") as terminal:
        shown, code = terminal.wait()
        assert code == 0 and "\033[1mCLUSTER" in shown, shown
    with Terminal(fixture, "clusterList", NO_COLOR="1") as terminal:
        shown, code = terminal.wait()
        assert code == 0 and "\033" not in shown, shown
    with Terminal(fixture, "topicStatus", "-t", "Nowhere") as terminal:
        shown, code = terminal.wait()
        assert code == 1 and "\033[31mmqadmin:\033[0m topicStatus: " in shown, shown
    assert "\033" not in fixture.run("clusterList").stdout
    with Terminal(fixture, "topicStatus", "-t", "Nowhere", TERM="dumb") as terminal:
        shown, code = terminal.wait()
        assert code == 1 and "mqadmin: topicStatus: " in shown and "\033" not in shown, shown
    # Errors are coloured if stderr is a terminal, regardless of stdout.
    with Terminal(fixture, "topicStatus", "-t", "Nowhere", on=(2,)) as terminal:
        shown, code = terminal.wait()
        assert code == 1 and "\033[31mmqadmin:\033[0m topicStatus: " in shown, shown
    with Terminal(fixture, "topicStatus", "-t", "Nowhere", on=(0, 1)) as terminal:
        terminal.wait()
        assert terminal.redirected.read_text().startswith("mqadmin: topicStatus: "), (
            terminal.redirected.read_text())
    with Terminal(fixture, "clusterList", on=(0, 2)) as terminal:
        terminal.wait()
        assert terminal.redirected.read_text().startswith("#Cluster Name"), terminal.redirected.read_text()


@case
def end_transaction_prompts_for_confirmation(fixture):
    open_transactions(fixture, fixture.topic("Undecided"), "shop", ["open-tx"])
    fixture.until(lambda: "open-tx" in fixture.run("transactions", "-b", fixture.broker).stdout)
    args = ("endTransaction", "-b", fixture.broker, "-i", "open-tx", "-m", "rollback")
    for answer, expected_code in (("n\n", 1), ("y\n", 0)):
        with Terminal(fixture, *args) as terminal:
            terminal.wait_for(lambda text: "Continue? [y/N] " in text)
            terminal.type(answer)
            shown, code = terminal.wait()
            assert code == expected_code and ("rolled back open-tx" in shown) == (code == 0), shown


@case
def delete_prompts_for_confirmation(fixture):
    fixture.topic("Precious")
    args = ("deleteTopic", "-c", CLUSTER, "-t", "Precious")
    with Terminal(fixture, *args) as terminal:
        terminal.wait_for(lambda text: "Continue? [y/N] " in text)
        terminal.type("n\n")
        shown, code = terminal.wait()
        assert code == 1 and "nothing was changed" in shown, shown
    fixture.run("topicRoute", "-t", "Precious")
    with Terminal(fixture, *args, "--dry-run") as terminal:
        shown, code = terminal.wait()
        assert code == 0 and "would " in shown and "Continue?" not in shown, shown
    fixture.run("topicRoute", "-t", "Precious")
    with Terminal(fixture, *args) as terminal:
        terminal.wait_for(lambda text: "Continue? [y/N] " in text)
        terminal.type("y\n")
        shown, code = terminal.wait()
        assert code == 0 and "delete topic [Precious] from cluster" in shown, shown
    # The prompt is still shown if stdout is piped.
    fixture.topic("Precious")
    with Terminal(fixture, *args, on=(0, 2)) as terminal:
        terminal.wait_for(lambda text: "Continue? [y/N] " in text)
        terminal.type("n\n")
        shown, code = terminal.wait()
        assert code == 1 and "nothing was changed" in shown, shown
    fixture.run("topicRoute", "-t", "Precious")
    # The same if stderr is redirected. If neither is a terminal, mqadmin assumes a script and does not
    # prompt.
    with Terminal(fixture, *args, on=(0, 1)) as terminal:
        terminal.wait_for(lambda text: "Continue? [y/N] " in text)
        terminal.type("n\n")
        _, code = terminal.wait()
        assert code == 1, code
    fixture.run("topicRoute", "-t", "Precious")
    with Terminal(fixture, *args, on=(0,)) as terminal:
        shown, code = terminal.wait()
        assert code == 0 and "Continue?" not in terminal.redirected.read_text(), shown
    fixture.topic("Precious")
    with Terminal(fixture, *args, "--yes") as terminal:
        shown, code = terminal.wait()
        assert code == 0 and "Continue?" not in shown, shown


@case
def watch_refreshes_output(fixture):
    with Terminal(fixture, "topicList", "--all", "--watch", "1") as terminal:
        terminal.wait_for(lambda text: text.count("\033[H\033[2J") >= 3 and text.count("TBW102") >= 2)
        assert re.search(r"\d\d:\d\d:\d\d  mqadmin topicList, every 1 s\r\n", terminal.text), terminal.text
    # A narrow terminal truncates each row to one line. ^C between refreshes ends with a newline.
    for args in (("clusterList", "--watch", "1"), ("top", "-i", "1")):
        for _ in range(50):
            with Terminal(fixture, *args, columns=40) as terminal:
                terminal.wait_for(lambda text: text.count("\033[H\033[2J") >= 2)
                terminal.type("\x03")
                shown, code = terminal.wait()
            if code != -signal.SIGINT:  # If ^C interrupts a refresh, the process dies of SIGINT; retry.
                break
        lines = re.sub(r"\033\[[0-9;]*[A-Za-z]", "", shown).replace("\r", "").split("\n")
        assert code == 0 and max(map(len, lines)) == 40, (code, lines)
        assert shown.endswith("^C\r\n"), shown[-80:]
    args = [str(fixture.binaries / "mqadmin"), "topicList", "--watch", "1", "--json"]
    with subprocess.Popen(args, stdout=subprocess.PIPE, text=True, env=fixture.environment) as child:
        guard = threading.Timer(TIMEOUT, child.kill)
        guard.start()
        try:
            for _ in range(2):
                assert "TBW102" in child.stdout.readline()
        finally:
            guard.cancel()
            child.kill()
    fixture.run("topicList", "--watch", "0", code=2)


@case
def first_signal_stops_watch(fixture):
    topic = fixture.topic("Repeated", queues=1)
    fixture.run("produce", "-t", topic, input="again\n")
    # Commands that handle the signals always exit with their own code. The others do so only if the signal
    # arrives between two runs.
    handle_signals = (("consume", "-t", topic, "-e"), ("bench", "-t", topic, "-d", "1", "-r", "10"),
                      ("startMonitoring", "--count", "1"))
    for args in (*handle_signals, ("top",), ("topicList",), ("clusterList", "-i", "1")):
        for sent in (signal.SIGINT, signal.SIGTERM):
            watch = () if "-i" in args else ("--watch", "1")
            with subprocess.Popen([str(fixture.binaries / "mqadmin"), *args, *watch], text=True,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                  stderr=subprocess.DEVNULL, env=fixture.environment) as child:
                guard = threading.Timer(TIMEOUT, child.kill)
                guard.start()
                try:
                    assert child.stdout.readline(), args
                    child.send_signal(sent)
                    child.stdout.read()
                    code = child.wait(TIMEOUT)
                finally:
                    guard.cancel()
                    child.kill()
            assert code == 0 or (args not in handle_signals and code == -sent), (args, sent, code)


@case
def interrupted_produce_reports_sent_messages(fixture):
    topic = fixture.topic("Interrupted", queues=1)
    for number, signal_sent in enumerate((signal.SIGINT, signal.SIGTERM), 1):
        child = subprocess.Popen([str(fixture.binaries / "mqadmin"), "produce", "-t", topic],
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                 text=True, env=fixture.environment, cwd=fixture.workdir)
        guard = threading.Timer(TIMEOUT, child.kill)
        guard.start()
        try:
            child.stdin.write("a\nb\nc\n")
            child.stdin.flush()
            status = ("topicStatus", "-t", topic)
            fixture.until(lambda: fixture.json(*status)["queues"][0]["maxOffset"] == 3 * number)
            child.send_signal(signal_sent)
            # The input stays open, so only the signal can end the read.
            report = child.stdout.read(), child.stderr.read()
            assert child.wait(TIMEOUT) == 1 and report[0].startswith("sent 3 messages, 3 bytes in "), report
            assert report[1].splitlines() == [
                "mqadmin: produce: to resume, run the command on the same input with --lines 4-",
                "mqadmin: produce: interrupted: the remaining input was not sent"], report
        finally:
            guard.cancel()
            child.kill()
            child.communicate()


@case
def monitoring_runs_until_interrupted(fixture):
    fixture.topic("Watched", queues=1)
    fixture.run("produce", "-t", "Watched", input="a\nb\n")
    fixture.run("consume", "-t", "Watched", "-g", "idler", "-c", "1")
    # Only a group with members gets a retry topic automatically, and `mqadmin consume` is not a member.
    fixture.run("updateTopic", "-b", fixture.broker, "-t", "%RETRY%idler", "-r", "1", "-w", "1")
    fixture.until(lambda: "%RETRY%idler" in fixture.run("topicList").stdout)
    shown = fixture.run("startMonitoring", "--count", "1").stdout
    assert "idler" in shown and " offline " in shown and "total lag 1 message\n" in shown, shown
    rounds = fixture.run("startMonitoring", "--count", "2", "-i", "1", "--json").stdout.splitlines()
    assert len(rounds) == 2, rounds
    group = [row for row in json.loads(rounds[1])["groups"] if row["group"] == "idler"][0]
    assert (group["state"], group["lag"], group["members"]) == ("offline", 1, 0), group
    with Terminal(fixture, "startMonitoring", "-i", "1") as terminal:
        terminal.wait_for(lambda text: text.count("total lag 1 message") >= 2)
        terminal.child.send_signal(signal.SIGINT)
        _, code = terminal.wait()
        assert code == 0, code
    fixture.run("startMonitoring", "-i", "0", code=2)
    fixture.run("startMonitoring", "-n", "127.0.0.1:1", code=3)


@case
def top_shows_the_busiest(fixture):
    for name, count in (("Quiet", 1), ("Busy", 5)):
        fixture.topic(name)
        fixture.run("produce", "-t", name, input="x\n" * count)
        fixture.run("consume", "-t", name, "-g", "watcher", "-s", "last", "-e")
        fixture.run("resetOffsetByTime", "-g", "watcher", "-t", name, "-s", "0")
    rows = fixture.json("top", "-s", "lag", "-c", "100")["busiest"]
    rows = [row for row in rows if row["group"] == "watcher"]
    assert [(row["topic"], row["lag"]) for row in rows] == [("Busy", 5), ("Quiet", 1)], rows
    shown = fixture.run("top", "-s", "lag", "-c", "1").stdout.splitlines()
    assert len(shown) == 2 and shown[0].split() == ["#Topic", "#Group", "#InTPS", "#OutTPS", "#Lag"], shown
    assert not any("\033" in line for line in shown), "refreshed on terminals only"
    fixture.run("top", "-c", "0", code=2)
    fixture.run("top", "-s", "size", code=2)
    fixture.run("top", "-n", "127.0.0.1:1", code=3)


@case
def bench_reports_rate_and_latencies(fixture):
    topic = fixture.topic("Loaded")
    args = ("bench", "-t", topic, "-d", "1")
    loads = fixture.json(*args, "-c", "2", "-s", "100", "-m", "both", "-r", "200")["loads"]
    sent, received = loads
    assert sent["load"] == "produce" and sent["errors"] == 0 and 0 < sent["messages"] <= 200, loads
    assert 0 < sent["p50Ms"] <= sent["p99Ms"] <= sent["p999Ms"], loads
    assert received["messages"] >= sent["messages"] and received["p50Ms"] >= 0, loads
    queues = fixture.json("topicStatus", "-t", topic)["queues"]
    assert sum(queue["maxOffset"] for queue in queues) == sent["messages"], (queues, sent)
    read = fixture.json(*args, "-m", "consume", "-g", "second")["loads"]
    assert [load["load"] for load in read] == ["consume"], read
    assert 0 < read[0]["messages"] <= sent["messages"], (read, sent)
    assert read[0]["p50Ms"] is None, "the age of a backlog is not a latency"
    shown = fixture.run(*args, "-f", "4").stdout.splitlines()
    assert len(shown) == 2 and shown[0].split()[0] == "#Load", shown
    assert shown[1].split()[0] == "produce" and int(shown[1].split()[1]) > 0, shown
    report = fixture.run("bench", "-t", topic, "--dry-run").stdout
    assert report == f"would send messages of 1024 bytes to topic {topic} for 10 s over 1 connection\n"
    for invalid in (("-s", "0"), ("-c", "65"), ("-d", "0"), ("-r", "0"), ("-m", "no"),
                    ("-m", "consume", "-s", "1")):
        fixture.run("bench", "-t", topic, *invalid, code=2)
    fixture.run("bench", "-t", "Nowhere", "-n", "127.0.0.1:1", code=3)
    with Terminal(fixture, "bench", "-t", topic, "-d", "600", "-r", "100") as terminal:
        terminal.wait_for(lambda text: " sent (" in text)
        terminal.child.send_signal(signal.SIGINT)
        shown, code = terminal.wait()
        assert code == 0 and "#Per Second" in shown, shown


def path_with(workdir):
    return f"{workdir}:{os.environ['PATH']}"


def bash_completions(fixture, *args, workdir=None):
    """Returns bash's completions for the last word."""
    # Split as bash does for COMP_WORDS: '=' and ':' are separate words.
    split = [piece for arg in args for piece in re.split("([=:])", arg) if piece]
    split += [""] * (not args[-1])
    script = ("source <(mqadmin completion bash); COMP_LINE=$1; COMP_POINT=${#1}; shift; "
              "COMP_WORDS=(\"$@\"); COMP_CWORD=$(($# - 1)); _mqadmin; "
              "printf '%s\\n' \"${COMPREPLY[@]}\"")
    path = path_with(workdir or fixture.binaries)
    result = subprocess.run(["bash", "-c", script, "bash", " ".join(args), *split], capture_output=True,
                            text=True, check=True, timeout=TIMEOUT, cwd=fixture.workdir,
                            env={**fixture.environment, "PATH": path})
    return result.stdout.split()


def check_completion_syntax(fixture, shell):
    script = fixture.run("completion", shell).stdout
    subprocess.run([shell, "-n"], input=script, text=True, timeout=TIMEOUT, check=True)


def fish_completions(fixture, *args, workdir=None):
    """Returns fish's completions for the last word, without the descriptions."""
    result = subprocess.run(["fish", "--no-config", "-c",
                             "mqadmin completion fish | source; complete -C $argv[1]", " ".join(args)],
                            capture_output=True, text=True, check=True, timeout=TIMEOUT, cwd=fixture.workdir,
                            env={**fixture.environment, "PATH": path_with(workdir or fixture.binaries)})
    return [line.split("\t")[0] for line in result.stdout.splitlines()]


def expect_zsh_completion(fixture, typed, expected, workdir=None):
    """Checks that `typed` followed by TAB completes to `expected` in zsh, and can be entered."""
    functions = fixture.workdir / "zsh"
    functions.mkdir(exist_ok=True)
    (functions / "_mqadmin").write_text(fixture.run("completion", "zsh").stdout)
    with Terminal(fixture, "-f", "-i", program=shutil.which("zsh"), columns=300, TERM="vt100", PS1="ready> ",
                  PATH=path_with(workdir or fixture.binaries)) as shell:
        shell.wait_for(lambda text: "ready> " in text)
        shell.type(f"fpath=({functions} $fpath); autoload -U compinit; compinit -u -D; echo lo''aded\n")
        shell.wait_for(lambda text: "loaded\r\n" in text)
        shell.type(typed + "\t")
        shell.wait_for(lambda text: expected in text.rpartition("loaded\r\n")[2])
        shell.type("\nexit\n")
        shell.wait()


@case
def completion_escapes_names_from_servers(fixture):
    fake = fixture.workdir / "fake"
    fake.mkdir()
    marker = fixture.workdir / "marker"
    names = ["Evil$(touch${IFS}marker)", "Worse`touch${IFS}marker`", "Two|words;touch${IFS}marker"]
    (fake / "names").write_text("\n".join(["#heading", *names]) + "\n")
    (fake / "mqadmin").write_text(f"#!/bin/sh\n[ \"$1\" = completion ] && exec '{fixture.binaries}/mqadmin' "
                                  f"\"$@\"\ncat '{fake}/names'\n")
    (fake / "mqadmin").chmod(0o755)
    for option in (("topicStatus", "-t"), ("why",), ("updateTopic", "-c")):
        offered = bash_completions(fixture, "mqadmin", *option, "", workdir=fake)
        output = subprocess.run(["bash", "-c", "printf '%s\\n' " + " ".join(offered)], text=True,
                                capture_output=True, check=True, cwd=fixture.workdir, timeout=TIMEOUT).stdout
        assert set(names) <= set(output.splitlines()), (option, offered, output)
    assert bash_completions(fixture, "mqadmin", "topicStatus", "-t", "Evil", workdir=fake) == \
        [r"Evil\$\(touch\$\{IFS\}marker\)"]
    offered = fish_completions(fixture, "mqadmin", "topicStatus", "-t", "", workdir=fake)
    assert set(names) <= set(offered), offered
    for typed, expected in (("Evil", r"Evil\$\(touch"), ("Worse", r"Worse\`touch"),
                            ("Two", r"Two\|words\;touch")):
        expect_zsh_completion(fixture, f"mqadmin topicStatus -t {typed}", expected, workdir=fake)
    assert not marker.exists(), "a name was executed as a command"


@case
def zsh_and_fish_complete(fixture):
    check_completion_syntax(fixture, "zsh")
    check_completion_syntax(fixture, "fish")
    fixture.topic("Completed")
    fixture.run("context", "set", "far", fixture.namesrv)
    environment = dict(fixture.environment)
    del fixture.environment["NAMESRV_ADDR"]
    fixture.environment["XDG_CONFIG_HOME"] = environment["XDG_CONFIG_HOME"]
    try:
        for args in (("-n", fixture.namesrv, "topicStatus"), ("topicStatus", "-n", fixture.namesrv),
                     (f"--namesrvAddr={fixture.namesrv}", "--json", "topicStatus"),
                     ("--rpc-timeout", "4000", "topicStatus", "-n", fixture.namesrv)):
            line = " ".join(("mqadmin", *args, "-t Comp"))
            expect_zsh_completion(fixture, line, "Completed")
            assert fish_completions(fixture, line) == ["Completed"], args
        for line, expected in ((f"mqadmin -n {fixture.namesrv} topicSt", "topicStatus"),
                               ("mqadmin topicList --context f", "--context far"),
                               ("mqadmin help topicSt", "topicStatus"), ("mqadmin --watc", "--watch"),
                               ("mqadmin completion fi", "completion fish")):
            expect_zsh_completion(fixture, line, expected)
            assert fish_completions(fixture, line) == [expected.split()[-1]], line
    finally:
        fixture.environment = environment


@case
def bash_completes(fixture):
    def completed(*args):
        return bash_completions(fixture, *args)

    fixture.topic("Completed")
    assert completed("mqadmin", "topicS") == ["topicStatus"]
    assert "Completed" in completed("mqadmin", "topicStatus", "-t", "Comp")
    assert "--tls-ca" in completed("mqadmin", "topicStatus", "--tls")
    assert "both" in completed("mqadmin", "bench", "--mode", "b")
    assert completed("mqadmin", "--v") == ["--version"]
    assert completed("mqadmin", "help", "topicS") == ["topicStatus"]
    assert completed("mqadmin", "man", "topicS") == ["topicStatus"]
    assert completed("mqadmin", "completion", "") == ["bash", "zsh", "fish"]
    assert completed("mqadmin", "context", "") == ["list", "use", "set", "delete"]
    for name in ("first", "second"):
        fixture.run("context", "set", name, fixture.namesrv)
    assert {"first", "second"} <= set(completed("mqadmin", "context", "use", ""))
    assert completed("mqadmin", "topicList", "--context", "sec") == ["second"]
    assert "--json" in completed("mqadmin", "why", "--j")
    fixture.run("updateSubGroup", "-b", fixture.broker, "-g", "completing")
    fixture.run("updateTopic", "-b", fixture.broker, "-t", "%RETRY%completing", "-r", "1", "-w", "1")
    fixture.until(lambda: "completing" in fixture.run("consumerProgress").stdout)
    assert completed("mqadmin", "why", "compl") == ["completing"]
    # Option names are not offered for a value. The --option=value form works too.
    for args in (("topicList", "-n"), ("consume", "-f"), ("sendMessage", "-k"), ("produce", "-s")):
        assert completed("mqadmin", *args, "") == [], args
    assert completed("mqadmin", "topicStatus", "--topic=Comp") == ["Completed"]
    assert "Completed" in completed("mqadmin", "topicStatus", "--topic=")
    # Completion queries the NameServer given on the command line, even before the command name.
    environment = dict(fixture.environment)
    del fixture.environment["NAMESRV_ADDR"]
    try:
        for args in (("topicStatus", "-n", fixture.namesrv, "-t"),
                     ("-n", fixture.namesrv, "topicStatus", "-t"),
                     ("topicStatus", "--context", "second", "-t")):
            assert completed("mqadmin", *args, "Comp") == ["Completed"], args
        assert completed("mqadmin", "topicStatus", "-n", "127.0.0.1:1", "-t", "Comp") == []
    finally:
        fixture.environment = environment
    assert completed("mqadmin", "--json", "topicS") == ["topicStatus"]


@case
def help_man_and_completion_come_from_one_table(fixture):
    listed = fixture.run("help", "all").stdout
    commands = re.findall(r"^   (\w+) ", listed, re.M)
    assert len(commands) > 50, listed
    for command in commands:
        assert "example:\n  " in fixture.run("help", command).stdout
    assert fixture.run("topicStatus", "-h").stdout == fixture.run("help", "topicStatus").stdout
    assert set(commands) < {line.split("\t")[0] for line in fixture.run("__complete", "").stdout.splitlines()}
    check_completion_syntax(fixture, "bash")
    assert re.fullmatch(r"mqadmin version \d+\.\d+\.\d+\n", fixture.run("--version").stdout)
    assert ".TH MQADMIN 1" in fixture.run("man").stdout
    assert "topicStatus" in fixture.run("man", "topicStatus").stdout
    fixture.run("context", "set", "here", fixture.namesrv)
    assert fixture.namesrv in fixture.run("context", "list").stdout
    fixture.run("topicList", "--context", "here")


@case
def compaction_log_is_dumped(fixture):
    # A compaction log has the same record format as a commit log.
    log = pathlib.Path(__file__).resolve().parent.parent / "golden/store/commitlog/00000000000000000000"
    shown = fixture.run("dumpCompactionLog", "-f", log).stdout.splitlines()
    assert shown[0].startswith("MessageExt [brokerName=null, queueId=0, storeSize="), shown[0]
    assert shown[0].endswith("'}]") and ", body=null, transactionId='" in shown[0], shown[0]
    lines = fixture.run("dumpCompactionLog", "-f", log, "--json").stdout.splitlines()
    report = [json.loads(line) for line in lines]
    # Only a pull sets the transaction id of a half message; decoding a file does not.
    assert not any("transactionId='7F" in line for line in shown), shown
    assert len(report) == len(shown) and report[0]["commitLogOffset"] == 0 and report[0]["body"], report[0]
    (fixture.workdir / "truncated").write_bytes(log.read_bytes()[:report[1]["commitLogOffset"] + 50])
    result = fixture.run("dumpCompactionLog", "-f", "truncated", code=1)
    assert result.stdout == shown[0] + "\n" and "truncated: at byte " in result.stderr, (
        result.stdout, result.stderr)
    assert "file nowhere not exist." in fixture.run("dumpCompactionLog", "-f", "nowhere", code=1).stderr
    assert "is a directory." in fixture.run("dumpCompactionLog", "-f", ".", code=1).stderr
    fixture.run("dumpCompactionLog", code=2)


@case
def command_durations_are_printed(fixture):
    # Prints timings. The only assertion is that the commands succeed.
    topic = fixture.topic("Timed")
    commands = (("help", "topicStatus"), ("topicList",), ("topicStatus", "-t", topic),
                ("clusterList", "--json"), ("doctor", "--java-exit"), ("consumerProgress",))
    times = {args: [] for args in commands}
    for _ in range(RUNS):
        for args in commands:
            began = time.monotonic()
            fixture.run(*args)
            times[args].append((time.monotonic() - began) * 1000)
    for args, durations in times.items():
        print(f"mqadmin {' '.join(args)}: median {statistics.median(durations):.1f} ms, "
              f"{min(durations):.1f} to {max(durations):.1f}")


NEED_ZSH_AND_FISH = (completion_escapes_names_from_servers, zsh_and_fish_complete)

if __name__ == "__main__":
    # Only the extended suite installs zsh and fish.
    shells = "--shells" in sys.argv
    if shells:
        sys.argv.remove("--shells")
    sys.exit(main(cases=[test for test in CASES if (test in NEED_ZSH_AND_FISH) == shells]))
