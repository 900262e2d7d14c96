// SPDX-License-Identifier: Apache-2.0
// Sending to lite topics, subscribing to them and popping them. Topic T is the parent and G the lite group.
#include <map>
#include <set>

#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "test/broker/access/access_fixture.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::lite_action::kCompleteAdd;
using proto::lite_action::kCompleteRemove;
using proto::lite_action::kPartialAdd;
using proto::lite_action::kPartialRemove;

class LiteDeliveryTest : public PopServiceTest {
 protected:
  using Names = std::set<std::string>;
  using Attributes = std::map<std::string, std::string>;
  struct Delivery : DecodedMessage {
    std::string lite_topic;
    proto::PopHandle handle;
  };

  LiteDeliveryTest() {
    network_.SetFaults({.clog_one_in = 0});
    options_.enable_lmq = options_.enable_multi_dispatch = true;
  }
  void StartLite(Attributes attributes = {}) {
    StartWith("", options_);
    ASSERT_EQ(caller_->Call(RequestCode::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}).code, 0);
    ASSERT_EQ(CreateTopic("T", 2, 6, "+message.type=LITE").code, 0);
    attributes["+lite.bind.topic"] = "T";
    ASSERT_EQ(SetGroup("G", std::move(attributes)), 0);
    notices_ = caller_->RecordRequests(RequestCode::kNotifyUnsubscribeLite, std::nullopt);
  }
  std::unique_ptr<Caller> NewSigningCaller(const std::string& user, const char* ip) {
    return NewCaller(user, ip,
                     {.sign = [user](Command& request) { request = access::As(user, std::move(request)); }});
  }
  void StartExclusive() { StartLite({{"+lite.sub.model", "Exclusive"}}); }
  void CrashAndResume() {
    Crash();
    Start(options_);
    notices_ = caller_->RecordRequests(RequestCode::kNotifyUnsubscribeLite, std::nullopt);
    Run(seconds(1));
  }
  int32_t SetGroup(const std::string& name, Attributes attributes) {
    proto::SubscriptionGroupConfig config;
    config.group_name = name;
    config.retry_max_times = 2;
    config.attributes = std::move(attributes);
    return caller_
        ->CallWithoutHeader(RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(config))
        .code;
  }

  static std::string Property(std::string_view name, std::string_view value) {
    return StrCat(name, '\1', value, '\2');
  }
  static std::string To(std::string_view lite_topic) { return Property(kLiteTopicProperty, lite_topic); }
  void SendLite(std::string_view lite_topic, std::string_view letters) {
    for (const char letter : letters)
      ASSERT_EQ(Send({.body = std::string(1, letter), .properties = To(lite_topic), .queue_id = 1}).code, 0);
    Run(milliseconds(100));
  }

  static Command ChangeRequest(proto::LiteSubscriptionChange change) {
    if (change.action.empty()) change.action = kPartialAdd;
    if (change.group.empty()) change.group = "G";
    if (change.topic.empty()) change.topic = "T";
    Command request;
    request.code = RequestCode::kLiteSubscriptionCtl;
    request.body.emplace_back(proto::EncodeBody(proto::LiteSubscriptionChanges{{std::move(change)}}));
    return request;
  }
  int32_t Change(proto::LiteSubscriptionChange change) {
    const int32_t code = CallLeader(ChangeRequest(std::move(change))).code;
    Run(milliseconds(100));
    return code;
  }
  void Sync(const std::string& client, Names names, std::string_view action = kPartialAdd) {
    ASSERT_EQ(
        Change({.action = std::string(action), .client_id = client, .lite_topic_set = std::move(names)}), 0);
  }
  static Names Numbered(int count) {
    Names names;
    for (int i = 0; i < count; ++i) names.insert(StrCat("n", i));
    return names;
  }
  // The eviction notices since the last call, as "client:name".
  std::string TakeNotices() {
    std::vector<std::string> texts;
    for (const Command& notice : std::exchange(*notices_, {})) {
      const auto header = proto::DecodeHeader<proto::NotifyUnsubscribeLiteRequestHeader>(notice).value();
      texts.push_back(StrCat(header.client_id, ":", header.lite_topic));
    }
    return Join(texts, " ");
  }

  static Command LitePop(const std::string& client, const PopArguments& args = {}) {
    return proto::MakeRequest(
        RequestCode::kPopLiteMessage,
        proto::PopLiteMessageRequestHeader{client, args.group, args.topic, args.max, args.invisible.count(),
                                           args.wait.count(), 0, args.attempt});
  }
  static std::vector<Delivery> DeliveriesOf(const Command& reply) {
    if (reply.code == ResponseCode::kPollingTimeout) return {};
    EXPECT_EQ(reply.code, 0) << reply.remark;
    const auto header = proto::DecodeHeader<proto::PopMessageResponseHeader>(reply).value();
    std::vector<DecodedMessage> messages = Decode(reply);
    const auto counts = proto::ParseLiteOrderCounts(header, messages.size());
    std::vector<Delivery> all;
    for (DecodedMessage& message : messages) {
      MessageView view;
      view.properties = message.properties;
      const auto [name, offset] = proto::LitePositionOf(view).value();
      message.reconsume_times = counts[all.size()];
      all.push_back(
          {message,
           std::string(name),
           {offset, header.pop_time, header.invisible_time, header.revive_qid, {}, "b0", 0, offset}});
    }
    return all;
  }
  // Also keeps the deliveries in `held_`, if there are any.
  std::string TextOf(const Command& reply) {
    const auto deliveries = DeliveriesOf(reply);
    if (!deliveries.empty()) held_ = deliveries;
    return FormatDeliveries(deliveries);
  }
  std::string Receive(const std::string& client, const PopArguments& args = {}) {
    return TextOf(CallLeader(LitePop(client, args)));
  }
  Pending Await(const std::string& client) { return CallAsync(LitePop(client, {.wait = seconds(50)})); }
  std::string Received(const Pending& pending) {
    Run(milliseconds(100));
    return *pending ? TextOf(**pending) : "pending";
  }
  template <class Header>
  static Header HeaderOf(const Delivery& delivery) {
    return {.consumer_group = "G",
            .topic = "T",
            .extra_info = proto::EncodePopHandle(delivery.handle),
            .offset = *delivery.handle.offset,
            .lite_topic = delivery.lite_topic};
  }
  void AckLite(const Delivery& delivery) {
    EXPECT_EQ(
        caller_->Call(RequestCode::kAckMessage, HeaderOf<proto::AckMessageRequestHeader>(delivery)).code, 0);
  }
  void AckHeld() {
    for (const Delivery& delivery : held_) AckLite(delivery);
  }

  BrokerOptions options_ = Options();
  std::vector<Delivery> held_;
  std::shared_ptr<std::vector<Command>> notices_;
};

