// SPDX-License-Identifier: Apache-2.0
#include <map>
#include <vector>

#include <gtest/gtest.h>

#include "broker/handler_table.h"
#include "test/broker/request_samples.h"

namespace orbitmq::broker {
namespace {

TEST(HandlerTableTest, EveryRequestKind_ExtractsItsTopicsAndGroups) {
  std::vector<net::RequestKind> kinds;
  for (const HandlerRow& row : HandlerTable()) kinds.push_back(row.request);
  net::ExpectSubjectsFound(kinds, samples::kSamples);
}

TEST(HandlerTableTest, UndecodableBody_FailsSubjectExtraction) {
  size_t in_bodies = 0;
  for (const HandlerRow& row : HandlerTable()) {
    if (row.request.subjects.body == nullptr) continue;
    ++in_bodies;
    EXPECT_FALSE(samples::WithBody(row.request.code, "{\"broken", {}).Extract(row.request).ok())
        << row.request.code;
  }
  EXPECT_GT(in_bodies, 0u);
}

TEST(HandlerTableTest, EveryCode_IsServedOrRejected) {
  std::map<int32_t, int> counts;
  for (const HandlerRow& row : HandlerTable()) ++counts[row.request.code];
  for (const int32_t code : RejectedCodes()) ++counts[code];
  for (const int32_t code : {
#define ORBITMQ_REQUEST_CODE(name, value) value,
#include "remoting/protocol/codes.def"
       }) {
    EXPECT_EQ(counts[code], 1) << proto::RequestCodeName(code);
  }
}

}  // namespace
}  // namespace orbitmq::broker
