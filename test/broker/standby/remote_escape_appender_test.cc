// SPDX-License-Identifier: Apache-2.0
// Delayed messages and transactions while the master is down: the acting master forwards them to another
// broker.
#include <algorithm>

#include "broker/standby/remote_escape_appender.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/messages/transaction_bodies.h"
#include "test/broker/standby/standby_fixture.h"
#include "test/broker/transaction/half_message.h"

namespace orbitmq::broker {
namespace {

constexpr char kOtherIp[] = "10.0.0.4";
const Endpoint kOther{kOtherIp, kBrokerPort};
constexpr int kDelayed = 12;
constexpr int32_t kQueues = 4;
constexpr char kTenSeconds[] = "DELAY\0013\002";  // The third entry of messageDelayLevel.
constexpr int32_t kTenSecondsQueue = 2;

enum class Escape : uint8_t { kOff, kOn };

// Broker b0 with its slave, and broker b1. Both have topic T.
class RemoteEscapeAppenderTest : public StandbyTest {
 protected:
  ~RemoteEscapeAppenderTest() override {
    if (other_ != nullptr) CrashOther();
  }

  static BrokerOptions WithActingMaster(BrokerOptions options, Escape escape) {
    options.enable_slave_acting_master = true;
    options.enable_remote_escape = escape == Escape::kOn;
    return options;
  }
  void StartOther() {
    BrokerOptions options = Master();
    options.broker_name = "b1";
    options.broker_ip1 = kOtherIp;
    other_env_ = std::make_unique<sim::SimEnv>(scheduler_, network_, other_host_, log_);
    auto started = Broker::Start(*other_env_, options);
    ASSERT_TRUE(started.ok()) << started.status().ToString();
    other_ = *std::move(started);
  }
  void CrashOther() {
    other_env_->MarkKilled();
    other_.reset();
    other_env_->FinishKill(sim::SimEnv::Loss::kProcess);
    other_env_.reset();
    caller_ = NewCaller("client", "10.0.0.2");
  }

  void StartAll(Escape escape) {
    Start(WithActingMaster(Master(), escape));
    ASSERT_EQ(CreateTopic("T", kQueues).code, ResponseCode::kSuccess);
    StartOther();
    proto::CreateTopicRequestHeader topic;
    topic.topic = "T";
    topic.default_topic = "TBW102";
    topic.read_queue_nums = topic.write_queue_nums = kQueues;
    topic.perm = 6;
    const auto created =
        caller_->CallAt(kOther, proto::MakeRequest(RequestCode::kUpdateAndCreateTopic, topic));
    ASSERT_EQ(created.code, ResponseCode::kSuccess);
    StartSlave(WithActingMaster(Slave(), escape));
    ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  }

  // Kills the master after the slave has replicated the delayed messages, and before any of them is due.
  void LoseTheMasterWithDelayedMessages(Escape escape) {
    ASSERT_NO_FATAL_FAILURE(StartAll(escape));
    for (int i = 0; i < kDelayed; ++i) {
      const auto sent = Send({.body = StrCat("m", i), .properties = kTenSeconds, .queue_id = i % kQueues});
      ASSERT_EQ(sent.code, ResponseCode::kSuccess) << sent.remark;
      expected_.push_back(StrCat("m", i));
    }
    std::sort(expected_.begin(), expected_.end());
    ASSERT_TRUE(Eventually([&] {
      return MaxOffsetAt(kSlave, kTenSecondsQueue, std::string(names::kScheduleTopic)) == kDelayed;
    }));
    Crash();
  }

  // Returns the slave's delivery offset for the ten-second level.
  int64_t DelayOffsetAtSlave() {
    const auto levels = proto::DecodeBody<proto::DelayOffsetSerializeWrapper>(
        CallSlaveWithoutHeader(RequestCode::kGetAllDelayOffset).JoinedBody().view());
    if (!levels.ok()) return -1;
    const auto level = levels->offset_table.find(kTenSecondsQueue + 1);
    return level == levels->offset_table.end() ? -1 : level->second;
  }

  // Returns the sorted bodies of all queues of T on one broker.
  std::vector<std::string> BodiesAt(const Endpoint& at) {
    std::vector<std::string> bodies;
    for (int32_t queue = 0; queue < kQueues; ++queue) {
      for (DecodedMessage& message : Decode(caller_->CallAt(at, PullRequest({.queue_id = queue})))) {
        EXPECT_FALSE(at == kOther && FindProperty(message.properties, "DELAY"))
            << "the message would be delayed twice";
        bodies.push_back(std::move(message.body));
      }
    }
    std::sort(bodies.begin(), bodies.end());
    return bodies;
  }

