#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs a build tree into a fresh prefix, inspects the installed files, and uses them as an application
# would, with find_package and pkg-config. usage: run.sh BUILD_DIR SOURCE_DIR
set -euo pipefail

build=$(cd "$1" && pwd)
source=$(cd "$2" && pwd)
scratch=$(mktemp -d "$build/install-test.XXXXXX")
broker=
trap '[ -z "$broker" ] || kill "$broker" || true; rm -rf "$scratch"' EXIT
prefix=$scratch/prefix
cxx=${CXX:-g++}
# shellcheck source=test/install/checks.sh
. "$source/test/install/checks.sh"

only_own_symbols() {
  local library=$1 foreign
  foreign=$(nm -D --defined-only -C "$library" | cut -d' ' -f3- |
    grep -vE '(^|^(typeinfo|typeinfo name|vtable|VTT|guard variable) for )orbitmq::' || true)
  [ -z "$foreign" ] || { printf 'exported but not in namespace orbitmq:\n%s\n' "$foreign"; return 1; }
  # grep -q would exit early, and pipefail would treat nm's broken pipe as a failure.
  nm -D --defined-only -C "$library" | grep ' orbitmq::' >/dev/null
}

all_libraries_found() {
  local missing
  missing=$(ldd "$1" | grep 'not found' || true)
  [ -z "$missing" ] || { printf '%s\n' "$missing"; return 1; }
}

nothing_else_installed() {
  local extra expected
  expected='include/orbitmq/[a-z_]+\.h|lib.*/liborbitmq\.a|lib.*/liborbitmq(_testing)?\.so[0-9.]*'
  expected+='|lib.*/cmake/OrbitMQ/.*\.cmake|lib.*/pkgconfig/orbitmq-(client|client-static|testing)\.pc'
  expected+='|bin/mq[a-z]+|share/(doc|man)/.*'
  expected+='|share/orbitmq/(bin|conf|monitoring)/.*|lib/systemd/system/.*\.service|lib/sysusers.d/.*'
  expected+='|share/(bash-completion|zsh|fish)/.*/_?mqadmin(\.fish)?'
  extra=$(find "$prefix" \( -type f -o -type l \) -printf '%P\n' | grep -vE "^($expected)\$" || true)
  [ -z "$extra" ] || { printf 'not expected in the package:\n%s\n' "$extra"; return 1; }
}

no_build_paths() {
  ! grep -rIlF -e "$source" -e "$build" "$prefix" | grep -v '\.so' || return 1
}

compile_header() {
  printf '#include "%s"\n' "$1" |
    "$cxx" -std=c++20 -Wall -Wextra -Wconversion -Wno-sign-conversion -Werror -I"$prefix/include" \
      -fsyntax-only -x c++ -
}

# rejects TEXT FLAG...: with these flags, compilation stops at an #error containing TEXT and little else.
rejects() {
  local text=$1 output
  shift
  if output=$(printf '#include "orbitmq/producer.h"\nthese are more errors;\n' |
    "$cxx" "$@" -I"$prefix/include" -fsyntax-only -x c++ - 2>&1); then
    return 1
  fi
  printf '%s\n' "$output"
  [ "$(grep -c 'error: ' <<<"$output")" -le 2 ] && grep 'error: ' <<<"$output" | head -n 1 | grep -q "$text"
}

# Compiles an application's unit test, and runs it against the broker from the same prefix.
build_with_pkg_config() {
  # shellcheck disable=SC2046 # The flags are several words.
  "$cxx" -std=c++20 "$source/example/unit_test.cc" -o "$scratch/unit_test" \
    $(pkg-config --cflags --libs orbitmq-testing gtest_main) || return 1
  env -u ORBITMQ_BIN LD_LIBRARY_PATH="${PKG_CONFIG_PATH%/pkgconfig}" "$scratch/unit_test"
}

