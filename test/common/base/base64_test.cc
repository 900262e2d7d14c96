// SPDX-License-Identifier: Apache-2.0
#include <optional>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "common/base/base64.h"

namespace orbitmq {
namespace {

TEST(Base64Test, AnyLength_DecodesWithAndWithoutPadding) {
  const std::pair<std::string, std::string> rows[] = {{"", ""},
                                                      {"f", "Zg=="},
                                                      {"fo", "Zm8="},
                                                      {"foobar", "Zm9vYmFy"},
                                                      {{"\xff\x00\xfe", 3}, "/wD+"},
                                                      {{"\0", 1}, "AA=="}};
  for (const auto& [bytes, text] : rows) {
    EXPECT_EQ(Base64(bytes), text);
    EXPECT_EQ(FromBase64(text), bytes);
    EXPECT_EQ(FromBase64(text.substr(0, text.find('='))), bytes);
  }
}

TEST(Base64Test, OtherText_IsRejected) {
  for (const char* text : {"Z", "Zm9vY", "Zg==Zg==", "=Zg", " Zg", "Zm 9v", "Zm9v\n", "Zm9v\r\n\r\n",
                           "    Zm9v", "Zm9v----", "_wD-", "Zm\xc3\xa4"}) {
    EXPECT_EQ(FromBase64(text), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace orbitmq
