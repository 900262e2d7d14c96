// SPDX-License-Identifier: Apache-2.0
// What is particular to Windows, and a ledger. The working directory has the certificates in 证书.
#include <windows.h>

#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <set>
#include <span>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <wincrypt.h>

#include "orbitmq/admin_client.h"
#include "orbitmq/options.h"
#include "orbitmq/producer.h"
#include "orbitmq/push_consumer.h"
#include "orbitmq/testing.h"

namespace orbitmq {
namespace {

constexpr Millis kMinute(60'000);

class Received final {
 public:
  MessageListener Listener() {
    return [this](std::span<const ReceivedMessage> messages, ConsumeContext&) {
      const std::lock_guard lock(mutex_);
      for (const ReceivedMessage& message : messages) bodies_.emplace(message.body());
      changed_.notify_all();
      return ConsumeResult::kSuccess;
    };
  }
  std::set<std::string> Await(size_t count) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, 2 * kMinute, [&] { return bodies_.size() >= count; });
    return bodies_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::set<std::string> bodies_;
};

class WindowsTest : public testing::Test {
 protected:
  Producer StartProducer(Millis timeout = kMinute) const {
    return Producer::Start({.client = client_, .group = "p", .send_timeout = timeout}).value();
  }
  PushConsumerOptions ConsumerOf(const std::string& group) const {
    PushConsumerOptions options{.client = client_, .group = group, .subscriptions = {{"T"}}};
    options.consume_from = ConsumeFrom::kFirstOffset;
    return options;
  }
  std::set<std::string> Broadcast(const std::string& group, size_t count) const {
    auto options = ConsumerOf(group);
    options.model = MessageModel::kBroadcasting;
    Received received;
    const auto consumer = PushConsumer::Start(options, received.Listener()).value();
    return received.Await(count);
  }

