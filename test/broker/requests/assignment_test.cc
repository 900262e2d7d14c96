// SPDX-License-Identifier: Apache-2.0
// Consume modes (request codes 401, 402) and broker-side queue assignment (400).
#include <memory>
#include <string>
#include <vector>

#include "broker/config/limits.h"
#include "broker/metadata/group_table.h"
#include "common/limits/limit_registry.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "test/broker/failover/role_change_fixture.h"

namespace orbitmq::broker {
namespace {

using Mode = proto::MessageRequestMode;

class AssignmentTest : public RoleChangeTest {
 protected:
  // Registers members c0, c1, ... of group G, in reverse order.
  void StartGroup(int32_t queues, int members, const BrokerOptions& options = Master()) {
    Start(options);
    ASSERT_EQ(CreateTopic("T", queues).code, ResponseCode::kSuccess);
    for (int i = members - 1; i >= 0; --i) {
      members_.push_back(NewCaller(StrCat("c", i), StrCat("10.0.5.", i + 1)));
      ASSERT_EQ(Heartbeat(*members_.back(), StrCat("c", i), "G", "T").code, ResponseCode::kSuccess);
    }
    ASSERT_TRUE(Eventually([&] { return !RouteOf("T").empty(); }));
  }
  proto::Command CallAt(const Endpoint& at, int32_t code, std::string body = {}) {
    proto::Command request;
    request.code = code;
    if (!body.empty()) request.body.emplace_back(std::move(body));
    return caller_->CallAt(at, std::move(request));
  }
  int32_t SetMode(Mode mode, int32_t share = 0, const std::string& topic = "T",
                  const Endpoint& at = kMaster) {
    const proto::SetMessageRequestModeRequestBody body{"G", mode, share, topic};
    return CallAt(at, RequestCode::kSetMessageRequestMode, proto::EncodeBody(body)).code;
  }
  std::string ModesAt(const Endpoint& at) {
    return std::string(CallAt(at, RequestCode::kGetAllMessageRequestMode).JoinedBody().view());
  }
  // Returns the assignment as "pop0 pop1 ", "keep" if the response has none, or the remark of an error.
  std::string Assigned(const std::string& member) {
    query_.client_id = member;
    const proto::Command reply = CallAt(kMaster, RequestCode::kQueryAssignment, proto::EncodeBody(query_));
    if (reply.code != ResponseCode::kSuccess) return reply.remark;
    const auto body = BodyOf<proto::QueryAssignmentResponseBody>(reply);
    if (!body.message_queue_assignments) return "keep";
    std::string text;
    for (const auto& assignment : *body.message_queue_assignments) {
      StrAppend(text, assignment.mode == Mode::kPop ? "pop" : "pull", assignment.message_queue.queue_id, " ");
    }
    return text;
  }
  void BootWithModes(const std::string& json) {
    StartProcess();
    const std::string config = Options().store_path_root_dir + "/config";
    ASSERT_TRUE(broker_env_->files().CreateDirectories(config).ok());
    ASSERT_TRUE(WriteFileAtomically(broker_env_->files(), config + "/messageRequestMode.json", json).ok());
  }

