// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "broker/admin/grpc_warnings.h"
#include "broker/clients/client_table.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/elected_durability/ack_gate.h"
#include "broker/failover/role_policy.h"
#include "broker/metadata/retention_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/replication/ha_service.h"
#include "broker/service/master_services.h"
#include "broker/standby/replica_group.h"
#include "broker/standby/role_view.h"
#include "broker/stats/broker_stats.h"
#include "common/config/option_changes.h"
#include "common/limits/limit_registry.h"
#include "remoting/protocol/bodies/data_version.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Handles admin requests about the broker itself: configuration (25, 26, 900233, 900234, 900254), runtime
// info (28, 900239), statistics (315), consume queue entries (321), shared limits (900221, 900236), and
// cleanup (306, 329).
//
// Threads: the admin executor.
class BrokerAdmin final {
 public:
  struct Dependencies {
    Env& env;
    SnapshotCell<BrokerOptions>& options;
    TopicTable& topics;
    const BrokerIdentity& identity;
    const ClientTable& clients;
    const GroupTable& groups;
    const MasterServices& services;
    store::MessageStore& store;
    BrokerStats& stats;
    const HaService& ha;
    RolePolicy& role;
    const RoleView& role_view;
    LimitRegistry& limits;
    WallTime boot_time;
    // Called after the options have changed, so that the broker can register with the NameServers again.
    UniqueFunction<void()> on_reload;
    size_t offsets_lowered = 0;  // Consumer offsets that were clamped to the end of their queue at startup.
    OptionChanges option_changes;
    RetentionTable& retention;
    net::RpcClient& rpc;
    ReplicaGroup& replicas;
    AckGate* ack_gate = nullptr;  // Null without a controller.
  };
  explicit BrokerAdmin(Dependencies deps) : deps_(std::move(deps)) {}

  void UpdateConfig(net::ServerRequest request);
  void GetConfig(net::ServerRequest request);
  void GetUnsavedConfig(net::ServerRequest request);
  void DescribeConfig(net::ServerRequest request);
  void GetRetentionTable(net::ServerRequest request);
  void RuntimeInfo(net::ServerRequest request);
  void GetLimits(net::ServerRequest request);
  void ReleaseUserLimits(net::ServerRequest request);
  void ReportGrpcUse(net::ServerRequest request);
  void ViewStats(net::ServerRequest request);
  void QueryConsumeQueue(net::ServerRequest request);
  // Both respond immediately. CleanExpiredQueues is a no-op, because consume queues are trimmed automatically
  // along with the log. A queue whose messages have all expired keeps its offset; Apache's restarts at 0.
  void CleanExpiredQueues(net::ServerRequest request);
  void DeleteExpiredLog(net::ServerRequest request);
  // Resets discardedLogEnd to 0, also in the configuration file, once the diverged log has been discarded and
  // master and slave share a log again. Otherwise a later log that ends at the same offset, possibly the only
  // good copy, could be discarded too. Called periodically.
  void ClearDiscardedLogEnd();

 private:
  // The brokerRole and brokerId requested by UPDATE_BROKER_CONFIG.
  struct RoleChangeRequest {
    BrokerRole role = BrokerRole::kAsyncMaster;
    int64_t id = 0;
    std::vector<ConfigEntry> entries;
    std::string remark;  // Remark for the response.
  };
  // Responds with an error and returns false if this broker may not apply such `entries` now.
  bool AdmitUpdate(net::ServerRequest& request, std::span<const ConfigEntry> entries);
  // Like ApplyConfig, with the rules for a change of addresses. Removes the entries that must not be saved.
  // After an error, `options` must be discarded.
  ConfigReport ApplyUpdate(const net::ServerRequest& request, std::vector<ConfigEntry>& entries,
                           BrokerOptions& options) const;
  void ChangeRetention(std::span<const ConfigEntry> entries);
  // Passes a change of the RetentionTable on to the replica group, then responds.
  void ShareRetention(net::ServerRequest request, std::span<const ConfigEntry> entries, std::string remark,
                      Reason warning);
  void ForwardToMaster(std::span<const ConfigEntry> entries, Completion<Done> done);
  // Changes the role, then responds with the result.
  void ChangeRole(net::ServerRequest request, RoleChangeRequest change, Reason warning);
  // Saves the entries. If the broker has nowhere to save them, appends a note to `remark` that the change
  // lasts only until the next restart.
  Status WriteConfigFile(std::span<const ConfigEntry> entries, std::string& remark);
  using Table = std::map<std::string, std::string>;
  void AddIdentity(Table& table) const;
  void AddTraffic(Table& table) const;
  void AddStore(Table& table) const;
  void AddMostWrittenTopics(Table& table) const;
  void AddStoreHealth(Table& table) const;
  void AddReplication(Table& table) const;

  Dependencies deps_;
  GrpcWarnings grpc_warnings_{deps_.env};
  proto::DataVersion version_;
  // How many changes have retained more than `shared_options_`, and how many of those the group has
  // confirmed.
  std::shared_ptr<const BrokerOptions> shared_options_;  // From before the first unconfirmed one.
  int64_t retention_raises_ = 0;
  std::atomic<int64_t> shared_retention_raises_{0};
};

OptionFiles OptionFilesOf(const BrokerOptions& options);

}  // namespace orbitmq::broker
