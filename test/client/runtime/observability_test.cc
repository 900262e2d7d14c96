// SPDX-License-Identifier: Apache-2.0
// Hooks, traces and metrics of the SDK.
#include <numeric>
#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "client/pull/pull_consumer_core.h"
#include "client/runtime/blocking_wait.h"
#include "client/transaction/transaction_core.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "test/client/served_client_fixture.h"

namespace orbitmq::client {
namespace {

constexpr char kTraces[] = "RMQ_SYS_TRACE_TOPIC";
constexpr char kParent[] = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
using Lines = std::vector<std::string>;

class ObservabilityTest : public ServedClientTest {
 protected:
  ClientOptions WithMetrics() {
    ClientOptions client = Client();
    client.metrics = [this](const ClientMetrics& metrics) { reports_.push_back(metrics); };
    return client;
  }
  ClientOptions WithTracing() {
    ClientOptions client = WithMetrics();
    client.trace.enabled = true;
    return client;
  }
  SendHook RecordingSendHook(const std::string& name) {
    return [this, name](Message& message) -> AfterSend {
      message.properties["by"] += name;
      return [this, what = name + message.body](const Result<SendResult>& sent) {
        EXPECT_FALSE(loop_->Current());
        events_.push_back(sent.ok() ? StrCat(what, "@", sent->queue_offset) : what + " failed");
      };
    };
  }
  ConsumeHook RecordingConsumeHook() {
    return [this](const ReceivedMessage& message) -> AfterConsume {
      return [this, message](ConsumeOutcome outcome) {
        const char* names[] = {"success", "sent back", "threw", "returned to caller"};
        events_.push_back(StrCat(message.body(), ": ", names[static_cast<int>(outcome)]));
      };
    };
  }
  // The message body selects the listener's behaviour.
  PushConsumerCore& Consume(PushConsumerOptions options) {
    return StartClient<PushConsumerCore>(
        options, [this](std::span<const ReceivedMessage> all, ConsumeContext& context) {
          for (const ReceivedMessage& message : all) {
            delivered_.push_back(message);
            if (message.body() == "throw") throw std::runtime_error("on purpose");
            if (message.body() == "back") context.SendBack(message);
          }
          return ConsumeResult::kSuccess;
        });
  }
  bool AwaitDeliveries(size_t count) {
    return RunUntil([&] { return delivered_.size() >= count; });
  }
  // Returns the `wanted` fields of each trace record of this kind.
  Lines Records(std::string_view kind, const std::vector<size_t>& wanted) {
    Run(Millis(1000));
    Lines lines;
    for (const broker::DecodedMessage& message : PullAll(kTraces)) {
      for (const std::string_view record : Split(message.body, '\x02')) {
        if (!record.starts_with(kind)) continue;
        Lines fields;
        for (const size_t at : wanted) fields.emplace_back(Split(record, '\x01').at(at));
        lines.push_back(Join(fields, "|"));
      }
    }
    return lines;
  }
  Result<SendResult> ProduceBatch(ProducerCore& producer, const std::vector<Message>& messages) {
    return Await<SendResult>([&](auto done) { producer.SendBatchAsync(messages, {}, done); });
  }

