// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "tools/mqstore/dump.h"

namespace orbitmq::tools {
namespace {

TEST(MqstoreDumpTest, ParseDumpTime_ValidAndInvalidFormats) {
  EXPECT_EQ(ToEpochMillis(*ParseDumpTime("1700000000123")), 1700000000123);
  EXPECT_EQ(ToEpochMillis(*ParseDumpTime("2023-11-14T22:13:20")), 1700000000000);
  EXPECT_EQ(ToEpochMillis(*ParseDumpTime("2023-11-14 22:13")), 1699999980000);
  EXPECT_EQ(ToEpochMillis(*ParseDumpTime("2023-11-14")), 1699920000000);
  for (const char* text : {"", "yesterday", "2023-13-01", "2023-11-14 22:13:20 and more"}) {
    EXPECT_EQ(ParseDumpTime(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

}  // namespace
}  // namespace orbitmq::tools
