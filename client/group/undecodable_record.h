// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/strings.h"
#include "common/env/log.h"
#include "common/message/message_codec.h"
#include "orbitmq/message_queue.h"
#include "orbitmq/status.h"

namespace orbitmq::client {

// Decides what a queue does at a record that it cannot decode. The Java client silently skips the rest of the
// response. This client waits at a corrupt record, which another replica may have intact. It skips one that
// was stored in an unusable form, so that a producer cannot block the queue.
//
// Threads: owned by the client's loop.
class UndecodableRecord final {
 public:
  struct Failure {
    const MessageQueue& queue;
    int64_t offset = 0;
    std::string_view record;
    const Status& error;
  };
  enum class Action : bool { kPullAgain, kSkip };

  Action OnPulled(const Failure& failure, Logger& log) {
    const std::string_view prefix = failure.record.substr(0, kPrefixBytes);
    if (prefix != prefix_) {
      prefix_ = prefix;
      pulls_ = 0;
    }
    const std::string name =
        StrCat(failure.queue.topic, "/", failure.queue.broker_name, "/", failure.queue.queue_id);
    const std::string reason = failure.error.ToString();
    if (++pulls_ < kPullsMax) {
      if (pulls_ == 1) {
        log.Warn("cannot decode a pulled message; retrying",
                 {{"queue", name}, {"offset", failure.offset}, {"reason", reason}});
      }
      return Action::kPullAgain;
    }
    if (!DecodeMessage(failure.record, BodyCheck::kVerifyCrc).ok()) {
      log.Error("waiting at a corrupt message; repair the broker's store, or reset the group's offset",
                {{"queue", name}, {"offset", failure.offset}, {"reason", reason}});
      pulls_ = 1;
      return Action::kPullAgain;
    }
    log.Error("skipping a message that cannot be decoded after repeated pulls",
              {{"queue", name}, {"offset", failure.offset}, {"pulls", pulls_}, {"reason", reason}});
    return Action::kSkip;
  }

 private:
  // How many times the record is pulled, once per second, before an error is logged.
  static constexpr int kPullsMax = 30;
  // The prefix identifies the record because it contains the log offset.
  static constexpr size_t kPrefixBytes = 64;

  std::string prefix_;
  int pulls_ = 0;
};

}  // namespace orbitmq::client