TEST_F(LiteDeliveryTest, CreateParent_WithoutOptionOrLevel_NamesTheRemedy) {
  StartWith("");
  EXPECT_NE(CreateTopic("T", 2, 6, "+message.type=LITE").remark.find("enableLmq"), std::string::npos);
  CrashAndResume();
  EXPECT_NE(CreateTopic("T", 2, 6, "+message.type=LITE").remark.find("raiseFormatLevel"), std::string::npos);
  EXPECT_NE(SetGroup("G", {{"+lite.bind.topic", "a$b"}}), 0);
  EXPECT_NE(SetGroup("G", {{"+lite.sub.wildcard", "false"}}), 0);
}

TEST_F(LiteDeliveryTest, Send_BadNameOrForgedQueue_IsRejectedAlone) {
  StartLite();
  const std::string forged = Property(property::kInnerMultiDispatch, "%LMQ%$T$x");
  for (const std::string& properties :
       {To("a$b"), To("a,b"), To("../x"), To(std::string(65, 'x')), forged, To("x") + Property("DELAY", "1"),
        To("x") + Property("TRAN_MSG", "true")}) {
    EXPECT_EQ(Send({.properties = properties}).code, ResponseCode::kMessageIllegal) << properties;
    std::string batch;
    AppendBatchEntry({.body = "p", .properties = {}}, batch);
    AppendBatchEntry({.body = "q", .properties = properties}, batch);
    EXPECT_EQ(Send({.body = batch, .batch = true}).code, ResponseCode::kMessageIllegal) << properties;
  }
  EXPECT_EQ(Send({.topic = "Other", .properties = To("x")}).code, ResponseCode::kMessageIllegal);
  EXPECT_EQ(Send({.properties = To("y") + forged + forged}).code, 0);
  SendLite("x", "a");
  for (const char* topic : {"Other", "%RETRY%H"})
    EXPECT_EQ(Send({.topic = topic, .properties = PullAll("T", 1).at(0).properties}).code, 0) << "a copy";
  Sync("c", {"x"});
  EXPECT_EQ(Receive("c"), "a0");
}

