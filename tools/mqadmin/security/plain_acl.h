// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "common/env/file_system.h"
#include "orbitmq/result.h"
#include "remoting/protocol/bodies/security/auth_bodies.h"

// Converts Apache's ACL 1.0 file, plain_acl.yml, to users and ACLs.
namespace orbitmq::tools {

struct PlainAccount {
  proto::UserInfo user{};
  proto::AclInfo acl{};  // Has no policies for a super user.
};

struct PlainAcl {
  std::vector<PlainAccount> accounts{};
  // What cannot be carried over, each as "line N: ...".
  std::vector<std::string> problems{};
};

// A normal user gets no right on a topic or group that the file does not grant: an invalid permission denies,
// and an account whose restrictions cannot be read is omitted. Returns kFailedPrecondition if the text is not
// YAML or has the wrong structure. Errors and problems quote only the names of accounts, topics and groups,
// because a typo can move a secret anywhere else.
Result<PlainAcl> ParsePlainAcl(const std::string& text);
// The same for a file, which the errors name. Blocks.
Result<PlainAcl> ReadPlainAcl(FileSystem& files, const std::string& path);

}  // namespace orbitmq::tools
