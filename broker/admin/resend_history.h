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

#include "broker/metadata/topic_table.h"
#include "common/message/message_codec.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The value of kResentProperty.
std::string ResentMarker(const MessageView& dead_letter, int64_t resent_ms);

// The last thing that an operator did with a dead letter.
struct DeadLetterHandling {
  int64_t time_ms = 0;     // 0 while the dead letter is pending.
  bool discarded = false;  // Otherwise it was resent.
};

struct PendingDeadLetters {
  int64_t count = 0;
  int64_t recent = 0;
  QueueOffset latest{-1};
};

// The sorted names of the topics in which a resent dead letter of any group can be.
std::vector<std::string> RetryTopicsIn(const TopicTable& topics);

// Finds out which dead letters have been resent or discarded, by searching the group's retry topics and the
// topic of discards for markers (decision 0134). The object is only a cache of that search and has a bounded
// size.
//
// Threads: one executor that may block. `store` must outlive the object.
class ResendHistory final {
 public:
  explicit ResendHistory(store::MessageStore& store) : store_(store) {}

  // Call before the lookups of each request. It limits how much of the log they read together.
  void BeginRequest();
  // Returns when `dead_letter` was last discarded, or resent to queue 0 of one of `retry_topics`. Only
  // dispatched markers count. Errors: kBusy if the search must continue in another request (the text names
  // the remaining work), kIoError or kUnavailable if a marker or its dead letter cannot be read.
  Result<DeadLetterHandling> LastHandling(const MessageView& dead_letter,
                                          std::span<const std::string> retry_topics);
  // Counts the group's dead letters that were neither resent nor discarded. `retry_topics` is the result of
  // RetryTopicsIn. Errors: as above.
  Result<PendingDeadLetters> CountPending(std::string_view group, std::span<const std::string> retry_topics,
                                          QueueOffset recent_from);

 private:
  struct Resend {
    LogOffset dead_letter{-1};
    DeadLetterHandling handling{};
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
  // Returns the window of this offset, once it has all markers of `retry_topics` and all discards.
  Result<const Window*> SearchedWindow(std::string_view topic, int64_t offset,
                                       std::span<const std::string> retry_topics);
  Status Search(Window& window, const std::string& retry_topic);
  Status AddMarker(Window& window, const MessageView& record);

  store::MessageStore& store_;
  uint64_t generation_ = 0;    // Of the log that `windows_` describes.
  std::list<Window> windows_;  // The most recently used comes first.
  int reads_left_ = 0;
};

}  // namespace orbitmq::broker
