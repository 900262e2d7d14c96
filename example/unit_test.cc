// SPDX-License-Identifier: Apache-2.0
// Tests application code against a real broker with GoogleTest, including broker outages.
#include <chrono>
#include <future>
#include <span>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/testing.h"

// The class under test. In a real project it would be in its own files.
class Invoices {
 public:
  explicit Invoices(orbitmq::Producer producer) : producer_(std::move(producer)) {}
  // Returns false if the invoice was not sent, in which case the caller keeps the order open.
  bool Write(const std::string& order) {
    orbitmq::Message message;
    message.topic = "Invoices";
    message.body = "invoice for " + order;
    return producer_.Send(std::move(message)).ok();
  }

 private:
  orbitmq::Producer producer_;
};

// Each test gets its own broker, which starts in about 50 ms and stops when the test ends.
class InvoicesTest : public testing::Test {
 protected:
  Invoices NewInvoices(orbitmq::Millis timeout) const {
    orbitmq::ProducerOptions options;
    options.client.namesrv_addr = broker_.namesrv_addr();
    options.group = "invoices";
    options.send_timeout = timeout;
    return Invoices(orbitmq::Producer::Start(options).value());
  }
  // If startup fails, value() throws and GoogleTest prints the reason.
  orbitmq::TestBroker broker_ = orbitmq::TestBroker::Start({.topics = {{"Invoices"}}}).value();
};

TEST_F(InvoicesTest, Write_ReachesConsumers) {
  std::promise<std::string> first;
  orbitmq::PushConsumerOptions options;
  options.client.namesrv_addr = broker_.namesrv_addr();
  options.group = "printers";
  options.subscriptions = {{"Invoices"}};
  auto consumer = orbitmq::PushConsumer::Start(
      options, [&first](std::span<const orbitmq::ReceivedMessage> messages, orbitmq::ConsumeContext&) {
        first.set_value(std::string(messages.front().body()));
        return orbitmq::ConsumeResult::kSuccess;
      });
  ASSERT_TRUE(consumer.ok()) << consumer.status().ToString();
  EXPECT_TRUE(NewInvoices(orbitmq::Millis(3000)).Write("order 7"));
  auto received = first.get_future();
  ASSERT_EQ(received.wait_for(std::chrono::seconds(10)), std::future_status::ready) << broker_.output();
  EXPECT_EQ(received.get(), "invoice for order 7");
}

TEST_F(InvoicesTest, Write_WithoutBroker_Fails) {
  Invoices invoices = NewInvoices(orbitmq::Millis(100));
  ASSERT_TRUE(broker_.Kill().ok());
  EXPECT_FALSE(invoices.Write("order 8"));
  ASSERT_TRUE(broker_.Restart().ok());
  EXPECT_TRUE(NewInvoices(orbitmq::Millis(3000)).Write("order 8"));
}

TEST(ChatsTest, Send_ToALiteTopic_IsAccepted) {
  orbitmq::TestBroker broker = orbitmq::TestBroker::Start().value();
  ASSERT_TRUE(broker.SetUpLiteTopics("Chats", "chat-servers").ok());
  orbitmq::ProducerOptions options;
  options.client.namesrv_addr = broker.namesrv_addr();
  options.group = "chat-users";
  const orbitmq::Message message{.topic = "Chats", .body = "hello", .lite_topic = "chat-1"};
  EXPECT_TRUE(orbitmq::Producer::Start(options).value().Send(message).ok());
}
