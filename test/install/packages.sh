#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the Debian packages of a build tree, installs them with dpkg into an empty directory with its own
# package database, exercises them, and checks the systemd units. Nothing outside that directory changes.
# usage: packages.sh CPACK BUILD_DIR
set -euo pipefail

cpack=$1
build=$(cd "$2" && pwd)
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
scratch=$(mktemp -d "$build/packages-test.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
root=$scratch/root
# shellcheck source=test/install/checks.sh
. "$here/checks.sh"

build_packages() {
  "$cpack" -G DEB --config "$build/CPackConfig.cmake" -B "$scratch/debs"
}

dpkg_in_root() {
  dpkg --root="$root" --force-not-root --force-depends --force-script-chrootless "$@"
}

install_all() {
  mkdir -p "$root/var/lib/dpkg/updates" "$root/var/lib/dpkg/info"
  : >"$root/var/lib/dpkg/status"
  dpkg_in_root --log="$scratch/dpkg.log" -i "$scratch"/debs/*.deb || return 1
  grep -q "code from libprotozero-dev" "$root/usr/share/doc/orbitmq-server/copyright"
}

# Every declared dependency must be installed on this machine, where the binaries are known to run.
dependencies_are_installed() {
  local package
  for package in "$scratch"/debs/*.deb; do
    [[ $package == */liborbitmq-dev_* ]] ||
      dpkg-checkbuilddeps -I -d "$(dpkg-deb -f "$package" Depends)" /dev/null || return 1
  done
  dpkg-deb -f "$scratch"/debs/orbitmq-server_*.deb Depends | grep -q libevent || return 1
  dpkg-deb -f "$scratch"/debs/orbitmq-server_*.deb Depends | grep -q libraft || return 1
  dpkg-deb -f "$scratch"/debs/orbitmq-tools_*.deb Depends | grep -q libyaml-cpp || return 1
  ! dpkg-deb -f "$scratch"/debs/liborbitmq[0-9]*.deb Depends | grep -e libraft -e libyaml-cpp
}

library_can_coexist_with_other_releases() {
  local abi package
  abi=$(readlink "$root/usr/lib/liborbitmq.so" | sed 's/^liborbitmq\.so\.//')
  package=$(echo "$scratch/debs/liborbitmq${abi}_"*.deb)
  dpkg-deb -I "$package" shlibs | grep -F "liborbitmq $abi liborbitmq$abi (>= " || return 1
  dpkg-deb -f "$scratch"/debs/liborbitmq-dev_*.deb Depends | grep -F "liborbitmq$abi (= " || return 1
  ! dpkg-deb --fsys-tarfile "$package" | tar -t | grep -v '/$' | grep -vF "$abi"
}

has_files() {
  local path
  for path in "$@"; do [ -e "$root/$path" ] || { echo "missing: $path"; return 1; }; done
}

# The programs run where only Debian's C++ runtime is installed, because they load that of their own package.
has_own_runtime() {
  local package=$1 program soname
  for program in "${@:2}"; do
    "$here/stock_runtime.sh" "$root/usr/bin/$program" --version || return 1
    for soname in libstdc++.so.6 libgcc_s.so.1; do
      ldd "$root/usr/bin/$program" | grep -F "=> $root/usr/bin/../lib/$package/$soname " || return 1
    done
  done
}

runtimes_have_notices() {
  local runtime package
  for runtime in "$root"/usr/lib/*/libstdc++.so.6 "$root"/usr/lib/*/libgcc_s.so.1; do
    package=$(basename "$(dirname "$runtime")")
    grep -F "contains ${runtime##*/} from pkg:" "$root/usr/share/doc/$package/copyright" || return 1
    grep -i "RUNTIME LIBRARY EXCEPTION" "$root/usr/share/doc/$package/copyright" || return 1
  done
}

libraries_use_the_runtime_of_their_process() {
  readelf --dynamic "$root"/usr/lib/lib*.so >"$scratch/dynamic" && ! grep -E 'R(UN)?PATH' "$scratch/dynamic"
}

# Runs the command of docs/getting-started/install.md with Debian's compiler. A scratch root needs other paths
# than /usr.
application_links_the_packaged_runtime() {
  local command
  command=$(sed -n '/^RUNTIME=\/usr/,/^```/p' "$here/../../docs/getting-started/install.md" | grep -v '^```')
  cp "$here/consumer/own_names.cc" "$scratch/app.cc" || return 1
  (cd "$scratch" && PKG_CONFIG_PATH=$root/usr/lib/pkgconfig "$here/stock_runtime.sh" \
    sh -exc "${command/=\/usr/=$root/usr}") || return 1
  "$here/stock_runtime.sh" env "LD_LIBRARY_PATH=$root/usr/lib" "$scratch/app"
}

python_loads_the_c_api() {
  "$here/stock_runtime.sh" env "LD_LIBRARY_PATH=$root/usr/lib/liborbitmq-rocketmq" \
    python3 -c "import ctypes; ctypes.CDLL('$root/usr/lib/librocketmq.so')"
}

