// SPDX-License-Identifier: Apache-2.0
#include <map>
#include <string>
#include <vector>

#include "broker/replication/ha_frames.h"
#include "common/env/format_level.h"
#include "common/message/message_properties.h"
#include "namesrv/controller/controller.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "store/api/topic_command.h"
#include "test/broker/failover/elected_group_fixture.h"
#include "test/upgrade/next_release.h"

namespace orbitmq::broker {
namespace {

using sim::kNextRelease;
using sim::kOldRelease;

std::string RecordOfLevelTwo(QueueId queue, LogOffset at, int32_t born_port = 10911) {
  std::string properties;
  AppendProperty(properties, "ORBITMQ_VERSION", "99.1");
  AppendProperty(properties, store::kFormatLevelProperty, "2");
  RecordFields fields;
  fields.topic = names::kMetadataTopic;
  fields.queue_id = queue;
  fields.born_host.port = born_port;
  fields.store_host.port = 10911;
  fields.body = "from the future";
  fields.properties = properties;
  RecordDraft draft;
  EXPECT_TRUE(AppendRecord(fields, draft).ok());
  PatchRecord(draft.bytes.data(), {{0}, at, WallTime(std::chrono::hours(500'000))}, draft.crc);
  return draft.bytes;
}

TEST(FormatLevelCodecTest, Record_CorruptOrSentByAClient_HasTheBaseLevel) {
  const auto level_of = [](std::string_view bytes) {
    return store::FormatLevelOf(bytes, DecodeMessage(bytes, BodyCheck::kTrust).value());
  };
  const std::string record = RecordOfLevelTwo(1, {0});
  EXPECT_EQ(level_of(record), 2);
  EXPECT_EQ(level_of(RecordOfLevelTwo(1, {0}, 4711)), 1);
  for (const size_t at : {record.find("future"), record.size() - kRecordCrcBytes - 2}) {
    std::string corrupt = record;
    corrupt[at] ^= 1;
    EXPECT_EQ(level_of(corrupt), 1) << at;
  }
}

// Every release must produce these bytes, so that earlier ones recognize them.
TEST(FormatLevelCodecTest, FileAndFrame_HaveAFrozenLayout) {
  EXPECT_EQ(EncodeLevelFrame(2), std::string("\xFFOMQ\0\0\0\2\x40\0\0\0", 12));
  const std::string file = "OMQLEVEL 2 3642635363\nlater additions\n";
  EXPECT_EQ(DecodeFormatLevel(file, kNextRelease, "f").value(), 2);
  EXPECT_EQ(DecodeFormatLevel(file, kOldRelease, "f").status().text(),
            "f has format level 2, but OrbitMQ old supports at most level 1; install a newer release");
  EXPECT_EQ(DecodeFormatLevel(file, {"later", 3, 4}, "f").status().code(), StatusCode::kNotSupported);
  for (const char* corrupt : {"", "OMQLEVEL 1 3642635363\n", "OMQLEVEL 2\n"})
    EXPECT_EQ(DecodeFormatLevel(corrupt, kNextRelease, "f").status().code(), StatusCode::kCorrupt);
}

class FormatLevelTest : public ControllerModeTest {
 protected:
  using Replica = sim::BrokerNode;

  void Install(Node& node, const Release& release) {
    Kill(node);
    node.host().release = release;
    node.Start();
    RunSeconds(4);
  }
  void UpgradeAll() {
    Install(controller_, kNextRelease);
    for (auto& broker : brokers_) Install(*broker, kNextRelease);
  }
  proto::Command TryRaise(const Endpoint& at, int32_t level = 2) {
    return Call(at, proto::MakeRequest(Code::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{level}));
  }
  void Raise(const Endpoint& at) {
    const proto::Command reply = TryRaise(at);
    ASSERT_EQ(reply.code, 0) << reply.remark;
    RunSeconds(6);
  }
  proto::ServerVersionHeader VersionAt(const Endpoint& at) {
    return proto::DecodeHeader<proto::ServerVersionHeader>(
               Call(at, net::BareRequest(Code::kGetServerVersion)))
        .value();
  }
  int32_t LevelOf(Replica& replica) { return VersionAt(replica.address()).format_level; }
  bool IsOutdated(Replica& replica) { return !VersionAt(replica.address()).problem.empty(); }

  Replica& AddReplica(const std::string& group, const Release& release) {
    Replica& added = AddBroker(static_cast<int>(brokers_.size()) + 1, "10.0.0.1:9878");
    added.options_for_next_start().broker_name = group;
    Install(added, release);
    return added;
  }
  Replica& AddStaticReplica(BrokerId id, const Release& release) {
    Replica& added = AddBroker(static_cast<int>(brokers_.size()) + 1, "", [](BrokerOptions& options) {
      options.broker_name = "static";
      options.enable_controller_mode = false;
    });
    added.SetRoleForNextStart(id == 0 ? BrokerRole::kAsyncMaster : BrokerRole::kSlave, id);
    Install(added, release);
    return added;
  }

  static std::map<std::string, std::string> FilesOf(Node& node, std::string_view directory = "/") {
    const auto view = node.host().disk.NewView([](int64_t) {});
    std::map<std::string, std::string> files;
    for (const std::string& path : node.host().disk.Files()) {
      if (path.starts_with(directory))
        files[path] = ReadWholeFile(sim::SimDisk::FilesOf(*view), path, UINT32_MAX).value();
    }
    return files;
  }
  // Leaves all brokers down, and extends the master's log without raising its level.
  void PlantRecordOfLevelTwo(QueueId queue) {
    Replica& master = Master();
    const int64_t end = LogEnd(master);
    KillAll();
    sim::SimEnv env{world_.scheduler, world_.network, master.host(), world_.log};
    const auto segment = env.files().Open("/broker/commitlog/00000000000000000000", OpenMode::kCreate);
    const std::string record = RecordOfLevelTwo(queue, {end});
    const std::string_view pieces[] = {record};
    ASSERT_TRUE((*segment)->WriteAt(end, pieces).ok());
    controller_.Start();
    RunSeconds(3);
  }
};

TEST_F(FormatLevelTest, Raise_AReplicaIsOldOrDown_ChangesNothing) {
  UpgradeAll();
  Replica& slave = At(Slave().broker_address);
  Install(slave, kOldRelease);
  EXPECT_TRUE(TryRaise(at_controller_).remark.ends_with(slave.address().ToString() + " is too old"));
  Install(slave, kNextRelease);
  EXPECT_NE(TryRaise(at_controller_, kNextRelease.level_max + 1).code, 0);
  EXPECT_NE(TryRaise(Master().address()).code, 0);
  Kill(slave);
  RunSeconds(1);
  EXPECT_TRUE(TryRaise(at_controller_).remark.ends_with(" is not alive"));
  EXPECT_EQ(VersionAt(at_controller_).format_level, 1);
  EXPECT_EQ(LevelOf(Master()), 1);
}

TEST_F(FormatLevelTest, Raise_AnOldNameServerPollsTheUsers_WaitsUntilItIsGone) {
  UpgradeAll();
  ASSERT_EQ(Call(at_controller_, net::BareRequest(Code::kPollClusterList)).code, 0);
  EXPECT_TRUE(TryRaise(at_controller_).remark.ends_with("at 10.0.9.9 is too old"));
  RunSeconds(7);
  Raise(at_controller_);
  EXPECT_EQ(proto::ReasonOf(Call(at_controller_, net::BareRequest(Code::kPollClusterList))),
            Reason::kReleaseTooOld);
}

TEST_F(FormatLevelTest, Raise_ReachesNewReplicasAndGroups_AndSurvivesPowerLoss) {
  UpgradeAll();
  Raise(at_controller_);
  EXPECT_EQ(TryRaise(at_controller_, 1).code, 0);
  AddReplica("b0", kNextRelease);
  AddReplica("b1", kNextRelease);
  EXPECT_EQ(Send(Master(), 3), 3);
  controller_.Kill(sim::SimEnv::Loss::kPower);
  for (auto& broker : brokers_) broker->Kill(sim::SimEnv::Loss::kPower);
  for (auto& broker : brokers_) {
    broker->Start();
    probe_.CloseConnection(broker->address());
    RunSeconds(1);
    EXPECT_EQ(LevelOf(*broker), 2) << broker->name();
  }
  controller_.Start();
  probe_.CloseConnection(at_controller_);
  RunSeconds(1);
  EXPECT_EQ(VersionAt(at_controller_).format_level, 2);
}

TEST_F(FormatLevelTest, OldRelease_RaisedDirectory_DoesNotStartOrChangeIt) {
  UpgradeAll();
  Raise(at_controller_);
  KillAll();
  const auto expect_refused = [this](Node& node, auto start) {
    const auto before = FilesOf(node);
    node.host().release = kOldRelease;
    sim::SimEnv env{world_.scheduler, world_.network, node.host(), world_.log};
    EXPECT_EQ(start(env).status().code(), StatusCode::kNotSupported);
    EXPECT_TRUE(FilesOf(node) == before);
  };
  expect_refused(*brokers_[0], [this](Env& env) { return Broker::Start(env, brokers_[0]->options(), {}); });
  expect_refused(controller_, [](Env& env) {
    return controller::Controller::Start(env, {"g", "n0-10.0.0.1:9878", "n0", "/controller"}, {});
  });
}

TEST_F(FormatLevelTest, OldRelease_RaisedControllers_GetsNeitherAnIdNorTheLog) {
  UpgradeAll();
  Raise(at_controller_);
  ASSERT_EQ(Send(Master(), 3), 3);
  Replica& old = AddReplica("b0", kOldRelease);
  EXPECT_TRUE(IsOutdated(old));
  EXPECT_EQ(LogEnd(old), 0);
  EXPECT_EQ(GroupState().in_sync_replicas.size() + GroupState().not_in_sync_replicas.size(), 3u);
  EXPECT_NE(Pull(old, 0).remark.find("format level 2"), std::string::npos);
  Install(old, kNextRelease);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 4u);
}

TEST_F(FormatLevelTest, ResetControllers_MustSupportTheLevelOfTheBrokers) {
  UpgradeAll();
  Raise(at_controller_);
  RestoreDisk(controller_, sim::SimDisk(0));
  Install(controller_, kOldRelease);
  RunSeconds(6);
  EXPECT_TRUE(GroupState().not_in_sync_replicas.empty());
  Install(controller_, kNextRelease);
  EXPECT_EQ(GroupState().not_in_sync_replicas.size(), 3u);
  EXPECT_EQ(VersionAt(at_controller_).format_level, 1);
  Raise(at_controller_);
}

TEST_F(FormatLevelTest, Slave_CannotSaveTheLevel_ReplicatesOnlyOnceItCan) {
  UpgradeAll();
  Replica& slave = At(Slave().broker_address);
  slave.host().disk.SetQuota(0);
  Raise(at_controller_);
  EXPECT_EQ(Send(Master(), 3), 3);
  EXPECT_EQ(LevelOf(slave), 1);
  EXPECT_LT(LogEnd(slave), LogEnd(Master()));
  slave.host().disk.SetQuota(UINT32_MAX);
  RunSeconds(15);
  EXPECT_EQ(LevelOf(slave), 2);
  EXPECT_EQ(LogEnd(slave), LogEnd(Master()));
}

TEST_F(FormatLevelTest, Slave_ReceivesARecordOfAHigherLevel_StopsAndLeavesTheInSyncSet) {
  UpgradeAll();
  ASSERT_EQ(Send(Master(), 3), 3);
  Replica& old = At(Slave().broker_address);
  const BrokerId old_id = Slave().broker_id;
  const int64_t end = LogEnd(Master());
  PlantRecordOfLevelTwo(9);  // The master has no table for this queue, so it announces no level.
  old.host().release = kOldRelease;
  for (auto& broker : brokers_) broker->Start();
  RunSeconds(10);
  EXPECT_EQ(Send(Master(), 3), 3);
  EXPECT_EQ(LevelOf(Master()), 1);
  EXPECT_TRUE(IsOutdated(old));
  EXPECT_EQ(LogEnd(old), end);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 2u);
  AllowUncleanElection();
  EXPECT_NE(Call(at_controller_, ElectMasterRequest(old_id)).code, 0);
}

TEST_F(FormatLevelTest, Replica_HasARecordOfAHigherLevel_IsNotElected) {
  ASSERT_EQ(Send(Master(), 3), 3);
  Replica& old = Master();
  PlantRecordOfLevelTwo(3);
  old.host().release = kOldRelease;
  for (auto& broker : brokers_) broker->Start();
  RunSeconds(10);
  EXPECT_TRUE(IsOutdated(old));
  EXPECT_NE(&Master(), &old);
  EXPECT_EQ(Send(Master(), 3), 3);
}

TEST_F(FormatLevelTest, StaticSlaves_TakeTheLevelOrStop_EvenAfterRetention) {
  Replica& master = AddStaticReplica(0, kNextRelease);
  Replica& old = AddStaticReplica(1, kOldRelease);
  ASSERT_EQ(Send(master, 3), 3);
  RunSeconds(1);
  const auto log = FilesOf(old, "/broker/commitlog/");
  Raise(master.address());
  EXPECT_TRUE(IsOutdated(old));
  EXPECT_NE(UpdateConfig(old, "brokerRole=ASYNC_MASTER\nbrokerId=0"), 0);
  ASSERT_EQ(Send(master, 20, "other", 20'000), 20);
  DeleteOldSegments(master);
  Install(old, kOldRelease);  // At the same level, it would now discard its log.
  EXPECT_TRUE(IsOutdated(old));
  EXPECT_TRUE(FilesOf(old, "/broker/commitlog/") == log);
  Replica& fresh = AddStaticReplica(2, kNextRelease);
  EXPECT_EQ(LevelOf(fresh), 2);
  EXPECT_NE(FilesOf(fresh)["/broker/config/topics.json"].find("other"), std::string::npos);
}

TEST_F(FormatLevelTest, StaticMaster_ItsSlaveHasAHigherLevel_DoesNotLead) {
  Replica& master = AddStaticReplica(0, kNextRelease);
  Replica& slave = AddStaticReplica(1, kNextRelease);
  ASSERT_EQ(Send(master, 3), 3);
  backup_.CloneFrom(master.host().disk);
  EXPECT_NE(TryRaise(slave.address()).code, 0);
  Raise(master.address());
  ASSERT_EQ(Send(master, 3), 3);
  RunSeconds(1);
  RestoreDisk(master, backup_);
  Install(master, kOldRelease);
  EXPECT_TRUE(IsOutdated(master));
  EXPECT_EQ(Send(master, 1), 0);
  Install(master, kNextRelease);
  EXPECT_EQ(LevelOf(master), 2);
  EXPECT_EQ(QueueEnd(master), 6);
}

TEST_F(FormatLevelTest, StaticSlave_MissedTheRaise_CannotBePromotedOverItsPeers) {
  Replica& master = AddStaticReplica(0, kNextRelease);
  Replica& old = AddStaticReplica(1, kOldRelease);
  AddStaticReplica(2, kNextRelease);
  ASSERT_EQ(Send(master, 3), 3);
  Kill(old);
  Raise(master.address());
  Kill(master);
  Install(old, kOldRelease);
  ASSERT_FALSE(IsOutdated(old));
  EXPECT_NE(UpdateConfig(old, "brokerRole=ASYNC_MASTER\nbrokerId=0"), 0);
  EXPECT_TRUE(IsOutdated(old));
  RunSeconds(35);
  const Bytes brokers =
      Call(controller_.address(), net::BareRequest(Code::kGetBrokerClusterInfo)).JoinedBody();
  EXPECT_EQ(brokers.view().find(old.address().ToString()), std::string_view::npos);
  old.Stop();
  RunSeconds(21);
}

TEST_F(FormatLevelTest, StaticSlave_OfAnUnrelatedMaster_KeepsItsLevel) {
  Replica& stray = AddStaticReplica(0, kNextRelease);
  ASSERT_EQ(Send(stray, 3), 3);
  Kill(stray);
  Replica& master = AddStaticReplica(0, kNextRelease);
  ASSERT_EQ(Send(master, 5, "other"), 5);
  Raise(master.address());
  stray.SetRoleForNextStart(BrokerRole::kSlave, 1);
  Install(stray, kNextRelease);
  ASSERT_TRUE(world_.log.Has("no record in common"));
  EXPECT_EQ(LevelOf(stray), 1);
}

TEST_F(FormatLevelTest, TableCopy_ByAReplicaOfALowerLevel_IsRejected) {
  const Endpoint master = AddStaticReplica(0, kNextRelease).address();
  Raise(master);
  proto::Command request = net::BareRequest(Code::kGetAllConsumerOffset);
  EXPECT_EQ(Call(master, request).code, 0);
  request.ext.Set(proto::kReplicaCopyField, "true");
  EXPECT_EQ(Call(master, request).code, proto::ResponseCode::kServiceNotAvailable);
}

}  // namespace
}  // namespace orbitmq::broker
