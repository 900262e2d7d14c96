// SPDX-License-Identifier: Apache-2.0
#include <string>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "tools/admin/diagnose/groups/group_diagnosis.h"
#include "tools/admin/diagnose/groups/member_reports.h"
#include "tools/admin/text/running_info_text.h"

namespace orbitmq::tools {
namespace {

GroupSnapshot HealthyGroup() {
  GroupSnapshot snapshot;
  constexpr int64_t kNowMs = 10'000'000;
  snapshot.members = snapshot.responding_members = 2;
  for (int32_t id = 0; id < 2; ++id) {
    snapshot.queues.push_back({.queue = {"T", "b", id},
                               .last_commit_ms = kNowMs - 1000,
                               .owner = StrCat("client-", id),
                               .last_pull_ms = kNowMs});
  }
  return snapshot;
}

TEST(Why, HealthyGroup_HasNoRemedy) {
  GroupSnapshot snapshot = HealthyGroup();
  EXPECT_EQ(DiagnoseGroup(snapshot).text, "healthy: no lag");
  snapshot.queues[1].lag = 3;
  EXPECT_EQ(DiagnoseGroup(snapshot).text, "healthy: lag is 3 messages, all recent");
  EXPECT_EQ(DiagnoseGroup(snapshot).remedy, "");
  EXPECT_EQ(SlowestQueue(snapshot), &snapshot.queues[1]);
}

TEST(Why, GrowingLag_IsSlowOnceItOutlastsTheCommitInterval) {
  GroupSnapshot snapshot = HealthyGroup();
  snapshot.queues[1].lag = snapshot.lag_growth = 30;
  snapshot.queues[1].waited_ms = 5000;
  EXPECT_EQ(DiagnoseGroup(snapshot).state, GroupState::kHealthy);
  snapshot.queues[1].waited_ms = 20'000;
  EXPECT_TRUE(DiagnoseGroup(snapshot).text.starts_with("slow consumer: lag is 30 messages and growing"));
  snapshot.lag_growth = 0;
  EXPECT_EQ(DiagnoseGroup(snapshot).state, GroupState::kHealthy);
}

TEST(Why, LiteTopicInFlight_IsBlockedOnceItsMessageIsOld) {
  GroupSnapshot snapshot{.queues = {{.queue = {"T", "b", -1}, .lag = 3, .popped = true}}, .popping = true};
  snapshot.lite = {.lag = 3, .oldest = {{{1, 3, "a", proto::lite_state::kBlocked}, "b"}}};
  EXPECT_EQ(DiagnoseGroup(snapshot).state, GroupState::kHealthy);
  snapshot.queues[0].waited_ms = 90'000;
  EXPECT_EQ(DiagnoseGroup(snapshot).text,
            "blocked: lite topic a waits for an in-flight message that is 90 s old; lag is 3 messages");
}

// The diagnosis for a queue whose 100 old messages were all delivered but not committed.
std::string DiagnosisWith(const RunningInfos& members) {
  GroupSnapshot snapshot{.members = members.size(), .responding_members = members.size()};
  snapshot.queues.push_back({.queue = {"T", "b", 0},
                             .end = 100,
                             .pulled_to = 100,
                             .committed = false,
                             .lag = 100,
                             .in_flight = 100,
                             .waited_ms = 68'000});
  AddMembers("G", members, snapshot);
  return DiagnoseGroup(snapshot).text;
}

TEST(Why, OrderedMemberWithoutQueueLock_IsReportedUnlessBroadcasting) {
  RunningInfos members;
  members["a"].properties["PROP_CONSUMEORDERLY"] = "true";
  members["a"].mq_table[{"T", "b", 0}].locked = false;
  EXPECT_EQ(DiagnosisWith(members), "waiting for a lock: a cannot lock T queue 0 of b; lag is 100 messages");
  members["a"].properties["messageModel"] = "BROADCASTING";
  EXPECT_EQ(DiagnosisWith(members), "healthy: no lag");
}

TEST(Why, PoppedButNotAcknowledged_IsNotReportedAsSlow) {
  RunningInfos members;
  members["a"].mq_pop_table[{"T", "b", -1}] = {};
  EXPECT_TRUE(DiagnosisWith(members).starts_with("not acknowledged: ")) << DiagnosisWith(members);
}

TEST(Why, OneCallNeverReturns_IsStuckUnlessAllCallsAreLong) {
  RunningInfos members;
  members["a"].mq_pop_table[{"T", "b", -1}] = {};
  members["a"].status_table["T"] = {.consume_ok_tps = 50, .consume_rt = 2};
  members["a"].longest_call = {{"T", "b", 0}, "ID", 7, 65'000};
  EXPECT_EQ(
      DiagnosisWith(members),
      "stuck queue: T queue 0 of b; a has been in one listener call for 65 s, with offset 7, message ID");
  members["a"].status_table["T"].consume_rt = 50'000;
  EXPECT_FALSE(DiagnosisWith(members).contains("stuck")) << DiagnosisWith(members);
}

TEST(Why, JavaMemberLeavesOneMessageBehind_IsStuck) {
  RunningInfos members;
  proto::ProcessQueueInfo& queue = members["a"].mq_table[{"T", "b", 0}];
  queue = {.cached_msg_count = 1, .cached_msg_max_offset = 7, .cached_msg_min_offset = 7};
  members["a"].status_table["T"] = {.consume_ok_tps = 50, .consume_rt = 2};
  GroupSnapshot snapshot{.queues = {{.queue = {"T", "b", 0},
                                     .end = 100,
                                     .pulled_to = 100,
                                     .lag = 93,
                                     .in_flight = 93,
                                     .waited_ms = 68'000}},
                         .members = 1};
  const auto diagnosis = [&] {
    GroupSnapshot copy = snapshot;
    AddMembers("G", members, copy);
    return DiagnoseGroup(copy).text;
  };
  EXPECT_EQ(
      diagnosis(),
      "stuck queue: T queue 0 of b; a has finished later messages, but not the one at offset 7, which is "
      "68 s old");
  // A member that works through an old backlog is merely slow.
  queue = {.cached_msg_count = 90, .cached_msg_max_offset = 99, .cached_msg_min_offset = 7};
  EXPECT_TRUE(diagnosis().starts_with("slow consumer")) << diagnosis();
}

TEST(Why, MixedConsumerTypes_AreReported) {
  RunningInfos members;
  members["a"].mq_table[{"T", "b", 0}] = {};
  members["b"].properties = {{"PROP_CONSUME_TYPE", "CONSUME_POP"}};
  EXPECT_TRUE(DiagnosisWith(members).starts_with("mixed group: b pops and a pulls"));
  members["b"].properties = {{"PROP_CONSUMEORDERLY", "true"}};
  EXPECT_TRUE(DiagnosisWith(members).starts_with("mixed group: b consumes in order and a does not"));
}

TEST(Why, UnownedQueue_NamesStrategiesOnlyIfTheyDiffer) {
  RunningInfos members;
  members["a"].properties["allocateMessageQueueStrategy"] = "org.AllocateMessageQueueAveragely@19c6";
  members["b"].properties["allocateMessageQueueStrategy"] = "AVG";
  EXPECT_EQ(DiagnosisWith(members), "unassigned queue: T queue 0 of b");
  members["b"].properties["allocateMessageQueueStrategy"] = "AVG_BY_CIRCLE";
  EXPECT_TRUE(DiagnosisWith(members).ends_with("strategies: AVG, AVG_BY_CIRCLE"));
}

TEST(Why, MessagesDeletedUnread_AreAlwaysReported) {
  GroupSnapshot snapshot = HealthyGroup();
  snapshot.deleted_unread = 7;
  const GroupDiagnosis diagnosis = DiagnoseGroup(snapshot);
  EXPECT_EQ(diagnosis.text, "healthy: no lag; 7 messages were deleted unread since the brokers started");
  EXPECT_NE(diagnosis.remedy.find("fileReservedTime"), std::string::npos);
}

TEST(Why, DeliveriesExpireInConsumerBacklog_ReportedOnlyWithLag) {
  GroupSnapshot snapshot = HealthyGroup();
  snapshot.expired_in_backlog = 100;
  EXPECT_EQ(DiagnoseGroup(snapshot).state, GroupState::kHealthy);
  snapshot.queues[1].lag = 3;
  EXPECT_TRUE(DiagnoseGroup(snapshot).text.starts_with("prefetching too much: 100 deliveries expired"));
  EXPECT_NE(DiagnoseGroup(snapshot).remedy.find("popInvisibleTime"), std::string::npos);
}

TEST(Why, ScheduledRetries_AreReportedWithoutLag) {
  GroupSnapshot snapshot = HealthyGroup();
  snapshot.scheduled_retries = 2;
  EXPECT_EQ(DiagnoseGroup(snapshot).state, GroupState::kHealthy);
  EXPECT_EQ(DiagnoseGroup(snapshot).text, "healthy: no lag; 2 failed messages scheduled for retry");
}

TEST(Why, SuspiciousTag_IsReportedWithRemedy) {
  GroupSnapshot snapshot = HealthyGroup();
  snapshot.filter_warning = "the tag is suspicious";
  EXPECT_EQ(DiagnoseGroup(snapshot).text, "healthy: no lag; however, the tag is suspicious");
  EXPECT_NE(DiagnoseGroup(snapshot).remedy.find("||"), std::string::npos);
}

TEST(Why, UnreadableMessage_IsNamedIfTheGroupLags) {
  GroupSnapshot snapshot = HealthyGroup();
  snapshot.read_failure = "cannot read offset 4";
  EXPECT_EQ(DiagnoseGroup(snapshot).text, "healthy: no lag");
  snapshot.queues.at(0).lag = 6;
  EXPECT_TRUE(DiagnoseGroup(snapshot).text.ends_with(snapshot.read_failure));
}

TEST(Why, OversizedMessage_IsNamed) {
  GroupSnapshot snapshot = HealthyGroup();
  snapshot.oversized_message = "message 7 has 5000000 bytes";
  EXPECT_NE(DiagnoseGroup(snapshot).text.find(snapshot.oversized_message), std::string::npos);
  EXPECT_NE(DiagnoseGroup(snapshot).remedy.find("4 MiB"), std::string::npos);
}

TEST(Why, MembersThatPop_ConflictOnlyIfTheyFilterATopicDifferently) {
  const auto member = [](const char* topic, const char* tags) {
    proto::ConsumerRunningInfo info;
    info.properties["PROP_CONSUME_TYPE"] = "CONSUME_POP";
    info.subscription_set = {BuildSubscription(topic, tags, kExpressionTypeTag).value()};
    return info;
  };
  EXPECT_FALSE(SameSubscriptions({{"old", member("T", "A")}, {"new", member("T", "A||B")}}, 0));
  EXPECT_TRUE(SameSubscriptions({{"old", member("T", "B || A")}, {"new", member("T", "A||B")}}, 0));
  EXPECT_TRUE(SameSubscriptions({{"old", member("T", "A")}, {"new", member("U", "B")}}, 0));
}

TEST(Why, UnreachableBroker_StateIsUnknown) {
  GroupSnapshot snapshot = HealthyGroup();
  snapshot.unknown = {"broker-b (last seen at 10.0.0.2:10911)"};
  GroupDiagnosis diagnosis = DiagnoseGroup(snapshot);
  EXPECT_EQ(diagnosis.state, GroupState::kUnknown);
  EXPECT_EQ(GroupStateName(diagnosis.state), "unknown");
  EXPECT_EQ(diagnosis.text, "healthy: no lag; the lag on broker-b (last seen at 10.0.0.2:10911) is unknown");
  EXPECT_FALSE(diagnosis.remedy.empty());
  snapshot.members = 0;
  diagnosis = DiagnoseGroup(snapshot);
  EXPECT_EQ(diagnosis.state, GroupState::kOffline);
  EXPECT_TRUE(diagnosis.text.ends_with("is unknown")) << diagnosis.text;
}

TEST(Why, GroupPopsWithoutHeartbeats_IsNotOffline) {
  GroupSnapshot snapshot;
  snapshot.queues.push_back({.queue = {"T", "b", 0}, .lag = 3});
  snapshot.popping = snapshot.queues[0].popped = true;
  EXPECT_EQ(DiagnoseGroup(snapshot).text, "healthy: lag is 3 messages, all recent");
}

void SetBacklog(GroupQueue& queue, int64_t lag, int64_t in_flight = 0) {
  queue.lag = lag;
  queue.in_flight = in_flight;
  queue.waited_ms = 90'000;
}
void SetBacklogEverywhere(GroupSnapshot& group, int64_t lag = 500, int64_t in_flight = 0) {
  for (GroupQueue& queue : group.queues) SetBacklog(queue, lag, in_flight);
}
void SetMembers(GroupSnapshot& group, size_t count) { group.members = group.responding_members = count; }
void SetPopping(GroupSnapshot& group, double delivered_tps) {
  group.popping = true;
  group.delivered_tps = delivered_tps;
  for (GroupQueue& queue : group.queues) queue.popped = true;
}
void SetDeadLetters(GroupSnapshot& group, int64_t count, int64_t age_ms) {
  group.dead_letters = 1000;
  group.recent_dead_letters = count;
  group.dead_letter_age_ms = age_ms;
}

struct Cause {
  const char* name;
  void (*apply)(GroupSnapshot& healthy);
  GroupState state;
  std::string_view text{};    // A part of the diagnosis.
  std::string_view remedy{};  // How the remedy begins.
};
using enum GroupState;

// clang-format off
const Cause kCauses[] = {
    // Groups that work.
    {"old dead letters", [](auto& g) { SetDeadLetters(g, 50, 900'000); }, kHealthy},
    {"one dead letter", [](auto& g) { SetDeadLetters(g, 1, 1000); }, kHealthy},
    {"FIFO topic in order", [](auto& g) { g.fifo_topic = "T"; g.ordered_member = "a"; }, kHealthy},
    {"normal topic without order", [](auto& g) { g.concurrent_member = "a"; }, kHealthy},
    {"a stranger is denied", [](auto& g) { g.denial = "user x"; }, kHealthy},
    {"pop group retries a message while it keeps up",
     [](auto& g) { SetPopping(g, 5); SetBacklog(g.queues[0], 4, 1); g.queues[0].acknowledged_later = 400; },
     kHealthy, "waits for a retry"},
    {"pop group works on long jobs",
     [](auto& g) { SetPopping(g, 0); SetBacklogEverywhere(g, 10, 10); }, kHealthy, "is being processed"},
    {"an unresponsive member may own the queue",
     [](auto& g) { g.queues[0].owner = ""; g.queues[0].lag = 1; g.responding_members = 1; }, kHealthy},

    // Groups that do not consume.
    {"idle and offline", [](auto& g) { SetMembers(g, 0); },
     kOffline, "offline: no member is connected; no lag", "start a consumer"},
    {"offline", [](auto& g) { SetMembers(g, 0); g.queues[0].lag = 7; },
     kOffline, "offline: no member is connected; lag is 7 messages", "start a consumer"},
    {"denied", [](auto& g) { SetMembers(g, 0); g.denial = "user billing at 10.0.0.7"; },
     kDenied, "user billing at 10.0.0.7", "correct the client's credentials"},
    {"connected, but denied its topic", [](auto& g) { SetBacklogEverywhere(g); g.denial = "user billing"; },
     kDenied, "access denied", "correct the client's credentials"},
    {"disabled", [](auto& g) { g.disabled_brokers = {"a:1", "b:1"}; g.queues[0].lag = 7; },
     kDisabled, "consumeEnable=false on a:1, b:1; lag is 7 messages", "to enable consumption"},
    {"may not broadcast", [](auto& g) { g.no_broadcast_brokers = {"a:1"}; },
     kDisabled, "consumeBroadcastEnable=false on a:1", "to allow broadcasting"},
    {"blocked listener", [](auto& g) { g.queues[1].cached = 4; g.queues[1].idle_ms = 61'000; },
     kStuck, "T queue 1 of b; client-1 holds 4 messages and has consumed none for 61 s", "find where"},
    {"listeners block on their first messages",
     [](auto& g) {
       SetBacklogEverywhere(g);
       for (GroupQueue& queue : g.queues) { queue.committed = false; queue.cached = 300; }
     },
     kStuck, "lag is 1000 messages; the listeners hold 600 of them and have never completed one",
     "if the group"},
    {"ordered pop group holds up others",
     [](auto& g) { SetPopping(g, 0); g.ordered_member = "a"; SetBacklog(g.queues[0], 40, 32); },
     kStuck, "not acknowledged", "the message is waiting"},
    {"pop group never acknowledges",
     [](auto& g) { SetPopping(g, 0); SetBacklog(g.queues[0], 1, 1); g.queues[0].waited_ms = 1'000'000; },
     kStuck, "not acknowledged", "the message is waiting"},

    // Misconfigured groups.
    {"duplicate ids", [](auto& g) { g.duplicate_ids = {"172.17.0.2@1"}; },
     kDuplicateIds, "several members use 172.17.0.2@1", "give each member a unique"},
    {"different subscriptions", [](auto& g) { g.same_subscriptions = false; },
     kConflict, "subscription conflict", "subscribe every member"},
    {"unassigned queue", [](auto& g) { g.queues[0].owner = ""; g.queues[0].lag = 1; },
     kUnassigned, "unassigned queue: T queue 0 of b", "wait for the next rebalance"},
    {"FIFO topic with a concurrent listener", [](auto& g) { g.fifo_topic = "T"; g.concurrent_member = "a"; },
     kUnordered, "T is a FIFO topic, but a processes", "if order matters, use an ordered consumer"},

    // Groups that fail.
    {"most messages fail", [](auto& g) { g.failed_tps = 2; g.ok_tps = 1; },
     kFailing, "2.00 messages/s fail and 1.00 succeed", "check the members' logs"},
    {"a few messages keep failing", [](auto& g) { g.ok_tps = 100; SetDeadLetters(g, 10, 4000); },
     kFailing, "dead letters: 10 messages have used up their retries", "see which messages fail"},

    // Slow groups. More members are advised only where they would get messages.
    {"too few members", [](auto& g) { SetMembers(g, 1); SetBacklogEverywhere(g); },
     kSlow, "slow consumer: lag is 1000 messages; the slowest queue is T queue 0 of b", "start more members"},
    {"a member for each queue", [](auto& g) { SetBacklogEverywhere(g); },
     kSlow, "slow consumer", "each member has only one queue: give the topic more queues"},
    {"idle members", [](auto& g) { SetMembers(g, 5); SetBacklogEverywhere(g); },
     kSlow, "slow consumer", "3 members without a queue are idle already"},
    {"hot queue", [](auto& g) { SetMembers(g, 1); SetBacklog(g.queues[1], 900); g.queues[0].lag = 3; },
     kSlow, "T queue 1 of b", "this one queue has most of the lag"},
    {"one slow member",
     [](auto& g) {
       g.queues.push_back({.queue = {"T", "b", 2}, .owner = "client-1"});
       for (const int id : {1, 2}) SetBacklog(g.queues[id], 500);
     },
     kSlow, "slow consumer", "the other members keep up: find out why client-1"},
    {"quota", [](auto& g) { SetMembers(g, 1); SetBacklogEverywhere(g); g.throttled_by = {"a quota"}; },
     kSlow, "slow consumer", "raise the quota"},
    {"pop group with a hot queue", [](auto& g) { SetPopping(g, 2); SetBacklog(g.queues[0], 900, 40); },
     kSlow, "slow consumer", "start more members"},
    {"pop group with a backlog of long jobs",
     [](auto& g) { SetPopping(g, 0); SetBacklogEverywhere(g, 100, 16); },
     kSlow, "no job has ended for a minute", "start more members"},
    {"ordered pop group with a hot queue",
     [](auto& g) { SetPopping(g, 2); g.ordered_member = "a"; SetBacklog(g.queues[0], 900, 32); },
     kSlow, "slow consumer", "this one queue has most of the lag"},
    {"pop members have prefetched the backlog",
     [](auto& g) { SetPopping(g, 2); SetBacklogEverywhere(g, 500, 500); },
     kSlow, "slow consumer", "the backlog is with the members"},
    {"slow and failing", [](auto& g) { SetBacklogEverywhere(g); SetDeadLetters(g, 10, 4000); },
     kSlow, "; also, dead letters", "each member has"},
};
// clang-format on

TEST(Why, EachCause_GetsItsDiagnosisAndRemedy_AndAWorkingGroupGetsNone) {
  for (const Cause& cause : kCauses) {
    SCOPED_TRACE(cause.name);
    GroupSnapshot snapshot = HealthyGroup();
    cause.apply(snapshot);
    const GroupDiagnosis diagnosis = DiagnoseGroup(snapshot);
    EXPECT_EQ(GroupStateName(diagnosis.state), GroupStateName(cause.state)) << diagnosis.text;
    EXPECT_NE(diagnosis.text.find(cause.text), std::string::npos) << diagnosis.text;
    EXPECT_TRUE(diagnosis.remedy.starts_with(cause.remedy)) << diagnosis.remedy;
    EXPECT_EQ(diagnosis.remedy.find("skip"), std::string::npos) << diagnosis.remedy;
    if (cause.state != kHealthy) continue;
    EXPECT_EQ(diagnosis.remedy, "");
    EXPECT_FALSE(IsBehind(snapshot)) << "doctor would name the group";
    EXPECT_EQ(DeadLetterProblem(snapshot), "") << "doctor would name the group";
  }
}

TEST(PopCoversTest, Assignment_CoversItsQueuesAndRetryTopicOnSameBroker) {
  EXPECT_TRUE(PopCovers({"T", "b", -1}, "G", {"T", "b", 3}));
  EXPECT_TRUE(PopCovers({"T", "b", 2}, "G", {"%RETRY%G_T", "b", 0}));
  EXPECT_FALSE(PopCovers({"T", "b", 2}, "G", {"T", "b", 3}));
  EXPECT_FALSE(PopCovers({"T", "b", -1}, "G", {"T", "c", 3}));
  EXPECT_FALSE(PopCovers({"T", "b", -1}, "G", {"U", "b", 3}));
}

}  // namespace
}  // namespace orbitmq::tools
