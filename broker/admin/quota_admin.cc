// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/quota_admin.h"

#include <algorithm>
#include <utility>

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
  if (const Status updated = deps_.table.Update(*header); !updated.ok())
    return ReplyError(request, proto::ResponseCode::kInvalidParameter, std::string(updated.text()));
  deps_.log.Info("quota changed", {{"kind", header->kind}, {"name", header->name}});
  deps_.table.Flush([request = std::move(request)](const Result<Done>& saved) mutable {
    if (saved.ok()) return ReplyOk(request);
    ReplyError(request, proto::ResponseCode::kSystemError,
               StrCat("the quota is in effect, but could not be saved yet: ", saved.status().text()));
  });
}

void QuotaAdmin::Get(net::ServerRequest request) {
  if (request.command().Ext("counter")) {
    if (const auto known = net::HeaderOrReply<proto::DataVersion>(request))
      ReplyBody(request, deps_.table.SnapshotIfNewerThan(*known));
  } else if (const auto header = net::HeaderOrReply<proto::GetQuotasRequestHeader>(request)) {
    ReplyBody(request, proto::EncodeBody(deps_.ledger.List(header->throttled_group)));
  }
}

}  // namespace orbitmq::broker
