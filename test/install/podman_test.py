#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Builds the image from a clone of the last commit, and follows docs/operating/containers.md on Podman.

Podman and Docker's Compose run on a Debian 13 machine with its own network. Needs root and a Debian mirror.
With --packed, the image is made from BUILD_DIR instead, which takes seconds.

usage: podman_test.py [--packed] BUILD_DIR [CASE...]
"""

import contextlib
import json
import os
import pathlib
import resource
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(1, f"{sys.path[0]}/..")

from containers import DISTRIBUTION, WAIT_SECONDS, check_console_login, expect_failure, run
from harness import case, eventually, isolate, run_in_order, until
from harness.machines import MACHINE, MachineSandbox
from harness.network import INSIDE, make_hub
from release_test import Client, read_compose

PACKED = "--packed" in sys.argv
BUILD, *CASES = (word for word in sys.argv[1:] if word != "--packed")
BUILD = pathlib.Path(BUILD).resolve()
WORK = BUILD / "podman"
ARCHIVE = WORK / "image.tar"
IMAGE = read_compose("compose.yaml")["services"]["broker"]["image"].partition(":-")[2].rstrip("}")
PACKAGES = ("podman", "crun", "netavark", "aardvark-dns", "nftables", "docker-compose", "curl")
PRIVATE_AUTHORITIES = pathlib.Path("/usr/local/share/ca-certificates")
BUILD_SECONDS = 40 * 60
ANONYMOUS = ("-e", "ORBITMQ_SET_ALLOW_ANONYMOUS=true")
SECURED = "compose.replicas.yaml:compose.secured.yaml"


def build_from_source(scratch):
    """Buildah is what `podman build` runs. It builds outside the machine, where apt can reach its mirror."""
    buildah = ("buildah", "--storage-driver", "vfs", "--root", scratch / "root", "--runroot", scratch / "run")
    run("unshare", "--mount", MACHINE, "base", WORK / "base", timeout=BUILD_SECONDS)
    base = run(*buildah, "from", "scratch").strip()
    run(*buildah, "add", base, WORK / "base", "/")
    if PRIVATE_AUTHORITIES.is_dir():  # A mirror of PyPI or conda-forge may need them.
        run(*buildah, "add", base, PRIVATE_AUTHORITIES, PRIVATE_AUTHORITIES)
    run(*buildah, "commit", "--rm", base, "base")
    run("git", "clone", "-q", DISTRIBUTION.parent, scratch / "clone")
    subprocess.run([*buildah, "bud", "--isolation", "chroot", "--format", "docker", "--build-arg",
                    "BASE_IMAGE=localhost/base", "-t", f"docker-archive:{ARCHIVE}:{IMAGE}", "."],
                   cwd=scratch / "clone", timeout=BUILD_SECONDS, check=True)


def prepare():
    WORK.mkdir(exist_ok=True)
    run("unshare", "--mount", MACHINE, "image", WORK / "debian", "trixie", *PACKAGES, timeout=BUILD_SECONDS)
    ARCHIVE.unlink(missing_ok=True)
    with tempfile.TemporaryDirectory(dir=WORK) as name:
        scratch = pathlib.Path(name)
        if not PACKED:
            return build_from_source(scratch)
        run(DISTRIBUTION / "release/pack.py", "--image-only", BUILD, scratch)
        context, = scratch.glob("image-*")
        run(DISTRIBUTION / "release/image.sh", context, context.name.removeprefix("image-"),
            IMAGE.partition(":")[2], ARCHIVE)


class Engine:
    """The machine. Its loopback address is the one on which the Compose files publish their ports."""

    def __init__(self, sandbox):
        self.sandbox, self.variables = sandbox, {}
        files = pathlib.Path(sandbox.workdir, "files")
        shutil.copytree(DISTRIBUTION / "container", files / "srv")
        shutil.copy(ARCHIVE, files / "srv")
        (files / "etc/containers").mkdir(parents=True)
        (files / "etc/resolv.conf").touch()
        # A nested engine cannot raise its limits, and may have no cgroup controllers.
        limits = [f"{name}={resource.getrlimit(kind)[1]}"
                  for name, kind in (("nofile", resource.RLIMIT_NOFILE), ("nproc", resource.RLIMIT_NPROC))]
        (files / "etc/containers/containers.conf").write_text(
            f"[containers]\npids_limit=0\ndefault_ulimits={json.dumps(limits)}\n")
        # The machine's root is an overlay already.
        (files / "etc/containers/storage.conf").write_text(
            '[storage]\ndriver="vfs"\nrunroot="/run/containers"\ngraphroot="/var/lib/containers"\n')
        self.host = sandbox.boot(11, files, WORK / "debian")
        eventually(lambda: self.run("systemctl", "start", "podman.socket"), interval=0.5)
        # This part of the read-only /proc/sys belongs to the machine's network namespace.
        self.run("sh", "-c", "mount --bind /proc/sys/net /proc/sys/net && mount -o remount,rw /proc/sys/net")
        self.run(*self.docker("load", "-i", "image.tar"))

    def command(self, *words):
        variables = {"PATH": "/usr/sbin:/usr/bin", "DOCKER_HOST": "unix:///run/podman/podman.sock",
                     **self.variables}
        return ["nsenter", "--all", "--target", self.host.pid, "env", "-i", "--chdir=/srv",
                *(f"{name}={value}" for name, value in variables.items()), *words]

    def run(self, *words, **options):
        return run(*self.command(*words), **options)

    @staticmethod
    def docker(*words):
        return ("podman", "--remote", *words)

    def compose(self, *words, **options):
        return self.run("docker-compose", *words, **options)

    def in_service(self, service, *words):
        """Returns the command prefix for mqadmin in a running container."""
        return self.command("docker-compose", "exec", "-T", service, "mqadmin", *words)

    def on_host(self, *words):
        """Returns the command prefix for mqadmin on the machine itself."""
        return [*self.host.inside(BUILD / "bin/mqadmin"), *words]

    def curl(self, *words):
        return self.run("curl", "-fsS", "-m", "15", *words)

    def up(self):
        self.compose("up", "-d", "--wait")

    @contextlib.contextmanager
    def project(self, files, **variables):
        self.variables = {"COMPOSE_FILE": files, **variables}
        try:
            self.up()
            yield
        except Exception:
            print(self.compose("logs", "--tail", "20"))
            raise
        finally:
            self.compose("down", "--volumes")

    def files_of(self, service):
        """Returns the contents of the files that the service's container can read."""
        container = self.compose("ps", "-q", service).strip()
        pid = self.run(*self.docker("inspect", "-f", "{{.State.Pid}}", container)).strip()
        root = pathlib.Path(f"/proc/{self.host.pid}/root/proc/{pid}/root")
        return {path.read_bytes() for directory in ("etc", "var/lib/orbitmq")
                for path in (root / directory).rglob("*") if path.is_file() and path.stat().st_size < 1 << 20}

    def volume(self, name):
        path = self.run(*self.docker("volume", "inspect", "-f", "{{.Mountpoint}}", name)).strip()
        return pathlib.Path(f"/proc/{self.host.pid}/root{path}")


