// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/message/message_codec.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The value of kResentProperty.
std::string ResentMarker(const MessageView& dead_letter, int64_t resent_ms);

// Finds out which dead letters have been resent, by searching the group's retry topics for marked copies
// (decision 0134). The object is only a cache of that search and has a bounded size.
//
// Threads: one executor that may block. `store` must outlive the object.
class ResendHistory final {
 public:
  explicit ResendHistory(store::MessageStore& store) : store_(store) {}

  // Call before the lookups of each request. It limits how much of the log they read together.
  void BeginRequest();
  // Returns when `dead_letter` was last resent to queue 0 of one of `retry_topics`, or 0 if never. Only
  // dispatched copies count. Errors: kBusy if the search must continue in another request (the text names the
  // remaining work), kIoError or kUnavailable if a copy or its dead letter cannot be read.
  Result<int64_t> LastResent(const MessageView& dead_letter, std::span<const std::string> retry_topics);

 private:
  struct Resend {
    LogOffset dead_letter{-1};
    int64_t time_ms = 0;
  };
  // How far a retry topic has been searched.
  struct SearchPosition {
    LogOffset log_offset{};  // It stays valid when the topic is deleted and created again.
    // The same position in the archive, which has no consume queue to look it up in.
    int64_t archive_id = -1;
    int64_t queue_offset = 0;
  };
  // The history of a fixed range of offsets of one dead-letter queue.
  struct Window {
    QueueKey queue{};
    int64_t begin = 0;
    std::vector<Resend> resends{};  // Indexed by queue offset minus `begin`; grows on demand.
    std::map<std::string, SearchPosition> searched_to{};  // By retry topic.
  };
  Window& WindowOf(const MessageView& dead_letter);
  Status Search(Window& window, const std::string& retry_topic);
  Status AddMarker(Window& window, std::string_view marker);

  store::MessageStore& store_;
  uint64_t generation_ = 0;    // Of the log that `windows_` describes.
  std::list<Window> windows_;  // The most recently used comes first.
  int reads_left_ = 0;
};

}  // namespace orbitmq::broker
