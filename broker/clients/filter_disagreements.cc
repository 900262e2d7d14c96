// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/filter_disagreements.h"

#include <iterator>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/filter_hold.h"

namespace orbitmq::broker {

std::string Describe(const Disagreement& disagreement) {
  const auto describe = [](const MemberFilter& member) {
    return StrCat(proto::DescribeSubscriber(member.client_id, member.subscription),
                  member.absent_until == kNever ? "" : " (disconnected)");
  };
  const auto first = disagreement.begin();
  return StrCat(describe(first->second), ", but ", describe(std::next(first)->second));
}

DisagreementRef FilterDisagreements::Find(std::string_view group, std::string_view topic) const {
  if (empty_.load()) return nullptr;
  const MutexLock lock(mutex_);
  const auto topics = groups_.find(group);
  if (topics == groups_.end()) return nullptr;
  const auto found = topics->second.find(topic);
  return found == topics->second.end() ? nullptr : found->second;
}

FilterDisagreements::ByTopic FilterDisagreements::OfGroup(std::string_view group) const {
  const MutexLock lock(mutex_);
  const auto topics = groups_.find(group);
  return topics == groups_.end() ? ByTopic() : topics->second;
}

FilterDisagreements::ByGroup FilterDisagreements::All() const {
  const MutexLock lock(mutex_);
  return groups_;
}

void FilterDisagreements::Set(const std::string& group, ByTopic topics) {
  const MutexLock lock(mutex_);
  if (topics.empty()) {
    groups_.erase(group);
  } else {
    groups_.insert_or_assign(group, std::move(topics));
  }
  empty_.store(groups_.empty());
}

}  // namespace orbitmq::broker
