// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"
#include "common/env/env.h"
#include "common/env/log_throttle.h"
#include "remoting/access/change_description.h"
#include "remoting/protocol/operations/broker_inspection.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::net {

// One line of the audit log. docs/operating/access-control.md describes the fields.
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
// Threads: any. Destroy it after the disk executor has stopped.
class AuditLog final {
 public:
  // Fails if the file cannot be created. Blocks.
  static Result<std::unique_ptr<AuditLog>> Open(Env& env, Executor& disk, std::string path);
  AuditLog(Env& env, Executor& disk, std::string path);

  // Records an administrative change with its result once `request` is answered.
  void RecordWhenAnswered(const RequestKind& kind, ServerRequest& request, std::string user,
                          const HostAddress& host, ChangeDescription change);
  // Rate limited, because anyone who reaches the port can cause a denial.
  void RecordDenial(const AuditEvent& event);

 private:
  void Record(const AuditEvent& event);
  Progress WritePending();
  Status Append(std::string_view lines);

  Env& env_;
  const std::string path_;
  Mutex mutex_;
  std::string pending_ ORBITMQ_GUARDED_BY(mutex_);
  int64_t dropped_count_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  MonoTime denial_second_ends_ ORBITMQ_GUARDED_BY(mutex_){};
  int32_t denials_this_second_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  LogThrottle error_log_throttle_;  // Owned by the disk executor.
  CoalescedTask write_task_;
};

// Returns the last complete lines of the audit log at `path` that end at or before the byte offset `before`.
// Blocks.
Result<proto::AuditLogPage> ReadAuditLog(FileSystem& files, const std::string& path, uint64_t before);

}  // namespace orbitmq::net
