// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/metrics/exposition.h"
#include "remoting/access/key_file.h"
#include "remoting/transport/tls_certificates.h"

namespace orbitmq::net {

// Which keys and certificates a server is using, for `mqadmin doctor` and `mqadmin rotateSecrets`. It is part
// of the configuration response, and contains no secret.
// Format: docs/internals/wire-format/access-control.md "Keys and certificates in use".
struct SecretsReport {
  bool operator==(const SecretsReport&) const = default;

  std::optional<KeyRoles> key_fingerprints{};  // nullopt without a cluster key.
  std::set<CertificateList> tls_contexts{};    // No list is empty.
};
std::string RenderSecretsReport(const SecretsReport& report);
// Ignores other keys and malformed values, so the report of one of Apache's servers is empty.
SecretsReport ParseSecretsReport(const std::map<std::string, std::string>& config);

// The TLS contexts of a process. Threads: any.
class LoadedCertificates final {
 public:
  // Lists the certificates of `context`, which may be null, until it is destroyed.
  void Add(const std::shared_ptr<TlsContext>& context);
  std::set<CertificateList> ByContext() const;
  void AddMetrics(Exposition& scrape, const MetricLabels& node) const;

 private:
  mutable Mutex mutex_;
  std::vector<std::weak_ptr<TlsContext>> contexts_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::net
