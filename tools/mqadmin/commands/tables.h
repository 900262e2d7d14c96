// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>

#include "tools/mqadmin/cli/command_table.h"

namespace orbitmq::tools {

// The command tables that AllCommands combines, one per source file that defines commands.
std::span<const CommandSpec> AclCommands();
std::span<const CommandSpec> ApplyCommands();
std::span<const CommandSpec> BenchCommands();
std::span<const CommandSpec> BrokerCommands();
std::span<const CommandSpec> ClusterCommands();
std::span<const CommandSpec> ConnectionCommands();
std::span<const CommandSpec> ConsoleCommands();
std::span<const CommandSpec> ConsumeCommands();
std::span<const CommandSpec> CompactionCommands();
std::span<const CommandSpec> ControllerCommands();
std::span<const CommandSpec> DoctorCommands();
std::span<const CommandSpec> DrainCommands();
std::span<const CommandSpec> ReconcileCommands();
std::span<const CommandSpec> ExplainAccessCommands();
std::span<const CommandSpec> ExportCommands();
std::span<const CommandSpec> ExportMetricsCommands();
std::span<const CommandSpec> FormatLevelCommands();
std::span<const CommandSpec> ArchiveCommands();
std::span<const CommandSpec> GroupChangeCommands();
std::span<const CommandSpec> GroupCommands();
std::span<const CommandSpec> HealthCommands();
std::span<const CommandSpec> ImportAclCommands();
std::span<const CommandSpec> InitClusterCommands();
std::span<const CommandSpec> InitSecurityCommands();
std::span<const CommandSpec> RotateSecretsCommands();
std::span<const CommandSpec> LimitCommands();
std::span<const CommandSpec> MessageCommands();
std::span<const CommandSpec> MirrorCommands();
std::span<const CommandSpec> MonitorCommands();
std::span<const CommandSpec> NamesrvCommands();
std::span<const CommandSpec> OffsetCommands();
std::span<const CommandSpec> MetaCommands();
std::span<const CommandSpec> PrintCommands();
std::span<const CommandSpec> ProduceCommands();
std::span<const CommandSpec> RedeliveryCommands();
std::span<const CommandSpec> ReplicationCommands();
std::span<const CommandSpec> SendCommands();
std::span<const CommandSpec> StatsCommands();
std::span<const CommandSpec> SwitchMasterCommands();
std::span<const CommandSpec> TimerCommands();
std::span<const CommandSpec> TopCommands();
std::span<const CommandSpec> TopicChangeCommands();
std::span<const CommandSpec> TopicCommands();
std::span<const CommandSpec> TraceCommands();
std::span<const CommandSpec> TransactionCommands();
std::span<const CommandSpec> UserCommands();
std::span<const CommandSpec> LiteCommands();
std::span<const CommandSpec> WhyCommands();

}  // namespace orbitmq::tools
