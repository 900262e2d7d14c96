// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/cluster_findings.h"

#include <algorithm>
#include <cstdlib>

#include "common/base/limits.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/diagnose/access_findings.h"
#include "tools/admin/diagnose/controller_findings.h"
#include "tools/admin/diagnose/limit_findings.h"
#include "tools/admin/diagnose/replica_findings.h"
#include "tools/admin/diagnose/replica_health.h"
#include "tools/admin/diagnose/retention_findings.h"
#include "tools/admin/diagnose/secret_findings.h"
#include "tools/admin/diagnose/server_versions.h"
#include "tools/admin/diagnose/timer_findings.h"
#include "tools/admin/diagnose/unsafe_settings.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kClockMillisMax = 5000;
constexpr double kDiskError = 0.90;  // Above this, Apache and OrbitMQ brokers reject messages.

using Table = std::map<std::string, std::string>;

void Error(FindingList& findings, std::string where, std::string what, std::string remedy) {
  findings.push_back({Severity::kError, std::move(where), std::move(what), std::move(remedy)});
}
void Warning(FindingList& findings, std::string where, std::string what, std::string remedy) {
  findings.push_back({Severity::kWarning, std::move(where), std::move(what), std::move(remedy)});
}

std::string ValueOf(const Table& table, const std::string& key) {
  const auto at = table.find(key);
  return at == table.end() ? std::string() : at->second;
}

// Returns true if this setting is expected to differ between servers.
bool IsPerServerSetting(std::string_view key) {
  // These are not options but reports, such as the certificates, which have checks of their own.
  if (key.starts_with("orbitmq")) return true;
  const std::string name = AsciiLower(key);
  for (const std::string_view part : {"path", "port", "home", "address", "dir", "file", "selfid"}) {
    if (name.find(part) != std::string::npos) return true;
  }
  return false;
}

void ExamineNameServers(const ClusterSnapshot& snapshot, FindingList& findings) {
  const NameServerSnapshot* first = nullptr;
  for (const NameServerSnapshot& server : snapshot.name_servers) {
    if (server.probe_status.code() == StatusCode::kPermissionDenied) {
      Error(findings, server.address,
            StrCat("not checked, because access is denied: ", server.probe_status.text()),
            "use the credentials of a super user that the NameServer knows, or the recovery account");
      continue;
    }
    if (!server.probe_status.ok()) {
      Error(findings, server.address, StrCat("NameServer is not responding: ", server.probe_status.text()),
            "start the NameServer, or remove its address from the client and broker configurations");
      continue;
    }
    if (first == nullptr) {
      first = &server;
      continue;
    }
    std::set<std::string> different;
    for (const auto& [from, other] : {std::pair{first, &server}, std::pair{&server, first}}) {
      for (const auto& [key, address] : from->brokers) {
        const auto at = other->brokers.find(key);
        if (at == other->brokers.end() || at->second != address) {
          different.insert(StrCat(key.first, ":", key.second));
        }
      }
    }
    if (!different.empty()) {
      Error(findings, server.address,
            StrCat("broker list differs from that of ", first->address, ": ",
                   Join(std::vector<std::string>(different.begin(), different.end()), ", ")),
            "list all NameServers in every broker's namesrvAddr, and check for a network partition");
    }
    for (const auto& [key, value] : first->config) {
      const auto at = server.config.find(key);
      if (at == server.config.end() || at->second == value || IsPerServerSetting(key)) continue;
      Warning(
          findings, server.address,
          StrCat(key, " is ", Printable(at->second), " here and ", Printable(value), " at ", first->address),
          StrCat("set the same value on all NameServers: mqadmin updateNamesrvConfig -k ", ShellWord(key),
                 " -v VALUE"));
    }
  }
}

bool DeletesByForce(const BrokerSnapshot& broker) {
  return Trim(ValueOf(broker.config, "cleanFileForciblyEnable")) != "false";
}

