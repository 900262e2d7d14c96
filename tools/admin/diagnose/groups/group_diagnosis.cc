// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/groups/group_diagnosis.h"

#include <algorithm>
#include <optional>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kStuckConsumerMs = 60'000;  // The same threshold as in Apache's consumerStatus.
constexpr int64_t kFirstMessageMs = 10'000;   // Time allowed for a new group to consume its first message.
// A few such expiries are normal when the last message of a batch fails.
constexpr int64_t kBacklogExpiriesMin = 32;
// A member that pops may hold this many messages without anything being wrong.
constexpr int64_t kHeldPerMember = 32;
constexpr int64_t kLongestJobMs = 900'000;  // The default consumeTimeout of Apache's push consumer.
// A call is no ordinary long job if it takes this many times as long as the others.
constexpr double kStuckCallFactor = 10;
constexpr int64_t kDeadLettersMin = 3;
constexpr int64_t kDeadLetterPauseMs = 600'000;

std::string Name(const MessageQueue& queue) {
  if (queue.queue_id == proto::kAllLiteTopicsQueueId)
    return StrCat("a lite topic of ", queue.topic, " on ", queue.broker_name);
  return StrCat(queue.topic, " queue ", queue.queue_id, " of ", queue.broker_name);
}

int64_t Seconds(int64_t ms) { return ms / 1000; }

// Returns the number of messages that the members hold if the group has never consumed a message although
// some have waited for kFirstMessageMs. Returns 0 otherwise.
int64_t HeldWithoutProgress(const GroupSnapshot& snapshot) {
  int64_t held = 0;
  int64_t waited_ms = 0;
  for (const GroupQueue& queue : snapshot.queues) {
    if (queue.committed) return 0;
    held += queue.cached;
    waited_ms = std::max(waited_ms, queue.waited_ms);
  }
  return snapshot.ok_tps > 0 || waited_ms < kFirstMessageMs ? 0 : held;
}

const GroupQueue* UnassignedQueue(const GroupSnapshot& snapshot) {
  // An unresponsive member may be the owner.
  if (snapshot.responding_members < snapshot.members) return nullptr;
  for (const GroupQueue& queue : snapshot.queues) {
    if (queue.owner.empty() && !queue.popped && queue.lag > 0) return &queue;
  }
  return nullptr;
}

std::string LagPhrase(int64_t lag) { return StrCat("lag is ", Pluralize(lag, "message")); }

int64_t Undelivered(const GroupQueue& queue) { return std::max<int64_t>(queue.lag - queue.in_flight, 0); }

bool IsOverdue(const GroupQueue& queue, int64_t held_ms) {
  return held_ms > kStuckConsumerMs && static_cast<double>(held_ms) > kStuckCallFactor * queue.mean_call_ms;
}

// Pop is meant for long jobs, so there it takes other calls to compare with.
bool HasStuckCall(const GroupQueue& queue) {
  return IsOverdue(queue, queue.call_ms) &&
         (!queue.popped || queue.mean_call_ms > 0 || queue.call_ms > kLongestJobMs);
}

bool HasStopped(const GroupQueue& queue) { return queue.cached > 0 && queue.idle_ms > kStuckConsumerMs; }

// For owners that do not report their calls. The age of the message alone proves nothing, because the owner
// may be working through an old backlog. It must also have caught up, or have stopped fetching.
bool IsLeftBehind(const GroupSnapshot& snapshot, const GroupQueue& queue) {
  if (queue.cached == 0 || queue.call_ms > 0 || !IsOverdue(queue, queue.waited_ms)) return false;
  if (queue.finished_later < queue.cached || (!snapshot.filters.empty() && queue.cached > 1)) return false;
  return Undelivered(queue) <= kHeldPerMember || queue.idle_ms > kFirstMessageMs;
}

