// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/access_findings.h"

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <string_view>

#include "common/base/strings.h"
#include "remoting/access/security_warnings.h"
#include "remoting/transport/address_list.h"
#include "tools/admin/diagnose/replica_findings.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kUsersNamedMax = 5;

// A server that does not report these settings, such as Apache's, gets no finding.
void ExamineExposure(const std::string& where, std::map<std::string, std::string> config,
                     std::vector<Finding>& findings) {
  if (const std::string& secrets = config[std::string(net::kExposedSecretsKey)]; !secrets.empty()) {
    findings.push_back({Severity::kWarning, where,
                        StrCat("every local user can access the keys or passwords in ", Printable(secrets)),
                        "run chmod o-rwx on those files of the server"});
  }
  if (const std::string& signer = config[std::string(net::kPlaintextSuperUserKey)]; !signer.empty()) {
    findings.push_back(
        {Severity::kWarning, where,
         StrCat(
             "the super user ", Printable(signer, 256),
             " has signed a request without TLS in the last hour, so anyone who saw it can act as that user"),
         config.contains(std::string(net::kPlaintextClientsKey))
             ? "give that client TLS or a normal user, and then change the password"
             : "set tls.server.mode=enforcing (mqadmin initSecurity), and then change the password"});
  }
  if (config.contains(std::string(net::kNoRecoveryUserKey))) {
    findings.push_back({Severity::kWarning, where,
                        "has no recovery account, so no user can log in while it lacks the users, as after a "
                        "reset of the controllers",
                        "set recoveryUser on every server; mqadmin initSecurity creates one"});
  }
  if (!config.contains("bindAddress") || net::IsLoopback(config["bindAddress"])) return;
  const std::string listens = StrCat("listens on ", Printable(config["bindAddress"]));
  if (config["authenticationEnabled"] == "false") {
    if (config.contains(std::string(net::kClientCertificatesKey)) && config["haPlainTextEnable"] != "true")
      return;
    findings.push_back({Severity::kWarning, where,
                        StrCat(listens, " without access control, so anyone who can connect has full access"),
                        "turn on access control (mqadmin initSecurity), or keep it on loopback: remove "
                        "allowAnonymous, bindAddress and the addresses of other machines"});
  } else if (config["accessControlDryRun"] == "true") {
    findings.push_back(
        {Severity::kWarning, where,
         StrCat(listens, " with access control in dry-run mode, so it only logs what it would deny"),
         "once the audit log shows no more 'would deny', restart it without accessControlDryRun"});
  } else if (config["authorizationEnabled"] == "false") {
    findings.push_back({Severity::kWarning, where,
                        StrCat(listens, " and ignores ACLs, so every user can use every topic and group"),
                        "unless you want that, create the users' ACLs, and set authorizationEnabled=true"});
  }
}

// One hint for each distinct list, because all servers normally have the same.
void ExaminePlaintextClients(const ClusterSnapshot& snapshot, std::vector<Finding>& findings) {
  std::map<std::string, std::vector<std::string>> servers_by_list;
  const auto add = [&](const std::string& where, const std::map<std::string, std::string>& config) {
    const auto list = config.find(std::string(net::kPlaintextClientsKey));
    if (list != config.end()) servers_by_list[list->second].push_back(where);
  };
  for (const NameServerSnapshot& server : snapshot.name_servers) add(server.address, server.config);
  for (const BrokerSnapshot& broker : snapshot.brokers) add(LocationOf(broker), broker.config);
  for (const auto& [list, servers] : servers_by_list) {
    findings.push_back(
        {Severity::kHint,
         servers.size() == 1 ? servers.front()
                             : StrCat(servers.front(), " and ", servers.size() - 1, " more"),
         StrCat("accepts clients without TLS from ", Printable(list, 256),
                ", so anyone who sees their traffic can read their messages and replay their requests"),
         "keep plaintextClientAddresses to a network that you trust, and grant those clients' users only "
         "what they need"});
  }
}

std::vector<std::string> AccessDifferences(const AccessTable& here, const AccessTable& there) {
  std::vector<std::string> differences;
  for (const auto& [name, access] : there) {
    const auto own = here.find(name);
    if (own == here.end()) {
      differences.push_back(StrCat(Printable(name), " is missing"));
    } else if (own->second != access) {
      const bool same_acl = own->second.entries == access.entries;
      differences.push_back(StrCat(Printable(name), " has another ", same_acl ? "type or status" : "ACL"));
    }
  }
  for (const auto& [name, access] : here) {
    if (!there.contains(name)) differences.push_back(StrCat(Printable(name), " exists only here"));
  }
  if (const size_t count = differences.size(); count > kUsersNamedMax) {
    differences.resize(kUsersNamedMax);
    differences.push_back(StrCat("and ", count - kUsersNamedMax, " more"));
  }
  return differences;
}

// Returns null if the server has not reported its copies.
const proto::TableCopies* CopiesAt(const ClusterSnapshot& snapshot, const std::string& where) {
  const auto found = snapshot.table_copies.find(where);
  return found == snapshot.table_copies.end() ? nullptr : &found->second;
}

// ExamineTableCopies covers such brokers, without mistaking a concurrent change for a difference.
bool BothShare(const ClusterSnapshot& snapshot, const BrokerSnapshot& a, const BrokerSnapshot& b,
               std::string_view table) {
  return std::ranges::all_of(std::array{&a, &b}, [&](const BrokerSnapshot* broker) {
    const proto::TableCopies* copies = CopiesAt(snapshot, LocationOf(*broker));
    return copies != nullptr && FindSharedCopy(*copies, table) != nullptr;
  });
}

