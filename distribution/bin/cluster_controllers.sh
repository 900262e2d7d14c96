# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154
# Sourced by cluster.sh: clusters whose NameServers run controllers, which elect the masters. The folder of
# such a NameServer also has `controller-port` and controller/, the data of its controller. A broker whose
# role is elected has `replica` in its file `role`. DIR/founded says that the controllers have had a leader.

controllers=() # The members that run one.
leader=''      # The one of them that led when they were asked last.
groups=''      # Its answer: the master and the in-sync replicas of each group of brokers.
declare -A group_of=() # By member whose role is elected: its brokerName.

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

# give_controller_ports STARTING...: to all controllers, whether they start now or not. Every process is told
# all of these ports at its start, so they can change only while nothing runs.
give_controller_ports() {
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
        "stop what uses it, or restart the whole cluster"
    fi
  done
}

# ask_controllers: sets `leader` and `groups`. Only a leader answers CONTROLLER_GET_SYNC_STATE_DATA (1006).
ask_controllers() {
  local member port ports=()
  leader='' groups=''
  for member in "${controllers[@]}"; do
    ! member_pid "$member" >/dev/null || ports+=("$(member_file "$member" controller-port)")
  done
  question=1006 ask_servers "${ports[@]}"
  for member in "${controllers[@]}"; do
    port=$(member_file "$member" controller-port)
    if [[ " ${ports[*]} " == *" $port "* ]] && [[ "${answer[${port:-0}]:-}" == *replicasInfoTable* ]]; then
      leader=$member groups=${answer[$port]}
    fi
  done
}

# in_sync_replicas MEMBER: the list of its group, as the leader wrote it.
in_sync_replicas() {
  local rest=${groups#*"\"${group_of[$1]}\":{\"inSyncReplicas\":["}
  [ "$rest" = "$groups" ] || printf '%s\n' "${rest%%]*}"
}

is_in_sync() {
  [[ "$(in_sync_replicas "$1")" == *"\"alive\":true,\"brokerAddress\":\"$(address_of "$1")\""* ]]
}

# is_elected MEMBER: by the leader; without one, a master goes on, and the NameServers still tell of it.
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

# lists_as_master PORT MEMBER: whether the NameServer at this port last gave the broker the id 0.
lists_as_master() {
  local pattern
  pattern="[{,]\"?0\"?:\"$(address_of "$2")\""
  [[ "${answer[$1]:-}" =~ $pattern ]]
}

# replica_role MEMBER: master, slave, or replica for one that does not run.
replica_role() {
  if ! member_pid "$1" >/dev/null; then
    echo replica
  elif is_elected "$1"; then
    echo master
  else
    echo slave
  fi
}

# controllers_needed: how many must run, so that they can have a leader.
controllers_needed() {
  if [ -e "$dir/founded" ]; then echo $((${#controllers[@]} / 2 + 1)); else echo "${#controllers[@]}"; fi
}

# await_leader: fails, with a warning, when too few controllers run to have one.
await_leader() {
  local member running=()
  [ "${#controllers[@]}" -gt 0 ] || return 0
  for member in "${controllers[@]}"; do
    ! member_pid "$member" >/dev/null || running+=("$member")
  done
  if [ "${#running[@]}" -lt "$(controllers_needed)" ]; then
    say "warning: no master is elected until $(controllers_needed) of the controllers run" \
      "(${controllers[*]}); their very first start needs all of them, a later one a majority"
    return 1
  fi
  until ask_controllers && [ -n "$leader" ]; do
    for member in "${running[@]}"; do
      member_pid "$member" >/dev/null || show_and_fail "$member" "ended before the controllers had a leader"
    done
    is_patient || fail "the controllers have no leader within $patience s (--timeout);" \
      "see $dir/${running[0]}/log"
    progress "waiting for the controllers to choose their leader"
    sleep 0.05
  done
  : >>"$dir/founded" || true
}

# may_get_master MEMBER: whether its group is new, or one of its in-sync replicas runs.
may_get_master() {
  local member list
  list=$(in_sync_replicas "$1")
  [ -n "$list" ] || return 0
  for member in "${members[@]}"; do
    # One that got another port is known by its old address until it has registered.
    if is_replica "$member" && [ "${group_of[$member]}" = "${group_of[$1]}" ] &&
      member_pid "$member" >/dev/null &&
      [[ "$list" == *"\"$(address_of "$member")\""* || "$groups" != *"\"$(address_of "$member")\""* ]]; then
      return 0
    fi
  done
  return 1
}

# has_settled MEMBER: whether it is in sync, and every NameServer lists the master that its group has now.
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

# await_in_sync: waits for all replicas that run, and fails if one is late. That one runs on, because it may
# have much to copy.
await_in_sync() {
  local member late=0
  [ "${#controllers[@]}" -gt 0 ] || return 0
  ask_controllers
  ask_name_servers
  for member in "${members[@]}"; do
    if ! is_replica "$member" || ! member_pid "$member" >/dev/null; then continue; fi
    until has_settled "$member"; do
      member_pid "$member" >/dev/null || show_and_fail "$member" "ended before it was in sync"
      if ! may_get_master "$member"; then
        say "warning: $member has no master, and may lack acknowledged messages;" \
          "start the other brokers of its group"
      elif ! is_patient; then
        say "warning: $member is not in sync with a master within $patience s (--timeout). To see why:" \
          "$(to_type mqadmin) getSyncStateSet -a '$(controller_addresses)'"
      else
        progress "waiting for $member to be in sync"
        sleep 0.05
        ask_controllers
        ask_name_servers
        continue
      fi
      late=1
      break
    done
  done
  return "$late"
}
