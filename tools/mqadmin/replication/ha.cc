// SPDX-License-Identifier: Apache-2.0
// Commands that inspect and adjust replication.
#include "common/base/strings.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "tools/admin/diagnose/replica_findings.h"
#include "tools/admin/text/java_format.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr char kSlaveFormat[] = "%-32s  %-16s %16s %16s %16s %16s%n";
constexpr TableFormat kSlaves = {
    "slaves", kSlaveFormat, kSlaveFormat,
    "#SlaveAddr|#SlaveAckOffset|#Diff|#TransferSpeed(KB/s)=transferKbPerSecond|#Status|#TransferFromWhere"};

// Apache's mqadmin does not print this line, so it is omitted when a script may be parsing the output.
void PrintEpoch(Session& session, const proto::HARuntimeInfo& status) {
  if (status.epoch && !session.out().for_scripts()) session.out().Line(StrCat("#Epoch\t", *status.epoch));
}

void PrintMaster(Session& session, const Endpoint& broker, const proto::HARuntimeInfo& status) {
  session.out().Text(StrCat("\n#MasterAddr\t", broker.ToString(), "\n#MasterCommitLogMaxOffset\t",
                            status.master_commit_log_max_offset, "\n#SlaveNum\t",
                            status.ha_connection_info.size(), "\n#InSyncSlaveNum\t",
                            status.in_sync_slave_nums, "\n"));
  PrintEpoch(session, status);
  session.out().TableHeader(kSlaves);
  for (const proto::HAConnectionRuntimeInfo& slave : status.ha_connection_info) {
    session.out().Row(kSlaves,
                      {slave.addr, slave.slave_ack_offset, slave.diff,
                       Cell::Fixed(static_cast<double>(slave.transferred_byte_in_second) / 1024.0, 2),
                       slave.in_sync ? "OK" : "Fall Behind", slave.transfer_from_where});
  }
  // #Status and #InSyncSlaveNum only check haMaxGapNotInSync, which allows a slave to be far behind.
  for (const proto::HAConnectionRuntimeInfo& slave : status.ha_connection_info) {
    if (proto::CaughtUp(slave)) continue;
    session.Warn(StrCat("slave ", slave.addr, " has not caught up: ", LagText(slave), " behind"));
  }
}

void PrintSlave(Session& session, const proto::HAClientRuntimeInfo& status) {
  session.out().Text(StrCat("\n#MasterAddr\t", status.master_addr.value_or("null"), "\n#CommitLogMaxOffset\t",
                            status.max_offset, "\n#TransferSpeed(KB/s)\t",
                            JavaFixed(static_cast<double>(status.transferred_byte_in_second) / 1024.0, 2),
                            "\n#LastReadTime\t", HumanMillis(status.last_read_timestamp),
                            "\n#LastWriteTime\t", HumanMillis(status.last_write_timestamp),
                            "\n#MasterFlushOffset\t", status.master_flush_offset, "\n"));
}

Status ShowOnce(Session& session) {
  const auto brokers = session.Targets("brokerAddr", "clusterName");
  if (!brokers.ok()) return brokers.status();
  const auto all = session.admin().CallAll(&net::AdminStub::GetHaStatus, *brokers);
  Status failure;
  for (size_t i = 0; i < brokers->size(); ++i) {
    if (!all[i].ok()) {
      if (!failure.ok()) session.Warn(all[i].status());
      if (failure.ok()) failure = all[i].status();
      continue;
    }
    if (session.out().json()) {
      session.out().JsonField((*brokers)[i].ToString(), Json::OfBody(*all[i]));
    } else if (all[i]->master) {
      PrintMaster(session, (*brokers)[i], *all[i]);
    } else {
      PrintSlave(session, all[i]->ha_client_runtime_info);
      PrintEpoch(session, *all[i]);
    }
  }
  return failure;
}

Status RunHaStatus(Session& session) { return session.Repeat(ShowOnce); }

Status RunResetMasterFlushOffset(Session& session) {
  const auto broker = session.Address("brokerAddr");
  if (!broker.ok()) return broker.status();
  const int64_t offset = session.args().Number("offset", 0);
  const std::string what = StrCat("set the master flush offset to ", offset);
  if (Status confirmed = session.Confirm(what); !confirmed.ok()) return confirmed;
  const auto reset = session.Change(what, &net::AdminStub::ResetMasterFlushOffset, *broker, offset);
  if (!reset.ok()) return reset.status();
  session.ReportSuccess(StrCat("reset master flush offset to ", offset, " success"));
  return {};
}

constexpr CliOption kHaStatus[] = {
    {"c", "clusterName", ValueKind::kCluster, Need::kAnyOf, "target all masters of this cluster"},
    {"b", "brokerAddr", ValueKind::kAddress, Need::kAnyOf,
     "address of the target broker, a master or a slave"},
    {"i", "interval", ValueKind::kSeconds, Need::kOptional, "repeat at this interval, in seconds"}};
constexpr CliOption kResetMasterFlushOffset[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kRequired, "slave address"},
    {"o", "offset", ValueKind::kLong, Need::kRequired, "commit log offset in bytes"}};

constexpr CommandSpec kReplicationCommands[] = {
    {"haStatus", "Replication", "Show the replication progress of slaves", kHaStatus,
     "mqadmin haStatus -c DefaultCluster", ServerRequirement::kNameServerOptional, RunHaStatus},
    {"resetMasterFlushOffset", "Replication", "Reset the master flush offset recorded by a slave",
     kResetMasterFlushOffset, "mqadmin resetMasterFlushOffset -b 10.0.0.2:10911 -o 0",
     ServerRequirement::kNameServerOptional, RunResetMasterFlushOffset},
};

}  // namespace

std::span<const CommandSpec> ReplicationCommands() { return kReplicationCommands; }

}  // namespace orbitmq::tools
