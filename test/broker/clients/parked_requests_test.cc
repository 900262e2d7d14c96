// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/parked_requests.h"
#include "common/base/java_hash.h"
#include "common/filter/limits.h"
#include "common/limits/limit_registry.h"
#include "test/broker/broker_fixture.h"
#include "test/common/property_filter.h"

namespace orbitmq::broker {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Reason = ParkedRequests::Reason;
using Wait = ParkedRequests::Wait;
// The reason for which a request was woken; empty while it is parked.
using Woken = std::shared_ptr<std::optional<Reason>>;

// Uses no real pulls: each parked request only records why it was woken.
class ParkedRequestsTest : public BrokerFixture {
 protected:
  ParkedRequestsTest() {
    StartProcess();
    io_ = broker_env_->NewExecutor({"io", ExecutorKind::kIo});
    parked_ = std::make_unique<ParkedRequests>(*broker_env_, *io_, std::vector{io_.get()},
                                               limits_[Limit::kParkedRequests]);
  }

  Wait WaitOn(QueueId queue_id) const {
    return {.queue = {"T", queue_id},
            .group = "G",
            .topic_change_count = parked_->topic_change_count(),
            .deadline = scheduler_.now() + seconds(60)};
  }
  Wait WaitOn(QueueId queue_id, FilterRef filter) const {
    Wait wait = WaitOn(queue_id);
    wait.filter = std::move(filter);
    return wait;
  }
  Woken Park(Wait wait) {
    auto woken = std::make_shared<std::optional<Reason>>();
    const auto wake = [woken](Reason reason) {
      EXPECT_FALSE(woken->has_value()) << "woken twice";
      *woken = reason;
    };
    EXPECT_TRUE(parked_->Park(std::move(wait), wake, [] { return false; }).ok());
    return woken;
  }
  void Arrive(const QueueKey& queue, std::string_view tag = {}, std::string_view properties = {}) {
    parked_->Arrived({.queue = queue,
                      .queue_offset = {next_offset_++},
                      .tags_code = TagsCode(tag),
                      .store_time = {},
                      .properties = properties});
    Run(milliseconds(1));
  }

