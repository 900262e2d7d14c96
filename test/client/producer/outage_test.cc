// SPDX-License-Identifier: Apache-2.0
// Sends during a brief broker or NameServer outage. An attempt that certainly stored nothing is retried until
// the send times out.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/topics/dedup_window.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "test/client/sim_client_fixture.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

class OutageTest : public SimClientTest {
 protected:
  void StartWith(std::vector<FakeBroker*> brokers, int32_t queues, ProducerOptions options) {
    ns_->fake.SetRoute(kTopic, brokers, queues);
    StartProducer(std::move(options));
    for (size_t i = 0; i < brokers.size(); ++i) ASSERT_TRUE(Send(NewMessage("before")).ok());
  }
  void StartWithA(ProducerOptions options) { StartWith({&a_->fake}, 4, std::move(options)); }
  void StartWithA() { StartWithA(Options()); }
  void KillA() { network_.KillHost("10.0.0.2"); }
  // Restarts broker a at the same address, with an empty store.
  void RestartA() {
    a_.reset();
    a_ = std::make_unique<SimServer>(scheduler_, network_, log_, "10.0.0.2", "a");
  }
  void KillNameServer() { network_.KillHost("10.0.0.1"); }
  void RestartNameServer() {
    ns_.reset();
    ns_ = std::make_unique<SimServer>(scheduler_, network_, log_, "10.0.0.1", "ns");
  }
  void Reject(SimServer& server, int32_t code, int* times) {
    server.fake.Override(RequestCode::kSendMessageV2, [code, times](const proto::CommandView&) {
      return (*times)-- > 0 ? std::optional(FakeReply(code, "not now")) : std::nullopt;
    });
  }
  void ExpectStored(const std::shared_ptr<Sent>& sent, Duration max_wait) {
    ASSERT_TRUE(RunUntil(max_wait, [&] { return sent->done(); })) << "still pending";
    EXPECT_TRUE(sent->results.front().ok()) << sent->status().ToString();
  }
};

TEST_F(OutageTest, Send_OnlyBrokerRestarts_Succeeds) {
  StartWithA();
  KillA();
  const auto sent = SendAsync(NewMessage("during"));
  Run(seconds(2));
  EXPECT_FALSE(sent->done());
  RestartA();
  ExpectStored(sent, milliseconds(950));
  EXPECT_EQ(a_->fake.StoredBodies(kTopic), std::vector<std::string>{"during"});
}

TEST_F(OutageTest, Send_RetriesDisabled_StillWaitsForBroker) {
  ProducerOptions options = Options();
  options.retries = 0;
  StartWithA(options);
  KillA();
  const auto sent = SendAsync(NewMessage("during"));
  Run(seconds(1));
  RestartA();
  ExpectStored(sent, seconds(1));
}

TEST_F(OutageTest, Send_ByQueueKeyOrSelector_WaitsForBroker) {
  StartWithA();
  KillA();
  SendOptions to_queue;
  to_queue.queue = MessageQueue{kTopic, "a", 2};
  SendOptions by_key;
  by_key.sharding_key = "k";
  SendOptions by_selector;
  by_selector.selector = [](const std::vector<MessageQueue>&, const Message&) { return size_t{3}; };
  const auto first = SendAsync(NewMessage("queue"), to_queue);
  const auto second = SendAsync(NewMessage("key"), by_key);
  const auto third = SendAsync(NewMessage("selector"), by_selector);
  Run(milliseconds(1500));
  RestartA();
  ExpectStored(first, seconds(1));
  ExpectStored(second, milliseconds(20));
  ExpectStored(third, milliseconds(20));
  EXPECT_EQ(first->results.front()->queue, *to_queue.queue);
  EXPECT_EQ(third->results.front()->queue.queue_id, 3);
}

TEST_F(OutageTest, Send_ManyByKeyAcrossARestart_KeepTheirOrder) {
  StartWithA();
  KillA();
  SendOptions options;
  options.sharding_key = "k";
  std::vector<std::string> expected;
  std::vector<std::shared_ptr<Sent>> sends;
  for (int i = 0; i < 300; ++i) {
    if (i == 120) RestartA();
    expected.push_back(std::to_string(i));
    sends.push_back(SendAsync(NewMessage(expected.back()), options));
    Run(milliseconds(11));
  }
  for (const auto& sent : sends) ExpectStored(sent, seconds(1));
  EXPECT_EQ(a_->fake.StoredBodies(kTopic), expected);
}

