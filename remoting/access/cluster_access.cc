// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/cluster_access.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/access/configured_account.h"
#include "remoting/access/security_warnings.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::net {
namespace {

using Reach = RequestTarget::Reach;

UserRef ConfiguredUser(const std::optional<proto::SessionCredentials>& configured, std::string_view name) {
  return configured && configured->access_key == name ? SuperUserOf(*configured) : nullptr;
}

// Like Authenticator::Verify, it takes as long for a user who does not exist.
bool HasCredentials(const Authenticator::Claim& claim, const Authenticator::Passwords& passwords) {
  if (claim.access_key.empty()) return !passwords.current.empty();  // A client certificate names the user.
  return std::ranges::any_of(std::array{passwords.current, passwords.previous},
                             [&claim](std::string_view password) {
                               return HasValidSignature(*claim.command, password) && !password.empty();
                             });
}

Resource ResourceOf(const RequestTarget& target, std::string_view cluster) {
  return target.topic.empty() ? Resource{ResourceType::kCluster, cluster}
                              : Resource{ResourceType::kTopic, target.topic};
}

std::string RequirementText(const RequestKind& kind, const RequestTarget& target) {
  if (target.reach == Reach::kServers) return "the cluster key";
  const std::string right =
      kind.scope == Scope::kSuperUser ? "a super user" : ActionsText(kind.accepted_actions());
  if (target.reach == Reach::kAnyCluster) return right;
  if (target.clusters.empty())
    return StrCat(right, " in every cluster of this server, or the recovery account");
  const std::vector<std::string> clusters(target.clusters.begin(), target.clusters.end());
  return StrCat(right, " in the cluster ", Printable(Join(clusters, " and "), 256));
}

}  // namespace

// Valid for one request, because `clusters` depends on its action.
class ClusterAccess::Sender final : public Principal {
 public:
  struct Rights {
    bool super_user = true;
    std::optional<std::set<std::string>> clusters{};  // nullopt for all.
  };
  Sender(std::string_view user, const HostAddress& host, Rights rights)
      : user_(user), host_(host), rights_(std::move(rights)) {}
  bool Covers(const std::string& cluster) const {
    return !rights_.clusters || rights_.clusters->contains(cluster);
  }

  const std::string& user() const override { return user_; }
  bool is_super_user() const override { return rights_.super_user; }
  const HostAddress& host() const override { return host_; }
  // Only a broker's handlers call the rest.
  bool MayPublishTo(std::string_view) const override { return true; }
  Status CheckRecord(int32_t, const MessageView&, std::string_view) const override { return {}; }
  void AuditChange(ServerRequest&, std::string, std::string) const override {}
  void AuditInvalidPosition(int32_t, LogOffset) const override {}

 private:
  const std::string user_;
  const HostAddress host_;
  const Rights rights_;
};

Result<std::unique_ptr<ClusterAccess>> ClusterAccess::Open(Dependencies deps) {
  std::string path = deps.options.audit_log_file;
  if (path.empty() && !deps.options.cluster_key)
    return std::make_unique<ClusterAccess>(std::move(deps), nullptr);
  if (path.empty()) path = deps.directory + "/audit.jsonl";
  auto audit = AuditLog::Open(deps.env, deps.disk, std::move(path));
  if (!audit.ok()) return audit.status().Annotate("auditLogFile");
  return std::make_unique<ClusterAccess>(std::move(deps), *std::move(audit));
}

ClusterAccess::ClusterAccess(Dependencies deps, std::unique_ptr<AuditLog> audit)
    : env_(deps.env),
      options_(deps.options),
      registered_(deps.registered ? std::move(deps.registered) : [] { return RegisteredClusters(); }),
      started_at_(env_.clock().Monotonic()),
      authenticator_(env_.clock(), options_),
      audit_(std::move(audit)) {
  if (options_.cluster_key && !deps.users.controllers.empty())
    shared_ = std::make_unique<SharedUsers>(env_, options_, std::move(deps.users));
}

