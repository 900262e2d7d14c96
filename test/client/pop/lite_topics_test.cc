// SPDX-License-Identifier: Apache-2.0
// The SDK with lite topics, against real brokers in virtual time.
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"
#include "test/broker/access/access_requests.h"
#include "test/sim/pop_cluster.h"

namespace orbitmq::sim {
namespace {

namespace rights = broker::access;

// The parent T has four queues on each replica group. With two groups, "a" and "user42" are stored on b0, and
// "k7" on b1. Clients have their default intervals, so that periodic requests do not hide a missing one.
class LiteSdkTest : public testing::Test {
 protected:
  using Code = proto::RequestCode;
  using Messages = std::vector<ReceivedMessage>;
  using Consumer = SimpleConsumerNode;
  static constexpr char kNamesrv[] = "10.0.5.1:9876";
  static constexpr Millis kLong{600'000};

  ~LiteSdkTest() override {
    for (auto& node : nodes_) node->Kill(SimEnv::Loss::kProcess);
  }
  std::string NextIp() const { return StrCat("10.0.5.", nodes_.size() + 1); }
  template <class Kind, class... Args>
  Kind& Add(Args... args) {
    nodes_.push_back(std::make_unique<Kind>(world_, NodeSpec{NextIp(), NextIp(), {}}, std::move(args)...));
    return static_cast<Kind&>(*nodes_.back());
  }
  void Admin(const Endpoint& to, const proto::Command& request) {
    const auto result = cluster_.Await<Done>([&](Completion<Done> done) {
      cluster_.probe().Call(to, rights::As("admin", request), net::ExpectSuccess(std::move(done)));
    });
    EXPECT_TRUE(result.ok()) << request.code << ": " << result.status().text();
  }
  BrokerNode& AddBroker(const std::string& name) {
    broker::BrokerOptions options = SmallBrokerOptions(name, NextIp(), kNamesrv);
    options.enable_lmq = options.enable_multi_dispatch = true;
    options.access = access_;
    options.enable_controller_mode = elected_;
    if (elected_) options.controller_addr = "10.0.5.1:9878";
    brokers_.push_back(&Add<BrokerNode>(options, [](BrokerNode&, bool) {}));
    brokers_.back()->Start();
    cluster_.RunFor(Millis(elected_ ? 8000 : 500));
    return *brokers_.back();
  }
  void AddReplicaGroup(const std::string& name) {
    const Endpoint master = AddBroker(name).address();
    Admin(elected_ ? Endpoint{"10.0.5.1", 9878} : master,
          proto::MakeRequest(Code::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}));
    for (int slaves = elected_ ? 2 : 0; slaves > 0; --slaves) AddBroker(name);
    proto::SubscriptionGroupConfig group{.attributes = attributes_};
    group.group_name = "g";
    proto::CreateTopicRequestHeader topic;
    topic.topic = "T";
    topic.default_topic = "TBW102";
    topic.read_queue_nums = topic.write_queue_nums = 4;
    topic.perm = 6;
    topic.attributes = "+message.type=LITE";
    Admin(master, proto::MakeRequest(Code::kUpdateAndCreateTopic, topic));
    Admin(master, net::BareRequest(Code::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(group)));
    cluster_.RunFor(Millis(500));
  }
  void Start(int replica_groups = 2) {
    auto& namesrv = Add<NamesrvNode>();
    if (elected_) namesrv.EnableController({"c", "n1-10.0.5.1:9878", "n1", "/controller"});
    namesrv.Start();
    for (int i = 0; i < replica_groups; ++i) AddReplicaGroup(StrCat("b", i));
    producer_ = &Add<ProducerNode>(
        ProducerOptions{.client = client_, .group = "p", .batch_linger = Millis(5), .ordered = ordered_});
    producer_->Start();
    cluster_.RunFor(Millis(100));
  }
  Consumer& StartConsumer(const std::vector<std::string>& names = {}) {
    auto& node = Add<Consumer>(
        SimpleConsumerOptions{.client = client_, .group = "g", .subscriptions = {{"T"}}, .lite = true});
    node.Start();
    cluster_.RunFor(Millis(100));
    EXPECT_EQ(Subscribe(node, names).text(), "");
    return node;
  }

