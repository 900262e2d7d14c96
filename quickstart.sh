#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds OrbitMQ and sends messages from a producer through a broker to a consumer group:
#   ./quickstart.sh [FILE | --demo]
# Installs missing packages where apt exists (as root) and recent build tools, builds, and starts a
# standalone server on free loopback ports. It then sends each line of FILE (default: the text of the
# manual) as a message, verifies that every line arrived, and stops the server.
# With --demo, it instead serves the web console with sample traffic until you press Ctrl-C.
set -euo pipefail

file=${1-}
demo=
case "$file" in
  -h | --help)
    sed -n '3,8s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    exit 0
    ;;
  --demo) demo=yes ;;
  -*)
    echo "error: unknown option '$file'; usage: ./quickstart.sh [FILE | --demo]" >&2
    exit 2
    ;;
esac

fail() {
  echo "error: $1" >&2
  exit 1
}

[ "$#" -le 1 ] || fail "expected at most one argument, got $#; usage: ./quickstart.sh [FILE | --demo]"
if [ "$#" -eq 1 ] && [ -z "$demo" ]; then
  [ -e "$file" ] || fail "'$file' does not exist; usage: ./quickstart.sh [FILE | --demo]"
  [ -f "$file" ] || fail "'$file' is not a regular file"
  [ -r "$file" ] || fail "'$file' cannot be read by $(id -un)"
  [ -s "$file" ] || fail "'$file' is empty, so there is nothing to send"
  file=$(realpath -- "$file")
fi

cd "$(dirname "${BASH_SOURCE[0]}")"
# shellcheck source=cmake/deps.sh
. cmake/deps.sh

build=build/release
log=build/logs/quickstart-build.log
data=data/quickstart
marker=$data/.made-by-quickstart
server_pid=
client_pid=

# build_programs TARGET...: builds the server and the other programs that this run uses.
build_programs() {
  [ -e "$build/bin/mqbroker" ] || echo "The first build takes several minutes."
  if [ ! -e "$build/build.ninja" ] && ! orbitmq_with_progress Configuring "$log" cmake --preset release; then
    tail -n 30 "$log" >&2
    fail "cannot configure; see $log"
  fi
  if ! orbitmq_with_progress Building "$log" cmake --build "$build" --target mqbroker "$@"; then
    grep -E -A 8 'error:|FAILED' "$log" | tail -n 40 >&2 || tail -n 40 "$log" >&2
    fail "the build failed; see $log"
  fi
}

stop_client() {
  local pid=$client_pid
  client_pid=
  [ -n "$pid" ] || return 0
  kill -TERM "$pid" 2>/dev/null || true
  wait "$pid" 2>/dev/null || true
}

stop_server() {
  local pid=$server_pid attempt
  server_pid=
  [ -n "$pid" ] || return 0
  kill -TERM "$pid" 2>/dev/null || true
  # The server's own shutdown deadline is 10 s.
  for ((attempt = 0; attempt < 120; attempt++)); do
    kill -0 "$pid" 2>/dev/null || break
    sleep 0.1
  done
  if kill -0 "$pid" 2>/dev/null; then
    echo "warning: the server (process $pid) did not stop within 12 s; killing it" >&2
    kill -KILL "$pid"
  fi
  wait "$pid" 2>/dev/null || true
}

server_failed() {
  echo "--- server output" >&2
  tail -n 20 "$data.out" >&2
  fail "$1"
}

# start_server FLAG...: starts the server, waits for it, and sets `namesrv` to the NameServer's address.
start_server() {
  local attempt
  mkdir -p "$(dirname "$data")"
  # Concurrent runs would share the data directory, so a second run fails immediately.
  exec 9>"$data.lock"
  flock -n 9 || fail "another quickstart.sh is running here; wait for it to finish"
  rm -f "$data.out"  # Do not mistake the previous run's boot lines for this run's.
  if [ -e "$data" ]; then
    [ -e "$marker" ] || fail "'$data' exists but was not created by quickstart.sh; move it away"
    rm -rf "$data"
  fi
  if ! { mkdir -p "$data" && : >"$marker"; }; then
    fail "cannot write to '$data'; is the disk full or read-only?"
  fi
  "$build/bin/mqbroker" --standalone --data-dir "$data" --namesrv-port 0 --set listenPort=0,grpcServerPort=0 \
    "$@" >"$data.out" 2>&1 </dev/null 9>&- &
  server_pid=$!
  for ((attempt = 0; attempt < 600; attempt++)); do
    if grep -qs '^The broker\[.*boot success' "$data.out"; then
      namesrv=$(sed -n 's/^The Name Server boot success.*address \([^ ]*\).*/\1/p' "$data.out" | head -n 1)
      [ -n "$namesrv" ] || server_failed "the server did not print its NameServer address"
      return 0
    fi
    kill -0 "$server_pid" 2>/dev/null || { server_pid=; server_failed "the server exited during startup"; }
    sleep 0.05
  done
  server_failed "the server was not ready within 30 s"
}

run_demo() {
  local console=127.0.0.1:8080 url
  build_programs orbitmq_demo mqadmin # mqadmin serves the console.
  if (: <"/dev/tcp/${console/://}") 2>/dev/null; then
    console=127.0.0.1:0
  fi
  start_server --console "$console" --set brokerName=broker-a,traceTopicEnable=true
  url=$(sed -n 's/^The web console is at //p' "$data.out")
  [ -n "$url" ] || server_failed "the server did not start its web console"
  trap 'exit 0' INT TERM
  "$build/bin/orbitmq_demo" "$namesrv" </dev/null 9>&- &
  client_pid=$!
  cat <<END

The web console is at $url
The NameServer is at $namesrv. Press Ctrl-C to stop.
END
  wait -n "$client_pid" "$server_pid" || true
  server_failed "the server or the sample application has exited"
}

trap 'stop_client; stop_server' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

orbitmq_install_packages build
[ -z "$demo" ] || run_demo
build_programs orbitmq_quickstart
if [ -z "$file" ]; then
  file=build/quickstart-input.txt
  find docs -name '*.md' -exec cat {} + >"$file" || fail "cannot write $file"
fi
start_server --console off
echo "Server: process $server_pid, NameServer at $namesrv"
status=0
# Run in the background so that this script handles signals immediately.
"$build/bin/orbitmq_quickstart" --namesrv "$namesrv" --file "$file" </dev/null 9>&- &
client_pid=$!
wait "$client_pid" || status=$?
client_pid=
stop_server
[ "$status" -eq 0 ] || server_failed "orbitmq_quickstart exited with status $status"

activate=
[ ! -d "$ORBITMQ_TOOLCHAIN/bin" ] || activate='. cmake/deps.sh && '
cat <<END

The results depend on this machine's load; for representative numbers, run this when it is idle.
The server has stopped; its data is in $data (the next run replaces it).
To explore the web console with sample traffic, run ./quickstart.sh --demo.
README.md continues with "A first message". Three commands to try next:
  $build/bin/mqbroker --standalone --console off --data-dir data/mine \\
    --namesrv-port ${namesrv##*:} --set listenPort=0 &
  $build/bin/orbitmq_quickstart --namesrv $namesrv --file $(printf '%q' "$file"); kill %1
  ${activate}cmake --build $build && $build/bin/mqadmin help    # builds the NameServer and the tools
END
