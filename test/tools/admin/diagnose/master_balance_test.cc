// SPDX-License-Identifier: Apache-2.0
#include <cctype>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "tools/admin/actions/master_balance.h"

namespace orbitmq::tools {
namespace {

// Each text is a group, with a letter for the host of each replica: the master first, and in upper case if it
// is out of sync. Returns the hosts of the masters after the moves, or the error.
std::string MastersAfterMoves(const std::vector<std::string>& layouts, const std::string& avoided = "") {
  std::map<std::string, proto::ReplicasInfo> groups;
  std::string masters;
  for (const std::string& hosts : layouts) {
    proto::ReplicasInfo& group = groups[StrCat(masters.size())];
    BrokerId id = 0;
    for (const char host : hosts) {
      (std::isupper(host) != 0 ? group.not_in_sync_replicas : group.in_sync_replicas)
          .push_back({.alive = true, .broker_address = std::string(1, host) + ":10911", .broker_id = ++id});
    }
    group.master_broker_id = 1;
    group.master_address = group.in_sync_replicas.front().broker_address;
    masters += hosts.front();
  }
  const auto moves = PlanMasterMoves(groups, avoided);
  if (!moves.ok()) return std::string(moves.status().text());
  for (const MasterMove& move : *moves) masters[std::stoul(move.group)] = move.to.address.front();
  return masters;
}

TEST(MasterBalanceTest, Masters_AreSpread_WithoutNeedlessMoves) {
  EXPECT_EQ(MastersAfterMoves({"abc", "abc", "abc"}), "bca");
  EXPECT_EQ(MastersAfterMoves({"cab", "abc"}), "ca");
  EXPECT_EQ(MastersAfterMoves({"abc", "abc", "bac", "cab"}), "aabc");
  EXPECT_EQ(MastersAfterMoves({"aBC", "aBC"}), "aa");
  EXPECT_EQ(MastersAfterMoves({"ab", "ab", "bc"}), "bac") << "b takes one, and passes its own on to c";
}

TEST(MasterBalanceTest, AvoidedHost_LosesItsMasters_AndNoOtherMoves) {
  EXPECT_EQ(MastersAfterMoves({"abc", "bac", "bac"}, "a"), "cbb");
  EXPECT_EQ(MastersAfterMoves({"bac"}, "B"), "a");
  EXPECT_EQ(MastersAfterMoves({"abc"}, "c"), "a");
  EXPECT_TRUE(MastersAfterMoves({"aBC"}, "a").starts_with("0 has no healthy in-sync slave"));
  EXPECT_EQ(MastersAfterMoves({"abc"}, "d"), "no replica is on 'd'; the hosts are a, b, c");
}

}  // namespace
}  // namespace orbitmq::tools
