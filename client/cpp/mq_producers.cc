// SPDX-License-Identifier: Apache-2.0
// The producers of rocketmq-client-cpp.
#include <algorithm>
#include <optional>

#include "client/c/any_producer.h"
#include "client/cpp/bridge.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "rocketmq/DefaultMQProducer.h"
#include "rocketmq/TransactionMQProducer.h"

namespace rocketmq {
namespace c = orbitmq::client::c;

namespace orbitmq_internal {

// Holds a listener that the application may replace while checks run, and that may outlive the producer.
//
// Threads: thread-safe.
class ListenerSlot final {
 public:
  std::shared_ptr<TransactionListener> Get() {
    const orbitmq::MutexLock lock(mutex_);
    return listener_;
  }

  void Adopt(TransactionListener* listener) {
    if (Get().get() == listener) return;
    std::shared_ptr<TransactionListener> other(listener);  // Destroys the old listener outside the lock.
    const orbitmq::MutexLock lock(mutex_);
    listener_.swap(other);
  }

 private:
  orbitmq::Mutex mutex_;
  std::shared_ptr<TransactionListener> listener_ ORBITMQ_GUARDED_BY(mutex_);
};

struct ProducerHandle final : c::Handle<ProducerHandle, c::AnyProducer, orbitmq::ProducerOptions> {
  const std::shared_ptr<ListenerSlot> listener = std::make_shared<ListenerSlot>();
  const std::shared_ptr<c::BurstLimiter> limiter = std::make_shared<c::BurstLimiter>();
};

}  // namespace orbitmq_internal

namespace {

using orbitmq::Result;
using orbitmq::Status;
using orbitmq_internal::ProducerHandle;

constexpr int kSendAttemptsMax = 15;

orbitmq::Millis AttemptTimeoutOf(const OrbitMQProducerBase& producer) {
  return c::TimeoutOfAttempts(producer.getSendMsgTimeout(), 1);
}

orbitmq::Millis TimeoutOf(const OrbitMQProducerBase& producer) {
  return c::TimeoutOfAttempts(producer.getSendMsgTimeout(), producer.getRetryTimes());
}

orbitmq::Message MessageFor(const OrbitMQProducerBase& producer, const MQMessage& message) {
  orbitmq_internal::ThrowIfFailed(c::CheckBodySize(message.getBody(), producer.getMaxMessageSize()));
  return orbitmq_internal::ToSdk(message);
}

void StartWith(const OrbitMQProducerBase& producer, ProducerHandle& handle,
               const orbitmq::TransactionChecker& checker) {
  orbitmq_internal::Bridge::Start(producer, handle, [&](orbitmq::ProducerOptions options) {
    options.send_timeout = AttemptTimeoutOf(producer);
    options.retries = producer.getRetryTimes() - 1;
    options.compress_bytes_min = std::max(producer.getCompressMsgBodyOverHowmuch(), 0);
    c::SetCompressLevel(options, producer.getCompressLevel());
    return c::StartAnyProducer(std::move(options), checker);
  });
}

// Moves Status::persisted(), which exceptions lack, into the text.
Status SendError(const Status& status) {
  return status.ok() ? status : Status(status.code(), c::ErrorText(status)).WithWireCode(status.wire_code());
}

SendResult ToSendResult(const orbitmq::SendResult& result) {
  static_assert(static_cast<int>(orbitmq::SendStatus::kFlushDiskTimeout) == SEND_FLUSH_DISK_TIMEOUT &&
                static_cast<int>(orbitmq::SendStatus::kFlushSlaveTimeout) == SEND_FLUSH_SLAVE_TIMEOUT &&
                static_cast<int>(orbitmq::SendStatus::kSlaveNotAvailable) == SEND_SLAVE_NOT_AVAILABLE);
  return {static_cast<SendStatus>(result.status),  result.message_id,   result.offset_message_id,
          orbitmq_internal::FromSdk(result.queue), result.queue_offset, result.region_id};
}

SendResult SentOrThrow(const Result<orbitmq::SendResult>& result) {
  orbitmq_internal::ThrowIfFailed(SendError(result.status()));
  return ToSendResult(*result);
}

// Where rocketmq-client-cpp returns only SEND_OK, applications do not look at the status.
Result<orbitmq::SendResult> RequireDurable(Result<orbitmq::SendResult> result) {
  if (!result.ok() || result->status == orbitmq::SendStatus::kOk) return result;
  const char* step = result->status == orbitmq::SendStatus::kFlushDiskTimeout ? "flush" : "replicate";
  return Status(orbitmq::StatusCode::kUnavailable,
                orbitmq::StrCat("broker '", result->queue.broker_name, "' did not ", step,
                                " the message in time"))
      .WithPersisted(orbitmq::Persisted::kMaybe)
      .WithRetriable(true);
}

void RecordId(MQMessage& message, const std::string& id) {
  message.setProperty(std::string(orbitmq::property::kUniqueKey), id);
}

orbitmq::SendCallback ToSdkCallback(const ProducerHandle* handle, SendCallback* callback) {
  if (callback == nullptr) return {};
  // Asked now, because a callback of the other type may delete itself.
  const bool owned = callback->getSendCallbackType() == autoDeleteSendCallback;
  return [handle, callback, owned](const Result<orbitmq::SendResult>& outcome) {
    const c::HandleCallbackScope scope(handle);
    const std::unique_ptr<SendCallback> owner(owned ? callback : nullptr);
    if (outcome.ok()) {
      SendResult result = ToSendResult(*outcome);
      callback->onSuccess(result);
    } else {
      MQClientException error = orbitmq_internal::ToException(SendError(outcome.status()));
      callback->onException(error);
    }
  };
}

orbitmq::TransactionState ToSdkState(LocalTransactionState state) {
  return state == COMMIT_MESSAGE     ? orbitmq::TransactionState::kCommit
         : state == ROLLBACK_MESSAGE ? orbitmq::TransactionState::kRollback
                                     : orbitmq::TransactionState::kUnknown;
}

// One call of a DefaultMQProducer. Keeps the SDK's producer alive if a shutdown overlaps the call.
class SendCall final {
 public:
  SendCall(const OrbitMQProducerBase& settings, ProducerHandle& handle)
      : settings_(settings), handle_(handle), running_(orbitmq_internal::ValueOrThrow(handle.Running())) {}

