# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154
# Sourced by cluster.sh: support for clusters whose NameServers run controllers, which elect the masters. Such
# a NameServer's directory also contains `controller-port` and controller/, the controller's data. A broker
# with an elected role has `replica` in its `role` file. DIR/founded exists once the controllers have had a
# leader.

controllers=()  # The members that run a controller.
leader=''  # The controller leader as of the last query.
groups=''  # The leader's response: the master and the in-sync replicas of each replica group.
declare -A group_of=()  # By member with an elected role: its brokerName.

runs_controller() {
  [[ " ${controllers[*]} " == *" $1 "* ]]
}

is_replica() {
  [ -n "${group_of[$1]+set}" ]
}

controller_address() {
  local port
  port=$(member_file "$1" controller-port)
  [ -z "$port" ] || printf '%s:%s\n' "$HOST" "$port"
}

controller_addresses() {
  local member
  for member in "${controllers[@]}"; do controller_address "$member"; done | paste -sd';'
}

controller_peers() {
  local member
  for member in "${controllers[@]}"; do
    printf '%s-%s\n' "$(option_of "$dir/$member/namesrv.conf" controllerDLegerSelfId)" \
      "$(controller_address "$member")"
  done | paste -sd';'
}

# assign_controller_ports STARTING...: assigns ports to all controllers, including those not starting now.
# Every process receives all of these ports at startup, so they can change only while the cluster is stopped.
assign_controller_ports() {
  local member port runs=0
  [ "${#controllers[@]}" -gt 0 ] || return 0
  for member in "${members[@]}"; do
    ! member_pid "$member" >/dev/null || runs=1
  done
  for member in "${controllers[@]}"; do
    port=$(member_file "$member" controller-port)
    if [ "$runs" = 0 ] || [ -z "$port" ]; then
      keep_port "$member" controller-port controller
    elif [[ " $* " == *" $member "* ]] && ! ports_are_free "$port"; then
      fail "$member: port $port, where the other members expect its controller, is in use;" \
        "stop the process that uses it, or restart the whole cluster"
    fi
  done
}

# query_controllers: sets `leader` and `groups`. Only the leader serves CONTROLLER_GET_SYNC_STATE_DATA (1006).
query_controllers() {
  local member port ports=()
  leader='' groups=''
  for member in "${controllers[@]}"; do
    ! member_pid "$member" >/dev/null || ports+=("$(member_file "$member" controller-port)")
  done
  request_code=1006 query_servers "${ports[@]}"
  for member in "${controllers[@]}"; do
    port=$(member_file "$member" controller-port)
    warn_if_denied "$port"
    if [[ " ${ports[*]} " == *" $port "* ]] && [[ "${response[${port:-0}]:-}" == *replicasInfoTable* ]]; then
      leader=$member groups=${response[$port]}
    fi
  done
}

