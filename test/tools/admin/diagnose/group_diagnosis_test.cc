// SPDX-License-Identifier: Apache-2.0
#include <string>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "tools/admin/diagnose/group_collector.h"
#include "tools/admin/diagnose/group_diagnosis.h"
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

TEST(Why, EveryProblem_IsReportedWithRemedy) {
  const auto expect = [](const GroupSnapshot& snapshot, GroupState state, std::string_view text) {
    const GroupDiagnosis diagnosis = DiagnoseGroup(snapshot);
    EXPECT_EQ(diagnosis.state, state) << diagnosis.text;
    EXPECT_EQ(diagnosis.text, text);
    EXPECT_FALSE(diagnosis.remedy.empty());
    EXPECT_FALSE(GroupStateName(state).empty());
  };
  GroupSnapshot snapshot = HealthyGroup();
  snapshot.members = snapshot.responding_members = 0;
  expect(snapshot, GroupState::kOffline, "offline: no member is connected; no lag");
  snapshot.queues[0].lag = 7;
  expect(snapshot, GroupState::kOffline, "offline: no member is connected; lag is 7 messages");
  snapshot.disabled_brokers = {"10.0.0.1:10911", "10.0.0.2:10911"};
  expect(snapshot, GroupState::kDisabled,
         "consumption disabled: consumeEnable=false on 10.0.0.1:10911, 10.0.0.2:10911; lag is 7 messages");
  snapshot = HealthyGroup();
  snapshot.duplicate_ids = {"172.17.0.2@1"};
  expect(snapshot, GroupState::kDuplicateIds,
         "duplicate client ids: several members use 172.17.0.2@1, so they consume the same queues and leave "
         "other queues unassigned");
  snapshot = HealthyGroup();
  snapshot.same_subscriptions = false;
  expect(snapshot, GroupState::kConflict,
         "subscription conflict: members of the group have different subscriptions");
  snapshot = HealthyGroup();
  snapshot.queues[1].cached = 4;
  snapshot.queues[1].idle_ms = 61'000;
  expect(snapshot, GroupState::kStuck,
         "stuck queue: T queue 1 of b; client-1 holds 4 messages and has consumed none for 61 s");
  snapshot = HealthyGroup();
  for (GroupQueue& queue : snapshot.queues) {
    queue.committed = false;
    queue.lag = 500;
    queue.cached = 300;
    queue.waited_ms = 12'000;
  }
  expect(
      snapshot, GroupState::kStuck,
      "no progress yet: lag is 1000 messages; the listeners hold 600 of them and have never completed one");
  snapshot.queues[1].committed = true;
  EXPECT_EQ(DiagnoseGroup(snapshot).state, GroupState::kHealthy) << "some messages were committed";
  snapshot = HealthyGroup();
  snapshot.queues[0].owner.clear();
  snapshot.queues[0].lag = 1;
  expect(snapshot, GroupState::kUnassigned, "unassigned queue: T queue 0 of b");
  snapshot.responding_members = 1;
  EXPECT_EQ(DiagnoseGroup(snapshot).state, GroupState::kHealthy) << "the unresponsive member may own it";
  snapshot = HealthyGroup();
  snapshot.failed_tps = 2;
  snapshot.ok_tps = 1;
  expect(snapshot, GroupState::kFailing, "failing consumer: 2.00 messages/s fail and 1.00 succeed");
  snapshot = HealthyGroup();
  snapshot.queues[0].lag = 9;
  snapshot.queues[0].waited_ms = 90'000;
  expect(snapshot, GroupState::kSlow,
         "slow consumer: lag is 9 messages; the slowest queue is T queue 0 of b, whose oldest unconsumed "
         "message is 90 s old");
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
