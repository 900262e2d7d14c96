// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>

#include "broker/config/broker_identity.h"
#include "broker/failover/elected_role.h"
#include "broker/failover/initial_level.h"
#include "broker/failover/split_brain_detector.h"
#include "broker/replication/ha_service.h"
#include "broker/standby/role_view.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Builds the status that a master reports for one of its slaves.
proto::HAConnectionRuntimeInfo ConnectionInfo(const HaReplica& replica);
// The entries of GET_BROKER_RUNTIME_INFO that describe replication.
std::map<std::string, std::string> ReplicationInfo(const HaStatus& status);

// Handles requests about replication: GET_BROKER_HA_STATUS (907) and EXCHANGE_BROKER_HA_INFO (906), with
// which a slave queries its master's addresses; in controller mode also GET_BROKER_EPOCH_CACHE (1007) and
// NOTIFY_BROKER_ROLE_CHANGED (1008). Also GET_SERVER_VERSION (900249) and RAISE_FORMAT_LEVEL (900250).
// Threads: any; RaiseFormatLevel blocks.
class HaAdmin final {
 public:
  struct Dependencies {
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    const HaService& ha;
    const RoleView& role_view;
    store::MessageStore& store;
    const PromotionTime& promotion_time;
    FormatLevel& format_level;
    const InitialLevel& initial_level;
    SplitBrainDetector* split_brain = nullptr;  // Null with a controller.
    ElectedRole* elected_role = nullptr;        // Null without a controller.
  };
  explicit HaAdmin(Dependencies deps) : deps_(deps) {}

  void RuntimeInfo(net::ServerRequest request);
  void ExchangeHaInfo(net::ServerRequest request);
  void GetEpochs(net::ServerRequest request);
  void OnRoleChanged(net::ServerRequest request);
  void GetVersion(net::ServerRequest request);
  void RaiseFormatLevel(net::ServerRequest request);

 private:
  Dependencies deps_;
};

}  // namespace orbitmq::broker
