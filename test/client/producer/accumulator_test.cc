// SPDX-License-Identifier: Apache-2.0
// Asynchronous sends with default options, against the real broker in virtual time.
#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "test/client/served_client_fixture.h"

namespace orbitmq::client {
namespace {

class AccumulatorTest : public ServedClientTest {
 protected:
  void Open(int32_t queues = 1, const std::string& attributes = {}) {
    StartBroker(broker_config_);
    ASSERT_EQ(CreateTopic("D", queues, 6, attributes).code, 0);
    Run(Millis(2000));
    producer_ = &StartClient<ProducerCore>(config_);
    ASSERT_TRUE(Produce(*producer_, NewMessage("-", "D")).ok());
  }
  void Post(Message message, SendOptions options = {}) {
    producer_->SendAsync(std::move(message), std::move(options),
                         [this](SendOutcome outcome) { outcomes_.push_back(std::move(outcome)); });
  }
  // Each body begins with the number of its message.
  void PostNumbers(int count, size_t bytes = 100, const SendOptions& options = {}) {
    for (int i = 0; i < count; ++i) Post({"D", StrCat(next_number_++, std::string(bytes, ' '))}, options);
  }
  void Finish(Millis timeout = Millis(59'000)) {
    const auto flushed = StartCall<Done>([&](auto done) { producer_->Flush(timeout, done); });
    scheduler_.RunUntil(scheduler_.now() + timeout + Millis(1), [&] { return flushed->has_value(); });
    EXPECT_TRUE(flushed->value().ok());
    Run(Millis(1));
    EXPECT_EQ(producer_->Statistics().memory_bytes, 0u);
  }
  int64_t Failures() const { return std::ranges::count(outcomes_, false, &SendOutcome::ok); }
  std::vector<broker::DecodedMessage> Stored() {
    std::vector<broker::DecodedMessage> all;
    for (auto more = PullAll("D"); !more.empty();
         more = broker::Decode(Pull({.topic = "D", .offset = std::ssize(all)})))
      all.insert(all.end(), more.begin(), more.end());
    return all;
  }
  void ExpectStoredInOrder() {
    const auto stored = Stored();
    ASSERT_EQ(std::ssize(stored), 1 + next_number_);
    for (int i = 0; i < next_number_; ++i) ASSERT_EQ(std::stoi(stored[i + 1].body), i);
  }
  Status SendBlocking(const std::string& key) {
    return Await<SendResult>([&](auto done) {
             producer_->Send({"D", "x"}, {.sharding_key = key}, done);
           })
        .status();
  }

  // The messages of one request have the same one.
  size_t RequestCount() const {
    std::set<std::string> ids;
    for (const SendOutcome& outcome : outcomes_) ids.insert(outcome.value().transaction_id);
    return ids.size();
  }
  // The producer learns from the response to such a send that the broker takes mixed batches.
  void OpenMixed(int32_t queues = 1, const std::string& attributes = {}) {
    Open(queues, attributes);
    ASSERT_TRUE(SendBlocking("k").ok());
  }

  broker::BrokerOptions broker_config_ = BrokerConfig();
  ProducerOptions config_ = ProducerConfig("p");
  ProducerCore* producer_ = nullptr;
  std::vector<SendOutcome> outcomes_;
  int next_number_ = 0;
};

TEST_F(AccumulatorTest, Burst_OfAnySize_IsSpreadEvenly) {
  Open(8);
  for (const int count : {11, 5, 13, 100, 7, 1000, 10'000}) {
    PostNumbers(count);
    Finish();
    std::vector<int> per_queue(8);
    for (const SendOutcome& outcome : outcomes_) ++per_queue.at(outcome.value().queue.queue_id);
    const auto [least, most] = std::ranges::minmax(per_queue);
    EXPECT_LE(most - least, 1 + count / 2000) << count;
  }
}

TEST_F(AccumulatorTest, SharedRequest_EvenInABatchTopic_StoresWhatSingleSendsWould) {
  Open(1, "+queue.type=BatchCQ");
  PostNumbers(3);
  Finish();
  const auto stored = Stored();
  ASSERT_EQ(stored.size(), 4u);
  PropertyMap expected = PropertiesToMap(stored[0].properties);
  for (size_t i = 0; i < 3; ++i) {
    expected[std::string(property::kUniqueKey)] = outcomes_.at(i).value().message_id;
    PropertyMap found = PropertiesToMap(stored[i + 1].properties);
    found[std::string(property::kCrc32)] = expected[std::string(property::kCrc32)];
    EXPECT_EQ(found, expected);
    EXPECT_EQ(outcomes_[i]->queue_offset, stored[i + 1].queue_offset);
    EXPECT_EQ(DecodeOffsetMessageId(outcomes_[i]->offset_message_id)->log_offset.value,
              stored[i + 1].log_offset);
  }
}

TEST_F(AccumulatorTest, BatchExceedsTheBrokersLimit_IsSplitInOrder_AndOnlyALargeMessageFails) {
  broker_config_.max_message_size = 2048;
  Open();
  const SendOptions key{.sharding_key = "k"};
  PostNumbers(400, 100, key);
  Post({"D", std::string(3000, 'x')}, key);
  PostNumbers(403, 100, key);
  Finish();
  ASSERT_EQ(Failures(), 1);
  // Its rejection overtakes the earlier sends, which wait for the disk.
  EXPECT_EQ(std::ranges::find(outcomes_, false, &SendOutcome::ok)->messages.at(0).body.size(), 3000u);
  ExpectStoredInOrder();
}

TEST_F(AccumulatorTest, Ordered_QueuesChangeWhileBatchesAreSplit_NothingStalls) {
  broker_config_.max_message_size = 4096;
  config_.ordered = true;
  config_.client.route_poll_interval = Millis(1000);
  Open(8);
  network_.SetLatency(kClientIp, Millis(20));
  for (int i = 0; i < 20'000; ++i) PostNumbers(1, 100, {.sharding_key = StrCat(i % 64)});
  ASSERT_EQ(CreateTopic("D", 7).code, 0);
  Finish(Millis(20'000));
  EXPECT_EQ(Failures(), 0);
}

TEST_F(AccumulatorTest, BlockingSend_OnANewProducer_FollowsEarlierSendsOfItsKey) {
  Open();
  for (const char* body : {"1", "2", "3"}) Post({"T", body}, {.sharding_key = "k"});
  const auto last = Await<SendResult>([&](auto done) {
    producer_->Send({"T", "4"}, {.sharding_key = "k"}, done);
  });
  EXPECT_EQ(last.value().queue_offset, 3);
}

TEST_F(AccumulatorTest, BrokerHangs_NoSendFailsLongBeforeItsTimeout) {
  Open();
  network_.Block(broker::kBrokerIp, kClientIp);
  for (int tenth = 0; tenth < 400; ++tenth, Run(Millis(100))) PostNumbers(1);
  EXPECT_NEAR(static_cast<double>(Failures()), 105, 7);
}

TEST_F(AccumulatorTest, IdempotencyKeys_ShareARequest_AndDuplicatesGetTheirOriginalsOffsets) {
  Open(1, "+dedup.window=300");
  for (const std::string_view keys : {"abc", "dbeea"}) {
    for (const char key : keys) Post({.topic = "D", .body = "x", .idempotency_key = {key}});
    Finish();
  }
  std::string offsets;
  for (const SendOutcome& outcome : outcomes_)
    StrAppend(offsets, outcome.value().message_id, outcome->queue_offset);
  EXPECT_EQ(offsets, "a1b2c3d4b2e5e5a1");
  EXPECT_EQ(PullAll("D").size(), 6u);
}

TEST_F(AccumulatorTest, ExplicitBatchWithDuplicates_HooksGetTheOriginalsOffsets) {
  std::string offsets;
  config_.client.send_hooks = {[&offsets](Message&) -> AfterSend {
    return [&offsets](const Result<SendResult>& sent) { offsets.insert(0, StrCat(sent->queue_offset)); };
  }};
  Open(1, "+dedup.window=300");
  for (const std::string_view keys : {"abc", "dbea"}) {
    std::vector<Message> batch;
    for (const char key : keys) batch.push_back({.topic = "D", .body = "x", .idempotency_key = {key}});
    offsets.clear();
    ASSERT_TRUE(
        Await<SendResult>([&](auto done) { producer_->SendBatch(batch, {.sharding_key = "k"}, done); }).ok());
    Run(Millis(10));
  }
  EXPECT_EQ(offsets, "4251");
}

TEST_F(AccumulatorTest, Outage_ShorterThanTheTimeout_FailsNothing) {
  config_.ordered = true;
  Open();
  Stop();
  Run(Millis(100));
  for (int second = 0; second < 25; ++second, Run(Millis(1000))) PostNumbers(200, 100, {.sharding_key = "k"});
  Start(BrokerConfig());
  Finish();
  EXPECT_EQ(Failures(), 0);
  ExpectStoredInOrder();
}

TEST_F(AccumulatorTest, LongOutage_EachSendGetsItsOwnThirtySeconds) {
  Open();
  Stop();
  Run(Millis(100));
  for (int tenth = 0; tenth < 400; ++tenth, Run(Millis(100))) PostNumbers(1);
  EXPECT_NEAR(static_cast<double>(Failures()), 105, 7);
  for (const SendOutcome& outcome : outcomes_) {
    EXPECT_EQ(outcome.status().code(), StatusCode::kUnavailable) << outcome.status().ToString();
    EXPECT_EQ(outcome.status().persisted(), Persisted::kNo);
  }
  Start(BrokerConfig());
  Finish();
  EXPECT_LT(Failures(), 130);
  EXPECT_EQ(std::ssize(Stored()), 401 - Failures());
}

TEST_F(AccumulatorTest, ShortTimeout_BehindABacklog_ExpiresInTime) {
  Open();
  Stop();
  Run(Millis(100));
  PostNumbers(2000);
  Post({"D", "urgent"}, {.timeout = Millis(200)});
  Run(Millis(250));
  ASSERT_EQ(outcomes_.size(), 1u);
  EXPECT_EQ(outcomes_[0].messages.at(0).body, "urgent");
}

TEST_F(AccumulatorTest, Shutdown_InAnOutage_HandsBackEveryMessage) {
  Open(4);
  Stop();
  Run(Millis(100));
  PostNumbers(5000);
  producer_->SendAsync({"D", "unattended"}, {}, {});
  EXPECT_EQ(ShutdownClient(*producer_).code(), StatusCode::kTimeout);
  Run(Millis(1));
  std::map<int, StatusCode> codes;
  for (const SendOutcome& outcome : outcomes_) {
    codes[std::stoi(outcome.messages.at(0).body)] = outcome.status().code();
    ASSERT_EQ(outcome.status().code(), StatusCode::kCancelled);
  }
  EXPECT_EQ(codes.size(), 5000u);
  EXPECT_TRUE(Logged("an asynchronous send without a callback failed"));
  EXPECT_EQ(producer_->Statistics().memory_bytes, 0u);
}

TEST_F(AccumulatorTest, SlowLink_BacklogOutlastsTheTimeout_FailsNothing_AndLeavesRoomForABlockingSend) {
  config_.async_timeout = Millis(5000);
  Open();
  network_.SetBandwidth(broker::kBrokerIp, 125'000);
  PostNumbers(2000, 1000);
  Run(Millis(5000));
  EXPECT_TRUE(Await<SendResult>([&](auto done) { producer_->Send({"T", "x"}, {}, done); }).ok());
  EXPECT_LT(outcomes_.size(), 1000u);
  Finish(Millis(20'000));
  EXPECT_EQ(Failures(), 0);
  network_.RemoveAllFaults();
  ExpectStoredInOrder();
}

TEST_F(AccumulatorTest, MissingOrThrottledTopic_FillsOnlyItsShare_AndDelaysNoOther) {
  broker_config_.auto_create_topic_enable = false;
  config_.client.memory_bytes_max = size_t{1} << 20;
  Open();
  caller_->Call(proto::RequestCode::kUpdateQuota,
                proto::UpdateQuotaRequestHeader{.kind = "topic", .name = "T", .send_messages = 2});
  for (const char* stuck : {"Missing", "T"}) {
    for (int i = 0; i < 1500; ++i, Run(Millis(1))) Post({stuck, std::string(1000, 'x')});
    EXPECT_EQ(outcomes_.back().status().code(), StatusCode::kBusy);
    outcomes_.clear();
    PostNumbers(20);
    Run(Millis(20));
    EXPECT_EQ(std::ranges::count_if(outcomes_,
                                    [](const auto& sent) { return sent.ok() && sent->queue.topic == "D"; }),
              20);
  }
}

TEST_F(AccumulatorTest, ManyMissingTopics_LeaveMemoryForAHealthyOne) {
  broker_config_.auto_create_topic_enable = false;
  config_.client.memory_bytes_max = size_t{1} << 20;
  Open();
  for (int i = 0; i < 3000; ++i, Run(Millis(2))) Post({StrCat("Missing", i % 20), std::string(1000, 'x')});
  ASSERT_EQ(outcomes_.back().status().code(), StatusCode::kBusy);
  outcomes_.clear();
  PostNumbers(50, 1000);
  Run(Millis(100));
  EXPECT_EQ(std::ranges::count(outcomes_, true, &SendOutcome::ok), 50);
}

TEST_F(AccumulatorTest, ShardingKey_UnderAQuota_KeepsItsOrder_AndPassesAFailedSend) {
  broker_config_.max_message_size = 64 << 10;
  Open();
  caller_->Call(proto::RequestCode::kUpdateQuota,
                proto::UpdateQuotaRequestHeader{.kind = "topic", .name = "D", .send_messages = 300});
  for (int i = 0; i < 3000; ++i, Run(Millis(1))) {
    PostNumbers(1, 100, {.sharding_key = "k"});
    if (i == 1000) Post({"D", std::string(100'000, 'x')}, {.sharding_key = "k"});
  }
  Finish();
  EXPECT_EQ(Failures(), 1);
  caller_->Call(proto::RequestCode::kUpdateQuota,
                proto::UpdateQuotaRequestHeader{.kind = "topic", .name = "D", .send_messages = 0});
  ExpectStoredInOrder();
}

TEST_F(AccumulatorTest, FewKeysInOverlappingRequests_TheirBacklogLeavesInFullBatches) {
  Open();
  network_.SetLatency(kClientIp, Millis(10));
  config_.group = "ordered";
  config_.ordered = true;
  for (ProducerCore* producer : {producer_, &StartClient<ProducerCore>(config_)}) {
    producer_ = producer;
    ASSERT_TRUE(SendBlocking("k").ok());
    outcomes_.clear();
    for (int i = 0; i < 2000; ++i, Run(std::chrono::microseconds(200)))
      PostNumbers(1, 10, {.sharding_key = StrCat(i % 8)});
    Finish();
    EXPECT_LT(RequestCount(), 100u);
  }
}

TEST_F(AccumulatorTest, MixedSends_ShareARequest_AndEachIsTreatedAsASingleSend) {
  config_.compression = BodyCompression::kZlib;
  config_.batch_linger = Millis(10);
  OpenMixed(2);
  const SendOptions first_queue{.queue = MessageQueue{"D", broker_config_.broker_name, 0}};
  const size_t before = PullAll("D").size();
  Post({.topic = "D", .body = "timer", .deliver_after = Millis(8000)}, first_queue);
  Post({.topic = "D", .body = "plain"}, first_queue);
  Post({.topic = "D", .body = "priority", .priority = 1}, first_queue);
  Post({.topic = "D", .body = std::string(10'000, 'z')}, first_queue);
  Post({.topic = "D", .body = "level", .delay_level = 2}, first_queue);
  Post({.topic = "D", .body = "recalled", .deliver_after = Millis(8000)}, first_queue);
  Finish();
  ASSERT_EQ(Failures(), 0);
  EXPECT_EQ(RequestCount(), 1u);
  std::string summary;
  for (const SendOutcome& sent : outcomes_)
    StrAppend(summary, sent->queue.queue_id, sent->recall_handle.empty() ? " " : "r ");
  EXPECT_EQ(summary, "0r 0 1 0 0 0r ");
  EXPECT_TRUE(
      Await<Done>([&](auto done) { producer_->Recall("D", outcomes_[5]->recall_handle, done); }).ok());
  auto stored = Stored();
  ASSERT_EQ(stored.size(), before + 2);
  for (const auto& [sent, found] :
       {std::pair(outcomes_[1], stored[before]), std::pair(outcomes_[3], stored.back())}) {
    EXPECT_EQ(sent->queue_offset, found.queue_offset);
    EXPECT_EQ(DecodeOffsetMessageId(sent->offset_message_id)->log_offset.value, found.log_offset);
    EXPECT_EQ(FindProperty(found.properties, property::kUniqueKey), sent->message_id);
  }
  const proto::Command compressed = Pull({.topic = "D", .offset = stored.back().queue_offset});
  const Bytes record = compressed.JoinedBody();
  EXPECT_NE(DecodeMessage(record.view(), BodyCheck::kTrust)->sys_flag & sys_flag::kCompressed, 0);
  Run(Millis(12'000));
  stored = Stored();
  ASSERT_EQ(stored.size(), before + 4);
  EXPECT_EQ(stored[before + 2].body + stored[before + 3].body, "leveltimer");
}

TEST_F(AccumulatorTest, MixedSends_OneIsRejected_OnlyThatIsHandedBack_AsItWasSent) {
  config_.compression = BodyCompression::kZlib;
  OpenMixed();
  const Message late{.topic = "D", .body = std::string(10'000, 'z'), .deliver_after = std::chrono::years(50)};
  Post({.topic = "D", .body = "a", .delay_level = 1});
  Post(late);
  Post({.topic = "D", .body = "b", .lite_topic = "no-parent"});
  Post({.topic = "D", .body = "c", .priority = 0});
  Finish();
  std::map<std::string, Message> failed;
  for (const SendOutcome& sent : outcomes_) {
    for (const Message& message : sent.messages) failed[message.body] = message;
  }
  ASSERT_EQ(failed.size(), 2u);
  EXPECT_EQ(failed[late.body].deliver_after, late.deliver_after);
  EXPECT_EQ(failed["b"].lite_topic, "no-parent");
  EXPECT_TRUE(failed["b"].properties.empty());
}

TEST_F(AccumulatorTest, MixedSends_Duplicates_GetTheirOriginalsResults) {
  OpenMixed(1, "+dedup.window=300");
  for (const std::string_view keys : {"ab", "cba"}) {
    for (const char key : keys)
      Post({.topic = "D",
            .body = "x",
            .deliver_after = Millis(key == 'a' ? 0 : 20'000),
            .idempotency_key = {key}});
    Finish();
  }
  for (const auto& [first, again] : {std::pair(0, 4), std::pair(1, 3)}) {
    EXPECT_EQ(outcomes_[again].value().offset_message_id, outcomes_[first].value().offset_message_id);
    EXPECT_EQ(outcomes_[again]->recall_handle, outcomes_[first]->recall_handle);
  }
  Run(Millis(25'000));
  EXPECT_EQ(Stored().size(), 5u);
}

TEST_F(AccumulatorTest, LargeAndSelectedSends_ShareRequests) {
  Open();
  const SendOptions selected{
      .selector = [](const auto&, const Message& message) { return message.body.size(); }};
  PostNumbers(100, 10, selected);
  PostNumbers(20, 5000, selected);
  Finish();
  EXPECT_LE(RequestCount(), 6u);
  ExpectStoredInOrder();
}

TEST_F(AccumulatorTest, Selector_SeesTheMessageAsItWasSent) {
  Open();
  std::vector<Message> seen;
  const SendOptions selected{.selector = [&seen](const auto&, const Message& message) {
    seen.push_back(message);
    return size_t{0};
  }};
  Message message{.topic = "D", .body = "b", .tag = "t", .keys = {"k1", "k2"}, .properties = {{"p", "v"}}};
  message.deliver_after = Millis(5);
  Post(message, selected);
  message.idempotency_key = "id";
  Post(message, selected);
  Finish();
  ASSERT_EQ(seen.size(), 2u);
  for (const Message& got : seen) {
    EXPECT_EQ(std::tie(got.topic, got.body, got.tag, got.keys, got.properties, got.deliver_after),
              std::tie(message.topic, message.body, message.tag, message.keys, message.properties,
                       message.deliver_after));
  }
  EXPECT_EQ(seen[0].idempotency_key + "," + seen[1].idempotency_key, ",id");
}

TEST_F(AccumulatorTest, BlockingSends_AtTheSameTime_ShareARequest) {
  OpenMixed();
  for (int i = 0; i < 10; ++i)
    producer_->Send({"D", StrCat(i)}, {},
                    [this](Result<SendResult> sent) { outcomes_.emplace_back(std::move(sent)); });
  Finish();
  EXPECT_EQ(RequestCount(), 1u);
  const auto stored = Stored();
  ASSERT_EQ(outcomes_.size(), 10u);
  for (size_t i = 0; i < outcomes_.size(); ++i) {
    const broker::DecodedMessage& found = stored.at(static_cast<size_t>(outcomes_[i]->queue_offset));
    EXPECT_EQ(found.body, StrCat(i));
    EXPECT_EQ(FindProperty(found.properties, property::kUniqueKey), outcomes_[i]->message_id);
  }
}

TEST_F(AccumulatorTest, Ordered_UnknownOutcome_IsNotRetriedAfterTheDedupWindow) {
  config_.ordered = true;
  config_.attempt_timeout_max = Millis(1000);
  Open(1, "+dedup.window=4");
  network_.Block(broker::kBrokerIp, kClientIp);
  PostNumbers(1, 100, {.sharding_key = "k"});
  Run(Millis(4500));
  EXPECT_EQ(outcomes_.at(0).status().persisted(), Persisted::kMaybe);
  network_.RemoveAllFaults();
  Finish();
  ExpectStoredInOrder();
  EXPECT_EQ(producer_->Statistics().blocked_keys, 1u);
  EXPECT_TRUE(Logged("has blocked its key"));
  ASSERT_TRUE(producer_->ResumeKey("D", "k").ok());
  EXPECT_EQ(producer_->Statistics().blocked_keys, 0u);
}

TEST_F(AccumulatorTest, Ordered_BlockingSendStoredNothing_BlocksItsKeyOnlyIfAnotherSendWaits) {
  config_.ordered = true;
  Open();
  Stop();
  Run(Millis(100));
  EXPECT_EQ(SendBlocking("alone").code(), StatusCode::kUnavailable);
  producer_->Send({"D", "x"}, {.sharding_key = "followed"}, [](const Result<SendResult>&) {});
  EXPECT_EQ(SendBlocking("followed").code(), StatusCode::kFailedPrecondition);
  Start(BrokerConfig());
  Run(Millis(2000));
  EXPECT_TRUE(SendBlocking("alone").ok());
  EXPECT_EQ(SendBlocking("followed").code(), StatusCode::kFailedPrecondition);
}

TEST_F(AccumulatorTest, HooksAndMetrics_SeeEachMessageOfASharedRequest) {
  std::string events;
  ClientMetrics metrics;
  config_.client.metrics = [&](const ClientMetrics& latest) { metrics = latest; };
  config_.client.send_hooks = {[&](Message& message) {
    return [&, body = message.body](const Result<SendResult>& sent) {
      StrAppend(events, body, sent->queue_offset);
    };
  }};
  Open();
  for (const char* body : {"a", "bb"})
    producer_->SendAsync({"D", body}, {}, [&](const SendOutcome&) { events += '!'; });
  EXPECT_TRUE(ShutdownClient(*producer_).ok());
  EXPECT_EQ(events, "-0a1bb2!!");
  EXPECT_EQ(metrics.sent.succeeded, 3u);
  EXPECT_EQ(metrics.sent.body_bytes, 4u);
}

}  // namespace
}  // namespace orbitmq::client
