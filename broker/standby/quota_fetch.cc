// SPDX-License-Identifier: Apache-2.0
#include "broker/standby/quota_fetch.h"

#include <optional>
#include <utility>

#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"

namespace orbitmq::broker {

TableFetch::Table FetchQuotas(QuotaTable& quotas) {
  TableFetch::Table table;
  table.name = "quotas";
  table.next = [&quotas, requested = false]() mutable -> std::optional<proto::Command> {
    if (std::exchange(requested, true)) return std::nullopt;
    return proto::MakeRequest(proto::RequestCode::kGetQuotas, quotas.version());
  };
  table.apply = [&quotas](const proto::Command& reply) -> Status {
    if (reply.code == proto::ResponseCode::kRequestCodeNotSupported) return {};
    if (Status rejected = proto::StatusFromResponse(reply); !rejected.ok()) return rejected;
    const Bytes snapshot = reply.JoinedBody();
    return snapshot.empty() ? Status() : quotas.InstallSnapshot(snapshot.view());
  };
  return table;
}

}  // namespace orbitmq::broker
