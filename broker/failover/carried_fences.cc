// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/carried_fences.h"

#include <map>
#include <string_view>
#include <utility>

#include "broker/metadata/offset_copies.h"
#include "common/base/limits.h"
#include "common/env/file_system.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

// In place of a reader's fence, which the next run takes.
constexpr int64_t kReadInLatestRun = -1;

std::string FencesPathOf(const ReplicaDependencies& deps) {
  return store::PathOf(deps.options.Get()->store_path_root_dir, store::StoreFile::kProvisionalFences);
}

size_t EntryCountOf(const std::map<std::string, proto::QueueOffsetMap>& table) {
  size_t count = 0;
  for (const auto& [name, queues] : table) count += queues.size();
  return count;
}

}  // namespace

CarriedFences::CarriedFences(const ReplicaDependencies& deps)
    : deps_(deps), file_(deps.env, deps.disk, FencesPathOf(deps), [this] { return Render(); }) {
  deps_.offsets.fences().SetObserver(
      {.on_new_reader = [this](const OffsetKey& key) { RecordReader(key); },
       .on_went_back = [this](std::string_view topic) { ForgetReaders(topic); }});
  // The .bak file is of no use: it lacks the latest reader, which would repeat messages.
  const auto text =
      ReadWholeFile(deps_.env.files(), FencesPathOf(deps_), orbitmq::limits::kTableFileBytesMax);
  auto state = text.ok() ? proto::DecodeBody<proto::ConsumerOffsetSerializeWrapper>(*text) : text.status();
  if (state.ok()) {
    state_ = *std::move(state);
    entries_ = EntryCountOf(state_.offset_table);
  } else if (state.status().code() != StatusCode::kNotFound) {
    deps_.env.log().Warn("cannot read the provisional offset fences; taking new ones",
                         {{"reason", state.status().ToString()}});
  }
}

bool CarriedFences::Valid() const {
  if (!state_.queue_fence_table || !state_.queue_fences_until) return false;
  const Millis left(*state_.queue_fences_until - deps_.env.clock().WallMillis());
  return left > Millis(0) && left <= kPeriod;
}

void CarriedFences::Clear() {
  unsaved_ |= Valid();
  state_ = {};
  entries_ = 0;
}

OffsetFences::Earlier CarriedFences::Begin(OffsetFences::QueueEnds ends) {
  OffsetFences::Earlier fences;
  {
    const MutexLock lock(mutex_);
    if (Valid()) {
      FenceLatestReaders(ends);
    } else {
      if (EntryCountOf(ends) > kEntriesMax) return {std::move(ends)};
      state_ = {.queue_fence_table = std::move(ends),
                .queue_fences_until = deps_.env.clock().WallMillis() + kPeriod / Millis(1)};
      entries_ = 0;
      unsaved_ = true;
    }
    fences = {*state_.queue_fence_table, state_.offset_table};
  }
  SaveIfAllowed();
  return fences;
}

// The file may be part of a snapshot. Its readers must then keep these fences until they have read again.
void CarriedFences::FenceLatestReaders(OffsetFences::QueueEnds& ends) {
  for (auto& [name, queues] : state_.offset_table) {
    for (auto& [id, fence] : queues) {
      if (fence != kReadInLatestRun) continue;
      fence = ends[std::string(SplitKey(name).topic)][id];
      unsaved_ = true;
    }
  }
}

void CarriedFences::End() {
  {
    const MutexLock lock(mutex_);
    Clear();
  }
  SaveIfAllowed();
}

void CarriedFences::RecordReader(const OffsetKey& key) {
  {
    const MutexLock lock(mutex_);
    if (!Valid() || went_back_.contains(key.topic)) return;
    const auto [entry, added] = state_.offset_table[KeyText(key.group, key.topic)].try_emplace(key.queue_id);
    if (std::exchange(entry->second, kReadInLatestRun) == kReadInLatestRun) return;
    unsaved_ = true;
    if (added && ++entries_ > kEntriesMax) Clear();
  }
  SaveIfAllowed();
}

// One member of a broadcasting group may be back while another is not. The file does not tell them apart, so
// after a restart all of them go back.
void CarriedFences::ForgetReaders(std::string_view topic) {
  {
    const MutexLock lock(mutex_);
    if (!Valid()) return;
    went_back_.emplace(topic);
    const auto reads_it = [topic](const auto& reader) { return SplitKey(reader.first).topic == topic; };
    unsaved_ |= std::erase_if(state_.offset_table, reads_it) > 0;
  }
  SaveIfAllowed();
}

void CarriedFences::SaveIfAllowed() {
  if (deps_.format_level.active() < kFormatLevel) return;
  if (const MutexLock lock(mutex_); !std::exchange(unsaved_, false)) return;
  file_.Save();
}

std::string CarriedFences::Render() const {
  const MutexLock lock(mutex_);
  return proto::EncodeBody(state_, proto::JsonStyle::kStandard);
}

}  // namespace orbitmq::broker
