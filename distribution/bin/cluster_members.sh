# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154
# Sourced by cluster.sh: manages the processes and ports of the cluster in $dir. Each member has a directory
# DIR/MEMBER that contains:
#   role       NameServer, master, slave, replica (elected role) or standalone
#   port       the listen port, reused at the next start; a standalone server also has `namesrv-port`
#   pid        the process id and its kernel start time, so that a reused id is never mistaken for a member;
#              renamed to `last-pid` on stop, so that the next start needs no new disk space for it
#   out        stdout and stderr since the last start
#   log        the server log, which rotates
#   log-begin  the size of the log before the last start
# A broker also has data/, broker.conf (a copy, to which runtime changes are written) and, with
# metricsExporterType=PROM, `metrics-port`. A NameServer with a configuration file has a copy in namesrv.conf.

readonly HOST=127.0.0.1
# How many times to launch a member whose port another process grabs first.
readonly PORT_ATTEMPTS=5

# start_time PID: prints the process's start time, which distinguishes reused ids. Fails if it is not running.
start_time() {
  local line
  { read -r line <"/proc/$1/stat"; } 2>/dev/null || return 1
  line=${line##*) }  # The command name may contain spaces.
  # shellcheck disable=SC2086 # Word splitting is intended.
  set -- $line
  [ "$1" != Z ] || return 1
  printf '%s\n' "${20}"
}

# member_pid MEMBER: prints its process id if it is running. A process launched by this run may not be in the
# pid file yet.
member_pid() {
  local pid='' began=''
  if [ -n "${process[$1]:-}" ]; then
    pid=${process[$1]%% *} began=${process[$1]#* }
  else
    { read -r pid began <"$dir/$1/pid"; } 2>/dev/null || return 1
  fi
  [ -n "$began" ] && [ "$(start_time "$pid")" = "$began" ] || return 1
  printf '%s\n' "$pid"
}

# member_file MEMBER NAME: prints the first line of a file in the member's directory; empty if it is missing.
member_file() {
  local line=''
  { read -r line <"$dir/$1/$2"; } 2>/dev/null || true
  printf '%s\n' "$line"
}

# write_atomically FILE: creates or replaces FILE with standard input.
write_atomically() {
  cat >"$1.new" && mv -f -- "$1.new" "$1" && return 0
  rm -f -- "$1.new"
  return 1
}

# set_member_file MEMBER NAME LINE: skips the write if the content is unchanged, so that it works on a full
# disk.
set_member_file() {
  [ "$(member_file "$1" "$2")" = "$3" ] || write_atomically "$dir/$1/$2" < <(printf '%s\n' "$3") ||
    fail "cannot write $dir/$1/$2"
}

# read_listening_ports: sets `listening` to the ports that any process is listening on.
read_listening_ports() {
  local hex
  listening=()
  while read -r hex; do
    listening[16#$hex]=1
  done < <(awk '$4 == "0A" { n = split($2, at, ":"); print at[n] }' /proc/net/tcp /proc/net/tcp6 2>/dev/null)
}

# ports_are_free PORT...: succeeds if no port is in use or assigned to another member in this run.
ports_are_free() {
  local port
  for port in "$@"; do
    [ -z "${listening[$port]:-}" ] && [ -z "${assigned[$port]:-}" ] || return 1
  done
}

# ports_of_broker PORT: prints a broker's VIP, client and HA ports.
ports_of_broker() {
  printf '%s\n' $(($1 - 2)) "$1" $(($1 + 1))
}

# choose_port namesrv|broker|grpc|metrics|controller WANTED: sets `port` to WANTED if it is free, otherwise to
# the first free port from Apache's default upwards. Controller ports start at a hash of the cluster
# directory, so that another cluster is unlikely to take over a stopped controller's port, and its brokers.
choose_port() {
  local kind=$1 wanted=$2 step=1 first=9876 set candidate
  case "$kind" in
    broker) step=10 first=10911 ;;
    grpc) first=8081 ;;
    metrics) first=5557 ;;
    controller) first=$((20008 + $(cksum <<<"$dir" | cut -d' ' -f1) % 1000 * 10)) ;;
  esac
  for candidate in ${wanted:+"$wanted"} $(seq "$first" "$step" $((first + 2000 * step))); do
    set=$candidate
    [ "$kind" != broker ] || set=$(ports_of_broker "$candidate")
    # shellcheck disable=SC2086 # One word per port.
    if ports_are_free $set; then
      for port in $set; do assigned[port]=1; done
      port=$candidate
      return 0
    fi
  done
  fail "no free port at or above $first; stop other clusters first"
}