TEST_F(LiteDeliveryTest, Send_Batch_EachEntryEntersItsLiteTopic) {
  StartLite();
  std::string batch;
  for (const char* name : {"x", "y", "x"}) AppendBatchEntry({.body = name, .properties = To(name)}, batch);
  EXPECT_EQ(Send({.body = batch, .properties = To("z"), .batch = true}).code, ResponseCode::kMessageIllegal);
  ASSERT_EQ(Send({.body = batch, .batch = true}).code, 0);
  Sync("c", {"x", "y"});
  EXPECT_EQ(Receive("c"), "x0 x0 y0");
  Command pull = PullRequest({.group = "H", .queue_id = 1});
  pull.ext.Set("liteTopic", "y");
  EXPECT_EQ(FormatDeliveries(Decode(CallLeader(pull))), "y0");
}

TEST_F(LiteDeliveryTest, Send_OneIdToTwoLiteTopics_IsNotADuplicate) {
  StartLite();
  ASSERT_EQ(CreateTopic("T", 2, 6, "+dedup.window=60").code, 0);
  for (const char* name : {"x", "y", "y"})
    ASSERT_EQ(Send({.body = "a", .properties = To(name) + Property(property::kUniqueKey, "id")}).code, 0);
  Sync("c", {"y"});
  EXPECT_EQ(Receive("c"), "a0");
}

TEST_F(LiteDeliveryTest, Send_FewInodes_RejectsOnlyNewLiteTopics) {
  broker_host_.disk.ReportInodes(100);
  StartLite();
  int created = 0;
  while (created < 100 && Send({.properties = To(StrCat("n", created))}).code == 0) ++created;
  EXPECT_LE(created, 30);
  EXPECT_NE(Send({.properties = To("x")}).remark.find("inodes"), std::string::npos);
  SendLite("n0", "a");
}

TEST_F(LiteDeliveryTest, Subscribe_TooManyClientsForOneLiteTopic_Fails) {
  StartLite();
  for (const std::string& client : Numbered(1000)) Sync(client, {"x"});
  EXPECT_EQ(Change({.client_id = "c", .lite_topic_set = {"x"}}),
            ResponseCode::kLiteSubscriptionQuotaExceeded);
  Sync("n0", {"x", "y"}, kCompleteAdd);
}

