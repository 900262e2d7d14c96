#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Downloads and builds the Apache servers and clients that the interop and golden tests run. Skips everything
# that is up to date.
#   peers.sh [DIRECTORY]        default: $ORBITMQ_PEERS, or build/peers in the repository
#   peers.sh DIRECTORY kafka    only kafka/ and kafka-load/, which bench/compare_kafka runs and no test needs
#   peers.sh DIRECTORY apache   only java-5.5.0/
# Requires JDK 25, Maven 3.10, Go 1.27, pip and Node.js 26 with npm, and access to Maven Central, the Go
# module proxy, PyPI and the npm registry. Creates java-5.5.0/, java-4.9.7/, server-4.9.7/, proxy/ and grpc/
# (official jars), java-peer/ (classes built from java/src), loopback.so, go-peer, python/
# (rocketmq-client-python), cpp-client/ (rocketmq-client-cpp), and grpc-python/, grpc-nodejs/ and grpc-go
# (the gRPC clients for these languages).
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
target=${1:-${ORBITMQ_PEERS:-$here/../../build/peers}}
mkdir -p "$target"
target=$(cd "$target" && pwd)
export PATH="$PATH:/usr/local/go/bin"
export MAVEN_OPTS=${MAVEN_OPTS:--XX:TieredStopAtLevel=1 -XX:+UseSerialGC}
plugin=org.apache.maven.plugins:maven-dependency-plugin:3.11.0

fail() {
  echo "peers.sh: $*" >&2
  exit 1
}

require() {
  local tool
  for tool in "$@"; do
    command -v "$tool" >/dev/null ||
      fail "$tool is missing; see \"Test tools\" in docs/internals/dependencies.md"
  done
}

require java javac mvn flock sha256sum

# Two test suites may run this script concurrently.
exec 9>"$target/.lock"
flock 9

# stamp NAME FILE...: succeeds if the last complete build of NAME used these exact files.
stamp() {
  local name=$1
  shift
  wanted=$(cat "$@" | sha256sum)
  [ -f "$target/.stamp-$name" ] && [ "$(cat "$target/.stamp-$name")" = "$wanted" ]
}

stamped() {
  echo "$wanted" >"$target/.stamp-$1"
}

# attempt COMMAND...: retries, because package registries fail intermittently.
attempt() {
  local try
  for try in 1 2 3 4; do
    if "$@"; then
      return 0
    fi
    echo "peers.sh: attempt $try failed: $*" >&2
    sleep $((try * 5))
  done
  fail "all attempts failed: $*"
}

# jars NAME POM_DIRECTORY VERSION [MAVEN OPTION...]
jars() {
  local name=$1 pom=$here/$2/pom.xml version=$3
  shift 3
  if stamp "$name" "$pom" <(echo "$version"); then
    return
  fi
  rm -rf "${target:?}/$name"
  attempt mvn -B -q -f "$pom" "$@" "-Drocketmq.version=$version" \
    "$plugin:copy-dependencies" "-DoutputDirectory=$target/$name"
  stamped "$name"
}

if [ "${2:-}" = apache ]; then
  jars java-5.5.0 java 5.5.0 -P servers
  exit
elif [ $# -gt 1 ]; then
  [ "$2" = kafka ] || fail "the second argument must be kafka or apache, not $2"
  jars kafka ../../bench/kafka 4.4.0 -Dkafka.version=4.4.0
  if ! stamp kafka-load "$here/../../bench/kafka/KafkaLoad.java"; then
    javac -proc:none --release 25 -cp "$target/kafka/*" -d "$target/kafka-load" \
      "$here/../../bench/kafka/KafkaLoad.java"
    stamped kafka-load
  fi
  exit
fi

require go cc node npm
python3 -c "import pip" || fail "pip is missing; run python3 -m ensurepip"

jars java-5.5.0 java 5.5.0 -P servers
jars java-4.9.7 java 4.9.7
# Separate from the client's jars, because the server's jars would change the client's logging.
jars server-4.9.7 java 4.9.7 -P servers
jars proxy grpc 5.5.0 -Drocketmq.artifact=rocketmq-proxy
jars grpc grpc 5.2.2 -Drocketmq.artifact=rocketmq-client-java

if ! stamp loopback "$here/grpc/loopback.c"; then
  cc -Wall -Werror -shared -fPIC -o "$target/loopback.so" "$here/grpc/loopback.c"
  stamped loopback
fi

# The classes are compiled against 5.5.0 and run with both versions.
if ! stamp java-peer "$here"/java/pom.xml "$here"/java/src/*.java; then
  rm -rf "$target/java-peer"
  mkdir -p "$target/java-peer"
  javac -Xlint:all,-classfile -Werror --release 25 -cp "$target/java-5.5.0/*:$target/grpc/*" \
    -d "$target/java-peer" "$here"/java/src/*.java
  stamped java-peer
fi

# go_program NAME MODULE_DIRECTORY
go_program() {
  cd "$here/$2"
  if stamp "$1" go.mod go.sum ./*.go; then
    return
  fi
  attempt env GOFLAGS=-mod=readonly GOTOOLCHAIN=local go mod download
  GOFLAGS=-mod=readonly GOTOOLCHAIN=local go build -o "$target/$1" .
  stamped "$1"
}

go_program go-peer go
go_program grpc-go grpc/go

# The package is pure Python, so its source archive is unpacked instead of installed.
if ! stamp python "$here/python_requirements.txt"; then
  rm -rf "$target/python"
  attempt python3 -m pip download --quiet --no-deps --require-hashes -r "$here/python_requirements.txt" \
    --dest "$target/python"
  tar -xzf "$target"/python/*.tar.gz -C "$target/python" --strip-components=1
  stamped python
fi
# This wheel bundles a build of rocketmq-client-cpp, for x86-64 only.
if ! stamp cpp-client "$here/cpp_client_requirements.txt" "$here/cpp_client_locks.c"; then
  rm -rf "$target/cpp-client"
  attempt python3 -m pip install --quiet --no-deps --require-hashes --platform manylinux1_x86_64 \
    --root-user-action ignore -r "$here/cpp_client_requirements.txt" --target "$target/cpp-client"
  gcc -shared -fPIC -o "$target/cpp-client/locks.so" "$here/cpp_client_locks.c"
  stamped cpp-client
fi
# The wheels are specific to the version of Python.
if ! stamp grpc-python "$here/grpc/requirements.txt" <(python3 --version); then
  rm -rf "$target/grpc-python"
  attempt python3 -m pip install --quiet --no-deps --only-binary :all: --root-user-action ignore \
    -r "$here/grpc/requirements.txt" --target "$target/grpc-python"
  stamped grpc-python
fi

if ! stamp grpc-nodejs "$here"/grpc/package*.json; then
  mkdir -p "$target/grpc-nodejs"
  cp "$here"/grpc/package*.json "$target/grpc-nodejs"
  cd "$target/grpc-nodejs"
  attempt npm ci --engine-strict --ignore-scripts --no-audit --no-fund --loglevel error
  stamped grpc-nodejs
fi
echo "peers are in $target"
