// SPDX-License-Identifier: Apache-2.0
#include "tools/console/state/logins.h"

#include <algorithm>
#include <set>
#include <vector>

#include <openssl/rand.h>

#include "client/runtime/client_credentials.h"
#include "common/base/check.h"
#include "common/base/strings.h"
#include "remoting/access/limits.h"
#include "remoting/transport/address_list.h"
#include "tools/admin/query/security/access_queries.h"
#include "tools/console/http/limits.h"

namespace orbitmq::tools::console {
namespace {

constexpr Duration kSessionIdleTimeout = std::chrono::hours(1);
// Stricter than the brokers' own limit, which sees all of the console's visitors as one address.
constexpr int kLoginBurst = 10;
constexpr Duration kLoginInterval = std::chrono::seconds(6);

// Many addresses together could still reach the brokers' limit for a name, and so lock out its owner. Those
// that have never logged in under it therefore share less than that limit: one half for the first attempts of
// each, and one for those that keep failing.
constexpr int32_t kFirstAttemptsMax = 3;
constexpr int kSharedBurst = 20;
constexpr Duration kSharedInterval = std::chrono::milliseconds(250);
constexpr Duration kFailureMemory = std::chrono::minutes(10);

// Takes one attempt from a burst, of which one is restored per `interval`.
bool TakeAttempt(MonoTime& forgotten_at, int burst, Duration interval, MonoTime now) {
  const MonoTime next = std::max(forgotten_at, now) + interval;
  if (next > now + burst * interval) return false;
  forgotten_at = next;
  return true;
}

std::string RandomToken() {
  std::string bytes(32, '\0');
  ORBITMQ_CHECK(
      RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), static_cast<int>(bytes.size())) == 1,
      "OpenSSL has no random numbers");
  return ToHex(bytes);
}

bool AnyIs(const std::map<std::string, PasswordVerdict>& verdicts, PasswordVerdict wanted) {
  return std::ranges::any_of(verdicts, [wanted](const auto& verdict) { return verdict.second == wanted; });
}

}  // namespace

Logins::Logins(Env& env, AdminConnection::Options cluster, const std::atomic<bool>& stopping)
    : env_(env), cluster_(std::move(cluster)), stopping_(stopping), anonymous_(NewWorkspace({})) {}

std::shared_ptr<Workspace> Logins::NewWorkspace(ClientCredentials credentials) const {
  AdminConnection::Options options = cluster_;
  options.credentials = std::move(credentials);
  options.on_notice = nullptr;
  options.denials = std::make_shared<DenialMemory>();
  return std::make_shared<Workspace>(env_, std::move(options), replicas_);
}

Result<Logins::Verdicts> Logins::QueryBrokers(Workspace& workspace, const std::string& browser_address,
                                              const std::set<std::string>* only) {
  Workspace::Lease lease(workspace);
  Report report(stopping_);
  const auto view = Cluster(lease.admin(), report).View();
  if (!view.ok()) return view.status();
  Verdicts verdicts;
  Status failure(StatusCode::kUnavailable, "no broker is registered with the NameServers");
  for (const auto& [name, broker] : view->broker_addr_table) {
    const auto address = SelectAddress(broker);
    if (!address || (only != nullptr && !only->contains(name))) continue;
    const auto accepted = CheckPassword(lease.admin(), *address, browser_address);
    if (accepted.ok()) verdicts[name] = *accepted;
    if (!accepted.ok()) failure = accepted.status();
  }
  if (verdicts.empty()) return failure;
  return verdicts;
}

Result<std::set<std::string>> Logins::EnforcingGroups() {
  // An unsigned request would prove nothing, because a client certificate or a whitelist can admit it.
  AdminConnection::Options probe =
      NewWorkspace({.access_key = "console-probe", .secret_key = RandomToken()})->options();
  probe.allow_plaintext = true;  // These credentials are worthless.
  Workspace workspace(env_, std::move(probe), replicas_);
  const auto verdicts = QueryBrokers(workspace, {});
  if (!verdicts.ok()) return verdicts.status();
  std::set<std::string> enforcing;
  for (const auto& [name, verdict] : *verdicts) {
    if (verdict != PasswordVerdict::kAccepted) enforcing.insert(name);
  }
  probed_ = true;
  if (!enforcing.empty()) login_required_ = true;
  return enforcing;
}

Result<bool> Logins::Probe() {
  const auto enforcing = EnforcingGroups();
  if (!enforcing.ok()) return enforcing.status();
  return !enforcing->empty();
}

bool Logins::ChargeAttempt(const AttemptSource& source) {
  const MonoTime now = env_.clock().Monotonic();
  const MutexLock lock(mutex_);
  if (!failures_.contains(source) && failures_.size() >= limits::kConsoleFailingLoginsMax)
    failures_.erase(
        std::ranges::min_element(failures_, {}, [](const auto& other) { return other.second.forgotten_at; }));
  Failures& failures = failures_[source];
  if (now - failures.forgotten_at > kFailureMemory) failures.count = 0;
  if (!TakeAttempt(failures.forgotten_at, kLoginBurst, kLoginInterval, now)) return false;
  const bool first = ++failures.count <= kFirstAttemptsMax;
  if (known_.contains(source)) return true;
  std::erase_if(shared_attempts_, [now](const auto& name) { return name.second <= now; });
  return TakeAttempt(shared_attempts_[{source.second, first}], kSharedBurst, kSharedInterval, now);
}

