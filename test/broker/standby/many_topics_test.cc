// SPDX-License-Identifier: Apache-2.0
// A topic table that exceeds the maximum frame size must still reach NameServers, slaves and tools.
#include <map>
#include <string>

#include "common/message/limits.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/register_broker.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/rpc_server.h"
#include "test/broker/standby/standby_fixture.h"

namespace orbitmq::broker {
namespace {

constexpr int kTopics = 45'000;
constexpr char kOtherNamesrvIp[] = "10.0.1.2";

std::string NameOf(int number) {
  const std::string digits = std::to_string(number);
  return std::string(limits::kTopicBytesMax - digits.size(), 'x') + digits;
}

// A fake of Apache's NameServer, which does not support multi-part registrations. If the data version has
// changed it updates every topic, otherwise it adds only the missing ones.
class FakeApacheNamesrv final {
 public:
  FakeApacheNamesrv(sim::Scheduler& scheduler, sim::SimNetwork& network, sim::SimLog& log)
      : scheduler_(scheduler),
        env_(scheduler, network, host_, log),
        io_(env_.NewExecutor({"io", ExecutorKind::kIo})) {
    server_ = net::RpcServer::New(env_, {.listen = {{kOtherNamesrvIp, 9876}}, .name = "apache"}, {io_.get()});
    server_->Handle({RequestCode::kRegisterBroker}, nullptr,
                    [this](net::ServerRequest request) { Register(request); });
    server_->Handle({RequestCode::kQueryDataVersion}, nullptr, [this](net::ServerRequest request) {
      const auto broker_version = proto::DecodeBody<proto::DataVersion>(request.command().body);
      ++version_queries_;
      ReplyHeader(request,
                  proto::QueryDataVersionResponseHeader{!broker_version.ok() || *broker_version != version_});
    });
    EXPECT_TRUE(server_->Start().ok());
  }
  ~FakeApacheNamesrv() {
    server_.reset();
    scheduler_.RunUntil(scheduler_.now() + milliseconds(10));
    io_->Stop();
  }
  int32_t PermOf(const std::string& topic) const {
    const auto found = perms_.find(topic);
    return found == perms_.end() ? -1 : found->second;
  }
  // Removes the write permission, as an operator might. Periodic registrations must not restore it.
  void Wipe(const std::string& topic) { perms_[topic] = 4; }
  int registrations() const { return registrations_; }
  int version_queries() const { return version_queries_; }

 private:
  void Register(net::ServerRequest& request) {
    ++registrations_;
    const auto header = proto::DecodeHeader<proto::RegisterBrokerRequestHeader>(request.command());
    const auto body = proto::DecodeRegistration(request.command().body, *header, request.command().version);
    ASSERT_TRUE(body.ok()) << body.status().ToString();
    const auto& wrapper = body->topic_config_serialize_wrapper;
    for (const auto& [name, topic] : wrapper.topic_config_table) {
      if (wrapper.data_version != version_ || !perms_.contains(name)) perms_[name] = topic.perm;
    }
    version_ = wrapper.data_version;
    request.Reply({});
  }

