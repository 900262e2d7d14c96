// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "broker/service/master_term.h"
#include "common/base/ids.h"
#include "common/base/task.h"
#include "common/env/env.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The log offset range of one segment.
struct SegmentRange {
  LogOffset begin;
  LogOffset end;  // Exclusive.
};

// How a service still uses a segment that retention wants to delete.
enum class SegmentUse : uint8_t {
  kUnused,      // The service has no records in it.
  kPending,     // Some of its records are still needed, or their status is not known yet.
  kSuperseded,  // Its records are finished or have been copied, according to records already in the log.
};

// Whether the first message of `queue` at or after the queue offset `from` is stored below the log offset
// `end`. Returns true if the queue cannot be read. Blocks.
bool HasMessageBelow(store::MessageStore& store, const QueueKey& queue, int64_t from, LogOffset end);

// Prevents retention from deleting a segment that a service still needs (decision 0121). The rule is the same
// on masters and slaves. A segment is safe to delete if the service has no records in it, or if
//   1. none of them is pending, and
//   2. the records that prove this are flushed and, in controller mode, confirmed by the in-sync replicas,
//      and
//   3. on a master without a controller, the in-sync slaves have those records too, or 30 s have passed.
// The store may stop waiting if its disk reserve is exhausted; see MessageStore::AddDeletionListener.
//
// Threads: construct it on any thread; it then runs on `executor`. Stop the executor before destroying it.
class RetentionHold final {
 public:
  struct Dependencies {
    Env& env;
    Executor& executor;  // The service's executor.
    store::MessageStore& store;
    const MasterTerms& terms;
    std::string service;  // For logs.
    // Polled on the executor while it returns kPending, and again after a change of term or a truncation.
    UniqueFunction<SegmentUse(const SegmentRange&)> prepare_deletion;
  };
  explicit RetentionHold(Dependencies deps);

 private:
  // A cached kSuperseded result. Valid only for the term and log generation in which it was obtained.
  struct SupersededState {
    std::shared_ptr<const MasterTerm> term;
    uint64_t generation = 0;
    LogOffset log_end{};
    MonoTime slaves_deadline{};
  };
  struct HeldSegment {
    store::ExpiringSegment file;
    MonoTime warn_at;
    Duration poll_delay;  // Delay before the next poll.
    std::optional<SupersededState> superseded{};
  };
  void Poll();
  bool SafeToDelete(HeldSegment& held);

  Dependencies deps_;
  std::optional<HeldSegment> held_;  // The store offers one segment at a time.
  Timer timer_;
};

}  // namespace orbitmq::broker
