// SPDX-License-Identifier: Apache-2.0
#include "broker/standby/user_fetch.h"

#include <optional>
#include <utility>

#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"

namespace orbitmq::broker {

TableFetch::Table FetchUsers(Logger& log, UserTable& users) {
  TableFetch::Table table;
  table.name = "users";
  table.next = [&users, requested = false]() mutable -> std::optional<proto::Command> {
    if (std::exchange(requested, true)) return std::nullopt;
    return proto::MakeRequest(proto::RequestCode::kGetUserTable, users.version());
  };
  table.apply = [&log, &users](const proto::Command& reply) -> Status {
    if (reply.code == proto::ResponseCode::kRequestCodeNotSupported) return {};
    if (Status rejected = proto::StatusFromResponse(reply); !rejected.ok()) return rejected;
    const Bytes snapshot = reply.JoinedBody();
    if (snapshot.empty()) return {};
    const Result<bool> installed = users.InstallSnapshot(snapshot.view());
    if (installed.ok() && *installed) log.Info("copied the users from another broker of the replica group");
    return installed.status();
  };
  return table;
}

}  // namespace orbitmq::broker
