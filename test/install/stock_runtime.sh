#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs a command as on a Debian that never had a newer compiler: the loader and Debian's g++ find only the C++
# runtime of Debian's own packages. Needs root.
# usage: stock_runtime.sh COMMAND...
set -eu

if [ "$1" != --inside ]; then
  exec unshare --mount "$0" --inside "$@"
fi
shift
# Without its cache, the loader ignores the directories of ld.so.conf.
mount --bind /dev/null /etc/ld.so.cache
# ldconfig points the soname to the newest version in the directory, even if no package installed that.
architecture=$(dpkg --print-architecture)
packaged=$(dpkg-query --listfiles "libstdc++6:$architecture" | grep '/libstdc++\.so\.6\.[0-9.]*$')
mount --bind "$packaged" "${packaged%/*}/libstdc++.so.6"
exec env -u LD_LIBRARY_PATH PATH="/usr/bin:$PATH" "$@"
