// SPDX-License-Identifier: Apache-2.0
// Checks the request kinds that the NameServer registers with its RPC server.
#include <memory>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "namesrv/config_handlers.h"
#include "namesrv/route_handlers.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"
#include "test/remoting/sample_request.h"
#include "test/sim/sim_env.h"

namespace orbitmq::namesrv {
namespace {

using net::Sample;
using net::SampleWithoutHeader;
using Code = proto::RequestCode;

// Only records the registered request kinds.
class RecordingServer final : public net::RpcServer {
 public:
  void Handle(const net::RequestKind& kind, Executor*, net::RequestHandler, net::Scheduling) override {
    kinds_.push_back(kind);
  }
  void OnPeerClosed(UniqueFunction<void(const std::shared_ptr<net::Peer>&)>) override {}
  Status Start() override { return {}; }
  Result<std::unique_ptr<Listener>> Listen(const Endpoint&, net::ProtocolFactory, net::AddressList) override {
    return Status(StatusCode::kNotSupported, "a NameServer speaks only remoting");
  }
  const std::vector<Endpoint>& local_endpoints() const override { return endpoints_; }
  size_t connection_count() const override { return 0; }
  std::unique_ptr<net::LocalClient> NewLocalClient(net::LocalClientOptions) override { return nullptr; }
  void Shutdown(Completion<Done> done) override { done(Done{}); }

  const std::vector<net::RequestKind>& kinds() const { return kinds_; }

 private:
  std::vector<net::RequestKind> kinds_;
  std::vector<Endpoint> endpoints_;
};

class RequestKindsTest : public testing::Test {
 protected:
  RequestKindsTest() : network_(scheduler_, {}), env_(scheduler_, network_, host_, log_) {
    auto kv = KvConfig::Load(env_.files(), env_.log(), "/ns/kvConfig.json");
    EXPECT_TRUE(kv.ok()) << kv.status().ToString();
    kv_ = *std::move(kv);
    executor_ = env_.NewExecutor({"all", ExecutorKind::kMayBlock});
    routes_ = std::make_unique<RouteHandlers>(RouteHandlers::Dependencies{env_, *executor_, options_, *kv_},
                                              RouteTable::Options{});
    configs_ = std::make_unique<ConfigHandlers>(env_, *executor_, options_, *kv_);
    routes_->AddTo(server_);
    configs_->AddTo(server_);
  }

  sim::Scheduler scheduler_{1};
  sim::SimNetwork network_;
  sim::SimLog log_;
  sim::SimHost host_{"ns", "10.0.0.1", 1, {}};
  sim::SimEnv env_;
  SnapshotCell<NamesrvOptions> options_;
  std::unique_ptr<KvConfig> kv_;
  std::unique_ptr<Executor> executor_;
  std::unique_ptr<RouteHandlers> routes_;
  std::unique_ptr<ConfigHandlers> configs_;
  RecordingServer server_;
};

TEST_F(RequestKindsTest, EveryKind_ExtractsItsSubjects) {
  net::ExpectSubjectsFound(
      server_.kinds(), {
                           {Code::kPutKvConfig, Sample<proto::PutKVConfigRequestHeader>},
                           {Code::kGetKvConfig, Sample<proto::GetKVConfigRequestHeader>},
                           {Code::kDeleteKvConfig, Sample<proto::DeleteKVConfigRequestHeader>},
                           {Code::kRegisterBroker, Sample<proto::RegisterBrokerRequestHeader>},
                           {Code::kUnregisterBroker, Sample<proto::UnRegisterBrokerRequestHeader>},
                           {Code::kGetRouteinfoByTopic, Sample<proto::GetRouteInfoRequestHeader>},
                           {Code::kGetBrokerClusterInfo, SampleWithoutHeader},
                           {Code::kWipeWritePermOfBroker, Sample<proto::WipeWritePermOfBrokerRequestHeader>},
                           {Code::kGetAllTopicListFromNameserver, SampleWithoutHeader},
                           {Code::kDeleteTopicInNamesrv, Sample<proto::DeleteTopicFromNamesrvRequestHeader>},
                           {Code::kRegisterTopicInNamesrv, Sample<proto::RegisterTopicRequestHeader>},
                           {Code::kGetKvlistByNamespace, Sample<proto::GetKVListByNamespaceRequestHeader>},
                           {Code::kGetTopicsByCluster, Sample<proto::GetTopicsByClusterRequestHeader>},
                           {Code::kGetSystemTopicListFromNs, SampleWithoutHeader},
                           {Code::kGetUnitTopicList, SampleWithoutHeader},
                           {Code::kGetHasUnitSubTopicList, SampleWithoutHeader},
                           {Code::kGetHasUnitSubUnunitTopicList, SampleWithoutHeader},
                           {Code::kUpdateNamesrvConfig, SampleWithoutHeader},
                           {Code::kGetNamesrvConfig, SampleWithoutHeader},
                           {Code::kGetUnsavedConfig, SampleWithoutHeader},
                           {Code::kQueryDataVersion, Sample<proto::QueryDataVersionRequestHeader>},
                           {Code::kAddWritePermOfBroker, Sample<proto::AddWritePermOfBrokerRequestHeader>},
                           {Code::kGetBrokerMemberGroup, Sample<proto::GetBrokerMemberGroupRequestHeader>},
                           {Code::kBrokerHeartbeat, Sample<proto::BrokerHeartbeatRequestHeader>},
                       });
}

}  // namespace
}  // namespace orbitmq::namesrv
