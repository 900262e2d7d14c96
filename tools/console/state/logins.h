// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "tools/admin/query/security/access_queries.h"
#include "tools/console/state/workspace.h"

namespace orbitmq::tools::console {

// Decides whose workspace a request uses. The brokers verify the passwords, and the console has no
// credentials of its own, so a visitor can never do more than the brokers allow them (decision 0168).
//
// Threads: any. Probe, LogIn and Maintain block.
class Logins final {
 public:
  static constexpr std::chrono::seconds kSessionLifetime = std::chrono::hours(12);

  Logins(Env& env, AdminConnection::Options cluster, const std::atomic<bool>& stopping);

  // Finds out whether any broker enforces access control. Once one has, a login is required for good.
  Result<bool> Probe();
  void RequireLogin() { login_required_ = true; }
  // Call before the first request. Without it, a login is required even if the brokers do not enforce one.
  void AllowAnonymous() { anonymous_allowed_ = true; }
  bool login_required() const { return login_required_ || !anonymous_allowed_; }

  // Returns a session token. `peer` is the client's address. Errors: kPermissionDenied for wrong credentials,
  // kBusy after too many failures or with too many users, and kFailedPrecondition if the brokers do not
  // verify credentials.
  Result<std::string> LogIn(const ClientCredentials& credentials, const std::string& peer);
  void LogOut(const std::string& token);
  // The workspace of the session, or else the anonymous one, or null if a login is required.
  std::shared_ptr<Workspace> Find(const std::string& token);

  // Ends expired sessions and those whose credentials have been revoked, and samples the history of the
  // others.
  void Maintain();

 private:
  struct Session {
    std::shared_ptr<Workspace> workspace;
    MonoTime started;
    MonoTime last_used;
    std::set<std::string> verifiers;  // The replica groups that verified the password.
  };
  using AttemptSource = std::pair<std::string, std::string>;  // An address and a user name.
  std::shared_ptr<Workspace> NewWorkspace(ClientCredentials credentials) const;
  // By the name of the replica group, whether it accepts the credentials. Omits those that do not respond,
  // and fails if none does.
  using Verdicts = std::map<std::string, PasswordVerdict>;
  Result<Verdicts> QueryBrokers(Workspace& workspace, const std::string& browser_address,
                                const std::set<std::string>* only = nullptr);
  // The replica groups that reject a made-up user.
  Result<std::set<std::string>> EnforcingGroups();
  void RefreshReplicas();
  bool ChargeAttempt(const AttemptSource& source);
  Result<std::string> StartSession(std::shared_ptr<Workspace> workspace, std::set<std::string> verifiers);

  Env& env_;
  const AdminConnection::Options cluster_;
  const std::atomic<bool>& stopping_;
  const std::shared_ptr<KnownReplicas> replicas_ = std::make_shared<KnownReplicas>();
  const std::shared_ptr<Workspace> anonymous_;
  std::atomic<bool> anonymous_allowed_{false};
  std::atomic<bool> login_required_{false};
  std::atomic<bool> probed_{false};
  Mutex mutex_;
  std::map<std::string, Session> sessions_ ORBITMQ_GUARDED_BY(mutex_);
  std::vector<std::weak_ptr<Workspace>> recent_workspaces_ ORBITMQ_GUARDED_BY(mutex_);
  struct Failures {
    MonoTime forgotten_at{};
    int32_t count = 0;  // Since the last login or long pause.
  };
  std::map<AttemptSource, Failures> failures_ ORBITMQ_GUARDED_BY(mutex_);
  std::set<AttemptSource> known_ ORBITMQ_GUARDED_BY(mutex_);  // Those that have logged in.
  // When the attempts of all others are forgotten, by user name and by whether they were an address's first.
  std::map<std::pair<std::string, bool>, MonoTime> shared_attempts_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::tools::console
