#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the release tarball, the container image, the Compose files and the Kubernetes manifests.

usage: release_test.py BUILD_DIR [CASE...]    Needs root. The last line is `N passed, N failed`.
"""

import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import urllib.request
import zipfile

import jsonschema
import yaml

sys.path.insert(1, f"{sys.path[0]}/..")

from containers import HOST, WAIT_SECONDS, Container, Network, PublishedPort, Spec, run
from harness import case, run_in_order, until

HERE = pathlib.Path(__file__).resolve().parent
DISTRIBUTION = HERE.parent.parent / "distribution"
GLIBC = ("libc.so.6", "libm.so.6", "libpthread.so.0")
NAMESPACE = "messaging"


class Image:
    def __init__(self, scratch, context):
        self.buildah = ["buildah", "--storage-driver", "vfs", "--root", scratch / "storage", "--runroot",
                        scratch / "run"]
        # The OCI format has no health checks.
        run(*self.buildah, "bud", "--isolation", "chroot", "--format", "docker", "-t", "orbitmq", "-f",
            DISTRIBUTION / "container/Dockerfile", context)
        self.config = json.loads(run(*self.buildah, "inspect", "orbitmq"))["Docker"]["config"]
        self.environment = dict(entry.split("=", 1) for entry in self.config["Env"])
        self.health_check = self.config["Healthcheck"]["Test"][1:]
        self.container = run(*self.buildah, "from", "--pull-never", "orbitmq").strip()
        self.root = pathlib.Path(run(*self.buildah, "mount", self.container).strip())
        # An engine creates these mount points.
        for name in ("proc", "dev"):
            (self.root / name).mkdir(exist_ok=True)
        (self.root / "etc/resolv.conf").touch()


class Fixture:
    def __init__(self, build, scratch):
        self.scratch, self.wheels = scratch, build / "schemas"
        tarball = run(DISTRIBUTION / "release/pack.py", build, scratch / "dist").strip()
        run("sha256sum", "-c", tarball + ".sha256", cwd=scratch / "dist")
        self.tag = "orbitmq:" + pathlib.Path(tarball).name.split("-")[1]
        self.jail = scratch / "jail"
        self.prefix = self.jail / "opt/orbitmq"
        self.prefix.mkdir(parents=True)
        run("tar", "-xzf", tarball, "-C", self.prefix, "--strip-components=1")
        self.image = Image(scratch, next(scratch.glob("dist/image-*")))
        self.network = Network()

    def mqadmin(self, namesrv):
        """Returns the command prefix for a client on the host."""
        return [self.prefix / "bin/mqadmin", "-n", namesrv]

    def schema(self, wheel, path):
        with zipfile.ZipFile(next(self.wheels.glob(wheel + "-*.whl"))) as archive:
            return json.loads(archive.read(f"{wheel}/{path}"))

    @contextlib.contextmanager
    def running(self, specs):
        containers = [Container(self.image, self.network, spec) for spec in specs]
        with contextlib.ExitStack() as stack:
            for container in containers:
                container.start()
                stack.callback(container.kill)
            try:
                yield containers
            except Exception:
                for container in containers:
                    print(f"--- {container.spec.dns_name}\n{container.log.read_text()[-2500:]}")
                raise


class Client:
    """Sends to one topic, and remembers what was acknowledged."""

    def __init__(self, prefix):
        self.prefix, self.sent = [str(word) for word in prefix], set()
        self.admin("updateTopic", "-c", "DefaultCluster", "-t", "orders")

    def admin(self, *words, **options):
        return run(*self.prefix, *words, **options)

    def send(self):
        lines = [f"order-{len(self.sent) + number}" for number in range(50)]
        self.admin("produce", "-t", "orders", input="\n".join(lines) + "\n")
        self.sent.update(lines)

    @contextlib.contextmanager
    def sending(self):
        """Sends continuously during the block. Every send must succeed."""
        producer = subprocess.Popen([*self.prefix, "produce", "-t", "orders"], stdin=subprocess.PIPE,
                                    stdout=subprocess.DEVNULL, text=True, bufsize=1)
        done = threading.Event()

        def feed():
            while not done.wait(0.05):
                line = f"order-{len(self.sent)}"
                self.sent.add(line)
                producer.stdin.write(line + "\n")

        feeder = threading.Thread(target=feed)
        feeder.start()
        try:
            yield
        finally:
            done.set()
            feeder.join()
            producer.stdin.close()
        assert producer.wait(120) == 0, "a send failed"

    def check_nothing_lost(self):
        consumed = set(self.admin("consume", "-t", "orders", "--until-end").split())
        assert consumed == self.sent, f"lost {self.sent - consumed}, unexpected {consumed - self.sent}"

    def master(self, in_sync):
        """Returns the master's address, once the route has it and this many replicas are in sync."""
        def settled():
            result = subprocess.run([*self.prefix, "getSyncStateSet", "--json"], capture_output=True,
                                    check=False)
            replicas = json.loads(result.stdout)["groups"][0]["replicas"] if result.returncode == 0 else []
            healthy = [replica for replica in replicas if replica["inSync"] and not replica["reason"]]
            if len(healthy) != in_sync:
                return None
            address = json.loads(result.stdout)["groups"][0]["masterAddress"]
            rows = [line.split()[2:4] for line in self.admin("clusterList").splitlines()]
            return address if ["0", address] in rows else None

        return until(settled, WAIT_SECONDS, f"there are a master and {in_sync} in-sync replicas")


