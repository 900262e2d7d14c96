// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/access/secrets_report.h"
#include "tools/mqadmin/security/security_directory.h"

// Derives the next step of a rotation from the files of initSecurity's directory (decision 0160).
namespace orbitmq::tools {

struct RotationStep {
  std::string_view name{};  // "add", "switch", "retire" or "finish".
  // Returns why a server is not ready for this step, or an empty string.
  std::function<std::string(const net::SecretsReport&)> why_not_ready{};
  // What the step does to clients, which cannot be checked. It completes "This will ...", and may be empty.
  std::string_view risk{};
  std::vector<std::string> for_servers{};  // The files to copy afterwards.
  std::string_view for_clients{};          // A further instruction; may be empty.
  std::vector<std::string> obsolete{};     // The files that "finish" deletes, in this order.
};

// Both add the files of the step to `directory` without saving them. Errors name the file.
Result<RotationStep> PlanKeyRotation(SecurityDirectory& directory);
Result<RotationStep> PlanAuthorityRotation(SecurityDirectory& directory, int64_t now_ms);

}  // namespace orbitmq::tools
