// SPDX-License-Identifier: Apache-2.0
// Light message queues and batch consume queues, tested through requests to a master and its slave.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "broker/requests/send_handler.h"
#include "common/base/random.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "store/lifecycle/checkpoint.h"
#include "store/write/offset_properties.h"
#include "test/broker/replication/ha_fixture.h"
#include "test/store/faulty_harness.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using Bodies = std::vector<std::string>;
using Loss = sim::SimEnv::Loss;

constexpr char kMultiDispatch[] = "INNER_MULTI_DISPATCH";

class QueueKindsTest : public BrokerFixture {
 protected:
  static BrokerOptions Small(BrokerRole role = BrokerRole::kAsyncMaster) {
    BrokerOptions options = OptionsFor(role);
    options.enable_lmq = options.enable_multi_dispatch = true;
    options.mapped_file_size_consume_queue = 7 * 20;
    options.mapped_file_size_batch_queue = 5 * 46;
    options.message_delay_level = "1s 1s 1s";
    return options;
  }
  void StartWithBatchTopic(const BrokerOptions& options = Small()) {
    Start(options);
    ASSERT_EQ(CreateTopic("B", 1, 6, "+queue.type=BatchCQ").code, ResponseCode::kSuccess);
  }
  Command SendOne(const std::string& body, const PropertyMap& properties, const std::string& topic = "T") {
    return Send({.topic = topic, .body = body, .properties = PropertiesFromMap(properties)});
  }
  // The first letter of each body is also its tag and its id.
  Command SendBatch(const Bodies& bodies, PropertyMap properties = {}, const std::string& key = "batch") {
    std::string all;
    for (const std::string& body : bodies) {
      properties["TAGS"] = properties["UNIQ_KEY"] = body.substr(0, 1);
      AppendBatchEntry({0, body, PropertiesFromMap(properties)}, all);
    }
    return Send(
        {.topic = "B", .body = all, .properties = PropertiesFromMap({{"UNIQ_KEY", key}}), .batch = true});
  }
  static Bodies BodiesOf(const Command& reply) {
    Bodies bodies;
    for (const DecodedMessage& message : Decode(reply)) bodies.push_back(message.body);
    return bodies;
  }
  static int64_t IntField(const Command& reply, std::string_view name) {
    const std::string* text = reply.ext.Find(name);
    EXPECT_NE(text, nullptr) << name << ": " << reply.code << " " << reply.remark;
    return text == nullptr ? -1 : ParseInt<int64_t>(*text).value();
  }
  // Pulls as an old client that does not support inner batches.
  Command OldPull(const PullArguments& arguments, const char* ip = kBrokerIp) {
    Command request = PullRequest(arguments);
    request.version = 317;
    return caller_->CallAt({ip, kBrokerPort}, std::move(request));
  }
  Bodies ReadAll(const std::string& topic, int64_t from = 0, const char* ip = kBrokerIp) {
    Run(milliseconds(50));
    Bodies all;
    for (;;) {
      const Command reply = OldPull({.topic = topic, .offset = from + std::ssize(all), .max = 7}, ip);
      if (reply.code != ResponseCode::kSuccess) return all;
      for (const std::string& body : BodiesOf(reply)) all.push_back(body);
      EXPECT_EQ(IntField(reply, "nextBeginOffset"), from + std::ssize(all));
    }
  }
  bool PathExists(sim::SimHost& host, const std::string& path) {
    return sim::SimEnv(scheduler_, network_, host, log_).files().Exists(StrCat(kRoot, "/", path));
  }
  void DropCheckpoint() {
    sim::SimEnv inspector(scheduler_, network_, broker_host_, log_);
    ASSERT_TRUE(store::DropExactCheckpoint(inspector.files(), kRoot).ok());
  }