  int64_t next_offset_ = 0;
  LimitRegistry limits_{LimitScope::kBroker};
  std::unique_ptr<Executor> io_;
  std::unique_ptr<ParkedRequests> parked_;
};

TEST_F(ParkedRequestsTest, Arrival_WakesRequestsWithMatchingFilter) {
  const Woken all = Park(WaitOn(0));
  const Woken tagged = Park(WaitOn(0, *NewFilter("T", "A || B", "TAG")));
  const Woken red = Park(WaitOn(0, std::make_shared<const PropertyFilter>("red")));
  Arrive({"T", 0}, "C", "blue\x01yes\x02");
  EXPECT_EQ(*all, Reason::kArrived);
  EXPECT_FALSE(tagged->has_value());
  EXPECT_FALSE(red->has_value());
  Arrive({"T", 0}, "C", "red\x01yes\x02");
  EXPECT_EQ(*red, Reason::kArrived);
  EXPECT_FALSE(tagged->has_value());
  Arrive({"T", 0}, "B");
  EXPECT_EQ(*tagged, Reason::kArrived);
  EXPECT_EQ(parked_->size(), 0u);
}

TEST_F(ParkedRequestsTest, Arrival_AfterOthersThatFoundNoRequest_Wakes) {
  const Woken other_queue = Park(WaitOn(1));
  Arrive({"T", 0});
  Arrive({"T", 1});
  EXPECT_EQ(*other_queue, Reason::kArrived);
  Arrive({"T", 0});
  const Woken later = Park(WaitOn(0));
  Arrive({"T", 0});
  EXPECT_EQ(*later, Reason::kArrived);
}

TEST_F(ParkedRequestsTest, Arrival_BeforeTheOffset_DoesNotWake) {
  Wait later = WaitOn(0);
  later.offset = 1;
  const Woken woken = Park(std::move(later));
  Arrive({"T", 0});
  EXPECT_FALSE(woken->has_value());
  Arrive({"T", 0});
  EXPECT_EQ(*woken, Reason::kArrived);
}

TEST_F(ParkedRequestsTest, Arrival_OtherTopicQueueOrTag_DoesNotWake) {
  const Woken any = Park(WaitOn(3));
  const Woken tagged = Park(WaitOn(3, *NewFilter("T", "A", "TAG")));
  const Woken other_queue = Park(WaitOn(0));
  Arrive({"U", 3}, "A");
  EXPECT_FALSE(any->has_value());
  Arrive({"T", 3}, "B");
  EXPECT_EQ(*any, Reason::kArrived);
  EXPECT_FALSE(tagged->has_value());
  Arrive({"T", 3}, "A");
  EXPECT_EQ(*tagged, Reason::kArrived);
  EXPECT_FALSE(other_queue->has_value());
}

TEST_F(ParkedRequestsTest, Park_MessageArrivedSinceTheRead_WakesImmediately) {
  std::optional<Reason> woken;
  const auto wake = [&woken](Reason reason) { woken = reason; };
  EXPECT_TRUE(parked_->Park(WaitOn(3), wake, [] { return true; }).ok());
  EXPECT_FALSE(woken.has_value()) << "the callback runs only on its executor";
  Run(milliseconds(1));
  EXPECT_EQ(woken, Reason::kArrived);
}

TEST_F(ParkedRequestsTest, WakeTopic_WakesOnlyMatchingTopicAndGroup) {
  const Wait before = WaitOn(1);
  const Woken any = Park(WaitOn(3));
  const Woken tagged = Park(WaitOn(0, *NewFilter("T", "A || B", "TAG")));
  Wait other_group = WaitOn(0);
  other_group.group = "Other";
  const Woken other = Park(std::move(other_group));
  parked_->WakeTopic("U", {});
  parked_->WakeTopic("T", "G");
  Run(milliseconds(1));
  EXPECT_EQ(*any, Reason::kArrived);
  EXPECT_EQ(*tagged, Reason::kArrived);
  EXPECT_FALSE(other->has_value());
  const Woken late = Park(before);
  Run(milliseconds(1));
  EXPECT_EQ(*late, Reason::kArrived) << "the request read the queue before the change";
  parked_->WakeTopic("T", {});
  Run(milliseconds(1));
  EXPECT_EQ(*other, Reason::kArrived);
}

TEST_F(ParkedRequestsTest, Deadline_EachRequestTimesOutIndividually) {
  const Woken late = Park(WaitOn(0));
  Wait soon = WaitOn(3);
  soon.deadline = scheduler_.now() + seconds(1);
  const Woken early = Park(std::move(soon));
  Run(milliseconds(999));
  EXPECT_FALSE(early->has_value());
  Run(milliseconds(2));
  EXPECT_EQ(*early, Reason::kTimedOut);
  EXPECT_FALSE(late->has_value());
  Run(seconds(60));
  EXPECT_EQ(*late, Reason::kTimedOut);
}

TEST_F(ParkedRequestsTest, RoleChangeAndShutdown_WakeAll_ShutdownRejectsNewRequests) {
  const Woken redirected = Park(WaitOn(3));
  parked_->RedirectToMaster();
  const Woken last = Park(WaitOn(0));
  parked_->WakeAll();
  Run(milliseconds(1));
  EXPECT_EQ(*redirected, Reason::kMasterOnline);
  EXPECT_EQ(*last, Reason::kShutdown);
  const auto never = [](Reason) { ADD_FAILURE() << "a request that was not parked must not be woken"; };
  EXPECT_FALSE(parked_->Park(WaitOn(0), never, [] { return true; }).ok());
  Run(seconds(61));
}

TEST_F(ParkedRequestsTest, Park_TableIsFull_IsRejectedUntilASlotIsFree) {
  limits_[Limit::kParkedRequests].set_capacity(1000);
  const auto park = [this](QueueId queue_id, std::string_view holder) {
    Wait wait = WaitOn(queue_id);
    wait.holder = {holder};
    return parked_
        ->Park(
            std::move(wait), [](Reason) {}, [] { return false; })
        .ok();
  };
  ASSERT_TRUE(park(1, "greedy"));
  for (int i = 1; i < 900; ++i) ASSERT_TRUE(park(0, "greedy"));
  EXPECT_FALSE(park(0, "greedy"));
  Arrive({"T", 1});
  EXPECT_TRUE(park(0, "greedy"));
  EXPECT_TRUE(park(0, "newcomer"));
}

// Never matches, and counts its evaluations.
class ExpensiveFilter final : public MessageFilter {
 public:
  const std::vector<int32_t>* codes() const noexcept override { return nullptr; }
  Cost cost() const noexcept override { return {.passes = 3000}; }
  bool MatchesProperties(std::string_view) const override { return ++evaluations < 0; }
  mutable int evaluations = 0;
};

TEST_F(ParkedRequestsTest, Arrival_ManyExpensiveFilters_EvaluatesABoundedNumberAndWakesTheRest) {
  const auto filter = std::make_shared<const ExpensiveFilter>();
  for (int i = 0; i < 1000; ++i) Park(WaitOn(0, filter));
  Arrive({"T", 0});
  EXPECT_GT(filter->evaluations, 0);
  EXPECT_LE(static_cast<size_t>(filter->evaluations) * filter->MaxBytesExamined({}), limits::kFilterWorkMax);
  EXPECT_EQ(parked_->size(), static_cast<size_t>(filter->evaluations));
}

TEST_F(ParkedRequestsTest, WakeMember_WakesOnlyThatConnectionAndGroup) {
  const auto park = [this](uint64_t peer, std::string group) {
    Wait wait = WaitOn(0);
    wait.peer = peer;
    wait.group = std::move(group);
    return Park(std::move(wait));
  };
  const Woken member = park(1, "G");
  const Woken other_member = park(2, "G");
  const Woken other_group = park(1, "H");
  parked_->WakeMember(1, "G");
  Run(milliseconds(1));
  EXPECT_EQ(*member, Reason::kArrived);
  EXPECT_FALSE(other_member->has_value());
  EXPECT_FALSE(other_group->has_value());
}

}  // namespace
}  // namespace orbitmq::broker
