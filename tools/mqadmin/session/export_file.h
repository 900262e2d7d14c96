// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {

// Shared by the export commands.

inline constexpr CliOption kExportDirectory = {"f", "filePath", ValueKind::kPath, Need::kOptional,
                                               "output directory (default: rocketmq/export under /tmp)"};

// Writes a file to the --filePath directory, creating the directory if necessary, and prints the file's path.
Status WriteExport(Session& session, const std::string& name, const Json::Members& content);

// Return the user-created topics and groups on a broker, by name. System topics and predefined groups are
// omitted. `with_special` includes retry and dead-letter topics.
Result<std::map<std::string, proto::TopicConfig>> UserTopics(Session& session, const Endpoint& broker,
                                                             bool with_special);
Result<std::map<std::string, proto::SubscriptionGroupConfig>> UserGroups(Session& session,
                                                                         const Endpoint& broker);

}  // namespace orbitmq::tools
