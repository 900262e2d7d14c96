// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/drain_status.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/stubs/lite_admin_stub.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/messages/dead_letters.h"
#include "tools/admin/query/messages/pending_timers.h"
#include "tools/admin/query/topics/topic_view.h"

namespace orbitmq::tools {
namespace {

// The messages at or after each queue's offset in `next`. A queue without an offset counts in full.
int64_t CountMessagesFrom(const proto::TopicStatsTable& stats, const proto::QueueOffsetMap& next) {
  int64_t count = 0;
  for (const auto& [queue, range] : stats.offset_table) {
    const auto found = next.find(queue.queue_id);
    const int64_t from = found == next.end() ? range.min_offset : std::max(range.min_offset, found->second);
    count += std::max<int64_t>(0, range.max_offset - from);
  }
  return count;
}

bool IsApplicationGroup(const std::string& group) {
  return !IsSystemGroup(group) && group != names::kToolsConsumerGroup;
}

class DrainInspection final {
 public:
  DrainInspection(Cluster& cluster, Endpoint master, DrainStatus& status)
      : cluster_(cluster), master_(std::move(master)), status_(status) {}

  // Reads the places where messages wait before the topics that they move to.
  void Run() {
    auto runtime = cluster_.admin().Call(&net::AdminStub::GetRuntimeStats, master_);
    if (!runtime.ok()) return Unknown("the broker's state", runtime.status());
    is_apache_ = IsApacheBroker(runtime->table);
    if (!is_apache_) {
      AddTransactions();
      AddTimers();
      runtime = cluster_.admin().Call(&net::AdminStub::GetRuntimeStats, master_);
      if (!runtime.ok()) return Unknown("the broker's state", runtime.status());
    }
    AddRuntime(runtime->table);
    if (is_apache_) AddApacheInternals(runtime->table);
    AddTopics();
  }

 private:
  using OffsetsByGroup = std::map<std::string, proto::QueueOffsetMap>;

  void Unknown(std::string_view what, const Status& error) {
    status_.obstacles.push_back(StrCat("cannot read ", what, ": ", error.text()));
  }
  void Add(DrainItem item) {
    if (item.count > 0) status_.items.push_back(std::move(item));
  }

  void AddTransactions() {
    const auto open = cluster_.admin().Call(&net::AdminStub::GetOpenTransactions, master_,
                                            proto::OpenTransactionsRequestHeader{});
    if (!open.ok()) return Unknown("the open transactions", open.status());
    Add({.kind = "transactions", .count = open->count});
  }

  // The broker's counters are not enough: they include messages of deleted topics, and assume that each
  // recall cancels exactly one message.
  void AddTimers() {
    std::map<std::string, int64_t> by_topic;
    std::set<int64_t> queue_ends;
    const Status listed = ForEachTimerPage(cluster_, master_, {}, [&](const proto::PendingTimerPage& page) {
      for (const proto::PendingTimer& timer : page.timers) ++by_topic[timer.topic];
      queue_ends.insert(page.queue_end);
      return true;
    });
    for (const auto& [topic, count] : by_topic) Add({.kind = "timers", .topic = topic, .count = count});
    if (!listed.ok()) return Unknown("the timer messages", listed);
    if (queue_ends.size() > 1 || queue_ends.contains(-1))
      status_.obstacles.emplace_back("timer messages or recalls are still arriving");
    StrAppend(status_.write_marker, " timers ", *queue_ends.begin());
  }

  // The topic need not be in the broker's table.
  proto::TopicOffset RangeOf(const std::string& topic, int32_t queue_id) {
    const auto min = cluster_.admin().Call(&net::BrokerStub::GetMinOffset, master_, topic, queue_id);
    const auto max = cluster_.admin().Call(&net::BrokerStub::GetMaxOffset, master_, topic, queue_id);
    if (min.ok() && max.ok()) return {.max_offset = *max, .min_offset = std::max<int64_t>(*min, 0)};
    Unknown(StrCat("the offsets of ", topic), min.ok() ? max.status() : min.status());
    return {};
  }
  int64_t CountInQueue(std::string_view topic, int32_t queue_id, int64_t from) {
    const proto::TopicOffset range = RangeOf(std::string(topic), queue_id);
    return std::max<int64_t>(0, range.max_offset - std::max(range.min_offset, from));
  }