  SendCall& To(const MQMessageQueue& queue) {
    queue_ = queue;
    return *this;
  }

  Status TrySelect(const MQMessage& message, MessageQueueSelector* selector, void* argument) {
    if (selector == nullptr) orbitmq_internal::ThrowMisuse("the selector must not be null");
    orbitmq_internal::ThrowIfFailed(handle_.CheckTopic(message.getTopic()));
    const auto queues = c::QueuesForSelector(producer(), message.getTopic());
    if (queues.ok()) queue_ = selector->select(orbitmq_internal::FromSdk(*queues), message, argument);
    return queues.status();
  }

  SendCall& Select(const MQMessage& message, MessageQueueSelector* selector, void* argument) {
    orbitmq_internal::ThrowIfFailed(TrySelect(message, selector, argument));
    return *this;
  }

  Result<orbitmq::SendResult> Send(MQMessage& message) {
    auto result = producer().Send(MessageFor(settings_, message), BlockingOptionsFor(message));
    if (result.ok()) RecordId(message, result->message_id);
    return result;
  }

  Result<orbitmq::SendResult> SendBatch(const std::vector<MQMessage>& batch) {
    if (batch.empty()) orbitmq_internal::ThrowMisuse("the batch is empty; it needs at least one message");
    std::vector<orbitmq::Message> messages;
    for (const MQMessage& message : batch) messages.push_back(MessageFor(settings_, message));
    return producer().SendBatch(std::move(messages), BlockingOptionsFor(batch.front()));
  }

  void SendAsync(const MQMessage& message, SendCallback* callback) {
    orbitmq_internal::ThrowIfFailed(c::SendPacedAsync(producer(), *handle_.limiter,
                                                      MessageFor(settings_, message), OptionsFor(message),
                                                      ToSdkCallback(&handle_, callback)));
  }

  void SendOneway(const MQMessage& message) {
    orbitmq_internal::ThrowIfFailed(c::SendPacedOneway(producer(), *handle_.limiter,
                                                       MessageFor(settings_, message), OptionsFor(message)));
  }

 private:
  orbitmq::Producer& producer() { return std::get<orbitmq::Producer>(*running_); }

  orbitmq::SendOptions OptionsFor(const MQMessage& message) const {
    orbitmq_internal::ThrowIfFailed(handle_.CheckTopic(message.getTopic()));
    orbitmq::SendOptions options{.timeout = TimeoutOf(settings_)};
    if (queue_)
      options.queue =
          orbitmq::MessageQueue{message.getTopic(), queue_->getBrokerName(), queue_->getQueueId()};
    return options;
  }

  // For a chosen queue, rocketmq-client-cpp makes one attempt.
  orbitmq::SendOptions BlockingOptionsFor(const MQMessage& message) const {
    orbitmq::SendOptions options = OptionsFor(message);
    if (queue_) options.timeout = AttemptTimeoutOf(settings_);
    return options;
  }

