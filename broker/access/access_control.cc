// SPDX-License-Identifier: Apache-2.0
#include "broker/access/access_control.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "broker/access/change_description.h"
#include "common/base/strings.h"
#include "remoting/access/security_warnings.h"
#include "remoting/protocol/bodies/security/stored_users.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kDeferredCloseDelay = std::chrono::seconds(5);

Status NotAuthenticated(std::string_view text) { return {StatusCode::kPermissionDenied, text}; }
Status DisabledUser(const User& user) {
  return NotAuthenticated(StrCat("User:", user.name, " is disabled."));
}

// `request` must have been authenticated as `user`.
Login::Password PasswordUsed(const net::ServerRequest& request, const User& user) {
  if (!request.peer()->verified_user().empty() ||
      net::Authenticator::ClaimOf(request).access_key != user.name)
    return Login::Password::kUnknown;
  const bool current =
      user.previous_password.empty() || net::HasValidSignature(request.command(), user.password);
  return current ? Login::Password::kCurrent : Login::Password::kPrevious;
}

// One name for each entry that can match a resource of this type. If the list allows an action on any name,
// it allows it on one of these.
std::vector<std::string> RepresentativeNames(const User& user, net::ResourceType type) {
  std::vector<std::string> names;
  for (const proto::PolicyInfo& policy : user.acl.ToInfo(user.name).policies) {
    for (const proto::PolicyEntryInfo& entry : policy.entries) {
      const auto pattern = net::ResourcePattern::Parse(entry.resource);
      if (!pattern.ok() || (pattern->type != type && pattern->type != net::ResourceType::kAny)) continue;
      // No valid name has this character, so no more specific entry matches the result.
      names.push_back(pattern->is_prefix ? pattern->name + "?" : pattern->name);
    }
  }
  return names;
}

}  // namespace

// A user as they were when a request was authenticated. Later grants apply from the next request on, and a
// revocation closes the connection.
class AccessControl::Sender final : public net::Principal {
 public:
  Sender(AccessControl& owner, UserRef user, const HostAddress& host, bool forwarded = false,
         Login::Password password = Login::Password::kUnknown)
      : owner_(owner), user_(std::move(user)), host_(host), forwarded_(forwarded), password_(password) {}

  const std::string& user() const override { return user_->name; }
  bool is_super_user() const override { return user_->super_user; }
  bool is_forwarded() const override { return forwarded_; }
  const HostAddress& host() const override { return host_; }
  bool revoked() const override {
    return user_ != owner_.server_user_ && IsRevocation(*user_, owner_.users_.Find(user()).get());
  }
  const UserRef& entry() const { return user_; }

  Login::Password password() const { return password_; }

  bool MayPublishTo(std::string_view topic) const override {
    return IsUnrestricted(proto::RequestCode::kCheckTransactionState) || owner_.options_.dry_run ||
           FirstMissing(owner_.required_.OfTopic(net::SetOf(net::Action::kPub), topic)) == nullptr;
  }

  Status CheckRecord(int32_t code, const MessageView& record, std::string_view group) const override {
    if (IsUnrestricted(code)) return {};
    const std::vector<Rights> ways =
        owner_.required_.OfRecord(owner_.kind_of_(code).accepted_actions(), record, group);
    if (std::ranges::any_of(ways, [this](const Rights& rights) { return FirstMissing(rights) == nullptr; }))
      return {};
    return Deny(code, *FirstMissing(ways.front()), "the message's topic");
  }

  void AuditInvalidPosition(int32_t code, LogOffset at) const override {
    if (IsUnrestricted(code)) return;
    (void)owner_.Deny({code, user(), host_}, nullptr, StrCat("no record starts at log offset ", at.value));
  }

  void AuditChange(net::ServerRequest& request, std::string resource, std::string detail) const override {
    owner_.audit_->RecordWhenAnswered(owner_.kind_of_(request.command().code), request, this,
                                      {std::move(resource), std::move(detail)});
  }

