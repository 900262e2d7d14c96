// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/security_warnings.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/config/config.h"
#include "remoting/access/secrets_report.h"

namespace orbitmq::net {
namespace {

bool HoldsPassword(FileSystem& files, const std::string& config_file) {
  const auto text = ReadWholeFile(files, config_file, limits::kConfigFileBytesMax);
  const auto entries = text.ok() ? ParseProperties(*text, config_file) : text.status();
  if (!entries.ok()) return false;
  for (const OptionRows* rows : {&AccessOptionTable().rows(), &TlsServerOptionTable().rows()}) {
    for (const ConfigEntry& entry : *entries) {
      const auto spec = std::ranges::find(rows->options, entry.key, &OptionSpec::name);
      if (spec != rows->options.end() && spec->secret && !entry.value.empty()) return true;
    }
  }
  return false;
}

bool LacksRecoveryUser(const AccessOptions& access) {
  return access.authentication_enabled && !access.recovery_user;
}

// Pairs of a description and a path.
std::vector<std::pair<std::string_view, std::string>> ExposedSecrets(FileSystem& files,
                                                                     const SecretSources& sources) {
  std::vector<std::pair<std::string_view, std::string>> secrets = {
      {"clusterKeyFile", sources.access.cluster_key_file},
      {"tls.server.keyPath", sources.tls.private_key_path},
      {"tls.client.keyPath", sources.tls.client_key_path}};
  // A run-time change keeps the previous version.
  for (const char* suffix : {"", ".bak"}) {
    if (!sources.config_file.empty() && HoldsPassword(files, sources.config_file + suffix))
      secrets.emplace_back(*suffix == 0 ? "the configuration file" : "its .bak copy",
                           sources.config_file + suffix);
  }
  std::erase_if(secrets, [&files](const auto& secret) {
    return secret.second.empty() || !files.IsOpenToOthers(secret.second);
  });
  return secrets;
}

}  // namespace

void PlaintextSigners::Record(Env& env, std::string_view user, const Peer& peer) {
  if (!peer.exposed()) return;
  const MonoTime now = env.clock().Monotonic();
  {
    const MutexLock lock(mutex_);
    last_ = StrCat(user, " from ", peer.remote().host);
    reported_until_ = now + std::chrono::hours(1);
    if (now < next_warning_) return;
    next_warning_ = now + std::chrono::minutes(10);
  }
  env.log().Warn(
      "a super user has signed a request without TLS, so anyone who saw it can act as that user; "
      "use TLS for super users (tls.server.mode=enforcing) and change the password",
      {{"user", user}, {"peer", peer.remote().host}});
}

std::string PlaintextSigners::Recent(MonoTime now) const {
  const MutexLock lock(mutex_);
  return now < reported_until_ ? last_ : std::string();
}

void WarnWithoutRecoveryUser(Logger& log, const AccessOptions& access) {
  if (!LacksRecoveryUser(access)) return;
  log.Warn(
      "there is no recovery account, so no user can log in while this server lacks the users, as after a "
      "reset of the controllers; set recoveryUser");
}

std::string RenderRecoveryWarning(const AccessOptions& access) {
  return LacksRecoveryUser(access) ? RenderSetting(kNoRecoveryUserKey, "true") : "";
}

void WarnOfExposedSecrets(Env& env, const SecretSources& sources) {
  for (const auto& [what, path] : ExposedSecrets(env.files(), sources))
    env.log().Warn(
        "a file with a key or password is readable or writable by every local user; run chmod o-rwx on it",
        {{"secret", what}, {"path", path}});
}

std::string RenderSecurityWarnings(Env& env, const SecretSources& sources) {
  std::vector<std::string_view> exposed;
  for (const auto& [what, path] : ExposedSecrets(env.files(), sources)) exposed.push_back(what);
  std::string lines = exposed.empty() ? "" : RenderSetting(kExposedSecretsKey, Join(exposed, ", "));
  if (sources.access.allow_anonymous) lines += RenderSetting(kAllowAnonymousKey, "true");
  if (RequiresClientCertificate(sources.tls)) lines += RenderSetting(kClientCertificatesKey, "true");
  if (sources.tls.client_verify == false) lines += RenderSetting("tls.client.authServer", "false");
  SecretsReport report{.tls_contexts = sources.access.certificates->ByContext()};
  if (sources.access.cluster_key) report.key_fingerprints = sources.access.cluster_key->Fingerprints();
  lines += RenderSecretsReport(report);
  const std::string signer = sources.access.plaintext_signers->Recent(env.clock().Monotonic());
  return signer.empty() ? lines : lines + RenderSetting(kPlaintextSuperUserKey, signer);
}

}  // namespace orbitmq::net
