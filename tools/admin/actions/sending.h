// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <condition_variable>
#include <mutex>
#include <string>
#include <vector>

#include "common/message/message_properties.h"
#include "common/metrics/metrics.h"
#include "orbitmq/producer.h"
#include "orbitmq/send_result.h"
#include "remoting/protocol/json/json.h"
#include "tools/admin/client/cluster.h"
#include "tools/admin/query/messages/queue_reading.h"

namespace orbitmq::tools {

// If the topic has no route, falls back to the route of TBW102 like the Java producer; the broker then
// creates the topic.
Result<proto::TopicRouteData> RouteForSending(Cluster& cluster, const std::string& topic);
// Returns the writable queues of that route with their masters, sorted. Fails if there are none.
Result<std::vector<QueueSpan>> WritableQueues(Cluster& cluster, const std::string& topic);
Result<std::vector<QueueSpan>> WritableQueues(const proto::TopicRouteData& route, const std::string& topic);

// Options for an SDK producer that uses the cluster's servers and timeout.
ProducerOptions ToolProducerOptions(Cluster& cluster);

struct MessageToSend {
  std::string body;
  PropertyMap properties{};  // A unique key is added if there is none.
  std::string group = "CLI_PRODUCER";
};
// Adds the members of a JSON object to the message. Returns a usage error unless all values are strings and
// no name is reserved.
Status AddUserProperties(proto::JsonRef object, MessageToSend& message);

// Returns `proposed`, unless the message names a lite topic, which determines the queue of the same topic.
// Fails if that queue has no master, because another one would break the order.
Result<QueueSpan> QueueToSendTo(Cluster& cluster, const MessageToSend& message, const QueueSpan& proposed);

struct SentMessage {
  std::string id;  // The unique key.
  net::SendReply reply;
};
// Sends once, without retries. A dry run only reports what it would send.
Result<SentMessage> SendOnce(Cluster& cluster, const QueueSpan& to, MessageToSend message);

// Counts sent or received messages, and limits the number of in-flight sends.
// Threads: any.
class MessageTally final {
 public:
  struct Metrics {
    int64_t count = 0;
    int64_t bytes = 0;
    int64_t not_durable = 0;  // Part of `count`: stored, but not flushed or copied to a slave in time.
    int64_t failed = 0;
    Status first_failure{};
    Histogram latency{};
  };
  explicit MessageTally(int64_t sends_in_flight_max = 0) : sends_in_flight_max_(sends_in_flight_max) {}
  // Call before each send. Blocks while too many sends are in flight. Returns false if any send has failed.
  bool BeginSend() {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, [this] { return sends_in_flight_ < sends_in_flight_max_; });
    ++sends_in_flight_;
    return metrics_.failed == 0;
  }
  // Call after BeginSend if nothing is sent after all. Complete calls it too.
  void EndSend() {
    const std::lock_guard<std::mutex> lock(mutex_);
    --sends_in_flight_;
    changed_.notify_all();
  }
  void Complete(const Result<SendResult>& result, size_t bytes, Duration took = {}) {
    if (result.ok()) {
      Add(bytes, took, result->status);
    } else {
      const std::lock_guard<std::mutex> lock(mutex_);
      if (metrics_.failed++ == 0) metrics_.first_failure = result.status();
    }
    EndSend();
  }
  // Waits until every send has completed, successfully or not.
  void AwaitAll() {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, [this] { return sends_in_flight_ == 0; });
  }
  // Returns true once fewer than `count` sends are in flight, or false after `timeout`.
  bool AwaitFewerThan(int64_t count, Duration timeout) {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, timeout, [this, count] { return sends_in_flight_ < count; });
  }
  void Add(size_t bytes, Duration took, SendStatus status = SendStatus::kOk) {
    const std::lock_guard<std::mutex> lock(mutex_);
    ++metrics_.count;
    metrics_.bytes += static_cast<int64_t>(bytes);
    metrics_.not_durable += status == SendStatus::kOk ? 0 : 1;
    metrics_.latency.Record(took.count());
  }
  // A cheap alternative to Read, which copies 30 KiB.
  int64_t count() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return metrics_.count;
  }
  Metrics Read() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return metrics_;
  }

 private:
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  const int64_t sends_in_flight_max_;
  int64_t sends_in_flight_ = 0;
  Metrics metrics_;
};

// Returns the name of Apache's SendStatus for a response code that indicates a stored message.
std::string_view SendStatusName(int32_t code);

}  // namespace orbitmq::tools
