// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "broker/pop/pop_reads.h"
#include "broker/pop/pop_requests.h"
#include "broker/pop/pop_retries.h"
#include "broker/pop/pop_tracker.h"
#include "remoting/protocol/headers/pop.h"

// A single search of the queues for a pop, peek or notification. Threads: the pop service's executor.
namespace orbitmq::broker {

// Returns whether the window of a consumer, which was full, has room at this time.
using PopWindowCheck = std::function<bool(MonoTime now)>;

struct PopSearchResult {
  proto::PopMessageResponseHeader header{};
  BytesChain records{};  // One element per message.
  size_t bytes = 0;
  bool messages_available = false;  // Notifications only: a pop may find messages.
  bool stopped_early = false;       // The search stopped after the filter dropped many messages; more remain.
  bool held = false;                // It waits at a message that only another member wants.
  std::string limit_reason{};       // If not empty, describes the limit that stopped the search.
  store::Blocked archive = store::Blocked::kNo;  // kDownloading if any download is in progress.
  PopWindowCheck throttled{};                    // Null unless the consumer's window was full.
  // For each PopQueue id, a range that includes the offsets that were put in flight.
  std::vector<std::pair<uint64_t, OffsetRun>> delivered{};
};

struct PopSearch : PopContext {
  PopTracker& tracker;
  PopCounters& counters;
  const PopPoll& poll;
  const TopicEntry& topic;
  uint64_t random;  // Seeds the choice of the order in which the queues are read.
  const net::ServerRequest& request;
  PopReads& reads;
  LiteClient* lite_client;  // Null unless this is a lite pop by a client that reads anything.
};

// A pop adds the messages it finds to the tracker; peeks and notifications do not. If a read misses, the
// search returns no messages and puts none in flight.
PopSearchResult SearchQueues(const PopSearch& search);

// The retry topics that a request may read in addition to its topic: always both the V1 and the V2 name.
std::vector<std::string> RetryTopicsOf(const PopPoll& poll);

}  // namespace orbitmq::broker