  // Apache's broker can list neither transactions nor timer messages, so this goes by its internal queues.
  void AddApacheInternals(std::map<std::string, std::string> info) {
    const auto text = cluster_.admin().Call(&net::AdminStub::GetConfig, master_);
    if (!text.ok()) return Unknown("the broker's options", text.status());
    auto config = ParseProperties(*text);
    const auto offsets = cluster_.admin().Call(&net::AdminStub::GetAllConsumerOffsets, master_);
    if (!offsets.ok()) return Unknown("the committed offsets", offsets.status());
    // The periodic check passes a half message only once its transaction has ended.
    auto checked = offsets->offset_table;
    const int64_t next = checked[StrCat(names::kTransHalfTopic, "@", names::kTransConsumerGroup)][0];
    Add({.kind = "transactions", .count = CountInQueue(names::kTransHalfTopic, 0, next)});
    // The topic table has 18 queues, however many levels there are.
    int64_t delayed = 0;
    const auto level_count = std::ssize(Split(Trim(config["messageDelayLevel"]), ' '));
    for (int32_t id = 0; id < level_count; ++id)
      delayed += CountInQueue(names::kScheduleTopic, id, delay_offsets_[id]);
    Add({.kind = "delayed", .count = delayed});
    // Each recall lowers the counter, whether or not it cancels a message. Pop also uses the timers.
    const int64_t counted = ParseInt<int64_t>(info["timerCongestNum"]).value_or(0);
    Add({.kind = "timers", .count = counted});
    if (info.contains("timerCongestNum") && CountInQueue(names::kWheelTimerTopic, 0, 0) > 0) {
      status_.obstacles.push_back(
          StrCat("not checked: timer messages and unacknowledged popped messages, which Apache's broker only "
                 "estimates (now ",
                 counted, "); stop it yourself once the last one is due and consumed"));
    }
    for (const char* key : {"timerRocksDBEnable", "transRocksDBEnable", "popConsumerKVServiceEnable",
                            "enablePopBufferMerge", "enableLmq"}) {
      if (config[key] == "true")
        status_.obstacles.push_back(StrCat("not checked: the messages that ", key, "=true keeps elsewhere"));
    }
  }

  void AddRuntime(std::map<std::string, std::string> info) {
    info.emplace("brokerActive", "true");  // Apache 4.x does not report it.
    if (info["brokerActive"] != "true" || info["haRole"] == "slave")
      status_.obstacles.push_back(StrCat(master_.ToString(), " is not an active master"));
    if (info.contains("timerError"))
      status_.obstacles.push_back(StrCat("timer messages cannot be delivered: ", info["timerError"]));
    StrAppend(status_.write_marker, " boot ", info["bootTimestamp"], " sends ", info["putMessageTimesTotal"]);
    Add({.kind = "in flight", .count = ParseInt<int64_t>(info["popInFlight"]).value_or(0)});
    constexpr std::string_view kPrefix = "scheduleMessageOffset_";
    for (const auto& [key, value] : info) {
      if (!key.starts_with(kPrefix)) continue;
      const auto level = ParseInt<int32_t>(std::string_view(key).substr(kPrefix.size()));
      const auto offset = ParseInt<int64_t>(std::string_view(value).substr(0, value.find(',')));
      if (level > 0 && offset) delay_offsets_[*level - 1] = *offset;
    }
  }