TEST_F(LiteDeliveryTest, Pop_BlockedLiteTopic_KeepsItsOrderAndHoldsUpNoOther) {
  StartLite();
  SendLite("x", "abc");
  SendLite("z", "z");
  EXPECT_EQ(Receive("c"), "");
  Sync("c", {"x", "y"});
  ASSERT_EQ(Receive("c", {.max = 2}), "a0 b0");
  const auto first = held_;
  SendLite("y", "p");
  EXPECT_EQ(Receive("c"), "p0");
  AckHeld();
  AckLite(first[0]);
  EXPECT_EQ(Receive("c"), "");
  Run(seconds(10));
  const Command reply = CallLeader(LitePop("c"));
  EXPECT_EQ(TextOf(reply), "b1 c0");
  EXPECT_EQ(proto::DecodeHeader<proto::PopMessageResponseHeader>(reply)->order_count_info, "0 qo0%1 1;0");
  AckLite(first[1]);
  EXPECT_EQ(CommittedOffset("%LMQ%$T$x"), 1) << "an earlier handle has no effect";
  EXPECT_EQ(CallLeader(PopRequest({.topic = "%LMQ%$T$x"})).code, ResponseCode::kInvalidParameter);
}

TEST_F(LiteDeliveryTest, Pop_BusyLiteTopics_TakeTurns) {
  StartLite();
  SendLite("x", "ab");
  SendLite("y", "pq");
  Sync("c", {"x", "y"});
  for (const char* expected : {"a0", "p0", "b0", "q0"}) {
    EXPECT_EQ(Receive("c", {.max = 1}), expected);
    AckHeld();
  }
}

TEST_F(LiteDeliveryTest, ParkedPop_EachKindOfEvent_WakesIt) {
  StartLite();
  Sync("idle", {"y"});
  const Pending idle = Await("idle");
  SendLite("x", "a");
  const auto after = [&](const auto& event) {
    const Pending pending = Await("c");
    EXPECT_EQ(Received(pending), "pending");
    event();
    return Received(pending);
  };
  EXPECT_EQ(after([&] { Sync("c", {"x"}); }), "a0");
  SendLite("x", "b");
  EXPECT_EQ(after([&] { AckHeld(); }), "b0");
  EXPECT_EQ(after([&] { Run(seconds(10)); }), "b1");
  AckHeld();
  EXPECT_EQ(after([&] { SendLite("x", "c"); }), "c0");
  AckHeld();
  EXPECT_EQ(after([&] { CommitOffset("%LMQ%$T$x", 1); }), "b0 c0");
  EXPECT_EQ(Received(idle), "pending");
}

TEST_F(LiteDeliveryTest, Pop_RepeatedAttempt_ReturnsTheSameMessagesAfterARestart) {
  StartLite();
  Sync("c", {"x", "y"});
  SendLite("x", "a");
  SendLite("y", "p");
  ASSERT_EQ(Receive("c", {.attempt = "1"}), "a0 p0");
  SendLite("x", "b");
  CrashAndResume();
  EXPECT_EQ(Receive("c", {.attempt = "2"}), "");
  EXPECT_EQ(Receive("c", {.attempt = "1"}), "a0 p0");
  Sync("c", {"x"}, kPartialRemove);
  EXPECT_EQ(Receive("c", {.attempt = "1"}), "p0");
}

TEST_F(LiteDeliveryTest, Suspend_AppliesToAllDeliveries_AndOnlyTimeoutsLeadToDeadLetters) {
  StartLite();
  Sync("c", {"x"});
  SendLite("x", "ab");
  ASSERT_EQ(Receive("c"), "a0 b0");
  auto header = HeaderOf<proto::ChangeInvisibleTimeRequestHeader>(held_[0]);
  header.invisible_time = 2000;
  header.suspend = true;
  ASSERT_EQ(caller_->Call(RequestCode::kChangeMessageInvisibletime, header).code, 0);
  EXPECT_EQ(Receive("c"), "");
  for (const char* expected : {"a0 b0", "a1 b0", "a2 b0", "b0"}) {
    Run(milliseconds(2500));
    EXPECT_EQ(Receive("c", {.invisible = seconds(1)}), expected);
  }
  const DecodedMessage dead = PullAll("%DLQ%G").at(0);
  EXPECT_EQ(FindProperty(dead.properties, kLiteTopicProperty), "x");
}