  bool IsUnrestricted(int32_t code) const {
    const net::AccessOptions& options = owner_.options_;
    return user_->super_user || !options.authorizes() || options.unauthorized_codes.contains(code);
  }

  // Returns null if the user, who is not a super user, has all of the rights.
  const Right* FirstMissing(const Rights& rights) const {
    for (const Right& right : rights) {
      if (right.super_user_only && !(right.statistics && AllowsEvery(right.type, right.actions)))
        return &right;
      if (!Allows(right.resource(), right.actions)) return &right;
    }
    return nullptr;
  }

  // The result names nothing but `requested`, which must come from the request. The audit log also names the
  // missing right and the entry that denies it.
  Status Deny(int32_t code, const Right& missing, std::string_view requested) const {
    const net::AclEntry* entry =
        missing.super_user_only ? nullptr : user_->acl.Decide(missing.resource(), missing.actions, host_);
    std::string needs = missing.super_user_only ? "a super user" : net::ActionsText(missing.actions);
    if (missing.super_user_only && missing.statistics)
      StrAppend(needs, ", or Get on every ", missing.type == net::ResourceType::kTopic ? "topic" : "group");
    const std::string text =
        StrCat("User:", user(), " has no permission to access ", requested, " from ", host_.IpText(), ", ",
               entry == nullptr ? "no matched policies" : "the decision is deny", ". The request needs ",
               needs, ".");
    const std::string detail =
        entry == nullptr ? text : StrCat(text, " The entry for ", entry->resource.ToString(), " denies it.");
    const bool enforced = !owner_.Deny({code, user(), host_}, &missing, detail).ok();
    return enforced ? Status(StatusCode::kPermissionDenied, text) : Status();
  }

 private:
  bool Allows(const net::Resource& resource, net::ActionSet actions) const {
    const net::AclEntry* entry = user_->acl.Decide(resource, actions, host_);
    return entry != nullptr && entry->allow;
  }
  bool AllowsEvery(net::ResourceType type, net::ActionSet actions) const {
    const auto allows = [&](std::string_view name) { return Allows({type, name}, actions); };
    // Only a pattern without a prefix matches the empty name.
    return allows("") && std::ranges::all_of(RepresentativeNames(*user_, type), allows);
  }

  AccessControl& owner_;
  const UserRef user_;
  const HostAddress host_;
  const bool forwarded_;
  const Login::Password password_;
};

AccessControl::AccessControl(const Dependencies& deps, std::unique_ptr<net::AuditLog> audit)
    : env_(deps.env),
      options_(deps.options.Get()->access),
      users_(deps.users),
      kind_of_(deps.kind_of),
      required_(deps.options, deps.groups, deps.offsets),
      server_user_(
          std::make_shared<const User>(User{.name = std::string(net::kServerAccessKey), .super_user = true})),
      audit_(std::move(audit)),
      authenticator_(env_.clock(), options_) {
  if (!options_.enforced()) return;
  users_.OnRevoked([this](const std::string& user) {
    const auto peers = connections_.ConnectionsToClose(user, users_.Find(user).get(),
                                                       env_.clock().Monotonic() + kDeferredCloseDelay);
    if (peers.empty()) return;
    env_.log().Info("closing the connections of a user who has lost a right or a password",
                    {{"user", user}, {"connections", static_cast<uint64_t>(peers.size())}});
    for (const auto& peer : peers) peer->Close();
  });
}

void AccessControl::CloseOverdueConnections() {
  for (const auto& peer : connections_.TakeOverdue(env_.clock().Monotonic())) peer->Close();
}

