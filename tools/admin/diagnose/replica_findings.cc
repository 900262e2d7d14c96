// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/replica_findings.h"

#include <algorithm>
#include <set>

#include "common/base/strings.h"
#include "tools/admin/diagnose/unsafe_settings.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

std::string ConfigOf(const BrokerSnapshot& broker, const std::string& key) {
  const auto at = broker.config.find(key);
  return at == broker.config.end() ? std::string() : std::string(Trim(at->second));
}

int64_t NumberOf(const BrokerSnapshot& broker, const std::string& key, int64_t fallback) {
  return ParseInt<int64_t>(ConfigOf(broker, key)).value_or(fallback);
}

bool ClaimsMaster(const BrokerSnapshot& broker) {
  if (HasController(broker)) return broker.replication && broker.replication->master;
  const std::string role = ConfigOf(broker, "brokerRole");
  return role == "SYNC_MASTER" || role == "ASYNC_MASTER";
}

// Checks that the server at this address is the registered broker.
void ExamineIdentity(const BrokerSnapshot& broker, FindingList& findings) {
  const std::string name = ConfigOf(broker, "brokerName");
  if (!name.empty() && name != broker.name) {
    findings.push_back({Severity::kError, LocationOf(broker),
                        StrCat("the broker at this address is named ", Printable(name)),
                        "give each broker a unique address and port (brokerIP1, listenPort)"});
    return;
  }
  // The controllers assign the id, regardless of the configuration.
  if (HasController(broker)) return;
  const auto id = ParseInt<int64_t>(ConfigOf(broker, "brokerId"));
  if (!id || *id == static_cast<int64_t>(broker.id)) return;
  findings.push_back(
      {Severity::kError, LocationOf(broker),
       StrCat("registered with id ", broker.id, ", but its brokerId is ", *id),
       "check again in a minute; if this persists, restart the broker, and ensure that each member "
       "of the replica group has a unique brokerId"});
}

void ExamineMasters(std::span<const BrokerSnapshot* const> replicas, FindingList& findings) {
  std::vector<std::string> masters;
  for (const BrokerSnapshot* broker : replicas) {
    if (broker->probe_status.ok() && ClaimsMaster(*broker)) masters.push_back(broker->address);
  }
  if (masters.size() < 2) return;
  findings.push_back(
      {Severity::kError, replicas.front()->name,
       StrCat(masters.size(), " brokers claim to be the master: ", Join(masters, ", ")),
       HasController(replicas)
           ? "check again in 10 s; if this persists, ensure that all of them have "
             "enableControllerMode=true and can reach the same controllers"
           : "set brokerRole=SLAVE and a brokerId above 0 on all but one of them; messages that "
             "exist only on the demoted brokers will be lost"});
}

// A master that has stepped down is no longer in any route, so only the current master can report it.
void ExamineSplitBrain(const BrokerSnapshot& master, FindingList& findings) {
  if (!master.replication || !master.replication->master || !master.replication->other_master) return;
  const std::string other = Printable(*master.replication->other_master);
  if (master.replication->other_master_never_led.value_or(false)) {
    findings.push_back(
        {Severity::kError, LocationOf(master),
         StrCat("another broker, ", other, ", was started as the master of ", master.name,
                ", and would take over if this one stopped"),
         StrCat("stop it or change its brokerName; if it should be a slave: mqadmin switchMaster -b ",
                ShellWord(master.name), " --rejoin ", ShellWord(other))});
    return;
  }
  findings.push_back(
      {Severity::kWarning, LocationOf(master),
       StrCat(
           "split brain: another master of ", master.name, ", ", other,
           ", stopped serving when it detected this one; messages that exist only there cannot be consumed"),
       StrCat("back up its store if you need those messages, then rejoin it as a slave: mqadmin switchMaster "
              "-b ",
              ShellWord(master.name), " --rejoin ", ShellWord(other))});
}

void ExamineIsolation(const BrokerSnapshot& broker, FindingList& findings) {
  if (!broker.runtime.contains("haIsolated")) return;
  findings.push_back(
      {Severity::kError, LocationOf(broker),
       "isolated: it is out of touch with its replica group, and rejects clients",
       "start the controllers or the other replicas, free space if the elected master's disk is full, or "
       "repair the network; it then resumes by itself"});
}

