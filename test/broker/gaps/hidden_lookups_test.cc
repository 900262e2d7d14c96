// SPDX-License-Identifier: Apache-2.0
// Lookups by key and id after a topic was deleted or purged, whose records are still in the log.
#include <cstdint>
#include <string>

#include "common/message/message_id.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

// The parameter is the request that empties topic T.
class HiddenLookupsTest : public PopServiceTest, public testing::WithParamInterface<int32_t> {
 protected:
  // Returns the offset message id.
  std::string SendKeyed(const std::string& body, const std::string& more_properties = {}) {
    const Command sent = Send({.body = body, .properties = "KEYS\1k\2UNIQ_KEY\1u\2" + more_properties});
    EXPECT_EQ(sent.code, ResponseCode::kSuccess);
    Run(seconds(1));
    return *sent.ext.Find("msgId");
  }
  void EmptyAndRecreate() {
    proto::DeleteTopicRequestHeader header;
    header.topic = "T";
    ASSERT_EQ(caller_->Call(GetParam(), header).code, ResponseCode::kSuccess);
    ASSERT_EQ(CreateTopic("T", 2).code, ResponseCode::kSuccess);
  }
  std::string BodiesOf(const Endpoint& broker, const Command& request) {
    const Command reply = caller_->CallAt(broker, request);
    return reply.code == ResponseCode::kSuccess ? FormatDeliveries(Decode(reply)) : "";
  }
  static Command ByKey(const std::string& key, const std::string& topic = "T") {
    proto::QueryMessageRequestHeader header{
        .topic = topic, .key = key, .max_num = 32, .end_timestamp = INT64_MAX};
    header.unique_key_query = key == "u";
    return proto::MakeRequest(RequestCode::kQueryMessage, header);
  }
  static int64_t OffsetOf(const std::string& id) {
    return DecodeOffsetMessageId(id).value().log_offset.value;
  }
  static Command ById(const std::string& id, const std::string& topic = "T") {
    return proto::MakeRequest(RequestCode::kViewMessageById,
                              proto::ViewMessageRequestHeader{topic, OffsetOf(id)});
  }
  void ExpectOnlyTheNewMessage(const Endpoint& broker, const std::string& old_id, const std::string& new_id) {
    for (const char* key : {"k", "u"}) EXPECT_EQ(BodiesOf(broker, ByKey(key)), "new0") << key;
    for (const char* topic : {"T", ""}) {
      EXPECT_EQ(BodiesOf(broker, ById(old_id, topic)), "");
      EXPECT_EQ(BodiesOf(broker, ById(new_id, topic)), "new0");
    }
  }
};
INSTANTIATE_TEST_SUITE_P(Requests, HiddenLookupsTest,
                         testing::Values(RequestCode::kDeleteTopicInBroker, RequestCode::kPurgeTopic));

TEST_P(HiddenLookupsTest, KeyAndId_FindOnlyLaterMessages_AlsoAfterACrash) {
  StartWith("");
  const std::string old_id = SendKeyed("old");
  ASSERT_EQ(BodiesOf(leader_, ById(old_id)), "old0");
  EmptyAndRecreate();
  EXPECT_EQ(caller_->Call(ByKey("k")).code, ResponseCode::kQueryNotFound);
  const std::string new_id = SendKeyed("new");
  ExpectOnlyTheNewMessage(leader_, old_id, new_id);
  CrashAndStart();
  ExpectOnlyTheNewMessage(leader_, old_id, new_id);
  proto::ConsumeMessageDirectlyResultRequestHeader direct{.consumer_group = "G", .msg_id = old_id};
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "deleted or purged",
                      caller_->Call(RequestCode::kConsumeMessageDirectly, direct).remark);
}

TEST_P(HiddenLookupsTest, Slave_FindsOnlyLaterMessages) {
  StartWith("", Master());
  StartSlave();
  const std::string old_id = SendKeyed("old");
  ASSERT_TRUE(Eventually([&] { return BodiesOf(kSlave, ById(old_id)) == "old0"; }));
  Run(seconds(30));
  EmptyAndRecreate();
  const std::string new_id = SendKeyed("new");
  Run(seconds(30));
  ExpectOnlyTheNewMessage(kSlave, old_id, new_id);
}

TEST_P(HiddenLookupsTest, DelayedMessages_AreNotFoundWhereTheyAwaitedDelivery) {
  StartWith("");
  const std::string delayed = SendKeyed("delayed", "DELAY\0011\2");
  const std::string timer = SendKeyed("timer", "TIMER_DELAY_SEC\0011\2");
  Run(seconds(5));
  const Command timers = ByKey("k", std::string(names::kWheelTimerTopic));
  ASSERT_EQ(BodiesOf(leader_, timers), "timer0");
  EmptyAndRecreate();
  for (const Command& lookup : {ById(delayed, ""), ById(timer, ""), timers})
    EXPECT_EQ(BodiesOf(leader_, lookup), "");
}

TEST_P(HiddenLookupsTest, PendingMessages_AreFoundOnlyIfTheyWillArrive) {
  StartWith("");
  const std::string delayed = SendKeyed("delayed", "DELAY\0015\2");
  const std::string timer = SendKeyed("timer", "TIMER_DELAY_SEC\00160\2");
  EmptyAndRecreate();
  EXPECT_EQ(BodiesOf(leader_, ById(delayed)) + BodiesOf(leader_, ById(timer, "")),
            GetParam() == RequestCode::kPurgeTopic ? "delayed0timer0" : "");
}

TEST_P(HiddenLookupsTest, SendBack_OfAMessageThatAConsumerHolds_IsStillAccepted) {
  StartWith("");
  const std::string id = SendKeyed("old");
  ASSERT_EQ(Pull().code, ResponseCode::kSuccess);
  EmptyAndRecreate();
  EXPECT_EQ(SendBack(OffsetOf(id), 1).code, ResponseCode::kSuccess);
}

}  // namespace
}  // namespace orbitmq::broker
