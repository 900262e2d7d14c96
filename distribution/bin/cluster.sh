#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs a complete cluster on this machine, on loopback addresses and free ports:
#   cluster.sh start|status|stop|restart|kill CLUSTER [MEMBER...] [OPTION...]
#
# CLUSTER is a sample (standalone, 2m-noslave, 2m-2s-async, 2m-2s-sync, 3-replicas, mutual-backup,
# single-namesrv) or a directory with one Apache-style *.properties or *.conf file per broker. Files named
# namesrv* configure NameServers, which may also run controllers. Without any, two NameServers are added.
#
# Commands:
#   start     Start the members that are not running, reusing their previous ports and data. Waits until all
#             are ready and every broker has registered with every NameServer, then prints their addresses.
#             With controllers, also waits until each replica group has a master and its brokers are in sync.
#             A former master that finds a new one (mqadmin switchMaster) runs without a route: exit code 1.
#   status    Print the state and address of each member.
#   stop      Stop gracefully with SIGTERM, then SIGKILL after the timeout. Data is kept until you delete DIR.
#   restart   Stop, then start.
#   kill      Send SIGKILL, to simulate a crash.
# If MEMBERs are given, start, stop, restart and kill apply only to them.
#
# Options:
#   --dir DIR          Working directory (default: ./data/clusters/CLUSTER). One per cluster instance.
#   --timeout SECONDS  Time to wait for members to start (default 60), exit (15) or respond (at most 5).
#   --json             Print the status as JSON.
#   --secure           With start or restart: turn on access control and TLS, with the keys and the super user
#                      that mqadmin initSecurity creates in DIR/security. The cluster then stays secured.
#   --format-level N   With the first start: 1 keeps the stores usable by Apache's broker. The default is 3,
#                      which all features work with, unless a broker has a lower initialFormatLevel.
#   --credentials FILE Query the members as this super user (default: DIR/security/recovery.credentials, then
#                      admin.credentials there, then ORBITMQ_ACCESS_KEY and ORBITMQ_SECRET_KEY).
#   --version          Print the version of the broker that this script starts.
#
# States other than running and stopped:
#   no route    The broker is running, but a NameServer does not list it.
#   no answer   The process is running but does not respond.
#   dead        The process exited unexpectedly.
#   no leader   The controllers have no leader and cannot elect a master.
#   behind      The controllers do not consider the broker in sync.
#
# Exit code: 0 success (status: all members running), 1 failure (status: some are not), 2 usage error.
# Environment: NO_COLOR disables colour. ORBITMQ_BIN is the directory that contains mqbroker and mqnamesrv.
set -euo pipefail

script=$(readlink -f "${BASH_SOURCE[0]}")
orbitmq_home=$(dirname "$(dirname "$script")")
# shellcheck source=distribution/bin/programs.sh
. "$orbitmq_home/bin/programs.sh"
# shellcheck source=distribution/bin/cluster_members.sh
. "$orbitmq_home/bin/cluster_members.sh"
# shellcheck source=distribution/bin/cluster_controllers.sh
. "$orbitmq_home/bin/cluster_controllers.sh"
# shellcheck source=distribution/bin/cluster_report.sh
. "$orbitmq_home/bin/cluster_report.sh"
# shellcheck source=distribution/bin/cluster_security.sh
. "$orbitmq_home/bin/cluster_security.sh"

start_timeout=60  # Seconds to wait for a member to become ready.
query_timeout=5  # Seconds to wait for a response; capped at `start_timeout`.
stop_timeout=15  # Seconds to wait for a member to exit; its own shutdown deadline is 10.
json=0 secure=0 credentials='' format_level=''
verb='' cluster='' dir='' source=''
chosen=()   # The members named on the command line.
members=()  # All members, NameServers first.
undecided=0  # 1 if a started member is waiting for an election or an operator's decision.
unregistered=0  # 1 if a running broker has not registered with a newly started NameServer.
listening=()  # By port: set if a process is listening on it.
response=()  # By port: the server's last response; empty if it did not respond.
assigned=()  # By port: set if it has been assigned to a member.