std::optional<net::Response> AccessControl::Check(const net::RequestKind& kind, net::ServerRequest& request,
                                                  net::PrincipalRef& principal) {
  const proto::CommandView& command = request.command();
  const net::Peer& peer = *request.peer();
  Status status;
  if (NeedsSignature(kind, peer)) {
    const bool lacks_users = (options_.enforced() || peer.exempt_from_tls()) && users_.unusable();
    status = Authenticate(request, principal);
    // Clients retry this code on another broker, but give up after a denial.
    if (!status.ok() && lacks_users) {
      return net::ErrorResponse(
          proto::ResponseCode::kServiceNotAvailable,
          "this broker is waiting for the cluster's users from the controllers; use another broker");
    }
    if (status.ok()) {
      status = Authorize(kind, command, static_cast<const Sender&>(*principal));
      if (!status.ok())
        RecordDeniedConsumer(kind, command, {kind.code, principal->user(), principal->host()}, status);
    } else {
      const Origin origin{kind.code, authenticator_.ClaimedUser(net::Authenticator::ClaimOf(request)),
                          peer.remote_host(),
                          peer.exempt_from_tls() ? Origin::kClaimedWithoutTls : Origin::kClaimed};
      status = Deny(origin, nullptr, std::string(status.text()));
      if (!status.ok()) RecordDeniedConsumer(kind, command, origin, status);
    }
  } else {
    principal = nullptr;
  }
  if (!status.ok()) return net::ErrorResponse(proto::ResponseCode::kNoPermission, std::string(status.text()));
  const bool asks_for_rights = kind.code == proto::RequestCode::kConsoleLogin && !command.body.empty();
  if (net::IsAudited(kind, command) && !asks_for_rights) {
    // A super user who changes their own password must still receive the response.
    if (kind.scope == net::Scope::kSuperUser) connections_.DeferClose(peer.id());
    audit_->RecordWhenAnswered(kind, request, principal.get(), DescribeChange(kind, command));
  }
  return std::nullopt;
}

Result<net::PrincipalRef> AccessControl::AuthenticateCall(const net::Authenticator::Claim& claim,
                                                          int32_t code, const net::PrincipalRef& previous) {
  if (!options_.authentication_enabled) return net::PrincipalRef();
  const HostAddress& host = claim.peer.remote_host();
  Result<UserRef> user = VerifySender(claim, previous.get());
  if (user.ok() && !(*user)->enabled) user = DisabledUser(**user);
  if (!user.ok()) {
    const Status denied = Deny({code, authenticator_.ClaimedUser(claim), host, Origin::kClaimed}, nullptr,
                               std::string(user.status().text()));
    if (denied.ok()) return net::PrincipalRef();
    // The request has not been read yet, so only the user can lead to a group.
    denied_consumers_.Record("", authenticator_.ClaimedUser(claim), host.IpText(), denied.text());
    return denied;
  }
  if (previous != nullptr && static_cast<const Sender&>(*previous).entry() == *user) return previous;
  return net::PrincipalRef(std::make_shared<const Sender>(*this, *std::move(user), host));
}

Status AccessControl::AuthorizeCall(const net::Principal& caller, const net::RequestKind& kind,
                                    const proto::Command& request) const {
  std::vector<proto::ExtEntry> fields;
  for (const auto& [key, value] : request.ext.entries()) fields.push_back({key, value});
  const Bytes body = request.JoinedBody();
  proto::CommandView view;
  view.code = request.code;
  view.ext = fields;
  view.body = body.view();
  const Status status = Authorize(kind, view, static_cast<const Sender&>(caller));
  // A consumer asks for the route of its topic before it names its group.
  if (!status.ok() && (kind.accepted_actions() & net::SetOf(net::Action::kSub)) != 0)
    denied_consumers_.Record(view.Ext("group").value_or(""), caller.user(), caller.host().IpText(),
                             status.text());
  return status;
}

