// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <concepts>
#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "orbitmq/status.h"
#include "tools/json/json_value.h"
#include "tools/mqadmin/text/plain_table.h"

namespace orbitmq::tools {

// A table cell with two representations: text for the column, and a JSON value for --json.
struct Cell {
  std::string text;
  Json json;
  Cell(std::string_view value);                                      // NOLINT: implicit by design
  Cell(const std::string& value) : Cell(std::string_view(value)) {}  // NOLINT
  Cell(const char* value) : Cell(std::string_view(value)) {}         // NOLINT
  template <std::integral T>
  Cell(T value) : Cell(Number(static_cast<int64_t>(value))) {}  // NOLINT
  Cell(bool value);                                             // NOLINT
  Cell(std::string shown, Json json_value) : text(std::move(shown)), json(std::move(json_value)) {}
  static Cell Number(int64_t value);
  // A missing value: `shown` in text, and null in JSON.
  static Cell Null(std::string shown = "-") { return {std::move(shown), Json()}; }
  static Cell OrUnknown(std::optional<int64_t> value) { return value ? Number(*value) : Null("unknown"); }
  static Cell YesNo(bool value) { return {value ? "yes" : "no", value}; }
  // Shown with this many decimal digits; exact in JSON.
  static Cell Fixed(double value, int digits);
  // Local time with milliseconds. Values <= 0 are empty in text and null in JSON.
  static Cell Time(int64_t epoch_ms);
  // Truncated to the column width in text; complete in JSON.
  static Cell Truncated(std::string_view value, size_t characters_max);
};

// A table in the format of Apache's mqadmin. `headings` holds the column titles, separated by '|'. JSON keys
// are derived from the titles ("#Broker Name" becomes brokerName), unless a title specifies its key after
// '='.
struct TableFormat {
  std::string_view key;          // The member of the JSON object that contains the rows.
  std::string_view head_format;  // The JavaFormat string for the titles.
  std::string_view row_format;
  std::string_view headings;
  // If not empty, a terminal shows a PlainTable with these titles instead. Its rows appear with the next
  // other output, or on Output::Flush.
  std::string_view terminal_headings{};
};

// The format of a table that is printed only if Output::for_people.
constexpr TableFormat TerminalTable(std::string_view headings) { return {"", "", "", "", headings}; }

inline constexpr char kOutputWriteError[] =
    "cannot write the output: the disk may be full or the pipe closed";

enum class OutputForm : uint8_t { kText, kJson };

// The output of a command. Text is written immediately; JSON is one object, which is buffered until the end
// except for the array of Stream.
class Output final {
 public:
  Output(std::ostream& stream, OutputForm form) : stream_(stream), form_(form) {}

  bool json() const { return form_ == OutputForm::kJson; }
  // True if text goes to a file or pipe, where a script may expect the exact output of Apache's mqadmin.
  bool for_scripts() const { return !json() && !terminal_; }
  // True if text goes to a terminal, where the format is free to differ.
  bool for_people() const { return !json() && terminal_; }
  // Escapes control characters in text from servers and messages, for terminals. Files and pipes get the raw
  // bytes.
  void set_terminal() { terminal_ = true; }
  // For terminals: prints titles in bold.
  void set_bold_headings() { bold_headings_ = true; }

  // Truncates longer lines, for output that refreshes in place. 0 means no limit.
  void set_columns(size_t columns) { columns_ = columns; }

  // Text mode only.
  void Text(std::string_view text);
  // Text mode only. Clears the screen and moves the cursor to the top.
  void ClearScreen();
  void Line(std::string_view text);
  // Reports a completed action: as a line of text, or as an element of "messages" in JSON.
  void Message(std::string_view text);
  // JSON mode only. Adds a member to the object.
  void JsonField(std::string_view name, Json value);
  void JsonFields(const Json::Members& members);
  // JSON mode only. Appends an element to the array `name`.
  void Append(std::string_view name, Json value);
  // Like Append, but writes the element immediately. Only one array of the object can be streamed.
  void Stream(std::string_view name, const Json& value);
  // Adds a member in JSON mode, or writes the line `text` in text mode.
  void Field(std::string_view name, const Cell& value, std::string_view text);

  void TableHeader(const TableFormat& shape);
  void Row(const TableFormat& shape, const std::vector<Cell>& cells);
  // For a result that has a ToJson. The cells are used only in text mode, and `members` only in JSON mode.
  void Row(const TableFormat& shape, const std::vector<Cell>& cells, const Json::Members& members);

  // Switches to streaming: with --json, each object is written immediately on its own line, and Finish writes
  // nothing.
  void BeginStreaming() { streaming_ = true; }
  void JsonLine(const Json& object);
  // Prints an interactive prompt, in both modes.
  void Prompt(std::string_view question);
  // Flushes the stream. kIoError if the output could not be written.
  Status Flush();
  // From now on, the last byte of the output so far is written only by ReleaseLastByte, which also flushes.
  void HoldLastByte() { holds_last_byte_ = true; }
  Status ReleaseLastByte();

  // Writes the buffered JSON object, if any, and flushes the stream.
  void Finish();

 private:
  std::vector<Json>& List(std::string_view name);
  void Write(std::string_view text);
  void WriteRaw(std::string_view text);
  bool HasOpenArray() const;
  void WriteJson(std::string_view text);
  void WriteJsonLine(const Json& object);
  void WriteHeadings(const std::string& line);
  void WritePendingRows();
  std::ostream& stream_;
  OutputForm form_;
  bool terminal_ = false;
  bool bold_headings_ = false;
  size_t columns_ = 0;
  bool streaming_ = false;
  bool holds_last_byte_ = false;
  std::string held_byte_;
  std::optional<PlainTable> table_;
  bool headings_pending_ = false;  // Of `table_`.
  struct Entry {
    std::string name;
    bool is_list = false;
    std::vector<Json> values;
  };
  // In the order in which they were added. The streamed array comes first, and is neither a list nor a value.
  std::vector<Entry> entries_;
};

// Truncates each line to `columns` characters. Terminal control sequences (\033[1m) are kept and have no
// width.
std::string TruncateToColumns(std::string_view text, size_t columns);

// Converts "#Broker Name" to "brokerName", "#InTPS(LOAD)" to "inTPS", "#QID" to "qid", "#Hour=ageHours" to
// "ageHours".
std::string JsonKeyOfHeading(std::string_view head);

}  // namespace orbitmq::tools
