// SPDX-License-Identifier: Apache-2.0
#include "broker/message/retry_owners.h"

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/message/copy_properties.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"

namespace orbitmq::broker {
namespace {

// Whether the part of a retry topic's name after %RETRY% is `group`, or `group` with a topic.
bool NamesGroup(std::string_view name, std::string_view group) {
  return name.starts_with(group) && (name.size() == group.size() || name[group.size()] == '_');
}

class OwnRetryFilter final : public MessageFilter {
 public:
  OwnRetryFilter(FilterRef subscription, const GroupTopic& reader)
      : subscription_(std::move(subscription)),
        group_(reader.group),
        name_(GroupOfRetryOrDlqTopic(reader.topic)) {}

  const std::vector<int32_t>* codes() const noexcept override { return nullptr; }
  Cost cost() const noexcept override { return subscription_ == nullptr ? Cost{} : subscription_->cost(); }
  bool MatchesProperties(std::string_view properties) const override {
    const bool own = name_ == group_ ? IsOwnSendBack(properties) : IsOwnPopRetry(properties);
    return own && (subscription_ == nullptr || subscription_->MatchesProperties(properties));
  }

 private:
  // A message that is sent back keeps the marks of earlier pops, but unlike a pop retry it names its topic.
  bool IsOwnSendBack(std::string_view properties) const {
    const auto group = FindProperty(properties, kOriginGroupProperty);
    if (group == group_) return true;
    if (group && NamesGroup(name_, *group) && FindProperty(properties, kResentProperty)) return false;
    return FindProperty(properties, property::kRetryTopic) ||
           !FindProperty(properties, property::kFirstPopTime);
  }

  // A copy without ORIGIN_GROUP can be told by the topic from which it was popped, if it is a first retry.
  bool IsOwnPopRetry(std::string_view properties) const {
    const auto group = FindProperty(properties, kOriginGroupProperty);
    const std::string_view origin = FindProperty(properties, kPopOriginProperty).value_or("");
    const std::string_view topic = origin.substr(0, origin.find(' '));
    if (group == group_ || topic == std::string_view(name_).substr(group_.size() + 1)) return true;
    if (group && NamesGroup(name_, *group)) return false;
    if (!topic.empty() && name_.ends_with(StrCat('_', topic))) return false;
    return !FindProperty(properties, property::kRetryTopic) ||
           FindProperty(properties, property::kFirstPopTime) || FindProperty(properties, kResentProperty);
  }

  const FilterRef subscription_;
  const std::string group_;
  const std::string name_;  // After %RETRY%.
};

}  // namespace

bool NeedsRetryTopicV2(const GroupTopic& popped, const BrokerOptions& options, const GroupTable& groups,
                       const TopicTable& topics) {
  const std::string name = StrCat(popped.group, '_', popped.topic);
  // Receipt handles distinguish V1 from V2 by the '+', which LMQ topic and group names may also contain.
  if (options.enable_retry_topic_v2 || name.contains('+')) return true;
  // Every light queue and its group exist implicitly.
  if (!IsLightQueue(name) && groups.Find(name) != nullptr) return true;
  for (size_t at = name.find('_'); at != std::string::npos; at = name.find('_', at + 1)) {
    if (at != popped.group.size() && topics.Find(name.substr(at + 1)) != nullptr &&
        groups.Find(name.substr(0, at)) != nullptr)
      return true;
  }
  return false;
}

FilterRef WithoutForeignRetries(FilterRef filter, const GroupTopic& reader) {
  if (proto::PopSourceOf(reader.topic) != proto::PopSource::kRetryV1) return filter;
  const std::string_view name = GroupOfRetryOrDlqTopic(reader.topic);
  if (!name.contains('_') || !NamesGroup(name, reader.group)) return filter;
  return std::make_shared<const OwnRetryFilter>(std::move(filter), reader);
}

}  // namespace orbitmq::broker
