// SPDX-License-Identifier: Apache-2.0
// Reads and writes the YAML file of mqadmin apply.
// Format: docs/operating/settings-file.md "The file".
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/file_system.h"
#include "tools/mqadmin/apply/fields.h"

namespace orbitmq::tools::apply {

// A topic, group, quota or user as the file declares it.
struct Declaration {
  Values values{};  // May include defaults.
  // What each replica group adds to `values`. Empty if all replica groups have the object.
  std::map<std::string, Values> replica_groups{};
  std::optional<std::string> password{};
  std::map<Path, int> lines{};  // Of each key, counted from 1. The empty path is the object's name.
};

struct SettingsFile {
  std::string path{};
  std::map<Kind, std::map<std::string, Declaration>> sections{};  // Only those that the file has.

  // Returns kFailedPrecondition, with the path and the line before `text`.
  Status ErrorAt(int line, std::string_view text) const;
};

// Also reads the passwords that the file refers to. Errors: kFailedPrecondition, which quotes no password.
Result<SettingsFile> ReadSettingsFile(FileSystem& files, const std::string& path);

// Sorts objects and fields by name. Writes no password.
std::string SettingsFileText(const SettingsFile& file);

}  // namespace orbitmq::tools::apply
