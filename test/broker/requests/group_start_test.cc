// SPDX-License-Identifier: Apache-2.0
// Where an operator's group starts, queues that appear later, and the durability of a first offset.
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "test/broker/pop/pop_fixture.h"

namespace orbitmq::broker {
namespace {

class GroupStartTest : public PopFixture {
 protected:
  static BrokerOptions AtLevel(int32_t level = proto::kGroupStartFormatLevel) {
    BrokerOptions options = DefaultMaster();
    options.initial_format_level = level;
    options.file_reserved_time = 1000;
    return options;
  }
  void StartAt(int32_t level = proto::kGroupStartFormatLevel) {
    Start(AtLevel(level));
    Run(seconds(2));  // A master first looks for other masters.
  }
  void Store(int count, const std::string& topic = "T") {
    for (int i = 0; i < count; ++i) ASSERT_EQ(SendAt(leader_, {.topic = topic}), ResponseCode::kSuccess);
    Run(milliseconds(200));
  }
  virtual void PassADay() { broker_host_.skew += std::chrono::hours(25); }
  void Update(const proto::SubscriptionGroupConfig& config) {
    proto::Command request;
    request.code = RequestCode::kUpdateAndCreateSubscriptiongroup;
    request.body.emplace_back(proto::EncodeBody(config));
    ASSERT_EQ(CallLeader(std::move(request)).code, ResponseCode::kSuccess);
  }
  // Two messages of T precede the group G, and three follow it.
  void CreateGroupBetweenMessages(int32_t level = proto::kGroupStartFormatLevel) {
    StartAt(level);
    Store(2);
    Update({.group_name = "G"});
    Store(3);
    PassADay();
  }
  struct Query {
    std::string group = "G";
    std::string topic = "T";
    int32_t queue_id = 0;
    std::optional<bool> from_last = true;  // Empty for Apache's clients.
  };
  std::optional<int64_t> StartOf(const Query& query) {
    const proto::QueryConsumerOffsetRequestHeader header{.consumer_group = query.group,
                                                         .topic = query.topic,
                                                         .queue_id = query.queue_id,
                                                         .orbitmq_from_last = query.from_last};
    const proto::Command reply = CallLeader(proto::MakeRequest(RequestCode::kQueryConsumerOffset, header));
    if (reply.code == ResponseCode::kQueryNotFound) return std::nullopt;
    return proto::DecodeHeader<proto::QueryConsumerOffsetResponseHeader>(reply).value().offset;
  }
  void JoinAsPushConsumer(proto::ConsumeFromWhere from) {
    proto::HeartbeatData data;
    data.client_id = "java";
    data.consumer_data_set.push_back({.consume_from_where = from, .group_name = "G"});
    ASSERT_EQ(
        caller_->Call(RequestCode::kHeartBeat, proto::HeartbeatRequestHeader{}, proto::EncodeBody(data)).code,
        ResponseCode::kSuccess);
  }
  void Restart() {
    Crash();
    StartAt();
  }
  proto::TopicConfig ConfigOf(const std::string& topic) {
    return BodyOf<proto::TopicConfig>(
        caller_->Call(RequestCode::kGetTopicConfig, proto::GetTopicConfigRequestHeader{.topic = topic}));
  }
  void SetQueues(int32_t readable, int32_t writable) {
    const proto::CreateTopicRequestHeader header{
        .topic = "T", .read_queue_nums = readable, .write_queue_nums = writable, .perm = perm::kReadWrite};
    ASSERT_EQ(CallLeader(proto::MakeRequest(RequestCode::kUpdateAndCreateTopic, header)).code,
              ResponseCode::kSuccess);
  }
};

TEST_F(GroupStartTest, OperatorsGroup_StartsAtItsCreationEvenAfterAnUpdateAndACrash) {
  CreateGroupBetweenMessages();
  Update({.group_name = "G", .orbitmq_start = proto::GroupStart{.created_at = 1}, .retry_max_times = 3});
  Restart();
  EXPECT_EQ(StartOf({}), 2);
  EXPECT_EQ(CommittedOffset("T"), std::nullopt) << "a query changes nothing";
  EXPECT_EQ(StartOf({.from_last = false}), std::nullopt) << "the consumer may want earlier messages";
}

TEST_F(GroupStartTest, OperatorsGroup_SlaveIsPromoted_KeepsItsStart) {
  CreateGroupBetweenMessages();
  slave_host_.skew = broker_host_.skew;
  BrokerOptions slave = Slave();
  slave.file_reserved_time = 1000;
  StartSlave(slave);
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 5; }));
  Run(seconds(15));
  ASSERT_NO_FATAL_FAILURE(SwitchToSlave());
  leader_ = kSlave;
  EXPECT_EQ(StartOf({}), 2);
}

