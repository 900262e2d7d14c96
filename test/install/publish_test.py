#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how a release is assembled and published, without compiling and without GitHub.

release.sh runs with stand-ins for the builds. The workflow's publishing step then runs with the real gh and
Buildah, against a model of GitHub's API and a real registry.

usage: publish_test.py [CASE...]    Needs root and a Debian mirror. The last line is `N passed, N failed`.
"""

import base64
import hashlib
import json
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import sys
import urllib.request

import yaml

sys.path[1:1] = [f"{sys.path[0]}/..", f"{sys.path[0]}/../../distribution/release"]

import sbom
from containers import DISTRIBUTION, expect_failure, run
from github_api import GitHub
from harness import case, run_in_order, until
from harness.downloads import DebianMirror
from toolchain import DEBIAN_CODENAME, DEBIAN_DISTRO

ROOT = DISTRIBUTION.parent
WORKFLOW = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())
REPOSITORY, USER, TOKEN = "Some-Owner/OrbitMQ", "Some-User", "the-token"
SOURCES = "orbitmq-1.2.3-lgpl-sources"
CHANGELOG = """# Changelog
## 1.2.30 (unreleased)
Later.
## 1.2.3 (2027-01-02)
### Fixed
See [a page](docs/README.md#top), [a section](#fixed) and [a site](https://example.org/).
## 1.2.2 (2027-01-01)
Earlier.
"""
# release.sh sources the first file, so its functions replace the programs.
STAND_INS = {
    "cmake/deps.sh": """
        ORBITMQ_BUILD_LIBRARIES=(zlib1g-dev)
        orbitmq_install_packages() { :; }; orbitmq_retry() { :; }; apt-get() { :; }; cmake() { :; }
        helm() { mkdir "$4" && echo chart >"$4/orbitmq-1.2.3.tgz"; }
        cpack() { mkdir "$4" && echo package >"$4/orbitmq-server_1.2.3_amd64.deb"; }""",
    "distribution/release/pack.py": """#!/bin/sh
        mkdir -p "$2/image-${1##*-}/rootfs" "$2/image-${1##*-}/state/orbitmq"
        echo "${1##*-}" >"$2/image-${1##*-}/rootfs/architecture"
        tar -czf "$2/orbitmq-1.2.3-linux-${1##*-}.tar.gz" cmake
        echo "$2/orbitmq-1.2.3-linux-${1##*-}.tar.gz" """,
    "distribution/release/smoke_test.sh": "#!/bin/sh\n",
    "distribution/release/windows_zip.py":
        '#!/bin/sh\necho zip >"$2/orbitmq-1.2.3-c-api-windows-amd64.zip"\n',
    "distribution/release/toolchain.py": f"#!/usr/bin/env python3\nDEBIAN_CODENAME = '{DEBIAN_CODENAME}'\n",
    "distribution/helm/orbitmq/Chart.yaml": "version: 1.2.3\nappVersion: 1.2.3\n",
    "CMakeLists.txt": "project(OrbitMQ VERSION 1.2.3 LANGUAGES CXX)\n",
    "CHANGELOG.md": CHANGELOG,
}


def write_sbom(path, *packages):
    components = [sbom.packaged_library(package, ["image"]) for package in packages]
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(sbom.document("1.2.3", 0, components))
    return path


def debian(name, version, **fields):
    record = {"Package": name, "Version": version, "Architecture": "amd64", **fields}
    return sbom.debian_package(record, None, DEBIAN_DISTRO)


class Fixture:
    """`tree` is a source tree with the stand-ins, and `release` has the files that release.sh made there."""

    def __init__(self, sandbox):
        self.work = pathlib.Path(sandbox.workdir)
        self.tree, self.release = self.work / "tree", self.work / "tree/build/dist/release"
        self.mirror = DebianMirror(self.work / "apt", DEBIAN_CODENAME)
        # They are only unpacked, because installing the registry would start a service.
        for package in ("docker-registry", "gh"):
            run("dpkg-deb", "--extract", self.download(package), self.work / "programs")
        self.versions = {source: run("dpkg-deb", "--field", self.download(package), "Version").strip()
                         for source, package in (("glibc", "libc6"), ("raft", "libraft-dev"))}
        self.write_tree()
        # The key signs the release, and is also the registry's TLS key.
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=registry", "-addext",
            "subjectAltName=IP:127.0.0.1", "-keyout", self.work / "key", "-out", self.work / "certificate")
        self.build = (self.tree / "distribution/release.sh", "--key", self.work / "key", "--tag", "v1.2.3")
        run(*self.build)

    def download(self, package):
        self.mirror.download(package, self.work / "download")
        return next(self.work.glob("download/*.deb"))

    def write_tree(self):
        for name in ("release", "container"):
            shutil.copytree(DISTRIBUTION / name, self.tree / "distribution" / name)
        shutil.copy(DISTRIBUTION / "release.sh", self.tree / "distribution")
        (self.tree / "test").symlink_to(ROOT / "test")
        for name, text in STAND_INS.items():
            (self.tree / name).parent.mkdir(parents=True, exist_ok=True)
            (self.tree / name).write_text(text)
        glibc, raft = self.versions.values()
        # Each SBOM has an LGPL library that the other lacks. Debian adds "+b1" when it rebuilds a package.
        write_sbom(self.tree / "build/dist/orbitmq-1.2.3-linux-amd64.cdx.json", debian("raft", raft),
                   debian("zlib", "1"), sbom.Package("libstdcxx", "1", "gcc", "pkg:conda/libstdcxx@1", None))
        write_sbom(self.tree / "build/dist/orbitmq-1.2.3-linux-arm64.cdx.json",
                   debian("libc6", f"{glibc}+b1", Source=f"glibc ({glibc})"))


class Site:
    """An empty GitHub repository, and an empty registry that requires the workflow's token."""

    def __init__(self, fixture):
        self.fixture, self.directory = fixture, fixture.work / "site"

    def __enter__(self):
        self.directory.mkdir()
        hashed = run("perl", "-e", "print crypt($ARGV[0], $ARGV[1])", TOKEN, "$2b$04$" + "." * 22)
        (self.directory / "users").write_text(f"{USER}:{hashed}\n")
        self.tls = {name: str(self.fixture.work / name) for name in ("certificate", "key")}
        (self.directory / "registry.yaml").write_text(yaml.safe_dump({
            "version": 0.1, "http": {"addr": "127.0.0.1:0", "tls": self.tls},
            "storage": {"filesystem": {"rootdirectory": f"{self.directory}/images"}},
            "auth": {"htpasswd": {"realm": "test", "path": f"{self.directory}/users"}}}))
        log = self.directory / "registry.log"
        with log.open("w") as file:
            self.process = subprocess.Popen([self.fixture.work / "programs/usr/bin/docker-registry", "serve",
                                             self.directory / "registry.yaml"], stdout=file, stderr=file)
        self.registry = until(lambda: re.search(r"listening on ([\d.:]+)", log.read_text()), 30,
                              "the registry listens")[1]
        self.github = GitHub(REPOSITORY, "v1.2.3", TOKEN)
        self.files = shutil.copytree(self.fixture.release, self.directory / "files")
        return self

    def __exit__(self, *_):
        self.github.close()
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory)

    def publish(self, error=None, **variables):
        """Runs the workflow's last two steps, of which the first downloads the files."""
        download, publish = WORKFLOW["jobs"]["publish"]["steps"][-2:]
        link = self.fixture.tree / download["with"]["path"]
        link.unlink(missing_ok=True)
        link.symlink_to(self.files)
        given = {name: text.replace("${{ github.token }}", TOKEN) for name, text in publish["env"].items()}
        options = {"cwd": self.fixture.tree, "env": given | self.github.variables | {
            "PATH": f"{os.environ['PATH']}:{self.fixture.work}/programs/usr/bin", "HOME": str(self.directory),
            "REGISTRY": self.registry, "SSL_CERT_FILE": self.tls["certificate"],
            "GITHUB_REPOSITORY": REPOSITORY, "GITHUB_REF_NAME": "v1.2.3", "GITHUB_ACTOR": USER,
            "GITHUB_SERVER_URL": "https://example.com", **variables}}
        if error:
            expect_failure(error, "sh", "-ec", publish["run"], **options)
        else:
            run("sh", "-ec", publish["run"], **options)

    def pull(self, path):
        kinds = (f"application/vnd.docker.distribution.manifest{kind}.v2+json" for kind in ("", ".list"))
        request = urllib.request.Request(
            f"https://{self.registry}/v2/some-owner/orbitmq/{path}", headers={
                "Accept": ", ".join(kinds),
                "Authorization": "Basic " + base64.b64encode(f"{USER}:{TOKEN}".encode()).decode()})
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.tls["certificate"]))
        with urllib.request.build_opener(urllib.request.ProxyHandler({}), tls).open(request) as response:
            return json.load(response)

    def check_complete(self):
        release, = self.github.releases
        assert (release["tag_name"], release["name"], release["draft"]) == ("v1.2.3", "OrbitMQ 1.2.3", False)
        assert self.github.files == {path.name: path.read_bytes() for path in self.files.iterdir()}
        images = self.pull("manifests/1.2.3")["manifests"]
        assert [image["platform"]["architecture"] for image in images] == ["amd64", "arm64"], images
        for image in images:
            digest = self.pull(f"manifests/{image['digest']}")["config"]["digest"]
            pushed = self.pull(f"blobs/{digest}")
            archive = self.files / f"orbitmq-1.2.3-image-{image['platform']['architecture']}.tar"
            signed = json.loads(run("tar", "-xOf", archive, digest.removeprefix("sha256:") + ".json"))
            assert pushed == signed and pushed["config"]["Healthcheck"], pushed

    def rebuild(self):
        (self.files / "orbitmq-server_1.2.3_amd64.deb").write_text("another build")
        run(DISTRIBUTION / "release/sign.sh", self.fixture.work / "key", self.files)