  // Sends a random message or batch, and records in the model where it must appear.
  void SendRandom() {
    const auto body = [this] { return StrCat(random_.Next(), std::string(random_.Below(1500), '.')); };
    Bodies bodies{body()};
    const int64_t offset = std::ssize(model_["B"]);
    if (random_.Chance(1, 2)) {
      while (random_.Chance(3, 4) && bodies.size() < 12) bodies.push_back(body());
      ASSERT_EQ(IntField(SendBatch(bodies), "queueOffset"), offset);
    } else {
      std::string names;
      for (const char* name : {"%LMQ%a", "%LMQ%home%+%#", "%LMQ%me@there"}) {
        if (random_.Chance(1, 3)) continue;
        StrAppend(names, name, ",");
        model_[name].push_back(bodies[0]);
      }
      ASSERT_EQ(IntField(SendOne(bodies[0], {{kMultiDispatch, names}}, "B"), "queueOffset"), offset);
    }
    for (const std::string& sent : bodies) model_["B"].push_back(sent);
  }
  void ExpectModel(const char* ip = kBrokerIp) {
    for (const auto& [topic, bodies] : model_) EXPECT_TRUE(ReadAll(topic, 0, ip) == bodies) << topic;
  }

  Random random_{16};
  std::map<std::string, Bodies> model_;
};

TEST_F(QueueKindsTest, Checkpoint_ManyBatchQueuesAndNoOrdinaryOne_KeepsTheStoreWorking) {
  constexpr int32_t kQueues = 1024;
  Start(Small());
  ASSERT_EQ(CreateTopic("B", kQueues, 6, "+queue.type=BatchCQ").code, ResponseCode::kSuccess);
  for (int32_t id = 0; id < kQueues; ++id) caller_->Oneway(SendRequest({.topic = "B", .queue_id = id}));
  Run(std::chrono::seconds(15));
  ASSERT_TRUE(PathExists(broker_host_, StrCat("batchconsumequeue/B/", kQueues - 1)));
  ASSERT_FALSE(PathExists(broker_host_, "consumequeue"));
  EXPECT_EQ(Send({.topic = "B"}).code, ResponseCode::kSuccess);
}

TEST_F(QueueKindsTest, Lmq_MessageEntersEveryListedQueue_AndWakesTheirPulls) {
  StartWithBatchTopic();
  const auto waiting = caller_->CallAsync(PullRequest({.topic = "%LMQ%b", .wait = seconds(15)}), seconds(20));
  SendOne("1", {{kMultiDispatch, "%LMQ%a"}});
  SendOne("2", {{kMultiDispatch, "%LMQ%a,%LMQ%b"}, {"INNER_MULTI_QUEUE_OFFSET", "0,9"}});
  SendBatch({"3", "4"}, {{kMultiDispatch, "%LMQ%a"}});
  EXPECT_EQ(ReadAll("%LMQ%a"), (Bodies{"1", "2", "3", "4"}));
  EXPECT_EQ(ReadAll("T"), (Bodies{"1", "2"}));
  ASSERT_TRUE(waiting->has_value());
  const DecodedMessage message = Decode(**waiting).at(0);
  EXPECT_EQ(FindProperty(message.properties, "INNER_MULTI_QUEUE_OFFSET"), "1,0");
  EXPECT_EQ(message.record_crc, RecordCrcCheck::kMatches);
}

TEST_F(QueueKindsTest, Lmq_InvalidNames_AreRejected) {
  StartWithBatchTopic();
  std::string many;
  for (int i = 0; i < 2000; ++i) StrAppend(many, "%LMQ%", i, ",");
  for (const std::string& names : Bodies{"T", "%LMQ%/../x", "%LMQ%a@%LMQ%b", "%LMQ%a,%LMQ%a", ",%LMQ%a",
                                         "%LMQ%" + std::string(251, 'x'), many}) {
    EXPECT_EQ(SendOne("1", {{kMultiDispatch, names}}).code, ResponseCode::kMessageIllegal)
        << Printable(names);
  }
  EXPECT_EQ(SendOne("1", {}, "%LMQ%a").code, ResponseCode::kMessageIllegal);
  EXPECT_EQ(Send({.topic = "%LMQ%a", .queue_id = 3}).code, ResponseCode::kMessageIllegal);
  EXPECT_EQ(ReadAll("T"), Bodies{});
}

TEST_F(QueueKindsTest, Lmq_Disabled_ErrorNamesTheOption) {
  StartWithBatchTopic(OptionsFor(BrokerRole::kAsyncMaster));
  const proto::PopMessageRequestHeader pop{.consumer_group = "G", .topic = "%LMQ%a", .max_msg_nums = 1};
  for (const Command& reply : {Pull({.topic = "%LMQ%a"}), caller_->Call(RequestCode::kPopMessage, pop)}) {
    EXPECT_EQ(reply.code, ResponseCode::kTopicNotExist);
    EXPECT_NE(reply.remark.find("enableLmq=true"), std::string::npos) << reply.remark;
  }
}

