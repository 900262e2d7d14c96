// SPDX-License-Identifier: Apache-2.0
#include <fstream>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/messages/message_view.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/java_text.h"
#include "tools/mqadmin/cli/arguments.h"
#include "tools/mqadmin/commands/registry.h"
#include "tools/mqadmin/driver.h"
#include "tools/mqadmin/print/line_format.h"
#include "tools/mqadmin/print/message_printer.h"
#include "tools/mqadmin/text/line_source.h"
#include "tools/mqadmin/text/tool_time.h"

namespace orbitmq::tools {
namespace {

using Args = std::vector<std::string>;

constexpr CliOption kOptions[] = {
    {"t", "topic", ValueKind::kTopic, Need::kRequired, "the topic"},
    {"b", "brokerAddr", ValueKind::kAddress, Need::kOneOf, "the broker"},
    {"c", "clusterName", ValueKind::kCluster, Need::kOneOf, "the cluster"},
    {"a", "all", ValueKind::kFlag, Need::kOptional, "all"},
    {"l", "list", ValueKind::kFlag, Need::kOptional, "list"},
    {"o", "offset", ValueKind::kLong, Need::kOptional, "an offset"},
    {"", "attributes", ValueKind::kText, Need::kOptional, "attributes"},
    {"m", "method", ValueKind::kChoice, Need::kOptional, "what to do", "get|put"},
};
constexpr CliOption kAnyOptions[] = {
    {"b", "brokerAddr", ValueKind::kAddress, Need::kAnyOf, "the broker"},
    {"c", "clusterName", ValueKind::kCluster, Need::kAnyOf, "the cluster"},
    {"p", "perm", ValueKind::kPerm, Need::kOptional, "the permission"},
};
constexpr CommandSpec kAny = {"any", "test", "Tests", kAnyOptions, "mqadmin any -c y"};
constexpr CommandSpec kCommand = {"test", "test", "Tests", kOptions, "mqadmin test -t x -c y"};

Result<Arguments> Parse(const Args& args) { return Arguments::Parse(kCommand, args); }

std::string Rejection(const Args& args) {
  const auto parsed = Parse(args);
  return parsed.ok() ? "accepted" : std::string(parsed.status().text());
}

TEST(MqadminArguments, EveryForm_IsAccepted) {
  for (const Args& args : {Args{"-t", "T", "-c", "C"}, Args{"-tT", "-cC"}, Args{"-t=T", "-c=C"},
                           Args{"--topic", "T", "--clusterName=C"}, Args{"-topic", "T", "--cluster", "C"},
                           Args{"--topic=T", "-alc", "C"}, Args{"-c", " C ", "-t", " T"}}) {
    const auto parsed = Parse(args);
    ASSERT_TRUE(parsed.ok()) << parsed.status().text();
    EXPECT_EQ(parsed->Text("topic"), "T");
    EXPECT_EQ(parsed->Text("clusterName"), "C");
  }
}

TEST(MqadminArguments, Flags_CanBeCombined) {
  const auto parsed = Parse({"-al", "-t", "T", "-c", "C"});
  ASSERT_TRUE(parsed.ok()) << parsed.status().text();
  EXPECT_TRUE(parsed->Has("all"));
  EXPECT_TRUE(parsed->Has("list"));
}

TEST(MqadminArguments, NegativeNumber_IsAValue) {
  const auto parsed = Parse({"-t", "T", "-c", "C", "-o", "-1"});
  ASSERT_TRUE(parsed.ok()) << parsed.status().text();
  EXPECT_EQ(parsed->Number("offset", 7), -1);
  EXPECT_EQ(parsed->Number("absent", 7), 7);
}

TEST(MqadminArguments, UsageError_NamesOptionAndRemedy) {
  EXPECT_EQ(Rejection({"-c", "C"}), "missing required option -t/--topic: the topic");
  EXPECT_EQ(Rejection({"-t", "T", "-c", "C", "-b", "h:1"}),
            "specify exactly one of -b/--brokerAddr and -c/--clusterName");
  EXPECT_EQ(Rejection({"-t", "-c", "C"}), "option -t/--topic requires a value: the topic");
  EXPECT_EQ(Rejection({"-t"}), "option -t/--topic requires a value: the topic");
  EXPECT_EQ(Rejection({"-t", "T", "-c", "C", "-o", "x"}), "option -o/--offset: 'x' is not a 64-bit integer");
  EXPECT_EQ(Rejection({"-t", "T", "-c", "C", "-m", "del"}),
            "option -m/--method: 'del' is not one of get|put");
  EXPECT_EQ(Rejection({"-t", "T", "-c", "C", "--all=1"}), "option -a/--all takes no value");
  EXPECT_EQ(Rejection({"-t", "T", "-t", "U", "-c", "C"}), "option -t/--topic is specified more than once");
  EXPECT_EQ(Rejection({"-t", "T", "-c", "C", "stray"}),
            "unexpected argument 'stray'; a value must follow its option");
  EXPECT_NE(Rejection({"-t", "T", "-b", "nowhere"}).find("-b/--brokerAddr"), std::string::npos);
}

TEST(MqadminArguments, OmittedCluster_IsNeededOnlyWhereOmittingItMeansNothing) {
  const auto omits_cluster = [](std::string_view command, const Args& args) {
    return Arguments::Parse(*FindCommand(command), args).value().omits_cluster();
  };
  EXPECT_TRUE(omits_cluster("updateTopic", {"-t", "T"}));
  EXPECT_TRUE(omits_cluster("deleteTopic", {"-t", "T"}));
  EXPECT_TRUE(omits_cluster("getBrokerConfig", {}));
  EXPECT_TRUE(omits_cluster("extendTopics", {"-bn", "b", "--all"}));
  EXPECT_FALSE(omits_cluster("updateTopic", {"-t", "T", "-b", "h:1"}));
  EXPECT_FALSE(omits_cluster("updateTopic", {"-t", "T", "-c", "C"}));
  EXPECT_FALSE(omits_cluster("topicStatus", {"-t", "T"}));
  EXPECT_FALSE(omits_cluster("timers", {}));
  EXPECT_FALSE(Arguments::Parse(*FindCommand("extendTopics"), Args{"-bn", "b"}).ok());
}

TEST(MqadminArguments, Durations_AreConvertedToTheOptionsUnit) {
  const auto parsed = Parse({"-t", "T", "--watch", "7d", "--rpc-timeout", "2s"});
  ASSERT_TRUE(parsed.ok()) << parsed.status().text();
  EXPECT_EQ(parsed->Number("watch", 0), 7 * 86400);
  EXPECT_EQ(parsed->Number("rpc-timeout", 0), 2000);
  EXPECT_EQ(Rejection({"-t", "T", "--watch", "1500ms"}),
            "option --watch: '1500ms' is not a whole number of seconds");
  for (const char* value : {"30d", "9223372036854775807ms", "-1s", "1w", ""})
    EXPECT_FALSE(Parse({"-t", "T", "--rpc-timeout", value}).ok()) << value;
}

TEST(MqadminArguments, NameServerWithoutPort_GetsTheStandardOne) {
  EXPECT_EQ(Parse({"-t", "T", "-n", "a; b:1;[::1];"}).value().Text("namesrvAddr"), "a:9876; b:1;[::1]:9876;");
  for (const char* value : {"9876", "a,b", "a:", ";"})
    EXPECT_FALSE(Parse({"-t", "T", "-n", value}).ok()) << value;
  EXPECT_FALSE(Arguments::Parse(*FindCommand("getControllerMetaData"), Args{"-a", "host"}).ok());
}

TEST(MqadminArguments, RelativeTime_CountsFromNow) {
  auto parsed = Arguments::Parse(*FindCommand("printMsg"), Args{"-t", "T", "-b", "-10m", "-e", "now"});
  ASSERT_TRUE(parsed.ok()) << parsed.status().text();
  parsed->set_now(1'000'000);
  EXPECT_EQ(parsed->Time("beginTimestamp", 0), 400'000);
  EXPECT_EQ(parsed->Time("endTimestamp", 0), 1'000'000);
  EXPECT_EQ(*ParseToolTime("+2h", 5), 7'200'005);
  EXPECT_EQ(ParseToolTime("7d", 0).status().text(),
            "'7d' is a duration; write -7d for a time in the past, or +7d for one in the future");
  for (const char* text : {"-", "--10m", "-10x", "-9223372036854775807ms"})
    EXPECT_FALSE(ParseToolTime(text, 0).ok()) << text;
}

TEST(MqadminArguments, BrokerAndCluster_BothAllowedWhereJavaAllowsBoth) {
  EXPECT_TRUE(Arguments::Parse(kAny, Args{"-b", "h:1", "-c", "C"}).ok());
  EXPECT_TRUE(Arguments::Parse(kAny, Args{"-c", "C"}).ok());
  for (const char* name : {"updateTopicPerm", "deleteSubGroup", "setConsumeMode", "updateSubGroup",
                           "getBrokerConfig", "updateBrokerConfig", "exportMetadata", "haStatus"}) {
    size_t any = 0;
    for (const CliOption& option : FindCommand(name)->options) any += option.need == Need::kAnyOf ? 1 : 0;
    EXPECT_EQ(any, 2u) << name;
  }
}

TEST(MqadminArguments, Permission_IsABitMask) {
  for (const char* perm : {"0", "1", "2", "4", "6", "7"}) {
    EXPECT_TRUE(Arguments::Parse(kAny, Args{"-c", "C", "-p", perm}).ok()) << perm;
  }
  for (const char* perm : {"8", "-1", "06", "RW", "10"}) {
    EXPECT_FALSE(Arguments::Parse(kAny, Args{"-c", "C", "-p", perm}).ok()) << perm;
  }
}

TEST(MqadminArguments, UnknownOption_SuggestsTheNearest) {
  const std::string text = Rejection({"-t", "T", "--clustername", "C"});
  EXPECT_NE(text.find("did you mean --clusterName?"), std::string::npos) << text;
  EXPECT_NE(Rejection({"-t", "T", "-x"}).find("unknown option '-x'"), std::string::npos);
  EXPECT_NE(Rejection({"--a", "x"}).find("could be --all or --attributes"), std::string::npos);
}

TEST(MqadminArguments, Names_EmptyOrTooLong_AreRejected) {
  const std::string longest(255, 't');
  EXPECT_TRUE(Parse({"-t", longest, "-c", "x"}).ok());
  const auto rejected = Parse({"-t", longest + "t", "-c", "x"});
  ASSERT_FALSE(rejected.ok());
  EXPECT_NE(rejected.status().text().find("is 256 bytes long; the limit for names is 255"), std::string::npos)
      << rejected.status().text();
  EXPECT_LT(rejected.status().text().size(), 150u);
  EXPECT_FALSE(Parse({"-t", " ", "-c", "x"}).ok());
  const CommandSpec* why = FindCommand("why");
  for (const std::string& group : {std::string(), std::string(" "), longest + "g"}) {
    EXPECT_FALSE(Arguments::Parse(*why, Args{group}).ok()) << group.size();
  }
  EXPECT_TRUE(Arguments::Parse(*why, Args{"billing"}).ok());
}

TEST(MqadminArguments, Help_NeedsNoRequiredOptions) {
  const auto parsed = Parse({"-h"});
  ASSERT_TRUE(parsed.ok()) << parsed.status().text();
  EXPECT_TRUE(parsed->Has("help"));
}

TEST(JavaFormat, PadsByCharactersLikeJava) {
  const std::string arguments[] = {"ab", "c", "7"};
  EXPECT_EQ(JavaFormat("%-4s|%3s|%03d%n", arguments), "ab  |  c|007\n");
  const std::string wide[] = {"gr\xC3\xBC\xC3\x9F"};
  EXPECT_EQ(JavaFormat("%-6s|%%", wide), "gr\xC3\xBC\xC3\x9F  |%");
}

TEST(JavaFormat, Fixed_RoundsHalfUpOnTheDecimalDigits) {
  EXPECT_EQ(JavaFixed(0.125, 2), "0.13");
  EXPECT_EQ(JavaFixed(1.005, 2), "1.01");
  EXPECT_EQ(JavaFixed(99.995, 2), "100.00");
  EXPECT_EQ(JavaFixed(-2.5, 0), "-3");
  EXPECT_EQ(JavaFixed(12, 2), "12.00");
  EXPECT_EQ(JavaFixed(1e21, 1), "1000000000000000000000.0");
}

TEST(JavaFormat, FrontCharacters_DoesNotSplitCharacters) {
  EXPECT_EQ(TruncateToCharacters("abc", 5), "abc");
  EXPECT_EQ(TruncateToCharacters("abc", 2), "ab");
  EXPECT_EQ(TruncateToCharacters("\xC3\xBC\xC3\x9F!", 2), "\xC3\xBC\xC3\x9F");
}

TEST(JavaFormat, ToolTime_RoundTrips) {
  EXPECT_EQ(*ParseToolTime("1700000000123", 0), 1700000000123);
  const auto local = ParseToolTime("2026-01-31#13:45:10:123", 0);
  ASSERT_TRUE(local.ok());
  EXPECT_EQ(HumanMillis(*local), "2026-01-31 13:45:10,123");
  EXPECT_EQ(HumanMillis(*ParseToolTime("2026-01-31 13:45", 0)), "2026-01-31 13:45:00,000");
  EXPECT_EQ(HumanMillis(*ParseToolTime("2026-01-31T13:45:10.123", 0)), "2026-01-31 13:45:10,123");
  EXPECT_EQ(*ParseToolTime("2023-11-14T22:13:20Z", 0), 1700000000000);
  EXPECT_EQ(HumanSeconds(*local), "2026-01-31 13:45:10");
  for (const char* text : {"", "soon", "2026-13-01#00:00:00:000", "2026-02-30", "1x"}) {
    EXPECT_FALSE(ParseToolTime(text, 0).ok()) << text;
  }
}

TEST(JavaText, MatchesJavaToString) {
  proto::TopicConfig topic;
  topic.topic_name = "T";
  topic.attributes = {{"+b", "2"}, {"+a", "1"}};
  EXPECT_EQ(TopicConfigText(topic),
            "TopicConfig [topicName=T, readQueueNums=16, writeQueueNums=16, perm=RW-, "
            "topicFilterType=SINGLE_TAG, topicSysFlag=0, order=false, attributes={+a=1, +b=2}]");
  EXPECT_EQ(QueueText({"T", "b", 3}), "MessageQueue [topic=T, brokerName=b, queueId=3]");
  EXPECT_EQ(ReplaceInvalidUtf8("a\xFF z"), "a\xEF\xBF\xBD z");
}

TEST(JavaText, VersionName_MatchesJava) {
  for (const auto& [number, name] :
       std::vector<std::pair<int32_t, std::string>>{{513, "V5_5_0"},
                                                    {413, "V5_0_0"},
                                                    {401, "V4_9_4"},
                                                    {400, "V4_9_4_SNAPSHOT"},
                                                    {211, "V3_9_9"},
                                                    {47, "V3_1_0"},
                                                    {87, "V3_3_1"},
                                                    {100000, "HIGHER_VERSION"}}) {
    EXPECT_EQ(proto::VersionName(number), name);
  }
}

TEST(JavaText, ParseAttributes_ConvertsDurations) {
  EXPECT_EQ(
      JavaMapText(*ParseAttributes("+reserve.time=7d,+dedup.window=5m,+lite.topic.expiration=2h,+x=7d")),
      "{+dedup.window=300, +lite.topic.expiration=120, +reserve.time=168, +x=7d}");
  EXPECT_EQ(JavaMapText(*ParseAttributes("+reserve.time=-1,-dedup.window")),
            "{+reserve.time=-1, -dedup.window=}");
  EXPECT_EQ(ParseAttributes("+reserve.time=90m").status().text(),
            "attribute reserve.time: '90m' is not a whole number of hours");
}

TEST(JavaText, ParseAttributes_AcceptsOnlyValidSyntax) {
  const auto parsed = ParseAttributes("+a=b,-c");
  ASSERT_TRUE(parsed.ok());
  EXPECT_EQ(parsed->at("+a"), "b");
  EXPECT_EQ(parsed->at("-c"), "");
  for (const char* text : {"a=b", "+a", "-", "+a=1,+a=2"}) EXPECT_FALSE(ParseAttributes(text).ok()) << text;
}

TEST(Properties, Escapes_RoundTrip) {
  const std::string line = PropertyLine("a=b", "c:\\d");
  const auto parsed = ParseProperties("# comment\nplain = value\nempty=\n" + line);
  EXPECT_EQ(parsed.at("plain"), "value");
  EXPECT_EQ(parsed.at("empty"), "");
  EXPECT_EQ(parsed.at("a=b"), "c:\\d");
  EXPECT_EQ(parsed.size(), 3u);
}

TEST(Output, ColumnHeadings_BecomeJsonNames) {
  EXPECT_EQ(JsonKeyOfHeading("#Broker Name"), "brokerName");
  EXPECT_EQ(JsonKeyOfHeading("#QID"), "qid");
  EXPECT_EQ(JsonKeyOfHeading("#InTPS(LOAD)"), "inTPS");
  EXPECT_EQ(JsonKeyOfHeading("#PCWait(ms)=waitMs"), "waitMs");
}

TEST(Output, Table_IsWrittenAsTextOrJson) {
  constexpr TableFormat kShape = {"rows", "%-6s %s%n", "%-6s %s%n", "#Name|#Size"};
  std::ostringstream text;
  std::ostringstream json;
  for (Output out : {Output(text, OutputForm::kText), Output(json, OutputForm::kJson)}) {
    out.TableHeader(kShape);
    out.Row(kShape, {"a\"b", 7});
    out.Field("total", 7, "Total: 7");
    out.Message("done");
    out.Finish();
  }
  EXPECT_EQ(text.str(), "#Name  #Size\na\"b    7\nTotal: 7\ndone\n");
  EXPECT_EQ(json.str(),
            "{\"rows\":[{\"name\":\"a\\\"b\",\"size\":7}],\"total\":7,\"messages\":[\"done\"]}\n");
}

ShownMessage SampleMessage() {
  ShownMessage message;
  message.view.topic = "T";
  message.view.queue_id = 3;
  message.view.queue_offset = QueueOffset{17};
  message.broker_name = "b";
  message.body = "hello";
  message.properties = {{"KEYS", "k1 k2"}, {"TAGS", "red"}, {"UNIQ_KEY", "ID"}, {"x", "1"}, {"y", "2"}};
  return message;
}

TEST(LineFormat, EveryPlaceholder_IsFilled) {
  const auto format = LineFormat::Parse("%t %B %q %o %k %g %p %b %s %i%%\\t\\x41\\n");
  ASSERT_TRUE(format.ok()) << format.status().text();
  EXPECT_EQ(format->Apply(SampleMessage()), "T b 3 17 k1 k2 red x=1,y=2 hello 5 ID%\tA\n");
  EXPECT_EQ(LineFormat::Parse("%k|%g|%p")->Apply(ShownMessage()), "||");
  ShownMessage dated;
  dated.view.store_time = FromEpochMillis(*ParseToolTime("2026-01-31#13:45:10:123", 0));
  EXPECT_EQ(LineFormat::Parse("%d")->Apply(dated), "2026-01-31 13:45:10,123");
}

TEST(MessageJson, BinaryBody_IsBase64Encoded) {
  ShownMessage message = SampleMessage();
  EXPECT_NE(MessageJson(message).text().find("\"body\":\"hello\""), std::string::npos);
  message.body =
      "c\xFF\xFE"
      "d";
  const std::string json = MessageJson(message).text();
  EXPECT_NE(json.find("\"bodyBase64\":\"Y//+ZA==\""), std::string::npos) << json;
  EXPECT_EQ(json.find("\"body\""), std::string::npos) << json;
}

TEST(LineFormat, InvalidFormat_ErrorNamesPlaceholder) {
  for (const auto& [text, expected] : std::vector<std::pair<std::string, std::string>>{{"%z", "'%z'"},
                                                                                       {"%", "'%'"},
                                                                                       {"\\q", "'\\q'"},
                                                                                       {"\\", "'\\'"},
                                                                                       {"\\x4", "'\\x'"},
                                                                                       {"\\xzz", "'\\x'"}}) {
    const auto format = LineFormat::Parse(text);
    ASSERT_FALSE(format.ok()) << text;
    EXPECT_NE(format.status().text().find(expected), std::string_view::npos) << format.status().text();
  }
}

TEST(LineSource, Lines_AreSplitAndCounted) {
  std::istringstream stream("one\n\nthree");
  LineSource lines(stream, 5);
  for (const char* line : {"one", "", "three"}) EXPECT_EQ((*lines.Next()).value(), line);
  EXPECT_EQ(lines.number(), 3);
  EXPECT_FALSE(lines.Next()->has_value());
}

TEST(LineSource, LineTooLong_ErrorNamesLine) {
  std::istringstream stream("a\nabcdef\n");
  LineSource lines(stream, 5);
  ASSERT_TRUE(lines.Next().ok());
  const auto rejected = lines.Next();
  ASSERT_FALSE(rejected.ok());
  EXPECT_EQ(rejected.status().text(), "line 2 is longer than 5 bytes, the message size limit");
}

TEST(LineSource, UnreadableInput_Fails) {
  std::ifstream directory("/");
  LineSource lines(directory, 5);
  const auto rejected = lines.Next();
  ASSERT_FALSE(rejected.ok());
  EXPECT_EQ(rejected.status().code(), StatusCode::kIoError);
  EXPECT_EQ(rejected.status().text(), "cannot read input line 1: Is a directory");
}

TEST(LineSource, Key_EndsAtFirstSeparator) {
  const auto keyed = SplitKey("k=>a=>b", "=>");
  ASSERT_TRUE(keyed.ok());
  EXPECT_EQ(keyed->key, "k");
  EXPECT_EQ(keyed->body, "a=>b");
  EXPECT_FALSE(SplitKey("=>a", "=>").ok());
  EXPECT_FALSE(SplitKey("a", "=>").ok());
}

TEST(Output, OnATerminal_ControlSequencesAreEscaped) {
  constexpr char kBody[] =
      "\x1b]0;owned\x07\xC2\x9B"
      "2J";
  constexpr TableFormat kShape = {"rows", "%s%n", "%s%n", "#Key"};
  for (const bool terminal : {true, false}) {
    std::ostringstream text;
    std::ostringstream json;
    for (Output out : {Output(text, OutputForm::kText), Output(json, OutputForm::kJson)}) {
      if (terminal) out.set_terminal();
      out.Line(kBody);
      out.Message(kBody);
      out.Row(kShape, {kBody});
      out.Finish();
    }
    EXPECT_EQ(text.str().find('\x1b') == std::string::npos, terminal) << text.str();
    EXPECT_EQ((text.str() + json.str()).find("\xC2\x9B") == std::string::npos, terminal);
    if (!terminal) continue;
    EXPECT_TRUE(text.str().starts_with("\\x1b]0;owned\\x07\\xc2\\x9b2J\n")) << text.str();
  }
}

TEST(Output, JsonLines_AreSeparateObjects) {
  std::ostringstream text;
  Output out(text, OutputForm::kJson);
  out.BeginStreaming();
  out.JsonLine(Json::Object({{"a", 1}}));
  EXPECT_TRUE(out.Flush().ok());
  out.Finish();
  EXPECT_EQ(text.str(), "{\"a\":1}\n");
  text.setstate(std::ios::badbit);
  EXPECT_EQ(out.Flush().code(), StatusCode::kIoError);
}

// Two members that share two queues and have no lag.
TEST(ExitCodes, DependOnTheKindOfFailure) {
  EXPECT_EQ(ExitCodeOf(Status()), 0);
  EXPECT_EQ(ExitCodeOf({StatusCode::kNotFound, "x"}), 1);
  EXPECT_EQ(ExitCodeOf(UsageError("x")), 2);
  EXPECT_EQ(ExitCodeOf({StatusCode::kUnavailable, "x"}), 3);
  EXPECT_EQ(ExitCodeOf({StatusCode::kUnknown, "x"}), 3);
  EXPECT_EQ(ExitCodeOf(proto::StatusFromResponse(proto::ResponseCode::kNoPermission, "x")), 4);
  EXPECT_EQ(ExitCodeOf(proto::StatusFromResponse(proto::ResponseCode::kSystemError, "x")), 1);
}

TEST(MessageViewTest, DecodePulled_BatchQueueRecord_IsSplitIntoMessages) {
  std::string batch;
  AppendBatchEntry({.flag = 1, .body = "one", .properties = "TAGS\x01odd\x02"}, batch);
  AppendBatchEntry({.flag = 2,
                    .body = "two",
                    .properties = "TAGS\x01"
                                  "even\x02"},
                   batch);
  RecordFields fields;
  fields.topic = "T";
  fields.sys_flag = sys_flag::kInnerBatch | sys_flag::kNeedUnwrap;
  fields.body = batch;
  RecordDraft draft;
  ASSERT_TRUE(AppendRecord(fields, draft).ok());
  PatchRecord(draft.bytes.data(), {.queue_offset = {7}, .log_offset = {100}, .store_time = {}}, draft.crc);
  net::PullReply reply;
  reply.body = Bytes(draft.bytes);
  std::string shown;
  const auto messages = DecodePulled(reply, "b").value();
  for (const ShownMessage& message : messages) {
    StrAppend(shown, message.body, "/", message.Property("TAGS", ""), "@", message.view.queue_offset.value,
              " ");
  }
  EXPECT_EQ(shown, "one/odd@7 two/even@8 ");
  EXPECT_EQ(SplitBatches(DecodeMessages(draft.bytes, "b").value(), 8).at(0).body, "two");
}

}  // namespace
}  // namespace orbitmq::tools
