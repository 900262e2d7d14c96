// SPDX-License-Identifier: Apache-2.0
// Starts clients that only static destructors stop. It is part of a program, or a DLL of its own.
#include <windows.h>

#include <atomic>
#include <cstdlib>
#include <optional>
#include <span>
#include <string>

#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"

namespace {

std::atomic<bool> received = false;
std::optional<orbitmq::PushConsumer> consumer;

// No thread can start while a plugin is being loaded, so this must fail instead of hanging.
const bool kStartInLoaderFailed =
    std::getenv("START_IN_LOADER") != nullptr &&
    orbitmq::Producer::Start({.client = {.namesrv_addr = "127.0.0.1:1"}, .group = "g"}).status().code() ==
        orbitmq::StatusCode::kResourceExhausted;

}  // namespace

// Returns once the listener has been called, with sends in progress.
extern "C" __declspec(dllexport) void StartClients(const char* namesrv, bool listener_blocks) {
  if (std::getenv("START_IN_LOADER") != nullptr) std::exit(kStartInLoaderFailed ? 0 : 5);
  const orbitmq::ClientOptions client{.namesrv_addr = namesrv};
  const std::string name = "exit" + std::to_string(GetTickCount64());
  static auto producer =
      orbitmq::Producer::Start({.client = client, .group = name, .send_timeout = orbitmq::Millis(60'000)})
          .value();
  producer.Send({.topic = name, .body = "first"}).value();
  orbitmq::PushConsumerOptions options{.client = client, .group = name, .subscriptions = {{name}}};
  options.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  options.shutdown_drain = orbitmq::Millis(200);
  const auto listener = [listener_blocks](std::span<const orbitmq::ReceivedMessage>,
                                          orbitmq::ConsumeContext&) {
    received = true;
    received.notify_all();
    if (listener_blocks) Sleep(INFINITE);
    return orbitmq::ConsumeResult::kSuccess;
  };
  consumer = orbitmq::PushConsumer::Start(options, listener).value();
  received.wait(false);
  for (int i = 0; i < 1000; ++i) producer.SendAsync({.topic = name, .body = "more"}, {}, [](const auto&) {});
}