void AccessControl::RecordDeniedConsumer(const net::RequestKind& kind, const proto::CommandView& request,
                                         const Origin& origin, const Status& denial) const {
  using Code = proto::RequestCode;
  constexpr int32_t kConsumerCodes[] = {Code::kHeartBeat,       Code::kGetConsumerListByGroup,
                                        Code::kQueryAssignment, Code::kPullMessage,
                                        Code::kLitePullMessage, Code::kPopMessage,
                                        Code::kPopLiteMessage};
  if (std::ranges::count(kConsumerCodes, kind.code) == 0) return;
  net::Subjects subjects;
  // The body of a stranger's request is never decoded.
  if (origin.identity == Origin::kVerified) {
    if (auto named = net::SubjectsOf(kind, request); named.ok()) subjects = *std::move(named);
  } else if (const auto group = request.Ext("consumerGroup")) {
    subjects.groups.emplace(*group);
  }
  for (const std::string& group : subjects.groups)
    denied_consumers_.Record(group, origin.user, origin.host.IpText(), denial.text());
}

std::optional<std::string> AccessControl::FindDeniedConsumer(const std::string& group) const {
  // An entry for all groups says nothing about this one.
  const auto belongs = [this, &group](const std::string& name) {
    const UserRef user = users_.Find(name);
    if (user == nullptr) return false;
    const net::AclEntry* entry =
        user->acl.Decide({net::ResourceType::kGroup, group}, net::SetOf(net::Action::kSub), HostAddress());
    return entry != nullptr && entry->allow && !entry->resource.name.empty();
  };
  return denied_consumers_.Find(group, belongs);
}

bool AccessControl::Permits(const net::Principal* sender, const proto::RightsQuestion& question) const {
  const net::RequestKind& kind = kind_of_(question.code);
  if (kind.scope == net::Scope::kSuperUser) return sender != nullptr && sender->is_super_user();
  if (options_.dry_run || !options_.RequiresSignature(kind.code)) return true;
  if (sender == nullptr) return false;
  const auto& user = static_cast<const Sender&>(*sender);
  if (user.IsUnrestricted(kind.code)) return true;
  const auto permits = [&](const std::string& topic, const std::string& group) {
    net::Subjects subjects;
    if (!topic.empty()) subjects.topics.insert(topic);
    if (!group.empty()) subjects.groups.insert(group);
    return user.FirstMissing(required_.OfSubjects(kind, subjects)) == nullptr;
  };
  if (question.topic == proto::kAnyName) {
    return std::ranges::any_of(RepresentativeNames(*user.entry(), net::ResourceType::kTopic),
                               [&](const std::string& topic) { return permits(topic, question.group); });
  }
  if (question.group == proto::kAnyName) {
    return std::ranges::any_of(RepresentativeNames(*user.entry(), net::ResourceType::kGroup),
                               [&](const std::string& group) { return permits(question.topic, group); });
  }
  return permits(question.topic, question.group);
}

bool AccessControl::NeedsSignature(const net::RequestKind& kind, const net::Peer& peer) const {
  if (peer.exempt_from_tls()) return true;
  // Without a user table, the handlers explain how to enable it.
  if (kind.scope == net::Scope::kSuperUser) return users_.enabled();
  // Apache's controllers do not sign.
  if (kind.code == proto::RequestCode::kNotifyBrokerRoleChanged &&
      options_.IsTrustedServer(peer.remote(), peer.certificate_name()))
    return false;
  return options_.RequiresSignature(kind.code);
}

