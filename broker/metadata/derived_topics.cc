// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/derived_topics.h"

#include <set>

#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"

namespace orbitmq::broker {
namespace {

// The name alone is ambiguous: %RETRY%a_b can also be the pull retry topic of the group a_b.
bool BelongsTo(std::string_view group, const std::string& retry_topic, const TopicTable& topics,
               const ConsumerOffsets& offsets) {
  if (topics.Find(retry_topic) == nullptr) return false;
  return proto::PopSourceOf(retry_topic) == proto::PopSource::kRetryV2 ||
         offsets.GroupsOf(retry_topic) == std::set{std::string(group)};
}

}  // namespace

std::vector<std::string> DerivedTopicsOfTopic(std::string_view topic, const TopicTable& topics,
                                              const ConsumerOffsets& offsets) {
  std::vector<std::string> found;
  for (const std::string& group : offsets.GroupsOf(topic)) {
    for (const std::string& name : {PopRetryTopic(topic, group), PopRetryTopicV2(topic, group)}) {
      if (BelongsTo(group, name, topics, offsets)) found.push_back(name);
    }
  }
  return found;
}

std::vector<std::string> DerivedTopicsOfGroup(std::string_view group, const TopicTable& topics,
                                              const ConsumerOffsets& offsets) {
  std::vector<std::string> found;
  for (const std::string& name : offsets.TopicsOf(group)) {
    const bool pop_retries = proto::PoppedTopic(name, group) != name;
    if (pop_retries && BelongsTo(group, name, topics, offsets)) found.push_back(name);
  }
  return found;
}

}  // namespace orbitmq::broker
