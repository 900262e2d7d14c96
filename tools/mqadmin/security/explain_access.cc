// SPDX-License-Identifier: Apache-2.0
// The explainAccess command (an OrbitMQ extension): shows which rule allows or denies a request.
#include <algorithm>
#include <map>
#include <utility>

#include "tools/admin/query/cluster/properties_view.h"
#include "tools/mqadmin/print/access_tables.h"
#include "tools/mqadmin/security/access_explanation.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

struct RuleText {
  std::string_view json;
  std::string_view text;
};
// In the order of DecidingRule.
constexpr RuleText kRuleTexts[] = {
    {"authenticationOff", "authenticationEnabled is false, so the broker admits everyone"},
    {"unknownUser", "the user does not exist"},
    {"disabledUser", "the user is disabled"},
    {"superUser", "the user is a super user"},
    {"authorizationOff", "authorizationEnabled is false, so the broker ignores ACLs"},
    {"superUserOnly", "only super users can access internal topics and groups"},
    {"entry", "decided by the "},
    {"noMatchingEntry", "no entry matches"}};

Result<AccessQuery> AccessQueryOf(const Arguments& args) {
  const auto resource = net::ResourcePattern::Parse(args.Text("resource"));
  if (!resource.ok() || resource->is_prefix || resource->type == net::ResourceType::kNamespace) {
    return UsageError(StrCat("option -r/--resource: '", Printable(args.Text("resource")),
                             "' is not a single resource; use Topic:NAME, Group:NAME or Cluster:NAME"));
  }
  AccessQuery query{.type = resource->type, .name = resource->name};
  const auto name = CanonicalChoice("action", args.Text("action"),
                                    {"Pub", "Sub", "Create", "Update", "Delete", "Get", "List"});
  if (!name.ok()) return name.status();
  for (const net::Action action :
       {net::Action::kPub, net::Action::kSub, net::Action::kCreate, net::Action::kUpdate,
        net::Action::kDelete, net::Action::kGet, net::Action::kList}) {
    if (net::ActionsText(net::SetOf(action)) == *name) query.action = action;
  }
  if (args.Has("sourceIp")) {
    const auto source = ParseHostAddress(args.Text("sourceIp"), 0);
    if (!source.ok()) {
      return UsageError(
          StrCat("option -i/--sourceIp: '", Printable(args.Text("sourceIp")), "' is not an IP address"));
    }
    query.source = *source;
  }
  return query;
}

Result<AccessState> FetchAccessState(Session& session, const Endpoint& broker,
                                     std::map<std::string, std::string>& config) {
  if (!config.contains("authenticationEnabled")) {
    session.ReportIncomplete(
        StrCat(broker.ToString(), " does not report whether access control is on; assuming that it is"));
  }
  for (const char* key : {"authenticationWhitelist", "authorizationWhitelist"}) {
    if (IsBlank(config[key])) continue;
    session.ReportIncomplete(StrCat(broker.ToString(), " exempts the request codes ", Printable(config[key]),
                                    " (", key, "); the result applies to the other requests"));
  }
  AccessState state{.authentication_enabled = config["authenticationEnabled"] != "false",
                    .authorization_enabled = config["authorizationEnabled"] != "false"};
  if (!state.authentication_enabled) return state;
  const std::string name = session.args().Text("username");
  const auto users = session.admin().Call(&net::AuthStub::GetUser, broker, name);
  if (!users.ok()) return users.status();
  if (users->empty()) return state;
  state.user = users->front();
  if (!state.authorization_enabled) return state;
  const auto acls = session.admin().Call(&net::AuthStub::GetAcl, broker, StrCat("User:", name));
  if (!acls.ok()) return acls.status();
  if (!acls->empty()) state.acl = acls->front();
  return state;
}

std::string_view PolicyName(const net::AclEntry& entry) {
  return entry.policy == net::PolicyType::kCustom ? "Custom" : "Default";
}

Cell EntryCell(const net::AclEntry& entry) {
  const std::string action_names = net::ActionsText(entry.actions);
  const std::vector<std::string_view> names = Split(action_names, " or ");
  const Cell actions = ListCell({names.begin(), names.end()});
  const Cell sources = ListCell(entry.sources.entries());
  const std::string_view decision = entry.allow ? "Allow" : "Deny";
  const std::string resource = entry.resource.ToString();
  return {StrCat(PolicyName(entry), " entry for ", resource, " (", decision, " ", actions.text,
                 entry.sources.empty() ? "" : StrCat(" from ", sources.text), ")"),
          Json::Object({{"policyType", PolicyName(entry)},
                        {"resource", resource},
                        {"actions", actions.json},
                        {"sourceIps", sources.json},
                        {"decision", decision}})};
}

