// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/endpoint.h"
#include "common/process/flags.h"
#include "orbitmq/result.h"

namespace orbitmq::process {

// The description of --check-restart, which every server has.
inline constexpr char kCheckRestartHelp[] =
    "check whether this program could replace the running server with this process id, then exit";

// Makes this process see what a restart of the server `pid` would see: takes its flags, its working
// directory, the variables that configure it and, if this process is root's, its account. This process's own
// flags take precedence. Returns the addresses on which the server listens.
//
// Fails unless `pid` runs some release of `program`, listens, and may be inspected by this user. Call it
// after ReadFlags, before starting a thread.
Result<std::vector<Endpoint>> ImitateServer(const Program& program, int32_t pid);

}  // namespace orbitmq::process
