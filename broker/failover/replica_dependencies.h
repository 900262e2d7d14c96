// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>

#include "broker/clients/parked_requests.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/user_table.h"
#include "broker/replication/boot_file.h"
#include "broker/replication/ha_service.h"
#include "broker/service/master_services.h"
#include "broker/standby/role_view.h"
#include "broker/stats/broker_stats.h"

namespace orbitmq::broker {

// The broker components that role handling needs or affects. All of them outlive their users in this
// directory.
struct ReplicaDependencies {
  Env& env;
  Executor& loop;    // Runs all role logic, and the connections to other servers.
  Executor& worker;  // May block. Also runs configuration updates, so option changes do not race.
  Executor& disk;    // Writes files.
  SnapshotCell<BrokerOptions>& options;
  const BrokerIdentity& identity;
  std::shared_ptr<net::TlsContext> tls;  // For outgoing connections; may be null.
  const TableList& tables;
  TopicTable& topics;
  UserTable& users;
  SharedTable& quotas;
  ConsumerOffsets& offsets;
  MasterServices& services;
  store::MessageStore& store;
  HaService& ha;
  ParkedRequests& parked_requests;
  RoleView& role_view;
  BrokerStats& stats;
  FormatLevel& format_level;
  BootFile& boot;
};

}  // namespace orbitmq::broker
