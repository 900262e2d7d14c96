// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/async.h"
#include "tools/admin/mirror/copy_budget.h"
#include "tools/admin/mirror/copy_map.h"
#include "tools/admin/mirror/mirror_site.h"
#include "tools/admin/mirror/page_reader.h"
#include "tools/admin/mirror/state_log.h"

namespace orbitmq::tools {

// The source queue and offset of each message to leave out.
using SkippedMessages = std::set<std::pair<MessageQueue, int64_t>>;

// What all queues of a mirror share.
struct MirrorContext {
  std::string name;
  std::string instance;  // Distinguishes this process from a standby.
  MirrorSite& source;
  MirrorSite& target;
  Executor& loop;
  std::shared_ptr<CopyBudget> budget;
  SkippedMessages skipped{};

  MonoTime Now() const { return source.cluster().env().clock().Monotonic(); }
};

struct CopyCounts {
  int64_t messages = 0;
  int64_t bytes = 0;
  int64_t lost = 0;     // Deleted at the source before they were copied, or skipped.
  int64_t rewinds = 0;  // Times that the source's offsets turned out to be reused.

  void operator+=(const CopyCounts& more) {
    messages += more.messages;
    bytes += more.bytes;
    lost += more.lost;
    rewinds += more.rewinds;
  }
};

// Copies one source queue to one target queue, with one send in flight. It retries whatever certainly stored
// nothing. After any other failure of a send it stops, because only a new fence and a look at the target can
// tell where to continue.
// Threads: the public methods on one thread; the copying on the context's loop.
class QueueCopier final : public std::enable_shared_from_this<QueueCopier> {
 public:
  struct Destination {
    Endpoint master;
    int64_t fence = 0;
    bool is_orbitmq = false;
  };
  QueueCopier(const MirrorContext& context, MirrorPosition position, Destination destination);

  void Start();
  // A send may still be in flight afterwards.
  void Stop() { running_.reset(); }
  // Apache's brokers ignore the fence, so an instance must itself stop sending when its lease runs out.
  void AllowSendsUntil(MonoTime deadline);

  struct Report {
    MirrorPosition position{};
    std::optional<int64_t> first_end{};  // Of the source queue, when this copier first saw it.
    int64_t end = 0;
    Status problem{};       // Why the last attempt failed.
    bool rejected = false;  // The problem is a message that the target will not take.
    bool stopped = false;
    // Since the last report:
    CopyCounts counts{};
    std::vector<CopyRun> runs{};
    std::vector<std::string> notices{};
  };
  // `target_end` is a length that the target queue had before this call.
  Report TakeReport(int64_t target_end);
  bool ReachedFirstEnd() const;

 private:
  Async<Done> Run(std::shared_ptr<QueueCopier> self);
  Async<Done> Step();
  Async<Done> AwaitMessages();
  Async<int64_t> FetchStoreTime(int64_t offset);
  Async<Done> Rewind();
  Async<Done> CopyPage(QueuePage page);
  Async<size_t> SendSome(std::span<const MessageView> messages);
  Status RecordSent(std::span<const MessageView> messages, const Result<proto::Command>& reply);
  void Pass(int64_t next, int64_t last_stored_ms, int64_t lost);
  MirrorPosition position() const;

  const MirrorContext& context_;
  const MessageQueue source_;
  const Destination destination_;
  std::shared_ptr<const char> running_;

  // Owned by the loop.
  PageReader reader_;
  OffsetSpan available_;  // The source queue, as last seen.
  bool failed_or_new_ = true;
  std::optional<MonoTime> past_end_since_;
  int64_t page_bytes_;
  size_t batch_count_max_ = SIZE_MAX;

  mutable Mutex mutex_;
  Report report_ ORBITMQ_GUARDED_BY(mutex_);
  bool sending_ ORBITMQ_GUARDED_BY(mutex_) = false;
  MonoTime sends_allowed_until_ ORBITMQ_GUARDED_BY(mutex_){};
};

}  // namespace orbitmq::tools
