// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/text/output.h"

#include <algorithm>
#include <cctype>
#include <ostream>

#include "common/base/strings.h"
#include "common/base/terminal_text.h"
#include "common/base/utf8.h"
#include "tools/admin/text/java_format.h"

namespace orbitmq::tools {
namespace {

bool Upper(char c) { return c >= 'A' && c <= 'Z'; }
bool Lower(char c) { return c >= 'a' && c <= 'z'; }
bool Digit(char c) { return c >= '0' && c <= '9'; }

}  // namespace

std::string JsonKeyOfHeading(std::string_view head) {
  if (const size_t equals = head.find('='); equals != std::string_view::npos) {
    return std::string(head.substr(equals + 1));
  }
  head = head.substr(0, head.find('('));
  std::string name;
  bool first_word = true;
  for (size_t at = 0; at < head.size();) {
    while (at < head.size() && !Upper(head[at]) && !Lower(head[at]) && !Digit(head[at])) ++at;
    const size_t begin = at;
    while (at < head.size() && (Upper(head[at]) || Lower(head[at]) || Digit(head[at]))) ++at;
    std::string word(head.substr(begin, at - begin));
    if (word.empty()) continue;
    const bool all_caps = std::none_of(word.begin(), word.end(), Lower);
    if (first_word && all_caps) word = AsciiLower(word);
    const int letter = static_cast<unsigned char>(word[0]);
    word[0] = static_cast<char>(first_word ? std::tolower(letter) : std::toupper(letter));
    name += word;
    first_word = false;
  }
  return name;
}

Cell::Cell(std::string_view value) : text(value), json(value) {}
Cell::Cell(bool value) : text(value ? "true" : "false"), json(value) {}
Cell Cell::Number(int64_t value) { return {StrCat(value), value}; }
Cell Cell::Fixed(double value, int digits) { return {JavaFixed(value, digits), value}; }
Cell Cell::Time(int64_t epoch_ms) { return epoch_ms > 0 ? Cell(HumanMillis(epoch_ms), epoch_ms) : Null(""); }
Cell Cell::Truncated(std::string_view value, size_t characters_max) {
  return {TruncateToCharacters(value, characters_max), value};
}

std::string TruncateToColumns(std::string_view text, size_t columns) {
  std::string out;
  size_t column = 0;
  for (size_t at = 0; at < text.size();) {
    size_t bytes = 1;
    if (text[at] == '\033') {
      const size_t end = text.find_first_of("ABCDEFGHJKm", at);
      bytes = (end == std::string_view::npos ? text.size() : end + 1) - at;
      out += text.substr(at, bytes);
    } else if (text[at] == '\n') {
      column = 0;
      out += '\n';
    } else {
      bytes = DecodeUtf8(text.substr(at)).bytes;
      if (column++ < columns) out += text.substr(at, bytes);
    }
    at += bytes;
  }
  return out;
}

void Output::Write(std::string_view text) {
  if (columns_ == 0) {
    WriteRaw(text);
  } else {
    WriteRaw(TruncateToColumns(text, columns_));
  }
}

void Output::WriteRaw(std::string_view text) {
  if (holds_last_byte_ && !text.empty()) {
    stream_ << std::exchange(held_byte_, std::string(1, text.back()));
    text.remove_suffix(1);
  }
  stream_ << text;
}

void Output::WriteHeadings(const std::string& line) {
  if (!bold_headings_) return Write(line);
  const size_t end = line.find_last_not_of('\n') + 1;
  Write(StrCat("\033[1m", line.substr(0, end), "\033[0m", line.substr(end)));
}

void Output::WritePendingRows() {
  if (!table_) return;
  if (std::exchange(headings_pending_, false)) WriteHeadings(table_->HeadingLine());
  Write(table_->TakeRows());
}

void Output::WriteJson(std::string_view text) {
  if (terminal_) {
    WriteRaw(TerminalSafeJson(text));
  } else {
    WriteRaw(text);
  }
}

void Output::WriteJsonLine(const Json& object) {
  WriteJson(object.text());
  WriteRaw("\n");
}

void Output::Text(std::string_view text) {
  if (json()) return;
  WritePendingRows();
  if (terminal_) {
    Write(TerminalSafe(text));
  } else {
    Write(text);
  }
}

void Output::ClearScreen() {
  if (!json()) Write("\033[H\033[2J");
}

void Output::Prompt(std::string_view question) { stream_ << TerminalSafe(question) << std::flush; }

void Output::Line(std::string_view text) { Text(StrCat(text, "\n")); }

std::vector<Json>& Output::List(std::string_view name) {
  for (Entry& entry : entries_) {
    if (entry.name == name) return entry.values;
  }
  entries_.push_back({std::string(name), true, {}});
  return entries_.back().values;
}

void Output::Message(std::string_view text) {
  if (json()) {
    List("messages").push_back(text);
  } else {
    Line(text);
  }
}

void Output::JsonField(std::string_view name, Json value) {
  if (!json()) return;
  for (Entry& entry : entries_) {
    if (entry.name == name) {
      entry.values = {std::move(value)};
      return;
    }
  }
  entries_.push_back({std::string(name), false, {std::move(value)}});
}

void Output::JsonFields(const Json::Members& members) {
  for (const auto& [name, value] : members) JsonField(name, value);
}

void Output::Append(std::string_view name, Json value) {
  if (json()) List(name).push_back(std::move(value));
}

bool Output::HasOpenArray() const {
  return !entries_.empty() && !entries_.front().is_list && entries_.front().values.empty();
}

void Output::Stream(std::string_view name, const Json& value) {
  if (!json()) return;
  if (HasOpenArray()) {
    WriteRaw(",");
  } else {
    entries_.insert(entries_.begin(), Entry{std::string(name), false, {}});
    WriteRaw(StrCat("{", Json(name).text(), ":["));
  }
  WriteJson(value.text());
}

void Output::Field(std::string_view name, const Cell& value, std::string_view text) {
  JsonField(name, value.json);
  Line(text);
}

void Output::TableHeader(const TableFormat& shape) {
  if (json()) {
    List(shape.key);
    return;
  }
  WritePendingRows();
  table_.reset();
  if (terminal_ && !shape.terminal_headings.empty()) {
    table_.emplace(shape.terminal_headings);
    headings_pending_ = true;
    return;
  }
  std::vector<std::string> headings;
  for (const std::string_view head : Split(shape.headings, '|')) {
    headings.emplace_back(head.substr(0, head.find('=')));
  }
  WriteHeadings(JavaFormat(shape.head_format, headings));
}

void Output::Row(const TableFormat& shape, const std::vector<Cell>& cells) {
  if (table_) {
    std::vector<PlainTable::Entry> entries;
    for (const Cell& cell : cells) {
      const bool is_number = ParseDouble(cell.text).has_value() && !cell.json.text().starts_with('"');
      entries.push_back({TerminalSafe(cell.text), is_number});
    }
    return table_->AddRow(std::move(entries));
  }
  if (!json()) {
    std::vector<std::string> texts;
    for (const Cell& cell : cells) texts.push_back(cell.text);
    Text(JavaFormat(shape.row_format, texts));
    return;
  }
  const std::vector<std::string_view> headings = Split(shape.headings, '|');
  Json::Members row;
  for (size_t i = 0; i < cells.size() && i < headings.size(); ++i)
    row.emplace_back(JsonKeyOfHeading(headings[i]), cells[i].json);
  Append(shape.key, Json::Object(row));
}

void Output::Row(const TableFormat& shape, const std::vector<Cell>& cells, const Json::Members& members) {
  if (!json()) return Row(shape, cells);
  Append(shape.key, Json::Object(members));
}

void Output::JsonLine(const Json& object) {
  if (json()) WriteJsonLine(object);
}

Status Output::Flush() {
  WritePendingRows();
  stream_.flush();
  if (stream_.good()) return {};
  return {StatusCode::kIoError, kOutputWriteError};
}

Status Output::ReleaseLastByte() {
  stream_ << std::exchange(held_byte_, {});
  return Flush();
}

void Output::Finish() {
  WritePendingRows();
  if (json() && !streaming_) {
    const bool open = HasOpenArray();
    if (open) entries_.erase(entries_.begin());
    Json::Members members;
    for (const Entry& entry : entries_)
      members.emplace_back(entry.name, entry.is_list ? Json::Array(entry.values) : entry.values[0]);
    std::string rest = Json::Object(members).text();
    if (open) rest.replace(0, 1, members.empty() ? "]" : "],");
    WriteJson(rest);
    WriteRaw("\n");
    entries_.clear();
  }
  stream_.flush();
}

}  // namespace orbitmq::tools
