// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "tools/admin/mirror/queue_page.h"

namespace orbitmq::tools {

// Consecutive messages of a target queue that are copies of consecutive messages, or no copies at all.
struct CopyRun {
  OffsetSpan at{};
  std::string source{};  // MirrorQueueText of the originals' queue. Empty if this mirror has not made them.
  int64_t source_offset = 0;
};

// Knows the originals of the messages in one target queue, so that consumer offsets can be translated. It
// learns them from acknowledgements, and reads the queue for the rest.
// Threads: the thread of the cluster.
class CopyMap final {
 public:
  explicit CopyMap(std::string mirror) : mirror_(std::move(mirror)) {}

  void Add(CopyRun run);

  // How many messages at the start of a run a group has consumed. May be negative, or exceed the run.
  using Consumed = std::function<int64_t(const CopyRun& run)>;
  // The first offset in `span` whose message the group has not consumed. Returns an earlier one if it would
  // have to read on after `deadline`.
  Result<int64_t> FirstUnconsumed(Cluster& cluster, const ServedQueue& queue, OffsetSpan span,
                                  const Consumed& consumed, MonoTime deadline);
  // Null if the message at `offset` is not known. Valid until the map changes.
  const CopyRun* Find(int64_t offset) const;

 private:
  Result<int64_t> Learn(Cluster& cluster, const ServedQueue& queue, OffsetSpan span);

  const std::string mirror_;
  std::map<int64_t, CopyRun> runs_;  // By their end. They do not overlap.
};

}  // namespace orbitmq::tools
