// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/message/outgoing_message.h"
#include "client/producer/accumulator.h"
#include "client/producer/async_sends.h"
#include "client/producer/pending_requests.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/callback_thread.h"
#include "client/runtime/client_instance.h"
#include "client/runtime/client_observer.h"
#include "client/runtime/client_runtime.h"
#include "client/runtime/name_space.h"
#include "orbitmq/producer.h"

namespace orbitmq::client {

// The implementation of Producer. With WhenFull::kFail no send blocks, so the simulator can use this class.
//
// Threads: public methods are thread-safe; everything else is owned by the loop.
// Invariants: (1) SendAsync results in exactly one callback, on the producer's callback thread if that thread
// can be created; (2) once Shutdown has completed, only callbacks remain pending.
class ProducerCore final : public InstanceMember, public std::enable_shared_from_this<ProducerCore> {
 public:
  // `on_check` receives transaction checks on the loop. It is empty for a non-transactional producer.
  using OnTransactionCheck = std::function<void(const BrokerRequest&)>;
  static Result<std::shared_ptr<ProducerCore>> Start(const std::shared_ptr<ClientRuntime>& runtime,
                                                     ProducerOptions options,
                                                     OnTransactionCheck on_check = {});
  ~ProducerCore() override;

  // Calls `done` on the loop, or synchronously if the message or the options are invalid. `selector_thread`
  // runs the selector and the after-send hooks; if it is empty, they run on the callback thread.
  void Send(Message message, SendOptions options, Completion<SendResult> done,
            SelectorThread selector_thread = {});
  void SendBatch(std::vector<Message> messages, SendOptions options, Completion<SendResult> done,
                 SelectorThread selector_thread = {});
  // Sends the half message of a transaction.
  void SendHalf(Message message, SendOptions options, Completion<SendResult> done,
                SelectorThread selector_thread = {});

  // The asynchronous sends of Producer. With WhenFull::kWait, they block until there is capacity.
  void SendAsync(Message&& message, SendOptions&& options, SendCallback&& callback);
  void SendBatchAsync(std::vector<Message> messages, SendOptions options, SendCallback callback);
  void RequestAsync(Message message, SendOptions options, ReplyCallback callback);
  void ReplyAsync(const ReceivedMessage& request, Message reply, SendCallback callback);
  Status SendOneway(Message message, SendOptions options);
  // The callback that `producer` gives a send without one. Empty if the producer is unusable.
  static SendCallback FailureLoggerOf(const Producer& producer);
  static bool InCallbackOf(const Producer& producer);
  // Like SendHalf, but subject to the limits of asynchronous sends. The callback thread must be running.
  void SendHalfAsync(Message message, SendOptions options, Completion<SendResult> done);

  // Calls `done` on the loop when all earlier sends have completed and their callbacks have been dispatched,
  // or with kTimeout.
  void Flush(Duration timeout, Completion<Done> done);
  Status ResumeKey(const std::string& topic, const std::string& sharding_key);
  ProducerStatistics Statistics() const;

  // Like Send. The reply body may still be compressed; see DecompressReply.
  void Request(Message message, SendOptions options, Completion<ReceivedMessage> done,
               SelectorThread selector_thread = {});
  void Reply(const ReceivedMessage& request, Message reply, Duration timeout, Completion<SendResult> done,
             SelectorThread selector_thread = {});
  void PublishQueues(const std::string& topic, Completion<std::vector<MessageQueue>> done);
  // Calls `done` on the loop, or synchronously if the topic or the handle is invalid.
  void Recall(const std::string& topic, const std::string& handle, Completion<Done> done);
  // Calls `done` on the loop. A repeated call completes together with the first.
  void Shutdown(Duration drain, Completion<Done> done);
  // Waits for all callbacks to return, logging a warning every `log_interval`, then stops the callback
  // thread. Call after Shutdown, and not on one of this producer's threads.
  void JoinThreads(Duration log_interval = kShutdownLogInterval) {
    callbacks_->Stop(log_interval, options_.group);
  }
  CallbackThread& callbacks() const { return *callbacks_; }
  const Namespace& name_space() const { return name_space_; }
  // Whether the caller is one of this producer's threads, which cannot wait for it to shut down.
  bool OnOwnThread() const { return runtime_->loop().Current() || callbacks_->Current(); }

  // The application has stopped waiting for its callbacks, so DestroyHandle finishes in the background.
  void MarkDetached() { detached_.store(true, std::memory_order_relaxed); }
  bool detached() const { return detached_.load(std::memory_order_relaxed); }

  const std::string& client_id() const { return instance_->client_id(); }
  const ProducerOptions& options() const { return options_; }
  ClientRuntime& runtime() const { return *runtime_; }
  const std::shared_ptr<ClientInstance>& instance() const { return instance_; }

