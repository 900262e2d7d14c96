// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/disagreement_tracker.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "common/filter/filter_key.h"
#include "remoting/protocol/bodies/groups/filter_hold.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"

namespace orbitmq::broker {
namespace {

using FiltersByTopic = std::map<std::string, Disagreement>;

FiltersByTopic FiltersOf(std::vector<ClientTable::Subscriber> subscribers) {
  // A client may still have an entry from an earlier connection, or from another gRPC endpoint.
  std::ranges::sort(subscribers, std::greater(), &ClientTable::Subscriber::last_change);
  std::set<std::pair<std::string_view, std::string_view>> seen;
  FiltersByTopic topics;
  for (const ClientTable::Subscriber& member : subscribers) {
    const SubscriptionEntry& entry = *member.subscription;
    if (!seen.emplace(member.client_id, entry.data.topic).second || !entry.filter.ok()) continue;
    const auto [filter, added] = topics[entry.data.topic].try_emplace(FilterKey(entry.data));
    if (added) filter->second = {member.client_id, member.peer, entry.data, *entry.filter};
  }
  return topics;
}

FilterDisagreements::ByTopic DisagreementsAmong(FiltersByTopic topics) {
  FilterDisagreements::ByTopic disagreements;
  for (auto& [topic, filters] : topics) {
    if (filters.size() > 1)
      disagreements.emplace(topic, std::make_shared<const Disagreement>(std::move(filters)));
  }
  return disagreements;
}

std::string FileHeaderFor(std::string_view lines) { return StrCat("OMQFILTERS 1 ", Crc32(lines), "\n"); }

}  // namespace

DisagreementTracker::DisagreementTracker(Dependencies deps)
    : deps_(std::move(deps)), file_(deps_.env, deps_.disk, deps_.path, [this] { return Render(); }) {
  auto restore = [this](std::string_view text) { return Restore(text); };
  const Status read = PersistedFile::Load(deps_.env, deps_.path, restore);
  if (read.ok()) return;
  deps_.env.log().Warn("cannot read which groups had different filters; waiting for their heartbeats",
                       {{"reason", read.ToString()}});
}

// Returns false if the member must be forgotten.
bool DisagreementTracker::MarkAbsent(MemberFilter& member, Duration wait) {
  const MonoTime now = deps_.env.clock().Monotonic();
  if (member.absent_until != kNever) return now < member.absent_until;
  auto memory = absent_budget_.TryTake(SubscriptionBytes(member.subscription, member.filter.get()));
  if (!memory) return false;
  member.reservation = std::make_shared<const MemoryBudget::Units>(*std::move(memory));
  member.absent_until = now + wait;
  return true;
}

void DisagreementTracker::GroupChanged(const std::string& group, uint64_t unregistered) {
  const MutexLock lock(mutex_);
  const FilterDisagreements::ByTopic before = deps_.clients.disagreements().OfGroup(group);
  FiltersByTopic topics = FiltersOf(deps_.clients.Subscribers(group));
  for (const auto& [topic, filters] : before) {
    for (const auto& [key, member] : *filters) {
      if (topics[topic].contains(key) || (unregistered != 0 && member.peer == unregistered)) continue;
      if (deps_.clients.FindMember(group, member.client_id)) continue;  // It has changed its filter.
      if (MemberFilter absent = member; MarkAbsent(absent, kReconnectTime))
        topics[topic].emplace(key, std::move(absent));
    }
  }
  FilterDisagreements::ByTopic after = DisagreementsAmong(std::move(topics));
  const bool changed = LogChanges(group, before, after);
  deps_.clients.disagreements().Set(group, std::move(after));
  unsaved_ |= changed;
  SaveIfAllowed();
}

void DisagreementTracker::SaveIfAllowed() {
  if (deps_.format_level.active() >= kDisagreementsFormatLevel && std::exchange(unsaved_, false))
    file_.Save();
}

void DisagreementTracker::Sweep() {
  const MonoTime now = deps_.env.clock().Monotonic();
  const auto overdue = [now](const auto& filter) { return filter.second.absent_until <= now; };
  const auto has_overdue = [&](const auto& topic) { return std::ranges::any_of(*topic.second, overdue); };
  for (const auto& [group, topics] : deps_.clients.disagreements().All()) {
    if (std::ranges::any_of(topics, has_overdue)) GroupChanged(group);
  }
  const MutexLock lock(mutex_);
  SaveIfAllowed();  // The level may have been raised.
}

bool DisagreementTracker::LogChanges(const std::string& group, const FilterDisagreements::ByTopic& before,
                                     const FilterDisagreements::ByTopic& after) const {
  bool changed = false;
  for (const auto& [topic, filters] : before) {
    if (after.contains(topic)) continue;
    changed = true;
    deps_.env.log().Info("the members of a consumer group have the same filter again",
                         {{"group", group}, {"topic", Printable(topic)}});
  }
  for (const auto& [topic, filters] : after) {
    const auto known = before.find(topic);
    const auto key = [](const auto& filter) -> const std::string& { return filter.first; };
    if (known != before.end() && std::ranges::equal(*known->second, *filters, {}, key, key)) continue;
    changed = true;
    const GroupRef config = deps_.groups.Find(group);
    if (config == nullptr || proto::HoldsAtDisagreement(*config)) {
      deps_.env.log().Warn(
          "members of a consumer group have different filters; until they agree, each waits at the first "
          "message that only another one wants",
          {{"group", group}, {"members", Describe(*filters)}});
    } else {
      deps_.env.log().Warn(
          "members of a consumer group have different filters, and skip each other's messages because of "
          "filter.hold=false",
          {{"group", group}, {"members", Describe(*filters)}});
    }
  }
  return changed;
}

std::string DisagreementTracker::Render() const {
  std::string lines;
  for (const auto& [group, topics] : deps_.clients.disagreements().All()) {
    for (const auto& [topic, filters] : topics) {
      for (const auto& [key, member] : *filters) {
        proto::HeartbeatData heartbeat;
        heartbeat.client_id = member.client_id;
        proto::ConsumerData& consumer = heartbeat.consumer_data_set.emplace_back();
        consumer.group_name = group;
        consumer.subscription_data_set = {member.subscription};
        StrAppend(lines, proto::EncodeBody(heartbeat), "\n");
      }
    }
  }
  return FileHeaderFor(lines) + lines;
}

Status DisagreementTracker::Restore(std::string_view text) {
  const std::string_view lines = text.substr(text.find('\n') + 1);
  if (!text.starts_with(FileHeaderFor(lines)))
    return {StatusCode::kCorrupt, "not an intact version 1 filter_disagreements file"};
  std::map<std::string, FiltersByTopic> groups;
  for (const std::string_view line : Split(lines, '\n')) {
    if (line.empty()) continue;
    const auto heartbeat = proto::DecodeBody<proto::HeartbeatData>(line);
    if (!heartbeat.ok()) return {StatusCode::kCorrupt, std::string(heartbeat.status().text())};
    for (const proto::ConsumerData& consumer : heartbeat->consumer_data_set) {
      for (const SubscriptionData& data : consumer.subscription_data_set) {
        const auto filter = NewFilter(data);
        if (!filter.ok()) continue;
        if (MemberFilter member{heartbeat->client_id, 0, data, *filter}; MarkAbsent(member, kReturnTime))
          groups[consumer.group_name][data.topic].emplace(FilterKey(data), std::move(member));
      }
    }
  }
  for (auto& [group, topics] : groups)
    deps_.clients.disagreements().Set(group, DisagreementsAmong(std::move(topics)));
  return {};
}

}  // namespace orbitmq::broker