GroupDiagnosis DiagnoseStuckQueue(const GroupQueue& queue) {
  const std::string message = StrCat("offset ", queue.held_offset, queue.held_id.empty() ? "" : ", message ",
                                     Printable(queue.held_id));
  const std::string what =
      HasStuckCall(queue)
          ? StrCat("has been in one listener call for ", Seconds(queue.call_ms), " s, with ", message)
      : HasStopped(queue)
          ? StrCat("holds ", Pluralize(queue.cached, "message"), " and has consumed none for ",
                   Seconds(queue.idle_ms), " s; the first is at ", message)
          : StrCat("has finished later messages, but not the one at ", message, ", which is ",
                   Seconds(queue.waited_ms), " s old");
  return {GroupState::kStuck,
          StrCat("stuck queue: ", Name(queue.queue), "; ", Printable(queue.owner), " ", what),
          "find where the listener is blocked (for Java clients: mqadmin consumerStatus -s), and restart "
          "that member"};
}

bool MakesProgress(const GroupSnapshot& snapshot) {
  return snapshot.ok_tps > 0 || snapshot.delivered_tps > 0;
}

bool HoldsMoreThanItProcesses(const GroupSnapshot& snapshot) {
  int64_t held = 0;
  for (const GroupQueue& queue : snapshot.queues) held += queue.in_flight;
  return held > kHeldPerMember * std::max<int64_t>(static_cast<int64_t>(snapshot.members), 1);
}

// The age of a popped queue is that of its oldest unacknowledged message, which may only be waiting for a
// retry or a long job, while the group keeps up with everything after it.
bool HasBacklog(const GroupSnapshot& snapshot, const GroupQueue& queue) {
  if (queue.lag <= 0) return false;
  if (!queue.popped || queue.queue.queue_id == proto::kAllLiteTopicsQueueId) return true;
  if (Undelivered(queue) > 0 && (!MakesProgress(snapshot) || !snapshot.ordered_member.empty())) return true;
  if (!MakesProgress(snapshot) && queue.waited_ms > kLongestJobMs) return true;
  return queue.lag > queue.acknowledged_later &&
         (Undelivered(queue) >= queue.in_flight || HoldsMoreThanItProcesses(snapshot));
}

// The queue with the largest backlog among those whose messages have waited too long, or null.
const GroupQueue* QueueBehind(const GroupSnapshot& snapshot) {
  const int64_t age_max_ms = snapshot.lag_growth > 0 ? kGrowingLagAgeMs : kSlowMs;
  const GroupQueue* worst = nullptr;
  for (const GroupQueue& queue : snapshot.queues) {
    if (queue.waited_ms <= age_max_ms || (worst != nullptr && queue.lag <= worst->lag)) continue;
    if (HasBacklog(snapshot, queue)) worst = &queue;
  }
  return worst;
}

// More members help only if they would get a part of the backlog.
std::string RemedyForBacklog(const GroupSnapshot& snapshot, const GroupQueue& worst) {
  constexpr char kFaster[] = "add consumer threads, or speed up the listener";
  if (!snapshot.throttled_by.empty())
    return "raise the quota that throttles the group, with mqadmin updateQuota";
  int64_t queue_count = 0;
  int64_t lag = 0;
  int64_t lag_of_owner = 0;
  int64_t undelivered = 0;
  for (const GroupQueue& queue : snapshot.queues) {
    if (queue.queue.topic != worst.queue.topic) continue;
    ++queue_count;
    lag += queue.lag;
    lag_of_owner += queue.owner == worst.owner ? queue.lag : 0;
    undelivered += Undelivered(queue);
  }
  const auto is_most_of_lag = [lag](int64_t part) { return part >= lag - lag / 5; };
  const bool ordered = !snapshot.ordered_member.empty();
  if (worst.popped && (!ordered || worst.queue.queue_id == proto::kAllLiteTopicsQueueId)) {
    if (!is_most_of_lag(lag - undelivered)) return StrCat("start more members, ", kFaster);
    return StrCat("the backlog is with the members, so others would stay idle: ", kFaster,
                  "; mqadmin inFlight shows who holds it");
  }
  const char* const faster = ordered ? "speed up the listener" : kFaster;
  if (queue_count > 1 && is_most_of_lag(worst.lag)) {
    return StrCat(
        "this one queue has most of the lag, and one member consumes it at a time: spread the "
        "producers' keys over more queues, or ",
        faster);
  }
  const auto members = static_cast<int64_t>(snapshot.members);
  if (members > 1 && !worst.popped && !worst.owner.empty() && queue_count > 1 && is_most_of_lag(lag_of_owner))
    return StrCat("the other members keep up: find out why ", Printable(worst.owner), " is slower");
  if (members < queue_count)
    return StrCat("start more members (up to one per queue), ", ordered ? "or " : "", faster);
  return StrCat(members > queue_count
                    ? StrCat(Pluralize(members - queue_count, "member"), " without a queue ",
                             members - queue_count == 1 ? "is" : "are", " idle already")
                    : "each member has only one queue",
                ": give the topic more queues with mqadmin updateTopic, ", ordered ? "or " : "", faster);
}