# keep_port MEMBER FILE KIND [PREFERRED]: assigns a port, reusing the previous one if it is still free.
keep_port() {
  local before
  before=$(member_file "$1" "$2")
  choose_port "$3" "${before:-${4:-}}"
  if [ -n "$before" ] && [ "$before" != "$port" ]; then
    log "$1: port $before is now in use by another process; using $port instead"
  fi
  set_member_file "$1" "$2" "$port"
}

# fixed_port MEMBER: prints the listenPort in its configuration file, if any.
fixed_port() {
  option_of "$dir/$1/broker.conf" listenPort
}

# option_of FILE KEY: prints the value of KEY. As in Java properties files, the last assignment wins.
option_of() {
  sed -n "s/^[[:space:]]*$2[[:space:]]*[=:][[:space:]]*\([^[:space:]]*\).*/\1/p" "$1" 2>/dev/null | tail -n 1
}

# broker_name MEMBER: prints the name of its replica group.
broker_name() {
  option_of "$dir/$1/broker.conf" brokerName
}

# assign_broker_ports MEMBER: uses listenPort if the configuration file sets it, otherwise chooses a port.
assign_broker_ports() {
  local wanted set
  wanted=$(fixed_port "$1")
  if [ -z "$wanted" ]; then
    keep_port "$1" port broker
    return
  fi
  [[ "$wanted" =~ ^[1-9][0-9]{0,4}$ ]] ||
    fail "$1: listenPort=$wanted in $dir/$1/broker.conf is not a valid port"
  set=$(ports_of_broker "$wanted")
  # shellcheck disable=SC2086 # One word per port.
  ports_are_free $set || fail "$1: port $wanted (listenPort in $dir/$1/broker.conf)" \
    "or its VIP or HA port is in use; stop the process that uses it or remove the setting"
  for port in $set; do assigned[port]=1; done
  set_member_file "$1" port "$wanted"
}

# exports_metrics MEMBER: succeeds if it serves Prometheus metrics.
exports_metrics() {
  [ "$(option_of "$dir/$1/broker.conf" metricsExporterType)" = PROM ]
}

# metrics_address MEMBER: prints its metrics endpoint, if any.
metrics_address() {
  ! exports_metrics "$1" || printf '%s:%s\n' "$HOST" "$(member_file "$1" metrics-port)"
}

# configured_grpc_port MEMBER: prints the grpcServerPort in its configuration file, unless that is 0.
configured_grpc_port() {
  [ -f "$dir/$1/broker.conf" ] || return 0
  option_of "$dir/$1/broker.conf" grpcServerPort | sed -n '/^[1-9][0-9]\{0,4\}$/p'
}

# grpc_address MEMBER: prints its gRPC endpoint, if any.
grpc_address() {
  [ -z "$(configured_grpc_port "$1")" ] || printf '%s:%s\n' "$HOST" "$(member_file "$1" grpc-port)"
}

# assign_ports MEMBER: chooses all of the member's ports.
assign_ports() {
  local grpc
  # By default, and in files written for separate machines, all members share one metrics and one gRPC port.
  grpc=$(configured_grpc_port "$1")
  [ -z "$grpc" ] || keep_port "$1" grpc-port grpc "$grpc"
  ! exports_metrics "$1" || keep_port "$1" metrics-port metrics
  case "$(member_file "$1" role)" in
    NameServer) keep_port "$1" port namesrv ;;
    standalone)
      keep_port "$1" namesrv-port namesrv
      assign_broker_ports "$1"
      ;;
    *) assign_broker_ports "$1" ;;
  esac
}

# role_of MEMBER: prints its current role, which may have changed since the sample was copied.
role_of() {
  local role
  role=$(member_file "$1" role)
  case "$role" in
    master | slave)
      role=master
      [ "$(option_of "$dir/$1/broker.conf" brokerRole)" != SLAVE ] || role=slave
      ;;
    replica) role=$(replica_role "$1") ;;
  esac
  printf '%s\n' "$role"
}