TEST_F(GroupStartTest, OperatorsGroup_ApachesPushConsumer_FollowsItsHeartbeat) {
  CreateGroupBetweenMessages();
  JoinAsPushConsumer(proto::ConsumeFromWhere::kConsumeFromFirstOffset);
  EXPECT_EQ(StartOf({.from_last = std::nullopt}), std::nullopt);
  JoinAsPushConsumer(proto::ConsumeFromWhere::kConsumeFromLastOffset);
  EXPECT_EQ(StartOf({.from_last = std::nullopt}), 2);
}

TEST_F(GroupStartTest, OperatorsGroup_ApachesPullConsumerAsksForTheEnd_GetsTheStartOnce) {
  CreateGroupBetweenMessages();
  EXPECT_EQ(StartOf({.from_last = std::nullopt}), std::nullopt);
  const auto other = NewCaller("other", "10.0.0.9");
  EXPECT_EQ(*other->Call(RequestCode::kGetMaxOffset, proto::GetMaxOffsetRequestHeader{.topic = "T"})
                 .ext.Find("offset"),
            "5");
  EXPECT_EQ(MaxOffsetAt(kMaster, 0), 2);
  EXPECT_EQ(MaxOffsetAt(kMaster, 0), 5);
}

TEST_F(GroupStartTest, OperatorsGroup_PopsATrimmedQueue_ReceivesEverythingSinceItsCreation) {
  StartAt();
  Store(1);
  ASSERT_EQ(caller_->Call(RequestCode::kPurgeTopic, proto::DeleteTopicRequestHeader{.topic = "T"}).code,
            ResponseCode::kSuccess);
  Store(2);
  Update({.group_name = "G"});
  Store(3);
  EXPECT_EQ(Pop({.init_mode = proto::kPopFromLast}).size(), 3U);
  EXPECT_EQ(Pop({.group = "Implicit", .init_mode = proto::kPopFromLast}).size(), 1U);
}

TEST_F(GroupStartTest, OperatorsGroup_AddsATopicLater_StartsThereLikeANewGroup) {
  StartAt();
  Update({.group_name = "G"});
  for (const char* topic : {"T", "Second", "Added"}) Store(1, topic);
  ASSERT_EQ(Send({.queue_id = 1}).code, ResponseCode::kSuccess);
  PassADay();
  for (const char* topic : {"T", "Second"}) {
    EXPECT_EQ(StartOf({.topic = topic}), 0) << topic;
    EXPECT_EQ(Decode(Pull({.topic = topic})).size(), 1U);
  }
  Run(seconds(1));
  PassADay();
  Restart();
  EXPECT_EQ(StartOf({.topic = "Added"}), std::nullopt);
  EXPECT_EQ(StartOf({.queue_id = 1}), 0) << "T is not an added topic";
}

TEST_F(GroupStartTest, GroupThatALookupHasCreated_IsUpdated_StartsThere) {
  StartAt();
  Store(2);
  const proto::GetSubscriptionGroupConfigRequestHeader lookup{.group = "G"};
  ASSERT_EQ(caller_->Call(RequestCode::kGetSubscriptiongroupConfig, lookup).code, ResponseCode::kSuccess);
  Update({.group_name = "G"});
  Store(3);
  PassADay();
  EXPECT_EQ(StartOf({}), 2);
}

TEST_F(GroupStartTest, GroupOfFirstUse_IsUpdated_GetsNoStart) {
  StartAt();
  Store(1, "Other");
  (void)Pull({.topic = "Other"});
  Update({.consume_from_min_enable = true, .group_name = "G"});
  Store(3);
  PassADay();
  EXPECT_EQ(StartOf({}), std::nullopt);
}

TEST_F(GroupStartTest, FromMin_CountsOnlyIfExplicitAndUntilItIsWithdrawn) {
  CreateGroupBetweenMessages();
  Update({.group_name = "G", .orbitmq_start = proto::GroupStart{.from_min = true}});
  Update({.consume_from_min_enable = false, .group_name = "G"});
  EXPECT_EQ(StartOf({}), 0);
  Update({.consume_from_min_enable = true, .group_name = "G", .orbitmq_start = proto::GroupStart{}});
  EXPECT_EQ(StartOf({}), 2);
}

TEST_F(GroupStartTest, Tools_ReadTheGroup_DoNotSeeItsStart) {
  CreateGroupBetweenMessages();
  const auto all = BodyOf<proto::SubscriptionGroupWrapper>(
      caller_->CallWithoutHeader(RequestCode::kGetAllSubscriptiongroupConfig));
  EXPECT_FALSE(all.subscription_group_table.at("G").orbitmq_start);
}