serves() {
  local namesrv
  "$root/usr/bin/mqcluster" start standalone --dir "$scratch/cluster" || return 1
  namesrv=$("$root/usr/bin/mqcluster" status standalone --dir "$scratch/cluster" --json |
    sed 's/.*"namesrvAddr":"\([^"]*\)".*/\1/')
  "$root/usr/bin/mqadmin" clusterList -n "$namesrv" | grep DefaultCluster || return 1
  "$root/usr/bin/mqperf" --mode e2e --rate 200 --seconds 1 --namesrv "$namesrv"
}

configuration_is_preserved() {
  echo "brokerName=mine" >"$root/etc/orbitmq/broker-a.conf"
  dpkg_in_root --log="$scratch/dpkg.log" -i "$scratch"/debs/orbitmq-server_*.deb
  [ "$(cat "$root/etc/orbitmq/broker-a.conf")" = "brokerName=mine" ]
}

purge_keeps_only_the_operators_files() {
  local packages key=$root/etc/orbitmq/cluster.key
  echo secret >"$key"
  mapfile -t packages < <(dpkg_in_root --get-selections | cut -f1)
  dpkg_in_root --log="$scratch/dpkg.log" --purge "${packages[@]}" || return 1
  [ "$(find "$root/usr" "$root/etc" -type f 2>/dev/null)" = "$key" ]
}

# systemd_calls SCRIPT ARG...: prints the systemd commands that a maintainer script of the server package
# runs, on a machine with a running systemd (or without, if MACHINE=bare). The fake commands fail, which must
# not abort a removal. Uses a mount namespace to hide the host's /etc and /run.
systemd_calls() {
  local script=$1 name
  shift
  mkdir -p "$scratch/control" "$scratch/fake"
  dpkg-deb -e "$scratch"/debs/orbitmq-server_*.deb "$scratch/control"
  for name in systemctl systemd-sysusers deb-systemd-invoke; do
    printf '#!/bin/sh\necho "%s $*" >>"%s"\nexit 1\n' "$name" "$scratch/calls" >"$scratch/fake/$name"
    chmod +x "$scratch/fake/$name"
  done
  : >"$scratch/calls"
  # shellcheck disable=SC2016 # Expanded by the inner shell.
  unshare --mount sh -c '
    set -e
    mount -t tmpfs none /run
    [ "$1" = bare ] || mkdir -p /run/systemd/system
    mount --bind "$2" /etc
    PATH=$3:$PATH
    shift 3
    exec "$@"
  ' script "${MACHINE:-systemd}" "$root/etc" "$scratch/fake" "$scratch/control/$script" "$@" || return 1
  cat "$scratch/calls"
}

