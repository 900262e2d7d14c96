// SPDX-License-Identifier: Apache-2.0
#include <cstdint>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/access/secrets_report.h"
#include "tools/admin/diagnose/secret_findings.h"
#include "tools/admin/query/cluster/properties_view.h"

namespace orbitmq::tools {
namespace {

class SecretFindingsTest : public testing::Test {
 protected:
  static constexpr int64_t kNowSeconds = 1'800'000'000;
  static constexpr int64_t kMonthSeconds = 30 * 24 * 3600;

  static net::SecretsReport WithTls(const std::string& issuer, const std::vector<std::string>& trusted,
                                    int64_t left_s = kMonthSeconds) {
    net::CertificateList outgoing = {{"client", "01", kNowSeconds + left_s, "/CN=mq", issuer}};
    for (const std::string& name : trusted) outgoing.push_back({"ca", name, 2 * kNowSeconds, name, name});
    const net::CertificateList incoming = {{"server", "01", kNowSeconds + left_s, "/CN=mq", issuer}};
    return {.tls_contexts = {outgoing, incoming}};
  }
  // The servers are named s0, s1 and so on.
  static std::string Examine(const std::vector<net::SecretsReport>& reports) {
    ClusterSnapshot snapshot{.collected_ms = kNowSeconds * 1000};
    for (size_t i = 0; i < reports.size(); ++i)
      snapshot.controller_configs[StrCat("s", i)] = ParseProperties(net::RenderSecretsReport(reports[i]));
    FindingList findings;
    ExamineSecrets(snapshot, findings);
    std::string text;
    for (const Finding& finding : findings)
      StrAppend(text, finding.severity == Severity::kError ? "ERROR " : "", finding.where, ": ", finding.what,
                ".");
    return text;
  }
};

TEST_F(SecretFindingsTest, SharedCertificate_IsReportedOnce_From30DaysBeforeItExpires) {
  EXPECT_EQ(Examine({WithTls("A", {"A"}), {}}), "");
  const net::SecretsReport expiring = WithTls("A", {"A"}, kMonthSeconds - 1);
  EXPECT_EQ(Examine({expiring, expiring}), "s0 and 1 more: the certificate /CN=mq expires within 30 days.");
  EXPECT_EQ(Examine({WithTls("A", {"A"}, -1)}), "ERROR s0: the certificate /CN=mq has expired.");
}

TEST_F(SecretFindingsTest, ServerMissedAStepOfTheKey_IsNamed) {
  EXPECT_EQ(
      Examine({{net::KeyRoles{.primary = "new", .accepted = {"old"}}}, {net::KeyRoles{.primary = "old"}}}),
      "s1: does not accept the cluster key of s0."
      "s0: a rotation of the cluster key is unfinished: several keys authenticate.");
  EXPECT_EQ(
      Examine({{net::KeyRoles{.primary = "new", .retired = {"old"}}}, {net::KeyRoles{.primary = "new"}}}),
      "");
}

TEST_F(SecretFindingsTest, ServerMissedAStepOfTheCa_IsNamed) {
  const std::string old_ca = "/CN=OrbitMQ CA";
  const std::string new_ca = "/CN=OrbitMQ CA 2";
  EXPECT_EQ(Examine({WithTls(new_ca, {old_ca, new_ca}), WithTls(old_ca, {old_ca})}),
            "s1: does not trust the CA of s0, so new connections fail."
            "s0: a rotation of the CA is unfinished: the previous CA is still trusted.");
  EXPECT_EQ(Examine({WithTls("A", {"A", "B"}), WithTls("B", {})}), "");
}

}  // namespace
}  // namespace orbitmq::tools
