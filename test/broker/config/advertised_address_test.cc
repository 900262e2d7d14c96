// SPDX-License-Identifier: Apache-2.0
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "broker/config/advertised_address.h"

namespace orbitmq::broker {
namespace {

BrokerOptions OptionsAdvertising(const char* advertised, const char* nameservers) {
  BrokerOptions options;
  options.broker_ip1 = advertised;
  options.namesrv_addr = nameservers;
  return options;
}

std::optional<std::string> Warning(const BrokerOptions& options, std::vector<std::string> bridge_ips = {}) {
  return AdvertisedAddressWarning(
      options, {.host_name = "here", .ip = "10.1.2.3", .pid = 1, .bridge_ips = std::move(bridge_ips)});
}

TEST(AdvertisedHost, AddressesAndHostNames_AreAccepted) {
  for (const char* host : {"10.0.0.1", "::1", "fe80::1", "a-b.mq.example.com", "localhost", "b1", "1a"}) {
    EXPECT_TRUE(CheckAdvertisedHost(host).ok()) << host;
  }
}

TEST(AdvertisedHost, InvalidHost_IsRejected) {
  for (const std::string& host : {std::string(), std::string("10.0.0"), std::string("10.0.0.256"),
                                  std::string("a b"), std::string("a:1"), std::string("-a"),
                                  std::string(".a"), std::string("a,b"), std::string(254, 'a')}) {
    const Status checked = CheckAdvertisedHost(host);
    EXPECT_EQ(checked.code(), StatusCode::kInvalidArgument) << host;
  }
}

TEST(StoreHost, HostName_IsReplacedByTheLocalAddress) {
  const ProcessIdentity identity{.host_name = "here", .ip = "10.1.2.3", .pid = 1};
  EXPECT_EQ(StoreHostOf(OptionsAdvertising("10.0.0.9", ""), identity, 7).ToString(), "10.0.0.9:7");
  EXPECT_EQ(StoreHostOf(OptionsAdvertising("mq.example.com", ""), identity, 7).ToString(), "10.1.2.3:7");
}

TEST(StoreHost, AdvertisedPort_AppliesOnlyToTheAdvertisedHost) {
  const ProcessIdentity identity{.host_name = "here", .ip = "10.1.2.3", .pid = 1};
  BrokerOptions options = OptionsAdvertising("10.0.0.9", "");
  options.advertised_port = 8;
  EXPECT_EQ(StoreHostOf(options, identity, 7).ToString(), "10.0.0.9:8");
  options.broker_ip1 = "mq.example.com";
  EXPECT_EQ(AdvertisedEndpoint(options, 7).ToString(), "mq.example.com:8");
  EXPECT_EQ(StoreHostOf(options, identity, 7).ToString(), "10.1.2.3:7");
}

TEST(AdvertisedAddressWarning, LoopbackWithRemoteNameServer_Warns) {
  const auto warning = Warning(OptionsAdvertising("127.0.0.1", "localhost:1;10.0.0.5:9876"));
  ASSERT_TRUE(warning.has_value());
  for (const char* part : {"10.0.0.5:9876", "127.0.0.1", "brokerIP1"}) {
    EXPECT_NE(warning->find(part), std::string::npos) << *warning;
  }
  EXPECT_TRUE(Warning(OptionsAdvertising("localhost", "mq.example.com:9876")).has_value());
}

TEST(AdvertisedAddressWarning, DefaultDockerBridgeWithRemoteNameServer_Warns) {
  const auto warning = Warning(OptionsAdvertising("172.17.0.2", "10.0.0.5:9876"));
  ASSERT_TRUE(warning.has_value());
  EXPECT_NE(warning->find("Docker"), std::string::npos) << *warning;
}

TEST(AdvertisedAddressWarning, AnyDockerBridge_Warns) {
  const std::vector<std::string> bridges = {"172.17.0.1", "172.18.0.1"};
  const auto warning = Warning(OptionsAdvertising("172.18.0.1", "10.0.0.5:9876"), bridges);
  ASSERT_TRUE(warning.has_value());
  EXPECT_NE(warning->find("Docker"), std::string::npos) << *warning;
  EXPECT_TRUE(Warning(OptionsAdvertising("172.18.0.1", "mq.example.com:1"), bridges).has_value());
  // A peer on the same bridge can reach the address, and a real network may use the same address range.
  for (const auto& [advertised, nameserver] : {std::pair("172.18.0.1", "172.18.0.3:1"),
                                               {"172.18.0.1", "127.0.0.1:1"},
                                               {"172.18.0.2", "10.0.0.5:1"},
                                               {"10.1.2.3", "10.0.0.5:1"}}) {
    EXPECT_FALSE(Warning(OptionsAdvertising(advertised, nameserver), bridges).has_value())
        << advertised << nameserver;
  }
}

TEST(AdvertisedAddressWarning, ReachableAddress_DoesNotWarn) {
  for (const auto& [advertised, nameservers] : {std::pair("127.0.0.1", "127.0.0.1:9876;[::1]:9876"),
                                                {"127.0.0.1", ""},
                                                {"10.0.0.1", "10.0.0.5:9876"},
                                                {"172.17.0.2", "172.17.0.3:9876"},
                                                {"172.18.0.2", "10.0.0.5:1"},
                                                {"mq.example.com", "10.0.0.5:1"}}) {
    EXPECT_FALSE(Warning(OptionsAdvertising(advertised, nameservers)).has_value()) << advertised;
  }
}

TEST(ResolveAddresses, OmittedBrokerIp_FollowsASpecificBindAddress) {
  const auto advertised = [](const char* bind_address) {
    BrokerOptions options;
    options.bind_address = bind_address;
    ResolveAddresses({.host_name = "here", .ip = "10.1.2.3"}, options);
    EXPECT_EQ(options.broker_ip2, options.broker_ip1);
    return options.broker_ip1;
  };
  for (const char* host : {"127.0.0.1", "::1", "10.9.9.9"}) EXPECT_EQ(advertised(host), host);
  for (const char* host : {"", "localhost"}) EXPECT_EQ(advertised(host), "127.0.0.1");
  for (const char* host : {"0.0.0.0", "::"}) EXPECT_EQ(advertised(host), "10.1.2.3");
}

}  // namespace
}  // namespace orbitmq::broker