  static constexpr char kNoModes[] = R"({"messageRequestModeMap":{}})";
  static constexpr char kPopWith4[] =
      R"({"messageRequestModeMap":{"T":{"G":)"
      R"({"consumerGroup":"G","mode":"POP","popShareQueueNum":4,"topic":"T"}}}})";
  proto::QueryAssignmentRequestBody query_{.consumer_group = "G", .strategy_name = "AVG", .topic = "T"};
  std::vector<std::unique_ptr<Caller>> members_;
};

TEST_F(AssignmentTest, Query_NoModeSet_MembersPullByTheirStrategy) {
  StartGroup(5, 2);
  EXPECT_EQ(Assigned("c0"), "pull0 pull1 pull2 ");
  EXPECT_EQ(Assigned("c1"), "pull3 pull4 ");
  EXPECT_EQ(Assigned("non-member"), "");
  query_.strategy_name = "AVG_BY_CIRCLE";
  EXPECT_EQ(Assigned("c1"), "pull1 pull3 ");
  query_.strategy_name = "CONFIG";
  EXPECT_NE(Assigned("c1").find("'CONFIG'; use AVG"), std::string::npos);
  query_.message_model = proto::MessageModel::kBroadcasting;
  EXPECT_EQ(Assigned("c1"), "pull0 pull1 pull2 pull3 pull4 ");
}

TEST_F(AssignmentTest, Query_Pop_MembersShareAllQueuesOrThoseOfTheirNeighbours) {
  StartGroup(8, 4);
  for (const int32_t share : {0, -1, 3, 2'147'483'647}) {
    ASSERT_EQ(SetMode(Mode::kPop, share), ResponseCode::kSuccess);
    EXPECT_EQ(Assigned("c1"), "pop-1 ") << share;
  }
  ASSERT_EQ(SetMode(Mode::kPop, 1), ResponseCode::kSuccess);
  EXPECT_EQ(Assigned("c1"), "pop2 pop3 pop4 pop5 ");
  EXPECT_EQ(Assigned("c3"), "pop0 pop1 pop6 pop7 ");
  EXPECT_EQ(Assigned("non-member"), "");
}

TEST_F(AssignmentTest, Query_PopWithMoreMembersThanQueues_EachMemberGetsOneQueue) {
  StartGroup(2, 4);
  ASSERT_EQ(SetMode(Mode::kPop, 1), ResponseCode::kSuccess);
  EXPECT_EQ(Assigned("c0") + Assigned("c1") + Assigned("c2") + Assigned("c3"), "pop0 pop1 pop0 pop1 ");
}

TEST_F(AssignmentTest, Query_PopByDefault_ExceptRetryTopicsAndExplicitPull) {
  BrokerOptions options = Master();
  options.default_message_request_mode = ConsumeMode::kPop;
  options.default_pop_share_queue_num = 1;
  StartGroup(3, 3, options);
  EXPECT_EQ(Assigned("c0"), "pop0 pop1 ");
  ASSERT_EQ(SetMode(Mode::kPull), ResponseCode::kSuccess);
  EXPECT_EQ(Assigned("c0"), "pull0 ");
  query_.topic = "%RETRY%G";
  EXPECT_TRUE(Eventually([&] { return Assigned("c0") == "pull0 "; }));
}

TEST_F(AssignmentTest, Query_LoadBalancerDisabled_EachMemberGetsAllQueues) {
  BrokerOptions options = Master();
  options.server_load_balancer_enable = false;
  StartGroup(2, 2, options);
  EXPECT_EQ(Assigned("c1"), "pull0 pull1 ");
}

TEST_F(AssignmentTest, Query_FirstNameServerIsDownAndTheTopicChanges_FollowsTheRoute) {
  BrokerOptions options = Master();
  options.namesrv_addr = StrCat(kNamesrvIp, ":1;", options.namesrv_addr);
  StartGroup(1, 1, options);
  EXPECT_EQ(Assigned("c0"), "pull0 ");
  ASSERT_EQ(CreateTopic("T", 2).code, ResponseCode::kSuccess);
  Run(seconds(2));
  EXPECT_EQ(Assigned("c0"), "pull0 pull1 ");
  ASSERT_EQ(CreateTopic("T", 2, /*perm=*/2).code, ResponseCode::kSuccess);
  Run(seconds(2));
  EXPECT_EQ(Assigned("c0"), "");
}

TEST_F(AssignmentTest, Query_NoMemberOrTopicOrNameServer_ClientKeepsItsQueues) {
  StartGroup(2, 0);
  EXPECT_EQ(Assigned("c0"), "keep");
  Heartbeat(*caller_, "c0", "G", "T");
  query_.topic = "Nowhere";
  EXPECT_EQ(Assigned("c0"), "keep");
  Stop();
  Start();
  Heartbeat(*caller_, "c0", "G", "T");
  query_.topic = "T";
  EXPECT_EQ(Assigned("c0"), "keep");
}

TEST_F(AssignmentTest, Mode_BadRequests_ChangeNothing) {
  StartGroup(1, 1);
  EXPECT_EQ(SetMode(Mode::kPop, 0, "Nowhere"), ResponseCode::kTopicNotExist);
  EXPECT_EQ(SetMode(Mode::kPop, 0, "%RETRY%G"), ResponseCode::kNoPermission);
  const std::string push = R"({"consumerGroup":"G","mode":"PUSH","topic":"T"})";
  EXPECT_EQ(CallAt(kMaster, RequestCode::kSetMessageRequestMode, push).code, ResponseCode::kInvalidParameter);
  EXPECT_EQ(ModesAt(kMaster), kNoModes);
}

TEST_F(AssignmentTest, Mode_SurvivesPowerLoss_ButNotGroupDeletion) {
  StartGroup(1, 0);
  ASSERT_EQ(SetMode(Mode::kPop, 4), ResponseCode::kSuccess);
  Crash(sim::SimEnv::Loss::kPower);
  Start();
  // Reconnect, because the old connection has not noticed the power loss.
  caller_ = NewCaller("later", "10.0.6.1");
  EXPECT_EQ(ModesAt(kMaster), kPopWith4);
  proto::DeleteSubscriptionGroupRequestHeader group;
  group.group_name = "G";
  ASSERT_EQ(caller_->Call(RequestCode::kDeleteSubscriptiongroup, group).code, ResponseCode::kSuccess);
  EXPECT_EQ(ModesAt(kMaster), kNoModes);
}

TEST_F(AssignmentTest, Mode_UnknownInTheFile_FailsStartup) {
  BootWithModes(R"({"messageRequestModeMap":{"T":{"G":{"mode":"PUSH"}}}})");
  const std::string error = TryStart().ToString();
  EXPECT_NE(error.find("messageRequestMode.json"), std::string::npos) << error;
  EXPECT_NE(error.find("group G for topic T is neither PULL nor POP"), std::string::npos) << error;
}

TEST_F(AssignmentTest, Mode_TableIsFull_OnlyKnownEntriesChange) {
  std::string json = R"({"messageRequestModeMap":{"T":{"G":{})";
  for (size_t i = 1; i < limits::kRequestModesMax; ++i) StrAppend(json, ",\"G", i, "\":{}");
  BootWithModes(json + "}}}");
  ASSERT_TRUE(TryStart().ok());
  CreateTopic("T");
  CreateTopic("U");
  EXPECT_EQ(SetMode(Mode::kPop, 0, "U"), ResponseCode::kInvalidParameter);
  EXPECT_EQ(SetMode(Mode::kPop), ResponseCode::kSuccess);
}

TEST_F(AssignmentTest, Mode_Slave_CopiesAndPersistsModesButRejectsUpdates) {
  StartBothWithOffset3Of10();
  ASSERT_EQ(SetMode(Mode::kPop, 4), ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return ModesAt(kSlave) == kPopWith4; }));
  EXPECT_EQ(SetMode(Mode::kPull, 0, "T", kSlave), ResponseCode::kSystemError);
  Stop();
  StopSlave();
  StartSlave();
  Run(seconds(1));
  EXPECT_EQ(ModesAt(kSlave), kPopWith4);
}

TEST_F(AssignmentTest, Mode_OtherBrokerFailsAfterSendingItsGroups_NewMasterTakesNeither) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  ASSERT_EQ(SetMode(Mode::kPop, 4), ResponseCode::kSuccess);
  const proto::Command groups = CallAt(kMaster, RequestCode::kGetAllSubscriptiongroupConfig);
  const proto::Command modes = CallAt(kMaster, RequestCode::kGetAllMessageRequestMode);
  Stop();
  StartProcess();
  const auto disk = broker_env_->NewExecutor({"disk", ExecutorKind::kMayBlock});
  const SnapshotCell<BrokerOptions> options{BrokerOptions{}};
  LimitRegistry limits{LimitScope::kBroker};
  const auto store =
      store::MessageStore::Open(*broker_env_, ToStoreOptions(Master()), [](const store::Arrival&) {}).value();
  GroupTable table({*broker_env_, *disk, options, limits[Limit::kConsumerGroups], "/data/groups.json",
                    "/data/modes.json"});
  proto::Command busy;
  busy.code = ResponseCode::kSystemBusy;
  for (const bool succeeds : {false, true}) {
    const auto steps = table.CopyFrom({CopySource::Kind::kSlaveThatMayBeAhead, kMaster, *store});
    ASSERT_TRUE(steps[0].next() && steps[0].apply(groups).ok());
    EXPECT_EQ(table.version(), proto::DataVersion{});
    ASSERT_TRUE(steps[1].next());
    EXPECT_EQ(steps[1].apply(succeeds ? modes : busy).ok(), succeeds);
    EXPECT_EQ(table.version() != proto::DataVersion{}, succeeds);
    EXPECT_EQ(table.modes().Find("T", "G").has_value(), succeeds);
  }
  disk->Stop();
}

TEST_F(AssignmentTest, Mode_SetJustBeforeMasterSwitch_ReachesNewMaster) {
  StartBothWithOffset3Of10();
  Run(seconds(1));
  ASSERT_EQ(SetMode(Mode::kPop, 4), ResponseCode::kSuccess);
  ASSERT_EQ(ModesAt(kSlave), kNoModes);
  SwitchToSlave();
  EXPECT_EQ(ModesAt(kSlave), kPopWith4);
}

}  // namespace
}  // namespace orbitmq::broker