// Reports a slave that truncated its log, or that has diverged from its master.
void ExamineLog(const BrokerSnapshot& broker, FindingList& findings) {
  constexpr std::string_view kTruncatedTailPrefix = "haTailBackup_";
  for (const auto& [key, directory] : broker.runtime) {
    if (!key.starts_with(kTruncatedTailPrefix)) continue;
    const std::string from = Printable(key.substr(kTruncatedTailPrefix.size()));
    findings.push_back(
        {Severity::kWarning, LocationOf(broker),
         StrCat("the log was truncated at offset ", from,
                ", where it was torn or differed from the master's log; a copy is in ", Printable(directory)),
         StrCat("to search the copy for missing messages, run on that host: mqstore dump ",
                ShellWord(directory), " --from-offset ", from, " --text; then delete the directory")});
  }
  const auto state = broker.runtime.find("haState");
  if (state == broker.runtime.end() || state->second != "diverged") return;
  const auto end = broker.runtime.find("commitLogMaxOffset");
  const std::string promote =
      HasController(broker)
          ? StrCat("set enableElectUncleanMaster=true on the controllers, then run mqadmin electMaster -bn ",
                   ShellWord(broker.name), " -b ", ShellWord(broker.address))
          : StrCat("stop the master, then run mqadmin switchMaster -b ", ShellWord(broker.name), " --force");
  findings.push_back(
      {Severity::kError, LocationOf(broker),
       "diverged: the slave's log has no record in common with the master's; the slave keeps its "
       "log and is not replicating",
       StrCat("decide which log to keep. To keep the slave's: ", promote,
              ". To keep the master's: mqadmin updateBrokerConfig -b ", ShellWord(broker.address),
              " -k discardedLogEnd -v ",
              end == broker.runtime.end() ? "(its commitLogMaxOffset)" : ShellWord(end->second))});
}

int64_t LogEndOf(const BrokerSnapshot& broker) {
  const auto end = broker.runtime.find("commitLogMaxOffset");
  return end == broker.runtime.end() ? 0 : ParseInt<int64_t>(Trim(end->second)).value_or(0);
}

// Detects a master that lost the tail of its log and is serving without it, because no slave holding those
// messages responded when it started.
void ExamineLostTail(const BrokerSnapshot& master, const BrokerSnapshot& slave, FindingList& findings) {
  const auto state = slave.runtime.find("haState");
  // A replicating slave can appear to be ahead simply because it was queried after the master.
  if (state == slave.runtime.end() || state->second != "comparing") return;
  const int64_t has = LogEndOf(slave);
  const int64_t end = LogEndOf(master);
  if (has <= end) return;
  findings.push_back(
      {Severity::kError, LocationOf(slave),
       StrCat("the slave's log ends at ", has, ", but the master's ends at ", end,
              ": messages that exist only on this slave cannot be consumed"),
       "check the master for an unmounted disk, then restart it: it recovers the missing records "
       "from the slave, or logs the decision that you need to make"});
}

void ExamineRequiredReplicas(const BrokerSnapshot& master, size_t brokers, FindingList& findings) {
  if (ConfigOf(master, "brokerRole") != "SYNC_MASTER") return;
  const auto registered = static_cast<int64_t>(brokers);
  const int64_t wanted = RequiredReplicas(master);
  const int64_t minimum = InSyncReplicasMin(master);
  if (wanted > registered && registered == 1) {
    const bool by_default = NumberOf(master, "inSyncReplicas", 1) == 0 && minimum == 1;
    findings.push_back(
        {Severity::kError, LocationOf(master),
         StrCat("a send needs ", wanted, " replicas, but the master has no slave: sends fail"),
         by_default ? StrCat("start the slave; if it is gone for good: mqadmin updateBrokerConfig -b ",
                             ShellWord(master.address), " -k totalReplicas -v 1")
                    : "start a slave, or lower inSyncReplicas and minInSyncReplicas"});
  } else if (registered == 1 && minimum == 1 && WrittenSettings(master).contains("brokerRole")) {
    findings.push_back({Severity::kWarning, LocationOf(master),
                        "this SYNC_MASTER has no slave: new messages have one copy",
                        "start a slave, or rejoin the former master (mqadmin switchMaster --rejoin); for a "
                        "single broker, delete the line brokerRole=SYNC_MASTER"});
  } else if (wanted > registered) {
    findings.push_back({Severity::kError, LocationOf(master),
                        StrCat("inSyncReplicas is ", wanted, ", but only ", registered,
                               " brokers are registered: no send succeeds"),
                        "start more slaves, or lower inSyncReplicas"});
  } else if (minimum > registered) {
    findings.push_back({Severity::kError, LocationOf(master),
                        StrCat("minInSyncReplicas is ", minimum, ", but only ", registered,
                               " brokers are registered: the master rejects sends"),
                        "start more slaves, or lower minInSyncReplicas"});
  }
}

