// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/config/broker_options.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

class ClusterTables;
class QuotaLedger;
class QuotaTable;

// Serves the requests that change and list quotas. Threads: the admin executor.
class QuotaAdmin final {
 public:
  struct Dependencies {
    Logger& log;
    const SnapshotCell<BrokerOptions>& options;
    QuotaTable& table;
    const QuotaLedger& ledger;
    ClusterTables& cluster_tables;
  };
  explicit QuotaAdmin(const Dependencies& deps) : deps_(deps) {}

  void Update(net::ServerRequest request);
  void Get(net::ServerRequest request);

 private:
  Dependencies deps_;
};

}  // namespace orbitmq::broker
