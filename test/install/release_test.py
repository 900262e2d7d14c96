#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the release tarball, its SBOM and signature, the image, the Compose files and the Helm chart.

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
import threading
import zipfile

import jsonschema
import yaml

sys.path.insert(1, f"{sys.path[0]}/..")

import chart
import chart_cases
import runtime_cases
from containers import (DISTRIBUTION, HOST, WAIT_SECONDS, Container, Image, Network, PublishedPort, Spec,
                        check_console_login, expect_failure, fetch, own_namespaces, pack, run)
from harness import CASES, Sandbox, case, run_in_order, until
from harness.certificates import make_certificates
from pods import Pod

HERE = pathlib.Path(__file__).resolve().parent
GLIBC = ("libc.so.6", "libdl.so.2", "libm.so.6", "libpthread.so.0", "libresolv.so.2")


class Fixture:
    def __init__(self, build, scratch):
        self.build, self.scratch, self.wheels = build, scratch, build / "schemas"
        self.image = Image(build, scratch)
        self.sbom, = scratch.glob("dist/*.cdx.json")
        self.jail = scratch / "jail"
        self.prefix = self.jail / "opt/orbitmq"
        self.prefix.mkdir(parents=True)
        run("tar", "-xzf", self.image.tarball, "-C", self.prefix, "--strip-components=1")
        self.network = Network()
        self.network.start_dns()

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

    def send_to_lite_topic(self):
        """A new installation needs no preparation for this."""
        self.admin("updateTopic", "-c", "DefaultCluster", "-t", "chat", "-a", "+message.type=LITE")
        self.admin("produce", "-t", "chat", "-l", "first", input="hello\n")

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
def tarball_has_the_documented_directories(fixture):
    page = (DISTRIBUTION.parent / "docs/getting-started/install.md").read_text()
    names = re.findall(r"(?m)^\| `([^`]+)`", page)
    assert names and all(any((fixture.prefix / name).iterdir()) for name in names), names


