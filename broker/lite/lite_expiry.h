// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/elected_durability/durable_state.h"
#include "broker/lite/lite_lag.h"
#include "broker/service/master_services.h"
#include "common/base/mutex.h"
#include "common/env/async.h"
#include "common/env/lifetime.h"

namespace orbitmq::broker {

// On a master, hides the messages of idle lite topics, and forgets empty lite queues in the next scan. Both
// go through the log as store::TopicCommands, whose floors spare any later message.
//
// A forgotten queue restarts at offset 0, so its committed offsets are removed first. That is harmless if it
// is not forgotten after all, because a group without an offset starts at the queue's minimum. Older copies
// of the offsets are left to ReplayLiteRemovals.
//
// Threads: the methods on any thread; the scans on `worker`, a page at a time.
class LiteExpiry final {
 public:
  struct Dependencies {
    Env& env;
    Executor& worker;  // May block.
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    const TopicTable& topics;
    ConsumerOffsets& offsets;
    const MasterTerms& terms;
    const FormatLevel& format_level;
    store::MessageStore& store;
    DurableState* durable;  // Null without a controller.
    const LiteLag& lag;
  };
  explicit LiteExpiry(Dependencies deps);

  void Arrived(const store::Arrival& arrival);

 private:
  Async<Done> Run();
  Async<Done> Scan();
  Async<Done> ScanParent(std::string parent);
  Async<Done> Forget(std::vector<std::string> names, LogOffset floor);
  Async<Done> Write(store::TopicCommand command);
  // nullopt if the parent's lite topics do not expire now.
  std::optional<Millis> ExpirationOf(const std::string& parent) const;
  // The offset below which even the lite topics that are not idle lose their messages.
  LogOffset TrimFloor(LogOffset idle_below) const;
  bool HasMessageBelow(const store::LiteQueueState& queue, LogOffset floor) const;
  Status CheckTerm() const;
  void AdvanceRemovalPosition();
  void SetForgetting(std::vector<std::string> names);

  Dependencies deps_;
  std::shared_ptr<const MasterTerm> term_;
  MonoTime term_seen_at_{};
  MonoTime last_expiry_at_{};
  int64_t previous_command_end_ = 0;
  Mutex mutex_;
  std::vector<std::string> forgetting_ ORBITMQ_GUARDED_BY(mutex_);  // The queues of the command in flight.
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
