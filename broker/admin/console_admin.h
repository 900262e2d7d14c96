// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "broker/admin/lag_sample.h"
#include "broker/clients/client_table.h"
#include "broker/config/broker_identity.h"
#include "broker/lite/lite_lag.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/topic_table.h"
#include "broker/standby/role_view.h"
#include "broker/stats/broker_stats.h"
#include "remoting/protocol/bodies/cluster/console_bodies.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Serves what the console cannot know without credentials of its own: the hour before a user logged in, and
// what that user may do (decision 0168).
//
// Threads: the admin executor.
class ConsoleAdmin final {
 public:
  struct Dependencies {
    const Clock& clock;
    const BrokerIdentity& identity;
    const TopicTable& topics;
    const ConsumerOffsets& offsets;
    const ClientTable& clients;
    store::MessageStore& store;
    const BrokerStats& stats;
    const LiteLag& lite_lag;
    const RoleView& role_view;
    // Answers the question for the sender of the request.
    std::function<bool(const net::ServerRequest&, const proto::RightsQuestion&)> permits;
  };
  explicit ConsoleAdmin(Dependencies deps) : deps_(std::move(deps)) {}

  // Call every proto::kHistoryIntervalMs. Reads only memory.
  void Sample();
  // Serves an authorized request that has proto::kHistorySpanField.
  void History(net::ServerRequest request);
  // CONSOLE_LOGIN. Access control has already verified the password.
  void LogIn(net::ServerRequest request);

 private:
  struct Moment {
    MonoTime at;
    bool master = false;
    double in_per_second = 0;
    double out_per_second = 0;
    double store_latency_ms = 0;
    LagSample lag;
  };
  LagSample MeasureLag();
  void AddGroupLag(const LagSample& lag, const std::string& group, proto::HistorySample& sample) const;
  void AddTopic(const net::ServerRequest& request, const std::string& topic,
                proto::StatsHistory& history) const;
  int64_t EstimateStoredBytes(const std::string& topic) const;

  const Dependencies deps_;
  std::deque<Moment> moments_;  // One hour, oldest first.
  // The groups that lagged without a commit in the last sample, and whether they did in the one before.
  std::map<std::string, bool, std::less<>> uncommitted_;
};

}  // namespace orbitmq::broker
