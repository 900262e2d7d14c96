// SPDX-License-Identifier: Apache-2.0
// Cases where a running Apache 5.5.0 broker behaves differently from Apache's documentation, tested with raw
// requests. docs/reference/compatibility/ cites these tests. The row numbers are only identifiers.
#include <algorithm>

#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

class ErrataTest : public BrokerFixture {
 protected:
  static Command Without(Command request, std::string_view key) {
    proto::ExtFields fields;
    for (const auto& [name, value] : request.ext.entries()) {
      if (name != key) fields.Set(name, value);
    }
    request.ext = std::move(fields);
    return request;
  }
  static Command With(Command request, const std::string& key, std::string value) {
    request.ext.Set(key, std::move(value));
    return request;
  }
  size_t Members(const std::string& group) {
    proto::GetConsumerListByGroupRequestHeader header;
    header.consumer_group = group;
    const Command reply = caller_->Call(RequestCode::kGetConsumerListByGroup, header);
    const Bytes body = reply.JoinedBody();
    const auto list = proto::DecodeBody<proto::GetConsumerListByGroupResponseBody>(body.view());
    return list.ok() ? list->consumer_id_list.size() : 0;
  }
  // Expects a rejection with code 1 and a remark that names the field.
  void ExpectRejected(Command request, std::string_view field) {
    const Command reply = caller_->Call(std::move(request));
    EXPECT_EQ(reply.code, ResponseCode::kSystemError) << field << ": " << reply.remark;
    EXPECT_NE(reply.remark.find(field), std::string::npos) << reply.remark;
  }
};

TEST_F(ErrataTest, Row1_TagsAreIndexedAndFoundByIndexType) {
  Start();
  ASSERT_EQ(Send({.properties = "KEYS\x01k1\x02TAGS\x01red\x02UNIQ_KEY\x01U1\x02"}).code,
            ResponseCode::kSuccess);
  Run(milliseconds(200));
  proto::QueryMessageRequestHeader query;
  query.topic = "T";
  query.max_num = 8;
  query.end_timestamp = int64_t{1} << 50;
  const auto found = [&](const std::string& key, const std::string& type) {
    query.key = key;
    Command request = proto::MakeRequest(RequestCode::kQueryMessage, query);
    if (!type.empty()) request.ext.Set("indexType", type);
    return caller_->Call(std::move(request)).code;
  };
  EXPECT_EQ(found("red", "T"), ResponseCode::kSuccess);
  EXPECT_EQ(found("k1", "K"), ResponseCode::kSuccess);
  EXPECT_EQ(found("k1", ""), ResponseCode::kSuccess);
  EXPECT_EQ(found("k1", "T"), ResponseCode::kQueryNotFound);
  EXPECT_EQ(found("red", "K"), ResponseCode::kQueryNotFound);
}

TEST_F(ErrataTest, Row4_MissingOrMalformedFields_ReturnCodeOneExceptDefaultQueueNums) {
  Start();
  for (const char* field : {"a", "b", "e", "g"}) ExpectRejected(Without(SendRequest({}), field), field);
  for (const char* field : {"topic", "queueId", "producerGroup"}) {
    ExpectRejected(Without(SendRequest({.code = RequestCode::kSendMessage}), field), field);
  }
  for (const char* field : {"e", "f", "g"}) ExpectRejected(With(SendRequest({}), field, "none"), field);
  EXPECT_EQ(caller_->Call(Without(SendRequest({}), "d")).code, ResponseCode::kSuccess);
  EXPECT_EQ(Send({.queue_id = 7}).code, ResponseCode::kSuccess) << "as many queues as the template has";
  EXPECT_EQ(Send({.topic = "Zero", .queue_id = 7, .queues = 0}).code, ResponseCode::kSuccess);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  for (const char* field : {"queueOffset", "queueId", "consumerGroup"}) {
    ExpectRejected(Without(PullRequest({}), field), field);
    if (field != std::string("consumerGroup")) ExpectRejected(With(PullRequest({}), field, "x1"), field);
  }
  EXPECT_EQ(PullAll("T").size(), 2u) << "rejected messages are not stored";
}

