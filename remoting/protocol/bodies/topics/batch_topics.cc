// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/topics/batch_topics.h"

#include "common/base/limits.h"

namespace orbitmq::proto {

bool IsBatchTopic(const TopicConfig& topic) {
  const auto type = topic.attributes.find("queue.type");
  return type != topic.attributes.end() && type->second == "BatchCQ";
}

std::set<std::string, std::less<>> ReadBatchTopics(FileSystem& files, const std::string& path) {
  std::set<std::string, std::less<>> topics;
  for (const char* suffix : {"", ".bak"}) {
    const auto text = ReadWholeFile(files, path + suffix, limits::kTableFileBytesMax);
    if (!text.ok() || text->empty()) continue;
    if (text->find("BatchCQ") == std::string::npos) break;  // Lets most startups skip parsing.
    const auto table = DecodeBody<TopicConfigSerializeWrapper>(*text);
    if (!table.ok()) continue;
    for (const auto& [topic, config] : table->topic_config_table) {
      if (IsBatchTopic(config)) topics.insert(topic);
    }
    break;
  }
  return topics;
}

}  // namespace orbitmq::proto
