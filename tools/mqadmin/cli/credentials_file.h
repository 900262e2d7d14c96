// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "common/env/file_system.h"
#include "orbitmq/client_options.h"
#include "orbitmq/result.h"

namespace orbitmq::tools {

// Reads a properties file with the keys access_key, secret_key and, optionally, security_token. Each key may
// have the prefix "credentials.", as in the SDK's option files. Returns kFailedPrecondition if the file is
// unreadable or invalid; the error quotes nothing from the file.
Result<ClientCredentials> ReadCredentialsFile(FileSystem& files, const std::string& path);

}  // namespace orbitmq::tools
