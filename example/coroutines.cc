// SPDX-License-Identifier: Apache-2.0
// Uses `co_await` on a transaction, a receive and an acknowledgement, so that no thread waits for the broker.
#include <coroutine>
#include <cstdio>
#include <exception>
#include <future>
#include <string>
#include <utility>

#include "orbitmq/awaitable.h"

// A minimal eager, detached coroutine type. Coroutine libraries provide more complete ones.
struct Task {
  struct promise_type {
    Task get_return_object() { return {}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
};

// The coroutine resumes on the callback thread of the client that it has awaited.
Task Welcome(orbitmq::TransactionProducer& producer, orbitmq::SimpleConsumer& consumer,
             std::promise<orbitmq::Status> done) {
  const orbitmq::Message message{.topic = "Notifications", .body = "welcome, Ada"};
  auto transaction = co_await orbitmq::co::Begin(producer, message);
  if (!transaction.ok()) co_return done.set_value(transaction.status());
  // A real service would commit its database transaction here.
  const orbitmq::Status committed = co_await orbitmq::co::Commit(*transaction);
  if (!committed.ok()) co_return done.set_value(committed);

  const auto received = co_await orbitmq::co::Receive(consumer);
  if (!received.ok()) co_return done.set_value(received.status());
  for (const auto& one : *received) std::printf("delivered: %s\n", std::string(one.body()).c_str());
  done.set_value(co_await orbitmq::co::Ack(consumer, *received));
}

int main(int argc, char** argv) {
  const orbitmq::ClientOptions client{.namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876"};
  // A real checker would look for the transaction in the database.
  const auto checker = [](const orbitmq::ReceivedMessage&) { return orbitmq::TransactionState::kUnknown; };
  auto producer =
      orbitmq::TransactionProducer::Start({.client = client, .group = "notifiers"}, checker).value();
  auto consumer = orbitmq::SimpleConsumer::Start(
                      {.client = client, .group = "phones", .subscriptions = {{"Notifications"}}})
                      .value();

  std::promise<orbitmq::Status> done;
  std::future<orbitmq::Status> outcome = done.get_future();
  Welcome(producer, consumer, std::move(done));
  const orbitmq::Status status = outcome.get();
  if (!status.ok()) std::fprintf(stderr, "%s\n", status.ToString().c_str());
  return status.ok() ? 0 : 1;
}
