// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "orbitmq/message_queue.h"
#include "test/sim/facts.h"

namespace orbitmq::sim {

// What pop promises to one group, as its members see it. Messages are known by their numbers, and each was
// sent once. Times are milliseconds of the wall clock, which all machines of the scene share.
// - never lost: the group processes every message that was answered OK;
// - never early: no message is popped within the invisible time of another delivery;
// - never after its ack: none is popped again whose ack was answered OK within its invisible time;
// - in order, for a FIFO group: none comes before those ahead of it in its queue are processed.
class PopChecker final {
 public:
  PopChecker(Findings& findings, std::string group) : findings_(findings), group_(std::move(group)) {}

  struct DeliveryId {
    uint32_t number;
    size_t index;
  };
  void OnStored(uint32_t number, const MessageQueue& queue, int64_t offset);
  DeliveryId OnDelivered(uint32_t number, int64_t popped_ms, int64_t invisible_ms);
  // `offsets` are those of one queue in one reply.
  void CheckOrder(const MessageQueue& queue, const std::vector<int64_t>& offsets);
  // The application is done with the message, whatever becomes of the ack.
  void OnProcessed(uint32_t number) { messages_[number].processed = true; }
  void OnAcked(DeliveryId id, int64_t now_ms);
  // A change may shorten the time as soon as it is asked for, but surely prolongs it only if it is answered
  // in time.
  void OnChangeAsked(DeliveryId id, int64_t until_ms);
  void OnChanged(DeliveryId id, int64_t until_ms, int64_t now_ms);

  // Empty if every stored message is processed.
  std::string Owed() const;

 private:
  struct Delivery {
    int64_t popped_ms;
    int64_t until_ms;
    bool acked = false;
  };
  struct History {
    bool processed = false;
    std::vector<Delivery> deliveries{};
  };
  Delivery& Of(DeliveryId id) { return messages_[id.number].deliveries[id.index]; }
  void Check(uint32_t number);

  Findings& findings_;
  const std::string group_;
  std::map<uint32_t, History> messages_;
  std::map<MessageQueue, std::map<int64_t, uint32_t>> stored_;
};

}  // namespace orbitmq::sim
