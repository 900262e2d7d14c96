// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "common/config/option_changes.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::net {

// The response to GET_UNSAVED_CONFIG, which every server handles. Blocks to read the configuration file.
Response UnsavedConfigResponse(FileSystem& files, const OptionChanges& changes,
                               const OptionChanges::Query& query);

}  // namespace orbitmq::net