log() {
  clear_progress
  printf '%s\n' "$*" >&2
}

fail() {
  log "error: $*"
  exit 1
}

usage_error() {
  printf 'error: %s\nusage: %s\n' "$1" "$(sed -n '4s/^# *//p' "$script")" >&2
  exit 2
}

# show_and_fail MEMBER MESSAGE: prints the tail of the member's output, or of its log, and exits.
show_and_fail() {
  local file=$dir/$1/out
  if [ ! -s "$file" ] && [ -s "$dir/$1/log" ]; then
    file=$dir/$1/log
  fi
  log "--- last lines of $file"
  tail -n 8 "$file" >&2 || true
  warn_if_disk_full
  fail "$1 $2"
}

# On a full disk, a member cannot report the problem in its own output or log.
warn_if_disk_full() {
  ! disk_is_full || log "the disk of $dir is full: member output and logs may be incomplete"
}

disk_is_full() {
  local free
  free=$(df -Pk -- "$dir" 2>/dev/null | awk 'END { print $4 }') || return 1
  [[ "$free" =~ ^[0-9]+$ ]] && [ "$free" -lt 1024 ]
}

# quoted WORD: prints WORD quoted for the shell.
quoted() {
  local quote="'" escaped="'\\''"
  if [[ "$1" =~ ^[A-Za-z0-9_./:@%+,=-]+$ ]]; then
    printf '%s' "$1"
  else
    printf "'%s'" "${1//$quote/$escaped}"
  fi
}