std::string_view WaysToGainSpace(const BrokerSnapshot& broker) {
  if (UploadsAreOverdue(broker))
    return "restore the uploads to tiered storage (see mqadmin archive), or add disk space";
  if (!DeletesByForce(broker)) {
    return "free or add disk space, or lower fileReservedTime and any longer reserve.time (mqadmin "
           "topicRetention); segments with pending messages, such as "
           "timers, stay until there is space for two more segments and a slave's replication lag";
  }
  return "free disk space, lower fileReservedTime, or move the store to a larger disk";
}

std::string DiskSpaceRemedy(const BrokerSnapshot& broker) {
  const std::string topics = ValueOf(broker.runtime, "mostWrittenTopics");
  if (topics.empty()) return std::string(WaysToGainSpace(broker));
  return StrCat(WaysToGainSpace(broker),
                ". The topics written most in the last day, since the broker started, are ",
                Printable(topics, 1024), "; a user's send quota also limits retries and dead letters");
}

// A resource shortage clears once the resource is available again; other failures require a restart.
std::string RemedyOf(const BrokerSnapshot& broker, Reason reason) {
  switch (reason) {
    case Reason::kDiskFull:
      return DiskSpaceRemedy(broker);
    case Reason::kNoFileDescriptors:
      return "raise the broker's open file limit (LimitNOFILE in the service unit, or ulimit -n) and restart "
             "it, or close unneeded connections";
    case Reason::kNoMemory:
      return "allocate more memory to the host or container, or stop other processes that use it";
    default:
      break;
  }
  return "check the broker log and the kernel log (dmesg) for disk errors, repair the disk, and restart the "
         "broker";
}

void ExamineDisk(const BrokerSnapshot& broker, FindingList& findings) {
  double fullest = 0;
  for (const char* key : {"commitLogDiskRatio", "consumeQueueDiskRatio"}) {
    fullest = std::max(fullest, ParseDouble(Trim(ValueOf(broker.runtime, key))).value_or(0));
  }
  // Only a broker that goes by free bytes reports this.
  const double limited = ParseDouble(ValueOf(broker.runtime, "diskLimitedRatio")).value_or(fullest);
  if (const std::string failure = ValueOf(broker.runtime, "storeReadFailure"); !failure.empty()) {
    Error(findings, LocationOf(broker), Printable(failure, 512),
          "check the disk, and follow the manual's runbook for the alert OrbitMQMessageUnreadable");
  }
  const std::string remedy = DiskSpaceRemedy(broker);
  if (ValueOf(broker.runtime, "storeWritable") == "false") {
    const std::string rejection = ValueOf(broker.runtime, "storeWriteRejection");
    Error(findings, LocationOf(broker), StrCat("rejecting writes: ", Printable(rejection, 512)),
          RemedyOf(broker, ParseReason(ValueOf(broker.runtime, "storeWriteRejectionReason"))));
  } else if (limited >= kDiskError) {
    Error(findings, LocationOf(broker), StrCat("disk usage is ", JavaFixed(fullest * 100, 0), "%"), remedy);
  } else if (limited >= limits::kDiskFillingRatio) {
    Warning(findings, LocationOf(broker),
            StrCat("disk usage is ", JavaFixed(fullest * 100, 0), "%; ",
                   DeletesByForce(broker) ? "segments are deleted before they expire"
                                          : "sends will be rejected if it keeps growing"),
            remedy);
  }
}

void ExamineRepairs(const BrokerSnapshot& broker, FindingList& findings) {
  constexpr std::string_view kPrefix = "recentRepair_";
  for (const auto& [key, detail] : broker.runtime) {
    if (!key.starts_with(kPrefix)) continue;
    const std::string kind = key.substr(kPrefix.size());
    Warning(findings, LocationOf(broker), StrCat("automatic repair: ", Printable(detail, 1024)),
            kind == "upload" ? "check this broker's access to the bucket, so that it can be master again"
            : kind == "full_disk"
                ? "give this replica as much disk space as the others"
                : "check the disk and the kernel log (dmesg); replace the disk if this recurs");
  }
}

