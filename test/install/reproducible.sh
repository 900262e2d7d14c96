#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the tarball here and in a clone, and requires identical files. The clone has another path, umask,
# time zone and locale, and no compiler cache. After a failure it is kept for comparison.
set -euo pipefail
cd -P "$(dirname "${BASH_SOURCE[0]}")/../.."

changes=$(git status --short)
if [ -n "$changes" ]; then
  printf 'error: the clone would lack these changes; commit or remove them:\n%s\n' "$changes" >&2
  exit 1
fi
work=$PWD/build/reproducible
rm -rf "$work"
mkdir -p "$work"/{first,second}
(umask 077 && git clone -q . "$work/clone")

TZ=UTC LC_ALL=C distribution/release.sh --tarball-only
(umask 077 && TZ=UTC-14 LC_ALL=C.UTF-8 CCACHE_DISABLE=1 "$work/clone/distribution/release.sh" --tarball-only)

second=$(echo "$work"/clone/build/dist/*.tar.gz)
first=build/dist/${second##*/}
sha256sum "$first" "$second"
if ! cmp "$first" "$second"; then
  tar -xzf "$first" -C "$work/first"
  tar -xzf "$second" -C "$work/second"
  diff -rq --no-dereference "$work/first" "$work/second" || true
  echo "error: the tarballs differ; they are unpacked in $work" >&2
  exit 1
fi
diff "${first%.tar.gz}.cdx.json" "${second%.tar.gz}.cdx.json"
rm -rf "$work"
echo "The two builds are identical."