# read_clock: sets `now` to a monotonic time in hundredths of a second.
read_clock() {
  local uptime
  read -r uptime _ </proc/uptime
  now=$((10#${uptime/./}))
}

# Updates a single status line on a terminal. Otherwise start_members prints one line per ready member.
progress() {
  [ -t 2 ] || return 0
  read_clock
  printf '\r\033[K%s (%d s)' "$1" $(((now - began) / 100)) >&2
  progress_shown=1
}
progress_shown=0
read_clock
began=$now

clear_progress() {
  [ "$progress_shown" = 0 ] || printf '\r\033[K' >&2
  progress_shown=0
}

has_time_left() {
  read_clock
  [ $((now - began)) -lt $((start_timeout * 100)) ]
}

check_timeout() {
  has_time_left || show_and_fail "$1" "$2 within $start_timeout s (--timeout)"
}

sample_names() {
  local path
  for path in "$orbitmq_home"/conf/*/; do basename "$path"; done | paste -sd' '
}

# ---- arguments and cluster discovery

read_dir() {
  [ -n "$1" ] || usage_error "--dir must not be empty"
  dir=$1
}

read_credentials() {
  { [ -f "$1" ] && [ -r "$1" ]; } || usage_error "--credentials: '$1' is not a readable file"
  credentials=$1
}

read_format_level() {
  [[ "$1" =~ ^[123]$ ]] || usage_error "--format-level: '$1' is not 1, 2 or 3"
  format_level=$1
}

# parse_args ARGUMENT...
parse_args() {
  local word
  while [ "$#" -gt 0 ]; do
    word=$1
    shift
    case "$word" in
      -h | --help)
        sed -n '3,/^set /{/^set /d;s/^# \{0,1\}//p}' "$script"
        exit 0
        ;;
      --version) exec "$orbitmq_home/bin/mqbroker" --version ;;
      --json) json=1 ;;
      --secure) secure=1 ;;
      --dir | --timeout | --credentials | --format-level)
        [ "$#" -gt 0 ] || usage_error "$word needs a value"
        [ "$word" = --dir ] && read_dir "$1"
        [ "$word" = --credentials ] && read_credentials "$1"
        [ "$word" = --format-level ] && read_format_level "$1"
        [ "$word" = --timeout ] && start_timeout=$1 stop_timeout=$1
        shift
        ;;
      --dir=*) read_dir "${word#*=}" ;;
      --credentials=*) read_credentials "${word#*=}" ;;
      --format-level=*) read_format_level "${word#*=}" ;;
      --timeout=*) start_timeout=${word#*=} stop_timeout=${word#*=} ;;
      -*) usage_error "unknown option '$word'" ;;
      *)
        if [ -z "$verb" ]; then
          verb=$word
        elif [ -z "$cluster" ]; then
          cluster=$word
        else
          chosen+=("$word")
        fi
        ;;
    esac
  done
  case "$verb" in
    start | restart) ;;
    status | stop | kill)
      [ "$secure" = 0 ] || usage_error "--secure applies only to start and restart"
      [ -z "$format_level" ] || usage_error "--format-level applies only to the first start"
      ;;
    '') usage_error "missing command" ;;
    *) usage_error "unknown command '$verb'" ;;
  esac
  [[ "$start_timeout" =~ ^[1-9][0-9]{0,4}$ ]] ||
    usage_error "--timeout: '$start_timeout' is not a valid number of seconds"
  [ "$start_timeout" -ge "$query_timeout" ] || query_timeout=$start_timeout
}

# find_cluster: sets `source`, the cluster's configuration directory, and `dir`, its working directory.
find_cluster() {
  [ -n "$cluster" ] || usage_error "missing cluster name; samples: $(sample_names)"
  if [[ "$cluster" =~ ^[A-Za-z0-9._-]+$ ]] && [ -d "$orbitmq_home/conf/$cluster" ]; then
    source=$orbitmq_home/conf/$cluster
  elif [ -d "$cluster" ]; then
    source=$(readlink -f "$cluster")
    cluster=$(basename "$source")
  else
    log "error: unknown cluster '$cluster': not a sample ($(sample_names)) or a directory of" \
      "*.properties files"
    exit 2
  fi
  dir=${dir:-data/clusters/$cluster}
  # Commas separate the settings of --set.
  case "$dir" in *,* | *$'\n'*) usage_error "--dir: '$dir' must not contain a comma or a newline" ;; esac
  dir=$(realpath -m -- "$dir")
}

# add_member NAME ROLE
add_member() {
  members+=("$1")
  [ "$verb" = start ] || [ "$verb" = restart ] || return 0
  mkdir -p "$dir/$1" || fail "cannot create $dir/$1"
  set_member_file "$1" role "$2"
}

# claim_dir: `dir` must be new or belong to this cluster. An empty `cluster` file is left over from a full
# disk.
claim_dir() {
  local owner
  if [ -s "$dir/cluster" ]; then
    read -r owner <"$dir/cluster" || true
    [ "$owner" = "$source" ] || fail "$dir belongs to cluster $owner, not $source; choose another --dir"
    [ -z "$format_level" ] || [ -e "$dir/first-start" ] ||
      log "warning: --format-level applies only to the first start; see mqadmin formatLevel"
    return 0
  fi
  [ -e "$dir/cluster" ] || [ -z "$(ls -A -I cluster.new "$dir" 2>/dev/null)" ] ||
    fail "$dir exists and was not created by cluster.sh; choose another --dir"
  mkdir -p "$dir" || fail "cannot create $dir; choose another --dir"
  write_atomically "$dir/cluster" < <(printf '%s\n' "$source") || fail "cannot write to $dir"
  # A failed first start leaves this for the next one.
  echo "$format_level" >"$dir/first-start" || fail "cannot write to $dir"
}

# options_file MEMBER: prints the path of its configuration file, which a NameServer may lack.
options_file() {
  if is_broker "$1"; then printf '%s\n' "$dir/$1/broker.conf"; else printf '%s\n' "$dir/$1/namesrv.conf"; fi
}

# copy_options FILE MEMBER: creates the member's broker.conf or namesrv.conf. It is a copy because a server
# writes runtime configuration changes to the file, so its role may differ after mqadmin switchMaster. A copy
# that lacks the identity keys was truncated, and would start the broker as a master named after this host.
copy_options() {
  local to key filter=''
  to=$(options_file "$2")
  if [ ! -s "$to" ]; then
    # The ports in a sample are meant for machines of their own.
    [ "$source" != "$orbitmq_home/conf/$cluster" ] || filter='/^listenPort=/d'
    { [ -r "$1" ] && write_atomically "$to" < <(sed "$filter" "$1"); } || fail "cannot copy $1 to $to"
    return
  fi
  for key in brokerClusterName brokerName brokerId brokerRole enableControllerMode controllerDLegerSelfId; do
    [ -z "$(option_of "$1" "$key")" ] || [ -n "$(option_of "$to" "$key")" ] ||
      fail "$to does not set $key, but its original $1 does; the copy may be truncated." \
        "Delete it to have it re-created"
  done
}

# reject_duplicates FILE...: two brokers with the same name and id would conflict, and one would serve no
# clients.
reject_duplicates() {
  local file broker id
  local -A file_of=()
  for file in "$@"; do
    [ "$(option_of "$file" enableControllerMode)" != true ] || continue
    broker=$(option_of "$file" brokerName)
    id=$(option_of "$file" brokerId)
    [ -z "${file_of[$broker/${id:-0}]:-}" ] ||
      fail "${file_of[$broker/${id:-0}]} and $file both have brokerName=$broker and brokerId=${id:-0}:" \
        "use brokerId=0 for the master, other ids for its slaves, and one brokerName per replica group"
    file_of[$broker/${id:-0}]=$file
  done
}

# role_in FILE: prints the role of the server that FILE configures.
role_in() {
  if [[ "${1##*/}" == namesrv* ]] || [ "$(option_of "$1" enableControllerInNamesrv)" = true ]; then
    echo NameServer
  elif [ "$(option_of "$1" enableControllerMode)" = true ]; then
    echo replica
  elif [ -n "$(option_of "$1" controllerDLegerPeers)" ]; then
    echo controller
  elif [ "$(option_of "$1" brokerRole)" = SLAVE ]; then
    echo slave
  else
    echo master
  fi
}

# find_members: lists the members, masters before slaves. For start and restart, also creates their
# directories.
find_members() {
  local file name role namesrvs=() files=() slaves=()
  local -A roles=()
  for file in "$source"/*.properties "$source"/*.conf; do
    [ -f "$file" ] || continue
    roles[$file]=$(role_in "$file")
    case "${roles[$file]}" in
      NameServer) namesrvs+=("$file") ;;
      slave) slaves+=("$file") ;;
      controller)
        fail "$file configures a standalone controller, but cluster.sh runs controllers inside NameServers:" \
          "add enableControllerInNamesrv=true to it"
        ;;
      *) files+=("$file") ;;
    esac
  done
  files+=("${slaves[@]}")
  [ "${#files[@]}" -gt 0 ] || fail "$source contains no broker *.properties or *.conf file"
  case "$verb" in start | restart) reject_duplicates "${files[@]}" ;; esac
  if [ "$source" != "$orbitmq_home/conf/standalone" ] && [ "${#namesrvs[@]}" -eq 0 ]; then
    add_member namesrv-1 NameServer
    add_member namesrv-2 NameServer
  fi
  for file in "${namesrvs[@]}" "${files[@]}"; do
    name=$(basename "${file%.*}")
    [[ "$name" =~ ^[A-Za-z0-9._-]+$ ]] ||
      fail "$file: a member name may contain only letters, digits, '.', '_' and '-'"
    role=${roles[$file]}
    [ "$source" != "$orbitmq_home/conf/standalone" ] || name=standalone role=standalone
    add_member "$name" "$role"
    if [ "$role" = NameServer ] && [ "$(option_of "$file" enableControllerInNamesrv)" = true ]; then
      controllers+=("$name")
    fi
    if [ "$role" = replica ]; then
      group_of["$name"]=$(option_of "$file" brokerName)
      [ -n "${group_of[$name]}" ] || fail "$file must set brokerName, which identifies its replica group"
    fi
    case "$verb" in start | restart) copy_options "$file" "$name" ;; esac
  done
  for name in "${chosen[@]}"; do
    [[ " ${members[*]} " == *" $name "* ]] ||
      usage_error "cluster $cluster has no member '$name'; members: ${members[*]}"
  done
  [ "${#chosen[@]}" -gt 0 ] || chosen=("${members[@]}")
}

is_broker() {
  [ "$(member_file "$1" role)" != NameServer ]
}

# namesrv_ports all|running: prints one port per line.
namesrv_ports() {
  local member
  for member in "${members[@]}"; do
    [ "$1" = all ] || member_pid "$member" >/dev/null || continue
    case "$(member_file "$member" role)" in
      NameServer) member_file "$member" port ;;
      standalone) member_file "$member" namesrv-port ;;
    esac
  done
}

namesrv_addresses() {
  namesrv_ports all | sed "s/^/$HOST:/" | paste -sd';'
}

# ---- commands

# take_lock: allows only one cluster.sh at a time per cluster.
take_lock() {
  exec 7>>"$dir/lock" || fail "cannot write $dir/lock"
  flock -n 7 || fail "another cluster.sh is running on $dir; wait for it to finish"
}

# take_port_lock: prevents clusters that start concurrently from choosing the same ports.
take_port_lock() {
  exec 8>>"${TMPDIR:-/tmp}/orbitmq-ports-$(id -u).lock" || fail "cannot write to ${TMPDIR:-/tmp}"
  flock -n 8 && return 0
  progress "waiting for another cluster to start"
  flock -w "$start_timeout" 8 ||
    fail "another cluster has been starting for $start_timeout s (--timeout); is it stuck?"
}

# start_members MEMBER...: assigns ports, launches the processes, and waits for them to boot.
start_members() {
  local member is_new
  [ "$#" -gt 0 ] || return 0
  for member in "$@"; do
    is_new=0
    [ -e "$dir/$member/data" ] || is_new=1
    assign_ports "$member"
    launch "$member"
    # The controllers assign ids in registration order, and the first broker becomes master.
    if [ "$is_new" = 1 ] && [ -n "$leader" ] && is_replica "$member"; then await_boot "$member"; fi
  done
  for member in "$@"; do
    await_boot "$member"
    [ -t 2 ] || log "$member listens on $HOST:$(member_file "$member" port)"
  done
}

start() {
  local member namesrvs=() brokers=() elects=1
  read_clock
  began=$now
  mqbroker=$(orbitmq_program mqbroker) || exit 1
  mqnamesrv=$(orbitmq_program mqnamesrv) || exit 1
  for member in "${chosen[@]}"; do
    if member_pid "$member" >/dev/null; then
      continue
    elif is_broker "$member"; then
      brokers+=("$member")
    else
      namesrvs+=("$member")
    fi
  done
  if [ $((${#namesrvs[@]} + ${#brokers[@]})) -eq 0 ]; then
    fail "${chosen[*]} of cluster $cluster in $dir: already running. To check it: $(quoted "$0") status" \
      "$(cluster_args); to run a second instance: --dir DIR"
  fi
  secure_members
  choose_format_level
  choose_credentials
  trap 'clear_progress; kill_launched' EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM HUP
  take_port_lock
  read_listening_ports
  assign_controller_ports "${namesrvs[@]}"
  start_members "${namesrvs[@]}"
  await_leader || elects=0
  start_members "${brokers[@]}"
  exec 8>&-
  if [ "$elects" = 0 ]; then
    [ "${#brokers[@]}" -eq 0 ] || undecided=1
  elif [ -n "$(namesrv_ports running)" ]; then
    for member in "${brokers[@]}"; do
      # await_in_sync covers the replicas.
      if [ -z "$leader" ] || ! is_replica "$member"; then await_registration "$member"; fi
    done
    [ "${#namesrvs[@]}" -eq 0 ] || await_others
    await_in_sync || undecided=1
    # Check last: a broker that started first detects a conflict only once the other one is up.
    for member in "${brokers[@]}"; do
      ! awaits_decision "$member" || { print_decision_hint "$member" && undecided=1; }
    done
  fi
  trap - EXIT INT TERM HUP
  rm -f "$dir/first-start"
  raise_level_of_new_cluster
  clear_progress
  warn_if_disk_full
}

# choose_format_level: sets `format_level` to the level that this run gives the cluster. After the first
# start, an empty member is not new, but has lost its data.
choose_format_level() {
  local member written lowest=3
  if [ ! -e "$dir/first-start" ]; then
    format_level=1
  elif [ -z "$format_level" ]; then
    read -r format_level <"$dir/first-start" || true
  fi
  for member in "${members[@]}"; do
    written=$(option_of "$(options_file "$member")" initialFormatLevel) || continue
    if [[ $written =~ ^[0-9]$ ]] && [ "$written" -lt "$lowest" ]; then lowest=$written; fi
  done
  : "${format_level:=$lowest}"
}

# raise_level_of_new_cluster: the servers do that by themselves, but slaves and controllers take a moment.
raise_level_of_new_cluster() {
  local tool output='it needs all members, and mqadmin'
  [ "$format_level" != 1 ] && [ "${members[0]}" != standalone ] || return 0
  progress "raising the format level"
  if [ "${#chosen[@]}" -eq "${#members[@]}" ] && tool=$(orbitmq_program mqadmin 2>/dev/null) &&
    output=$(NAMESRV_ADDR=$(namesrv_addresses) "$tool" raiseFormatLevel --level "$format_level" --yes \
      "${admin_options[@]}" 2>&1 >/dev/null); then
    return 0
  fi
  log "warning: the format level was not raised (${output##*$'\n'}); lite topics need:" \
    "$(admin_command) raiseFormatLevel --level $format_level -n '$(namesrv_addresses)'"
}

# await_others: waits for the brokers that were already running to register with the new NameServers.
await_others() {
  local member
  for member in "${members[@]}"; do
    is_broker "$member" || continue
    until query_name_servers && is_registered "$member"; do
      if ! member_pid "$member" >/dev/null || awaits_decision "$member"; then
        break
      elif ! has_time_left; then
        log "warning: $member was already running but did not register with every NameServer" \
          "within $start_timeout s (--timeout)"
        unregistered=1
        break
      fi
      progress "waiting for $member to register"
      sleep 0.05
    done
  done
}

# stop: stops brokers first, so that they can unregister from the NameServers.
stop() {
  local member namesrvs=() brokers=() slow=0
  for member in "${chosen[@]}"; do
    if is_broker "$member"; then brokers+=("$member"); else namesrvs+=("$member"); fi
  done
  for member in "${brokers[@]}"; do signal_member "$member" TERM; done
  await_exit "$stop_timeout" "${brokers[@]}" || slow=1
  for member in "${namesrvs[@]}"; do signal_member "$member" TERM; done
  await_exit "$stop_timeout" "${namesrvs[@]}" || slow=1
  clear_progress
  return "$slow"
}

kill_members() {
  local member
  for member in "${chosen[@]}"; do signal_member "$member" KILL; done
  await_exit 10 "${chosen[@]}" || true
  clear_progress
}

main() {
  local code=0
  # If stdout or stderr is closed, open it on /dev/null so that no other file reuses the descriptor.
  { : 9>&2; } 2>/dev/null || exec 2>/dev/null
  { : 9>&1; } 2>/dev/null || exec 1>/dev/null
  parse_args "$@"
  find_cluster
  case "$verb" in
    start | restart) claim_dir ;;
    *) [ -e "$dir/cluster" ] || fail "no cluster has been started in $dir; check --dir" ;;
  esac
  find_members
  if [ "$verb" = status ]; then
    choose_credentials
    report || code=1
    exit "$code"
  fi
  take_lock
  check_can_secure
  case "$verb" in
    stop) stop || code=1 ;;
    kill) kill_members ;;
    restart)
      stop || code=1
      start
      ;;
    start) start ;;
  esac
  [ "$undecided$unregistered" = 00 ] || code=1
  case "$verb" in
    start | restart)
      # After a partial start, the other members may be down.
      report || true
      [ "$json" = 1 ] || print_next
      ;;
    *)
      [ "$json" = 0 ] || { choose_credentials && report; } || true
      ;;
  esac
  exit "$code"
}

main "$@"
