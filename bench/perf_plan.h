// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/endpoint.h"
#include "common/metrics/metrics.h"
#include "orbitmq/result.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/transport/tls.h"

namespace orbitmq::bench {

// A queue of the topic under test, and its broker's address.
struct PerfQueue {
  std::string broker_name;
  int32_t queue_id = 0;
  Endpoint address;
};

// A body starts with the message's scheduled send time (monotonic nanoseconds), or for a timer message its
// delivery time (Unix nanoseconds). If the body is large enough, the run id follows, which distinguishes this
// run's messages from older ones in the topic.
inline constexpr size_t kDueBytes = 8;
inline constexpr size_t kStampBytes = 16;

// The delivery time of timer messages.
struct PerfTimers {
  int64_t at_ms = 0;      // Unix time; 0 = the time of the send.
  int64_t delay_ms = 0;   // Added to that time.
  int64_t spread_ms = 0;  // Each message adds a random delay below this.
  bool enabled() const { return at_ms > 0 || delay_ms > 0; }
};

// Whether to use pop, and if so, whether to acknowledge per message or per pop.
enum class PerfPop : uint8_t { kNo, kSingleAcks, kBatchAcks };

struct PerfPlan {
  std::string topic;
  std::string group;
  std::vector<PerfQueue> queues;
  size_t in_flight = 64;      // Maximum in-flight sends per connection.
  size_t body_bytes = 1024;   // At least kDueBytes.
  bool transactions = false;  // Send each message as a transaction and commit it once it is stored.
  uint64_t send_count = 0;    // Per connection; 0 = until Stop.
  double send_rate = 0;       // Messages per second per connection; 0 = unlimited.
  Duration send_timeout = std::chrono::seconds(10);
  PerfTimers timers;
  PerfPop pop = PerfPop::kNo;
  int32_t pull_batch = 32;
  int32_t topic_queue_count = 8;  // For a topic that the broker creates automatically.
  uint64_t run_id = 0;            // Identifies this run's messages.
  int64_t backlog = 0;      // Start this many messages before the end of each queue; 0 = at its beginning.
  net::RequestSigner sign;  // Null if requests are not signed.
  std::shared_ptr<net::TlsContext> tls;  // Null for plaintext.
};

// The results of one connection, merged for the report.
struct PerfTally {
  uint64_t sent = 0;
  uint64_t send_failed = 0;
  uint64_t received = 0;
  uint64_t received_own = 0;         // Those sent by this run (all, if bodies are too short for a run id).
  uint64_t received_body_bytes = 0;  // Bodies only, as stored (before decompression).
  uint64_t early = 0;                // Timer messages that arrived before their due time.
  Histogram send_latency;
  Histogram end_to_end;  // From the due time in the body to the arrival of the pull reply.
  std::map<std::string, uint64_t> errors;

  void Merge(const PerfTally& other);
  void CountError(const Status& status);
};

}  // namespace orbitmq::bench
