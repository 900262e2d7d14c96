// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/message/outgoing_message.h"
#include "client/producer/pending_sends.h"
#include "client/producer/queue_selector.h"
#include "client/runtime/client_instance.h"
#include "client/runtime/name_space.h"
#include "common/base/completion.h"
#include "orbitmq/producer.h"
#include "orbitmq/send_result.h"

namespace orbitmq::client {

struct SenderSettings {
  std::string group;
  Namespace name_space;  // Stripped from the queues that results and selectors show to the application.
  Duration attempt_timeout_max{0};  // 0 divides the remaining time among the untried brokers.
  int retries = 2;
  bool retry_when_not_stored_ok = false;
  int32_t default_topic_queue_count = 4;
  bool latency_fault_avoidance = false;
  // A send fails immediately if its topic has never had a route, and no broker would create it.
  bool fail_without_topic = false;
  // Called when a send with OutgoingMessage::waits_for_quota restarts its timeout.
  std::function<void(const Status& rejection)> on_throttled;
  // Called when a message with an idempotency key goes to a broker that does not deduplicate its topic.
  std::function<void(const MessageQueue& queue)> on_missing_window;
};

// Runs a task on a thread that may call the application's queue selector.
using SelectorThread = std::function<void(Task)>;

// Selects a message's queue. At most one of queue, key and selector is set; by default the sender chooses.
struct SendTarget {
  std::optional<MessageQueue> queue;
  std::optional<int32_t> key_hash;  // Of the sharding key or the lite topic.
  std::string lite_topic;
  QueueSelector selector;
  std::shared_ptr<const Message> message;  // Passed to the selector.
  SelectorThread selector_thread;          // Set if there is a selector.
  // The route whose hash ring chose `queue`, if any. The send fails rather than follow an outdated ring.
  RoutePtr chosen_by{};
  std::optional<MessageQueue> first_queue{};  // For a send that can use any queue, the one to try first.

  // Whether the application chooses the queue.
  bool has_fixed_queue() const { return queue || key_hash || selector; }
  // The result points into this object and `outgoing`.
  QueueKeys KeysOf(const OutgoingMessage& outgoing) const {
    return {lite_topic, key_hash, outgoing.has_idempotency_key ? outgoing.message_id : std::string_view()};
  }
};

// Sends messages for one producer group: resolves the route, selects a queue and retries until the deadline.
//
// Threads: owned by the client's loop, where completions also run.
// Invariants:
//   1. A send completes exactly once. A one-way send succeeds when its request has left this process.
//   2. No attempt starts after the send's deadline.
//   3. Status::persisted of a failed send is the worst case over all its attempts.
//   4. An attempt counts against SenderSettings::retries only if it may have stored the message or failed for
//      a non-transient reason.
//   5. Sends that wait for a route or a broker are sent in call order, ahead of later sends.
class Sender final {
 public:
  Sender(ClientInstance& instance, SenderSettings settings);
  ~Sender();
  Sender(const Sender&) = delete;
  Sender& operator=(const Sender&) = delete;

  struct Operation;
  using OperationPtr = std::shared_ptr<Operation>;
  // Creates a send. Thread-safe, so that a large message is moved only once. A send that is never passed to
  // Begin completes with kCancelled.
  static OperationPtr NewSend(OutgoingMessage message, SendTarget target, Duration timeout,
                              Completion<SendResult> done);
  void Begin(OperationPtr op, PendingSends::Token pending = {});
  void Send(OutgoingMessage message, SendTarget target, Duration timeout, Completion<SendResult> done) {
    Begin(NewSend(std::move(message), std::move(target), timeout, std::move(done)));
  }

  // Fails a send that has been passed to Begin, unless it has completed.
  void Abort(const OperationPtr& op, const Status& error);
  // Fails all sends with kCancelled.
  void CancelAll();
  // Retries the sends that are waiting for a route.
  void OnRouteChanged();
  // Whether the broker has recently failed to respond, so that sends should prefer others.
  bool Avoids(const std::string& broker) const { return !health_.Available(broker, instance_.Now()); }
  // The reference is valid until the next call.
  QueueRotation& RotationOf(const std::string& topic);
  ClientInstance& instance() const { return instance_; }
  bool has_sent_requests() const { return !registrations_.empty(); }
  // The topics that this sender has sent to.
  const std::set<std::string>& topics() const { return topics_; }