# command_of MEMBER: sets `words` to its command line.
command_of() {
  local home=$dir/$1 at broker grpc
  at="listenPort=$(member_file "$1" port),bindAddress=$HOST,metricsPromExporterHost=$HOST"
  # Override settings that files written for separate machines may share: log directory, HA port and master.
  broker="$at,brokerIP1=$HOST,brokerIP2=$HOST,storePathCommitLog=,haListenPort=0,haMasterAddress="
  grpc=$(grpc_address "$1")
  grpc=${grpc##*:}
  broker+=",advertisedPort=0,haAdvertisedPort=0,externalAddress=,grpcServerPort=${grpc:-0}"
  ! exports_metrics "$1" || broker+=",metricsPromExporterPort=$(member_file "$1" metrics-port)"
  if runs_controller "$1"; then
    at+=",controllerDLegerPeers=$(controller_peers),controllerStorePath=$home/controller"
  elif is_replica "$1" && [ "${#controllers[@]}" -gt 0 ]; then
    broker+=",controllerAddr=$(controller_addresses)"
  elif [ "${#controllers[@]}" -gt 0 ]; then
    at+=",controllerAddr=$(controller_addresses)"  # A NameServer gets the users from them.
  fi
  case "$(member_file "$1" role)" in
    NameServer)
      words=("$mqnamesrv" --set "$at,kvConfigPath=$home/kvConfig.json" --log "$home/log")
      [ ! -e "$home/namesrv.conf" ] || words+=(-c "$home/namesrv.conf")
      ;;
    standalone)
      words=("$mqbroker" --standalone --console off --namesrv-port "$(member_file "$1" namesrv-port)")
      words+=(-c "$home/broker.conf" --data-dir "$home/data" --log "$home/log")
      words+=(--set "$broker,initialFormatLevel=$format_level")
      ;;
    *)
      words=("$mqbroker" -c "$home/broker.conf" -n "$(namesrv_addresses)" --data-dir "$home/data")
      words+=(--set "$broker,initialFormatLevel=$format_level" --log "$home/log")
      ;;
  esac
}

launched=()  # Members launched by this run.
declare -A process=()  # By launched member: process id and start time.
newest='' newest_before=''  # The member being launched, and the value of $! before it.

# launch MEMBER: starts its process, which outlives this script.
launch() {
  local words pid
  command_of "$1"
  # This may fail on a full disk, in which case the entire log is searched.
  { stat -c %s "$dir/$1/log" >"$dir/$1/log-begin" || echo 0 >"$dir/$1/log-begin" || true; } 2>/dev/null
  # A signal may arrive at any point. kill_launched finds the process in `process` or, if it has only just
  # been forked, by the change in $!.
  launched+=("$1")
  newest=$1 newest_before=${!:-}
  # Use a new session so that Ctrl-C does not reach the member, and do not let it inherit the lock
  # descriptors.
  setsid "${words[@]}" >"$dir/$1/out" 2>&1 </dev/null 7>&- 8>&- &
  pid=$!
  process[$1]="$pid $(start_time "$pid" || true)"  # It may have exited already; await_boot reports why.
  newest=
  disown  # Suppress bash's job termination message.
  mv -f "$dir/$1/last-pid" "$dir/$1/pid" 2>/dev/null || true
  # Overwrite in place at a fixed width, which needs no new disk space.
  printf '%-31s\n' "${process[$1]}" 1<>"$dir/$1/pid" || {
    kill -KILL "$pid"
    warn_if_disk_full
    fail "cannot write $dir/$1/pid"
  }
}

# shellcheck disable=SC2317 # Called from a trap.
kill_launched() {
  local member
  [ -z "$newest" ] || [ "${!:-}" = "$newest_before" ] || process[$newest]="$! $(start_time "$!" || true)"
  for member in "${launched[@]}"; do signal_member "$member" KILL; done
  [ "${#launched[@]}" -eq 0 ] || await_exit 10 "${launched[@]}" || true
}