@case
def image_takes_flags_or_a_program(engine):
    once = engine.docker("run", "--rm", "--no-healthcheck")
    options = engine.run(*once, *ANONYMOUS, "-e", "ORBITMQ_SET_BROKER_NAME=mine", IMAGE, "--set",
                         "listenPort=7", "-p")
    assert {"listenPort=7", "brokerName=mine", "bindAddress=0.0.0.0"} <= set(options.split()), options
    assert "topicList" in engine.run(*once, IMAGE, "mqadmin", "help")
    expect_failure("no shell", *engine.command(*once, IMAGE, "sh"))
    expect_failure(" ".join(ANONYMOUS), *engine.command(*once, IMAGE))


@case
def image_alone_serves_the_host_but_not_its_console(engine):
    ports = [word for port in (9876, 10911, 8080) for word in ("-p", f"127.0.0.1:{port}:{port}")]
    container = engine.run(*engine.docker("run", "-d", *ports, "-e", "ORBITMQ_SET_BROKER_IP1=127.0.0.1",
                                          *ANONYMOUS, IMAGE)).strip()
    try:
        eventually(lambda: engine.run(*engine.docker("healthcheck", "run", container)), interval=0.5)
        client = Client(engine.on_host("-n", "127.0.0.1:9876"))
        client.send()
        client.check_nothing_lost()
        expect_failure("curl: (", *engine.command("curl", "-sS", "-m", "15", "127.0.0.1:8080"))
    finally:
        engine.run(*engine.docker("rm", "--force", "--volumes", container))


