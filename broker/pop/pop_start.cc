// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_start.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <string>

#include "broker/clients/group_start.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

// Only a search that needs a download completes after this function has returned.
Result<int64_t> FirstPopOffsetSince(const PopContext& context, const OffsetKey& key, WallTime since) {
  constexpr int64_t kSearching = -1;
  constexpr int64_t kReturned = -2;
  const QueueKey queue{std::string(key.topic), key.queue_id};
  const auto outcome = std::make_shared<std::atomic<int64_t>>(kSearching);
  context.store.archive().OffsetAtTime(
      queue, since, store::TimeBoundary::kLower,
      [outcome, queue, group = std::string(key.group),
       &offsets = context.service.offsets](const Result<QueueOffset>& found) {
        if (!found.ok() || outcome->exchange(found->value) != kReturned) return;
        const OffsetKey searched{group, queue.topic, queue.queue_id};
        if (!offsets.Query(searched)) (void)offsets.Commit(searched, found->value);
      });
  if (const int64_t offset = outcome->exchange(kReturned); offset != kSearching) return offset;
  return Status(StatusCode::kBusy, "the group's first message is being looked up in tiered storage; retry");
}

}  // namespace

Result<int64_t> ChoosePopStart(const PopContext& context, const OffsetKey& key, PopStart wanted) {
  const MasterService::Broker& broker = context.service;
  const GroupStarts starts{broker.env.clock(), broker.topics, broker.groups, broker.offsets};
  const StartRule rule = starts.RuleFor(key);
  starts.RecordFirstRead(key);
  const QueueKey queue{std::string(key.topic), key.queue_id};
  broker.offsets.gaps().CountPopped({std::string(key.group), queue},
                                    DeletedBeforeFirstRead(context.store, queue, rule),
                                    GapLedger::Cause::kRetention);
  // A new group does not replay the archive unless it asks to.
  const int64_t local_min = context.store.archive().TiersOf(queue).local_min.value;
  // Apache's rule: "last" starts at the last message, or at offset 0 if retention has deleted nothing yet.
  if (wanted == PopStart::kFirst || IsRetryTopic(key.topic) || local_min == 0 || rule.from_first)
    return int64_t{0};
  if (rule.since) return FirstPopOffsetSince(context, key, *rule.since);
  return std::max(local_min, context.store.Range(queue).value_or(store::OffsetRange{}).max.value - 1);
}

}  // namespace orbitmq::broker
