#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Publishes the files of distribution/release.sh as a GitHub release, and pushes their images as one.

It takes the repository, the tag and the user from the variables of GitHub Actions, and the token from
GH_TOKEN. Another run completes an interrupted one, and leaves a complete release unchanged.
"""

import argparse
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

CHANGELOG = pathlib.Path(__file__).resolve().parents[2] / "CHANGELOG.md"
ARCHITECTURES = ("amd64", "arm64")
SIGNATURE = "SHA256SUMS.sig"


def run(*command, **options):
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False, **options)
    if result.returncode != 0:
        sys.exit(f"{result.stdout}error: {' '.join(map(str, command))} exited with {result.returncode}")
    return result.stdout


def release_notes(version, image, tree_url):
    section = re.search(rf"^## {re.escape(version)} [^\n]*\n(.*?)(?=^## |\Z)", CHANGELOG.read_text(),
                        re.M | re.S)
    if not section:
        sys.exit(f"error: {CHANGELOG.name} has no section for {version}")
    text = (f"The container image is `{image}`. `orbitmq-{version}-lgpl-sources.tar` has the sources of the "
            "LGPL libraries in the image and the tarballs. "
            "[Verify the files](docs/getting-started/install.md#verify-the-files) before you install them."
            f"\n\n{section[1].strip()}\n")
    # The release's page is outside the source tree, so relative links need the address of the tagged tree.
    text = text.replace("](#", f"]({CHANGELOG.name}#")
    return re.sub(r"\]\((?!\w+:)", f"]({tree_url}/", text)


def find_release(repository, tag):
    """Returns None if there is none. Unlike `gh release view`, this distinguishes that from an error."""
    found = run("gh", "api", "--paginate", f"repos/{repository}/releases", "--jq",
                f".[] | select(.tag_name == {json.dumps(tag)}) | {{draft, files: [.assets[].name]}}")
    return json.loads(found.splitlines()[0]) if found else None


def push_image(archives, registry, image):
    with tempfile.TemporaryDirectory() as scratch:
        buildah = ("buildah", "--storage-driver", "vfs", "--root", f"{scratch}/root", "--runroot",
                   f"{scratch}/run")
        credentials = f"--authfile={scratch}/auth.json"
        run(*buildah, "login", credentials, "--username", os.environ["GITHUB_ACTOR"], "--password-stdin",
            registry, input=os.environ["GH_TOKEN"])
        run(*buildah, "manifest", "create", "release")
        for archive in archives:
            run(*buildah, "manifest", "add", "release", f"docker-archive:{archive}")
        # The OCI format has no health checks.
        run(*buildah, "manifest", "push", credentials, "--all", "--format", "v2s2", "release",
            f"docker://{image}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=pathlib.Path, help="the signed files")
    parser.add_argument("registry", help="the host of the container registry")
    args = parser.parse_args()
    directory = args.directory.resolve()
    repository, tag = os.environ["GITHUB_REPOSITORY"], os.environ["GITHUB_REF_NAME"]
    version = tag.removeprefix("v")
    # GitHub allows upper-case letters in a repository's name, but an image's name must not have any.
    image = f"{args.registry}/{repository.lower()}:{version}"
    notes = release_notes(version, image, f"{os.environ['GITHUB_SERVER_URL']}/{repository}/blob/{tag}")
    run("sha256sum", "--check", "--strict", "--quiet", "SHA256SUMS", cwd=directory)
    files = [*(directory / "SHA256SUMS").read_text().split()[1::2], "SHA256SUMS"]

    def gh_release(command, *arguments, **options):
        run("gh", "release", command, tag, "--repo", repository, *arguments, cwd=directory, **options)

    release = find_release(repository, tag)
    if not release:
        gh_release("create", "--draft", "--verify-tag")
    elif not release["draft"] and SIGNATURE in release["files"]:
        # Another build has other checksums, and users may have recorded the published ones.
        print(f"{tag} is already published, and stays unchanged")
        return
    gh_release("upload", "--clobber", *files)
    push_image([directory / f"orbitmq-{version}-image-{name}.tar" for name in ARCHITECTURES], args.registry,
               image)
    # The signature comes last, because a release that was created on GitHub's site may not be a draft.
    gh_release("edit", "--title", f"OrbitMQ {version}", "--notes-file", "-", input=notes)
    gh_release("upload", "--clobber", SIGNATURE)
    gh_release("edit", "--draft=false")
    print(f"Published {tag} and {image}")


if __name__ == "__main__":
    main()