 private:
  void RouteAndSend(const OperationPtr& op);
  void FetchRoute(const OperationPtr& op, const RouteLookup& lookup);
  void OnRouteResolved(const OperationPtr& op, const Result<RoutePtr>& route);
  void RunSelector(const OperationPtr& op, RoutePtr route);
  void PickQueue(const OperationPtr& op, const RoutePtr& route, std::optional<size_t> selected);
  void Attempt(const OperationPtr& op, const MessageQueue& queue);
  // A broker can forward a reply only after it has received a heartbeat on the current connection. Returns
  // false if the request must wait for that heartbeat, after which it is attempted again.
  bool EnsureRegistered(const Endpoint& master, const OperationPtr& op, const MessageQueue& queue);
  void OnRegistered(const Endpoint& master, const Status& outcome, MonoTime began);
  // Parks a send until its queues have a master or its deadline passes. A send whose message is already
  // stored completes instead.
  void AwaitRoute(const OperationPtr& op, const Status& error);
  // Refreshes the routes of the topics that are due for a poll.
  void PollRoutes();
  // Stops polling topics that no send is waiting for.
  void PruneRoutePolls();
  // Parks a send until `broker`, which is currently unavailable, accepts messages again.
  void AwaitBroker(const OperationPtr& op, const std::string& broker, const Status& error);
  // Retries the first parked send after a backoff, and repeats until a send reaches the broker.
  void ProbeLater(const std::string& broker);
  void Probe(const std::string& broker);
  // Resumes all sends that are waiting for `broker`.
  void EndOutage(const std::string& broker);
  void OnReply(const OperationPtr& op, Result<net::SendReply> reply, MonoTime began);
  void RetryOrFail(const OperationPtr& op, const Status& error);
  // Whether a send may be retried after an error that is not transient.
  bool ConsumeRetry(Operation& op, const Status& error) const;
  void Succeed(const OperationPtr& op, SendResult result);
  void Fail(const OperationPtr& op, const Status& error);
  void RemoveOperation(const OperationPtr& op);
  // The header points into `op` and `queue`.
  proto::SendMessageRequestHeaderView HeaderOf(const Operation& op, const MessageQueue& queue);
  RouteLookup LookupOf(const std::string& topic) const;
  // Like LookupOf, for when the cached route may be stale.
  RouteLookup StaleLookupOf(const std::string& topic, std::optional<Endpoint> failed_broker = {}) const;
  // Whether the send may go to a broker with a master that it has not tried since its last backoff.
  bool HasUntriedBroker(const Operation& op) const;
  static Status NoMasterError(const Operation& op);
  Duration TimeLeft(const Operation& op);
  // The timeout for one attempt on `broker`. Reserves time for other brokers in case this one hangs.
  Duration AttemptTimeout(const Operation& op, const std::string& broker);
  void RecordHealth(const std::string& broker, const Status& outcome, Duration took);

  ClientInstance& instance_;
  const SenderSettings settings_;
  Random random_;
  BrokerHealth health_;
  std::map<std::string, QueueRotation> rotations_;  // Keyed by topic.
  std::set<std::string> topics_;
  uint64_t next_serial_ = 1;
  std::vector<OperationPtr> operations_;             // Each operation stores its own index.
  std::map<uint64_t, OperationPtr> awaiting_route_;  // Keyed by serial, that is, in call order.
  // Polling state of a topic since sends started waiting for its route.
  struct RoutePolls {
    int count = 0;
    MonoTime next;
  };
  std::map<std::string, RoutePolls> route_polls_;  // One entry per topic in awaiting_route_.
  Timer route_timer_;
  // A broker that is down or rejects all messages. One send at a time probes whether it has recovered.
  struct Outage {
    std::map<uint64_t, OperationPtr> waiting;  // Keyed by serial.
    Status error;
    int backoffs = 0;
    Timer timer;
  };
  std::map<std::string, Outage> outages_;  // Keyed by broker name.
  // The heartbeat that registers this client with a broker before its first request-reply message.
  struct Registration {
    std::optional<uint64_t>
        closed_count_at_heartbeat;  // ClientInstance::closed_connection_count() when the heartbeat succeeded.
    std::vector<std::pair<OperationPtr, MessageQueue>> waiting;
  };
  std::map<Endpoint, Registration> registrations_;
  // Set to null by the destructor, so that late responses do not touch this object.
  std::shared_ptr<Sender*> self_;
};

}  // namespace orbitmq::client
