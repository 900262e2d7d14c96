// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "broker/message/put_hooks.h"
#include "common/limits/shared_limit.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Keeps the light queues and lite topics that sends create within Limit::kLightQueues, the producer's share
// of it, and the inodes that the disk had at startup.
//
// Threads: any.
class LightQueueAdmission final {
 public:
  using Names = std::set<std::string>;
  LightQueueAdmission(store::MessageStore& store, SharedLimit& limit, const Result<DiskSpace>& space);

  // Adds the queues that a message would create. It must have passed the hooks.
  void FindNew(const PutMessage& message, Names& found) const;
  // Charges the new queues of one send to its producer, and sets the limit that the store enforces for
  // `append`.
  std::optional<PutRejection> Admit(const Names& queues, Holder producer, store::AppendRequest& append) const;

 private:
  store::MessageStore& store_;
  SharedLimit& limit_;
  int64_t queues_max_by_inodes_ = INT64_MAX;  // In the unit of the limit.
};

}  // namespace orbitmq::broker
