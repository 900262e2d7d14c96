// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>

#include "common/env/env.h"
#include "common/env/real_file_system.h"
#include "remoting/transport/system/process.h"

namespace orbitmq::net {

// Env for production: the system's clocks and random numbers, one thread per executor (with an event loop for
// kIo), files, TCP. `log` must outlive it. It changes no signal handlers; writes to sockets use
// MSG_NOSIGNAL instead.
std::unique_ptr<Env> NewRealEnv(Logger& log, LinkRules links = {});

// Runs the task on a new detached thread. Use it to destroy something that the caller is running on, such as
// its own executor. Fails with kResourceExhausted, destroying the task, if the thread cannot be started.
Status RunDetached(const char* thread_name, Task task);

// Closes a child process's copies of the sockets of `loop`; call it right after fork(). Otherwise peers would
// consider the parent alive for as long as the child runs. `loop` must be of kind kIo and must have been
// paused during fork().
void ReleaseInheritedSockets(Executor& loop);

}  // namespace orbitmq::net
