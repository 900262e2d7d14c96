// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/messages/transaction_bodies.h"
#include "test/broker/transaction/half_message.h"

namespace orbitmq::broker {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

class TransactionsTest : public BrokerFixture {
 protected:
  HalfMessage SendHalf(const std::string& key, const std::string& extra = {}) {
    SendArguments send = HalfArguments(key, extra);
    send.queue_id = 1;
    const Command reply = Send(send);
    const auto header = proto::DecodeHeader<proto::SendMessageResponseHeader>(reply);
    EXPECT_TRUE(header.ok() && header->queue_id == 1) << "the queue that the producer chose";
    return HalfMessageOf(key, reply);
  }
  Command EndTransaction(const HalfMessage& half, int32_t outcome) {
    return caller_->Call(RequestCode::kEndTransaction, EndHeader(half, outcome));
  }
  // Registers a producer of group P, valid at least until its next heartbeat is due. Returns the transaction
  // checks that it receives.
  std::shared_ptr<std::vector<Command>> RegisterProducer(Caller& producer) {
    auto checks = producer.RecordRequests(RequestCode::kCheckTransactionState, std::nullopt);
    SendHeartbeat(producer);
    return checks;
  }
  void SendHeartbeat(Caller& producer) {
    EXPECT_EQ(producer.Call(ProducerHeartbeat()).code, ResponseCode::kSuccess);
  }
  // Runs for `time` while heartbeats keep the producer registered.
  void RunWithHeartbeats(Caller& producer, Duration time) {
    for (; time > Duration{}; time -= seconds(30)) {
      Run(std::min<Duration>(time, seconds(30)));
      SendHeartbeat(producer);
    }
  }
  proto::OpenTransactionList ListOpenTransactions() {
    return BodyOf<proto::OpenTransactionList>(caller_->CallWithoutHeader(RequestCode::kGetOpenTransactions));
  }
  std::vector<std::string> Bodies(const std::string& topic, int32_t queue_id = 1) {
    std::vector<std::string> bodies;
    for (const DecodedMessage& message : PullAll(topic, queue_id)) bodies.push_back(message.body);
    return bodies;
  }
  using Texts = std::vector<std::string>;
};

}  // namespace orbitmq::broker
