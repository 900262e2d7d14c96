// SPDX-License-Identifier: Apache-2.0
// Black-box tests of the NameServer, with real requests over the simulated network.
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "common/base/crc32.h"
#include "namesrv/namesrv.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/register_broker.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_client.h"
#include "test/sim/sim_env.h"

namespace orbitmq::namesrv {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::seconds;

constexpr char kServerIp[] = "10.0.0.1";

// A peer (broker, client or tool) on its own host.
class SimPeer final {
 public:
  SimPeer(sim::Scheduler& scheduler, sim::SimNetwork& network, sim::SimHost& host, sim::SimLog& log)
      : scheduler_(scheduler), env_(scheduler, network, host, log) {
    loop_ = env_.NewExecutor({"io", ExecutorKind::kIo});
    client_ = net::RpcClient::New(env_, {}, *loop_);
  }
  ~SimPeer() { Disconnect(); }

  Command Call(Command request) {
    std::optional<Result<Command>> result;
    client_->Call({kServerIp, 9876}, std::move(request), seconds(3),
                  [&](Result<Command> r) { result = std::move(r); });
    scheduler_.RunUntil(scheduler_.now() + seconds(5), [&] { return result.has_value(); });
    EXPECT_TRUE(result && result->ok()) << (result ? result->status().ToString() : "no response");
    if (result && result->ok()) return **std::move(result);
    Command none;
    none.code = -1;
    return none;
  }
  template <class H>
  Command Call(int32_t code, const H& header, std::string body = {}) {
    Command request = proto::MakeRequest(code, header);
    if (!body.empty()) request.body.emplace_back(std::move(body));
    return Call(std::move(request));
  }
  void Disconnect() {
    if (client_ == nullptr) return;
    loop_->Post([this] { client_->Shutdown(); });
    scheduler_.RunUntil(scheduler_.now() + std::chrono::milliseconds(100));
    client_.reset();
  }
  net::RpcClient& client() { return *client_; }

 private:
  sim::Scheduler& scheduler_;
  sim::SimEnv env_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<net::RpcClient> client_;
};

struct NoHeader {
  static constexpr auto Fields() { return proto::MakeFields(); }
};

class NamesrvTest : public testing::Test {
 protected:
  NamesrvTest() : scheduler_(11), network_(scheduler_, {}) {}
  ~NamesrvTest() override {
    tool_.reset();
    broker_.reset();
    StopServer();
  }
  void StartServer(NamesrvOptions options = {}) {
    options.kv_config_path = "/ns/kvConfig.json";
    options.access.allow_anonymous = true;
    server_env_ = std::make_unique<sim::SimEnv>(scheduler_, network_, server_host_, log_);
    auto server = Namesrv::Start(*server_env_, std::move(options));
    ASSERT_TRUE(server.ok()) << server.status().ToString();
    server_ = *std::move(server);
    if (tool_ == nullptr) tool_ = std::make_unique<SimPeer>(scheduler_, network_, tool_host_, log_);
    if (broker_ == nullptr) broker_ = std::make_unique<SimPeer>(scheduler_, network_, broker_host_, log_);
  }
  void StopServer() {
    if (server_ == nullptr) return;
    bool stopped = false;
    server_->Shutdown([&](Result<Done>) { stopped = true; });
    EXPECT_TRUE(scheduler_.RunUntil(scheduler_.now() + seconds(10), [&] { return stopped; }));
    server_.reset();
    server_env_.reset();
  }
  static proto::RegisterBrokerRequestHeader Header(const std::string& body, bool compressed = false) {
    proto::RegisterBrokerRequestHeader header;
    header.broker_name = "b0";
    header.broker_addr = "10.0.0.3:10911";
    header.cluster_name = "c";
    header.ha_server_addr = "10.0.0.3:10912";
    header.compressed = compressed;
    header.body_crc32 = static_cast<int32_t>(Crc32(body) & 0x7FFFFFFF);
    return header;
  }
  static proto::RegisterBrokerBody Body() {
    proto::RegisterBrokerBody body;
    for (const char* name : {"T1", "T2"}) {
      proto::TopicConfig topic;
      topic.topic_name = name;
      body.topic_config_serialize_wrapper.topic_config_table[name] = topic;
    }
    body.topic_config_serialize_wrapper.data_version.counter = 3;
    return body;
  }
  Command Register() {
    const std::string body = proto::EncodeBody(Body());
    return broker_->Call(RequestCode::kRegisterBroker, Header(body), body);
  }
  Command Route(const std::string& topic, int32_t version = proto::kProtocolVersion) {
    proto::GetRouteInfoRequestHeader header;
    header.topic = topic;
    Command request = proto::MakeRequest(RequestCode::kGetRouteinfoByTopic, header);
    request.version = version;
    return tool_->Call(std::move(request));
  }
  Command Plain(int32_t code, std::string body = {}) {
    return tool_->Call(code, NoHeader{}, std::move(body));
  }