# in_sync_replicas MEMBER: prints its group's in-sync list from the leader's JSON response.
in_sync_replicas() {
  local rest=${groups#*"\"${group_of[$1]}\":{\"inSyncReplicas\":["}
  [ "$rest" = "$groups" ] || printf '%s\n' "${rest%%]*}"
}

is_in_sync() {
  [[ "$(in_sync_replicas "$1")" == *"\"alive\":true,\"brokerAddress\":\"$(address_of "$1")\""* ]]
}

# is_elected MEMBER: succeeds if the controller leader reports it as master. Without a leader, the current
# master keeps serving, so fall back to the NameServers.
is_elected() {
  local port
  if [ -n "$leader" ]; then
    [[ "$groups" == *"\"masterAddress\":\"$(address_of "$1")\""* ]]
    return
  fi
  for port in $(namesrv_ports running); do
    ! lists_as_master "$port" "$1" || return 0
  done
  return 1
}

# lists_as_master PORT MEMBER: succeeds if this NameServer's last response listed the broker with id 0.
lists_as_master() {
  local pattern
  pattern="[{,]\"?0\"?:\"$(address_of "$2")\""
  [[ "${response[$1]:-}" =~ $pattern ]]
}

# replica_role MEMBER: prints master or slave, or replica if it is not running.
replica_role() {
  if ! member_pid "$1" >/dev/null; then
    echo replica
  elif is_elected "$1"; then
    echo master
  else
    echo slave
  fi
}

# controllers_needed: prints how many controllers must be running to elect a leader.
controllers_needed() {
  if [ -e "$dir/founded" ]; then echo $((${#controllers[@]} / 2 + 1)); else echo "${#controllers[@]}"; fi
}

# await_leader: waits for a controller leader. Warns and fails if too few controllers are running.
await_leader() {
  local member running=()
  [ "${#controllers[@]}" -gt 0 ] || return 0
  for member in "${controllers[@]}"; do
    ! member_pid "$member" >/dev/null || running+=("$member")
  done
  if [ "${#running[@]}" -lt "$(controllers_needed)" ]; then
    log "warning: no master can be elected until $(controllers_needed) of the controllers are running" \
      "(${controllers[*]}); the first start needs all of them, later starts need a majority"
    return 1
  fi
  until query_controllers && [ -n "$leader" ]; do
    for member in "${running[@]}"; do
      member_pid "$member" >/dev/null || show_and_fail "$member" "exited before a controller became leader"
    done
    has_time_left || fail "the controllers did not elect a leader within $start_timeout s (--timeout);" \
      "see $dir/${running[0]}/log"
    progress "waiting for the controllers to elect a leader"
    sleep 0.05
  done
  : >>"$dir/founded" || true
}

# may_get_master MEMBER: succeeds if its group is new or one of the group's in-sync replicas is running.
may_get_master() {
  local member list
  list=$(in_sync_replicas "$1")
  [ -n "$list" ] || return 0
  for member in "${members[@]}"; do
    # A broker whose port changed is listed under its old address until it registers.
    if is_replica "$member" && [ "${group_of[$member]}" = "${group_of[$1]}" ] &&
      member_pid "$member" >/dev/null &&
      [[ "$list" == *"\"$(address_of "$member")\""* || "$groups" != *"\"$(address_of "$member")\""* ]]; then
      return 0
    fi
  done
  return 1
}

# has_settled MEMBER: succeeds if it is in sync and every NameServer lists its group's current master.
has_settled() {
  local member port
  is_in_sync "$1" || return 1
  for member in "${members[@]}"; do
    if is_replica "$member" && [ "${group_of[$member]}" = "${group_of[$1]}" ] &&
      is_elected "$member" && is_in_sync "$member"; then
      for port in $(namesrv_ports running); do lists_as_master "$port" "$member" || return 1; done
      is_registered "$1"
      return
    fi
  done
  return 1
}

# await_in_sync: waits for all running replicas, and fails if one is late. A late replica keeps running,
# because it may have a lot of data to copy.
await_in_sync() {
  local member late=0
  [ "${#controllers[@]}" -gt 0 ] || return 0
  query_controllers
  query_name_servers
  for member in "${members[@]}"; do
    if ! is_replica "$member" || ! member_pid "$member" >/dev/null; then continue; fi
    until has_settled "$member"; do
      member_pid "$member" >/dev/null || show_and_fail "$member" "exited before it was in sync"
      if ! may_get_master "$member"; then
        log "warning: $member has no master and may be missing acknowledged messages;" \
          "start the other brokers in its replica group"
      elif ! has_time_left; then
        log "warning: $member did not get in sync with a master within $start_timeout s (--timeout)." \
          "To see why: $(admin_command) getSyncStateSet -a '$(controller_addresses)'"
      else
        progress "waiting for $member to be in sync"
        sleep 0.05
        query_controllers
        query_name_servers
        continue
      fi
      late=1
      break
    done
  done
  return "$late"
}
