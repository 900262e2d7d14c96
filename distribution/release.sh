#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds, tests and signs the artifacts of a release. docs/internals/releasing.md describes them.
set -euo pipefail

usage() {
  cat <<'END'
Usage: distribution/release.sh --key FILE [--tag TAG] [CMAKE_ARGUMENT...]
       distribution/release.sh --tarball-only [--arm64] [CMAKE_ARGUMENT...]

Writes the tarballs, images, SBOMs, sources of LGPL libraries, Debian packages, Windows zip, Helm chart and
signed checksums to build/dist/release.

  --key FILE       the private key to sign with: ECDSA or RSA, in PEM format
  --tag TAG        fail unless TAG is "v" followed by the project's version, which the changelog dates
  --tarball-only   write only the amd64 tarball, SBOM and image build context, unsigned, to build/dist
  --arm64          with --tarball-only: cross-build for arm64, and test the result under qemu-user
  CMAKE_ARGUMENT   passed to CMake, for example -DCMAKE_CXX_FLAGS_RELEASE=-O0

ORBITMQ_KEY_PASSPHRASE decrypts the key. CMAKE_BUILD_PARALLEL_LEVEL sets the number of compiler processes.
END
}

fail() { echo "error: $*" >&2 && exit 1; }
usage_error() { echo "error: $*" >&2 && usage >&2 && exit 2; }

key='' tag='' architecture=amd64 tarball_only=false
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
  [ "$architecture" = amd64 ] || usage_error "--arm64 needs --tarball-only; a release has both architectures"
  [ -n "$key" ] || usage_error "pass --key FILE for a signed release, or --tarball-only"
fi

# The preset's -ffile-prefix-map must match the compiler's working directory, which has no symbolic links.
cd -P "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=cmake/deps.sh
. cmake/deps.sh
umask 022
[ "$(dpkg --print-architecture 2>/dev/null)" = amd64 ] || fail "run this script on Debian for amd64"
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

# configure BUILD_DIRECTORY [CMAKE_ARGUMENT...]
configure() {
  # The arguments of an earlier run must not affect the artifacts.
  rm -f "$1/CMakeCache.txt"
  cmake --preset package -B "$@" "${cmake_arguments[@]}"
}

# build_tarball ARCHITECTURE [PACK_ARGUMENT...]
build_tarball() {
  local build=$PWD/build/tarball-$1 tarball
  distribution/release/toolchain.py "$1" "$build"
  configure "$build" --toolchain "$build/toolchain/toolchain.cmake"
  cmake --build "$build" --target server tools sdk rocketmq
  tarball=$(distribution/release/pack.py "$build" build/dist "${@:2}")
  mkdir "$scratch/$1"
  tar -xzf "$tarball" -C "$scratch/$1" --strip-components=1
  distribution/release/smoke_test.sh "$scratch/$1/bin" "$scratch/$1/data" "$build/toolchain/run"
}

# The artifacts contain this machine's CA certificates and the code in its headers, which users cannot update.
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
  [ -z "$tag" ] || grep -qE "^## ${version//./\\.} \([0-9]{4}-[0-9]{2}-[0-9]{2}\)$" CHANGELOG.md ||
    fail "the release notes come from CHANGELOG.md; give their section the heading '## $version (YYYY-MM-DD)'"
  check_library_updates
  command -v helm >/dev/null || fail "helm is not in PATH; install Helm 3 or 4, which Debian does not package"
  if [ -e .git ]; then
    changes=$(git status --short)
    [ -z "$changes" ] || fail "a release is built from a commit; commit or remove these files:"$'\n'"$changes"
  fi
  orbitmq_install_packages release
  mkdir -p "$trial/rootfs" "$trial/state/orbitmq"
  distribution/release/image.sh "$trial" amd64 "$version" "$trial/image.tar" ||
    fail "Buildah cannot build an image here; run as root, and make a container privileged"
}

if $tarball_only; then
  if [ "$architecture" = amd64 ]; then packages=tarball; else packages=arm64; fi
  orbitmq_install_packages "$packages"
  set_source_date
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
# An incremental build would miss the libraries' updates.
rm -rf build/package build/tarball-{amd64,arm64} build/windows
configure build/package
build_tarball amd64 --debian-build build/package
build_tarball arm64
for architecture in amd64 arm64; do
  cp "build/dist/orbitmq-$version-linux-$architecture".{tar.gz,cdx.json} "$staged"
  distribution/release/image.sh "build/dist/image-$architecture" "$architecture" "$version" \
    "$staged/orbitmq-$version-image-$architecture.tar"
done
distribution/release/windows_zip.py build/windows "$staged"
distribution/release/sources.py "$staged/orbitmq-$version-lgpl-sources.tar" "$staged"/*.cdx.json
cmake --build build/package --target server tools sdk rocketmq
cpack --config build/package/CPackConfig.cmake -B "$scratch/debian"
mv "$scratch"/debian/*.deb "$staged"
distribution/release/sign.sh "$key" "$staged"
mv "$staged" build/dist/release
printf '%s\n' build/dist/release/*