TEST_F(QueueKindsTest, Lmq_MessageIsDispatchedOnce_WhenItReachesItsTopic) {
  StartWithBatchTopic();
  SendOne("half", {{kMultiDispatch, "%LMQ%a"}, {"TRAN_MSG", "true"}, {"PGROUP", "P"}});
  SendOne("level", {{kMultiDispatch, "%LMQ%a"}, {"DELAY", "1"}});
  SendOne("timer", {{kMultiDispatch, "%LMQ%a"}, {"TIMER_DELAY_SEC", "3"}});
  SendOne("now", {{kMultiDispatch, "%LMQ%a"}});
  EXPECT_EQ(ReadAll("%LMQ%a"), Bodies{"now"});
  for (const int32_t level : {1, -1}) {
    EXPECT_EQ(SendBack(PullAll("T").at(0).log_offset, level).code, ResponseCode::kSuccess);
  }
  Run(seconds(5));
  EXPECT_EQ(ReadAll("%DLQ%G"), Bodies{"now"});
  EXPECT_EQ(ReadAll("%LMQ%a"), (Bodies{"now", "level", "timer"}));
}

TEST_F(QueueKindsTest, Lmq_EnabledLater_KeepsTheOffsetsOfAllGroups) {
  BrokerOptions off = Small();
  off.enable_lmq = false;
  EXPECT_FALSE(ResolveDefaults({.host_name = "h", .ip = kBrokerIp}, off).ok());
  off.enable_multi_dispatch = false;
  StartWithBatchTopic(off);
  SendOne("1", {{kMultiDispatch, "%LMQ%a@b"}});
  EXPECT_EQ(Pull({.topic = "%LMQ%a@b"}).code, ResponseCode::kTopicNotExist);
  CommitOffset("T", 1);
  Stop();
  Start(Small());
  SendOne("2", {{kMultiDispatch, "%LMQ%a@b"}});
  CommitOffset("%LMQ%a@b", 1, "%LMQ%c@d");
  Stop();
  Start(Small());
  EXPECT_EQ(CommittedOffset("T"), 1);
  EXPECT_EQ(CommittedOffset("%LMQ%a@b", 0, "%LMQ%c@d"), 1);
  EXPECT_EQ(ReadAll("%LMQ%a@b"), Bodies{"2"});
}

TEST(OffsetPropertiesTest, TooManyQueues_RejectsNewOnesWithoutCreatingAny) {
  store::StoreOptions options;
  options.has_light_queues = [] { return true; };
  const std::string properties = PropertiesFromMap({{kMultiDispatch, "%LMQ%a,%LMQ%b"}});
  RecordFields fields;
  fields.topic = "T";
  fields.properties = properties;
  store::AppendRequest request;
  ASSERT_TRUE(AppendRecord(fields, request.draft).ok());
  store::QueueOffsets offsets;
  request.topics_and_light_queues_max = 1;
  EXPECT_EQ(RejectionOf(AddOffsetProperties(request, offsets, options).status(), 0).code,
            ResponseCode::kLmqQuotaExceeded);
  EXPECT_EQ(offsets.topic_count(), 0u);
  request.topics_and_light_queues_max = 2;
  EXPECT_TRUE(AddOffsetProperties(request, offsets, options).ok());
  EXPECT_EQ(offsets.Allocate({"%LMQ%a", 0}, 0).value, 1);
}

TEST(OffsetPropertiesTest, FailedWrite_LeavesNoGapInALightQueue) {
  const auto plan = std::make_shared<store::FaultyFiles::Plan>();
  store::FaultyHarness harness(plan);
  harness.options.has_light_queues = [] { return true; };
  harness.Open();
  RecordDraft draft;
  draft.offsets_in_properties = true;
  store::AddToDraft({.extra_properties = PropertiesFromMap({{kMultiDispatch, "%LMQ%a"}})}, draft);
  for (const bool fails : {false, true, false}) {
    harness.RunFor(milliseconds(12345));
    if (fails) plan->fault = {.at = plan->calls + 1, .error = store::Fault::Error::kSpace};
    EXPECT_NE(harness.Await(harness.Send(draft, {"T", 0})).ok(), fails);
  }
  harness.WaitForDispatch();
  EXPECT_EQ(harness.store().Range({"%LMQ%a", 0}).value().max.value, 2);
}