@contextlib.contextmanager
def jail_with_glibc(fixture):
    """Yields the command prefix that enters the jail, and the loader's path."""
    loader = run("patchelf", "--print-interpreter", fixture.prefix / "bin/mqbroker").strip()
    directory = pathlib.Path(run("g++", "-print-file-name=libc.so.6").strip()).resolve().parent
    for path in (pathlib.Path(loader), *(directory / name for name in GLIBC)):
        target = fixture.jail / path.relative_to("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, target)
    # The loader reads $ORIGIN from /proc.
    (fixture.jail / "proc").mkdir(exist_ok=True)
    run("mount", "-t", "proc", "proc", fixture.jail / "proc")
    try:
        yield ("chroot", fixture.jail), loader
    finally:
        run("umount", fixture.jail / "proc")


@case
def tarball_needs_only_glibc(fixture):
    with jail_with_glibc(fixture) as (chroot, loader):
        run(DISTRIBUTION / "release/smoke_test.sh", "/opt/orbitmq/bin", "/data", *chroot)
        for program in ("mqnamesrv", "mqcontroller", "mqperf"):
            run(*chroot, f"/opt/orbitmq/bin/{program}", "-h")
        for library in ("liborbitmq.so", "liborbitmq_testing.so", "librocketmq.so"):
            run(*chroot, loader, "--library-path", "/opt/orbitmq/lib/orbitmq/runtime", "--list",
                f"/opt/orbitmq/lib/{library}")


@case
def tarball_trusts_the_system_ca_bundle_of_rhel(fixture):
    files = fixture.scratch / "certificates"
    make_certificates(files)
    programs = (fixture.prefix / "bin/mqnamesrv", None, None)
    with contextlib.closing(Sandbox(fixture.scratch, programs)) as sandbox:
        _, namesrv = sandbox.namesrv(settings=(
            "tls.server.mode=enforcing", "tls.test.mode.enable=false",
            f"tls.server.certPath={files}/server.pem", f"tls.server.keyPath={files}/server.key"))
        with jail_with_glibc(fixture) as (chroot, _):
            command = (*chroot, "/opt/orbitmq/bin/mqadmin", "topicList", "--tls", "-n", namesrv)
            path = {"PATH": os.environ["PATH"]}
            expect_failure("certificate", *command, env=path)
            run("install", "-D", files / "ca.pem", fixture.jail / "etc/pki/tls/certs/ca-bundle.crt")
            run(*command, env=path)
            expect_failure("certificate", *command, env=path | {"SSL_CERT_FILE": "/dev/null"})


@case
def tarball_installs_the_services(fixture):
    script = """
        for directory in /etc /opt /usr/local; do
          mkdir -p "changes$directory" "work$directory"
          mount -t overlay overlay "$directory" \\
            -o "lowerdir=$directory,upperdir=$PWD/changes$directory,workdir=$PWD/work$directory"
        done
        umask 077
        tar -xzf "$0" --no-same-permissions
        sh orbitmq-*/install.sh
        echo brokerName=mine >>/etc/orbitmq/broker-a.conf
        (cd /opt/orbitmq-* && mkdir data)
        cp /usr/local/lib/systemd/system/orbitmq-namesrv.service /etc/systemd/system
        sh orbitmq-*/install.sh 2>warnings
        grep -q 'orbitmq-namesrv.service overrides' warnings
        test -d /opt/orbitmq-*/data
        rm -r orbitmq-*
        sh /opt/orbitmq-*/install.sh
        systemd-analyze verify orbitmq-broker@a.service orbitmq-namesrv.service orbitmq-controller.service
        runuser -u daemon -- test ! -r /etc/orbitmq/broker-a.conf
        runuser -u orbitmq -- /usr/local/bin/mqcluster --help
        runuser -u orbitmq -- /usr/local/bin/mqbroker -c /etc/orbitmq/broker-a.conf -p"""
    directory = fixture.scratch / "installation"
    directory.mkdir()
    # The scratch directory may be an overlay itself, which cannot be an upper layer.
    run("mount", "-t", "tmpfs", "none", directory)
    printed = run("unshare", "--mount", "sh", "-ec", script, fixture.image.tarball, cwd=directory)
    assert "brokerName=mine" in printed.split(), printed


@case
def image_can_use_object_storage(fixture):
    root = fixture.image.root
    assert "BEGIN CERTIFICATE" in (root / "etc/ssl/certs/ca-certificates.crt").read_text()
    expect_failure("no credentials", "unshare", f"--root={root}", "--mount-proc", "/usr/bin/mqstore",
                   "list-backups", "s3://backups", env={"AWS_EC2_METADATA_DISABLED": "true"})


def debian_versions(libraries):
    """Returns the version of each Debian package that these files, except the C++ runtime, came from."""
    directory = "lib/" + run("g++", "-print-multiarch").strip()
    # One search is much faster than one for each file.
    owners = {line.rpartition(directory + "/")[2]: line.partition(": ")[0]
              for line in run("dpkg-query", "-S", f"*/{directory}/*.so*").splitlines()}
    packages = {owners[path.name.replace("-orbitmq", "")] for path in libraries
                if path.name not in runtime_cases.SONAMES}
    lines = run("dpkg-query", "-W", "-f", "${Package} ${Version}\n", *packages).splitlines()
    return dict(line.split() for line in lines)


@case
def bundled_libraries_have_licences(fixture):
    for prefix, extra in ((fixture.prefix, []), (fixture.image.root / "usr", ["libc6"])):
        documents = prefix / "share/doc/OrbitMQ/third-party"
        packages = [line.split()[0] for line in (documents / "packages.txt").read_text().splitlines()[1:]]
        assert set(debian_versions(prefix.glob("lib/orbitmq/**/*.so*"))) <= set(packages)
        for package in [*packages, *extra]:
            assert (documents / package / "copyright").stat().st_size > 0


@case
def sbom_lists_every_bundled_library(fixture):
    components = {entry["name"]: entry for entry in json.loads(fixture.sbom.read_text())["components"]}
    assert all("expression" in entry["licenses"][0] for entry in components.values()), "extend sbom.LICENCES"
    for artifact, files in (("tarball", fixture.prefix.glob("lib/orbitmq/**/*.so*")),
                            ("image", fixture.image.root.glob("**/*.so*"))):
        for package, version in debian_versions(files).items():
            assert components[package]["version"] == version
            assert artifact in [entry["value"] for entry in components[package]["properties"]], package
    # Header-only and static libraries leave no file, but lint requires every library to be in this list.
    libraries = run("bash", "-c", '. cmake/deps.sh && echo "${ORBITMQ_BUILD_LIBRARIES[@]}"',
                    cwd=DISTRIBUTION.parent).split()
    listed = re.findall(r"upstream=([\w.-]+)", fixture.sbom.read_text())
    missing = set(run("dpkg-query", "-W", "-f", "${source:Package}\n", *libraries).split()) - set(listed)
    assert not missing, f"add the packages of {missing} to pack.COMPILED_IN"
    banners = re.findall(r"/\*!\n \* (\S+) v(\S+)", (fixture.prefix / "bin/mqadmin").read_text("latin-1"))
    assert banners and all(components[name.lower()]["version"] == version for name, version in banners)


@case
def packing_again_gives_the_same_files(fixture):
    output = fixture.scratch / "another-directory"
    output.mkdir()
    output.chmod(0o2700)  # New directories inherit the set-group-ID bit.
    pack(fixture.build, output, umask=0o077)
    for path in (fixture.image.tarball, fixture.sbom):
        run("cmp", path, output / path.name)


def new_key(private, public):
    run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-aes256", "-pass",
        "pass:secret", "-out", private)
    run("openssl", "pkey", "-in", private, "-passin", "pass:secret", "-pubout", "-out", public)


