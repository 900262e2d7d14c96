// SPDX-License-Identifier: Apache-2.0
// Priority messages: the queue that stores them, the order of pops, and separate retry queues.
#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/message/priority.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

class PriorityTest : public PopServiceTest {
 protected:
  static BrokerOptions SeparateRetryQueues(BrokerOptions options = Options()) {
    options.use_separate_retry_queue = true;
    return options;
  }
  void StartWithPriorityTopic(const BrokerOptions& options = Options()) {
    StartWith("", options);
    ASSERT_EQ(CreateTopic("T", 4, 6, "+message.type=PRIORITY").code, ResponseCode::kSuccess);
  }
  // Asks for queue 1, and returns the queue that the broker chose.
  QueueId SendWithPriority(const std::string& priority, PropertyMap properties = {},
                           const std::string& body = "m") {
    properties.emplace(kPriorityProperty, priority);
    const Command reply =
        CallLeader(SendRequest({.body = body, .properties = PropertiesFromMap(properties), .queue_id = 1}));
    EXPECT_EQ(reply.code, ResponseCode::kSuccess) << reply.remark;
    return proto::DecodeHeader<proto::SendMessageResponseHeader>(reply).value().queue_id;
  }
  // Sends one message per digit, which is both its priority and its body.
  void SendDigits(std::string_view digits) {
    for (const char digit : digits) SendWithPriority(std::string(1, digit), {}, std::string(1, digit));
    Run(milliseconds(50));
  }
  // Pops and acknowledges single messages, and returns their bodies.
  std::string Drain(size_t count_max = 100) {
    std::string bodies;
    while (bodies.size() < count_max) {
      const auto popped = Pop({.max = 1});
      if (popped.empty()) break;
      bodies += popped[0].body;
      Ack(popped[0]);
    }
    return bodies;
  }
  void PopAndExpire() {
    ASSERT_FALSE(Pop({.invisible = seconds(1)}).empty());
    Run(milliseconds(1300));
  }
  void Configure(const std::string& setting) {
    ASSERT_EQ(UpdateConfig(leader_, setting).code, ResponseCode::kSuccess);
  }
  Command ChangeGroup(std::map<std::string, std::string> attributes, int32_t retries = 16) {
    proto::SubscriptionGroupConfig config;
    config.group_name = "G";
    config.retry_max_times = retries;
    config.attributes = std::move(attributes);
    return caller_->CallWithoutHeader(RequestCode::kUpdateAndCreateSubscriptiongroup,
                                      proto::EncodeBody(config));
  }
  std::map<std::string, std::string> GroupAttributesAt(const Endpoint& at) {
    Command request;
    request.code = RequestCode::kGetAllSubscriptiongroupConfig;
    auto all = BodyOf<proto::SubscriptionGroupWrapper>(caller_->CallAt(at, std::move(request)));
    return all.subscription_group_table["G"].attributes;
  }
  // Returns 0 if the retry topic does not exist.
  int32_t RetryQueueCount() {
    Command request;
    request.code = RequestCode::kGetAllTopicConfig;
    const auto all = BodyOf<proto::TopicConfigAndMappingSerializeWrapper>(CallLeader(std::move(request)));
    const auto found = all.topic_config_table.find(kRetries);
    return found == all.topic_config_table.end() ? 0 : found->second.read_queue_nums;
  }

  static constexpr char kRetries[] = "%RETRY%G_T";
};

TEST_F(PriorityTest, Send_Priority_SelectsAReadableQueueOfAnyTopic) {
  StartWith("");
  CreateTopic("T", 4);
  EXPECT_EQ(SendWithPriority("0"), 0);
  EXPECT_EQ(SendWithPriority("2"), 2);
  EXPECT_EQ(SendWithPriority("2147483647"), 3);
  for (const char* invalid : {"-1", "high", "2147483648"}) EXPECT_EQ(SendWithPriority(invalid), 1) << invalid;
  proto::CreateTopicRequestHeader unread;
  unread.topic = "Unread";
  unread.default_topic = "TBW102";
  unread.perm = 6;
  unread.read_queue_nums = 2;
  unread.write_queue_nums = 4;
  ASSERT_EQ(caller_->Call(RequestCode::kUpdateAndCreateTopic, unread).code, ResponseCode::kSuccess);
  Send({.topic = "Unread", .properties = PropertiesFromMap({{std::string(kPriorityProperty), "3"}})});
  EXPECT_EQ(PullAll("Unread", 3).size(), 1U) << "every writable queue is readable";
  CreateTopic("T", 3);
  EXPECT_EQ(SendWithPriority("3"), 2) << "queue 3 is being drained";
  EXPECT_EQ(FindProperty(PullAll("T", 3).at(0).properties, kPriorityProperty), "2147483647");
}