// The broker is up, but has not returned its statistics. Apache 4.9 fails like this in its first second.
bool HasFailedToReport(const BrokerSnapshot& broker) {
  const int code = broker.probe_status.wire_code();
  return code == proto::ResponseCode::kSystemError || code == proto::ResponseCode::kSystemBusy;
}

void ReportFailedProbe(const BrokerSnapshot& broker, FindingList& findings) {
  if (broker.probe_status.code() == StatusCode::kPermissionDenied) {
    Error(findings, LocationOf(broker),
          StrCat("not checked, because access is denied: ", broker.probe_status.text()),
          StrCat("check the credentials; a normal user needs Get on the cluster: mqadmin createAcl -c ",
                 ShellWord(broker.cluster), " -s User:NAME -r ", ShellWord("Cluster:" + broker.cluster),
                 " -a Get -d Allow"));
  } else if (HasFailedToReport(broker)) {
    Error(findings, LocationOf(broker),
          StrCat("not checked, because it responded: ", broker.probe_status.text()),
          "try again; if the error persists, see the broker's log");
  } else {
    Error(findings, LocationOf(broker),
          StrCat("broker is not responding at its advertised address: ", broker.probe_status.text()),
          "start the broker; if it is running, check its log for rejected connections (maxConnections), or "
          "set brokerIP1 and advertisedPort to an address that clients can reach; clients in another network "
          "need externalAddress and the NameServer's externalListenPort");
  }
}

void ExamineBrokers(const ClusterSnapshot& snapshot, FindingList& findings) {
  std::map<std::string, std::string> versions;  // Maps each protocol version to one broker that runs it.
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (!broker.probe_status.ok()) {
      ReportFailedProbe(broker, findings);
      continue;
    }
    versions.emplace(ValueOf(broker.runtime, "brokerVersionDesc"), LocationOf(broker));
    ExamineDisk(broker, findings);
    ExamineRepairs(broker, findings);
    ExamineLogHolder(broker, findings);
    for (Finding& finding : ExamineTimers(ParseTimerStats(broker.runtime), LocationOf(broker))) {
      findings.push_back(std::move(finding));
    }
    for (Finding& finding : ExamineDelayedDelivery(broker, LocationOf(broker)))
      findings.push_back(std::move(finding));
    if (const std::string duplicate_ids = ValueOf(broker.runtime, "equalClientIds"); !duplicate_ids.empty()) {
      Error(findings, LocationOf(broker),
            StrCat("members of a consumer group share a client id, so they consume the same queues and leave "
                   "other queues unassigned: ",
                   Printable(duplicate_ids, 1024)),
            "give each member a unique instance name (Java: setInstanceName or -Drocketmq.client.name)");
    }
    if (const std::string shared = ValueOf(broker.runtime, "grpcSharedNames"); !shared.empty()) {
      Warning(findings, LocationOf(broker),
              StrCat("gRPC clients in different namespaces use the same names: ", Printable(shared, 1024)),
              "give each namespace its own topic and group names, or share a topic with the attribute "
              "+grpc.namespace=*; below format level 3, these clients receive each other's messages");
    }
    if (const std::string open = ValueOf(broker.runtime, "transactionsWithoutProducer");
        !open.empty() && open != "0") {
      Warning(findings, LocationOf(broker),
              StrCat(open, " open transactions have no connected producer to resolve them"),
              "start a producer in their group, or resolve them manually with mqadmin transactions and "
              "endTransaction");
    }
    if (const std::string discarded = ValueOf(broker.runtime, "transactionsDiscarded"); !discarded.empty()) {
      Warning(findings, LocationOf(broker),
              StrCat("transactions discarded since startup because no producer resolved them: ", discarded),
              "list them with mqadmin printMsg -t TRANS_CHECK_MAX_TIME_TOPIC, and reopen them with "
              "resumeTransaction");
    }
    if (const int64_t ahead = broker.clock_ahead_ms.value_or(0); std::abs(ahead) > kClockMillisMax) {
      Warning(findings, LocationOf(broker),
              StrCat("clock is ", std::abs(ahead) / 1000, " s ", ahead > 0 ? "ahead of" : "behind",
                     " the local clock"),
              "synchronise the clocks (for example with chrony); skew affects delayed delivery and searches "
              "by time");
    }
  }
  if (versions.size() > 1) {
    std::vector<std::string> pieces;
    for (const auto& [version, location] : versions) pieces.push_back(StrCat(version, " (", location, ")"));
    Warning(findings, "brokers", StrCat("different versions: ", Join(pieces, ", ")), "finish the upgrade");
  }
}