@case
def documented_verification_detects_tampering(fixture):
    page = (DISTRIBUTION.parent / "docs/getting-started/install.md").read_text()
    verify = ("sh", "-c", "exec >&2\n" + re.search(r"```sh\n(openssl dgst .*?)```", page, re.S)[1])
    release = fixture.scratch / "signed"
    release.mkdir()
    tarball, _ = (shutil.copy(path, release) for path in (fixture.image.tarball, fixture.sbom))
    options = {"cwd": release,
               "env": os.environ | {"HOME": str(fixture.scratch), "ORBITMQ_KEY_PASSPHRASE": "secret"}}
    for name in ("orbitmq-release", "attacker"):
        new_key(fixture.scratch / f"{name}.key", fixture.scratch / f"{name}.pub")
    run(DISTRIBUTION / "release/sign.sh", "../orbitmq-release.key", release, **options)
    run(*verify, **options)
    names = (release / "SHA256SUMS").read_text().split()[1::2]
    assert names == [fixture.sbom.name, fixture.image.tarball.name], names

    os.truncate(tarball, 1000)
    expect_failure(".tar.gz: FAILED", *verify, **options)
    (release / "SHA256SUMS").write_text(run("sha256sum", *names, **options))
    expect_failure("Verification failure", *verify, **options)
    run(DISTRIBUTION / "release/sign.sh", "../attacker.key", release, **options)
    expect_failure("Verification failure", *verify, **options)


@case
def release_rejects_a_bad_key_or_tag_before_building(fixture):
    encrypted, public = fixture.scratch / "encrypted.key", fixture.scratch / "public.key"
    new_key(encrypted, public)
    script, tag = DISTRIBUTION / "release.sh", fixture.image.tag.replace("orbitmq:", "v")
    expect_failure("pass --key FILE", script)
    expect_failure(f"use the tag {tag}", script, "--key", encrypted, "--tag", tag + "0")
    for key in (encrypted, public, fixture.scratch / "missing.key"):
        expect_failure("cannot sign with", script, "--key", key, "--tag", tag)


@case
def release_rejects_outdated_libraries(fixture):
    directory = fixture.scratch / "outdated"
    directory.mkdir()
    new_key(directory / "key", directory / "public")
    updates = "Inst zlib1g [1] (2 Debian [amd64])\nInst vim [1] (2 Debian [amd64])"
    # The failing Buildah stops the script if the check does not.
    for name, command in (("apt-get", f"echo '{updates}'"), ("buildah", "false")):
        (directory / name).write_text(f"#!/bin/sh\n{command}\n")
        (directory / name).chmod(0o755)
    variables = {"PATH": f"{directory}:{os.environ['PATH']}", "ORBITMQ_KEY_PASSPHRASE": "secret"}
    expect_failure("run: apt-get install zlib1g\n", DISTRIBUTION / "release.sh", "--key", directory / "key",
                   env=os.environ | variables)


