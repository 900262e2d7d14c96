#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds, tests and signs the artifacts of a release. docs/internals/releasing.md describes them.
set -euo pipefail

usage() {
  cat <<'END'
Usage: distribution/release.sh --key FILE [--tag TAG] [CMAKE_ARGUMENT...]
       distribution/release.sh --tarball-only [--arm64] [CMAKE_ARGUMENT...]

Writes the tarballs, images, SBOMs, Debian packages, Helm chart and signed checksums to build/dist/release.

  --key FILE       the private key to sign with: ECDSA or RSA, in PEM format
  --tag TAG        fail unless TAG is "v" followed by the project's version
  --tarball-only   write only this machine's tarball, SBOM and image build context, unsigned, to build/dist
  --arm64          with --tarball-only: cross-build for arm64, and test the result under qemu-user
  CMAKE_ARGUMENT   passed to CMake, for example -DCMAKE_CXX_FLAGS_RELEASE=-O0

ORBITMQ_KEY_PASSPHRASE decrypts the key. CMAKE_BUILD_PARALLEL_LEVEL sets the number of compiler processes.
END
}

fail() { echo "error: $*" >&2 && exit 1; }
usage_error() { echo "error: $*" >&2 && usage >&2 && exit 2; }

key='' tag='' architecture='' tarball_only=false
cmake_arguments=()
while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) usage && exit 0 ;;
    --key | --tag)
      [ -n "${2:-}" ] || usage_error "$1 needs a value"
      if [ "$1" = --key ]; then key=$(realpath -ms -- "$2"); else tag=$2; fi
      shift
      ;;
    --tarball-only) tarball_only=true ;;
    --arm64) architecture=arm64 ;;
    -D?*) cmake_arguments+=("$1") ;;
    *) usage_error "unknown argument '$1'" ;;
  esac
  shift
done
if $tarball_only; then
  [ -z "$key$tag" ] || usage_error "--tarball-only takes neither --key nor --tag"
else
  [ -z "$architecture" ] || usage_error "--arm64 needs --tarball-only; a release has both architectures"
  [ -n "$key" ] || usage_error "pass --key FILE for a signed release, or --tarball-only"
fi

# The preset's -ffile-prefix-map must match the compiler's working directory, which has no symbolic links.
cd -P "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=cmake/deps.sh
. cmake/deps.sh
umask 022
host=$(dpkg --print-architecture)
version=$(sed -n 's/^project(OrbitMQ VERSION \([^ ]*\) .*/\1/p' CMakeLists.txt)
mkdir -p build/dist
scratch=$(mktemp -d "$PWD/build/dist/scratch.XXXXXX")
trap 'rm -rf "$scratch"' EXIT

set_source_date() {
  if [ -e .git ]; then
    SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --no-show-signature --format=%ct)}
  fi
  # `git archive` gives each file the time of the commit.
  export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(stat -c %Y CMakeLists.txt)}
}

# build_directory ARCHITECTURE
build_directory() {
  if [ "$1" = "$host" ]; then echo "$PWD/build/package"; else echo "$PWD/build/package-$1"; fi
}

# configure ARCHITECTURE
configure() {
  local build cross=()
  build=$(build_directory "$1")
  if [ "$1" != "$host" ]; then
    distribution/release/sysroot.sh "$1" "$build/sysroot"
    cross=(--toolchain "$PWD/cmake/arm64_toolchain.cmake" "-DCMAKE_SYSROOT=$build/sysroot")
  fi
  # The arguments of an earlier run must not affect the artifacts.
  rm -f "$build/CMakeCache.txt"
  cmake --preset package -B "$build" "${cross[@]}" "${cmake_arguments[@]}"
}