bool SameTopic(const proto::TopicConfig& a, const proto::TopicConfig& b) {
  return a.perm == b.perm && a.read_queue_nums == b.read_queue_nums && a.order == b.order &&
         a.write_queue_nums == b.write_queue_nums && a.attributes == b.attributes;
}

void ExamineSlave(const BrokerSnapshot& master, const BrokerSnapshot& slave, FindingList& findings) {
  std::vector<std::string> different;
  for (const auto& [topic, config] : master.topics) {
    const auto at = slave.topics.find(topic);
    if (at == slave.topics.end() || !SameTopic(config, at->second)) different.push_back(topic);
  }
  if (different.empty()) return;
  const size_t count = different.size();
  different.resize(std::min<size_t>(count, 3));
  Warning(findings, LocationOf(slave),
          StrCat(Pluralize(static_cast<int64_t>(count), "topic"), count == 1 ? " differs" : " differ",
                 " from the master's configuration, including ", Join(different, ", ")),
          "check again in 10 s; if this persists, see the slave's log for why it cannot copy the topics");
}

void ExamineReplication(const BrokerSnapshot& master, size_t slaves, FindingList& findings) {
  if (!master.replication) return;
  const auto& connected = master.replication->ha_connection_info;
  if (connected.size() < slaves) {
    Error(findings, LocationOf(master), StrCat(connected.size(), " of ", slaves, " slaves are connected"),
          StrCat("check the missing slave's log, its ",
                 HasController(master) ? "controllerAddr" : "haMasterAddress",
                 " and haListenPort, and any firewalls"));
  }
  for (const proto::HAConnectionRuntimeInfo& slave : connected) {
    // The controllers say why a slave without any lag is outside the in-sync set.
    if (proto::CaughtUp(slave) || (HasController(master) && slave.diff == 0)) continue;
    Warning(findings, LocationOf(master),
            StrCat("slave ", slave.addr, " has not caught up: ", LagText(slave), " behind"),
            "watch mqadmin haStatus; if the slave does not catch up, check its disk and network");
  }
}

void ExamineGroups(const ClusterSnapshot& snapshot, FindingList& findings) {
  std::map<std::string, std::vector<const BrokerSnapshot*>> groups;
  for (const BrokerSnapshot& broker : snapshot.brokers) groups[broker.name].push_back(&broker);
  for (const auto& [name, members] : groups) {
    ExamineReplicas(members, findings);
    const auto master = std::find_if(members.begin(), members.end(),
                                     [](const BrokerSnapshot* broker) { return broker->id == kMasterId; });
    if (master == members.end()) {
      if (ControllersReportNoMaster(snapshot, name)) continue;
      Error(findings, name, "no master is registered: the replica group cannot accept messages",
            HasController(members)
                ? StrCat("find out which broker the controllers elected, and check its log: mqadmin "
                         "getSyncStateSet -b ",
                         ShellWord(name))
                : "start the master; if it is already running, an ERROR line in its log explains why it is "
                  "not serving as master");
      continue;
    }
    if (!(*master)->probe_status.ok()) continue;
    ExamineReplication(**master, members.size() - 1, findings);
    for (const BrokerSnapshot* member : members) {
      if (member != *master && member->probe_status.ok()) ExamineSlave(**master, *member, findings);
    }
  }
}

void ExamineLost(const ClusterSnapshot& snapshot, FindingList& findings) {
  for (const auto& [name, address] : snapshot.lost) {
    const bool registered =
        std::any_of(snapshot.brokers.begin(), snapshot.brokers.end(),
                    [&name = name](const BrokerSnapshot& broker) { return broker.name == name; });
    if (registered) continue;
    Error(findings, name, StrCat("all brokers of this replica group are down; last seen at ", address),
          "start the brokers; if they are decommissioned, the NameServers forget the group after 7 days or "
          "on restart");
  }
}

