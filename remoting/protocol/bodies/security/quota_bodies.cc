// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/security/quota_bodies.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {
namespace {

constexpr size_t kQuotaUserNameBytesMax = 255;

Status InvalidQuota(std::string_view text) { return {StatusCode::kInvalidArgument, text}; }

Status CheckQuotaName(QuotaKind kind, const std::string& name) {
  if (name == kDefaultQuotaName) {
    if (kind == QuotaKind::kUser || kind == QuotaKind::kAddress) return {};
    return InvalidQuota("only users and addresses have a default quota (*); name a topic or group");
  }
  if (kind == QuotaKind::kTopic) return CheckTopicName(name);
  if (kind == QuotaKind::kGroup) return CheckGroupName(name);
  if (kind == QuotaKind::kUser) {
    if (!name.empty() && Printable(name, kQuotaUserNameBytesMax) == name) return {};
    return InvalidQuota(StrCat("a user name must have 1 to ", kQuotaUserNameBytesMax, " printable bytes"));
  }
  const auto address = ParseHostAddress(name, 0);
  if (!address.ok() || address->IpText() == name) return address.status();
  return InvalidQuota(StrCat("write the address as ", address->IpText()));
}

bool QuotaLimitApplies(QuotaKind kind, size_t limit) {
  if (kind == QuotaKind::kUser) return true;
  if (kind == QuotaKind::kAddress) return limit == kConnectionsLimit;
  return limit != kConnectionsLimit && (kind == QuotaKind::kTopic || limit >= kConsumeMessagesLimit);
}

}  // namespace

std::optional<QuotaKind> ParseQuotaKind(std::string_view name) {
  const auto found = std::ranges::find(kQuotaKindNames, name);
  if (found == kQuotaKindNames.end()) return std::nullopt;
  return static_cast<QuotaKind>(found - kQuotaKindNames.begin());
}

Status CheckQuota(const Quota& quota) {
  const auto kind = ParseQuotaKind(quota.kind);
  if (!kind) {
    return InvalidQuota(
        StrCat("a quota applies to a topic, group, user or address, not to '", Printable(quota.kind), "'"));
  }
  if (Status named = CheckQuotaName(*kind, quota.name); !named.ok()) return named;
  for (size_t i = 0; i < kQuotaLimits.size(); ++i) {
    const QuotaLimit& limit = kQuotaLimits[i];
    if (quota.limits.*limit.value < 0)
      return InvalidQuota(StrCat(limit.name, " must not be negative; 0 means unlimited"));
    if (quota.limits.*limit.value != 0 && !QuotaLimitApplies(*kind, i)) {
      return InvalidQuota(StrCat(limit.name, " does not apply to ", quota.kind,
                                 " quotas; sending is limited per topic or user, consuming per topic, group "
                                 "or user, and connections per user or address"));
    }
  }
  return {};
}

ORBITMQ_BODY_CODEC(Quota)
ORBITMQ_BODY_CODEC(StoredQuotas)
ORBITMQ_BODY_CODEC(QuotaStatusList)

}  // namespace orbitmq::proto