GroupDiagnosis DiagnoseGroupThatKeepsUp(const GroupSnapshot& snapshot) {
  if (TotalLag(snapshot) > 0) {
    return {GroupState::kHealthy, StrCat("healthy: ", LagPhrase(TotalLag(snapshot)),
                                         LagAgeMs(snapshot) <= kSlowMs
                                             ? ", all recent"
                                             : StrCat("; the oldest, of ", Seconds(LagAgeMs(snapshot)),
                                                      " s ago, is being processed or waits for a retry"))};
  }
  if (snapshot.scheduled_retries > 0) {
    return {GroupState::kHealthy,
            StrCat("healthy: no lag; ", Pluralize(snapshot.scheduled_retries, "failed message"),
                   " scheduled for retry")};
  }
  // The failed messages may be on a broker that did not report them.
  const bool has_failures = snapshot.failed_tps > 0;
  return {GroupState::kHealthy,
          has_failures
              ? "healthy: no lag; recently failed messages will be retried automatically after 10 s to 2 h"
              : "healthy: no lag"};
}

GroupDiagnosis DiagnoseLag(const GroupSnapshot& snapshot) {
  if (TotalLag(snapshot) > 0 && snapshot.expired_in_backlog >= kBacklogExpiriesMin) {
    return {GroupState::kSlow,
            StrCat("prefetching too much: ", snapshot.expired_in_backlog,
                   " deliveries expired while their consumer was busy with earlier messages"),
            "raise the invisible time, pop fewer messages ahead, or add threads (Java: popInvisibleTime, "
            "popBatchNums, popThresholdForQueue, consumeThreadMin)"};
  }
  const GroupQueue* worst = QueueBehind(snapshot);
  if (worst == nullptr) return DiagnoseGroupThatKeepsUp(snapshot);
  const bool is_silent =
      worst->popped && worst->in_flight > 0 && worst->waited_ms > kSlowMs && !MakesProgress(snapshot);
  // Members that are busy with long jobs look the same as blocked ones, and leave a backlog undelivered.
  if (is_silent && (Undelivered(*worst) == 0 || !snapshot.ordered_member.empty())) {
    return {
        GroupState::kStuck,
        StrCat("not acknowledged: a delivered message in ", Name(worst->queue), " is ",
               Seconds(worst->waited_ms),
               " s old, and the group has made no progress for a minute; not yet "
               "delivered: ",
               Undelivered(*worst)),
        "the message is waiting for a retry, or a listener still holds it; mqadmin inFlight shows when it "
        "will be redelivered, and the members' logs show why it was not acknowledged"};
  }
  return {GroupState::kSlow,
          StrCat("slow consumer: ", LagPhrase(TotalLag(snapshot)),
                 LagIsGrowing(snapshot) ? " and growing" : "", "; the slowest queue is ", Name(worst->queue),
                 ", whose oldest unconsumed message is ", Seconds(worst->waited_ms), " s old",
                 is_silent ? "; no job has ended for a minute, so they are long or the listeners are blocked"
                           : ""),
          RemedyForBacklog(snapshot, *worst)};
}