TEST_F(OutageTest, Send_BrokerStaysDown_FailsAtDeadlineAsNotStored) {
  StartWithA();
  KillA();
  const MonoTime began = scheduler_.now();
  const auto first = SendAsync(NewMessage("x"));
  Run(milliseconds(100));
  const auto second = SendAsync(NewMessage("y"));
  ASSERT_TRUE(RunUntil(seconds(10), [&] { return second->done(); }));
  for (const auto& sent : {first, second}) {
    EXPECT_EQ(sent->status().code(), StatusCode::kUnavailable);
    EXPECT_EQ(sent->status().persisted(), Persisted::kNo);
    EXPECT_TRUE(sent->status().retriable());
  }
  EXPECT_GE(first->done_at - began, seconds(3));
  EXPECT_LT(first->done_at - began, milliseconds(3010));
  EXPECT_GE(second->done_at - began, milliseconds(3100));
  EXPECT_LT(second->done_at - began, milliseconds(3110));
  EXPECT_NE(second->status().text().find("broker 'a'"), std::string_view::npos)
      << second->status().ToString();
}

// An unavailable broker is not flooded with retries, however many sends are waiting.
TEST_F(OutageTest, Send_ManyWaitingSends_OnlyOneRetriesAtATime) {
  StartWithA();
  int left = 1'000'000;
  Reject(*a_, ResponseCode::kServiceNotAvailable, &left);
  const auto rejected = SendAsync(NewMessage("first"));
  Run(milliseconds(20));
  std::vector<std::shared_ptr<Sent>> sends;
  for (int i = 0; i < 1000; ++i) sends.push_back(SendAsync(NewMessage("x")));
  Run(seconds(2));
  EXPECT_LE(1'000'000 - left, 9);
  EXPECT_GE(1'000'000 - left, 5);
  left = 0;
  ExpectStored(rejected, milliseconds(600));
  for (const auto& sent : sends) ExpectStored(sent, milliseconds(100));
}

TEST_F(OutageTest, Send_BusyOrStartingBroker_RetriesUntilAccepted) {
  for (const int32_t code : {ResponseCode::kSystemBusy, ResponseCode::kServiceNotAvailable}) {
    ProducerOptions options = Options();
    options.retries = 1;
    StartWithA(options);
    int left = 5;
    Reject(*a_, code, &left);
    const auto sent = SendAsync(NewMessage("x"));
    ExpectStored(sent, milliseconds(2900));
    EXPECT_EQ(left, -1);
    EXPECT_TRUE(Shutdown(*producer_, seconds(1))->ok());
    a_->fake.ClearOverrides();
  }
}

TEST_F(OutageTest, Send_AlwaysBusy_FailsInTimeWithBrokerError) {
  StartWith({&a_->fake, &b_->fake}, 1, Options());
  int left = 1000;
  Reject(*a_, ResponseCode::kSystemBusy, &left);
  Reject(*b_, ResponseCode::kSystemBusy, &left);
  const MonoTime began = scheduler_.now();
  const auto sent = SendAsync(NewMessage("x"));
  ASSERT_TRUE(RunUntil(seconds(10), [&] { return sent->done(); }));
  EXPECT_EQ(sent->status().code(), StatusCode::kBusy);
  EXPECT_EQ(sent->status().wire_code(), ResponseCode::kSystemBusy);
  EXPECT_EQ(sent->status().persisted(), Persisted::kNo);
  EXPECT_GE(sent->done_at - began, milliseconds(2900));
  EXPECT_LE(sent->done_at - began, milliseconds(3000));
  // The send tries both brokers in turn and then backs off increasingly, to spare the overloaded brokers.
  EXPECT_LE(1000 - left, 20);
}

// The deadline may expire during a retry. Reporting only the timeout would hide that the disk is full.
TEST_F(OutageTest, Send_LastAttemptTimesOut_ReportsPreviousError) {
  StartWithA();
  int rejections = 3;
  a_->fake.Override(RequestCode::kSendMessageV2, [&](const proto::CommandView&) {
    if (--rejections == 0) a_->fake.NeverRespondTo(RequestCode::kSendMessageV2);
    return std::optional(FakeReply(ResponseCode::kServiceNotAvailable, "the disk is full"));
  });
  const auto sent = SendAsync(NewMessage("x"));
  ASSERT_TRUE(RunUntil(seconds(5), [&] { return sent->done(); }));
  EXPECT_EQ(sent->status().code(), StatusCode::kUnknown);
  EXPECT_EQ(sent->status().persisted(), Persisted::kMaybe);
  EXPECT_NE(sent->status().text().find("the disk is full"), std::string::npos) << sent->status().ToString();
}

