// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/text/input_file.h"

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {

Result<InputFile> OpenInputFile(const std::string& path) {
  auto stream = std::make_unique<std::ifstream>(path, std::ios::binary);
  if (!stream->is_open()) {
    const std::string cause = std::generic_category().message(errno);
    return Status(StatusCode::kIoError, StrCat("cannot open '", Printable(path), "': ", cause));
  }
  std::error_code not_regular;
  const auto bytes = static_cast<int64_t>(std::filesystem::file_size(path, not_regular));
  return InputFile{std::move(stream), not_regular ? 0 : bytes};
}

}  // namespace orbitmq::tools
