#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Machines with a real systemd, for test/harness/machines.py. Requires root and a writable cgroup2 tree.
# usage: systemd_machine.sh image ROOT [SUITE [PACKAGE...]]
#                                                    creates a minimal Debian with systemd, unless it exists
#        systemd_machine.sh base ROOT                the same without systemd, as a container's base image
#        systemd_machine.sh install DIR BIN_DIR      puts the files of the packages into DIR
#        systemd_machine.sh boot LAYERS DIR CGROUP   boots the overlay LAYERS, with its changes in DIR
set -euo pipefail
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
# shellcheck source=test/install/debian_root.sh
. "$here/debian_root.sh"

# create_image ROOT SUITE [PACKAGE...]
create_image() {
  local root=$1
  [ ! -e "$root/complete" ] || return 0
  rm -rf --one-file-system "$root"
  empty_debian "$root" "$2"
  if [ "$#" -gt 2 ]; then
    inside "$root" apt-get -q update
    inside "$root" env DEBIAN_FRONTEND=noninteractive apt-get -qy --no-install-recommends install "${@:3}"
  fi
  touch "$root/complete"
}

install_files() {
  local root=$1 bin=$2 distribution=$here/../../distribution
  install -D -t "$root/usr/bin" "$bin"/{mqadmin,mqbroker,mqnamesrv,mqstore}
  ldd "$root"/usr/bin/* |
    awk '$2 == "=>" && $1 !~ /^lib(c|m|dl|stdc\+\+|gcc_s)\.so/ { print $3 }' | sort -u |
    xargs install -D -t "$root/usr/lib"
  mkdir -p "$root/usr/share/doc/orbitmq-server"
  "$distribution/release/cxx_runtime.py" "$bin/.." "$root/usr" orbitmq-server
  install -D -m 644 -t "$root/usr/lib/systemd/system" "$distribution"/systemd/*.service
  install -D -m 644 -t "$root/usr/share/orbitmq/conf" "$distribution"/conf/*.conf
  install -D -m 644 "$distribution/systemd/sysusers.conf" "$root/usr/lib/sysusers.d/orbitmq.conf"
  install -D -t "$root/DEBIAN" "$distribution/debian/postinst"
}

# Runs as process 1 of the new namespaces. Nothing in them may change the host's kernel settings or clock.
start_systemd() {
  mkdir -p "$2"/{changes,scratch,root}
  mount -t overlay overlay -o "lowerdir=$1,upperdir=$2/changes,workdir=$2/scratch" "$2/root"
  cd "$2/root"
  mount -t proc proc proc
  mount --bind -o ro proc/sys proc/sys
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup2 sys/fs/cgroup
  mount -t tmpfs -o mode=755 tmpfs dev
  cp -a /dev/{null,zero,full,random,urandom,tty} dev/
  mkdir dev/{pts,shm} host
  mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
  ln -s pts/ptmx dev/ptmx
  pivot_root . host
  umount -l /host
  mount --make-rshared /
  echo booting
  exec "${clean_environment[@]}" container=other setpriv --bounding-set -sys_time,-sys_module,-sys_rawio \
    /lib/systemd/systemd --unit=multi-user.target
}

case $1 in
  image) create_image "$2" "${3-}" systemd dbus "${@:4}" ;;
  base) create_image "$2" "" ;;
  install) install_files "$2" "$3" ;;
  boot)
    echo $$ >"$4/cgroup.procs"
    exec unshare --mount --pid --ipc --uts --cgroup --fork --kill-child "$0" init "$2" "$3"
    ;;
  init) start_systemd "$2" "$3" ;;
esac
