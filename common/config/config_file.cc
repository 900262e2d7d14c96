// SPDX-License-Identifier: Apache-2.0
#include "common/config/config_file.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "common/base/limits.h"
#include "common/base/strings.h"

namespace orbitmq {
namespace {

constexpr char kConfiguredSuffix[] = ".configured";

const OptionSpec* FindOptionSpec(std::span<const OptionBinding> tables, std::string_view key) {
  for (const OptionBinding& table : tables) {
    const auto spec = std::ranges::find(table.rows->options, key, &OptionSpec::name);
    if (spec != table.rows->options.end()) return &*spec;
  }
  return nullptr;
}

// Only these options may come from the data directory, so it can hold no secret and override no path.
bool IsReloadableOption(std::span<const OptionBinding> tables, std::string_view key) {
  const OptionSpec* spec = FindOptionSpec(tables, key);
  return spec != nullptr && spec->reload == Reload::kYes;
}

std::optional<std::string> LastValueOf(std::span<const ConfigEntry> entries, std::string_view key) {
  std::optional<std::string> value;
  for (const ConfigEntry& entry : entries) {
    if (entry.key == key) value = entry.value;
  }
  return value;
}

bool HasChangesFile(FileSystem& files, const OptionFiles& paths) {
  return files.Exists(paths.changes) || files.Exists(paths.changes + ".bak");
}

struct SavedOptions {
  std::vector<ConfigEntry> configured{};
  std::vector<ConfigEntry> in_force{};
  std::vector<std::string> superseded_keys{};
};

Result<SavedOptions> LoadSavedOptions(FileSystem& files, const OptionFiles& paths,
                                      std::span<const OptionBinding> tables) {
  auto text = ReadWholeFile(files, paths.config, limits::kConfigFileBytesMax);
  auto configured = text.ok() ? ParseProperties(*text, paths.config) : text.status();
  if (!configured.ok()) return configured.status();
  SavedOptions saved{.configured = *std::move(configured)};
  if (!HasChangesFile(files, paths)) return saved;
  text = ReadFileOrBackup(files, paths.changes, limits::kConfigFileBytesMax);
  const auto changes = text.ok() ? ParseProperties(*text, paths.changes) : text.status();
  if (!changes.ok()) return changes.status();
  for (const ConfigEntry& change : *changes) {
    if (!IsReloadableOption(tables, change.key)) continue;
    if (LastValueOf(saved.configured, change.key) == LastValueOf(*changes, change.key + kConfiguredSuffix)) {
      saved.in_force.push_back(change);
    } else {
      saved.superseded_keys.push_back(change.key);
    }
  }
  return saved;
}

Status WriteChangesFile(FileSystem& files, const std::string& path, const SavedOptions& saved) {
  std::string text =
      "# Options that were changed at run time. Each applies until it is edited in the configuration file.\n";
  for (const ConfigEntry& change : saved.in_force) {
    text += RenderSetting(change.key, change.value);
    if (const auto configured = LastValueOf(saved.configured, change.key))
      text += RenderSetting(change.key + kConfiguredSuffix, *configured);
  }
  Status status = CreateDirectoriesDurably(files, DirectoryOf(path));
  if (status.ok()) status = WriteFileAtomically(files, path, text);
  // Otherwise, an operator who deletes the file would bring its previous version back.
  if (status.ok()) (void)files.Remove(path + ".bak");
  return status;
}

Status UpdateChangesFile(FileSystem& files, const OptionFiles& paths, std::span<const OptionBinding> tables,
                         std::span<const ConfigEntry> entries) {
  auto saved = LoadSavedOptions(files, paths, tables);
  if (!saved.ok()) return saved.status();
  for (const ConfigEntry& entry : entries) {
    std::erase_if(saved->in_force, [&entry](const ConfigEntry& change) { return change.key == entry.key; });
    if (IsReloadableOption(tables, entry.key) && LastValueOf(saved->configured, entry.key) != entry.value)
      saved->in_force.push_back(entry);
  }
  return WriteChangesFile(files, paths.changes, *saved);
}

}  // namespace

Status WriteChangedOptions(FileSystem& files, const OptionFiles& paths, std::span<const OptionBinding> tables,
                           std::span<const ConfigEntry> entries) {
  const auto text = ReadFileOrBackup(files, paths.config, limits::kConfigFileBytesMax);
  if (!text.ok()) return text.status();
  std::vector<ConfigEntry> kept;
  for (const ConfigEntry& entry : entries) {
    if (FindOptionSpec(tables, entry.key) != nullptr) kept.push_back(entry);
  }
  const std::string edited = EditProperties(*text, kept);
  Status written = edited == *text ? Status::Ok() : WriteFileAtomically(files, paths.config, edited);
  // Even if the configuration file has the new value, an earlier change must stop overriding it.
  if (written.ok() ? !HasChangesFile(files, paths) : written.code() != StatusCode::kPermissionDenied)
    return written;
  written = UpdateChangesFile(files, paths, tables, kept);
  return written.ok() ? written : Status(StatusCode::kPermissionDenied, written.text());
}

Result<std::vector<ConfigEntry>> ReadSavedOptions(FileSystem& files, const OptionFiles& paths,
                                                  std::span<const OptionBinding> tables) {
  if (paths.config.empty()) return std::vector<ConfigEntry>();
  auto saved = LoadSavedOptions(files, paths, tables);
  if (!saved.ok()) return saved.status();
  saved->configured.insert(saved->configured.end(), saved->in_force.begin(), saved->in_force.end());
  return std::move(saved->configured);
}

Status RestoreChangedOptions(Env& env, const OptionFiles& paths, std::span<const OptionBinding> tables,
                             std::span<const ConfigEntry> overrides) {
  if (paths.config.empty() || !HasChangesFile(env.files(), paths)) return {};
  auto saved = LoadSavedOptions(env.files(), paths, tables);
  if (!saved.ok()) return saved.status();
  if (!saved->superseded_keys.empty()) {
    env.log().Info("discarding run-time changes of options that were then edited in the configuration file",
                   {{"keys", Join(saved->superseded_keys, ",")}});
    // They would return if the edit were undone. A full disk must not prevent the start, however.
    if (Status written = WriteChangesFile(env.files(), paths.changes, *saved); !written.ok())
      env.log().Warn("cannot update the saved run-time changes", {{"error", written.text()}});
  }
  std::erase_if(saved->in_force, [overrides](const ConfigEntry& change) {
    return LastValueOf(overrides, change.key).has_value();
  });
  for (const ConfigEntry& change : saved->in_force) {
    env.log().Info("restoring an option that was changed at run time",
                   {{"option", change.key}, {"value", change.value}, {"file", paths.changes}});
  }
  return ApplyConfig(tables, saved->in_force, ApplyMode::kStart).status();
}

}  // namespace orbitmq