TEST_F(GroupStartTest, LowerFormatLevel_StoresNoStart) {
  CreateGroupBetweenMessages(proto::kGroupStartFormatLevel - 1);
  Update({.group_name = "G", .orbitmq_start = proto::GroupStart{.from_min = true}});
  EXPECT_TRUE(Logged("raiseFormatLevel"));
  EXPECT_EQ(StartOf({}), std::nullopt);
}

class FirstOffsetTest : public GroupStartTest {
 protected:
  // G is new, and is told to choose its start in a queue of two messages.
  void SetUp() override {
    StartAt(1);
    Store(2);
    PassADay();
    ASSERT_EQ(StartOf({.from_last = std::nullopt}), std::nullopt);
  }
};

TEST_F(FirstOffsetTest, FirstPull_ThenAPowerLoss_GroupResumesAtItsStart) {
  Store(1);
  ASSERT_EQ(Decode(Pull({.offset = 2})).size(), 1U);
  Crash(sim::SimEnv::Loss::kPower);
  StartAt(1);
  EXPECT_EQ(CommittedOffset("T"), 2);
}

TEST_F(FirstOffsetTest, FirstCommit_ThenACrash_GroupResumesAtItsStart) {
  JoinAsPushConsumer(proto::ConsumeFromWhere::kConsumeFromLastOffset);
  ASSERT_EQ(CommitOffset("T", 2).code, ResponseCode::kSuccess);
  Restart();
  EXPECT_EQ(CommittedOffset("T"), 2);
}

TEST_F(FirstOffsetTest, ConsumerWasAlreadyPulling_ItsFirstPullCounts) {
  (void)Pull({.group = "Early", .offset = 1});
  ASSERT_EQ(StartOf({.group = "Early", .from_last = std::nullopt}), std::nullopt);
  (void)Pull({.group = "Early", .offset = 2});
  EXPECT_EQ(CommittedOffset("T", 0, "Early"), 1);
}

TEST_F(FirstOffsetTest, DiskIsFull_ConsumerStillStarts) {
  Store(1);
  broker_host_.disk.SetQuota(0);
  EXPECT_EQ(Decode(Pull({.offset = 2})).size(), 1U);
  EXPECT_TRUE(Logged("cannot write a configuration file"));
  broker_host_.disk.SetQuota(uint64_t{1} << 40);
}

// With one write for each queue, the responses would take minutes of simulated time.
TEST_F(FirstOffsetTest, RebalanceOverManyQueues_SharesItsWrites) {
  constexpr int32_t kQueues = 1000;
  SetQueues(kQueues, kQueues);
  broker_host_.disk.SlowSyncs(milliseconds(100));
  for (int32_t id = 1; id < kQueues; ++id) ASSERT_EQ(StartOf({.queue_id = id}), 0);
  std::vector<std::shared_ptr<std::optional<proto::Command>>> pulls;
  for (int32_t id = 1; id < kQueues; ++id)
    pulls.push_back(caller_->CallAsync(PullRequest({.queue_id = id}), seconds(30)));
  Run(seconds(3));
  for (const auto& pull : pulls) ASSERT_EQ(pull->value().code, ResponseCode::kPullNotFound);
  broker_host_.disk.SlowSyncs({});
  Restart();
  EXPECT_EQ(CommittedOffset("T", kQueues - 1), 0);
}

using ReadableQueuesTest = GroupStartTest;

TEST_F(ReadableQueuesTest, MoreWriteQueues_AreReadableAndReadFromTheirStart) {
  StartAt(1);
  SetQueues(2, 2);
  (void)Pull({});
  ASSERT_EQ(CommitOffset("T", 0).code, ResponseCode::kSuccess);
  SetQueues(2, 4);
  EXPECT_EQ(ConfigOf("T").read_queue_nums, 4);
  EXPECT_EQ(CommittedOffset("T", 3), 0);
  SetQueues(1, 4);
  Run(seconds(90));
  EXPECT_EQ(ConfigOf("T").read_queue_nums, 4);
  SetQueues(1, 3);
  EXPECT_EQ(ConfigOf("T").read_queue_nums, 3);
}

