// SPDX-License-Identifier: Apache-2.0
// What the system knows about this process. Implemented once for POSIX and once for Windows (decision 0157).
#pragma once

#include <string_view>

#include "common/env/env.h"

struct ssl_ctx_st;

namespace orbitmq::net {

// The host name and the address are empty if the machine has none.
ProcessIdentity DetectProcessIdentity();

// Writes to the standard error stream without taking the locks of stdio, and ignores failures. It can block
// forever. Call it only in a task of RunDetached, whose thread discards the SIGPIPE of a broken pipe.
void WriteToStderr(std::string_view text);

// Makes `context` trust the certificate authorities that the system trusts.
void LoadSystemTrust(ssl_ctx_st* context);

}  // namespace orbitmq::net