  const OrbitMQProducerBase& settings_;
  ProducerHandle& handle_;
  const std::shared_ptr<c::AnyProducer> running_;
  std::optional<MQMessageQueue> queue_;
};

}  // namespace

OrbitMQProducerBase::OrbitMQProducerBase(const std::string& group)
    : OrbitMQClientBase(group), handle_(std::make_shared<ProducerHandle>()) {}

OrbitMQProducerBase::~OrbitMQProducerBase() { orbitmq_internal::ReleaseClient(handle_, c::StopAnyProducer); }

bool OrbitMQProducerBase::HasSdkClient() const { return handle_->Running().ok(); }

void OrbitMQProducerBase::shutdown() { orbitmq_internal::ThrowIfFailed(handle_->Stop(c::StopAnyProducer)); }

void OrbitMQProducerBase::setMaxMessageSize(int bytes) { message_bytes_max_ = bytes; }

void OrbitMQProducerBase::setRetryTimes(int attempts) {
  if (attempts > 0) attempts_ = std::min(attempts, kSendAttemptsMax);
}

DefaultMQProducer::DefaultMQProducer(const std::string& group) : OrbitMQProducerBase(group) {}

void DefaultMQProducer::start() { StartWith(*this, *handle_, {}); }

SendResult DefaultMQProducer::send(MQMessage& message, bool) {
  return SentOrThrow(RequireDurable(SendCall(*this, *handle_).Send(message)));
}

SendResult DefaultMQProducer::send(std::vector<MQMessage>& batch) {
  return SentOrThrow(RequireDurable(SendCall(*this, *handle_).SendBatch(batch)));
}

SendResult DefaultMQProducer::send(MQMessage& message, MessageQueueSelector* selector, void* argument,
                                   int retries, bool) {
  SendCall call(*this, *handle_);
  SendResult sent;
  const auto attempt = [&] {
    if (Status selected = call.TrySelect(message, selector, argument); !selected.ok()) return selected;
    const auto result = RequireDurable(call.Send(message));
    if (result.ok()) sent = ToSendResult(*result);
    return result.status();
  };
  orbitmq_internal::ThrowIfFailed(SendError(c::SendWithRetries(retries, attempt)));
  return sent;
}

SendResult DefaultMQProducer::send(MQMessage& message, const MQMessageQueue& queue) {
  return SentOrThrow(SendCall(*this, *handle_).To(queue).Send(message));
}

SendResult DefaultMQProducer::send(std::vector<MQMessage>& batch, const MQMessageQueue& queue) {
  return SentOrThrow(SendCall(*this, *handle_).To(queue).SendBatch(batch));
}

SendResult DefaultMQProducer::send(MQMessage& message, MessageQueueSelector* selector, void* argument) {
  return SentOrThrow(SendCall(*this, *handle_).Select(message, selector, argument).Send(message));
}

void DefaultMQProducer::send(MQMessage& message, SendCallback* callback, bool) {
  SendCall(*this, *handle_).SendAsync(message, callback);
}

void DefaultMQProducer::send(MQMessage& message, const MQMessageQueue& queue, SendCallback* callback) {
  SendCall(*this, *handle_).To(queue).SendAsync(message, callback);
}

void DefaultMQProducer::send(MQMessage& message, MessageQueueSelector* selector, void* argument,
                             SendCallback* callback) {
  SendCall(*this, *handle_).Select(message, selector, argument).SendAsync(message, callback);
}

void DefaultMQProducer::sendOneway(MQMessage& message, bool) {
  SendCall(*this, *handle_).SendOneway(message);
}

void DefaultMQProducer::sendOneway(MQMessage& message, const MQMessageQueue& queue) {
  SendCall(*this, *handle_).To(queue).SendOneway(message);
}

void DefaultMQProducer::sendOneway(MQMessage& message, MessageQueueSelector* selector, void* argument) {
  SendCall(*this, *handle_).Select(message, selector, argument).SendOneway(message);
}

TransactionMQProducer::TransactionMQProducer(const std::string& group) : OrbitMQProducerBase(group) {}

void TransactionMQProducer::start() {
  StartWith(*this, *handle_,
            [handle = handle_.get(), slot = handle_->listener](const orbitmq::ReceivedMessage& received) {
              const c::HandleCallbackScope scope(handle);
              const auto listener = slot->Get();
              if (!listener) return orbitmq::TransactionState::kUnknown;
              MQMessageExt message = orbitmq_internal::FromSdk(std::span(&received, 1)).front();
              message.setTransactionId(message.getMsgId());
              return ToSdkState(listener->checkLocalTransaction(message));
            });
}

void TransactionMQProducer::setTransactionListener(TransactionListener* listener) {
  handle_->listener->Adopt(listener);
}

std::shared_ptr<TransactionListener> TransactionMQProducer::getTransactionListener() {
  return handle_->listener->Get();
}

TransactionSendResult TransactionMQProducer::sendMessageInTransaction(MQMessage& message, void* argument) {
  const auto listener = getTransactionListener();
  if (!listener)
    orbitmq_internal::ThrowMisuse("the producer has no listener; call setTransactionListener() first");
  const auto running = orbitmq_internal::ValueOrThrow(handle_->Running());
  orbitmq_internal::ThrowIfFailed(handle_->CheckTopic(message.getTopic()));
  const c::HandleCallbackScope scope(handle_.get());
  TransactionSendResult result;
  const auto work = [&](const orbitmq::SendResult& half) {
    RecordId(message, half.message_id);
    message.setTransactionId(half.message_id);
    static_cast<SendResult&>(result) = ToSendResult(half);
    result.setTransactionId(half.message_id);
    result.setLocalTransactionState(listener->executeLocalTransaction(message, argument));
    return ToSdkState(result.getLocalTransactionState());
  };
  const Status sent = c::RunTransaction(std::get<orbitmq::TransactionProducer>(*running),
                                        MessageFor(*this, message), {.timeout = TimeoutOf(*this)}, work);
  orbitmq_internal::ThrowIfFailed(SendError(sent));
  return result;
}

}  // namespace rocketmq