@case
def packaged_chart_contains_the_linked_alert_rules(fixture):
    run("helm", "package", chart.CHART, "--destination", fixture.scratch)
    package = fixture.scratch / (fixture.image.tag.replace(":", "-") + ".tgz")
    rules = run("tar", "-xzOf", package, "orbitmq/alerts.yaml")
    assert rules == (DISTRIBUTION / "monitoring/alerts.yaml").read_text()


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
def both_dockerfiles_describe_the_same_image(_):
    from_source, released = ((path / "Dockerfile").read_text().partition("\nFROM scratch\n")[2]
                             for path in (DISTRIBUTION.parent, DISTRIBUTION / "container"))
    assert released and re.sub("--from=build (.*)/image/", r"\1", from_source) == released


@case
def image_without_access_control_shows_the_variable_to_add(fixture):
    image = fixture.image
    enter, _ = fixture.network.attach()
    for program in ((), ("mqnamesrv",)):
        expect_failure("-e ORBITMQ_SET_ALLOW_ANONYMOUS=true", *enter, *image.buildah, "run", "--isolation",
                       "chroot", image.container, "--", *image.config["Entrypoint"], *program)


@case
def image_serves_on_a_mapped_port(fixture):
    image = fixture.image
    assert image.config["User"] == "10001:10001" and not list(image.root.glob("**/bin/*sh"))
    enter, address = fixture.network.attach()
    # buildah does not pass signals on, so the broker is stopped by ending its PID namespace.
    server = subprocess.Popen(
        [*enter, "unshare", "--pid", "--fork", "--kill-child", "--mount-proc", *image.buildah, "run",
         "--isolation", "chroot", "--env", f"ORBITMQ_SET_BROKER_IP1={HOST}", "--env",
         "ORBITMQ_SET_ADVERTISED_PORT=30911", "--env", "ORBITMQ_SET_ALLOW_ANONYMOUS=true", image.container,
         "--", *image.config["Entrypoint"], "--namesrv-port", "9877"],
        stdin=subprocess.DEVNULL)
    ports = [PublishedPort((HOST, 30876), (address, 9877)), PublishedPort((HOST, 30911), (address, 10911))]
    try:
        until(lambda: server.poll() is not None or fetch(f"{address}:5557/readyz"), WAIT_SECONDS,
              "the broker is ready")
        client = Client(fixture.mqadmin(f"{HOST}:30876"))
        client.send()
        client.check_nothing_lost()
        assert "broker-a" in client.admin("clusterList"), "the broker's name must not be the host name"
        # The console listens only on the container's loopback address.
        connect = [*enter, "bash", "-c", ": </dev/tcp/127.0.0.1/8080"]
        until(lambda: subprocess.run(connect, check=False).returncode == 0, WAIT_SECONDS,
              "the console listens")
    finally:
        server.kill()
        server.wait()
        for port in ports:
            port.close()


def check_schema(schema, document):
    validator = jsonschema.Draft202012Validator(schema)
    validator.validate(document)
    assert not validator.is_valid(document | {"misspelt": 1}), "the schema accepts unknown keys"


@case
def files_match_their_schemas(fixture):
    schema = fixture.schema("check_jsonschema", "builtin_schemas/vendor/compose-spec.json")
    for name in ("compose.yaml", "compose.replicas.yaml", "compose.secured.yaml"):
        check_schema(schema, read_compose(name))
    groups = {"v1": "core.v1", "apps/v1": "apps.v1", "policy/v1": "policy.v1", "batch/v1": "batch.v1",
              "networking.k8s.io/v1": "networking.v1"}
    documents = [document for values in ({}, chart.CUSTOMIZED, chart.WITH_BUCKET)
                 for document in chart.render(values).values()]
    for version in ("1.28.0", "1.37.0"):
        schema = fixture.schema("kubernetes_validate",
                                f"kubernetes-json-schema/v{version}-local-strict/_definitions.json")
        for document in documents:
            kind = f"#/$defs/io.k8s.api.{groups[document['apiVersion']]}.{document['kind']}"
            check_schema({"$defs": schema["$defs"], "$ref": kind}, document)


