#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs a command in a private network namespace, so that parallel tests cannot take each other's ports:
#   own_network.sh COMMAND...
# Without the privilege to do so (root), such commands run one at a time in the host's network.
if unshare -n true 2>/dev/null; then
  # shellcheck disable=SC2016 # The inner shell expands it.
  exec unshare -n sh -c 'ip link set lo up && exec "$@"' sh "$@"
fi
exec flock --close "$0" "$@"