# test/distribution/restart_check_test.py has services that are running.
upgrade_looks_for_services() {
  local units="orbitmq-namesrv.service orbitmq-controller.service orbitmq-broker@*.service"
  [ "$(systemd_calls postinst configure 0.0.9)" = "systemd-sysusers orbitmq.conf
systemctl --system daemon-reload
systemctl list-units --plain --no-legend --state=active,activating $units" ]
}

installation_starts_nothing() {
  [ "$(systemd_calls postinst configure '')" = "systemd-sysusers orbitmq.conf
systemctl --system daemon-reload" ]
}

removal_stops_and_disables() {
  [ "$(systemd_calls prerm remove)" = \
    "deb-systemd-invoke stop orbitmq-namesrv.service orbitmq-controller.service orbitmq-broker@*.service \
orbitmq-mirror@*.service
systemctl --no-reload disable orbitmq-namesrv.service orbitmq-controller.service orbitmq-broker@.service \
orbitmq-mirror@.service" ] ||
    return 1
  [ "$(systemd_calls postrm remove)" = "systemctl --system daemon-reload" ] || return 1
  [ -z "$(systemd_calls prerm upgrade 9.9)" ]
}

# Creates the links as an administrator would, with systemctl, which needs no running systemd for this.
removal_leaves_no_links() {
  systemctl --root="$root" enable orbitmq-{namesrv,controller,broker@broker-a,broker@broker-b}.service ||
    return 1
  [ "$(find "$root/etc/systemd" -type l | wc -l)" -eq 4 ] || return 1
  systemd_calls prerm remove | sed -n 's/^systemctl //p' | xargs systemctl --root="$root" || return 1
  [ "$(find "$root/etc/systemd" -type l | wc -l)" -eq 0 ]
}

scripts_work_without_systemd() {
  local script
  for script in "postinst configure 0.0.9" "prerm remove" "postrm remove"; do
    # shellcheck disable=SC2086 # Split into the script name and its arguments.
    MACHINE=bare systemd_calls $script >"$scratch/called" || return 1
    ! grep -E 'daemon-reload|deb-systemd-invoke' "$scratch/called" || return 1
  done
}

# Apart from the servers, the units run only commands that every Debian system has.
reloading_needs_no_package() {
  ! grep -E '^Exec(Reload|Stop|StartP)[a-zA-Z]*=' "$root"/usr/lib/systemd/system/*.service |
    grep -v '=sh -c "kill ' || return 1
  [ "$(dpkg-deb -f "$scratch"/debs/orbitmq-server_*.deb Recommends)" = "orbitmq-tools, ca-certificates" ]
}

# systemd looks up the units' binaries in the system PATH, so this check substitutes absolute paths.
units_are_valid() {
  local unit
  mkdir -p "$scratch/units"
  for unit in "$root"/usr/lib/systemd/system/*.service; do
    sed "s#^ExecStart=mq#ExecStart=$root/usr/bin/mq#" "$unit" >"$scratch/units/$(basename "$unit")"
  done
  # A recovery that systemd interrupts would start over.
  grep -qx TimeoutStartSec=infinity "$scratch/units/orbitmq-broker@.service" || return 1
  grep -q '^SystemCallFilter=.* mincore' "$scratch/units/orbitmq-broker@.service" || return 1
  cp "$scratch/units/orbitmq-broker@.service" "$scratch/units/orbitmq-broker@broker-a.service"
  systemd-analyze verify --man=no --recursive-errors=no "$scratch/units/orbitmq-namesrv.service" \
    "$scratch/units/orbitmq-controller.service" "$scratch/units/orbitmq-broker@broker-a.service"
}

units_are_hardened() {
  # Exposure ranges from 0 (locked down) to 10 (open); the threshold is in tenths.
  local unit
  for unit in orbitmq-namesrv orbitmq-controller orbitmq-broker@broker-a; do
    systemd-analyze security --offline=true --no-pager --threshold=20 "$scratch/units/$unit.service" ||
      return 1
  done
}

check "cpack" build_packages
check "five packages" test "$(find "$scratch/debs" -maxdepth 1 -name '*.deb' | wc -l)" -eq 5
check "dependencies" dependencies_are_installed
check "dpkg -i" install_all
check "server" has_files usr/bin/mqbroker usr/bin/mqnamesrv usr/bin/mqshutdown \
  usr/share/orbitmq/bin/mqbroker usr/share/orbitmq/conf/2m-noslave usr/lib/sysusers.d/orbitmq.conf \
  etc/orbitmq/broker-a.conf etc/orbitmq/namesrv.conf
check "controller" has_files usr/bin/mqcontroller usr/share/orbitmq/bin/mqcontroller \
  usr/share/orbitmq/conf/3-replicas etc/orbitmq/controller.conf
check "tools" has_files usr/bin/mqadmin usr/bin/mqstore usr/bin/mqperf usr/share/man/man1/mqadmin.1 \
  usr/share/bash-completion/completions/mqadmin usr/share/orbitmq/bin/mqadmin
check "library and headers" has_files usr/lib/liborbitmq.so usr/include/orbitmq/producer.h \
  usr/lib/pkgconfig/orbitmq-client.pc
check "the library can coexist with other releases" library_can_coexist_with_other_releases
check "C API" has_files usr/lib/librocketmq.so usr/include/rocketmq/CProducer.h \
  usr/lib/pkgconfig/rocketmq.pc usr/lib/librocketmq.a usr/include/rocketmq/DefaultMQProducer.h
check "the servers have their C++ runtime" has_own_runtime orbitmq-server mqbroker mqnamesrv mqcontroller
check "the tools have their C++ runtime" has_own_runtime orbitmq-tools mqadmin mqstore mqperf
check "the programs work without the compiler's libraries" "$here/stock_runtime.sh" \
  "$here/../../distribution/release/smoke_test.sh" "$root/usr/bin" "$scratch/data"
check "each C++ runtime has its licence" runtimes_have_notices
check "the libraries use the C++ runtime of their process" libraries_use_the_runtime_of_their_process
check "Debian's compiler links an application" application_links_the_packaged_runtime
check "Debian's Python loads the C API" python_loads_the_c_api
check "configuration of the package" "$root/usr/bin/mqbroker" -c "$root/etc/orbitmq/broker-a.conf" -m
check "configuration of the controller" "$root/usr/bin/mqcontroller" -c "$root/etc/orbitmq/controller.conf" \
  --strict -p
check "messages are sent and consumed" serves
check "the cluster stops" "$root/usr/bin/mqcluster" stop standalone --dir "$scratch/cluster"
check "an edited configuration is preserved" configuration_is_preserved
check "an installation starts nothing" installation_starts_nothing
check "an upgrade looks for running services" upgrade_looks_for_services
check "a removal stops and disables" removal_stops_and_disables
check "a removal leaves no links" removal_leaves_no_links
check "scripts without systemd" scripts_work_without_systemd
check "reloading" reloading_needs_no_package
check "units" units_are_valid
check "units are hardened" units_are_hardened
check "purge" purge_keeps_only_the_operators_files
finish