// Problems that cause no lag.
std::optional<GroupDiagnosis> DiagnoseSideEffects(const GroupSnapshot& snapshot) {
  if (const std::string problem = DeadLetterProblem(snapshot); !problem.empty()) {
    return GroupDiagnosis{GroupState::kFailing, StrCat("dead letters: ", problem),
                          "see which messages fail, and why, with mqadmin deadLetters -g GROUP; "
                          "after the fix, use mqadmin resendDeadLetters"};
  }
  if (!snapshot.fifo_topic.empty() && !snapshot.concurrent_member.empty()) {
    return GroupDiagnosis{
        GroupState::kUnordered,
        StrCat("not in order: ", snapshot.fifo_topic, " is a FIFO topic, but ", snapshot.concurrent_member,
               " processes the messages of one key concurrently"),
        "if order matters, use an ordered consumer (Java: MessageListenerOrderly; C++: the option "
        "ordered, or fifo for a simple consumer)"};
  }
  if (snapshot.timer_problem.empty()) return std::nullopt;
  // Timer messages are not part of the lag, but the application is still waiting for them.
  return GroupDiagnosis{GroupState::kTimers, StrCat("timer delivery problem: ", snapshot.timer_problem),
                        snapshot.timer_remedy};
}

std::optional<GroupDiagnosis> DiagnoseLiteTopics(const GroupSnapshot& snapshot) {
  if (!snapshot.lite || snapshot.lite->oldest.empty()) return std::nullopt;
  const LiteGroupView& lite = *snapshot.lite;
  const LaggingLiteTopic& oldest = lite.oldest.front();
  if (oldest.state == proto::lite_state::kBlocked && LagAgeMs(snapshot) > kSlowMs) {
    return GroupDiagnosis{
        GroupState::kStuck,
        StrCat("blocked: lite topic ", Printable(oldest.lite_topic),
               " waits for an in-flight message that is ", Seconds(LagAgeMs(snapshot)), " s old; ",
               LagPhrase(lite.lag)),
        "its consumer is slow, failing or suspending it; mqadmin inFlight shows who holds the message"};
  }
  if (lite.summary.unsubscribed_messages == 0) return std::nullopt;
  return GroupDiagnosis{
      GroupState::kUnassigned,
      StrCat("no subscriber: ", LagPhrase(lite.lag), ", with ", lite.summary.unsubscribed_messages,
             " in lite topics that no client subscribes to"),
      "subscribe to them again, or let them expire with the parent's attribute lite.topic.expiration"};
}

GroupDiagnosis DiagnoseSubscriptions(const GroupSnapshot& snapshot) {
  const std::string text =
      StrCat("subscription conflict: ", snapshot.subscription_conflict.empty()
                                            ? "members of the group have different subscriptions"
                                            : snapshot.subscription_conflict);
  if (snapshot.filter_hold) {
    return {GroupState::kConflict, StrCat(text, "; ", kFilterHoldEffect, "; ", LagPhrase(TotalLag(snapshot))),
            kFilterHoldRemedy};
  }
  return {GroupState::kConflict, text,
          "subscribe every member to the same topics and tags, or use separate groups"};
}

// Detects members that conflict with each other.
std::optional<GroupDiagnosis> DiagnoseConflicts(const GroupSnapshot& snapshot) {
  if (!snapshot.popping_member.empty() && !snapshot.pulling_member.empty()) {
    return GroupDiagnosis{
        GroupState::kConflict,
        StrCat("mixed group: ", snapshot.popping_member, " pops and ", snapshot.pulling_member,
               " pulls, so messages may be delivered twice"),
        "use a separate group for each kind of consumer; if the mode was just changed, check again"};
  }
  if (!snapshot.ordered_member.empty() && !snapshot.unordered_member.empty()) {
    return GroupDiagnosis{
        GroupState::kConflict,
        StrCat("mixed group: ", snapshot.ordered_member, " consumes in order and ", snapshot.unordered_member,
               " does not, so ordering is not preserved"),
        "use ordered consumption on all members or on none, or use a separate group for each kind"};
  }
  if (const GroupQueue* unassigned = UnassignedQueue(snapshot);
      unassigned != nullptr && snapshot.strategies.size() > 1) {
    const std::vector<std::string> names(snapshot.strategies.begin(), snapshot.strategies.end());
    return GroupDiagnosis{GroupState::kUnassigned,
                          StrCat("unassigned queue: ", Name(unassigned->queue),
                                 "; the members have different allocation strategies: ", Join(names, ", ")),
                          "use the same allocation strategy on every member"};
  }
  for (const GroupQueue& queue : snapshot.queues) {
    if (!queue.awaits_lock || queue.lag == 0) continue;
    return GroupDiagnosis{
        GroupState::kStuck,
        StrCat("waiting for a lock: ", queue.owner, " cannot lock ", Name(queue.queue), "; ",
               LagPhrase(TotalLag(snapshot))),
        "a dead member's lock expires after 60 s; if this persists, check for a blocked listener"};
  }
  return std::nullopt;
}

