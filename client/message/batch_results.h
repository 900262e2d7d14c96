// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "orbitmq/producer.h"

namespace orbitmq::client {

// Steps through the results of the messages of one send request. A copy continues independently.
//
// Threads: one at a time.
class BatchResults final {
 public:
  // `combined` has comma-separated ids. `positions` is proto::SendMessageResponseHeader::orbitmq_positions;
  // if it is empty, the messages are consecutive in one queue.
  explicit BatchResults(Result<SendResult> combined, std::string positions = {});

  bool ok() const { return shared_.ok(); }
  // Assigns the next message's result to `result`, which keeps the memory of its strings.
  void Next(Result<SendResult>& result);

 private:
  Result<SendResult> shared_;  // Without the lists of ids, which must not be copied with each result.
  std::string ids_;
  std::string offset_ids_;
  std::string recall_handles_;
  std::string positions_;
  size_t next_recall_handle_ = 0;
  int64_t index_ = 0;
  size_t next_id_ = 0;
  size_t next_offset_id_ = 0;
  size_t next_position_ = 0;
};

}  // namespace orbitmq::client
