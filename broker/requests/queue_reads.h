// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "broker/clients/filter_hold.h"
#include "broker/config/broker_options.h"
#include "broker/service/read_pool.h"
#include "common/base/completion.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/filter/message_filter.h"
#include "common/limits/shared_limit.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// One read of a queue.
struct QueueRead {
  QueueKey queue;
  int64_t offset = 0;
  int32_t messages_max = 0;
  FilterRef filter{};                 // Null matches every message.
  bool whole_batches = false;         // As in store::ReadLimits.
  bool whole_packed_batches = false;  // Likewise.
  uint64_t peer = 0;                  // The connection id.
  int32_t nearby_messages_max = 0;    // As in store::ReadLimits.
  HoldRef hold{};                     // If set, it replaces `filter`.
};

// Reads queues for consumer requests. I/O threads must never wait for the disk, because they also serve other
// clients' sends and heartbeats. A request therefore tries TryReadInMemory first and falls back to
// ReadFromDisk. If there is no message yet, it can wait in ParkedRequests (broker/clients/parked_requests.h).
//
// Threads: any. The broker options limit the number of bytes per read.
class QueueReads final {
 public:
  // The arguments must outlive this object.
  QueueReads(const SnapshotCell<BrokerOptions>& options, store::QueueReader& queues, ReadPool& pool,
             SharedLimit& queued_limit)
      : options_(options), queues_(queues), pool_(pool), queued_limit_(queued_limit) {}

  // Never blocks. Returns nullopt if the messages may not be in memory, or the filter is expensive.
  std::optional<store::QueueSlice> TryReadInMemory(const QueueRead& read) const;
  // Reads on an executor that may block, where groups take turns, and calls `done` there. If the limit
  // rejects `holder`, calls `done` inline with that error.
  void ReadFromDisk(QueueRead read, const std::string& group, Holder holder,
                    Completion<store::QueueSlice> done);

 private:
  store::ReadLimits LimitsOf(const QueueRead& read) const;

  const SnapshotCell<BrokerOptions>& options_;
  store::QueueReader& queues_;
  ReadPool& pool_;
  SharedLimit& queued_limit_;
};

}  // namespace orbitmq::broker
