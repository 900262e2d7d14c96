#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the image orbitmq:VERSION from a context that pack.py wrote, as an archive for `docker load`. It
# needs no container engine, and no emulator because the Dockerfile runs nothing.
# usage: image.sh CONTEXT ARCHITECTURE VERSION ARCHIVE
set -euo pipefail

context=$1
architecture=$2
version=$3
archive=$4

storage=$(mktemp -d)
trap 'rm -rf "$storage"' EXIT
# The OCI format has no health checks.
buildah --storage-driver vfs --root "$storage/root" --runroot "$storage/run" bud --quiet --isolation chroot \
  --format docker --platform "linux/$architecture" ${SOURCE_DATE_EPOCH:+--timestamp "$SOURCE_DATE_EPOCH"} \
  --label "org.opencontainers.image.version=$version" \
  -f "$(realpath "$(dirname "${BASH_SOURCE[0]}")/../container/Dockerfile")" \
  -t "docker-archive:$storage/image.tar:orbitmq:$version" "$context" >/dev/null
mv "$storage/image.tar" "$archive"