TEST_F(ErrataTest, Row5_MaxMsgBytes_IsIgnoredByPulls) {
  Start();
  for (int i = 0; i < 3; ++i) ASSERT_EQ(Send({.body = std::string(1000, 'x')}).code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  EXPECT_EQ(Decode(caller_->Call(With(PullRequest({}), "maxMsgBytes", "10"))).size(), 3u);
}

TEST_F(ErrataTest, Row6_LongPoll_ZeroTimeout_ReturnsImmediately) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  Command request = PullRequest({.offset = 1, .wait = milliseconds(1)});
  const MonoTime start = scheduler_.now();
  EXPECT_EQ(caller_->Call(With(std::move(request), "suspendTimeoutMillis", "0")).code,
            ResponseCode::kPullNotFound);
  EXPECT_LT(scheduler_.now() - start, milliseconds(200));
}

TEST_F(ErrataTest, Row7_EmptyBody_ReturnsCodeOne) {
  Start();
  const Command reply = Send({.body = ""});
  EXPECT_EQ(reply.code, ResponseCode::kSystemError);
  EXPECT_NE(reply.remark.find("no body"), std::string::npos) << reply.remark;
}

TEST_F(ErrataTest, Row8_FullHeartbeats_AlwaysReturnSubChangeTrue) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  for (int i = 0; i < 2; ++i) {
    const Command reply = Heartbeat(*caller_, "c1", "G", "T");
    ASSERT_EQ(reply.code, ResponseCode::kSuccess);
    ASSERT_NE(reply.ext.Find("IS_SUB_CHANGE"), nullptr);
    EXPECT_EQ(*reply.ext.Find("IS_SUB_CHANGE"), "true");
  }
}

// Heartbeat v2: the client omits its subscriptions as long as the broker knows their fingerprint.
TEST_F(ErrataTest, Row8_HeartbeatsWithoutSubscriptions_RequireKnownFingerprint) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  const auto heartbeat = [this](int32_t fingerprint, bool without_sub) {
    proto::HeartbeatData data;
    data.client_id = "c1";
    data.heartbeat_fingerprint = fingerprint;
    data.without_sub = without_sub;
    proto::ConsumerData consumer;
    consumer.group_name = "G";
    if (!without_sub) {
      consumer.subscription_data_set.push_back(*BuildSubscription("T", "*"));
      consumer.subscription_data_set[0].sub_version = 1;
    }
    data.consumer_data_set.push_back(std::move(consumer));
    const Command reply =
        caller_->Call(RequestCode::kHeartBeat, proto::HeartbeatRequestHeader{}, proto::EncodeBody(data));
    EXPECT_EQ(reply.code, ResponseCode::kSuccess) << reply.remark;
    EXPECT_EQ(*reply.ext.Find("IS_SUPPORT_HEART_BEAT_V2"), "true");
    return std::string(*reply.ext.Find("IS_SUB_CHANGE"));
  };
  EXPECT_EQ(heartbeat(7, true), "true") << "the broker requests unknown subscriptions";
  EXPECT_EQ(Members("G"), 0u);
  EXPECT_EQ(heartbeat(7, false), "true");
  EXPECT_EQ(heartbeat(7, false), "true") << "always true for a full heartbeat";
  EXPECT_EQ(heartbeat(7, true), "false");
  EXPECT_EQ(heartbeat(8, true), "true") << "the fingerprint changed";
  EXPECT_EQ(heartbeat(7, true), "false");
  // These heartbeats keep the member alive. Without them, it and its subscription expire after two minutes.
  for (int i = 0; i < 6; ++i) {
    Run(seconds(30));
    EXPECT_EQ(heartbeat(i % 2 == 0 ? 7 : 8, true), i % 2 == 0 ? "false" : "true");
  }
  EXPECT_EQ(Members("G"), 1u);
  EXPECT_EQ(Decode(Pull({.with_subscription = false})).size(), 1u);
  EXPECT_EQ(heartbeat(0, false), "true") << "a v1 heartbeat";
  EXPECT_EQ(heartbeat(7, true), "true");
}

TEST_F(ErrataTest, Row10_RuntimeInfo_HasPlainNumbersAndNoPoolKeys) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(seconds(75));
  const Command reply = caller_->CallWithoutHeader(RequestCode::kGetBrokerRuntimeInfo);
  const auto table = proto::DecodeBody<proto::KVTable>(reply.JoinedBody().view());
  ASSERT_TRUE(table.ok());
  EXPECT_FALSE(table->table.contains("remainHowManyDataToCommit"));
  // Only two of the three windows have samples, so the third value is empty.
  const std::string& tps = table->table.at("putTps");
  EXPECT_EQ(std::count(tps.begin(), tps.end(), ' '), 2) << tps;
  EXPECT_EQ(tps.back(), ' ') << tps;
  EXPECT_EQ(tps.find(".000"), std::string::npos) << tps;
}

