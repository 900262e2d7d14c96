// SPDX-License-Identifier: Apache-2.0
#include <future>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "test/interop/sdk_command.h"

namespace orbitmq::interop {
namespace {

constexpr std::chrono::minutes kUntilStopped(10);

Status Request(Command& command, Producer& producer) {
  Message message;
  message.topic = command.Text("topic");
  message.body = command.Text("size");
  const auto promise = std::make_shared<std::promise<Result<ReceivedMessage>>>();
  auto future = promise->get_future();
  if (command.Text("mode") == "async") {
    producer.RequestAsync(message, {}, [promise](const auto& got) { promise->set_value(got); });
  } else {
    promise->set_value(producer.Request(message));
  }
  const Result<ReceivedMessage> reply = future.get();
  if (!reply.ok()) return reply.status();
  command.Print("reply", {{"body", std::string(reply->body())}});
  command.WaitStopped(kUntilStopped);
  return {};
}

Status Respond(Command& command, Producer& producer) {
  PushConsumerOptions options;
  options.client = command.Client("responder");
  options.group = command.Text("group");
  options.subscriptions = {{command.Text("topic")}};
  options.consume_from = ConsumeFrom::kFirstOffset;
  const auto listener = [&](std::span<const ReceivedMessage> requests, ConsumeContext&) {
    Message reply;
    reply.body.assign(std::stoul(std::string(requests.front().body())), 'r');
    const Status sent = producer.Reply(requests.front(), std::move(reply)).status();
    command.Print(sent.ok() ? "replied" : "failed", {{"text", sent.ToString()}});
    return ConsumeResult::kSuccess;
  };
  const Result<PushConsumer> consumer = PushConsumer::Start(std::move(options), listener);
  if (consumer.ok()) command.WaitStopped(kUntilStopped);
  return consumer.status();
}

}  // namespace

void RequestOrRespond(Command& command) {
  ProducerOptions options;
  options.client = command.Client(command.name());
  options.group = command.Text("group");
  options.send_timeout = Millis(40000);
  options.compression = BodyCompression::kZlib;
  Result<Producer> producer = Producer::Start(std::move(options));
  if (!producer.ok()) return command.Fail(producer.status().ToString());
  const Status status =
      command.name() == "request" ? Request(command, *producer) : Respond(command, *producer);
  if (!status.ok()) return command.Fail(status.ToString());
  command.Print("done", {});
}

}  // namespace orbitmq::interop