# Starts a standalone broker, and sets `namesrv` to its NameServer address and `broker` to its pid. Failed
# messages are retried after 1 s, and open transactions are checked after 3 s.
start_broker() {
  local line settings=listenPort=0,grpcServerPort=0
  openssl req -x509 -newkey rsa:2048 -nodes -keyout "$scratch/key.pem" -out "$scratch/ca.pem" -days 2 \
    -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1 || return 1
  settings+=",tls.server.certPath=$scratch/ca.pem,tls.server.keyPath=$scratch/key.pem"
  settings+=",messageDelayLevel=1s 1s 1s,transactionTimeOut=3000,transactionCheckInterval=500"
  settings+=",traceTopicEnable=true"
  exec 3< <(exec "$prefix/bin/mqbroker" --standalone --console=off --namesrv-port=0 --set "$settings" \
    --data-dir "$scratch/data")
  broker=$!
  while read -r line <&3; do
    case $line in
      "The Name Server boot success."*) namesrv=${line##*address } ;;
      "The broker["*) return 0 ;;
    esac
  done
  return 1
}

# Runs the mqadmin commands that the examples list in their header comments.
prepare_examples() {
  local words
  while read -ra words; do
    "$prefix/bin/mqadmin" "${words[@]}" -n "$namesrv" </dev/null || return 1
  done < <(sed -n 's|^//   mqadmin ||p' "$source"/example/*.cc)
}

# example NAME PATTERN: the example must exit with 0 and print a line that matches PATTERN.
example() {
  local output arguments=("$namesrv")
  [ "$1" != tls ] || arguments+=("$scratch/ca.pem")
  output=$(env -u ORBITMQ_BIN timeout 60 "$scratch/example/$1" "${arguments[@]}" 2>&1) ||
    { printf '%s\nexit code %s\n' "$output" $?; return 1; }
  printf '%s\n' "$output"
  grep -qxE "$2" <<<"$output"
}

# librocketmq is a component of its own. It gets its own prefix, to show that it needs nothing from the SDK.
install_rocketmq() {
  cmake --install "$build" --prefix "$scratch/rocketmq" --component rocketmq || return 1
  rocketmq_libdir=$(dirname "$(find "$scratch/rocketmq" -name librocketmq.so)")
}

# rocketmq_example FILE PACKAGE PATTERN COMPILER...: builds an example with a pkg-config package, and runs it.
rocketmq_example() {
  local name=${1%.*} path=
  # shellcheck disable=SC2046 # The flags are several words.
  "${@:4}" -pedantic -Wall -Wextra -Werror "$source/example/$1" -x none -o "$scratch/example/$name" \
    $(pkg-config --cflags --libs "$rocketmq_libdir/pkgconfig/$2.pc") -pthread || return 1
  [ "$2" = rocketmq-static ] || path=$rocketmq_libdir
  LD_LIBRARY_PATH=$path example "$name" "$3"
}

# rocketmq_archive_with SOURCE FLAG...: builds `linked` with the link line for Apache's static library.
rocketmq_archive_with() {
  "$cxx" -std=c++11 -I"$scratch/rocketmq/include" "$source/$1" -o "$scratch/linked" \
    "$rocketmq_libdir/librocketmq.a" "${@:2}" -lpthread -lz -ldl -lrt
}

rocketmq_archive_runs() {
  rocketmq_archive_with "$@" && "$scratch/linked" "$namesrv"
}

rocketmq_exports_are_equal() {
  diff <(symbols -D "$rocketmq_libdir/librocketmq.so") <(symbols -g "$rocketmq_libdir/librocketmq.a")
}

rocketmq_builds_with_cmake() {
  local tree=$scratch/rocketmq-consumer
  cmake -G Ninja -S "$source/test/install/consumer/rocketmq" -B "$tree" -DCMAKE_CXX_COMPILER="$cxx" \
    -DCMAKE_PREFIX_PATH="$scratch/rocketmq" && cmake --build "$tree" || return 1
  ! ldd "$tree/with_rocketmq_static" | grep -E 'librocketmq|libssl' || return 1
  "$tree/with_rocketmq" "$namesrv" && "$tree/with_rocketmq_static" "$namesrv"
}

rocketmq_headers_are_cpp11() {
  local header
  for header in "$scratch"/rocketmq/include/rocketmq/*.h; do
    "$cxx" -std=c++11 -pedantic -Wall -Wextra -Werror -fsyntax-only -include "$header" -x c++ /dev/null ||
      return 1
  done
}

# old_binary_is_rejected BINDING: a program that was built for rocketmq-client-cpp cannot use our library.
# A class with the same symbol stands in for Apache's.
old_binary_is_rejected() {
  local old=$scratch/old-$1 output
  local header='namespace rocketmq { struct DefaultMQProducer { DefaultMQProducer(const std::string&); }; }'
  mkdir "$old"
  "$cxx" -include string -shared -fPIC -o "$old/librocketmq.so" -x c++ - \
    <<<"$header rocketmq::DefaultMQProducer::DefaultMQProducer(const std::string&) {}" || return 1
  "$cxx" -include string -o "$old/program" -x c++ - -L"$old" -lrocketmq "-Wl,-z,$1" \
    <<<"$header int main() { rocketmq::DefaultMQProducer producer(\"group\"); }" || return 1
  LD_LIBRARY_PATH=$old "$old/program" || return 1
  ! output=$(LD_LIBRARY_PATH=$rocketmq_libdir "$old/program" 2>&1) || return 1
  grep 'undefined symbol: _ZN8rocketmq17DefaultMQProducerC1' <<<"$output"
}

stops_on_sigterm() {
  local line
  exec 4< <(exec "$scratch/example/graceful_stop" "$namesrv")
  read -r line <&4 && kill "$!" && read -r line <&4 && wait "$!" || return 1
  [ "$line" = "stopped on signal 15, 0 mails handled" ]
}

# symbols OPTION... LIBRARY: prints the symbols that the library defines.
symbols() {
  nm --defined-only "$@" | awk 'NF == 3 { print $3 }' | sort -u
}

# The static and shared libraries export the same symbols, and the static one has internal definitions of the
# names that own_names.cc redefines.
same_symbols() {
  local name
  symbols -D "$library" >"$scratch/shared-names"
  symbols -g "$libdir/liborbitmq.a" | diff "$scratch/shared-names" - || return 1
  symbols "$libdir/liborbitmq.a" >"$scratch/static-names"
  for name in AsciiLower NullLogger; do
    grep "^_ZN7orbitmq.*$name" "$scratch/static-names" ||
      { echo "own_names.cc is out of date: $name"; return 1; }
  done
}

# sends_with_static_library FLAG...: own_names.cc, linked with these flags, can send a message.
sends_with_static_library() {
  "$cxx" -std=c++20 "$source/test/install/consumer/own_names.cc" -o "$scratch/own_names" "$@" || return 1
  "$scratch/own_names" "$namesrv"
}

# builds_with_cmake DIR LIBRARY [COMPONENT]
builds_with_cmake() {
  cmake -G Ninja -S "$source/test/install/consumer" -B "$scratch/$1" -DCMAKE_PREFIX_PATH="$prefix" \
    -DCMAKE_CXX_COMPILER="$cxx" "-DLIBRARY=$2" "-DCOMPONENTS=${3-}" || return 1
  cmake --build "$scratch/$1" || return 1
  ! ldd "$scratch/$1/own_names" | grep liborbitmq || return 1
  stays_loaded "$scratch/$1/libplugin.so" || return 1
  "$scratch/$1/own_names"
}

# A host may unload a plugin whose clients are still running, and their threads need the SDK code in it.
stays_loaded() {
  readelf --dynamic "$1" | grep NODELETE
}

plugin_with_pkg_config() {
  "$cxx" -std=c++20 -shared -fPIC "$source/example/plugin.cc" -o "$scratch/plugin.so" "$@" || return 1
  stays_loaded "$scratch/plugin.so"
}

# port LINKAGE EXPECTED_FILE...: runs the vcpkg port on this build (vcpkg_port.cmake) and checks its files.
port() {
  local linkage=$1 packages=$scratch/vcpkg-$1
  shift
  cmake "-DBUILD=$build" "-DCURRENT_PACKAGES_DIR=$packages" "-DVCPKG_LIBRARY_LINKAGE=$linkage" \
    -P "$source/test/install/vcpkg_port.cmake" || return 1
  find "$packages" -type f -not -path '*/include/*' -printf '%P\n' | sort |
    diff <(printf '%s\n' "$@" | sort) -
}

reports_missing_library() {
  local output
  ! output=$(builds_with_cmake nothing OrbitMQ::client 2>&1) || return 1
  grep 'No liborbitmq in' <<<"$output"
}

starts() {
  # A binary that cannot load its libraries exits with 127.
  local status=0
  LD_LIBRARY_PATH=$libdir timeout 10 "$@" </dev/null || status=$?
  [ "$status" -ne 127 ] && [ "$status" -lt 128 ]
}

check "cmake --install" cmake --install "$build" --prefix "$prefix"
library=$(find "$prefix" -name liborbitmq.so)
if [ -z "$library" ]; then
  failed=$((failed + 1))
  echo "FAILED: no liborbitmq.so in the installed tree"
  finish
fi
libdir=$(dirname "$library")
export PKG_CONFIG_PATH=$libdir/pkgconfig

for each in "$library" "$libdir/liborbitmq_testing.so"; do
  check "only orbitmq symbols are exported: $(basename "$each")" only_own_symbols "$each"
  check "all dependencies resolve: $(basename "$each")" all_libraries_found "$each"
done
check "nothing unexpected is installed" nothing_else_installed
check "no path of the build machine is installed" no_build_paths
check "pkg-config finds the package" pkg-config --exists --print-errors orbitmq-client

for header in "$prefix"/include/orbitmq/*.h; do
  check "header is self-contained: $(basename "$header")" compile_header "orbitmq/$(basename "$header")"
done

check "C++17 is rejected" rejects 'OrbitMQ needs C++20' -std=c++17
check "debug containers are rejected" rejects 'without _GLIBCXX_DEBUG' -std=c++20 -D_GLIBCXX_DEBUG
check "the old string ABI is rejected" rejects 'C++11 ABI' -std=c++20 -D_GLIBCXX_USE_CXX11_ABI=0

check "find_package" cmake -G Ninja -S "$source/example" -B "$scratch/example" \
  -DCMAKE_PREFIX_PATH="$prefix" -DCMAKE_CXX_COMPILER="$cxx" -DCMAKE_CXX_FLAGS=-Werror
check "the examples compile" cmake --build "$scratch/example"
check "a broker for the examples" start_broker
check "topics and groups for the examples" prepare_examples
# Each line has the name of an example and a pattern that its output must match.
while read -r name pattern; do
  check "example: $name" example "$name" "$pattern"
done <<'END'
admin lag after the reset: 0
asio_loop 5 readings received on the loop's thread
batch_topic messages: 10, records: 1
batches messages per second: [0-9]+ unbatched, [0-9]+ batched
broadcast member 2 drops article 6 from its cache
broadcast_file display: train 7 is late
configured received: sunny
coroutines delivered: welcome, Ada
dead_letters dead letter: no street, no town
exactly_once transfer-4711: delivered twice, balance 1250
forwarder green received from blue: order-1, tag paid
job_queue encoded: film
lag handled 1000, redelivered 0, max age [0-9]+ ms
light_queues %LMQ%lamp-2, offset 0: off
lite_topics chat-1: hello bye
logging .*\[info\] sent [0-9A-F]{32}
observed 1 sent, 1 consumed, 3 trace records
once_is_enough 2 mails for 3 messages
order_service 3 of 3 orders published
ordered_by_key order-3 shipped  queue [0-3], offset 2
ordered_consumer order-1: created paid shipped
own_allocation queues: 4 and 0
payment booked before the crash, published after it
pipeline 20000 of 20000 lines stored
plugin_host round 2: loaded, used, unloaded
poll_loop read again: [0-9] kWh
popping_listener 8 pages, popped from all queues
prefork 0 workers failed
price_request tea costs 12 EUR
reminder reminded: cart-2
share_queues cook 2: 2 queues, [0-9]+ dishes
sql_filter customs: 31.5 kg to CH
tags alarms: lost
thread_pool received from Telegrams
tls sent [0-9A-F]{32} over TLS, server verified
unit_test \[  PASSED  \] 3 tests\.
test_controls \[  PASSED  \] 3 tests\.
ordered_producer 1000 entries are stored
unknown_outcome payment-4711: stored
worker attempt 3 succeeded
END
check "example: graceful_stop" stops_on_sigterm
rocketmq_libdir=
check "librocketmq installs" install_rocketmq
check "librocketmq: each header compiles as C++11" rocketmq_headers_are_cpp11
check "example: c_api" rocketmq_example c_api.c rocketmq 'received: hello from C' cc -std=c99
check "example: c_api, static" rocketmq_example c_api.c rocketmq-static 'received: hello from C' "$cxx" -x c
for package in rocketmq rocketmq-static; do
  check "example: cpp11_api, $package" rocketmq_example cpp11_api.cpp "$package" \
    'received: hello from C\+\+11' "$cxx" -std=c++11
done
check "librocketmq: find_package" rocketmq_builds_with_cmake
check "librocketmq.a exports only what the shared library does" rocketmq_exports_are_equal
check "librocketmq.a with an existing link line" rocketmq_archive_runs example/cpp11_api.cpp
check "librocketmq.a in a plugin" rocketmq_archive_with example/cpp11_api.cpp -shared -fPIC -Wl,-z,defs
check "librocketmq.a beside the application's shared OpenSSL and libevent" \
  "$scratch/rocketmq-consumer/own_libraries" "$namesrv"
check "librocketmq.a beside the application's static OpenSSL and libevent" rocketmq_archive_runs \
  test/install/consumer/rocketmq/own_libraries.cc -Wl,-Bstatic -levent -lssl -lcrypto -Wl,-Bdynamic -lzstd
for binding in now lazy; do
  check "librocketmq rejects a binary built for Apache's, -z $binding" old_binary_is_rejected "$binding"
done
[ -z "$broker" ] || kill "$broker" || true
broker=
for program in mqnamesrv mqcontroller mqbroker mqperf; do
  check "installed binary: $program" starts "$prefix/bin/$program" -h
done
for program in mqnamesrv mqcontroller mqbroker mqadmin; do
  check "launcher: $program" sh "$prefix/share/orbitmq/bin/$program" -h
done
check "mqshutdown" "$prefix/bin/mqshutdown" -h
check "mqcluster finds its binaries" "$prefix/bin/mqcluster" start standalone --dir "$scratch/cluster"
namesrv=$("$prefix/bin/mqcluster" status standalone --dir "$scratch/cluster" --json |
  sed 's/.*"namesrvAddr":"\([^"]*\)".*/\1/')

check "static and shared libraries export the same symbols" same_symbols
read -ra static <<<"$(pkg-config --cflags --libs orbitmq-client-static)"
for linker in bfd gold lld; do
  if command -v "ld.$linker" >/dev/null; then
    check "static library, $linker" sends_with_static_library -Wl,--gc-sections "-fuse-ld=$linker" \
      "${static[@]}"
  fi
done
check "static library in a plugin" plugin_with_pkg_config "${static[@]}"
read -ra static <<<"$(pkg-config --cflags --static --libs orbitmq-client)"
check "fully static executable" sends_with_static_library -static "${static[@]}"
check "mqcluster stops" "$prefix/bin/mqcluster" stop standalone --dir "$scratch/cluster"

in_port=(share/orbitmq/{OrbitMQConfig,OrbitMQConfigVersion,OrbitMQTargets,OrbitMQTargets-release}.cmake
  share/orbitmq/{usage,copyright} lib/pkgconfig/orbitmq-client.pc
  # The real port builds only the SDK, and does not install these.
  share/orbitmq/OrbitMQTestingTargets{,-release}.cmake lib/pkgconfig/orbitmq-testing.pc
  "lib/$(readlink -f "$libdir/liborbitmq_testing.so" | xargs basename)")
check "vcpkg port, dynamic" port dynamic "${in_port[@]}" "lib/$(readlink -f "$library" | xargs basename)"
check "vcpkg port, static" port static "${in_port[@]}" lib/liborbitmq.a lib/pkgconfig/orbitmq-client-static.pc

# The tree still works after it was moved.
mv "$prefix" "$scratch/moved"
prefix=$scratch/moved
export PKG_CONFIG_PATH=${libdir/#"$scratch/prefix"/"$prefix"}/pkgconfig
check "pkg-config after a move" build_with_pkg_config
check "find_package: the static library" builds_with_cmake static OrbitMQ::client_static static
find "$prefix" -name 'liborbitmq.so*' -delete
check "find_package: the static library alone" builds_with_cmake alone OrbitMQ::client
find "$prefix" -name liborbitmq.a -delete
check "find_package: no library" reports_missing_library
finish
