// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "tools/admin/client/admin_connection.h"
#include "tools/mqadmin/cli/arguments.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {

// Chooses the NameServers, the credentials and the TLS settings from the options, the environment and the
// contexts. The result has no NameServer if none of them names one.
Result<AdminConnection::Options> ChooseConnection(Env& env, const ProcessEnvironment& process,
                                                  const Arguments& arguments,
                                                  const std::function<void(std::string_view)>& warn);

// The connection of a second cluster, as if only --context had been given. It has the session's timeout.
Result<AdminConnection::Options> ConnectionOfContext(Session& session, const std::string& name);

}  // namespace orbitmq::tools
