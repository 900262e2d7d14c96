// SPDX-License-Identifier: Apache-2.0
// Commands that manage the ACLs of access control.
#include "remoting/access/acl.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "common/message/names.h"
#include "tools/mqadmin/print/access_tables.h"

namespace orbitmq::tools {
namespace {

constexpr std::string_view kUserSubject = "User:";
constexpr char kCustomPolicy[] = "Custom";

// A bare name is a user, because users are the only subjects.
std::string SubjectOf(const std::string& name) {
  const bool qualified = EqualsIgnoreCase(name.substr(0, kUserSubject.size()), kUserSubject);
  return StrCat(kUserSubject, name.substr(qualified ? kUserSubject.size() : 0));
}

Result<std::string> PolicyTypeOption(const Arguments& args) {
  return CanonicalChoice("policyType", args.Text("policyType", kCustomPolicy), {kCustomPolicy, "Default"});
}

// Returns the subject's ACLs on all `brokers`, or nullopt if one of them does not provide it. The change that
// follows reports that broker's error. Fails if no broker knows the user.
Result<std::optional<proto::AclInfoList>> CurrentAcls(Session& session, const std::vector<Endpoint>& brokers,
                                                      const std::string& subject) {
  const auto replies = session.admin().CallAll(&net::AuthStub::GetAcl, brokers, subject);
  const auto unknown = [](const auto& reply) { return reply.status().code() == StatusCode::kNotFound; };
  if (!replies.empty() && std::ranges::all_of(replies, unknown)) {
    return Status(StatusCode::kNotFound, StrCat("user '", Printable(subject.substr(kUserSubject.size())),
                                                "' does not exist; see mqadmin listUser and createUser"));
  }
  proto::AclInfoList acls;
  for (const auto& reply : replies) {
    if (!reply.ok()) return std::optional<proto::AclInfoList>();
    acls.insert(acls.end(), reply->begin(), reply->end());
  }
  return std::optional(std::move(acls));
}

Result<std::vector<std::string>> ResourcesOption(const Arguments& args) {
  std::vector<std::string> resources = ListOption(args, "resources");
  if (resources.empty()) return UsageError("option -r/--resources must not be empty");
  for (const std::string& resource : resources) {
    if (resource == "*") continue;
    const size_t colon = resource.find(':');
    const bool named = colon != std::string::npos && colon + 1 < resource.size();
    if (!named ||
        !CanonicalChoice("", resource.substr(0, colon), {"Cluster", "Namespace", "Topic", "Group"}).ok()) {
      return UsageError(StrCat("option -r/--resources: '", Printable(resource),
                               "' is not a resource; use Topic:NAME, Group:NAME, Cluster:NAME or *"));
    }
  }
  return resources;
}

Result<proto::AclInfo> AclOfOptions(const Arguments& args) {
  proto::PolicyEntryInfo entry;
  for (const std::string& word : ListOption(args, "actions")) {
    auto action =
        CanonicalChoice("actions", word, {"Pub", "Sub", "Create", "Update", "Delete", "Get", "List", "All"});
    if (!action.ok()) return action.status();
    entry.actions.push_back(*std::move(action));
  }
  if (entry.actions.empty()) return UsageError("option -a/--actions must not be empty");
  auto decision = CanonicalChoice("decision", args.Text("decision"), {"Allow", "Deny"});
  if (!decision.ok()) return decision.status();
  entry.decision = *std::move(decision);
  if (auto addresses = ListOption(args, "sourceIp"); !addresses.empty())
    entry.source_ips = std::move(addresses);
  const auto resources = ResourcesOption(args);
  if (!resources.ok()) return resources.status();
  const auto type = PolicyTypeOption(args);
  if (!type.ok()) return type.status();
  proto::PolicyInfo policy{.policy_type = *type};
  for (const std::string& resource : *resources) {
    if (Status valid = CheckGrantable(resource); !valid.ok()) return valid.Annotate("option -r/--resources");
    entry.resource = resource;
    policy.entries.push_back(entry);
  }
  return proto::AclInfo{.policies = {std::move(policy)}, .subject = SubjectOf(args.Text("subject"))};
}

Status RunCreateAcl(Session& session) {
  const auto acl = AclOfOptions(session.args());
  if (!acl.ok()) return acl.status();
  return ChangeAccess(session, "create acl", acl->subject, &net::AuthStub::CreateAcl, *acl);
}

Status RunUpdateAcl(Session& session) {
  const auto acl = AclOfOptions(session.args());
  if (!acl.ok()) return acl.status();
  return ChangeAccess(session, "update acl", acl->subject, &net::AuthStub::UpdateAcl, *acl);
}

// Brokers report success for an entry that does not exist, so a mistyped revocation would go unnoticed. An
// entry on any broker is enough, so that a deletion that failed on some brokers can be repeated.
Status CheckEntriesExist(Session& session, const proto::AclRequestHeader& header,
                         const std::vector<std::string>& resources) {
  const auto targets = AccessTargets(session);
  if (!targets.ok()) return targets.status();
  const auto acls = CurrentAcls(session, *targets, header.subject);
  if (!acls.ok() || !acls->has_value() || targets->empty()) return acls.status();
  std::set<std::string> deletable;
  std::set<std::string> listed;
  for (const proto::AclInfo& acl : **acls) {
    for (const proto::PolicyInfo& policy : acl.policies) {
      const std::string type = policy.policy_type.value_or(kCustomPolicy);
      const bool same_type = EqualsIgnoreCase(type, header.policy_type);
      for (const proto::PolicyEntryInfo& entry : policy.entries) {
        if (same_type) deletable.insert(entry.resource);
        listed.insert(
            Printable(same_type ? entry.resource : StrCat(entry.resource, " (--policyType ", type, ")")));
      }
    }
  }
  for (const std::string& resource : resources) {
    const auto pattern = net::ResourcePattern::Parse(resource);
    if (!pattern.ok()) return UsageError(StrCat("option -r/--resources: ", pattern.status().text()));
    if (deletable.contains(pattern->ToString())) continue;
    return {
        StatusCode::kNotFound,
        StrCat(Printable(header.subject), " has no ", header.policy_type, " entry for ", Printable(resource),
               ", so nothing was deleted; its entries: ",
               listed.empty() ? "none" : Join(std::vector<std::string>(listed.begin(), listed.end()), ", "))};
  }
  return {};
}

Status RunDeleteAcl(Session& session) {
  const Arguments& args = session.args();
  proto::AclRequestHeader header{.subject = SubjectOf(args.Text("subject"))};
  if (!args.Has("resources")) {
    // Brokers would ignore the policy type and delete both policies.
    if (args.Has("policyType")) return UsageError("--policyType requires -r/--resources");
    const Status confirmed = session.Confirm(StrCat("delete the entire ACL of ", header.subject));
    if (!confirmed.ok()) return confirmed;
    return ChangeAccess(session, "delete acl", header.subject, &net::AuthStub::DeleteAcl, header);
  }
  const auto resources = ResourcesOption(args);
  if (!resources.ok()) return resources.status();
  const auto type = PolicyTypeOption(args);
  if (!type.ok()) return type.status();
  header.policy_type = *type;
  if (Status exist = CheckEntriesExist(session, header, *resources); !exist.ok()) return exist;
  for (const std::string& resource : *resources) {
    header.resource = resource;
    const std::string name = StrCat(header.subject, " for ", resource);
    const Status deleted = ChangeAccess(session, "delete acl", name, &net::AuthStub::DeleteAcl, header);
    if (!deleted.ok()) return deleted.Annotate(resource);
  }
  return {};
}

Status PrintAcls(Session& session, const Result<std::vector<ListedAclEntry>>& rows) {
  constexpr std::string_view kAclFormat = "%-16s  %-11s  %-22s  %-20s  %-24s  %s%n";
  constexpr TableFormat kAcls = {"entries", kAclFormat, kAclFormat,
                                 "#Subject|#PolicyType|#Resource|#Actions|#SourceIp|#Decision"};
  if (!rows.ok()) return rows.status();
  session.out().TableHeader(kAcls);
  for (const ListedAclEntry& entry : *rows) {
    session.out().Row(kAcls,
                      {entry.subject, entry.policy_type, entry.resource, ListCell(entry.actions),
                       ListCell(entry.source_ips), entry.decision},
                      ToJson(entry));
  }
  return {};
}

Status RunGetAcl(Session& session) {
  const std::string subject = SubjectOf(session.args().Text("subject"));
  return PrintAcls(session, ReadAccess(session, &net::AuthStub::GetAcl, subject));
}

Status RunListAcl(Session& session) {
  const proto::ListAclsRequestHeader filters{.subject_filter = session.args().Text("subject"),
                                             .resource_filter = session.args().Text("resource")};
  return PrintAcls(session, ReadAccess(session, &net::AuthStub::ListAcls, filters));
}

Status RunCopyAcl(Session& session) {
  const auto from = session.Address("fromBroker");
  const auto to = session.Address("toBroker");
  if (!from.ok() || !to.ok()) return from.ok() ? to.status() : from.status();
  auto options = CopySourceOptions(session);
  if (!options.ok()) return options.status();
  AdminConnection source(session.env(), *std::move(options));
  auto acls = source.Call(&net::AuthStub::ListAcls, *from, proto::ListAclsRequestHeader());
  if (!acls.ok()) return acls.status();
  // Deleting the last entry of a policy can leave it behind empty, but brokers do not accept an empty one.
  for (proto::AclInfo& acl : *acls)
    std::erase_if(acl.policies, [](const proto::PolicyInfo& policy) { return policy.entries.empty(); });
  std::erase_if(*acls, [](const proto::AclInfo& acl) { return acl.policies.empty(); });
  std::vector<std::string> subjects = ListOption(session.args(), "subjects");
  if (!session.args().Has("subjects")) {
    for (const proto::AclInfo& acl : *acls) subjects.push_back(acl.subject);
  }
  session.admin().CacheUnreachableServers();
  CopyReport report(session, "acl");
  for (const std::string& name : subjects) {
    const std::string subject = SubjectOf(name);
    const auto acl = std::ranges::find(*acls, subject, &proto::AclInfo::subject);
    report.Add(
        subject,
        acl == acls->end()
            ? Status(StatusCode::kNotFound, "the source has no ACL for this subject")
            : session.Change(StrCat("copy acl ", subject), &net::AuthStub::CreateAcl, *to, *acl).status());
  }
  return report.Finish();
}

// Returns the entries that a client in the role of --producer or --consumer needs. A consumer needs Get for
// its start offsets on Apache's brokers. Rights on a group cover its retry topic.
Result<std::vector<proto::PolicyEntryInfo>> NeededEntries(const Arguments& args) {
  const bool producer = args.Has("producer");
  const bool consumer = args.Has("consumer");
  if (!producer && !consumer) return UsageError("specify --producer, --consumer or both");
  if (consumer != args.Has("group"))
    return UsageError(consumer ? "--consumer requires -g/--group" : "-g/--group requires --consumer");
  std::vector<proto::PolicyEntryInfo> entries;
  const auto allow = [&entries](std::string resource, std::vector<std::string> actions) {
    entries.push_back({.actions = std::move(actions), .decision = "Allow", .resource = std::move(resource)});
  };
  allow(StrCat("Topic:", args.Text("topic")), {});
  if (producer) entries.front().actions.emplace_back("Pub");
  if (consumer) {
    for (const char* action : {"Sub", "Get"}) entries.front().actions.emplace_back(action);
    allow(StrCat("Group:", args.Text("group")), {"Sub", "Get"});
    allow(StrCat("Topic:", names::kDlqPrefix, args.Text("group")), {"Sub", "Get"});
  }
  if (args.Has("trace")) allow(StrCat("Topic:", names::kTraceTopic), {"Pub"});
  for (const proto::PolicyEntryInfo& entry : entries) {
    if (Status valid = CheckGrantable(entry.resource); !valid.ok())
      return valid.Annotate("-t and -g take a name, or a prefix followed by *");
  }
  return entries;
}

// Adds the actions of `needed` to the entry of `policy` for the same resource, or adds `needed` itself.
Status MergeEntry(const proto::PolicyEntryInfo& needed, proto::PolicyInfo& policy) {
  const auto entry = std::ranges::find(policy.entries, needed.resource, &proto::PolicyEntryInfo::resource);
  if (entry == policy.entries.end()) return policy.entries.push_back(needed), Status();
  // A resource has only one entry, so allowing some actions would lift the denial of the others.
  if (!EqualsIgnoreCase(entry->decision, "Allow")) {
    return {StatusCode::kFailedPrecondition,
            StrCat("the user has a Deny entry for ", needed.resource, "; remove it with deleteAcl first")};
  }
  for (const std::string& action : needed.actions) {
    const auto covers = [&action](const std::string& held) {
      return EqualsIgnoreCase(held, action) || EqualsIgnoreCase(held, "All");
    };
    if (std::ranges::none_of(entry->actions, covers)) entry->actions.push_back(action);
  }
  return {};
}

Status GrantAt(Session& session, const Endpoint& broker, const std::vector<proto::PolicyEntryInfo>& needed) {
  const std::string subject = StrCat(kUserSubject, session.args().Text("username"));
  const auto acls = session.admin().Call(&net::AuthStub::GetAcl, broker, subject);
  if (!acls.ok()) return acls.status();
  // Only the needed resources are sent back, so that concurrent changes to the others survive.
  proto::PolicyInfo merged{.policy_type = kCustomPolicy};
  for (const proto::PolicyInfo& policy :
       acls->empty() ? std::vector<proto::PolicyInfo>() : acls->front().policies) {
    if (!EqualsIgnoreCase(policy.policy_type.value_or(kCustomPolicy), kCustomPolicy)) continue;
    for (const proto::PolicyEntryInfo& entry : policy.entries) {
      if (std::ranges::count(needed, entry.resource, &proto::PolicyEntryInfo::resource) > 0)
        merged.entries.push_back(entry);
    }
  }
  for (const proto::PolicyEntryInfo& entry : needed) {
    if (Status added = MergeEntry(entry, merged); !added.ok()) return added.Annotate(broker.ToString());
  }
  std::vector<std::string> rights;
  for (const proto::PolicyEntryInfo& entry : merged.entries) {
    const bool restricted = entry.source_ips && !entry.source_ips->empty();
    rights.push_back(StrCat(Join(entry.actions, ","), " on ", entry.resource,
                            restricted ? StrCat(" from ", Join(*entry.source_ips, ",")) : ""));
  }
  const std::string what = StrCat(subject, " ", Join(rights, "; "));
  const proto::AclInfo acl{.policies = {std::move(merged)}, .subject = subject};
  const auto granted = session.Change(StrCat("grant ", what), &net::AuthStub::CreateAcl, broker, acl);
  if (granted.ok()) session.ReportSuccess(StrCat(broker.ToString(), ": granted ", what));
  return granted.status();
}

Status RunGrant(Session& session) {
  const auto needed = NeededEntries(session.args());
  if (!needed.ok()) return needed.status();
  const auto targets = AccessTargets(session);
  if (!targets.ok()) return targets.status();
  // Reports an unknown user once instead of for each broker.
  const auto acls = CurrentAcls(session, *targets, StrCat(kUserSubject, session.args().Text("username")));
  if (!acls.ok()) return acls.status();
  return session.ApplyToEach(*targets,
                             [&](const Endpoint& broker) { return GrantAt(session, broker, *needed); });
}

constexpr CliOption kAclSubject = {"s", "subject", ValueKind::kText, Need::kRequired,
                                   "the user, as User:NAME"};
constexpr CliOption kAclPolicyType = {
    "", "policyType", ValueKind::kText, Need::kOptional,
    "Custom (the default), or Default for entries that apply only if no Custom entry does"};

constexpr CliOption kSetAcl[] = {
    kAccessBroker,
    kChangeAccessCluster,
    kAclSubject,
    {"r", "resources", ValueKind::kText, Need::kRequired,
     "comma-separated resources: Topic:NAME, Group:NAME, Cluster:NAME or *; a name may end in *"},
    {"a", "actions", ValueKind::kText, Need::kRequired,
     "comma-separated actions: Pub, Sub, Create, Update, Delete, Get, List or All"},
    {"d", "decision", ValueKind::kText, Need::kRequired, "Allow or Deny"},
    {"i", "sourceIp", ValueKind::kText, Need::kOptional,
     "comma-separated client addresses or CIDR ranges to which the entries apply (default: all)"},
    kAclPolicyType};
constexpr CliOption kDeleteAcl[] = {
    kAccessBroker,
    kChangeAccessCluster,
    kAclSubject,
    {"r", "resources", ValueKind::kText, Need::kOptional,
     "comma-separated resources whose entries to delete (default: the entire ACL)"},
    kAclPolicyType};
constexpr CliOption kGetAcl[] = {kAccessBroker, kReadAccessCluster, kAclSubject};
constexpr CliOption kListAcl[] = {
    kAccessBroker,
    kReadAccessCluster,
    {"s", "subject", ValueKind::kText, Need::kOptional, "list only the subjects that contain this text"},
    {"r", "resource", ValueKind::kText, Need::kOptional, "list only the resources that contain this text"}};
constexpr CliOption kCopyAcl[] = {
    kCopyFromBroker,
    kCopyToBroker,
    {"s", "subjects", ValueKind::kText, Need::kOptional, "comma-separated subjects (default: all)"},
    kCopyFromCredentials};
constexpr CliOption kGrant[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "address of the target broker"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional,
     "target all masters and slaves of this cluster (default: the only cluster)"},
    {"u", "username", ValueKind::kText, Need::kRequired, "user name"},
    {"t", "topic", ValueKind::kTopic, Need::kRequired, "topic name, or a prefix followed by *"},
    {"g", "group", ValueKind::kGroup, Need::kOptional, "consumer group name, for --consumer"},
    {"", "producer", ValueKind::kFlag, Need::kOptional, "allow sending to the topic"},
    {"", "consumer", ValueKind::kFlag, Need::kOptional,
     "allow consuming the topic in the group, including its retries and dead letters"},
    {"", "trace", ValueKind::kFlag, Need::kOptional, "also allow writing to the default trace topic"}};

constexpr CommandSpec kAclCommands[] = {
    {"grant", kAccessCategory, "Give a user the rights that a producer or a consumer needs", kGrant,
     "mqadmin grant -u billing --consumer -g billing -t orders", ServerRequirement::kNameServerOptional,
     RunGrant},
    {"createAcl", kAccessCategory, "Add entries to a user's ACL, replacing those for the same resources",
     kSetAcl, "mqadmin createAcl -c DefaultCluster -s User:shop -r 'Topic:orders*' -a Pub -d Allow",
     ServerRequirement::kNameServerOptional, RunCreateAcl},
    {"updateAcl", kAccessCategory, "Change entries of a user's ACL; equivalent to createAcl", kSetAcl,
     "mqadmin updateAcl -c DefaultCluster -s User:shop -r Topic:orders -a Pub -d Allow -i 10.1.0.0/16",
     ServerRequirement::kNameServerOptional, RunUpdateAcl},
    {"deleteAcl", kAccessCategory, "Delete a user's ACL or some of its entries", kDeleteAcl,
     "mqadmin deleteAcl -c DefaultCluster -s User:shop -r Topic:orders",
     ServerRequirement::kNameServerOptional, RunDeleteAcl},
    {"getAcl", kAccessCategory, "Show a user's ACL", kGetAcl, "mqadmin getAcl -c DefaultCluster -s User:shop",
     ServerRequirement::kNameServerOptional, RunGetAcl},
    {"listAcl", kAccessCategory, "List the entries of all ACLs", kListAcl,
     "mqadmin listAcl -c DefaultCluster -r orders", ServerRequirement::kNameServerOptional, RunListAcl},
    {"copyAcl", kAccessCategory, "Copy ACLs from one broker to another, which must have their users",
     kCopyAcl, "mqadmin copyAcl -f old:10911 -t new:10911 --from-credentials old.credentials",
     ServerRequirement::kNameServerOptional, RunCopyAcl},
};

}  // namespace

std::span<const CommandSpec> AclCommands() { return kAclCommands; }

}  // namespace orbitmq::tools
