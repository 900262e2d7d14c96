// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker_tables.h"
#include "broker/standby/role_view.h"
#include "store/api/archive.h"

namespace orbitmq::broker {

// All of these must outlive the store.
struct ArchiveDependencies {
  Env& env;
  const SnapshotCell<BrokerOptions>& options;
  const BrokerIdentity& identity;
  const RoleView& role_view;
  const BrokerTables& tables;
};

// Connects the store's archive to the broker's options, role and tables. Sends no request. Fails if
// tieredStoreUrl is invalid.
Status StartArchive(const ArchiveDependencies& deps, store::Archive& archive);

}  // namespace orbitmq::broker
