#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds and tests the release tarball and the build context of the container image.
# docs/operating/tarball.md describes both.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# shellcheck source=cmake/deps.sh
. cmake/deps.sh

usage() {
  cat <<'END'
Usage: distribution/release.sh [--arm64] [CMAKE_ARGUMENT...]

Writes orbitmq-VERSION-linux-ARCH.tar.gz and the image's build context, image-ARCH, to build/dist.

  --arm64          cross-build for arm64, and test the result under qemu-user
  CMAKE_ARGUMENT   passed to CMake, for example -DCMAKE_CXX_FLAGS_RELEASE=-O0

CMAKE_BUILD_PARALLEL_LEVEL sets the number of compiler processes.
END
}

architecture=$(dpkg --print-architecture)
cross=false
cmake_arguments=()
for argument in "$@"; do
  case $argument in
    -h | --help) usage && exit 0 ;;
    --arm64) [ "$architecture" = arm64 ] || cross=true ;;
    -D?*) cmake_arguments+=("$argument") ;;
    *) echo "error: unknown argument '$argument'" >&2 && usage >&2 && exit 2 ;;
  esac
done

build=$PWD/build/package
sysroot=/
emulator=()
if $cross; then
  orbitmq_install_packages arm64
  architecture=arm64
  build=$PWD/build/package-arm64
  sysroot=$build/sysroot
  distribution/release/sysroot.sh arm64 "$sysroot"
  cmake_arguments+=(--toolchain "$PWD/cmake/arm64_toolchain.cmake" "-DCMAKE_SYSROOT=$sysroot")
  emulator=(qemu-aarch64 -L "$PWD/build/dist/image-arm64/rootfs")
else
  orbitmq_install_packages release
fi

cmake --preset package -B "$build" "${cmake_arguments[@]}"
cmake --build "$build" --target server tools sdk rocketmq
tarball=$(distribution/release/pack.py --sysroot "$sysroot" "$build" build/dist)

scratch=$(mktemp -d "$build/smoke.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
tar -xzf "$tarball" -C "$scratch" --strip-components=1
distribution/release/smoke_test.sh "$scratch/bin" "$scratch/data" "${emulator[@]}"
echo "Tarball:       $tarball"
echo "Image context: build/dist/image-$architecture"
