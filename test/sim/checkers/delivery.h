// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "orbitmq/received_message.h"
#include "test/sim/run_history.h"
#include "test/sim/store_image.h"

namespace orbitmq::sim {

// Checks that every acknowledged message reaches every group whose subscription and start cover it: a
// listener succeeds at least once, or the message is in the group's dead-letter queue after the last attempt,
// or retention has deleted it and the brokers count it as deleted unread. A delivered message must be
// unmodified, must have been sent, must match the subscription, and must not have been reported as not
// stored.
class DeliveryChecker final {
 public:
  explicit DeliveryChecker(RunHistory& history) : history_(history) {}

  // Returns the matching sent message. If the body is unknown or corrupt, records a finding and returns null.
  const SentMessage* OnDelivered(size_t group, const ReceivedMessage& message);
  // After kLaterOnLastAttempt, the broker moves the message to the dead-letter queue when it is sent back.
  enum class ListenerResult : uint8_t { kSuccess, kLater, kLaterOnLastAttempt };
  void OnListenerResult(size_t group, uint32_t number, ListenerResult result);

  // The number of undelivered (message, group) pairs, excluding messages that exhausted their retries.
  size_t OutstandingCount() const;
  // Describes the first acknowledged message that a group has never received. Empty if there is none.
  std::string DescribeUnseen() const;
  // Describes the outstanding deliveries for a liveness report.
  std::string DescribeOutstanding() const;
  uint64_t delivered_count() const { return delivered_count_; }

  // The messages that the group must get, and for which no listener has succeeded.
  std::vector<const SentMessage*> Unfinished(size_t group) const;
  // Describes the unfinished messages that are neither dead letters nor among the `deleted_unread` that the
  // brokers report for the group. Empty if there are none. `images` holds the state of every broker.
  std::string DescribeUnaccounted(size_t group, const std::vector<StoreImage>& images,
                                  int64_t deleted_unread) const;
  // `images` holds the final state of every broker.
  void CheckFinalState(const std::vector<StoreImage>& images);

 private:
  enum class Progress : uint8_t { kUndelivered, kDelivered, kExhausted, kSucceeded };
  Progress ProgressOf(size_t group, uint32_t number) const;

  RunHistory& history_;
  std::vector<std::vector<Progress>> progress_;  // By group, then by message number.
  uint64_t delivered_count_ = 0;
};

}  // namespace orbitmq::sim
