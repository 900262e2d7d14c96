// SPDX-License-Identifier: Apache-2.0
#pragma once

// Makes the SDK's asynchronous calls awaitable. This header is optional and needs no runtime: it works with
// any coroutine type that accepts standard awaiters.
//
//     const SendOutcome sent = co_await orbitmq::co::Send(producer, std::move(message));
//
// A call starts when it is awaited, and the coroutine resumes where the call's callback would run: on the
// client's callback thread or on ClientOptions::callback_executor. If the result is available before the
// coroutine has suspended, the coroutine continues on its current thread. The client must stay alive until
// the call has started, and a suspended coroutine must not be destroyed. To cancel the calls of a client,
// shut it down.
//
// GCC 12 destroys a braced temporary in a `co_await` expression incorrectly, which corrupts the heap. Declare
// a Message, MessageQueue or SendOptions as a variable first. For the same reason, SendOptions has no default
// argument here.

#include <atomic>
#include <coroutine>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "orbitmq/function.h"
#include "orbitmq/producer.h"
#include "orbitmq/pull_consumer.h"
#include "orbitmq/simple_consumer.h"
#include "orbitmq/transaction_producer.h"

namespace orbitmq::co {

// An asynchronous call whose result has type T. Await it once.
template <class T>
class [[nodiscard]] Awaitable final {
 public:
  // `start` must begin the call and arrange for its argument to be called exactly once with the result.
  explicit Awaitable(Function<void(Function<void(T)>)> start) : start_(std::move(start)) {}

  // Move constructor. Must not be used after the call has started.
  Awaitable(Awaitable&& other) noexcept : start_(std::move(other.start_)) {}

  // Called by the compiler.
  bool await_ready() const noexcept { return false; }

  // Called by the compiler. Starts the call.
  bool await_suspend(std::coroutine_handle<> coroutine) {
    // The callback races with the rest of this function. Whichever finishes last continues the coroutine.
    start_([this, coroutine](T result) {
      result_.emplace(std::move(result));
      if (rendezvous_.exchange(true)) coroutine.resume();
    });
    return !rendezvous_.exchange(true);
  }

  // Called by the compiler. Returns the result.
  T await_resume() { return *std::move(result_); }

