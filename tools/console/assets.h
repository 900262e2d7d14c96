// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>
#include <string_view>

namespace orbitmq::tools::console {

struct Asset {
  std::string_view name;  // Such as "pages/topics.js".
  std::string_view content;
};

// The files of tools/console/web, and Chart.js. cmake/embed_files.py generates the definition.
std::span<const Asset> Assets();

}  // namespace orbitmq::tools::console
