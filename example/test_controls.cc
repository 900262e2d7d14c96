// SPDX-License-Identifier: Apache-2.0
// Tests a listener without a broker, a rejected send, and a 30-minute timer, with GoogleTest.
#include <chrono>
#include <span>

#include <gtest/gtest.h>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/simple_consumer.h"
#include "orbitmq/test_message.h"
#include "orbitmq/testing.h"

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

class RemindersTest : public testing::Test {
 protected:
  orbitmq::TestBroker broker_ = orbitmq::TestBroker::Start({.topics = {{"Reminders"}}}).value();
  orbitmq::ClientOptions client_{.namesrv_addr = broker_.namesrv_addr()};
  orbitmq::Producer producer_ = orbitmq::Producer::Start({.client = client_, .group = "billing"}).value();
  orbitmq::Message reminder_{.topic = "Reminders", .body = "order 7"};
};

TEST_F(RemindersTest, Send_RejectedOnce_FailsOnce) {
  ASSERT_TRUE(broker_.FailNextSends(1, orbitmq::StatusCode::kPermissionDenied).ok());
  EXPECT_FALSE(producer_.Send(reminder_).ok());
  EXPECT_TRUE(producer_.Send(reminder_).ok());
}

TEST_F(RemindersTest, Reminder_ArrivesAfter30Minutes) {
  const orbitmq::SimpleConsumerOptions options{
      .client = client_, .group = "mailers", .subscriptions = {{"Reminders"}}};
  orbitmq::SimpleConsumer consumer = orbitmq::SimpleConsumer::Start(options).value();
  reminder_.deliver_after = std::chrono::minutes(30);
  ASSERT_TRUE(producer_.Send(reminder_).ok());
  ASSERT_TRUE(broker_.AdvanceClock(std::chrono::minutes(30)).ok());
  EXPECT_EQ(consumer.Receive().value().at(0).body(), "order 7");
}