void ExamineSettings(const BrokerSnapshot& master, const BrokerSnapshot& slave, FindingList& findings) {
  struct Setting {
    const char* key;
    const char* consequence;
  };
  constexpr Setting kEqual[] = {
      {"brokerClusterName", "the slave may belong to another cluster and have a copied brokerName"},
      {"mappedFileSizeCommitLog", "their segments do not align, and replication may stop"},
      {"messageDelayLevel",
       "delayed messages are delivered at different times while the slave is the acting master"}};
  for (const auto& [key, consequence] : kEqual) {
    const std::string own = ConfigOf(slave, key);
    const std::string masters = ConfigOf(master, key);
    if (own.empty() || masters.empty() || own == masters) continue;
    findings.push_back(
        {Severity::kWarning, LocationOf(slave),
         StrCat(key, " is ", Printable(own), " here and ", Printable(masters),
                " on the master: ", consequence),
         StrCat("set the same ", key, " in both configuration files and restart the brokers")});
  }
  constexpr char kMinimum[] = "minInSyncReplicas";
  if (const int64_t masters = InSyncReplicasMin(master);
      HasController(master) && NumberOf(slave, kMinimum, masters) != masters) {
    findings.push_back({Severity::kWarning, LocationOf(slave),
                        StrCat(kMinimum, " is ", InSyncReplicasMin(slave), " here and ", masters,
                               " on the master: the durability depends on which is elected"),
                        "if it was lowered in an emergency, restore it with mqadmin updateBrokerConfig"});
  }
  constexpr char kFlush[] = "flushDiskType";
  if (ConfigOf(master, kFlush) == "SYNC_FLUSH" && ConfigOf(slave, kFlush) == "ASYNC_FLUSH") {
    findings.push_back(
        {Severity::kWarning, LocationOf(slave),
         "flushDiskType is ASYNC_FLUSH here and SYNC_FLUSH on the master: sends are acknowledged "
         "before the slave has flushed them",
         "set flushDiskType=SYNC_FLUSH on the slave as well"});
  }
}

}  // namespace

std::string LocationOf(const BrokerSnapshot& broker) { return StrCat(broker.name, " ", broker.address); }

std::string LagText(const proto::HAConnectionRuntimeInfo& slave) {
  const std::string time = slave.lag_millis ? StrCat(" and ", *slave.lag_millis, " ms") : std::string();
  return StrCat(FormatByteCount(slave.diff), time);
}

bool HasController(const BrokerSnapshot& broker) { return InControllerMode(broker.config); }

bool HasController(std::span<const BrokerSnapshot* const> replicas) {
  return std::ranges::any_of(replicas, [](const BrokerSnapshot* replica) { return HasController(*replica); });
}

int64_t InSyncReplicasMin(const BrokerSnapshot& master) { return NumberOf(master, "minInSyncReplicas", 1); }

int64_t RequiredReplicas(const BrokerSnapshot& master) {
  if (ConfigOf(master, "enableAutoInSyncReplicas") == "true") return InSyncReplicasMin(master);
  // Apache's default is 1. OrbitMQ's is 0, which leaves the choice to the minimum or to the group's history.
  if (const int64_t wanted = NumberOf(master, "inSyncReplicas", 1); wanted != 0) return wanted;
  if (HasController(master)) return 2;
  if (WrittenSettings(master).contains("minInSyncReplicas")) return InSyncReplicasMin(master);
  return master.replication ? master.replication->in_sync_replicas_wanted.value_or(2) : 2;
}

void ExamineReplicas(std::span<const BrokerSnapshot* const> replicas, std::vector<Finding>& findings) {
  for (const BrokerSnapshot* broker : replicas) {
    if (!broker->probe_status.ok()) continue;
    ExamineIdentity(*broker, findings);
    ExamineIsolation(*broker, findings);
    ExamineLog(*broker, findings);
  }
  ExamineMasters(replicas, findings);
  const auto master = std::find_if(replicas.begin(), replicas.end(),
                                   [](const BrokerSnapshot* replica) { return replica->id == kMasterId; });
  if (master == replicas.end() || !(*master)->probe_status.ok()) return;
  // Under a controller, a send waits for all in-sync replicas, whatever their number, and epochs determine
  // which master and which log tail are valid.
  const bool manual = !HasController(**master);
  if (manual) {
    ExamineSplitBrain(**master, findings);
    ExamineRequiredReplicas(**master, replicas.size(), findings);
  }
  for (const BrokerSnapshot* slave : replicas) {
    if (slave == *master || !slave->probe_status.ok()) continue;
    ExamineSettings(**master, *slave, findings);
    if (manual) ExamineLostTail(**master, *slave, findings);
  }
}

void ExamineNameConflicts(const ClusterSnapshot& snapshot, FindingList& findings) {
  std::set<std::string> reported;
  for (const NameServerSnapshot& server : snapshot.name_servers) {
    for (const proto::BrokerData& broker : server.name_conflicts) {
      if (broker.broker_addrs.empty()) continue;
      const std::string where =
          Printable(StrCat(broker.broker_name, " ", broker.broker_addrs.begin()->second));
      if (!reported.insert(where).second) continue;
      findings.push_back(
          {Severity::kError, where,
           StrCat("this broker of cluster ", Printable(broker.cluster), " cannot register with ",
                  server.address, ", because a broker of another cluster has its name"),
           "stop the broker that does not belong here, or change its brokerName or namesrvAddr; if that is "
           "the "
           "other one, then restart this one"});
    }
  }
}

}  // namespace orbitmq::tools