void ClusterAccess::Start() {
  if (shared_ == nullptr) return;
  WarnWithoutRecoveryUser(env_.log(), options_);
  shared_->Start();
}

void ClusterAccess::AwaitUsers() {
  if (shared_ != nullptr) shared_->AwaitCopies();
}

RequestCheck ClusterAccess::AsRequestCheck(TargetOf target_of) {
  if (audit_ == nullptr) return nullptr;
  return std::bind_front(&ClusterAccess::Check, this, std::move(target_of));
}

bool ClusterAccess::MaySeeCluster(const ServerRequest& request, const std::string& cluster) {
  return request.principal() == nullptr || static_cast<const Sender&>(*request.principal()).Covers(cluster);
}

std::optional<Response> ClusterAccess::Check(const TargetOf& target_of, const RequestKind& kind,
                                             ServerRequest& request, PrincipalRef& principal) {
  if (kind.scope == Scope::kPublic) return std::nullopt;
  const Peer& peer = *request.peer();
  const proto::CommandView& command = request.command();
  const bool exempt = !options_.RequiresSignature(kind.code) ||
                      options_.IsTrustedServer(peer.remote(), peer.certificate_name());
  if (exempt && !ConcernsUsers(kind, command) && !peer.exempt_from_tls()) {
    principal = nullptr;
  } else if (const Status admitted = Admit(target_of, kind, request, principal); !admitted.ok()) {
    return ErrorResponse(proto::ResponseCode::kNoPermission, std::string(admitted.text()));
  }
  const bool only_compares =
      kind.code == proto::RequestCode::kReconcileClusterTable && command.Ext("keep").value_or("").empty();
  if (IsAudited(kind, command) && !only_compares) {
    const bool sets_options = kind.code == proto::RequestCode::kUpdateNamesrvConfig ||
                              kind.code == proto::RequestCode::kUpdateControllerConfig;
    audit_->RecordWhenAnswered(
        kind, request, principal.get(),
        sets_options ? DescribeOptionChange(command.body, {}) : DescribeRequest(kind, command));
  }
  return std::nullopt;
}

// As on a broker, no dry run, whitelist or trusted address gives access to the users.
bool ClusterAccess::ConcernsUsers(const RequestKind& kind, const proto::CommandView& request) const {
  return kind.scope == Scope::kSuperUser && options_.cluster_key &&
         !(kind.code == proto::RequestCode::kReconcileClusterTable &&
           request.Ext("table") == proto::kQuotasTable);
}

Status ClusterAccess::Admit(const TargetOf& target_of, const RequestKind& kind, const ServerRequest& request,
                            PrincipalRef& principal) {
  const Authenticator::Claim claim = Authenticator::ClaimOf(request);
  const std::string_view name = authenticator_.ClaimedUser(claim);
  const HostAddress& host = claim.peer.remote_host();
  const Result<Accounts> accounts = Authenticate(claim, std::exchange(principal, nullptr).get());
  if (!accounts.ok())
    return Deny(kind, request, AuditLog::Kind::kAnonymous,
                {.resource = "Cluster", .detail = std::string(accounts.status().text())});
  if (name == kServerAccessKey || accounts->unrestricted != nullptr) {
    principal = std::make_shared<const Sender>(name, host, Sender::Rights{});
    return {};
  }
  const RequestTarget target = kind.scope == Scope::kServer ? RequestTarget() : target_of(request.command());
  Sender::Rights rights{.super_user = false};
  std::set<std::string> allowed;
  for (const auto& [cluster, user] : accounts->by_cluster) {
    if (user == nullptr || !Allows(*user, kind, ResourceOf(target, cluster), host)) continue;
    allowed.insert(cluster);
    rights.super_user |= user->super_user;
  }
  if (!options_.dry_run) rights.clusters = allowed;
  principal = std::make_shared<const Sender>(name, host, std::move(rights));
  if (target.reach == Reach::kAnyCluster && !allowed.empty()) return {};
  const bool covered = target.clusters.empty() ? allowed.size() == accounts->by_cluster.size()
                                               : std::ranges::includes(allowed, target.clusters);
  if (target.reach == Reach::kClusters && covered) return {};
  const std::string resource =
      ResourceOf(target, target.clusters.size() == 1 ? *target.clusters.begin() : "*").ToString();
  return Deny(kind, request, AuditLog::Kind::kDenial,
              {.resource = resource,
               .detail = StrCat("User:", name, " has no permission to access ", resource, " from ",
                                host.IpText(), ". The request needs ", RequirementText(kind, target), ".")});
}

