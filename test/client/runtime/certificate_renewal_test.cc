// SPDX-License-Identifier: Apache-2.0
// Running clients whose TLS files are replaced.
#include <cstdlib>
#include <string>

#include "orbitmq/admin_client.h"
#include "test/client/real_client_fixture.h"
#include "test/common/temp_directory.h"

namespace orbitmq::client {
namespace {

// The server presents, and trusts only, the certificate "new". Clients read the link "current".
class CertificateRenewalTest : public RealClientTest {
 protected:
  void SetUp() override {
    for (const std::string name : {"old", "new"}) {
      Shell("mkdir " + name + " && cd " + name +
            " && openssl req -x509 -newkey ec -pkeyopt group:P-256 -nodes -subj /CN=" + name +
            " -addext subjectAltName=IP:127.0.0.1 -keyout key -out pem 2>log");
    }
    net::TlsOptions server;
    server.certificate_path = server.trusted_ca_path = directory_ / "new/pem";
    server.private_key_path = directory_ / "new/key";
    fake_ = std::make_unique<FakeBroker>(*env_, Endpoint{"127.0.0.1", 0}, "a",
                                         net::TlsContext::NewServer(server).value());
    fake_->SetRoute("T", {fake_.get()}, 1);
    client_.namesrv_addr = fake_->address().ToString();
    client_.request_timeout = Millis(30'000);
    client_.tls = {.enabled = true,
                   .trusted_ca_path = directory_ / "current/pem",
                   .certificate_path = directory_ / "current/pem",
                   .private_key_path = directory_ / "current/key"};
    client_.log = [this](ClientLogLevel, std::string_view line) {
      if (line.starts_with("reloaded the TLS certificates")) reloads_.Add();
      if (line.starts_with("cannot reload the TLS certificates")) failures_.Add();
    };
  }
  void Shell(const std::string& command) {
    ASSERT_EQ(std::system(("cd " + directory_.path() + " && " + command).c_str()), 0) << command;
  }
  void Install(const std::string& name) { Shell("ln -s " + name + " next && mv -T next current"); }
  Producer StartProducer() { return Start({.client = client_, .send_timeout = Millis(30'000)}); }

  TempDirectory directory_;
  ClientOptions client_;
  EventCount reloads_;
  EventCount failures_;
};

TEST_F(CertificateRenewalTest, CertificateAndCa_Replaced_AreUsedForNewConnections) {
  Install("old");
  Producer producer = StartProducer();
  AdminClient admin = AdminClient::Start({.client = client_}).value();
  const Status rejected = admin.Offsets("T").status();
  EXPECT_NE(rejected.text().find("certificate"), std::string::npos) << rejected.ToString();
  Install("new");
  ASSERT_TRUE(reloads_.WaitFor(2));
  EXPECT_TRUE(producer.Send(NewMessage("x")).ok());
}

TEST_F(CertificateRenewalTest, Files_Unusable_PreviousOnesRemainInUse) {
  Install("new");
  Producer producer = StartProducer();
  Install("missing");
  ASSERT_TRUE(failures_.WaitFor(1));
  EXPECT_TRUE(producer.Send(NewMessage("x")).ok());
}

}  // namespace
}  // namespace orbitmq::client
