// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "store/log/log_scanner.h"
#include "tools/mqstore/store_directory.h"

namespace orbitmq::tools {

// Reads all records of a log with the same scanner as recovery. After corrupt bytes it resumes at the next
// complete record whose header matches its log offset.
// Threads: one at a time.
class LogWalk final {
 public:
  // Starts at `from` if a record begins there, otherwise at the beginning of the log.
  explicit LogWalk(StoreDirectory& store, LogOffset from = {});

  // A body can contain a forged record, which a search cannot tell from a real one once the head before it is
  // gone. These keep the walk from resuming at one.
  struct Safeguards {
    // From here on, what looks like a lost write ends the log, as in recovery.
    LogOffset unflushed{INT64_MAX};
    // The end of the last record that is known to start in [begin, end); `begin` if there is none.
    std::function<LogOffset(LogOffset begin, LogOffset end)> end_of_known_records;
  };
  void SetSafeguards(Safeguards safeguards) { safeguards_ = std::move(safeguards); }

  enum class Step : uint8_t {
    kRecord,
    kCorruption,  // See corruption(). The next call continues after the corrupt range.
    kEnd,         // The log ends at position().
    kFailed,      // The disk could not be read; why() has the reason.
  };
  Step Next();

  struct Corruption {
    LogOffset begin;
    // The end of the corrupt range, which is the start of the next record if there is one.
    LogOffset end;
    std::string why;
    bool records_follow = false;      // False if the corruption is a torn record at the end of the log.
    bool end_is_unconfirmed = false;  // Only a search has found the next record.
  };
  const store::LogScanner& scanner() const { return *scanner_; }
  const MessageView& record() const { return scanner_->record(); }
  const Corruption& corruption() const { return corruption_; }
  LogOffset position() const { return position_; }
  const Status& why() const { return why_; }

 private:
  Step Resync(std::string why);
  Result<std::optional<LogOffset>> FindResumption(bool at_zeros);
  LogOffset FilterHead(LogOffset head);

  StoreDirectory& store_;
  std::optional<store::LogScanner> scanner_;
  Safeguards safeguards_;
  Corruption corruption_;
  LogOffset position_;
  bool ended_ = false;
  Status why_;
};

}  // namespace orbitmq::tools
