// SPDX-License-Identifier: Apache-2.0
// The push consumer of the C API.
#include <algorithm>
#include <atomic>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "client/c/c_message.h"
#include "client/c/handle.h"
#include "client/c/push_setup.h"
#include "rocketmq/CPushConsumer.h"

struct CPushConsumer final
    : orbitmq::client::c::Handle<CPushConsumer, orbitmq::PushConsumer, orbitmq::PushConsumerOptions> {
  static constexpr const char* kName = "consumer";
  orbitmq::Status Shutdown() {
    return Stop([](auto& running) { return orbitmq::client::c::StopClient(running); });
  }

  // Written under the mutex, and read by the listener without it.
  std::atomic<MessageCallBack> callback{nullptr};
  std::atomic<bool> python_callback{false};
};

namespace orbitmq::client::c {
namespace {

enum class CallbackKind : uint8_t { kConcurrent, kOrderly };

ConsumeResult DeliverToCallback(CPushConsumer& handle, std::span<const ReceivedMessage> messages) {
  const HandleCallbackScope scope(&handle);
  for (const ReceivedMessage& received : messages) {
    CMessageExt message(received);
    const MessageCallBack callback = handle.callback;
    if (callback == nullptr ||
        InvokeCallback(handle.python_callback, callback, &handle, &message) != E_CONSUME_SUCCESS)
      return ConsumeResult::kReconsumeLater;
  }
  return ConsumeResult::kSuccess;
}

Result<std::shared_ptr<PushConsumer>> StartSdkConsumer(CPushConsumer& handle, PushConsumerOptions options) {
  if (handle.callback == nullptr) {
    return Status(StatusCode::kFailedPrecondition,
                  "the consumer has no callback; call RegisterMessageCallback() first");
  }
  if (options.subscriptions.empty()) {
    return Status(StatusCode::kFailedPrecondition,
                  "the consumer has no subscription; call Subscribe() first");
  }
  const MessageListener listener = [self = handle.self](std::span<const ReceivedMessage> messages,
                                                        ConsumeContext&) {
    return DeliverToCallback(*self, messages);
  };
  return StartListening(std::move(options), listener);
}

int RegisterCallback(const char* function, CPushConsumer* consumer, MessageCallBack callback,
                     CallbackKind kind) {
  return Call({function}, {{"consumer", consumer}, {"callback", callback}}, [&] {
    const bool ordered = kind == CallbackKind::kOrderly;
    const bool python = IsPythonCallback(reinterpret_cast<void*>(callback));
    const MutexLock lock(consumer->mutex);
    if (consumer->client && consumer->options.ordered != ordered) {
      return Status(StatusCode::kFailedPrecondition,
                    "a running consumer cannot change between concurrent and orderly delivery");
    }
    consumer->options.ordered = ordered;
    consumer->python_callback = python;
    if (consumer->callback.exchange(callback) == nullptr && consumer->client) consumer->client->Resume();
    return Status();
  });
}

int UnregisterCallback(const char* function, CPushConsumer* consumer, CallbackKind kind) {
  return Call({function}, {{"consumer", consumer}}, [&] {
    const MutexLock lock(consumer->mutex);
    if (consumer->options.ordered != (kind == CallbackKind::kOrderly)) return Status();
    if (consumer->client) consumer->client->Pause();
    consumer->callback = nullptr;
    return Status();
  });
}

int SetCount(const char* function, CPushConsumer* consumer, int PushConsumerOptions::*field, int count,
             int max) {
  return SetOption(function, consumer, {}, [&](PushConsumerOptions& options) {
    if (count > 0) options.*field = std::min(count, max);  // rocketmq-client-cpp ignores other values too.
    return Status();
  });
}

}  // namespace

extern "C" {
#pragma GCC visibility push(default)

ORBITMQ_DEFINE_CLIENT_FUNCTIONS(PushConsumer)

CPushConsumer* CreatePushConsumer(const char* group) {
  return CallForPointer(__func__, {{"group", group}}, [&] {
    CPushConsumer* consumer = CPushConsumer::Create(group);
    const MutexLock lock(consumer->mutex);
    consumer->options.consume_threads = DefaultConsumeThreads();
    return consumer;
  });
}

int StartPushConsumer(CPushConsumer* consumer) {
  return Call({__func__, PUSHCONSUMER_START_FAILED}, {{"consumer", consumer}}, [&] {
    return consumer->Start(
        [&](PushConsumerOptions options) { return StartSdkConsumer(*consumer, std::move(options)); });
  });
}

int Subscribe(CPushConsumer* consumer, const char* topic, const char* tags) {
  return Call({__func__}, {{"consumer", consumer}, {"topic", topic}, {"tags", tags}}, [&] {
    if (Status valid = consumer->CheckTopic(topic); !valid.ok()) return valid;
    const MutexLock lock(consumer->mutex);
    return AddSubscription(consumer->options, consumer->client.get(), {.topic = topic, .expression = tags});
  });
}

int RegisterMessageCallback(CPushConsumer* consumer, MessageCallBack callback) {
  return RegisterCallback(__func__, consumer, callback, CallbackKind::kConcurrent);
}

int RegisterMessageCallbackOrderly(CPushConsumer* consumer, MessageCallBack callback) {
  return RegisterCallback(__func__, consumer, callback, CallbackKind::kOrderly);
}

int UnregisterMessageCallback(CPushConsumer* consumer) {
  return UnregisterCallback(__func__, consumer, CallbackKind::kConcurrent);
}

int UnregisterMessageCallbackOrderly(CPushConsumer* consumer) {
  return UnregisterCallback(__func__, consumer, CallbackKind::kOrderly);
}

int SetPushConsumerGroupID(CPushConsumer* consumer, const char* group) {
  return SetText(__func__, consumer, &ClientSettings::group, group);
}

const char* GetPushConsumerGroupID(CPushConsumer* consumer) {
  return AllPresent(__func__, {{"consumer", consumer}}) ? consumer->Group() : nullptr;
}

int SetPushConsumerInstanceName(CPushConsumer* consumer, const char* name) {
  return SetText(__func__, consumer, &ClientSettings::instance_name, name);
}

int SetPushConsumerMessageTrace(CPushConsumer* consumer, CTraceModel trace) {
  return SetOption(__func__, consumer, {},
                   [&](ClientSettings& settings) { return settings.SetTrace(trace); });
}

int SetPushConsumerMessageModel(CPushConsumer* consumer, CMessageModel model) {
  return SetOption(__func__, consumer, {}, [&](PushConsumerOptions& options) {
    Status valid = CheckArgument("model", model, BROADCASTING, CLUSTERING);
    if (valid.ok())
      options.model = model == BROADCASTING ? MessageModel::kBroadcasting : MessageModel::kClustering;
    return valid;
  });
}

int SetPushConsumerThreadCount(CPushConsumer* consumer, int count) {
  return SetCount(__func__, consumer, &PushConsumerOptions::consume_threads, count, kConsumeThreadsMax);
}

int SetPushConsumerMessageBatchMaxSize(CPushConsumer* consumer, int count) {
  return SetCount(__func__, consumer, &PushConsumerOptions::consume_batch_size, count, kConsumeBatchSizeMax);
}

int SetPushConsumerMaxCacheMessageSize(CPushConsumer* consumer, int count) {
  return SetCount(__func__, consumer, &PushConsumerOptions::queue_messages_max, count, kQueueMessagesMax);
}

int SetPushConsumerMaxCacheMessageSizeInMb(CPushConsumer* consumer, int mebibytes) {
  return SetOption(__func__, consumer, {}, [&](ClientSettings& settings) {
    Status valid = CheckArgument("mebibytes", mebibytes, 1, 1 << 20);
    if (valid.ok()) settings.memory_bytes_max = static_cast<size_t>(mebibytes) << 20;
    return valid;
  });
}

#pragma GCC visibility pop
}  // extern "C"
}  // namespace orbitmq::client::c
