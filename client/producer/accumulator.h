// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <string>

#include "client/producer/send_context.h"
#include "client/producer/send_record.h"
#include "client/producer/topic_sends.h"

namespace orbitmq::client {

// Carries a producer's sends from the application's threads to the loop, where they wait by topic until they
// can join a request (decision 0183).
//
// Threads: Add on any thread; everything else on the loop.
// Invariant: every send completes exactly once, even if it is added after Close.
class Accumulator final : public std::enable_shared_from_this<Accumulator> {
 public:
  explicit Accumulator(SendContext context) : context_(std::move(context)) {}
  ~Accumulator() { Close(); }

  // Adds a send that may share a request, and encodes its message, which must have passed
  // CheckMessageContents.
  void Add(const Message& message, SendRecord&& send);
  // Adds a `solo` send. `topic` is as the application names it.
  void AddSolo(const std::string& topic, SendRecord&& send);

  // `sender` must stay alive until Close.
  void Start(Sender& sender);
  // Ends the wait for fuller batches, and makes all added sends pending.
  void Flush();
  // The same, except that the messages of other topics continue to wait.
  void Flush(const std::string& topic);
  PendingSends& pending() { return *context_.pending; }
  void OnRouteChanged();

  // Flushes, and fails the sends that are added from now on.
  void StopAccepting();
  // Fails all sends with kCancelled, including those in the sender.
  void CancelAll();
  // Does both, and lets go of the sender.
  void Close();

 private:
  using Inbox = std::map<std::string, RecordList>;  // Keyed by topic.
  enum class Wake : uint8_t { kNever, kAfterLinger, kNow };

  // Returns whether the caller must call PostDrain, after unlocking.
  bool WakeLoop(Wake wake, MonoTime now) ORBITMQ_REQUIRES(mutex_);
  void PostDrain();
  void Drain();
  TopicSends& TopicOf(const std::string& name);

  SendContext context_;

  Mutex mutex_;
  Inbox inbox_ ORBITMQ_GUARDED_BY(mutex_);
  Wake wake_ ORBITMQ_GUARDED_BY(mutex_) = Wake::kNever;  // When the loop will drain the inbox.
  // False before Start, because a timer could fire ahead of the task that calls it.
  bool lingers_ ORBITMQ_GUARDED_BY(mutex_) = false;
  Timer linger_ ORBITMQ_GUARDED_BY(mutex_);
  // Those of the last message. The next one reuses their memory.
  std::string id_ ORBITMQ_GUARDED_BY(mutex_);
  std::string properties_ ORBITMQ_GUARDED_BY(mutex_);

  // Owned by the loop.
  Inbox drained_;  // Takes turns with inbox_, so that both keep their memory.
  std::map<std::string, TopicSends> topics_;
  size_t prune_at_ = 0;  // The size at which idle topics are removed.
};

}  // namespace orbitmq::client