 private:
  Function<void(Function<void(T)>)> start_;
  std::optional<T> result_;
  std::atomic<bool> rendezvous_{false};
};

// Implementation detail. Stores the arguments of `method` until the call is awaited.
template <class T, class Client, class Method, class... Arguments>
Awaitable<T> MakeAwaitable(Client& client, Method method, Arguments... arguments) {
  return Awaitable<T>([&client, method, ... stored = std::move(arguments)](Function<void(T)> done) mutable {
    (client.*method)(std::move(stored)..., std::move(done));
  });
}

// Awaits Producer::SendAsync().
inline Awaitable<SendOutcome> Send(Producer& producer, Message message, const SendOptions& options) {
  return MakeAwaitable<SendOutcome>(producer, &Producer::SendAsync, std::move(message), options);
}

// Same, with default options.
inline Awaitable<SendOutcome> Send(Producer& producer, Message message) {
  return Send(producer, std::move(message), SendOptions());
}

// Awaits Producer::SendBatchAsync().
inline Awaitable<SendOutcome> SendBatch(Producer& producer, std::vector<Message> messages,
                                        const SendOptions& options) {
  return MakeAwaitable<SendOutcome>(producer, &Producer::SendBatchAsync, std::move(messages), options);
}

// Same, with default options.
inline Awaitable<SendOutcome> SendBatch(Producer& producer, std::vector<Message> messages) {
  return SendBatch(producer, std::move(messages), SendOptions());
}

// Awaits Producer::RequestAsync().
inline Awaitable<Result<ReceivedMessage>> Request(Producer& producer, Message message,
                                                  const SendOptions& options) {
  return MakeAwaitable<Result<ReceivedMessage>>(producer, &Producer::RequestAsync, std::move(message),
                                                options);
}

// Same, with default options.
inline Awaitable<Result<ReceivedMessage>> Request(Producer& producer, Message message) {
  return Request(producer, std::move(message), SendOptions());
}

// Awaits Producer::ReplyAsync().
inline Awaitable<SendOutcome> Reply(Producer& producer, const ReceivedMessage& request, Message reply) {
  return MakeAwaitable<SendOutcome>(producer, &Producer::ReplyAsync, request, std::move(reply));
}

// Awaits Producer::FlushAsync().
inline Awaitable<Status> Flush(Producer& producer, Millis timeout) {
  return MakeAwaitable<Status>(producer, &Producer::FlushAsync, timeout);
}

// Awaits TransactionProducer::BeginAsync().
inline Awaitable<Result<Transaction>> Begin(TransactionProducer& producer, Message message,
                                            const SendOptions& options) {
  return MakeAwaitable<Result<Transaction>>(producer, &TransactionProducer::BeginAsync, std::move(message),
                                            options);
}

// Same, with default options.
inline Awaitable<Result<Transaction>> Begin(TransactionProducer& producer, Message message) {
  return Begin(producer, std::move(message), SendOptions());
}

// Awaits Transaction::CommitAsync().
inline Awaitable<Status> Commit(Transaction& transaction) {
  return MakeAwaitable<Status>(transaction, &Transaction::CommitAsync);
}

// Awaits Transaction::RollbackAsync().
inline Awaitable<Status> Rollback(Transaction& transaction) {
  return MakeAwaitable<Status>(transaction, &Transaction::RollbackAsync);
}

// Awaits PullConsumer::PollAsync().
inline Awaitable<Result<PollResult>> Poll(PullConsumer& consumer, Millis timeout, size_t messages_max = 32) {
  return MakeAwaitable<Result<PollResult>>(consumer, &PullConsumer::PollAsync, timeout, messages_max);
}

// Awaits PullConsumer::SeekAsync().
inline Awaitable<Status> Seek(PullConsumer& consumer, const MessageQueue& queue, int64_t offset) {
  return MakeAwaitable<Status>(consumer, &PullConsumer::SeekAsync, queue, offset);
}

// Awaits PullConsumer::SeekToBeginAsync().
inline Awaitable<Status> SeekToBegin(PullConsumer& consumer, const MessageQueue& queue) {
  return MakeAwaitable<Status>(consumer, &PullConsumer::SeekToBeginAsync, queue);
}

// Awaits PullConsumer::SeekToEndAsync().
inline Awaitable<Status> SeekToEnd(PullConsumer& consumer, const MessageQueue& queue) {
  return MakeAwaitable<Status>(consumer, &PullConsumer::SeekToEndAsync, queue);
}

// Awaits PullConsumer::SeekToTimeAsync().
inline Awaitable<Status> SeekToTime(PullConsumer& consumer, const MessageQueue& queue, Timestamp time) {
  return MakeAwaitable<Status>(consumer, &PullConsumer::SeekToTimeAsync, queue, time);
}

// Awaits PullConsumer::PositionAsync().
inline Awaitable<Result<int64_t>> Position(PullConsumer& consumer, const MessageQueue& queue) {
  return MakeAwaitable<Result<int64_t>>(consumer, &PullConsumer::PositionAsync, queue);
}

// Awaits PullConsumer::CommitAsync() for all messages that have been polled.
inline Awaitable<Status> Commit(PullConsumer& consumer) {
  return Awaitable<Status>([&consumer](StatusCallback done) { consumer.CommitAsync(std::move(done)); });
}

// Awaits PullConsumer::CommitAsync() for `message` and the earlier messages of its queue.
inline Awaitable<Status> Commit(PullConsumer& consumer, const ReceivedMessage& message) {
  return Awaitable<Status>(
      [&consumer, message](StatusCallback done) { consumer.CommitAsync(message, std::move(done)); });
}

// Awaits PullConsumer::CommitAsync() for the given offsets.
inline Awaitable<Status> Commit(PullConsumer& consumer, const std::map<MessageQueue, int64_t>& offsets) {
  return Awaitable<Status>(
      [&consumer, offsets](StatusCallback done) { consumer.CommitAsync(offsets, std::move(done)); });
}

// Awaits SimpleConsumer::ReceiveAsync().
inline Awaitable<Result<std::vector<ReceivedMessage>>> Receive(SimpleConsumer& consumer,
                                                               const ReceiveOptions& options = {}) {
  return MakeAwaitable<Result<std::vector<ReceivedMessage>>>(consumer, &SimpleConsumer::ReceiveAsync,
                                                             options);
}

// Awaits SimpleConsumer::AckAsync().
inline Awaitable<Status> Ack(SimpleConsumer& consumer, const std::vector<ReceivedMessage>& messages) {
  return Awaitable<Status>(
      [&consumer, messages](StatusCallback done) { consumer.AckAsync(messages, std::move(done)); });
}

// Awaits SimpleConsumer::AckAsync() for one message.
inline Awaitable<Status> Ack(SimpleConsumer& consumer, const ReceivedMessage& message) {
  return Ack(consumer, std::vector<ReceivedMessage>{message});
}

// Awaits SimpleConsumer::ChangeInvisibleTimeAsync().
inline Awaitable<Result<ReceivedMessage>> ChangeInvisibleTime(SimpleConsumer& consumer,
                                                              const ReceivedMessage& message,
                                                              Millis invisible_time) {
  return MakeAwaitable<Result<ReceivedMessage>>(consumer, &SimpleConsumer::ChangeInvisibleTimeAsync, message,
                                                invisible_time);
}

}  // namespace orbitmq::co
