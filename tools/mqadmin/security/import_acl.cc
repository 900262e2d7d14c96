// SPDX-License-Identifier: Apache-2.0
// The importAcl command (an OrbitMQ extension): creates users and ACLs from Apache's plain_acl.yml.
#include <algorithm>

#include "tools/admin/query/security/access_queries.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/print/access_tables.h"
#include "tools/mqadmin/security/plain_acl.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {
namespace {

constexpr uint64_t kPlainAclBytesMax = uint64_t{16} << 20;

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

Status RunImportAcl(Session& session) {
  const std::string path = session.args().Text("file");
  const auto text = ReadWholeFile(session.env().files(), path, kPlainAclBytesMax);
  if (!text.ok()) return {StatusCode::kFailedPrecondition, text.status().text()};
  const auto file = ParsePlainAcl(*text);
  if (!file.ok()) return file.status().Annotate(path);
  for (const std::string& problem : file->problems) session.ReportIncomplete(StrCat(path, " ", problem));
  const auto targets = AccessTargets(session);
  if (!targets.ok()) return targets.status();
  int64_t problems = std::ssize(file->problems);
  const Status applied = session.ApplyToEach(*targets, [&](const Endpoint& broker) {
    const auto failures = ImportAt(session, broker, file->accounts);
    if (failures.ok()) problems += *failures;
    return failures.status();
  });
  if (!applied.ok() || problems == 0) return applied;
  return {StatusCode::kFailedPrecondition,
          StrCat(Pluralize(problems, "item"), " cannot be carried over; the rest ",
                 session.dry_run() ? "would be" : "has been", " imported")};
}

constexpr CliOption kImportAcl[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOptional, "address of the target broker"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOptional,
     "target all masters and slaves of this cluster (default: the only cluster)"},
    {"f", "file", ValueKind::kPath, Need::kRequired, "the plain_acl.yml of Apache's broker"}};

constexpr CommandSpec kImportAclCommands[] = {
    {"importAcl", kAccessCategory, "Create users and ACLs from Apache's plain_acl.yml", kImportAcl,
     "mqadmin importAcl -f plain_acl.yml --dry-run", ServerRequirement::kNameServerOptional, RunImportAcl},
};

}  // namespace

std::span<const CommandSpec> ImportAclCommands() { return kImportAclCommands; }

}  // namespace orbitmq::tools
