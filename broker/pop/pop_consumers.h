// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "broker/clients/client_table.h"
#include "broker/metadata/offset_table.h"
#include "broker/pop/pop_window.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Tracks the progress of one consumer (a group on one connection) through the messages it has popped. The
// Java push consumer prefetches, and silently drops messages whose invisible time expires in its local queue.
// The broker infers this from the order of deliveries and acks (decision 0150).
//
// Threads: the pop service's executor.
class PopConsumer final {
 public:
  // The position of a message in this consumer's delivery order.
  struct Position {
    uint64_t batch = 0;  // 0 for an ordered delivery, whose progress is not tracked.
    int64_t offset = 0;
    friend auto operator<=>(const Position&, const Position&) = default;
  };

  PopConsumer(uint64_t peer_id, Holder holder, proto::Language language = proto::Language::kUnknown)
      : peer_id_(peer_id), address_(holder.name), user_(holder.user), language_(language) {}
  uint64_t peer_id() const { return peer_id_; }
  const std::string& address() const { return address_; }

  const std::string& user() const { return user_; }  // Empty without access control.
  proto::Language language() const { return language_; }
  PopWindow& window() { return window_; }
  // Allocates a sequence number for the messages that one pop reads from one queue.
  uint64_t NextBatch() { return ++last_batch_; }
  // Records that the consumer acknowledged this message or changed its invisible time.
  void RecordProgress(Position position);
  // Whether the consumer has made progress since it received this message, but only on earlier messages.
  bool IsStillInLocalQueue(Position position) const {
    return position.batch != 0 && position.batch <= last_batch_at_progress_ && furthest_progress_ < position;
  }

 private:
  const uint64_t peer_id_;
  const std::string address_;
  const std::string user_;
  const proto::Language language_;
  PopWindow window_;
  uint64_t last_batch_ = 0;
  uint64_t last_batch_at_progress_ = 0;  // last_batch_ at the last call of RecordProgress.
  Position furthest_progress_;
};

// The registry of PopConsumer objects, which are owned by their in-flight messages. The registry itself keeps
// those whose window is limited, while they are members of their group. ClientTable therefore bounds them.
// Threads: the pop service's executor.
class PopConsumers final {
 public:
  explicit PopConsumers(const ClientTable& clients) : clients_(clients) {}

  std::shared_ptr<PopConsumer> FindOrCreate(const net::ServerRequest& pop, const std::string& group);
  // Returns null unless the sender's window is limited.
  std::shared_ptr<PopConsumer> FindLimited(const net::ServerRequest& pop, const std::string& group) const;
  // Shrinks the window of a Java push consumer. Other consumers fetch only what their application requests,
  // or renew what they have prefetched, so their expiries are failures rather than a sign of overload.
  void RecordExpired(const std::shared_ptr<PopConsumer>& consumer, const OffsetKey& queue,
                     uint64_t completed_before);
  // Removes consumers that have no messages in flight and no limited window.
  void Prune();

 private:
  using Key = std::pair<uint64_t, std::string>;  // The connection id and the group.
  struct Limited {
    std::shared_ptr<PopConsumer> consumer;
    std::string topic;  // One of its subscriptions.
  };
  bool IsMember(const Key& key, std::string_view topic) const;

  const ClientTable& clients_;
  std::map<Key, std::weak_ptr<PopConsumer>> consumers_;
  std::map<Key, Limited> limited_;
};

// Counts, per group, the messages that expired while still in a consumer's local backlog. A count is dropped
// ten minutes after its last increment. Threads: any.
class BacklogExpiries final {
 public:
  void Add(std::string_view group, MonoTime now);
  std::map<std::string, int64_t> Recent(MonoTime now) const;

 private:
  struct Count {
    int64_t messages = 0;
    MonoTime until{};
  };
  mutable Mutex mutex_;
  std::map<std::string, Count, std::less<>> by_group_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
