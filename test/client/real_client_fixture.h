// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/transaction_producer.h"
#include "remoting/transport/real_env.h"
#include "test/client/fake_broker.h"
#include "test/common/event_count.h"

namespace orbitmq::client {

// Runs the public classes over real threads and sockets against a fake broker with topic T.
class RealClientTest : public testing::Test {
 protected:
  RealClientTest() : env_(net::NewRealEnv(NullLogger())) {
    fake_ = std::make_unique<FakeBroker>(*env_, Endpoint{"127.0.0.1", 0}, "a");
    fake_->SetRoute("T", {fake_.get()}, 4);
  }
  // Scripts capture locals of the test body, which are already destroyed.
  ~RealClientTest() override { fake_->ClearOverrides(); }

  Producer Start(ProducerOptions options = {}) {
    options.client.namesrv_addr = fake_->address().ToString();
    options.group = "p";
    return Producer::Start(options).value();
  }
  TransactionProducer StartTransactions(TransactionChecker checker, ProducerOptions options = {},
                                        TransactionOptions transaction_options = {}) {
    options.client.namesrv_addr = fake_->address().ToString();
    options.group = "t";
    return TransactionProducer::Start(options, std::move(checker), transaction_options).value();
  }
  // Sends a check for a transaction that another process has left open.
  void SendCheckTo(TransactionProducer& producer) {
    EXPECT_TRUE(producer.Begin(NewMessage("connects")).value().Rollback().ok());
    const MessageQueue queue{"Orphans", "a", 0};
    fake_->Store(queue, "x", "PGROUP\x01t\x02UNIQ_KEY\x01orphan\x02");
    fake_->SendTransactionCheck(queue, 0);
  }
  PushConsumerOptions ConsumerOptions() const {
    PushConsumerOptions options;
    options.client.namesrv_addr = fake_->address().ToString();
    options.group = "g";
    options.subscriptions = {{"T", "*"}};
    options.consume_from = ConsumeFrom::kFirstOffset;
    options.consume_threads = 4;
    return options;
  }
  PushConsumer Consume(MessageListener listener) {
    return PushConsumer::Start(ConsumerOptions(), std::move(listener)).value();
  }
  static Message NewMessage(std::string body) {
    Message message;
    message.topic = "T";
    message.body = std::move(body);
    return message;
  }
  std::unique_ptr<Env> env_;
  std::unique_ptr<FakeBroker> fake_;
};

}  // namespace orbitmq::client