TEST_F(PriorityTest, Send_TransactionalDelayedOrFifo_LosesThePriority) {
  StartWithPriorityTopic();
  for (const PropertyMap& properties : std::vector<PropertyMap>{{{"__SHARDINGKEY", "k"}},
                                                                {{"DELAY", "1"}},
                                                                {{"TIMER_DELAY_MS", "100"}},
                                                                {{"TRAN_MSG", "true"}, {"PGROUP", "P"}}}) {
    EXPECT_EQ(SendWithPriority("3", properties), 1);
  }
  Run(seconds(2));
  std::vector<DecodedMessage> stored = PullAll("T", 1);
  stored.push_back(PullAll(std::string(names::kTransHalfTopic)).at(0));
  EXPECT_EQ(stored.size(), 4U);
  for (const DecodedMessage& message : stored)
    EXPECT_FALSE(FindProperty(message.properties, kPriorityProperty));
}

TEST_F(PriorityTest, Send_Batch_StaysInTheRequestedQueue) {
  StartWithPriorityTopic();
  const std::string properties = PropertiesFromMap({{std::string(kPriorityProperty), "3"}});
  std::string batch;
  AppendBatchEntry({.body = "a", .properties = properties}, batch);
  ASSERT_EQ(Send({.body = batch, .properties = properties, .queue_id = 1, .batch = true}).code,
            ResponseCode::kSuccess);
  EXPECT_EQ(PullAll("T", 1).size(), 1U);
}

TEST_F(PriorityTest, Send_DuplicateWithAnotherPriority_ReturnsTheOriginalQueue) {
  StartWithPriorityTopic();
  CreateTopic("T", 4, 6, "+dedup.window=60");
  EXPECT_EQ(SendWithPriority("3", {{"UNIQ_KEY", "id"}}), 3);
  EXPECT_EQ(SendWithPriority("0", {{"UNIQ_KEY", "id"}}), 3);
  EXPECT_EQ(Drain(), "m");
}

TEST_F(PriorityTest, Pop_PriorityTopic_FollowsPriorityOrderAsc) {
  StartWithPriorityTopic();
  SendDigits("01230123");
  EXPECT_EQ(Drain(), "33221100");
  SendDigits("2031");
  EXPECT_EQ(PopAsText({.invisible = hours(1)}), "30 20 10 00");
  Configure("priorityOrderAsc=false");
  SendDigits("32103210");
  EXPECT_EQ(Drain(), "00112233");
}

TEST_F(PriorityTest, Pop_ReadEndsEarly_DoesNotAddLowerPriorities) {
  BrokerOptions options = Options();
  options.max_transfer_bytes_in_memory = options.max_transfer_bytes_in_disk = 1500;
  StartWithPriorityTopic(options);
  SendDigits("0");
  for (int i = 0; i < 2; ++i) SendWithPriority("3", {{"filler", std::string(1000, 'x')}}, "3");
  Run(milliseconds(50));
  EXPECT_EQ(PopAsText(), "30");
  EXPECT_EQ(PopAsText(), "30 00");
}

