// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/commands/registry.h"

#include <algorithm>

#include "common/base/strings.h"
#include "tools/mqadmin/commands/tables.h"

namespace orbitmq::tools {

const std::vector<const CommandSpec*>& AllCommands() {
  static const std::vector<const CommandSpec*> all = [] {
    std::vector<const CommandSpec*> joined;
    for (const auto& table :
         {TopicCommands(),         TopicChangeCommands(),   GroupCommands(),        GroupChangeCommands(),
          WhyCommands(),           MonitorCommands(),       OffsetCommands(),       ConnectionCommands(),
          BrokerCommands(),        ClusterCommands(),       DoctorCommands(),       HealthCommands(),
          LimitCommands(),         ReplicationCommands(),   SwitchMasterCommands(), ControllerCommands(),
          MessageCommands(),       PrintCommands(),         CompactionCommands(),   TransactionCommands(),
          TimerCommands(),         TraceCommands(),         SendCommands(),         ProduceCommands(),
          ConsumeCommands(),       BenchCommands(),         StatsCommands(),        TopCommands(),
          ExportCommands(),        ExportMetricsCommands(), NamesrvCommands(),      InitSecurityCommands(),
          RotateSecretsCommands(), UserCommands(),          AclCommands(),          ExplainAccessCommands(),
          ImportAclCommands(),     ReconcileCommands(),     RedeliveryCommands(),   DrainCommands(),
          ConsoleCommands(),       InitClusterCommands(),   FormatLevelCommands(),  ArchiveCommands(),
          LiteCommands(),          MetaCommands()}) {
      for (const CommandSpec& command : table) joined.push_back(&command);
    }
    // A category can span several tables, but its heading must appear only once.
    std::vector<std::string_view> categories;
    const auto rank = [&categories](const CommandSpec* command) {
      return std::find(categories.begin(), categories.end(), command->category) - categories.begin();
    };
    for (const CommandSpec* command : joined) {
      if (rank(command) == std::ssize(categories)) categories.push_back(command->category);
    }
    std::stable_sort(joined.begin(), joined.end(),
                     [&rank](const CommandSpec* a, const CommandSpec* b) { return rank(a) < rank(b); });
    return joined;
  }();
  return all;
}

const CommandSpec* FindCommand(std::string_view name) {
  for (const CommandSpec* command : AllCommands()) {
    if (EqualsIgnoreCase(command->name, name)) return command;
  }
  return nullptr;
}

const CommandSpec* NearestCommand(std::string_view name) {
  std::vector<std::string_view> names;
  for (const CommandSpec* command : AllCommands()) names.push_back(command->name);
  return FindCommand(NearestName(name, names));
}

}  // namespace orbitmq::tools
