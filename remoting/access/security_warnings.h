// SPDX-License-Identifier: Apache-2.0
// Weaknesses that a server can detect but must tolerate. It logs them, and reports them to `mqadmin doctor`.
#pragma once

#include <string>
#include <string_view>

#include "common/base/mutex.h"
#include "common/env/env.h"
#include "remoting/access/access_options.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::net {

// Remembers the last super user who signed a request that others on the network could see, and then use.
// Threads: any.
class PlaintextSigners final {
 public:
  // Call it when a super user has authenticated with a password. Does nothing unless the peer is exposed.
  void Record(Env& env, std::string_view user, const Peer& peer);
  // "USER from ADDRESS", or empty if the last hour had no such request.
  std::string Recent(MonoTime now) const;

 private:
  mutable Mutex mutex_;
  std::string last_ ORBITMQ_GUARDED_BY(mutex_);
  MonoTime reported_until_ ORBITMQ_GUARDED_BY(mutex_){};
  MonoTime next_warning_ ORBITMQ_GUARDED_BY(mutex_){};
};

// For a NameServer or controller that takes its users from the controllers. Both do nothing if the resolved
// `access` has a recovery account or needs none. The line is for a configuration response.
inline constexpr std::string_view kNoRecoveryUserKey = "orbitmqNoRecoveryUser";
void WarnWithoutRecoveryUser(Logger& log, const AccessOptions& access);
std::string RenderRecoveryWarning(const AccessOptions& access);

// What names a server's secrets.
struct SecretSources {
  const AccessOptions& access;
  const TlsServerSettings& tls;
  const std::string& config_file;  // May be empty.
};

// Logs a warning for each file with a key or a password that every local user can access. Blocks.
void WarnOfExposedSecrets(Env& env, const SecretSources& sources);

// Keys of a configuration response that are present only if there is such a weakness.
inline constexpr std::string_view kExposedSecretsKey = "orbitmqExposedSecrets";  // Names options, not paths.
inline constexpr std::string_view kPlaintextSuperUserKey = "orbitmqPlaintextSuperUser";
inline constexpr std::string_view kAllowAnonymousKey = "allowAnonymous";
// Present if the server is protected even without authentication.
inline constexpr std::string_view kClientCertificatesKey = "orbitmqRequiresClientCertificates";
// Returns their lines and the SecretsReport. The access options must have been resolved. Blocks.
std::string RenderSecurityWarnings(Env& env, const SecretSources& sources);

}  // namespace orbitmq::net
