// SPDX-License-Identifier: Apache-2.0
// Helpers for the scenario tests of pop. The model test needs only pop_fixture.h.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "test/broker/pop/pop_fixture.h"
#include "test/sim/raw_client.h"

namespace orbitmq::broker {

using proto::Command;
using std::chrono::hours;
using std::chrono::minutes;

class PopServiceTest : public PopFixture {
 protected:
  static BrokerOptions Options() {
    BrokerOptions options = PopFixture::Options();
    options.max_message_size = 32 << 10;
    options.mapped_file_size_commit_log = 112 << 10;
    options.mapped_file_size_consume_queue = 2000 * 20;
    options.file_reserved_time = 1;
    options.written.emplace("fileReservedTime");
    return options;
  }
  // Starts the broker, creates topic T with two queues, and sends each letter as one message to queue 0.
  void StartWith(std::string_view letters, const BrokerOptions& options = Options()) {
    Start(options);
    ASSERT_EQ(CreateTopic("T", 2).code, ResponseCode::kSuccess);
    ASSERT_TRUE(Eventually([&] { return Send({.topic = "Other"}).code == ResponseCode::kSuccess; }));
    SendLetters(letters);
  }
  void SendLetters(std::string_view letters, int32_t queue_id = 0) {
    for (const char letter : letters) {
      const std::string text(1, letter);
      ASSERT_EQ(SendAt(leader_, {.body = text, .properties = TagProperty(text), .queue_id = queue_id}),
                ResponseCode::kSuccess);
    }
    Run(milliseconds(50));
  }
  void SendTaggedBatch(int count, std::string_view tag) {
    std::string batch;
    for (int i = 0; i < count; ++i) AppendBatchEntry({.body = tag, .properties = TagProperty(tag)}, batch);
    ASSERT_EQ(Send({.body = batch, .code = RequestCode::kSendBatchMessage, .batch = true}).code,
              ResponseCode::kSuccess);
    Run(milliseconds(50));
  }
  // Formats messages as "a0 b1": each body followed by its number of earlier deliveries.
  template <class Message>
  static std::string FormatDeliveries(const std::vector<Message>& messages) {
    std::string text;
    for (const DecodedMessage& message : messages)
      StrAppend(text, text.empty() ? "" : " ", message.body, message.reconsume_times);
    return text;
  }
  std::string PopAsText(const PopArguments& arguments = {}) { return FormatDeliveries(Pop(arguments)); }
  using Pending = std::shared_ptr<std::optional<Command>>;
  Pending CallAsync(Command request) {
    Pending pending = caller_->CallAsync(std::move(request), seconds(60), leader_);
    Run(milliseconds(20));
    return pending;
  }
  Pending StartLongPoll(PopArguments arguments = {}) {
    arguments.wait = seconds(30);
    return CallAsync(PopRequest(arguments));
  }
  static std::string ResultOf(const Pending& pending) {
    return *pending ? FormatDeliveries(DecodePopped(**pending)) : "pending";
  }
  // Makes the caller a member of group G with this tag filter.
  void JoinWithFilter(const std::string& topic, const std::string& expression) {
    proto::HeartbeatData heartbeat{.client_id = "member"};
    proto::ConsumerData& consumer = heartbeat.consumer_data_set.emplace_back();
    consumer.group_name = "G";
    consumer.subscription_data_set.push_back(
        BuildSubscription(topic, expression, kExpressionTypeTag).value());
    ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kHeartBeat, proto::EncodeBody(heartbeat)).code,
              ResponseCode::kSuccess);
  }
  void CrashAndStart() {
    Crash();
    Start(Options());
  }
  void ResetTo(int64_t offset) {
    proto::ResetOffsetRequestHeader header;
    header.topic = "T";
    header.group = "G";
    header.queue_id = 0;
    header.offset = offset;
    ASSERT_EQ(caller_->Call(RequestCode::kInvokeBrokerToResetOffset, header).code, ResponseCode::kSuccess);
    Run(milliseconds(50));
  }
  int64_t JournalRecords() { return MaxOffsetAt(leader_, 0, std::string(names::kPopJournalTopic)); }

  // Deletes the log segments that hold all messages sent to T so far.
  void ExpireLog() {
    for (int i = 0; i < 8; ++i) SendAt(leader_, {.topic = "Other", .body = std::string(16'000, 'x')});
    broker_host_.skew += hours(2);
    ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kDeleteExpiredCommitlog).code, ResponseCode::kSuccess);
    ASSERT_TRUE(Eventually([&] { return Pull({.group = "other"}).code == ResponseCode::kPullOffsetMoved; }));
  }
};

}  // namespace orbitmq::broker
