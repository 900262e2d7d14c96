// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>

#include "client/group/consumer_options.h"

namespace orbitmq::client {

// Chooses how many messages a queue requests (decision 0128). Brokers ignore maxMsgBytes, so only the count
// can limit the size of a response.
//
// Threads: owned by the client's loop.
class PullSize final {
 public:
  // The default limits of brokers. Ours exceed the count if a pull asks for that.
  static constexpr int32_t kUsualCount = 32;
  static constexpr int32_t kResponseBytes = 256 * 1024;

  explicit PullSize(const ConsumerSettings& options);

  // `memory_bytes` is the MemoryOf the response's `count` messages.
  void RecordResponse(size_t count, size_t memory_bytes, size_t wire_bytes);
  // How many messages of the usual size fit into `memory_bytes`: at least one, at most a batch.
  int32_t CountFitting(size_t memory_bytes) const;
  // The next pull returns immediately, with up to `count` messages or at least about `memory_bytes`.
  void ExpectBacklog(int64_t count, size_t memory_bytes);

  struct Request {
    int32_t count = 0;
    size_t expected_bytes = 0;  // The memory to set aside. 0 for a pull that may wait.
  };
  // Ends the expectation. A pull exceeds the usual count only if memory is set aside for it.
  Request Next(size_t memory_bytes_max);

 private:
  const size_t count_max_;
  size_t mean_memory_bytes_ = 1;  // Per message, in the last response.
  size_t mean_wire_bytes_ = 1;
  int64_t backlog_ = 0;
  size_t expected_bytes_ = 0;
};

}  // namespace orbitmq::client
