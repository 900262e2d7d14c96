// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/topics/unsupported_topics.h"

#include <cstddef>

#include "common/base/strings.h"
#include "remoting/protocol/json/json.h"

namespace orbitmq::proto {
namespace {

class UnsupportedTopicList final {
 public:
  void Add(std::string_view kind, std::string_view topic) {
    if (++count_ <= kNamedMax)
      StrAppend(text_, text_.empty() ? "" : ", ", "the ", kind, " topic ", Printable(topic));
  }
  void CheckAttribute(std::string_view topic, std::string_view name, std::string_view value) {
    if (name == "cleanup.policy" && value == "COMPACTION") Add("compacted", topic);
  }
  std::string Text() const {
    return count_ > kNamedMax ? StrCat(text_, " and ", count_ - kNamedMax, " more") : text_;
  }

 private:
  static constexpr size_t kNamedMax = 10;
  std::string text_;
  size_t count_ = 0;
};

}  // namespace

std::string DescribeUnsupportedTopics(std::string_view json) {
  constexpr std::string_view kStaticTable = "topicQueueMappingInfoMap";
  constexpr std::string_view kTieredTable = "topicMetadataTable";
  const auto has = [json](std::string_view text) { return json.find(text) != std::string_view::npos; };
  // Lets most startups skip parsing.
  if (!has("\"COMPACTION\"") && !has(kStaticTable) && !has(kTieredTable)) return {};
  const auto document = JsonDocument::Parse(json);
  if (!document.ok()) return {};
  UnsupportedTopicList list;
  for (const auto [topic, config] : document->root()["topicConfigTable"].members()) {
    for (const auto [name, value] : config["attributes"].members())
      list.CheckAttribute(topic.Text().value_or(""), name.Text().value_or(""), value.Text().value_or(""));
  }
  for (const auto [topic, mapping] : document->root()[kStaticTable].members())
    list.Add("static", topic.Text().value_or(""));
  for (const auto [topic, metadata] : document->root()[kTieredTable].members())
    list.Add("tiered", topic.Text().value_or(""));
  return list.Text();
}

std::string DescribeLiteParents(std::string_view json) {
  if (json.find("\"LITE\"") == std::string_view::npos) return {};
  const auto document = JsonDocument::Parse(json);
  if (!document.ok()) return {};
  UnsupportedTopicList list;
  for (const auto [topic, config] : document->root()["topicConfigTable"].members()) {
    if (config["attributes"]["message.type"].Text().value_or("") == "LITE")
      list.Add("parent", topic.Text().value_or(""));
  }
  return list.Text();
}

std::string DescribeUnsupportedTopicsOf(const TopicConfigAndMappingSerializeWrapper& table) {
  UnsupportedTopicList list;
  for (const auto& [topic, config] : table.topic_config_table) {
    for (const auto& [name, value] : config.attributes) list.CheckAttribute(topic, name, value);
  }
  for (const auto& [topic, mapping] : table.topic_queue_mapping_detail_map) list.Add("static", topic);
  return list.Text();
}

}  // namespace orbitmq::proto
