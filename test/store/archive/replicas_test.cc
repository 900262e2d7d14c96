// SPDX-License-Identifier: Apache-2.0
// Tiered storage in a replica group under a controller.
#include <algorithm>
#include <string>

#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "test/broker/broker_fixture.h"
#include "test/broker/failover/elected_group_fixture.h"
#include "test/sim/sim_object_store.h"

namespace orbitmq::broker {
namespace {

class ArchiveReplicasTest : public ControllerModeTest {
 protected:
  using Replica = sim::BrokerNode;

  ArchiveReplicasTest() {
    EXPECT_EQ(CallForCode(at_controller_, Code::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}),
              0);
    RunSeconds(6);
    for (auto& broker : brokers_) {
      Configure(broker->options_for_next_start());
      Restart(*broker);
    }
  }
  ~ArchiveReplicasTest() override {
    KillAll();
    EXPECT_TRUE(bucket_.rewritten_keys.empty());
  }

  void Configure(BrokerOptions& options) {
    options.tiered_store_url = "s3://bucket/prefix";
    options.open_bucket = bucket_.opener();
    options.retention_bytes = 1;
    options.tiered_store_delete_delay = 0;
    options.clean_file_forcibly_enable = true;
    options.slave_read_enable = true;
  }
  void Restart(Replica& replica) {
    Kill(replica);
    replica.Start();
    RunSeconds(6);
  }
  Replica& AddReplica() {
    Replica& added = AddBroker(4, "10.0.0.1:9878", [this](BrokerOptions& options) { Configure(options); });
    added.Start();
    return added;
  }
  void Archive(int count) {
    ASSERT_EQ(Send(Master(), count), count);
    FillSegments();
    RunSeconds(25);
  }
  static bool HasFirstSegment(Replica& replica) {
    return std::ranges::count(replica.host().disk.Files(), "/broker/commitlog/00000000000000000000") > 0;
  }
  // How many messages of T can be pulled from offset 0 on.
  int64_t Readable(Replica& replica) {
    for (int64_t count = 0;;) {
      const proto::Command reply = Pull(replica, count);
      if (reply.code != 0) return count;
      for (const DecodedMessage& message : Decode(reply)) EXPECT_EQ(message.queue_offset, count++);
    }
  }
  int64_t Requests(Replica& replica, sim::BucketOperation operation) const {
    return std::ranges::count_if(bucket_.history, [&](const sim::BucketRequest& request) {
      return request.host == replica.name() && request.operation == operation;
    });
  }
  void SwitchTo(Replica& replica) {
    for (const proto::ReplicaIdentity& member : GroupState().in_sync_replicas) {
      if (&At(member.broker_address) != &replica) continue;
      EXPECT_EQ(member.reason.value_or(""), "");
      const proto::Command reply = Call(at_controller_, ElectMasterRequest(member.broker_id));
      EXPECT_EQ(reply.code, 0) << reply.remark;
    }
    RunSeconds(4);
    ASSERT_EQ(&Master(), &replica);
  }

