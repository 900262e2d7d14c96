# SPDX-License-Identifier: Apache-2.0
"""Runs the programs that were built for Windows under Wine, against Linux brokers."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import time
import zipfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "distribution/release"))

import windows_zip as release
from harness import wire
from harness.certificates import make_certificates
from harness.ports import free_ports
from harness.sandbox import Sandbox
from toolchains import run

TIMEOUT = 180
UPDATE_TOPIC = 17
MINGW = "x86_64-w64-mingw32-{}-posix"
TLS = {"tls.server.mode": "permissive", "tls.server.certPath": "tls/server.pem",
       "tls.server.keyPath": "tls/server.key"}


class Broker:
    """A standalone broker with the methods that remote_broker.cc asks for."""

    def __init__(self, sandbox, settings):
        self._sandbox, port = sandbox, free_ports(4)
        self.address = f"127.0.0.1:{port}"
        self._command = [sandbox.broker_program, "--standalone", "--console=off", f"--namesrv-port={port}",
                         f"--data-dir={tempfile.mkdtemp(dir=sandbox.workdir)}",
                         f"--set=listenPort={port + 2}",
                         *(f"--set={name}={value}" for name, value in settings.items() if name[0] != "@")]
        self._start()
        for name, queues in settings.items():
            if name[0] == "@":
                self._create_topic(f"127.0.0.1:{port + 2}", name[1:], queues, settings)

    def _start(self):
        self._process = self._sandbox.start(*self._command, cwd=self._sandbox.workdir)
        self._process.await_broker()

    def _create_topic(self, address, name, queues, settings):
        tls = "tls.server.mode" in settings
        trust = ssl.create_default_context(cafile=f"{self._sandbox.workdir}/tls/ca.pem") if tls else None
        if trust:
            trust.verify_flags &= ~ssl.VERIFY_X509_STRICT
        with wire.Connection(address, trust=trust) as connection:
            reply = connection.call(UPDATE_TOPIC, {
                "topic": name, "defaultTopic": "TBW102", "readQueueNums": queues, "writeQueueNums": queues,
                "perm": 6, "topicFilterType": "SINGLE_TAG", "order": "false"})
        assert reply.code == 0, reply

    def kill(self):
        self._process.kill()

    def restart(self):
        self._process.stop()
        self._start()

    def freeze(self):
        self._process.signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self._process.pid, os.WSTOPPED)

    def thaw(self):
        self._process.signal(signal.SIGCONT)


class Wine:
    """A Windows installation of its own, in the sandbox's directory."""

    def __init__(self, sandbox, directory):
        self.sandbox, self.programs = sandbox, directory / "programs"
        self._options = {"cwd": sandbox.workdir, "env": os.environ | {
            "WINEPREFIX": f"{sandbox.workdir}/wine", "WINEDEBUG": "-all", "LC_ALL": "C.UTF-8",
            "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe,winedbg.exe=d"}}
        for library in directory.glob("prefix/bin/*.dll"):
            shutil.copy(library, self.programs)
        # Otherwise Wine's services would start with each program, and keep its output open.
        os.mkdir(self._options["env"]["WINEPREFIX"])
        for command in (["wineserver", "--persistent"], ["wine", "wineboot", "--init"]):
            subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True,
                           timeout=TIMEOUT, **self._options)

    def close(self):
        for option in ("--kill", "--wait"):
            subprocess.run(["wineserver", option], check=False, timeout=TIMEOUT, **self._options)

    def run(self, program, *arguments):
        """Runs a program that must succeed, serves its requests for brokers, and returns its output."""
        process = self.sandbox.start("wine", self.programs / f"{program}.exe", *arguments, **self._options)
        brokers = {}
        while (line := process.next_line(time.monotonic() + TIMEOUT)) is not None:
            if not line.startswith("@broker\t"):
                continue
            _, action, *fields = line.rstrip().split("\t")
            if action == "start":
                broker = Broker(self.sandbox, dict(field.split("=", 1) for field in fields))
                brokers[broker.address] = broker
            else:
                broker = brokers[fields[0]]
                getattr(broker, action)()
            print(broker.address, file=process.stdin, flush=True)
        output = "\n".join(line for line in process.lines if line.strip() and "@broker" not in line)
        assert process.wait() == 0, output
        return output