  Lines events_;
  std::vector<ClientMetrics> reports_;
  std::vector<ReceivedMessage> delivered_;
};

TEST_F(ObservabilityTest, Options_Default_CreateNoObserver) {
  EXPECT_EQ(StartClient<ProducerCore>(ProducerConfig("p")).observer(), nullptr);
}

TEST_F(ObservabilityTest, Options_Invalid_ErrorNamesOption) {
  std::vector<ClientOptions> invalid(4, Client());
  invalid[0].send_hooks = {nullptr};
  invalid[1].trace.topic = "a b";
  invalid[2].memory_bytes_max = 0;
  invalid[3].metrics_interval = Millis(0);
  const char* names[] = {"send_hooks", "trace.topic", "memory_bytes_max", "metrics_interval"};
  for (size_t i = 0; i < invalid.size(); ++i) {
    const Status error = ProducerCore::Start(runtime_, ProducerConfig("p", invalid[i])).status();
    EXPECT_NE(error.text().find(names[i]), std::string::npos) << error.ToString();
  }
}

TEST_F(ObservabilityTest, SendHooks_AreNestedBeforeTheCallbackAndMayThrow) {
  StartBroker();
  ClientOptions client = Client();
  client.send_hooks = {
      RecordingSendHook("a"), [](Message&) -> AfterSend { throw std::runtime_error("early"); },
      [](Message&) -> AfterSend { return [](const auto&) { throw std::runtime_error("late"); }; },
      RecordingSendHook("b")};
  StartClient<ProducerCore>(ProducerConfig("p", client)).SendAsync(NewMessage("1"), {}, [this](auto) {
    events_.push_back("end");
  });
  Run(Millis(1000));
  EXPECT_EQ(events_, (Lines{"b1@0", "a1@0", "end"}));
  EXPECT_EQ(FindProperty(PullAll("T").at(0).properties, "by"), "ab");
  EXPECT_TRUE(log_.Has("threw", "early") && log_.Has("threw", "late"));
}

TEST_F(ObservabilityTest, Hook_ThrowsEachTime_IsLoggedOnce) {
  StartBroker();
  ClientOptions client = Client();
  client.send_hooks = {[](Message&) -> AfterSend { throw std::runtime_error("again"); }};
  client.log = [this](ClientLogLevel, std::string_view line) {
    if (line.find("threw") != line.npos) events_.emplace_back(line);
  };
  ProducerCore& producer = StartClient<ProducerCore>(ProducerConfig("p", client));
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(Produce(producer, NewMessage("1")).ok());
  EXPECT_EQ(events_.size(), 1u);
}

TEST_F(ObservabilityTest, Subscription_TopicDoesNotExist_WarnsOnce) {
  StartBroker();
  PushConsumerOptions options = ConsumerConfig();
  options.subscriptions = {{"typo"}};
  options.client.log = [this](ClientLogLevel level, std::string_view line) {
    if (level == ClientLogLevel::kWarn) events_.emplace_back(line);
  };
  Consume(options);
  Run(Millis(10000));
  ASSERT_EQ(events_.size(), 1u);
  EXPECT_NE(events_[0].find("typo"), std::string::npos);
}

TEST_F(ObservabilityTest, SendHooks_SeeEachMessageOfEachKindOfSendOnce) {
  StartBroker();
  ProducerOptions options = ProducerConfig("p", WithMetrics());
  options.client.send_hooks = {RecordingSendHook("-")};
  options.batch_linger = Millis(5);
  options.async_count_max = 2;
  ProducerCore& producer = StartClient<ProducerCore>(options);
  Consume(ConsumerConfig());
  producer.RequestAsync(NewMessage("request"), {}, {});
  ASSERT_TRUE(AwaitDeliveries(1));
  producer.ReplyAsync(delivered_[0], NewMessage("reply", ""), {});
  Run(Millis(100));
  EXPECT_TRUE(Produce(producer, NewMessage("lingering")).ok());
  EXPECT_TRUE(ProduceBatch(producer, {NewMessage("one"), NewMessage("two")}).ok());
  EXPECT_FALSE(Produce(producer, NewMessage("wrong", "a b")).ok());
  Run(Millis(100));
  EXPECT_TRUE(producer.SendOneway(NewMessage("oneway"), {}).ok());
  EXPECT_TRUE(producer.SendOneway(NewMessage("second"), {}).ok());
  EXPECT_EQ(producer.SendOneway(NewMessage("full"), {}).code(), StatusCode::kBusy);
  EXPECT_TRUE(ShutdownClient(producer).ok());
  EXPECT_EQ(events_, (Lines{"-request@0", "-reply@0", "-lingering@1", "-two@3", "-one@2", "-wrong failed",
                            "-full failed", "-oneway@0", "-second@0"}));
  ASSERT_FALSE(reports_.empty());
  const MessageMetrics& sent = reports_.back().sent;
  EXPECT_EQ(sent.succeeded, 7U);
  EXPECT_EQ(sent.failed, 2U);
  EXPECT_EQ(sent.body_bytes, 39U);
  EXPECT_EQ(std::accumulate(sent.latency_buckets.begin(), sent.latency_buckets.end(), uint64_t{0}), 9U);
}

TEST_F(ObservabilityTest, SendHooks_OfABlockingSend_CompleteOnWaitingThread) {
  StartBroker();
  ClientOptions client = Client();
  client.send_hooks = {RecordingSendHook("a")};
  BlockingWait<SendResult> wait;
  StartClient<ProducerCore>(ProducerConfig("p", client))
      .Send(NewMessage("1"), {}, wait.done(), wait.executor());
  Run(Millis(5000));
  EXPECT_TRUE(events_.empty());
  EXPECT_TRUE(wait.Wait().ok());
  EXPECT_EQ(events_, Lines{"a1@0"});
}

TEST_F(ObservabilityTest, Listener_OutcomeOfEachMessage_ReachesHooksTracesAndMetrics) {
  StartBroker();
  ProducerCore& producer = StartClient<ProducerCore>(ProducerConfig("p"));
  ASSERT_TRUE(ProduceBatch(producer, {NewMessage("fine"), NewMessage("back"), NewMessage("throw")}).ok());
  PushConsumerOptions options = ConsumerConfig(WithTracing());
  options.client.consume_hooks = {RecordingConsumeHook()};
  options.consume_batch_size = 2;
  options.consume_threads = 1;
  PushConsumerCore& consumer = Consume(options);
  ASSERT_TRUE(AwaitDeliveries(3));
  EXPECT_TRUE(ShutdownClient(consumer).ok());
  EXPECT_EQ(events_, (Lines{"back: sent back", "fine: success", "throw: threw"}));
  EXPECT_EQ(Records("SubAfter", {4, 6, 8}), (Lines{"true|0|readers", "false|4|readers", "false|2|readers"}));
  EXPECT_EQ(Records("SubBefore", {4, 5}), Records("SubAfter", {1, 2}));
  ASSERT_FALSE(reports_.empty());
  EXPECT_EQ(reports_.back().consumed.succeeded, 1U);
  EXPECT_EQ(reports_.back().consumed.failed, 2U);
  EXPECT_EQ(reports_.back().trace_records_written, 6U);
}

TEST_F(ObservabilityTest, OrderedListener_SendsOneBack_LaterMessagesCountAsSentBack) {
  StartBroker();
  ProducerCore& producer = StartClient<ProducerCore>(ProducerConfig("p"));
  ASSERT_TRUE(ProduceBatch(producer, {NewMessage("first"), NewMessage("back"), NewMessage("last")}).ok());
  PushConsumerOptions options = ConsumerConfig();
  options.client.consume_hooks = {RecordingConsumeHook()};
  options.consume_batch_size = 3;
  options.ordered = true;
  Consume(options);
  ASSERT_TRUE(AwaitDeliveries(3));
  EXPECT_EQ(events_, (Lines{"last: sent back", "back: sent back", "first: success"}));
}

TEST_F(ObservabilityTest, PullConsumer_ReportsMessageWhenPolled) {
  StartBroker();
  ASSERT_TRUE(Produce(StartClient<ProducerCore>(ProducerConfig("p")), NewMessage("x")).ok());
  auto options = ConsumerConfig<PullConsumerOptions>(WithTracing());
  options.client.consume_hooks = {RecordingConsumeHook()};
  PullConsumerCore& consumer = StartClient<PullConsumerCore>(options);
  Run(Millis(3000));
  EXPECT_TRUE(events_.empty());
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(consumer.Poll(Millis(0), 10).ok());
    Run(Millis(100));
  }
  EXPECT_EQ(events_, Lines{"x: returned to caller"});
  EXPECT_EQ(Records("SubAfter", {4, 8}), Lines{"true|readers"});
}

TEST_F(ObservabilityTest, Metrics_AreReportedEachIntervalAndAtShutdown) {
  ProducerCore& producer = StartClient<ProducerCore>(ProducerConfig("p", WithMetrics()));
  producer.SendAsync(NewMessage("no broker takes this in its 3 s"), {.timeout = Millis(3000)}, {});
  Run(Millis(25'000));
  EXPECT_EQ(reports_.size(), 2U);
  EXPECT_TRUE(ShutdownClient(producer).ok());
  Run(Millis(25'000));
  ASSERT_EQ(reports_.size(), 3U);
  EXPECT_EQ(reports_.back().group, "p");
  EXPECT_EQ(reports_.back().sent.latency_buckets[8], 1U);
}

TEST_F(ObservabilityTest, Trace_OfASendCompletedDuringTheShutdown_IsWritten) {
  StartBroker();
  ProducerCore& producer = StartClient<ProducerCore>(ProducerConfig("p", WithTracing()));
  Message message = NewMessage("hello");
  message.keys = {"k1", "k2"};
  const auto sent = StartCall<SendResult>([&](auto done) { producer.SendAsync(Message(message), {}, done); });
  EXPECT_TRUE(ShutdownClient(producer).ok());
  const std::string id = WaitForResult(sent).value().message_id;
  EXPECT_EQ(Records("Pub", {2, 3, 4, 5, 6, 7, 8, 9, 11, 13}),
            Lines{"DefaultRegion|p|T|" + id + "|null|k1 k2|10.0.0.1:10911|5|0|true"});
  EXPECT_EQ(FindProperty(PullAll(kTraces).at(0).properties, "KEYS"), id + " k1 k2");
}

TEST_F(ObservabilityTest, Trace_OfManyMessagesAndLongKeys_StaysWithinBrokerIndexLimit) {
  StartBroker();
  std::vector<Message> messages(300, NewMessage("x"));
  for (size_t i = 0; i < 80; ++i) messages[i].keys = {StrCat(i, std::string(2000, 'k'))};
  auto sent = ProduceBatch(StartClient<ProducerCore>(ProducerConfig("p", WithTracing())), messages);
  EXPECT_EQ(Join(Records("Pub", {5}), ","), sent.value().message_id);
  for (const broker::DecodedMessage& trace : PullAll(kTraces)) {
    EXPECT_LE(Split(FindProperty(trace.properties, "KEYS").value(), ' ').size(), 128U);
  }
}

TEST_F(ObservabilityTest, Trace_OfTransactionsAndRecalls_RecordsOutcomes) {
  StartBroker();
  const auto commit = [](const ReceivedMessage&) { return TransactionState::kCommit; };
  TransactionCore& payments =
      StartClient<TransactionCore>(ProducerConfig("t", WithTracing()), commit, TransactionOptions{});
  auto half = Await<SendResult>([&](auto done) { payments.Begin(NewMessage("x"), {}, done, {}); });
  payments.End(half.value(), TransactionState::kUnknown, {}, [](auto) {});
  Run(Millis(40'000));
  EXPECT_EQ(Records("EndTransaction", {11, 12}), (Lines{"UNKNOW|false", "COMMIT_MESSAGE|true"}));
  ProducerCore& producer = StartClient<ProducerCore>(ProducerConfig("p", WithTracing()));
  Message later = NewMessage("x");
  later.deliver_after = Millis(60'000);
  const SendResult sent = Produce(producer, later).value();
  producer.Recall("T", sent.recall_handle, [](auto) {});
  EXPECT_EQ(Records("Recall", {5, 6}), Lines{sent.message_id + "|true"});
  EXPECT_EQ(Records("Pub", {3, 11}), (Lines{"t|1", "p|3"}));
}

TEST_F(ObservabilityTest, Trace_DisabledAtTheBroker_IsNotWritten) {
  StartBroker();
  ProducerCore& producer = StartClient<ProducerCore>(ProducerConfig("p", WithTracing()));
  Consume(ConsumerConfig(WithTracing()));
  const std::string id = Produce(producer, NewMessage("traced")).value().message_id;
  ASSERT_EQ(caller_->CallWithoutHeader(proto::RequestCode::kUpdateBrokerConfig, "traceOn=false\n").code, 0);
  ASSERT_TRUE(Produce(producer, NewMessage("not traced")).ok());
  ASSERT_TRUE(AwaitDeliveries(2));
  EXPECT_EQ(Records("Pub", {5}), Lines{id});
  EXPECT_EQ(Records("SubAfter", {2}), Lines{id});
}

TEST_F(ObservabilityTest, Trace_OfTheTraceTopic_IsNotWritten) {
  StartBroker();
  PushConsumerOptions options = ConsumerConfig(WithTracing());
  options.subscriptions = {{kTraces, "*"}};
  Consume(options);
  ASSERT_TRUE(
      Produce(StartClient<ProducerCore>(ProducerConfig("p", WithTracing())), NewMessage("x", kTraces)).ok());
  Run(Millis(5000));
  EXPECT_EQ(delivered_.size(), 1U);
}

TEST_F(ObservabilityTest, Trace_TraceTopicMissing_IsBoundedAndDoesNotAffectSends) {
  broker::BrokerOptions strict = BrokerConfig();
  strict.auto_create_topic_enable = false;
  StartBroker(strict);
  ClientOptions client = WithTracing();
  client.trace.topic = "Missing";
  client.memory_bytes_max = 16 * 4096;
  client.metrics_interval = Millis(100);
  ProducerCore& producer = StartClient<ProducerCore>(ProducerConfig("p", client));
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(Produce(producer, NewMessage("x")).ok());
  Run(Millis(200));
  EXPECT_GT(reports_.back().trace_records_dropped, 60U);  // Dropped immediately: the buffer is full.
  Run(Millis(6000));
  EXPECT_EQ(reports_.back().trace_records_dropped, 100U);
  EXPECT_TRUE(log_.Has("failed to send trace records", "Missing"));
  ASSERT_TRUE(Produce(producer, NewMessage("x")).ok());
  Run(Millis(200));
  EXPECT_EQ(reports_.back().trace_records_dropped, 100U);  // The buffer has free space again.
  EXPECT_TRUE(ShutdownClient(producer).ok());
  EXPECT_EQ(reports_.back().trace_records_dropped, 101U);
}

TEST_F(ObservabilityTest, W3cContext_PropagatesToListenerSendsAndReplies) {
  StartBroker();
  CreateTopic("Next", 1);
  ClientOptions client = Client();
  client.trace.w3c_context = true;
  ProducerCore& producer = StartClient<ProducerCore>(ProducerConfig("p", client));
  StartClient<PushConsumerCore>(ConsumerConfig(client),
                                [&](std::span<const ReceivedMessage> messages, ConsumeContext&) {
                                  delivered_.push_back(messages.front());
                                  producer.SendAsync(NewMessage("caused", "Next"), {}, {});
                                  return ConsumeResult::kSuccess;
                                });
  Run(Millis(2000));
  Message first = NewMessage("x");
  first.properties = {{"traceparent", kParent}, {"tracestate", "a=b"}};
  const auto reply = StartCall<ReceivedMessage>([&](auto done) { producer.Request(first, {}, done); });
  ASSERT_TRUE(AwaitDeliveries(1));
  producer.Reply(delivered_[0], NewMessage("y", ""), Millis(1000), [](auto) {});
  EXPECT_EQ(WaitForResult(reply).value().Property("traceparent"), kParent);
  Message oversized = NewMessage("x", "Next");
  oversized.properties["large"] = std::string(29'950, 'x');
  for (const Message& message : {NewMessage("x", "Next"), NewMessage("x", "Next"), oversized}) {
    ASSERT_TRUE(Produce(producer, message).ok());
  }
  const auto next = PullAll("Next");
  const auto parent = [&next](size_t i) { return FindProperty(next.at(i).properties, "traceparent"); };
  EXPECT_EQ(parent(0), kParent);
  EXPECT_EQ(FindProperty(next.at(0).properties, "tracestate"), "a=b");
  EXPECT_TRUE(ParseTraceParent(parent(1).value()));
  EXPECT_NE(parent(1), parent(2));
  EXPECT_FALSE(parent(3));
}

TEST(TraceParentTest, Parse_FollowsW3cRules) {
  const TraceParent parent = ParseTraceParent(kParent).value();
  EXPECT_EQ(parent.trace_id, "4bf92f3577b34da6a3ce929d0e0e4736");
  EXPECT_EQ(parent.parent_id, "00f067aa0ba902b7");
  EXPECT_TRUE(parent.sampled);
  const auto with = [](size_t at, const std::string& part) {
    std::string text = kParent;
    for (const char c : part) text.at(at++) = c;
    return text;
  };
  EXPECT_FALSE(ParseTraceParent(with(53, "0a")).value().sampled);
  EXPECT_TRUE(ParseTraceParent(with(0, "01") + "-more"));
  for (const std::string& invalid :
       {std::string(), with(0, "ff"), with(2, "0"), with(4, "B"), with(0, "") + "-more",
        with(3, std::string(32, '0')), with(36, std::string(16, '0'))}) {
    EXPECT_FALSE(ParseTraceParent(invalid)) << invalid;
  }
}

}  // namespace
}  // namespace orbitmq::client