  // InstanceMember, on the loop.
  const MemberKey& key() const override { return key_; }
  ClientLog& log() override { return *log_; }
  ClientObserver* observer() const override { return observer_.get(); }
  void AddTopics(std::set<std::string>& topics) const override;
  void FillHeartbeat(proto::HeartbeatData& heartbeat) const override;
  void OnRouteChanged(const std::string& topic) override { accumulator_->OnRouteChanged(topic); }
  void OnRegisteredWithBroker() override {}
  void OnEvent(const ClientEvent& event) override { callbacks_->Emit(event); }
  bool wants_events() const override { return static_cast<bool>(options_.client.on_event); }
  void OnConnectionClosed(const Endpoint&) override {}
  void PersistOffsets() override {}
  void OnBrokerRequest(BrokerRequest request) override;
  bool ReceivesFromMasters() const override { return accumulator_->has_sent_requests(); }
  bool AcceptReply(const ReceivedMessage& reply) override { return pending_requests_.OnReply(reply); }

 private:
  ProducerCore(std::shared_ptr<ClientRuntime> runtime, std::shared_ptr<ClientInstance> instance,
               ProducerOptions options, OnTransactionCheck on_check);

  enum class SendMode : uint8_t { kBlocking, kAsync, kOneway };
  // One call of a method that sends.
  struct SendCall {
    SendMode mode = SendMode::kBlocking;
    SendOptions options{};
    Completion<SendResult> done{};
    SelectorThread selector_thread{};
    Millis timeout{0};
    OrderedKey* key = nullptr;                             // Null unless the send is ordered.
    std::shared_ptr<const FailedSend>* failure = nullptr;  // See OutgoingMessage::failure.
    bool half = false;
    bool over_budget = false;                                   // See SendDetails.
    OrderedKeys::When blocks_key = OrderedKeys::When::kAlways;  // See SendDetails.
    std::shared_ptr<std::string> positions{};                   // See OutgoingMessage.
  };

  static Millis TimeoutOf(const SendOptions& options, Millis usual);
  Status CheckOpen() const;
  OrderedKey* EnterKey(std::span<const Message> messages, const SendOptions& options) const;
  Status CheckOrderable(const OrderedKey* key, const SendRecord& send) const;
  // Observes a blocking send, and gives it its place in the order.
  void PrepareBlocking(std::span<Message> messages, SendCall& call);
  SendCallback FailureLogger() const;
  // Whether a message may share a request. It is then valid, except perhaps for its topic.
  bool IsBatchable(const Message& message, const SendOptions& options) const;
  // Does for an asynchronous send that cannot share a request what PrepareBlocking does. Returns nullopt if
  // it has been rejected.
  std::optional<SendCall> PrepareAsync(const std::shared_ptr<AsyncSend>& send, SendOptions&& options,
                                       ClientObserver::SendStates observed,
                                       const AsyncSends::Admission& admission);
  // Encodes and queues a message. Also returns the error if it rejects the message.
  Status Submit(const std::shared_ptr<Message>& message, SendCall&& call);
  // Admits, observes and submits a send whose completion does not need the callback thread.
  Status SubmitWithoutCallback(Message message, SendCall&& call);
  void SubmitBatch(std::vector<Message>& messages, SendCall&& call);
  void Enqueue(OutgoingMessage&& outgoing, SendRecord&& send, SendCall&& call);
  // Fails a send immediately or, if it is ordered, in its turn.
  void Reject(const Status& error, SendCall&& call);
  // Returns a send that has only what selects its queue, which it takes out of `options`.
  Result<SendRecord> TargetOf(SendOptions& options, const Message* message,
                              SelectorThread selector_thread) const;
  void SetTarget(SendRecord& send, SendOptions& options, std::string_view lite_topic) const;
  // Calls AdoptShardingKey where the producer's rules allow it.
  void AdoptKey(std::span<const Message> messages, SendOptions& options) const;
  void BeginDrain(Duration drain);
  void Unregister();
  void FinishShutdown();
  Result<Done> ShutdownResult() const;

  const std::shared_ptr<ClientRuntime> runtime_;
  const std::shared_ptr<ClientInstance> instance_;
  const ProducerOptions options_;
  const Namespace name_space_;
  const EncodingRules rules_;
  const MemberKey key_;
  const OnTransactionCheck on_transaction_check_;
  const std::shared_ptr<ClientLog> log_;  // Shared with pending callbacks.
  std::atomic<bool> open_{true};
  std::atomic<bool> detached_{false};
  const std::shared_ptr<OrderedKeys> ordered_keys_;  // Null unless the producer is ordered.
  // Shared with in-flight sends.
  const std::shared_ptr<CallbackThread> callbacks_;
  const std::shared_ptr<ClientObserver> observer_;  // Null without hooks, tracing or metrics.
  AsyncSends async_;
  const std::shared_ptr<Accumulator> accumulator_;

  // Owned by the loop.
  PendingRequests pending_requests_{runtime_->loop()};
  enum class Phase : uint8_t { kRunning, kDraining, kClosed };
  Phase phase_ = Phase::kRunning;
  Timer drain_timer_;
  std::vector<Completion<Done>> shutdown_waiters_;
  Status shutdown_status_;
};

}  // namespace orbitmq::client
