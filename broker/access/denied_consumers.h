// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/clock.h"
#include "common/base/mutex.h"

namespace orbitmq::broker {

// The consumers that access control has turned away in the last five minutes. They are members of no group,
// so `mqadmin why` would otherwise call their group offline. Anyone can add entries, so their number and size
// are bounded.
//
// Threads: any; one leaf lock.
class DeniedConsumers final {
 public:
  explicit DeniedConsumers(const Clock& clock) : clock_(clock) {}

  // `group` is empty if the request names none.
  void Record(std::string_view group, std::string_view user, std::string_view address,
              std::string_view reason);
  // Describes a denial that names `group`, or else one without a group whose user `belongs` to it.
  std::optional<std::string> Find(const std::string& group,
                                  const std::function<bool(const std::string& user)>& belongs) const;

 private:
  struct Denial {
    std::string text;
    MonoTime until{};
  };

  const Clock& clock_;
  mutable Mutex mutex_;
  // By group and user.
  std::map<std::pair<std::string, std::string>, Denial> denials_ ORBITMQ_GUARDED_BY(mutex_);
  MonoTime next_sweep_ ORBITMQ_GUARDED_BY(mutex_){};
};

}  // namespace orbitmq::broker