  sim::Scheduler scheduler_;
  sim::SimNetwork network_;
  sim::SimLog log_;
  sim::SimHost server_host_{"ns", kServerIp, 1, {}};
  sim::SimHost tool_host_{"tool", "10.0.0.2", 2, {}};
  sim::SimHost broker_host_{"b0", "10.0.0.3", 3, {}};
  std::unique_ptr<sim::SimEnv> server_env_;
  std::unique_ptr<Namesrv> server_;
  std::unique_ptr<SimPeer> tool_;
  std::unique_ptr<SimPeer> broker_;
  std::string notified_min_id_;  // A member, because the handler that sets it outlives the test body.
};

// The names are stored per topic, so one request could use thousands of times its own size in memory.
TEST_F(NamesrvTest, RegistrationWithLongNames_IsRejected) {
  StartServer();
  const std::string body = proto::EncodeBody(Body());
  for (const auto field :
       {&proto::RegisterBrokerRequestHeader::broker_name, &proto::RegisterBrokerRequestHeader::cluster_name,
        &proto::RegisterBrokerRequestHeader::broker_addr}) {
    proto::RegisterBrokerRequestHeader header = Header(body);
    header.*field = std::string(1'000'000, 'n');
    const Command reply = broker_->Call(RequestCode::kRegisterBroker, header, body);
    EXPECT_EQ(reply.code, ResponseCode::kSystemError);
    EXPECT_NE(reply.remark.find("has 1000000 bytes"), std::string::npos) << reply.remark;
  }
  EXPECT_EQ(Route("T1").code, ResponseCode::kTopicNotExist);
}

TEST_F(NamesrvTest, PartsOfTwoRegistrations_AreNotMixed) {
  StartServer();
  const std::string body = proto::EncodeBody(Body());
  const auto send = [&](const char* name, int32_t part, int32_t parts) {
    proto::RegisterBrokerRequestHeader header = Header(body);
    header.broker_name = name;
    header.topics_part = part;
    header.topics_parts = parts;
    return broker_->Call(RequestCode::kRegisterBroker, header, body).code;
  };
  EXPECT_EQ(send("b0", 0, 2), ResponseCode::kSuccess);
  EXPECT_EQ(send("b1", 1, 2), ResponseCode::kSystemError);
  EXPECT_EQ(send("b0", 0, 2), ResponseCode::kSuccess);
  EXPECT_EQ(send("b0", 1, 3), ResponseCode::kSystemError);
  EXPECT_EQ(Route("T1").code, ResponseCode::kTopicNotExist);
  EXPECT_EQ(send("b0", 0, 2), ResponseCode::kSuccess);
  EXPECT_EQ(send("b0", 1, 2), ResponseCode::kSuccess);
  EXPECT_EQ(Route("T1").code, ResponseCode::kSuccess);
}

TEST_F(NamesrvTest, IncompleteRegistrations_AreBoundedAndEvicted) {
  StartServer();
  // Small on the wire, 50 MB in memory.
  proto::RegisterBrokerBody large;
  proto::TopicConfig& topic = large.topic_config_serialize_wrapper.topic_config_table["Large"];
  topic.topic_name = "Large";
  topic.attributes["a"] = std::string(50'000'000, 'x');
  const auto compressed_body = proto::EncodeCompressedRegistration(large, proto::kProtocolVersion);
  ASSERT_TRUE(compressed_body.ok());
  const auto send = [&](SimPeer& from, int32_t part) {
    proto::RegisterBrokerRequestHeader header = Header(*compressed_body, true);
    header.topics_part = part;
    header.topics_parts = 64;
    return from.Call(RequestCode::kRegisterBroker, header, *compressed_body).code;
  };
  for (int32_t part = 0; part < 5; ++part) ASSERT_EQ(send(*tool_, part), ResponseCode::kSuccess);
  EXPECT_EQ(send(*broker_, 0), ResponseCode::kSystemError) << "250 MB are held already";
  scheduler_.RunUntil(scheduler_.now() + seconds(61));
  EXPECT_EQ(send(*broker_, 0), ResponseCode::kSuccess);
  EXPECT_EQ(send(*tool_, 5), ResponseCode::kSystemError) << "the stale registration was evicted";
}

TEST_F(NamesrvTest, Register_PlainAndCompressed_AreRouted) {
  StartServer();
  EXPECT_EQ(Register().code, ResponseCode::kSuccess);
  EXPECT_EQ(Route("T1").code, ResponseCode::kSuccess);
  auto compressed_body = proto::EncodeCompressedRegistration(Body(), proto::kProtocolVersion);
  ASSERT_TRUE(compressed_body.ok());
  EXPECT_EQ(
      broker_->Call(RequestCode::kRegisterBroker, Header(*compressed_body, true), *compressed_body).code,
      ResponseCode::kSuccess);
}

TEST_F(NamesrvTest, Register_WrongCrc_IsRejected) {
  StartServer();
  const std::string body = proto::EncodeBody(Body());
  proto::RegisterBrokerRequestHeader header = Header(body);
  header.body_crc32 += 1;
  const Command reply = broker_->Call(RequestCode::kRegisterBroker, header, body);
  EXPECT_EQ(reply.code, ResponseCode::kSystemError);
  EXPECT_NE(reply.remark.find("crc32 not match"), std::string::npos);
  EXPECT_EQ(Route("T1").code, ResponseCode::kTopicNotExist);
}

TEST_F(NamesrvTest, Register_MissingFieldOrBrokenBody_NamesIt) {
  StartServer();
  Command reply = broker_->Call(RequestCode::kRegisterBroker, NoHeader{});
  EXPECT_EQ(reply.code, ResponseCode::kSystemError);
  EXPECT_NE(reply.remark.find("brokerName"), std::string::npos);
  const std::string broken = "{\"topicConfigSerializeWrapper\":";
  reply = broker_->Call(RequestCode::kRegisterBroker, Header(broken), broken);
  EXPECT_EQ(reply.code, ResponseCode::kSystemError);
  EXPECT_FALSE(reply.remark.empty());
}

TEST_F(NamesrvTest, Route_JsonStyleFollowsClientVersion) {
  StartServer();
  Register();
  EXPECT_NE(Route("T1").JoinedBody().view().find("{\"0\":\"10.0.0.3:10911\"}"), std::string_view::npos);
  EXPECT_NE(Route("T1", 317).JoinedBody().view().find("{0:\"10.0.0.3:10911\"}"), std::string_view::npos);
  const proto::Command unknown = Route("Unknown");
  EXPECT_EQ(unknown.code, ResponseCode::kTopicNotExist);
  EXPECT_EQ(unknown.remark.find("http"), std::string::npos) << unknown.remark;
  EXPECT_NE(unknown.remark.find("No topic route info in name server for the topic: Unknown"),
            std::string::npos);
}

TEST_F(NamesrvTest, BrokerConnectionCloses_RouteIsRemovedImmediately) {
  StartServer();
  Register();
  ASSERT_EQ(Route("T1").code, ResponseCode::kSuccess);
  broker_->Disconnect();
  EXPECT_EQ(Route("T1").code, ResponseCode::kTopicNotExist);
}

TEST_F(NamesrvTest, UnresponsiveBroker_IsRemovedByTheScan) {
  StartServer();
  const std::string body = proto::EncodeBody(Body());
  proto::RegisterBrokerRequestHeader header = Header(body);
  header.heartbeat_timeout_millis = 4000;
  broker_->Call(RequestCode::kRegisterBroker, header, body);
  network_.Block("10.0.0.3", kServerIp);
  scheduler_.RunUntil(scheduler_.now() + seconds(11));
  EXPECT_EQ(Route("T1").code, ResponseCode::kTopicNotExist);
}

TEST_F(NamesrvTest, Restart_ForgetsRoutesKeepsKvConfig) {
  StartServer();
  Register();
  tool_->Call(RequestCode::kPutKvConfig, proto::PutKVConfigRequestHeader{"ORDER_TOPIC_CONFIG", "T1", "b0:4"});
  StopServer();
  StartServer();
  scheduler_.RunUntil(scheduler_.now() + seconds(6));  // Wait out the peers' reconnect backoff.
  EXPECT_EQ(Route("T1").code, ResponseCode::kTopicNotExist);
  const Command order = Register();
  EXPECT_EQ(order.JoinedBody().view(), "{\"table\":{\"T1\":\"b0:4\"}}");
  EXPECT_EQ(Route("T1").code, ResponseCode::kSuccess);
}

TEST_F(NamesrvTest, KvConfig_PutGetListDelete) {
  StartServer();
  EXPECT_EQ(tool_->Call(RequestCode::kGetKvConfig, proto::GetKVConfigRequestHeader{"ns", "k"}).code,
            ResponseCode::kQueryNotFound);
  tool_->Call(RequestCode::kPutKvConfig, proto::PutKVConfigRequestHeader{"ns", "k", "v"});
  const Command got = tool_->Call(RequestCode::kGetKvConfig, proto::GetKVConfigRequestHeader{"ns", "k"});
  ASSERT_NE(got.ext.Find("value"), nullptr);
  EXPECT_EQ(*got.ext.Find("value"), "v");
  EXPECT_EQ(tool_->Call(RequestCode::kGetKvlistByNamespace, proto::GetKVListByNamespaceRequestHeader{"ns"})
                .JoinedBody()
                .view(),
            "{\"table\":{\"k\":\"v\"}}");
  tool_->Call(RequestCode::kDeleteKvConfig, proto::DeleteKVConfigRequestHeader{"ns", "k"});
  EXPECT_EQ(tool_->Call(RequestCode::kGetKvConfig, proto::GetKVConfigRequestHeader{"ns", "k"}).code,
            ResponseCode::kQueryNotFound);
}

TEST_F(NamesrvTest, ClusterInfoWithALostGroup_HasQuotedKeys) {
  StartServer();
  Register();
  const auto text = [this] {
    return std::string(Plain(RequestCode::kGetBrokerClusterInfo).JoinedBody().view());
  };
  EXPECT_TRUE(text().find(R"("brokerAddrs":{0:)") != std::string::npos) << text();
  broker_->Disconnect();
  EXPECT_TRUE(text().find(R"("lostBrokerTable":{"b0":{"brokerAddrs":{"0":)") != std::string::npos) << text();
}

TEST_F(NamesrvTest, ClusterInfoMemberGroupAndTopicLists_ShowTheBroker) {
  StartServer();
  Register();
  const auto clusters =
      proto::DecodeBody<proto::ClusterInfo>(Plain(RequestCode::kGetBrokerClusterInfo).JoinedBody().view());
  ASSERT_TRUE(clusters.ok());
  EXPECT_EQ(clusters->broker_addr_table.at("b0").broker_addrs.at(0), "10.0.0.3:10911");
  const Command members =
      tool_->Call(RequestCode::kGetBrokerMemberGroup, proto::GetBrokerMemberGroupRequestHeader{"c", "b0"});
  EXPECT_NE(members.JoinedBody().view().find("10.0.0.3:10911"), std::string_view::npos);
  for (const int32_t code : {static_cast<int32_t>(RequestCode::kGetAllTopicListFromNameserver)}) {
    const auto list = proto::DecodeBody<proto::TopicList>(Plain(code).JoinedBody().view());
    ASSERT_TRUE(list.ok());
    EXPECT_EQ(list->topic_list, (std::vector<std::string>{"T1", "T2"}));
  }
  const Command by_cluster =
      tool_->Call(RequestCode::kGetTopicsByCluster, proto::GetTopicsByClusterRequestHeader{"c"});
  EXPECT_NE(by_cluster.JoinedBody().view().find("T2"), std::string_view::npos);
  const Command system = Plain(RequestCode::kGetSystemTopicListFromNs);
  EXPECT_NE(system.JoinedBody().view().find("\"b0\""), std::string_view::npos);
  EXPECT_EQ(Plain(RequestCode::kGetUnitTopicList).code, ResponseCode::kSuccess);
}

TEST_F(NamesrvTest, PermissionAndTopicChanges_AreCountedAndRouted) {
  StartServer();
  Register();
  const Command wiped =
      tool_->Call(RequestCode::kWipeWritePermOfBroker, proto::WipeWritePermOfBrokerRequestHeader{"b0"});
  EXPECT_EQ(*wiped.ext.Find("wipeTopicCount"), "2");
  EXPECT_NE(Route("T1").JoinedBody().view().find("\"perm\":4"), std::string_view::npos);
  const Command added =
      tool_->Call(RequestCode::kAddWritePermOfBroker, proto::AddWritePermOfBrokerRequestHeader{"b0"});
  EXPECT_EQ(*added.ext.Find("addTopicCount"), "2");
  proto::TopicRouteData new_route;
  new_route.queue_datas.emplace_back().broker_name = "b0";
  EXPECT_EQ(tool_
                ->Call(RequestCode::kRegisterTopicInNamesrv,
                       proto::RegisterTopicRequestHeader{.topic = "Added"}, proto::EncodeBody(new_route))
                .code,
            ResponseCode::kSuccess);
  EXPECT_EQ(Route("Added").code, ResponseCode::kSuccess);
  proto::DeleteTopicFromNamesrvRequestHeader remove;
  remove.topic = "T1";
  EXPECT_EQ(tool_->Call(RequestCode::kDeleteTopicInNamesrv, remove).code, ResponseCode::kSuccess);
  EXPECT_EQ(Route("T1").code, ResponseCode::kTopicNotExist);
}

TEST_F(NamesrvTest, DataVersion_ReportsWhetherToRegisterAgain) {
  StartServer();
  Register();
  const proto::QueryDataVersionRequestHeader header{"b0", "10.0.0.3:10911", "c", 0};
  proto::DataVersion same;
  same.counter = 3;
  Command reply = broker_->Call(RequestCode::kQueryDataVersion, header, proto::EncodeBody(same));
  EXPECT_EQ(*reply.ext.Find("changed"), "false");
  same.counter = 4;
  reply = broker_->Call(RequestCode::kQueryDataVersion, header, proto::EncodeBody(same));
  EXPECT_EQ(*reply.ext.Find("changed"), "true");
  EXPECT_NE(reply.JoinedBody().view().find("\"counter\":3"), std::string_view::npos);
}

TEST_F(NamesrvTest, UpdateConfig_AcceptsOnlyReloadableAllowedOptions) {
  StartServer();
  EXPECT_EQ(Plain(RequestCode::kUpdateNamesrvConfig, "orderMessageEnable=true\n").code,
            ResponseCode::kSuccess);
  EXPECT_NE(Plain(RequestCode::kGetNamesrvConfig).JoinedBody().view().find("orderMessageEnable=true"),
            std::string_view::npos);
  EXPECT_EQ(Plain(RequestCode::kUpdateNamesrvConfig, "kvConfigPath=/etc/passwd\n").code,
            ResponseCode::kNoPermission);
  Command reply = Plain(RequestCode::kUpdateNamesrvConfig, "listenPort=1\n");
  EXPECT_EQ(reply.code, ResponseCode::kSystemError);
  EXPECT_NE(reply.remark.find("listenPort"), std::string::npos);
  reply = Plain(RequestCode::kUpdateNamesrvConfig, "waitSecondsForService=never\n");
  EXPECT_EQ(reply.code, ResponseCode::kSystemError);
  EXPECT_NE(reply.remark.find("waitSecondsForService"), std::string::npos);
}

// The same behaviour as the broker's (decision 0026).
TEST_F(NamesrvTest, UpdateConfig_RewritesOnlyAffectedLinesOfConfigFile) {
  NamesrvOptions options;
  options.config_file = "/etc/namesrv.conf";
  const std::string before = "# mine\norderMessageEnable = false\n";
  {
    sim::SimEnv writer(scheduler_, network_, server_host_, log_);
    ASSERT_TRUE(writer.files().CreateDirectories("/etc").ok());
    ASSERT_TRUE(WriteFileAtomically(writer.files(), options.config_file, before).ok());
  }
  StartServer(options);
  const auto text = [&] { return *ReadWholeFile(server_env_->files(), options.config_file, 10000); };
  EXPECT_EQ(Plain(RequestCode::kUpdateNamesrvConfig, "orderMessageEnable=perhaps\n").code,
            ResponseCode::kSystemError);
  EXPECT_EQ(text(), before) << "a rejected change must not modify the file";
  EXPECT_EQ(
      Plain(RequestCode::kUpdateNamesrvConfig, "orderMessageEnable=true\nwaitSecondsForService=9\nno=1\n")
          .code,
      ResponseCode::kSuccess);
  EXPECT_EQ(text(), "# mine\norderMessageEnable=true\nwaitSecondsForService=9\n");
  server_host_.disk.SetQuota(0);
  const Command full = Plain(RequestCode::kUpdateNamesrvConfig, "orderMessageEnable=false\n");
  EXPECT_EQ(full.code, ResponseCode::kSystemError);
  EXPECT_NE(full.remark.find("nothing was changed: /etc/namesrv.conf"), std::string::npos) << full.remark;
  EXPECT_NE(Plain(RequestCode::kGetNamesrvConfig).JoinedBody().view().find("orderMessageEnable=true"),
            std::string_view::npos);
  server_host_.disk.SetQuota(uint64_t{1} << 40);
}

TEST_F(NamesrvTest, UpdateConfig_ReadOnlyFile_SurvivesARestartUnlessOverridden) {
  NamesrvOptions options;
  options.config_file = "/etc/namesrv.conf";
  {
    sim::SimEnv writer(scheduler_, network_, server_host_, log_);
    ASSERT_TRUE(writer.files().CreateDirectories("/etc").ok());
    ASSERT_TRUE(WriteFileAtomically(writer.files(), options.config_file, "# mine\n").ok());
  }
  StartServer(options);
  server_host_.disk.DenyCreate("/etc/");
  const Command read_only = Plain(RequestCode::kUpdateNamesrvConfig, "orderMessageEnable=true\n");
  EXPECT_EQ(read_only.code, ResponseCode::kSuccess);
  EXPECT_EQ(read_only.remark, "");
  for (const char* expected : {"orderMessageEnable=true", "orderMessageEnable=false"}) {
    StopServer();
    StartServer(options);
    EXPECT_NE(Plain(RequestCode::kGetNamesrvConfig).JoinedBody().view().find(expected),
              std::string_view::npos);
    options.overrides = {{"orderMessageEnable", "false", "--set"}};
  }
}

TEST_F(NamesrvTest, UpdateConfig_WithoutFile_ReportsChangeIsTemporary) {
  StartServer();
  const Command reply = Plain(RequestCode::kUpdateNamesrvConfig, "orderMessageEnable=true\n");
  EXPECT_EQ(reply.code, ResponseCode::kSuccess);
  EXPECT_NE(reply.remark.find("only until restart"), std::string::npos) << reply.remark;
}

TEST_F(NamesrvTest, OrderConf_AppearsInRouteWhenEnabled) {
  for (const bool enabled : {false, true}) {
    NamesrvOptions options;
    options.order_message_enable = enabled;
    StartServer(options);
    Register();
    tool_->Call(RequestCode::kPutKvConfig,
                proto::PutKVConfigRequestHeader{"ORDER_TOPIC_CONFIG", "T1", "b0:4"});
    const bool present =
        Route("T1").JoinedBody().view().find("\"orderTopicConf\":\"b0:4\"") != std::string_view::npos;
    EXPECT_EQ(present, enabled);
    StopServer();
    scheduler_.RunUntil(scheduler_.now() + seconds(6));  // Wait out the peers' reconnect backoff.
  }
}

TEST_F(NamesrvTest, OrderConfs_AreReturnedOnRegistrationUnlessDisabled) {
  for (const bool returned : {true, false}) {
    NamesrvOptions options;
    options.return_order_topic_config_to_broker = returned;
    StartServer(options);
    for (const char* topic : {"T1", "T2"}) {
      tool_->Call(RequestCode::kPutKvConfig,
                  proto::PutKVConfigRequestHeader{"ORDER_TOPIC_CONFIG", topic, "b0:4;b1:8"});
    }
    const Command registered = Register();
    EXPECT_EQ(registered.code, ResponseCode::kSuccess);
    EXPECT_EQ(registered.JoinedBody().view(),
              returned ? "{\"table\":{\"T1\":\"b0:4;b1:8\",\"T2\":\"b0:4;b1:8\"}}" : "");
    StopServer();
    scheduler_.RunUntil(scheduler_.now() + seconds(6));
  }
}

TEST_F(NamesrvTest, NeedWaitForService_RejectsRouteQueriesUntilReady) {
  NamesrvOptions options;
  options.need_wait_for_service = true;
  options.wait_seconds_for_service = 20;
  StartServer(options);
  Register();
  EXPECT_EQ(Route("T1").remark, "name server not ready");
  scheduler_.RunUntil(scheduler_.now() + seconds(21));
  EXPECT_EQ(Route("T1").code, ResponseCode::kSuccess);
}

TEST_F(NamesrvTest, MinBrokerIdChange_NotifiesMembers) {
  NamesrvOptions options;
  options.notify_min_broker_id_changed = true;
  StartServer(options);
  broker_->client().HandleIncoming(RequestCode::kNotifyMinBrokerIdChange,
                                   [this](net::RpcClient::Incoming incoming) {
                                     notified_min_id_ = incoming.command.Ext("minBrokerId").value_or("?");
                                   });
  std::string body = proto::EncodeBody(Body());
  proto::RegisterBrokerRequestHeader slave = Header(body);
  slave.broker_id = 1;
  broker_->Call(RequestCode::kRegisterBroker, slave, body);
  proto::RegisterBrokerRequestHeader master = Header(body);
  master.broker_addr = "10.0.0.2:10911";
  tool_->Call(RequestCode::kRegisterBroker, master, body);
  scheduler_.RunUntil(scheduler_.now() + seconds(1));
  EXPECT_EQ(notified_min_id_, "0");
}

TEST_F(NamesrvTest, UnknownCode_IsNotSupported) {
  StartServer();
  const Command reply = Plain(4711);
  EXPECT_EQ(reply.code, ResponseCode::kRequestCodeNotSupported);
  EXPECT_NE(reply.remark.find("request type 4711 not supported"), std::string::npos);
}

TEST_F(NamesrvTest, Start_PortInUse_NamesIt) {
  StartServer();
  auto second = Namesrv::Start(*server_env_, [] {
    NamesrvOptions options;
    options.kv_config_path = "/ns2/kvConfig.json";
    return options;
  }());
  ASSERT_FALSE(second.ok());
  EXPECT_EQ(second.status().code(), StatusCode::kAlreadyExists);
  EXPECT_NE(std::string(second.status().text()).find("9876"), std::string::npos);
}

}  // namespace
}  // namespace orbitmq::namesrv