  static Message To(std::string name, char letter = 'x') {
    return {.topic = "T", .body = std::string(1, letter), .lite_topic = std::move(name)};
  }
  Result<SendResult> TrySend(const Message& message, const SendOptions& options = {}) {
    return cluster_.Await<SendResult>(
        [&](auto done) { producer_->producer().Send(message, options, std::move(done)); });
  }
  void Send(const std::string& name, const std::string& letters) {
    for (const char letter : letters) EXPECT_EQ(TrySend(To(name, letter)).status().text(), "");
  }
  Status Subscribe(Consumer& node, const std::vector<std::string>& names, const LiteStart& start = {}) {
    return cluster_
        .Await<Done>([&](auto done) { node.consumer().SubscribeLite(names, start, std::move(done)); })
        .status();
  }
  Status Unsubscribe(Consumer& node, const std::string& name) {
    return cluster_.Await<Done>([&](auto done) { node.consumer().UnsubscribeLite({name}, std::move(done)); })
        .status();
  }
  Result<Messages> TryReceive(Consumer& node, int count = 16, Millis wait = Millis(300)) {
    return cluster_.Await<Messages>([&](auto done) {
      node.consumer().Receive({count, kLong, wait}, std::move(done));
    });
  }
  Messages Receive(Consumer& node, int count = 16, Millis wait = Millis(300)) {
    return node.consumer().PrepareDelivery(TryReceive(node, count, wait).value());
  }
  // Returns the bodies. A redelivered one is followed by its count.
  std::string Ack(Consumer& node, const Messages& messages) {
    EXPECT_TRUE(
        cluster_.Await<Done>([&](auto done) { node.consumer().Ack(messages, std::move(done)); }).ok());
    std::string all;
    for (const ReceivedMessage& message : messages) {
      all += message.body();
      if (message.reconsume_times() > 0) StrAppend(all, message.reconsume_times());
    }
    return all;
  }
  std::string Consume(Consumer& node, int count = 16, Millis wait = Millis(300)) {
    return Ack(node, Receive(node, count, wait));
  }