void ExamineWiped(const ClusterSnapshot& snapshot, FindingList& findings) {
  std::map<std::string, std::vector<std::string>> wiped;  // Broker name to NameServers.
  for (const NameServerSnapshot& server : snapshot.name_servers) {
    for (const std::string& name : server.write_wiped) wiped[name].push_back(server.address);
  }
  for (const auto& [name, servers] : wiped) {
    Warning(findings, name,
            StrCat("producers do not send to this replica group: its write permission was revoked at ",
                   Join(servers, ", ")),
            StrCat("to accept messages again: mqadmin addWritePerm -b ", ShellWord(name),
                   "; the revocation is lost when a NameServer or the master restarts, so set "
                   "brokerPermission=4 on the group's brokers if it must last"));
  }
}

void ExamineDrained(const ClusterSnapshot& snapshot, FindingList& findings) {
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    const auto permission = ParseInt<int32_t>(ValueOf(broker.config, "brokerPermission"));
    if (broker.id != kMasterId || !permission || (*permission & proto::kPermWrite) != 0) continue;
    Warning(findings, broker.name,
            StrCat("producers do not send to this replica group: it is drained (brokerPermission=",
                   *permission, ")"),
            StrCat("to accept messages again: mqadmin drainBroker -b ", ShellWord(broker.name), " --undo"));
  }
}

// Counts the topics whose route has the flag and names a few, as in "1 topic: T". Empty if there are none.
std::string TopicsWith(const ClusterSnapshot& snapshot, bool RoutedTopic::*flag) {
  std::vector<std::string> topics;
  for (const RoutedTopic& route : snapshot.routes) {
    if (route.*flag) topics.push_back(route.topic);
  }
  if (topics.empty()) return {};
  const int64_t count = std::ssize(topics);
  std::ranges::sort(topics);
  topics.resize(std::min<size_t>(topics.size(), 3));
  return StrCat(Pluralize(count, "topic"), count > std::ssize(topics) ? ", including " : ": ",
                Join(topics, ", "));
}

void ExamineTopicSettings(const ClusterSnapshot& snapshot, FindingList& findings) {
  // Not an error, because a topic can be read-only on purpose.
  if (const std::string topics = TopicsWith(snapshot, &RoutedTopic::rejects_producers); !topics.empty()) {
    Warning(findings, "topics", StrCat("no broker accepts messages for ", topics),
            "unless this is intended, restore the write permission of the topic (mqadmin updateTopicPerm) or "
            "of its brokers, or create it on another replica group");
  }
  if (const std::string topics = TopicsWith(snapshot, &RoutedTopic::partly_deduplicates); !topics.empty()) {
    Warning(findings, "topics", StrCat("only some brokers apply the dedup.window of ", topics),
            "set the attribute on all of the topic's brokers (mqadmin updateTopic -c); they must run OrbitMQ "
            "with messageIndexEnable=true");
  }
}

// The acting-master feature must be enabled on both the brokers and the NameServers.
void ExamineActingMasters(const ClusterSnapshot& snapshot, FindingList& findings) {
  std::vector<std::string> brokers;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (ValueOf(broker.config, "enableSlaveActingMaster") == "true") brokers.push_back(LocationOf(broker));
  }
  if (brokers.empty()) return;
  for (const NameServerSnapshot& server : snapshot.name_servers) {
    if (!server.probe_status.ok() || server.config.empty()) continue;
    if (ValueOf(server.config, "supportActingMaster") == "true") continue;
    Warning(findings, server.address,
            StrCat("supportActingMaster is false here, but enableSlaveActingMaster is true on ",
                   Pluralize(std::ssize(brokers), "broker"), ", including ", brokers.front(),
                   ": no slave can become an acting master"),
            "set supportActingMaster=true in the NameServer's configuration: mqadmin updateNamesrvConfig -k "
            "supportActingMaster -v true");
  }
}

