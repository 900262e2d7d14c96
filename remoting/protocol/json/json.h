// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"

namespace orbitmq::proto {

enum class JsonKind : uint8_t { kMissing, kNull, kFalse, kTrue, kNumber, kString, kArray, kObject };

class JsonDocument;

// A value inside a JsonDocument. Cheap to copy; valid as long as the document and its text. Access to an
// absent member returns a missing value, so a chain of accesses needs no checks.
class JsonRef final {
 public:
  JsonRef() noexcept = default;

  // Null and {"$ref":..} are treated as missing.
  bool missing() const noexcept;
  JsonKind kind() const noexcept;
  bool is_object() const noexcept { return kind() == JsonKind::kObject; }
  bool is_array() const noexcept { return kind() == JsonKind::kArray; }

  // Returns the last member with this name; missing if there is none or this value is not an object.
  JsonRef operator[](std::string_view name) const;
  // The number of members of an object or elements of an array.
  size_t size() const noexcept;

  // Returns the text of a string or number, "true" or "false"; nullopt for everything else.
  std::optional<std::string_view> Text() const;
  // The value of a number, or of a string with a number; nullopt if there is none. 1.0 and 1e3 are integers.
  std::optional<int64_t> Int64() const;
  std::optional<double> Double() const;
  // Accepts true, false, the same as strings, and numbers (0 is false).
  std::optional<bool> Bool() const;

  class Iterator;
  class Elements;
  class MemberIterator;
  class Members;
  struct Member;
  // The elements of an array; empty for anything else. A scalar is not treated as a one-element list.
  Elements elements() const;
  // The members of an object; empty for anything else. Keys are values too, because they can be objects.
  Members members() const;

 private:
  friend class JsonDocument;
  JsonRef(const JsonDocument* document, uint32_t at) : document_(document), at_(at) {}
  JsonRef Next() const;  // The next value, skipping this one's children.
  const JsonDocument* document_ = nullptr;
  uint32_t at_ = 0;
};

// A parsed JSON document, used for admin and metadata bodies; frame headers have their own reader. Accepts
// fastjson's extensions to JSON: map keys that are bare numbers, words or objects
// ({{"brokerName":"b",..}:7}). Also accepts whitespace, trailing commas and single quotes. Bounded by
// limits::kJsonDepthMax and limits::kJsonValuesMax (each value takes 32 bytes of memory).
class JsonDocument final {
 public:
  // Fails with kCorrupt, naming the byte position and the expected token, or with kResourceExhausted, naming
  // the limit. Strings without escapes point into `text`.
  static Result<JsonDocument> Parse(std::string_view text);
  // Receives one entry of `table`, which is an object-valued member of the root. The references are valid
  // only during the call. If it returns true, the entry is removed from the document.
  using EntryConsumer = std::function<bool(std::string_view table, JsonRef key, JsonRef value)>;
  // For large tables: consumed entries need no memory and do not count towards limits::kJsonValuesMax.
  static Result<JsonDocument> Parse(std::string_view text, const EntryConsumer& consume);

  JsonDocument(JsonDocument&&) noexcept;
  JsonDocument& operator=(JsonDocument&&) noexcept;
  ~JsonDocument();

  // Valid until the document is moved or destroyed.
  JsonRef root() const { return JsonRef(this, 0); }

 private:
  friend class JsonRef;
  friend class JsonParser;
  friend class JsonRef::Iterator;
  friend class JsonRef::MemberIterator;
  struct Node {
    std::string_view text;
    uint32_t next = 0;   // The index of the next value, skipping this one's children.
    uint32_t count = 0;  // The number of elements, or of members (two nodes each).
    JsonKind kind = JsonKind::kNull;
  };
  JsonDocument();
  JsonRef At(size_t node) const { return JsonRef(this, static_cast<uint32_t>(node)); }

  std::vector<Node> nodes_;
  std::unique_ptr<char[]> unescaped_;  // Same size as the text. Allocated at the first escaped string.
};

class JsonRef::Iterator final {
 public:
  Iterator() noexcept = default;
  Iterator(JsonRef at, size_t left) : at_(at), left_(left) {}
  JsonRef operator*() const { return at_; }
  Iterator& operator++();
  friend bool operator==(const Iterator& a, const Iterator& b) { return a.left_ == b.left_; }

 private:
  JsonRef at_;
  size_t left_ = 0;  // How many elements are left; 0 = the end.
};

class JsonRef::Elements final {
 public:
  explicit Elements(Iterator begin) : begin_(begin) {}
  Iterator begin() const { return begin_; }
  Iterator end() const { return {}; }

 private:
  Iterator begin_;
};

struct JsonRef::Member {
  JsonRef key;
  JsonRef value;
};

class JsonRef::MemberIterator final {
 public:
  MemberIterator() noexcept = default;
  MemberIterator(JsonRef key, size_t left) : key_(key), left_(left) {}
  Member operator*() const;
  MemberIterator& operator++();
  friend bool operator==(const MemberIterator& a, const MemberIterator& b) { return a.left_ == b.left_; }

 private:
  JsonRef key_;
  size_t left_ = 0;
};

class JsonRef::Members final {
 public:
  explicit Members(MemberIterator begin) : begin_(begin) {}
  MemberIterator begin() const { return begin_; }
  MemberIterator end() const { return {}; }

 private:
  MemberIterator begin_;
};

// A streaming JSON writer. It adds commas, indentation and escapes; the caller must close every bracket (Take
// checks this with ORBITMQ_CHECK).
class JsonWriter final {
 public:
  enum class Layout : uint8_t { kCompact, kPretty /* tabs, as Apache's config files */ };
  enum class NonAscii : uint8_t { kRaw, kEscaped /* \uXXXX */ };
  struct Options {
    Layout layout = Layout::kCompact;
    NonAscii non_ascii = NonAscii::kRaw;
  };
  JsonWriter() : JsonWriter(Options()) {}
  explicit JsonWriter(Options options) : options_(options) {}

  void BeginObject() { Open('{'); }
  void EndObject() { Close('}'); }
  void BeginArray() { Open('['); }
  void EndArray() { Close(']'); }

  // Writes a key, quoted or (for numbers) bare. The member's value must follow.
  void Key(std::string_view name);
  void BareKey(int64_t key);
  // For a map with objects as keys: the object written between the two calls is the key ({{..}:value}).
  void BeginObjectKey();
  void EndObjectKey();

  void String(std::string_view text);
  void Int(int64_t value);
  void Bool(bool value);
  // Like Java's Double.toString: 0.0, 12.5, 1.23456789E7. NaN and infinities become null.
  void Double(double value);
  void Null();
  // Appends already encoded JSON.
  void Raw(std::string_view json);

  // Returns the text. The writer cannot be used afterwards.
  std::string Take();

 private:
  void Open(char bracket);
  void Close(char bracket);
  void BeforeValue();
  void BeforeKey();
  void NewLine();
  Options options_;
  std::string out_;
  std::vector<bool> has_items_;  // One per open bracket.
  bool after_key_ = false;
};

// Appends `text` as a quoted JSON string. Shared by JsonWriter and the header codec.
void AppendJsonString(std::string_view text, JsonWriter::NonAscii non_ascii, std::string& out);

// Formats like Java's Double.toString.
std::string FormatJavaDouble(double value);

}  // namespace orbitmq::proto
