// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/admin/admin_rpc.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/client_tls.h"
#include "common/base/endpoint.h"
#include "common/env/env.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/admin_stub.h"
#include "remoting/stubs/auth_stub.h"
#include "remoting/stubs/broker_stub.h"
#include "remoting/stubs/namesrv_stub.h"
#include "remoting/stubs/route_resolver.h"
#include "tools/admin/client/denial_memory.h"

namespace orbitmq::tools {

inline constexpr char kNoNameServer[] =
    "no NameServer specified; use -n host:port, set NAMESRV_ADDR, or create a context with: mqadmin context "
    "set NAME host:port";

using client::AtServer;

// The connections of one mqadmin invocation or console request. They share one I/O thread, which starts on
// the first call. Threads: the main thread only.
class AdminConnection final : public client::AdminRpc {
 public:
  struct Options {
    std::vector<Endpoint> name_servers;
    Duration timeout = std::chrono::seconds(5);  // The initial value of timeout().
    ClientTlsOptions tls{};                      // For the SDK clients that a command starts.
    // The same settings for this client's calls; null for plaintext.
    std::shared_ptr<net::TlsContext> tls_context{};
    ClientCredentials credentials{};  // Empty if requests are not signed.
    bool allow_plaintext = false;     // Whether credentials may go to another machine without TLS.
    std::string credentials_path{};   // The file that they came from, if any.
    // Prints a notice to the user.
    std::function<void(std::string_view text)> on_notice{};
    std::shared_ptr<DenialMemory> denials{};  // Null if denials are not remembered.
  };
  AdminConnection(Env& env, Options options);
  ~AdminConnection() override;

  // With every address of a host name. options() has the names.
  std::vector<Endpoint> name_servers();
  const Options& options() const { return options_; }

  // These read from all NameServers; see net::RouteResolver. An error includes a NameServer's address.
  Result<proto::ClusterInfo> FetchCluster();
  // The results are in the order of `topics`.
  std::vector<Result<proto::TopicRouteData>> FetchRoutes(const std::vector<std::string>& topics);
  Result<net::ResolvedRoute> FetchResolvedRoute(const std::string& topic);
  std::vector<Result<net::ResolvedRoute>> FetchResolvedRoutes(const std::vector<std::string>& topics);
  Result<proto::TopicList> FetchTopics();
  Result<std::string> FetchValue(const proto::GetKVConfigRequestHeader& key);

  // While this is on, a request in Options::denials fails again without being sent.
  void set_replay_denials(bool replay) { replay_denials_ = replay; }

  net::RpcClient& rpc() override;

 private:
  Executor& loop() override;
  // Calls start(i, completion) on the loop for each i below `count`, and waits for the results.
  template <class T, class StartOne>
  std::vector<Result<T>> Resolve(size_t count, StartOne start);
  void ReportSilentNameServers();

  Options options_;
  std::atomic<bool> replay_denials_{false};
  std::set<Endpoint> silent_name_servers_;  // Already reported to the user.
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<net::NameserverList> name_servers_;  // Owned by the loop.
  std::unique_ptr<net::RpcClient> rpc_;
  std::unique_ptr<net::RouteResolver> resolver_;  // Owned by the loop.
};

}  // namespace orbitmq::tools
