// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/topic_plan.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/stubs/hash_ring.h"
#include "tools/admin/actions/topic_change.h"
#include "tools/admin/mirror/copy_format.h"
#include "tools/admin/query/topics/inventory.h"
#include "tools/admin/query/topics/topic_view.h"

namespace orbitmq::tools {
namespace {

// Deals the source's replica groups out in order, so that both hash rings have the same queue at each index.
std::map<std::string, int32_t> QueueCountsAtTarget(const std::vector<MessageQueue>& source_queues,
                                                   const std::vector<std::string>& target_groups) {
  std::map<std::string, int32_t> at_source;
  for (const MessageQueue& queue : source_queues) ++at_source[queue.broker_name];
  const size_t used = std::min(at_source.size(), target_groups.size());
  std::map<std::string, int32_t> counts;
  size_t index = 0;
  for (const auto& [name, count] : at_source)
    counts[target_groups[index++ * used / at_source.size()]] += count;
  return counts;
}

Status ProvideQueuesAt(Cluster& target, const Endpoint& master, proto::TopicConfig like, int32_t count) {
  const auto known = target.admin().Call(&net::AdminStub::FindTopic, master, like.topic_name);
  if (!known.ok()) return known.status();
  if (std::optional<proto::TopicConfig> grown = *known) {
    if (grown->write_queue_nums >= count) return {};
    grown->write_queue_nums = count;
    grown->read_queue_nums = std::max(grown->read_queue_nums, count);
    return SetTopicAt(target, master, *grown);
  }
  std::map<std::string, std::string> attributes;
  for (const auto& [name, value] : like.attributes) attributes[StrCat("+", name)] = value;
  like.read_queue_nums = like.write_queue_nums = count;
  like.perm = perm::kReadWrite;
  like.kept_queue_nums.reset();
  const Status created = SetTopicAt(target, master, like, attributes);
  if (created.ok() || AdminConnection::Unreachable(created)) return created;
  // Apache's brokers reject the attributes that only OrbitMQ has.
  if (attributes.erase("+dedup.window") + attributes.erase("+grpc.namespace") == 0) return created;
  return SetTopicAt(target, master, like, attributes);
}

Result<TopicQueues> TopicQueuesOf(const MirrorSite& site, const std::string& topic,
                                  const Result<net::ResolvedRoute>& resolved) {
  if (!resolved.ok()) return resolved.status();
  const auto add = [&](std::vector<MessageQueue>& queues, const std::string& broker_name, int32_t count) {
    if (site.MasterOf(broker_name).status().code() == StatusCode::kNotFound) return;
    for (int32_t id = 0; id < std::min<int32_t>(count, limits::kQueuesPerTopicMax); ++id)
      queues.push_back({topic, broker_name, id});
  };
  std::map<std::string, int32_t> readable = resolved->awaited;
  for (const proto::QueueData& queues : resolved->route.queue_datas)
    readable[queues.broker_name] = queues.read_queue_nums;
  TopicQueues found;
  for (const auto& [broker_name, count] : readable) add(found.readable, broker_name, count);
  for (const net::RingSegment& segment : net::HashRingOf(resolved->route, resolved->awaited))
    add(found.ring, segment.broker_name, segment.queue_count);
  if (found.readable.empty()) return Status(StatusCode::kNotFound, StrCat(topic, " has no queues"));
  return found;
}

}  // namespace

Result<TopicPatterns> ParseTopicPatterns(std::string_view text) {
  TopicPatterns patterns;
  for (const std::string_view part : Split(text, ',')) {
    const std::string_view pattern = Trim(part);
    const std::string_view name = pattern.ends_with('*') ? pattern.substr(0, pattern.size() - 1) : pattern;
    if (Status valid = CheckTopicName(name); !valid.ok() && pattern != "*")
      return UsageError(StrCat("'", Printable(pattern), "' is neither a topic nor a prefix followed by *"));
    if (IsInternalTopic(name) || IsRetryTopic(name) || IsDlqTopic(name) || IsLightQueue(name) ||
        IsMirrorObject(name))
      return UsageError(StrCat(pattern, " cannot be mirrored, because it is not an application's topic"));
    patterns.emplace_back(pattern);
  }
  return patterns;
}

Result<std::vector<std::string>> SelectTopics(Cluster& source, const TopicPatterns& patterns) {
  std::set<std::string> selected;
  std::vector<std::string_view> prefixes;
  for (const std::string& pattern : patterns) {
    if (pattern.ends_with('*')) {
      prefixes.emplace_back(pattern.data(), pattern.size() - 1);
    } else {
      selected.insert(pattern);
    }
  }
  const auto listed =
      prefixes.empty() ? std::vector<ListedTopic>() : ListTopics(source, TopicSource::kBrokers);
  if (!listed.ok()) return listed.status();
  for (const ListedTopic& topic : *listed) {
    const auto matches = [&topic](std::string_view prefix) { return topic.name.starts_with(prefix); };
    if (topic.kind == TopicKind::kApplication && !IsMirrorObject(topic.name) && !IsLightQueue(topic.name) &&
        std::ranges::any_of(prefixes, matches))
      selected.insert(topic.name);
  }
  return std::vector(selected.begin(), selected.end());
}

std::vector<Result<TopicQueues>> FindTopicQueues(MirrorSite& site, const std::vector<std::string>& topics) {
  const auto routes = site.cluster().admin().FetchResolvedRoutes(topics);
  std::vector<Result<TopicQueues>> found;
  for (size_t i = 0; i < topics.size(); ++i) found.push_back(TopicQueuesOf(site, topics[i], routes[i]));
  return found;
}

Result<TopicQueues> ProvideTargetQueues(MirrorSite& source, MirrorSite& target,
                                        const std::vector<MessageQueue>& source_queues) {
  const std::string& topic = source_queues.front().topic;
  const auto origin = source.MasterOf(source_queues.front().broker_name);
  if (!origin.ok()) return origin.status();
  const auto config = TopicAt(source.cluster(), *origin, {.topic_name = topic});
  if (!config.ok()) return config.status();
  for (const auto& [broker_name, count] : QueueCountsAtTarget(source_queues, target.replica_groups())) {
    const auto master = target.MasterOf(broker_name);
    if (!master.ok()) return master.status();
    if (Status s = ProvideQueuesAt(target.cluster(), *master, *config, count); !s.ok()) return s;
  }
  AdminConnection& admin = target.cluster().admin();
  const Clock& clock = admin.env().clock();
  for (const MonoTime deadline = clock.Monotonic() + admin.timeout(); clock.Monotonic() < deadline;
       admin.Pause(Millis(20))) {
    auto found = FindTopicQueues(target, {topic}).front();
    if (found.ok() && found->ring.size() >= source_queues.size()) return found;
  }
  return Status(StatusCode::kUnavailable,
                StrCat("the NameServers do not list all writable queues of ", topic));
}

}  // namespace orbitmq::tools
