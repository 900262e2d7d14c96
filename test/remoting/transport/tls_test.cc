// SPDX-License-Identifier: Apache-2.0
#include <sys/resource.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "remoting/rpc/server_options.h"
#include "remoting/transport/tls.h"
#include "test/remoting/net_fixture.h"

namespace orbitmq::net {
namespace {

// A CA, a server certificate for "localhost" and 127.0.0.1, and an unrelated CA, generated once by openssl.
class Certificates final {
 public:
  static const Certificates& Get() {
    static const Certificates certificates;
    return certificates;
  }
  std::string Path(const std::string& name) const { return (directory_ / name).string(); }
  bool generated() const { return generated_; }

 private:
  Certificates() {
    std::string pattern = (std::filesystem::temp_directory_path() / "orbitmq_tls_XXXXXX").string();
    if (mkdtemp(pattern.data()) == nullptr) return;
    directory_ = pattern;
    std::ofstream(Path("names")) << "subjectAltName=DNS:localhost,IP:127.0.0.1\n";
    const std::string key = "openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 ";
    generated_ =
        Run(key + "-x509 -subj /CN=ca -keyout ca.key -out ca.pem") &&
        Run(key + "-x509 -subj /CN=other -keyout other.key -out other.pem") &&
        Run(key + "-subj /CN=server -keyout server.key -out server.csr") &&
        Run("openssl x509 -req -in server.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 2 "
            "-extfile names -out server.pem") &&
        Run(key + "-x509 -subj /CN=issuing -CA ca.pem -CAkey ca.key -keyout issuing.key -out issuing.pem") &&
        Run("openssl x509 -req -in server.csr -CA issuing.pem -CAkey issuing.key -CAcreateserial -days 2 "
            "-extfile names -out issued.pem") &&
        Run("openssl req -newkey rsa:2048 -nodes -x509 -subj /CN=rsa -keyout rsa.key -out rsa.pem") &&
        Run("openssl ec -in server.key -aes128 -passout pass:secret -out locked.key");
  }
  ~Certificates() {
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
  }
  bool Run(const std::string& command) const {
    return std::system(("cd " + directory_.string() + " && " + command + " 2>log").c_str()) == 0;
  }
  std::filesystem::path directory_;
  bool generated_ = false;
};

class TlsTest : public RpcTest {
 protected:
  void SetUp() override { ASSERT_TRUE(Certificates::Get().generated()) << "the openssl tool is required"; }
  static std::string Path(const std::string& name) { return Certificates::Get().Path(name); }
  static TlsOptions ServerFiles() {
    TlsOptions options;
    options.certificate_path = Path("server.pem");
    options.private_key_path = Path("server.key");
    return options;
  }
  static std::shared_ptr<TlsContext> Server(const TlsOptions& options) {
    auto context = TlsContext::NewServer(options);
    EXPECT_TRUE(context.ok()) << context.status().ToString();
    return context.ok() ? *context : nullptr;
  }
  bool Connects(const char* protocols, const char* ciphers) {
    TlsOptions own;
    own.verify_peer = false;
    own.protocols = protocols;
    own.ciphers = ciphers;
    RpcClientOptions client = QuickClient();
    client.tls = TlsContext::NewClient(own).value();
    Client(client);
    const bool connected = EchoAt("localhost").ok();
    ShutdownClient();
    return connected;
  }
  static RpcClientOptions TlsClient(const std::string& ca, bool verify = true) {
    TlsOptions options;
    options.verify_peer = verify;
    if (!ca.empty()) options.trusted_ca_path = Path(ca);
    auto context = TlsContext::NewClient(options);
    EXPECT_TRUE(context.ok()) << context.status().ToString();
    RpcClientOptions client = QuickClient();
    if (context.ok()) client.tls = *context;
    return client;
  }
  void StartTls(TlsMode mode) {
    StartServer({.listen = {{"0.0.0.0", 0}}, .tls_mode = mode, .tls = Server(ServerFiles())});
  }
  Result<proto::Command> EchoAt(const std::string& host, std::string body = "secret") {
    return CallAt({host, server_endpoint().port}, kEcho, std::move(body));
  }
};

TEST_F(TlsTest, VerifyingClient_MatchingName_Connects) {
  StartTls(TlsMode::kEnforcing);
  Client(TlsClient("ca.pem"));
  for (const char* host : {"localhost", "127.0.0.1"}) {
    const auto reply = EchoAt(host);
    ASSERT_TRUE(reply.ok()) << reply.status().ToString();
    EXPECT_EQ(reply->JoinedBody().view(), "secret");
  }
}

TEST_F(TlsTest, WrongName_IsRejectedBeforeAnythingIsSent) {
  StartTls(TlsMode::kEnforcing);
  Client(TlsClient("ca.pem"));
  const auto reply = EchoAt("::1");
  EXPECT_EQ(reply.status().code(), StatusCode::kUnavailable) << reply.status().ToString();
  EXPECT_NE(reply.status().text().find("certificate verify failed"), std::string_view::npos)
      << reply.status().ToString();
}

TEST_F(TlsTest, IntermediateCaInTheTrustFile_TrustsWhatItIssued) {
  TlsOptions issued = ServerFiles();
  issued.certificate_path = Path("issued.pem");
  StartServer({.listen = {{"0.0.0.0", 0}}, .tls_mode = TlsMode::kEnforcing, .tls = Server(issued)});
  Client(TlsClient("issuing.pem"));
  EXPECT_TRUE(EchoAt("localhost").ok());
}

TEST_F(TlsTest, IntermediateCaInTheTrustFile_DoesNotTrustItsRoot) {
  StartTls(TlsMode::kEnforcing);
  Client(TlsClient("issuing.pem"));
  EXPECT_FALSE(EchoAt("localhost").ok());
}

TEST_F(TlsTest, WrongCa_IsRejected) {
  StartTls(TlsMode::kEnforcing);
  Client(TlsClient("other.pem"));
  const auto reply = EchoAt("localhost");
  EXPECT_EQ(reply.status().code(), StatusCode::kUnavailable);
  EXPECT_NE(reply.status().text().find("certificate verify failed"), std::string_view::npos)
      << reply.status().ToString();
}

TEST_F(TlsTest, SystemStore_DoesNotTrustTestCa) {
  StartTls(TlsMode::kEnforcing);
  Client(TlsClient(""));
  EXPECT_EQ(EchoAt("localhost").status().code(), StatusCode::kUnavailable);
}

TEST_F(TlsTest, SelfSignedTestMode_WorksWithAnUnverifyingClientOnly) {
  TlsOptions options;
  options.test_mode_self_signed = true;
  StartServer({.tls = Server(options)});
  Client(TlsClient("", false));
  ASSERT_TRUE(Call(kEcho, "x").ok());
  ShutdownClient();
  Client(TlsClient("ca.pem"));
  EXPECT_EQ(Call(kEcho, "x").status().code(), StatusCode::kUnavailable);
}

TEST_F(TlsTest, Permissive_ServesPlainAndTlsOnOnePort) {
  StartTls(TlsMode::kPermissive);
  ASSERT_TRUE(EchoAt("localhost").ok());
  ShutdownClient();
  Client(TlsClient("ca.pem"));
  ASSERT_TRUE(EchoAt("localhost").ok());
}

TEST_F(TlsTest, Enforcing_ClosesPlainConnections) {
  StartTls(TlsMode::kEnforcing);
  RawPeer plain(server_endpoint());
  ASSERT_TRUE(plain.Send(RequestFrame(kEcho, 1, "x")));
  EXPECT_TRUE(plain.WaitClosed());
  EXPECT_TRUE(Logged("this server requires TLS"));
  const Status error = EchoAt("localhost").status();
  EXPECT_NE(error.text().find("the server may require TLS"), std::string_view::npos) << error.ToString();
}

TEST_F(TlsTest, PlainConnection_ClosedAfterAResponse_DoesNotBlameTls) {
  StartTls(TlsMode::kPermissive);
  ASSERT_TRUE(Call(kEcho, "x").ok());
  auto pending = StartCall(kHold, "x");
  ASSERT_TRUE(held_count_.WaitFor(1));
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    held_.front().peer()->Close();
  }
  const Status error = pending.Wait().status();
  EXPECT_EQ(error.code(), StatusCode::kUnknown);
  EXPECT_EQ(error.text().find("TLS"), std::string_view::npos) << error.ToString();
}

TEST_F(TlsTest, Disabled_ClosesTlsConnections) {
  StartTls(TlsMode::kDisabled);
  ASSERT_TRUE(EchoAt("localhost").ok());
  ShutdownClient();
  Client(TlsClient("ca.pem"));
  const auto reply = EchoAt("localhost");
  EXPECT_EQ(reply.status().code(), StatusCode::kUnavailable) << reply.status().ToString();
  EXPECT_TRUE(Logged("TLS is disabled on this server"));
}

TEST_F(TlsTest, PermissiveWithoutContext_ClosesTlsConnections) {
  StartServer();
  Client(TlsClient("ca.pem"));
  EXPECT_EQ(Call(kEcho, "x").status().code(), StatusCode::kUnavailable);
}

TEST_F(TlsTest, LargeAndPipelinedCalls_Work) {
  StartTls(TlsMode::kPermissive);
  Client(TlsClient("ca.pem"));
  const std::string body(size_t{5} << 20, 'b');
  const auto large = EchoAt("localhost", body);
  ASSERT_TRUE(large.ok()) << large.status().ToString();
  EXPECT_TRUE(large->JoinedBody().view() == body);
  std::vector<Slot<proto::Command>> calls(500);
  for (size_t i = 0; i < calls.size(); ++i) {
    proto::Command request;
    request.code = i % 2 ? kEcho : kEchoLater;
    request.body.push_back(Bytes(std::to_string(i)));
    client_->Call({"localhost", server_endpoint().port}, request, kWaitTimeout, calls[i].completion());
  }
  for (size_t i = 0; i < calls.size(); ++i) {
    const auto reply = calls[i].Wait();
    ASSERT_TRUE(reply.ok()) << reply.status().ToString();
    EXPECT_EQ(reply->JoinedBody().view(), std::to_string(i));
  }
}

TEST_F(TlsTest, BudgetPausesAndResumes_UnderTls) {
  StartServer({.tls = Server(ServerFiles()), .connection_bytes_max = size_t{64} << 10});
  Client(TlsClient("ca.pem"));
  std::vector<Slot<proto::Command>> calls;
  for (int i = 0; i < 10; ++i) calls.push_back(StartCall(kHold, std::string(30000, 'h')));
  int released = 0;
  while (released < 10) {
    ASSERT_TRUE(held_count_.WaitFor(released + 1));
    const int held = held_count_.count();
    EXPECT_LE(held - released, 2);
    ReleaseHeld();
    released = held;
  }
  for (auto& call : calls) EXPECT_TRUE(call.Wait().ok());
}

TEST_F(TlsTest, GarbageAfterTheHandshakeByte_ClosesTheConnection) {
  StartTls(TlsMode::kPermissive);
  RawPeer peer(server_endpoint());
  ASSERT_TRUE(peer.Send("\x16 this is not a client hello, but long enough to be parsed"));
  EXPECT_TRUE(peer.WaitClosed());
  RawPeer short_peer(server_endpoint());
  ASSERT_TRUE(short_peer.Send("\x16"));
  short_peer.ShutdownWrite();
  EXPECT_TRUE(short_peer.WaitClosed());
  EXPECT_TRUE(EchoAt("localhost").ok());
}

TEST_F(TlsTest, ClientCertificate_IsRequiredWhenTheServerHasACa) {
  TlsOptions options = ServerFiles();
  options.trusted_ca_path = Path("ca.pem");
  StartServer({.listen = {{"0.0.0.0", 0}}, .tls = Server(options)});
  Client(TlsClient("ca.pem"));
  EXPECT_FALSE(EchoAt("localhost").ok());
  ShutdownClient();
  RpcClientOptions with = TlsClient("ca.pem");
  TlsOptions identity = ServerFiles();
  identity.trusted_ca_path = Path("ca.pem");
  with.tls = *TlsContext::NewClient(identity);
  Client(with);
  const auto reply = EchoAt("localhost");
  EXPECT_TRUE(reply.ok()) << reply.status().ToString();
}

TEST_F(TlsTest, OptionalClientCertificate_IsNotRequired) {
  TlsOptions options = ServerFiles();
  options.trusted_ca_path = Path("ca.pem");
  options.peer_certificate_optional = true;
  StartServer({.listen = {{"0.0.0.0", 0}}, .tls = Server(options)});
  Client(TlsClient("ca.pem"));
  EXPECT_TRUE(EchoAt("localhost").ok());
}

TEST_F(TlsTest, ProtocolsAndCiphers_AreEnforced) {
  TlsOptions options = ServerFiles();
  options.ciphers = "TLS_AES_256_GCM_SHA384";
  StartServer({.listen = {{"0.0.0.0", 0}}, .tls = Server(options)});
  EXPECT_TRUE(Connects("", ""));
  EXPECT_FALSE(Connects("TLSv1.2", ""));
  EXPECT_FALSE(Connects("TLSv1.3", "TLS_AES_128_GCM_SHA256"));
  options.ciphers = "TLS_AES_256_GCM_SHA384,TLS_AES_128_GCM";
  EXPECT_FALSE(TlsContext::NewServer(options).ok());
}

TEST_F(TlsTest, DefaultCiphers_HaveForwardSecrecyAndAead) {
  TlsOptions options;
  options.certificate_path = Path("rsa.pem");
  options.private_key_path = Path("rsa.key");
  StartServer({.listen = {{"0.0.0.0", 0}}, .tls = Server(options)});
  EXPECT_TRUE(Connects("TLSv1.2", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")) << "every Java 8 has this one";
  EXPECT_FALSE(Connects("TLSv1.2", "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256"));
  EXPECT_FALSE(Connects("TLSv1.2", "TLS_RSA_WITH_AES_128_GCM_SHA256"));
}

TEST_F(TlsTest, WeakCipher_CanBeEnabled) {
  TlsOptions options = ServerFiles();
  options.ciphers = "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256";
  StartServer({.listen = {{"0.0.0.0", 0}}, .tls = Server(options)});
  EXPECT_TRUE(Connects("TLSv1.2", ""));
}

TEST_F(TlsTest, BadFiles_ErrorNamesFile) {
  const auto rejected = [](const TlsOptions& options, const std::string& text) {
    const auto context = TlsContext::NewServer(options);
    ASSERT_FALSE(context.ok());
    EXPECT_EQ(context.status().code(), StatusCode::kInvalidArgument);
    EXPECT_NE(context.status().text().find(text), std::string_view::npos) << context.status().ToString();
  };
  rejected({}, "needs a certificate");
  TlsOptions options = ServerFiles();
  options.private_key_path.clear();
  rejected(options, "must be set together");
  options = ServerFiles();
  options.certificate_path = Path("absent.pem");
  rejected(options, "absent.pem");
  options = ServerFiles();
  options.private_key_path = Path("ca.key");  // The key of a different certificate.
  rejected(options, "ca.key");
  options = ServerFiles();
  options.private_key_path = Path("locked.key");
  options.private_key_password = "wrong";
  rejected(options, "locked.key");
  options.private_key_password = "secret";
  EXPECT_TRUE(TlsContext::NewServer(options).ok());
  TlsOptions client;
  client.trusted_ca_path = Path("names");
  EXPECT_FALSE(TlsContext::NewClient(client).ok());
}

// A broker that enforces TLS also uses TLS to call other servers, and presents its own certificate on
// request.
class TlsBetweenServersTest : public TlsTest {
 protected:
  void SetUp() override {
    TlsTest::SetUp();
    settings_.mode = TlsMode::kEnforcing;
    settings_.certificate_path = Path("server.pem");
    settings_.private_key_path = Path("server.key");
    settings_.trusted_ca_path = settings_.client_trusted_ca_path = Path("ca.pem");
    settings_.need_client_certificate = true;
    auto server = NewServerTlsContext(settings_);
    ASSERT_TRUE(server.ok()) << server.status().ToString();
    StartServer({.listen = {{"127.0.0.1", 0}}, .tls_mode = settings_.mode, .tls = *server});
  }
  TlsServerSettings settings_;
};

TEST_F(TlsBetweenServersTest, OutgoingCall_PresentsServerCertificate) {
  auto calls = NewOutgoingTlsContext(settings_);
  ASSERT_TRUE(calls.ok()) << calls.status().ToString();
  RpcClientOptions client = QuickClient();
  client.tls = *calls;
  Client(client);
  const auto echo = EchoAt("127.0.0.1");
  EXPECT_TRUE(echo.ok()) << echo.status().ToString();
}

TEST_F(TlsBetweenServersTest, NoClientCertificate_IsRejected) {
  Client(TlsClient("ca.pem"));
  EXPECT_FALSE(EchoAt("127.0.0.1").ok());
}

TEST(OutgoingTls, Verification_FollowsTheCaAndTheMode_UnlessWritten) {
  const std::pair<const char*, bool> files[] = {
      {"tls.enable=true", false},
      {"tls.client.trustCertPath=ca.pem", true},
      {"tls.server.mode=enforcing", true},
      {"tls.client.authServer=true", true},
      {"tls.client.authServer=false\ntls.server.mode=enforcing\ntls.client.trustCertPath=ca.pem", false}};
  for (const auto& [text, verifies] : files) {
    TlsServerSettings settings;
    const OptionBinding binding = TlsServerOptionTable().Bind(settings);
    ASSERT_TRUE(ApplyConfig({binding}, *ParseProperties(text, "f"), ApplyMode::kStrictStart).status().ok());
    EXPECT_EQ(VerifiesServers(settings), verifies) << text;
    EXPECT_EQ(RenderProperties({binding}).find("authServer=true") != std::string::npos, verifies) << text;
    EXPECT_FALSE(settings.asks_for_client_certificate()) << text;
  }
}

TEST_F(TlsTest, EnforcingServer_WithoutACa_TrustsOnlyItsOwnProcess) {
  StartTls(TlsMode::kEnforcing);
  TlsServerSettings settings;
  settings.mode = TlsMode::kEnforcing;
  RpcClientOptions client = QuickClient();
  client.tls = NewOutgoingTlsContext(settings, "127.0.0.1:1").value();
  Client(client);
  const Status rejected = EchoAt("127.0.0.1").status();
  EXPECT_NE(rejected.text().find("set tls.client.trustCertPath"), std::string::npos) << rejected.text();
  ShutdownClient();
  client.tls =
      NewOutgoingTlsContext(settings, Endpoint{"127.0.0.1", server_endpoint().port}.ToString()).value();
  Client(client);
  EXPECT_TRUE(EchoAt("127.0.0.1").ok());
}

// The parameter is whether the server's trust file changes, or else the client's.
class TlsTrustChangeTest : public TlsTest, public testing::WithParamInterface<bool> {
 protected:
  static void Trust(std::initializer_list<const char*> authorities) {
    std::ofstream file(Path("trusted.pem"));
    for (const char* name : authorities) file << std::ifstream(Path(name)).rdbuf();
  }
};
INSTANTIATE_TEST_SUITE_P(Side, TlsTrustChangeTest, testing::Bool());

TEST_P(TlsTrustChangeTest, OpenConnection_EndsOnlyWhenItsCaIsRemoved) {
  Trust({"ca.pem", "other.pem"});
  TlsOptions options = ServerFiles();
  options.trusted_ca_path = Path("trusted.pem");
  const std::shared_ptr<TlsContext> server = Server(options);
  StartServer({.listen = {{"127.0.0.1", 0}}, .tls = server});
  RpcClientOptions client = QuickClient();
  client.tls = TlsContext::NewClient(options).value();
  Client(client);
  TlsContext& changing = GetParam() ? *server : *client.tls;
  auto pending = StartCall(kHold, "x");
  ASSERT_TRUE(held_count_.WaitFor(1));
  Trust({"ca.pem"});
  ASSERT_TRUE(changing.ReloadIfChanged().value());
  ReleaseHeld();
  EXPECT_TRUE(pending.Wait().ok());

  pending = StartCall(kHold, "x");
  ASSERT_TRUE(held_count_.WaitFor(2));
  Trust({"other.pem", "other.pem"});
  ASSERT_TRUE(changing.ReloadIfChanged().value());
  ReleaseHeld();
  EXPECT_FALSE(pending.Wait().ok());
  EXPECT_FALSE(Call(kEcho, "x").ok());
}

TEST_F(TlsTest, Reload_FailsTemporarily_IsReportedOnceAndRetried) {
  std::filesystem::copy_file(Path("ca.pem"), Path("renewed.pem"),
                             std::filesystem::copy_options::overwrite_existing);
  const std::shared_ptr<TlsContext> context = TlsClient("renewed.pem").tls;
  EXPECT_FALSE(context->ReloadIfChanged().value());
  std::ofstream(Path("renewed.pem"), std::ios::app) << "\n";
  rlimit usual{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &usual), 0);
  const rlimit none{0, usual.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
  const Result<bool> first = context->ReloadIfChanged();
  const Result<bool> second = context->ReloadIfChanged();
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &usual), 0);
  EXPECT_FALSE(first.ok());
  EXPECT_FALSE(second.value());
  EXPECT_TRUE(context->ReloadIfChanged().value());
}

}  // namespace
}  // namespace orbitmq::net
