// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"

namespace orbitmq::proto {

// In the response to GET_BROKER_CONFIG: the options that do not have their value by default, separated by
// ','.
inline constexpr std::string_view kWrittenOptionsKey = "orbitmqWrittenOptions";

// See UnsavedOption for the members.
struct UnsavedSetting {
  std::string key{};
  std::string overridden_by{};
  std::string restart_value{};
  std::string value{};
  ORBITMQ_FIELDS(UnsavedSetting, ORBITMQ_OPTIONAL(key), ORBITMQ_OPTIONAL(overridden_by),
                 ORBITMQ_OPTIONAL(restart_value), ORBITMQ_OPTIONAL(value))
};

// The response to GET_UNSAVED_CONFIG (900233), an OrbitMQ extension.
struct UnsavedConfig {
  std::string file{};        // The server's -c file; empty if it has none.
  std::string file_error{};  // Why the server could not load that file. If set, `settings` is empty.
  std::vector<UnsavedSetting> settings{};
  ORBITMQ_FIELDS(UnsavedConfig, ORBITMQ_OPTIONAL(file), ORBITMQ_OPTIONAL(file_error),
                 ORBITMQ_OPTIONAL(settings))
};

}  // namespace orbitmq::proto
