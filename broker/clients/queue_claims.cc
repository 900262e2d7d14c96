// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/queue_claims.h"

#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/queue_claims.h"

namespace orbitmq::broker {

bool QueueClaims::IsMember(const Key& key, uint64_t connection) const {
  return clients_.View(key.group, key.topic, connection).from_requester;
}

Result<std::string_view> QueueClaims::Apply(std::string_view action, const Key& key, uint64_t connection,
                                            Holder holder) {
  namespace claim = proto::queue_claim;
  if (action != claim::kTry && action != claim::kTake && action != claim::kRelease) {
    return Status(StatusCode::kInvalidArgument, StrCat(claim::kField, " must be ", claim::kTry, ", ",
                                                       claim::kTake, " or ", claim::kRelease));
  }
  const bool wants = action != claim::kRelease && IsMember(key, connection);
  const MutexLock lock(mutex_);
  if (const auto found = claims_.find(key); found != claims_.end()) {
    const uint64_t owner = found->second.connection;
    if (owner == connection && wants) return claim::kHeld;
    if (owner != connection && IsMember(key, owner) && !(wants && action == claim::kTake))
      return claim::kBusy;
    claims_.erase(found);
  }
  if (!wants) return claim::kFree;
  constexpr size_t kNodeBytes = 256;  // The map node plus the overhead of each string.
  auto reservation =
      memory_limit_.Reserve(holder, static_cast<int64_t>(kNodeBytes + key.group.size() + key.topic.size()));
  if (!reservation.ok()) return claim::kFree;
  claims_.emplace(key, Claim{connection, *std::move(reservation)});
  return claim::kHeld;
}

void QueueClaims::Sweep() {
  const MutexLock lock(mutex_);
  std::erase_if(claims_,
                [this](const auto& entry) { return !IsMember(entry.first, entry.second.connection); });
}

}  // namespace orbitmq::broker
