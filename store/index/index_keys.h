// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "common/message/message_codec.h"
#include "common/message/message_properties.h"
#include "store/api/message_store.h"

// Which entries a record has in the key index.
// Format: docs/internals/store-format/indexes.md "Key index".
// Threads: any.
namespace orbitmq::store {

inline constexpr std::string_view kTagKeyPrefix = "T#";

// `kind` is empty or a prefix such as kTagKeyPrefix.
int32_t HashOfKey(std::string_view topic, std::string_view kind, std::string_view key);

struct IndexedProperties {
  // Finds all three in one pass. As in FindProperty, the last value of a repeated name wins.
  explicit IndexedProperties(std::string_view properties);

  // Calls `visit` with each word of `keys`.
  template <class Visit>
  void ForEachKey(Visit visit) const {
    for (std::string_view rest = keys; !rest.empty();) {
      const size_t end = std::min(rest.find(property::kKeySeparator), rest.size());
      if (end > 0) visit(rest.substr(0, end));
      rest.remove_prefix(std::min(end + 1, rest.size()));
    }
  }
  bool Has(KeyType type, std::string_view key) const;

  std::string_view unique_key;
  std::string_view keys;
  std::string_view tag;
};

// One for each message of a packed batch. Empty for other records, and if the body is corrupt.
using PackedProperties = std::vector<IndexedProperties>;
PackedProperties PackedPropertiesOf(const MessageView& record);

// Replaces `hashes` with those of the record's entries, in their order.
void IndexHashesOf(const MessageView& record, const PackedProperties& packed, std::vector<int32_t>& hashes);

// A packed batch whose ids count up has one entry for up to 16 of them. Returns the hash of that entry, or
// nullopt if `id` does not end with a counter.
std::optional<int32_t> HashOfIdRun(std::string_view topic, std::string_view id);

}  // namespace orbitmq::store