def passes_api_tests(wine):
    output = wine.run("api_tests")
    assert re.search(r"PASSED  \] [1-9]", output), output


def headers_survive_windows_macros(directory):
    """A macro such as GetMessage would rename a function silently, and only the linker would notice."""
    include = directory / "prefix/include"
    names = [f"{path.parent.name}/{path.name}" for path in sorted(include.glob("*/*.h"))]
    source = directory / "headers.cc"
    source.write_text("#include <windows.h>\n")
    compiler = [MINGW.format("g++"), "-std=c++20", f"-I{include}", source]
    macros = set(re.findall(r"^#define (\w+)", run(*compiler, "-E", "-dM"), re.M))
    source.write_text("#include <bits/stdc++.h>\n")
    macros -= set(re.findall(r"^#define (\w+)", run(*compiler, "-E", "-dM"), re.M))
    for name in names:
        code = re.sub(r'//.*|^#.*|"[^"\n]*"', "", (include / name).read_text(), flags=re.M)
        assert not (taken := macros & set(re.findall(r"\w+", code))), f"{name} uses {taken}"
    for first, last in (("windows.h", "winsock.h"), ("cstddef", "windows.h")):
        source.write_text("".join(f"#include <{name}>\n" for name in (first, *names, last)))
        run(*compiler, "-fsyntax-only", "-Wall", "-Werror=attributes")


def pkg_config_links_the_dlls(directory):
    compiler = directory.parent / "toolchains" / release.TARGET / "bin/c++"
    for package, example in (("orbitmq-client", "tags.cc"), ("rocketmq", "cpp11_api.cpp")):
        flags = run("pkg-config", "--cflags", "--libs", directory / f"prefix/lib/pkgconfig/{package}.pc")
        run(compiler, "-std=c++20", release.SOURCE / "example" / example, *flags.split(), "-o", "linked.exe",
            cwd=directory)


def zip_serves_another_compiler(wine, directory, namesrv):
    """Zig has built the DLL, and GCC builds the program, with another C runtime."""
    archive = release.pack(directory, directory)
    with zipfile.ZipFile(archive) as opened:
        opened.extractall(wine.sandbox.workdir)
    unpacked = pathlib.Path(wine.sandbox.workdir, archive.stem)
    run(MINGW.format("gcc"), "-Iinclude", release.SOURCE / "example/c_api.c", "lib/rocketmq.lib", "-static",
        "-pthread", "-o", "bin/c_api.exe", cwd=unpacked)
    assert "received: " in wine.run(unpacked / "bin/c_api", namesrv)


def run_all(report, directory, servers):
    report.case("windows: headers", headers_survive_windows_macros, directory)
    report.case("windows: pkg-config", pkg_config_links_the_dlls, directory)
    with (tempfile.TemporaryDirectory() as workdir,
          contextlib.closing(Sandbox(workdir, (None, str(servers / "mqbroker"), None))) as sandbox,
          contextlib.closing(Wine(sandbox, directory)) as wine):
        make_certificates(f"{workdir}/tls")
        run("openssl", "x509", "-in", "tls/ca.pem", "-outform", "der", "-out", "tls/ca.der", cwd=workdir)
        shutil.copytree(f"{workdir}/tls", f"{workdir}/证书")
        # A host name involves the resolver's threads.
        namesrv = Broker(sandbox, TLS).address.replace("127.0.0.1", "localhost")
        for linkage in ("shared", "static"):
            for scenario in ("round_trip", "tls", "offset_file"):
                report.case(f"windows: {scenario}, {linkage}", wine.run, f"application_{linkage}", namesrv,
                            scenario)
            report.case(f"windows: librocketmq from C++11, {linkage}", wine.run, f"cpp11_{linkage}", namesrv)
            for ending in ("return", "blocked"):
                report.case(f"windows: exit, {ending}, {linkage}", wine.run, f"host_{linkage}", namesrv,
                            ending)
            for ending in ("return", "blocked", "unload", "start_in_loader"):
                report.case(f"windows: plugin, {ending}, {linkage}", wine.run, "plugin_host", namesrv, ending,
                            f"plugin_{linkage}.dll")
        report.case("windows: the release's zip", zip_serves_another_compiler, wine, directory, namesrv)
        report.case("windows: the public API and a ledger", passes_api_tests, wine)
