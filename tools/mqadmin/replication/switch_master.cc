// SPDX-License-Identifier: Apache-2.0
// The switchMaster command (an OrbitMQ extension): promotes another member of a replica group to master. The
// brokers must support changing their role at run time.

#include "tools/admin/actions/switch_master.h"

#include "common/base/strings.h"
#include "tools/admin/actions/master_switch.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kSwitchFormat[] = "%-24s %-10s %-30s %16s%n";
constexpr TableFormat kMembers = {"members", kSwitchFormat, kSwitchFormat, "#Address|#Id|#Role|#Log End"};

void ShowMemberChange(Session& session, const ProbedReplica& before, const ProbedReplica& now) {
  const auto change = [](const Cell& was, const Cell& is) {
    return Cell(was.text == is.text ? is.text : StrCat(was.text, " -> ", is.text),
                Json::Object({{"before", was.json}, {"after", is.json}}));
  };
  const auto known = [](const ProbedReplica& member, const Cell& cell) {
    return member.probe_status.ok() ? cell : Cell::Null();
  };
  session.out().Row(kMembers,
                    {now.address.ToString(), change(before.id, known(now, now.id)),
                     change(known(before, before.role), known(now, now.role)), known(now, now.log_end())});
}

void PrintRejoinCommand(Session& session, const PreparedSwitch& prepared) {
  const std::string& master_ha_address = prepared.members[prepared.plan.target].master_ha_address;
  std::string address = "ADDRESS";
  for (const ProbedReplica& member : prepared.members) {
    if (member.id == kMasterId) address = member.address.ToString();
  }
  std::vector<std::string> servers;
  for (const Endpoint& server : session.admin().options().name_servers) servers.push_back(server.ToString());
  const std::string command = StrCat("mqadmin switchMaster -n ", ShellWord(Join(servers, ";")), " -b ",
                                     ShellWord(prepared.broker), " --rejoin ", ShellWord(address));
  std::string text = "When the old master restarts, it serves no clients until you rejoin it as a slave";
  if (address == "ADDRESS") {
    StrAppend(text, " (ADDRESS is its listen address",
              master_ha_address.empty() ? "" : StrCat("; its replication address was ", master_ha_address),
              ")");
  }
  session.out().Field("rejoin", command, StrCat(text, ":\n  ", command));
}

Status PrintSwitchResult(Session& session, const SwitchResult& result) {
  if (!result.after.empty()) session.out().TableHeader(kMembers);
  for (size_t i = 0; i < result.after.size(); ++i)
    ShowMemberChange(session, result.before[i], result.after[i]);
  return result.status;
}

Status ConfirmRoleChanges(Session& session, std::string_view what) {
  if (Status confirmed = session.Confirm(what); !confirmed.ok()) return confirmed;
  // From here on, Ctrl-C must not abort the switch and leave the group without a master.
  (void)session.Interrupted();
  return {};
}

Status SwitchToSlave(Session& session) {
  const Arguments& args = session.args();
  const auto prepared =
      PrepareSwitch(session.cluster(), args.Text("brokerName"),
                    {.target = args.Text("target"), .role = args.Text("role"), .force = args.Has("force")});
  if (!prepared.ok()) return prepared.status();
  if (!prepared->plan.data_loss.empty()) session.ReportStep(StrCat("warning: ", prepared->plan.data_loss));
  if (Status confirmed = ConfirmRoleChanges(session, prepared->description); !confirmed.ok())
    return confirmed;
  const Status done = PrintSwitchResult(session, ApplySwitch(session.cluster(), *prepared));
  if (done.ok() && !prepared->plan.master && !session.dry_run()) PrintRejoinCommand(session, *prepared);
  return done;
}

Status RejoinOldMaster(Session& session) {
  const auto address = session.Address("rejoin");
  if (!address.ok()) return address.status();
  const auto prepared = PrepareRejoin(session.cluster(), session.args().Text("brokerName"), *address,
                                      session.args().Text("role"));
  if (!prepared.ok()) return prepared.status();
  if (Status confirmed = ConfirmRoleChanges(session, prepared->description); !confirmed.ok())
    return confirmed;
  return PrintSwitchResult(session, ApplyRejoin(session.cluster(), *prepared));
}

Status RunSwitchMaster(Session& session) {
  if (!session.args().Has("rejoin")) return SwitchToSlave(session);
  for (const char* option : {"target", "force"}) {
    if (session.args().Has(option)) return UsageError(StrCat("--rejoin cannot be combined with --", option));
  }
  return RejoinOldMaster(session);
}

constexpr CliOption kSwitchMaster[] = {
    {"b", "brokerName", ValueKind::kBroker, Need::kRequired, "replica group name"},
    {"t", "target", ValueKind::kText, Need::kOptional,
     "slave to promote, by brokerId or host:port (default: the slave with the longest log)"},
    {"", "role", ValueKind::kChoice, Need::kOptional,
     "role of the new master (default: the old master's role; if that master is down, SYNC_MASTER until "
     "--rejoin restores its role)",
     "ASYNC_MASTER|SYNC_MASTER"},
    {"", "force", ValueKind::kFlag, Need::kOptional,
     "switch even if the master is unreachable; messages that it has not replicated are lost"},
    {"", "rejoin", ValueKind::kAddress, Need::kOptional,
     "rejoin this former master as a slave; if it restarts after a switch, it serves no clients until then"}};

constexpr CommandSpec kSwitchMasterCommands[] = {
    {"switchMaster", "Replication", "Promote a slave to master, as a planned switch or after a crash",
     kSwitchMaster, "mqadmin switchMaster -b broker-a --dry-run", ServerRequirement::kNameServer,
     RunSwitchMaster},
};

}  // namespace

std::span<const CommandSpec> SwitchMasterCommands() { return kSwitchMasterCommands; }

}  // namespace orbitmq::tools
