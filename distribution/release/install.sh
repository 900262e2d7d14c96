#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# usage: sh install.sh
# Installs this unpacked tarball as the Debian packages would: the programs, the systemd units, their account
# and default configuration files. Run it as root. It starts and restarts no server.
set -eu

fail() {
  echo "error: $*" >&2
  exit 1
}

if [ $# -gt 0 ]; then
  sed -n '3,5s/^# //p' "$0" >&2
  exit 2
fi
cd -P "$(dirname "$0")"
[ "$(id -u)" = 0 ] || fail "run this script as root"
command -v systemd-sysusers >/dev/null || fail "this host has no systemd; run the programs from $PWD/bin"
[ ! -e /usr/bin/mqbroker ] ||
  fail "/usr/bin/mqbroker exists; remove the package orbitmq-server first, or upgrade that instead"
bin/mqbroker --version >/dev/null ||
  fail "the programs do not run here; they need glibc 2.28 or newer, and the tarball for $(uname -m)"
umask 022

# The services cannot see /home or /tmp, and only root may be able to change what they run. Running servers
# load libraries and start programs from their own directory, so each release has its own.
home=/opt/@NAME@
if [ "$PWD" != "$(readlink -f "$home")" ]; then
  rm -rf "$home.new"
  mkdir -p "$home.new" "$home"
  cp -RP bin include lib share install.sh "$home.new"
  # Anything else there is the operator's, such as the data of a standalone broker.
  (cd "$home" && rm -rf bin include lib share install.sh)
  mv "$home.new"/* "$home"
  rmdir "$home.new"
fi
cd -P "$home"
chown root:root .
chown -hR root:root bin include lib share install.sh
chmod -R u=rwX,go=rX bin include lib share install.sh
chmod 755 .

systemd-sysusers "$home/lib/sysusers.d/orbitmq.conf"
mkdir -p /etc/orbitmq /usr/local/bin
for pair in broker.conf:broker-a.conf namesrv.conf:namesrv.conf controller.conf:controller.conf; do
  to=/etc/orbitmq/${pair#*:}
  # The operator may add passwords.
  [ -e "$to" ] || install -g orbitmq -m 640 "share/orbitmq/conf/${pair%:*}" "$to"
done
install -D -m 644 -t /usr/local/lib/systemd/system lib/systemd/system/*.service
ln -sf -t /usr/local/bin "$home"/bin/*
echo "Installed $home, and linked its programs into /usr/local/bin."
for unit in lib/systemd/system/*.service; do
  own=/etc/systemd/system/${unit##*/}
  [ ! -f "$own" ] || echo "warning: $own overrides the new unit; delete it unless you have edited it" >&2
done

[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
systemctl list-units --plain --no-legend --state=running 'orbitmq-*.service' | while read -r unit _; do
  echo "$unit needs a restart to use the new programs"
done
