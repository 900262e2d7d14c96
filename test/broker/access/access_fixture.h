// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "test/broker/access/access_requests.h"
#include "test/broker/standby/standby_fixture.h"

namespace orbitmq::broker::access {

inline constexpr int32_t kDenied = proto::ResponseCode::kNoPermission;

// A broker that enforces access control. The inherited request methods act as the super user.
class AccessFixture : public StandbyTest {
 protected:
  AccessFixture() { caller_ = NewSigningCaller("admin"); }

  static BrokerOptions Secured(BrokerOptions options = Master()) {
    options.access = Enforced();
    return options;
  }
  std::unique_ptr<Caller> NewSigningCaller(const std::string& user, const std::string& ip = "10.0.0.2") {
    return NewCaller(user, ip,
                     {.sign = [user](proto::Command& request) { request = As(user, std::move(request)); }});
  }
  void Admin(proto::Command request) {
    const proto::Command reply = caller_->Call(std::move(request));
    ASSERT_EQ(reply.code, 0) << reply.remark;
  }
  // Creates a user, and returns a client on a host of its own that signs as that user.
  std::unique_ptr<Caller> NewUser(const std::string& name, AclEntries entries = {}) {
    Admin(PutUser(name));
    if (!entries.empty()) Admin(PutAcl(name, std::move(entries)));
    return NewSigningCaller(name, StrCat("10.0.5.", ++user_count_));
  }
  std::string FileText(const std::string& path) {
    return ReadWholeFile(broker_env_->files(), path, 1 << 26).value();
  }
  // The lines of the audit log that contain `text`.
  std::vector<std::string> AuditLines(const std::string& text) {
    Run(milliseconds(200));
    const std::string file = FileText("/data/audit/audit.jsonl");
    std::vector<std::string> lines;
    for (const std::string_view line : Split(file, '\n')) {
      if (line.find(text) != std::string_view::npos) lines.emplace_back(line);
    }
    return lines;
  }

  int user_count_ = 0;
};

}  // namespace orbitmq::broker::access
