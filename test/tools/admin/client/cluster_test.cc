// SPDX-License-Identifier: Apache-2.0
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "remoting/transport/real_env.h"
#include "tools/admin/actions/group_change.h"
#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {
namespace {

class ClusterChangesTest : public ::testing::Test, public AdminObserver {
 protected:
  void Warn(std::string_view text) override { warnings_.emplace_back(text); }
  void ReportIncomplete(const std::string&) override {}
  void ReportServerFailure(const Status&) override {}
  void ReportProgress(std::string_view) override {}
  void ReportPlannedChange(std::string_view what, const Endpoint&) override { planned_.emplace_back(what); }
  bool Interrupted() const override { return false; }

  const std::unique_ptr<Env> env_ = net::NewRealEnv(NullLogger());
  AdminConnection admin_{*env_, {}};
  const std::vector<Endpoint> servers_ = {{"127.0.0.1", 1}, {"127.0.0.1", 2}, {"127.0.0.1", 3}};
  std::vector<std::string> warnings_;
  std::vector<std::string> planned_;
};

TEST_F(ClusterChangesTest, ApplyToEach_SomeServersFail_ReturnsEveryOutcome) {
  Cluster cluster(admin_, *this);
  const ChangeOutcomes outcomes = cluster.ApplyToEach(servers_, [](const Endpoint& server) {
    return server.port == 2 ? Status() : Status(StatusCode::kUnavailable, server.ToString());
  });
  ASSERT_EQ(outcomes.servers.size(), 3u);
  EXPECT_EQ(outcomes.servers[1].server, "127.0.0.1:2");
  EXPECT_TRUE(outcomes.servers[1].status.ok());
  EXPECT_EQ(outcomes.status().text(), "127.0.0.1:1");
  EXPECT_EQ(warnings_, std::vector<std::string>{"127.0.0.1:3"});
}

TEST_F(ClusterChangesTest, Action_DryRun_ReportsThePlanWithoutContactingServers) {
  Cluster cluster(admin_, *this, ChangeMode::kDryRun);
  EXPECT_TRUE(ApplyGroupDeletion(cluster, servers_, {.group = "billing", .with_offsets = true}).ok());
  EXPECT_EQ(planned_, std::vector<std::string>(3, "delete group billing and its offsets"));
}

}  // namespace

}  // namespace orbitmq::tools
