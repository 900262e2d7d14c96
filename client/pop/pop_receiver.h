// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/pop/lite_subscriber.h"
#include "client/pop/pop_client.h"
#include "client/pop/pop_prefetch.h"
#include "orbitmq/simple_consumer.h"

namespace orbitmq::client {

// Serves Receive calls from several sources. A source is one queue, or all queues of a topic on one broker.
// Sources that may have messages are popped round robin. The others are long-polled with a NOTIFICATION
// request, which does not consume messages (decision 0097). Embedded in the owner of the GroupMember.
//
// Lite topics have no notification, so a long pop takes its place. Its messages are held briefly for a call
// that can take all of them, and are otherwise released. Releasing only some would also release the others.
//
// Threads: owned by the loop.
// Invariants:
//   1. Messages are popped only for a waiting call and, without a PopPrefetch, no more than it requested.
//   2. A failed source is not popped again until it responds to a notification, so a dead broker does not
//      delay later calls.
//   3. Each source has at most one notification in flight.
class PopReceiver final {
 public:
  using Messages = std::vector<ReceivedMessage>;
  enum class Order : uint8_t { kAny, kFifo, kLite };

  // `prefetch` may be null. `lite` is required for Order::kLite.
  PopReceiver(GroupMember& member, PopClient& pop_client, Order order, PopPrefetch* prefetch = nullptr,
              const LiteSubscriber* lite = nullptr)
      : member_(member), pop_client_(pop_client), order_(order), prefetch_(prefetch), lite_(lite) {}

  // Replaces the sources of `topic`. Sources of unsubscribed topics are removed automatically.
  void SetSources(const std::string& topic, const std::vector<MessageQueue>& names);
  // During a lookup more sources may appear, so no call completes empty. Lookups may overlap.
  void BeginLookup() { ++lookups_in_flight_; }
  void EndLookup();
  std::vector<MessageQueue> Sources() const;
  // Like SimpleConsumer::Receive, but the messages may still be compressed. The options must be valid.
  void Receive(const ReceiveOptions& options, Completion<Messages> done);
  // Fails all calls with `error` and releases their popped messages and any prefetched ones.
  void FailCalls(const Status& error);
  // Marks a source as possibly having messages, for cases in which its broker sends no notification.
  void MarkReady(const MessageQueue& name);
  void Describe(proto::ConsumerRunningInfo& info) const;
  void AddStatistics(ConsumerStatistics& statistics) const;
  // How many messages of the recent size fit into the rest of the memory budget.
  size_t MessagesWithinBudget() const { return member_.queues().budget().available() / message_bytes_; }

 private:
  struct Source {
    MessageQueue name{};
    bool ready = true;               // May have messages.
    bool long_poll_pending = false;  // A notification is in flight or scheduled.
    bool notified = false;           // No pop has completed since the last notification.
    int64_t rest_count = 0;
    size_t response_bytes = kMessageOverheadBytes;  // The memory of the last response that had messages.
    int64_t last_pop_ms = 0;
    Status failure{};  // Result of the last request.
    // Attempt id of an ordered pop whose response was lost. Reusing it avoids waiting out the invisible time.
    std::string lost_attempt_id{};
    std::optional<Endpoint> last_master{};  // The master that received the last request.
    Messages held{};                        // The result of a long lite pop.
    Millis held_invisible_time{0};          // What a call may expect of `held`.
    Timer hold_timer{};
  };
  struct Call {
    ReceiveOptions options{};
    MonoTime deadline{};
    Completion<Messages> done{};  // Empty once the call has completed.
    // Even past its deadline, a call polls as many sources as there are, unless one fails.
    size_t polls_left = 0;
    size_t pops_in_flight = 0;
    Messages messages{};
    std::optional<MonoTime> prefetch_sent_at{};  // When the call's pops were sent, if they prefetch.
  };
  using SourcePtr = std::shared_ptr<Source>;
  using CallPtr = std::shared_ptr<Call>;

  std::weak_ptr<PopReceiver> Weak() { return member_.SharedPtrTo(this); }
  void ServeCallsSoon();
  void ServeCalls();
  SourcePtr NextReadySource();
  Result<Endpoint> MasterOf(const Source& source) const;
  void PopFrom(const SourcePtr& source, const CallPtr& call);
  void OnPopped(const SourcePtr& source, Call& call, Result<PopClient::PopResult> popped);
  static int64_t FetchLimit(const Source& source);
  int64_t PrefetchCount(const Source& source, const Call& call) const;
  void FinishPops(Call& call);
  void ReleaseStale(MonoTime now);
  void LongPoll(const SourcePtr& source);
  void LongPopLite(const SourcePtr& source, const Endpoint& master);
  void Hold(const SourcePtr& source, Messages messages, Millis invisible_time);
  void ReleaseHeld(Source& source);
  std::string NextAttemptId(Source& source);
  void OnSourceFailed(const SourcePtr& source, const Status& error);
  void BackOff(const SourcePtr& source, Duration time);
  Result<Messages> EmptyResult() const;

  GroupMember& member_;
  PopClient& pop_client_;
  const Order order_;
  PopPrefetch* const prefetch_;
  const LiteSubscriber* const lite_;
  size_t message_bytes_ = kMessageOverheadBytes;  // The average memory per message in the last pop.
  Timer stale_timer_;
  std::map<MessageQueue, SourcePtr> sources_;
  MessageQueue last_popped_source_;
  Status route_error_;          // Why there are no sources.
  std::vector<CallPtr> calls_;  // Oldest first.
  size_t lookups_in_flight_ = 0;
  bool serve_calls_posted_ = false;
  MonoTime timer_due_ = kNever;
  Timer timer_;
};

// Returns the sources for PopReceiver::SetSources: "any queue" on each broker of the route.
std::vector<MessageQueue> PopSourcesOf(const TopicRoute& route);

}  // namespace orbitmq::client
