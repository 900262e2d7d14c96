// SPDX-License-Identifier: Apache-2.0
// Automatic batching, and the limits on in-flight sends.
#include <algorithm>
#include <deque>
#include <string>
#include <vector>

#include "client/producer/async_budget.h"
#include "client/producer/queue_selector.h"
#include "client/producer/send_window.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/topics/dedup_window.h"
#include "remoting/protocol/codes.h"
#include "test/client/sim_client_fixture.h"
#include "test/common/fake_clock.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

class BatchingTest : public SimClientTest {
 protected:
  void StartBatching(ProducerOptions options) {
    ns_->fake.SetRoute(kTopic, {&a_->fake}, 4);
    StartProducer(std::move(options));
    // Fetch the route first, so that later sends wait only for the linger time.
    ASSERT_TRUE(Send(NewMessage("first")).ok());
    singles_ = Singles();
  }
  void StartBatching() { StartBatching(Batching()); }
  ProducerOptions Batching(int retries = 2) const {
    return {.client = Client(), .group = "p", .retries = retries, .batch_linger = milliseconds(20)};
  }
  ProducerOptions Defaults() const { return {.client = Client(), .group = "p"}; }
  void StartWithTwoBrokers(ProducerOptions options) {
    ns_->fake.SetRoute(kTopic, {&a_->fake, &b_->fake}, 1);
    StartProducer(std::move(options));
    for (int i = 0; i < 2; ++i) ASSERT_TRUE(Send(NewMessage("first")).ok());
  }
  void AnswerLikeOurBroker() {
    a_->fake.Override(RequestCode::kSendMessageV2, [](const proto::CommandView&) {
      net::Response response;
      proto::EncodeHeader(proto::SendMessageResponseHeader{.msg_id = "ID", .orbitmq_mixed = true},
                          response.ext);
      return response;
    });
  }
  void RejectBatches(int32_t code) {
    a_->fake.Override(RequestCode::kSendBatchMessage,
                      [code](const proto::CommandView&) { return FakeReply(code, "no batches here"); });
  }
  size_t Batches() const { return a_->fake.RequestCount(RequestCode::kSendBatchMessage); }
  size_t Singles() const { return a_->fake.RequestCount(RequestCode::kSendMessageV2) - singles_; }
  std::vector<std::shared_ptr<Sent>> SendMany(int count, const SendOptions& options = {}) {
    std::vector<std::shared_ptr<Sent>> sends;
    for (int i = 0; i < count; ++i) sends.push_back(SendAsync(NewMessage(std::to_string(i)), options));
    return sends;
  }
  void ExpectAllOk(const std::vector<std::shared_ptr<Sent>>& sends) {
    for (const auto& sent : sends) {
      ASSERT_EQ(sent->results.size(), 1u);
      EXPECT_TRUE(sent->results.front().ok()) << sent->status().ToString();
    }
  }

 private:
  size_t singles_ = 0;
};

TEST_F(BatchingTest, SendAsync_ManyWithinLinger_ShareOneRequestWithSeparateResults) {
  StartBatching();
  const auto sends = SendMany(10);
  Run(milliseconds(18));
  EXPECT_EQ(Batches(), 0u);
  Run(milliseconds(10));
  ExpectAllOk(sends);
  EXPECT_EQ(Batches(), 1u);
  EXPECT_EQ(Singles(), 0u);
  std::set<std::string> ids;
  for (size_t i = 0; i < sends.size(); ++i) {
    const SendResult& result = *sends[i]->results.front();
    EXPECT_EQ(result.queue, sends[0]->results.front()->queue);
    EXPECT_EQ(result.queue_offset, sends[0]->results.front()->queue_offset + static_cast<int64_t>(i));
    EXPECT_EQ(result.offset_message_id, "ID");
    EXPECT_EQ(result.message_id.size(), 32u);
    ids.insert(result.message_id);
  }
  EXPECT_EQ(ids.size(), sends.size());
}

TEST_F(BatchingTest, SendAsync_OneWithinLinger_IsSentUnbatched) {
  StartBatching();
  const auto sends = SendMany(1);
  Run(milliseconds(30));
  ExpectAllOk(sends);
  EXPECT_EQ(Batches(), 0u);
  EXPECT_EQ(Singles(), 1u);
}

