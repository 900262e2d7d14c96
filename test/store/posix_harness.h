// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>

#include "common/env/real_file_system.h"
#include "test/common/temp_directory.h"
#include "test/store/files_override_env.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {

// A StoreHarness that uses the real file system.
class PosixHarness final : public StoreHarness {
 public:
  explicit PosixHarness(uint64_t seed)
      : StoreHarness(seed), posix_(NewRealFileSystem()), wrapped_env_(env_, *posix_) {
    options.root = directory_.path() + "/store";
    options.disk_ratio_base_bytes = int64_t{1} << 30;  // The disk may be large and nearly full.
  }
  ~PosixHarness() override { Destroy(); }
  Env& env() override { return wrapped_env_; }

 private:
  TempDirectory directory_;
  std::unique_ptr<FileSystem> posix_;
  FilesOverrideEnv wrapped_env_;
};

}  // namespace orbitmq::store