// Prints the decision as text, and returns it as JSON.
Json PrintDecision(Output& out, const AccessDecision& decision) {
  const RuleText& rule = kRuleTexts[static_cast<size_t>(decision.rule)];
  const std::string action = net::ActionsText(net::SetOf(decision.action));
  const Cell deciding = decision.matching.empty() ? Cell::Null("") : EntryCell(decision.matching.front());
  out.Line(StrCat("  ", action, " on ", decision.resource, " is ", decision.allowed ? "allowed" : "denied",
                  ": ", rule.text, deciding.text));
  std::vector<Json> overridden;
  for (size_t i = 1; i < decision.matching.size(); ++i) {
    const Cell entry = EntryCell(decision.matching[i]);
    out.Line(StrCat("    overrides the ", entry.text));
    overridden.push_back(entry.json);
  }
  std::vector<Json> elsewhere;
  for (const net::AclEntry& entry : decision.for_other_addresses) {
    const std::string resource = entry.resource.ToString();
    out.Line(
        StrCat("    the ", PolicyName(entry), " entry for ", resource, " is restricted to other addresses"));
    elsewhere.push_back(Json::Object({{"policyType", PolicyName(entry)}, {"resource", resource}}));
  }
  return Json::Object({{"resource", decision.resource},
                       {"action", action},
                       {"allowed", decision.allowed},
                       {"rule", rule.json},
                       {"entry", deciding.json},
                       {"overridden", Json::Array(overridden)},
                       {"forOtherAddresses", Json::Array(elsewhere)}});
}

// Returns whether the broker's rules allow the request.
Result<bool> ExplainAt(Session& session, const Endpoint& broker, const AccessQuery& query) {
  const auto properties = session.admin().Call(&net::AdminStub::GetConfig, broker);
  if (!properties.ok()) return properties.status();
  std::map<std::string, std::string> config = ParseProperties(*properties);
  const auto state = FetchAccessState(session, broker, config);
  if (!state.ok()) return state.status();
  const auto decisions = ExplainAccess(query, *state);
  if (!decisions.ok()) return decisions.status();
  const bool allowed = std::ranges::all_of(*decisions, &AccessDecision::allowed);
  const bool dry_run = config["accessControlDryRun"] == "true";
  session.out().Line(
      StrCat(broker.ToString(), ": ", allowed ? "ALLOW" : "DENY",
             dry_run && !allowed ? " (only logged, because accessControlDryRun is true)" : ""));
  std::vector<Json> rights;
  for (const AccessDecision& decision : *decisions) rights.push_back(PrintDecision(session.out(), decision));
  session.out().Append("brokers", Json::Object({{"broker", broker.ToString()},
                                                {"allowed", allowed},
                                                {"dryRun", dry_run},
                                                {"rights", Json::Array(rights)}}));
  return allowed;
}

Status RunExplainAccess(Session& session) {
  const auto query = AccessQueryOf(session.args());
  if (!query.ok()) return query.status();
  if (session.args().Text("username").empty()) return UsageError("option -u/--username must not be empty");
  const auto brokers = session.TargetsOrAll("brokerAddr", "clusterName");
  if (!brokers.ok()) return brokers.status();
  if (brokers->empty())
    return {StatusCode::kUnavailable, "no master is registered; specify a broker with -b"};
  bool allowed = true;
  for (const Endpoint& broker : *brokers) {
    const auto result = ExplainAt(session, broker, *query);
    if (IsUsageError(result.status())) return result.status();
    if (!result.ok()) session.ReportServerFailure(result.status());
    allowed = allowed && result.ok() && *result;
  }
  if (!session.server_failure().ok()) return {};
  session.out().JsonField("allowed", allowed);
  if (!allowed) session.ReportNegativeResult();
  return {};
}

constexpr CliOption kExplainAccess[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "address of the broker to query"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional,
     "query the masters of this cluster (default: all masters)"},
    {"u", "username", ValueKind::kText, Need::kRequired, "user name"},
    {"r", "resource", ValueKind::kText, Need::kRequired, "Topic:NAME, Group:NAME or Cluster:NAME"},
    {"a", "action", ValueKind::kText, Need::kRequired, "Pub, Sub, Create, Update, Delete, Get or List"},
    {"i", "sourceIp", ValueKind::kText, Need::kOptional,
     "the client's IP address; required if the decision depends on it"}};

constexpr CommandSpec kExplainAccessCommands[] = {
    {"explainAccess", kAccessCategory,
     "Show which rule allows or denies a request; exits with 5 if it is denied", kExplainAccess,
     "mqadmin explainAccess -u shop -r Topic:orders -a Pub -i 10.0.2.7",
     ServerRequirement::kNameServerOptional, RunExplainAccess},
};

}  // namespace

std::span<const CommandSpec> ExplainAccessCommands() { return kExplainAccessCommands; }

}  // namespace orbitmq::tools
