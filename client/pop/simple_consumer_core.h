// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "client/pop/lite_subscriber.h"
#include "client/pop/pop_receiver.h"
#include "client/runtime/blocking_wait.h"
#include "common/base/mutex.h"
#include "orbitmq/simple_consumer.h"

namespace orbitmq::client {

// The implementation of SimpleConsumer. No method blocks, so the simulator can use this class.
//
// Threads: any. Completions run on the loop, or synchronously if an argument is invalid or the messages were
// prefetched.
class SimpleConsumerCore final : public GroupConsumer,
                                 public std::enable_shared_from_this<SimpleConsumerCore> {
 public:
  using Messages = std::vector<ReceivedMessage>;
  static Result<std::shared_ptr<SimpleConsumerCore>> Start(const std::shared_ptr<ClientRuntime>& runtime,
                                                           SimpleConsumerOptions options);

  // The caller must pass the result through PrepareDelivery.
  void Receive(ReceiveOptions options, Completion<Messages> done);
  // Decompresses the messages, strips the namespace and runs the hooks. This must not be done on the loop.
  Messages PrepareDelivery(Messages messages);
  void Ack(std::span<const ReceivedMessage> messages, Completion<Done> done);
  Status AckInBackground(std::span<const ReceivedMessage> messages);
  void ChangeInvisibleTime(const ReceivedMessage& message, Millis time, Completion<ReceivedMessage> done);
  Status Subscribe(const Subscription& subscription);
  Status Unsubscribe(const std::string& topic);
  void SubscribeLite(std::vector<std::string> names, const LiteStart& start, Completion<Done> done);
  void UnsubscribeLite(std::vector<std::string> names, Completion<Done> done);
  void SuspendLite(const ReceivedMessage& message, Millis time, Completion<ReceivedMessage> done);
  void Shutdown(Duration drain, Completion<Done> done);
  const std::string& client_id() const { return member_.instance().client_id(); }

  void Statistics(Completion<ConsumerStatistics> done) { member_.Statistics(std::move(done)); }
  CallbackThread& callbacks() const { return member_.callbacks(); }
  const Namespace& name_space() const { return member_.name_space(); }

  // Required by DestroyHandle.
  const SimpleConsumerOptions& options() const { return options_; }
  ClientLog& log() { return member_.log(); }
  bool OnOwnThread() const { return member_.instance().loop().Current() || callbacks().Current(); }
  bool detached() const { return false; }
  void JoinThreads() { callbacks().Stop(kShutdownLogInterval, options_.group); }

  // GroupConsumer, on the loop. This consumer does not pull from any queue.
  void ComputeAssignment(const std::string& topic, Completion<QueueAssignment> done) override;
  void Release(const QueuePtr&) override {}
  void OnPulled(const QueuePtr&, Messages) override {}
  void OnConnectionClosed(const Endpoint& broker) override;
  void OnMasterChanged() override;
  void OnLiteTopicRevoked(const std::string& lite_topic) override;
  void Describe(proto::ConsumerRunningInfo& info) override;
  void AddStatistics(ConsumerStatistics& statistics) override { receiver_.AddStatistics(statistics); }

 private:
  SimpleConsumerCore(std::shared_ptr<ClientInstance> instance, SimpleConsumerOptions options);
  Status CheckReceipts(std::span<const ReceivedMessage> messages) const;
  // Calls work(done) on the loop, unless the consumer has shut down by then.
  template <class T, class Work>
  void OnLoop(Completion<T> done, Work work);
  void LookUpNewTopics();
  void SetSourcesFromRoute(const TopicRoute& route);
  void AckOnLoop(const Messages& messages, Completion<Done> done);
  void GatherBackgroundAcks();
  void SendBackgroundAcks();

  const SimpleConsumerOptions options_;
  GroupMember member_;
  PopClient pop_client_;
  PopPrefetch prefetch_;
  const std::unique_ptr<LiteSubscriber> lite_;  // Null without SimpleConsumerOptions::lite.
  PopReceiver receiver_;
  std::map<std::string, int64_t> looked_up_versions_;  // Subscription version, keyed by topic.
  Mutex mutex_;
  // Buffered because waking the loop for every call would cost more than the acks themselves.
  Messages background_acks_ ORBITMQ_GUARDED_BY(mutex_);
  bool ack_flush_scheduled_ ORBITMQ_GUARDED_BY(mutex_) = false;  // SendBackgroundAcks is pending.
};

}  // namespace orbitmq::client
