# SPDX-License-Identifier: Apache-2.0
"""Runs the chart's containers from an image's root file system, without a kubelet.

The caller must be root in private network and mount namespaces. Its network plays the host: it has a bridge,
a DNS server, and TCP forwarders for the published ports.
"""

import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import signal
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import threading
import urllib.request

from harness import until

DISTRIBUTION = pathlib.Path(__file__).resolve().parents[2] / "distribution"
HOST = "192.0.2.1"
WAIT_SECONDS = 120

# Runs in the container's new namespaces. Arguments: the root, then the source, target and mode of each mount,
# then "--" and the command. The root file system is read-only.
SETUP = """
set -e
root=$1
shift
mount --bind -o ro "$root" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
while [ "$1" != -- ]; do
  mount --bind -o "$3" "$1" "$root$2"
  shift 3
done
shift
exec "$@"
"""


def run(*command, timeout=240, **options):
    """Returns the command's output. Fails the test if the command fails."""
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=timeout,
                            check=False, **options)
    output = result.stdout + result.stderr
    assert result.returncode == 0, f"{command} exited with {result.returncode}:\n{output[-3000:]}"
    return result.stdout


def expect_failure(message, *command, **options):
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=240,
                            check=False, **options)
    assert result.returncode != 0 and message in result.stderr, (message, command, result.stderr)


def fetch(location, scheme="http", ca=None, body=None):
    """Returns the response's text, or None on any error. Like a probe, it verifies no server without `ca`."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if ca:
        context.load_verify_locations(ca)
    else:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                         urllib.request.HTTPSHandler(context=context))
    request = urllib.request.Request(f"{scheme}://{location}", body and json.dumps(body).encode(),
                                     {"Content-Type": "application/json"})
    try:
        with opener.open(request, timeout=15) as response:
            return response.read().decode()
    except OSError:
        return None


def check_console_login(host, ca, password):
    def login(attempt):
        return fetch(f"{host}:8443/api/v1/session", "https", ca, {"user": "admin", "password": attempt})

    until(lambda: login(password), WAIT_SECONDS, "the console accepts the password", interval=1)
    assert not login("wrong")


def own_namespaces(build, download):
    """Calls `download`, and runs this script again in new namespaces, where this returns a scratch directory.

    The script's processes, mounts and interfaces therefore disappear with it.
    """
    if scratch := os.environ.get("ORBITMQ_RELEASE_TEST_DIR"):
        return pathlib.Path(scratch)
    download()
    offline = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    with tempfile.TemporaryDirectory(prefix="release-test.", dir=build) as scratch:
        sys.exit(subprocess.call(["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child",
                                  "--mount-proc", sys.executable, *sys.argv],
                                 env=offline | {"ORBITMQ_RELEASE_TEST_DIR": scratch}))


def in_background(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def pack(build, output, **options):
    """Returns the tarball's path."""
    environment = os.environ | {"SOURCE_DATE_EPOCH": "1700000000"}
    printed = run(DISTRIBUTION / "release/pack.py", build, output, "--debian-build", build, env=environment,
                  **options)
    return pathlib.Path(printed.strip())


class Image:
    """Packs a build into the tarball and the image's archive, and loads that archive."""

    def __init__(self, build, scratch):
        self.tarball = pack(build, scratch / "dist")
        _, version, _, architecture = self.tarball.name.removesuffix(".tar.gz").split("-")
        self.tag, archive = f"orbitmq:{version}", scratch / "image.tar"
        run(DISTRIBUTION / "release/image.sh", scratch / f"dist/image-{architecture}", architecture, version,
            archive)
        self.buildah = ["buildah", "--storage-driver", "vfs", "--root", scratch / "storage", "--runroot",
                        scratch / "run"]
        run(*self.buildah, "pull", f"docker-archive:{archive}")
        self.config = json.loads(run(*self.buildah, "inspect", self.tag))["Docker"]["config"]
        self.environment = dict(entry.split("=", 1) for entry in self.config["Env"])
        self.container = run(*self.buildah, "from", "--pull-never", self.tag).strip()
        self.root = pathlib.Path(run(*self.buildah, "mount", self.container).strip())
        # An engine creates these mount points.
        for name in ("proc", "dev"):
            (self.root / name).mkdir(exist_ok=True)
        for name in ("resolv.conf", "hosts"):
            (self.root / "etc" / name).touch()


