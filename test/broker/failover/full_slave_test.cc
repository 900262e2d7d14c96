// SPDX-License-Identifier: Apache-2.0
// A slave whose disk has no free block, and that therefore cannot save the epoch of a new master.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

class FullSlaveTest : public ControllerModeTest {
 protected:
  FullSlaveTest()
      : ControllerModeTest(store::FlushMode::kSync, {}, {}, [](BrokerOptions& options) {
          options.clean_file_forcibly_enable = false;
          options.slave_read_enable = true;
          for (int hour = 0; hour < 24; ++hour) StrAppend(options.delete_when, ";", hour);
        }) {}

  void SetUp() override {
    ASSERT_EQ(Send(Master(), 5), 5);
    FillSegments();
    RunSeconds(12);
    full_ = &At(Slave().broker_address);
    ASSERT_EQ(Send(Master(), 1, "other"), 1);  // The slave has not saved that this one is confirmed.
    Kill(*full_);
    RunSeconds(5);
    ASSERT_NO_FATAL_FAILURE(ChangeMaster());
    full_->Start();
    full_->host().disk.SetQuota(0);  // The store has a reserve for its own startup.
    RunSeconds(8);
  }
  void ChangeMaster() {
    const int32_t epoch = GroupState().master_epoch;
    ASSERT_EQ(Call(at_controller_, ElectMasterRequest(Slave().broker_id)).code, 0);
    RunSeconds(3);
    ASSERT_GT(GroupState().master_epoch, epoch);
  }
  sim::BrokerNode& full() { return *full_; }
  bool HasFirstSegment() {
    return std::ranges::contains(full().host().disk.Files(),
                                 StrCat(sim::kBrokerRoot, "/commitlog/00000000000000000000"));
  }
  void ExpectRejoinsWithSpace() {
    full().host().disk.SetQuota(uint64_t{1} << 40);
    RunSeconds(10);
    EXPECT_EQ(GroupState().in_sync_replicas.size(), 3U);
    EXPECT_EQ(LogEnd(full()), LogEnd(Master()));
  }

 private:
  sim::BrokerNode* full_ = nullptr;
};

TEST_F(FullSlaveTest, RestartedInANewEpoch_ServesReads) {
  ASSERT_EQ(Send(Master(), 2), 2);
  Commit(7);
  RunSeconds(30);
  const proto::Command pulled = Pull(full(), 0);
  ASSERT_EQ(pulled.code, 0) << pulled.remark;
  EXPECT_EQ(*pulled.ext.Find("nextBeginOffset"), "5");
  ExpectRejoinsWithSpace();
}

TEST_F(FullSlaveTest, RestartedInANewEpoch_DeletesExpiredSegments) {
  ASSERT_TRUE(HasFirstSegment());
  for (auto& broker : brokers_) broker->host().skew += std::chrono::hours(73);
  RunSeconds(40);
  EXPECT_FALSE(HasFirstSegment());
}

TEST_F(FullSlaveTest, EpochIsNotSaved_AcknowledgesNothing) {
  const int64_t end = LogEnd(full());
  RunSeconds(10);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 2U);
  ASSERT_EQ(Send(Master(), 2), 2);
  RunSeconds(3);
  EXPECT_EQ(LogEnd(full()), end);
  ExpectRejoinsWithSpace();
}

// The slave must lower the offset before it appends again, and cannot save that either.
TEST_F(FullSlaveTest, CopiedOffsetIsPastItsQueue_CopiesTheTablesOfTheNextMaster) {
  ASSERT_EQ(Send(Master(), 2), 2);
  Commit(7);
  RunSeconds(8);
  ASSERT_NO_FATAL_FAILURE(ChangeMaster());
  ASSERT_EQ(Send(Master(), 1, "created-later"), 1);
  RunSeconds(8);
  const proto::Command topics = Call(full().address(), net::BareRequest(Code::kGetAllTopicConfig));
  EXPECT_TRUE(topics.JoinedBody().view().contains("created-later"));
  ExpectRejoinsWithSpace();
}

TEST_F(FullSlaveTest, TableCannotBeSaved_IsLoggedOnce) {
  ASSERT_EQ(Send(Master(), 1, "new"), 1);
  RunSeconds(30);
  const auto count = [this](const char* text) {
    return std::ranges::count_if(world_.log.lines(), [text](const std::string& line) {
      return line.contains(text) && line.contains("topics.json");
    });
  };
  EXPECT_EQ(count("cannot write a configuration file"), 1);
  ExpectRejoinsWithSpace();
  EXPECT_EQ(count("wrote the configuration file again"), 1);
}

}  // namespace
}  // namespace orbitmq::broker
