// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <set>
#include <string>

#include "client/producer/send_context.h"
#include "client/producer/send_record.h"
#include "client/runtime/route_cache.h"
#include "remoting/stubs/broker_stub.h"

namespace orbitmq::client {

// What the attempts of some sends have left behind.
struct SendHistory {
  MonoTime began;
  MonoTime deadline;
  MonoTime not_before{};  // The end of a backoff.
  int attempts = 0;
  int failures = 0;  // Failed attempts that count against ProducerOptions::retries.
  int backoffs = 0;
  Persisted persisted = Persisted::kNo;  // The worst case of all attempts.
  Status error{};                        // Of the last attempt.
  Status rejection{};                    // The last transient error from a broker.
  std::optional<MessageQueue> pinned{};  // It may have the messages and deduplicates, so retries go there.
  std::string last_broker{};
  std::set<std::string> brokers{};  // All that have been tried.
  std::set<std::string> failed_since_backoff{};

  // Adds this history to the error with which the sends fail.
  Status Describe(const Status& last, const std::string& topic, MonoTime now) const;
};

// The queue that may have the send already, adapted to the current route. An error if the send must end.
Result<std::optional<MessageQueue>> PinOf(const SendRecord& send, const std::string& topic,
                                          const TopicRoute& route);

// One attempt to store one or more sends in a queue, and the rules for what follows it.
//
// Threads: owned by the client's loop.
// Invariant: an attempt counts against ProducerOptions::retries only if it may have stored the messages, or
// has failed for a reason that is not transient.
struct SendBatch : RecordList {
  MessageQueue queue;
  RoutePtr route;  // The one that chose the queue.
  Endpoint master;
  MonoTime began;
  SendHistory history;

  const SendRecord& first() const { return records.front(); }
  bool oneway() const { return first().details && first().details->message.oneway; }
  bool has_fixed_queue() const;
  bool deduplicated() const { return history.pinned || route->dedup_windows.contains(queue.broker_name); }
  // The part of its timeout that a send divides among the brokers, for one attempt each.
  Duration FailoverTime(const ProducerOptions& options) const;
  // Reserves time for other brokers in case this one hangs.
  Duration AttemptTimeout(const SendContext& context) const;

  // The ids of the messages are left to DeliverResults.
  SendResult ResultOf(net::SendReply& reply, const Namespace& name_space) const;
  // These update the history. They return whether the sends must be tried again.
  bool RecordFailure(const Status& error, const SendContext& context);
  bool RecordNotOk(const SendContext& context);  // A result other than SendStatus::kOk.
  void RecordPersisted(Persisted persisted);

 private:
  bool HasUntriedBroker(const SendContext& context) const;
  bool ConsumeRetry(const Status& error, const ProducerOptions& options);
  bool MayFollowTheRing() const;
};

}  // namespace orbitmq::client