  sim::SimHost other_host_{"b1", kOtherIp, 5, {}};
  std::unique_ptr<sim::SimEnv> other_env_;
  std::unique_ptr<Broker> other_;
  std::vector<std::string> expected_;
};

TEST_F(RemoteEscapeAppenderTest, DelayedMessages_MasterIsDown_AreDeliveredOnceViaAnotherBroker) {
  ASSERT_NO_FATAL_FAILURE(LoseTheMasterWithDelayedMessages(Escape::kOn));
  EXPECT_TRUE(Eventually([&] { return BodiesAt(kOther).size() >= expected_.size(); }));
  EXPECT_EQ(BodiesAt(kOther), expected_);
  // The other broker's responses may still be in flight.
  ASSERT_TRUE(Eventually([&] { return DelayOffsetAtSlave() == kDelayed; }));
  // The master adopts the slave's delay offsets and does not deliver any message again.
  Start(WithActingMaster(Master(), Escape::kOn));
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  ASSERT_EQ(RouteOf("T").at(0), kMaster.ToString());
  Run(seconds(30));
  EXPECT_EQ(BodiesAt(kOther), expected_);
  EXPECT_TRUE(BodiesAt(kMaster).empty());
  // The master delivers new messages itself.
  ASSERT_EQ(Send({.body = "later", .properties = kTenSeconds}).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return !BodiesAt(kMaster).empty(); }));
  EXPECT_EQ(BodiesAt(kMaster), std::vector<std::string>{"later"});
  EXPECT_EQ(BodiesAt(kOther), expected_);
}

TEST_F(RemoteEscapeAppenderTest, DelayedMessages_DueWithNoMasterAvailable_WaitForAMaster) {
  ASSERT_NO_FATAL_FAILURE(LoseTheMasterWithDelayedMessages(Escape::kOn));
  CrashOther();
  ASSERT_TRUE(Eventually([&] { return Logged("this slave is the acting master"); }));
  Run(seconds(20));
  StartOther();
  EXPECT_TRUE(Eventually([&] { return BodiesAt(kOther).size() >= expected_.size(); }));
  Run(seconds(15));
  EXPECT_EQ(BodiesAt(kOther), expected_);
}

TEST_F(RemoteEscapeAppenderTest, DelayedMessages_OptionIsOff_TheyWaitForTheMaster) {
  ASSERT_NO_FATAL_FAILURE(LoseTheMasterWithDelayedMessages(Escape::kOff));
  ASSERT_TRUE(Eventually([&] { return Logged("this slave is the acting master"); }));
  Run(seconds(30));
  EXPECT_TRUE(BodiesAt(kOther).empty());
  Start(WithActingMaster(Master(), Escape::kOff));
  EXPECT_TRUE(Eventually([&] { return BodiesAt(kMaster).size() >= expected_.size(); }));
  Run(seconds(15));
  EXPECT_EQ(BodiesAt(kMaster), expected_);
  EXPECT_TRUE(BodiesAt(kOther).empty());
}

TEST_F(RemoteEscapeAppenderTest, Timers_MasterIsDown_EachIsDeliveredOnceByOneBroker) {
  ASSERT_NO_FATAL_FAILURE(StartAll(Escape::kOn));
  Send({.body = "soon", .properties = "TIMER_DELAY_SEC\00110\002"});
  Send({.body = "in 3 days", .properties = "TIMER_DELAY_SEC\001259200\002"});
  Send({.body = "in 5 days", .properties = "TIMER_DELAY_SEC\001432000\002"});
  const auto recalled = Send({.properties = "TIMER_DELAY_SEC\001259200\002"});
  const proto::RecallMessageRequestHeader recall{
      .topic = "T", .recall_handle = std::string(*recalled.ext.Find("recallHandle"))};
  ASSERT_EQ(caller_->Call(RequestCode::kRecallMessage, recall).code, ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, std::string(names::kWheelTimerTopic)) == 5; }));
  Crash();
  EXPECT_TRUE(Eventually([&] { return BodiesAt(kOther) == std::vector<std::string>{"soon"}; }));
  EXPECT_EQ(CallSlave(RequestCode::kRecallMessage, recall).code, ResponseCode::kSlaveNotAvailable);
  const auto advance_days = [this](int days) {
    for (sim::SimHost* host : {&broker_host_, &slave_host_}) host->skew += std::chrono::days(days);
    Run(seconds(5));
  };
  advance_days(4);
  Start(WithActingMaster(Master(), Escape::kOn));
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  Run(seconds(10));
  advance_days(2);
  EXPECT_EQ(BodiesAt(kOther), (std::vector<std::string>{"in 3 days", "soon"}));
  EXPECT_EQ(BodiesAt(kMaster), std::vector<std::string>{"in 5 days"});
}