ClusterAccess::Accounts ClusterAccess::FindAccounts(std::string_view name) const {
  UserRef configured = ConfiguredUser(options_.initial_user, name);
  if (configured == nullptr) configured = ConfiguredUser(options_.inner_credentials, name);
  Accounts accounts;
  if (const auto& recovery = options_.recovery_user; recovery && recovery->access_key == name)
    accounts.unrestricted = std::make_shared<const User>(RecoveryUserOf(*recovery, options_.cluster_key));
  const auto view = shared_ == nullptr ? nullptr : shared_->view();
  if (configured != nullptr && view == nullptr) accounts.unrestricted = configured;
  if (view == nullptr) return accounts;
  // Only the leader can tell that the configured password has not been replaced.
  accounts.incomplete = !view->list;
  if (!view->list) return accounts;
  RegisteredClusters clusters = registered_();
  for (const std::string& cluster : view->list->with_groups) clusters.try_emplace(cluster, true);
  accounts.incomplete = clusters.empty();
  for (const auto& [cluster, shares_users] : clusters) {
    UserRef& user = accounts.by_cluster[cluster];
    const auto followed = view->clusters.find(cluster);
    const SharedUsers::Users* copy =
        followed == view->clusters.end() ? nullptr : followed->second.users.get();
    if (copy != nullptr && view->list->with_groups.contains(cluster)) {
      const auto found = copy->find(name);
      if (found != copy->end() && accounts.unrestricted == nullptr) user = found->second;
    } else if (copy == nullptr && !shares_users && !view->list->with_users.contains(cluster)) {
      user = configured;
    } else {
      accounts.incomplete = true;
    }
  }
  return accounts;
}

Result<ClusterAccess::Accounts> ClusterAccess::Authenticate(const Authenticator::Claim& claim,
                                                            const Principal* previous) {
  const std::string_view name = authenticator_.ClaimedUser(claim);
  const bool proven = previous != nullptr && previous->user() == name;
  if (name.empty() || name == kServerAccessKey) {
    if (Status verified = authenticator_.Verify(claim, {}, proven); !verified.ok()) return verified;
    if (claim.peer.exempt_from_tls()) return Authenticator::NeedsTls(name);
    return Accounts();
  }
  Accounts accounts = FindAccounts(name);
  std::vector<UserRef*> candidates = {&accounts.unrestricted};
  for (auto& [cluster, user] : accounts.by_cluster) candidates.push_back(&user);
  // Only one is verified, so that the same name in another cluster does not count as a failed login.
  UserRef best;
  bool enabled = false;
  bool super_user = false;
  for (UserRef* user : candidates) {
    const bool matches = HasCredentials(claim, PasswordsOf(user->get(), env_.clock()));
    if (matches || best == nullptr) best = *user;
    if (!matches || !(*user)->enabled) *user = nullptr;
    enabled |= *user != nullptr;
    super_user |= *user != nullptr && (*user)->super_user;
  }
  if (Status verified = authenticator_.Verify(claim, PasswordsOf(best.get(), env_.clock()), proven);
      !verified.ok())
    return Status(verified.code(), StrCat(verified.text(), HintFor(accounts)));
  if (!enabled) return Status(StatusCode::kPermissionDenied, StrCat("User:", name, " is disabled."));
  if (super_user) options_.plaintext_signers->Record(env_, name, claim.peer);
  if (super_user && claim.peer.exempt_from_tls()) return Authenticator::NeedsTls(name);
  return accounts;
}

