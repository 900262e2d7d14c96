// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

#include "orbitmq/export.h"

// The version of the headers that the application is compiled with. Releases with the same major and minor
// version are source and binary compatible.
#define ORBITMQ_VERSION_MAJOR 0
#define ORBITMQ_VERSION_MINOR 3
#define ORBITMQ_VERSION_PATCH 0
#define ORBITMQ_VERSION_STRING "0.3.0"

// Combines the parts of a version, each from 0 to 999, into a number that increases with every release:
//
//   #if ORBITMQ_VERSION_NUMBER >= ORBITMQ_MAKE_VERSION(0, 1, 0)
#define ORBITMQ_MAKE_VERSION(major, minor, patch) (1000000 * (major) + 1000 * (minor) + (patch))
#define ORBITMQ_VERSION_NUMBER \
  ORBITMQ_MAKE_VERSION(ORBITMQ_VERSION_MAJOR, ORBITMQ_VERSION_MINOR, ORBITMQ_VERSION_PATCH)

namespace orbitmq {

// Return the version of the library that the process has loaded, in the formats of ORBITMQ_VERSION_STRING and
// ORBITMQ_VERSION_NUMBER. With the shared library, the patch version may differ from that of the headers. The
// string is null-terminated and valid for the life of the process. Thread-safe.
ORBITMQ_EXPORT std::string_view LibraryVersion() noexcept;
ORBITMQ_EXPORT int LibraryVersionNumber() noexcept;

}  // namespace orbitmq
