// SPDX-License-Identifier: Apache-2.0
// Timer messages on a single broker: delivery times, recalls, crashes, clock steps, retention and full disks.
#include <algorithm>
#include <cstdlib>
#include <set>

#include "broker/timer/timer_index.h"
#include "common/base/strings.h"
#include "common/message/recall_handle.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "test/broker/transaction/half_message.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;
using Bodies = std::vector<std::string>;

class TimersTest : public BrokerFixture {
 protected:
  TimersTest() {
    if (std::getenv("ORBITMQ_TRACE") != nullptr) log_.EchoToStderr(true);
    options_.mapped_file_size_timer_log = 1024;
    options_.mapped_file_size_commit_log = 128 * 1024;
    options_.mapped_file_size_consume_queue = 20 * 1024;
    options_.max_message_size = 32 * 1024;
  }
  void Open() { Start(options_); }
  void Restart() {
    Stop();
    Open();
  }
  std::unique_ptr<store::MessageStore> OpenStoreOnly() {
    Stop();
    StartProcess();
    return store::MessageStore::Open(*broker_env_, ToStoreOptions(options_), [](const store::Arrival&) {})
        .value();
  }
  int64_t Now() { return broker_env_->clock().WallMillis(); }
  static std::string Property(std::string_view name, const auto& value) {
    return StrCat(name, "\001", value, "\002");
  }
  // Sends a timer message and returns its recall handle.
  std::string SendIn(Millis delay, const std::string& body) {
    const auto sent = Send({.body = body, .properties = Property("TIMER_DELIVER_MS", Now() + delay.count())});
    EXPECT_EQ(sent.code, ResponseCode::kSuccess) << sent.remark;
    const auto header = proto::DecodeHeader<proto::SendMessageResponseHeader>(sent);
    return header.ok() ? header->recall_handle : "";
  }
  proto::Command Recall(const std::string& handle, const std::string& topic = "T") {
    return caller_->Call(RequestCode::kRecallMessage,
                         proto::RecallMessageRequestHeader{.topic = topic, .recall_handle = handle});
  }
  // Runs for `span`, then returns the bodies delivered since the last call.
  Bodies After(Duration span) {
    Run(span);
    Bodies bodies;
    for (auto messages = Decode(Pull({.offset = next_offset_})); !messages.empty();
         messages = Decode(Pull({.offset = next_offset_}))) {
      next_offset_ = messages.back().queue_offset + 1;
      for (DecodedMessage& message : messages) bodies.push_back(std::move(message.body));
    }
    return bodies;
  }
  std::string Info(const std::string& name) {
    return BodyOf<proto::KVTable>(caller_->CallWithoutHeader(RequestCode::kGetBrokerRuntimeInfo)).table[name];
  }
  void Fill(int kilobytes) {
    for (int i = 0; i < kilobytes; i += 16) Send({.topic = "Other", .body = std::string(16'000, 'x')});
  }
  // Simulates a busy producer for this many seconds.
  void KeepSending(int num_seconds) {
    const MonoTime end = scheduler_.now() + seconds(num_seconds);
    while (scheduler_.now() < end) {
      Send({.topic = "Other"});
      Run(milliseconds(5));
    }
  }
  size_t IndexFiles() { return broker_env_->files().List("/data/timerlog")->size(); }

  BrokerOptions options_ = Options();
  int64_t next_offset_ = 0;
};

TEST_F(TimersTest, EachTimerProperty_IsDeliveredOnTime) {
  Open();
  CreateTopic("T");
  for (int form = 0; form < 4; ++form) {
    const std::string forms[] = {
        Property("TIMER_DELAY_SEC", "+3") + Property("TIMER_DELAY_MS", 1), Property("TIMER_DELAY_MS", 3000),
        Property("TIMER_DELIVER_MS", Now() + 3000) + Property("__STARTDELIVERTIME", 1),
        Property("__STARTDELIVERTIME", Now() + 3000)};
    const int64_t due = Now() + 3000;
    ASSERT_EQ(Send({.properties = forms[form]}).code, ResponseCode::kSuccess);
    const auto messages = Decode(Pull({.offset = form, .wait = seconds(10)}));
    ASSERT_EQ(messages.size(), 1u);
    EXPECT_GE(Now(), due);
    EXPECT_LE(Now(), due + 100);
    EXPECT_TRUE(FindProperty(messages[0].properties, "TIMER_DEQUEUE_MS"));
    EXPECT_EQ(messages[0].properties.find("ORBITMQ"), std::string::npos);
    Run(milliseconds(333));
  }
}

TEST_F(TimersTest, PastTimeOrElapsedDelay_IsDeliveredImmediately) {
  Open();
  EXPECT_EQ(SendIn(-seconds(1), "past"), "");
  Send({.body = "zero", .properties = Property("TIMER_DELAY_SEC", 0)});
  Send({.body = "forwarded", .properties = Property("TIMER_DELAY_SEC", 9) + Property("TIMER_OUT_MS", 1000)});
  Send({.body = "ons", .properties = Property("__STARTDELIVERTIME", 0)});
  Send({.body = "unset", .properties = Property("__STARTDELIVERTIME", -1)});
  EXPECT_EQ(After(milliseconds(50)), (Bodies{"past", "zero", "forwarded", "ons", "unset"}));
  EXPECT_FALSE(broker_env_->files().Exists("/data/timerlog"));
}

TEST_F(TimersTest, StartDeliverTimeWithADelayLevel_IsKeptForTheApplication) {
  Open();
  CreateTopic("T");
  Send({.properties = Property("DELAY", 1) + Property("__STARTDELIVERTIME", Now() + 3'600'000)});
  const auto messages = Decode(Pull({.wait = seconds(10)}));
  ASSERT_EQ(messages.size(), 1u);
  EXPECT_NE(messages[0].properties.find("__STARTDELIVERTIME"), std::string::npos);
}

TEST_F(TimersTest, StartDeliverTimeInABatch_IsRejectedUnlessItHasPassed) {
  Open();
  const auto send_batch = [this](int64_t due_ms) {
    const std::string properties = Property("__STARTDELIVERTIME", due_ms);
    std::string body;
    AppendBatchEntry({.body = "entry", .properties = properties}, body);
    return Send({.body = body, .batch = true}).code;
  };
  EXPECT_EQ(send_batch(Now() + 60'000), ResponseCode::kMessageIllegal);
  EXPECT_EQ(send_batch(Now() - 1), ResponseCode::kSuccess);
  EXPECT_EQ(After(milliseconds(50)), Bodies{"entry"});
}

TEST_F(TimersTest, InvalidTime_IsRejectedWithTheLimit) {
  Open();
  for (const char* name : {"TIMER_DELAY_SEC", "TIMER_DELAY_MS", "TIMER_DELIVER_MS", "__STARTDELIVERTIME"}) {
    for (const char* value :
         {"-1", "soon", "1.5", "99999999999999", "9223372036854775807", "18446744073709552"}) {
      if (name[0] == '_' && value[0] == '-') continue;  // It means that there is no delivery time.
      const auto sent = Send({.properties = Property(name, value)});
      EXPECT_EQ(sent.code, ResponseCode::kMessageIllegal) << name << value;
      EXPECT_NE(sent.remark.find("3456000000ms"), std::string::npos) << sent.remark;
    }
  }
  EXPECT_EQ(Send({.properties = Property("TIMER_DELAY_SEC", 3'456'001)}).code, ResponseCode::kMessageIllegal);
  EXPECT_EQ(Send({.properties = Property("TIMER_DELAY_SEC", 3'456'000)}).code, ResponseCode::kSuccess);
  EXPECT_EQ(
      Send({.properties = Property("TIMER_DELAY_SEC", 1) + Property("long", std::string(32'500, 'x'))}).code,
      ResponseCode::kMessageIllegal);
  EXPECT_EQ(Send({.topic = "rmq_sys_wheel_timer"}).code, ResponseCode::kNoPermission);
  EXPECT_EQ(After(seconds(5)), Bodies{});
}

TEST_F(TimersTest, Disabled_RejectsNewTimersAndDeliversPendingOnes) {
  Open();
  const std::string handle = SendIn(seconds(20), "old");
  options_.timer_wheel_enable = options_.recall_message_enable = false;
  Restart();
  EXPECT_EQ(Send({.properties = Property("TIMER_DELAY_SEC", 1)}).code, ResponseCode::kSystemError);
  EXPECT_EQ(Recall(handle).code, ResponseCode::kNoPermission);
  EXPECT_EQ(After(seconds(21)), Bodies{"old"});
}

TEST_F(TimersTest, Recall_WorksUntilTheMessageIsDue) {
  Open();
  CreateTopic("Other");
  const std::string kept = SendIn(seconds(5), "kept");
  const std::string early = SendIn(seconds(5), "early");
  for (int i = 0; i < 40; ++i) ASSERT_EQ(Recall(early).code, ResponseCode::kSuccess);
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(Recall(kept.substr(0, kept.size() - 8)).code, ResponseCode::kQueryNotFound);
  const std::string late = SendIn(seconds(5), "late");
  Run(seconds(1));
  EXPECT_EQ(Info("timerCongestNum"), "2");
  EXPECT_EQ(Recall(kept, "Other").code, ResponseCode::kIllegalOperation);
  EXPECT_EQ(Recall(kept, "None").code, ResponseCode::kTopicNotExist);
  for (const std::string& bad : {std::string("x"), EncodeRecallHandle({"T", "b1", Now() + 999, "k"}),
                                 EncodeRecallHandle({"T", "b0", INT64_MAX, "k"}),
                                 EncodeRecallHandle({"T", "b0", Now() + 999, "k\002REAL_QID\0011"})}) {
    EXPECT_EQ(Recall(bad).code, ResponseCode::kIllegalOperation);
  }
  Run(Millis(ParseRecallHandle(late)->due_ms - Now() - 20));
  EXPECT_EQ(Recall(late).code, ResponseCode::kSuccess);
  EXPECT_EQ(After(seconds(3)), Bodies{"kept"});
  EXPECT_EQ(Recall(kept).code, ResponseCode::kIllegalOperation);
  EXPECT_EQ(Info("timerCongestNum"), "0");
}

TEST_F(TimersTest, Recall_SparesADifferentMessageThatIsSentLaterWithTheSameId) {
  Open();
  // The longer delay makes the broker roll the records.
  for (const Millis delay : {Millis(seconds(5)), Millis(hours(72))}) {
    const std::string generated_id(32, 'A');
    const int64_t due_ms = Now() + delay.count();
    const auto send = [&](const std::string& id, const std::string& body) {
      const auto sent =
          Send({.body = body, .properties = Property("UNIQ_KEY", id) + Property("TIMER_DELIVER_MS", due_ms)});
      return proto::DecodeHeader<proto::SendMessageResponseHeader>(sent).value().recall_handle;
    };
    for (const std::string& id : {generated_id, std::string("order-1")}) {
      const std::string handle = send(id, "recalled");
      for (int i = 0; i < 2; ++i) ASSERT_EQ(Recall(handle).code, ResponseCode::kSuccess);
      send(id, "recalled");  // A late retry.
      if (id != generated_id) {
        ASSERT_EQ(Recall(send(id, "recalled too")).code, ResponseCode::kSuccess);
      }
      send(id, id);
    }
    EXPECT_EQ(Recall(send(generated_id, generated_id + "2")).code, ResponseCode::kIllegalOperation);
    broker_host_.skew += delay * 3 / 4;
    EXPECT_EQ(After(Millis(500)), Bodies{});
    broker_host_.skew += delay / 4;
    EXPECT_EQ(After(seconds(6)), (Bodies{generated_id, "order-1", generated_id + "2"}));
  }
}

TEST_F(TimersTest, Recall_FlushedAfterTheMessageIsDue_StillTakesEffect) {
  options_.flush_disk_type = store::FlushMode::kSync;
  Open();
  const std::string handle = SendIn(seconds(5), "m");
  Run(milliseconds(4700));
  broker_host_.disk.SlowSyncs(milliseconds(800));
  EXPECT_EQ(Recall(handle).code, ResponseCode::kSuccess);
  broker_host_.disk.SlowSyncs({});
  EXPECT_EQ(After(seconds(10)), Bodies{});
}

TEST_F(TimersTest, FortyDayDelay_SurvivesRetentionAndIsDeliveredOnce) {
  Open();
  SendIn(hours(40 * 24), "kept");
  Recall(SendIn(hours(39 * 24), "recalled"));
  for (int day = 1; day <= 40; ++day) {
    Fill(140);
    caller_->CallWithoutHeader(RequestCode::kDeleteExpiredCommitlog);
    ASSERT_EQ(After(seconds(2)), Bodies{}) << day;
    if (day % 7 == 0) Restart();
    broker_host_.skew += hours(24);
  }
  EXPECT_NE(Info("commitLogMinOffset"), "0");
  EXPECT_EQ(After(seconds(2)), Bodies{"kept"});
}

TEST_F(TimersTest, RestartAfterWeeks_DeliversAllButRecalledMessages) {
  Open();
  SendIn(hours(100), "kept");
  const std::string handle = SendIn(hours(60), "recalled");
  broker_host_.skew += hours(20);
  ASSERT_EQ(Recall(handle).code, ResponseCode::kSuccess);
  Stop();
  broker_host_.skew += hours(500);
  Open();
  EXPECT_EQ(After(seconds(2)), Bodies{"kept"});
}

TEST_F(TimersTest, ClockIsSetBack_NewTimersAreOnTimeWithoutDuplicates) {
  Open();
  SendIn(seconds(1), "before");
  SendIn(seconds(30), "pending");
  EXPECT_EQ(After(seconds(2)), Bodies{"before"});
  broker_host_.skew -= hours(24);
  SendIn(seconds(1), "new");
  SendIn(seconds(20), "newer");
  EXPECT_EQ(After(milliseconds(1100)), Bodies{"new"});
  Restart();
  EXPECT_EQ(After(seconds(60)), Bodies{"newer"});
  broker_host_.skew += hours(24);
  EXPECT_EQ(After(milliseconds(1100)), Bodies{"pending"});
}

TEST_F(TimersTest, Stop_DuringABurst_KeepsTheOrderWithoutDuplicates) {
  Open();
  Bodies sent;
  const int64_t due = Now() + 30'000;
  for (int i = 0; i < 1000; ++i) SendIn(Millis(due - Now()), sent.emplace_back(StrCat(i)));
  Run(Millis(due - Now() + 1));
  Restart();
  EXPECT_EQ(After(seconds(15)), sent);
  SendIn(seconds(1), "last");
  Run(seconds(5));
  EXPECT_EQ(IndexFiles(), 1u);
}

TEST_F(TimersTest, Burst_IsThrottledOnlyWhileAProducerIsBusy) {
  options_.flush_disk_type = store::FlushMode::kAsync;  // Otherwise this burst would fit in one batch.
  options_.timer_burst_per_second = 64;
  Open();
  const int64_t due = Now() / 1000 * 1000 + 30'500;
  for (int i = 0; i < 400; ++i) SendIn(Millis(due - Now()), "m");
  Run(Millis(due - Now() - 3000));
  KeepSending(2);
  EXPECT_FALSE(Logged("throttling a burst of timer messages")) << "nothing is due yet";
  KeepSending(3);
  EXPECT_EQ(Info("timersRateLimit"), "64");
  EXPECT_TRUE(Logged("throttling a burst of timer messages"));
  const size_t throttled = After({}).size();
  EXPECT_GE(throttled, 128u);
  EXPECT_LE(throttled, 192u);
  EXPECT_EQ(throttled + After(seconds(2)).size(), 400u);  // Throttling stops when the producer is idle.
  EXPECT_EQ(Info("timersRateLimit"), "");
}

TEST_F(TimersTest, SteadyFlowAboveTheBurstRate_IsNotThrottled) {
  options_.timer_burst_per_second = 10;
  Open();
  const int64_t first = Now() / 1000 * 1000 + 30'001;
  for (int i = 0; i < 200; ++i) SendIn(Millis(first + 20 * i - Now()), "m");
  Run(Millis(first - Now() - 2000));
  KeepSending(6);
  EXPECT_EQ(After(milliseconds(100)).size(), 200u);
}

TEST_F(TimersTest, TimersAddedToTheCurrentSlot_AreDeliveredInTimeOrder) {
  Open();
  const int64_t slot = Now() / 1000 * 1000 + 5000;
  for (const int ms : {500, 900, 700}) SendIn(Millis(slot + ms - Now()), StrCat(ms));
  Run(Millis(slot + 100 - Now()));
  for (const int ms : {800, 400, 950, 600}) SendIn(Millis(slot + ms - Now()), StrCat(ms));
  EXPECT_EQ(After(Millis(slot + 450 - Now())), Bodies{"400"});
  EXPECT_EQ(After(seconds(1)), (Bodies{"500", "600", "700", "800", "900", "950"}));
}

TEST_F(TimersTest, IndexIsCorruptOrMissing_IsRebuilt) {
  Open();
  Bodies sent;
  for (int i = 0; i < 60; ++i) SendIn(seconds(30), sent.emplace_back(StrCat(i)));
  SendIn(seconds(1), "done");
  EXPECT_EQ(After(seconds(3)), Bodies{"done"});
  Stop();
  StartProcess();
  ASSERT_TRUE(broker_env_->files().Remove("/data/timerlog/00000000000000000000").ok());
  broker_host_.disk.FlipBit("/data/config/timercheck", 2, 6);
  ASSERT_TRUE(TryStart(options_).ok());
  Run(seconds(3));
  broker_host_.disk.FlipBit("/data/timerlog/00000000000000001024", 70, 1);
  EXPECT_EQ(After(seconds(30)), sent);
  EXPECT_TRUE(Logged("unit 20 of timerlog is corrupt"));
}

TEST_F(TimersTest, RecordIsCorrupt_IsDeliveredOnceItIsRestored) {
  Open();
  const std::string body(500, 'x');
  SendIn(seconds(5), body);
  Run(seconds(2));
  broker_host_.disk.FlipBit("/data/commitlog/00000000000000000000", 300, 1);
  EXPECT_EQ(After(seconds(5)), Bodies{});
  broker_host_.disk.FlipBit("/data/commitlog/00000000000000000000", 300, 1);
  EXPECT_EQ(After(seconds(15)), Bodies{body});
  EXPECT_EQ(Info("timersLost"), "");
}

TEST_F(TimersTest, WheelIsResized_NoLossOrDuplicates) {
  Open();
  SendIn(seconds(120), "far");
  for (const int32_t window : {10, 30, 5}) {
    SendIn(seconds(20), "near");
    EXPECT_EQ(After(seconds(21)), Bodies{"near"});
    options_.timer_roll_window_slot = window;
    Restart();
  }
  EXPECT_EQ(After(seconds(60)), Bodies{"far"});
}

TEST_F(TimersTest, PrecisionIsChanged_NothingIsLostOrEarly) {
  Open();
  for (const int32_t precision_ms : {100, 10'000, 10, 1000}) {
    const std::string body = StrCat(precision_ms);
    const int64_t due = Now() + 45'555;
    SendIn(Millis(due - Now()), body);
    options_.timer_precision_ms = precision_ms;
    Restart();
    // Messages delivered in the last slot before the restart may be delivered again.
    EXPECT_EQ(std::ranges::count(After(Millis(due - 50 - Now())), body), 0);
    EXPECT_EQ(After(milliseconds(150)), Bodies{body});
    Run(seconds(30));
  }
}

TEST_F(TimersTest, TopicIsRecreated_DoesNotGetTheOldMessages) {
  Open();
  SendIn(seconds(5), "old");
  DeleteTopic("T");
  SendIn(seconds(5), "new");
  EXPECT_EQ(After(seconds(6)), Bodies{"new"});
  EXPECT_EQ(Info("timersLost"), "");
}

TEST_F(TimersTest, InATransaction_TheDelayBeginsAtTheCommit) {
  Open();
  const HalfMessage half = HalfMessageOf("m", Send(HalfArguments("m", Property("TIMER_DELAY_SEC", 3))));
  EXPECT_EQ(After(seconds(5)), Bodies{});
  caller_->Call(RequestCode::kEndTransaction, EndHeader(half, kCommit));
  EXPECT_EQ(After(milliseconds(2900)), Bodies{});
  EXPECT_EQ(After(milliseconds(200)), Bodies{"m"});
}

TEST_F(TimersTest, DiskIsAboveTheRejectRatio_SegmentsAreDeletedAndTimersSurvive) {
  options_.clean_file_forcibly_enable = true;
  Open();
  SendIn(seconds(200), "kept");
  Recall(SendIn(seconds(200), "recalled"));
  Fill(8000);
  Run(seconds(20));
  broker_host_.disk.SetSpaceLimit(broker_host_.disk.UsedBytes() * 100 / 94);
  EXPECT_EQ(After(seconds(60)), Bodies{});
  EXPECT_TRUE(Logged("writes are rejected"));
  EXPECT_NE(Info("commitLogMinOffset"), "0");
  EXPECT_EQ(Info("timerCongestNum"), "1");
  Crash(sim::SimEnv::Loss::kPower);
  Open();
  EXPECT_EQ(After(seconds(130)), Bodies{"kept"});
}

TEST_F(TimersTest, PendingTimersExceedRetention_AreReappendedSlowly) {
  options_.retention_bytes = 256 * 1024;
  Open();
  for (int i = 0; i < 60; ++i) SendIn(hours(1), std::string(10'000, 'x'));
  Run(seconds(300));
  EXPECT_LT(ParseInt<int64_t>(Info("commitLogMaxOffset")), 2'500'000);
  EXPECT_TRUE(Logged("old segments are full of pending timer messages"));
  options_.retention_bytes = 0;
  Restart();
  broker_host_.skew += hours(1);
  EXPECT_EQ(After(seconds(3)).size(), 60u);
}

TEST_F(TimersTest, SomeSegmentsHoldOnlyPendingTimers_RetentionDoesNotPause) {
  options_.retention_bytes = 2 << 20;
  Open();
  for (int i = 0; i < 40; ++i) SendIn(hours(1), std::string(10'000, 'x'));
  for (int round = 0; round < 12; ++round) {
    Fill(512);
    Run(seconds(20));
    EXPECT_LT(*ParseInt<int64_t>(Info("commitLogMaxOffset")) - *ParseInt<int64_t>(Info("commitLogMinOffset")),
              2'400'000);
  }
}

TEST_F(TimersTest, BurstExceedsTheFreeSpace_OtherTimersAreNotLost) {
  options_.clean_file_forcibly_enable = true;
  Open();
  const int64_t due = Now() + 30'000;
  for (int i = 0; i < 300; ++i) {
    SendIn(Millis(due - Now()), std::string(20'000, 'x'));
    SendIn(hours(1), std::string(20'000, 'y'));
  }
  broker_host_.disk.SetSpaceLimit(broker_host_.disk.UsedBytes() * 100 / 84);
  Run(seconds(400));
  EXPECT_EQ(Info("timersLost"), "");
  EXPECT_EQ(Info("timerCongestNum"), "300");
}

TEST_F(TimersTest, DiskIsFullOfDueTimers_TheyAreDeliveredAsTheirSegmentsExpire) {
  options_.file_reserved_time = 1;
  options_.clock_jump_delay = {};
  Open();
  for (int i = 0; i < 100; ++i) SendIn(seconds(60), std::string(20'000, 'x'));
  broker_host_.disk.SetSpaceLimit(broker_host_.disk.UsedBytes() + 2 * options_.mapped_file_size_commit_log);
  ASSERT_EQ(After(seconds(90)).size(), 0U) << "the disk is too full for deliveries";
  broker_host_.skew += hours(2);
  EXPECT_GT(After(seconds(120)).size(), 0U);
  EXPECT_EQ(Info("timersLost"), "");
}

TEST_F(TimersTest, QueueIsRemovedAndCheckpointIsGarbage_NothingIsLost) {
  Open();
  SendIn(seconds(20), "m");
  Fill(800);
  Run(seconds(10));
  Stop();
  Run(seconds(20));
  StartProcess();
  FileSystem& files = broker_env_->files();
  ASSERT_TRUE(files.Remove("/data/consumequeue/rmq_sys_wheel_timer/0/00000000000000000000").ok());
  ASSERT_TRUE(WriteFileAtomically(files, "/data/config/timercheck", std::string(4096, 'g')).ok());
  ASSERT_TRUE(TryStart(options_).ok());
  EXPECT_EQ(After(seconds(2)), Bodies{"m"});
}

TEST_F(TimersTest, NothingIsPending_NothingIsWritten) {
  Open();
  SendIn(seconds(1), "m");
  Run(seconds(30));
  std::set<std::string> written;
  broker_host_.disk.SetObserver([&](const auto& operation) { written.insert(operation.path); });
  Run(seconds(60));
  broker_host_.disk.SetObserver({});
  EXPECT_EQ(written, std::set<std::string>{});
}

TEST_F(TimersTest, Index_SlotExceedsTheMemoryLimit_ReturnsAllInOrder) {
  Open();
  const int64_t slot = Now() / 1000 * 1000 + 60'000;
  for (int i = 0; i < 200; ++i) SendIn(Millis(slot + 1 + i * 37 % 50 - Now()), "m");
  const auto store = OpenStoreOnly();
  TimerMetrics metrics(*broker_env_);
  TimerIndex index({*broker_env_, *store, metrics, 8}, options_, {});
  while (index.CatchUp().value() == Progress::kMore) continue;
  std::vector<TimerKey> keys;
  for (; const TimerEntry* front = index.Front(slot + 1000).value(); index.Pop())
    keys.push_back(front->key());
  EXPECT_EQ(keys.size(), 200u);
  EXPECT_EQ(std::ranges::adjacent_find(keys, std::greater_equal()), keys.end());
}

TEST_F(TimersTest, Index_MessageCountExcludesRecallsAndRecalledMessages) {
  Open();
  for (int i = 0; i < 3; ++i) SendIn(seconds(60), "kept");
  const std::string handle = SendIn(seconds(60), "recalled");
  for (int i = 0; i < 2; ++i) ASSERT_EQ(Recall(handle).code, ResponseCode::kSuccess);
  const auto store = OpenStoreOnly();
  TimerMetrics metrics(*broker_env_);
  TimerIndex index({*broker_env_, *store, metrics}, options_, {});
  while (index.CatchUp().value() == Progress::kMore) continue;
  EXPECT_EQ(index.CountBetween(0, INT64_MAX).records, 6);
  EXPECT_EQ(index.CountBetween(0, INT64_MAX).messages, 3);
}

TEST(TimerProgress, Ranges_AreMergedAndCoverTheRightEntries) {
  const auto entry = [](int64_t at_ms, int64_t offset, int32_t delay_after_roll_s = 0) {
    return TimerEntry{.at_ms = at_ms,
                      .offset = offset,
                      .delay_after_roll_s = delay_after_roll_s,
                      .kind = TimerEntry::Kind::kMessage};
  };
  TimerProgress progress;
  for (int64_t i = 1; i <= 10; ++i) progress.Add({i, {i * 100, 3}});
  progress.Add({20, {500, 0}});
  EXPECT_EQ(progress.Encode(), "v1 r,10,1000,3 r,20,500,0");
  progress = *TimerProgress::Decode(progress.Encode());
  EXPECT_TRUE(progress.Covers(entry(1000, 2)) && progress.Covers(entry(499, 19)));
  EXPECT_FALSE(progress.Covers(entry(1000, 3)) || progress.Covers(entry(500, 10)) ||
               progress.Covers(entry(1, 20)));
  EXPECT_TRUE(progress.Covers(entry(900, 1, 5)));
  EXPECT_FALSE(progress.DeliveriesOnly(0).Covers(entry(900, 1, 5)));
  EXPECT_FALSE(progress.Below(2).Covers(entry(1, 2)));
  for (const char* bad : {"", "v2", "v1 ", "v1 x,1,1,1", "v1 r,1,1", "v1 r,1,a,1"}) {
    EXPECT_FALSE(TimerProgress::Decode(bad)) << bad;
  }
}

}  // namespace
}  // namespace orbitmq::broker