GroupDiagnosis DiagnoseFromKnownState(const GroupSnapshot& snapshot) {
  if (!snapshot.disabled_brokers.empty()) {
    return {GroupState::kDisabled,
            StrCat("consumption disabled: consumeEnable=false on ", Join(snapshot.disabled_brokers, ", "),
                   "; ", LagPhrase(TotalLag(snapshot))),
            "to enable consumption: mqadmin updateSubGroup -g GROUP -s true, with -b BROKER or -c CLUSTER"};
  }
  if (!snapshot.no_broadcast_brokers.empty()) {
    return {GroupState::kDisabled,
            StrCat("broadcasting disabled: consumeBroadcastEnable=false on ",
                   Join(snapshot.no_broadcast_brokers, ", ")),
            "to allow broadcasting: mqadmin updateSubGroup -g GROUP -d true, with -b BROKER or -c CLUSTER"};
  }
  if (!snapshot.denial.empty() && (IsOffline(snapshot) || (IsBehind(snapshot) && !MakesProgress(snapshot)))) {
    return {GroupState::kDenied,
            StrCat("access denied: ", LagPhrase(TotalLag(snapshot)), "; ", snapshot.denial),
            "correct the client's credentials, or give its user the right with mqadmin grant --consumer"};
  }
  if (IsOffline(snapshot)) {
    const int64_t lag = TotalLag(snapshot);
    return {
        GroupState::kOffline,
        lag > 0 ? StrCat("offline: no member is connected; ", LagPhrase(lag))
                : std::string("offline: no member is connected; no lag"),
        "start a consumer in this group; if one is running, it uses other NameServers, another group name "
        "or no TLS, or it connects through a proxy, whose clients are not visible to brokers"};
  }
  if (!snapshot.duplicate_ids.empty()) {
    return {GroupState::kDuplicateIds,
            StrCat("duplicate client ids: several members use ", Join(snapshot.duplicate_ids, ", "),
                   ", so they consume the same queues and leave other queues unassigned"),
            "give each member a unique instance name (Java: setInstanceName or -Drocketmq.client.name); if a "
            "member has only lost its connection, this clears within two minutes"};
  }
  if (!snapshot.same_subscriptions) return DiagnoseSubscriptions(snapshot);
  if (const auto diagnosis = DiagnoseLiteTopics(snapshot)) return *diagnosis;
  if (const auto diagnosis = DiagnoseConflicts(snapshot)) return *diagnosis;
  if (const GroupQueue* stuck = StuckQueue(snapshot)) return DiagnoseStuckQueue(*stuck);
  if (const int64_t held = HeldWithoutProgress(snapshot); held > 0) {
    return {GroupState::kStuck,
            StrCat("no progress yet: ", LagPhrase(TotalLag(snapshot)), "; the listeners hold ", held,
                   " of them and have never completed one"),
            "if the group has just started, check again; otherwise find where the listeners are blocked (for "
            "Java clients: mqadmin consumerStatus -s)"};
  }
  if (const GroupQueue* unassigned = UnassignedQueue(snapshot)) {
    return {
        GroupState::kUnassigned, StrCat("unassigned queue: ", Name(unassigned->queue)),
        "wait for the next rebalance (20 s); if this persists, check that a member subscribes to this topic"};
  }
  if (snapshot.failed_tps > snapshot.ok_tps) {
    return {GroupState::kFailing,
            StrCat("failing consumer: ", JavaFixed(snapshot.failed_tps, 2), " messages/s fail and ",
                   JavaFixed(snapshot.ok_tps, 2), " succeed"),
            "check the members' logs for the cause; mqadmin queryMsgByOffset shows the message at an offset"};
  }
  return DiagnoseLag(snapshot);
}

