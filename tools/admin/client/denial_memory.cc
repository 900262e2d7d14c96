// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/client/denial_memory.h"

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::tools {

std::string DenialMemory::KeyOf(const Endpoint& to, const proto::Command& request) {
  std::string key = StrCat(to.ToString(), " ", request.code);
  for (const auto& [name, value] : request.ext.entries()) {
    const std::string lower = AsciiLower(name);
    if (lower.contains("topic") || lower.contains("group")) StrAppend(key, " ", name, "=", value);
  }
  return key;
}

std::optional<proto::Command> DenialMemory::Find(const std::string& key) const {
  const MutexLock lock(mutex_);
  const auto found = denials_.find(key);
  return found == denials_.end() ? std::nullopt : std::optional(found->second);
}

void DenialMemory::Record(const std::string& key, const proto::Command& response) {
  const MutexLock lock(mutex_);
  if (response.code != proto::ResponseCode::kNoPermission) {
    denials_.erase(key);
  } else if (denials_.size() < kDenialsMax) {
    denials_.insert_or_assign(key, response);
  }
}

}  // namespace orbitmq::tools
