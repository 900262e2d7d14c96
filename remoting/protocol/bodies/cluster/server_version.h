// SPDX-License-Identifier: Apache-2.0
// Releases and format levels: docs/internals/store-format/format-levels.md "Requests".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/release.h"
#include "remoting/protocol/field_table.h"

namespace orbitmq::proto {

// The response to GET_SERVER_VERSION (900249). The default value describes one of Apache's servers.
struct ServerVersionHeader {
  std::string release{};
  int32_t format_level_min = kBaseFormatLevel;
  int32_t format_level_max = kBaseFormatLevel;
  int32_t format_level = kBaseFormatLevel;        // The active level. 0 from a NameServer, which stores none.
  std::string problem{};                          // Why the release is too old for its cluster, if it is.
  std::optional<int32_t> initial_format_level{};  // Set by a broker that has started on an empty directory.
  ORBITMQ_FIELDS(ServerVersionHeader, ORBITMQ_REQUIRED(release), ORBITMQ_REQUIRED(format_level_min),
                 ORBITMQ_REQUIRED(format_level_max), ORBITMQ_REQUIRED(format_level),
                 ORBITMQ_OPTIONAL(problem), ORBITMQ_OPTIONAL(initial_format_level))
};

// RAISE_FORMAT_LEVEL (900250).
struct RaiseFormatLevelRequestHeader {
  int32_t level = 0;
  ORBITMQ_FIELDS(RaiseFormatLevelRequestHeader, ORBITMQ_REQUIRED(level))
};

// The fields that a server adds to its requests, unless it supports only the base level.
struct SenderLevelsHeader {
  int32_t format_level = kBaseFormatLevel;
  int32_t format_level_max = kBaseFormatLevel;
  ORBITMQ_FIELDS(SenderLevelsHeader, ORBITMQ_OPTIONAL(format_level), ORBITMQ_OPTIONAL(format_level_max))
};

// Marks a request whose sender is a broker that will store the response.
inline constexpr std::string_view kReplicaCopyField = "orbitmqReplicaCopy";

}  // namespace orbitmq::proto
