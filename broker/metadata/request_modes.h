// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/mutex.h"
#include "common/env/env.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"

namespace orbitmq::broker {

// The consume mode (pull or pop) that administrators have set per group and topic. It affects only the
// response to QUERY_ASSIGNMENT; pulls and pops are served regardless.
// Threads: any; one leaf lock. Format: Apache's config/messageRequestMode.json, created on the first change.
class RequestModes final {
 public:
  using Entry = proto::SetMessageRequestModeRequestBody;
  RequestModes(Env& env, std::string path);
  // Reads the file. Blocks.
  Status Load();

  // An entry always has a mode.
  std::optional<Entry> Find(const std::string& topic, const std::string& group) const;
  // kResourceExhausted: the table already has limits::kRequestModesMax entries.
  Status Set(const Entry& entry);
  // Returns whether the group had any modes.
  bool RemoveGroup(const std::string& group);
  // Replaces the table with another broker's. If `json` cannot be parsed, nothing changes. Returns whether
  // the table has changed.
  Result<bool> InstallSnapshot(std::string_view json);

  proto::MessageRequestModeSerializeWrapper All() const;
  // Writes the file if the table has changed. Blocks; call it from one thread at a time.
  Status SaveIfChanged();

 private:
  // Returns whether the table has changed.
  Result<bool> Replace(std::string_view json);

  Env& env_;
  const std::string path_;
  mutable Mutex mutex_;
  proto::MessageRequestModeSerializeWrapper table_ ORBITMQ_GUARDED_BY(mutex_);
  std::atomic<bool> dirty_{false};
};

}  // namespace orbitmq::broker
