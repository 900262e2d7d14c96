// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/secret_findings.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "remoting/access/secrets_report.h"
#include "tools/admin/diagnose/replica_findings.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kExpiryDaySeconds = 24 * 3600;
constexpr int64_t kExpiryWarningDays = 30;

using SecretsReports = std::map<std::string, net::SecretsReport>;  // By location.

// Servers usually share their files, so one finding covers all of them.
std::string SharedLocation(const std::set<std::string>& servers) {
  return servers.size() == 1 ? *servers.begin()
                             : StrCat(*servers.begin(), " and ", servers.size() - 1, " more");
}

void ExamineExpiry(const SecretsReports& reports, int64_t now_s, FindingList& findings) {
  struct Expiring {
    net::CertificateSummary certificate{};
    std::set<std::string> servers{};
    bool presented = false;  // A trusted CA may be unused.
  };
  std::map<std::string, Expiring> by_fingerprint;
  for (const auto& [where, report] : reports) {
    for (const net::CertificateList& context : report.tls_contexts) {
      for (const net::CertificateSummary& certificate : context) {
        if (certificate.expiry_s >= now_s + kExpiryWarningDays * kExpiryDaySeconds) continue;
        Expiring& expiring = by_fingerprint[certificate.fingerprint];
        expiring.certificate = certificate;
        expiring.servers.insert(where);
        expiring.presented |= certificate.use != net::kTrustedCertificate;
      }
    }
  }
  for (const auto& [fingerprint, expiring] : by_fingerprint) {
    const int64_t left_s = std::max(expiring.certificate.expiry_s, now_s) - now_s;
    const int64_t days = (left_s + kExpiryDaySeconds - 1) / kExpiryDaySeconds;
    findings.push_back(
        {left_s == 0 && expiring.presented ? Severity::kError : Severity::kWarning,
         SharedLocation(expiring.servers),
         StrCat(expiring.presented ? "the certificate " : "the CA certificate ",
                Printable(expiring.certificate.subject),
                left_s == 0 ? " has expired" : StrCat(" expires within ", Pluralize(days, "day"))),
         expiring.presented
             ? "replace its file, which needs no restart; mqadmin initSecurity reissues a certificate that "
               "you delete"
             : "replace the CA with mqadmin rotateSecrets --ca, or stop trusting it if it is unused"});
  }
}

void ExamineClusterKeys(const SecretsReports& reports, FindingList& findings) {
  std::map<std::string, std::set<std::string>> signers_by_key;
  std::set<std::string> rotating;
  for (const auto& [where, report] : reports) {
    if (!report.key_fingerprints) continue;
    signers_by_key[report.key_fingerprints->primary].insert(where);
    if (!report.key_fingerprints->accepted.empty()) rotating.insert(where);
  }
  for (const auto& [key, signers] : signers_by_key) {
    std::set<std::string> rejecting;
    for (const auto& [where, report] : reports) {
      if (report.key_fingerprints && !report.key_fingerprints->Authenticates(key)) rejecting.insert(where);
    }
    if (rejecting.empty()) continue;
    findings.push_back({Severity::kWarning, SharedLocation(rejecting),
                        StrCat("does not accept the cluster key of ", SharedLocation(signers)),
                        "copy the current cluster.key to every server"});
  }
  if (rotating.empty()) return;
  findings.push_back({Severity::kWarning, SharedLocation(rotating),
                      "a rotation of the cluster key is unfinished: several keys authenticate",
                      "continue with rotate.sh key, or with mqadmin rotateSecrets --cluster-key --dir DIR"});
}

std::set<std::string> TrustedSubjects(const net::CertificateList& context) {
  std::set<std::string> subjects;
  for (const net::CertificateSummary& certificate : context) {
    if (certificate.use == net::kTrustedCertificate) subjects.insert(certificate.subject);
  }
  return subjects;
}

// Whether `verifier` would reject the certificate of `peer` on a connection in either direction.
bool RejectsIssuerOf(const net::CertificateList& verifier, const net::SecretsReport& peer) {
  const std::set<std::string> trusted = TrustedSubjects(verifier);
  const auto leads_to_trusted = [&trusted](const net::CertificateSummary& certificate) {
    return certificate.use != net::kTrustedCertificate && trusted.contains(certificate.issuer);
  };
  const auto opposite =
      verifier.front().use == net::kServerCertificate ? net::kClientCertificate : net::kServerCertificate;
  return !trusted.empty() && std::ranges::any_of(peer.tls_contexts, [&](const net::CertificateList& context) {
    return context.front().use == opposite && std::ranges::none_of(context, leads_to_trusted);
  });
}

void ExamineAuthorities(const SecretsReports& reports, FindingList& findings) {
  const auto is_generated = [](const std::string& name) {
    return name.starts_with(StrCat("/CN=", kAuthorityName));
  };
  std::set<std::string> rotating;
  std::set<std::string> rejecting;
  std::set<std::string> rejected;
  for (const auto& [where, report] : reports) {
    for (const net::CertificateList& context : report.tls_contexts) {
      if (std::ranges::count_if(TrustedSubjects(context), is_generated) > 1) rotating.insert(where);
      for (const auto& [peer, peer_report] : reports) {
        if (peer == where || !RejectsIssuerOf(context, peer_report)) continue;
        rejecting.insert(where);
        rejected.insert(peer);
      }
    }
  }
  if (!rejecting.empty()) {
    findings.push_back(
        {Severity::kWarning, SharedLocation(rejecting),
         StrCat("does not trust the CA of ", SharedLocation(rejected), ", so new connections fail"),
         "copy the current ca.pem, server.pem and server.key to every server"});
  }
  if (rotating.empty()) return;
  findings.push_back(
      {Severity::kWarning, SharedLocation(rotating),
       "a rotation of the CA is unfinished: the previous CA is still trusted",
       "once the clients are ready for the next step, continue with rotate.sh ca, which names it, or with "
       "mqadmin rotateSecrets --ca --dir DIR"});
}

}  // namespace

void ExamineSecrets(const ClusterSnapshot& snapshot, FindingList& findings) {
  SecretsReports reports;
  for (const NameServerSnapshot& server : snapshot.name_servers)
    reports[server.address] = net::ParseSecretsReport(server.config);
  for (const auto& [address, config] : snapshot.controller_configs)
    reports[address] = net::ParseSecretsReport(config);
  for (const BrokerSnapshot& broker : snapshot.brokers)
    reports[LocationOf(broker)] = net::ParseSecretsReport(broker.config);
  ExamineExpiry(reports, snapshot.collected_ms / 1000, findings);
  ExamineClusterKeys(reports, findings);
  ExamineAuthorities(reports, findings);
}

}  // namespace orbitmq::tools
