// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace orbitmq {

// Encodes as in RFC 4648, with padding.
std::string Base64(std::string_view bytes);

// Padding is optional. Returns nullopt if `text` has a character outside the alphabet, or an impossible
// length.
std::optional<std::string> FromBase64(std::string_view text);

}  // namespace orbitmq
