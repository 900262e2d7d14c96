// SPDX-License-Identifier: Apache-2.0
// reconcileAccess: shows where a cluster's servers disagree about users and quotas, and applies a choice.
#include <algorithm>
#include <set>

#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "remoting/protocol/bodies/security/stored_users.h"
#include "tools/admin/query/cluster/controller_search.h"
#include "tools/mqadmin/print/access_tables.h"

namespace orbitmq::tools {
namespace {

constexpr std::string_view kDifferenceFormat = "%-7s  %-24s  %-30s  %s%n";
constexpr TableFormat kDifferences = {"differences", kDifferenceFormat, kDifferenceFormat,
                                      "#Table|#Name|#Held By|#Value"};

std::string StoredUserText(std::string_view json) {
  const auto user = proto::DecodeBody<proto::StoredUser>(json);
  if (!user.ok()) return "invalid";
  std::string text = StrCat(user->super_user ? "Super" : "Normal", user->enabled ? "" : ", disabled",
                            ", password #", user->password);
  if (!user->previous_password.empty())
    StrAppend(text, ", also #", user->previous_password, " until ", Cell::Time(user->previous_until_ms).text);
  const UserAccess access = AccessOf({}, user->acl);
  for (const std::string& entry : access.entries) StrAppend(text, "; ", entry);
  return text;
}

std::string StoredQuotaText(std::string_view json) {
  const auto quota = proto::DecodeBody<proto::Quota>(json);
  if (!quota.ok()) return "invalid";
  std::vector<std::string> limits;
  for (const proto::QuotaLimit& limit : proto::kQuotaLimits) {
    if (const int64_t value = quota->limits.*limit.value; value != 0)
      limits.push_back(StrCat(limit.name, " ", value));
  }
  return Join(limits, ", ");
}

struct TableConflict {
  proto::ClusterTableId id;
  proto::TableVariants table;
};

std::set<std::string> NamesIn(const TableConflict& conflict) {
  std::set<std::string> names;
  for (const proto::TableVariant& variant : conflict.table.variants) {
    for (const auto& [name, value] : variant.entries) names.insert(name);
  }
  return names;
}

void PrintConflict(Output& out, const TableConflict& conflict) {
  const auto describe = conflict.id.table == proto::kUsersTable ? StoredUserText : StoredQuotaText;
  for (const std::string& name : NamesIn(conflict)) {
    for (const proto::TableVariant& variant : conflict.table.variants) {
      const auto found = variant.entries.find(name);
      out.Row(kDifferences,
              {conflict.id.table, name, ListCell(variant.holders),
               found == variant.entries.end() ? Cell::Null("absent") : Cell(describe(found->second))});
    }
  }
}

void WarnOfDeletions(Session& session, const TableConflict& conflict, const proto::TableVariant& kept) {
  std::vector<std::string> deleted;
  for (const std::string& name : NamesIn(conflict)) {
    if (!kept.entries.contains(name)) deleted.push_back(Printable(name));
  }
  if (!deleted.empty())
    session.Warn(StrCat("without --merge, this deletes the ", conflict.id.table, " ", Join(deleted, ", ")));
}

Result<proto::ReconcileTableRequestHeader> ChoiceFor(Session& session, const TableConflict& conflict) {
  const Arguments& args = session.args();
  const std::string keep = args.Text("keep");
  std::vector<std::string> holders;
  // A group's replicas may disagree. Its name then stands for the last, which differs from the controllers.
  const proto::TableVariant* kept = nullptr;
  for (const proto::TableVariant& variant : conflict.table.variants) {
    if (std::ranges::count(variant.holders, keep) > 0) kept = &variant;
    holders.insert(holders.end(), variant.holders.begin(), variant.holders.end());
  }
  if (kept == nullptr)
    return UsageError(
        StrCat("option --keep: for the ", conflict.id.table, ", choose one of ", Join(holders, ", ")));
  if (!args.Has("merge")) WarnOfDeletions(session, conflict, *kept);
  return proto::ReconcileTableRequestHeader{conflict.id, kept->revision, args.Has("merge"),
                                            conflict.table.token};
}

Status ApplyChoices(Session& session, const Endpoint& leader, const std::vector<TableConflict>& conflicts) {
  std::vector<proto::ReconcileTableRequestHeader> choices;
  for (const TableConflict& conflict : conflicts) {
    auto choice = ChoiceFor(session, conflict);
    if (!choice.ok()) return choice.status();
    choices.push_back(*std::move(choice));
  }
  const std::string source =
      StrCat(session.args().Text("keep"), session.args().Has("merge") ? ", plus those that it lacks" : "");
  if (Status confirmed = session.Confirm(StrCat("give every server the entries of ", source));
      !confirmed.ok())
    return confirmed;
  for (const proto::ReconcileTableRequestHeader& choice : choices) {
    const std::string kept = StrCat("the ", choice.id.table, " of ", source);
    const auto changed =
        session.Change(StrCat("keep ", kept), &net::AuthStub::ChooseTableVariant, leader, choice);
    if (!changed.ok()) return changed.status();
    session.ReportSuccess(StrCat("the cluster now has ", kept));
  }
  return {};
}

Result<std::vector<TableConflict>> FetchConflicts(Session& session, const ControllerState& leader,
                                                  const std::string& cluster) {
  if (!leader.is_orbitmq())
    return Status(StatusCode::kNotSupported, "only OrbitMQ's controllers hold users and quotas");
  std::vector<TableConflict> conflicts;
  bool known = false;
  for (const std::string_view name : {proto::kQuotasTable, proto::kUsersTable}) {
    const proto::ClusterTableId id{cluster, std::string(name)};
    auto table = session.admin().Call(&net::AuthStub::GetTableVariants, leader.address, id);
    if (!table.ok()) return table.status();
    known |= !table->variants.empty();
    if (table->variants.size() > 1) conflicts.push_back({id, *std::move(table)});
  }
  if (known) return conflicts;
  return Status(StatusCode::kNotFound,
                StrCat("the controllers have no users or quotas of the cluster '", Printable(cluster),
                       "'; check the name, and that the cluster has a master"));
}

Status RunReconcileAccess(Session& session) {
  const Arguments& args = session.args();
  if (args.Has("merge") && !args.Has("keep")) return UsageError("option --merge needs --keep");
  const auto cluster = ClusterOrOnlyOne(session.cluster(), args.Text("clusterName"));
  if (!cluster.ok()) return cluster.status();
  const auto controllers = args.Has("controllerAddress")
                               ? ParseEndpoints(args.Text("controllerAddress"))
                               : ControllerAddresses(session.cluster(), {.cluster_name = *cluster});
  if (!controllers.ok()) return controllers.status();
  Endpoint leader;
  // The users come last, because the choice may revoke the operator's own password.
  std::vector<TableConflict> conflicts;
  const Status fetched = WithLeader(session.cluster(), *controllers, [&](const ControllerState& found) {
    leader = found.address;
    const auto listed = FetchConflicts(session, found, *cluster);
    if (listed.ok()) conflicts = *listed;
    return listed.status();
  });
  if (!fetched.ok()) return fetched;
  if (!conflicts.empty() || session.out().json()) session.out().TableHeader(kDifferences);
  for (const TableConflict& conflict : conflicts) PrintConflict(session.out(), conflict);
  if (conflicts.empty()) {
    session.out().Message(
        "no server that reaches the controllers has conflicting users or quotas; mqadmin doctor checks the "
        "others");
    return {};
  }
  if (args.Has("keep")) return ApplyChoices(session, leader, conflicts);
  session.Warn("changes fail until you choose: repeat the command with --keep and a name under 'Held By'");
  session.ReportNegativeResult();
  return {};
}

constexpr CliOption kReconcileAccess[] = {
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional, "cluster name (default: the only cluster)"},
    {"a", "controllerAddress", ValueKind::kServers, Need::kOptional,
     "controller addresses, separated by ';' (default: a broker's controllerAddr setting)"},
    {"", "keep", ValueKind::kText, Need::kOptional,
     "whose users and quotas the cluster keeps: a replica group, or 'controllers' (default: only list the "
     "differences)"},
    {"", "merge", ValueKind::kFlag, Need::kOptional,
     "with --keep, also keep the users and quotas that only others have"}};

constexpr CommandSpec kReconcileAccessCommands[] = {
    {"reconcileAccess", kAccessCategory, "List and resolve conflicting users and quotas", kReconcileAccess,
     "mqadmin reconcileAccess -c DefaultCluster --keep broker-a", ServerRequirement::kNameServerOptional,
     RunReconcileAccess},
};

}  // namespace

std::span<const CommandSpec> ReconcileCommands() { return kReconcileAccessCommands; }

}  // namespace orbitmq::tools