# build_tarball ARCHITECTURE
build_tarball() {
  local build tarball sysroot=/ emulator=()
  build=$(build_directory "$1")
  if [ "$1" != "$host" ]; then
    sysroot=$build/sysroot
    emulator=(qemu-aarch64 -L "$PWD/build/dist/image-$1/rootfs")
  fi
  cmake --build "$build" --target server tools sdk rocketmq
  tarball=$(distribution/release/pack.py --sysroot "$sysroot" "$build" build/dist)
  mkdir "$scratch/$1"
  tar -xzf "$tarball" -C "$scratch/$1" --strip-components=1
  distribution/release/smoke_test.sh "$scratch/$1/bin" "$scratch/$1/data" "${emulator[@]}"
}

# The amd64 artifacts bundle this machine's libraries, which their users cannot update.
check_library_updates() {
  local updates libraries outdated
  orbitmq_retry 3 apt-get -qq update --error-on=any ||
    fail "cannot look for library updates; run as root, and check apt's sources"
  updates=$(apt-get --simulate --ignore-hold dist-upgrade | awk '$1 == "Inst" { print $2 }')
  libraries=$(apt-cache depends --recurse --important "${ORBITMQ_BUILD_LIBRARIES[@]}" | grep -E '^z?lib')
  libraries+=$'\nca-certificates'
  outdated=$(comm -12 <(sort <<<"$updates") <(sort <<<"$libraries") | xargs)
  [ -z "$outdated" ] || fail "the release would bundle outdated libraries; run: apt-get install $outdated"
}

# Finds the problems that would otherwise appear only after the long builds.
check_release() {
  local field changes chart=distribution/helm/orbitmq/Chart.yaml trial=$scratch/trial
  [ "${tag:-v$version}" = "v$version" ] ||
    fail "the tag $tag does not match the version in CMakeLists.txt; change that, or use the tag v$version"
  for field in version appVersion; do
    grep -qxF "$field: $version" "$chart" || fail "set $field to $version in $chart"
  done
  command -v openssl >/dev/null || orbitmq_install_packages release
  distribution/release/sign.sh "$key"
  check_library_updates
  [ "$host" = amd64 ] || fail "a release is built on amd64; on this machine, use --tarball-only"
  command -v helm >/dev/null || fail "helm is not in PATH; install Helm 3 or 4, which Debian does not package"
  if [ -e .git ]; then
    changes=$(git status --short)
    [ -z "$changes" ] || fail "a release is built from a commit; commit or remove these files:"$'\n'"$changes"
  fi
  orbitmq_install_packages release
  mkdir -p "$trial/rootfs" "$trial/state/orbitmq"
  distribution/release/image.sh "$trial" "$host" "$version" "$trial/image.tar" ||
    fail "Buildah cannot build an image here; run as root, and make a container privileged"
}

if $tarball_only; then
  architecture=${architecture:-$host}
  if [ "$architecture" = "$host" ]; then packages=tarball; else packages=arm64; fi
  orbitmq_install_packages "$packages"
  set_source_date
  configure "$architecture"
  build_tarball "$architecture"
  echo "Image context: build/dist/image-$architecture"
  echo "Tarball:       build/dist/orbitmq-$version-linux-$architecture.tar.gz"
  exit
fi

check_release
set_source_date
# The directory appears only when it is complete and signed.
rm -rf build/dist/release
staged=$scratch/release
helm package distribution/helm/orbitmq --destination "$staged"
# An updated library's files keep their old times, so an incremental build could miss them.
rm -rf "$(build_directory amd64)" "$(build_directory arm64)"
configure amd64
configure arm64
for architecture in amd64 arm64; do
  build_tarball "$architecture"
  cp "build/dist/orbitmq-$version-linux-$architecture".{tar.gz,cdx.json} "$staged"
  distribution/release/image.sh "build/dist/image-$architecture" "$architecture" "$version" \
    "$staged/orbitmq-$version-image-$architecture.tar"
done
cpack --config build/package/CPackConfig.cmake -B "$scratch/debian"
mv "$scratch"/debian/*.deb "$staged"
distribution/release/sign.sh "$key" "$staged"
mv "$staged" build/dist/release
printf '%s\n' build/dist/release/*