TEST_F(QueueKindsTest, Batch_QueueWithoutMessages_HasMinOffsetMinusOne) {
  StartWithBatchTopic();
  const auto min_offset = [this] {
    const proto::GetMinOffsetRequestHeader header{.topic = "B", .queue_id = 0};
    return IntField(caller_->Call(RequestCode::kGetMinOffset, header), "offset");
  };
  EXPECT_EQ(min_offset(), -1);
  SendBatch({"a"});
  Run(std::chrono::milliseconds(50));
  EXPECT_EQ(min_offset(), 0);
}

TEST_F(QueueKindsTest, Batch_IsOneRecord_ThatIsSplitWhenNeeded) {
  StartWithBatchTopic();
  SendOne("a", {}, "B");
  EXPECT_EQ(*SendBatch({"b", "c", "d"}).ext.Find("batchUniqId"), "batch");
  EXPECT_EQ(SendBatch({"e", "f"}, {}, "").ext.Find("batchUniqId"), nullptr);
  EXPECT_EQ(ReadAll("B"), (Bodies{"a", "b", "c", "d", "e", "f"}));
  const Command unsplit = Pull({.topic = "B", .offset = 1, .max = 1});
  EXPECT_EQ(IntField(unsplit, "nextBeginOffset"), 4);
  EXPECT_EQ(FindProperty(Decode(unsplit).at(0).properties, "INNER_BASE"), "1");
  EXPECT_EQ(FindProperty(Decode(unsplit).at(0).properties, "INNER_NUM"), "3");
  EXPECT_EQ(Decode(Pull({.topic = "B", .offset = 2})).at(1).queue_offset, 3);
  EXPECT_EQ(BodiesOf(Pull({.topic = "B", .expression = "c || f"})), (Bodies{"c", "f"}));
  EXPECT_EQ(BodiesOf(Pull({.topic = "B", .expression = "TAGS = 'd'", .expression_type = "SQL92"})),
            Bodies{"d"});
  EXPECT_EQ(SendBatch({"g", "h"}, {{"DELAY", "1"}}).code, ResponseCode::kMessageIllegal);
}

TEST_F(QueueKindsTest, Batch_ContainsMatchingTag_WakesParkedPull) {
  StartWithBatchTopic();
  const auto waiting = caller_->CallAsync(
      PullRequest({.topic = "B", .wait = seconds(15), .expression = "b || x"}), seconds(20));
  Run(seconds(1));
  SendBatch({"a", "b"});
  Run(seconds(1));
  ASSERT_TRUE(waiting->has_value());
  EXPECT_EQ(BodiesOf(**waiting), Bodies{"b"});
}

TEST_F(QueueKindsTest, Batch_SendBack_RetriesOnlyTheIdentifiedMessage) {
  StartWithBatchTopic();
  SendBatch({"a", "b", "c"});
  EXPECT_EQ(SendBack(0, 1).code, ResponseCode::kSystemError);
  proto::ConsumerSendMsgBackRequestHeader header;
  header.group = "G";
  header.origin_msg_id = "b";
  EXPECT_EQ(caller_->Call(RequestCode::kConsumerSendMsgBack, header).code, ResponseCode::kSuccess);
  Run(seconds(3));
  EXPECT_EQ(ReadAll("%RETRY%G"), Bodies{"b"});
}

TEST_F(QueueKindsTest, Batch_TopicRecreatedWithAnotherType_GetsQueuesOfThatType) {
  StartWithBatchTopic();
  for (const bool batch : {true, false, true}) {
    DeleteTopic("B");
    CreateTopic("B", 1, 6, batch ? "+queue.type=BatchCQ" : "");
    SendOne("a", {}, "B");
    SendBatch({"b", "c"});
    Crash(Loss::kPower);
    Start(Small());
    EXPECT_EQ(ReadAll("B"), (Bodies{"a", "b", "c"}));
    EXPECT_EQ(PathExists(broker_host_, "batchconsumequeue/B/0"), batch);
    EXPECT_EQ(PathExists(broker_host_, "consumequeue/B/0"), !batch);
  }
}