TEST_F(BatchingTest, SendAsync_PropertiesThatABrokerMayReject_AreSentAlone) {
  StartBatching();
  const auto sends = SendMany(2);
  Message large = NewMessage("x");
  large.properties["p"] = std::string(30'000, 'x');
  SendAsync(large);
  Run(milliseconds(30));
  ExpectAllOk(sends);
  EXPECT_EQ(Batches(), 1u);
  EXPECT_EQ(Singles(), 1u);
}

TEST_F(BatchingTest, SendAsync_BatchIsFull_IsSentImmediately) {
  ProducerOptions options = Batching();
  options.batch_linger = milliseconds(1000);
  options.batch_bytes_max = 2048;
  StartBatching(options);
  std::vector<std::shared_ptr<Sent>> sends;
  for (int i = 0; i < 20; ++i) sends.push_back(SendAsync(NewMessage(std::string(400, 'x'))));
  Run(milliseconds(20));
  // Four such messages with their properties fit into 2 KiB.
  EXPECT_EQ(Batches(), 4u);
  EXPECT_FALSE(sends.back()->done());
  Run(milliseconds(1000));
  ExpectAllOk(sends);
}

TEST_F(BatchingTest, SendAsync_KeysAndQueues_AreBatchedSeparately) {
  StartBatching();
  SendOptions by_key;
  by_key.sharding_key = "k";
  SendOptions to_queue;
  to_queue.queue = MessageQueue{kTopic, "a", 2};  // The key selects queue 3.
  const auto keyed = SendMany(5, by_key);
  const auto queued = SendMany(5, to_queue);
  Run(milliseconds(30));
  ExpectAllOk(keyed);
  ExpectAllOk(queued);
  EXPECT_EQ(Batches(), 2u);
  EXPECT_EQ(queued.back()->results.front()->queue, *to_queue.queue);
}

// Messages that are compressed, delayed or routed by a selector are sent individually, after earlier
// messages.
TEST_F(BatchingTest, SendAsync_UnbatchableMessage_KeepsOrder) {
  ProducerOptions options = Batching();
  options.compression = BodyCompression::kZlib;
  StartBatching(options);
  SendOptions by_key;
  by_key.sharding_key = "k";
  std::vector<std::shared_ptr<Sent>> sends = SendMany(3, by_key);
  sends.push_back(SendAsync(NewMessage(std::string(5000, 'z')), by_key));
  Message delayed = NewMessage("delayed");
  delayed.delay_level = 1;
  for (const auto& sent : SendMany(2, by_key)) sends.push_back(sent);
  sends.push_back(SendAsync(delayed, by_key));
  Run(milliseconds(50));
  ExpectAllOk(sends);
  EXPECT_EQ(Batches(), 2u);
  EXPECT_EQ(Singles(), 2u);
  std::vector<std::string> stored = a_->fake.StoredBodies(kTopic);
  ASSERT_EQ(stored.size(), 8u);
  stored.erase(stored.begin() + 4);  // The compressed one.
  EXPECT_EQ(stored, (std::vector<std::string>{"first", "0", "1", "2", "0", "1", "delayed"}));
}

TEST_F(BatchingTest, SendAsync_InvalidMessage_DoesNotFailTheBatch) {
  StartBatching();
  const auto before = SendAsync(NewMessage("good"));
  const std::vector invalid = {SendAsync(NewMessage("")), SendAsync(NewMessage("x", "no spaces")),
                               SendAsync({.topic = kTopic, .body = "x", .tag = std::string(40'000, 't')})};
  const auto after = SendAsync(NewMessage("good too"));
  Run(milliseconds(30));
  ExpectAllOk({before, after});
  for (const auto& bad : invalid) EXPECT_EQ(bad->results.at(0).status().code(), StatusCode::kInvalidArgument);
}

TEST_F(BatchingTest, SendAsync_BrokerRejectsAllBatches_MessagesAreSentSingly) {
  StartBatching(Defaults());
  RejectBatches(ResponseCode::kMessageIllegal);
  const auto sends = SendMany(5, {.sharding_key = "k"});
  Run(milliseconds(100));
  ExpectAllOk(sends);
  EXPECT_EQ(Join(a_->fake.StoredBodies(kTopic), " "), "first 0 1 2 3 4");
}

TEST_F(BatchingTest, SendAsync_ApacheThrowsOnALargeBatch_ItIsSplit) {
  StartBatching(Defaults());
  a_->fake.Override(RequestCode::kSendBatchMessage, [](const proto::CommandView& request) {
    const auto thrown =
        FakeReply(ResponseCode::kSystemError, "java.lang.RuntimeException: message body size exceeded");
    return request.body.size() > 1000 ? std::optional(thrown) : std::nullopt;
  });
  const auto sends = SendMany(100, {.sharding_key = "k"});
  Run(milliseconds(500));
  ExpectAllOk(sends);
  EXPECT_LT(Batches() + Singles(), 30u);
}

TEST_F(BatchingTest, SendAsync_OutcomeOfABatchIsUnknown_ItIsNotSplit) {
  StartBatching(Defaults());
  RejectBatches(ResponseCode::kSystemError);
  const auto sends = SendMany(4, {.sharding_key = "k"});
  Run(milliseconds(100));
  for (const auto& sent : sends) EXPECT_EQ(sent->results.at(0).status().persisted(), Persisted::kMaybe);
  EXPECT_EQ(Batches() + Singles(), 1u);
}

TEST_F(BatchingTest, SendAsync_DefaultOptions_OnlyWaitingMessagesShareARequest) {
  StartBatching(Defaults());
  const auto sends = SendMany(100);
  Run(milliseconds(10));
  ExpectAllOk(sends);
  EXPECT_EQ(Batches(), 4u);
  EXPECT_FALSE(FindProperty(a_->fake.sends().back().properties, property::kUniqueKey));
  a_->fake.NeverRespondTo(RequestCode::kSendMessageV2);
  for (size_t i = 1; i <= 8; ++i) {
    SendMany(1);
    Run(milliseconds(10));
    EXPECT_EQ(Singles(), i);
  }
}

TEST_F(BatchingTest, SendAsync_QuietKeyBesideAStreamOfFullBatches_GetsItsTurn) {
  ProducerOptions options = Defaults();
  options.batch_bytes_max = 1024;
  StartBatching(options);
  const auto send_stream = [&](int count) {
    for (int i = 0; i < count; ++i) SendAsync(NewMessage(std::string(400, 'x')));
    Run(milliseconds(50));
  };
  send_stream(8);
  a_->fake.NeverRespondTo(RequestCode::kSendBatchMessage);
  send_stream(40);
  const auto quiet = SendMany(1, {.sharding_key = "1"});
  send_stream(0);
  EXPECT_FALSE(quiet.front()->done());  // The broker is the bottleneck.
  send_stream(10);
  ExpectAllOk(quiet);
}

TEST_F(BatchingTest, SendAsync_PropertyThatBrokersActOn_IsSentAlone) {
  StartBatching(Defaults());
  for (const char* name : {"INNER_MULTI_DISPATCH", "__STARTDELIVERTIME", "__SHARDINGKEY", "colour"}) {
    for (int i = 0; i < 2; ++i)
      SendAsync({.topic = kTopic, .body = "x", .properties = {{name, "1"}}}, {.sharding_key = "k"});
  }
  Run(milliseconds(10));
  EXPECT_EQ(Singles(), 6u);
  EXPECT_EQ(Batches(), 1u);
}

TEST_F(BatchingTest, SendAsync_OneBrokerHangs_IsLeftLongBeforeTheTimeout) {
  StartWithTwoBrokers(Defaults());
  a_->fake.NeverRespondTo(RequestCode::kSendBatchMessage);
  a_->fake.NeverRespondTo(RequestCode::kSendMessageV2);
  const auto sends = SendMany(10'000);
  Run(milliseconds(500));
  EXPECT_GT(b_->fake.StoredBodies(kTopic).size(), 8000u);
  Run(milliseconds(1100));
  ExpectAllOk(sends);
}

TEST_F(BatchingTest, SendAsync_ResendsOrSelectorsWaitForAHungBroker_OthersContinue) {
  StartWithTwoBrokers(Defaults());
  ns_->fake.SetSysFlag(kTopic, proto::RouteFlagsOf(proto::kDedupWindowMax));
  Run(seconds(31));
  a_->fake.NeverRespondTo(RequestCode::kSendMessageV2);
  a_->fake.NeverRespondTo(RequestCode::kSendBatchMessage);
  std::vector<Message> failed;
  for (int i = 0; i < 400; ++i) {
    producer_->SendAsync(NewMessage(std::string(1000, 'x')), {.timeout = seconds(1)},
                         [&](SendOutcome outcome) {
                           if (outcome.status().persisted() == Persisted::kMaybe)
                             failed.push_back(outcome.messages.at(0));
                         });
  }
  Run(seconds(2));
  ASSERT_GT(failed.size(), 50u);
  for (int i = 0; i < 5; ++i) {
    for (const Message& message : failed) SendAsync(message);
  }
  const auto select = [](size_t index) { return [index](const auto&, const auto&) { return index; }; };
  SendMany(1000, {.selector = select(0)});
  const auto selected = SendMany(10, {.selector = select(1)});
  const auto keyless = SendMany(10);
  Run(milliseconds(500));
  ExpectAllOk(selected);
  ExpectAllOk(keyless);
}

TEST_F(BatchingTest, SendAsync_KeysOfADeadBroker_LeaveMemoryForTheOthers) {
  ProducerOptions options = Defaults();
  options.client.memory_bytes_max = size_t{1} << 20;
  StartWithTwoBrokers(options);
  network_.KillHost("10.0.0.2");
  Run(milliseconds(100));
  ASSERT_EQ(QueueIndexOfKey("0", 2), 0u);
  const auto stuck = SendMany(3000, {.sharding_key = "0"});
  const auto healthy = SendMany(100, {.sharding_key = "1"});
  Run(milliseconds(100));
  EXPECT_EQ(stuck.back()->results.at(0).status().code(), StatusCode::kBusy);
  ExpectAllOk(healthy);
}

TEST_F(BatchingTest, SendAsync_DeadBrokerLeavesTheRing_WaitingKeysMoveInOrder) {
  ProducerOptions options = Defaults();
  options.ordered = true;
  StartWithTwoBrokers(options);
  network_.KillHost("10.0.0.2");
  Run(milliseconds(100));
  const auto sends = SendMany(1000, {.sharding_key = "0"});
  Run(seconds(1));
  ns_->fake.SetRoute(kTopic, {&b_->fake}, 1);
  Run(seconds(25));
  ExpectAllOk(sends);
  const std::vector<std::string> stored = b_->fake.StoredBodies(kTopic);
  ASSERT_EQ(stored.size(), 1001u);
  for (size_t i = 0; i < sends.size(); ++i) ASSERT_EQ(stored[i + 1], std::to_string(i));
}

TEST_F(BatchingTest, SendAsync_MixedBatchFailsOverToApachesBroker_IsSentSingly) {
  AnswerLikeOurBroker();
  RejectBatches(ResponseCode::kServiceNotAvailable);
  StartWithTwoBrokers(Defaults());
  const Message delayed{.topic = kTopic, .body = "x", .delay_level = 3};
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(Send(delayed).ok());
  std::vector<std::shared_ptr<Sent>> sends(40);
  for (auto& sent : sends) sent = SendAsync(delayed);
  Run(seconds(3));
  ExpectAllOk(sends);
  EXPECT_GT(Batches(), 0u);
  EXPECT_EQ(b_->fake.RequestCount(RequestCode::kSendBatchMessage), 0u);
}

TEST_F(BatchingTest, SendAsync_DemotedMasterRejectsMixedBatches_FindsTheNewOne) {
  AnswerLikeOurBroker();
  StartBatching(Defaults());
  const Message delayed{.topic = kTopic, .body = "x", .delay_level = 3};
  ASSERT_TRUE(Send(delayed).ok());
  a_->fake.Override(RequestCode::kSendBatchMessage, [](const proto::CommandView&) {
    return FakeReply(ResponseCode::kSystemBusy, "[REJECTREQUEST]system busy");
  });
  b_ = std::make_unique<SimServer>(scheduler_, network_, log_, "10.0.0.4", "a");
  ns_->fake.SetRoute(kTopic, {&b_->fake}, 4);
  std::vector<std::shared_ptr<Sent>> sends(20);
  for (auto& sent : sends) sent = SendAsync(delayed, {.sharding_key = "k"});
  Run(milliseconds(300));
  ExpectAllOk(sends);
}

TEST_F(BatchingTest, SendAsync_RetryOfAnUnknownOutcomeIsRejected_IsSplit) {
  StartBatching();
  a_->fake.Override(RequestCode::kSendBatchMessage,
                    [first = std::make_shared<bool>(true)](const proto::CommandView&) {
                      return FakeReply(std::exchange(*first, false) ? ResponseCode::kSystemError
                                                                    : ResponseCode::kMessageIllegal);
                    });
  const auto sends = SendMany(8);
  Run(seconds(1));
  ExpectAllOk(sends);
}

TEST_F(BatchingTest, SendAsync_ManyTopicsWaitForABroker_ShareItsProbes) {
  StartBatching(Defaults());
  const auto send_to_all = [this] {
    std::vector<std::shared_ptr<Sent>> sends(200);
    for (size_t i = 0; i < sends.size(); ++i) sends[i] = SendAsync(NewMessage("x", StrCat("T", i)));
    return sends;
  };
  for (int i = 0; i < 200; ++i) ns_->fake.SetRoute(StrCat("T", i), {&a_->fake}, 1);
  a_->fake.Override(RequestCode::kSendMessageV2,
                    [](const proto::CommandView&) { return FakeReply(ResponseCode::kServiceNotAvailable); });
  const auto sends = send_to_all();
  Run(seconds(10));
  EXPECT_LT(Singles(), 300u);
  a_->fake.ClearOverrides();
  Run(seconds(1));
  ExpectAllOk(sends);
}

TEST_F(BatchingTest, SendAsync_BatchFails_ReturnsEveryBody) {
  StartBatching(Batching(/*retries=*/0));
  RejectBatches(ResponseCode::kSystemError);
  const std::vector<std::string> bodies = {"first", std::string(2000, 'x'), "third"};
  std::vector<std::string> returned;
  for (const std::string& body : bodies) {
    producer_->SendAsync(NewMessage(body), {}, [&returned](SendOutcome outcome) {
      returned.push_back(outcome.messages.at(0).body);
    });
  }
  Run(milliseconds(30));
  EXPECT_EQ(Batches(), 1u);
  EXPECT_EQ(returned, bodies);
}

TEST_F(BatchingTest, SendAsync_BatchFails_RestoresEveryFieldAndFreesItsCapacity) {
  ProducerOptions options = Batching(/*retries=*/0);
  options.async_count_max = 3;
  StartBatching(options);
  RejectBatches(ResponseCode::kSystemError);
  const Message message{.topic = kTopic,
                        .body = "x",
                        .tag = "t",
                        .keys = {"b", "a"},
                        .properties = {{"p", "1"}, {"q", "2"}},
                        .flag = 7,
                        .wait_store_ok = false};
  std::vector<Message> returned;
  for (int i = 0; i < 3; ++i) {
    producer_->SendAsync(Message(message), {},
                         [&](const SendOutcome& outcome) { returned.push_back(outcome.messages.at(0)); });
  }
  EXPECT_EQ(Send(message).status().code(), StatusCode::kBusy);
  Run(milliseconds(30));
  ASSERT_EQ(returned, std::vector(3, message));
  EXPECT_EQ(producer_->Statistics().memory_bytes, 0u);

  // Resent messages keep their ids, and their place among new ones.
  a_->fake.ClearOverrides();
  const std::vector sends = {SendAsync(message), SendAsync(returned[1]), SendAsync(message)};
  Run(milliseconds(30));
  ExpectAllOk(sends);
  EXPECT_EQ(Batches(), 2u);
  EXPECT_EQ(sends[1]->results.at(0)->message_id, EarlierSendOf(returned[1])->message_id);
  for (size_t i = 1; i < sends.size(); ++i)
    EXPECT_EQ(sends[i]->results.at(0)->queue_offset, sends[i - 1]->results.at(0)->queue_offset + 1);
  EXPECT_EQ(producer_->Statistics().memory_bytes, 0u);
}

TEST_F(BatchingTest, SendAsync_CallbackSpoilsItsOutcomeAndThrows_OthersAreUnaffected) {
  StartBatching();
  a_->fake.Override(RequestCode::kSendBatchMessage, [](const proto::CommandView&) {
    auto reply = FakeReply(ResponseCode::kSuccess, "");
    proto::EncodeHeader(proto::SendMessageResponseHeader{.msg_id = "A,B,C,D", .queue_offset = 10}, reply.ext);
    return reply;
  });
  std::string seen;
  producer_->SendAsync(NewMessage("x"), {}, {});
  for (int i = 0; i < 3; ++i) {
    producer_->SendAsync(NewMessage("x"), {}, [&seen, i](SendOutcome&& outcome) {
      const SendResult taken = *std::move(outcome);
      StrAppend(seen, taken.queue.topic, taken.queue_offset, taken.offset_message_id, " ");
      if (i == 1) outcome = SendOutcome(Status(StatusCode::kInternal, "spoilt"));
      throw std::string("no");
    });
  }
  Run(milliseconds(30));
  EXPECT_EQ(seen, "T11B T12C T13D ");
}

TEST_F(BatchingTest, Shutdown_PendingBatch_IsSent) {
  ProducerOptions options = Batching();
  options.batch_linger = milliseconds(2000);
  StartBatching(options);
  const auto sends = SendMany(7);
  const MonoTime began = scheduler_.now();
  EXPECT_TRUE(Shutdown(*producer_, seconds(3))->ok());
  EXPECT_LT(scheduler_.now() - began, milliseconds(100));
  ExpectAllOk(sends);
}

TEST_F(BatchingTest, Kill_PendingBatch_RunsEachCallbackOnce) {
  StartBatching();
  const auto sends = SendMany(3);
  producer_.reset();
  runtime_->Abandon();
  Run(milliseconds(50));
  for (const auto& sent : sends) EXPECT_EQ(sent->results.size(), 1u);
}

TEST_F(BatchingTest, Start_LingerNotBelowSendTimeout_IsRejected) {
  ProducerOptions options = Batching();
  options.batch_linger = options.send_timeout;
  const auto rejected = ProducerCore::Start(runtime_, options);
  EXPECT_EQ(rejected.status().code(), StatusCode::kInvalidArgument);
  EXPECT_NE(rejected.status().text().find("batch_linger"), std::string_view::npos);
}

TEST_F(BatchingTest, SendAsync_DistinctKeys_ShareOneBatchPerQueue) {
  ns_->fake.SetRoute(kTopic, {&a_->fake}, 4);
  StartProducer(Batching());
  for (size_t round = 1; round <= 2; ++round) {
    std::vector<std::shared_ptr<Sent>> sends;
    for (int i = 0; i < 100; ++i)
      sends.push_back(SendAsync(NewMessage("x"), {.sharding_key = std::to_string(i)}));
    Run(milliseconds(100));
    ExpectAllOk(sends);
    EXPECT_EQ(Batches(), 4 * round);
    for (size_t i = 0; i < sends.size(); ++i) {
      EXPECT_EQ(static_cast<size_t>(sends[i]->results.front()->queue.queue_id),
                QueueIndexOfKey(std::to_string(i), 4));
    }
  }
  EXPECT_EQ(Singles(), 0u);
}

TEST_F(BatchingTest, SendAsync_QueueCountChanges_KeysFollowTheNewRoute) {
  StartBatching();
  const SendOptions keyed{.sharding_key = "7"};
  EXPECT_EQ(Send(NewMessage("x"), keyed)->queue.queue_id, static_cast<int32_t>(QueueIndexOfKey("7", 4)));
  ns_->fake.SetRoute(kTopic, {&a_->fake}, 8);
  Run(seconds(31));
  EXPECT_EQ(Send(NewMessage("x"), keyed)->queue.queue_id, static_cast<int32_t>(QueueIndexOfKey("7", 8)));
}

// Sends as fast as the window admits over a simulated link, and reports the worst latency and the share of
// the link's rate that was used.
struct LinkResult {
  Duration latency_max{0};
  double utilization = 0;
};
LinkResult SendOverLink(int64_t bytes_per_second, Duration round_trip, size_t message_bytes) {
  constexpr Duration kTimeout = seconds(3);
  constexpr Duration kLength = seconds(30);
  SendWindow window;
  const Duration transmission = Duration(seconds(1)) * static_cast<int64_t>(message_bytes) / bytes_per_second;
  struct InFlight {
    SendWindow::Slot slot;
    Duration began;
    Duration completes;
  };
  std::deque<InFlight> in_flight;
  LinkResult result;
  // Neither a one-way send nor an earlier, closer broker may pin the estimate of the round trip.
  for (const bool is_round_trip : {true, false})
    window.Close(window.Open(1), {true, Duration(1), kTimeout, is_round_trip});
  for (Duration now{0}, link_free{0}; now < kLength; in_flight.pop_front()) {
    while (window.has_room()) {
      link_free = std::max(link_free, now) + transmission;
      in_flight.push_back({window.Open(message_bytes), now, link_free + round_trip});
    }
    now = in_flight.front().completes;
    const Duration latency = now - in_flight.front().began;
    window.Close(in_flight.front().slot, {latency < kTimeout, latency, kTimeout});
    result.latency_max = std::max(result.latency_max, latency);
    result.utilization += std::chrono::duration<double>(transmission) / kLength;
  }
  return result;
}

TEST(SendWindowTest, AnyLink_UsesItsRateWithinHalfTheTimeout) {
  for (const int64_t rate : {125'000, 10'000'000, 100'000'000}) {
    for (const Duration round_trip : {milliseconds(1), milliseconds(400)}) {
      const LinkResult result = SendOverLink(rate, round_trip, rate < 1'000'000 ? 2'000 : 100'000);
      EXPECT_LT(result.latency_max, milliseconds(1500)) << rate;
      EXPECT_GT(result.utilization, 0.8) << rate;
    }
  }
}

TEST(RecordQueueTest, Restore_InAnyOrder_KeepsTheCallOrder) {
  Random random(1);
  RecordQueue queue;
  std::vector<RecordList> in_flight;
  for (uint64_t serial = 0; serial < 2000;) {
    for (uint64_t count = random.Below(4); count > 0; --count, ++serial)
      queue.Push({.serial = serial}, {0, StrCat(serial), ""});
    if (random.Below(2) == 0 && !queue.empty()) {
      RecordList& request = in_flight.emplace_back();
      for (uint64_t count = 1 + random.Below(8); count > 0 && !queue.empty(); --count) queue.PopInto(request);
    } else if (!in_flight.empty()) {
      std::swap(in_flight[random.Below(in_flight.size())], in_flight.back());
      queue.Restore(in_flight.back().records);
      in_flight.pop_back();
    }
    std::vector<uint64_t> serials;
    queue.ForEach([&serials](const SendRecord& send) {
      serials.push_back(std::stoull(std::string(send.Parts().body)));
    });
    ASSERT_TRUE(std::ranges::is_sorted(serials));
    ASSERT_EQ(serials.size(), queue.size());
  }
}

TEST(AsyncBudgetTest, Acquire_SucceedsUpToLimits) {
  const FakeClock clock;
  AsyncBudget budget(3, 100, clock);
  const auto first = budget.Acquire({.topic = "a"}, {}, 60);
  ASSERT_TRUE(first);
  EXPECT_FALSE(budget.Acquire({.topic = "a"}, {}, 39));  // Would leave next to nothing for other topics.
  EXPECT_TRUE(budget.Acquire({.topic = "b"}, {}, 38));
  EXPECT_TRUE(budget.Acquire({.topic = "c"}, {}, 1));
  EXPECT_FALSE(budget.Acquire({.topic = "d"}, {}, 1));
  budget.Release(*first);
  EXPECT_TRUE(budget.Acquire({.topic = "d"}, {}, 60));
}

// Otherwise such a message could never be sent.
TEST(AsyncBudgetTest, Acquire_LargerThanBudget_SucceedsOnlyWhenItsDestinationIsIdle) {
  const FakeClock clock;
  AsyncBudget budget(3, 100, clock);
  ASSERT_TRUE(budget.Acquire({.topic = "busy"}, {}, 80));
  const auto large = budget.Acquire({}, {}, 1000);
  ASSERT_TRUE(large);
  EXPECT_FALSE(budget.Acquire({}, {}, 1));
  budget.Release(*large);
  EXPECT_TRUE(budget.Acquire({}, {}, 1));
  EXPECT_FALSE(budget.Acquire({}, {}, 1000));
}

}  // namespace
}  // namespace orbitmq::client
