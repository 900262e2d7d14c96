// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "remoting/access/access_options.h"
#include "remoting/access/certificate_reloader.h"
#include "remoting/access/secrets_report.h"

namespace orbitmq::net {

// Reloads a server's cluster key and certificates within two seconds of a change to their files, and logs the
// result. If a file is unusable, its previous contents remain in use.
//
// Threads: any. Destroy it after `disk` has stopped.
class SecretReloader final {
 public:
  // `access` must have been resolved.
  SecretReloader(Env& env, Executor& disk, const AccessOptions& access);

  // Reloads and reports the certificates of `context`, which may be null, until it is destroyed.
  void Watch(const std::shared_ptr<TlsContext>& context);
  // Call it once. Does nothing without a key file. `reencrypt` may be empty, and otherwise runs on `disk`
  // whenever stored data may be encrypted with another key than the primary one.
  void WatchClusterKey(UniqueFunction<void()> reencrypt = {});

 private:
  void PollKeyFile();
  Status ReloadKeyFile();

  Env& env_;
  Executor& disk_;
  const std::shared_ptr<LoadedCertificates> loaded_;
  CertificateReloader certificates_;
  const std::string key_path_;
  // The remaining members are owned by `disk_`.
  std::optional<ClusterKey> key_;
  UniqueFunction<void()> reencrypt_;
  std::optional<std::string> last_text_;
  std::optional<std::string> applied_text_;
  std::string logged_error_;
  Timer timer_;
};

}  // namespace orbitmq::net