@case
def signed_checksums_cover_the_sources_of_the_bundled_versions(fixture):
    archive = fixture.release / f"{SOURCES}.tar"
    line = f"{hashlib.sha256(archive.read_bytes()).hexdigest()}  {archive.name}\n"
    assert line in (fixture.release / "SHA256SUMS").read_text()
    run("tar", "-xf", archive, "-C", fixture.work)
    found = {}
    for description in fixture.work.glob(f"{SOURCES}/*/*.dsc"):
        fields = dict(re.findall(r"(?m)^(Source|Version): (\S+)$", description.read_text()))
        found[fields["Source"]] = fields["Version"]
        sums = re.findall(r"(?m)^ (\w{64}) \d+ (\S+)$", description.read_text())
        run("sha256sum", "--check", input="".join(f"{digest}  {name}\n" for digest, name in sums),
            cwd=description.parent)
    assert found == fixture.versions, found


@case
def missing_sources_stop_the_release(fixture):
    for message, package in (
            ("cannot download the source of raft 0.0-1", debian("raft", "0.0-1")),
            ("licence of unlisted is unknown", debian("unlisted", "1")),
            ("not from Debian", sbom.Package("sysroot", "2.28", "glibc", "pkg:conda/sysroot@2.28", None))):
        expect_failure(message, DISTRIBUTION / "release/sources.py", fixture.work / "missing.tar",
                       write_sbom(fixture.work / "missing.json", package))
        assert not (fixture.work / "missing.tar").exists()


