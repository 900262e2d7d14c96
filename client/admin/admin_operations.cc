// SPDX-License-Identifier: Apache-2.0
#include "client/admin/admin_operations.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/admin_stub.h"
#include "remoting/stubs/broker_stub.h"
#include "remoting/stubs/namesrv_stub.h"

namespace orbitmq::client {
namespace {

using BrokerNames = ClusterOperation::Names;
using net::AdminStub;
using proto::ResponseCode;

constexpr Duration kRouteCheckInterval = Millis(20);
// Apache's brokers have system topics that OrbitMQ's lack, such as RMQ_SYS_ROCKSDB_TRANS_HALF_TOPIC.
constexpr std::string_view kApacheInternalPrefix = "RMQ_SYS_";
constexpr int32_t kPermReadWrite = proto::kPermRead | proto::kPermWrite;

// Fetches entire tables, because brokers before 5.0 cannot return a single topic.
auto TopicTables(ClusterOperation& operation) {
  return operation.Call<proto::TopicConfigAndMappingSerializeWrapper>(operation.healthy(),
                                                                      &AdminStub::GetAllTopics);
}

// Fetches entire tables, because requesting a single group would create it.
auto GroupTables(ClusterOperation& operation) {
  return operation.Call<proto::SubscriptionGroupWrapper>(operation.healthy(), &AdminStub::GetAllGroups);
}

BrokerNames BrokersWithGroup(ClusterOperation& operation, const std::string& group) {
  BrokerNames holders;
  for (const auto& [name, table] : GroupTables(operation)) {
    if (table.subscription_group_table.contains(group)) holders.insert(name);
  }
  return holders;
}

// Describes how an existing topic differs from `wanted`. Returns an empty string if it does not.
std::string TopicDifference(const proto::TopicConfig& existing, const TopicOptions& wanted) {
  if (existing.read_queue_nums != wanted.queues || existing.write_queue_nums != wanted.queues) {
    return StrCat("has ", existing.read_queue_nums, " read and ", existing.write_queue_nums,
                  " write queues instead of ", wanted.queues);
  }
  if ((existing.perm & kPermReadWrite) != kPermReadWrite) return "is not both readable and writable";
  for (const auto& [name, value] : wanted.attributes) {
    const auto found = existing.attributes.find(name);
    if (found == existing.attributes.end() || found->second != value)
      return StrCat("does not have the attribute ", Printable(name), "=", Printable(value));
  }
  return {};
}

// Returns an empty route if the NameServer does not know the topic.
Result<proto::TopicRouteData> RouteAt(AdminCore& core, const Endpoint& namesrv, const std::string& topic) {
  auto route = core.Call<proto::TopicRouteData>(namesrv, &net::NamesrvStub::GetRoute, topic);
  if (route.status().wire_code() == ResponseCode::kTopicNotExist) return proto::TopicRouteData{};
  return route;
}

// Waits until the NameServers route `topic` to all healthy replica groups. Brokers register a new topic in
// the background. A NameServer that stops responding is skipped, because producers cannot use it either.
Status AwaitTopicRoute(ClusterOperation& operation, const std::string& topic, int32_t queues) {
  AdminCore& core = operation.core();
  Status unreachable;
  bool confirmed = false;
  for (const Endpoint& namesrv : core.namesrvs()) {
    // Each has its own deadline, so that a hung NameServer does not use up the others' time.
    const MonoTime deadline = core.Now() + core.options().route_timeout;
    for (;; core.Sleep(kRouteCheckInterval)) {
      const auto route = RouteAt(core, namesrv, topic);
      if (!route.ok()) {
        unreachable = route.status();
        break;
      }
      BrokerNames missing = operation.healthy();
      for (const proto::QueueData& entry : route->queue_datas) {
        if (entry.write_queue_nums == queues) missing.erase(entry.broker_name);
      }
      if (missing.empty()) {
        confirmed = true;
        break;
      }
      if (core.Now() < deadline) continue;
      return Status(StatusCode::kUnavailable,
                    StrCat("the topic exists on ", Printable(*missing.begin()), ", but NameServer ",
                           namesrv.ToString(), " does not list it there after ",
                           core.options().route_timeout.count(), " ms; check that broker's namesrvAddr"))
          .WithRetriable(true);
    }
  }
  return confirmed ? Status() : unreachable.Annotate("the topic exists, but its route cannot be checked");
}

// Removes the cluster from the route of `topic` on one NameServer. Returns whether the route had it. Checks
// the result, because a registration that a broker sent before the deletion can restore the route.
Result<bool> RemoveRouteAt(ClusterOperation& operation, const Endpoint& namesrv, const std::string& topic) {
  AdminCore& core = operation.core();
  const MonoTime deadline = core.Now() + core.options().route_timeout;
  const proto::DeleteTopicFromNamesrvRequestHeader header{.topic = topic,
                                                          .cluster_name = operation.cluster()};
  for (bool found = false;; found = true) {
    const auto route = RouteAt(core, namesrv, topic);
    if (!route.ok()) return route.status();
    if (std::ranges::count(route->broker_datas, operation.cluster(), &proto::BrokerData::cluster) == 0)
      return found;
    if (found && core.Now() >= deadline)
      return Status(StatusCode::kUnavailable, "a broker keeps registering the topic").WithRetriable(true);
    const auto deleted = core.Call<Done>(namesrv, &net::NamesrvStub::DeleteTopic, header);
    if (!deleted.ok()) return deleted.status();
    core.Sleep(kRouteCheckInterval);
  }
}

// Deletes `topics` from the masters and then from the NameServers. Returns whether any of them existed.
Result<bool> RemoveTopics(ClusterOperation& operation, const std::vector<std::string>& topics) {
  bool existed = false;
  const auto tables = TopicTables(operation);
  for (const std::string& topic : topics) {
    BrokerNames holders;
    for (const auto& [name, table] : tables) {
      if (table.topic_config_table.contains(topic)) holders.insert(name);
    }
    existed = existed || !holders.empty();
    operation.Call<Done>(holders, &AdminStub::DeleteTopic, topic);
  }
  // NameServers remove routes by cluster, which would also hide the queues that still exist.
  if (Status deleted = operation.status(); !deleted.ok()) return deleted;
  Status first_error;
  for (const Endpoint& namesrv : operation.core().namesrvs()) {
    for (const std::string& topic : topics) {
      const Result<bool> routed = RemoveRouteAt(operation, namesrv, topic);
      existed = existed || (routed.ok() && *routed);
      if (routed.ok()) continue;
      if (first_error.ok()) {
        first_error = routed.status().Annotate(StrCat("deleted from the brokers, but NameServer ",
                                                      namesrv.ToString(), " may still route '", topic, "'"));
      }
      break;
    }
  }
  if (!first_error.ok()) return first_error;
  return existed;
}

// Fetches the stored offsets of `topic` from the masters that have it.
auto TopicStats(ClusterOperation& operation, const std::string& topic) {
  return operation.Tolerate(ResponseCode::kTopicNotExist)
      .Call<proto::TopicStatsTable>(operation.healthy(), &AdminStub::GetTopicStats, topic);
}

// Brokers report a missing committed offset as 0 in their statistics, so 0 needs a second request.
Result<std::optional<int64_t>> CommittedOffset(ClusterOperation& operation, const Endpoint& master,
                                               proto::QueryConsumerOffsetRequestHeader header,
                                               int64_t reported) {
  if (reported > 0) return std::optional(reported);
  header.set_zero_if_not_found = false;
  return operation.core().Call<std::optional<int64_t>>(master, &net::BrokerStub::QueryConsumerOffset, header);
}

// Commits the offsets for `timestamp` directly, in the queues of one master.
Result<std::map<MessageQueue, int64_t>> CommitOffsetsAt(AdminCore& core, const Endpoint& master,
                                                        const proto::ResetOffsetRequestHeader& reset,
                                                        const proto::TopicStatsTable& stats) {
  std::map<MessageQueue, int64_t> offsets;
  for (const auto& [queue, stored] : stats.offset_table) {
    Result<int64_t> offset = stored.max_offset;
    if (reset.timestamp != kResetToEnd) {
      const proto::SearchOffsetRequestHeader search{
          .topic = reset.topic, .queue_id = queue.queue_id, .timestamp = reset.timestamp};
      offset = core.Call<int64_t>(master, &net::BrokerStub::SearchOffset, search);
    }
    if (!offset.ok()) return offset.status();
    const proto::UpdateConsumerOffsetRequestHeader commit{.consumer_group = reset.group,
                                                          .topic = reset.topic,
                                                          .queue_id = queue.queue_id,
                                                          .commit_offset = *offset};
    const auto committed = core.Call<Done>(master, &net::AdminStub::SetConsumerOffset, commit);
    if (!committed.ok()) return committed.status();
    offsets.emplace(queue, *offset);
  }
  return offsets;
}

}  // namespace

Status CreateTopic(ClusterOperation& operation, const std::string& topic, const TopicOptions& options) {
  BrokerNames lacking;
  for (const auto& [name, table] : TopicTables(operation)) {
    const auto existing = table.topic_config_table.find(topic);
    if (existing == table.topic_config_table.end()) {
      lacking.insert(name);
    } else if (const std::string difference = TopicDifference(existing->second, options);
               !difference.empty()) {
      return {StatusCode::kAlreadyExists, StrCat("the topic already exists on ", Printable(name), " and ",
                                                 difference, "; change it with mqadmin updateTopic")};
    }
  }
  proto::CreateTopicRequestHeader header{.topic = topic,
                                         .default_topic = std::string(names::kAutoCreateTopic),
                                         .read_queue_nums = options.queues,
                                         .write_queue_nums = options.queues,
                                         .perm = kPermReadWrite};
  for (const auto& [name, value] : options.attributes)
    StrAppend(header.attributes, header.attributes.empty() ? "+" : ",+", name, "=", value);
  operation.Call<Done>(lacking, &AdminStub::UpdateTopic, header);
  if (Status created = operation.status(); !created.ok()) return created;
  return AwaitTopicRoute(operation, topic, options.queues);
}

Status DeleteTopic(ClusterOperation& operation, const std::string& topic) {
  const Result<bool> existed = RemoveTopics(operation, {topic});
  return !existed.ok() || *existed ? existed.status() : operation.NotFound("topic", topic);
}

Result<std::set<std::string>> ListTopics(ClusterOperation& operation) {
  std::set<std::string> topics;
  for (const auto& [name, table] : TopicTables(operation)) {
    for (const auto& [topic, config] : table.topic_config_table) {
      // Each broker also creates topics that are named after itself and its cluster.
      const bool internal = IsSystemTopic(topic) || topic.starts_with(kApacheInternalPrefix) ||
                            IsRetryTopic(topic) || IsDlqTopic(topic) || topic == name ||
                            topic == operation.cluster() || topic == ReplyTopic(operation.cluster());
      if (!internal) topics.insert(topic);
    }
  }
  if (Status listed = operation.status(); !listed.ok()) return listed;
  return topics;
}

Status CreateGroup(ClusterOperation& operation, const std::string& group) {
  BrokerNames lacking = operation.healthy();
  for (const std::string& name : BrokersWithGroup(operation, group)) lacking.erase(name);
  operation.Call<Done>(lacking, &AdminStub::UpdateGroup, proto::SubscriptionGroupConfig{.group_name = group});
  return operation.status();
}

Status DeleteGroup(ClusterOperation& operation, const std::string& group) {
  // A member's next heartbeat and commit would bring the group back.
  const auto connections =
      operation.Tolerate(ResponseCode::kConsumerNotOnline)
          .Call<proto::ConsumerConnection>(operation.healthy(), &AdminStub::GetConsumers, group);
  for (const auto& [name, members] : connections) {
    if (members.connection_set.empty()) continue;
    return {StatusCode::kFailedPrecondition,
            StrCat("member ", Printable(members.connection_set.front().client_id), " is connected to ",
                   Printable(name), "; shut down the group's consumers first")};
  }
  const BrokerNames holders = BrokersWithGroup(operation, group);
  operation.Call<Done>(
      holders, &AdminStub::DeleteGroup,
      proto::DeleteSubscriptionGroupRequestHeader{.group_name = group, .clean_offset = true});
  const Result<bool> had_topics = RemoveTopics(operation, {RetryTopic(group), DlqTopic(group)});
  if (!had_topics.ok()) return had_topics.status();
  return holders.empty() && !*had_topics ? operation.NotFound("group", group) : Status();
}

Result<std::set<std::string>> ListGroups(ClusterOperation& operation) {
  std::set<std::string> groups;
  for (const auto& [name, table] : GroupTables(operation)) {
    for (const auto& [group, config] : table.subscription_group_table) {
      if (!IsSystemGroup(group) && !IsPredefinedGroup(group)) groups.insert(group);
    }
  }
  if (Status listed = operation.status(); !listed.ok()) return listed;
  return groups;
}

Result<std::map<MessageQueue, OffsetRange>> StoredOffsets(ClusterOperation& operation,
                                                          const std::string& topic) {
  const auto responses = TopicStats(operation, topic);
  if (Status fetched = operation.status(); !fetched.ok()) return fetched;
  if (responses.empty()) return operation.NotFound("topic", topic);
  std::map<MessageQueue, OffsetRange> ranges;
  for (const auto& [name, stats] : responses) {
    for (const auto& [queue, stored] : stats.offset_table)
      ranges.emplace(queue, OffsetRange{stored.min_offset, stored.max_offset});
  }
  return ranges;
}

Result<GroupProgress> ProgressOf(ClusterOperation& operation, const GroupInTopic& subject) {
  const auto responses = operation.Call<proto::ConsumeStats>(
      operation.healthy(), &AdminStub::GetConsumeStats,
      proto::GetConsumeStatsRequestHeader{.consumer_group = subject.group, .topic = subject.topic});
  std::set<std::string> topics;
  if (!subject.topic.empty()) topics.insert(subject.topic);
  for (const auto& [name, stats] : responses) {
    for (const auto& [queue, offsets] : stats.offset_table) topics.insert(queue.topic);
  }
  // The group's statistics lack the first offset of each queue.
  std::map<MessageQueue, OffsetRange> ranges;
  for (const std::string& topic : topics) {
    auto stored = StoredOffsets(operation, topic);
    if (!stored.ok()) return stored.status();
    ranges.merge(*stored);
  }
  GroupProgress progress;
  bool has_committed = false;
  for (const auto& [name, stats] : responses) {
    for (const auto& [queue, offsets] : stats.offset_table) {
      const auto committed =
          CommittedOffset(operation, operation.master(name),
                          {.consumer_group = subject.group, .topic = queue.topic, .queue_id = queue.queue_id},
                          offsets.committed());
      if (!committed.ok()) {
        operation.Fail(name, committed.status());
        break;
      }
      const int64_t end = std::max<int64_t>(offsets.broker_offset, 0);
      const int64_t begin = std::clamp<int64_t>(ranges[queue].begin, 0, end);
      // For a group that pops, consumer_offset also accounts for messages acknowledged out of order.
      const int64_t lag = end - std::clamp(offsets.consumer_offset, begin, end);
      progress.queues.emplace(queue, QueueProgress{{begin, end}, *committed, lag});
      progress.lag += std::min(lag, INT64_MAX - progress.lag);
      has_committed = has_committed || committed->has_value();
    }
  }
  // Brokers return statistics for any name, so a misspelled group would look like one that has not started.
  const bool exists = has_committed || !BrokersWithGroup(operation, subject.group).empty();
  if (Status fetched = operation.status(); !fetched.ok()) return fetched;
  if (!exists) return operation.NotFound("group", subject.group);
  return progress;
}

Result<std::map<MessageQueue, int64_t>> ResetOffsets(ClusterOperation& operation, const GroupInTopic& subject,
                                                     int64_t timestamp) {
  const auto stats = TopicStats(operation, subject.topic);
  const BrokerNames with_group = BrokersWithGroup(operation, subject.group);
  if (operation.status().ok() && stats.empty()) return operation.NotFound("topic", subject.topic);
  if (operation.status().ok() && with_group.empty()) return operation.NotFound("group", subject.group);
  BrokerNames with_topic;
  for (const auto& [name, table] : stats) {
    with_topic.insert(name);
    if (with_group.contains(name)) continue;
    operation.Fail(name, {StatusCode::kNotFound, "the group does not exist there; call CreateGroup()"});
  }
  const proto::ResetOffsetRequestHeader header{
      .topic = subject.topic, .group = subject.group, .timestamp = timestamp, .force = true};
  auto responses = operation.Tolerate(ResponseCode::kConsumerNotOnline)
                       .Call<proto::ResetOffsetBody>(with_topic, &AdminStub::ResetOffset, header);
  std::map<MessageQueue, int64_t> offsets;
  for (const std::string& name : operation.healthy()) {
    if (const auto response = responses.find(name); response != responses.end()) {
      offsets.merge(response->second.offset_table);
    } else if (with_topic.contains(name)) {
      // With useServerSideResetOffset=false, a broker only forwards the reset to members, and there are none.
      auto committed = CommitOffsetsAt(operation.core(), operation.master(name), header, stats.at(name));
      if (committed.ok()) {
        offsets.merge(*committed);
      } else {
        operation.Fail(name, committed.status());
      }
    }
  }
  if (Status reset = operation.status(); !reset.ok()) return reset;
  return offsets;
}

}  // namespace orbitmq::client
