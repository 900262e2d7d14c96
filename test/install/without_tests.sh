#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that a server or SDK build does not configure, build or install tests or need their tools, and that
# enabling the tests later rebuilds nothing else. Compiles nothing.
# usage: without_tests.sh BUILD_DIR
set -euo pipefail

build=$(cd "$1" && pwd)
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
scratch=$(mktemp -d "$build/without-tests.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
tree=$scratch/tree
# shellcheck source=test/install/checks.sh
. "$here/checks.sh"
cd "$here/../.."

# configure GOOGLETEST_MISSING OPTION...: GOOGLETEST_MISSING is ON or OFF.
configure() {
  local missing=$1
  shift
  cmake --preset release -B "$tree" "$@" "-DCMAKE_DISABLE_FIND_PACKAGE_GTest=$missing"
}

compiles_no_test() {
  grep -q '/broker/main\.cc"' "$tree/compile_commands.json" || return 1
  ! grep '"file": .*/test/' "$tree/compile_commands.json"
}

installs_what_is_built() {
  local output
  mkdir -p "$tree/bin"
  cp /bin/true "$tree/bin/mqbroker"
  output=$(cmake --install "$tree" --prefix "$scratch/prefix") || return 1
  [ -x "$scratch/prefix/bin/mqbroker" ] || return 1
  [ -e "$scratch/prefix/include/orbitmq/producer.h" ] || return 1
  output=$(grep 'Skipped (not built)' <<<"$output") || return 1
  grep 'mqnamesrv.*mqadmin.*mqadmin\.1' <<<"$output" && ! grep mqbroker <<<"$output"
}

lists_only_requested_component() {
  local output
  output=$(cmake --install "$tree" --prefix "$scratch/server" --component server | grep 'not built') ||
    return 1
  grep mqnamesrv <<<"$output" && grep mqcontroller <<<"$output" && ! grep mqadmin <<<"$output"
}

# Each component ships the launchers of its own binaries, and they work without the other component.
launchers_follow_their_binaries() {
  [ -e "$scratch/server/share/orbitmq/bin/mqbroker" ] || return 1
  [ ! -e "$scratch/server/share/orbitmq/bin/mqadmin" ] || return 1
  cp /bin/echo "$tree/bin/mqadmin"
  cmake --install "$tree" --prefix "$scratch/tools" --component tools || return 1
  rm "$tree/bin/mqadmin"
  [ "$(sh "$scratch/tools/share/orbitmq/bin/mqadmin" it works)" = "it works" ]
}

rejects_incomplete_package() {
  local output
  ! output=$(cd "$tree" && cpack -G DEB -B "$scratch/debs" 2>&1) || return 1
  grep 'Not built yet: .*mqnamesrv' <<<"$output" || return 1
  [ -z "$(find "$scratch/debs" -name '*.deb')" ]
}

# A package manager build has only these directories of the tree, and none of the servers' dependencies.
sdk_builds_alone() {
  local directory
  mkdir "$scratch/sdk" || return 1
  for directory in $(sed -n 's/^ *exports_sources = //p' conanfile.py | tr -d '",*'); do
    cp -r "$directory" "$scratch/sdk/" || return 1
  done
  cmake -G Ninja -S "$scratch/sdk" -B "$scratch/sdk/build" -DORBITMQ_SDK_ONLY=ON \
    -DCMAKE_DISABLE_FIND_PACKAGE_{gflags,spdlog,GTest,Python3}=ON || return 1
  ! grep -E '^(RAFT|ORBITMQ_JEMALLOC)_' "$scratch/sdk/build/CMakeCache.txt" || return 1
  ninja -C "$scratch/sdk/build" -t commands all | grep ' -c ' | sort >"$scratch/all" || return 1
  ninja -C "$scratch/sdk/build" -t commands sdk | grep ' -c ' | sort | cmp - "$scratch/all"
}

# Prints the commands that a full build would run.
commands() {
  ninja -C "$tree" -t commands all | sort -u
}

tests_change_nothing_else() {
  local changed
  commands >"$scratch/before"
  configure OFF -DORBITMQ_BUILD_TESTS=ON || return 1
  commands >"$scratch/after"
  changed=$(comm -23 "$scratch/before" "$scratch/after")
  [ -z "$changed" ] || { printf 'these build commands changed:\n%s\n' "$changed"; return 1; }
  grep -q '/test/' "$scratch/after"
}

# quickstart.sh and the README's commands do not set the test option, so it must keep its cached value.
tests_stay_enabled() {
  configure OFF || return 1
  commands | cmp - "$scratch/after"
}

reports_missing_test_tools() {
  local output
  ! output=$(configure ON -DORBITMQ_BUILD_TESTS=ON 2>&1) || return 1
  grep 'libgtest-dev' <<<"$output"
}

lists_everything_missing() {
  local output
  mkdir "$scratch/pkgconfig" || return 1
  printf 'Name: raft\nDescription: a stand-in\nVersion: 0.18.1\n' >"$scratch/pkgconfig/raft.pc"
  ! output=$(PKG_CONFIG_LIBDIR=$scratch/pkgconfig cmake --preset release -B "$scratch/bare" \
    -DCMAKE_DISABLE_FIND_PACKAGE_{gflags,spdlog}=ON 2>&1) || return 1
  echo "$output"
  [ "$(grep -c 'CMake Error' <<<"$output")" = 1 ] &&
    [[ $output == *libevent-dev*libgflags-dev*libspdlog-dev*'0.18.1 is not supported'*libjemalloc-dev* ]]
}

check "configures without the test tools" configure ON
check "compiles no test" compiles_no_test
check "installs built files and lists the skipped ones" installs_what_is_built
check "lists skipped files of the requested component only" lists_only_requested_component
check "launchers are installed with their binaries" launchers_follow_their_binaries
check "incomplete packages are not built" rejects_incomplete_package
check "an SDK-only build needs no server dependencies" sdk_builds_alone
check "enabling tests changes no other build command" tests_change_nothing_else
check "a tree with tests keeps them" tests_stay_enabled
check "missing test tools are reported" reports_missing_test_tools
check "one error lists all missing and unsupported libraries" lists_everything_missing
finish
