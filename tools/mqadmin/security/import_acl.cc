// SPDX-License-Identifier: Apache-2.0
// The importAcl command (an OrbitMQ extension): creates users and ACLs from Apache's plain_acl.yml.
#include <algorithm>

#include "tools/admin/query/security/access_queries.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/print/access_tables.h"
#include "tools/mqadmin/security/plain_acl.h"
#include "tools/mqadmin/security/security_directory.h"
#include "tools/mqadmin/security/user_file.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

Status ExistingUser(std::string_view difference) {
  return {StatusCode::kAlreadyExists, StrCat("it already exists with ", difference,
                                             " and is left unchanged; to replace it, run deleteUser first")};
}

// Never changes an existing user or ACL, so that a second run cannot undo an operator's later changes. It
// does add the ACL of a user that an interrupted run has created.
Status ImportAccount(Session& session, const Endpoint& broker, const PlainAccount& account,
                     const AccessTable& existing) {
  const std::string name = Printable(account.user.username);
  const auto found = existing.find(account.user.username);
  const bool exists = found != existing.end();
  const bool has_acl = exists && !found->second.entries.empty();
  const UserAccess wanted = AccessOf(account.user, account.acl);
  if (exists && (found->second.super_user != wanted.super_user || !found->second.enabled))
    return ExistingUser("another type or status");
  if (has_acl && found->second != wanted) return ExistingUser("another ACL");
  // OrbitMQ's broker accepts this for an existing user only if the password is the same.
  const Status created =
      session
          .Change(exists ? StrCat("compare the password of the existing user ", name)
                         : StrCat("create ", wanted.super_user ? "super " : "", "user ", name),
                  &net::AuthStub::CreateUser, broker, account.user)
          .status();
  if (created.code() == StatusCode::kAlreadyExists) return ExistingUser("a password that may differ");
  if (!created.ok()) return created;
  const bool needs_acl = !has_acl && !wanted.entries.empty();
  if (needs_acl) {
    const std::vector<std::string> entries(wanted.entries.begin(), wanted.entries.end());
    const auto granted = session.Change(StrCat("create the ACL of ", name, " (", Join(entries, "; "), ")"),
                                        &net::AuthStub::CreateAcl, broker, account.acl);
    if (!granted.ok()) return granted.status();
  }
  session.ReportSuccess(StrCat(broker.ToString(), ": ", wanted.super_user ? "super " : "", "user ", name,
                               exists && !needs_acl ? " is up to date" : " imported"));
  return {};
}

// Returns the number of accounts that conflict with a user or that the broker rejects as invalid.
Result<int64_t> ImportAt(Session& session, const Endpoint& broker,
                         const std::vector<PlainAccount>& accounts) {
  const auto existing = FetchAccessTable(session.admin(), broker);
  if (existing.status().code() == StatusCode::kNotSupported) {
    return Status(StatusCode::kNotSupported,
                  StrCat(broker.ToString(),
                         " has no user table. Choose an OrbitMQ broker with clusterKeyFile with -b, or "
                         "prepare a broker that has not started yet with --broker-conf"));
  }
  if (!existing.ok()) return existing.status();
  int64_t failures = 0;
  for (const PlainAccount& account : accounts) {
    const Status imported = ImportAccount(session, broker, account, *existing);
    if (imported.ok()) continue;
    if (AdminConnection::Unreachable(imported)) return imported;
    session.ReportIncomplete(StrCat("user ", Printable(account.user.username), " is not imported at ",
                                    broker.ToString(), ": ", imported.text()));
    ++failures;
  }
  return failures;
}

Result<int64_t> ImportAtBrokers(Session& session, const std::vector<PlainAccount>& accounts) {
  const auto targets = AccessTargets(session);
  if (!targets.ok()) return targets.status();
  int64_t total = 0;
  const Status applied = session.ApplyToEach(*targets, [&](const Endpoint& broker) {
    const auto failures = ImportAt(session, broker, accounts);
    if (failures.ok()) total += *failures;
    return failures.status();
  });
  if (!applied.ok()) return applied;
  return total;
}

Result<int64_t> ImportIntoDataDirectory(Session& session, const std::vector<PlainAccount>& accounts) {
  auto config = session.ReadConfigFile("broker-conf");
  if (!config.ok()) return config.status();
  const UserFile::Location location{.root = (*config)["storePathRootDir"],
                                    .key_file = (*config)["clusterKeyFile"]};
  auto file = UserFile::Open(session.env().files(), location);
  if (!file.ok()) return AsLocalFailure(file.status().Annotate(session.args().Text("broker-conf")));
  int64_t failures = 0;
  std::vector<std::string> reports;
  for (const PlainAccount& account : accounts) {
    const UserAccess access = AccessOf(account.user, account.acl);
    const std::string user =
        StrCat(access.super_user ? "super " : "", "user ", Printable(account.user.username));
    const Result<bool> added = file->Add(account);
    if (!added.ok()) {
      session.ReportIncomplete(StrCat(user, " is not imported: ", added.status().text()));
      ++failures;
    } else if (*added && session.dry_run()) {
      const std::vector<std::string> entries(access.entries.begin(), access.entries.end());
      session.out().Message(StrCat("would create ", user, entries.empty() ? "" : ": ", Join(entries, "; ")));
    } else {
      reports.push_back(StrCat(file->path(), ": ", user, *added ? " imported" : " is up to date"));
    }
  }
  if (Status saved = session.dry_run() ? Status() : file->Save(); !saved.ok()) return AsLocalFailure(saved);
  for (const std::string& report : reports) session.ReportSuccess(report);
  return failures;
}

Status RunImportAcl(Session& session) {
  const bool offline = session.args().Has("broker-conf");
  if (offline && (session.args().Has("brokerAddr") || session.args().Has("clusterName")))
    return UsageError("--broker-conf cannot be combined with -b or -c");
  const std::string path = session.args().Text("file");
  const auto file = ReadPlainAcl(session.env().files(), path);
  if (!file.ok()) return file.status();
  for (const std::string& problem : file->problems) session.ReportIncomplete(StrCat(path, " ", problem));
  const Result<int64_t> failures =
      offline ? ImportIntoDataDirectory(session, file->accounts) : ImportAtBrokers(session, file->accounts);
  if (!failures.ok()) return failures.status();
  const int64_t problems = std::ssize(file->problems) + *failures;
  if (problems == 0) return {};
  return {StatusCode::kFailedPrecondition,
          StrCat(Pluralize(problems, "item"), " cannot be carried over; the rest ",
                 session.dry_run() ? "would be" : "has been", " imported")};
}

constexpr CliOption kImportAcl[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "address of the target broker"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional,
     "target all masters and slaves of this cluster (default: the only cluster)"},
    {"f", "file", ValueKind::kPath, Need::kRequired, "the plain_acl.yml of Apache's broker"},
    {"", "broker-conf", ValueKind::kPath, Need::kOptional,
     "instead of contacting a broker, write to the data directory of the OrbitMQ broker that will start with "
     "this configuration file; Apache's broker may still be running there"}};

constexpr CommandSpec kImportAclCommands[] = {
    {"importAcl", kAccessCategory, "Create users and ACLs from Apache's plain_acl.yml", kImportAcl,
     "mqadmin importAcl -f plain_acl.yml --dry-run", ServerRequirement::kNameServerOptional, RunImportAcl},
};

}  // namespace

std::span<const CommandSpec> ImportAclCommands() { return kImportAclCommands; }

}  // namespace orbitmq::tools
