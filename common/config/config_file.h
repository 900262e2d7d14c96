// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>
#include <string>
#include <vector>

#include "common/config/config.h"
#include "common/env/env.h"
#include "common/env/file_system.h"

namespace orbitmq {

// Where a server keeps the options that were changed at run time (decision 0026). All functions
// below block.
//
// `changes` is a properties file. Beside each KEY, it has KEY.configured with the value that `config` had at
// the time of the change, if any. The change is in force for as long as `config` still has that value.
struct OptionFiles {
  std::string config;   // The file given with -c; empty if there is none.
  std::string changes;  // In the data directory; used if the server may not replace `config`.
};

// Persists the `entries` whose keys are in `tables`. In `config`, their lines are updated or appended and the
// rest is preserved; the file is replaced atomically, and the old version is kept with the suffix .bak.
// Returns kPermissionDenied if `changes` had to be written and could not be, for whatever reason. The caller
// should then apply the entries until the next restart, because they may be the remedy for a full disk.
Status WriteChangedOptions(FileSystem& files, const OptionFiles& paths, std::span<const OptionBinding> tables,
                           std::span<const ConfigEntry> entries);

// Returns the entries of `config`, followed by the changes in force. Errors name the file.
Result<std::vector<ConfigEntry>> ReadSavedOptions(FileSystem& files, const OptionFiles& paths,
                                                  std::span<const OptionBinding> tables);

// At startup, applies and logs the changes in force, except for the keys in `overrides`, and deletes those
// that an edit of `config` has superseded. Fails if a file is unreadable or invalid.
Status RestoreChangedOptions(Env& env, const OptionFiles& paths, std::span<const OptionBinding> tables,
                             std::span<const ConfigEntry> overrides);

}  // namespace orbitmq