  void AddTopics() {
    const auto topics = cluster_.admin().Call(&net::AdminStub::GetAllTopics, master_);
    if (!topics.ok()) return Unknown("the topics", topics.status());
    const auto offsets = cluster_.admin().Call(&net::LiteAdminStub::GetOffsetsByParent, master_);
    if (!offsets.ok()) return Unknown("the committed offsets", offsets.status());
    std::map<std::string, OffsetsByGroup> readers;
    for (const auto& [key, queues] : offsets->offset_table) {
      const size_t at = key.find('@');
      const std::string group = key.substr(at + 1);
      if (IsApplicationGroup(group)) readers[key.substr(0, at)][group] = queues;
      if (group == names::kUnknownGroups)
        status_.obstacles.push_back(
            StrCat("a replica group that is down may know more consumer groups of ", key.substr(0, at)));
    }
    std::vector<std::pair<Endpoint, std::string>> calls;
    for (const auto& [topic, config] : topics->topic_config_table) {
      const bool internal = is_apache_ ? IsInternalTopic(topic) : IsSystemTopic(topic);
      if (!internal || (topic == names::kScheduleTopic && !is_apache_) ||
          topic == names::kTransCheckMaxTimeTopic)
        calls.emplace_back(master_, topic);
    }
    auto all_stats = cluster_.admin().CallEach(&net::AdminStub::GetTopicStats, calls);
    const auto all_groups = cluster_.admin().CallEach(&net::AdminStub::GetGroupsOfTopic, calls);
    int64_t stored = 0;
    for (size_t i = 0; i < calls.size(); ++i) {
      const std::string& topic = calls[i].second;
      if (!all_stats[i].ok()) return Unknown(StrCat("the offsets of ", topic), all_stats[i].status());
      // Apache 4.x omits the queues that are only readable.
      const int32_t readable = is_apache_ ? topics->topic_config_table.at(topic).read_queue_nums : 0;
      for (auto id = static_cast<int32_t>(all_stats[i]->offset_table.size()); id < readable; ++id)
        all_stats[i]->offset_table[{.topic = topic, .queue_id = id}] = RangeOf(topic, id);
      for (const auto& [queue, range] : all_stats[i]->offset_table) stored += range.max_offset;
      if (!all_groups[i].ok()) return Unknown(StrCat("the groups of ", topic), all_groups[i].status());
      // A group that is still processing its first message has not committed an offset.
      for (const std::string& group : all_groups[i]->group_list) {
        if (IsApplicationGroup(group) && !readers[topic].contains(group) && CommitsOffsets(group))
          readers[topic][group] = {};
      }
      AddTopic(topic, *all_stats[i], readers[topic]);
    }
    StrAppend(status_.write_marker, " stored ", stored);
  }

  bool CommitsOffsets(const std::string& group) {
    const auto members = cluster_.admin().Call(&net::AdminStub::GetConsumers, master_, group);
    if (!members.ok() && members.status().code() != StatusCode::kNotFound)
      Unknown(StrCat("the members of ", group), members.status());
    return members.ok() && members->message_model != proto::MessageModel::kBroadcasting;
  }

  void AddTopic(const std::string& topic, const proto::TopicStatsTable& stats,
                const OffsetsByGroup& readers) {
    const int64_t all = CountMessagesFrom(stats, {});
    if (topic == names::kScheduleTopic) {
      Add({.kind = "delayed", .count = CountMessagesFrom(stats, delay_offsets_)});
    } else if (topic == names::kTransCheckMaxTimeTopic) {
      Add({.kind = "discarded transactions", .count = all, .blocks = false});
    } else if (IsDlqTopic(topic)) {
      const std::string group(GroupOfRetryOrDlqTopic(topic));
      // These do not block a drain, so it need not fail for lack of the right to count them.
      const auto count = CountDeadLetters(cluster_, {master_}, {group}).front();
      Add({.kind = "dead letters",
           .topic = topic,
           .group = group,
           .count = count.ok() ? count->pending : all,
           .blocks = false});
    } else if (readers.empty()) {
      Add({.kind = IsRetryTopic(topic) ? "retries" : "no group", .topic = topic, .count = all});
    } else {
      int64_t unclaimed = 0;
      for (const auto& [group, next] : readers) {
        if (next.contains(proto::kAllLiteTopicsQueueId)) {
          unclaimed = std::max(unclaimed, AddLiteGroup(group));
          continue;
        }
        Add({IsRetryTopic(topic) ? "retries" : "unread", topic, group, CountMessagesFrom(stats, next)});
      }
      Add({.kind = "no group", .topic = topic, .count = unclaimed});
    }
  }