TEST_F(LiteDeliveryTest, Suspend_HandleFromBeforeASmallerRedelivery_IsRejected) {
  StartLite();
  Sync("c", {"x"});
  SendLite("x", "ab");
  ASSERT_EQ(Receive("c", {.invisible = seconds(1)}), "a0 b0");
  auto stale = HeaderOf<proto::ChangeInvisibleTimeRequestHeader>(held_[1]);
  stale.invisible_time = 100;
  stale.suspend = true;
  Run(seconds(2));
  ASSERT_EQ(Receive("c", {.max = 1}), "a1");
  EXPECT_EQ(caller_->Call(RequestCode::kChangeMessageInvisibletime, stale).code, ResponseCode::kNoMessage);
  Run(seconds(1));
  EXPECT_EQ(Receive("c"), "");
}

TEST_F(LiteDeliveryTest, Subscribe_OffsetOption_AppliesOnceAndSurvivesACrash) {
  StartLite();
  SendLite("x", "ab");
  const int64_t between_ms = broker_env_->clock().WallMillis();
  SendLite("x", "cd");
  const auto subscribe = [&](const proto::LiteOffsetOption& option) {
    return Change({.client_id = "c", .lite_topic_set = {"x", "unused"}, .offset_option = option});
  };
  const std::pair<proto::LiteOffsetOption, std::string> cases[] = {{{"OFFSET", 3}, "d0"},
                                                                   {{"POLICY", 0}, ""},
                                                                   {{"POLICY", 1}, "a0 b0 c0 d0"},
                                                                   {{"TAIL_N", 3}, "b0 c0 d0"},
                                                                   {{"TIMESTAMP", between_ms}, "c0 d0"},
                                                                   {{"TIMESTAMP", INT64_MAX}, ""},
                                                                   {{"POLICY", 2}, ""}};
  for (const auto& [option, expected] : cases) {
    Sync("c", {}, kCompleteRemove);
    Run(seconds(6));  // The offset table is saved.
    ASSERT_EQ(subscribe(option), 0);
    CrashAndResume();
    EXPECT_EQ(Receive("c"), expected) << option.type;
    AckHeld();
  }
  SendLite("x", "e");
  ASSERT_EQ(subscribe({"POLICY", 2}), 0);
  EXPECT_EQ(Receive("c"), "e0");
  EXPECT_EQ(subscribe({"POLICY", 3}), ResponseCode::kInvalidParameter);
  EXPECT_EQ(subscribe({"OFFSET", -1}), ResponseCode::kInvalidParameter);
}

TEST_F(LiteDeliveryTest, Subscribe_InvalidOrForAnotherGroup_DeliversNothing) {
  StartLite();
  ASSERT_EQ(SetGroup("H", {}), 0);
  SendLite("x", "a");
  constexpr int32_t kInvalid = ResponseCode::kInvalidParameter;
  EXPECT_EQ(Change({.client_id = "c", .lite_topic_set = {"x", "y$"}}), kInvalid);
  EXPECT_EQ(Change({.client_id = "", .lite_topic_set = {"x"}}), kInvalid);
  EXPECT_EQ(Change({.action = "ADD", .client_id = "c", .lite_topic_set = {"x"}}), kInvalid);
  EXPECT_EQ(Change({.client_id = "c", .lite_topic_set = {"x"}, .topic = "Other"}), kInvalid);
  EXPECT_EQ(Change({.client_id = "c", .group = "H", .lite_topic_set = {"x"}}), kInvalid);
  EXPECT_EQ(CallLeader(LitePop("c", {.group = "H"})).code, kInvalid);
  EXPECT_EQ(CallLeader(LitePop("")).code, kInvalid);
  ASSERT_EQ(SetGroup("H", {{"+lite.bind.topic", "T"}}), 0);
  EXPECT_EQ(Change({.client_id = "c", .group = "H", .lite_topic_set = {"x"}}), 0);
  EXPECT_EQ(Receive("c"), "");
  EXPECT_EQ(Receive("c", {.group = "H"}), "a0");
}