  TestBroker broker_ = TestBroker::Start({.topics = {{"T", 4}},
                                          .settings = {{"tls.server.mode", "enforcing"},
                                                       {"tls.client.trustCertPath", "证书/ca.pem"},
                                                       {"tls.server.certPath", "证书/server.pem"},
                                                       {"tls.server.keyPath", "证书/server.key"}}})
                           .value();
  ClientOptions client_{.namesrv_addr = broker_.namesrv_addr(),
                        .tls = {.enabled = true, .trusted_ca_path = "证书\\ca.pem"}};
};

TEST_F(WindowsTest, Ledger_BrokerKilledUnderLoad_LosesNothing) {
  constexpr int kCount = 30'000;
  Received received;
  const auto consumer = PushConsumer::Start(ConsumerOf("ledger"), received.Listener()).value();
  std::mutex mutex;
  std::set<std::string> acknowledged;
  auto producer = StartProducer();
  for (int i = 0; i < kCount; ++i) {
    if (i == kCount / 3) received.Await(1);
    if (i == kCount / 2) ASSERT_TRUE(broker_.Kill().ok());
    if (i == 2 * kCount / 3) ASSERT_TRUE(broker_.Restart().ok());
    const std::string body = std::to_string(i) + std::string(i % 1000 == 0 ? 1'000'000 : i % 300, '.');
    producer.SendAsync({.topic = "T", .body = body}, {}, [&, body](const SendOutcome& outcome) {
      const std::lock_guard lock(mutex);
      if (outcome.ok()) acknowledged.insert(body);
    });
  }
  ASSERT_TRUE(producer.Flush(2 * kMinute).ok());
  EXPECT_EQ(acknowledged.size(), size_t{kCount});
  EXPECT_TRUE(received.Await(kCount) == acknowledged);
}

TEST_F(WindowsTest, Tls_WithoutTrustFile_TrustsOnlyTheSystemsServerAuthorities) {
  client_.tls.trusted_ca_path.clear();
  const auto send = [this](Millis timeout) {
    return StartProducer(timeout).Send({.topic = "T", .body = "x"}).status().ToString();
  };
  EXPECT_NE(send(Millis(3000)).find("certificate"), std::string::npos);

  std::string encoded(8192, '\0');
  std::ifstream file(std::filesystem::path(L"证书/ca.der"), std::ios::binary);
  const auto size = static_cast<DWORD>(file.read(encoded.data(), 8192).gcount());
  HCERTSTORE store = CertOpenStore(CERT_STORE_PROV_SYSTEM_W, 0, 0, CERT_SYSTEM_STORE_LOCAL_MACHINE, L"ROOT");
  const CERT_CONTEXT* authority = nullptr;
  ASSERT_TRUE(CertAddEncodedCertificateToStore(store, X509_ASN_ENCODING,
                                               reinterpret_cast<BYTE*>(encoded.data()), size,
                                               CERT_STORE_ADD_REPLACE_EXISTING, &authority));
  CertControlStore(store, CERT_STORE_CTRL_COMMIT_FORCE_FLAG, CERT_STORE_CTRL_COMMIT, nullptr);
  EXPECT_EQ(send(kMinute), Status().ToString());

  ASSERT_TRUE(CertAddEnhancedKeyUsageIdentifier(authority, szOID_PKIX_KP_CODE_SIGNING));
  CertControlStore(store, CERT_STORE_CTRL_COMMIT_FORCE_FLAG, CERT_STORE_CTRL_COMMIT, nullptr);
  EXPECT_NE(send(Millis(3000)).find("certificate"), std::string::npos);
  ASSERT_TRUE(CertAddEnhancedKeyUsageIdentifier(authority, szOID_PKIX_KP_SERVER_AUTH));
  CertControlStore(store, CERT_STORE_CTRL_COMMIT_FORCE_FLAG, CERT_STORE_CTRL_COMMIT, nullptr);
  EXPECT_EQ(send(kMinute), Status().ToString());

  HCERTSTORE distrusted = CertOpenSystemStoreW(0, L"Disallowed");
  const CERT_CONTEXT* ban = nullptr;
  ASSERT_TRUE(CertAddCertificateContextToStore(distrusted, authority, CERT_STORE_ADD_ALWAYS, &ban));
  CertControlStore(distrusted, CERT_STORE_CTRL_COMMIT_FORCE_FLAG, CERT_STORE_CTRL_COMMIT, nullptr);
  EXPECT_NE(send(Millis(3000)).find("certificate"), std::string::npos);
  CertDeleteCertificateFromStore(ban);
  CertCloseStore(distrusted, 0);
  CertDeleteCertificateFromStore(authority);
  CertCloseStore(store, 0);
}

TEST_F(WindowsTest, Broadcasting_LongChineseHome_ResumesEachGroupSeparately) {
  const std::wstring home = L"用户\\" + std::wstring(120, L'a') + L"\\" + std::wstring(120, L'b');
  ASSERT_TRUE(SetEnvironmentVariableW(L"USERPROFILE", home.c_str()));
  auto producer = StartProducer();
  ASSERT_TRUE(producer.Send({.topic = "T", .body = "first"}, {.sharding_key = "k"}).ok());
  EXPECT_EQ(Broadcast("shop|eu", 1), (std::set<std::string>{"first"}));
  ASSERT_TRUE(producer.Send({.topic = "T", .body = "second"}, {.sharding_key = "k"}).ok());
  EXPECT_EQ(Broadcast("shop|eu", 1), (std::set<std::string>{"second"}));
  for (const std::string& group :
       {std::string("Shop|eu"), std::string("con"), std::string(120, 'A'), std::string(119, 'A') + "B"})
    EXPECT_EQ(Broadcast(group, 2), (std::set<std::string>{"first", "second"})) << group;
  EXPECT_TRUE(std::filesystem::is_directory(L"用户"));
}

TEST_F(WindowsTest, OffsetFile_InUse_IsRejected) {
  auto options = ConsumerOf("g");
  options.model = MessageModel::kBroadcasting;
  options.offset_file = "位点\\新\\offsets.json";
  Received received;
  {
    const auto first = PushConsumer::Start(options, received.Listener()).value();
    EXPECT_EQ(PushConsumer::Start(options, received.Listener()).status().code(), StatusCode::kAlreadyExists);
  }
  options.offset_file = "位点/新/OFFSETS.json";
  EXPECT_TRUE(PushConsumer::Start(options, received.Listener()).ok());
  EXPECT_TRUE(std::filesystem::is_directory(L"位点\\新"));
}

TEST(WindowsFilesTest, OptionsFile_FromNotepad_IsRead) {
  std::ofstream(std::filesystem::path(L"设置.conf"), std::ios::binary)
      << "\xEF\xBB\xBFnamesrv_addr=127.0.0.1:1\r\ntls.trusted_ca_path=C:/tls/new 证书.pem\r\n";
  ClientOptions options;
  ASSERT_EQ(ApplyOptionsFile("设置.conf", options).ToString(), Status().ToString());
  EXPECT_EQ(options.namesrv_addr, "127.0.0.1:1");
  EXPECT_EQ(options.tls.trusted_ca_path, "C:/tls/new 证书.pem");
  EXPECT_EQ(ApplyOptionsFile("没有.conf", options).code(), StatusCode::kNotFound);
  // The same name in GBK.
  EXPECT_NE(ApplyOptionsFile("\xC9\xE8\xD6\xC3.conf", options).ToString().find("not UTF-8"),
            std::string::npos);
}

}  // namespace
}  // namespace orbitmq