void ExamineSeparateUsers(const ClusterSnapshot& snapshot, std::vector<Finding>& findings) {
  std::map<std::string, const BrokerSnapshot*> first_of_cluster;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (!broker.users) continue;
    const BrokerSnapshot& first = *first_of_cluster.emplace(broker.cluster, &broker).first->second;
    const std::vector<std::string> differences = AccessDifferences(*broker.users, *first.users);
    if (differences.empty() || BothShare(snapshot, broker, first, proto::kUsersTable)) continue;
    findings.push_back(
        {Severity::kWarning, LocationOf(broker),
         StrCat("users or ACLs differ from those of ", first.name, ": ", Join(differences, ", ")),
         StrCat(
             "compare them with mqadmin listUser -b and listAcl -b, and repeat the missed changes with -c ",
             ShellWord(broker.cluster), "; copyUser and copyAcl fill a new replica group")});
  }
}

void ExamineSeparateQuotas(const ClusterSnapshot& snapshot, std::vector<Finding>& findings) {
  std::map<std::string, const BrokerSnapshot*> first_of_cluster;
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    if (!broker.quotas) continue;
    const BrokerSnapshot& first = *first_of_cluster.emplace(broker.cluster, &broker).first->second;
    if (BothShare(snapshot, broker, first, proto::kQuotasTable) ||
        std::ranges::is_permutation(*broker.quotas, *first.quotas))
      continue;
    findings.push_back({Severity::kWarning, LocationOf(broker),
                        StrCat("quotas differ from those of ", first.name),
                        StrCat("compare them with mqadmin quotas, and repeat the missed changes with -c ",
                               ShellWord(broker.cluster))});
  }
}

void ExamineTableCopy(const std::string& where, const proto::TableCopyStatus& copy,
                      const proto::Revision& newest, std::vector<Finding>& findings) {
  // The leader confirms a copy every two seconds.
  constexpr int64_t kOverdueMillis = 3000;
  constexpr int64_t kStaleMillis = 10'000;
  const std::string table = StrCat("the ", Printable(copy.id.table), " of ", Printable(copy.id.cluster));
  if (copy.state == proto::copy_state::kConflict) {
    findings.push_back({Severity::kError, where,
                        StrCat("its copy of ", table, " conflicts with the controllers', so changes fail"),
                        StrCat("list the differences and choose with mqadmin reconcileAccess -c ",
                               ShellWord(copy.id.cluster))});
    return;
  }
  const bool differs = !newest.branch.empty() && copy.revision != newest;
  if (copy.age_millis < (differs ? kOverdueMillis : kStaleMillis)) return;
  std::string what = StrCat("its copy of ", table, " is ", copy.age_millis / 1000, " s old");
  if (differs)
    StrAppend(what, " and differs from the cluster's (revision ", copy.revision.number, ", not ",
              newest.number, ")");
  if (!copy.problem.empty()) StrAppend(what, ": ", Printable(copy.problem, 256));
  const bool waits = copy.state == proto::copy_state::kWaiting && copy.problem.empty();
  findings.push_back({Severity::kWarning, where, what,
                      waits ? "it waits for a master with the cluster's copy; check mqadmin getSyncStateSet "
                              "and reconcileAccess"
                            : "check that it reaches the controllers' leader and has the same cluster key"});
}

void ExamineTableCopies(const ClusterSnapshot& snapshot, std::vector<Finding>& findings) {
  std::map<proto::ClusterTableId, proto::Revision> newest;
  for (const auto& [where, tables] : snapshot.table_copies) {
    for (const proto::TableCopyStatus& copy : tables.copies) {
      if (copy.state == proto::copy_state::kCurrent && copy.revision.number >= newest[copy.id].number)
        newest[copy.id] = copy.revision;
    }
  }
  for (const NameServerSnapshot& server : snapshot.name_servers) {
    const proto::TableCopies* copies = CopiesAt(snapshot, server.address);
    const auto enabled = server.config.find("authenticationEnabled");
    if (enabled == server.config.end() || enabled->second != "true" || copies == nullptr) continue;
    for (const auto& [id, revision] : newest) {
      if (id.table != proto::kUsersTable || FindSharedCopy(*copies, id.table, id.cluster) != nullptr)
        continue;
      findings.push_back({Severity::kWarning, server.address,
                          StrCat("does not have the users of ", Printable(id.cluster),
                                 ", so it ignores new users and changed passwords"),
                          "set controllerAddr in its configuration, and restart it"});
    }
  }
  for (const auto& [where, tables] : snapshot.table_copies) {
    for (const proto::TableCopyStatus& copy : tables.copies) {
      if (copy.state != proto::copy_state::kLocal) ExamineTableCopy(where, copy, newest[copy.id], findings);
    }
  }
}

}  // namespace

void ExamineAccess(const ClusterSnapshot& snapshot, std::vector<Finding>& findings) {
  for (const NameServerSnapshot& server : snapshot.name_servers)
    ExamineExposure(server.address, server.config, findings);
  for (const auto& [address, config] : snapshot.controller_configs)
    ExamineExposure(address, config, findings);
  for (const BrokerSnapshot& broker : snapshot.brokers)
    ExamineExposure(LocationOf(broker), broker.config, findings);
  ExaminePlaintextClients(snapshot, findings);
  ExamineTableCopies(snapshot, findings);
  ExamineSeparateUsers(snapshot, findings);
  ExamineSeparateQuotas(snapshot, findings);
}

}  // namespace orbitmq::tools
