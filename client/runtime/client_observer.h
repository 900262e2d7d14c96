// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/runtime/client_runtime.h"
#include "client/runtime/name_space.h"
#include "client/runtime/trace_sink.h"
#include "common/base/completion.h"
#include "common/base/mutex.h"
#include "common/env/log.h"
#include "orbitmq/client_options.h"
#include "orbitmq/message_listener.h"
#include "remoting/protocol/headers/message.h"

namespace orbitmq::client {

class ClientInstance;

// Adds one message to `counts`.
void CountMessage(MessageMetrics& counts, bool success, size_t bytes, Duration took);

// The hooks, tracing and metrics of one producer or consumer (orbitmq/observability.h). Not created if the
// client uses none of them. A consumer returns it from InstanceMember::observer, so that the instance starts
// and stops it. The consumer itself calls either WrapListener or OnDelivered.
//
// Threads: any, except where stated.
class ClientObserver final : public std::enable_shared_from_this<ClientObserver> {
 public:
  // Returns null if `options` enable nothing. ClientRuntime::Join must have validated `options`. `log` must
  // stay alive until Shutdown has completed and all application code has returned.
  static std::shared_ptr<ClientObserver> New(ClientInstance& instance, const ClientOptions& options,
                                             const MemberKey& key, Logger& log,
                                             TraceSink::Factory new_trace_sink);
  // Call these on the loop. Shutdown flushes the trace records and reports the final metrics.
  void Start();
  void Shutdown(Completion<Done> done);

  // Returns a listener that calls `listener` and observes the calls.
  MessageListener WrapListener(MessageListener listener);
  // Called before a consumer without a listener returns messages. Runs the hooks on the calling thread.
  void OnDelivered(std::span<const ReceivedMessage> messages);

  struct OutgoingSend {
    std::span<Message> messages;
    bool half = false;                         // True for a half message.
    const ReceivedMessage* request = nullptr;  // For a reply, the original request.
  };
  // What is still needed of a message when its send completes.
  struct SendState {
    std::vector<AfterSend> after_hooks;
    std::string_view type;
    std::string tag;
    std::string keys;
    // For the first message of a batch: receives proto::SendMessageResponseHeader::orbitmq_positions.
    std::shared_ptr<std::string> positions;
  };
  using SendStates = std::vector<SendState>;  // One for each message, or none if all would be empty.
  // Runs the hooks on the calling thread, and adds the trace context.
  SendStates BeforeSend(const OutgoingSend& sending);
  // Runs a function on a thread that may call application code.
  using HookThread = std::function<void(std::function<void()>)>;
  // Starts timing a send. Call the returned completion before notifying the application.
  Completion<SendResult> TrackSend(std::span<const Message> messages, SendStates states,
                                   HookThread hook_thread);
  // The steps of that completion, for a caller that has many results at a time.
  void AddSent(const MessageMetrics& counts);
  void TraceSend(const SendState& message, size_t bytes, const Result<SendResult>& result, Duration took);
  void RunAfterHooks(SendState message, const Result<SendResult>& result);

  void OnEndTransaction(const proto::EndTransactionRequestHeader& end, std::string_view broker_address);
  void OnRecall(std::string_view topic, std::string_view message_id, const Status& outcome);

 private:
  class Delivery;
  ClientObserver(ClientInstance& instance, ClientOptions options, const MemberKey& key, Logger& log,
                 TraceSink::Factory new_trace_sink);

  bool TracesTopic(std::string_view topic) const { return trace_ && topic != options_.trace.topic; }
  void RecordMetrics(MessageMetrics ClientMetrics::*direction, bool success, size_t bytes, Duration took);
  void ReportMetrics();
  template <class Fn>
  void RunHook(Fn&& hook);

  const std::shared_ptr<ClientRuntime> runtime_;
  const Clock& clock_;
  const ClientOptions options_;
  const Namespace name_space_;  // Like the Java client's, trace records omit the namespace.
  const std::string group_;
  Logger& log_;
  std::shared_ptr<TraceSink> trace_;  // Null if tracing is disabled. Set in the constructor.
  Timer report_timer_;                // Owned by the loop.
  Mutex mutex_;
  ClientMetrics metrics_ ORBITMQ_GUARDED_BY(mutex_);
  Random random_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::client
