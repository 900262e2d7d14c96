// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/copy_map.h"

#include <algorithm>
#include <utility>

#include "tools/admin/mirror/copy_format.h"

namespace orbitmq::tools {

void CopyMap::Add(CopyRun run) {
  // Where several source queues share a target queue, each page is a run. A forgotten one is read again.
  constexpr size_t kRunsMax = 2048;
  if (const auto later = runs_.upper_bound(run.at.begin);
      later != runs_.end() && later->second.at.begin < run.at.end)
    return;
  if (const auto before = runs_.find(run.at.begin); before != runs_.end()) {
    const CopyRun& last = before->second;
    const bool continues =
        run.source.empty() || last.source_offset + last.at.end - last.at.begin == run.source_offset;
    if (last.source == run.source && continues) {
      run.at.begin = last.at.begin;
      run.source_offset = last.source_offset;
      runs_.erase(before);
    }
  }
  const int64_t end = run.at.end;
  runs_.emplace(end, std::move(run));
  if (runs_.size() <= kRunsMax) return;
  // Drops the run that is farthest away, which keeps those of the page that is being learned.
  const bool first_is_farther = end - runs_.begin()->first > runs_.rbegin()->first - end;
  runs_.erase(first_is_farther ? runs_.begin() : std::prev(runs_.end()));
}

const CopyRun* CopyMap::Find(int64_t offset) const {
  const auto found = runs_.upper_bound(offset);
  return found != runs_.end() && found->second.at.begin <= offset ? &found->second : nullptr;
}

// Returns the offset of the first message that still exists, or -1 if none can be read.
Result<int64_t> CopyMap::Learn(Cluster& cluster, const ServedQueue& queue, OffsetSpan span) {
  const auto page = ReadQueuePage(cluster, queue, span.begin, span.end - span.begin);
  if (!page.ok()) return page.status();
  for (const MessageView& message : page->messages) {
    CopyRun run{.at = {message.queue_offset.value, message.queue_offset.value + 1}};
    if (const auto hop = LastHopBy(mirror_, message)) {
      run.source = MirrorQueueText({queue.queue.topic, std::string(hop->broker_name), hop->queue_id});
      run.source_offset = hop->offset;
    }
    Add(std::move(run));
  }
  if (!page->messages.empty()) return page->messages.front().queue_offset.value;
  return page->next > span.begin ? page->next : -1;
}

Result<int64_t> CopyMap::FirstUnconsumed(Cluster& cluster, const ServedQueue& queue, OffsetSpan span,
                                         const Consumed& consumed, MonoTime deadline) {
  for (bool has_read = false; span.begin < span.end;) {
    if (const CopyRun* run = Find(span.begin)) {
      const int64_t end = run->at.begin + std::clamp<int64_t>(consumed(*run), 0, run->at.end - run->at.begin);
      span.begin = std::clamp(end, span.begin, span.end);
      if (end < run->at.end) break;
      continue;
    }
    if (std::exchange(has_read, true) && cluster.env().clock().Monotonic() >= deadline) break;
    const auto first = Learn(cluster, queue, span);
    if (!first.ok()) return first;
    if (*first < 0) break;
    span.begin = *first;
  }
  return span.begin;
}

}  // namespace orbitmq::tools
