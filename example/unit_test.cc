// SPDX-License-Identifier: Apache-2.0
// Tests application code against a real broker with GoogleTest, including outages and delays, and a
// listener without a broker.
#include <chrono>
#include <future>
#include <span>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/simple_consumer.h"
#include "orbitmq/test_message.h"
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
  // Schedules a reminder to pay, which is delivered after 30 minutes.
  bool Remind(const std::string& order) {
    const orbitmq::Message message{
        .topic = "Invoices", .body = "reminder for " + order, .deliver_after = std::chrono::minutes(30)};
    return producer_.Send(message).ok();
  }

 private:
  orbitmq::Producer producer_;
};

// The listener under test.
static orbitmq::ConsumeResult PrintInvoices(std::span<const orbitmq::ReceivedMessage> messages,
                                            orbitmq::ConsumeContext& context) {
  for (const orbitmq::ReceivedMessage& message : messages) {
    if (!message.Property("printer")) context.SendBack(message, "no printer");
  }
  return orbitmq::ConsumeResult::kSuccess;
}

TEST(PrintInvoicesTest, Message_WithoutPrinter_IsSentBack) {
  const orbitmq::ReceivedMessage message =
      orbitmq::MakeTestMessage({.topic = "Invoices", .body = "invoice 7", .queue_offset = 41}).value();
  orbitmq::ConsumeContext context{.queue = message.queue()};
  EXPECT_EQ(PrintInvoices({&message, 1}, context), orbitmq::ConsumeResult::kSuccess);
  EXPECT_EQ(context.failure_reasons[41], "no printer");
}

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

TEST_F(InvoicesTest, Write_RejectedOnce_FailsOnce) {
  Invoices invoices = NewInvoices(orbitmq::Millis(3000));
  ASSERT_TRUE(broker_.FailNextSends(1, orbitmq::StatusCode::kPermissionDenied).ok());
  EXPECT_FALSE(invoices.Write("order 9"));
  EXPECT_TRUE(invoices.Write("order 9"));
}

TEST_F(InvoicesTest, Remind_ArrivesAfter30Minutes) {
  orbitmq::SimpleConsumerOptions options;
  options.client.namesrv_addr = broker_.namesrv_addr();
  options.group = "printers";
  options.subscriptions = {{"Invoices"}};
  orbitmq::SimpleConsumer consumer = orbitmq::SimpleConsumer::Start(options).value();
  ASSERT_TRUE(NewInvoices(orbitmq::Millis(3000)).Remind("order 7"));
  ASSERT_TRUE(broker_.AdvanceClock(std::chrono::minutes(30)).ok());
  EXPECT_EQ(consumer.Receive().value().at(0).body(), "reminder for order 7");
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
