// SPDX-License-Identifier: Apache-2.0
// OrbitMQ extensions that let a remote tool show what is otherwise only on the broker's machine.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"

namespace orbitmq::proto {

struct OptionDescription {
  std::string default_value{};  // As in a configuration file.
  std::string description{};
  std::string name{};
  bool reloadable = false;  // Whether UPDATE_BROKER_CONFIG can change it.
  ORBITMQ_FIELDS(OptionDescription, ORBITMQ_OPTIONAL(default_value), ORBITMQ_OPTIONAL(description),
                 ORBITMQ_REQUIRED(name), ORBITMQ_OPTIONAL(reloadable))
};

// The response to DESCRIBE_BROKER_CONFIG (900234). It contains no current values.
struct OptionDescriptionList {
  std::vector<OptionDescription> options{};
  ORBITMQ_FIELDS(OptionDescriptionList, ORBITMQ_OPTIONAL(options))
};

// The header of CONSOLE_LOGIN (900237), which only verifies its signature and leaves an audit event.
struct ConsoleLoginRequestHeader {
  std::string browser_address{};
  ORBITMQ_FIELDS(ConsoleLoginRequestHeader, ORBITMQ_OPTIONAL(browser_address))
};

// The header of GET_AUDIT_LOG (900235).
struct AuditLogRequestHeader {
  std::optional<int64_t> before{};  // The byte offset at which the page ends. The default is the file's end.
  ORBITMQ_FIELDS(AuditLogRequestHeader, ORBITMQ_OPTIONAL(before))
};

// Consecutive lines of the current audit log file.
struct AuditLogPage {
  int64_t begin = 0;                 // The byte offset of the first line, and `before` for the previous page.
  std::vector<std::string> lines{};  // Oldest first, without their newlines.
  ORBITMQ_FIELDS(AuditLogPage, ORBITMQ_OPTIONAL(begin), ORBITMQ_OPTIONAL(lines))
};

}  // namespace orbitmq::proto