  // Returns the number of the parent's messages whose lite topics still await their first subscriber.
  int64_t AddLiteGroup(const std::string& group) {
    const auto report = cluster_.admin().Call(&net::LiteAdminStub::GetGroup, master_,
                                              proto::GetLiteGroupRequestHeader{group});
    if (!report.ok()) {
      Unknown(StrCat("the lag of ", group), report.status());
      return 0;
    }
    Add({"unread", report->parent_topic, group, report->total_lag_count});
    const auto summary = report->summary.value_or(proto::LiteGroupSummary{});
    if (summary.outdated)
      status_.obstacles.push_back(StrCat("the lag of ", group, " is still being measured"));
    return summary.unclaimed_messages;
  }

  Cluster& cluster_;
  const Endpoint master_;
  DrainStatus& status_;
  bool is_apache_ = false;
  proto::QueueOffsetMap delay_offsets_;  // The next message to deliver in each queue of the schedule topic.
};

}  // namespace

Result<DrainTarget> FindDrainTarget(Cluster& cluster, const std::string& broker_name) {
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  const auto found = view->broker_addr_table.find(broker_name);
  if (found == view->broker_addr_table.end()) {
    return Status(StatusCode::kNotFound, StrCat("no replica group named '", Printable(broker_name),
                                                "' is registered; see mqadmin clusterList"));
  }
  DrainTarget target{broker_name, found->second.cluster, MasterAddress(found->second)};
  for (const auto& [id, address] : found->second.broker_addrs) {
    auto replica = ParseEndpoint(address);
    if (!replica.ok()) return replica.status();
    target.replicas.insert(target.replicas.begin(), *std::move(replica));
  }
  return target;
}

Result<int32_t> FetchBrokerPermission(Cluster& cluster, const Endpoint& replica) {
  const auto text = cluster.admin().Call(&net::AdminStub::GetConfig, replica);
  if (!text.ok()) return text.status();
  if (const auto permission = ParseInt<int32_t>(ParseProperties(*text)["brokerPermission"]))
    return *permission;
  return Status(StatusCode::kCorrupt, StrCat(replica.ToString(), " reports no brokerPermission"));
}

bool DrainStatus::clear() const {
  return obstacles.empty() && std::ranges::none_of(items, &DrainItem::blocks);
}

DrainStatus InspectDrain(Cluster& cluster, const std::string& broker_name) {
  DrainStatus status;
  const auto target = FindDrainTarget(cluster, broker_name);
  if (!target.ok()) return {.obstacles = {std::string(target.status().text())}};
  for (const Endpoint& replica : target->replicas) {
    const auto permission = FetchBrokerPermission(cluster, replica);
    if (!permission.ok()) {
      status.obstacles.push_back(StrCat("cannot read the write permission: ", permission.status().text()));
    } else if ((*permission & proto::kPermWrite) != 0) {
      status.obstacles.push_back(StrCat(replica.ToString(), " still has write permission"));
    }
  }
  if (target->master) {
    status.write_marker = target->master->ToString();
    DrainInspection(cluster, *target->master, status).Run();
  } else {
    status.obstacles.push_back(StrCat(broker_name, " has no master"));
  }
  return status;
}

DrainStatus InspectMaster(Cluster& cluster, const Endpoint& master) {
  DrainStatus status;
  DrainInspection(cluster, master, status).Run();
  return status;
}

Json::Members ToJson(const DrainStatus& status) {
  const auto item_json = [](const DrainItem& item) {
    return Json::Object({{"kind", item.kind},
                         {"topic", item.topic},
                         {"group", item.group},
                         {"messages", item.count},
                         {"blocks", item.blocks}});
  };
  return {{"remaining", Json::ArrayOf(status.items, item_json)},
          {"obstacles", Json::ArrayOf(status.obstacles)}};
}

}  // namespace orbitmq::tools
