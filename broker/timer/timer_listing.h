// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "broker/service/master_services.h"
#include "broker/timer/timer_index.h"
#include "remoting/protocol/bodies/messages/timer_bodies.h"

namespace orbitmq::broker {

// Computes one page of pending timer messages in short steps, between which deliveries continue. It first
// selects the earliest entries from the index, and then reads only their records.
//
// Threads: the service's executor.
class TimerListing final {
 public:
  // The header's max_count must be positive. With a msg_id, the key index must have caught up.
  TimerListing(const MasterService::Dependencies& service, store::MessageStore& store,
               proto::PendingTimersRequestHeader header);

  // Returns kIdle when page() is complete. The index must be ready.
  Result<Progress> Step(TimerIndex& index);
  const proto::PendingTimerPage& page() const { return page_; }

 private:
  using EntriesByDueTime = std::map<TimerKey, TimerEntry>;
  Result<Progress> SelectFromSlots(TimerIndex& index);
  Status SelectById(TimerIndex& index);
  Result<Progress> ReadSelected(TimerIndex& index);
  Status AddIfPending(const TimerEntry& entry, const MessageView& record);
  int64_t TimerQueueEnd() const;
  LogOffset DurableEnd() const;

  const MasterService::Dependencies& service_;
  store::MessageStore& store_;
  const proto::PendingTimersRequestHeader header_;
  const TimerWheel wheel_;
  const int64_t queue_end_at_start_;
  bool started_ = false;
  bool indexed_at_start_ = false;
  bool selected_ = false;
  TimerIndex::ScanPosition position_;
  EntriesByDueTime messages_;
  EntriesByDueTime recalls_;
  std::map<int64_t, RecallSet> recalled_;  // By the slot of the due time.
  size_t page_bytes_ = 0;
  proto::PendingTimerPage page_;
};

}  // namespace orbitmq::broker