Status AccessControl::Authenticate(const net::ServerRequest& request, net::PrincipalRef& principal) {
  net::PrincipalRef previous = std::exchange(principal, nullptr);
  Result<UserRef> signer = VerifySender(net::Authenticator::ClaimOf(request), previous.get());
  if (!signer.ok()) return signer.status();
  const net::Peer& peer = *request.peer();
  UserRef user = *std::move(signer);
  HostAddress host = peer.remote_host();
  const bool from_server = user == server_user_ || (options_.inner_credentials &&
                                                    user->name == options_.inner_credentials->access_key &&
                                                    user->super_user && user->enabled);
  const auto forwarded_for = from_server ? request.command().Ext(proto::kOnBehalfOfUserKey) : std::nullopt;
  if (forwarded_for) {
    const auto address =
        ParseHostAddress(request.command().Ext(proto::kOnBehalfOfAddressKey).value_or(""), 0);
    user = *forwarded_for == net::kServerAccessKey ? server_user_ : users_.Find(*forwarded_for);
    if (user == nullptr || !address.ok()) return net::Authenticator::WrongCredentials();
    host = *address;
  }
  if (!user->enabled) return DisabledUser(*user);
  const auto* known = static_cast<const Sender*>(previous.get());
  const bool same_sender = known != nullptr && known->entry() == user && known->host() == host;
  // A client may move from the previous password to the current one without reconnecting.
  const Login::Password password = same_sender && known->password() != Login::Password::kPrevious
                                       ? known->password()
                                       : PasswordUsed(request, *user);
  if (same_sender && known->password() == password) {
    principal = std::move(previous);
    return {};
  }
  // The forwarding broker closes the client's own connection after a revocation.
  if (!forwarded_for && user != server_user_) {
    const Login login{user, password};
    connections_.Add(request.peer(), login);
    // A revocation since VerifySender has missed this connection.
    if (login.IsRevokedBy(users_.Find(user->name).get()))
      return NotAuthenticated(StrCat("User:", user->name, " has just been changed. Retry the request."));
  }
  principal =
      std::make_shared<const Sender>(*this, std::move(user), host, forwarded_for.has_value(), password);
  return {};
}

Result<UserRef> AccessControl::VerifySender(const net::Authenticator::Claim& claim,
                                            const net::Principal* previous) {
  const std::string_view name = authenticator_.ClaimedUser(claim);
  UserRef user = name == net::kServerAccessKey ? server_user_ : users_.Find(name);
  const net::Authenticator::Passwords passwords = net::PasswordsOf(user.get(), env_.clock());
  const bool proven = previous != nullptr && previous->user() == name;
  if (Status verified = authenticator_.Verify(claim, passwords, proven); !verified.ok()) return verified;
  // The signature of the cluster key covers the request code.
  if (user->super_user && user != server_user_) options_.plaintext_signers->Record(env_, name, claim.peer);
  if (user->super_user && claim.peer.exempt_from_tls()) return net::Authenticator::NeedsTls(name);
  return user;
}

Status AccessControl::Authorize(const net::RequestKind& kind, const proto::CommandView& request,
                                const Sender& sender) const {
  if (kind.scope == net::Scope::kSuperUser ? sender.entry()->super_user : sender.IsUnrestricted(kind.code))
    return {};
  const Result<Rights> rights = required_.OfRequest(kind, request);
  if (!rights.ok()) {
    return Deny({kind.code, sender.user(), sender.host()}, nullptr,
                StrCat("parse authorization context error. ", rights.status().text()));
  }
  const Right* missing = sender.FirstMissing(*rights);
  if (missing == nullptr) return {};
  return sender.Deny(kind.code, *missing,
                     missing->shares_retry_topic ? "another group's retry topic of the same name"
                                                 : missing->resource().ToString());
}

Status AccessControl::Deny(const Origin& origin, const Right* missing, std::string text) const {
  const net::RequestKind& kind = kind_of_(origin.code);
  const bool enforced = !options_.dry_run || kind.scope == net::Scope::kSuperUser ||
                        origin.identity == Origin::kClaimedWithoutTls;
  using Kind = net::AuditLog::Kind;
  audit_->Record(origin.identity == Origin::kVerified ? Kind::kDenial : Kind::kAnonymous,
                 {.user = Printable(origin.user),
                  .address = origin.host.IpText(),
                  .code = origin.code,
                  .action = net::ActionsText(missing != nullptr ? missing->actions : kind.accepted_actions()),
                  .resource = missing != nullptr ? missing->resource().ToString() : std::string(),
                  .result = enforced ? "denied" : "would deny",
                  .detail = text});
  return enforced ? Status(StatusCode::kPermissionDenied, text) : Status();
}

}  // namespace orbitmq::broker