# has_booted MEMBER: checks for the server's boot line, or for a response if a full disk prevented the output.
has_booted() {
  if [ ! -s "$dir/$1/out" ] && disk_is_full; then
    member_pid "$1" >/dev/null && [ -n "$(query_server "$(member_file "$1" port)")" ]
  elif [ "$(member_file "$1" role)" = NameServer ]; then
    grep -qs '^The Name Server boot success' "$dir/$1/out"
  else
    grep -qs '^The broker\[.*boot success' "$dir/$1/out"
  fi
}

# await_boot MEMBER: waits for it to boot. If another process took its port first, relaunches it on a new
# port, unless its configuration fixes the port.
await_boot() {
  local attempt=1
  while ! has_booted "$1"; do
    if ! member_pid "$1" >/dev/null; then
      has_booted "$1" && break
      if ! grep -qs 'in use' "$dir/$1/out" || [ "$attempt" -ge "$PORT_ATTEMPTS" ] ||
        [ -n "$(fixed_port "$1")" ]; then
        show_and_fail "$1" "exited before it was ready"
      fi
      attempt=$((attempt + 1))
      read_listening_ports
      assign_ports "$1"
      launch "$1"
    fi
    check_timeout "$1" "did not boot"
    progress "waiting for $1"
    sleep 0.05
  done
}

# number_bytes N: N as 4 bytes, big endian, in printf's notation.
number_bytes() {
  printf '\\x%02x\\x%02x\\x%02x\\x%02x' $(($1 >> 24 & 255)) $(($1 >> 16 & 255)) $(($1 >> 8 & 255)) \
    $(($1 & 255))
}