  sim::Scheduler& scheduler_;
  sim::SimHost host_{"apache", kOtherNamesrvIp, 6, {}};
  sim::SimEnv env_;
  std::unique_ptr<Executor> io_;
  std::unique_ptr<net::RpcServer> server_;
  proto::DataVersion version_;
  std::map<std::string, int32_t> perms_;
  int registrations_ = 0;
  int version_queries_ = 0;
};

using ManyTopicsTest = StandbyTest;

TEST_F(ManyTopicsTest, TableExceedsAFrame_ReachesNameServersSlaveAndTools) {
  FakeApacheNamesrv apache(scheduler_, network_, log_);
  BrokerOptions options = Master();
  options.namesrv_addr += StrCat(";", kOtherNamesrvIp, ":9876");
  Start(options);
  for (int begin = 0; begin < kTopics; begin += 15'000) {
    proto::CreateTopicListRequestBody list;
    for (int i = begin; i < begin + 15'000; ++i) {
      list.topic_config_list.emplace_back().topic_name = NameOf(i);
      list.topic_config_list.back().read_queue_nums = list.topic_config_list.back().write_queue_nums = 1;
    }
    ASSERT_EQ(
        caller_->CallWithoutHeader(RequestCode::kUpdateAndCreateTopicList, proto::EncodeBody(list)).code,
        ResponseCode::kSuccess);
  }
  StartSlave();
  const std::string first = NameOf(10'000);
  const std::string last = NameOf(kTopics - 1);
  EXPECT_TRUE(Eventually([&] { return RouteOf(last).size() == 2 && RouteOf(first).size() == 2; }));
  EXPECT_TRUE(Eventually([&] { return apache.PermOf(last) == 6 && apache.PermOf(first) == 6; }));
  proto::GetTopicConfigRequestHeader at_slave;
  at_slave.topic = last;
  EXPECT_TRUE(Eventually(
      [&] { return CallSlave(RequestCode::kGetTopicConfig, at_slave).code == ResponseCode::kSuccess; }));

  // A client that accepts multi-part responses gets the whole table. Any other client gets an explanatory
  // error.
  const proto::Command rejected = caller_->CallWithoutHeader(RequestCode::kGetAllTopicConfig);
  EXPECT_EQ(rejected.code, ResponseCode::kSystemError);
  EXPECT_NE(rejected.remark.find("cannot send the response"), std::string::npos) << rejected.remark;
  proto::Command request;
  request.flag = proto::kFlagInParts;
  request.code = RequestCode::kGetAllTopicConfig;
  EXPECT_GE(
      BodyOf<proto::TopicConfigAndMappingSerializeWrapper>(caller_->Call(request)).topic_config_table.size(),
      static_cast<size_t>(kTopics));

  // A change in any part reaches the NameServer. Until then, an operator's change on the NameServer is
  // preserved.
  apache.Wipe(first);
  const int registrations = apache.registrations();
  Run(seconds(31));
  EXPECT_GE(apache.version_queries(), 2);
  EXPECT_EQ(apache.registrations(), registrations) << "an unchanged table must not be sent again";
  EXPECT_EQ(RouteOf(last).size(), 2u);
  EXPECT_EQ(apache.PermOf(first), 4);
  ASSERT_EQ(CreateTopic(first, 1, 2).code, ResponseCode::kSuccess);
  ASSERT_EQ(CreateTopic(last, 1, 2).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return apache.PermOf(last) == 2 && apache.PermOf(first) == 2; }));
}

// Pages through the table like Apache's tools and slaves, which stop once they have all but one entry.
TEST_F(ManyTopicsTest, Paging_MatchesApache) {
  Start(Master());
  for (int i = 0; i < 7; ++i) ASSERT_EQ(CreateTopic(StrCat("Z", i)).code, ResponseCode::kSuccess);
  std::map<std::string, proto::TopicConfig> all;
  proto::GetAllTopicConfigRequestHeader header;
  int32_t total = 0;
  do {
    header.topic_seq = static_cast<int32_t>(all.size());
    header.max_topic_num = 4;
    const proto::Command reply = caller_->Call(RequestCode::kGetAllTopicConfig, header);
    auto page = BodyOf<proto::TopicConfigAndMappingSerializeWrapper>(reply);
    total = proto::DecodeHeader<proto::GetAllTopicConfigResponseHeader>(reply)->total_topic_num.value_or(-1);
    ASSERT_TRUE(!page.topic_config_table.empty() && page.topic_config_table.size() <= 5u);
    header.data_version = proto::EncodeBody(page.data_version);
    all.merge(page.topic_config_table);
  } while (static_cast<int32_t>(all.size()) < total - 1);
  EXPECT_EQ(static_cast<int32_t>(all.size()), total);
  EXPECT_TRUE(all.contains("Z0") && all.contains("Z6"));

  // A request with a stale data version restarts from the first page.
  header.data_version = "{\"counter\":1,\"stateVersion\":0,\"timestamp\":1}";
  header.topic_seq = 5;
  const auto restarted = BodyOf<proto::TopicConfigAndMappingSerializeWrapper>(
      caller_->Call(RequestCode::kGetAllTopicConfig, header));
  EXPECT_EQ(restarted.topic_config_table.begin()->first, all.begin()->first);

  proto::GetAllSubscriptionGroupRequestHeader groups;
  groups.group_seq = 0;
  groups.max_group_num = 2;
  const proto::Command reply = caller_->Call(RequestCode::kGetAllSubscriptiongroupConfig, groups);
  EXPECT_EQ(BodyOf<proto::SubscriptionGroupWrapper>(reply).subscription_group_table.size(), 2u);
}

}  // namespace
}  // namespace orbitmq::broker
