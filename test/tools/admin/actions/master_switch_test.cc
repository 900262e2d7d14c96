// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <tuple>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/actions/master_switch.h"
#include "tools/admin/client/admin_connection.h"
#include "tools/admin/client/usage_error.h"

namespace orbitmq::tools {
namespace {

constexpr char kName[] = "broker-a";
constexpr int64_t kEnd = 100 << 20;

ProbedReplica Member(BrokerId id, const std::string& address) {
  ProbedReplica member{.id = id, .address = *ParseEndpoint(address), .name = kName, .can_change_role = true};
  member.role = id == kMasterId ? "SYNC_MASTER" : "SLAVE";
  return member;
}

ProbedReplica Master(const std::string& address = "10.0.0.1:10911") {
  ProbedReplica master = Member(kMasterId, address);
  master.replication.master = true;
  master.replication.master_commit_log_max_offset = kEnd;
  return master;
}

ProbedReplica Slave(BrokerId id, const std::string& address, int64_t log_end = kEnd) {
  ProbedReplica slave = Member(id, address);
  slave.replication.ha_client_runtime_info.activated = true;
  slave.replication.ha_client_runtime_info.max_offset = log_end;
  return slave;
}

ProbedReplica Dead(ProbedReplica member) {
  member.probe_status = Status(StatusCode::kUnavailable, "cannot connect");
  member.replication = {};
  return member;
}

void Connect(ProbedReplica& master, const std::string& from, int64_t behind, bool in_sync = true,
             int64_t behind_ms = 0) {
  master.replication.ha_connection_info.push_back(
      {.addr = from, .diff = behind, .in_sync = in_sync, .lag_millis = behind_ms});
}

std::string Rejection(const std::vector<ProbedReplica>& members, const SwitchOptions& options = {}) {
  const auto plan = PlanSwitch(kName, members, options);
  return plan.ok() ? "" : std::string(plan.status().text());
}

TEST(MasterSwitch, OnlySlave_GetsTheMastersRole) {
  ProbedReplica master = Master();
  Connect(master, "10.0.0.2:40000", 100);
  const std::vector<ProbedReplica> members{master, Slave(1, "10.0.0.2:10911")};
  const auto plan = PlanSwitch(kName, members, {});
  ASSERT_TRUE(plan.ok()) << plan.status().text();
  EXPECT_EQ(plan->master, 0u);
  EXPECT_EQ(plan->target, 1u);
  EXPECT_EQ(plan->role, "SYNC_MASTER");
  EXPECT_EQ(plan->data_loss, "");
  EXPECT_EQ(PlanSwitch(kName, members, {.role = "ASYNC_MASTER"})->role, "ASYNC_MASTER");
}

TEST(MasterSwitch, GroupWithController_IsRejected) {
  std::vector<ProbedReplica> members{Dead(Master()), Slave(2, "10.0.0.2:10911")};
  members[1].has_controller = true;
  EXPECT_NE(Rejection(members, {.force = true}).find("mqadmin electMaster -bn broker-a"), std::string::npos);
  ProbedReplica returning = Member(kMasterId, "10.0.0.3:10911");
  returning.has_controller = true;
  const std::vector<ProbedReplica> manual{Master()};
  EXPECT_NE(PlanRejoin(kName, manual, returning, "").status().text().find("electMaster"), std::string::npos);
}

TEST(MasterSwitch, Target_ByIdOrAddress) {
  const std::vector<ProbedReplica> members{Master(), Slave(1, "10.0.0.2:10911"),
                                           Slave(5, "10.0.0.3:10911", 7)};
  EXPECT_EQ(PlanSwitch(kName, members, {.target = "1"})->target, 1u);
  EXPECT_EQ(PlanSwitch(kName, members, {.target = "10.0.0.2:10911"})->target, 1u);
  EXPECT_NE(Rejection(members, {.target = "2"}).find("its slaves are: 1 10.0.0.2:10911, 5 10.0.0.3:10911"),
            std::string::npos);
  EXPECT_NE(Rejection(members, {.target = "10.0.0.1:10911"}).find("is already the master of"),
            std::string::npos);
  EXPECT_TRUE(IsUsageError(PlanSwitch(kName, members, {.target = "x"}).status()));
  // An explicitly named target must still be caught up.
  EXPECT_NE(Rejection(members, {.target = "5"}).find("has not caught up"), std::string::npos);
}

TEST(MasterSwitch, ManySlaves_PicksCaughtUpSlaveWithLongestLog) {
  const std::vector<ProbedReplica> members{Master(), Slave(1, "10.0.0.2:10911", kEnd - 20),
                                           Slave(2, "10.0.0.3:10911", kEnd - 10),
                                           Dead(Slave(3, "10.0.0.4:10911"))};
  EXPECT_EQ(PlanSwitch(kName, members, {})->target, 2u);
  const std::string none =
      Rejection({Master(), Slave(1, "10.0.0.2:10911", 3), Dead(Slave(2, "10.0.0.3:10911"))});
  EXPECT_NE(none.find("10.0.0.2:10911 has not caught up"), std::string::npos) << none;
  EXPECT_NE(none.find("cannot connect"), std::string::npos) << none;
}

TEST(MasterSwitch, LagReportedByMaster_DecidesEligibility) {
  for (const auto& [behind, in_sync, behind_ms, eligible] :
       {std::tuple{proto::kCaughtUpBytesMax, true, proto::kCaughtUpMillisMax, true},
        {proto::kCaughtUpBytesMax + 1, true, int64_t{0}, false},
        {int64_t{5721}, true, proto::kCaughtUpMillisMax + 1, false},
        {int64_t{0}, false, int64_t{0}, false}}) {
    ProbedReplica master = Master();
    Connect(master, "10.0.0.2:40000", behind, in_sync, behind_ms);
    const std::string rejection = Rejection({master, Slave(1, "10.0.0.2:10911")});
    EXPECT_EQ(rejection.empty(), eligible) << behind;
    EXPECT_EQ(rejection.find("mqadmin haStatus -b 10.0.0.1:10911") == std::string::npos, eligible)
        << rejection;
  }
}

TEST(MasterSwitch, SlavesOnOneHost_UseTheirOwnOffsets) {
  // Both connections come from one host, so only the slaves' own offsets show which one is behind.
  ProbedReplica master = Master();
  Connect(master, "10.0.0.2:40000", kEnd, false);
  Connect(master, "10.0.0.2:40001", 0);
  EXPECT_EQ(Rejection({master, Slave(1, "10.0.0.2:10911")}), "");
  ProbedReplica shared = Master();
  Connect(shared, "10.0.0.2:40000", 0);
  const std::vector<ProbedReplica> members{shared, Slave(1, "10.0.0.2:10911", 5), Slave(2, "10.0.0.2:10921")};
  EXPECT_NE(Rejection(members, {.target = "1"}).find("has not caught up"), std::string::npos);
  EXPECT_EQ(PlanSwitch(kName, members, {})->target, 2u);
}

TEST(MasterSwitch, SlaveNotReplicating_IsRejectedEvenWithEmptyLog) {
  ProbedReplica master = Master();
  ProbedReplica slave = Slave(1, "10.0.0.2:10911");
  slave.replication.ha_client_runtime_info.activated = false;
  EXPECT_NE(Rejection({master, slave}).find("is not replicating from its master"), std::string::npos);
  master.replication.master_commit_log_max_offset = 0;
  slave.replication.ha_client_runtime_info.max_offset = 0;
  EXPECT_NE(Rejection({master, slave}).find("is not replicating from its master"), std::string::npos);
  slave.replication.ha_client_runtime_info.activated = true;
  EXPECT_EQ(Rejection({master, slave}), "");
}

TEST(MasterSwitch, NoValidTarget_ReportsRemedy) {
  EXPECT_NE(Rejection({Master()}).find("brokerRole=SLAVE and a brokerId above 0"), std::string::npos);
  ProbedReplica other = Master();
  other.replication.master = false;
  const std::string rejection = Rejection({other, Slave(1, "10.0.0.2:10911")});
  EXPECT_NE(rejection.find("reports that it is not the master"), std::string::npos) << rejection;
  ProbedReplica early = Slave(1, "10.0.0.2:10911");
  early.replication.master = true;
  EXPECT_NE(Rejection({early}, {.force = true}).find("is already the master"), std::string::npos);
  const auto unreachable = PlanSwitch(kName, std::vector{Master(), Dead(Slave(1, "10.0.0.2:10911"))}, {});
  EXPECT_TRUE(AdminConnection::Unreachable(unreachable.status())) << unreachable.status().text();
}

TEST(MasterSwitch, PromotionRejectedWhileMasterAlive_ReportsRemedy) {
  const Status alive = Status(StatusCode::kInternal, "any text").WithReason(Reason::kMasterAlive);
  const std::string text(PromotionFailed(kName, alive).text());
  EXPECT_NE(text.find("has no new master"), std::string::npos) << text;
  EXPECT_NE(text.find("without --force"), std::string::npos) << text;
  EXPECT_NE(text.find("stop its process first"), std::string::npos) << text;
  const Status other(StatusCode::kInternal, "the role was not changed: no");
  EXPECT_EQ(PromotionFailed(kName, other).text(),
            StrCat("the role was not changed: no. ", kName, " has no new master"));
}

TEST(MasterSwitch, UnresponsiveSlave_ReportsNothingChanged) {
  const std::string text = Rejection({Master(), Dead(Slave(1, "10.0.0.2:10911"))});
  EXPECT_NE(text.find("nothing was changed"), std::string::npos) << text;
}

TEST(MasterSwitch, ApacheBroker_IsRejected) {
  ProbedReplica master = Master();
  ProbedReplica slave = Slave(1, "10.0.0.2:10911");
  slave.can_change_role = false;
  EXPECT_NE(Rejection({master, slave}).find("10.0.0.2:10911 is not an OrbitMQ broker"), std::string::npos);
  EXPECT_NE(Rejection({slave}, {.force = true}).find("is not an OrbitMQ broker"), std::string::npos);
  slave.can_change_role = true;
  master.can_change_role = false;
  EXPECT_NE(Rejection({master, slave}).find("10.0.0.1:10911 is not an OrbitMQ broker"), std::string::npos);
}

TEST(MasterSwitch, DeadMaster_RequiresForceAndPicksLongestLog) {
  const std::vector<ProbedReplica> members{Dead(Master()), Slave(1, "10.0.0.2:10911", 10),
                                           Slave(2, "10.0.0.3:10911", 30), Dead(Slave(3, "10.0.0.4:10911"))};
  const std::string rejection = Rejection(members);
  EXPECT_NE(rejection.find("is not responding: cannot connect"), std::string::npos) << rejection;
  EXPECT_NE(rejection.find("promote slave 10.0.0.3:10911 with --force"), std::string::npos) << rejection;
  EXPECT_FALSE(AdminConnection::Unreachable(PlanSwitch(kName, members, {}).status()));
  const auto plan = PlanSwitch(kName, members, {.force = true});
  ASSERT_TRUE(plan.ok()) << plan.status().text();
  EXPECT_FALSE(plan->master);
  EXPECT_EQ(plan->target, 2u);
  EXPECT_EQ(plan->role, "SYNC_MASTER");
  EXPECT_FALSE(plan->continues_alone) << "the other slave holds the second copy";
  EXPECT_NE(plan->data_loss.find("its log ends at 30"), std::string::npos) << plan->data_loss;
  EXPECT_NE(plan->data_loss.find("created in the last 5 s"), std::string::npos) << plan->data_loss;
  const auto named = PlanSwitch(kName, members, {.target = "1", .role = "SYNC_MASTER", .force = true});
  ASSERT_TRUE(named.ok()) << named.status().text();
  EXPECT_EQ(named->role, "SYNC_MASTER");
  EXPECT_NE(named->data_loss.find("10.0.0.3:10911 has a longer log, up to 30, and will truncate it"),
            std::string::npos)
      << named->data_loss;
  // --force has no effect while the master is alive.
  EXPECT_NE(Rejection({Master(), Slave(1, "10.0.0.2:10911", 10)}, {.force = true}).find("has not caught up"),
            std::string::npos);
}

TEST(MasterSwitch, Rejoin_TakesTheFirstFreeId) {
  ProbedReplica returning = Member(kMasterId, "10.0.0.1:10911");
  returning.replication.master_commit_log_max_offset = kEnd;
  const ProbedReplica leader = Master("10.0.0.2:10911");
  const std::vector<ProbedReplica> members{leader, Slave(1, "10.0.0.3:10911"), Slave(3, "10.0.0.4:10911")};
  EXPECT_EQ(PlanRejoin(kName, members, returning, "")->id, 2);
  const auto rejection = [&](const std::vector<ProbedReplica>& group, const ProbedReplica& broker) {
    const auto plan = PlanRejoin(kName, group, broker, "");
    return plan.ok() ? std::string() : std::string(plan.status().text());
  };
  EXPECT_NE(rejection({Dead(leader)}, returning).find("no other master"), std::string::npos);
  EXPECT_NE(rejection({Slave(1, "10.0.0.3:10911")}, returning).find("no other master"), std::string::npos);
  EXPECT_NE(rejection(members, leader).find("is the current master of broker-a"), std::string::npos);
  EXPECT_NE(rejection(members, members[1]).find("is already a slave"), std::string::npos);
  ProbedReplica other = returning;
  other.name = "broker-b";
  EXPECT_NE(rejection(members, other).find("belongs to broker-b, not broker-a"), std::string::npos);
  other = returning;
  other.can_change_role = false;
  EXPECT_NE(rejection(members, other).find("is not an OrbitMQ broker"), std::string::npos);
  EXPECT_NE(rejection(members, Dead(returning)).find("cannot connect"), std::string::npos);
}

TEST(MasterSwitch, Rejoin_RestoresTheOldMastersRole) {
  ProbedReplica returning = Member(kMasterId, "10.0.0.1:10911");
  std::vector<ProbedReplica> members{Master("10.0.0.2:10911")};
  const auto role = [&](const std::string& requested = "") {
    return PlanRejoin(kName, members, returning, requested)->master_role;
  };
  EXPECT_EQ(role(), "") << "it is already SYNC_MASTER";
  members[0].role = "ASYNC_MASTER";
  EXPECT_EQ(role(), "SYNC_MASTER");
  EXPECT_EQ(role("ASYNC_MASTER"), "");
  members[0].can_change_role = false;
  EXPECT_EQ(role(), "") << "an Apache broker cannot change its role at run time";
  members[0].can_change_role = true;
  returning.role = "ASYNC_MASTER";
  EXPECT_EQ(role(), "");
  EXPECT_EQ(role("SYNC_MASTER"), "SYNC_MASTER");
  members[0].role = "SYNC_MASTER";
  EXPECT_EQ(role(), "ASYNC_MASTER");
}

TEST(MasterSwitch, TransientRejections_AreIdentifiedByReason) {
  const auto transient = [](Reason reason, int code) {
    return IsTransientRejection(
        Status(StatusCode::kInternal, "the broker is still starting").WithWireCode(code).WithReason(reason));
  };
  constexpr int kError = proto::ResponseCode::kSystemError;
  EXPECT_TRUE(transient(Reason::kMasterAlive, kError));
  EXPECT_TRUE(transient(Reason::kRoleBusy, kError));
  EXPECT_TRUE(transient(Reason::kNone, proto::ResponseCode::kSystemBusy));
  EXPECT_FALSE(transient(Reason::kDiskFull, kError));
  EXPECT_FALSE(transient(Reason::kNone, kError)) << "the text must be ignored";
  EXPECT_FALSE(IsTransientRejection(Status()));
}

}  // namespace
}  // namespace orbitmq::tools
