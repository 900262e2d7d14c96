// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"
#include "common/env/env.h"
#include "common/env/log_throttle.h"
#include "remoting/access/change_description.h"
#include "remoting/protocol/bodies/cluster/broker_inspection.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::net {

// One line of the audit log. docs/operating/access-control.md "Audit log" shows one.
struct AuditEvent {
  std::string user{};
  std::string address{};
  int32_t code = 0;  // The request code.
  std::string action{};
  std::string resource{};
  std::string result{};
  std::string detail{};
};

// Appends JSON lines to a file in the background, and renames the file to `path`.1 when it is full. Lines
// that exceed a limit are dropped, and the next line reports their number.
//
// No kind of event can displace another (decision 0147). Each has its own rate limit and share of the buffer,
// and all but anonymous ones are also copied to a file of their own, which is rotated separately.
//
// Threads: any. Destroy it after the disk executor has stopped.
class AuditLog final {
 public:
  enum class Kind : uint8_t {
    kChange,  // Needs Create, Update or Delete, or was made by a super user. Copied to `path`.changes.
    kAction,  // Any other audited request, such as a login or a consumer's resend. Copied to `path`.actions.
    kDenial,  // A denial or a failed request of an authenticated user. Copied to `path`.denials.
    kAnonymous,  // The same of anyone else.
  };

  // Fails if the file cannot be created. Blocks.
  static Result<std::unique_ptr<AuditLog>> Open(Env& env, Executor& disk, std::string path);
  AuditLog(Env& env, Executor& disk, std::string path);

  // Records an allowed request with its result once it is answered. `sender` is null if it is unknown.
  void RecordWhenAnswered(const RequestKind& kind, ServerRequest& request, const Principal* sender,
                          ChangeDescription change);
  void Record(Kind kind, const AuditEvent& event);
  const std::string& path() const { return path_; }

 private:
  static constexpr size_t kCopiedKinds = 3;
  struct Lines {
    std::string all;
    std::array<std::string, kCopiedKinds> copies;  // By Kind.
  };

  bool Admit(Kind kind, const std::string& user);
  Progress WritePending();
  Status Append(const std::string& path, std::string_view lines, uint64_t file_bytes_max);

  Env& env_;
  const std::string path_;
  Mutex mutex_;
  Lines pending_ ORBITMQ_GUARDED_BY(mutex_);
  int64_t dropped_count_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  MonoTime second_ends_ ORBITMQ_GUARDED_BY(mutex_){};
  std::map<std::pair<Kind, std::string>, int32_t> events_this_second_ ORBITMQ_GUARDED_BY(mutex_);  // By user.
  MonoTime anonymous_burst_restored_ ORBITMQ_GUARDED_BY(mutex_){};
  LogThrottle error_log_throttle_;  // Owned by the disk executor.
  CoalescedTask write_task_;
};

// Answers GET_AUDIT_LOG with the last complete lines of the log at `path` that end at or before the requested
// byte offset. Blocks.
void ServeAuditLog(FileSystem& files, const std::string& path, ServerRequest request);

}  // namespace orbitmq::net
