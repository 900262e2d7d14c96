// SPDX-License-Identifier: Apache-2.0
// Tests lookups at two scripted NameServers that disagree, in virtual time.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/route_epochs.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/rpc_server.h"
#include "remoting/stubs/route_resolver.h"
#include "test/sim/sim_env.h"

namespace orbitmq::net {
namespace {

using proto::RequestCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration kTimeout = seconds(3);

struct ListedGroup {
  std::string master{};  // Empty if the group has only a slave.
  int64_t epoch = 0;
  int32_t perm = 6;
};

// What one NameServer knows. Each group has two queues of every topic.
struct ScriptedView {
  std::map<std::string, ListedGroup> groups{};
  AwaitedQueues awaited{};
  bool hangs = false;
  int requests = 0;

  Response Answer(int32_t code) const {
    proto::TopicRouteData route;
    proto::ClusterInfo cluster;
    proto::GetBrokerMemberGroupResponseBody members;
    proto::TopicList topics;
    Response response;
    for (const auto& [name, group] : groups) {
      proto::BrokerData broker{{{1, "slave:1"}}, name, "c"};
      if (!group.master.empty()) broker.broker_addrs[kMasterId] = group.master;
      route.broker_datas.push_back(cluster.broker_addr_table[name] = broker);
      route.queue_datas.push_back({name, group.perm, 2, 0, 2});
      cluster.cluster_addr_table["c"].insert(name);
      if (name == "a") members.broker_member_group = {broker.broker_addrs, name, "c"};
      topics.topic_list.push_back(name);
      response.ext.Set(StrCat(proto::kMasterEpochKeyPrefix, name), StrCat(group.epoch));
    }
    for (const auto& [name, count] : awaited)
      response.ext.Set(StrCat(proto::kAwaitedQueuesKeyPrefix, name), StrCat(count));
    if (code == RequestCode::kGetRouteinfoByTopic && groups.empty())
      return ErrorResponse(proto::ResponseCode::kTopicNotExist, "no route");
    response.body.emplace_back(code == RequestCode::kGetRouteinfoByTopic    ? proto::EncodeBody(route)
                               : code == RequestCode::kGetBrokerClusterInfo ? proto::EncodeBody(cluster)
                               : code == RequestCode::kGetBrokerMemberGroup ? proto::EncodeBody(members)
                                                                            : proto::EncodeBody(topics));
    return response;
  }
};

class RouteResolverTest : public testing::Test {
 protected:
  RouteResolverTest() {
    Serve(first_, 1);
    Serve(second_, 2);
  }
  ~RouteResolverTest() override {
    loop_->Post([this] { rpc_->Shutdown(); });
    Run(seconds(2));
    servers_.clear();
    Run(milliseconds(100));
  }
  void Serve(ScriptedView& view, uint16_t port) {
    auto server = RpcServer::New(env_, {.listen = {{"10.0.0.1", port}}, .name = "test"}, {loop_.get()});
    for (const int32_t code :
         {RequestCode::kGetRouteinfoByTopic, RequestCode::kGetBrokerClusterInfo,
          RequestCode::kGetBrokerMemberGroup, RequestCode::kGetAllTopicListFromNameserver}) {
      server->Handle({code}, nullptr, [&view, code](ServerRequest request) {
        ++view.requests;
        view.hangs ? request.Abandon() : request.Reply(view.Answer(code));
      });
    }
    ASSERT_TRUE(server->Start().ok());
    servers_.push_back(std::move(server));
  }
  void Run(Duration time) { scheduler_.RunUntil(scheduler_.now() + time); }

  template <class T, class Method, class... Args>
  Result<T> Ask(Method method, const Args&... args) {
    std::optional<Result<T>> result;
    loop_->Post([&] { (resolver_.*method)(args..., kTimeout, [&](Result<T> r) { result = std::move(r); }); });
    EXPECT_TRUE(scheduler_.RunUntil(scheduler_.now() + seconds(10), [&] { return result.has_value(); }));
    return result.value();
  }
  Result<ResolvedRoute> Fetch() { return Ask<ResolvedRoute>(&RouteResolver::FetchRoute, std::string("T")); }
  Result<ResolvedRoute> Poll() { return Ask<ResolvedRoute>(&RouteResolver::PollRoute, std::string("T")); }
  Duration TimeOfFetch() {
    const MonoTime start = scheduler_.now();
    EXPECT_TRUE(Fetch().ok());
    return scheduler_.now() - start;
  }
  static std::string Masters(const Result<ResolvedRoute>& resolved) {
    std::map<std::string, std::string> masters;
    for (const proto::BrokerData& group : resolved.value().route.broker_datas)
      masters[group.broker_name] = group.broker_addrs.begin()->second;
    std::string text;
    for (const auto& [name, address] : masters) StrAppend(text, address, " ");
    return text;
  }
  static std::string Ring(const Result<ResolvedRoute>& resolved) {
    std::string text;
    for (const RingSegment& segment : HashRingOf(resolved.value().route, resolved->awaited))
      StrAppend(text, segment.broker_name, segment.queue_count);
    return text;
  }

