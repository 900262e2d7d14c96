// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/metadata/user_table.h"
#include "broker/standby/table_fetch.h"

namespace orbitmq::broker {

// The step of a TableFetch that copies another broker's users if they are newer. It does nothing if the
// other broker has no user table or is Apache's. `users` must be enabled and, like `log`, outlive the fetch.
TableFetch::Table FetchUsers(Logger& log, UserTable& users);

}  // namespace orbitmq::broker
