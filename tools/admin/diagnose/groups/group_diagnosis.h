// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/message/consume_failure.h"
#include "orbitmq/message_queue.h"
#include "tools/admin/query/groups/lite_view.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// The snapshot of a consumer group that `why` collects, and the diagnosis derived from it. This file does no
// I/O.

// Timestamps are epoch milliseconds on the clock of the host that reported them, or 0 if unknown. They are
// only displayed, never compared across hosts.
struct GroupQueue {
  MessageQueue queue;
  int64_t end = 0;        // The offset of the next message on the broker.
  int64_t pulled_to = 0;  // The offset up to which the broker has delivered messages.
  // Whether the group has committed an offset for this queue. If not, the owner's position is used.
  bool committed = true;
  int64_t lag = 0;             // The number of messages after the group's offset.
  int64_t in_flight = 0;       // How many of these the broker has delivered.
  int64_t waited_ms = 0;       // Age of the oldest of these, by the broker's clock.
  int64_t last_commit_ms = 0;  // When the last committed message was stored.
  std::string owner{};         // A client id; empty if the queue has no owner.
  int64_t last_pull_ms = 0;    // This and the next two fields are reported by the owner.
  int64_t idle_ms = 0;         // Lower bound on the time since the owner last consumed a message.
  int64_t cached = 0;          // Pulled but not yet consumed.
  bool awaits_lock = false;    // The owner consumes in order and does not hold the broker's lock.
  bool popped = false;
  // Messages after the oldest unacknowledged one that have been acknowledged. Not included in `lag`.
  int64_t acknowledged_later = 0;
  // The message that the owner has held longest. The id is empty if it is unknown.
  int64_t held_offset = 0;
  std::string held_id{};
  int64_t call_ms = 0;  // How long its listener call has been running. Only OrbitMQ's SDK reports this.
  int64_t finished_later = 0;  // Later offsets that the owner has consumed or filtered out.
  double mean_call_ms = 0;     // Of the owner's calls that have recently returned; 0 if none has.
};
Json::Members ToJson(const GroupQueue& progress);

struct GroupSnapshot {
  std::vector<GroupQueue> queues{};  // Including the queues of the retry topic.
  size_t members = 0;
  size_t responding_members = 0;
  // Whether the brokers have recently served pops to the group. Such consumers need not be members.
  bool popping = false;
  std::vector<std::string> duplicate_ids{};  // Client ids that several members share.
  bool same_subscriptions = true;
  std::string subscription_conflict{};  // Names two members whose subscriptions differ, if they are known.
  bool filter_hold = false;             // A broker holds queues because of that conflict.
  // The client id of one clustering-mode member of each kind; empty if there is none.
  std::string popping_member{};
  std::string pulling_member{};
  std::string ordered_member{};
  std::string unordered_member{};
  // One that hands the messages of a queue to its listener concurrently.
  std::string concurrent_member{};
  std::string fifo_topic{};            // One of its topics whose messages are meant to be consumed in order.
  std::set<std::string> strategies{};  // The names of their allocation strategies.
  double ok_tps = 0;                   // The sum over the listeners of all members.
  double failed_tps = 0;
  double delivered_tps = 0;                 // By the brokers, in the last minute.
  std::optional<int64_t> dead_letters = 0;  // The pending ones; nullopt if a broker did not tell.
  int64_t recent_dead_letters = 0;          // In the last kRecentDeadLettersMs.
  int64_t dead_letter_age_ms = INT64_MAX;   // Of the latest one, if it is recent.
  std::string denial{};                     // See proto::ConsumeStats::denied_consumer.
  std::vector<std::string> throttled_by{};  // The result of FindThrottling.
  // The lag minus its highest value of 20 to 60 s ago, on the brokers that know both.
  int64_t lag_growth = 0;
  bool lag_growth_unknown = false;  // It matters, but a broker has no history of the group.
  // Failed messages that the brokers hold until their retry is due. Not included in the lag.
  int64_t scheduled_retries = 0;
  // Filtered subscriptions, such as "Orders: paid || shipped". The lag includes non-matching messages until a
  // member pulls past them.
  std::vector<std::string> filters{};
  // Describes a tag that is probably a mistake; empty if there is none.
  std::string filter_warning{};
  // Messages deleted before the group committed them, counted since the brokers started.
  int64_t deleted_unread = 0;
  // Popped messages whose invisible time recently expired while their consumer was busy with earlier ones.
  int64_t expired_in_backlog = 0;
  // Describes a large message that a gRPC member has recently failed to receive; empty if there is none.
  std::string oversized_message{};
  std::string read_failure{};  // Names a message, of any topic, that one of its brokers cannot read.
  // Brokers that deliver nothing to the group, because of consumeEnable=false.
  std::vector<std::string> disabled_brokers{};
  std::vector<std::string> no_broadcast_brokers{};  // Likewise, to a group whose members broadcast.
  std::vector<std::string> unknown{};               // Brokers whose lag could not be determined.
  // Describes a problem on a broker that holds timer messages for the group's topics; empty if there is none.
  std::string timer_problem{};
  std::string timer_remedy{};
  std::optional<LiteGroupView> lite{};  // For a lite group, if its masters respond.
  ConsumeFailure last_failure{};        // Of the latest pending dead letter.
};