Result<std::string> Logins::LogIn(const ClientCredentials& credentials, const std::string& peer) {
  if (Status valid = client::CheckCredentials(credentials); !valid.ok()) return valid;
  // Charged in advance, so that concurrent attempts count too.
  const AttemptSource source{net::SubscriberOf(peer),
                             credentials.access_key.substr(0, limits::kFailingNameBytesMax)};
  const Status busy(StatusCode::kBusy, "too many failed logins; wait a few seconds and try again");
  if (!ChargeAttempt(source)) return busy;
  std::shared_ptr<Workspace> workspace = NewWorkspace(credentials);
  const auto verdicts = QueryBrokers(*workspace, peer);
  if (!verdicts.ok()) return verdicts.status().Annotate("cannot verify the password");
  const Status wrong(StatusCode::kPermissionDenied, "the user name or the password is wrong");
  if (!AnyIs(*verdicts, PasswordVerdict::kAccepted))
    return AnyIs(*verdicts, PasswordVerdict::kTooManyFailures) ? busy : wrong;
  // A broker without access control accepts anyone, and each cluster has its own users.
  auto verifiers = EnforcingGroups();
  if (!verifiers.ok()) return verifiers.status().Annotate("cannot verify the password");
  if (verifiers->empty()) {
    return Status(StatusCode::kFailedPrecondition,
                  "no broker that responds verifies passwords; if access control is off, restart the console "
                  "without --access-control, and on a loopback address or with --allow-anonymous");
  }
  std::erase_if(*verifiers, [&](const std::string& name) {
    return !verdicts->contains(name) || verdicts->at(name) != PasswordVerdict::kAccepted;
  });
  if (verifiers->empty()) return wrong;
  {
    const MutexLock lock(mutex_);
    failures_.erase(source);
    if (known_.size() >= limits::kConsoleFailingLoginsMax) known_.erase(known_.begin());
    known_.insert(source);
  }
  return StartSession(std::move(workspace), *std::move(verifiers));
}

Result<std::string> Logins::StartSession(std::shared_ptr<Workspace> workspace,
                                         std::set<std::string> verifiers) {
  const MonoTime now = env_.clock().Monotonic();
  std::string token = RandomToken();
  std::vector<std::shared_ptr<Workspace>> alive;  // A workspace is destroyed without the lock.
  std::shared_ptr<Workspace> existing;
  const MutexLock lock(mutex_);
  std::set<const Workspace*> workspaces;
  std::multimap<MonoTime, std::string> own_tokens;
  // A job keeps its workspace alive, so its user finds it again after logging out.
  std::erase_if(recent_workspaces_, [](const auto& other) { return other.expired(); });
  for (const auto& recent : recent_workspaces_) {
    alive.push_back(recent.lock());
    if (alive.back() != nullptr && alive.back()->options().credentials == workspace->options().credentials)
      existing = alive.back();
  }
  for (const auto& [other_token, session] : sessions_) {
    workspaces.insert(session.workspace.get());
    if (session.workspace == existing) own_tokens.emplace(session.last_used, other_token);
  }
  if (own_tokens.empty() && workspaces.size() >= limits::kConsoleUsersMax)
    return Status(StatusCode::kBusy, "too many users are logged in to this console; try again later");
  if (existing == nullptr) recent_workspaces_.push_back(workspace);
  if (own_tokens.size() >= limits::kConsoleSessionsPerUserMax) sessions_.erase(own_tokens.begin()->second);
  sessions_[token] = {existing != nullptr ? existing : workspace, now, now, std::move(verifiers)};
  return token;
}

void Logins::LogOut(const std::string& token) {
  decltype(sessions_)::node_type ended;  // Its workspace is destroyed without the lock.
  const MutexLock lock(mutex_);
  ended = sessions_.extract(token);
}

std::shared_ptr<Workspace> Logins::Find(const std::string& token) {
  const MutexLock lock(mutex_);
  const auto session = sessions_.find(token);
  if (session == sessions_.end()) return login_required() ? nullptr : anonymous_;
  session->second.last_used = env_.clock().Monotonic();
  return session->second.workspace;
}

void Logins::RefreshReplicas() {
  Workspace::Lease lease(*anonymous_);
  Report report(stopping_);
  Cluster cluster(lease.admin(), report);
  replicas_->Refresh(cluster);
}

void Logins::Maintain() {
  RefreshReplicas();
  // A denial means that access control has been enabled since the last probe.
  if (!login_required() && (!probed_ || !anonymous_->history().denial().empty())) (void)Probe();
  std::map<std::shared_ptr<Workspace>, std::set<std::string>> workspaces;  // With their verifiers.
  if (!login_required()) workspaces[anonymous_];
  const MonoTime now = env_.clock().Monotonic();
  {
    const MutexLock lock(mutex_);
    for (const auto& [token, session] : sessions_)
      workspaces[session.workspace].insert(session.verifiers.begin(), session.verifiers.end());
    std::erase_if(sessions_, [now](const auto& entry) {
      return now - entry.second.last_used > kSessionIdleTimeout ||
             now - entry.second.started > kSessionLifetime;
    });
  }
  for (const auto& entry : workspaces) {
    if (stopping_) return;
    const std::shared_ptr<Workspace>& workspace = entry.first;
    // Other visitors' failures must not end a session.
    const auto verdicts = QueryBrokers(*workspace, {}, &entry.second);
    if (verdicts.ok() && !AnyIs(*verdicts, PasswordVerdict::kAccepted) &&
        !AnyIs(*verdicts, PasswordVerdict::kTooManyFailures)) {
      const MutexLock lock(mutex_);
      std::erase_if(sessions_,
                    [&workspace](const auto& session) { return session.second.workspace == workspace; });
      continue;
    }
    workspace->DropExpiredCacheEntries();
    Workspace::Lease lease(*workspace);
    Report report(stopping_);
    Cluster cluster(lease.admin(), report);
    lease.admin().set_replay_denials(true);
    workspace->history().Sample(cluster);
  }
}

}  // namespace orbitmq::tools::console
