// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "store/index/index_file.h"
#include "tools/mqstore/findings.h"
#include "tools/mqstore/store_directory.h"

namespace orbitmq::tools {

// Compares the index files with the log. Both are in log order, so one pass over each is enough.
// Threads: one.
class IndexCheck final {
 public:
  IndexCheck(StoreDirectory& store, Findings& findings) : store_(store), findings_(findings) {}

  Status Load();
  void CheckRecord(const MessageView& record);
  void Finish(LogOffset log_end);
  int64_t entries_checked() const { return checked_count_; }

 private:
  struct Entry {
    int32_t hash = 0;
    LogOffset log_offset;
    int32_t previous = 0;
    int32_t number = 0;
    std::string file;
  };
  struct IndexFileState {
    std::string path;
    store::IndexHeader header;
  };
  // Loads the next entry without consuming it. Returns false if there is none.
  bool Peek();
  void Advance() { buffered_at_ += 1; }
  bool Refill();
  void ReportUnreadable(const std::string& path, const Status& why);
  void CheckSlots(const IndexFileState& file);
  void ReportEntry(std::string_view kind, const Entry& entry, std::string what);

  StoreDirectory& store_;
  Findings& findings_;
  std::vector<IndexFileState> index_files_;
  size_t file_ = 0;
  int32_t next_number_ = 1;
  std::vector<Entry> buffered_;
  size_t buffered_at_ = 0;
  int64_t checked_count_ = 0;
  int64_t missing_count_ = 0;
  LogOffset first_missing_;
  LogOffset newest_indexed_{-1};
  LogOffset newest_missing_{-1};
};

}  // namespace orbitmq::tools