enum class GroupState : uint8_t {
  kHealthy,
  kDisabled,
  kOffline,
  kDenied,
  kDuplicateIds,
  kConflict,
  kUnassigned,
  kStuck,
  kFailing,
  kSlow,
  kTimers,
  kUnordered,
  kUnknown
};

struct GroupDiagnosis {
  GroupState state = GroupState::kHealthy;
  std::string text{};    // A human-readable summary.
  std::string remedy{};  // Empty if there is nothing to do.
};

GroupDiagnosis DiagnoseGroup(const GroupSnapshot& snapshot);
std::string_view GroupStateName(GroupState state);  // For example, "slow".

// Returns true if a member of `group` that pops `popped` receives messages from `queue`. Queue id -1 covers
// all queues of a broker, and every pop also reads the retry topic.
bool PopCovers(const MessageQueue& popped, std::string_view group, const MessageQueue& queue);

// Consumers commit every few seconds, so the lag of a healthy group rises and falls. A rise counts only once
// a message has waited this long.
inline constexpr int64_t kGrowingLagAgeMs = 15'000;
// A group is slow if a message has waited longer.
inline constexpr int64_t kSlowMs = 60'000;
inline constexpr int64_t kRecentDeadLettersMs = 3'600'000;

inline constexpr char kFilterHoldEffect[] =
    "until they agree, each waits at the first message that only another member wants";
inline constexpr char kFilterHoldRemedy[] =
    "finish the deployment, or use separate groups; to skip those messages instead, run mqadmin "
    "updateSubGroup -c CLUSTER -g GROUP --attributes +filter.hold=false";

bool IsOffline(const GroupSnapshot& snapshot);
// Returns a queue whose owner does not finish its oldest message, or null.
const GroupQueue* StuckQueue(const GroupSnapshot& snapshot);
// Whether messages have waited too long, other than those that a working group is processing or retrying.
bool IsBehind(const GroupSnapshot& snapshot);
// Describes the dead letters of a group that keeps producing them; empty for any other group.
std::string DeadLetterProblem(const GroupSnapshot& snapshot);

// The age of the oldest unconsumed message; 0 without lag.
int64_t LagAgeMs(const GroupSnapshot& snapshot);
bool LagIsGrowing(const GroupSnapshot& snapshot);
int64_t TotalLag(const GroupSnapshot& snapshot);
// Returns the queue with the largest lag, breaking ties by the oldest unconsumed message. Null if there is no
// lag.
const GroupQueue* SlowestQueue(const GroupSnapshot& snapshot);

// Sums and extremes over the queues of a group.
struct QueueTotals {
  int64_t ready = 0;  // Neither delivered nor in a retry topic.
  int64_t in_flight = 0;
  int64_t retries =
      0;  // The lag of the retry topics, including what is in flight, as in the brokers' metrics.
  int64_t last_pull_ms = 0;
  int64_t last_commit_ms = 0;
  std::optional<std::string> slowest_queue{};  // The topic, broker name and id of SlowestQueue.
};
QueueTotals SumUpQueues(const GroupSnapshot& snapshot);

}  // namespace orbitmq::tools
