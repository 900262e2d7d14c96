// SPDX-License-Identifier: Apache-2.0
#include "common/config/text_file.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/base/utf8.h"

namespace orbitmq {
namespace {

Status UnreadableText(std::string_view why) { return {StatusCode::kInvalidArgument, why}; }

// The position of a mark that starts a word.
size_t CommentStart(std::string_view line, std::string_view marks) {
  size_t at = line.find_first_of(marks);
  while (at != std::string_view::npos && at > 0 && line[at - 1] != ' ' && line[at - 1] != '\t')
    at = line.find_first_of(marks, at + 1);
  return at;
}

}  // namespace

Result<std::string_view> CleanLine(std::string_view line, std::string_view comment_marks) {
  constexpr std::string_view kUtf8Mark = "\xEF\xBB\xBF";
  if (line.starts_with("\xFF\xFE") || line.starts_with("\xFE\xFF"))
    return UnreadableText("the text is UTF-16; save it as UTF-8");
  if (line.starts_with(kUtf8Mark)) line.remove_prefix(kUtf8Mark.size());
  if (line.ends_with('\r')) line.remove_suffix(1);
  if (IsUtf8(line) || IsUtf8(line.substr(0, CommentStart(line, comment_marks)))) return line;
  return UnreadableText("the text is not valid UTF-8; save it as UTF-8");
}

Result<std::string> CleanText(std::string_view text, std::string_view name, std::string_view comment_marks) {
  std::string clean;
  clean.reserve(text.size());
  size_t number = 0;
  for (const std::string_view line : Split(text, '\n')) {
    if (++number > 1) clean += '\n';
    const auto kept = CleanLine(line, comment_marks);
    if (!kept.ok()) return kept.status().Annotate(StrCat(name, ':', number));
    clean += *kept;
  }
  return clean;
}

Result<std::string> ReadTextFile(FileSystem& files, const std::string& path, uint64_t bytes_max,
                                 std::string_view comment_marks) {
  const auto bytes = ReadWholeFile(files, path, bytes_max);
  return bytes.ok() ? CleanText(*bytes, path, comment_marks) : bytes.status();
}

Status CheckLiteralValue(std::string_view value) {
  // Word processors and web pages make typographic quotes.
  constexpr std::string_view kQuotes[] = {"\"", "'", "\xE2\x80\x9C", "\xE2\x80\x98"};
  if (std::ranges::any_of(kQuotes, [value](std::string_view quote) { return value.starts_with(quote); }))
    return UnreadableText("the quotes would be a part of the value; remove them");
  if (CommentStart(value, "#") != std::string_view::npos || value.find(" //") != std::string_view::npos)
    return UnreadableText("the comment would be a part of the value; a comment needs its own line");
  if (value == "~" || (value.starts_with('~') && value.find('/') != std::string_view::npos))
    return UnreadableText("~ does not stand for the home directory here; write the full path");
  return {};
}

}  // namespace orbitmq
