// SPDX-License-Identifier: Apache-2.0
#include <string>

#include <gtest/gtest.h>

#include "tools/admin/diagnose/group_report.h"

namespace orbitmq::tools {
namespace {

TEST(GroupReport, ToJson_Retries_AreTheLagOfTheRetryTopicWithoutScheduledOnes) {
  GroupReport report;
  report.snapshot.queues = {{.queue = {"orders", "a", 0}, .lag = 10, .in_flight = 3},
                            {.queue = {"%RETRY%billing", "a", 0}, .lag = 4, .in_flight = 1}};
  report.snapshot.scheduled_retries = 20;
  const std::string json = Json::Object(ToJson(report)).text();
  EXPECT_NE(json.find(R"("lag":14,"ready":7,"inFlight":4,"retries":4,"scheduledRetries":20,)"), json.npos)
      << json;
}

}  // namespace
}  // namespace orbitmq::tools
