// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/security/rotation_steps.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "remoting/access/cluster_key.h"
#include "tools/admin/diagnose/secret_findings.h"
#include "tools/mqadmin/security/account_options.h"
#include "tools/mqadmin/security/certificates.h"

namespace orbitmq::tools {
namespace {

// A rotation is in progress while one of the first two files exists.
constexpr char kNextKeyFile[] = "next-cluster.key";
constexpr char kNextAuthorityFile[] = "next-ca.pem";
constexpr char kNextAuthorityKeyFile[] = "next-ca.key";
constexpr char kPreviousAuthorityFile[] = "previous-ca.pem";
constexpr char kPreviousAuthorityKeyFile[] = "previous-ca.key";

template <class Parse>
auto ReadAndParse(const SecurityDirectory& directory, std::string_view name, Parse parse)
    -> decltype(parse(std::string())) {
  const Result<std::string> text = directory.Read(name);
  if (!text.ok()) return text.status();
  auto parsed = parse(*text);
  if (!parsed.ok()) return parsed.status().Annotate(directory.PathOf(name));
  return parsed;
}

// The original comes last, so that an interrupted step is repeated.
Status AddWithHostCopies(SecurityDirectory& directory, const std::string& name, const std::string& content) {
  const auto hosts = directory.Hosts();
  if (!hosts.ok()) return hosts.status();
  for (const std::string& host : *hosts) {
    if (Status added = directory.Add(HostFile(host, name), content); !added.ok()) return added;
  }
  return directory.Add(name, content);
}

std::string WhyKeysDiffer(const net::KeyRoles& expected, const net::SecretsReport& report) {
  const auto& keys = report.key_fingerprints;
  if (!keys) return "reports no cluster key";
  const bool same =
      keys->primary == expected.primary && std::ranges::is_permutation(keys->accepted, expected.accepted);
  return same ? "" : "has not loaded the current cluster.key";
}

// What all servers must do before a step of the CA's rotation. Empty members demand nothing.
struct AuthorityDemands {
  std::string trusted_fingerprint{};
  std::string issuer{};
  std::string distrusted_fingerprint{};
};

std::string WhyCertificatesDiffer(const AuthorityDemands& demands, const net::SecretsReport& report) {
  if (report.tls_contexts.empty()) return "reports no certificate";
  for (const net::CertificateList& context : report.tls_contexts) {
    std::vector<std::string> trusted;
    for (const net::CertificateSummary& certificate : context) {
      if (certificate.use == net::kTrustedCertificate) {
        trusted.push_back(certificate.fingerprint);
      } else if (!demands.issuer.empty() && certificate.issuer != demands.issuer) {
        return "has not loaded the current server.pem and server.key";
      }
    }
    if (trusted.empty()) continue;  // It does not verify its peers.
    if (std::ranges::count(trusted, demands.trusted_fingerprint) == 0 ||
        std::ranges::count(trusted, demands.distrusted_fingerprint) > 0) {
      return "has not loaded the current ca.pem";
    }
  }
  return "";
}

Status CreateNextAuthority(SecurityDirectory& directory, const std::string& current, int64_t now_ms) {
  // Certificates name their issuer, so a distinct name shows which CA has signed them.
  const Result<std::string> suffix = NewSecret(4);
  if (!suffix.ok()) return suffix.status();
  const Result<std::string> key = NewPrivateKey();
  Status status = directory.Add(kNextAuthorityKeyFile, key);
  if (status.ok()) status = directory.Add(kPreviousAuthorityFile, current);
  if (status.ok() && directory.Exists("ca.key"))
    status = directory.Add(kPreviousAuthorityKeyFile, directory.Read("ca.key"));
  if (!status.ok()) return status;
  return directory.Add(kNextAuthorityFile,
                       IssueCertificate({.use = CertificateUse::kAuthority,
                                         .common_name = StrCat(kAuthorityName, " ", *suffix),
                                         .key = *key,
                                         .now_ms = now_ms}));
}

// The private keys are replaced too, because a new CA is the only way to revoke a stolen one.
Status ReissueCertificates(SecurityDirectory& directory, const std::string& authority, int64_t now_ms) {
  const Result<std::string> authority_key = directory.Read(kNextAuthorityKeyFile);
  if (Status added = directory.Add("ca.key", authority_key); !added.ok()) return added;
  const auto hosts = directory.Hosts();
  if (!hosts.ok()) return hosts.status();
  std::vector<std::string> stems;
  for (const std::string& host : *hosts) {
    stems.push_back(HostFile(host, "server"));
    if (directory.Exists(HostFile(host, "console.pem"))) stems.push_back(HostFile(host, "console"));
  }
  if (hosts->empty() || directory.Exists("server.pem")) stems.emplace_back("server");
  stems.emplace_back("admin");
  for (const std::string& stem : stems) {
    const std::string name = StrCat(stem, ".pem");
    Result<CertificateRequest> request = ReadAndParse(directory, name, RenewalOf);
    if (!request.ok()) return request.status();
    const Result<std::string> key = NewPrivateKey();
    if (Status added = directory.Add(StrCat(stem, ".key"), key); !added.ok()) return added;
    request->use = stem == "admin" ? CertificateUse::kClient : CertificateUse::kServer;
    request->key = *key;
    request->issuer_certificate = authority;
    request->issuer_key = *authority_key;
    request->now_ms = now_ms;
    if (Status added = directory.Add(name, IssueCertificate(*request)); !added.ok()) return added;
  }
  return {};
}

}  // namespace

Result<RotationStep> PlanKeyRotation(SecurityDirectory& directory) {
  Result<net::KeyRoles> keys = ReadAndParse(directory, "cluster.key", net::ParseKeyFile);
  if (!keys.ok()) return keys.status();
  if (!directory.Exists(kNextKeyFile)) {
    if (Status added = directory.Add(kNextKeyFile, NewSecret(kClusterKeyBytes)); !added.ok()) return added;
  }
  const Result<net::KeyRoles> next = ReadAndParse(directory, kNextKeyFile, net::ParseKeyFile);
  if (!next.ok()) return next.status();
  RotationStep step{.why_not_ready = std::bind_front(WhyKeysDiffer, net::ClusterKey(*keys).Fingerprints())};
  if (!keys->Authenticates(next->primary)) {
    step.name = "add";
    keys->accepted.push_back(next->primary);
  } else if (keys->primary != next->primary) {
    step.name = "switch";
    std::swap(keys->primary, *std::ranges::find(keys->accepted, next->primary));
  } else if (!keys->accepted.empty()) {
    step.name = "retire";
    std::erase(keys->accepted, keys->primary);
    keys->retired.insert(keys->retired.begin(), keys->accepted.begin(), keys->accepted.end());
    keys->accepted.clear();
  } else {
    step.name = "finish";
    step.obsolete = {kNextKeyFile};
    return step;
  }
  step.for_servers = {"cluster.key"};
  Status status = AddWithHostCopies(directory, "cluster.key", net::RenderKeyFile(*keys));
  if (status.ok()) status = ReadAndParse(directory, "cluster.key", net::ParseKeyFile).status();
  if (status.ok()) status = UpdateRecoveryCredentials(directory);
  if (!status.ok()) return status;
  return step;
}

// Each step writes ca.pem last, so that file alone tells which steps are complete. Its first certificate is
// the CA that issues.
Result<RotationStep> PlanAuthorityRotation(SecurityDirectory& directory, int64_t now_ms) {
  auto bundle = ReadAndParse(directory, "ca.pem", SplitCertificates);
  if (!bundle.ok()) return bundle.status();
  if (!directory.Exists(kNextAuthorityFile)) {
    if (Status made = CreateNextAuthority(directory, bundle->front(), now_ms); !made.ok()) return made;
  }
  const auto previous = ReadAndParse(directory, kPreviousAuthorityFile, SplitCertificates);
  if (!previous.ok()) return previous.status();
  const auto next = ReadAndParse(directory, kNextAuthorityFile, SplitCertificates);
  if (!next.ok()) return next.status();
  const net::CertificateSummary old_ca = net::CertificatesIn(previous->front()).front();
  const net::CertificateSummary new_ca = net::CertificatesIn(next->front()).front();

  RotationStep step;
  AuthorityDemands demands{.trusted_fingerprint = new_ca.fingerprint};
  if (const auto position = std::ranges::find(*bundle, next->front()); position == bundle->end()) {
    step = {.name = "add", .for_servers = {"ca.pem"}, .for_clients = "Give ca.pem to every client."};
    demands.trusted_fingerprint = old_ca.fingerprint;
    bundle->push_back(next->front());
  } else if (position != bundle->begin()) {
    step = {.name = "switch",
            .risk = "lock out every client that has not loaded the current ca.pem",
            .for_servers = {"server.pem", "server.key"},
            .for_clients =
                "Give admin.pem and admin.key to the administrators, and reissue all other client "
                "certificates with ca.key."};
    if (Status issued = ReissueCertificates(directory, next->front(), now_ms); !issued.ok()) return issued;
    std::iter_swap(bundle->begin(), position);
  } else if (std::erase(*bundle, previous->front()) > 0) {
    step = {.name = "retire",
            .risk = "lock out every client whose certificate is from the previous CA",
            .for_servers = {"ca.pem"},
            .for_clients = "Give ca.pem to every client."};
    demands.issuer = new_ca.subject;
  } else {
    step = {.name = "finish", .obsolete = {kNextAuthorityKeyFile, kNextAuthorityFile}};
    demands = {new_ca.fingerprint, new_ca.subject, old_ca.fingerprint};
  }
  step.why_not_ready = std::bind_front(WhyCertificatesDiffer, std::move(demands));
  if (!step.obsolete.empty()) return step;
  if (Status added = AddWithHostCopies(directory, "ca.pem", Join(*bundle, "")); !added.ok()) return added;
  return step;
}

}  // namespace orbitmq::tools
