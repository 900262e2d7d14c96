// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/text/plain_table.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/base/utf8.h"

namespace orbitmq::tools {
namespace {

size_t CharacterCount(std::string_view text) {
  size_t count = 0;
  for (; !text.empty(); ++count) text.remove_prefix(DecodeUtf8(text).bytes);
  return count;
}

}  // namespace

PlainTable::PlainTable(std::string_view headings) {
  for (const std::string_view heading : Split(headings, '|'))
    columns_.push_back({std::string(heading), heading.size()});
}

void PlainTable::AddRow(std::vector<Entry> entries) {
  entries.resize(columns_.size());
  for (size_t i = 0; i < entries.size(); ++i) {
    columns_[i].width = std::max(columns_[i].width, CharacterCount(entries[i].text));
    columns_[i].is_numeric = columns_[i].is_numeric || entries[i].is_number;
  }
  rows_.push_back(std::move(entries));
}

std::string PlainTable::HeadingLine() const {
  std::vector<Entry> headings;
  for (const Column& column : columns_) headings.push_back({column.heading});
  return LineOf(headings);
}

std::string PlainTable::TakeRows() {
  std::string lines;
  for (const std::vector<Entry>& row : std::exchange(rows_, {})) lines += LineOf(row);
  return lines;
}

std::string PlainTable::LineOf(const std::vector<Entry>& entries) const {
  std::string line;
  for (size_t i = 0; i < columns_.size(); ++i) {
    const Column& column = columns_[i];
    if (column.heading.empty()) continue;
    const std::string padding(column.width - CharacterCount(entries[i].text), ' ');
    StrAppend(line, column.is_numeric ? padding + entries[i].text : entries[i].text + padding, "  ");
  }
  line.erase(line.find_last_not_of(' ') + 1);
  return line + "\n";
}

}  // namespace orbitmq::tools
