// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <utility>

#include "common/env/async.h"
#include "tools/admin/mirror/mirror_site.h"
#include "tools/admin/mirror/queue_page.h"

namespace orbitmq::tools {

// Reads a large page of one queue in one round trip. A broker returns at most 256 KiB per pull, which would
// limit a queue to 5 MiB/s over a link of 50 ms, so this sends the pulls for consecutive ranges concurrently.
// Threads: one executor.
class PageReader final {
 public:
  PageReader(MirrorSite& site, MessageQueue queue) : site_(site), queue_(std::move(queue)) {}

  // The part of `available` that probably fits into `bytes`. It has two messages if there are that many.
  OffsetSpan Plan(OffsetSpan available, int64_t bytes) const;
  int64_t ExpectedBytes(OffsetSpan span) const { return (span.end - span.begin) * mean_bytes_; }
  // May return fewer or more messages than planned. An error is returned only if the page would end at or
  // before `wanted`.
  Async<QueuePage> Read(OffsetSpan span, int64_t wanted);
  // The end of the queue at the last Read.
  int64_t queue_end() const { return queue_end_; }

 private:
  MirrorSite& site_;
  const MessageQueue queue_;
  int64_t mean_bytes_ = int64_t{1} << 20;  // Pessimistic until the first page.
  int64_t pull_count_ = 32;                // How many messages the broker returns for one pull.
  int64_t queue_end_ = 0;
};

}  // namespace orbitmq::tools
