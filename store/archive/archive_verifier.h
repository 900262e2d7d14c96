// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "store/archive/catalog_writer.h"

namespace orbitmq::store {

// One step of Archive::Verify. It bypasses the caches. Threads: the context's executor.
Async<ArchiveVerification> VerifyArchive(const ArchiveContext& context, std::string cursor,
                                         VerifyDepth depth);

}  // namespace orbitmq::store
