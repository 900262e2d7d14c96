// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "test/sim/checkers/delivery.h"
#include "test/sim/faults.h"
#include "test/sim/groups/group_cluster.h"
#include "test/sim/transactions.h"

namespace orbitmq::sim {

enum class GroupKind : uint8_t { kPush, kOrdered, kPop, kBroadcasting };

// A consumer group of the current episode.
struct ConsumerGroup {
  size_t index = 0;  // In RunHistory::groups.
  GroupKind kind = GroupKind::kPush;
  std::vector<ConsumerNode*> members;  // Those that should be running, oldest first.
  Duration work{0};                    // Of a listener call.
};

// A new installation of two replica groups, with the applications of one episode at a time. Each episode has
// its own topic and groups. Servers and clients have default options, except for those of SmallBrokerOptions,
// and that some groups retry only once, so that a run is long enough for dead letters.
//
// Threads: the simulator's. As in GroupCluster, methods that wait return immediately once there is a finding.
class DeliveryCluster final {
 public:
  static constexpr const char* kTags[] = {"paid", "refunded", "viewed"};

  enum class Replication : uint8_t { kNone, kControllers };
  DeliveryCluster(const SimulationOptions& options, Replication replication);
  ~DeliveryCluster();

  void BeginEpisode(std::string_view name, std::string topic);
  // Checks the property, and ends the episode's consumers.
  void EndEpisode();
  // Adds what really happened to the episode's part of the summary.
  void Note(std::string_view what);

  // Only declares a group that subscribes to the whole topic. The brokers create it at its first use.
  ConsumerGroup& AddGroup(GroupKind kind);
  // The reference is valid until the next AddGroup.
  GroupSpec& SpecOf(const ConsumerGroup& group) { return history().groups[group.index]; }
  // Creates the group as an operator does, so that its start covers every later message.
  void CreateGroup(const ConsumerGroup& group);
  // Creates or changes the topic with the request of Apache's tools, and sets the mode of the pop groups.
  void PutTopic(ElectedGroup& broker, int32_t queues);
  ConsumerNode& AddMember(ConsumerGroup& group, std::string expression = "*",
                          ExpressionType type = ExpressionType::kTags);
  // Stops the oldest member gracefully.
  void RemoveMember(ConsumerGroup& group);

  // Sends `count` messages or batches within `span`, and waits for their outcomes.
  void Send(int count, Duration span, int batch_size = 1);
  // Sends while ordinary faults hit the servers, the producer and the members of clustering groups.
  void SendUnderFaults();
  // Kills the brokers, restarts them immediately, and waits until their replica groups work again.
  void Crash(const std::vector<BrokerNode*>& brokers, SimEnv::Loss loss);
  // Makes the producer see the current route.
  void RestartProducer();
  Transactions& StartTransactions(Millis work_max);
  // Waits until the property holds for the episode's groups. Reports a finding after five minutes.
  void AwaitDelivery();
  // The sum of what the brokers report for the group.
  int64_t DeletedUnread(const ConsumerGroup& group);

  // The number of acknowledged messages, from number `first` on, that satisfy `predicate`.
  template <class Predicate>
  int64_t CountAcked(uint32_t first, Predicate predicate) {
    int64_t count = 0;
    for (const SentMessage& sent : history().messages)
      count += sent.number >= first && sent.outcome == SendOutcome::kAcked && predicate(sent);
    return count;
  }
  uint32_t next_number() { return static_cast<uint32_t>(history().messages.size()); }
  size_t UnfinishedCount(const ConsumerGroup& group) const {
    return delivery_.Unfinished(group.index).size();
  }
  const std::string& topic() const { return topic_; }
  std::vector<BrokerNode*> masters();
  RunHistory& history() { return base_.world().history; }
  Random& random() { return base_.random(); }
  GroupCluster& base() { return base_; }
  std::string Summary();

 private:
  void AwaitFormatLevel();
  void SendBatch(int size);
  void OnSent(uint32_t first, int size, const Result<SendResult>& result);
  ConsumeResult OnMessage(const ConsumerGroup& group, const ReceivedMessage& message);
  std::string DescribeUnaccounted();

  GroupCluster base_;
  DeliveryChecker delivery_;
  ProducerNode& producer_;
  std::string episode_;
  std::string topic_;
  std::deque<ConsumerGroup> groups_;  // Of the current episode.
  std::deque<FaultInjector> faults_;  // Kept, because their scheduled actions refer to them.
  std::optional<Transactions> transactions_;
  int pending_sends_ = 0;
  int member_count_ = 0;
  int dead_letter_count_ = 0;
  std::string notes_;
};

}  // namespace orbitmq::sim
