#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The first command on a machine that has nothing: makes a Debian with nothing else in it, clones the commit
# into it, and does there what README.md says, block by block (readme_blocks.py), ./quickstart.sh first. Uses
# this machine's compiler cache if there is one. Needs root, debootstrap and a Debian mirror.
# With --core-suite, it runs ./test.sh there instead.
# usage: bare_debian.sh [--core-suite] BUILD_DIR [SUITE]     SUITE: bookworm (the default), trixie
set -euo pipefail

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
source=$(cd "$here/../.." && pwd)
# shellcheck source=test/install/debian_root.sh
. "$here/debian_root.sh"
mode=()
if [ "${1-}" = --core-suite ]; then
  mode=("$1")
  shift
fi
if [ "${1:?BUILD_DIR is missing}" != --apart ]; then
  apart "$(cd "$1" && pwd)" "$0" "${mode[@]}" --apart "${2:-bookworm}"
  exit
fi
suite=$2
root=$3/root

# The folder has the same name in there, so that what was compiled here is found in the compiler's cache.
clone() {
  [ -z "$(git -C "$source" status --porcelain)" ] ||
    echo "warning: changes that are not committed are not tried" >&2
  git clone -q "$source" "$root$source"
}

share_compiler_cache() {
  local folder
  command -v ccache >/dev/null || return 0
  folder=$(ccache --get-config cache_dir)
  [ -d "$folder" ] || return 0
  mkdir -p "$root/root/.cache/ccache" "$root/root/.config/ccache"
  mount --bind "$folder" "$root/root/.cache/ccache"
  ccache --show-config | sed -n '/^(default)/d; / cache_dir = /d; s/^([^)]*) //p' \
    >"$root/root/.config/ccache/ccache.conf"
  # Each run installs GCC again, which changes the time of its files.
  echo 'compiler_check = %compiler% -dumpfullversion' >>"$root/root/.config/ccache/ccache.conf"
  # Every source includes the C library's headers, so with a later update of them nothing is found in the
  # cache. If the mirror no longer has this machine's version, apt takes the newest.
  dpkg-query -W -f "Package: src:\${source:Package}\nPin: version \${Version}\nPin-Priority: 990\n\n" \
    libc6-dev >"$root/etc/apt/preferences.d/as-outside"
}

# A mirror of PyPI or conda-forge may use a private CA, and installing ca-certificates rewrites the bundle.
share_private_authorities() {
  local folder=/usr/local/share/ca-certificates
  [ ! -d "$folder" ] || cp -rLT "$folder" "$root$folder"
}

# The tests need what a booted system or a container engine provides, but no package does.
provide_system_files() {
  mount --rbind /dev "$root/dev"
  mount --rbind /sys "$root/sys"
  echo "127.0.0.1 localhost" >"$root/etc/hosts"
}

echo "Making a Debian ($suite) with nothing else"
empty_debian "$root" "$suite"
mount --rbind "$root" "$root" # In a chroot, `unshare --mount` requires the root to be a mount point.
clone
share_compiler_cache
share_private_authorities
# With the same warning flags as outside, because the compiler cache would find nothing otherwise.
enter=(chroot "$root" "${clean_environment[@]}" "ORBITMQ_WERROR=${ORBITMQ_WERROR:-}")
if [ "${#mode[@]}" -eq 0 ]; then
  python3 "$here/readme_blocks.py" "${enter[@]}"
else
  provide_system_files
  "${enter[@]}" "$source/test.sh"
fi
