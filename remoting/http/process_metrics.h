// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "common/env/file_system.h"

namespace orbitmq::net {

// Renders Prometheus's standard process_* metrics from /proc. Omits those that cannot be read, which in a
// simulation is all of them.
//
// Threads: a kMayBlock executor, because the time it takes grows with the number of open descriptors.
std::string ProcessMetrics(FileSystem& files);

}  // namespace orbitmq::net
