// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/ha_admin.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/format_levels.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {

proto::HAConnectionRuntimeInfo ConnectionInfo(const HaReplica& replica) {
  proto::HAConnectionRuntimeInfo info;
  info.addr = replica.address;
  info.diff = replica.lag_bytes;
  info.in_sync = replica.in_sync;
  info.slave_ack_offset = replica.acked.value;
  info.transfer_from_where = replica.sent.value;
  info.transferred_byte_in_second = replica.bytes_per_second;
  info.lag_millis = replica.lag_ms;
  info.ack_required = replica.ack_required;
  info.caught_up = CaughtUp(info);
  return info;
}

std::map<std::string, std::string> ReplicationInfo(const HaStatus& status) {
  std::map<std::string, std::string> table{{"haRole", status.master ? "master" : "slave"}};
  if (!status.master) {
    table["haState"] = NameOf(status.slave.state);
    table["haMaster"] = status.slave.master;
    table["haReportedOffset"] = StrCat(status.slave.reported.value);
    table["haResyncCount"] = StrCat(status.slave.resync_count);
    return table;
  }
  table["haInSyncReplicas"] = StrCat(status.in_sync_count);
  table["haReplicatedOffset"] = StrCat(status.replicated.value);
  for (const HaReplica& replica : status.replicas) {
    table[StrCat("haReplica_", replica.address)] =
        StrCat("acked ", replica.acked.value, ", behind ", replica.lag_bytes, " bytes, ", replica.lag_ms,
               " ms, ", proto::CaughtUp(ConnectionInfo(replica)) ? "caught up" : "not caught up");
  }
  return table;
}

void HaAdmin::RuntimeInfo(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetBrokerHaStatusRequestHeader>(request);
  if (!header) return;
  if (!header->requester_address.empty() && header->requester_leads_since && deps_.split_brain != nullptr) {
    deps_.split_brain->OnAnnouncement(header->requester_address, *header->requester_leads_since);
  }
  const HaStatus status = deps_.ha.status();
  proto::HARuntimeInfo body;
  body.broker_name = deps_.identity.name;
  body.cluster_name = deps_.identity.cluster;
  body.broker_address = deps_.identity.address;
  if (deps_.split_brain != nullptr) {
    if (const auto other = deps_.split_brain->other_master(); other->has_value()) {
      body.other_master = (*other)->address;
      if ((*other)->never_led()) body.other_master_never_led = true;
    }
  }
  // A broker that is waiting for another master to stop does not report itself as master. Otherwise two such
  // brokers would wait for each other forever.
  body.master = status.master && deps_.role_view.state() == RoleView::State::kMaster;
  body.epoch = status.epoch;
  if (status.master) {
    // An elected master omits leads_since, so that a master with a static role always steps down for it.
    if (deps_.elected_role == nullptr) body.leads_since = deps_.promotion_time.since_ms();
    body.master_commit_log_max_offset = status.log_end.value;
    // Apache counts only the slaves in this field.
    body.in_sync_slave_nums = status.in_sync_count - 1;
    const auto options = deps_.options.Get();
    body.in_sync_replicas_wanted = deps_.elected_role != nullptr && options->all_ack_in_sync_state_set
                                       ? std::max(status.in_sync_count, MinInSyncReplicas(*options))
                                       : InSyncReplicas(*options);
    body.replicated_offset = status.replicated.value;
    for (const HaReplica& replica : status.replicas) {
      body.ha_connection_info.push_back(ConnectionInfo(replica));
    }
  } else {
    proto::HAClientRuntimeInfo& info = body.ha_client_runtime_info;
    info.activated = status.slave.state == HaSlaveState::kFollowing;
    info.master_addr = status.slave.master;
    info.last_read_timestamp = ToEpochMillis(status.slave.last_read);
    info.last_write_timestamp = ToEpochMillis(status.slave.last_write);
    info.max_offset = status.log_end.value;
    info.master_flush_offset = status.slave.reported.value;
    info.transferred_byte_in_second = status.slave.bytes_per_second;
    info.state = std::string(NameOf(status.slave.state));
    const bool synced = deps_.options.Get()->flush_disk_type == store::FlushMode::kSync;
    info.reports = synced ? "flushed" : "appended";
    info.resync_count = status.slave.resync_count;
  }
  ReplyBody(request, proto::EncodeBody(body));
}

void HaAdmin::ExchangeHaInfo(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::ExchangeHAInfoRequestHeader>(request);
  if (!header) return;
  proto::ExchangeHAInfoResponseHeader reply;
  const HaStatus status = deps_.ha.status();
  if ((deps_.elected_role == nullptr ? status.master : status.leads_epoch) &&
      header->master_ha_address.empty()) {
    reply.master_epoch = status.epoch;
    if (status.epoch) reply.broker_name = deps_.identity.name;
    reply.master_address = deps_.identity.address;
    reply.master_ha_address = deps_.identity.ha_address;
    reply.master_flush_offset = deps_.store.watermarks().flushed.value;
  }
  ReplyHeader(request, reply);
}

void HaAdmin::GetVersion(net::ServerRequest request) {
  proto::ServerVersionHeader version = net::VersionOf(deps_.format_level);
  version.initial_format_level = deps_.initial_level.proposed();
  ReplyHeader(request, version);
}

void HaAdmin::RaiseFormatLevel(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::RaiseFormatLevelRequestHeader>(request);
  if (!header) return;
  if (deps_.elected_role != nullptr || deps_.role_view.state() != RoleView::State::kMaster) {
    return ReplyError(request, proto::ResponseCode::kSystemError,
                      "this broker takes its format level from its controllers or its master");
  }
  const Status raised = deps_.format_level.Raise("the request", header->level);
  if (!raised.ok()) return ReplyBadRequest(request, raised);
  ReplyOk(request);
}

void HaAdmin::GetEpochs(net::ServerRequest request) {
  if (deps_.elected_role == nullptr) {
    return ReplyError(request, proto::ResponseCode::kSystemError,
                      "this broker has no epochs because enableControllerMode is false");
  }
  proto::EpochEntryCache body{.broker_id = deps_.options.Get()->broker_id,
                              .broker_name = deps_.identity.name,
                              .cluster_name = deps_.identity.cluster,
                              .max_offset = deps_.store.watermarks().appended.value};
  const auto history = deps_.elected_role->history();
  for (const Epoch& epoch : history->epochs()) {
    if (epoch.start.value > body.max_offset) break;
    if (!body.epoch_list.empty()) body.epoch_list.back().end_offset = epoch.start.value;
    body.epoch_list.push_back({.epoch = epoch.number, .start_offset = epoch.start.value});
  }
  ReplyBody(request, proto::EncodeBody(body));
}

// Any client can send this request, so it only triggers a query to the controllers.
void HaAdmin::OnRoleChanged(net::ServerRequest request) {
  if (deps_.elected_role != nullptr) deps_.elected_role->PollNow();
  ReplyOk(request);
}

}  // namespace orbitmq::broker
