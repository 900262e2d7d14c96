// SPDX-License-Identifier: Apache-2.0
#include "broker/access/denied_consumers.h"

#include <chrono>

#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

// An application that exits after a denial may be restarted only this often.
constexpr Duration kDenialMemory = std::chrono::minutes(5);
constexpr size_t kDenialsMax = 1024;  // Further ones are dropped.
constexpr size_t kDenialFieldBytesMax = 255;

}  // namespace

void DeniedConsumers::Record(std::string_view group, std::string_view user, std::string_view address,
                             std::string_view reason) {
  if (group.size() > kDenialFieldBytesMax || user.size() > kDenialFieldBytesMax) return;
  std::pair<std::string, std::string> key(group, user);
  std::string text = StrCat(user.empty() ? "a client without credentials" : StrCat("user ", Printable(user)),
                            " at ", address, ": ", Printable(reason, kDenialFieldBytesMax));
  const MonoTime now = clock_.Monotonic();
  const MutexLock lock(mutex_);
  if (now >= next_sweep_) {
    next_sweep_ = now + std::chrono::seconds(1);
    std::erase_if(denials_, [now](const auto& entry) { return entry.second.until <= now; });
  }
  if (denials_.size() < kDenialsMax || denials_.contains(key))
    denials_[std::move(key)] = {std::move(text), now + kDenialMemory};
}

std::optional<std::string> DeniedConsumers::Find(
    const std::string& group, const std::function<bool(const std::string& user)>& belongs) const {
  const MonoTime now = clock_.Monotonic();
  std::map<std::string, std::string> without_group;  // `belongs` must not run under the lock.
  {
    const MutexLock lock(mutex_);
    for (const std::string& name : {group, std::string()}) {
      for (auto at = denials_.lower_bound({name, ""}); at != denials_.end() && at->first.first == name;
           ++at) {
        if (at->second.until <= now) continue;
        if (!name.empty()) return at->second.text;
        without_group.emplace(at->first.second, at->second.text);
      }
    }
  }
  for (const auto& [user, text] : without_group) {
    if (belongs(user)) return text;
  }
  return std::nullopt;
}

}  // namespace orbitmq::broker