// Once a NameServer has an external port, external clients need a distinct address for every broker.
void ExamineExternalAddresses(const ClusterSnapshot& snapshot, FindingList& findings) {
  const bool has_external_port =
      std::ranges::any_of(snapshot.name_servers, [](const NameServerSnapshot& server) {
        return ParseInt<int32_t>(ValueOf(server.config, "externalListenPort")).value_or(0) != 0;
      });
  if (!has_external_port) return;
  Table owners;  // By external address.
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (broker.config.empty()) continue;
    const std::string external = ValueOf(broker.config, "externalAddress");
    if (external.empty()) {
      Warning(findings, LocationOf(broker),
              "the broker has no externalAddress, so clients of a NameServer's externalListenPort get its "
              "internal address",
              "set externalAddress to the host:port at which those clients reach it, and restart the broker");
    } else if (const auto [owner, fresh] = owners.emplace(external, LocationOf(broker)); !fresh) {
      Error(findings, LocationOf(broker),
            StrCat("externalAddress ", Printable(external), " is also that of ", owner->second),
            "give each broker its own externalAddress");
    }
  }
}

void ExamineRoutes(const ClusterSnapshot& snapshot, FindingList& findings) {
  std::set<std::string> alive;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    const bool denied = broker.probe_status.code() == StatusCode::kPermissionDenied;
    if (broker.probe_status.ok() || denied || HasFailedToReport(broker)) alive.insert(broker.name);
  }
  std::map<std::string, std::vector<std::string>> dead;  // Broker name to topics.
  for (const RoutedTopic& route : snapshot.routes) {
    for (const std::string& name : route.broker_names) {
      if (!alive.contains(name)) dead[name].push_back(route.topic);
    }
  }
  for (const auto& [name, topics] : dead) {
    Error(findings, name,
          StrCat("replica group is down but still in the routes of ", Pluralize(std::ssize(topics), "topic"),
                 ", including ", topics.front()),
          StrCat("start the brokers, or stop clients from sending to them: mqadmin wipeWritePerm -b ",
                 ShellWord(name)));
  }
}

void ExamineLiteParents(const ClusterSnapshot& snapshot, FindingList& findings) {
  std::map<std::string, std::string> parent_of_replica_group;
  std::set<std::string> reported;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    for (const auto& [name, topic] : broker.topics) {
      if (proto::IsLiteParent(topic)) {
        parent_of_replica_group.emplace(broker.name, name);
      } else if (topic.attributes.contains(proto::lite_attribute::kExpiration)) {
        if (!reported.insert(name).second) continue;
        Warning(findings, name, "lite.topic.expiration has no effect without message.type=LITE",
                "remove the attribute, or add +message.type=LITE, with mqadmin updateTopic");
      }
    }
  }
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    const auto parent = parent_of_replica_group.find(broker.name);
    if (parent == parent_of_replica_group.end() || ValueOf(broker.config, "enableLmq") != "false") continue;
    Warning(findings, LocationOf(broker),
            StrCat("enableLmq is false, so it cannot serve the lite topics of ", parent->second),
            "set enableLmq=true and enableMultiDispatch=true, and restart the broker");
  }
}

void ExamineLiteGroups(const ClusterSnapshot& snapshot, FindingList& findings) {
  // A parent need not be on every replica group, and may be on one that did not list its topics.
  const auto may_exist = [&snapshot](const std::string& topic) {
    return !snapshot.lost.empty() || std::ranges::any_of(snapshot.brokers, [&](const BrokerSnapshot& broker) {
      return broker.topics.empty() || broker.topics.contains(topic);
    });
  };
  std::map<std::string, std::string> problems;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    for (const auto& [group, parent] : broker.lite_groups) {
      const auto topic = broker.topics.find(parent);
      if (parent.empty()) {
        problems[group] = "the group's lite.* attributes have no effect without lite.bind.topic";
      } else if (!may_exist(parent)) {
        problems[group] = StrCat("the group is bound to topic ", parent, ", which no broker lists");
      } else if (topic != broker.topics.end() && !proto::IsLiteParent(topic->second)) {
        problems[group] = StrCat("the group is bound to topic ", parent,
                                 ", which lacks message.type=LITE on ", broker.name);
      }
    }
  }
  for (const auto& [group, problem] : problems) {
    Warning(findings, group, problem,
            "set its lite.bind.topic to a topic with message.type=LITE, or remove its lite.* attributes, "
            "with mqadmin updateSubGroup");
  }
}

}  // namespace

