// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>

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

// Null if tiered storage is off. Sends no request. Fails if tieredStoreUrl or its caFile is invalid.
Result<std::unique_ptr<ObjectStore>> OpenArchiveBucket(Env& env, const BrokerOptions& options);

// Connects the store's archive to the broker's options, role and tables. Sends no request.
void StartArchive(const ArchiveDependencies& deps, std::unique_ptr<ObjectStore> bucket,
                  store::Archive& archive);

}  // namespace orbitmq::broker
