// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "client/producer/producer_core.h"
#include "client/push/push_consumer_core.h"
#include "test/broker/broker_fixture.h"
#include "test/broker/namesrv_process.h"

namespace orbitmq::client {

// Runs clients against the real NameServer and broker in virtual time. Topic T has one queue.
class ServedClientTest : public broker::BrokerFixture {
 protected:
  static constexpr char kClientIp[] = "10.0.9.1";
  static constexpr char kNamesrv[] = "10.0.0.9:9876";
  template <class T>
  using ResultSlot = std::shared_ptr<std::optional<Result<T>>>;

  static broker::BrokerOptions BrokerConfig() {
    broker::BrokerOptions options = Options();
    options.namesrv_addr = kNamesrv;
    options.trace_topic_enable = true;
    return options;
  }
  void StartBroker(broker::BrokerOptions options = BrokerConfig()) {
    Start(std::move(options));
    CreateTopic("T", 1);
    Run(std::chrono::seconds(2));
  }
  // Not in the destructor, because clients use members of derived fixtures until they shut down.
  void TearDown() override {
    network_.RemoveAllFaults();
    for (const auto& cleanup : std::exchange(cleanups_, {})) cleanup();
    Run(Millis(50));
    loop_->Stop();
    Stop();
  }

  static ClientOptions Client() {
    ClientOptions options;
    options.namesrv_addr = kNamesrv;
    return options;
  }
  static ProducerOptions ProducerConfig(std::string group, ClientOptions client = Client()) {
    ProducerOptions options;
    options.client = std::move(client);
    options.group = std::move(group);
    return options;
  }
  template <class ConsumerOptions = PushConsumerOptions>
  static ConsumerOptions ConsumerConfig(ClientOptions client = Client()) {
    ConsumerOptions options;
    options.client = std::move(client);
    options.group = "readers";
    options.subscriptions = {{"T", "*"}};
    options.consume_from = ConsumeFrom::kFirstOffset;
    return options;
  }
  // Starts a client that lives until the end of the test.
  template <class Core, class... Arguments>
  Core& StartClient(Arguments... arguments) {
    const std::shared_ptr<Core> core = Core::Start(runtime_, std::move(arguments)...).value();
    cleanups_.push_back([this, core] { (void)ShutdownClient(*core); });
    return *core;
  }
  template <class Core>
  Status ShutdownClient(Core& core, Duration drain = std::chrono::seconds(1)) {
    return Await<Done>([&](auto done) { core.Shutdown(drain, done); }).status();
  }

  // Calls `begin` with a callback and returns the slot in which the callback stores its result.
  template <class T, class Begin>
  static ResultSlot<T> StartCall(Begin begin) {
    auto slot = std::make_shared<std::optional<Result<T>>>();
    begin([slot](Result<T> result) {
      EXPECT_FALSE(slot->has_value()) << "the callback ran twice";
      *slot = std::move(result);
    });
    return slot;
  }
  template <class T>
  Result<T> WaitForResult(const ResultSlot<T>& slot) {
    if (RunUntil([&] { return slot->has_value(); })) return **slot;
    return Status(StatusCode::kInternal, "the call never completed");
  }
  template <class T, class Begin>
  Result<T> Await(Begin begin) {
    return WaitForResult<T>(StartCall<T>(begin));
  }
  bool RunUntil(const std::function<bool()>& reached) {
    return reached() || scheduler_.RunUntil(scheduler_.now() + std::chrono::seconds(60), reached);
  }

  static Message NewMessage(std::string body, std::string topic = "T") {
    Message message;
    message.topic = std::move(topic);
    message.body = std::move(body);
    return message;
  }
  Result<SendResult> Produce(ProducerCore& producer, const Message& message) {
    return Await<SendResult>([&](auto done) { producer.SendAsync(Message(message), {}, done); });
  }

  broker::NamesrvProcess namesrv_{scheduler_, network_, log_, "10.0.0.9"};
  sim::SimHost client_host_{"sdk", kClientIp, 5, {}};
  sim::SimEnv env_{scheduler_, network_, client_host_, log_};
  std::unique_ptr<Executor> loop_ = env_.NewExecutor({"loop", ExecutorKind::kIo});
  std::shared_ptr<ClientRuntime> runtime_ = std::make_shared<ClientRuntime>(env_, *loop_);
  std::vector<std::function<void()>> cleanups_;
};

}  // namespace orbitmq::client