// An attempt without a response may have stored the message. Such attempts count towards the retry limit, and
// a send with a sharding key fails after the first.
TEST_F(OutageTest, Send_BrokerDiesWithSendsInFlight_RetriesOnlyWhereAllowed) {
  StartWithA();
  a_->fake.NeverRespondTo(RequestCode::kSendMessageV2);
  SendOptions by_key;
  by_key.sharding_key = "k";
  const auto plain = SendAsync(NewMessage("plain"));
  const auto keyed = SendAsync(NewMessage("keyed"), by_key);
  Run(milliseconds(100));
  KillA();
  Run(milliseconds(100));
  ASSERT_TRUE(keyed->done());
  EXPECT_EQ(keyed->status().code(), StatusCode::kUnknown);
  EXPECT_EQ(keyed->status().persisted(), Persisted::kMaybe);
  EXPECT_FALSE(plain->done());
  RestartA();
  ExpectStored(plain, seconds(1));
  EXPECT_EQ(a_->fake.StoredBodies(kTopic), std::vector<std::string>{"plain"});
}

TEST_F(OutageTest, Send_NoResponseThenBrokerDies_StaysMaybeStored) {
  StartWithA();
  a_->fake.NeverRespondTo(RequestCode::kSendMessageV2);
  const auto sent = SendAsync(NewMessage("x"));
  Run(milliseconds(100));
  KillA();
  ASSERT_TRUE(RunUntil(seconds(5), [&] { return sent->done(); }));
  EXPECT_EQ(sent->status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(sent->status().persisted(), Persisted::kMaybe);
}

// The first waiting send finds that a broker is back and wakes the sends queued behind it.
TEST_F(OutageTest, Send_BothBrokersDownAndOneRestarts_UsesRestartedBroker) {
  StartWith({&a_->fake, &b_->fake}, 1, Options());
  KillA();
  network_.KillHost("10.0.0.3");
  std::vector<std::shared_ptr<Sent>> sends;
  for (int i = 0; i < 50; ++i) sends.push_back(SendAsync(NewMessage("x")));
  Run(seconds(1));
  RestartA();
  for (const auto& sent : sends) ExpectStored(sent, milliseconds(1900));
  EXPECT_EQ(a_->fake.StoredBodies(kTopic).size(), 50u);
}

TEST_F(OutageTest, Send_NameServerRestarts_WaitsForTheRoute) {
  KillNameServer();
  StartProducer(Options());
  const auto sent = SendAsync(NewMessage("first"));
  Run(seconds(1));
  EXPECT_FALSE(sent->done());
  RestartNameServer();
  // The NameServer is up before the broker has registered.
  Run(milliseconds(500));
  EXPECT_FALSE(sent->done());
  ns_->fake.SetRoute(kTopic, {&a_->fake}, 1);
  ExpectStored(sent, milliseconds(1000));
}

TEST_F(OutageTest, PublishQueues_NameServerRestarts_WaitsForIt) {
  KillNameServer();
  StartProducer(Options());
  std::optional<Result<std::vector<MessageQueue>>> queues;
  producer_->PublishQueues(kTopic,
                           [&](Result<std::vector<MessageQueue>> result) { queues = std::move(result); });
  Run(seconds(1));
  EXPECT_FALSE(queues.has_value());
  RestartNameServer();
  ns_->fake.SetRoute(kTopic, {&a_->fake}, 4);
  ASSERT_TRUE(RunUntil(milliseconds(1100), [&] { return queues.has_value(); }));
  ASSERT_TRUE(queues->ok()) << queues->status().ToString();
  EXPECT_EQ((*queues)->size(), 4u);
}

TEST_F(OutageTest, PublishQueues_NoSuchTopicOrNoNameServer_FailsInTime) {
  StartProducer(Options());
  std::optional<Status> outcome;
  const auto query = [&] {
    outcome.reset();
    producer_->PublishQueues(kTopic,
                             [&](const Result<std::vector<MessageQueue>>& r) { outcome = r.status(); });
  };
  query();
  ASSERT_TRUE(RunUntil(milliseconds(50), [&] { return outcome.has_value(); }));
  EXPECT_EQ(outcome->code(), StatusCode::kNotFound);
  KillNameServer();
  query();
  ASSERT_TRUE(RunUntil(seconds(4), [&] { return outcome.has_value(); }));
  EXPECT_EQ(outcome->code(), StatusCode::kUnavailable);
}

TEST_F(OutageTest, Send_UnknownTopic_IsNotFoundAtDeadline) {
  StartProducer(Options());
  const MonoTime began = scheduler_.now();
  const auto sent = SendAsync(NewMessage("x"));
  ASSERT_TRUE(RunUntil(seconds(10), [&] { return sent->done(); }));
  EXPECT_EQ(sent->status().code(), StatusCode::kNotFound);
  EXPECT_GE(sent->done_at - began, seconds(3));
  EXPECT_LT(sent->done_at - began, milliseconds(3010));
}

TEST_F(OutageTest, Send_ConfigurationError_NamesCause) {
  ns_->fake.Override(RequestCode::kGetRouteinfoByTopic, [](const proto::CommandView&) {
    return FakeReply(ResponseCode::kRequestCodeNotSupported, "no");
  });
  StartProducer(Options());
  const Status no_namesrv = Send(NewMessage("x")).status();
  EXPECT_NE(no_namesrv.text().find("10.0.0.1:10911 is a broker, not a NameServer"), std::string::npos)
      << no_namesrv.ToString();
  ns_->fake.ClearOverrides();
  ns_->fake.SetRoute(kTopic, {&a_->fake}, 1);
  std::string remark = "msg body length limit 4B";
  a_->fake.Override(RequestCode::kSendMessageV2, [&remark](const proto::CommandView&) {
    return FakeReply(ResponseCode::kMessageIllegal, remark);
  });
  const Status too_long = Send(NewMessage("12345")).status();
  EXPECT_NE(too_long.text().find("after 1 attempt in "), std::string::npos) << too_long.ToString();
  EXPECT_NE(too_long.text().find("the body has 5 bytes, which exceeds the broker's maxMessageSize"),
            std::string::npos)
      << too_long.ToString();
  remark = "a message inside a batch cannot be delayed";
  const Status unrelated = Send(NewMessage("12345")).status();
  EXPECT_EQ(unrelated.text().find("maxMessageSize"), std::string::npos) << unrelated.ToString();
}

TEST_F(OutageTest, Log_NoNameServer_WarnsOncePerMinuteWithACount) {
  KillNameServer();
  PushConsumerOptions options = ConsumerOptions();
  options.subscriptions = {{kTopic, "*"}, {"U", "*"}, {"V", "*"}};
  StartConsumer(options, [](auto, ConsumeContext&) { return ConsumeResult::kSuccess; });
  const auto warnings = [this] {
    std::vector<std::string> lines;
    for (const std::string& line : log_.lines()) {
      if (line.find("route query to a NameServer failed") != std::string::npos) lines.push_back(line);
    }
    return lines;
  };
  Run(seconds(30));
  ASSERT_EQ(warnings().size(), 1u);
  Run(seconds(35));
  ASSERT_EQ(warnings().size(), 2u);
  EXPECT_NE(warnings()[1].find(" similar warnings suppressed)"), std::string::npos) << warnings()[1];
  RestartNameServer();
}

TEST_F(OutageTest, Heartbeat_OneBrokerHangs_TheOtherIsNotFlooded) {
  constexpr int32_t kHeartbeat = proto::RequestCode::kHeartBeat;
  for (const char* topic : {kTopic, "U"}) ns_->fake.SetRoute(topic, {&a_->fake, &b_->fake}, 1);
  b_->fake.NeverRespondTo(kHeartbeat);
  StartConsumer(ConsumerOptions(), [](auto, ConsumeContext&) { return ConsumeResult::kSuccess; });
  Run(milliseconds(500));
  ASSERT_TRUE(consumer_->Subscribe({"U", "*"}).ok());
  Run(seconds(2));
  EXPECT_LT(a_->fake.RequestCount(kHeartbeat), 20u);
  b_->fake.RestoreDefaultHandler(kHeartbeat);
  Run(seconds(3));
  ASSERT_TRUE(b_->fake.last_heartbeat().has_value());
  EXPECT_EQ(b_->fake.last_heartbeat()->consumer_data_set.at(0).subscription_data_set.size(), 3u);
}

TEST_F(OutageTest, OrderedTopic_OneOfTwoBrokersDown_KeysKeepTheirQueues) {
  const auto route_to = [this](const std::vector<FakeBroker*>& brokers) {
    proto::TopicRouteData route;
    route.order_topic_conf = "b:1;a:1";
    for (const FakeBroker* broker : brokers) {
      proto::BrokerData& data = route.broker_datas.emplace_back();
      data.broker_name = broker->name();
      data.broker_addrs[0] = broker->address().ToString();
      proto::QueueData& queues = route.queue_datas.emplace_back();
      queues.broker_name = broker->name();
      queues.perm = 6;
      queues.read_queue_nums = queues.write_queue_nums = 1;
    }
    ns_->fake.Override(RequestCode::kGetRouteinfoByTopic, [route](const proto::CommandView&) {
      net::Response response;
      response.body.push_back(Bytes(proto::EncodeBody(route, proto::JsonStyle::kStandard)));
      return response;
    });
    Run(Client().route_poll_interval + seconds(1));
  };
  // The hash code of "0" is even, that of "1" odd.
  const auto broker_of = [this](const char* key) {
    SendOptions options;
    options.sharding_key = key;
    const auto sent = Send(NewMessage(key), options);
    return sent.ok() ? sent->queue.broker_name : "none";
  };
  route_to({&a_->fake, &b_->fake});
  StartProducer(Options());
  EXPECT_EQ(broker_of("0"), "b");
  EXPECT_EQ(broker_of("1"), "a");
  KillA();
  route_to({&b_->fake});
  EXPECT_EQ(broker_of("0"), "b");
  EXPECT_EQ(broker_of("1"), "none");
  RestartA();
  route_to({&a_->fake, &b_->fake});
  EXPECT_EQ(broker_of("1"), "a");
  EXPECT_EQ(b_->fake.StoredBodies(kTopic), (std::vector<std::string>{"0", "0"}));
}

// A topic on the brokers a and b. Whichever receives the first attempt of a send fails it.
class DedupRetryTest : public OutageTest {
 protected:
  ~DedupRetryTest() override {
    for (SimServer* server : {a_.get(), b_.get()}) server->fake.ClearOverrides();
  }
  // Returns the broker and queue of each attempt.
  std::vector<std::string> AttemptsAfter(int32_t first_response, int32_t sys_flag) {
    ns_->fake.SetRoute(kTopic, {&a_->fake, &b_->fake}, 4);
    ns_->fake.SetSysFlag(kTopic, sys_flag);
    for (FakeBroker* broker : {&a_->fake, &b_->fake}) {
      broker->Override(RequestCode::kSendMessageV2, [=, this](const proto::CommandView& request) {
        const auto header =
            proto::DecodeHeader<proto::SendMessageRequestHeader>(request, proto::NameForm::kShort);
        attempts_.push_back(broker->name() + std::to_string(header->queue_id));
        return attempts_.size() == 1 ? std::optional(FakeReply(first_response, "failed")) : std::nullopt;
      });
    }
    StartProducer(Options());
    EXPECT_TRUE(Send(NewMessage("x")).ok());
    EXPECT_EQ(attempts_.size(), 2u);
    attempts_.resize(2, "none");
    return attempts_;
  }

  std::vector<std::string> attempts_;
};

TEST_F(DedupRetryTest, UnknownOutcome_IsRetriedAtTheSameQueue) {
  const auto attempts =
      AttemptsAfter(ResponseCode::kSystemError, proto::RouteFlagsOf(proto::kDedupWindowMax));
  EXPECT_EQ(attempts[0], attempts[1]);
}

TEST_F(DedupRetryTest, DefiniteRejection_FailsOver) {
  const auto attempts = AttemptsAfter(ResponseCode::kSystemBusy, proto::RouteFlagsOf(proto::kDedupWindowMax));
  EXPECT_NE(attempts[0].front(), attempts[1].front());
}

TEST_F(DedupRetryTest, TopicWithoutWindow_FailsOver) {
  const auto attempts = AttemptsAfter(ResponseCode::kSystemError, 0);
  EXPECT_NE(attempts[0].front(), attempts[1].front());
}

TEST_F(DedupRetryTest, HandedBackMessage_ReturnsToItsQueue_UntilItsGroupIsRemoved) {
  ns_->fake.SetRoute(kTopic, {&a_->fake, &b_->fake}, 1);
  ns_->fake.SetSysFlag(kTopic, proto::RouteFlagsOf(proto::kDedupWindowMax));
  StartProducer(Options());
  a_->fake.NeverRespondTo(RequestCode::kSendMessageV2);
  std::vector<Message> failed;
  for (int i = 0; i < 2; ++i)
    producer_->SendAsync(NewMessage("x"), {}, [&](SendOutcome outcome) { failed = outcome.messages; });
  Run(seconds(4));
  a_->fake.RestoreDefaultHandler(RequestCode::kSendMessageV2);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Send(failed.at(0)).value().queue.broker_name, "a");
  ns_->fake.SetRoute(kTopic, {&b_->fake}, 1);
  Run(seconds(100));
  EXPECT_EQ(Send(failed.at(0)).value().queue.broker_name, "b");
}

