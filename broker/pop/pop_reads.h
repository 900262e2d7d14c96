// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/clients/filter_hold.h"
#include "broker/pop/pop_journal.h"

namespace orbitmq::broker {

// The reads of one poll. A search gets what is in memory or was fetched for it. Its first other read is a
// miss: the owner calls Fetch on a read executor and then repeats the search (decision 0172).
//
// Threads: one at a time. Only Fetch blocks.
class PopReads final {
 public:
  struct Position {
    const QueueKey& queue;
    // PopQueue::id, or 0 if there is none. It changes if the topic is re-created and reuses its offsets.
    uint64_t incarnation = 0;
    int64_t offset = 0;
  };
  explicit PopReads(store::MessageStore& store) : store_(store) {}

  // These two return nullopt from the first miss on. `hold`, unless it is null, is part of `filter`, and
  // is applied to the slice.
  std::optional<store::QueueSlice> Slice(const Position& from, const store::ReadLimits& limits,
                                         const FilterRef& filter, const HoldRef& hold);
  // Errors: those of ReadMessageAtQueueOffset.
  std::optional<Result<StoredMessage>> Message(const Position& at);

  // Whether a hold has ended a slice.
  bool held() const { return held_; }
  // Whether the search must be repeated after a Fetch.
  bool missed() const { return missed_.has_value(); }
  // Whether further misses are ignored, so that a poll ends even if other pops keep overtaking it.
  bool exhausted() const { return fetch_count_ >= kFetchesMax; }
  // Performs the missed read, and releases the results that the last search did not use. Requires missed().
  void Fetch();

 private:
  // More than an undisturbed search needs: one for each message and each empty read.
  static constexpr int kFetchesMax = 64;

  struct Read {
    QueueKey queue;
    uint64_t incarnation = 0;
    int64_t offset = 0;
    std::optional<store::ReadLimits> limits{};  // Set for a slice.
    FilterRef filter{};
    HoldRef hold{};
    std::optional<store::QueueSlice> slice{};
    std::optional<Result<StoredMessage>> message{};
    bool used = false;
  };
  enum class Kind : uint8_t { kSlice, kMessage };
  const Read* FindFetched(const Position& at, Kind kind);

  store::MessageStore& store_;
  std::optional<Read> missed_;
  std::vector<Read> fetched_;
  int fetch_count_ = 0;
  bool held_ = false;
};

}  // namespace orbitmq::broker
