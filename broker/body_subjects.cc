// SPDX-License-Identifier: Apache-2.0
#include "broker/body_subjects.h"

#include <string>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/bodies/topics/topic_config.h"

namespace orbitmq::broker {
namespace {

// `add(decoded, subjects)` adds the topics and groups of the decoded body to `subjects`.
template <class Body, class Add>
Result<net::Subjects> SubjectsIn(std::string_view body, Add add) {
  const auto decoded = proto::DecodeBody<Body>(body);
  if (!decoded.ok()) return decoded.status();
  net::Subjects subjects;
  add(*decoded, subjects);
  // Ignore absent and empty fields.
  subjects.topics.erase(std::string());
  subjects.groups.erase(std::string());
  return subjects;
}

}  // namespace

Result<net::Subjects> SubjectsOfHeartbeat(std::string_view body) {
  return SubjectsIn<proto::HeartbeatData>(body, [](const auto& heartbeat, net::Subjects& subjects) {
    for (const proto::ConsumerData& consumer : heartbeat.consumer_data_set) {
      subjects.groups.insert(consumer.group_name);
      for (const auto& subscription : consumer.subscription_data_set)
        subjects.topics.insert(subscription.topic);
    }
  });
}

Result<net::Subjects> SubjectsOfBatchAck(std::string_view body) {
  const auto batch = proto::DecodeBatchAcks(body);
  if (!batch.ok()) return batch.status();
  net::Subjects subjects;
  for (const proto::BatchAck& ack : batch->acks) {
    if (!ack.consumer_group.empty()) subjects.groups.insert(ack.consumer_group);
    if (!ack.topic.empty()) subjects.topics.insert(ack.topic);
  }
  return subjects;
}

Result<net::Subjects> SubjectsOfLiteSubscriptions(std::string_view body) {
  return SubjectsIn<proto::LiteSubscriptionChanges>(body, [](const auto& changes, net::Subjects& subjects) {
    for (const proto::LiteSubscriptionChange& change : changes.subscription_set) {
      subjects.groups.insert(change.group);
      subjects.topics.insert(change.topic);
    }
  });
}

Result<net::Subjects> SubjectsOfLock(std::string_view body) {
  return SubjectsIn<proto::LockBatchRequestBody>(body, [](const auto& lock, net::Subjects& subjects) {
    subjects.groups.insert(lock.consumer_group);
    for (const MessageQueue& queue : lock.mq_set) subjects.topics.insert(queue.topic);
  });
}

Result<net::Subjects> SubjectsOfClientCheck(std::string_view body) {
  return SubjectsIn<proto::CheckClientRequestBody>(body, [](const auto& check, net::Subjects& subjects) {
    subjects.groups.insert(check.group);
    subjects.topics.insert(check.subscription_data.topic);
  });
}

Result<net::Subjects> SubjectsOfAssignment(std::string_view body) {
  return SubjectsIn<proto::QueryAssignmentRequestBody>(body, [](const auto& query, net::Subjects& subjects) {
    subjects.groups.insert(query.consumer_group);
    subjects.topics.insert(query.topic);
  });
}

Result<net::Subjects> SubjectsOfRequestMode(std::string_view body) {
  return SubjectsIn<proto::SetMessageRequestModeRequestBody>(
      body, [](const auto& setting, net::Subjects& subjects) {
        subjects.groups.insert(setting.consumer_group);
        subjects.topics.insert(setting.topic);
      });
}

Result<net::Subjects> SubjectsOfTopicList(std::string_view body) {
  return SubjectsIn<proto::CreateTopicListRequestBody>(body, [](const auto& list, net::Subjects& subjects) {
    for (const proto::TopicConfig& topic : list.topic_config_list) subjects.topics.insert(topic.topic_name);
  });
}

Result<net::Subjects> SubjectsOfGroupConfig(std::string_view body) {
  return SubjectsIn<proto::SubscriptionGroupConfig>(
      body, [](const auto& group, net::Subjects& subjects) { subjects.groups.insert(group.group_name); });
}

Result<net::Subjects> SubjectsOfGroupConfigs(std::string_view body) {
  return SubjectsIn<proto::SubscriptionGroupList>(body, [](const auto& list, net::Subjects& subjects) {
    for (const auto& group : list.group_config_list) subjects.groups.insert(group.group_name);
  });
}

}  // namespace orbitmq::broker
