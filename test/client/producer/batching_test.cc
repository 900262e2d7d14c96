// SPDX-License-Identifier: Apache-2.0
// Automatic batching.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "client/producer/queue_selector.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/topics/dedup_window.h"
#include "remoting/protocol/codes.h"
#include "test/client/sim_client_fixture.h"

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
  for (const char* name : {"INNER_MULTI_DISPATCH", "__STARTDELIVERTIME", "TIMER_LATER", "colour"}) {
    for (int i = 0; i < 2; ++i)
      SendAsync({.topic = kTopic, .body = "x", .properties = {{name, "1"}}}, {.sharding_key = "k"});
  }
  Run(milliseconds(10));
  EXPECT_EQ(Singles(), 6u);
  EXPECT_EQ(Batches(), 1u);
}

TEST_F(BatchingTest, SendAsync_ShardingKeyAsAProperty_SharesARequest) {
  StartBatching();
  for (int i = 0; i < 10; ++i)
    SendAsync({.topic = kTopic, .body = "x", .properties = {{"__SHARDINGKEY", "k"}}});
  Run(milliseconds(50));
  EXPECT_EQ(Singles(), 0u);
  EXPECT_EQ(Batches(), 1u);
}

TEST_F(BatchingTest, Send_ProxyRejectsTheShardingKey_IsRepeatedWithoutIt) {
  StartBatching(Defaults());
  a_->fake.Override(RequestCode::kSendMessageV2, [](const proto::CommandView& request) {
    const auto header =
        proto::DecodeHeader<proto::SendMessageRequestHeader>(request, proto::NameForm::kShort);
    std::optional<net::Response> reply;
    if (FindProperty(header->properties, property::kShardingKey)) {
      reply =
          FakeReply(ResponseCode::kMessageIllegal,
                    "TopicMessageType validate failed, the expected type is NORMAL, but actual type is FIFO");
    }
    return reply;
  });
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(Send(NewMessage("x"), {.sharding_key = "k"}).ok());
  EXPECT_EQ(Singles(), 3u) << "only the first attempt has the key";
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

}  // namespace
}  // namespace orbitmq::client
