# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Sourced by test.sh and quickstart.sh: detects and installs missing Debian packages and compilers, and puts
# the latter in PATH. docs/internals/dependencies.md explains what each is for.

# shellcheck source=cmake/progress.sh
. "$(dirname "${BASH_SOURCE[0]}")/progress.sh"
# shellcheck source=cmake/toolchain.sh
. "$(dirname "${BASH_SOURCE[0]}")/toolchain.sh"

# Package sets: "build" for the servers, tools and SDK; "test" adds the core test suite; "all" adds the
# other suites; "docs" adds the documentation site to "build"; "image" adds what pack.py needs to "build";
# "tarball" adds the tools that build its libraries to "image"; "arm64" adds the emulator to "tarball";
# "release" adds the other artifacts' tools to "arm64"; "platforms" adds other compilers to "all"; "soak" adds
# the soak campaign's tools to "test".
# Tools are listed as "command package". A tool is present if the command is in PATH, however it was
# installed. cmake/toolchain.sh then checks the versions of GCC, CMake and Python, and adds Go, Java, Maven
# and Node.js for the other suites.
ORBITMQ_BUILD_TOOLS=(
  "g++ g++" "cmake cmake" "ninja ninja-build" "pkg-config pkg-config" "ccache ccache"
  "ld.lld lld" "python3 python3"
)
ORBITMQ_TEST_TOOLS=("git git" "openssl openssl" "ip iproute2")
ORBITMQ_EXTENDED_TOOLS=(
  "clang++-22 clang-22" "llvm-cov-22 llvm-22" "clang-tidy-22 clang-tidy-22"
  "dpkg-shlibdeps dpkg-dev" "systemd-analyze systemd" "zsh zsh" "fish fish" "debootstrap debootstrap"
  "pip3 python3-pip" "buildah buildah" "chromium chromium" "chromedriver chromium-driver"
  "shellcheck shellcheck" "clang-format-14 clang-format-14" "mkfs.ext4 e2fsprogs"
  "mkfs.xfs xfsprogs" "mkfs.btrfs btrfs-progs"
)
# What cmake/toolchain.sh needs for its downloads.
ORBITMQ_DOWNLOAD_PACKAGES=("pip3 python3-pip" ca-certificates)
ORBITMQ_IMAGE_TOOLS=("patchelf patchelf" tzdata)
ORBITMQ_TARBALL_TOOLS=(
  "dpkg-source dpkg-dev" "make make" "autoreconf autoconf" "automake automake" "libtoolize libtool"
  "pip3 python3-pip"
)
ORBITMQ_ARM64_TOOLS=("qemu-aarch64 qemu-user")
ORBITMQ_RELEASE_TOOLS=("openssl openssl" "buildah buildah" "file file")
# Libraries are checked by package name.
ORBITMQ_BUILD_LIBRARIES=(
  libevent-dev rapidjson-dev libssl-dev zlib1g-dev liblz4-dev libzstd-dev libdeflate-dev libgflags-dev
  libspdlog-dev libjemalloc-dev libraft-dev libyaml-cpp-dev libjs-chart.js libnghttp2-dev libprotozero-dev
  libcurl4-openssl-dev
)
ORBITMQ_TEST_LIBRARIES=(libgtest-dev)
# ca-certificates: Maven Central, the Go module proxy, PyPI and the npm registry use TLS.
ORBITMQ_EXTENDED_LIBRARIES=(
  libclang-rt-22-dev libsqlite3-dev libasio-dev ca-certificates python3-yaml python3-jsonschema
  python3-selenium python3-clang-22 g++-mingw-w64-x86-64-posix
)
# Each of these packages has a system service of the same name, which the tests do not use.
ORBITMQ_EXTENDED_SERVERS=(nginx haproxy)
ORBITMQ_PLATFORM_PACKAGES=(
  g++-11 clang-16 libc++-16-dev libc++abi-16-dev make perl bzip2 xz-utils wine wine64
)
ORBITMQ_SOAK_PACKAGES=(haproxy python3-matplotlib)
ORBITMQ_DOCS_PACKAGES=(mkdocs mkdocs-material doxygen)

# Go may be installed in its default location without being in PATH.
if ! command -v go >/dev/null 2>&1 && [ -x /usr/local/go/bin/go ]; then
  PATH="$PATH:/usr/local/go/bin"
fi
orbitmq_use_toolchain

# orbitmq_package_set SET: prints a line "command package" for each tool, and "package" for each library.
orbitmq_package_set() {
  local tools=("${ORBITMQ_BUILD_TOOLS[@]}") libraries=("${ORBITMQ_BUILD_LIBRARIES[@]}")
  case $1 in
    build) ;;
    docs) libraries+=("${ORBITMQ_DOCS_PACKAGES[@]}") ;;
    release) tools+=("${ORBITMQ_RELEASE_TOOLS[@]}") ;&
    arm64) tools+=("${ORBITMQ_ARM64_TOOLS[@]}") ;&
    tarball) tools+=("${ORBITMQ_TARBALL_TOOLS[@]}") ;&
    image)
      tools+=("${ORBITMQ_IMAGE_TOOLS[@]}")
      libraries+=(ca-certificates)
      ;;
    *)
      tools+=("${ORBITMQ_TEST_TOOLS[@]}")
      libraries+=("${ORBITMQ_TEST_LIBRARIES[@]}")
      ;;
  esac
  [ "$1" != soak ] || libraries+=("${ORBITMQ_SOAK_PACKAGES[@]}")
  [ "$1" != platforms ] || libraries+=("${ORBITMQ_PLATFORM_PACKAGES[@]}")
  if [ "$1" = all ] || [ "$1" = platforms ]; then
    tools+=("${ORBITMQ_EXTENDED_TOOLS[@]}" "${ORBITMQ_IMAGE_TOOLS[@]}")
    libraries+=("${ORBITMQ_EXTENDED_LIBRARIES[@]}" "${ORBITMQ_EXTENDED_SERVERS[@]}")
  fi
  printf '%s\n' "${tools[@]}" "${libraries[@]}"
}

