// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "client/c/client_settings.h"
#include "common/env/real_file_system.h"
#include "test/common/temp_directory.h"

namespace orbitmq::client::c {
namespace {

ClientSettings Settings() {
  ClientSettings settings;
  settings.addresses = "mq.example.com:9876";
  return settings;
}

TEST(ClientSettings, Tls_VerifiesWithACaOrAnEnforcingMode_UnlessTheFileDecides) {
  const std::pair<const char*, bool> files[] = {
      {"tls.server.mode=permissive", false},
      {"tls.client.trustCertPath=ca.pem", true},
      {"tls.server.mode=enforcing", true},
      {"tls.client.authServer=true", true},
      {"tls.client.authServer=false\ntls.client.trustCertPath=ca.pem", false}};
  const TempDirectory directory;
  ClientSettings settings = Settings();
  settings.tls = true;
  settings.tls_file = directory.path() + "/tls.properties";
  for (const auto& [text, verifies] : files) {
    ASSERT_TRUE(WriteFileAtomically(*NewRealFileSystem(), settings.tls_file, text).ok());
    EXPECT_EQ(settings.Resolve().value().tls.verify_peer, verifies) << text;
  }
}

TEST(ClientSettings, Credentials_WithoutTls_AreAllowedAndWarningsAreLogged) {
  const ClientOptions options = Settings().Resolve().value();
  EXPECT_TRUE(options.allow_plaintext_credentials);
  EXPECT_TRUE(options.log_to_stderr);
}

}  // namespace
}  // namespace orbitmq::client::c
