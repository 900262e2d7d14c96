// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/offset_copies.h"

#include <algorithm>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "remoting/protocol/json/json.h"
#include "store/queue/light_queues.h"

namespace orbitmq::broker {
namespace {

// Above this size, the JSON omits the tables that no broker reads back, and offsetTable is written directly
// instead of through a sorted copy.
constexpr int64_t kLargeTableSize = 10'000;
constexpr size_t kOffsetsAheadOfMasterMax = 1000;  // Per copy.

void WriteCommitted(const std::string& key_text, const TopicPositions& positions, proto::JsonWriter& json) {
  json.Key(key_text);
  json.BeginObject();
  for (const QueuePosition& queue : positions.queues) {
    if (!queue.committed) continue;
    json.Key(StrCat(queue.id));
    json.Int(*queue.committed);
  }
  json.EndObject();
}

void ExportReset(const std::string& key_text, const QueuePosition& queue,
                 proto::ConsumerOffsetSerializeWrapper& to) {
  if (queue.fence) {
    if (!to.fence_table) to.fence_table.emplace();
    (*to.fence_table)[key_text][queue.id] = *queue.fence;
  }
  if (!queue.pending_reset) return;
  auto& resets = queue.topic_deleted ? to.begin_again_table : to.reset_table;
  if (!resets) resets.emplace();
  (*resets)[key_text][queue.id] = *queue.pending_reset;
}

}  // namespace

std::string KeyText(std::string_view group, std::string_view topic) { return StrCat(topic, '@', group); }

KeyParts SplitKey(std::string_view key) {
  const size_t at = std::min(key.find("@%LMQ%"), key.rfind('@'));
  if (at == key.npos) return {key, {}};
  return {key.substr(0, at), key.substr(at + 1)};
}

std::string OffsetCopies::Encode(const proto::DataVersion& version, proto::JsonStyle style,
                                 bool with_fences) const {
  const bool for_file = style == proto::JsonStyle::kPretty;
  const bool large = table_.size() > kLargeTableSize;
  proto::ConsumerOffsetSerializeWrapper all{
      .data_version = version,
      .group_topic_map = std::map<std::string, std::set<std::string>>(),
      .pull_offset_table = std::map<std::string, proto::QueueOffsetMap>()};
  proto::JsonWriter large_table;
  large_table.BeginObject();
  table_.ForEach([&](std::string_view group, std::string_view topic, const TopicPositions& positions) {
    const std::string key = KeyText(group, topic);
    for (const QueuePosition& queue : positions.queues) {
      ExportReset(key, queue, all);
      // Apache's broker expects the offsets of %LMQ% groups in a separate table of the file.
      if (for_file && queue.id == 0 && queue.committed && store::IsValidLmqName(group)) {
        if (!all.lmq_offset_table) all.lmq_offset_table.emplace();
        all.lmq_offset_table->emplace(key, *queue.committed);
      }
      if (large) continue;
      if (queue.committed) all.offset_table[key][queue.id] = *queue.committed;
      if (queue.next_pull) (*all.pull_offset_table)[key][queue.id] = *queue.next_pull;
    }
    if (!HasCommitted(positions)) return;
    if (large) return WriteCommitted(key, positions, large_table);
    (*all.group_topic_map)[std::string(group)].emplace(topic);
  });
  large_table.EndObject();
  if (!with_fences) {
    all.fence_table.reset();
  } else if (auto queues = fences_.queue_fences()) {
    all.queue_fence_table = std::move(queues->ends);
    all.queue_fences_until = queues->until_ms;
  }
  // Apache's broker cannot skip an unknown member with unquoted keys, and would load no offsets at all.
  const bool extended = all.begin_again_table || all.reset_table || all.fence_table || all.queue_fence_table;
  std::string json =
      proto::EncodeBody(all, large || (for_file && extended) ? proto::JsonStyle::kStandard : style);
  if (!large) return json;
  constexpr std::string_view kMember = "\"offsetTable\":";
  constexpr std::string_view kEmptyTable = "{}";
  const size_t table_at = json.find(StrCat(kMember, kEmptyTable)) + kMember.size();
  json.replace(table_at, kEmptyTable.size(), large_table.Take());
  return json;
}

void OffsetCopies::Load(Copy file) {
  if (file.lmq_offset_table) {
    for (const auto& [key, offset] : *file.lmq_offset_table) file.offset_table[key][0] = offset;
  }
  for (const auto& [key, queues] : file.offset_table) {
    const auto [topic, group] = SplitKey(key);
    for (const auto& [queue_id, offset] : queues) {
      table_.ForceUpdate({group, topic, queue_id},
                         [value = offset](QueuePosition& queue) { queue.committed = value; });
    }
  }
  AddResetsAndFences(file);
}

void OffsetCopies::Export(const OffsetKey& key, Copy& record) const {
  const QueuePosition queue = table_.Find(key).value_or(QueuePosition{.id = key.queue_id});
  if (queue.pending_reset && BugInjected(Bug::kForgetPendingReset)) return;
  const std::string key_text = KeyText(key.group, key.topic);
  if (queue.committed) record.offset_table[key_text][queue.id] = *queue.committed;
  if (IsLiteQueue(key.topic)) record.offset_table.try_emplace(key_text);  // Empty if it was removed.
  ExportReset(key_text, queue, record);
}

void OffsetCopies::Import(const Copy& record, const std::function<bool(std::string_view topic)>& deleted) {
  bool lowered = record.reset_table || record.begin_again_table;
  for (const auto& [key, queues] : record.offset_table) {
    const auto [topic, group] = SplitKey(key);
    if (deleted(topic)) continue;
    if (queues.empty() && IsLiteQueue(topic)) {
      lowered = true;
      table_.UpdateRanges({OffsetTable::Only(topic)},
                          [of = group](std::string_view name, std::string_view, TopicPositions& positions) {
                            if (name == of) positions.queues.clear();
                          });
    }
    for (const auto& [queue_id, offset] : queues) {
      table_.ForceUpdate({group, topic, queue_id}, [&lowered, value = offset](QueuePosition& queue) {
        lowered |= queue.committed.get() > value || queue.pending_reset;
        queue = {.id = queue.id, .committed = value};
      });
    }
  }
  AddResetsAndFences(record);
  on_change_(lowered ? OffsetChange::kAny : OffsetChange::kAdvance);
}

void OffsetCopies::AddResetsAndFences(const Copy& from) {
  for (const auto* table : {&from.reset_table, &from.begin_again_table}) {
    if (!*table) continue;
    for (const auto& [key, queues] : **table) {
      const auto [topic, group] = SplitKey(key);
      for (const auto& [queue_id, offset] : queues) {
        table_.ForceUpdate({group, topic, queue_id}, [&, value = offset](QueuePosition& queue) {
          queue.pending_reset = value;
          queue.topic_deleted = table == &from.begin_again_table;
          if (queue.topic_deleted) queue.committed = {};
        });
      }
    }
  }
  fences_.RestoreQueueFences(from);
  if (!from.fence_table) return;
  for (const auto& [key, queues] : *from.fence_table) {
    const auto [topic, group] = SplitKey(key);
    for (const auto& [queue_id, fence] : queues) fences_.Restore({group, topic, queue_id}, fence);
  }
}

std::vector<OffsetCopies::OffsetAheadOfMaster> OffsetCopies::SyncFromMaster(const Copy& master,
                                                                            bool master_is_older) {
  std::vector<OffsetAheadOfMaster> ahead;
  bool changed = false;
  bool lowered = false;
  table_.UpdateAll([&](std::string_view group, std::string_view topic, TopicPositions& positions) {
    const auto master_queues = master.offset_table.find(KeyText(group, topic));
    for (QueuePosition& queue : positions.queues) {
      // The master may have forgotten a lite queue and restarted its offsets, so a larger one proves nothing.
      if (IsLiteQueue(topic)) queue.committed_on_slave = false;
      const bool follows = !master_is_older || IsLiteQueue(topic);
      if (follows) {
        lowered |= bool{queue.pending_reset};
        queue.topic_deleted = false;
        queue.pending_reset = queue.fence = {};
      }
      // Nothing else would remove what a former master has delivered to a group or topic that is gone.
      if (!queue.committed && follows) queue.next_pull = {};
      if (!queue.committed) continue;
      std::optional<int64_t> master_offset;
      if (master_queues != master.offset_table.end()) {
        const auto found = master_queues->second.find(queue.id);
        if (found != master_queues->second.end()) master_offset = found->second;
      }
      if (!queue.committed_on_slave && follows) {
        // Either the loop below copies the master's offset, or the master has removed it along with its
        // group or topic. In that case remove it here too, so that a re-created topic does not start at it.
        if (master_offset) continue;
        queue.committed = queue.next_pull = {};
        lowered = true;
        continue;
      }
      if (!queue.committed_on_slave && !master_offset) continue;  // The master's older table may lack it.
      queue.committed_on_slave = !master_offset || *master_offset < *queue.committed;
      if (queue.committed_on_slave && ahead.size() < kOffsetsAheadOfMasterMax)
        ahead.push_back({std::string(group), std::string(topic), queue.id, *queue.committed});
    }
    std::erase_if(positions.queues, [](const QueuePosition& queue) {
      return !queue.committed && !queue.next_pull && !queue.pending_reset;
    });
  });
  if (!master_is_older) AddResetsAndFences(master);
  for (const auto& [key, queues] : master.offset_table) {
    const auto [topic, group] = SplitKey(key);
    for (const auto& [queue_id, offset] : queues) {
      table_.ForceUpdate({group, topic, queue_id}, [&, value = offset](QueuePosition& queue) {
        if (queue.committed_on_slave || queue.committed == value) return;
        changed = true;
        lowered |= std::exchange(queue.committed, value).get() > value;
      });
    }
  }
  lowered |= master.reset_table || master.begin_again_table;
  if (changed || lowered) on_change_(lowered ? OffsetChange::kAny : OffsetChange::kAdvance);
  return ahead;
}

void OffsetCopies::OnCommitRejected(const OffsetKey& key, std::optional<int64_t> end) {
  table_.ForceUpdate(key, [end](QueuePosition& queue) {
    queue.committed_on_slave = false;
    if (end && queue.committed) queue.committed = std::min(*queue.committed, *end);
  });
  on_change_(OffsetChange::kAny);
}

size_t OffsetCopies::MergeFromSlave(const Copy& slave, store::QueueReader& queues) {
  size_t taken = 0;
  for (const auto& [key, key_queues] : slave.offset_table) {
    const auto [topic, group] = SplitKey(key);
    if (IsLiteQueue(topic) || topic == names::kMetadataTopic) continue;  // See SyncFromMaster.
    for (const auto& [queue_id, offset] : key_queues) {
      const auto range = queues.Range(QueueKey{std::string(topic), queue_id});
      const int64_t bounded = std::min(offset, range ? range->max.value : 0);
      fences_.Inherit({group, topic, queue_id}, kPrivileged);
      table_.ForceUpdate({group, topic, queue_id}, [&taken, bounded](QueuePosition& queue) {
        const int64_t fenced = std::min(bounded, queue.fence.get().value_or(bounded));
        if (queue.pending_reset || fenced <= queue.committed.get().value_or(-1)) return;
        queue.committed = fenced;
        ++taken;
      });
    }
  }
  on_change_(OffsetChange::kAny);
  return taken;
}

}  // namespace orbitmq::broker
