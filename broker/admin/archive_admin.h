// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/config/broker_identity.h"
#include "broker/standby/role_view.h"
#include "common/env/format_level.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Serves GET_ARCHIVE_REPORT (900251), CHANGE_ARCHIVE (900252) and VERIFY_ARCHIVE (900253).
// Threads: the admin executor. Changes and verifications respond later, from a store executor.
class ArchiveAdmin final {
 public:
  struct Dependencies {
    const BrokerIdentity& identity;
    const RoleView& role_view;
    const FormatLevel& format_level;
    store::MessageStore& store;
  };
  explicit ArchiveAdmin(Dependencies deps) : deps_(deps) {}

  void Report(net::ServerRequest request);
  void Change(net::ServerRequest request);
  void Verify(net::ServerRequest request);

 private:
  Dependencies deps_;
};

}  // namespace orbitmq::broker
