# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154
# Sourced by cluster.sh: prints the cluster status as a table or as JSON.

# state_of MEMBER: prints one of the states listed in the cluster.sh help, based on the last responses.
state_of() {
  local port
  port=$(member_file "$1" port)
  if ! member_pid "$1" >/dev/null; then
    if [ -e "$dir/$1/pid" ]; then echo dead; else echo stopped; fi
  elif [ -z "${response[${port:-0}]:-}" ]; then
    echo "no answer"
  elif is_broker "$1" && ! is_registered "$1" lenient; then
    echo "no route"
  elif runs_controller "$1" && [ -z "$leader" ]; then
    echo "no leader"
  elif is_replica "$1" && [ -n "$leader" ] && ! is_in_sync "$1"; then
    echo behind
  else
    echo running
  fi
}

address_of() {
  local port
  port=$(member_file "$1" port)
  [ -z "$port" ] || printf '%s:%s\n' "$HOST" "$port"
}

json_text() {
  local text=${1//\\/\\\\}
  printf '"%s"' "${text//\"/\\\"}"
}

# json_endpoints MEMBER: prints the "metrics" and "grpc" fields, if the member has those endpoints.
json_endpoints() {
  local at
  at=$(metrics_address "$1")
  [ -z "$at" ] || printf ',"metrics":"%s"' "$at"
  at=$(grpc_address "$1")
  [ -z "$at" ] || printf ',"grpc":"%s"' "$at"
}

# json_controller MEMBER: prints the controller fields, if the member runs a controller.
json_controller() {
  runs_controller "$1" || return 0
  printf ',"controller":"%s","leader":%s' "$(controller_address "$1")" \
    "$([ "$1" = "$leader" ] && echo true || echo false)"
}

print_json() {
  local member separator=
  printf '{"cluster":%s,"dir":%s,"running":%s,"namesrvAddr":%s,' "$(json_text "$cluster")" \
    "$(json_text "$dir")" "$([ "$1" = 0 ] && echo true || echo false)" "$(json_text "$(namesrv_addresses)")"
  [ "${#controllers[@]}" -eq 0 ] || printf '"controllerAddr":"%s",' "$(controller_addresses)"
  printf '"members":['
  for member in "${members[@]}"; do
    printf '%s{"name":"%s","role":"%s","state":"%s","address":"%s","pid":%s%s}' "$separator" "$member" \
      "$(role_of "$member")" "${state[$member]}" "$(address_of "$member")" \
      "$(member_pid "$member" || echo null)" "$(json_endpoints "$member")$(json_controller "$member")"
    separator=,
  done
  printf ']}\n'
}

# paint STATE: prints the state padded, and coloured green or red on a terminal.
paint() {
  local colour=32
  [ "$1" = running ] || colour=31
  if [ -t 1 ] && [ -z "${NO_COLOR:-}" ] && [ "${TERM:-dumb}" != dumb ]; then
    printf '\033[%dm%-9s\033[0m' "$colour" "$1"
  else
    printf '%-9s' "$1"
  fi
}

print_table() {
  local member grpc format='%-14s %-10s %s %-21s %s\n'
  printf 'Cluster %s in %s\n\n' "$cluster" "$dir"
  # shellcheck disable=SC2059 # The header and the rows share one format.
  printf "$format" MEMBER ROLE "$(printf %-9s STATE)" "LISTENS ON" PID
  for member in "${members[@]}"; do
    # shellcheck disable=SC2059
    printf "$format" "$member" "$(role_of "$member")" "$(paint "${state[$member]}")" \
      "$(address_of "$member")" "$(member_pid "$member" || true)"
    if [ "$(member_file "$member" role)" = standalone ]; then
      printf '%-14s %-10s %-9s %s\n' '' NameServer '' "$HOST:$(member_file "$member" namesrv-port)"
    fi
    if runs_controller "$member"; then
      printf '%-14s %-10s %-9s %s\n' '' controller "$([ "$member" != "$leader" ] || echo leader)" \
        "$(controller_address "$member")"
    fi
    grpc=$(grpc_address "$member")
    [ -z "$grpc" ] || printf '%-14s %-10s %-9s %s\n' '' gRPC '' "$grpc"
    if exports_metrics "$member"; then
      printf '%-14s %-10s %-9s %s\n' '' metrics '' "http://$(metrics_address "$member")/metrics"
    fi
  done
}

# command_for PROGRAM: prints the command that runs PROGRAM from the current directory, even if it is not
# built yet.
command_for() {
  local path
  path=$(orbitmq_bin_dir)/$1
  if [ "$(readlink -f "$(command -v "$1" || true)")" = "$(readlink -f "$path")" ]; then
    printf '%s\n' "$1"
  else
    quoted "$(realpath --relative-base "$PWD" -- "$path")"
  fi
}

# cluster_args: prints the arguments that select this cluster, including --dir if needed.
cluster_args() {
  local named=$cluster
  [ "$source" = "$orbitmq_home/conf/$cluster" ] || named=$source
  named=$(quoted "$named")
  [ "$dir" = "$(realpath -m "data/clusters/$cluster")" ] || named+=" --dir $(quoted "$dir")"
  printf '%s\n' "$named"
}

print_next() {
  local tools=''
  orbitmq_program mqadmin >/dev/null 2>&1 || tools='   # requires the tools, which are not installed yet'
  printf '\nNext:\n'
  printf "  %s clusterList -n '%s'%s\n" "$(admin_command)" "$(namesrv_addresses)" "$tools"
  [ "${#controllers[@]}" -eq 0 ] ||
    printf "  %s getSyncStateSet -a '%s'%s\n" "$(admin_command)" "$(controller_addresses)" "$tools"
  if is_secured; then
    # mqperf does not support TLS.
    printf "  %s initSecurity --dir %s -n '%s'   # saves these options as the context 'secure'\n" \
      "$(command_for mqadmin)" "$(quoted "$dir/security")" "$(namesrv_addresses)"
  else
    printf "  %s --mode e2e --rate 5000 --seconds 5 --namesrv '%s'%s\n" "$(command_for mqperf)" \
      "$(namesrv_addresses)" "$tools"
  fi
  printf '  %s stop %s\n' "$(quoted "$0")" "$(cluster_args)"
}

# report: prints the table or the JSON. Fails unless all members are running.
report() {
  local member unhealthy=0
  declare -A state=()
  query_controllers
  query_members
  for member in "${members[@]}"; do
    state[$member]=$(state_of "$member")
    [ "${state[$member]}" = running ] || unhealthy=1
  done
  if [ "$json" = 1 ]; then print_json "$unhealthy"; else print_table; fi
  return "$unhealthy"
}
