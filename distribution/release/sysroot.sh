#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Unpacks the libraries that the build needs, for another architecture, into a directory. apt runs with its
# own state directory, so the host's package database does not change and root is not needed. Delete the
# directory to pick up newer packages.
# usage: sysroot.sh ARCHITECTURE ABSOLUTE_DIRECTORY
set -euo pipefail

# shellcheck source=cmake/deps.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../cmake/deps.sh"

architecture=$1
root=$2
packages=("${ORBITMQ_BUILD_LIBRARIES[@]}" libc6-dev libstdc++6 ca-certificates)
fields=(Package Version Source Architecture)
[ "$(cat "$root/.complete" 2>/dev/null)" != "${packages[*]} ${fields[*]}" ] || exit 0

state=$root/.apt
database=$root/var/lib/dpkg
rm -rf "$state" "$database" "${root:?}/usr"
mkdir -p "$state/lists/partial" "$state/archives/partial" "$database/info" "$root/usr/lib"
ln -sfn usr/lib "$root/lib"
: >"$database/status"

private_apt() {
  orbitmq_retry 3 apt-get -q -y -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" \
    -o "Dir::State=$state" -o "Dir::State::status=$database/status" -o "Dir::Cache=$state" \
    -o "APT::Sandbox::User=$(id -un)" "$@" </dev/null
}
private_apt update
private_apt install --download-only --no-install-recommends "${packages[@]}"

# pack.py reads the status file and the file lists to find each library's licence.
for package in "$state"/archives/*.deb; do
  dpkg-deb --fsys-tarfile "$package" | tar -xv --keep-directory-symlink --no-same-owner -C "$root" |
    sed 's/^\.//' >"$database/info/$(dpkg-deb -f "$package" Package).list"
  { dpkg-deb -f "$package" "${fields[@]}" && echo; } >>"$database/status"
done

# An absolute link would lead to the host's files.
find "$root/usr" -type l -lname '/*' | while read -r link; do
  ln -sfnr "$root$(readlink "$link")" "$link"
done
rm -rf "$state"
echo "${packages[*]} ${fields[*]}" >"$root/.complete"