TEST_F(LiteDeliveryTest, Subscribe_AtTheLimits_FailsUntilSilentClientsTimeOut) {
  options_.limits[Limit::kLiteSubscriptions] = 500;
  StartLite({{"+lite.sub.client.quota", "1"}});
  constexpr int32_t kExceeded = ResponseCode::kLiteSubscriptionQuotaExceeded;
  Sync("silent", Numbered(301));
  EXPECT_EQ(Change({.client_id = "silent", .lite_topic_set = {"x"}}), kExceeded);
  Sync("popping", {"x"});
  CrashAndResume();
  EXPECT_EQ(Change({.client_id = "c", .lite_topic_set = Numbered(300)}), kExceeded);
  for (int i = 0; i < 4; ++i) {
    EXPECT_EQ(Receive("popping"), "");
    Run(minutes(1));
  }
  Sync("c", Numbered(300));
  SendLite("x", "a");
  EXPECT_EQ(Receive("popping"), "a0");
}

TEST_F(LiteDeliveryTest, Subscriptions_LargerThanASnapshotStep_SurviveRetentionAndRestarts) {
  StartLite();
  SendLetters("z");
  for (const char* client : {"c", "d"}) Sync(client, Numbered(700));
  Sync("c", {"n5"}, kPartialRemove);
  ExpireLog();
  CrashAndResume();
  CrashAndResume();
  SendLite("n5", "a");
  SendLite("n99", "b");
  EXPECT_EQ(Receive("c"), "b0");
  SendLite("n98", "c");
  EXPECT_EQ(Receive("d"), "a0 c0");
}

TEST_F(LiteDeliveryTest, Exclusive_EvictedClient_CannotReturnWithItsOldList) {
  StartExclusive();
  Sync("old", {"x"});
  SendLite("x", "ab");
  ASSERT_EQ(Receive("old", {.max = 1, .attempt = "1"}), "a0");
  Sync("new", {"x"});
  EXPECT_EQ(TakeNotices(), "old:x");
  EXPECT_EQ(Receive("new", {.attempt = "1"}), "") << "the old owner is still processing";
  AckHeld();
  CrashAndResume();
  for (const char* client : {"old", "third"}) {
    Sync(client, {"x"}, kCompleteAdd);
    EXPECT_EQ(Receive(client), "");
  }
  EXPECT_EQ(TakeNotices(), "old:x");
  EXPECT_EQ(Receive("new"), "b0");
  Sync("old", {"x"});
  EXPECT_EQ(TakeNotices(), "new:x");
}

TEST_F(LiteDeliveryTest, Exclusive_ConcurrentClaims_HaveTheSameWinnerInAnyOrder) {
  StartExclusive();
  const auto claim = [&](const char* name, int64_t version) {
    ASSERT_EQ(Change({.client_id = StrCat("c", version), .lite_topic_set = {name}, .version = version}), 0);
  };
  for (const int version : {1, 2}) claim("x", version);
  for (const int version : {2, 1}) claim("y", version);
  EXPECT_EQ(TakeNotices(), "c1:x c1:y");
  Run(seconds(3));
  claim("x", 1);
  EXPECT_EQ(TakeNotices(), "c2:x") << "a slow clock must not lock a client out";
}

TEST_F(LiteDeliveryTest, SharedGroup_BecomesExclusive_KeepsOneOwner) {
  StartLite();
  SendLite("x", "abcd");
  for (const char* client : {"c", "d"}) Sync(client, {"x"});
  EXPECT_EQ(Receive("c", {.max = 1}), "a0");
  AckHeld();
  ASSERT_EQ(SetGroup("G", {{"+lite.sub.model", "Exclusive"}}), 0);
  EXPECT_EQ(Receive("d", {.max = 1}), "b0");
  AckHeld();
  EXPECT_EQ(Receive("c"), "");
  EXPECT_EQ(TakeNotices(), "c:x");
}

