// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/json/json_value.h"

namespace orbitmq::tools {

enum class Severity : uint8_t {
  kNote,         // The broker handles it at the next startup, or it may be harmless.
  kCorruption,   // Data is wrong or lost, or readers will not find it.
  kUnsupported,  // The broker rejects the store, although it is intact. Counts as corruption.
};

// One problem found by `verify`.
struct Finding {
  Severity severity = Severity::kCorruption;
  std::string file;   // The path of the file, or of a directory if no single file is affected.
  int64_t byte = -1;  // The position in the file; -1 if not applicable.
  std::string what;
  std::string remedy;
};

// Collects findings without printing them. Keeps the first 20 findings of each `kind` and only counts the
// rest, so that a badly corrupted store does not produce millions of lines.
// Threads: one.
class Findings final {
 public:
  void Add(std::string_view kind, Finding finding);

  const std::vector<Finding>& list() const { return list_; }
  // The number of findings that are not in the list, by kind.
  const std::map<std::string, int64_t, std::less<>>& omitted() const { return omitted_; }
  int64_t corruption_count() const { return corruption_; }
  int64_t note_count() const { return notes_; }

 private:
  static constexpr int64_t kKeptPerKind = 20;
  std::vector<Finding> list_;
  std::map<std::string, int64_t, std::less<>> kept_;
  std::map<std::string, int64_t, std::less<>> omitted_;
  int64_t corruption_ = 0;
  int64_t notes_ = 0;
};

// Returns "CORRUPT file byte 12: what. Remedy: ...".
std::string FindingText(const Finding& finding);
Json FindingJson(const Finding& finding);

}  // namespace orbitmq::tools
