// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "test/sim/groups/group_cluster.h"

namespace orbitmq::sim {

// What is known about the messages that were sent to one replica group, by lite topic and message number.
struct LiteMessage {
  int64_t parent_offset = -1;  // Defines the order. Known once the message is acknowledged or delivered.
  int64_t lite_offset = -1;
  MonoTime stored_at = kNever;
  bool removable = false;  // Expiry or a deletion may have removed it.
  MonoTime removed_at = kNever;
};
using LiteMessages = std::map<std::string, std::map<uint32_t, LiteMessage>>;

// The messages of one lite topic in the response to a pop. Times in milliseconds are by the wall clock, which
// is the same on all machines.
struct LiteBatch {
  struct Item {
    uint32_t number = 0;
    int64_t lite_offset = 0;
    int64_t log_offset = 0;
  };
  std::string name{};
  std::string client{};
  std::string attempt{};
  MonoTime requested_at{};
  int64_t pop_ms = 0;
  Millis invisible{};
  std::vector<Item> items{};
};

// Checks what one lite group receives from one replica group, using only requests and responses. A request
// may take effect from the moment that it is sent, and must have taken effect once it has succeeded.
// lite_simulation.h lists the invariants. Threads: the simulator's.
class LiteChecker final {
 public:
  enum class Subscribed : uint8_t { kNo, kUnknown, kYes };

  LiteChecker(GroupCluster& cluster, const LiteMessages& messages, std::string label)
      : cluster_(cluster), messages_(messages), label_(std::move(label)) {}

  // Call the first before a request that leads to `state`, and the second when it has succeeded.
  void BeginChange(const std::string& name, const std::string& client, Subscribed state);
  void EndChange(const std::string& name, const std::string& client, Subscribed state);
  // Since when the client, or any client if it is empty, is known to be subscribed. Otherwise kNever.
  MonoTime SubscribedSince(const std::string& name, std::string_view client = {});

  void OnDelivered(const LiteBatch& batch);
  void OnAckSent(const LiteBatch& batch, uint32_t number);
  void OnAcked(const LiteBatch& batch, uint32_t number, int64_t now_ms);
  void OnSuspendSent(const LiteBatch& batch, int64_t until_ms);
  // `until_ms` is nullopt if the request has failed.
  void OnSuspendEnded(const LiteBatch& batch, Millis time, std::optional<int64_t> until_ms);
  void OnSentBack(uint32_t number) { expected_dead_.emplace(number, "was sent back"); }
  void OnDeadLetter(uint32_t number);
  // The broker has discarded all lite topics, so nothing is in flight any more.
  void OnForgotten();

  // Since when the lite topic's next message could be delivered. kNever without a message or a subscriber.
  MonoTime DeliverableSince(const std::string& name);
  // Call this after OnDeadLetter for all dead letters so far.
  void CheckNothingSkipped(const std::map<uint32_t, std::string>& expected);
  // The messages that must be dead letters, with the reason.
  std::map<uint32_t, std::string> TakeExpectedDeadLetters() { return std::exchange(expected_dead_, {}); }
  void Report(std::string_view checker, const std::string& name, std::string_view text);

 private:
  struct Subscription {
    Subscribed state = Subscribed::kNo;
    MonoTime since{};
  };
  struct Stream {
    std::map<std::string, Subscription> clients;
    LiteBatch last;
    std::set<uint32_t> held;         // The messages of `last` for which no ack was sent.
    std::set<uint32_t> unconfirmed;  // Those for which no ack is known to have taken effect.
    int64_t blocked_until_ms = 0;    // At least, while a message is held.
    MonoTime unblocked_by{};         // At the latest.
  };

  Stream* StreamIfLast(const LiteBatch& batch);
  void CheckOrder(const LiteBatch& batch);

  GroupCluster& cluster_;
  const LiteMessages& messages_;
  const std::string label_;
  std::map<std::string, Stream> streams_;
  std::set<uint32_t> processed_;  // An ack was sent.
  std::set<uint32_t> acked_;
  std::set<uint32_t> overtaken_;
  std::set<uint32_t> dead_;
  std::map<uint32_t, std::string> expected_dead_;
};

}  // namespace orbitmq::sim
