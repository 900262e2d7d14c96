// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/quota_admin.h"

#include <algorithm>
#include <utility>

#include "broker/failover/cluster_tables.h"
#include "broker/metadata/quota_table.h"
#include "broker/quota/quota_ledger.h"
#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {

void QuotaAdmin::Update(net::ServerRequest request) {
  const auto header = net::HeaderOrReply<proto::UpdateQuotaRequestHeader>(request);
  if (!header) return;
  const bool sets_limit = std::ranges::any_of(proto::kQuotaLimits, [&header](const proto::QuotaLimit& limit) {
    return (*header.*limit.update).value_or(0) != 0;
  });
  if (sets_limit && proto::ParseQuotaKind(header->kind) == proto::QuotaKind::kUser &&
      !deps_.options.Get()->access.authentication_enabled) {
    return ReplyError(request, proto::ResponseCode::kInvalidParameter,
                      "a user's quota would have no effect, because this broker does not authenticate "
                      "clients; set authenticationEnabled, or limit a topic, group or address");
  }
  deps_.log.Info("changing a quota", {{"kind", Printable(header->kind)}, {"name", Printable(header->name)}});
  deps_.cluster_tables.Change(
      deps_.table, std::move(request), [this, update = *header](const proto::CommandView&) {
        const Result<EntryChange> change = deps_.table.PlanUpdate(update);
        return change.ok() ? change : change.status().WithWireCode(proto::ResponseCode::kInvalidParameter);
      });
}

void QuotaAdmin::Get(net::ServerRequest request) {
  if (request.command().Ext("counter")) {
    if (const auto known = net::HeaderOrReply<proto::DataVersion>(request))
      ReplyBody(request, deps_.table.SnapshotIfNewerThan(*known));
  } else if (const auto header = net::HeaderOrReply<proto::GetQuotasRequestHeader>(request)) {
    ReplyBody(request, proto::EncodeBody(deps_.ledger.List(*header)));
  }
}

}  // namespace orbitmq::broker
