// SPDX-License-Identifier: Apache-2.0
// Push consumers against the real broker, in virtual time.
#pragma once

#include <functional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"
#include "test/sim/order_cluster.h"

namespace orbitmq::sim {

using proto::RequestCode;
using std::chrono::seconds;
using Calls = std::vector<std::string>;
using Messages = std::span<const ReceivedMessage>;

// The topic has one queue. With two members, it is assigned to "a".
class OrderedTest : public testing::Test {
 protected:
  void TearDown() override { EXPECT_EQ(cluster_.world().history.findings.texts(), Calls()); }

  // Each listener call is recorded as the member's name and the offsets, with one ' per earlier attempt.
  ConsumerNode& Member(const std::string& name) {
    return cluster_.AddMember(options_, [this, name](Messages messages, ConsumeContext& context) {
      std::string call = name;
      for (const ReceivedMessage& message : messages) {
        StrAppend(call, message.queue_offset(),
                  std::string(static_cast<size_t>(message.reconsume_times()), '\''));
      }
      calls_.push_back(call);
      return succeeds_(call, context) ? ConsumeResult::kSuccess : ConsumeResult::kReconsumeLater;
    });
  }
  ConsumerNode& Started(const std::string& name) {
    ConsumerNode& member = Member(name);
    member.Start();
    return member;
  }
  void Send(int count) {
    for (int i = 0; i < count; ++i) cluster_.Send(0);
  }
  Calls CallsWithin(int second_count) {
    cluster_.RunFor(seconds(second_count));
    return std::exchange(calls_, {});
  }
  void Fails(std::set<std::string> calls) {
    succeeds_ = [failing = std::move(calls)](const std::string& call, ConsumeContext&) {
      return !failing.contains(call);
    };
  }
  void During(std::string which, std::function<void(ConsumeContext&)> act) {
    succeeds_ = [which, act](const std::string& call, ConsumeContext& context) {
      if (call == which) act(context);
      return true;
    };
  }
  template <class Header>
  proto::Command CallMaster(int32_t code, const Header& header, std::string body = {}) {
    proto::Command request = proto::MakeRequest(code, header);
    request.body.emplace_back(std::move(body));
    return cluster_.Call(cluster_.master().address(), std::move(request)).value();
  }
  bool OtherClientGetsLock() {
    const proto::LockBatchRequestBody body{
        .client_id = "other-client", .consumer_group = "G", .mq_set = {queue_}};
    const auto reply =
        CallMaster(RequestCode::kLockBatchMq, proto::LockBatchMqRequestHeader{}, proto::EncodeBody(body));
    return !proto::DecodeBody<proto::LockBatchResponseBody>(reply.JoinedBody().view())
                ->lock_ok_mq_set.empty();
  }
  int64_t DeadLetterCount() {
    const auto reply =
        CallMaster(RequestCode::kGetMaxOffset, proto::GetMaxOffsetRequestHeader{.topic = "%DLQ%G"});
    return proto::DecodeHeader<proto::GetMaxOffsetResponseHeader>(reply.ext)->offset;
  }
  bool Logged(std::string_view text) { return cluster_.world().log.Has(text); }

  const MessageQueue queue_{"T", "b0", 0};
  Calls calls_;
  std::function<bool(const std::string&, ConsumeContext&)> succeeds_ = [](auto&, auto&) { return true; };
  OrderCluster cluster_{1, 1};
  PushConsumerOptions options_ = cluster_.MemberOptions();
};

}  // namespace orbitmq::sim