class Network:
    """The bridge, and a DNS server for the containers that are attached to it."""

    def __init__(self):
        self.names, self._numbers = {}, itertools.count(2)
        run("mount", "-t", "tmpfs", "none", "/run")
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "name", "br0", "address", "02:00:00:00:00:01", "type", "bridge")
        run("ip", "address", "add", HOST + "/24", "dev", "br0")
        run("ip", "link", "set", "br0", "up")

    def start_dns(self):
        server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        server.bind((HOST, 53))
        in_background(self._serve_dns, server)

    def attach(self):
        """Returns the command prefix that enters a new network namespace, and its address."""
        number = next(self._numbers)
        name, address = f"net{number}", f"192.0.2.{number}"
        run("ip", "netns", "add", name)
        run("ip", "link", "add", "name", name, "up", "master", "br0", "type", "veth", "peer", "name", "eth0",
            "netns", name)
        run("ip", "-n", name, "-batch", "-",
            input=f"address add {address}/24 dev eth0\nlink set eth0 up\nlink set lo up\n")
        return ["nsenter", f"--net=/run/netns/{name}"], address

    @staticmethod
    def detach(address):
        """Makes the address unresponsive, like that of a deleted pod."""
        run("ip", "link", "delete", "net" + address.rpartition(".")[2])

    def _serve_dns(self, server):
        while True:
            query, client = server.recvfrom(512)
            labels, at = [], 12
            while query[at]:
                labels.append(query[at + 1:at + 1 + query[at]].decode())
                at += 1 + query[at]
            address = self.names.get(".".join(labels))
            record = b""
            if address and query[at + 1:at + 3] == b"\0\1":  # Type A.
                record = struct.pack("!HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address)
            header = struct.pack("!5H", 0x8180 if address else 0x8183, 1, 1 if record else 0, 0, 0)
            server.sendto(query[:2] + header + query[12:at + 5] + record, client)


class PublishedPort:
    """Forwards connections from an address of the host to a container."""

    def __init__(self, outer, inner):
        self._listener = socket.create_server(outer)
        in_background(self._accept, inner)

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self, inner):
        with contextlib.suppress(OSError):
            while True:
                in_background(self._connect, self._listener.accept()[0], inner)

    def _connect(self, client, inner):
        with client, contextlib.suppress(OSError), socket.create_connection(inner) as server:
            in_background(self._copy, client, server)
            self._copy(server, client)

    @staticmethod
    def _copy(source, target):
        with contextlib.suppress(OSError):
            while chunk := source.recv(65536):
                target.sendall(chunk)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


@dataclasses.dataclass
class Spec:
    dns_name: str
    command: list
    environment: dict
    directory: pathlib.Path  # For the log and the files that an engine generates.
    mounts: list  # (directory or file, mount point, "ro" or "rw")
    user: str
    stop_seconds: int
    resolver_options: str = ""
    hosts: str = ""  # The contents of /etc/hosts.


class Container:
    """A process with PID 1 in its own namespaces. Like a pod, it gets a new address at each start."""

    def __init__(self, image, network, spec):
        self.image, self.network, self.spec = image, network, spec
        self.log = spec.directory / "log"
        self.process, self.address = None, None

    def _in_root(self, command):
        environment = self.image.environment | self.spec.environment
        return ["env", "-i", *(f"{name}={value}" for name, value in environment.items()),
                "/usr/bin/unshare", f"--root={self.image.root}", f"--wd={self.image.config['WorkingDir']}",
                *(f"--set{kind}={number}" for kind, number in zip(("uid", "gid"), self.spec.user.split(":"))),
                *command]

    def start(self):
        spec = self.spec
        enter, self.address = self.network.attach()
        self.network.names[spec.dns_name] = self.address
        spec.directory.mkdir(parents=True, exist_ok=True)
        mounts = list(spec.mounts)
        for source, mount_point, _ in mounts:
            if source.is_dir():
                (self.image.root / mount_point[1:]).mkdir(parents=True, exist_ok=True)
            else:
                (self.image.root / mount_point[1:]).touch()
        files = {"resolv.conf": f"nameserver {HOST}\n{spec.resolver_options}", "hosts": spec.hosts}
        for name, text in files.items():
            (spec.directory / name).write_text(text)
            mounts.append((spec.directory / name, f"/etc/{name}", "ro"))
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(
                [*enter, "unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", SETUP, "sh",
                 self.image.root, *itertools.chain(*mounts), "--",
                 *self._in_root(spec.command)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def pid(self):
        assert self.process.poll() is None, f"{self.spec.dns_name} exited with {self.process.returncode}"
        children = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        return int(until(children.read_text, WAIT_SECONDS, "the container has a process"))

    def exec_command(self, command):
        """Returns the command line that runs `command` in the container."""
        return ["nsenter", "-t", str(self.pid()), "--net", "--mount", "--pid", *self._in_root(command)]

    def stop(self):
        os.kill(self.pid(), signal.SIGTERM)
        assert self.process.wait(self.spec.stop_seconds) == 0, f"{self.spec.dns_name} did not stop cleanly"
        self.kill()

    def kill(self):
        if self.process.poll() is None:
            os.kill(self.pid(), signal.SIGKILL)
        self.process.wait()
        self.network.names.pop(self.spec.dns_name, None)
