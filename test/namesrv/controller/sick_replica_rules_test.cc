// SPDX-License-Identifier: Apache-2.0
// How the controllers react to a replica that is alive, but slow or unable to upload.
#include <chrono>
#include <cstdint>

#include <gtest/gtest.h>

#include "namesrv/controller/slow_disk_detector.h"
#include "remoting/protocol/bodies/cluster/unfit_reasons.h"

namespace orbitmq::controller {
namespace {

class SickReplicaRulesTest : public testing::Test {
 protected:
  SickReplicaRulesTest() {
    for (const BrokerId id : {1, 2, 3}) {
      record_.replicas[id] = {};
      beats_[id] = {.timeout = Millis(1500), .in_contact_for = Millis(60'000), .epoch = 5, .log_end = 100};
      beats_[id].state = {.resigned_epoch = 4, .sync_micros = 1000, .master_contact_age_millis = 0};
    }
  }
  void SetSyncMillis(BrokerId id, int64_t millis) { beats_[id].state.sync_micros = millis * 1000; }
  BrokerId SlowAfterSeconds(int seconds) {
    for (int i = 0; i < seconds; ++i) detector_.Update({record_, beats_}, now_ += std::chrono::seconds(1));
    return detector_.slow();
  }
  BrokerId HandoverSuccessor() const { return DecideElection({record_, beats_}).successor; }

  GroupRecord record_{"c", 5, {1, 2, 3}, 7, 1, "b", 4};
  GroupHeartbeats beats_;
  SlowDiskDetector detector_;
  MonoTime now_{};
};

TEST_F(SickReplicaRulesTest, MasterWithoutItsSlaves_HandsOverOnlyToAnOrbitmqBroker) {
  beats_[1].state.ineligible_reason = proto::kUnfitTooFewReplicas;
  EXPECT_NE(HandoverSuccessor(), kNoBroker);
  beats_[2].state = beats_[3].state = {};
  EXPECT_EQ(HandoverSuccessor(), kNoBroker);
  beats_[1].state.ineligible_reason = "the store is not writable";
  EXPECT_NE(HandoverSuccessor(), kNoBroker);
}

TEST_F(SickReplicaRulesTest, SlowDisk_CountsOnlyIfItLasts) {
  for (int peak = 0; peak < 5; ++peak) {
    SetSyncMillis(2, 100);
    EXPECT_EQ(SlowAfterSeconds(14), kNoBroker);
    SetSyncMillis(2, 1);
    EXPECT_EQ(SlowAfterSeconds(1), kNoBroker);
  }
  SetSyncMillis(2, 100);
  EXPECT_EQ(SlowAfterSeconds(17), 2);
}

TEST_F(SickReplicaRulesTest, SlowDisk_NeedsTwoMuchFasterPeers) {
  SetSyncMillis(2, 19);
  EXPECT_EQ(SlowAfterSeconds(60), kNoBroker);
  SetSyncMillis(2, 100);
  SetSyncMillis(3, 15);
  EXPECT_EQ(SlowAfterSeconds(60), kNoBroker);
  beats_[3].state.sync_micros.reset();
  EXPECT_EQ(SlowAfterSeconds(60), kNoBroker);
  SetSyncMillis(3, 1);
  beats_[2].state.min_in_sync_replicas = 3;
  EXPECT_EQ(SlowAfterSeconds(60), kNoBroker);
  beats_[2].state.min_in_sync_replicas = 2;
  record_.in_sync = {1, 2};
  EXPECT_EQ(SlowAfterSeconds(60), kNoBroker);
}

TEST_F(SickReplicaRulesTest, SlowDisk_BacksOffLongerEachTime_UntilItIsForgotten) {
  for (const int back_off : {30, 60, 120, 30}) {
    SetSyncMillis(2, 100);
    ASSERT_EQ(SlowAfterSeconds(100), 2);
    SetSyncMillis(2, 1);
    EXPECT_EQ(SlowAfterSeconds(back_off - 1), 2);
    EXPECT_EQ(SlowAfterSeconds(back_off == 120 ? 4000 : 2), kNoBroker);
  }
}

TEST_F(SickReplicaRulesTest, RecoveredDisk_TakesThePlaceOfASlowOneDespiteItsBackOff) {
  SetSyncMillis(2, 100);
  ASSERT_EQ(SlowAfterSeconds(17), 2);
  record_.in_sync = {1, 3};
  SetSyncMillis(2, 1);
  SetSyncMillis(3, 100);
  EXPECT_EQ(SlowAfterSeconds(17), 3);
  SetSyncMillis(3, 1);
  EXPECT_EQ(SlowAfterSeconds(31), kNoBroker) << "each replica has its own back-off";
}

TEST_F(SickReplicaRulesTest, MasterThatCannotUpload_HandsOverOnlyToAReplicaThatCan) {
  beats_[3].state.reaches_archive = true;
  EXPECT_EQ(HandoverSuccessor(), kNoBroker);
  beats_[1].state.cannot_upload = true;
  EXPECT_EQ(HandoverSuccessor(), 3);
  beats_[3].state.reaches_archive = false;
  EXPECT_EQ(HandoverSuccessor(), kNoBroker);
  // An outage of the bucket must not prevent other handovers.
  beats_[1].state.ineligible_reason = "its disk is full";
  EXPECT_EQ(HandoverSuccessor(), 2);
}

}  // namespace
}  // namespace orbitmq::controller
