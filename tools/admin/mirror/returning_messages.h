// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "common/env/async.h"
#include "common/message/message_codec.h"
#include "tools/admin/mirror/mirror_site.h"

namespace orbitmq::tools {

// Removes the copies that have been in the store of `target`, so that mirrors form no loop. It looks the
// originals up there instead of trusting a name, so a rebuilt or restored site gets back what it has lost.
// The arguments must outlive the coroutine.
Async<Done> DropReturningMessages(MirrorSite& target, const std::string& topic,
                                  std::vector<MessageView>& messages);

}  // namespace orbitmq::tools
