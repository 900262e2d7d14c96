#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Who wants a server or the SDK configures, builds and installs no tests and needs none of their tools; and
# the tests can be added to such a build tree without anything in it being built anew. Compiles nothing.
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
  local said
  mkdir -p "$tree/bin"
  cp /bin/true "$tree/bin/mqbroker"
  said=$(cmake --install "$tree" --prefix "$scratch/prefix") || return 1
  [ -x "$scratch/prefix/bin/mqbroker" ] || return 1
  [ -e "$scratch/prefix/include/orbitmq/producer.h" ] || return 1
  said=$(grep 'because not built' <<<"$said") || return 1
  grep 'mqnamesrv.*mqadmin.*mqadmin\.1' <<<"$said" && ! grep mqbroker <<<"$said"
}

says_only_what_was_asked_for() {
  local said
  said=$(cmake --install "$tree" --prefix "$scratch/server" --component server | grep 'because not built') ||
    return 1
  grep mqnamesrv <<<"$said" && grep mqcontroller <<<"$said" && ! grep mqadmin <<<"$said"
}

# Each part comes with the launchers of its own programs, and they work without the other part.
launchers_belong_to_programs() {
  [ -e "$scratch/server/share/orbitmq/bin/mqbroker" ] || return 1
  [ ! -e "$scratch/server/share/orbitmq/bin/mqadmin" ] || return 1
  cp /bin/echo "$tree/bin/mqadmin"
  cmake --install "$tree" --prefix "$scratch/tools" --component tools || return 1
  rm "$tree/bin/mqadmin"
  [ "$(sh "$scratch/tools/share/orbitmq/bin/mqadmin" it works)" = "it works" ]
}

makes_no_package_that_lacks_something() {
  local said
  ! said=$(cd "$tree" && cpack -G DEB -B "$scratch/made" 2>&1) || return 1
  grep 'Not built yet: .*mqnamesrv' <<<"$said" || return 1
  [ -z "$(find "$scratch/made" -name '*.deb')" ]
}

# Package managers have no library of the servers there, and only these folders of the tree.
sdk_needs_little() {
  local folder
  mkdir "$scratch/sdk" || return 1
  for folder in $(sed -n 's/^ *exports_sources = //p' conanfile.py | tr -d '",*'); do
    cp -r "$folder" "$scratch/sdk/" || return 1
  done
  cmake -G Ninja -S "$scratch/sdk" -B "$scratch/sdk/build" -DORBITMQ_SDK_ONLY=ON \
    -DCMAKE_DISABLE_FIND_PACKAGE_{gflags,mimalloc,spdlog,GTest,Python3}=ON || return 1
  ! grep '^RAFT_' "$scratch/sdk/build/CMakeCache.txt" || return 1
  ninja -C "$scratch/sdk/build" -t commands all | grep ' -c ' | sort >"$scratch/all" || return 1
  ninja -C "$scratch/sdk/build" -t commands sdk | grep ' -c ' | sort | cmp - "$scratch/all"
}

# What a build would run for everything that is no test's.
commands() {
  ninja -C "$tree" -t commands all | sort -u
}

tests_change_nothing_else() {
  local changed
  commands >"$scratch/before"
  configure OFF -DORBITMQ_BUILD_TESTS=ON || return 1
  commands >"$scratch/after"
  changed=$(comm -23 "$scratch/before" "$scratch/after")
  [ -z "$changed" ] || { printf 'built otherwise than before:\n%s\n' "$changed"; return 1; }
  grep -q '/test/' "$scratch/after"
}

# quickstart.sh and the README's commands say nothing of the tests: the objects of a tree that has them stay.
tests_stay() {
  configure OFF || return 1
  commands | cmp - "$scratch/after"
}

tools_are_asked_for() {
  local said
  ! said=$(configure ON -DORBITMQ_BUILD_TESTS=ON 2>&1) || return 1
  grep './test.sh installs' <<<"$said"
}

check "configures without the tests' tools" configure ON
check "compiles no test" compiles_no_test
check "installs what is built and names the rest" installs_what_is_built
check "names only what was asked for" says_only_what_was_asked_for
check "launchers belong to programs" launchers_belong_to_programs
check "no package that lacks something" makes_no_package_that_lacks_something
check "the SDK alone needs little" sdk_needs_little
check "the tests change nothing else" tests_change_nothing_else
check "a tree with tests keeps them" tests_stay
check "says what the tests need" tools_are_asked_for
finish
