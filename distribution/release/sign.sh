#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Writes SHA256SUMS for the files in a directory, and its signature SHA256SUMS.sig. Without a directory, it
# only checks that the key can sign.
# usage: sign.sh PRIVATE_KEY [DIRECTORY]
set -euo pipefail

key=$(realpath -ms -- "$1")
# Always pass a passphrase, so that OpenSSL does not wait for one at the end of an unattended build.
export ORBITMQ_KEY_PASSPHRASE=${ORBITMQ_KEY_PASSPHRASE:-}

sign() {
  openssl dgst -sha256 -sign "$key" -passin env:ORBITMQ_KEY_PASSPHRASE "$@"
}

# A pipe would pass this check, and then be empty.
if [ ! -f "$key" ] || ! sign /dev/null >/dev/null; then
  echo "error: cannot sign with $key. It must be a file with an ECDSA or RSA private key in PEM format." >&2
  echo "       If it is encrypted, set ORBITMQ_KEY_PASSPHRASE." >&2
  exit 1
fi
[ $# -gt 1 ] || exit 0

cd "$2"
rm -f SHA256SUMS SHA256SUMS.sig
files=(*)
sha256sum -- "${files[@]}" >SHA256SUMS
sign -out SHA256SUMS.sig SHA256SUMS
