// SPDX-License-Identifier: Apache-2.0
#include "orbitmq/pull_consumer.h"

#include <utility>

#include "client/pull/pull_consumer_core.h"
#include "client/runtime/process_context.h"

namespace orbitmq {
using client::BlockingCall;

Result<PullConsumer> PullConsumer::Start(PullConsumerOptions options) {
  auto started = client::StartCore<client::PullConsumerCore>(std::move(options));
  if (!started.ok()) return started.status();
  return PullConsumer(std::move(started->context), std::move(started->core));
}

PullConsumer::PullConsumer(std::shared_ptr<client::ProcessContext> context,
                           std::shared_ptr<client::PullConsumerCore> core)
    : context_(std::move(context)), core_(std::move(core)) {}
PullConsumer::PullConsumer(PullConsumer&&) noexcept = default;

PullConsumer& PullConsumer::operator=(PullConsumer&& other) noexcept {
  client::AssignHandle(context_, core_, other.context_, other.core_);
  return *this;
}

PullConsumer::~PullConsumer() { client::DestroyHandle(std::move(context_), std::move(core_)); }

std::vector<MessageQueue> PullConsumer::Assignment() const {
  return client::ProcessContext::CheckUsable(context_).ok() ? core_->name_space().Strip(core_->Assignment())
                                                            : std::vector<MessageQueue>();
}
const std::string& PullConsumer::client_id() const { return client::ClientIdOf(core_); }

Status PullConsumer::Subscribe(const Subscription& subscription) {
  const Status usable = client::ProcessContext::CheckUsable(context_);
  return usable.ok() ? core_->Subscribe(subscription) : usable;
}

Status PullConsumer::Unsubscribe(const std::string& topic) {
  const Status usable = client::ProcessContext::CheckUsable(context_);
  return usable.ok() ? core_->Unsubscribe(topic) : usable;
}

Status PullConsumer::Pause(const std::vector<MessageQueue>& queues) {
  const Status usable = client::ProcessContext::CheckUsable(context_);
  return usable.ok() ? core_->Pause(core_->name_space().Qualify(queues)) : usable;
}

Status PullConsumer::Resume(const std::vector<MessageQueue>& queues) {
  const Status usable = client::ProcessContext::CheckUsable(context_);
  return usable.ok() ? core_->Resume(core_->name_space().Qualify(queues)) : usable;
}

Result<PollResult> PullConsumer::Poll(Millis timeout, size_t messages_max) {
  if (Status usable = client::ProcessContext::CheckMayBlock(context_); !usable.ok()) return usable;
  return core_->Poll(timeout, messages_max);
}

Status PullConsumer::Assign(const std::vector<MessageQueue>& queues,
                            const std::vector<Subscription>& filters) {
  const auto call = [&](auto done) {
    std::vector<Subscription> qualified;
    for (const Subscription& filter : filters)
      qualified.push_back(QualifySubscription(core_->name_space(), filter));
    core_->Assign(core_->name_space().Qualify(queues), qualified, std::move(done));
  };
  return BlockingCall<Done>(context_, call).status();
}

Status PullConsumer::Seek(const MessageQueue& queue, int64_t offset) {
  const auto call = [&](auto done) {
    core_->Seek(core_->name_space().Qualify(queue), offset, std::move(done));
  };
  return BlockingCall<Done>(context_, call).status();
}

Status PullConsumer::SeekToBegin(const MessageQueue& queue) {
  const auto call = [&](auto done) {
    core_->Seek(core_->name_space().Qualify(queue), client::QueueEdge::kBegin, std::move(done));
  };
  return BlockingCall<Done>(context_, call).status();
}

Status PullConsumer::SeekToEnd(const MessageQueue& queue) {
  const auto call = [&](auto done) {
    core_->Seek(core_->name_space().Qualify(queue), client::QueueEdge::kEnd, std::move(done));
  };
  return BlockingCall<Done>(context_, call).status();
}

Status PullConsumer::SeekToTime(const MessageQueue& queue, Timestamp time) {
  const auto call = [&](auto done) {
    core_->Seek(core_->name_space().Qualify(queue), WallTime(time), std::move(done));
  };
  return BlockingCall<Done>(context_, call).status();
}

Result<int64_t> PullConsumer::Position(const MessageQueue& queue) {
  const auto call = [&](auto done) { core_->Position(core_->name_space().Qualify(queue), std::move(done)); };
  return BlockingCall<int64_t>(context_, call);
}

Result<std::vector<MessageQueue>> PullConsumer::Queues(const std::string& topic) {
  const auto call = [&](auto done) { core_->Queues(core_->name_space().Qualify(topic), std::move(done)); };
  auto queues = BlockingCall<std::vector<MessageQueue>>(context_, call);
  return queues.ok() ? core_->name_space().Strip(*std::move(queues)) : queues;
}

Result<OffsetRange> PullConsumer::Offsets(const MessageQueue& queue) {
  const auto call = [&](auto done) { core_->Offsets(core_->name_space().Qualify(queue), std::move(done)); };
  return BlockingCall<OffsetRange>(context_, call);
}

Result<std::optional<int64_t>> PullConsumer::Committed(const MessageQueue& queue) {
  const auto call = [&](auto done) { core_->Committed(core_->name_space().Qualify(queue), std::move(done)); };
  return BlockingCall<std::optional<int64_t>>(context_, call);
}

Status PullConsumer::Commit() {
  const auto call = [&](auto done) { core_->CommitPositions(std::move(done)); };
  return BlockingCall<Done>(context_, call).status();
}

Status PullConsumer::Commit(const std::map<MessageQueue, int64_t>& offsets) {
  const auto call = [&](auto done) { core_->Commit(offsets, std::move(done)); };
  return BlockingCall<Done>(context_, call).status();
}

Status PullConsumer::Commit(const ReceivedMessage& message) {
  const auto call = [&](auto done) { core_->CommitMessage(message, std::move(done)); };
  return BlockingCall<Done>(context_, call).status();
}

void PullConsumer::PollAsync(Millis timeout, size_t messages_max, PollCallback callback) {
  const Status usable = client::ProcessContext::CheckUsable(context_);
  if (usable.ok()) return core_->PollAsync(timeout, messages_max, std::move(callback));
  if (callback) callback(usable);
}

void PullConsumer::SeekAsync(const MessageQueue& queue, int64_t offset, StatusCallback callback) {
  if (auto done = client::BeginAsyncCall(context_, core_, std::move(callback)))
    core_->Seek(core_->name_space().Qualify(queue), offset, std::move(done));
}

void PullConsumer::SeekToBeginAsync(const MessageQueue& queue, StatusCallback callback) {
  if (auto done = client::BeginAsyncCall(context_, core_, std::move(callback)))
    core_->Seek(core_->name_space().Qualify(queue), client::QueueEdge::kBegin, std::move(done));
}

void PullConsumer::SeekToEndAsync(const MessageQueue& queue, StatusCallback callback) {
  if (auto done = client::BeginAsyncCall(context_, core_, std::move(callback)))
    core_->Seek(core_->name_space().Qualify(queue), client::QueueEdge::kEnd, std::move(done));
}

void PullConsumer::SeekToTimeAsync(const MessageQueue& queue, Timestamp time, StatusCallback callback) {
  if (auto done = client::BeginAsyncCall(context_, core_, std::move(callback)))
    core_->Seek(core_->name_space().Qualify(queue), WallTime(time), std::move(done));
}

void PullConsumer::PositionAsync(const MessageQueue& queue, Function<void(Result<int64_t>)> callback) {
  if (auto done = client::BeginAsyncCall<int64_t>(context_, core_, std::move(callback)))
    core_->Position(core_->name_space().Qualify(queue), std::move(done));
}

void PullConsumer::CommitAsync(StatusCallback callback) {
  if (auto done = client::BeginAsyncCall(context_, core_, std::move(callback)))
    core_->CommitPositions(std::move(done));
}

void PullConsumer::CommitAsync(const std::map<MessageQueue, int64_t>& offsets, StatusCallback callback) {
  if (auto done = client::BeginAsyncCall(context_, core_, std::move(callback)))
    core_->Commit(offsets, std::move(done));
}

void PullConsumer::CommitAsync(const ReceivedMessage& message, StatusCallback callback) {
  if (auto done = client::BeginAsyncCall(context_, core_, std::move(callback)))
    core_->CommitMessage(message, std::move(done));
}

Result<ConsumerStatistics> PullConsumer::Statistics() {
  return BlockingCall<ConsumerStatistics>(context_, [&](auto done) { core_->Statistics(std::move(done)); });
}

Status PullConsumer::Shutdown() {
  const auto call = [&](auto done) { core_->Shutdown({}, std::move(done)); };
  return BlockingCall<Done>(context_, call).status();
}

}  // namespace orbitmq