def read_compose(name):
    return yaml.safe_load((DISTRIBUTION / "container" / name).read_text())


def visible_files(container, volume):
    """Returns the names of the volume's files whose contents the container has under /etc."""
    paths = pathlib.Path(f"/proc/{container.pid()}/root/etc").rglob("*")
    visible = {path.read_bytes() for path in paths if path.is_file()}
    return {path.name for path in volume.iterdir() if path.read_bytes() in visible}


@case
def production_settings_are_equal(_):
    """The chart and the secured Compose file have the broker options that initCluster generates."""
    template = (DISTRIBUTION / "cluster/all-brokers.conf").read_text()
    wanted = dict(re.findall(r"(?m)^(\w+)=(.*)$", template))
    del wanted["brokerClusterName"]
    values = yaml.safe_load((DISTRIBUTION / "helm/orbitmq/values.yaml").read_text())
    in_chart = {key: json.dumps(value).strip('"') for key, value in values["broker"]["options"].items()}
    assert in_chart == wanted, in_chart
    variables = {"ORBITMQ_SET_" + re.sub(r"(?<=[a-z])(?=[A-Z])", "_", key).upper(): value
                 for key, value in wanted.items()}
    replicas, secured = (read_compose(f"compose.{name}.yaml")["services"] for name in ("replicas", "secured"))
    for broker in ("broker-0", "broker-1", "broker-2"):
        environment = replicas[broker]["environment"] | secured[broker]["environment"]
        assert {name: environment.get(name) for name in variables} == variables, environment


def await_probes(container, pod):
    for probe in ("livenessProbe", "readinessProbe"):
        until(lambda: container.pid() and pod.passes(probe, container.address), WAIT_SECONDS,
              f"{pod.name} passes its {probe}")


@case
def chart_master_pod_is_replaced_without_a_failed_send(fixture):
    objects = chart.render({"broker": {"lingerSeconds": 2, "backup": {"claim": "backups"}}})

    def find(kind, name):
        return {"spec": {"volumeName": name}} if kind == "PersistentVolumeClaim" else objects[kind, name]

    *pods, backup = (Pod(manifest, find, fixture.scratch, fixture.image) for manifest in chart.pods(objects))
    assert len({pod.spec["securityContext"]["seLinuxOptions"]["level"] for pod in (pods[0], backup)}) == 1
    with fixture.running(pod.specs()[0] for pod in pods) as running:
        for container, pod in zip(running, pods):
            await_probes(container, pod)
        assert all(fetch(f"{server.address}:5557/metrics") for server in running[:6])
        brokers, hook = running[:3], pods[0].hook
        client = Client(running[3].exec_command(["mqadmin"]))
        client.admin("updateUser", "-c", "DefaultCluster", "-u", "admin", "-p", "changed-password")
        client.send_to_lite_topic()
        check_console_login(running[6].address, None, "changed-password")
        assert visible_files(running[6], pods[0].directory / "tls/..data") == {"ca.crt"}
        address = client.master(in_sync=3)
        master = next(pod for pod in brokers if pod.spec.dns_name.startswith(address.split(":")[0]))
        for slave in (pod for pod in brokers if pod is not master):
            assert "nothing to do" in run(*slave.exec_command(hook))
        client.admin("updateBrokerConfig", "-b", address, "-k", "fileReservedTime", "-v", "99")
        with client.sending():
            run(*master.exec_command(hook))
            assert client.master(in_sync=3) != address
            master.stop()
            client.master(in_sync=2)
            master.start()
            await_probes(master, pods[0])
            client.master(in_sync=3)
        client.check_nothing_lost()
        assert re.search(r"fileReservedTime\s*=\s*99", client.admin("getBrokerConfig", "-b", address))
        for step in backup.specs():
            with fixture.running([step]) as (container,):
                assert container.process.wait(WAIT_SECONDS) == 0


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

    def download():
        download_schemas(build / "schemas")
        chart.provide_helm(build / "helm")

    scratch = own_namespaces(build, download)
    return run_in_order(lambda _: [Fixture(build, scratch)], names=sys.argv[2:],
                        cases=[*CASES, *chart_cases.CASES, *runtime_cases.CASES])


if __name__ == "__main__":
    sys.exit(main())