# query_server PORT: sends `request_code`, by default GET_BROKER_CLUSTER_INFO (106), and prints the response.
# A NameServer lists its brokers; a broker responds that the request is unsupported. Prints `closed` if the
# server closes the connection, as it does when it requires TLS, and nothing if it does not respond.
query_server() {
  if [ -n "$mqadmin" ]; then
    query_with_mqadmin "$1"
    return
  fi
  local header="{\"code\":$request_code,\"language\":\"CPP\",\"version\":513,\"opaque\":1,\"flag\":0}"
  header=$(number_bytes $((${#header} + 4)))$(number_bytes ${#header})$header
  # shellcheck disable=SC2016 # Expanded by the inner bash.
  timeout "$query_timeout" bash -c '
    exec 3<>"/dev/tcp/$1/$2" || exit 1
    printf "$3" >&3
    read -r -a n < <(head -c 4 <&3 | od -An -tu1)
    [ "${#n[@]}" -eq 4 ] || { echo closed; exit 1; }
    head -c $(((n[0] << 24) + (n[1] << 16) + (n[2] << 8) + n[3])) <&3 | tr -d "\0"
  ' query "$HOST" "$1" "$header" 2>/dev/null
}
request_code=106

# query_servers PORT...: queries the ports concurrently and stores the results in `response`.
query_servers() {
  local port fd fds=()
  for port in "$@"; do
    exec {fd}< <(query_server "$port")
    fds[port]=$fd
  done
  for port in "$@"; do
    fd=${fds[$port]}
    response[port]=$(cat <&"$fd")
    exec {fd}<&-
  done
}

query_name_servers() {
  local ports
  mapfile -t ports < <(namesrv_ports running)
  query_servers "${ports[@]}"
}

# unresponsive_name_servers: prints, in parentheses, the running NameServers that did not respond to the last
# query.
unresponsive_name_servers() {
  local member port unresponsive=()
  for member in "${members[@]}"; do
    port=$(member_file "$member" port)
    if ! is_broker "$member" && member_pid "$member" >/dev/null && [ -z "${response[${port:-0}]:-}" ]; then
      unresponsive+=("$member")
    fi
  done
  [ "${#unresponsive[@]}" -eq 0 ] || printf ' (no response from %s)' "${unresponsive[*]}"
}

# query_members: queries all running members.
query_members() {
  local member ports
  mapfile -t ports < <(namesrv_ports running)
  for member in "${members[@]}"; do
    if is_broker "$member" && member_pid "$member" >/dev/null; then
      ports+=("$(member_file "$member" port)")
    fi
  done
  query_servers "${ports[@]}"
}

# is_registered MEMBER [lenient]: succeeds if the last response of every running NameServer listed this
# broker. With `lenient`, unresponsive NameServers are ignored as long as one lists it.
is_registered() {
  local at port runs=0 listed=0
  at="$HOST:$(member_file "$1" port)"
  for port in $(namesrv_ports running); do
    runs=$((runs + 1))
    case "${response[$port]:-}" in
      *"\"$at\""*) listed=$((listed + 1)) ;;
      '') [ "${2:-}" = lenient ] || return 1 ;;
      *) return 1 ;;
    esac
  done
  [ "$runs" -eq 0 ] || [ "$listed" -gt 0 ]
}

# awaits_decision MEMBER: succeeds if, since it started, the broker has logged that it needs an operator's
# decision: its replica group has another master, or its log has diverged from its slave's or master's.
awaits_decision() {
  local split_brain='split brain: .*(has another master; rejecting|was promoted more recently)'
  log_since_start "$1" | grep -Ec "$split_brain|until an operator chooses which" >/dev/null
}

log_since_start() {
  tail -c "+$(($(member_file "$1" log-begin) + 1))" "$dir/$1/log" 2>/dev/null
}

print_decision_hint() {
  local line end name at tool rejoin
  tool=$(admin_command)
  at="-n '$(namesrv_addresses)'"
  name=$(broker_name "$1")
  rejoin="$tool switchMaster $at -b $name --rejoin $(address_of "$1")"
  line=$(log_since_start "$1" | grep 'until an operator chooses which' | tail -n 1) || true
  if [ -z "$line" ]; then
    log "warning: $1 is running but not serving clients: its replica group has another master." \
      "To rejoin it as a slave: $rejoin"
    return
  fi
  if [[ "$line" == *" this slave's log "* ]]; then
    end=${line##* own_end=}
    log "warning: $1 is not replicating from its master: their logs have no record in common. If either one" \
      "has the wrong disk or no disk mounted, stop it, mount the right disk, and start it again." \
      "Otherwise choose which log to keep."
    log "  To keep the log of $1: stop the master, then run $tool switchMaster $at -b $name --force"
    log "  To keep the master's log:" \
      "$tool updateBrokerConfig -b $(address_of "$1") -k discardedLogEnd -v ${end%%[!0-9]*}"
    return
  fi
  end=${line##* slave_end=}
  log "warning: $1 is running but not serving clients: it has none of the records in its slave's log." \
    "If a disk is not mounted, stop $1, mount the disk, and start $1 again." \
    "Otherwise choose which log to keep."
  log "  To keep the slave's log: $tool switchMaster $at -b $name --force && $rejoin"
  log "  To keep the log of $1, run this against $1 and then against the slave:" \
    "$tool updateBrokerConfig -b $(address_of "$1") -k discardedLogEnd -v ${end%%[!0-9]*}"
}

# await_registration MEMBER: waits for it to register, or to need an operator's decision (awaits_decision).
await_registration() {
  until query_name_servers && is_registered "$1"; do
    ! awaits_decision "$1" || return 0
    member_pid "$1" >/dev/null || show_and_fail "$1" "exited before it registered with the NameServers"
    check_timeout "$1" "did not register with every NameServer$(unresponsive_name_servers)"
    progress "waiting for $1 to register"
    sleep 0.05
  done
}

# signal_member MEMBER SIGNAL: sends the signal only if the pid still belongs to the member.
signal_member() {
  local pid
  pid=$(member_pid "$1") || return 0
  kill "-$2" "$pid" 2>/dev/null || ! member_pid "$1" >/dev/null ||
    fail "$1: user $(id -un) cannot signal process $pid; was it started by another user?"
}

# await_exit SECONDS MEMBER...: waits for the members to exit, and sends SIGKILL to any that do not.
await_exit() {
  local until member slow=0
  read_clock
  until=$((now + $1 * 100))
  shift
  for member in "$@"; do
    while member_pid "$member" >/dev/null; do
      read_clock
      if [ "$now" -ge "$until" ]; then
        log "warning: $member did not stop in time; killing it. It will run recovery at its next start"
        signal_member "$member" KILL
        until=$((now + 1000))
        slow=1
      fi
      progress "waiting for $member to exit"
      sleep 0.05
    done
    mv -f "$dir/$member/pid" "$dir/$member/last-pid" 2>/dev/null || true
  done
  return "$slow"
}
