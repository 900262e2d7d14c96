// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/limits_reply.h"

#include <algorithm>
#include <optional>

#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::net {

Response LimitsResponse(const LimitRegistry& limits, const proto::CommandView& request) {
  const std::optional<std::string_view> user = request.Ext("username");
  proto::LimitList body;
  for (const LimitReport& report : limits.Report()) {
    proto::LimitStatus status{.capacity = report.capacity,
                              .name = std::string(report.spec->name),
                              .option = std::string(report.spec->option),
                              .rejections = report.rejections,
                              .remedy = std::string(report.spec->remedy),
                              .used = report.used,
                              .warning = report.warning};
    for (const auto& [holder, used] : report.largest) status.largest.push_back({holder, used});
    if (user)
      status.used_by_user =
          std::min(report.used, UserUsage::Of(*user, limits.UsageByUser(report.spec->limit)).own);
    body.limits.push_back(std::move(status));
  }
  return BodyResponse(proto::EncodeBody(body));
}

}  // namespace orbitmq::net
