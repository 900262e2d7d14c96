// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "common/base/endpoint.h"
#include "common/base/mutex.h"
#include "remoting/protocol/command.h"

namespace orbitmq::tools {

// The requests that servers have denied to one user. Servers audit each denial, so a program that polls
// answers its repeated requests from here. Threads: any.
class DenialMemory final {
 public:
  // Identifies a request by what decides whether it is permitted: its code, topic and group.
  static std::string KeyOf(const Endpoint& to, const proto::Command& request);

  std::optional<proto::Command> Find(const std::string& key) const;
  // Remembers a denial. Any other response replaces it.
  void Record(const std::string& key, const proto::Command& response);

 private:
  static constexpr size_t kDenialsMax = 16'384;  // Further denials are not remembered.

  mutable Mutex mutex_;
  std::map<std::string, proto::Command> denials_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::tools
