// SPDX-License-Identifier: Apache-2.0
// Pending messages that Apache's broker or 0.1.0 admitted, and whose copies do not fit into a record.
#include <optional>
#include <string>

#include "broker/message/put_hooks.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "test/broker/broker_fixture.h"
#include "test/broker/transaction/half_message.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::seconds;

class SetAsideTest : public BrokerFixture {
 protected:
  static constexpr char kLightQueues[] = "INNER_MULTI_DISPATCH\001%LMQ%a,%LMQ%b,%LMQ%c,%LMQ%d,%LMQ%e\002";

  SetAsideTest() { options_.enable_lmq = options_.enable_multi_dispatch = true; }

  // Stores a message for T whose properties are full, and starts the broker. Returns its log offset.
  int64_t StartWithFullMessage(const std::string& properties) {
    Start(options_);
    CreateTopic("T");
    Stop();
    StartProcess();
    PutMessage message;
    message.topic = "T";
    message.body = "full";
    message.born_host = message.store_host = *ParseHostAddress(kBrokerIp, kBrokerPort);
    message.properties = properties;
    message.system = ReadSystemProperties(properties);
    const SnapshotCell<BrokerOptions> options(options_);
    EXPECT_FALSE(RunPutHooks(kSendHooks, message, PutContextOf(options, broker_env_->clock())));
    AppendProperty(message.properties, "p",
                   std::string(kPropertiesBytesMax - message.properties.size() - 3, 'x'));

    auto store = store::MessageStore::Open(*broker_env_, ToStoreOptions(options_), {}).value();
    auto append = MakeAppend(std::move(message), RecordCrc::kWhole).value();
    std::optional<LogOffset> at;
    append.done = [&at](const store::AppendResult& stored) { at = stored.value().log_offsets[0]; };
    store->Append(std::move(append));
    Run(Millis(100));
    store.reset();
    Crash();
    Start(options_);
    Run(Millis(100));
    return at.value().value;
  }

  void ExpectSetAsideOnce(size_t delivered) {
    for (int start = 0; start < 2; ++start) {
      Run(seconds(15));
      EXPECT_EQ(*Pull().ext.Find("maxOffset"), StrCat(delivered));
      const auto aside = PullAll(DlqTopic(names::kUndeliverableGroup));
      ASSERT_EQ(aside.size(), 1u);
      EXPECT_EQ(aside[0].body, "full");
      EXPECT_EQ(FindProperty(aside[0].properties, property::kRealTopic), "T");
      Stop();
      Start(options_);
      caller_ = NewCaller("client", "10.0.0.2");
    }
    EXPECT_TRUE(Logged("set an undeliverable message aside"));
  }

  void ExpectCommitSetAside(const std::string& extra) {
    const HalfMessage half{"id", 0, StartWithFullMessage(HalfArguments("id", extra).properties)};
    const auto reply = caller_->Call(RequestCode::kEndTransaction, EndHeader(half, kCommit));
    EXPECT_EQ(reply.code, ResponseCode::kMessageIllegal) << reply.remark;
    ExpectSetAsideOnce(0);
    EXPECT_EQ(
        CommittedOffset(std::string(names::kTransHalfTopic), 0, std::string(names::kTransConsumerGroup)), 1);
  }

  BrokerOptions options_ = Options();
};

TEST_F(SetAsideTest, DelayedMessage_DoesNotStopItsLevel) {
  StartWithFullMessage(StrCat("DELAY\0012\002", kLightQueues));
  for (int i = 0; i < 100; ++i)
    ASSERT_EQ(Send({.properties = "DELAY\0012\002"}).code, ResponseCode::kSuccess);
  ExpectSetAsideOnce(100);
}

TEST_F(SetAsideTest, TimerMessage_IsNotLost) {
  StartWithFullMessage(StrCat("TIMER_DELAY_SEC\0015\002", kLightQueues));
  ASSERT_EQ(Send({.properties = "TIMER_DELAY_SEC\0015\002"}).code, ResponseCode::kSuccess);
  ExpectSetAsideOnce(1);
}

TEST_F(SetAsideTest, CommitThatTheStoreRejects_EndsTheTransaction) { ExpectCommitSetAside(kLightQueues); }

TEST_F(SetAsideTest, CommitThatCannotBeEncoded_IsNotLost) {
  ExpectCommitSetAside("TIMER_DELAY_SEC\0015\002");
}

}  // namespace
}  // namespace orbitmq::broker