std::optional<int64_t> BrokerClock(const std::map<std::string, std::string>& runtime) {
  const auto boot = ParseInt<int64_t>(Trim(ValueOf(runtime, "bootTimestamp")));
  if (!boot) return std::nullopt;
  int64_t seconds = 0;
  size_t fields = 0;
  constexpr int64_t kUnits[] = {86400, 3600, 60, 1};
  const std::string text = ValueOf(runtime, "runtime");
  for (const std::string_view word : Split(text, ' ')) {
    const auto number = ParseInt<int64_t>(word);
    if (!number || fields == std::size(kUnits)) continue;
    seconds += *number * kUnits[fields++];
  }
  if (fields != std::size(kUnits)) return std::nullopt;
  return *boot + seconds * 1000;
}

int64_t MinClockSkewMs(int64_t clock_ms, int64_t sent_ms, int64_t received_ms) {
  constexpr int64_t kRoundedOffMax = 999;
  if (clock_ms > received_ms) return clock_ms - received_ms;
  return std::min<int64_t>(clock_ms + kRoundedOffMax - sent_ms, 0);
}

std::vector<Finding> ExamineCluster(const ClusterSnapshot& snapshot) {
  FindingList findings;
  ExamineNameServers(snapshot, findings);
  ExamineBrokers(snapshot, findings);
  ExamineVersions(snapshot.versions, findings);
  ExamineGroups(snapshot, findings);
  ExamineControllers(snapshot, findings);
  ExamineLost(snapshot, findings);
  ExamineNameConflicts(snapshot, findings);
  ExamineReplicaHealth(snapshot, findings);
  ExamineWiped(snapshot, findings);
  ExamineDrained(snapshot, findings);
  ExamineTopicSettings(snapshot, findings);
  ExamineLiteParents(snapshot, findings);
  ExamineLiteGroups(snapshot, findings);
  ExamineActingMasters(snapshot, findings);
  ExamineExternalAddresses(snapshot, findings);
  ExamineRoutes(snapshot, findings);
  ExamineSecrets(snapshot, findings);
  ExamineAccess(snapshot, findings);
  ExamineUnsafeSettings(snapshot, findings);
  ExamineRetentionOptions(snapshot, findings);
  ExamineArchives(snapshot, findings);
  for (const auto& [where, limits] : snapshot.limits) {
    for (Finding& finding : ExamineLimits(limits, where)) findings.push_back(std::move(finding));
  }
  findings.insert(findings.end(), snapshot.unsaved_settings.begin(), snapshot.unsaved_settings.end());
  findings.insert(findings.end(), snapshot.topic_retention.begin(), snapshot.topic_retention.end());
  findings.insert(findings.end(), snapshot.group_findings.begin(), snapshot.group_findings.end());
  if (snapshot.brokers.empty()) {
    Error(findings, "brokers", "no broker is registered",
          "start a broker whose namesrvAddr lists these NameServers");
  }
  std::stable_sort(findings.begin(), findings.end(), [](const Finding& a, const Finding& b) {
    return a.severity != b.severity ? a.severity > b.severity : a.where < b.where;
  });
  return findings;
}

Json::Members ToJson(const Finding& finding) {
  constexpr const char* kSeverities[] = {"hint", "warning", "error"};
  return {{"severity", kSeverities[static_cast<size_t>(finding.severity)]},
          {"where", finding.where},
          {"finding", finding.what},
          {"remedy", finding.remedy}};
}

}  // namespace orbitmq::tools
