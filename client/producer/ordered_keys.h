// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/base/mutex.h"
#include "orbitmq/status.h"

namespace orbitmq::client {

struct SendRequest;

// A topic and sharding key of an ordered producer. Exists while it has sends or tickets, or is blocked.
struct OrderedKey {
  // Owned by the loop. The key's sends are numbered in call order, and pass each stage in that order.
  uint64_t added = 0;
  uint64_t released = 0;
  uint64_t completed = 0;
  const SendRequest* request = nullptr;  // Has all sends that are released and not completed.

  std::atomic<bool> blocked{false};

  // Immutable.
  std::string_view topic;  // Without the namespace.
  std::string_view sharding_key;

  // Guarded by the mutex of OrderedKeys.
  size_t sends = 0;
  size_t tickets = 0;
  Status error;  // For the sends of a blocked key.
};

// Records which keys of an ordered producer are blocked, and lets the application resume a key only when it
// has seen all of the key's results. Otherwise a resent message could overtake one whose failure is still on
// its way to a callback.
//
// Threads: any. A Ticket keeps this object alive.
class OrderedKeys final : public std::enable_shared_from_this<OrderedKeys> {
 public:
  // A send enters its key when it is called, and leaves it when it has a result. `topic` has no namespace.
  OrderedKey* Enter(std::string_view topic, std::string_view sharding_key);
  void Leave(OrderedKey& key, size_t sends = 1);

  // Held until the application has handled a result that may be a failure. The send must not have left yet.
  using Ticket = std::shared_ptr<OrderedKey>;
  Ticket TicketOf(OrderedKey& key);

  // Holds a ticket, which may be null, while the calling thread runs the send's callback. Only that thread
  // can resume the key meanwhile.
  class CallbackScope final {
   public:
    explicit CallbackScope(Ticket ticket);
    ~CallbackScope();
    CallbackScope(const CallbackScope&) = delete;
    CallbackScope& operator=(const CallbackScope&) = delete;

   private:
    const Ticket ticket_;
    const OrderedKey* const outer_;
  };

  enum class When : uint8_t { kAlways, kIfAnotherSendWaits };
  // Returns whether this call has blocked the key.
  bool Block(OrderedKey& key, const Status& cause, When when);
  // Returns the error for a send of a blocked key, and otherwise OK.
  Status Check(const OrderedKey& key) const;
  // See Producer::ResumeKey.
  Status Resume(std::string_view topic, std::string_view sharding_key);
  size_t blocked_count() const;

 private:
  const std::string& NameOf(std::string_view topic, std::string_view sharding_key) ORBITMQ_REQUIRES(mutex_);
  void EraseIfUnused(const OrderedKey& key) ORBITMQ_REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::unordered_map<std::string, OrderedKey> keys_ ORBITMQ_GUARDED_BY(mutex_);
  std::string last_name_ ORBITMQ_GUARDED_BY(mutex_);  // NameOf reuses its memory.
  size_t blocked_count_ ORBITMQ_GUARDED_BY(mutex_) = 0;
};

}  // namespace orbitmq::client
