// SPDX-License-Identifier: Apache-2.0
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {
namespace {

TEST(Json, String_InvalidUtf8_IsReplacedInKeysAndValues) {
  EXPECT_EQ(Json::Object({{"k\xFF", "\xC3\xA9\xC3"}}).text(), "{\"k\uFFFD\":\"\u00E9\uFFFD\"}");
}

TEST(Json, String_ControlCharacters_AreEscaped) {
  EXPECT_EQ(Json(std::string_view("\0\x1b\n\"\\", 5)).text(), R"("\u0000\u001B\n\"\\")");
  EXPECT_EQ(Json(std::string_view()).text(), R"("")");
}

TEST(Json, String_ThatLooksLikeJson_StaysAString) { EXPECT_EQ(Json("[null]").text(), R"("[null]")"); }

TEST(Json, Double_NotFinite_IsNull) {
  using Limits = std::numeric_limits<double>;
  EXPECT_EQ(Json::Array({Limits::quiet_NaN(), Limits::infinity(), -Limits::infinity(), 0.1, 2.0}).text(),
            "[null,null,null,0.1,2.0]");
  for (const double value : {Limits::max(), Limits::min(), 1.0 / 3})
    EXPECT_EQ(ParseDouble(Json(value).text()), value);
}

TEST(Json, Integer_Of64Bits_IsExact) {
  EXPECT_EQ(Json::Array({INT64_MIN, INT64_MAX, UINT64_MAX, -1}).text(),
            "[-9223372036854775808,9223372036854775807,18446744073709551615,-1]");
}

TEST(Json, Object_NestedAndEmptyValues_AreSeparated) {
  const Json json = Json::Object({{"a", Json::Array({})},
                                  {"b", Json::ArrayOf(std::vector<std::string>{"x", "y"})},
                                  {"c", Json::Object({})},
                                  {"d", std::optional<int>()},
                                  {"e", true}});
  EXPECT_EQ(json.text(), R"({"a":[],"b":["x","y"],"c":{},"d":null,"e":true})");
}

TEST(Json, OfBody_QueuesAsKeys_BecomeStrings) {
  proto::ConsumeStats stats;
  stats.consume_tps = 2;
  stats.offset_table[{"T", "b", 1}].broker_offset = INT64_MAX;
  const std::string text = Json::OfBody(stats).text();
  EXPECT_TRUE(text.starts_with(R"({"consumeTps":2.0,"offsetTable":{)"
                               R"("{\"brokerName\":\"b\",\"queueId\":1,\"topic\":\"T\"}":)"
                               R"({"brokerOffset":9223372036854775807,)"))
      << text;
}

}  // namespace
}  // namespace orbitmq::tools