TEST_F(DedupRetryTest, IdempotencyKey_DoesNotFailOver) {
  StartWith({&a_->fake, &b_->fake}, 1, Options());
  const Message message{.topic = kTopic, .body = "x", .idempotency_key = "k"};
  const MessageQueue queue = Send(message).value().queue;
  int times = 3;
  Reject(queue.broker_name == "a" ? *a_ : *b_, ResponseCode::kSystemBusy, &times);
  EXPECT_EQ(Send(message).value().queue, queue);
}

TEST_F(DedupRetryTest, WindowDisappears_KeyedSendIsNotRetried) {
  ns_->fake.SetRoute(kTopic, {&a_->fake}, 1);
  ns_->fake.SetSysFlag(kTopic, proto::RouteFlagsOf(proto::kDedupWindowMax));
  StartProducer(Options());
  ASSERT_TRUE(Send(NewMessage("x")).ok());
  ns_->fake.SetSysFlag(kTopic, 0);
  int times = 1;
  Reject(*a_, ResponseCode::kSystemError, &times);
  EXPECT_EQ(Send(NewMessage("y"), {.sharding_key = "k"}).status().code(), StatusCode::kUnknown);
}

TEST_F(DedupRetryTest, OrderedSend_NotReplicated_IsRetriedUntilItIs) {
  ns_->fake.SetRoute(kTopic, {&a_->fake}, 1);
  ns_->fake.SetSysFlag(kTopic, proto::RouteFlagsOf(proto::kDedupWindowMax));
  StartProducer({.client = Client(), .group = "p", .retries = 0, .ordered = true});
  int times = 3;
  a_->fake.Override(RequestCode::kSendMessageV2, [&](const proto::CommandView&) {
    net::Response reply = FakeReply(ResponseCode::kFlushSlaveTimeout);
    for (const char* field : {"msgId", "queueId", "queueOffset"}) reply.ext.Set(field, "0");
    return times-- > 0 ? std::optional(std::move(reply)) : std::nullopt;
  });
  EXPECT_EQ(Send(NewMessage("x"), {.sharding_key = "k"}).value().status, SendStatus::kOk);
}

