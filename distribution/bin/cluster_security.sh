# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154
# Sourced by cluster.sh: support for clusters with access control. DIR/security holds the files of `mqadmin
# initSecurity`, and marks the cluster as secured from then on. Secrets are passed only in files or in the
# environment, because every user can read a command line.

admin_options=()  # The credentials and TLS options with which mqadmin reaches this cluster.
query_options=()  # The same for this script's own queries.
mqadmin=''  # Set if the members must be queried through mqadmin.

is_secured() {
  [ -e "$dir/security/server.conf" ]
}

# check_can_secure: a running member could not talk to the secured ones, and a broker's users can be decrypted
# only with the key that it already has.
check_can_secure() {
  local member
  [ "$secure" = 1 ] && ! is_secured || return 0
  orbitmq_program mqadmin >/dev/null || exit 1
  for member in "${members[@]}"; do
    if member_pid "$member" >/dev/null &&
      { [ "$verb" = start ] || [[ " ${chosen[*]} " != *" $member "* ]]; }; then
      fail "$member is running without access control; to secure the whole cluster:" \
        "$(quoted "$0") restart $(cluster_args) --secure"
    fi
    [ -z "$(option_of "$(options_file "$member")" clusterKeyFile)" ] ||
      fail "$(options_file "$member") sets its own clusterKeyFile; omit --secure"
  done
}

# secure_members: creates the missing keys and certificates, and adds the security options to each member's
# configuration file, also to one that has been re-created.
secure_members() {
  local member file tool
  [ "$secure" = 1 ] || is_secured || return 0
  tool=$(orbitmq_program mqadmin) || exit 1
  # Closing the whole directory also protects the backups of the configuration files, and the messages.
  chmod go-rwx "$dir" || fail "cannot make $dir private"
  "$tool" initSecurity --dir "$dir/security" --no-context >/dev/null || fail "cannot set up $dir/security"
  for member in "${members[@]}"; do
    file=$(options_file "$member")
    [ -z "$(option_of "$file" clusterKeyFile)" ] || continue
    (
      umask 077
      [ -e "$file" ] || : >"$file"
      cat "$file" "$dir/security/server.conf" >"$file.new" && mv -f -- "$file.new" "$file"
    ) || fail "cannot write $file"
  done
}

requires_credentials() {
  local member
  for member in "${members[@]}"; do
    [ "$(option_of "$(options_file "$member")" authenticationEnabled)" != true ] || return 0
  done
  return 1
}

# choose_credentials: sets `mqadmin` and its options. Without --credentials, mqadmin uses the environment.
choose_credentials() {
  admin_options=()
  if [ -n "$credentials" ]; then
    admin_options=(--credentials "$credentials")
  elif [ -e "$dir/security/admin.credentials" ]; then
    admin_options=(--credentials "$dir/security/admin.credentials")
  elif ! is_secured && { [ -z "${ORBITMQ_ACCESS_KEY:-}" ] || ! requires_credentials; }; then
    return 0
  fi
  query_options=("${admin_options[@]}")
  if is_secured; then
    # The cluster's users do not exist until a broker has started, and their passwords can change.
    if [ -z "$credentials" ] && [ -e "$dir/security/recovery.credentials" ] &&
      [ -n "$(option_of "$dir/security/server.conf" recoveryUser)" ]; then
      query_options=(--credentials "$dir/security/recovery.credentials")
    fi
    admin_options+=(--tls-ca "$dir/security/ca.pem")
    query_options+=(--tls-ca "$dir/security/ca.pem")
  fi
  mqadmin=$(orbitmq_program mqadmin) || exit 1
}

# query_with_mqadmin PORT: like query_server, but prints mqadmin's error if the server rejects the request,
# and `denied` before it if the credentials are the reason.
query_with_mqadmin() {
  local output code=0 options=("${query_options[@]}" --rpc-timeout $((query_timeout * 1000)))
  [ "$request_code" != 1006 ] || options+=(--sync-state)
  # NAMESRV_ADDR keeps mqadmin from using the settings of the user's current context.
  output=$(NAMESRV_ADDR=$HOST:$1 "$mqadmin" queryServer -a "$HOST:$1" "${options[@]}" 2>&1) || code=$?
  case "$code" in
    3) ;;
    4) printf 'denied %s\n' "$output" ;;
    *) printf '%s\n' "$output" ;;
  esac
}

# warn_if_denied PORT: without this, wrong credentials would look like controllers that have no leader.
warn_if_denied() {
  [ "$denial_reported" = 0 ] && [[ "${response[${1:-0}]:-}" == denied* ]] || return 0
  log "warning: the controllers reject this script's credentials; use --credentials with a super user or" \
    "the recovery account: ${response[$1]#denied }"
  denial_reported=1
}
denial_reported=0

# admin_command: prints the mqadmin command, with the options that this cluster needs, for a hint.
admin_command() {
  local word
  printf '%s' "$(command_for mqadmin)"
  for word in "${admin_options[@]}"; do printf ' %s' "$(quoted "$word")"; done
}