TEST_F(QueueKindsTest, LmqAndBatch_SurviveRestartsCrashesPowerLossesAndDeletions) {
  StartWithBatchTopic();
  for (int round = 0; round < 36 && !HasFailure(); ++round) {
    SCOPED_TRACE(round);
    for (uint64_t i = random_.Below(16); i > 0; --i) {
      SendRandom();
      if (random_.Chance(1, 5)) Run(milliseconds(random_.Between(0, 4000)));
    }
    if (round % 7 == 6) {
      const std::string topic = round % 2 == 0 ? "%LMQ%a" : "B";
      ASSERT_EQ(DeleteTopic(topic).code, ResponseCode::kSuccess);
      if (topic == "B") CreateTopic("B", 1, 6, "+queue.type=BatchCQ");
      model_[topic].clear();
    }
    round % 3 == 0 ? Stop() : Crash(round % 3 == 1 ? Loss::kPower : Loss::kProcess);
    if (round % 4 == 3) DropCheckpoint();
    Start(Small());
    ExpectModel();
  }
  EXPECT_FALSE(Logged("the store has changed since"));
}

TEST_F(QueueKindsTest, Lmq_QueueIsAssignedWithoutANameServer) {
  StartWithBatchTopic();
  Heartbeat(*caller_, "c", "G", "%LMQ%a");
  const proto::QueryAssignmentRequestBody query{
      .client_id = "c", .consumer_group = "G", .strategy_name = "AVG", .topic = "%LMQ%a"};
  const auto body = BodyOf<proto::QueryAssignmentResponseBody>(
      caller_->CallWithoutHeader(RequestCode::kQueryAssignment, proto::EncodeBody(query)));
  EXPECT_EQ(body.message_queue_assignments.value().size(), 1u);
}

TEST_F(QueueKindsTest, LmqAndBatch_ArePoppedAndRetriedMessageByMessage) {
  StartWithBatchTopic();
  SendBatch({"a", "b", "c"});
  SendOne("other", {});
  for (const char* body : {"a", "b", "c"}) SendOne(body, {{kMultiDispatch, "%LMQ%a"}});
  for (const std::string topic : {"B", "%LMQ%a"}) {
    const auto pop = [&](int32_t count) {
      Run(seconds(3));
      return caller_->Call(RequestCode::kPopMessage,
                           proto::PopMessageRequestHeader{.consumer_group = "G",
                                                          .topic = topic,
                                                          .queue_id = 0,
                                                          .max_msg_nums = count,
                                                          .invisible_time = 2000,
                                                          .init_mode = proto::kPopFromFirst});
    };
    const Command first = pop(2);
    EXPECT_EQ(BodiesOf(first), (Bodies{"a", "b"}));
    const std::string handle = proto::EncodePopHandle(
        {0, IntField(first, "popTime"), 2000, 0, proto::PopSourceOf(topic), "b0", 0, 0});
    caller_->Call(
        RequestCode::kAckMessage,
        proto::AckMessageRequestHeader{
            .consumer_group = "G", .topic = topic, .queue_id = 0, .extra_info = handle, .offset = 0});
    Bodies rest = BodiesOf(pop(32));
    std::ranges::sort(rest);
    EXPECT_EQ(rest, (Bodies{"b", "c"})) << topic;
  }
  EXPECT_EQ(ReadAll("%LMQ%a"), (Bodies{"a", "b", "c"}));
}

TEST_F(QueueKindsTest, LmqAndBatch_RetentionDeletesOldEntries) {
  BrokerOptions options = Small();
  options.retention_bytes = 3 * options.mapped_file_size_commit_log;
  StartWithBatchTopic(options);
  for (int i = 0; i < 300; ++i) SendRandom();
  Run(seconds(60));
  EXPECT_FALSE(PathExists(broker_host_, "batchconsumequeue/B/0/00000000000000000000"));
  for (int start = 0; start < 3; ++start) {
    for (const auto& [topic, bodies] : model_) {
      const int64_t min = IntField(Pull({.topic = topic}), "minOffset");
      ASSERT_TRUE(min > 0 && min < std::ssize(bodies)) << topic << " " << min;
      EXPECT_TRUE(ReadAll(topic, min) == Bodies(bodies.begin() + min, bodies.end())) << topic;
    }
    Crash();
    if (start == 1) DropCheckpoint();
    Start(options);
    SendRandom();
  }
}

