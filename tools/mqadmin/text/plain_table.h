// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace orbitmq::tools {

// A table for people: each column is as wide as its contents, and a column of numbers is aligned to the
// right. Threads: a value.
class PlainTable final {
 public:
  struct Entry {
    std::string text;  // Safe for a terminal.
    bool is_number = false;
  };

  // `headings` are separated by '|'. A column with an empty heading is not shown.
  explicit PlainTable(std::string_view headings);

  // `entries` has one element per column, including the hidden ones.
  void AddRow(std::vector<Entry> entries);
  // Both return lines that end in '\n', in the widths of the rows that have been added so far.
  std::string HeadingLine() const;
  // Removes the rows. Later rows keep the widths, unless they need more.
  std::string TakeRows();

 private:
  struct Column {
    std::string heading;
    size_t width = 0;
    bool is_numeric = false;
  };
  std::string LineOf(const std::vector<Entry>& entries) const;

  std::vector<Column> columns_;
  std::vector<std::vector<Entry>> rows_;
};

}  // namespace orbitmq::tools