  sim::SimBucket bucket_{world_.scheduler};
};

TEST_F(ArchiveReplicasTest, OnlyTheMasterUploads_AndEveryReplicaReads) {
  Archive(5);
  Commit(0);
  RunSeconds(6);
  for (auto& broker : brokers_) {
    EXPECT_EQ(Requests(*broker, sim::BucketOperation::kPut) > 0, broker.get() == &Master());
    EXPECT_FALSE(HasFirstSegment(*broker));
    EXPECT_EQ(Readable(*broker), 5);
  }
}

TEST_F(ArchiveReplicasTest, Slaves_DeleteWhatTheMasterHasUploaded_WithoutTheBucket) {
  for (auto& broker : brokers_) bucket_.behavior.outages[broker->name()] = sim::BucketFault::kFail;
  Archive(5);
  for (auto& broker : brokers_) EXPECT_TRUE(HasFirstSegment(*broker));
  bucket_.behavior.outages.erase(Master().name());
  RunSeconds(25);
  for (auto& broker : brokers_) EXPECT_FALSE(HasFirstSegment(*broker));
}

TEST_F(ArchiveReplicasTest, DeposedMaster_LateUploads_ChangeNothing) {
  Archive(5);
  Replica& deposed = Master();
  bucket_.behavior.lateness_max = std::chrono::seconds(600);
  bucket_.behavior.fault_of = [&deposed](const sim::BucketRequest& request) {
    const bool late = request.host == deposed.name() && request.operation == sim::BucketOperation::kPut;
    return late ? sim::BucketFault::kApplyLate : sim::BucketFault::kNone;
  };
  Archive(5);
  CutOff(deposed);
  RunSeconds(6);
  ASSERT_NE(&Master(), &deposed);
  Archive(5);
  const auto before = bucket_.objects;
  world_.network.RemoveAllFaults();
  RunSeconds(600);
  EXPECT_GT(bucket_.objects.size(), before.size());
  EXPECT_TRUE(std::ranges::includes(bucket_.objects, before));
  EXPECT_EQ(Readable(Master()), 15);
  SwitchTo(deposed);
  EXPECT_EQ(Readable(deposed), 15);
}

TEST_F(ArchiveReplicasTest, DeposedMaster_WithAClockFarAhead_DeletesNothing) {
  Archive(5);
  Replica& deposed = Master();
  CutOff(deposed);
  deposed.host().skew += std::chrono::hours(1000);
  RunSeconds(60);
  deposed.host().skew = {};
  world_.network.RemoveAllFaults();
  RunSeconds(15);
  EXPECT_EQ(Requests(deposed, sim::BucketOperation::kDelete), 0);
  SwitchTo(deposed);
  EXPECT_EQ(Readable(deposed), 5);
}

TEST_F(ArchiveReplicasTest, NewReplica_FindsTheArchiveOfAnIdleQueueAndContinuesIt) {
  Archive(5);
  Replica& added = AddReplica();
  RunSeconds(15);
  SwitchTo(added);
  EXPECT_EQ(Readable(added), 5);
  Archive(3);
  Restart(added);
  EXPECT_EQ(Readable(added), 8);
  EXPECT_EQ(Readable(Master()), 8);
}

TEST_F(ArchiveReplicasTest, NewReplica_ElectedAsSoonAsItIsInSync_HasTheIdleQueues) {
  Archive(5);
  Replica& added = AddReplica();
  for (int i = 0; i < 20'000 && GroupState().in_sync_replicas.size() < 4; ++i)
    world_.scheduler.RunUntil(world_.scheduler.now() + Millis(1));
  for (int i = 0; i < 3; ++i) Kill(*brokers_[i]);
  RunSeconds(15);
  ASSERT_EQ(&Master(), &added);
  EXPECT_EQ(Readable(added), 5);
}

TEST_F(ArchiveReplicasTest, NewReplica_WhileItCatchesUp_NeverMovesAConsumer) {
  Archive(5);
  ASSERT_EQ(Send(Master(), 1), 1);
  Commit(0);
  Replica& added = AddReplica();
  for (int i = 0; i < 2000 && Readable(added) == 0; ++i) {
    ASSERT_NE(Pull(added, 0).code, proto::ResponseCode::kPullOffsetMoved);
    world_.scheduler.RunUntil(world_.scheduler.now() + Millis(5));
  }
  EXPECT_EQ(Readable(added), 6);
}

TEST_F(ArchiveReplicasTest, Replica_MissedADeletionThatHasLeftTheLog_ShowsOnlyTheNewTopic) {
  Archive(5);
  Replica& absent = At(Slave().broker_address);
  ASSERT_EQ(Readable(absent), 5);
  CutOff(absent);
  RunSeconds(20);
  ASSERT_EQ(CallForCode(Master().address(), Code::kDeleteTopicInBroker,
                        proto::DeleteTopicRequestHeader{.topic = "T"}),
            0);
  Archive(3);
  const proto::Command expected = Pull(Master(), 0);
  world_.network.RemoveAllFaults();
  RunSeconds(20);
  SwitchTo(absent);
  EXPECT_EQ(Readable(absent), 3);
  EXPECT_EQ(Pull(absent, 0).JoinedBody().view(), expected.JoinedBody().view());
}

TEST_F(ArchiveReplicasTest, DeadLetter_TopicDeletionHasLeftTheLog_IsNotResent) {
  const auto add_dead_letter = [&] {
    ASSERT_EQ(Send(Master(), 1), 1);
    RunSeconds(1);
    proto::ConsumerSendMsgBackRequestHeader header;
    header.offset = Decode(Pull(Master(), 0)).at(0).log_offset;
    header.group = "G";
    header.delay_level = -1;
    ASSERT_EQ(CallForCode(Master().address(), Code::kConsumerSendMsgBack, header), 0);
  };
  add_dead_letter();
  ASSERT_EQ(CallForCode(Master().address(), Code::kDeleteTopicInBroker,
                        proto::DeleteTopicRequestHeader{.topic = "T"}),
            0);
  add_dead_letter();
  RunSeconds(1);
  const proto::DeadLettersRequestHeader header{"G", DlqTopic("G")};
  proto::ResendDeadLettersBody body;
  for (const auto& letter :
       Decode(Call(Master().address(), proto::MakeRequest(Code::kGetDeadLetterStates, header))))
    body.messages.push_back({letter.log_offset, letter.queue_offset});
  Archive(0);
  Replica& added = AddReplica();
  RunSeconds(15);
  SwitchTo(added);
  Archive(0);  // The new master's catalogs must keep the deletion.
  proto::Command request = proto::MakeRequest(Code::kResendDeadLetters, header);
  request.body = {Bytes(proto::EncodeBody(body))};
  proto::ResendResultList list;
  for (int i = 0; i < 10 && list.results.empty(); ++i, RunSeconds(1)) {
    const proto::Command reply = Call(added.address(), request);
    list = proto::DecodeBody<proto::ResendResultList>(reply.JoinedBody().view()).value();
  }
  ASSERT_EQ(list.results.size(), 2u);
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "has been deleted", proto::EncodeBody(list));
  EXPECT_EQ(list.results[0].outcome, "failed");
  EXPECT_EQ(list.results[1].outcome, "resent");
}

TEST_F(ArchiveReplicasTest, Replica_DeletedOnlyArchivedSegments_IsComplete) {
  for (auto& broker : brokers_) {
    broker->options_for_next_start().retention_bytes = 0;
    Restart(*broker);
  }
  Archive(5);
  Replica& small = At(Slave().broker_address);
  small.host().disk.OccupyPercent(87);
  RunSeconds(15);
  ASSERT_TRUE(HasFirstSegment(Master()) && !HasFirstSegment(small));
  SwitchTo(small);
  EXPECT_EQ(Readable(small), 5);
}

TEST_F(ArchiveReplicasTest, Replica_DeletedSegmentsBeforeTheirUpload_LosesTheElection) {
  for (auto& broker : brokers_) bucket_.behavior.outages[broker->name()] = sim::BucketFault::kFail;
  Archive(5);
  Replica& small = At(Slave().broker_address);
  small.host().disk.OccupyPercent(87);
  RunSeconds(15);
  ASSERT_FALSE(HasFirstSegment(small));
  EXPECT_NE(Slave().reason.value_or(""), "");
  Kill(Master());
  RunSeconds(10);
  ASSERT_NE(&Master(), &small);
  bucket_.behavior.outages.clear();
  RunSeconds(25);
  SwitchTo(small);
  EXPECT_EQ(Readable(small), 5);
}

TEST_F(ArchiveReplicasTest, Master_DeletedSegmentsBeforeTheirUpload_HandsOverInsteadOfLeavingAGap) {
  for (auto& broker : brokers_) bucket_.behavior.outages[broker->name()] = sim::BucketFault::kFail;
  Archive(5);
  Replica& small = Master();
  small.host().disk.OccupyPercent(87);
  RunSeconds(3);
  ASSERT_FALSE(HasFirstSegment(small));
  EXPECT_EQ(Pull(small, 0).code, proto::ResponseCode::kServiceNotAvailable);
  RunSeconds(60);
  ASSERT_NE(&Master(), &small);
  bucket_.behavior.outages.clear();
  RunSeconds(25);
  SwitchTo(small);
  EXPECT_EQ(Readable(small), 5);
}

TEST_F(ArchiveReplicasTest, Master_WaitingToHandOver_MovesNoConsumer) {
  for (auto& broker : brokers_) bucket_.behavior.outages[broker->name()] = sim::BucketFault::kFail;
  const auto pop = [&](const std::string& group) {
    proto::PopMessageRequestHeader header;
    header.consumer_group = group;
    header.topic = "T";
    header.queue_id = 0;
    header.max_msg_nums = 32;
    header.invisible_time = 10'000;
    header.init_mode = proto::kPopFromFirst;
    header.order = group == "ordered";  // Its messages in flight are not copied before a deletion.
    return Decode(Call(Master().address(), proto::MakeRequest(Code::kPopMessage, header))).size();
  };
  ASSERT_EQ(Send(Master(), 5), 5);
  RunSeconds(1);
  ASSERT_EQ(pop("ordered"), 5u);
  Archive(0);
  Replica& small = Master();
  small.host().disk.OccupyPercent(87);
  for (int i = 0; i < 60 && HasFirstSegment(small); ++i) RunSeconds(1);
  const proto::SearchOffsetRequestHeader seek{"T", 0, 1, proto::BoundaryType::kLower};
  EXPECT_NE(CallForCode(small.address(), Code::kSearchOffsetByTimestamp, seek), 0);
  for (const char* group : {"ordered", "new"}) EXPECT_EQ(pop(group), 0u) << group;
  ASSERT_EQ(&Master(), &small);
  RunSeconds(60);
  for (const char* group : {"ordered", "new"}) EXPECT_EQ(pop(group), 5u) << group;
}

TEST_F(ArchiveReplicasTest, AllReplicas_DeletedSegmentsBeforeTheirUpload_KeepTheirMaster) {
  for (auto& broker : brokers_) bucket_.behavior.outages[broker->name()] = sim::BucketFault::kFail;
  Archive(5);
  const auto epoch = GroupState().master_epoch;
  for (auto& broker : brokers_) broker->host().disk.OccupyPercent(87);
  RunSeconds(60);
  EXPECT_EQ(GroupState().master_epoch, epoch);
  EXPECT_EQ(Slave().reason.value_or(""), "");
  EXPECT_EQ(Pull(Master(), 0).code, proto::ResponseCode::kPullOffsetMoved);
}

TEST_F(ArchiveReplicasTest, Slave_SeededFromABackup_DoesNotPauseTheGroup) {
  Archive(5);
  Replica& seeded = At(Slave().broker_address);
  Kill(seeded);
  {
    sim::SimEnv restore(world_.scheduler, world_.network, seeded.host(), world_.log);
    ASSERT_TRUE(WriteFileAtomically(restore.files(), "/broker/orbitmq/archive_restored", "").ok());
  }
  Restart(seeded);
  Archive(5);
  SwitchTo(seeded);
  bucket_.history.clear();
  Archive(5);
  EXPECT_GT(Requests(seeded, sim::BucketOperation::kPut), 0);
}

}  // namespace
}  // namespace orbitmq::broker