class QueueKindsSlaveTest : public QueueKindsTest {
 protected:
  // The slave replicates, runs as a master for a while, and replicates again, which discards the messages
  // that it accepted as a master.
  void CopyDivergeAndCompare() {
    caller_ = NewCaller("client on another host", "10.0.9.1");
    BrokerOptions as_master = Small();
    as_master.broker_ip1 = kSlaveIp;
    const auto send_to_slave = [this](const SendArguments& send) {
      return caller_->CallAt({kSlaveIp, kBrokerPort}, SendRequest(send));
    };
    for (int round = 0; round < 2; ++round) {
      for (int i = 0; i < 30; ++i) SendRandom();
      slave_.Start(Small(BrokerRole::kSlave));
      Run(seconds(20));
      slave_.Kill(Loss::kPower);
      slave_.Start(as_master);
      const Command stray =
          send_to_slave({.topic = "B", .properties = PropertiesFromMap({{kMultiDispatch, "%LMQ%a"}})});
      EXPECT_EQ(IntField(stray, "queueOffset"), std::ssize(model_["B"]));
      for (const char* topic : {"%LMQ%a", "B"}) model_[topic].push_back("hello");
      ExpectModel(kSlaveIp);
      for (const char* topic : {"%LMQ%a", "B"}) model_[topic].pop_back();
      slave_.Stop();
    }
  }
  Machine slave_{scheduler_, network_, log_, "b0s", kSlaveIp, 2};
};

TEST_F(QueueKindsSlaveTest, Slave_HasTheSameQueues) {
  StartWithBatchTopic();
  SendBatch(model_["B"] = {"a", "b"});
  CopyDivergeAndCompare();
  EXPECT_TRUE(PathExists(slave_.host, "batchconsumequeue/B/0"));
}

TEST_F(QueueKindsSlaveTest, Slave_QueueTypeUnknown_StoresBatchesInAnOrdinaryQueue) {
  StartWithBatchTopic();
  SendOne(model_["B"].emplace_back("a"), {}, "B");
  CopyDivergeAndCompare();
  EXPECT_TRUE(PathExists(slave_.host, "consumequeue/B/0"));
}

TEST_F(QueueKindsTest, Lmq_NameContainsPlus_RetryHandleResolvesToRetryTopic) {
  StartWithBatchTopic();
  SendOne("a", {{kMultiDispatch, "%LMQ%a+b"}});
  const proto::PopMessageRequestHeader pop{.consumer_group = "G",
                                           .topic = "%LMQ%a+b",
                                           .max_msg_nums = 1,
                                           .invisible_time = 1000,
                                           .poll_time = 2000};
  caller_->Call(RequestCode::kPopMessage, pop);
  const DecodedMessage retry = Decode(caller_->Call(RequestCode::kPopMessage, pop)).at(0);
  const auto handle = proto::ParsePopHandle(FindProperty(retry.properties, property::kPopCk).value()).value();
  EXPECT_EQ(ReadAll(proto::StoredTopic(handle.source, pop.topic, "G")), Bodies{"a"});
}

TEST_F(QueueKindsTest, Lmq_GroupTooLongForItsRetryTopic_IsRejected) {
  StartWithBatchTopic();
  SendOne("a", {});
  SendOne("b", {}, "%RETRY%X");
  proto::ConsumerSendMsgBackRequestHeader send_back;
  send_back.group = StrCat("%LMQ%", std::string(250, 'g'));
  EXPECT_NE(caller_->Call(RequestCode::kConsumerSendMsgBack, send_back).code, ResponseCode::kSuccess);
  const proto::PopMessageRequestHeader pop{
      .consumer_group = send_back.group, .topic = "%RETRY%X", .max_msg_nums = 1};
  EXPECT_EQ(caller_->Call(RequestCode::kPopMessage, pop).code, ResponseCode::kInvalidParameter);
}

}  // namespace
}  // namespace orbitmq::broker
