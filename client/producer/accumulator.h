// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "client/producer/send_context.h"
#include "client/producer/send_record.h"

namespace orbitmq::client {

class ClientInstance;
class TopicSends;

// Carries sends from the application's threads to the loop, where they wait by topic until a broker has
// stored them (decision 0183).
//
// Threads: Add on any thread; everything else on the loop, but not inside the completion of a send.
// Invariant: every send completes exactly once, even if it is added after Close.
class Accumulator final : public std::enable_shared_from_this<Accumulator> {
 public:
  explicit Accumulator(SendContext context);
  ~Accumulator();

  // Adds a send with a callback, and encodes its message, which must have passed CheckMessageContents. The
  // details may have another body for it. `stored_key` is the sharding key to add to it, if any.
  void Add(const Message& message, std::string_view stored_key, SendRecord&& send);
  // Adds a send whose details have its completion and, unless it is rejected, its message. `topic` includes
  // the namespace.
  void Add(const std::string& topic, SendRecord&& send);

  // `instance` must stay alive until Close.
  void Start(ClientInstance& instance);
  // Makes all added sends pending.
  void Drain();
  // Also ends the wait for fuller batches.
  void Flush();
  PendingSends& pending() { return *context_.pending; }
  void OnRouteChanged(const std::string& topic);
  void AddTopics(std::set<std::string>& topics) const;
  bool has_sent_requests() const;

  // Flushes, and fails the sends that are added from now on.
  void StopAccepting();
  // Fails all sends with kCancelled.
  void CancelAll();
  // Does both, and lets go of the instance.
  void Close();

 private:
  using Inbox = std::map<std::string, RecordQueue>;  // Keyed by topic.
  enum class Wake : uint8_t { kNever, kAfterLinger, kNow };

  // Returns whether the caller must call PostDrain, after unlocking.
  bool WakeLoop(Wake wake, MonoTime now) ORBITMQ_REQUIRES(mutex_);
  void PostDrain();
  TopicSends& TopicOf(const std::string& name);
  void PumpAll();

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
  Inbox drained_;  // Takes turns with inbox_, so that both remember the load of their topics.
  std::unique_ptr<BrokerLinks> brokers_;
  std::map<std::string, std::unique_ptr<TopicSends>> topics_;
  size_t prune_at_ = kIdleTopicsKept;  // The size at which idle topics are removed.
};

}  // namespace orbitmq::client