@case
def tag_needs_a_dated_changelog_section(fixture):
    changelog = fixture.tree / "CHANGELOG.md"
    changelog.write_text(CHANGELOG.replace("2027-01-02", "unreleased"))
    try:
        expect_failure("## 1.2.3 (YYYY-MM-DD)", *fixture.build)
    finally:
        changelog.write_text(CHANGELOG)


@case
def no_job_can_both_sign_and_publish(_):
    build, publish = WORKFLOW["jobs"]["artifacts"], WORKFLOW["jobs"]["publish"]
    assert build.get("permissions", WORKFLOW["permissions"]) == {"contents": "read"}
    assert publish["permissions"] == {"contents": "write", "packages": "write"}
    assert "environment" not in publish and "secrets." not in json.dumps(publish)
    assert publish["needs"] == "artifacts"
    assert publish["steps"][-2]["with"]["name"] == build["steps"][-1]["with"]["name"]


@case
def release_has_the_files_the_image_and_the_notes(fixture):
    with Site(fixture) as site:
        site.publish()
        site.check_complete()
        introduction, _, section = site.github.releases[0]["body"].partition("\n\n")
        assert f"`{site.registry}/some-owner/orbitmq:1.2.3`" in introduction, introduction
        assert f"`{SOURCES}.tar`" in introduction, introduction
        tree = f"https://example.com/{REPOSITORY}/blob/v1.2.3"
        assert section == (f"### Fixed\nSee [a page]({tree}/docs/README.md#top), [a section]({tree}/"
                           "CHANGELOG.md#fixed) and [a site](https://example.org/).\n"), section


@case
def rerun_completes_an_interrupted_release(fixture):
    with Site(fixture) as site:
        site.publish("RELEASE_REGISTRY", REGISTRY="")
        site.publish("login", GITHUB_ACTOR="unknown")
        assert site.github.releases[0]["draft"] and site.github.files
        site.github.rejects = lambda method, path, body: method == "PATCH" and b'"draft":false' in body
        site.publish("--draft=false exited")
        site.github.rejects = lambda *_: False
        site.rebuild()
        site.publish()
        site.check_complete()


@case
def rerun_leaves_a_published_release_unchanged(fixture):
    with Site(fixture) as site:
        site.publish()
        published = dict(site.github.files)
        site.rebuild()
        site.publish(REGISTRY="unreachable.invalid")
        site.github.rejects = lambda method, path, body: method == "GET" and path.endswith("/releases")
        site.publish("gh api")
        assert site.github.files == published and len(site.github.releases) == 1


@case
def release_that_was_created_by_hand_is_completed(fixture):
    with Site(fixture) as site:
        site.github.create({"tag_name": "v1.2.3", "draft": False})
        site.publish("RELEASE_REGISTRY", REGISTRY="")
        site.publish("login", GITHUB_ACTOR="unknown")
        site.publish()
        site.check_complete()


@case
def corrupt_file_is_not_published(fixture):
    with Site(fixture) as site:
        os.truncate(site.files / f"{SOURCES}.tar", 1000)
        site.publish(f"{SOURCES}.tar: FAILED")
        assert not site.github.releases and not (site.directory / "images").exists()


if __name__ == "__main__":
    sys.exit(run_in_order(lambda sandbox: [Fixture(sandbox)], names=sys.argv[1:]))