# orbitmq_missing_packages ENTRY...: prints the missing packages among lines of a package set, one per line.
orbitmq_missing_packages() {
  local entry
  for entry; do
    if [[ $entry == *" "* ]]; then
      command -v "${entry%% *}" >/dev/null 2>&1 || printf '%s\n' "${entry##* }"
    elif [ "$(dpkg-query -W -f='${db:Status-Status}' "$entry" 2>/dev/null)" != installed ]; then
      printf '%s\n' "$entry"
    fi
  done | sort -u
}

# orbitmq_retry ATTEMPTS COMMAND...: retries, because package mirrors can fail for a few seconds at a time.
orbitmq_retry() {
  local attempts=$1 attempt
  shift
  for ((attempt = 1; attempt <= attempts; attempt++)); do
    "$@" && return 0
    if [ "$attempt" -lt "$attempts" ]; then
      echo "'$*' failed (attempt $attempt of $attempts); retrying in $((attempt * 5)) s" >&2
      sleep $((attempt * 5))
    fi
  done
  return 1
}

# orbitmq_apt_install_server PACKAGE: installs a server without starting its service, now or at the next boot.
orbitmq_apt_install_server() (
  # Debian's packages consult this script before they start a service. An administrator's own policy is kept.
  policy=/usr/sbin/policy-rc.d
  if [ ! -e "$policy" ]; then
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod +x "$policy"
  fi
  orbitmq_retry 3 apt-get -q install -y --no-install-recommends "$1" || exit
  update-rc.d "$1" disable || echo "warning: could not disable the service $1" >&2
)

# orbitmq_apt_install PACKAGE...
orbitmq_apt_install() {
  local server
  export DEBIAN_FRONTEND=noninteractive
  if ! orbitmq_retry 4 apt-get -q update; then
    echo "error: 'apt-get update' failed; is the network or the Debian mirror reachable?" >&2
    return 1
  fi
  for server in "${ORBITMQ_EXTENDED_SERVERS[@]}"; do
    [[ " $* " != *" $server "* ]] || orbitmq_apt_install_server "$server" || return 1
  done
  orbitmq_retry 3 apt-get -q install -y --no-install-recommends "$@"
}

# orbitmq_require_tools: checks for what the scripts and CMake need before CMake can report the rest.
orbitmq_require_tools() {
  local tool missing=()
  for tool in ninja python3 pkg-config; do
    command -v "$tool" >/dev/null 2>&1 || missing+=("$tool")
  done
  [ "${#missing[@]}" -gt 0 ] || return 0
  echo "error: these programs are missing: ${missing[*]}" >&2
  echo "       Install them, and the libraries that are listed in docs/internals/dependencies.md." >&2
  return 1
}

# orbitmq_install_debian_packages SET LOG: installs the missing packages where apt exists.
orbitmq_install_debian_packages() {
  local entries missing log=$2
  if ! command -v apt-get >/dev/null 2>&1 || ! command -v dpkg-query >/dev/null 2>&1; then
    orbitmq_require_tools
    return
  fi
  mapfile -t entries < <(orbitmq_package_set "$1")
  [ -z "$(orbitmq_outdated_tools "$1")" ] || entries+=("${ORBITMQ_DOWNLOAD_PACKAGES[@]}")
  mapfile -t missing < <(orbitmq_missing_packages "${entries[@]}")
  [ "${#missing[@]}" -gt 0 ] || return 0
  if [ "$(id -u)" -ne 0 ]; then
    echo "error: packages are missing and only root can install them. Run:" >&2
    echo "       sudo apt-get update && sudo apt-get install -y ${missing[*]}" >&2
    return 1
  fi
  echo "Missing packages: ${missing[*]}"
  if ! orbitmq_with_progress Installing "$log" orbitmq_apt_install "${missing[@]}"; then
    tail -n 30 "$log" >&2
    echo "error: could not install the missing packages; see $log" >&2
    return 1
  fi
  mapfile -t missing < <(orbitmq_missing_packages "${entries[@]}")
  if [ "${#missing[@]}" -gt 0 ]; then
    echo "error: still missing after the installation: ${missing[*]}" >&2
    return 1
  fi
}

# orbitmq_install_packages SET: installs what is missing or too old. Fast if nothing is.
orbitmq_install_packages() {
  local logs
  logs=$(realpath -m "$(dirname "${BASH_SOURCE[0]}")/../build/logs")
  orbitmq_install_debian_packages "$1" "$logs/apt.log" && orbitmq_provide_toolchain "$1" "$logs/toolchain.log"
}
