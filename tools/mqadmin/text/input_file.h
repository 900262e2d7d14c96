// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <istream>
#include <memory>
#include <string>

#include "orbitmq/result.h"

namespace orbitmq::tools {

// A file that stands in for standard input. Unlike those of Env, it may be a pipe, as in <(zcat dump.gz).
struct InputFile {
  std::unique_ptr<std::istream> stream{};
  int64_t bytes = 0;  // 0 if the size is unknown.
};
Result<InputFile> OpenInputFile(const std::string& path);

}  // namespace orbitmq::tools
