// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <charconv>
#include <concepts>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace orbitmq {

namespace strings_internal {
// One argument of StrCat: a string, or a number formatted into a small buffer.
class Piece final {
 public:
  Piece(std::string_view text) : text_(text) {}           // NOLINT: implicit by design
  Piece(const std::string& text) : text_(text) {}         // NOLINT
  Piece(const char* text) : text_(text) {}                // NOLINT
  Piece(bool value) : text_(value ? "true" : "false") {}  // NOLINT
  Piece(char c) {                                         // NOLINT
    buffer_[0] = c;
    text_ = {buffer_, 1};
  }
  template <std::integral T>
  Piece(T value) {  // NOLINT
    text_ = {buffer_,
             static_cast<size_t>(std::to_chars(buffer_, buffer_ + sizeof(buffer_), value).ptr - buffer_)};
  }
  Piece(double value);  // NOLINT: uses the shortest representation that round-trips.
  Piece(const Piece&) = delete;
  Piece& operator=(const Piece&) = delete;
  std::string_view text() const { return text_; }

 private:
  char buffer_[32];
  std::string_view text_;
};
std::string Cat(std::initializer_list<std::string_view> pieces);
void Append(std::string& out, std::initializer_list<std::string_view> pieces);
}  // namespace strings_internal

// Concatenates strings, characters, bools ("true") and numbers with a single allocation.
template <class... Args>
std::string StrCat(const Args&... args) {
  return strings_internal::Cat({strings_internal::Piece(args).text()...});
}
template <class... Args>
void StrAppend(std::string& out, const Args&... args) {
  strings_internal::Append(out, {strings_internal::Piece(args).text()...});
}

// Returns all pieces between the separators, including empty ones. "" yields one empty piece.
std::vector<std::string_view> Split(std::string_view text, char separator);
std::vector<std::string_view> Split(std::string_view text, std::string_view separator);
std::string Join(std::span<const std::string> pieces, std::string_view separator);
std::string Join(std::span<const std::string_view> pieces, std::string_view separator);

// Removes leading and trailing whitespace.
std::string_view Trim(std::string_view text);
// Like Java's String.trim: removes leading and trailing characters up to and including 0x20 (space).
std::string_view JavaTrim(std::string_view text);
bool IsBlank(std::string_view text);                            // Empty or only whitespace.
bool EqualsIgnoreCase(std::string_view a, std::string_view b);  // ASCII letters only.
std::string AsciiLower(std::string_view text);

// The entire text must be a decimal number in the range of T. A leading '-' is allowed, but '+' is not.
template <std::integral T>
std::optional<T> ParseInt(std::string_view text) {
  T value{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}
std::optional<double> ParseDouble(std::string_view text);  // Finite numbers only.
std::optional<bool> ParseBool(std::string_view text);      // "true" or "false", case-insensitive.

// std::from_chars for a double, which libc++ lacks. `format` is general or hex.
std::from_chars_result DoubleFromChars(std::string_view text, double& value, std::chars_format format);

// Upper-case hex digits, two per byte.
std::string ToHex(std::string_view bytes);
void AppendHex(std::string& out, std::string_view bytes);
// Case-insensitive. Returns nullopt for an odd number of digits or a non-hex character.
std::optional<std::string> FromHex(std::string_view hex);

// Returns the candidate with the smallest edit distance, where a case difference counts as half an edit.
// Returns an empty string if more than a third of the characters differ, because a typo is then unlikely.
std::string_view NearestName(std::string_view name, std::span<const std::string_view> candidates);

// Escapes a string for errors and logs: control characters and invalid UTF-8 become \xNN, and anything beyond
// `bytes_max` is replaced with "...".
std::string Printable(std::string_view text, size_t bytes_max = 128);

// Quotes `text`, if necessary, so that a shell reads it as one literal word. Use it for every name and path
// in a command that people may paste: even a valid topic name can contain '|'. The result is printable ASCII.
std::string ShellWord(std::string_view text);

}  // namespace orbitmq