@case
def one_broker_serves_the_host_a_container_and_the_browser(engine):
    with engine.project("compose.yaml"):
        client = Client(engine.on_host("-n", "127.0.0.1:9876"))
        client.send()
        client.send_to_lite_topic()
        neighbour = engine.docker("run", "--rm", "--no-healthcheck", "--network", "orbitmq_default", IMAGE)
        engine.run(*neighbour, "mqadmin", "sendMessage", "-n", "broker:9876", "-t", "orders", "-p", "nearby")
        client.sent.add("nearby")
        assert "orders" in engine.curl("127.0.0.1:8080/api/v1/topics/orders")
        for port in (9876, 10911, 8081, 8080):
            expect_failure("curl: (7)", "curl", "-sS", "--noproxy", "*", f"{engine.host.address}:{port}")

        engine.compose("down")
        engine.variables |= {"ORBITMQ_BROKER_PORT": "20911", "ORBITMQ_CONSOLE_PORT": "18080"}
        engine.up()
        client.check_nothing_lost()
        run(*engine.in_service("broker", "topicStatus", "-t", "orders"))
        assert "orders" in engine.curl("localhost:18080/api/v1/topics/orders")


@case
def open_broker_is_published_beyond_loopback_only_on_request(engine):
    host = engine.host.address
    engine.variables = {"COMPOSE_FILE": "compose.yaml", "ORBITMQ_HOST": host}
    expect_failure("allowAnonymous=true", *engine.command("docker-compose", "run", "--rm", "-T", "broker"))
    with engine.project("compose.yaml", ORBITMQ_HOST=host, ORBITMQ_SET_ALLOW_ANONYMOUS="true"):
        Client([BUILD / "bin/mqadmin", "-n", f"{host}:9876"]).send()


@case
def replicas_survive_a_crash_of_the_master(engine):
    with engine.project("compose.replicas.yaml"):
        client = Client(engine.on_host("-n", "127.0.0.1:9876;127.0.0.1:9886;127.0.0.1:9896"))
        client.send_to_lite_topic()
        # The controllers' ports are not published.
        inside = Client(engine.in_service("namesrv-0", "-n", "127.0.0.1:9876"))
        address = inside.master(in_sync=3)
        client.send()
        engine.compose("kill", address.partition(":")[0])
        until(lambda: inside.master(in_sync=2) != address, WAIT_SECONDS, "there is a new master")
        client.send()
        client.check_nothing_lost()


@case
def secured_replicas_serve_only_their_users(engine):
    host = engine.host.address
    with engine.project(SECURED, ORBITMQ_HOST=host):
        engine.up()  # Every `up` runs the set-up services, which must keep the secrets.
        security, https = (engine.volume(f"orbitmq-secured_{name}security") for name in ("", "console-"))
        ca, credentials = security / "ca.pem", security / "admin.credentials"

        def visible(service, volume):
            contents = engine.files_of(service)
            return {path.name for path in volume.iterdir() if path.read_bytes() in contents}

        assert visible("broker-0", security) == set(os.listdir(security)) - {"ca.key"}
        assert visible("console", security) == {"ca.pem"}
        assert "ca.key" not in visible("console", https)
        eventually(lambda: run(*engine.in_service("broker-0", "doctor", "--context", "secure")), interval=1)
        mqadmin = [BUILD / "bin/mqadmin", "-n", f"{host}:9876"]
        client = Client([*mqadmin, "--tls-ca", ca, "--credentials", credentials])
        client.send()
        client.send_to_lite_topic()
        client.check_nothing_lost()
        expect_failure("may require TLS", *mqadmin, "clusterList")
        expect_failure("credentials", *mqadmin, "--tls-ca", ca, "topicStatus", "-t", "orders")
        check_console_login(host, https / "ca.pem", credentials.read_text().rpartition("=")[2].strip())


if __name__ == "__main__":
    if INSIDE not in os.environ:
        prepare()  # It needs the host's network.
        os.environ["TMPDIR"] = str(WORK)  # /tmp may be an overlay itself, or too small.
    isolate("--net", "--mount", scratch=True)
    make_hub()
    sys.exit(run_in_order(lambda sandbox: [Engine(sandbox)], MachineSandbox, CASES))