TEST_F(PriorityTest, Pop_PriorityFactor_IsTheShareOfPopsInPriorityOrder) {
  StartWithPriorityTopic();
  CreateTopic("T", 2);
  Run(minutes(2));
  const auto low_priorities = [this](const std::string& factor) {
    EXPECT_EQ(ChangeGroup({{"+priority.factor", factor}}).code, ResponseCode::kSuccess);
    SendDigits(std::string(100, '0') + std::string(100, '1'));
    return std::ranges::count(Drain(100), '0');
  };
  EXPECT_EQ(low_priorities("100"), 0);
  const auto half = low_priorities("50");
  EXPECT_TRUE(half >= 10 && half <= 40) << half;
  const auto none = low_priorities("0");
  EXPECT_TRUE(none >= 35 && none <= 65) << none;
}

TEST_F(PriorityTest, Pop_OrderedOrOtherTopicType_StartsAtAnyQueue) {
  StartWithPriorityTopic();
  SendDigits("0123");
  const auto first_bodies = [this](bool ordered) {
    std::set<std::string> bodies;
    for (int i = 0; i < 30; ++i)
      bodies.insert(Pop({.group = StrCat("g", ordered, i), .max = 1, .ordered = ordered}).at(0).body);
    return bodies.size();
  };
  EXPECT_EQ(first_bodies(true), 4U);
  CreateTopic("T", 4, 6, "+message.type=NORMAL");
  EXPECT_EQ(first_bodies(false), 4U);
}

TEST_F(PriorityTest, Retry_Probabilities_PutRetriesFirstOrLast) {
  StartWithPriorityTopic();
  const auto order = [this] {
    SendDigits("3");
    PopAndExpire();
    SendDigits("00000000");
    return Drain();
  };
  Configure("popFromRetryProbability=100");
  EXPECT_EQ(order(), "000000003");
  EXPECT_EQ(RetryQueueCount(), 1);
  Configure("popFromRetryProbabilityForPriority=100");
  EXPECT_EQ(order(), "300000000");
  CreateTopic("T", 4, 6, "-message.type");
  EXPECT_EQ(order(), "300000000");
  Configure("popFromRetryProbability=0");
  EXPECT_EQ(order(), "000000003");
  EXPECT_NE(UpdateConfig(leader_, "popFromRetryProbability=101").code, ResponseCode::kSuccess);
}

TEST_F(PriorityTest, SeparateRetryQueues_TopicIsResizedOrOptionChanges_RetriesKeepTheirPriority) {
  StartWithPriorityTopic();
  SendDigits("3");
  PopAndExpire();
  Configure("useSeparateRetryQueue=true");
  SendDigits("12");
  PopAndExpire();
  EXPECT_EQ(RetryQueueCount(), 4);
  CreateTopic("T", 6);
  SendDigits("54");
  PopAndExpire();
  EXPECT_EQ(RetryQueueCount(), 6);
  CreateTopic("T", 2);
  PopAndExpire();
  Configure("useSeparateRetryQueue=false");
  EXPECT_EQ(PopAsText(), "52 42 23 13 34");
}

TEST_F(PriorityTest, SeparateRetryQueues_LateAckAndLastAttempt_UseTheRightQueue) {
  StartWithPriorityTopic(SeparateRetryQueues());
  ChangeGroup({}, 1);
  SendDigits("23");
  const auto popped = Pop({.invisible = seconds(1)});
  Run(milliseconds(1300));
  EXPECT_EQ(CommittedOffset(kRetries, 2), 0) << "the lag must include the retry";
  Ack(popped.at(0));
  PopAndExpire();
  EXPECT_EQ(BodiesAt(leader_, "%DLQ%G"), std::vector<std::string>{"2"});
  EXPECT_EQ(CommittedOffset(kRetries, 2), 1);
  EXPECT_EQ(PopAsText(), "");
}

TEST_F(PriorityTest, SeparateRetryQueues_RepeatedOrderedPop_ReturnsTheSameMessage) {
  StartWithPriorityTopic(SeparateRetryQueues());
  SendDigits("123");
  PopAndExpire();
  const PopArguments attempt{.max = 1, .ordered = true, .attempt = "first"};
  const std::string first = PopAsText(attempt);
  SendDigits("0");
  for (int i = 0; i < 10; ++i) EXPECT_EQ(PopAsText(attempt), first);
}

