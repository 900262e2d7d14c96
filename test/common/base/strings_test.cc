// SPDX-License-Identifier: Apache-2.0
#include <limits>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/java_int.h"
#include "common/base/strings.h"
#include "common/base/terminal_text.h"
#include "common/base/utf8.h"

namespace orbitmq {
namespace {

using Pieces = std::vector<std::string_view>;

TEST(StrCat, MixedTypes_AreWrittenAsText) {
  EXPECT_EQ(StrCat("a", std::string("b"), std::string_view("c"), 'd', 1, int64_t{-2},
                   uint64_t{18446744073709551615u}, true, 0.5),
            "abcd1-218446744073709551615true0.5");
  EXPECT_EQ(StrCat(), "");
  EXPECT_EQ(StrCat(std::numeric_limits<int64_t>::min()), "-9223372036854775808");
  std::string out = "x";
  StrAppend(out, 1, "y");
  EXPECT_EQ(out, "x1y");
}

TEST(Split, Separators_KeepEmptyPieces) {
  EXPECT_EQ(Split("a;b;", ';'), (Pieces{"a", "b", ""}));
  EXPECT_EQ(Split("", ';'), (Pieces{""}));
  EXPECT_EQ(Split("a||b|||c", "||"), (Pieces{"a", "b", "|c"}));
  EXPECT_EQ(Join(Split("1,2,3", ','), "+"), "1+2+3");
}

TEST(Trim, WhiteSpace_IsRemovedAtBothEnds) {
  EXPECT_EQ(Trim(" \t\r\n a b \n"), "a b");
  EXPECT_EQ(Trim(" \n"), "");
  EXPECT_TRUE(IsBlank(""));
  EXPECT_TRUE(IsBlank(" \t"));
  EXPECT_FALSE(IsBlank(" x"));
}

TEST(ParseInt, AcceptsOnlyPlainIntegersInRange) {
  EXPECT_EQ(ParseInt<int32_t>("-2147483648"), std::numeric_limits<int32_t>::min());
  EXPECT_EQ(ParseInt<uint16_t>("65535"), 65535);
  for (const char* bad : {"", "-", "+1", " 1", "1 ", "0x10", "1.0", "1e3", "2147483648", "--1"}) {
    EXPECT_EQ(ParseInt<int32_t>(bad), std::nullopt) << bad;
  }
  EXPECT_EQ(ParseInt<uint16_t>("65536"), std::nullopt);
  EXPECT_EQ(ParseInt<uint16_t>("-1"), std::nullopt);
}

TEST(ParseJavaInt, MatchesJavaParseInt) {
  EXPECT_EQ(ParseJavaInt<int32_t>("+1"), 1);
  EXPECT_EQ(ParseJavaInt<int32_t>("007"), 7);
  EXPECT_EQ(ParseJavaInt<int32_t>("-2147483648"), std::numeric_limits<int32_t>::min());
  EXPECT_EQ(ParseJavaInt<int64_t>("+9223372036854775807"), std::numeric_limits<int64_t>::max());
  for (const char* bad : {"", "+", "-", "+-1", "++1", " 1", "1 ", "0x1", "1.0", "1L", "+2147483648"}) {
    EXPECT_EQ(ParseJavaInt<int32_t>(bad), std::nullopt) << bad;
  }
}

TEST(ParseDoubleAndBool, AcceptsOnlyExactForms) {
  EXPECT_EQ(ParseDouble("0.75"), 0.75);
  EXPECT_EQ(ParseDouble("-1e3"), -1000.0);
  EXPECT_EQ(ParseDouble("1e-310"), 1e-310);
  EXPECT_EQ(ParseDouble("-" + std::string(200, '0') + "1.5"), -1.5);
  for (const char* bad : {"", "x", "nan", "inf", "1.0x", " 1", "+1", "-", "0x1p3", "1,5", "1e999", "1e-999"})
    EXPECT_EQ(ParseDouble(bad), std::nullopt) << bad;
  EXPECT_EQ(ParseBool("TRUE"), true);
  EXPECT_EQ(ParseBool("false"), false);
  for (const char* bad : {"", "1", "yes", "true "}) EXPECT_EQ(ParseBool(bad), std::nullopt) << bad;
}

TEST(Hex, Bytes_RoundTripInUpperCase) {
  const std::string raw("\x00\x7F\xFF\xAb", 4);
  EXPECT_EQ(ToHex(raw), "007FFFAB");
  EXPECT_EQ(FromHex("007FFFAB"), raw);
  EXPECT_EQ(FromHex("007fffab"), raw);
  EXPECT_EQ(FromHex(""), "");
  EXPECT_EQ(FromHex("0"), std::nullopt);
  EXPECT_EQ(FromHex("0g"), std::nullopt);
  EXPECT_EQ(FromHex("-1"), std::nullopt);
}

TEST(NearestName, Misspelling_FindsNameAndUnrelatedTextFindsNone) {
  const std::vector<std::string_view> names = {"listenPort", "brokerName", "brokerIP1", "flushDiskType"};
  EXPECT_EQ(NearestName("listenport", names), "listenPort");
  EXPECT_EQ(NearestName("lisenPort", names), "listenPort");
  EXPECT_EQ(NearestName("brokername", names), "brokerName");
  EXPECT_EQ(NearestName("brokerIP", names), "brokerIP1");
  EXPECT_EQ(NearestName("entirelyElse", names), "");
  EXPECT_EQ(NearestName("", names), "");
  EXPECT_EQ(NearestName(std::string(100000, 'x'), names), "");
  EXPECT_EQ(NearestName("x", {}), "");
}

TEST(ShellWord, QuotesEverythingThatAShellWouldInterpret) {
  EXPECT_EQ(ShellWord("%RETRY%orders-1"), "%RETRY%orders-1");
  EXPECT_EQ(ShellWord("orders|reboot"), "'orders|reboot'");
  EXPECT_EQ(ShellWord("%LMQ%$(id)'x"), R"('%LMQ%$(id)'\''x')");
  EXPECT_EQ(ShellWord("a\nb"), R"($'a\x0ab')");
  EXPECT_EQ(ShellWord(""), "''");
}

TEST(Printable, HostileText_IsEscapedAndTruncated) {
  EXPECT_EQ(Printable("plain \xE4\xB8\xAD"), "plain \xE4\xB8\xAD");
  EXPECT_EQ(Printable(std::string_view("a\n\x01\xFF\0", 5)), "a\\x0a\\x01\\xff\\x00");
  EXPECT_EQ(Printable(std::string(200, 'a'), 10), "aaaaaaaaaa...");
  EXPECT_EQ(Printable("aaaaaaaaa\xE4\xB8\xAD", 10), "aaaaaaaaa...");
}

// An escape sequence starts with ESC or with the single character U+009B.
TEST(TerminalSafe, ControlSequences_AreEscaped) {
  constexpr std::string_view kHostile =
      "a\tb\n\x1b[2J\r\xC2\x9B"
      "2J\x7F\x9B \xE4\xB8\xAD";
  EXPECT_EQ(TerminalSafe(kHostile), "a\tb\n\\x1b[2J\\x0d\\xc2\\x9b2J\\x7f\\x9b \xE4\xB8\xAD");
  EXPECT_EQ(TerminalSafeJson("{\"a\":\"\xC2\x9B\x7F\"}\n"), "{\"a\":\"\\u009b\\u007f\"}\n");
  EXPECT_EQ(Printable("\xC2\x9B"), "\\xc2\\x9b");
}

TEST(Utf8, CodePoints_RoundTrip) {
  for (const uint32_t point :
       {0x0u, 0x7Fu, 0x80u, 0x7FFu, 0x800u, 0xD7FFu, 0xE000u, 0xFFFFu, 0x10000u, 0x10FFFFu}) {
    std::string text;
    AppendUtf8(text, point);
    const Utf8Char step = DecodeUtf8(text);
    EXPECT_TRUE(step.valid) << point;
    EXPECT_EQ(step.code_point, point);
    EXPECT_EQ(step.bytes, text.size());
    for (size_t length = 1; length < text.size(); ++length)
      EXPECT_FALSE(IsUtf8(text.substr(0, length))) << point;
  }
}

TEST(Utf8, InvalidCodePoints_BecomeTheReplacementCharacter) {
  for (const uint32_t point : {0xD800u, 0xDFFFu, 0x110000u, 0xFFFFFFFFu}) {
    std::string text;
    AppendUtf8(text, point);
    EXPECT_EQ(text, "\xEF\xBF\xBD") << point;
  }
}

}  // namespace
}  // namespace orbitmq
