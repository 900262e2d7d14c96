// SPDX-License-Identifier: Apache-2.0
// HostResolver, and how the TCP network uses it, with a DNS server that the test controls.
#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "remoting/transport/host_resolver.h"
#include "remoting/transport/tcp_connection.h"
#include "remoting/transport/tcp_network.h"
#include "test/remoting/net_fixture.h"

namespace orbitmq::net {
namespace {

// Lookups of names that begin with "slow" block until they are released. The Nth lookup returns 127.0.0.N.
struct ScriptedDns {
  Result<SocketAddresses> LookUp(const std::string& host) {
    const int number = ++lookup_count;
    begun.Add();
    if (host.starts_with("slow")) (void)released.WaitFor(1);
    return ParseHostAddress("127.0.0." + std::to_string(number));
  }
  std::atomic<int> lookup_count{0};
  EventCount begun;
  EventCount released;
};

int ResolverThreadCount() {
  int count = 0;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream comm(task.path() / "comm");
    std::string name;
    if (std::getline(comm, name) && name == "orbitmq-dns") ++count;
  }
  return count;
}

class HostResolverTest : public testing::Test {
 protected:
  // Every test also verifies that no thread remains once the lookups have returned.
  void TearDown() override {
    dns_->released.Add();
    const auto end = std::chrono::steady_clock::now() + kWaitTimeout;
    while (ResolverThreadCount() > 0 && std::chrono::steady_clock::now() < end) std::this_thread::yield();
    EXPECT_EQ(ResolverThreadCount(), 0);
  }
  HostResolver::Options Scripted(size_t threads_max = 8) const {
    return {[dns = dns_](const std::string& host) { return dns->LookUp(host); }, threads_max};
  }
  Slot<SocketAddresses> Resolve(const std::string& host, const std::shared_ptr<void>& owner = nullptr) {
    Slot<SocketAddresses> slot;
    resolver_->Resolve(
        {host, owner != nullptr ? owner : dns_,
         [done = slot.completion()](Result<SocketAddresses> r) mutable { done(std::move(r)); }});
    return slot;
  }
  static std::string AddressIn(Slot<SocketAddresses> slot) {
    const Result<SocketAddresses> found = slot.Wait();
    return found.ok() ? EndpointOf(found->front().get()).host : found.status().ToString();
  }

  const std::shared_ptr<ScriptedDns> dns_ = std::make_shared<ScriptedDns>();
  std::unique_ptr<HostResolver> resolver_ = std::make_unique<HostResolver>(Scripted());
};

TEST_F(HostResolverTest, ConcurrentRequests_ShareOneLookup) {
  const auto first = Resolve("slow");
  ASSERT_TRUE(dns_->begun.WaitFor(1));
  const auto second = Resolve("slow");
  EXPECT_TRUE(resolver_->IsResolving("slow"));
  EXPECT_EQ(ResolverThreadCount(), 1);
  dns_->released.Add();
  EXPECT_EQ(AddressIn(first), "127.0.0.1");
  EXPECT_EQ(AddressIn(second), "127.0.0.1");
  EXPECT_FALSE(resolver_->IsResolving("slow"));
}

TEST_F(HostResolverTest, SlowName_DoesNotDelayAnother) {
  auto slow = Resolve("slow");
  ASSERT_TRUE(dns_->begun.WaitFor(1));
  EXPECT_EQ(AddressIn(Resolve("fast")), "127.0.0.2");
  EXPECT_FALSE(slow.ready());
}

TEST_F(HostResolverTest, ChangedAddress_IsReturnedByTheNextRequest) {
  EXPECT_EQ(AddressIn(Resolve("fast")), "127.0.0.1");
  EXPECT_EQ(AddressIn(Resolve("fast")), "127.0.0.2");
}

TEST_F(HostResolverTest, ThreadLimit_QueuesNamesAndSkipsAbandonedOnes) {
  resolver_ = std::make_unique<HostResolver>(Scripted(1));
  const auto slow = Resolve("slow");
  ASSERT_TRUE(dns_->begun.WaitFor(1));
  Resolve("abandoned", std::make_shared<int>());
  const auto queued = Resolve("queued");
  EXPECT_TRUE(resolver_->IsResolving("queued"));
  dns_->released.Add();
  EXPECT_EQ(AddressIn(slow), "127.0.0.1");
  EXPECT_EQ(AddressIn(queued), "127.0.0.2");
  EXPECT_FALSE(resolver_->IsResolving("abandoned"));
}

TEST_F(HostResolverTest, AbandonedRequests_DoNotAccumulate) {
  auto abandoned = Resolve("slow", std::make_shared<int>());
  ASSERT_TRUE(dns_->begun.WaitFor(1));  // TearDown waits only for threads that have set their name.
  Resolve("slow");
  EXPECT_EQ(abandoned.ready() ? abandoned.Wait().status().code() : StatusCode::kOk, StatusCode::kCancelled);
}

TEST_F(HostResolverTest, Destructor_DoesNotWaitForALookup) {
  auto slow = Resolve("slow");
  ASSERT_TRUE(dns_->begun.WaitFor(1));
  resolver_.reset();
  EXPECT_FALSE(slow.ready());
}

class SlowDnsConnectTest : public HostResolverTest {
 protected:
  ~SlowDnsConnectTest() override {
    listener_.reset();
    loop_->Stop();
  }
  void Start(Duration lookup_timeout) {
    network_ = NewTcpNetwork(NullLogger(), {Scripted(), lookup_timeout});
    auto drop = std::make_shared<UniqueFunction<void(std::unique_ptr<Connection>)>>(
        [](std::unique_ptr<Connection>) {});
    listener_ = network_->Listen({{"127.0.0.1", 0}, {loop_.get()}}, std::move(drop)).value();
  }
  // The result is the peer's address.
  Slot<Endpoint> ConnectToSlowHost(Duration timeout) {
    Slot<Endpoint> slot;
    network_->Connect({"slow", listener_->local().port}, *loop_, timeout,
                      [done = slot.completion()](Result<std::unique_ptr<Connection>> connection) mutable {
                        if (!connection.ok()) return done(connection.status());
                        done((*connection)->remote());
                      });
    return slot;
  }

