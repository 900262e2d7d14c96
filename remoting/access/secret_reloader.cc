// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/secret_reloader.h"

#include <chrono>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::net {
namespace {

constexpr Duration kKeyFilePollInterval = std::chrono::seconds(1);

}  // namespace

SecretReloader::SecretReloader(Env& env, Executor& disk, const AccessOptions& access)
    : env_(env),
      disk_(disk),
      loaded_(access.certificates),
      certificates_(env, disk),
      key_path_(access.cluster_key_file),
      key_(access.cluster_key) {}

void SecretReloader::Watch(const std::shared_ptr<TlsContext>& context) {
  loaded_->Add(context);
  certificates_.Watch(context);
}

void SecretReloader::WatchClusterKey(UniqueFunction<void()> reencrypt) {
  if (key_path_.empty()) return;
  reencrypt_ = std::move(reencrypt);
  (void)disk_.Post([this] {
    // The primary key may have changed while this server was down.
    if (reencrypt_ && key_->Fingerprints().All().size() > 1) reencrypt_();
    PollKeyFile();
  });
}

void SecretReloader::PollKeyFile() {
  const Status reloaded = ReloadKeyFile();
  if (!reloaded.ok() && reloaded.text() != logged_error_) {
    env_.log().Warn("cannot reload clusterKeyFile; the previous keys remain in use",
                    {{"path", key_path_}, {"error", reloaded.text()}});
  }
  logged_error_ = reloaded.text();
  timer_ = disk_.PostAt(env_.clock().Monotonic() + kKeyFilePollInterval, [this] { PollKeyFile(); });
}

Status SecretReloader::ReloadKeyFile() {
  const Result<std::string> text = ReadWholeFile(env_.files(), key_path_, kKeyFileBytesMax);
  if (!text.ok()) return text.status();
  // The beginning of a key file is valid too, so wait until the file has stopped changing.
  if (std::exchange(last_text_, *text) != *text || applied_text_ == *text) return {};
  const Result<KeyRoles> keys = ParseKeyFile(*text);
  if (!keys.ok()) return keys.status();
  const KeyRoles before = key_->Fingerprints();
  if (Status updated = key_->Update(*keys); !updated.ok()) return updated;
  applied_text_ = *text;
  const KeyRoles after = key_->Fingerprints();
  if (after == before) return {};
  env_.log().Info("reloaded clusterKeyFile", {{"primary", after.primary},
                                              {"accepted", Join(after.accepted, ",")},
                                              {"retired", Join(after.retired, ",")}});
  if (reencrypt_ && after.primary != before.primary) reencrypt_();
  return {};
}

}  // namespace orbitmq::net