@case
def tarball_needs_only_glibc(fixture):
    loader = run("patchelf", "--print-interpreter", fixture.prefix / "bin/mqbroker").strip()
    directory = pathlib.Path(run("g++", "-print-file-name=libc.so.6").strip()).resolve().parent
    for path in (pathlib.Path(loader), *(directory / name for name in GLIBC)):
        target = fixture.jail / path.relative_to("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, target)
    # The loader reads $ORIGIN from /proc.
    (fixture.jail / "proc").mkdir()
    run("mount", "-t", "proc", "proc", fixture.jail / "proc")
    try:
        chroot = ("chroot", fixture.jail)
        run(DISTRIBUTION / "release/smoke_test.sh", "/opt/orbitmq/bin", "/data", *chroot)
        for program in ("mqnamesrv", "mqcontroller", "mqperf"):
            run(*chroot, f"/opt/orbitmq/bin/{program}", "-h")
        for library in ("liborbitmq.so", "liborbitmq_testing.so", "librocketmq.so"):
            run(*chroot, loader, "--library-path", "/opt/orbitmq/lib/orbitmq/runtime", "--list",
                f"/opt/orbitmq/lib/{library}")
    finally:
        run("umount", fixture.jail / "proc")


@case
def bundled_libraries_have_licences(fixture):
    for prefix, extra in ((fixture.prefix, []), (fixture.image.root / "usr", ["libc6"])):
        documents = prefix / "share/doc/OrbitMQ/third-party"
        packages = [line.split()[0] for line in (documents / "packages.txt").read_text().splitlines()[1:]]
        for library in prefix.glob("lib/orbitmq/**/*.so*"):
            owner = run("dpkg-query", "-S", "*-linux-gnu/" + library.name.replace("-orbitmq", ""))
            assert owner.split(":")[0] in packages, library
        for package in [*packages, *extra]:
            assert (documents / package / "copyright").stat().st_size > 0


@case
def sdk_leaves_the_hosts_libraries_alone(fixture):
    library = fixture.prefix / "lib"
    flags = run("pkg-config", "--cflags", "--libs", library / "pkgconfig/orbitmq-client.pc").split()
    run("g++", "-std=c++20", HERE / "consumer/own_names.cc", *flags, f"-Wl,-rpath,{library}", "-o",
        fixture.scratch / "application")
    assert "libssl-orbitmq" in run("ldd", fixture.scratch / "application")
    script = f"import ctypes; ctypes.CDLL('{library}/librocketmq.so'); import ssl; " \
             "print(open('/proc/self/maps').read())"
    loaded = {pathlib.Path(path) for path in re.findall(r"/\S+", run(sys.executable, "-c", script))}
    for name in ("libstdc++.so", "libssl.so"):
        copies = [path for path in loaded if path.name.startswith(name)]
        assert copies and not any(path.is_relative_to(library) for path in copies), (name, loaded)


@case
def image_serves_on_a_mapped_port(fixture):
    image = fixture.image
    assert image.config["User"] == "10001:10001" and not list(image.root.glob("**/bin/*sh"))
    enter, address = fixture.network.attach()
    # buildah does not pass signals on, so the broker is stopped by ending its PID namespace.
    server = subprocess.Popen(
        [*enter, "unshare", "--pid", "--fork", "--kill-child", "--mount-proc", *image.buildah, "run",
         "--isolation", "chroot", "--env", f"ORBITMQ_SET_BROKER_IP1={HOST}", "--env",
         "ORBITMQ_SET_ADVERTISED_PORT=30911", image.container, "--", *image.config["Cmd"]],
        stdin=subprocess.DEVNULL)
    ports = [PublishedPort((HOST, 30876), (address, 9876)), PublishedPort((HOST, 30911), (address, 10911))]
    try:
        until(lambda: server.poll() is not None or http_ok(f"{address}:5557/readyz"), WAIT_SECONDS,
              "the broker is ready")
        client = Client(fixture.mqadmin(f"{HOST}:30876"))
        client.send()
        client.check_nothing_lost()
        # The console listens only on the container's loopback address.
        connect = [*enter, "bash", "-c", ": </dev/tcp/127.0.0.1/8080"]
        until(lambda: subprocess.run(connect, check=False).returncode == 0, WAIT_SECONDS,
              "the console listens")
    finally:
        server.kill()
        server.wait()
        for port in ports:
            port.close()


def http_ok(location):
    try:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{location}", timeout=5):
            return True
    except OSError:
        return False


def manifests():
    return [document for name in ("namesrv", "broker")
            for document in yaml.safe_load_all((DISTRIBUTION / f"kubernetes/{name}.yaml").read_text())]


def check_schema(schema, document):
    validator = jsonschema.Draft202012Validator(schema)
    validator.validate(document)
    assert not validator.is_valid(document | {"misspelt": 1}), "the schema accepts unknown keys"


@case
def files_match_their_schemas(fixture):
    schema = fixture.schema("check_jsonschema", "builtin_schemas/vendor/compose-spec.json")
    for name in ("compose.yaml", "compose.replicas.yaml"):
        check_schema(schema, read_compose(name, {"ORBITMQ_HOST": HOST}))
    groups = {"v1": "core.v1", "apps/v1": "apps.v1", "policy/v1": "policy.v1"}
    for version in ("1.28.0", "1.37.0"):
        schema = fixture.schema("kubernetes_validate",
                                f"kubernetes-json-schema/v{version}-local-strict/_definitions.json")
        for document in manifests():
            kind = f"#/$defs/io.k8s.api.{groups[document['apiVersion']]}.{document['kind']}"
            check_schema({"$defs": schema["$defs"], "$ref": kind}, document)


def read_compose(name, variables):
    def substitute(match):
        return variables[match[1]] if match[2] is None else variables.get(match[1], match[2])

    def interpolate(node):
        if isinstance(node, dict):
            return {key: interpolate(value) for key, value in node.items()}
        if isinstance(node, list):
            return [interpolate(value) for value in node]
        return re.sub(r"\$\{(\w+)(?::-(.*?)|:\?.*?)?\}", substitute, node) if isinstance(node, str) else node

    return interpolate(yaml.safe_load((DISTRIBUTION / "container" / name).read_text()))


def compose_specs(fixture, name, variables):
    project = read_compose(name, variables)
    for service_name, service in project["services"].items():
        volume, mount_point = service["volumes"][0].split(":")
        assert service["image"] == fixture.tag and volume in project["volumes"]
        ports = [entry.split(":") for entry in service["ports"]]
        yield Spec(dns_name=service_name, command=service.get("command", []),
                   environment=service["environment"], volume=fixture.scratch / volume,
                   mount_point=mount_point, user=fixture.image.config["User"],
                   stop_seconds=int(service["stop_grace_period"].removesuffix("s")),
                   ports=[(host, int(outer), int(inner)) for host, outer, inner in ports])


@case
def compose_broker_keeps_messages_across_a_restart(fixture):
    specs = compose_specs(fixture, "compose.yaml", {"ORBITMQ_BROKER_PORT": "20911"})
    with fixture.running(specs) as (broker,):
        until(broker.healthy, WAIT_SECONDS, "the health check passes")
        client = Client(fixture.mqadmin("127.0.0.1:9876"))
        assert "broker-a" in client.admin("clusterList"), "the broker's name must not be the host name"
        client.send()
        broker.stop()
        broker.start()
        until(broker.healthy, WAIT_SECONDS, "the health check passes")
        client.check_nothing_lost()


@case
def compose_replicas_survive_a_crash_of_the_master(fixture):
    with fixture.running(compose_specs(fixture, "compose.replicas.yaml", {"ORBITMQ_HOST": HOST})) as services:
        for service in services:
            until(service.healthy, WAIT_SECONDS, "the health check passes")
        client = Client(fixture.mqadmin(f"{HOST}:9876;{HOST}:9886;{HOST}:9896"))
        # The controllers' ports are not published.
        inside = Client(services[0].exec_command(["mqadmin", "-n", "127.0.0.1:9876"]))
        address = inside.master(in_sync=3)
        client.send()
        next(service for service in services if address == "%s:%d" % service.spec.ports[0][:2]).kill()
        until(lambda: inside.master(in_sync=2) != address, WAIT_SECONDS, "there is a new master")
        client.send()
        client.check_nothing_lost()


def pod_environment(container, fields):
    environment = {}
    for entry in container["env"]:
        if "valueFrom" in entry:
            value = fields[entry["valueFrom"]["fieldRef"]["fieldPath"]]
        else:
            value = re.sub(r"\$\((\w+)\)", lambda match: environment[match[1]], entry["value"])
        environment[entry["name"]] = value
    return environment


def pods(fixture):
    """Yields each pod's Spec and the manifest of its container."""
    objects = {(document["kind"], document["metadata"]["name"]): document["spec"] for document in manifests()}
    for name in (name for kind, name in objects if kind == "StatefulSet"):
        stateful_set = objects["StatefulSet", name]
        labels, pod = stateful_set["template"]["metadata"]["labels"], stateful_set["template"]["spec"]
        service = objects["Service", stateful_set["serviceName"]]
        # The test starts all pods concurrently, and resolves their names before they are ready.
        assert stateful_set["podManagementPolicy"] == "Parallel" and service["publishNotReadyAddresses"]
        assert labels == service["selector"] == stateful_set["selector"]["matchLabels"]
        assert labels == objects["PodDisruptionBudget", name]["selector"]["matchLabels"]
        container, = pod["containers"]
        assert container["image"] == fixture.tag
        for index in range(stateful_set["replicas"]):
            fields = {"metadata.name": f"{name}-{index}", "metadata.namespace": NAMESPACE,
                      "metadata.labels['apps.kubernetes.io/pod-index']": str(index)}
            yield Spec(
                dns_name=f"{name}-{index}.{stateful_set['serviceName']}.{NAMESPACE}.svc.cluster.local",
                command=container["command"], environment=pod_environment(container, fields),
                volume=fixture.scratch / f"{name}-{index}",
                mount_point=container["volumeMounts"][0]["mountPath"],
                user="{runAsUser}:{runAsGroup}".format(**pod["securityContext"]),
                stop_seconds=pod["terminationGracePeriodSeconds"],
                resolver_options=f"search {NAMESPACE}.svc.cluster.local svc.cluster.local cluster.local\n"
                                 "options ndots:5\n"), container


def await_probes(pod, manifest):
    ports = {port["name"]: port["containerPort"] for port in manifest["ports"]}
    for probe in (manifest["livenessProbe"]["httpGet"], manifest["readinessProbe"]["httpGet"]):
        location = f"{pod.address}:{ports[probe['port']]}{probe['path']}"
        until(lambda: pod.pid() and http_ok(location), WAIT_SECONDS, f"{location} responds")


@case
def kubernetes_master_pod_is_replaced_without_a_failed_send(fixture):
    specs, containers = zip(*pods(fixture))
    with fixture.running(specs) as running:
        for pod, manifest in zip(running, containers):
            await_probes(pod, manifest)
        brokers, manifest = running[3:], containers[3]
        hook = manifest["lifecycle"]["preStop"]["exec"]["command"]
        client = Client(running[0].exec_command(["mqadmin", "-n", specs[3].environment["NAMESRV_ADDR"]]))
        address = client.master(in_sync=3)
        master = next(pod for pod in brokers if pod.spec.dns_name.startswith(address.split(":")[0]))
        for slave in (pod for pod in brokers if pod is not master):
            assert "nothing to do" in run(*slave.exec_command(hook))
        with client.sending():
            run(*master.exec_command(hook))
            assert client.master(in_sync=3) != address
            master.stop()
            client.master(in_sync=2)
            master.start()
            await_probes(master, manifest)
            client.master(in_sync=3)
        client.check_nothing_lost()


def download_schemas(directory):
    requirements, stamp = HERE / "schema_requirements.txt", directory / "requirements.txt"
    if stamp.exists() and stamp.read_text() == requirements.read_text():
        return
    shutil.rmtree(directory, ignore_errors=True)
    run(sys.executable, "-m", "pip", "download", "--no-deps", "--require-hashes", "-r", requirements,
        "--dest", directory)
    shutil.copy(requirements, stamp)


def main():
    build = pathlib.Path(sys.argv[1]).resolve()
    if scratch := os.environ.get("ORBITMQ_RELEASE_TEST_DIR"):
        return run_in_order(lambda _: [Fixture(build, pathlib.Path(scratch))], names=sys.argv[2:])
    download_schemas(build / "schemas")
    # The cases run in new namespaces, so that their processes, mounts and interfaces disappear with them.
    with tempfile.TemporaryDirectory(prefix="release-test.", dir=build) as scratch:
        return subprocess.call(["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child",
                                "--mount-proc", sys.executable, *sys.argv],
                               env=os.environ | {"ORBITMQ_RELEASE_TEST_DIR": scratch})


if __name__ == "__main__":
    sys.exit(main())
