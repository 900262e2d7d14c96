// SPDX-License-Identifier: Apache-2.0
// Decides which changes need a confirmation, and describes what they cost.
#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/filter_hold.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "tools/admin/actions/group_change.h"
#include "tools/admin/actions/topic_change.h"
#include "tools/mqadmin/apply/change.h"

namespace orbitmq::tools::apply {
namespace {

using Costs = std::vector<ChangePreview>;

int32_t CountOfValue(const std::string& value) { return ParseInt<int32_t>(value).value_or(0); }

ChangePreview CostWithLoss(std::string_view what, const LossAccount& loss) {
  return {StrCat(what, ": ", LossText(loss)), loss};
}

// More queues, also those of a further replica group, make producers hash keys differently.
bool ReordersKeys(const LiveSettings& live, const Change& change) {
  if (change.operation == Operation::kUpdate && !change.Alters({"queues"})) return false;
  return std::ranges::any_of(live.tables.at(Kind::kTopic), [&change](const auto& table) {
    const auto topic = table.second.objects.find(change.name);
    return topic != table.second.objects.end() &&
           (ValueAt(Kind::kTopic, topic->second, {"order"}) == "true" ||
            ValueAt(Kind::kTopic, topic->second, {"attributes", "message.type"}) == "FIFO");
  });
}

Costs TopicCosts(Cluster& cluster, const LiveSettings& live, const Change& change) {
  const std::string& topic = change.name;
  if (change.operation == Operation::kDelete)
    return {PreviewTopicDeletion(cluster, change.brokers, {topic, live.cluster_name})};
  Costs costs;
  if (ReordersKeys(live, change))
    costs.push_back({"move keys to other queues, so that new messages can overtake unread ones"});
  if (change.operation == Operation::kCreate) return costs;
  if (auto expiry = PreviewRetention(cluster, change.brokers, topic, change.AttributeEdits()))
    costs.push_back(*std::move(expiry));
  if (const int32_t kept = CountOfValue(change.After({"readQueues"}));
      kept < CountOfValue(change.Before({"readQueues"}))) {
    const LossAccount loss = AccountMessages(cluster, change.brokers, {topic, kept});
    if (loss.messages != 0)
      costs.push_back(CostWithLoss(StrCat("remove the queues from id ", kept, " and their messages"), loss));
  }
  const int32_t lost = CountOfValue(change.Before({"perm"})) & ~CountOfValue(change.After({"perm"}));
  if ((lost & proto::kPermRead) != 0)
    costs.push_back(CostWithLoss("hide all messages", AccountMessages(cluster, change.brokers, {topic})));
  if ((lost & proto::kPermWrite) != 0 || (change.Alters({"queues"}) && change.After({"queues"}) == "0"))
    costs.push_back({"reject all sends"});
  const Path owner = {"attributes", "grpc.namespace"};
  if (change.Alters(owner) && change.before.contains(owner) && change.After(owner) != "*")
    costs.push_back({StrCat("reject the gRPC clients outside the namespace ", change.After(owner))});
  const Path type = {"attributes", "message.type"};
  if (change.Before(type) != "LITE") return costs;
  const Path expiration = {"attributes", std::string(proto::lite_attribute::kExpiration)};
  const int32_t minutes_before = CountOfValue(change.Before(expiration));
  const int32_t minutes = CountOfValue(change.After(expiration));
  const LossAccount unknown{.messages = std::nullopt, .knows_all_groups = false};
  if (change.Alters(type)) {
    costs.push_back(CostWithLoss("abandon the lite topics", unknown));
  } else if (minutes > 0 && (minutes_before <= 0 || minutes < minutes_before)) {
    costs.push_back(
        CostWithLoss(StrCat("delete the lite topics that are idle for ", minutes, " min"), unknown));
  }
  return costs;
}

Costs GroupCosts(Cluster& cluster, const LiveSettings& live, const Change& change) {
  if (change.operation == Operation::kCreate) return {};
  if (change.operation == Operation::kDelete) {
    return {PreviewGroupDeletion(cluster, change.brokers,
                                 {.group = change.name, .cluster_name = live.cluster_name})};
  }
  const auto turns_off = [&change](const Path& path) {
    return change.Alters(path) && change.After(path) == "false";
  };
  const auto backlog = [&] {
    return AccountGroup(cluster, change.brokers, {.group = change.name, .offsets = true});
  };
  Costs costs;
  if (turns_off({"consumeEnable"})) costs.push_back(CostWithLoss("stop the group's consumers", backlog()));
  if (turns_off({"consumeBroadcastEnable"})) costs.push_back({"reject consumers in broadcasting mode"});
  if (turns_off({"attributes", std::string(proto::kFilterHoldAttribute)}))
    costs.push_back({"let members with different filters skip each other's messages"});
  if (const Path parent = {"attributes", std::string(proto::lite_attribute::kBindTopic)};
      change.Alters(parent) && change.before.contains(parent)) {
    costs.push_back(
        CostWithLoss(StrCat("unbind the group from the lite topics of ", change.Before(parent)), backlog()));
  }
  return costs;
}

// The resources of the entries that allow less than before, or deny more.
std::vector<std::string> NarrowedResources(const Change& change) {
  const auto entry_in = [](Values values, const Path& path) {
    std::erase_if(values, [&path](const auto& own) {
      return own.first.size() < 2 || own.first[0] != path[0] || own.first[1] != path[1];
    });
    return AclOfValues(values);
  };
  std::vector<std::string> resources;
  for (const Path& path : DifferingPaths(change.before, change.after)) {
    if (path.size() < 2 || std::ranges::contains(resources, Printable(path[1]))) continue;
    const auto before = entry_in(change.before, path);
    const auto after = entry_in(change.after, path);
    if (!before.ok() || !after.ok() || !after->AllowsAllOf(*before)) resources.push_back(Printable(path[1]));
  }
  return resources;
}

Costs UserCosts(const Change& change) {
  if (change.operation == Operation::kCreate) return {};
  if (change.operation == Operation::kDelete)
    return {{"delete the user and its ACL, and reject its clients"}};
  if (change.Before({"status"}) == "disable") return {};
  if (change.After({"status"}) == "disable") return {{"reject the user's clients"}};
  Costs costs;
  if (change.password) costs.push_back({"reject the clients that use the previous password"});
  if (change.After({"type"}) == "Super") return costs;
  if (change.Alters({"type"})) {
    costs.push_back({"remove all rights that the user's ACL does not give"});
  } else if (const auto resources = NarrowedResources(change); !resources.empty()) {
    costs.push_back({StrCat("remove rights on ", Join(resources, ", "))});
  }
  return costs;
}

}  // namespace

std::vector<ChangePreview> CostsOf(Cluster& cluster, const LiveSettings& live, const Change& change) {
  if (change.kind == Kind::kTopic) return TopicCosts(cluster, live, change);
  if (change.kind == Kind::kGroup) return GroupCosts(cluster, live, change);
  if (change.kind == Kind::kUser) return UserCosts(change);
  if (change.operation != Operation::kDelete) return {};
  return {{"remove the quota's limits"}};
}

}  // namespace orbitmq::tools::apply