TEST_F(ErrataTest, Row11_ConsumerOffsets_HaveTheFourTables) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  ASSERT_EQ(Pull({}).code, ResponseCode::kSuccess);
  ASSERT_EQ(CommitOffset("T", 1).code, ResponseCode::kSuccess);
  const Command reply = caller_->CallWithoutHeader(RequestCode::kGetAllConsumerOffset);
  const Bytes body = reply.JoinedBody();
  for (const char* key : {R"("dataVersion":)", R"("groupTopicMap":{"G":["T"]})",
                          R"("offsetTable":{"T@G":{0:1}})", R"("pullOffsetTable":{"T@G":{0:1}})"}) {
    EXPECT_NE(body.view().find(key), std::string_view::npos) << key << " in " << body.view();
  }
  EXPECT_EQ(body.view().find("resetOffsetTable"), std::string_view::npos);
}

TEST_F(ErrataTest, Row16_DeadLetter_HasDelayZeroAndNoOrigin) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  ASSERT_EQ(SendBack(PullAll("T").at(0).log_offset, -1).code, ResponseCode::kSuccess);
  const auto dead = PullAll("%DLQ%G");
  ASSERT_EQ(dead.size(), 1u);
  EXPECT_EQ(FindProperty(dead[0].properties, "DELAY"), "0");
  EXPECT_FALSE(FindProperty(dead[0].properties, "DLQ_ORIGIN_TOPIC"));
  EXPECT_FALSE(FindProperty(dead[0].properties, "DLQ_ORIGIN_MESSAGE_ID"));
}

TEST_F(ErrataTest, Row18_UnknownGroups_AreCreatedByQueriesButNotByCommits) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  const auto known = [&](const std::string& group) {
    const Command all = caller_->CallWithoutHeader(RequestCode::kGetAllSubscriptiongroupConfig);
    const auto table = proto::DecodeBody<proto::SubscriptionGroupWrapper>(all.JoinedBody().view());
    return table.ok() && table->subscription_group_table.contains(group);
  };
  EXPECT_EQ(CommitOffset("T", 1, "ByCommit").code, ResponseCode::kSubscriptionGroupNotExist);
  EXPECT_FALSE(known("ByCommit"));
  proto::GetSubscriptionGroupConfigRequestHeader get;
  get.group = "ByQuery";
  EXPECT_EQ(caller_->Call(RequestCode::kGetSubscriptiongroupConfig, get).code, ResponseCode::kSuccess);
  EXPECT_TRUE(known("ByQuery"));
  EXPECT_EQ(Pull({.group = "ByPull"}).code, ResponseCode::kSuccess);
  EXPECT_TRUE(known("ByPull"));
  proto::ConsumerSendMsgBackRequestHeader back;
  back.offset = PullAll("T").at(0).log_offset;
  back.group = "BySendBack";
  EXPECT_EQ(caller_->Call(RequestCode::kConsumerSendMsgBack, back).code, ResponseCode::kSuccess);
  EXPECT_TRUE(known("BySendBack"));
}

TEST_F(ErrataTest, Row19_Commit_AcceptsAnyQueueOrOffsetButRequiresBothFields) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  ASSERT_EQ(Pull({}).code, ResponseCode::kSuccess);
  proto::UpdateConsumerOffsetRequestHeader header;
  header.consumer_group = "G";
  header.topic = "T";
  header.queue_id = 77;
  header.commit_offset = 1000;
  EXPECT_EQ(caller_->Call(RequestCode::kUpdateConsumerOffset, header).code, ResponseCode::kSuccess);
  EXPECT_EQ(CommittedOffset("T", 77), 1000);
  const Command complete = proto::MakeRequest(RequestCode::kUpdateConsumerOffset, header);
  for (const char* field : {"queueId", "commitOffset"}) {
    EXPECT_EQ(caller_->Call(Without(complete, field)).code, ResponseCode::kInvalidParameter) << field;
  }
}

TEST_F(ErrataTest, Row23_RetryTopicOfInvalidGroup_ReturnsGroupNotExist) {
  Start();
  EXPECT_EQ(Send({.topic = "%RETRY%Fresh"}).code, ResponseCode::kSuccess);
  const std::string longest(120, 'g');
  EXPECT_EQ(Send({.topic = "%RETRY%" + longest}).code, ResponseCode::kSuccess);
  const Command reply = Send({.topic = "%RETRY%" + longest + "g"});
  EXPECT_EQ(reply.code, ResponseCode::kSubscriptionGroupNotExist) << reply.remark;
}

}  // namespace
}  // namespace orbitmq::broker