TEST_F(LiteDeliveryTest, ResetAttributes_EvictionOrUnsubscription_Rewinds) {
  StartLite({{"+lite.sub.model", "Exclusive"},
             {"+lite.sub.reset.offset.exclusive", "true"},
             {"+lite.sub.reset.offset.unsubscribe", "true"}});
  SendLite("x", "a");
  for (const char* client : {"c", "d"}) {
    Sync(client, {"x"});
    EXPECT_EQ(Receive(client), "a0");
    AckHeld();
  }
  Sync("c", {"x"}, kPartialRemove);
  EXPECT_EQ(Receive("d"), "") << "an evicted client must not rewind its successor";
  Sync("d", {"x"}, kPartialRemove);
  Sync("d", {"x"});
  EXPECT_EQ(Receive("d"), "a0");
}

TEST_F(LiteDeliveryTest, Wildcard_GetsTheBacklogAndNewLiteTopics) {
  StartLite({{"+lite.sub.wildcard", "true"}});
  SendLite("x", "a");
  EXPECT_EQ(Change({.client_id = "c", .lite_topic_set = {"x"}}), ResponseCode::kIllegalOperation);
  Sync("c", {}, kCompleteAdd);
  EXPECT_EQ(Received(Await("c")), "a0");
  const Pending pending = Await("d");
  SendLite("y", "p");
  EXPECT_EQ(Received(pending), "p0");
  AckHeld();
  Run(seconds(10));
  CrashAndResume();
  EXPECT_EQ(Received(Await("e")), "a1");
}

TEST_F(LiteDeliveryTest, AbandonedDelivery_FreesTheInFlightLimit_AndIsNotLost) {
  options_.pop_in_flight_per_group_max = 1;
  StartLite();
  SendLite("x", "a");
  SendLite("y", "p");
  Sync("gone", {"x"});
  ASSERT_EQ(Receive("gone"), "a0");
  Run(minutes(16));
  Sync("c", {"y"});
  EXPECT_EQ(Receive("c"), "p0");
  AckHeld();
  Sync("c", {"x"});
  EXPECT_EQ(Receive("c"), "a0");
}

TEST_F(LiteDeliveryTest, DeleteQueue_ManyOffsets_RewritesNoTable_AndItsSuccessorSkipsNothing) {
  options_.flush_consumer_offset_interval = minutes(1);
  StartLite();
  for (const std::string& name : Numbered(1000)) ASSERT_EQ(CommitOffset("%LMQ%" + name, 0).code, 0);
  const SendArguments to_light_queue{.properties = Property(property::kInnerMultiDispatch, "%LMQ%n0")};
  ASSERT_EQ(Send(to_light_queue).code, 0);
  Sync("c", {"x", "y"});
  ASSERT_EQ(CommitOffset("%LMQ%n0", 1).code, 0);
  for (const char* name : {"x", "y"}) SendLite(name, "ab");
  ASSERT_EQ(Receive("c"), "a0 b0 a0 b0");
  AckHeld();
  const auto table = [this] {
    return ReadWholeFile(broker_env_->files(), "/data/config/lmqConsumerOffset.json", 1 << 20).value();
  };
  Run(minutes(1));
  const std::string before = table();
  for (const char* queue : {"%LMQ%$T$x", "%LMQ%$T$y", "%LMQ%n0"}) ASSERT_EQ(DeleteTopic(queue).code, 0);
  ASSERT_EQ(Send(to_light_queue).code, 0);
  SendLite("x", "p");
  EXPECT_EQ(Receive("c"), "p0");
  SendLite("y", "q");
  EXPECT_TRUE(table() == before);
  CrashAndResume();
  EXPECT_EQ(Receive("c"), "q0");
  EXPECT_EQ(CommittedOffset("%LMQ%n0"), 0);
}

