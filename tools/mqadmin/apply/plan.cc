// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/apply/plan.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/query/security/access_queries.h"

namespace orbitmq::tools::apply {
namespace {

// Adds a replica group to an equal change among `changes`, or else to a new one.
void AddForReplicaGroup(Change change, const LiveTables::value_type& table, std::vector<Change>& changes) {
  const auto key = [](const Change& c) { return std::tie(c.operation, c.before, c.after, c.password); };
  auto equal = std::ranges::find(changes, key(change), key);
  if (equal == changes.end()) equal = changes.insert(changes.end(), std::move(change));
  equal->replica_groups.push_back(table.first);
  equal->brokers.insert(equal->brokers.end(), table.second.brokers.begin(), table.second.brokers.end());
}

class SettingsPlanner final {
 public:
  SettingsPlanner(Cluster& cluster, const SettingsFile& file, const LiveSettings& live, Omitted omitted)
      : cluster_(cluster), file_(file), live_(live), omitted_(omitted) {}

  Result<Plan> Run() && {
    for (const auto& [kind, objects] : file_.sections) {
      for (const auto& [name, object] : objects) {
        cluster_.observer().ReportProgress(StrCat("checking ", LabelOf(kind, name)));
        if (Status planned = PlanDeclared(kind, name, object); !planned.ok()) return planned;
      }
      PlanOmitted(kind, objects);
    }
    // Deletions wait until their replacements exist. The caller's new password would stop all later changes.
    const std::string& caller = cluster_.admin().options().credentials.access_key;
    std::ranges::stable_sort(plan_.changes, {}, [&caller](const Change& change) {
      return std::pair(change.kind == Kind::kUser && change.name == caller,
                       change.operation == Operation::kDelete);
    });
    for (Change& change : plan_.changes) change.costs = CostsOf(cluster_, live_, change);
    return std::move(plan_);
  }

 private:
  Status PlanDeclared(Kind kind, const std::string& name, const Declaration& object) {
    const auto error = [&](const Objection& objection) {
      const int line = object.lines.at(object.lines.contains(objection.path) ? objection.path : Path());
      return file_.ErrorAt(line, StrCat(LabelOf(kind, name), ": ", objection.text));
    };
    const LiveTables& tables = live_.tables.at(kind);
    if (tables.empty()) {
      return error({{},
                    kind == Kind::kUser ? "the brokers have no users, because access control is not set up"
                                        : "only OrbitMQ's brokers have quotas"});
    }
    if (live_.IsSystemObject(kind, name)) return error({{}, "this name belongs to the system; remove it"});
    for (const auto& [group, values] : object.replica_groups) {
      const bool shared = tables.size() == 1 && live_.masters.size() > 1;
      if (tables.contains(group) && !shared) continue;
      return error(
          {{kReplicaGroupsKey, group},
           live_.tables.at(Kind::kTopic).contains(group)
               ? StrCat(Printable(group), " has no ", SectionOf(kind), " of its own; remove replicaGroups")
               : StrCat("the cluster has no replica group '", Printable(group), "'")});
    }
    std::vector<Change> changes;
    for (const auto& table : tables) {
      if (!object.replica_groups.empty() && !object.replica_groups.contains(table.first)) continue;
      auto change = Compare({.kind = kind, .name = name}, object, table);
      if (!change.ok()) return change.status().Annotate(LabelOf(kind, name));
      if (change->operation == Operation::kCreate || change->before != change->after || change->password)
        AddForReplicaGroup(*std::move(change), table, changes);
    }
    for (Change& change : changes) {
      if (const auto objection = CheckChange(cluster_, change)) return error(*objection);
      plan_.changes.push_back(std::move(change));
    }
    return {};
  }

