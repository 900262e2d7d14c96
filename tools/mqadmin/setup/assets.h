// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>
#include <string_view>

namespace orbitmq::tools::setup {

struct Asset {
  std::string_view name;
  std::string_view content;
};

// The files of distribution/cluster, and the alert rules. cmake/embed_files.py generates the definition.
std::span<const Asset> Assets();

}  // namespace orbitmq::tools::setup
