// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/secrets_report.h"

#include <cstdint>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "common/config/config.h"

namespace orbitmq::net {
namespace {

constexpr char kKeyFingerprintsKey[] = "orbitmqClusterKeys";

std::string CertificateKey(size_t context, size_t index) {
  return StrCat("orbitmqCertificate.", context, ".", index);
}

// The '|'-separated fields of a value; none if the key is absent.
std::vector<std::string> ReportFields(const std::map<std::string, std::string>& config,
                                      const std::string& key) {
  std::vector<std::string> fields;
  if (const auto found = config.find(key); found != config.end()) {
    for (const std::string_view field : Split(found->second, '|')) fields.emplace_back(field);
  }
  return fields;
}

std::vector<std::string> SplitFingerprints(std::string_view list) {
  std::vector<std::string> fingerprints;
  for (const std::string_view entry : Split(list, ',')) {
    if (!entry.empty()) fingerprints.emplace_back(entry);
  }
  return fingerprints;
}

CertificateList ParseTlsContext(const std::map<std::string, std::string>& config, size_t context) {
  for (CertificateList list;;) {
    const std::vector<std::string> fields = ReportFields(config, CertificateKey(context, list.size()));
    const auto expiry_s = fields.size() < 5 ? std::nullopt : ParseInt<int64_t>(fields[2]);
    if (!expiry_s) return list;
    list.push_back({fields[0], fields[1], *expiry_s, fields[3], fields[4]});
  }
}

}  // namespace

std::string RenderSecretsReport(const SecretsReport& report) {
  std::string lines;
  if (const auto& keys = report.key_fingerprints) {
    lines = RenderSetting(kKeyFingerprintsKey, StrCat(keys->primary, "|", Join(keys->accepted, ","), "|",
                                                      Join(keys->retired, ",")));
  }
  size_t context = 0;
  for (const CertificateList& list : report.tls_contexts) {
    size_t index = 0;
    for (const auto& [use, fingerprint, expiry_s, subject, issuer] : list) {
      lines += RenderSetting(CertificateKey(context, index++),
                             StrCat(use, "|", fingerprint, "|", expiry_s, "|", subject, "|", issuer));
    }
    ++context;
  }
  return lines;
}

SecretsReport ParseSecretsReport(const std::map<std::string, std::string>& config) {
  SecretsReport report;
  if (const std::vector<std::string> keys = ReportFields(config, kKeyFingerprintsKey); keys.size() >= 3)
    report.key_fingerprints = KeyRoles{keys[0], SplitFingerprints(keys[1]), SplitFingerprints(keys[2])};
  for (size_t context = 0;; ++context) {
    CertificateList list = ParseTlsContext(config, context);
    if (list.empty()) return report;
    report.tls_contexts.insert(std::move(list));
  }
}

void LoadedCertificates::Add(const std::shared_ptr<TlsContext>& context) {
  const MutexLock lock(mutex_);
  contexts_.push_back(context);
}

std::set<CertificateList> LoadedCertificates::ByContext() const {
  std::vector<std::weak_ptr<TlsContext>> contexts;
  {
    const MutexLock lock(mutex_);
    contexts = contexts_;
  }
  std::set<CertificateList> lists;
  for (const auto& weak : contexts) {
    if (const auto context = weak.lock()) lists.insert(CertificatesOf(*context));
  }
  lists.erase(CertificateList());
  return lists;
}

void LoadedCertificates::AddMetrics(Exposition& scrape, const MetricLabels& node) const {
  std::set<CertificateSummary> distinct;
  for (const CertificateList& list : ByContext()) distinct.insert(list.begin(), list.end());
  scrape.Family(
      "rocketmq_certificate_expiry_timestamp_seconds", Exposition::Type::kGauge,
      "Time at which a TLS certificate that this server has loaded expires, in seconds since the epoch. "
      "The label use is server, client, chain or ca.",
      Exposition::Cardinality::kFixed);
  for (const CertificateSummary& certificate : distinct) {
    MetricLabels labels = node;
    labels.emplace_back("use", certificate.use);
    labels.emplace_back("subject", certificate.subject);
    labels.emplace_back("fingerprint", certificate.fingerprint);
    scrape.Sample(labels, certificate.expiry_s);
  }
}

}  // namespace orbitmq::net
