// SPDX-License-Identifier: Apache-2.0
// Reads the JSON lines that `produce` accepts. Errors are kFailedPrecondition.
#pragma once

#include <string>
#include <string_view>

#include "orbitmq/message.h"
#include "orbitmq/result.h"

namespace orbitmq::tools {

// The inverse of MessageJson and of a dead letter's ToJson. The result has no topic. It has its sharding key
// as a property, and otherwise only the CopiedProperties.
Result<Message> MessageOfDumpLine(std::string_view line);

// Whether the line begins like those of a dump.
bool LooksLikeDumpLine(std::string_view line);

// Members of a user's JSON objects. A dot separates the names of nested ones. Empty names are not used.
struct JsonFieldNames {
  std::string key{};
  std::string tag{};
};
// Sets the key and the tag of `message` from its body. A member that is null or empty sets nothing.
Status ApplyJsonFields(const JsonFieldNames& names, Message& message);

}  // namespace orbitmq::tools
