// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "orbitmq/result.h"

// The text of clusterKeyFile. Format: docs/internals/wire-format/access-control.md "Cluster key".
namespace orbitmq::net {

inline constexpr uint64_t kKeyFileBytesMax = 64 << 10;

// Cluster keys, or their fingerprints, by role.
struct KeyRoles {
  bool operator==(const KeyRoles&) const = default;
  bool Authenticates(std::string_view key) const;
  std::vector<std::string> All() const;  // In the order of the members.

  std::string primary{};                // Signs, proves and encrypts.
  std::vector<std::string> accepted{};  // These authenticate and decrypt.
  std::vector<std::string> retired{};   // These only decrypt.
};

// Fails with kInvalidArgument, whose text never quotes the file.
Result<KeyRoles> ParseKeyFile(std::string_view text);
std::string RenderKeyFile(const KeyRoles& keys);

}  // namespace orbitmq::net
