// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/config/config.h"
#include "common/config/config_file.h"
#include "common/env/file_system.h"

namespace orbitmq {

// An option that was changed at run time, and that will have a different value after a restart.
struct UnsavedOption {
  std::string key;
  std::string value;
  std::string restart_value;
  // "--set" or the environment variable that sets restart_value. Empty if the file or the default does.
  std::string overridden_by;
};

// Tracks which options of a server were changed at run time, to find the changes that a restart would undo.
// It reads the configuration file for every query instead of remembering whether a write succeeded, because
// an operator or a configuration management tool may edit the file later (decision 0026).
//
// Threads: one executor, which may block.
class OptionChanges final {
 public:
  // `overrides` are the entries from the environment and the command line, in that order.
  explicit OptionChanges(std::vector<ConfigEntry> overrides) : overrides_(std::move(overrides)) {}

  // Notes the keys of `entries` that are reloadable options in `tables`. Secrets are never reloadable.
  void Record(std::span<const OptionBinding> tables, std::span<const ConfigEntry> entries);
  void Forget(const std::string& key) { changed_.erase(key); }

  struct Query {
    OptionFiles paths;
    std::span<const OptionBinding> running;
    // The same tables in the same order, bound to default options, which FindUnsaved overwrites.
    std::span<const OptionBinding> restart;
    // Derives the defaults in `restart` that depend on other options, as startup does. May be null.
    std::function<void()> resolve_defaults{};
    // The file also has the options of other tables, so only the changed options can be validated.
    bool is_partial = false;
  };
  // Fails if an option was changed and the file is now unreadable or invalid.
  Result<std::vector<UnsavedOption>> FindUnsaved(FileSystem& files, const Query& query) const;

 private:
  std::vector<ConfigEntry> overrides_;
  std::set<std::string, std::less<>> changed_;
};

}  // namespace orbitmq
