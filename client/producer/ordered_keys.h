// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <compare>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "common/base/mutex.h"
#include "orbitmq/status.h"

namespace orbitmq::client {

// Records which keys of an ordered producer are blocked, and lets the application resume a key only when it
// has seen all of the key's results. Otherwise a resent message could overtake one whose failure is still on
// its way to a callback.
//
// Threads: any. A Ticket keeps this object alive.
class OrderedKeys final : public std::enable_shared_from_this<OrderedKeys> {
 public:
  struct Key {
    std::string topic;  // Without the namespace.
    std::string sharding_key;
    friend auto operator<=>(const Key&, const Key&) = default;
  };
  // Held by a send from its call until the application has handled its result. All tickets of a key that
  // exist at the same time point to the same object.
  using Ticket = std::shared_ptr<const Key>;
  Ticket Enter(Key key);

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
    const Key* const outer_;
  };

  // Does nothing if the key is already blocked.
  void Block(const Ticket& ticket, const Status& cause);
  // Returns the error for a send of a blocked key, and otherwise OK.
  Status Check(const Ticket& ticket) const;
  // See Producer::ResumeKey.
  Status Resume(const Key& key);

 private:
  struct State {
    size_t tickets = 0;
    Status cause;  // OK unless the key is blocked.
  };
  using States = std::map<Key, State>;

  void Leave(States::iterator key);

  mutable Mutex mutex_;
  States states_ ORBITMQ_GUARDED_BY(mutex_);  // The keys that have tickets or are blocked.
};

}  // namespace orbitmq::client
