#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that add_subdirectory and FetchContent build only the SDK and leave the parent project (parent/)
# alone. The SDK is not compiled again: the test checks that the subproject's compiler commands match those of
# BUILD_DIR, and then takes the objects from there.
# usage: subproject.sh BUILD_DIR BUILD_TYPE VERSION
set -euo pipefail

build=$(cd "$1" && pwd)
build_type=$2
version=$3
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
source=$(cd "$here/../.." && pwd)
scratch=$(mktemp -d "$build/subproject.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
# shellcheck source=test/install/checks.sh
. "$here/checks.sh"

# configure TREE OPTION...
configure() {
  cmake -G Ninja -S "$here/parent" -B "$scratch/$1" "-DSOURCE=$source" "${@:2}"
}

# The parent project checks variables and target names itself.
configures_alone() {
  configure "$1" "-DMECHANISM=$1" -DCMAKE_DISABLE_FIND_PACKAGE_{gflags,spdlog,GTest,Python3}=ON ||
    return 1
  ! grep -E '^(RAFT|ORBITMQ_JEMALLOC)_' "$scratch/$1/CMakeCache.txt"
}

builds_only_the_sdk() {
  ninja -C "$scratch/$1" -t commands all | sort >"$scratch/commands" || return 1
  ninja -C "$scratch/$1" -t commands app | sort | diff - "$scratch/commands" || return 1
  grep -q "$source/client/producer/producer.cc" "$scratch/commands" || return 1
  ! grep -E "$source/(broker|store|namesrv|tools|client/(c|cpp|testing))/" "$scratch/commands"
}

# The parent has no build type, launcher or linker, and the SDK's warning flags are private.
adds_no_flags() {
  ninja -C "$scratch/$1" -t commands all >"$scratch/commands" || return 1
  ! grep -E -e 'ccache |-fuse-ld| -O[0-3s] ' "$scratch/commands" || return 1
  grep ' -c .*/parent/app.cc' "$scratch/commands" >"$scratch/app-command" || return 1
  ! grep -E -e ' -[Wf]' -e " -I$source " "$scratch/app-command"
}

needs_only_cpp20() {
  ninja -C "$scratch/$1" -t commands all | grep -oE -e '-std=[^ ]+' >"$scratch/standards" || return 1
  grep -x -e '-std=c++20' "$scratch/standards" && ! grep -v '++20$' "$scratch/standards"
}

adds_no_files() {
  ! find "$scratch/$1" -name 'CPack*' -o -name compile_commands.json -o -name CTestTestfile.cmake | grep . ||
    return 1
  cmake --install "$scratch/$1" --prefix "$scratch/$1-prefix" || return 1
  [ "$(find "$scratch/$1-prefix" -type f -printf '%P\n')" = share/app.cc ]
}

rejects_servers() {
  local output
  ! output=$(configure add_subdirectory -DORBITMQ_SDK_ONLY=OFF 2>&1) || return 1
  grep 'builds only the SDK' <<<"$output"
}

# compiler_commands TREE: the commands for the SDK, with BUILD_DIR's paths. A parent project chooses its own
# hardening, and only a build with the servers uses C++23, so those flags are left out.
compiler_commands() {
  grep '"command":' "$1/compile_commands.json" | grep -v /install/parent/ |
    sed "s|$1/orbitmq/|$build/|g; s| -o orbitmq/| -o |" |
    sed -E 's/ -fstack-[a-z-]+| -[UD]_FORTIFY_SOURCE(=2)?| -std=c\+\+2[03]//g' | sort
}

compiles_like_the_main_build() {
  local settings
  mapfile -t settings < <(grep -E '^(CMAKE_(CXX_COMPILER|CXX_FLAGS\w*)|ORBITMQ_\w+):[BFSU]' \
    "$build/CMakeCache.txt" | grep -vE '^ORBITMQ_(BUILD_TESTS|SDK_ONLY|INSTALL):' | sed 's/^/-D/')
  cat >"$scratch/launcher" <<END
#!/bin/bash
[[ "\$*" =~ \\ -o\\ orbitmq/([^ ]+) ]] || exec "\$@"
exec cp "$build/\${BASH_REMATCH[1]}" "orbitmq/\${BASH_REMATCH[1]}"
END
  chmod +x "$scratch/launcher"
  configure built "${settings[@]}" "-DCMAKE_BUILD_TYPE=$build_type" -DORBITMQ_INSTALL=ON \
    -DCMAKE_EXPORT_COMPILE_COMMANDS=ON "-DCMAKE_CXX_COMPILER_LAUNCHER=$scratch/launcher" || return 1
  compiler_commands "$scratch/built" >"$scratch/commands" || return 1
  ! compiler_commands "$build" | comm -13 - "$scratch/commands" | grep .
}

# applications_run SHARED COUNT: with this BUILD_SHARED_LIBS, the applications load COUNT of our libraries.
applications_run() {
  local tree=$scratch/built
  configure built "-DBUILD_SHARED_LIBS=$1" && cmake --build "$tree" --target all legacy_app || return 1
  [ "$("$tree/app")" = "$version" ] && "$tree/legacy_app" || return 1
  [ "$(ldd "$tree/app" "$tree/legacy_app" | grep -cE 'lib(orbit|rocket)mq')" -eq "$2" ]
}

installs_on_request() {
  local file
  cmake --install "$scratch/built" --prefix "$scratch/prefix" || return 1
  for file in "liborbitmq.so.${version%.*}" liborbitmq.a version.h OrbitMQConfig.cmake orbitmq-client.pc; do
    find "$scratch/prefix" -name "$file" | grep . || { echo "not installed: $file"; return 1; }
  done
}

for mechanism in add_subdirectory FetchContent; do
  check "$mechanism: changes no variable, and needs no server dependencies" configures_alone "$mechanism"
  check "$mechanism: builds only the SDK" builds_only_the_sdk "$mechanism"
  check "$mechanism: adds no flags" adds_no_flags "$mechanism"
  check "$mechanism: needs only C++20" needs_only_cpp20 "$mechanism"
  check "$mechanism: adds no files or install rules" adds_no_files "$mechanism"
done
check "a subproject cannot build the servers" rejects_servers
check "a subproject compiles the SDK like the main build" compiles_like_the_main_build
check "the parent's applications link statically and run" applications_run OFF 0
check "BUILD_SHARED_LIBS selects the shared libraries" applications_run ON 2
check "ORBITMQ_INSTALL installs the SDK with the parent" installs_on_request
finish
