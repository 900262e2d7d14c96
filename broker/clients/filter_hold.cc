// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/filter_hold.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/java_hash.h"
#include "common/base/strings.h"
#include "common/filter/filter_key.h"
#include "common/message/message_codec.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/groups/filter_hold.h"

namespace orbitmq::broker {
namespace {

// Both stages of a filter: the broker's and the client's.
bool Wants(const FilterRef& filter, std::string_view properties) {
  if (filter == nullptr) return true;
  if (filter->codes() != nullptr &&
      !filter->MatchesCode(TagsCode(FindProperty(properties, property::kTags).value_or("")))) {
    return false;
  }
  return filter->MatchesProperties(properties);
}

// The filter on which the group's members agree, unless it is the pop's.
DisagreementRef OtherAgreedFilter(const ClientTable& clients, const PopFilter& pop) {
  const GroupView view = clients.View(pop.group, pop.topic);
  const SubscriptionEntry* agreed = view.subscription.get();
  if (agreed == nullptr || !agreed->filter.ok() || agreed->data.sub_string == pop.expression ||
      view.message_model == proto::MessageModel::kBroadcasting) {
    return nullptr;
  }
  const auto own = BuildSubscription(pop.topic, pop.expression);
  if (pop.filter->codes() != nullptr && own.ok() && FilterKey(*own) == FilterKey(agreed->data))
    return nullptr;
  return std::make_shared<const Disagreement>(
      Disagreement{{"", {.client_id = {}, .subscription = {}, .filter = *agreed->filter}}});
}

bool Holds(const GroupTable& groups, std::string_view name) {
  const GroupRef group = groups.Find(name);
  return group != nullptr && proto::HoldsAtDisagreement(*group);
}

}  // namespace

FilterHold::FilterHold(FilterRef own, DisagreementRef members, Delivery delivery)
    : own_(std::move(own)), members_(std::move(members)), delivery_(delivery), cost_(own_->cost()) {
  for (const auto& [key, member] : *members_)
    cost_.passes += member.filter == nullptr ? 0 : member.filter->cost().passes;
}

bool FilterHold::WantedByAMember(std::string_view properties) const {
  return std::ranges::any_of(*members_,
                             [properties](const auto& one) { return Wants(one.second.filter, properties); });
}

bool FilterHold::MatchesProperties(std::string_view properties) const {
  return delivery_ == Delivery::kUnfiltered || Wants(own_, properties) || WantedByAMember(properties);
}

bool FilterHold::StopsAt(std::string_view record) const {
  const auto message = DecodeMessage(record, BodyCheck::kTrust);
  return message.ok() && !Wants(own_, message->properties) && WantedByAMember(message->properties);
}

bool FilterHold::Apply(store::QueueSlice& slice) const {
  const auto held =
      std::ranges::find_if(slice.records, [this](const Bytes& record) { return StopsAt(record.view()); });
  if (held == slice.records.end()) return false;
  const auto count = static_cast<size_t>(held - slice.records.begin());
  slice.next_begin = slice.offsets[count];
  slice.records.resize(count);
  slice.offsets.resize(count);
  slice.record_count = slice.message_count = static_cast<int32_t>(count);
  if (count == 0) slice.status = store::ReadStatus::kNoMatchedMessage;
  // These describe a later message.
  slice.blocked = store::Blocked::kNo;
  slice.failure = {};
  return true;
}

DisagreementRef FindHeldFilters(const ClientTable& clients, const GroupTable& groups, std::string_view group,
                                std::string_view topic) {
  if (BugInjected(Bug::kPullSkipsDisputed)) return nullptr;
  DisagreementRef members = clients.disagreements().Find(group, topic);
  return members != nullptr && Holds(groups, group) ? members : nullptr;
}

HoldRef FindPopHold(const ClientTable& clients, const GroupTable& groups, const PopFilter& pop) {
  if (pop.filter == nullptr || BugInjected(Bug::kPopSkipsDisputed)) return nullptr;
  DisagreementRef members = clients.disagreements().Find(pop.group, pop.topic);
  if (members == nullptr) members = OtherAgreedFilter(clients, pop);
  if (members == nullptr || !Holds(groups, pop.group)) return nullptr;
  return std::make_shared<const FilterHold>(pop.filter, std::move(members), FilterHold::Delivery::kFiltered);
}

FilterDisagreements::ByGroup HeldGroups(const ClientTable& clients, const GroupTable& groups) {
  FilterDisagreements::ByGroup all = clients.disagreements().All();
  std::erase_if(all, [&groups](const auto& entry) { return !Holds(groups, entry.first); });
  return all;
}

std::map<std::string, std::string> HoldRuntimeInfo(const ClientTable& clients, const GroupTable& groups) {
  constexpr size_t kDescribedGroupsMax = 100;
  const FilterDisagreements::ByGroup held = HeldGroups(clients, groups);
  std::map<std::string, std::string> info;
  for (const auto& [group, topics] : held) {
    if (info.size() == kDescribedGroupsMax) break;
    info[StrCat(proto::kFilterHoldKeyPrefix, group)] = Describe(*topics.begin()->second);
  }
  info[proto::kFilterHoldCountKey] = StrCat(held.size());
  return info;
}

}  // namespace orbitmq::broker
