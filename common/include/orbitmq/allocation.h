// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/export.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/result.h"

namespace orbitmq {

// The strategies that need no parameters.
enum class AllocationStrategy : uint8_t {
  kAveragely,          // "AVG": each member gets a range of neighbouring queues.
  kAveragelyByCircle,  // "AVG_BY_CIRCLE": the queues are dealt out in turn.
  kConsistentHash,     // "CONSISTENT_HASH": few queues move when a member comes or goes; shares are uneven.
};

// What a member knows when it works out its share of one topic.
struct AllocationInput {
  std::string group{};
  std::string client_id{};                // The member that asks.
  std::vector<MessageQueue> queues{};     // All queues of the topic.
  std::vector<std::string> client_ids{};  // All members of the group.
};

// How the members of a group divide the queues of a topic. Each member works out its own share, so all must
// use the same strategy. Each strategy gives the same queues as the Java class that its comment names, so a
// group may mix both clients. Can be copied.
//
// Threads: immutable. A consumer calls the functions that you pass on the thread that serves all clients of
// the process, until its shutdown. So they must return quickly, and must not call a producer or a consumer.
// If one throws, the consumer logs an error, keeps the queues that it has, and tries again a second later.
class ORBITMQ_EXPORT Allocation final {
 public:
  // Returns the queues of `input.client_id`. Both lists of the input are sorted and not empty, and the member
  // is among `client_ids`. It is also called for the group's retry topic, %RETRY%<group>.
  using Function = std::function<std::vector<MessageQueue>(const AllocationInput& input)>;
  // Tells in which zone (Java: machine room) something runs. An empty name is an error.
  struct Zones {
    std::function<std::string(const MessageQueue& queue)> of_queue{};
    std::function<std::string(const std::string& client_id)> of_member{};
  };

  // AllocateMessageQueueAveragely, AllocateMessageQueueAveragelyByCircle, AllocateMessageQueueConsistentHash.
  Allocation(AllocationStrategy strategy = AllocationStrategy::kAveragely);  // NOLINT: implicit by design
  // The same three by Java's names, for configuration files.
  static Allocation Named(std::string_view name);
  // With 1..10000 points on the ring for each member instead of 10. More points make the shares more even.
  static Allocation ConsistentHash(int virtual_node_count);
  // AllocateMessageQueueByMachineRoom: the group divides the queues of brokers that are named "<room>@<name>"
  // with one of these rooms. Nobody consumes the other queues.
  static Allocation MachineRoom(std::vector<std::string> rooms);
  // AllocateMachineRoomNearby: the members of a zone divide its queues by `within`. All members divide the
  // queues of a zone that has no member.
  static Allocation Nearby(Allocation within, Zones zones);
  // AllocateMessageQueueByConfig: this member takes those of `queues` that exist, whatever the others do.
  // Unlike Java's class it divides the retry topic averagely unless `queues` names it; otherwise nobody would
  // get the messages that were given back.
  static Allocation Config(std::vector<MessageQueue> queues);
  // A strategy of the application. Admin tools show `name`.
  static Allocation Custom(std::string name, Function function);

  // kInvalidArgument if a parameter above was wrong. A consumer does not start with such a strategy.
  const Status& status() const { return status_; }
  const std::string& name() const { return name_; }

  // Returns the member's queues, sorted; none if it is not among `client_ids`. The input need not be sorted.
  // kInvalidArgument: status() is an error, or a function of the application threw, returned an empty zone,
  // or returned a queue that is not in the input.
  Result<std::vector<MessageQueue>> Allocate(AllocationInput input) const;

 private:
  using Share = std::function<Result<std::vector<MessageQueue>>(const AllocationInput&)>;
  Allocation(std::string name, Share share);
  static Allocation Invalid(std::string_view why);

  std::string name_;
  Share share_;
  Status status_;
};

}  // namespace orbitmq