TEST_F(PriorityTest, SeparateRetryQueues_CrashAtEachStepOfAnExpiry_CreatesOneRetry) {
  StartWithPriorityTopic();
  for (int steps = 0; steps < 30; ++steps) {
    Configure("useSeparateRetryQueue=true");  // The restart turns it off.
    SendDigits("2");
    auto header = HeaderFor<proto::ChangeInvisibleTimeRequestHeader>(Pop().at(0));
    caller_->CallAsync(proto::MakeRequest(RequestCode::kChangeMessageInvisibletime, header), seconds(3));
    const uint64_t until = scheduler_.steps() + static_cast<uint64_t>(steps);
    scheduler_.RunUntil(scheduler_.now() + seconds(1), [&] { return scheduler_.steps() >= until; });
    CrashAndStart();
    Run(seconds(11));
    ASSERT_EQ(Drain(), "2") << steps;
  }
  EXPECT_GT(MaxOffsetAt(leader_, 2, kRetries), 0);
}

TEST_F(PriorityTest, SeparateRetryQueues_PromotedSlaveLacksTheNewQueues_DeliversTheRetries) {
  StartWithPriorityTopic(SeparateRetryQueues(Master()));
  CreateTopic(kRetries, 1);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return SlaveHasTopic(kRetries) && IsReplicating(kSlave); }));
  Pop();  // The journal's first record makes the slave copy the tables.
  Run(seconds(1));
  SendDigits("13");
  Pop({.invisible = Millis(0)});
  Run(milliseconds(100));
  ASSERT_EQ(MaxOffsetAt(kSlave, 3, kRetries), 1);
  Crash();
  leader_ = kSlave;
  ASSERT_EQ(RetryQueueCount(), 1);
  ASSERT_TRUE(PromoteSlave());
  EXPECT_EQ(PopAsText({.wait = seconds(2)}), "31 11");
}

TEST_F(PriorityTest, SeparateRetryQueues_RetentionAndDeletion_CoverAllQueues) {
  StartWithPriorityTopic(SeparateRetryQueues());
  SendDigits("13");
  Pop({.invisible = hours(24)});
  SendLetters("a");
  ExpireLog();
  EXPECT_EQ(MaxOffsetAt(leader_, 3, kRetries), 1);
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  CrashAndStart();
  CreateTopic("T", 4);
  EXPECT_EQ(PopAsText(), "");
  EXPECT_EQ(RetryQueueCount(), 0);
}

TEST_F(PriorityTest, GroupAttributes_Changes_AreValidatedKeptAndReplicated) {
  StartWithPriorityTopic(Master());
  const std::map<std::string, std::string> factor{{"priority.factor", "30"}};
  const auto error = [this](const std::string& key, const std::string& value) {
    const Command reply = ChangeGroup({{key, value}});
    EXPECT_EQ(reply.code, ResponseCode::kInvalidParameter);
    return reply.remark;
  };
  EXPECT_EQ(error("-priority.factor", ""), "attribute '-priority.factor': a new group has nothing to remove");
  ASSERT_EQ(ChangeGroup({{"+priority.factor", "30"}}).code, ResponseCode::kSuccess);
  for (const char* value : {"-1", "101", "most", ""})
    EXPECT_TRUE(error("+priority.factor", value).ends_with("a whole percentage from 0 to 100")) << value;
  EXPECT_TRUE(error("+color", "red").starts_with("attribute '+color=red': unknown; expected one of prio"));
  ASSERT_EQ(ChangeGroup({}).code, ResponseCode::kSuccess);
  Crash();
  Start(Master());
  EXPECT_EQ(GroupAttributesAt(kMaster), factor);
  StartSlave();
  EXPECT_TRUE(Eventually([&] { return GroupAttributesAt(kSlave) == factor; }));
  EXPECT_EQ(ChangeGroup(factor).code, ResponseCode::kSuccess) << "an exported group can be imported";
  ASSERT_EQ(ChangeGroup({{"-priority.factor", ""}}).code, ResponseCode::kSuccess);
  EXPECT_TRUE(GroupAttributesAt(kMaster).empty());
}

}  // namespace
}  // namespace orbitmq::broker