TEST_F(ReadableQueuesTest, FileHasUnreadableQueues_TheirMessagesAreDelivered) {
  StartAt(1);
  SetQueues(5, 5);
  (void)Pull({});
  ASSERT_EQ(CommitOffset("T", 0).code, ResponseCode::kSuccess);
  ASSERT_EQ(Send({.queue_id = 4}).code, ResponseCode::kSuccess);
  Stop();
  StartProcess();
  const std::string path = "/data/config/topics.json";
  auto topics = proto::DecodeBody<proto::TopicConfigSerializeWrapper>(
                    ReadWholeFile(broker_env_->files(), path, 1 << 20).value())
                    .value();
  topics.topic_config_table.at("T").read_queue_nums = 2;
  ASSERT_TRUE(WriteFileAtomically(broker_env_->files(), path, proto::EncodeBody(topics)).ok());
  PassADay();
  ASSERT_TRUE(TryStart(AtLevel(1)).ok());
  caller_ = NewCaller("client", "10.0.0.2");
  EXPECT_EQ(ConfigOf("T").read_queue_nums, 5);
  EXPECT_EQ(StartOf({.queue_id = 4}), 0);
  Run(seconds(15));
  EXPECT_EQ(CommittedOffset("T", 4), 0);
  EXPECT_EQ(StartOf({.group = "New", .queue_id = 4}), std::nullopt);
}

// G has offsets in T at b0 and is stopped. Requests go to the replica group b1, which is new.
class AddedBrokerTest : public GroupStartTest {
 protected:
  ~AddedBrokerTest() override { KillAdded(); }
  void SetUp() override {
    StartAt();
    Store(1);
    (void)Pull({});
    ASSERT_EQ(CommitOffset("T", 1).code, ResponseCode::kSuccess);
    Update({.group_name = "Unused"});
    Run(seconds(6));
    StartAdded();
    leader_ = {"10.0.0.4", kBrokerPort};
    Run(seconds(15));
  }
  void StartAdded() {
    BrokerOptions options = AtLevel();
    options.broker_name = "b1";
    options.broker_ip1 = added_host_.ip;
    added_env_ = std::make_unique<sim::SimEnv>(scheduler_, network_, added_host_, log_);
    added_ = Broker::Start(*added_env_, options).value();
  }
  void KillAdded() {
    if (added_ == nullptr) return;
    added_env_->MarkKilled();
    added_.reset();
    added_env_->FinishKill(sim::SimEnv::Loss::kProcess);
    added_env_.reset();
  }
  void PassADay() override { added_host_.skew += std::chrono::hours(25); }
  void ExpectThatOnlyGStartsAtTheFirstMessage() {
    PassADay();
    EXPECT_EQ(StartOf({}), 0);
    EXPECT_EQ(StartOf({.group = "New"}), std::nullopt);
  }

  sim::SimHost added_host_{"b1", "10.0.0.4", 9, {}};
  std::unique_ptr<sim::SimEnv> added_env_;
  std::unique_ptr<Broker> added_;
};

TEST_F(AddedBrokerTest, ApachesToolAddsTheTopic_StoppedGroupReadsItFromItsStart) {
  SetQueues(2, 2);
  Store(3);
  ExpectThatOnlyGStartsAtTheFirstMessage();
}

TEST_F(AddedBrokerTest, SendAddsTheTopic_StoppedGroupReadsItFromItsStart) {
  Store(3);
  ExpectThatOnlyGStartsAtTheFirstMessage();
}

TEST_F(AddedBrokerTest, OperatorsGroupIsOlderThanTheBroker_ReceivesItsMessages) {
  Store(3, "Fresh");
  PassADay();
  EXPECT_EQ(StartOf({.group = "Unused", .topic = "Fresh"}), 0);
  proto::Command list;
  list.code = RequestCode::kGetAllSubscriptiongroupConfig;
  EXPECT_FALSE(BodyOf<proto::SubscriptionGroupWrapper>(CallLeader(std::move(list)))
                   .subscription_group_table.contains("Unused"));
  (void)CallLeader(PullRequest({.group = "Unused"}));  // Creates the group, but T does not exist here.
  EXPECT_EQ(StartOf({.group = "Unused", .topic = "Fresh"}), 0);
}

TEST_F(AddedBrokerTest, OtherBrokerHasCrashed_NoGroupCountsAsNewUntilItIsBack) {
  Crash();
  Run(seconds(5));
  Store(3);
  Run(seconds(15));
  PassADay();
  EXPECT_EQ(StartOf({}), 0);
  StartAt();
  Run(seconds(25));
  ExpectThatOnlyGStartsAtTheFirstMessage();
}

TEST_F(AddedBrokerTest, OtherBrokerIsStoppedAndThisOneRestarts_GroupIsFoundLater) {
  Stop();
  Store(3);
  KillAdded();
  StartAdded();
  caller_ = NewCaller("client", "10.0.0.2");
  StartAt();
  Run(seconds(25));
  ExpectThatOnlyGStartsAtTheFirstMessage();
}

}  // namespace
}  // namespace orbitmq::broker