TEST_F(RemoteEscapeAppenderTest, Timers_TopicOnNoOtherBroker_WaitsWithoutBlockingOthers) {
  ASSERT_NO_FATAL_FAILURE(StartAll(Escape::kOn));
  Send({.topic = "OnlyHere", .properties = "TIMER_DELAY_SEC\00110\002"});
  Send({.body = "behind", .properties = "TIMER_DELAY_SEC\00112\002"});
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, std::string(names::kWheelTimerTopic)) == 2; }));
  Crash();
  EXPECT_TRUE(Eventually([&] { return BodiesAt(kOther) == std::vector<std::string>{"behind"}; }));
  Start(WithActingMaster(Master(), Escape::kOn));
  EXPECT_TRUE(Eventually([&] { return MaxOffsetAt(kMaster, 0, "OnlyHere") == 1; }));
}

TEST_F(RemoteEscapeAppenderTest, Transactions_MasterIsDown_CommitOnceViaAnotherBroker) {
  ASSERT_NO_FATAL_FAILURE(StartAll(Escape::kOn));
  const HalfMessage half = HalfMessageOf("committed", Send(HalfArguments("committed")));
  const HalfMessage open = HalfMessageOf("open", Send(HalfArguments("open")));
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, std::string(names::kTransHalfTopic)) == 2; }));
  Crash();
  ASSERT_TRUE(Eventually([&] { return Logged("this slave is the acting master"); }));
  const auto end = [](const HalfMessage& transaction) {
    return proto::MakeRequest(RequestCode::kEndTransaction, EndHeader(transaction, kCommit));
  };
  ASSERT_TRUE(Eventually([&] { return CallSlave(end(half)).code == ResponseCode::kSuccess; }));
  EXPECT_TRUE(Eventually([&] { return BodiesAt(kOther) == std::vector<std::string>{"committed"}; }));
  // The master adopts the transactions that its slave ended, and sends no checks for them.
  Start(WithActingMaster(Master(), Escape::kOn));
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  const auto list =
      BodyOf<proto::OpenTransactionList>(caller_->CallWithoutHeader(RequestCode::kGetOpenTransactions));
  ASSERT_EQ(list.count, 1);
  EXPECT_EQ(list.transactions[0].msg_id, "open");
  EXPECT_EQ(caller_->Call(end(half)).code, ResponseCode::kSuccess);
  EXPECT_EQ(caller_->Call(end(open)).code, ResponseCode::kSuccess);
  Run(seconds(30));
  EXPECT_EQ(BodiesAt(kMaster), std::vector<std::string>{"open"});
  EXPECT_EQ(BodiesAt(kOther), std::vector<std::string>{"committed"});
}

TEST_F(RemoteEscapeAppenderTest, Transactions_MasterIsDown_CommitWinsOverTheRollbackOfACheck) {
  ASSERT_NO_FATAL_FAILURE(StartAll(Escape::kOn));
  const HalfMessage before = HalfMessageOf("before", Send(HalfArguments("before")));
  const HalfMessage during = HalfMessageOf("during", Send(HalfArguments("during")));
  ASSERT_EQ(caller_->Call(RollbackByCheck(before)).code, ResponseCode::kSuccess);
  Run(seconds(2));
  Crash();
  ASSERT_TRUE(Eventually([&] { return Logged("this slave is the acting master"); }));
  const auto commit = [](const HalfMessage& transaction) {
    return proto::MakeRequest(RequestCode::kEndTransaction, EndHeader(transaction, kCommit));
  };
  ASSERT_TRUE(Eventually([&] { return CallSlave(commit(before)).code == ResponseCode::kSuccess; }));
  EXPECT_EQ(CallSlave(commit(before)).code, ResponseCode::kSuccess);
  EXPECT_EQ(CallSlave(RollbackByCheck(during)).code, ResponseCode::kSuccess);
  Start(WithActingMaster(Master(), Escape::kOn));
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  for (const HalfMessage& half : {before, during})
    EXPECT_EQ(caller_->Call(commit(half)).code, ResponseCode::kSuccess);
  Run(seconds(30));
  EXPECT_EQ(BodiesAt(kMaster), std::vector<std::string>{"during"});
  EXPECT_EQ(BodiesAt(kOther), std::vector<std::string>{"before"});
}

}  // namespace
}  // namespace orbitmq::broker