TEST_F(LiteDeliveryTest, Subscriptions_BelongToTheirUser_AndUseItsSendQuota) {
  options_.access = access::Enforced();
  caller_ = NewSigningCaller("admin", "10.0.5.1");
  StartLite();
  ASSERT_EQ(CallLeader(access::PutUser("bob")).code, 0);
  ASSERT_EQ(CallLeader(access::PutAcl("bob", {access::Allow("*", "Sub")})).code, 0);
  const proto::UpdateQuotaRequestHeader quota{.kind = "user", .name = "bob", .send_bytes = 10};
  ASSERT_EQ(caller_->Call(RequestCode::kUpdateQuota, quota).code, 0);
  Sync("c", {"x"});
  SendLite("x", "a");
  const auto bob = NewSigningCaller("bob", "10.0.5.2");
  EXPECT_EQ(bob->Call(LitePop("c")).code, ResponseCode::kPollingTimeout);
  const auto change = [&](std::string_view action, Names names) {
    return bob
        ->Call(ChangeRequest({.action = std::string(action), .client_id = "c", .lite_topic_set = names}))
        .code;
  };
  EXPECT_EQ(change(kCompleteAdd, Numbered(100)), 0);
  EXPECT_EQ(change(kCompleteAdd, Numbered(100)), 0) << "nothing is new";
  EXPECT_EQ(change(kPartialAdd, {"more"}), ResponseCode::kSystemBusy);
  EXPECT_EQ(change(kCompleteRemove, {}), 0);
  CrashAndResume();
  EXPECT_EQ(DeliveriesOf(NewSigningCaller("admin", "10.0.5.3")->Call(LitePop("c"))).size(), 1u);
}

TEST_F(LiteDeliveryTest, RightsAndQuotas_AreThoseOfTheParent) {
  options_.access = access::Enforced();
  caller_ = NewSigningCaller("admin", "10.0.5.1");
  StartLite();
  const std::map<std::string, std::string> topics = {{"alice", "Topic:T"}, {"mallory", "Topic:%LMQ%*"}};
  for (const auto& [user, topic] : topics) {
    ASSERT_EQ(CallLeader(access::PutUser(user)).code, 0);
    ASSERT_EQ(
        CallLeader(access::PutAcl(user, {access::Allow(topic, "All"), access::Allow("Group:G", "Sub")})).code,
        0);
  }
  const auto alice = NewSigningCaller("alice", "10.0.5.2");
  const auto mallory = NewSigningCaller("mallory", "10.0.5.3");
  const Command pull = PullRequest({.topic = "%LMQ%$T$x"});
  for (const Command& request :
       {SendRequest({.properties = To("x")}), ChangeRequest({.client_id = "c", .lite_topic_set = {"x"}}),
        LitePop("c"), pull}) {
    EXPECT_EQ(mallory->Call(request).code, ResponseCode::kNoPermission) << request.code;
    EXPECT_EQ(alice->Call(request).code, 0) << request.code;
    Run(milliseconds(100));
  }
  const proto::UpdateQuotaRequestHeader quota{.kind = "topic", .name = "T", .consume_messages = 1};
  ASSERT_EQ(caller_->Call(RequestCode::kUpdateQuota, quota).code, 0);
  SendLite("y", "abcdefgh");
  ASSERT_EQ(alice->Call(ChangeRequest({.client_id = "c", .lite_topic_set = {"y"}})).code, 0);
  EXPECT_EQ(alice->Call(LitePop("c")).code, 0);
  EXPECT_EQ(alice->Call(LitePop("c")).code, ResponseCode::kFlowControl);
  EXPECT_EQ(alice->Call(pull).code, ResponseCode::kFlowControl);
}

}  // namespace
}  // namespace orbitmq::broker