  // Completes `change`, which has its kind and name, for one replica group.
  Result<Change> Compare(Change change, const Declaration& object, const LiveTables::value_type& table) {
    if (!object.replica_groups.empty()) change.after = object.replica_groups.at(table.first);
    change.after.insert(object.values.begin(), object.values.end());
    change.password = object.password;
    if (const auto found = table.second.objects.find(change.name); found != table.second.objects.end()) {
      change.before = found->second;
    } else {
      change.operation = Operation::kCreate;
    }
    const bool omits_acl = !object.lines.contains({"acl"}) && !object.lines.contains({"defaultAcl"});
    for (const auto& [path, value] : change.before) {
      const bool is_acl = path.front() == "acl" || path.front() == "defaultAcl";
      const bool keeps_acl = is_acl && omits_acl && omitted_ == Omitted::kKeep;
      if (keeps_acl) plan_.kept.insert(StrCat("the ACL of ", LabelOf(change.kind, change.name)));
      // No request removes a consume mode, and brokers set the namespace when a gRPC client first appears.
      if (keeps_acl || (path.front() == "consumeModes" && !object.lines.contains({path[0], path[1]})) ||
          path == Path{"attributes", "grpc.namespace"})
        change.after.emplace(path, value);
    }
    change.after = WithoutDefaults(change.kind, std::move(change.after));
    if (change.password && change.operation == Operation::kUpdate) {
      const auto differs = PasswordDiffers(change, table.second);
      if (!differs.ok()) return differs.status().Annotate("cannot compare the password");
      if (!*differs) change.password.reset();
    }
    return change;
  }

  // Brokers do not normally reveal a password, so this signs a request with it.
  Result<bool> PasswordDiffers(const Change& change, const LiveTable& table) {
    const Endpoint& broker = table.brokers.front();
    const auto users = cluster_.admin().Call(&net::AuthStub::GetUser, broker, change.name);
    if (!users.ok()) return users.status();
    if (!users->empty() && users->front().password) return users->front().password != change.password;
    // A disabled user is rejected with any password, so it gets the file's when it is enabled again.
    if (change.Before({"status"}) == "disable") return change.Alters({"status"});
    if (!table.checks_passwords) {
      cluster_.observer().Warn(StrCat(broker.ToString(), " does not check passwords, so that of ",
                                      LabelOf(change.kind, change.name),
                                      " cannot be compared and is kept; change it with updateUser"));
      return false;
    }
    AdminConnection::Options options = cluster_.admin().options();
    options.credentials = {.access_key = change.name, .secret_key = *change.password};
    options.credentials_path.clear();
    AdminConnection as_user(cluster_.env(), std::move(options));
    const auto verdict = CheckPassword(as_user, broker, "");
    if (!verdict.ok()) return verdict.status();
    if (*verdict == PasswordVerdict::kTooManyFailures)
      return Status(StatusCode::kUnavailable, "this address has used too many wrong ones; try again later");
    return *verdict == PasswordVerdict::kRejected;
  }

  void PlanOmitted(Kind kind, const std::map<std::string, Declaration>& objects) {
    std::map<std::string, std::vector<Change>> deletions;
    for (const auto& table : live_.tables.at(kind)) {
      for (const auto& [name, values] : table.second.objects) {
        const auto declared = objects.find(name);
        if (declared != objects.end()) {
          const auto& groups = declared->second.replica_groups;
          if (groups.empty() || groups.contains(table.first)) continue;
        }
        if (kind == Kind::kUser && live_.protected_users.contains(name)) continue;
        // Deleting these also affects the routes and dead letters of the other replica groups.
        if (declared != objects.end() && (kind == Kind::kTopic || kind == Kind::kGroup)) {
          cluster_.observer().Warn(StrCat(LabelOf(kind, name), " is left as it is on ",
                                          Printable(table.first), ", which its replicaGroups omit"));
        } else if (omitted_ == Omitted::kKeep) {
          plan_.kept.insert(LabelOf(kind, name));
        } else {
          AddForReplicaGroup({.kind = kind, .name = name, .operation = Operation::kDelete}, table,
                             deletions[name]);
        }
      }
    }
    for (auto& [name, changes] : deletions) plan_.changes.push_back(std::move(changes.front()));
  }

  Cluster& cluster_;
  const SettingsFile& file_;
  const LiveSettings& live_;
  const Omitted omitted_;
  Plan plan_;
};

}  // namespace

Result<Plan> PlanChanges(Cluster& cluster, const SettingsFile& file, const LiveSettings& live,
                         Omitted omitted) {
  return SettingsPlanner(cluster, file, live, omitted).Run();
}

}  // namespace orbitmq::tools::apply
