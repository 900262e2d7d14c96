// SPDX-License-Identifier: Apache-2.0
// Formats and prints messages like Apache's mqadmin.
#pragma once

#include <cstdint>
#include <string>

#include "tools/admin/query/messages/message_view.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {

// Formats a message like Apache's MessageExt.toString, either as pulled by a client or as a record decoded
// without its body. In the latter form some values are null.
enum class TextForm : uint8_t { kPulled, kRecord };
std::string MessageText(const ShownMessage& message, TextForm form = TextForm::kPulled);
// The body is in the member `body`, or in `bodyBase64` if it is not valid UTF-8. MessageOfDumpLine reads the
// result.
Json MessageJson(const ShownMessage& message);

// Prints a message in the format of queryMsgById, followed by its consumption status in each group.
struct ShowOptions {
  bool offset_id = true;   // Begin with the line OffsetID.
  bool body_text = false;  // End with the line Message Body.
  bool body_file = true;   // Write the body to a file and print the path, as Apache's mqadmin does.
  int copy = 0;            // Suffix for the body file when several messages share an id; 0 for the first.
};
Status ShowMessage(Session& session, const ShownMessage& message, const ShowOptions& options);

}  // namespace orbitmq::tools
