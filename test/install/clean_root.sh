#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs the Debian packages of a build tree into a minimal Debian (debootstrap), lets apt resolve their
# dependencies, and exercises the servers, tools, library and headers. Requires root, debootstrap and a
# Debian mirror, and takes minutes, so it is run by hand and not by ./test.sh.
# usage: clean_root.sh BUILD_DIR
set -euo pipefail

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
source=$(cd "$here/../.." && pwd)
# shellcheck source=test/install/debian_root.sh
. "$here/debian_root.sh"
if [ "${1:?BUILD_DIR is missing}" != --apart ]; then
  build=$(cd "$1" && pwd)
  apart "$build" "$0" --apart "$build"
  exit
fi
build=$2
scratch=$3
root=$scratch/root
# shellcheck source=test/install/checks.sh
. "$here/checks.sh"

install_packages() {
  (cd "$build" && cpack -G DEB -B "$scratch/debs")
  mkdir "$root/packages"
  cp "$scratch"/debs/*.deb "$root/packages/"
  inside "$root" apt-get update
  inside "$root" sh -c 'apt-get install -y --no-install-recommends /packages/*.deb'
}

messages_round_trip() {
  local namesrv
  inside "$root" mqcluster start standalone --dir /srv/cluster || return 1
  namesrv=$(inside "$root" mqcluster status standalone --dir /srv/cluster --json |
    sed 's/.*"namesrvAddr":"\([^"]*\)".*/\1/')
  inside "$root" mqadmin clusterList -n "$namesrv" | grep DefaultCluster || return 1
  inside "$root" mqadmin updateTopic -n "$namesrv" -c DefaultCluster -t clean || return 1
  printf 'first\nsecond\n' | inside "$root" mqadmin produce -n "$namesrv" -t clean || return 1
  inside "$root" mqadmin consume -n "$namesrv" -t clean -e -f '%b\n' | sort | xargs |
    grep -x 'first second' || return 1
  inside "$root" mqperf --mode e2e --rate 200 --seconds 1 --namesrv "$namesrv"
}

application_builds() {
  inside "$root" apt-get install -y --no-install-recommends g++ pkg-config || return 1
  cp "$source/example/order_service.cc" "$root/srv/" || return 1
  # shellcheck disable=SC2016 # Expanded inside the chroot.
  inside "$root" sh -c 'cd /srv && runtime=$(echo /usr/lib/liborbitmq[0-9]*) &&
    g++ -std=c++20 order_service.cc -o service $(pkg-config --cflags --libs orbitmq-client) \
      $runtime/libstdc++.so.6 -Wl,-rpath,$runtime && ldd -r service >loaded 2>&1 &&
    ! grep -E "not found|undefined" loaded'
}

cluster_stops() {
  inside "$root" mqcluster stop standalone --dir /srv/cluster
}

store_is_intact() {
  inside "$root" mqstore verify /srv/cluster/broker-a/data ||
    inside "$root" sh -c 'mqstore verify /srv/cluster/*/data'
}

purge_removes_everything() {
  inside "$root" apt-get purge -y orbitmq-server orbitmq-tools 'liborbitmq*' || return 1
  [ -z "$(find "$root/usr" "$root/etc" -name '*orbitmq*')" ]
}

check "bootstrap a minimal Debian" empty_debian "$root"
check "apt installs the packages and their dependencies" install_packages
check "messages are sent and consumed" messages_round_trip
check "an application builds against the SDK" application_builds
check "the cluster stops" cluster_stops
check "the store is intact" store_is_intact
check "purge removes everything" purge_removes_everything
finish
