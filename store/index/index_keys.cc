// SPDX-License-Identifier: Apache-2.0
#include "store/index/index_keys.h"

#include <charconv>
#include <span>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "store/api/inner_batch.h"
#include "store/index/index_file.h"

namespace orbitmq::store {
namespace {

constexpr std::string_view kIdRunPrefix = "I#";
// A lookup by id reads every record of its run, so a run must not spread over many.
constexpr size_t kIdRunMessagesMin = 4;

// The ids that client libraries generate end with a 16-bit counter in hexadecimal.
std::optional<uint16_t> CounterOfId(std::string_view id) {
  constexpr size_t kIdBytesMin = 16;
  constexpr size_t kCounterDigits = 4;
  if (id.size() < kIdBytesMin) return std::nullopt;
  uint16_t counter = 0;
  const char* const end = id.data() + id.size();
  const bool parsed = std::from_chars(end - kCounterDigits, end, counter, 16).ptr == end;
  return parsed ? std::optional(counter) : std::nullopt;
}

std::string_view RunOfId(std::string_view id) { return id.substr(0, id.size() - 1); }

bool IdsCountUp(std::span<const IndexedProperties> messages) {
  std::optional<uint16_t> previous;
  for (const IndexedProperties& message : messages) {
    const std::optional<uint16_t> counter = CounterOfId(message.unique_key);
    if (!counter || (previous && *counter != static_cast<uint16_t>(*previous + 1))) return false;
    previous = counter;
  }
  return true;
}

void AddPackedHashes(const MessageView& record, const PackedProperties& messages,
                     std::vector<int32_t>& hashes) {
  const bool in_runs = messages.size() >= kIdRunMessagesMin && IdsCountUp(messages);
  std::string_view run;
  std::string_view tag;
  for (const IndexedProperties& message : messages) {
    if (in_runs && RunOfId(message.unique_key) != run) {
      run = RunOfId(message.unique_key);
      hashes.push_back(HashOfKey(record.topic, kIdRunPrefix, run));
    } else if (!in_runs && !message.unique_key.empty()) {
      hashes.push_back(HashOfKey(record.topic, "", message.unique_key));
    }
    message.ForEachKey([&](std::string_view key) { hashes.push_back(HashOfKey(record.topic, "", key)); });
    if (message.tag.empty() || message.tag == tag) continue;
    tag = message.tag;
    hashes.push_back(HashOfKey(record.topic, kTagKeyPrefix, tag));
  }
  // A lookup reads the whole record, so it needs each key only once.
  std::ranges::sort(hashes);
  hashes.erase(std::unique(hashes.begin(), hashes.end()), hashes.end());
}

}  // namespace

// Runs for every stored message, so it allocates only for very long keys.
int32_t HashOfKey(std::string_view topic, std::string_view kind, std::string_view key) {
  char text[256];
  if (topic.size() + 1 + kind.size() + key.size() > sizeof(text))
    return IndexKeyHash(StrCat(topic, "#", kind, key));
  char* end = std::copy(topic.begin(), topic.end(), text);
  *end++ = '#';
  end = std::copy(kind.begin(), kind.end(), end);
  return IndexKeyHash({text, std::copy(key.begin(), key.end(), end)});
}

IndexedProperties::IndexedProperties(std::string_view properties) {
  PropertyCursor cursor(properties);
  while (const auto entry = cursor.Next()) {
    if (entry->name == property::kUniqueKey) unique_key = entry->value;
    if (entry->name == property::kKeys) keys = entry->value;
    if (entry->name == property::kTags) tag = entry->value;
  }
}

bool IndexedProperties::Has(KeyType type, std::string_view key) const {
  if (type == KeyType::kTag) return tag == key;
  bool found = type != KeyType::kKey && unique_key == key;
  if (type != KeyType::kUnique) ForEachKey([&](std::string_view one) { found = found || one == key; });
  return found;
}

PackedProperties PackedPropertiesOf(const MessageView& record) {
  PackedProperties messages;
  if (!IsPackedBatch(record.sys_flag)) return messages;
  const std::vector<BatchEntry> entries = InnerMessagesOf(record);
  messages.reserve(entries.size());
  for (const BatchEntry& entry : entries) messages.emplace_back(entry.properties);
  return messages;
}

void IndexHashesOf(const MessageView& record, const PackedProperties& packed, std::vector<int32_t>& hashes) {
  hashes.clear();
  if (IsPackedBatch(record.sys_flag)) return AddPackedHashes(record, packed, hashes);
  const IndexedProperties indexed(record.properties);
  if (!indexed.unique_key.empty()) hashes.push_back(HashOfKey(record.topic, "", indexed.unique_key));
  indexed.ForEachKey([&](std::string_view key) { hashes.push_back(HashOfKey(record.topic, "", key)); });
  if (!indexed.tag.empty()) hashes.push_back(HashOfKey(record.topic, kTagKeyPrefix, indexed.tag));
}

std::optional<int32_t> HashOfIdRun(std::string_view topic, std::string_view id) {
  return CounterOfId(id) ? std::optional(HashOfKey(topic, kIdRunPrefix, RunOfId(id))) : std::nullopt;
}

}  // namespace orbitmq::store