  sim::Scheduler scheduler_{5};
  sim::SimNetwork network_{scheduler_, {.clog_one_in = 0}};
  sim::SimLog log_;
  sim::SimHost host_{"host", "10.0.0.1", 5, Duration{}};
  sim::SimEnv env_{scheduler_, network_, host_, log_};
  std::unique_ptr<Executor> loop_ = env_.NewExecutor({"loop", ExecutorKind::kIo});
  std::unique_ptr<RpcClient> rpc_ = RpcClient::New(env_, {}, *loop_);
  RouteResolver resolver_{{env_, *loop_, *rpc_, {{"10.0.0.1", 1}, {"10.0.0.1", 2}}}};
  ScriptedView first_;
  ScriptedView second_;
  std::vector<std::unique_ptr<RpcServer>> servers_;
};

TEST_F(RouteResolverTest, Route_EachNameServerIsStaleForOneGroup_HasBothNewMasters) {
  first_.groups = {{"a", {"a:1", 1}}, {"b", {"b:2", 2}}};
  second_.groups = {{"a", {"a:2", 2}}, {"b", {"b:1", 1}}};
  EXPECT_EQ(Masters(Fetch()), "a:2 b:2 ");
}

TEST_F(RouteResolverTest, Route_EachNameServerKnowsOneGroup_HasBoth) {
  first_ = {{{"b", {"b:1"}}}, {{"a", 7}}};
  second_ = {{{"a", {"a:1"}}}, {{"b", 7}}};
  const auto resolved = Fetch();
  EXPECT_EQ(Masters(resolved), "a:1 b:1 ");
  EXPECT_EQ(Ring(resolved), "a2b2");
}

TEST_F(RouteResolverTest, Cluster_FirstNameServerIsStale_HasTheNewMasterAndAllGroups) {
  first_.groups = {{"a", {"a:1", 1}}, {"b", {"b:1"}}};
  second_.groups = {{"a", {"a:2", 2}}};
  const auto cluster = Ask<proto::ClusterInfo>(&RouteResolver::FetchCluster).value();
  EXPECT_EQ(cluster.broker_addr_table.at("a").broker_addrs.at(kMasterId), "a:2");
  EXPECT_EQ(cluster.cluster_addr_table.at("c").size(), 2u);
}

TEST_F(RouteResolverTest, Members_FirstNameServerIsStale_HaveTheNewMaster) {
  first_.groups = {{"a", {"a:1", 1}}};
  second_.groups = {{"a", {"a:2", 2}}};
  const auto members =
      Ask<proto::BrokerMemberGroup>(&RouteResolver::FetchMembers, proto::GetBrokerMemberGroupRequestHeader());
  EXPECT_EQ(members.value().broker_addrs.at(kMasterId), "a:2");
}

TEST_F(RouteResolverTest, Topics_FirstNameServerKnowsOnlySome_AreComplete) {
  first_.groups = {{"a", {}}};
  second_.groups = {{"a", {}}, {"b", {}}};
  EXPECT_EQ(Ask<proto::TopicList>(&RouteResolver::FetchTopics).value().topic_list.size(), 2u);
}

TEST_F(RouteResolverTest, NameServerHangs_DelaysOneLookup_AndCountsAgainOnceItResponds) {
  first_.hangs = true;
  second_.groups = {{"a", {"a:1"}}};
  EXPECT_LT(TimeOfFetch(), milliseconds(500));
  for (int i = 0; i < 3; ++i) {
    EXPECT_LT(TimeOfFetch(), milliseconds(100));
    Run(seconds(2));
  }
  first_ = {{{"b", {"b:1"}}}};
  (void)Fetch();
  Run(milliseconds(100));
  EXPECT_EQ(Masters(Fetch()), "a:1 b:1 ");
}

TEST_F(RouteResolverTest, UnknownTopic_OtherNameServerHangs_IsNotFound) {
  first_.hangs = true;
  EXPECT_EQ(Fetch().status().code(), StatusCode::kNotFound);
  second_.hangs = true;
  EXPECT_EQ(Fetch().status().code(), StatusCode::kUnknown);
}

TEST_F(RouteResolverTest, Ring_KeepsMasterlessAndAwaitedGroups_ButNotReadOnlyOnes) {
  first_ = {{{"a", {}}, {"b", {"acting:1", 0, 4}}, {"d", {"d:1", 0, 4}}}, {{"b", 2}, {"c", 3}}};
  EXPECT_EQ(Ring(Fetch()), "a2b2c3");
}

TEST_F(RouteResolverTest, Ring_GroupVanishesFromAllNameServers_KeepsItForTenSeconds) {
  first_.groups = {{"a", {"a:1"}}, {"b", {"b:1"}}};
  ASSERT_EQ(Ring(Fetch()), "a2b2");
  first_.groups.clear();
  ASSERT_FALSE(Fetch().ok());
  first_.groups = {{"b", {"b:1"}}};
  Run(seconds(9));
  EXPECT_EQ(Ring(Fetch()), "a2b2");
  Run(seconds(2));
  EXPECT_EQ(Ring(Fetch()), "b2");
}

TEST_F(RouteResolverTest, Poll_AsksTheOtherNameServerOnlyWhenAGroupIsMissing) {
  first_.groups = second_.groups = {{"a", {"a:1"}}, {"b", {"b:1"}}};
  ASSERT_TRUE(Poll().ok());
  EXPECT_EQ(second_.requests, 0);
  first_.groups.erase("a");
  EXPECT_EQ(Masters(Poll()), "a:1 b:1 ");
}

TEST_F(RouteResolverTest, Poll_NameServerKnowsNoBroker_AsksTheNextAndPrefersIt) {
  second_.groups = {{"a", {"a:1"}}};
  EXPECT_EQ(Masters(Poll()), "a:1 ");
  second_.groups.clear();
  EXPECT_FALSE(Ask<ResolvedRoute>(&RouteResolver::PollRoute, std::string("Missing")).ok());
  EXPECT_EQ(first_.requests, 1) << "a NameServer that has brokers is believed";
}

}  // namespace
}  // namespace orbitmq::net