// The hint must not depend on the user's name.
std::string_view ClusterAccess::HintFor(const Accounts& accounts) const {
  if (shared_ == nullptr)
    return " A NameServer without controllers (controllerAddr) knows only the super users in its own "
           "configuration.";
  if (!accounts.incomplete) return "";
  return " This server may lack your cluster's users, for which it needs the controllers' leader and a "
         "broker. Until "
         "then, use the recovery account (recoveryUser).";
}

// ACLs apply even without authorizationEnabled, which would otherwise let every application elect masters.
bool ClusterAccess::Allows(const User& user, const RequestKind& kind, const Resource& resource,
                           const HostAddress& host) const {
  if (user.super_user || kind.scope == Scope::kSuperUser) return user.super_user;
  if (options_.unauthorized_codes.contains(kind.code)) return true;
  // Only a broker can tell which groups a retry topic belongs to.
  if (resource.type == ResourceType::kTopic &&
      (IsSystemTopic(resource.name) || IsSendForbiddenTopic(resource.name) || IsRetryTopic(resource.name)))
    return false;
  // Get on the cluster lists its topics on a broker too.
  const ActionSet actions =
      kind.accepted_actions() | SetOf(kind.action == Action::kList ? Action::kGet : kind.action);
  const AclEntry* entry = user.acl.Decide(resource, actions, host);
  return entry != nullptr && entry->allow;
}

Status ClusterAccess::Deny(const RequestKind& kind, const ServerRequest& request, AuditLog::Kind audited_as,
                           AuditEvent event) {
  const bool enforced = !options_.dry_run || ConcernsUsers(kind, request.command()) ||
                        (audited_as == AuditLog::Kind::kAnonymous && request.peer()->exempt_from_tls());
  event.user = Printable(authenticator_.ClaimedUser(Authenticator::ClaimOf(request)));
  event.address = request.peer()->remote_host().IpText();
  event.code = kind.code;
  event.action = ActionsText(SetOf(kind.action));
  event.result = enforced ? "denied" : "would deny";
  audit_->Record(audited_as, event);
  return enforced ? Status(StatusCode::kPermissionDenied, event.detail) : Status();
}

proto::TableCopies ClusterAccess::DescribeCopies() const {
  proto::TableCopies tables;
  if (shared_ == nullptr) return tables;
  const auto view = shared_->view();
  RegisteredClusters clusters = registered_();
  if (view->list) {
    for (const std::string& cluster : view->list->with_groups) clusters[cluster] = true;
  }
  for (const auto& [cluster, expected] : clusters) {
    if (!expected) continue;
    if (const auto followed = view->clusters.find(cluster); followed != view->clusters.end()) {
      tables.copies.push_back(followed->second.follower->status());
      continue;
    }
    tables.copies.push_back(
        {std::chrono::duration_cast<Millis>(env_.clock().Monotonic() - started_at_).count(),
         {cluster, std::string(proto::kUsersTable)},
         view->list ? "this server's controllers do not know the cluster"
                    : "cannot reach the controllers' leader"});
  }
  return tables;
}

void ClusterAccess::ServeAudit(ServerRequest request) const {
  if (!options_.cluster_key) {
    return ReplyError(request, proto::ResponseCode::kRequestCodeNotSupported,
                      "reading the audit log needs access control");
  }
  ServeAuditLog(env_.files(), audit_->path(), std::move(request));
}

void ClusterAccess::ServeCopies(ServerRequest request) const {
  proto::TableCopies tables = DescribeCopies();
  std::erase_if(tables.copies, [&request](const proto::TableCopyStatus& copy) {
    return !MaySeeCluster(request, copy.id.cluster);
  });
  ReplyBody(request, proto::EncodeBody(tables));
}

}  // namespace orbitmq::net
