// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/unsaved_config_reply.h"

#include "remoting/protocol/bodies/cluster/unsaved_config.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::net {

Response UnsavedConfigResponse(FileSystem& files, const OptionChanges& changes,
                               const OptionChanges::Query& query) {
  proto::UnsavedConfig body{.file = query.paths.config};
  const auto unsaved = changes.FindUnsaved(files, query);
  if (unsaved.ok()) {
    for (const UnsavedOption& option : *unsaved) {
      body.settings.push_back({.key = option.key,
                               .overridden_by = option.overridden_by,
                               .restart_value = option.restart_value,
                               .value = option.value});
    }
  } else {
    body.file_error = unsaved.status().text();
  }
  return BodyResponse(proto::EncodeBody(body));
}

}  // namespace orbitmq::net