// Names the most important problem first.
GroupDiagnosis DiagnoseWithSideEffects(const GroupSnapshot& snapshot) {
  GroupDiagnosis diagnosis = DiagnoseFromKnownState(snapshot);
  if (!snapshot.denial.empty() && diagnosis.state == GroupState::kSlow)
    StrAppend(diagnosis.text, "; a broker has also denied ", snapshot.denial);
  auto other = DiagnoseSideEffects(snapshot);
  if (!other) return diagnosis;
  if (diagnosis.state == GroupState::kHealthy) {
    other->text += "; the members are keeping up";
    return *other;
  }
  if (other->state != GroupState::kTimers) StrAppend(diagnosis.text, "; also, ", other->text);
  return diagnosis;
}

}  // namespace

bool PopCovers(const MessageQueue& popped, std::string_view group, const MessageQueue& queue) {
  if (popped.broker_name != queue.broker_name) return false;
  if (popped.topic == queue.topic) return popped.queue_id < 0 || popped.queue_id == queue.queue_id;
  return queue.topic == PopRetryTopic(popped.topic, group) ||
         queue.topic == PopRetryTopicV2(popped.topic, group);
}

bool IsOffline(const GroupSnapshot& snapshot) { return snapshot.members == 0 && !snapshot.popping; }

const GroupQueue* StuckQueue(const GroupSnapshot& snapshot) {
  auto found = std::ranges::find_if(snapshot.queues, HasStuckCall);
  if (found == snapshot.queues.end()) {
    found = std::ranges::find_if(snapshot.queues, [&snapshot](const GroupQueue& queue) {
      return HasStopped(queue) || IsLeftBehind(snapshot, queue);
    });
  }
  return found == snapshot.queues.end() ? nullptr : &*found;
}

bool IsBehind(const GroupSnapshot& snapshot) { return QueueBehind(snapshot) != nullptr; }

std::string DeadLetterProblem(const GroupSnapshot& snapshot) {
  if (snapshot.recent_dead_letters < kDeadLettersMin || snapshot.dead_letter_age_ms > kDeadLetterPauseMs)
    return "";
  return StrCat(snapshot.recent_dead_letters,
                " messages have used up their retries in the last hour, the latest ",
                Seconds(snapshot.dead_letter_age_ms), " s ago");
}

int64_t LagAgeMs(const GroupSnapshot& snapshot) {
  int64_t age_ms = 0;
  for (const GroupQueue& queue : snapshot.queues) {
    if (queue.lag > 0) age_ms = std::max(age_ms, queue.waited_ms);
  }
  return age_ms;
}

bool LagIsGrowing(const GroupSnapshot& snapshot) {
  return snapshot.lag_growth > 0 && LagAgeMs(snapshot) > kGrowingLagAgeMs;
}

int64_t TotalLag(const GroupSnapshot& snapshot) {
  int64_t total = 0;
  for (const GroupQueue& queue : snapshot.queues) total += queue.lag;
  return total;
}

const GroupQueue* SlowestQueue(const GroupSnapshot& snapshot) {
  const GroupQueue* slowest = nullptr;
  for (const GroupQueue& queue : snapshot.queues) {
    if (queue.lag <= 0) continue;
    const bool slower = slowest == nullptr || queue.lag > slowest->lag ||
                        (queue.lag == slowest->lag && queue.waited_ms > slowest->waited_ms);
    if (slower) slowest = &queue;
  }
  return slowest;
}

