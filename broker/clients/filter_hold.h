// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/clients/client_table.h"
#include "broker/clients/filter_disagreements.h"
#include "broker/metadata/group_table.h"
#include "common/filter/message_filter.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Keeps a consumer from skipping what other members of its group want (decision 0199). It replaces the
// consumer's filter in a read, and also matches the others' messages; Apply then ends the slice before the
// first of those. Tags are compared as text, because the client drops a message whose tag only has the same
// code.
//
// Immutable. Threads: any.
class FilterHold final : public MessageFilter {
 public:
  // kUnfiltered: the consumer may have replaced `own`, so it also gets the messages that no member wants.
  enum class Delivery : uint8_t { kFiltered, kUnfiltered };
  // Neither pointer may be null.
  FilterHold(FilterRef own, DisagreementRef members, Delivery delivery);

  const std::vector<int32_t>* codes() const noexcept override { return nullptr; }
  bool MatchesProperties(std::string_view properties) const override;
  Cost cost() const noexcept override { return cost_; }

  // Whether the consumer must wait at this record.
  bool StopsAt(std::string_view record) const;
  // For a slice that was read with this filter. Returns whether the consumer must wait at its next_begin.
  bool Apply(store::QueueSlice& slice) const;

 private:
  bool WantedByAMember(std::string_view properties) const;

  const FilterRef own_;
  const DisagreementRef members_;
  const Delivery delivery_;
  Cost cost_;
};
using HoldRef = std::shared_ptr<const FilterHold>;

// How long a held request waits before it returns empty. Its repetition finds out whether the hold has ended.
inline constexpr Duration kHoldRecheckInterval = std::chrono::seconds(1);

// The filters that the group's pulls of this topic must respect. Null if there is nothing to hold.
DisagreementRef FindHeldFilters(const ClientTable& clients, const GroupTable& groups, std::string_view group,
                                std::string_view topic);

struct PopFilter {
  std::string_view group;
  std::string_view topic;
  std::string_view expression;
  const FilterRef& filter;
};
// Null if the pop may skip what its filter rejects. A pop may arrive before the heartbeat that announces its
// filter, so it also defers to members that agree with each other.
HoldRef FindPopHold(const ClientTable& clients, const GroupTable& groups, const PopFilter& pop);

// The disagreements of the groups that exist and have not turned the hold off.
FilterDisagreements::ByGroup HeldGroups(const ClientTable& clients, const GroupTable& groups);
// The entries for proto::kFilterHoldCountKey and proto::kFilterHoldKeyPrefix.
std::map<std::string, std::string> HoldRuntimeInfo(const ClientTable& clients, const GroupTable& groups);

}  // namespace orbitmq::broker
