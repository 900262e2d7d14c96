// SPDX-License-Identifier: Apache-2.0
#pragma once

namespace orbitmq::process {

// Linux reports a read error in a mapped file as SIGBUS. After this call, the process then prints the file's
// name to stderr and exits with kExitFailed. `program` must stay valid.
void ReportMappingFaults(const char* program);

}  // namespace orbitmq::process
