// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>
#include <vector>

#include "tools/admin/query/groups/lite_view.h"
#include "tools/mqadmin/text/output.h"

namespace orbitmq::tools {

// For text mode only. Prints nothing for an empty list.
void PrintLaggingLiteTopics(Output& out, std::string_view title, const std::vector<LaggingLiteTopic>& topics);

}  // namespace orbitmq::tools