  std::map<std::string, std::string> attributes_{{"+lite.bind.topic", "T"}};
  ClientOptions client_{.namesrv_addr = kNamesrv};
  net::AccessOptions access_;
  bool elected_ = false;
  bool ordered_ = false;
  std::vector<std::string> revoked_;
  PopCluster cluster_{1};
  World& world_ = cluster_.world();
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<BrokerNode*> brokers_;
  ProducerNode* producer_ = nullptr;
};

// The expected queues were recorded from Apache's proxy 5.5.0, for message groups.
TEST_F(LiteSdkTest, Send_TwoReplicaGroups_SelectsTheProxysQueueAndNeverFailsOver) {
  Start();
  for (const auto& [name, index] : {std::pair{"a", 0}, {"order-1", 3}, {"order-2", 2}, {"k7", 7}})
    EXPECT_EQ(TrySend(To(name)).value().queue, (MessageQueue{"T", StrCat("b", index / 4), index % 4}));
  brokers_[1]->Pause(kLong);
  EXPECT_FALSE(TrySend(To("k7")).ok());
  Send("a", "x");
}

TEST_F(LiteSdkTest, Send_InvalidMessage_IsRejectedByTheClient) {
  Start(0);
  std::vector<Message> messages{To("a"), To("a"), To("a"), To(""), To("a$b"), To(std::string(65, 'a'))};
  messages[0].delay_level = 1;
  messages[1].priority = 1;
  messages[2].properties["INNER_MULTI_DISPATCH"] = "%LMQ%x";
  messages[3].properties["__LITE_TOPIC"] = "a$b";
  auto& producer = producer_->producer();
  std::vector<Result<SendResult>> results{
      TrySend(To("a"), {.sharding_key = "k"}),
      cluster_.Await<SendResult>([&](auto done) { producer.SendHalf(To("a"), {}, std::move(done)); }),
      cluster_.Await<SendResult>([&](auto done) {
        producer.SendBatch({To(""), To("a")}, {}, std::move(done));
      })};
  for (const Message& message : messages) results.push_back(TrySend(message));
  for (const auto& result : results) {
    EXPECT_EQ(result.status().code(), StatusCode::kInvalidArgument);
    EXPECT_NE(result.status().text().find("Message::lite_topic"), std::string::npos)
        << result.status().text();
  }
}

TEST_F(LiteSdkTest, SendAsync_OrderedProducer_KeepsOrderAndBlocksOnlyTheFailedLiteTopic) {
  ordered_ = true;
  Start();
  for (const char letter : {'a', 'b', 'c'}) producer_->producer().SendAsync(To("k7", letter), {}, {});
  producer_->producer().SendAsync({.topic = "T", .lite_topic = "k7"}, {}, {});  // It has no body.
  EXPECT_EQ(TrySend(To("k7")).status().code(), StatusCode::kFailedPrecondition);
  Send("a", "x");
  EXPECT_TRUE(producer_->producer().ResumeKey("T", "k7").ok());
  Send("k7", "d");
  EXPECT_EQ(Consume(StartConsumer({"k7"})), "abcd");
}

TEST_F(LiteSdkTest, Receive_OneLiteTopicIsBlocked_TheOthersContinue) {
  Start();
  Send("order-1", "n");
  Send("user42", "abc");
  auto& node = StartConsumer({"a", "user42", "k7"});
  const Messages first = Receive(node, 2);
  ASSERT_EQ(first.size(), 2U);
  EXPECT_EQ(first[1].lite_topic(), "user42");
  EXPECT_EQ(first[1].queue(), (MessageQueue{"T", "b0", 0}));
  EXPECT_EQ(first[1].queue_offset(), 1);
  EXPECT_EQ(first[1].ToMessage(), To("", 'b'));
  for (const char* name : {"k7", "a"}) {
    Send(name, "x");
    EXPECT_EQ(Consume(node), "x");
  }
  EXPECT_EQ(Consume(node), "");
  EXPECT_EQ(Ack(node, first), "ab");
  EXPECT_EQ(Consume(node), "c");
}

TEST_F(LiteSdkTest, Receive_SlowApplicationAndTwoBacklogs_ServesBothInOrder) {
  Start();
  auto& node = StartConsumer({"a", "k7"});
  EXPECT_EQ(Consume(node), "");
  Send("a", "abc");
  Send("k7", "xyz");
  std::string all;
  for (int i = 0; i < 6; ++i, cluster_.RunFor(Millis(700))) all += Consume(node, 1);
  EXPECT_TRUE(all == "axbycz" || all == "xaybzc") << all;
}

TEST_F(LiteSdkTest, Receive_EarlierPopReturnsTooMany_KeepsOrderAndAttempts) {
  Start(1);
  Send("a", "abc");
  auto& node = StartConsumer();
  EXPECT_EQ(Consume(node), "");
  ASSERT_TRUE(Subscribe(node, {"a"}).ok());
  for (const char* expected : {"a", "b", "c"}) EXPECT_EQ(Consume(node, 1), expected);
}

TEST_F(LiteSdkTest, Receive_PopOutlivesItsCallOrConsumer_ReleasesItsMessages) {
  attributes_["+lite.sub.wildcard"] = "true";
  Start();
  for (const bool stop : {false, true}) {
    auto& node = StartConsumer();
    EXPECT_EQ(Subscribe(node, {"a"}).code(), StatusCode::kFailedPrecondition);
    EXPECT_EQ(Consume(node), "");
    if (stop) node.Stop();
    Send("k7", "a");
    EXPECT_EQ(Consume(StartConsumer()), "a");
    cluster_.RunFor(Millis(1500));
  }
}

TEST_F(LiteSdkTest, Receive_ResponseLost_DoesNotWaitForTheInvisibleTime) {
  Start(1);
  auto& node = StartConsumer({"a"});
  EXPECT_EQ(Consume(node), "");
  world_.network.Block(brokers_[0]->host().ip, node.host().ip);
  Send("a", "a");
  EXPECT_FALSE(TryReceive(node, 16, Millis(6000)).ok());
  world_.network.RemoveAllFaults();
  EXPECT_EQ(Consume(node, 16, Millis(5000)), "a");
}

TEST_F(LiteSdkTest, Suspend_UnlikeAChangedInvisibleTime_UsesNoAttempt) {
  Start(1);
  Send("a", "ab");
  auto& node = StartConsumer({"a"});
  Messages got = Receive(node);
  const auto suspend = [&](auto done) {
    node.consumer().SuspendLite(got.at(0), Millis(2000), std::move(done));
  };
  ASSERT_TRUE(cluster_.Await<ReceivedMessage>(suspend).ok());
  EXPECT_EQ(Consume(node, 16, Millis(1500)), "");
  got = Receive(node, 16, Millis(1500));
  EXPECT_EQ(Ack(node, {got.at(0)}), "a");
  const auto retry = [&](auto done) {
    node.consumer().ChangeInvisibleTime(got.at(1), Millis(50), std::move(done));
  };
  ASSERT_TRUE(cluster_.Await<ReceivedMessage>(retry).ok());
  EXPECT_EQ(Consume(node), "b1");
}

TEST_F(LiteSdkTest, Subscribe_StartPosition_MovesTheOffsetOfNewNames) {
  Start();
  Send("k7", "ab");
  cluster_.RunFor(Millis(100));
  Send("k7", "c");
  auto& node = StartConsumer({"k7"});
  const Messages all = Receive(node);
  ASSERT_EQ(Ack(node, all), "abc");
  ASSERT_TRUE(Subscribe(node, {"k7"}, {.offset = 0}).ok());
  EXPECT_EQ(Consume(node), "");
  for (const auto& [start, expected] : {std::pair{LiteStart{.offset = 1}, "bcx"},
                                        {{ConsumeFrom::kFirstOffset}, "abcxx"},
                                        {{ConsumeFrom::kTimestamp, all[2].store_time()}, "cxxx"},
                                        {{ConsumeFrom::kLastOffset}, ""},
                                        {{}, "x"}}) {
    ASSERT_TRUE(Unsubscribe(node, "k7").ok());
    Send("k7", "x");
    EXPECT_EQ(Consume(node), "");
    ASSERT_TRUE(Subscribe(node, {"k7"}, start).ok());
    EXPECT_EQ(Consume(node), expected);
  }
  for (const Status& status :
       {Subscribe(node, {"a$"}), Unsubscribe(node, ""), Subscribe(node, {"a"}, {.offset = -1}),
        Subscribe(node, {"a"}, {.from = ConsumeFrom::kLastOffset, .offset = 1})})
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(node.consumer().Subscribe({"U"}).code(), StatusCode::kFailedPrecondition);
}

TEST_F(LiteSdkTest, Unsubscribe_MessagesAlreadyPopped_ReleasesThem) {
  Start(1);
  auto& node = StartConsumer({"a"});
  EXPECT_EQ(Consume(node), "");
  Send("a", "a");
  cluster_.RunFor(Millis(20));
  ASSERT_TRUE(Unsubscribe(node, "a").ok());
  EXPECT_EQ(Consume(node), "");
  EXPECT_EQ(Consume(StartConsumer({"a"})), "a");
}

TEST_F(LiteSdkTest, Subscribe_OneBrokerIsFull_IsUndoneUntilAShutdownFreesIt) {
  Start();
  Admin(brokers_[1]->address(), net::BareRequest(Code::kUpdateBrokerConfig, "maxLiteSubscriptionCount=1"));
  auto& first = StartConsumer({"k7"});
  auto& node = StartConsumer();
  EXPECT_EQ(Subscribe(node, {"a"}).code(), StatusCode::kResourceExhausted);
  Send("a", "a");
  EXPECT_EQ(Consume(node), "");
  first.Stop();
  cluster_.RunFor(Millis(200));
  EXPECT_TRUE(Subscribe(node, {"a"}).ok());
  EXPECT_EQ(Consume(node), "a");
}

TEST_F(LiteSdkTest, Subscribe_ExclusiveGroup_NotifiesThePreviousOwnerOnce) {
  attributes_["+lite.sub.model"] = "Exclusive";
  Start();
  client_.on_event = [this](const ClientEvent& event) {
    if (event.type == EventType::kLiteTopicRevoked) revoked_.push_back(event.lite_topic);
  };
  auto& previous = StartConsumer({"a", "k7"});
  Send("a", "ab");
  const Messages held = Receive(previous, 1);
  auto& next = StartConsumer({"a"});
  EXPECT_EQ(Consume(next), "");
  EXPECT_EQ(revoked_, std::vector<std::string>{"a"});
  EXPECT_EQ(Ack(previous, held), "a");
  EXPECT_EQ(Consume(next), "b");
  ASSERT_TRUE(Unsubscribe(next, "a").ok());
  Send("a", "c");
  EXPECT_EQ(Consume(previous, 16, Millis(35'000)), "");
}

TEST_F(LiteSdkTest, Subscriptions_IdleConsumerAndNewReplicaGroup_AreRepeated) {
  client_.route_poll_interval = Millis(1000);
  Start(1);
  Admin(brokers_[0]->address(),
        net::BareRequest(Code::kUpdateBrokerConfig, "liteSubscriptionCheckTimeoutMills=35000"));
  auto& node = StartConsumer({"a", "k7"});
  cluster_.RunFor(Millis(75'000));
  Send("a", "a");
  EXPECT_EQ(Consume(node), "a");
  AddReplicaGroup("b1");
  cluster_.RunFor(Millis(2000));
  EXPECT_EQ(TrySend(To("k7")).value().queue.broker_name, "b1");
  EXPECT_EQ(Consume(node), "x");
}

TEST_F(LiteSdkTest, Failover_MasterIsKilled_ConsumerContinuesWithinSeconds) {
  elected_ = true;
  Start(1);
  auto& node = StartConsumer({"a"});
  Send("a", "abc");
  EXPECT_EQ(Consume(node, 1), "a");
  cluster_.RunFor(Millis(1000));
  brokers_[0]->Kill(SimEnv::Loss::kProcess);
  EXPECT_EQ(Consume(node, 16, Millis(10'000)), "bc");
  Send("a", "d");
  EXPECT_EQ(Consume(node), "d");
}

TEST_F(LiteSdkTest, AccessControl_RightsOnTheParentAndGroup_AreNeededAndSuffice) {
  access_ = rights::Enforced();
  client_.credentials = {"app", rights::PasswordOf("app")};
  client_.allow_plaintext_credentials = true;
  Start(1);
  const Endpoint master = brokers_[0]->address();
  Admin(master, rights::PutUser("app"));
  Admin(master, rights::PutAcl("app", {rights::Allow("Group:g", "Sub"), rights::Allow("Topic:T", "Pub")}));
  Send("a", "a");
  auto& node = StartConsumer();
  EXPECT_EQ(Subscribe(node, {"a"}).code(), StatusCode::kPermissionDenied);
  EXPECT_EQ(TryReceive(node).status().code(), StatusCode::kPermissionDenied);
  Admin(master, rights::PutAcl("app", {rights::Allow("Topic:T", "Sub")}));
  EXPECT_TRUE(Subscribe(node, {"a"}).ok());
  EXPECT_EQ(Consume(node, 16, Millis(2000)), "a");
}

}  // namespace
}  // namespace orbitmq::sim
