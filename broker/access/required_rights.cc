// SPDX-License-Identifier: Apache-2.0
#include "broker/access/required_rights.h"

#include <algorithm>

#include "common/message/limits.h"
#include "common/message/lite_topic.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "store/queue/light_queues.h"

namespace orbitmq::broker {
namespace {

// Whether the topic holds messages on their way to the topic in their REAL_TOPIC property. Only in these
// topics has the broker set that property; elsewhere any producer can.
bool HoldsPendingMessages(std::string_view topic) {
  return topic == names::kScheduleTopic || topic == names::kTransHalfTopic ||
         topic == names::kWheelTimerTopic || topic == names::kTransCheckMaxTimeTopic;
}

// Handlers read an absent topic or group as "all of them".
bool OmitsSubject(const net::RequestKind& kind, const proto::CommandView& request) {
  return std::ranges::any_of(kind.subjects.fields, [&request](const net::SubjectField& field) {
    return !field.key.empty() && request.Ext(field.key).value_or("").empty();
  });
}

// What rocketmq-exporter requests for each topic and its groups. The responses contain no messages.
bool ReadsStatistics(int32_t code) {
  using Code = proto::RequestCode;
  return code == Code::kGetTopicStatsInfo || code == Code::kQueryTopicConsumeByWho ||
         code == Code::kGetConsumeStats || code == Code::kGetConsumerConnectionList;
}

}  // namespace

Rights RequiredRights::OfSubjects(const net::RequestKind& kind, const net::Subjects& subjects) const {
  const net::ActionSet actions = kind.accepted_actions();
  if (kind.scope == net::Scope::kSuperUser)
    return Rights{{net::ResourceType::kCluster, cluster_, actions, true}};
  Rights rights;
  for (const std::string& group : subjects.groups)
    rights.push_back({net::ResourceType::kGroup, group, actions, IsSystemGroup(group)});
  for (const std::string& topic : subjects.topics) {
    // Producers answer a transaction check with the check's topic, which is the internal half topic. The
    // handler checks the message's real topic.
    if (kind.code == proto::RequestCode::kEndTransaction && HoldsPendingMessages(topic)) continue;
    AddTopic(actions, topic, subjects.groups, rights);
  }
  if (kind.code == proto::RequestCode::kGetLiteGroupInfo ||
      kind.code == proto::RequestCode::kTriggerLiteDispatch) {
    // These name only the group, but concern its parent.
    for (const std::string& name : subjects.groups) {
      const GroupRef group = groups_.Find(name);
      if (const auto lite = group == nullptr ? std::nullopt : proto::LiteSettingsOf(*group))
        AddTopic(actions, lite->parent, {}, rights);
    }
  }
  if (ReadsStatistics(kind.code)) {
    for (Right& right : rights) right.statistics = true;
  }
  if (kind.scope != net::Scope::kNamedSubjectsOnly && rights.empty())
    rights.push_back({net::ResourceType::kCluster, cluster_, actions});
  return rights;
}

Result<Rights> RequiredRights::OfRequest(const net::RequestKind& kind,
                                         const proto::CommandView& request) const {
  if (kind.scope == net::Scope::kSuperUser) return OfSubjects(kind, {});
  const Result<net::Subjects> subjects = net::SubjectsOf(kind, request);
  if (!subjects.ok()) return subjects.status();
  const net::ActionSet actions = kind.accepted_actions();
  Rights rights = OfSubjects(kind, *subjects);
  if (kind.scope != net::Scope::kNamedSubjectsOnly && kind.action != net::Action::kGet &&
      OmitsSubject(kind, request))
    rights.push_back({net::ResourceType::kCluster, cluster_, actions});
  switch (kind.code) {
    case proto::RequestCode::kSendMessage:
    case proto::RequestCode::kSendMessageV2:
    case proto::RequestCode::kSendBatchMessage:
      // A retry keeps the list of its original's light queues, but enters none of them.
      if (startup_options_->HasLightQueues() && !std::ranges::any_of(subjects->topics, IsRetryTopic))
        AddLightQueues(request, rights);
      break;
    case proto::RequestCode::kSendReplyMessage:
    case proto::RequestCode::kSendReplyMessageV2:
      // A reply reaches the requester whichever topic it names.
      AddTopic(actions, ReplyTopic(cluster_), {}, rights);
      break;
    case proto::RequestCode::kPopMessage:
    case proto::RequestCode::kPeekMessage:
      AddPopRetryCollisions(actions, *subjects, rights);
      break;
    default:
      break;
  }
  return rights;
}

// A retry topic belongs to its group. A pop retry topic holds the messages of a single topic, so it also
// needs the right on that topic. A lite queue belongs to its parent.
void RequiredRights::AddTopic(net::ActionSet actions, std::string_view topic,
                              const net::Subjects::Names& groups, Rights& rights) const {
  topic = ParentOrSelf(topic);
  if (!IsRetryTopic(topic)) {
    return rights.push_back(
        {net::ResourceType::kTopic, std::string(topic), actions, IsSendForbiddenTopic(topic)});
  }
  // A consumer sends a message to its own retry topic if a send-back fails.
  if (actions == net::SetOf(net::Action::kPub)) actions = net::SetOf(net::Action::kSub);
  std::string_view owner = GroupOfRetryOrDlqTopic(topic);
  std::string_view popped;
  if (const size_t plus = owner.find('+'); plus != std::string_view::npos) {
    popped = owner.substr(plus + 1);
    owner = owner.substr(0, plus);
  } else if (groups.size() == 1 && proto::PoppedTopic(topic, *groups.begin()) != topic &&
             groups_.Find(owner) == nullptr) {
    // %RETRY%a_b is the pop retry topic of group a and topic b, unless there is a group a_b.
    popped = proto::PoppedTopic(topic, *groups.begin());
    owner = *groups.begin();
  }
  rights.push_back({net::ResourceType::kGroup, std::string(owner), actions, IsSystemGroup(owner)});
  // No groups are passed on, and `popped` has one '+' fewer, but a hostile name could still nest deeply.
  if (topic.size() > limits::kRetryTopicBytesMax) {
    rights.back().super_user_only = true;
    return;
  }
  if (!popped.empty()) AddTopic(actions, popped, {}, rights);
  if (topic.find('+') == std::string_view::npos)
    AddPopRetryOwners(actions, GroupOfRetryOrDlqTopic(topic), rights);
}

bool RequiredRights::UsesAmbiguousRetryTopics() const {
  const auto options = options_.Get();
  return !options->enable_retry_topic_v2 || options->retrieve_message_from_pop_retry_topic_v1;
}

// Group a with topic b_c and group a_b with topic c share the pop retry topic %RETRY%a_b_c. Adds the rights
// of every such pair in which the group consumes the topic. `name` is the part after %RETRY%.
void RequiredRights::AddPopRetryOwners(net::ActionSet actions, std::string_view name, Rights& rights) const {
  for (size_t at = name.find('_'); at != std::string_view::npos; at = name.find('_', at + 1)) {
    const std::string_view group = name.substr(0, at);
    const std::string_view topic = name.substr(at + 1);
    if (!offsets_.table().Find(group, topic) || !UsesAmbiguousRetryTopics()) continue;
    rights.push_back({net::ResourceType::kGroup, std::string(group), actions, IsSystemGroup(group), true});
    rights.push_back(
        {net::ResourceType::kTopic, std::string(topic), actions, IsSendForbiddenTopic(topic), true});
  }
}

// Popping topic b as group a also reads %RETRY%a_b, which may hold the retries of other groups.
void RequiredRights::AddPopRetryCollisions(net::ActionSet actions, const net::Subjects& subjects,
                                           Rights& rights) const {
  if (subjects.groups.empty() || subjects.topics.empty() || !UsesAmbiguousRetryTopics()) return;
  const std::string retry_topic = PopRetryTopic(*subjects.topics.begin(), *subjects.groups.begin());
  // Pop reads no retry topic in these cases.
  if (IsRetryTopic(*subjects.topics.begin()) || retry_topic.size() > limits::kRetryTopicBytesMax) return;
  const std::string_view other_group = GroupOfRetryOrDlqTopic(retry_topic);
  AddPopRetryOwners(actions, other_group, rights);
  if (!IsLightQueue(other_group) && groups_.Find(other_group) != nullptr)
    rights.push_back({net::ResourceType::kGroup, std::string(other_group), actions, false, true});
}

// The send handler rejects a list of light queues or a batch that cannot be parsed.
void RequiredRights::AddLightQueues(const proto::CommandView& send, Rights& rights) const {
  const auto add = [&](std::string_view properties) {
    const auto queues = store::LightQueuesOf(properties);
    if (!queues.ok()) return;
    for (const std::string_view queue : *queues) {
      // RouteLiteTopic never lets a producer's own list add the message to a lite queue.
      if (!IsLiteQueue(queue)) AddTopic(net::SetOf(net::Action::kPub), queue, {}, rights);
    }
  };
  add(send.Ext(send.code == proto::RequestCode::kSendMessage ? "properties" : "i").value_or(""));
  if (send.body.find(property::kInnerMultiDispatch) == std::string_view::npos) return;
  const auto entries = DecodeBatch(send.body, limits::kBatchEntriesMax);
  if (!entries.ok()) return;
  for (const BatchEntry& entry : *entries) add(entry.properties);
}

Rights RequiredRights::OfTopic(net::ActionSet actions, std::string_view topic) const {
  Rights rights;
  AddTopic(actions, topic, {}, rights);
  return rights;
}

std::vector<Rights> RequiredRights::OfRecord(net::ActionSet actions, const MessageView& record,
                                             std::string_view group) const {
  std::string_view topic = record.topic;
  if (HoldsPendingMessages(topic))
    topic = FindProperty(record.properties, property::kRealTopic).value_or(topic);
  net::Subjects::Names groups;
  if (!group.empty()) groups.emplace(group);
  std::vector<Rights> ways(1);
  AddTopic(actions, topic, groups, ways.front());
  // Retries and dead letters keep the property, but are not in the light queues.
  if (!startup_options_->HasLightQueues() || (actions & net::SetOf(net::Action::kSub)) == 0 ||
      topic != record.topic || IsRetryTopic(topic) || IsDlqTopic(topic)) {
    return ways;
  }
  if (const auto queues = store::LightQueuesOf(record.properties); queues.ok()) {
    for (const std::string_view queue : *queues) ways.push_back(OfTopic(actions, queue));
  }
  return ways;
}

}  // namespace orbitmq::broker