GroupDiagnosis DiagnoseGroup(const GroupSnapshot& snapshot) {
  GroupDiagnosis diagnosis = DiagnoseWithSideEffects(snapshot);
  if (const int64_t unclaimed = snapshot.lite ? snapshot.lite->summary.unclaimed_messages : 0; unclaimed > 0)
    StrAppend(diagnosis.text, "; lite topics that await their first subscriber hold ",
              Pluralize(unclaimed, "message"));
  if (snapshot.deleted_unread > 0) {
    StrAppend(diagnosis.text, "; ", Pluralize(snapshot.deleted_unread, "message"),
              snapshot.deleted_unread == 1 ? " was" : " were", " deleted unread since the brokers started");
    if (diagnosis.remedy.empty()) {
      diagnosis.remedy = snapshot.lite ? "increase the parent's lite.topic.expiration, or the retention"
                                       : "add disk space, or increase the retention if one is set "
                                         "(fileReservedTime, reserve.time or tieredStoreFileReservedTime)";
    }
  }
  if (!snapshot.filter_warning.empty()) {
    StrAppend(diagnosis.text, "; however, ", snapshot.filter_warning);
    if (diagnosis.remedy.empty())
      diagnosis.remedy = "use a tag expression such as \"paid || shipped\" or \"*\"";
  }
  if (!snapshot.oversized_message.empty()) {
    StrAppend(diagnosis.text, "; ", snapshot.oversized_message,
              ", which is probably too large for a gRPC member");
    StrAppend(diagnosis.remedy, diagnosis.remedy.empty() ? "" : "; ",
              "keep messages below 4 MiB before compression, and read this one from the dead letters with "
              "another client");
  }
  if (!snapshot.read_failure.empty() && TotalLag(snapshot) > 0) {
    StrAppend(diagnosis.text, "; however, ", snapshot.read_failure);
    diagnosis.remedy = StrCat("consumers wait at an unreadable message, so run mqadmin doctor first",
                              diagnosis.remedy.empty() ? "" : "; otherwise ", diagnosis.remedy);
  }
  if (snapshot.unknown.empty()) return diagnosis;
  StrAppend(diagnosis.text, "; the lag on ", Join(snapshot.unknown, ", "), " is unknown");
  if (diagnosis.state != GroupState::kHealthy) return diagnosis;
  diagnosis.state = GroupState::kUnknown;
  diagnosis.remedy = "restore those brokers (see mqadmin doctor), then check again";
  return diagnosis;
}

std::string_view GroupStateName(GroupState state) {
  switch (state) {
    case GroupState::kHealthy:
      return "healthy";
    case GroupState::kDisabled:
      return "disabled";
    case GroupState::kOffline:
      return "offline";
    case GroupState::kDenied:
      return "denied";
    case GroupState::kDuplicateIds:
      return "duplicateIds";
    case GroupState::kConflict:
      return "conflict";
    case GroupState::kUnassigned:
      return "unassigned";
    case GroupState::kStuck:
      return "stuck";
    case GroupState::kFailing:
      return "failing";
    case GroupState::kSlow:
      return "slow";
    case GroupState::kTimers:
      return "timers";
    case GroupState::kUnordered:
      return "unordered";
    case GroupState::kUnknown:
      return "unknown";
  }
  return "";
}

QueueTotals SumUpQueues(const GroupSnapshot& snapshot) {
  QueueTotals totals;
  for (const GroupQueue& queue : snapshot.queues) {
    if (IsRetryTopic(queue.queue.topic)) {
      totals.retries += queue.lag;
    } else {
      totals.ready += std::max<int64_t>(0, queue.lag - queue.in_flight);
    }
    totals.in_flight += queue.in_flight;
    totals.last_pull_ms = std::max(totals.last_pull_ms, queue.last_pull_ms);
    totals.last_commit_ms = std::max(totals.last_commit_ms, queue.last_commit_ms);
  }
  if (const GroupQueue* slowest = SlowestQueue(snapshot))
    totals.slowest_queue =
        StrCat(slowest->queue.topic, " ", slowest->queue.broker_name, " ", slowest->queue.queue_id);
  return totals;
}

Json::Members ToJson(const GroupQueue& progress) {
  return {{"topic", progress.queue.topic},
          {"brokerName", progress.queue.broker_name},
          {"queueId", progress.queue.queue_id},
          {"maxOffset", progress.end},
          {"lag", progress.lag},
          {"inFlight", progress.in_flight},
          {"oldestAgeMs", progress.lag > 0 ? progress.waited_ms : Json()},
          {"lastCommitMs", Json::Time(progress.last_commit_ms)},
          {"lastPullMs", Json::Time(progress.last_pull_ms)},
          {"popped", progress.popped},
          {"owner", Json::TextOrNull(progress.owner)}};
}

}  // namespace orbitmq::tools
