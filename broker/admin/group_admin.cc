// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/group_admin.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/admin/table_page.h"
#include "broker/clients/group_start.h"
#include "broker/config/attributes.h"
#include "broker/lite/lite_lag.h"
#include "broker/metadata/derived_topics.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/retry_policy.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/bodies/topics/topic_consumers.h"
#include "remoting/rpc/replies.h"
#include "remoting/stubs/table_pages.h"

namespace orbitmq::broker {

using proto::ResponseCode;

namespace {

proto::Connection ConnectionOf(const ClientEntry& client) {
  return {.client_addr = client.peer->remote().ToString(),
          .client_id = client.client_id,
          .language = client.language,
          .version = client.version};
}

}  // namespace

void GroupAdmin::ReplyWhenDurable(net::ServerRequest request) {
  deps_.groups.Save([request = std::move(request)](Result<Done> saved) mutable {
    if (saved.ok()) return ReplyOk(request);
    ReplyError(request, ResponseCode::kSystemError, saved.status().ToString());
  });
}

std::optional<proto::GroupStart> GroupAdmin::StartOf(const proto::SubscriptionGroupConfig& config,
                                                     const GroupRef& before) const {
  if (deps_.format_level.active() >= proto::kGroupStartFormatLevel) {
    // As in Apache, a lookup creates the group, and tools look before they create.
    bool used = (before != nullptr && before->orbitmq_start) || deps_.clients.Details(config.group_name);
    deps_.offsets.table().ForEachOf(
        config.group_name, [&used](auto, auto, const auto&) { used = true; }, OffsetTable::LiteQueues::kSkip);
    return StartAfterUpdate(used ? before : nullptr, config.orbitmq_start, deps_.env.clock().Wall(),
                            deps_.store.watermarks().appended);
  }
  // Scripts pass this option to brokers of every level, so it is not rejected.
  if (config.orbitmq_start && config.orbitmq_start->from_min) {
    deps_.env.log().Warn(
        "consumeFromMinEnable has no effect at this format level; run mqadmin "
        "raiseFormatLevel, and then set it again",
        {{"group", config.group_name}, {"required_level", proto::kGroupStartFormatLevel}});
  }
  return std::nullopt;
}

Status GroupAdmin::UpdateGroup(proto::SubscriptionGroupConfig config, Holder creator) {
  const std::string name = config.group_name;
  const int32_t retry_queues = config.retry_queue_nums;
  const GroupRef before = deps_.groups.Find(name);
  if (before == nullptr || before->group_retry_policy != config.group_retry_policy) {
    if (Status valid = proto::CheckRetryPolicy(config.group_retry_policy); !valid.ok()) return valid;
  }
  const std::string changes = AttributeChangesOf(config.attributes);
  config.attributes = before != nullptr ? before->attributes : Attributes();
  if (Status applied = ApplyGroupAttributeChanges(changes, before == nullptr, config.attributes);
      !applied.ok())
    return applied;
  config.orbitmq_start = StartOf(config, before);
  if (Status updated = deps_.groups.Update(std::move(config), creator); !updated.ok()) return updated;
  // Resize the retry topic, which still has the old number of queues.
  const TopicRef retry = deps_.topics.Find(RetryTopic(name));
  const bool changed = before != nullptr && before->retry_queue_nums != retry_queues;
  if (retry == nullptr || !changed || retry_queues <= 0) return {};
  proto::TopicConfig topic = retry->config;
  topic.read_queue_nums = topic.write_queue_nums = std::min(retry_queues, limits::kQueuesPerTopicMax);
  return deps_.topics.Update(std::move(topic), {});
}

void GroupAdmin::Update(net::ServerRequest request) {
  auto config = BodyOrReply<proto::SubscriptionGroupConfig>(request);
  if (!config) return;
  const std::string name = config->group_name;
  if (Status updated = UpdateGroup(*std::move(config), request.administrative_holder()); !updated.ok()) {
    return ReplyError(request, ResponseCode::kInvalidParameter, std::string(updated.text()));
  }
  deps_.env.log().Info("consumer group updated",
                       {{"group", name}, {"peer", request.peer()->remote().ToString()}});
  ReplyWhenDurable(std::move(request));
}

void GroupAdmin::UpdateList(net::ServerRequest request) {
  auto list = BodyOrReply<proto::SubscriptionGroupList>(request);
  if (!list) return;
  for (proto::SubscriptionGroupConfig& config : list->group_config_list) {
    if (Status updated = UpdateGroup(std::move(config), request.administrative_holder()); !updated.ok()) {
      return ReplyError(request, ResponseCode::kInvalidParameter, std::string(updated.text()));
    }
  }
  ReplyWhenDurable(std::move(request));
}

void GroupAdmin::Delete(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::DeleteSubscriptionGroupRequestHeader>(request);
  if (!header) return;
  // A group created by an older version may have a name that is no longer valid, so only the length is
  // checked.
  if (header->group_name.size() > limits::kRetryTopicBytesMax) {
    return ReplyError(request, ResponseCode::kInvalidParameter,
                      std::string(CheckGroupName(header->group_name).text()));
  }
  const GroupRef config = deps_.groups.Find(header->group_name);
  const bool clean_offset = header->clean_offset || (config != nullptr && proto::LiteSettingsOf(*config));
  deps_.groups.Delete(header->group_name);
  // A group that keeps its offsets also keeps its pending retries.
  std::vector<std::string> derived;
  if (clean_offset) derived = DerivedTopicsOfGroup(header->group_name, deps_.topics, deps_.offsets);
  deps_.stats.RemoveGroup(header->group_name);
  deps_.env.log().Info("consumer group deleted",
                       {{"group", header->group_name}, {"peer", request.peer()->remote().ToString()}});
  auto save = [this, derived = std::move(derived),
               request = std::move(request)](const Result<Done>& removed) mutable {
    if (!removed.ok()) return ReplyError(request, ResponseCode::kSystemError, removed.status().ToString());
    deps_.groups.Save(
        [this, derived = std::move(derived), request = std::move(request)](Result<Done> saved) mutable {
          if (!saved.ok()) return ReplyError(request, ResponseCode::kSystemError, saved.status().ToString());
          deps_.topic_admin.DeleteDerivedTopics(std::move(derived), std::move(request));
        });
  };
  if (!clean_offset) return save(Done{});
  const auto remove = [this, group = header->group_name] {
    deps_.offsets.RemoveGroup(group);
    return Status();
  };
  deps_.offsets.Request({.group = header->group_name, .apply = remove, .done = std::move(save)});
}

void GroupAdmin::GetAll(net::ServerRequest request) {
  const auto params = HeaderOrReply<proto::GetAllSubscriptionGroupRequestHeader>(request);
  if (!params) return;
  proto::SubscriptionGroupWrapper all;
  if (const auto only = request.command().Ext(net::kOnlyGroupField); !only || only->empty()) {
    all = deps_.groups.All();
  } else if (const GroupRef group = deps_.groups.Find(*only)) {
    all.subscription_group_table.emplace(*only, *group);
  }
  // A tool that compares or copies configurations must not see the starts, which differ between brokers.
  if (request.command().Ext(proto::kGroupStartsField)) {
    std::erase_if(all.subscription_group_table,
                  [](const auto& entry) { return !entry.second.orbitmq_start; });
  } else if (!request.command().Ext(proto::kReplicaCopyField)) {
    for (auto& [name, config] : all.subscription_group_table) config.orbitmq_start.reset();
  }
  const proto::GetAllSubscriptionGroupResponseHeader header{
      .total_group_num = static_cast<int32_t>(all.subscription_group_table.size())};
  auto& groups = all.subscription_group_table;
  TrimToPage({params->group_seq, params->max_group_num, params->data_version}, all.data_version, groups);
  std::erase_if(all.forbidden_table, [&groups](const auto& entry) { return !groups.contains(entry.first); });
  ReplyHeader(request, header, proto::EncodeBody(all));
}

void GroupAdmin::Get(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetSubscriptionGroupConfigRequestHeader>(request);
  if (!header) return;
  const auto group = deps_.groups.FindOrCreate(header->group, request.holder());
  if (!group.ok()) {
    return ReplyError(
        request, ResponseCode::kSubscriptionGroupNotExist,
        WithLimitReason(StrCat("No group in this broker. group: ", header->group), group.status()));
  }
  proto::SubscriptionGroupConfig config = **group;
  config.orbitmq_start.reset();
  ReplyBody(request, proto::EncodeBody(config));
}

void GroupAdmin::UpdateAndGetForbidden(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::UpdateGroupForbiddenRequestHeader>(request);
  if (!header) return;
  if (header->readable) {
    const Status set = deps_.groups.SetReadable(header->group, header->topic, *header->readable);
    if (!set.ok()) return ReplyError(request, ResponseCode::kInvalidParameter, std::string(set.text()));
  }
  proto::GroupForbidden body;
  body.group = header->group;
  body.topic = header->topic;
  body.readable = deps_.groups.Readable(header->group, header->topic);
  ReplyBody(request, proto::EncodeBody(body));
}

void GroupAdmin::ConsumerConnections(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetConsumerConnectionListRequestHeader>(request);
  if (!header) return;
  auto details = deps_.clients.Details(header->consumer_group);
  if (!details) {
    return ReplyError(request, ResponseCode::kConsumerNotOnline,
                      StrCat("the consumer group[", header->consumer_group, "] not online"));
  }
  proto::ConsumerConnection body;
  body.consume_from_where = details->from_where;
  body.consume_type = details->consume_type;
  body.message_model = details->message_model;
  body.subscription_table = std::move(details->subscriptions);
  for (const ClientEntry& client : OnePerClient(details->members))
    body.connection_set.push_back(ConnectionOf(client));
  ReplyBody(request, proto::EncodeBody(body));
}

void GroupAdmin::ProducerConnections(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetProducerConnectionListRequestHeader>(request);
  if (!header) return;
  const auto producers = deps_.clients.Producers(header->producer_group);
  if (producers.empty()) {
    return ReplyError(request, ResponseCode::kSystemError,
                      StrCat("the producer group[", header->producer_group, "] not exist"));
  }
  proto::ProducerConnection body;
  for (const ClientEntry& client : OnePerClient(producers))
    body.connection_set.push_back(ConnectionOf(client));
  ReplyBody(request, proto::EncodeBody(body));
}

void GroupAdmin::AllProducers(net::ServerRequest request) {
  proto::ProducerTableInfo body;
  for (const auto& [group, members] : deps_.clients.AllProducers()) {
    for (const ClientEntry& client : OnePerClient(members)) {
      body.data[group].push_back({.client_id = client.client_id,
                                  .language = client.language,
                                  .last_update_timestamp = ToEpochMillis(client.last_heartbeat_wall),
                                  .remote_ip = client.peer->remote().ToString(),
                                  .version = client.version});
    }
  }
  ReplyBody(request, proto::EncodeBody(body));
}

void GroupAdmin::TopicsOfGroup(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::QueryTopicsByConsumerRequestHeader>(request);
  if (!header) return;
  auto topics = deps_.offsets.TopicsOf(header->group);
  if (std::string parent = ParentOfGroup(deps_.groups, header->group); !parent.empty()) topics.insert(parent);
  proto::TopicList body;
  body.topic_list.assign(topics.begin(), topics.end());
  ReplyBody(request, proto::EncodeBody(body));
}

void GroupAdmin::SubscriptionOfGroup(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::QuerySubscriptionByConsumerRequestHeader>(request);
  if (!header) return;
  proto::QuerySubscriptionResponseBody body;
  body.group = header->group;
  body.topic = header->topic;
  const GroupView view = deps_.clients.View(header->group, header->topic);
  if (view.subscription != nullptr) {
    body.subscription_data = view.subscription->data;
    body.subscription_data->sub_version = view.sub_version;
  }
  ReplyBody(request, proto::EncodeBody(body));
}

void GroupAdmin::SetRequestMode(net::ServerRequest request) {
  const auto setting = BodyOrReply<proto::SetMessageRequestModeRequestBody>(request);
  if (!setting) return;
  if (IsRetryTopic(setting->topic)) {
    return ReplyError(request, ResponseCode::kNoPermission, "retry topic is not allowed to set mode");
  }
  if (deps_.topics.Find(setting->topic) == nullptr && !request.command().Ext(proto::kBeforeTopicField)) {
    return ReplyError(request, ResponseCode::kTopicNotExist, StrCat("topic[", setting->topic, "] not exist"));
  }
  const GroupRef before = deps_.groups.Find(setting->consumer_group);
  if (const auto group = deps_.groups.FindOrCreate(setting->consumer_group, request.administrative_holder());
      !group.ok()) {
    return ReplyError(request, ResponseCode::kSubscriptionGroupNotExist,
                      WithLimitReason("subscription group does not exist", group.status()));
  }
  if (before == nullptr) {
    const auto created = StartOf({}, before);
    deps_.groups.ChangeStart(setting->consumer_group, [&created](auto& start) { start = created; });
  }
  if (!setting->mode) {
    return ReplyError(request, ResponseCode::kInvalidParameter, "the mode is neither PULL nor POP");
  }
  if (Status set = deps_.groups.SetMode(*setting); !set.ok()) {
    return ReplyError(request, ResponseCode::kInvalidParameter, std::string(set.text()));
  }
  deps_.env.log().Info("consume mode set",
                       {{"group", setting->consumer_group},
                        {"topic", setting->topic},
                        {"mode", setting->mode == proto::MessageRequestMode::kPop ? "POP" : "PULL"},
                        {"peer", request.peer()->remote().ToString()}});
  ReplyWhenDurable(std::move(request));
}

void GroupAdmin::AllRequestModes(net::ServerRequest request) {
  ReplyBody(request, proto::EncodeBody(deps_.groups.modes().All()));
}

}  // namespace orbitmq::broker