TEST_F(DedupRetryTest, BrokerDiesWithTheSendInFlight_WaitsForItsReturn) {
  ns_->fake.SetRoute(kTopic, {&a_->fake}, 4);
  ns_->fake.SetSysFlag(kTopic, proto::RouteFlagsOf(proto::kDedupWindowMax));
  StartProducer(Options());
  a_->fake.NeverRespondTo(RequestCode::kSendMessageV2);
  const auto sent = SendAsync(NewMessage("x"));
  Run(milliseconds(100));
  ns_->fake.SetRoute(kTopic, {&a_->fake, &b_->fake}, 4);
  ns_->fake.SetSysFlag(kTopic, proto::RouteFlagsOf(proto::kDedupWindowMax));
  KillA();
  Run(seconds(1));
  RestartA();
  ExpectStored(sent, seconds(1));
  EXPECT_EQ(a_->fake.StoredBodies(kTopic), std::vector<std::string>{"x"});
  EXPECT_EQ(b_->fake.RequestCount(RequestCode::kSendMessageV2), 0u);
}

TEST_F(OutageTest, Shutdown_WhileWaiting_CancelsSends) {
  StartWithA();
  KillA();
  const auto first = SendAsync(NewMessage("x"));
  Run(milliseconds(100));
  const auto second = SendAsync(NewMessage("y"));
  Run(milliseconds(10));
  EXPECT_TRUE(Shutdown(*producer_, milliseconds(200)).has_value());
  Run(milliseconds(1));
  for (const auto& sent : {first, second}) {
    ASSERT_TRUE(sent->done());
    EXPECT_EQ(sent->status().code(), StatusCode::kCancelled);
    EXPECT_EQ(sent->status().persisted(), Persisted::kNo);
  }
}

}  // namespace
}  // namespace orbitmq::client
