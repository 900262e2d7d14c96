// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/producer/sender.h"

namespace orbitmq::client {

// The state of one send across its attempts. Threads: owned by the client's loop.
struct Sender::Operation {
  static constexpr size_t kNoIndex = SIZE_MAX;
  size_t index = kNoIndex;  // Position in operations_, until the send completes.
  uint64_t serial = 0;      // Increases in call order.
  OutgoingMessage message;
  SendTarget target;
  Duration timeout{0};
  // The time that is divided among the brokers for one attempt each, if it is less than the timeout.
  Duration failover_time = Duration::max();
  MonoTime deadline;
  std::optional<MonoTime> began;  // When the timeout started. By default, in Sender::Begin.
  Completion<SendResult> done;
  UniqueFunction<void(const Status& cause)> on_delayed;  // Optional. Called whenever the send has to wait.
  PendingSends::Token pending;
  int attempts = 0;
  int failures = 0;  // Failed attempts that count against `retries`.
  int backoffs = 0;
  bool in_flight = false;
  bool route_refreshed = false;  // Refreshed because the cached route had no writable queue.
  bool ring_changed = false;     // The send has failed because of SendTarget::chosen_by.
  MonoTime last_attempt_at;
  Endpoint last_address;
  std::string last_broker;
  int32_t last_queue_id = 0;
  // For a topic with a dedup.window, the route that chose the queue. The cached route may have changed since.
  RoutePtr route;
  std::optional<MessageQueue> pinned;    // It may have the message and deduplicates, so retries go there.
  std::set<std::string> failed_brokers;  // All brokers that have failed.
  std::set<std::string> failed_since_backoff;  // Brokers that have failed since the last backoff.
  std::string awaited_broker;                  // The broker that this send is waiting for or probing, if any.
  Status rejection;  // The broker error, possibly for another send, that made this send wait.
  Persisted persisted = Persisted::kNo;
  std::optional<SendResult> stored_result;  // A result other than kOk, kept while another broker is tried.
  std::string positions;  // From the response. See proto::SendMessageResponseHeader::orbitmq_positions.
  Timer timer;

  bool completed() const { return index == kNoIndex; }
  // Whether the send must not fail over to another queue.
  bool has_fixed_queue() const { return target.has_fixed_queue() || message.has_idempotency_key; }
  bool IsDeduplicatedAt(const std::string& broker) const {
    return pinned || (route && route->dedup_windows.contains(broker));
  }
  // Call when the last attempt may have stored the message.
  void PinIfDeduplicated();
  void BeginWait(const Status& cause) {
    failed_since_backoff.clear();
    target.first_queue.reset();
    if (on_delayed) on_delayed(cause);
  }
  // Adapts the pin to a newer route, or removes it. Returns an error if the send must end.
  Status CheckPin(const TopicRoute& current);
  void RecordPersisted(Persisted by_last_attempt);
  SendResult ResultOf(net::SendReply reply, const Namespace& name_space) const;
  // Adds the history of the send to its last error.
  Status Describe(const Status& error, MonoTime now);
  void RecordFailure() {
    failed_brokers.insert(last_broker);
    failed_since_backoff.insert(last_broker);
  }
};

}  // namespace orbitmq::client
