// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

namespace orbitmq::store {

// The files through which `mqstore restore` informs the broker. Paths are relative to the data directory.

// Exists while the directory holds neither the previous store nor the restored one. The store does not open.
inline constexpr std::string_view kRestoreIncompleteFile = "restore_incomplete";

// Exists from a restore until the broker first takes a fixed role. The log was shortened on purpose, so a
// starting master must not complete it from a slave.
inline constexpr std::string_view kRestoredFile = "orbitmq/restored";

}  // namespace orbitmq::store
