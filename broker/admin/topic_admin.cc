// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/topic_admin.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "broker/admin/offset_admin.h"
#include "broker/admin/table_page.h"
#include "broker/admin/topic_retention_sync.h"
#include "broker/config/attributes.h"
#include "broker/config/topic_rules.h"
#include "broker/lite/lite_lag.h"
#include "broker/metadata/derived_topics.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "remoting/rpc/replies.h"
#include "store/api/archive.h"

namespace orbitmq::broker {

using proto::ResponseCode;

bool TopicAdmin::IsSystem(std::string_view topic) const {
  return IsSystemTopicOf({deps_.identity.cluster, deps_.identity.name}, topic);
}

void TopicAdmin::DeleteQueues(const std::string& topic, Completion<Done> done) {
  if (deps_.topic_commands == nullptr) return deps_.store.DeleteTopic(topic, std::move(done));
  deps_.topic_commands->Run(store::TopicCommand::Action::kDelete, topic, std::move(done));
}

void TopicAdmin::PurgeQueues(const std::string& topic, Completion<Done> done) {
  if (deps_.topic_commands == nullptr) return deps_.store.PurgeTopic(topic, std::move(done));
  deps_.topic_commands->Run(store::TopicCommand::Action::kPurge, topic, std::move(done));
}

bool TopicAdmin::ReplyIfSlave(net::ServerRequest& request) {
  if (!deps_.sync_if_slave()) return false;
  // With static roles, tools also send the request to the master. Under a controller, slaves forward it, so
  // this broker has admitted it as the master, and no other broker will apply it.
  if (deps_.topic_commands == nullptr) {
    ReplyOk(request);
  } else {
    ReplyError(request, ResponseCode::kSystemError, "this broker is no longer the master; retry the request");
  }
  return true;
}

void TopicAdmin::ReplyWhenDurable(net::ServerRequest request) {
  deps_.topics.WhenDurable([request = std::move(request)](Result<Done> saved) mutable {
    if (saved.ok()) return ReplyOk(request);
    ReplyError(request, ResponseCode::kSystemError, saved.status().ToString());
  });
}

bool TopicAdmin::IsBroadcasting(std::string_view group, std::string_view topic) const {
  return deps_.clients.View(group, topic).message_model == proto::MessageModel::kBroadcasting;
}

std::set<std::string> TopicAdmin::ClusteringGroupsOf(const std::string& topic) const {
  std::set<std::string> groups = deps_.clients.GroupsOfTopic(topic);
  std::erase_if(groups, [&](const std::string& group) { return IsBroadcasting(group, topic); });
  groups.merge(deps_.offsets.GroupsOf(topic));
  std::erase_if(groups, IsPredefinedGroup);
  // A lite group needs no offsets in the queues of its parent.
  std::erase_if(groups,
                [&](const std::string& group) { return ParentOfGroup(deps_.groups, group) == topic; });
  return groups;
}

// The sender has a right only on the topic. An offset makes its group an owner of %RETRY%<group>_<topic>, so
// an ordinary user must not create one that locks another group out of a retry topic of the same name.
bool TopicAdmin::MayNameConsumer(const OffsetKey& key, Holder sender) const {
  if (sender.user.empty() || key.group == names::kUnknownGroups) return true;
  return deps_.groups.Find(key.group) != nullptr && !HasAmbiguousRetryTopic(key);
}

bool TopicAdmin::HasAmbiguousRetryTopic(const OffsetKey& key) const {
  const std::string name = StrCat(key.group, "_", key.topic);
  for (size_t at = name.find('_'); at != std::string::npos; at = name.find('_', at + 1)) {
    if (at != key.group.size() && deps_.groups.Find(name.substr(0, at)) != nullptr) return true;
  }
  return deps_.groups.Find(name) != nullptr;
}

// Without an offset, a group would count as new in the queue, and might start at its end.
Result<bool> TopicAdmin::SetStartOffsets(const proto::TopicConfig& config, std::set<std::string> groups,
                                         Holder creator) {
  const std::string& topic = config.topic_name;
  const TopicRef before = deps_.topics.Find(topic);
  const QueueId first_added = before == nullptr ? 0 : before->config.read_queue_nums;
  // The offsets in a retry topic determine which group owns it.
  if (IsRetryTopic(topic)) return false;
  const std::set<std::string> known = before == nullptr ? std::set<std::string>() : ClusteringGroupsOf(topic);
  std::erase_if(
      groups, [&](const std::string& group) { return known.contains(group) || !CheckGroupName(group).ok(); });
  for (const std::string& group : groups) {
    if (MayNameConsumer({group, topic, 0}, creator)) continue;
    return Status(StatusCode::kPermissionDenied,
                  StrCat("its consumer group ", group,
                         " does not exist here or has an ambiguous retry topic; "
                         "ask a super user to run mqadmin extendTopics"));
  }
  // A group that only other brokers know has not read the existing queues either.
  for (QueueId id = 0; id < std::max(config.read_queue_nums, config.write_queue_nums); ++id) {
    if (id == first_added) groups.insert(known.begin(), known.end());
    for (const std::string& group : groups) {
      const OffsetKey key{group, topic, id};
      if (deps_.offsets.Query(key)) continue;
      const int64_t start = deps_.store.Range({topic, id}).value_or(store::OffsetRange{}).min.value;
      if (Status set = deps_.offsets.Commit(key, start, creator); !set.ok()) return set;
    }
  }
  return !groups.empty();
}

void TopicAdmin::PrepareUpdate(proto::TopicsWithConsumers topics, net::ServerRequest request,
                               net::RequestHandler update) {
  std::vector<std::string> added;
  std::vector<std::string> unknown;  // Added topics whose consumers the sender has not looked up.
  for (const proto::TopicConfig& config : topics.topic_config_list) {
    if (Status checked = CheckTopicConfig({deps_.identity.cluster, deps_.identity.name}, config);
        !checked.ok()) {
      return ReplyError(request, ResponseCode::kInvalidParameter, std::string(checked.text()));
    }
    const std::string& name = config.topic_name;
    if (IsRetryTopic(name) || deps_.topics.Find(name) != nullptr) continue;
    added.push_back(name);
    if (!topics.orbitmq_consumers.contains(name)) unknown.push_back(name);
  }
  if (added.empty() || deps_.ack_gate == nullptr)
    return StoreStartOffsets(std::move(topics), std::move(request), std::move(update));
  const MonoTime deadline =
      deps_.env.clock().Monotonic() + std::chrono::seconds(3);  // The timeout of the tools.
  auto resume = [this, deadline, added, all = std::move(topics), waiting = std::move(request),
                 then = std::move(update)](Result<RemoteConsumers::Found> found) mutable {
    if (!found.ok()) {
      return ReplyError(waiting, ResponseCode::kSystemError,
                        StrCat("cannot list the topic's consumer groups at the other replica groups, so they "
                               "might skip messages here; retry later: ",
                               found.status().text()));
    }
    // A sender that has timed out may have deleted the topic since.
    if (deps_.env.clock().Monotonic() > deadline)
      return ReplyError(waiting, ResponseCode::kSystemError,
                        "listing the consumer groups took too long; retry with fewer topics");
    all.orbitmq_consumers.merge(found->consumers);
    for (const std::string& name : added) {
      if (!found->complete) all.orbitmq_consumers[name].emplace(names::kUnknownGroups);
    }
    // This broker may have been deposed in the meantime.
    deps_.ack_gate->Admit(
        std::move(waiting), AckRule::kFenced, deps_.admin,
        [this, complete = std::move(all), last = std::move(then)](net::ServerRequest admitted) mutable {
          StoreStartOffsets(std::move(complete), std::move(admitted), std::move(last));
        });
  };
  remote_consumers_.Find(std::move(unknown), std::move(resume));
}

void TopicAdmin::StoreStartOffsets(proto::TopicsWithConsumers topics, net::ServerRequest request,
                                   net::RequestHandler update) {
  bool has_offsets = false;
  for (const proto::TopicConfig& config : topics.topic_config_list) {
    const Result<bool> set =
        SetStartOffsets(config, topics.orbitmq_consumers[config.topic_name], request.administrative_holder());
    if (!set.ok()) {
      return ReplyError(request, ResponseCode::kSystemError,
                        StrCat("cannot add queues to topic ", config.topic_name, ": ", set.status().text()));
    }
    has_offsets = has_offsets || *set;
  }
  if (!has_offsets) return update(std::move(request));
  if (deps_.ack_gate != nullptr)
    return deps_.ack_gate->Admit(std::move(request), AckRule::kFenced, deps_.admin, std::move(update));
  deps_.offsets.Flush(
      [this, waiting = std::move(request), then = std::move(update)](Result<Done> saved) mutable {
        if (!saved.ok()) return ReplyError(waiting, ResponseCode::kSystemError, saved.status().ToString());
        deps_.admin.Post(
            [ready = std::move(waiting), run = std::move(then)]() mutable { run(std::move(ready)); });
      });
}

void TopicAdmin::ResolveUnknownGroups() {
  const std::set<std::string> topics = deps_.offsets.TopicsOf(names::kUnknownGroups);
  if (topics.empty() || deps_.sync_if_slave()) return;
  remote_consumers_.Find({topics.begin(), topics.end()},
                         [this, topics](Result<RemoteConsumers::Found> found) {
                           if (!found.ok() || !found->complete) return;
                           deps_.admin.Post([this, topics, consumers = std::move(found->consumers)] {
                             if (!deps_.sync_if_slave()) ReplaceUnknownGroups(topics, consumers);
                           });
                         });
}

void TopicAdmin::ReplaceUnknownGroups(const std::set<std::string>& topics, proto::TopicConsumers consumers) {
  // A group that has started here from the placeholder's offset takes that offset for committed.
  const auto add = [&](std::string_view group, std::string_view topic, const TopicPositions&) {
    const std::string name(topic);
    if (topics.contains(name) && !IsPredefinedGroup(group) && !IsBroadcasting(group, name))
      consumers[name].emplace(group);
  };
  deps_.offsets.table().ForEach(add, OffsetTable::LiteQueues::kSkip);
  bool finished = deps_.offsets.TopicsOf(names::kUnknownGroups) == topics;
  for (auto& [topic, groups] : consumers) {
    groups.merge(ClusteringGroupsOf(topic));
    for (const auto& [queue_id, start] : deps_.offsets.QueryTopic(names::kUnknownGroups, topic)) {
      for (const std::string& group : groups) {
        const OffsetKey key{group, topic, queue_id};
        if (deps_.offsets.Query(key)) continue;
        // The placeholder stays until a later round finds the offset, which has reached the log by then.
        finished = false;
        if (!HasAmbiguousRetryTopic(key)) (void)deps_.offsets.Commit(key, start);
      }
    }
  }
  if (finished) deps_.offsets.RemoveGroup(names::kUnknownGroups);
}

bool TopicAdmin::UpdateOrReply(const proto::TopicConfig& config, std::string_view attribute_changes,
                               net::ServerRequest& request) {
  const auto options = deps_.options.Get();
  // Otherwise the right to one topic would be enough to fill the disk, and so to stop all sends.
  if (HoldsLogLonger(*options, deps_.topics.Find(config.topic_name), attribute_changes) &&
      !deps_.may_configure(request)) {
    ReplyError(request, ResponseCode::kNoPermission,
               StrCat("a reserve.time above fileReservedTime (", options->file_reserved_time,
                      " hours) keeps the messages of all topics on the disk; ask a user with the right "
                      "Update on the cluster to set it"));
    return false;
  }
  const Status updated = deps_.topics.Update(config, attribute_changes, request.administrative_holder());
  if (!updated.ok()) ReplyError(request, ResponseCode::kInvalidParameter, std::string(updated.text()));
  return updated.ok();
}

void TopicAdmin::Update(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::CreateTopicRequestHeader>(request);
  if (!header) return;
  proto::TopicConfig config;
  config.topic_name = header->topic;
  config.read_queue_nums = header->read_queue_nums;
  config.write_queue_nums = header->write_queue_nums;
  config.perm = header->perm;
  const auto filter_type = proto::EnumFromName<proto::TopicFilterType>(header->topic_filter_type);
  if (!filter_type) {
    return ReplyError(request, ResponseCode::kInvalidParameter,
                      StrCat("topicFilterType '", Printable(header->topic_filter_type, 64),
                             "' is neither SINGLE_TAG nor MULTI_TAG"));
  }
  config.topic_filter_type = *filter_type;
  config.topic_sys_flag = header->topic_sys_flag;
  config.order = header->order;
  auto body = request.command().body.empty() ? std::optional(proto::TopicsWithConsumers{})
                                             : BodyOrReply<proto::TopicsWithConsumers>(request);
  if (!body) return;
  body->topic_config_list = {config};  // Only the topic in the header has been authorized.
  auto update = [this, config, changes = header->attributes](net::ServerRequest prepared) {
    if (!UpdateOrReply(config, changes, prepared)) return;
    deps_.draining_queues.RemoveDrained();
    deps_.env.log().Info("topic updated", {{"topic", config.topic_name},
                                           {"read_queues", config.read_queue_nums},
                                           {"write_queues", config.write_queue_nums},
                                           {"perm", config.perm},
                                           {"peer", prepared.peer()->remote().ToString()}});
    ReplyWhenDurable(std::move(prepared));
  };
  PrepareUpdate(*std::move(body), std::move(request), std::move(update));
}

void TopicAdmin::UpdateList(net::ServerRequest request) {
  auto body = BodyOrReply<proto::TopicsWithConsumers>(request);
  if (!body) return;
  auto update = [this, configs = body->topic_config_list](net::ServerRequest prepared) {
    for (const proto::TopicConfig& config : configs) {
      if (!UpdateOrReply(config, AttributeChangesOf(config.attributes), prepared)) return;
    }
    deps_.draining_queues.RemoveDrained();
    ReplyWhenDurable(std::move(prepared));
  };
  PrepareUpdate(*std::move(body), std::move(request), std::move(update));
}

void TopicAdmin::Delete(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::DeleteTopicRequestHeader>(request);
  if (!header) return;
  if (header->topic.empty()) {
    return ReplyError(request, ResponseCode::kInvalidParameter, "The specified topic is blank.");
  }
  // The characters are not checked, because light queues and pop retry topics have their own rules.
  if (header->topic.size() > limits::kRetryTopicBytesMax) {
    return ReplyError(request, ResponseCode::kInvalidParameter,
                      std::string(CheckTopicName(header->topic).text()));
  }
  if (IsSystem(header->topic)) {
    return ReplyError(request, ResponseCode::kInvalidParameter,
                      StrCat("The topic[", header->topic, "] is conflict with system topic."));
  }
  // A slave does not delete the topic on its own: the end of its log does not show which messages the master
  // received before the deletion.
  if (ReplyIfSlave(request)) return;
  std::vector<std::string> topics = DerivedTopicsOfTopic(header->topic, deps_.topics, deps_.offsets);
  topics.push_back(header->topic);
  DeleteTopics(std::move(topics), std::move(request));
}

void TopicAdmin::DeleteDerivedTopics(std::vector<std::string> topics, net::ServerRequest request) {
  if (topics.empty()) return ReplyOk(request);
  if (ReplyIfSlave(request)) return;
  DeleteTopics(std::move(topics), std::move(request));
}

void TopicAdmin::DeleteTopics(std::vector<std::string> topics, net::ServerRequest request) {
  const std::string topic = topics.back();
  // Delete the queues first. If the broker crashes in between, the topic still exists but is empty, and a new
  // topic with the same name cannot expose the old messages.
  DeleteQueues(
      topic, [this, topics = std::move(topics), request = std::move(request)](Result<Done> deleted) mutable {
        if (deleted.ok()) return DeleteMetadata(std::move(topics), std::move(request));
        ReplyError(request, ResponseCode::kSystemError, deleted.status().ToString());
      });
}

void TopicAdmin::DeleteMetadata(std::vector<std::string> topics, net::ServerRequest request) {
  const std::string topic = std::move(topics.back());
  topics.pop_back();
  const TopicRef entry = deps_.topics.Find(topic);
  deps_.topics.Delete(topic);
  const bool had_offsets = deps_.offsets.RemoveTopic(topic, deps_.clients.GroupsOfTopic(topic));
  deps_.stats.RemoveTopic(topic);
  if (entry != nullptr) NotifyConsumers(entry->config);
  deps_.env.log().Info("topic deleted", {{"topic", topic}, {"peer", request.peer()->remote().ToString()}});
  auto finish = [this, topic, had_offsets, topics = std::move(topics),
                 request = std::move(request)](Result<Done> deleted) mutable {
    if (!deleted.ok()) return ReplyError(request, ResponseCode::kSystemError, deleted.status().ToString());
    if (!topics.empty()) return DeleteTopics(std::move(topics), std::move(request));
    if (!had_offsets) return ReplyWhenDurable(std::move(request));
    // Persist the offsets before responding. If a crash restored the old ones, consumers of a re-created
    // topic would skip its first messages.
    deps_.offsets.SaveRemoval(topic, [this, request = std::move(request)](Result<Done> saved) mutable {
      if (saved.ok()) return ReplyWhenDurable(std::move(request));
      ReplyError(request, ResponseCode::kSystemError, saved.status().ToString());
    });
  };
  // Delete the queues again: messages that were sent in the meantime, usually none, belong to the deleted
  // topic.
  const bool light = IsLightQueue(topic) || (entry != nullptr && proto::IsLiteParent(entry->config));
  if (deps_.topic_commands != nullptr || !light) return DeleteQueues(topic, std::move(finish));
  // Light queues are neither in the topic table nor among the tombstones that slaves copy.
  CommitTopicCommand(deps_.store, {.action = store::TopicCommand::Action::kDelete, .topic = topic},
                     {deps_.env.clock().Wall(), deps_.identity.store_host, RecordCrcOf(*deps_.options.Get())},
                     [this, topic, then = std::move(finish)](Result<Done> logged) mutable {
                       if (!logged.ok()) return then(std::move(logged));
                       DeleteQueues(topic, std::move(then));
                     });
}

void TopicAdmin::NotifyConsumers(const proto::TopicConfig& topic) {
  const std::string& name = topic.topic_name;
  proto::ResetOffsetBody beginning;
  deps_.parked_requests.WakeTopic(name, {});
  for (QueueId id = 0; id < topic.read_queue_nums; ++id) {
    beginning.offset_table.emplace(MessageQueue{name, deps_.identity.name, id}, 0);
  }
  for (const std::string& group : deps_.clients.GroupsOfTopic(name)) {
    if (deps_.clients.View(group, name).message_model != proto::MessageModel::kBroadcasting) continue;
    proto::ResetOffsetRequestHeader header;
    header.topic = name;
    header.group = group;
    header.timestamp = 0;
    header.force = true;
    if (const auto details = deps_.clients.Details(group))
      SendResetToConsumers(details->members, header, beginning);
  }
}

void TopicAdmin::Purge(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::DeleteTopicRequestHeader>(request);
  if (!header) return;
  if (IsSystem(header->topic)) {
    return ReplyError(request, ResponseCode::kInvalidParameter,
                      StrCat("The topic[", header->topic, "] is conflict with system topic."));
  }
  if (deps_.topics.Find(header->topic) == nullptr) {
    return ReplyError(request, ResponseCode::kTopicNotExist, StrCat("topic[", header->topic, "] not exist"));
  }
  std::vector<std::string> topics = DerivedTopicsOfTopic(header->topic, deps_.topics, deps_.offsets);
  topics.push_back(header->topic);
  PurgeTopics(std::move(topics), std::move(request));
}

void TopicAdmin::PurgeTopics(std::vector<std::string> topics, net::ServerRequest request) {
  if (topics.empty()) return ReplyOk(request);
  const std::string topic = std::move(topics.back());
  topics.pop_back();
  PurgeQueues(topic, [this, topic, topics = std::move(topics),
                      request = std::move(request)](Result<Done> purged) mutable {
    if (!purged.ok()) return ReplyError(request, ResponseCode::kSystemError, purged.status().ToString());
    deps_.offsets.SkipPurgedMessages(topic, deps_.store);
    deps_.env.log().Info("topic purged", {{"topic", topic}, {"peer", request.peer()->remote().ToString()}});
    PurgeTopics(std::move(topics), std::move(request));
  });
}

void TopicAdmin::CleanUnused(net::ServerRequest request) {
  // On a slave, the messages of a new topic arrive before its configuration, so the topic would look unused.
  if (ReplyIfSlave(request)) return;
  std::set<std::string> unused;
  for (const auto& topic : deps_.store.Topics()) {
    if (deps_.topics.Find(*topic) == nullptr && !IsSystem(*topic)) unused.insert(*topic);
  }
  DeleteUnusedQueues(std::vector<std::string>(unused.begin(), unused.end()), std::move(request));
}

void TopicAdmin::DeleteUnusedQueues(std::vector<std::string> unused, net::ServerRequest request) {
  if (unused.empty()) return ReplyOk(request);
  const std::string topic = std::move(unused.back());
  unused.pop_back();
  DeleteQueues(topic, [this, topic, unused = std::move(unused),
                       request = std::move(request)](Result<Done> deleted) mutable {
    if (!deleted.ok()) {
      return ReplyError(request, ResponseCode::kSystemError, deleted.status().ToString());
    }
    deps_.env.log().Info("deleted the queues of an unused topic",
                         {{"topic", topic}, {"peer", request.peer()->remote().ToString()}});
    DeleteUnusedQueues(std::move(unused), std::move(request));
  });
}

void TopicAdmin::GetAll(net::ServerRequest request) {
  const auto params = HeaderOrReply<proto::GetAllTopicConfigRequestHeader>(request);
  if (!params) return;
  auto all = deps_.topics.All();
  proto::TopicConfigAndMappingSerializeWrapper body;
  body.data_version = all.data_version;
  body.topic_config_table = std::move(all.topic_config_table);
  store::TombstoneOffsets tombstones = deps_.store.ListTombstones();
  if (!tombstones.purged.empty()) body.purged_topics = std::move(tombstones.purged);
  if (!tombstones.deleted.empty() && request.command().Ext(proto::kReplicaCopyField))
    body.deleted_topics = std::move(tombstones.deleted);
  const proto::GetAllTopicConfigResponseHeader header{
      .total_topic_num = static_cast<int32_t>(body.topic_config_table.size())};
  TrimToPage({params->topic_seq, params->max_topic_num, params->data_version}, body.data_version,
             body.topic_config_table);
  ReplyHeader(request, header, proto::EncodeBody(body));
}

void TopicAdmin::ExpiredQueues(net::ServerRequest request) {
  constexpr size_t kQueuesPerPage = 20'000;  // With names of maximum length, a page fills a third of a frame.
  const auto params = HeaderOrReply<proto::GetExpiredQueuesRequestHeader>(request);
  if (!params) return;
  auto expired =
      deps_.store.replication().ListExpiredQueues({params->log_begin}, params->after_topic, kQueuesPerPage);
  ReplyBody(request,
            proto::EncodeBody(proto::ExpiredQueuesBody{expired.log_begin.value, std::move(expired.ends)}));
}

void TopicAdmin::Retention(net::ServerRequest request) {
  constexpr size_t kTopicsPerPage = 5'000;
  const auto header = HeaderOrReply<proto::GetTopicRetentionRequestHeader>(request);
  if (!header) return;
  const store::TopicRetentionReport report = deps_.store.topic_retention().Report();
  proto::TopicRetentionBody body{.file_reserved_hours = report.log.retention.count(),
                                 .limit_option = std::string(report.log.limit_option),
                                 .log_age_ms = report.log.age.count(),
                                 .log_bytes = report.log.bytes,
                                 .log_bytes_max = report.log.bytes_max};
  const WallTime now = deps_.env.clock().Wall();
  const std::vector<store::ArchivedTopic> archived = deps_.store.archive().Report().topics;
  for (const store::TopicRetentionStatus& status : report.topics) {
    if (status.topic <= header->after_topic) continue;
    body.more = body.topics.size() == kTopicsPerPage;
    if (body.more) break;
    body.topics.push_back({.held_bytes = status.held_bytes,
                           .reserve_hours = status.time.count(),
                           .tiered = status.tiered,
                           .topic = status.topic});
    auto oldest = status.oldest;
    const auto entry = std::ranges::lower_bound(archived, status.topic, {}, &store::ArchivedTopic::topic);
    if (entry != archived.end() && entry->topic == status.topic)
      oldest = std::min(oldest.value_or(now), entry->oldest);
    if (oldest) body.topics.back().oldest_age_ms = std::max<int64_t>(0, (now - *oldest).count());
  }
  ReplyBody(request, proto::EncodeBody(body));
}

void TopicAdmin::Get(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetTopicConfigRequestHeader>(request);
  if (!header) return;
  const TopicRef topic = deps_.topics.Find(header->topic);
  if (topic == nullptr) {
    return ReplyError(request, ResponseCode::kTopicNotExist,
                      StrCat("No topic in this broker. topic: ", header->topic));
  }
  const proto::TopicConfig& config = topic->config;
  proto::TopicConfigAndQueueMapping body;
  body.attributes = config.attributes;
  body.kept_queue_nums = config.kept_queue_nums;
  body.order = config.order;
  body.perm = config.perm;
  body.read_queue_nums = config.read_queue_nums;
  body.topic_filter_type = config.topic_filter_type;
  body.topic_name = config.topic_name;
  body.topic_sys_flag = config.topic_sys_flag;
  body.write_queue_nums = config.write_queue_nums;
  ReplyBody(request, proto::EncodeBody(body));
}

void TopicAdmin::Stats(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetTopicStatsInfoRequestHeader>(request);
  if (!header) return;
  const TopicRef topic = deps_.topics.Find(header->topic);
  if (topic == nullptr) {
    return ReplyError(request, ResponseCode::kTopicNotExist, StrCat("topic[", header->topic, "] not exist"));
  }
  proto::TopicStatsTable table;
  const int32_t queues = std::max(topic->config.write_queue_nums, topic->config.read_queue_nums);
  for (int32_t id = 0; id < queues; ++id) {
    const QueueKey queue{header->topic, id};
    proto::TopicOffset offset;
    if (const auto range = deps_.store.Range(queue)) {
      offset.min_offset = range->min.value;
      offset.max_offset = range->max.value;
      if (range->min < range->max) {
        if (const auto time = deps_.store.StoreTimeAt(queue, QueueOffset{range->max.value - 1})) {
          offset.last_update_timestamp = ToEpochMillis(*time);
        }
      }
    }
    table.offset_table.emplace(MessageQueue{header->topic, deps_.identity.name, id}, offset);
  }
  table.topic_put_tps = deps_.stats.TopicPutPerSecond(header->topic);
  ReplyBody(request, proto::EncodeBody(table));
}

void TopicAdmin::ConsumerGroupsOfTopic(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::QueryTopicConsumeByWhoRequestHeader>(request);
  if (!header) return;
  std::set<std::string> groups = deps_.clients.GroupsOfTopic(header->topic);
  groups.merge(deps_.offsets.GroupsOf(header->topic));
  if (const TopicRef topic = deps_.topics.Find(header->topic); topic && proto::IsLiteParent(topic->config)) {
    for (const GroupRef& group : deps_.groups.List()) {
      if (ParentOfGroup(deps_.groups, group->group_name) == header->topic) groups.insert(group->group_name);
    }
  }
  if (request.command().Ext(proto::kClusteringOnlyField)) groups = ClusteringGroupsOf(header->topic);
  groups.erase(std::string(names::kUnknownGroups));
  proto::GroupList body;
  body.group_list.assign(groups.begin(), groups.end());
  ReplyBody(request, proto::EncodeBody(body));
}

void TopicAdmin::SystemTopics(net::ServerRequest request) {
  proto::TopicList body;
  for (const TopicRef& topic : deps_.topics.List()) {
    if (IsSystem(topic->config.topic_name)) body.topic_list.push_back(topic->config.topic_name);
  }
  // The name is reserved even though the topic exists only after its first message.
  body.topic_list.emplace_back(names::kTransCheckMaxTimeTopic);
  ReplyBody(request, proto::EncodeBody(body));
}

}  // namespace orbitmq::broker