  const std::unique_ptr<Env> env_ = NewRealEnv(NullLogger());
  const std::unique_ptr<Executor> loop_ = env_->NewExecutor({"io", ExecutorKind::kIo});
  std::unique_ptr<Network> network_;
  std::unique_ptr<Listener> listener_;
};

TEST_F(SlowDnsConnectTest, LookupSlowerThanTheConnectTimeout_Connects) {
  constexpr Duration kConnectTimeout = std::chrono::seconds(1);
  Start(kWaitTimeout);
  auto connected = ConnectToSlowHost(kConnectTimeout);
  ASSERT_TRUE(dns_->begun.WaitFor(1));
  EXPECT_TRUE(network_->IsResolving("slow"));
  const Timer release =
      loop_->PostAt(env_->clock().Monotonic() + kConnectTimeout, [dns = dns_] { dns->released.Add(); });
  const Result<Endpoint> peer = connected.Wait();
  ASSERT_TRUE(peer.ok()) << peer.status().ToString();
  EXPECT_EQ(*peer, listener_->local());
}

// A listener whose backlog is full drops new connections without an answer, like a dead address.
TEST_F(SlowDnsConnectTest, UnresponsiveAddress_DoesNotUseItsShareOfTheTimeout) {
  Start(kWaitTimeout);
  const SocketAddress dead = ParseHostAddress("127.0.0.2")->front().WithPort(listener_->local().port);
  const Socket full(socket(AF_INET, SOCK_STREAM, 0));
  const Socket waiting(socket(AF_INET, SOCK_STREAM, 0));
  ASSERT_TRUE(bind(full.fd(), dead.get(), dead.size) == 0 && listen(full.fd(), 0) == 0);
  ASSERT_EQ(connect(waiting.fd(), dead.get(), dead.size), 0);
  const auto look_up = [dead](const std::string&) -> Result<SocketAddresses> {
    return SocketAddresses{dead, ParseHostAddress("127.0.0.1")->front()};
  };
  const auto listening = std::exchange(network_, NewTcpNetwork(NullLogger(), {{look_up}, kWaitTimeout}));
  const Result<Endpoint> peer = ConnectToSlowHost(std::chrono::hours(1)).Wait();
  ASSERT_TRUE(peer.ok()) << peer.status().ToString();
  EXPECT_EQ(*peer, listener_->local());
}

TEST_F(SlowDnsConnectTest, LookupThatNeverReturns_FailsEachAttemptAndIsNotRepeated) {
  Start(std::chrono::milliseconds(10));
  for (int attempt = 0; attempt < 3; ++attempt) {
    const Status error = ConnectToSlowHost(kWaitTimeout).Wait().status();
    EXPECT_EQ(error.code(), StatusCode::kUnavailable);
    EXPECT_TRUE(error.text().ends_with("DNS resolution of host 'slow' timed out")) << error.ToString();
  }
  ASSERT_TRUE(dns_->begun.WaitFor(1));
  EXPECT_EQ(dns_->begun.count(), 1);
}

}  // namespace
}  // namespace orbitmq::net
