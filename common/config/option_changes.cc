// SPDX-License-Identifier: Apache-2.0
#include "common/config/option_changes.h"

#include <algorithm>

namespace orbitmq {

void OptionChanges::Record(std::span<const OptionBinding> tables, std::span<const ConfigEntry> entries) {
  for (const OptionBinding& table : tables) {
    for (const OptionSpec& spec : table.rows->options) {
      const auto sets_option = [&spec](const ConfigEntry& entry) { return entry.key == spec.name; };
      if (spec.reload == Reload::kYes && std::ranges::any_of(entries, sets_option))
        changed_.emplace(spec.name);
    }
  }
}

Result<std::vector<UnsavedOption>> OptionChanges::FindUnsaved(FileSystem& files, const Query& query) const {
  std::vector<UnsavedOption> unsaved;
  if (changed_.empty()) return unsaved;
  auto entries = ReadSavedOptions(files, query.paths, query.restart);
  if (!entries.ok()) return entries.status();
  entries->insert(entries->end(), overrides_.begin(), overrides_.end());
  if (query.is_partial)
    std::erase_if(*entries, [this](const ConfigEntry& entry) { return !changed_.contains(entry.key); });
  if (Status applied = ApplyConfig(query.restart, *entries, ApplyMode::kStart).status(); !applied.ok()) {
    return applied;
  }
  if (query.resolve_defaults) query.resolve_defaults();
  for (size_t i = 0; i < query.running.size(); ++i) {
    for (const OptionSpec& spec : query.running[i].rows->options) {
      if (!changed_.contains(spec.name)) continue;
      UnsavedOption option{.key = std::string(spec.name),
                           .value = RenderOption(spec, query.running[i].object),
                           .restart_value = RenderOption(spec, query.restart[i].object),
                           .overridden_by = {}};
      if (option.value == option.restart_value) continue;
      for (const ConfigEntry& entry : overrides_) {
        if (entry.key == spec.name) option.overridden_by = entry.origin;
      }
      unsaved.push_back(std::move(option));
    }
  }
  return unsaved;
}

}  // namespace orbitmq
