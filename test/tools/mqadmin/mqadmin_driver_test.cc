// SPDX-License-Identifier: Apache-2.0
// Tests mqadmin with no server or a minimal one: help, usage errors, streams and files.
#include <sys/stat.h>

#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/env/log.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/json/json.h"
#include "remoting/rpc/rpc_server.h"
#include "remoting/transport/real_env.h"
#include "test/common/temp_directory.h"
#include "tools/admin/diagnose/groups/group_diagnosis.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/query/messages/message_view.h"
#include "tools/admin/text/plural.h"
#include "tools/mqadmin/commands/help.h"
#include "tools/mqadmin/commands/registry.h"
#include "tools/mqadmin/driver.h"
#include "tools/mqadmin/print/message_printer.h"
#include "tools/mqadmin/session/session.h"
#include "tools/mqadmin/text/line_source.h"

namespace orbitmq::tools {
namespace {

constexpr CommandSpec kShow = {"show", "message", "Shows", {}, "mqadmin show"};

using Args = std::vector<std::string>;

// Runs mqadmin in this process, with string streams and no server.
class MqadminDriverTest : public ::testing::Test {
 protected:
  MqadminDriverTest() : env_(net::NewRealEnv(NullLogger())) {
    process_.contexts_path = directory_ / "contexts";
  }

  int Run(const Args& args) {
    out_.str("");
    errors_.str("");
    Driver driver({.env = *env_, .process = process_, .out = out_, .errors = errors_, .input = input_});
    return driver.Run(args);
  }

  TempDirectory directory_;
  std::unique_ptr<Env> env_;
  ProcessEnvironment process_;
  std::ostringstream out_;
  std::ostringstream errors_;
  std::istringstream input_;
};

TEST_F(MqadminDriverTest, UnknownCommand_SuggestsTheNearest) {
  EXPECT_EQ(Run({"topiclst"}), kExitUsage);
  EXPECT_NE(errors_.str().find("The sub command topiclst not exist. Did you mean topicList?"),
            std::string::npos)
      << errors_.str();
  EXPECT_EQ(out_.str(), "");
  EXPECT_EQ(Run({"topiclst", "--java-exit"}), 0);
  EXPECT_EQ(out_.str(), "The sub command topiclst not exist.\n");
}

TEST_F(MqadminDriverTest, PhraseOfAnotherTool_SuggestsTheCommand) {
  const std::pair<Args, std::string> cases[] = {{{"topic", "create", "orders"}, "updateTopic"},
                                                {{"createTopic", "-t", "T"}, "updateTopic"},
                                                {{"delete-topic"}, "deleteTopic"},
                                                {{"-n", "h", "list", "topics"}, "topicList"},
                                                {{"group", "lag"}, "consumerProgress"},
                                                {{"help", "group", "seek"}, "resetOffsetByTime"},
                                                {{"topic"}, "topicList"},
                                                {{"pub", "orders"}, "produce"},
                                                {{"updateTopicPrem"}, "updateTopicPerm"}};
  for (const auto& [args, command] : cases) {
    EXPECT_EQ(Run(args), kExitUsage);
    EXPECT_NE(errors_.str().find(StrCat("Did you mean ", command, "? For example: mqadmin ", command)),
              std::string::npos)
        << errors_.str();
  }
  for (const char* word : {"", "-", "_", "xyzzy"}) EXPECT_EQ(Run({word, "create"}), kExitUsage) << word;
}

TEST_F(MqadminDriverTest, Help_ListsEverydayCommandsWithValidExamples) {
  EXPECT_EQ(Run({}), 0);
  const std::string help = out_.str();
  int examples = 0;
  for (const std::string_view line : Split(help, '\n')) {
    EXPECT_LE(line.size(), 80U) << line;
    if (!line.starts_with("  ")) continue;
    Args words;
    for (const std::string_view word : Split(line.substr(2, line.find("  ", 2) - 2), ' '))
      words.emplace_back(word);
    ASSERT_NE(FindCommand(words[0]), nullptr) << line;
    EXPECT_TRUE(Arguments::Parse(*FindCommand(words[0]), std::span(words).subspan(1)).ok()) << line;
    ++examples;
  }
  EXPECT_EQ(examples, 17);
}

TEST_F(MqadminDriverTest, HelpAll_ListsCommandsLikeJava) {
  for (const Args& args : {Args{"help", "all"}, Args{"help", "--all"}, Args{"help", "--java-exit"}}) {
    EXPECT_EQ(Run(args), 0);
    EXPECT_TRUE(out_.str().starts_with("The most commonly used mqadmin commands are:\n")) << out_.str();
    EXPECT_NE(out_.str().find("   allocateMQ                          "), std::string::npos);
  }
}

TEST_F(MqadminDriverTest, UsageError_ExitsWith2Or1InJavaMode) {
  EXPECT_EQ(Run({"topicStatus"}), kExitUsage);
  EXPECT_NE(errors_.str().find("topicStatus: missing required option -t/--topic"), std::string::npos);
  EXPECT_EQ(Run({"topicStatus", "--java-exit"}), 1);
}

TEST_F(MqadminDriverTest, UnreachableNameServer_ExitsWith3) {
  EXPECT_EQ(Run({"topicList", "-n", "127.0.0.1:1"}), kExitUnreachable);
  EXPECT_NE(errors_.str().find("127.0.0.1:1"), std::string::npos) << errors_.str();
  EXPECT_EQ(Run({"topicList", "-n", "127.0.0.1:1", "--java-exit"}), 0);
}

TEST_F(MqadminDriverTest, ProduceAndConsume_ValidateOptionsBeforeConnecting) {
  for (const Args& args :
       {Args{"produce", "-t", "T", "-r", "0"}, Args{"produce", "-t", "T", "-s", ""},
        Args{"produce", "-t", "T", "-k", "a", "-s", ":"}, Args{"produce", "-t", "T", "--by-key"},
        Args{"produce", "-t", "T", "-p", "a"}, Args{"produce", "-t", "T", "-p", "a=1,a=2"},
        Args{"produce", "-t", "T", "-p", "TAGS=x"}, Args{"produce", "-t", "T", "-d", "19"},
        Args{"consume", "-t", "T", "-c", "0"}, Args{"consume", "-t", "T", "-f", "%y"},
        Args{"consume", "-t", "T", "-s", "never"}, Args{"consume", "-t", "T", "-f", "%b", "--json"}}) {
    Args full_args = args;
    full_args.insert(full_args.end(), {"-n", "127.0.0.1:1"});
    EXPECT_EQ(Run(full_args), kExitUsage) << args[0] << " " << args.back() << ": " << errors_.str();
    EXPECT_EQ(out_.str(), "");
  }
  EXPECT_EQ(Run({"produce", "-t", "T", "-n", "127.0.0.1:1"}), kExitUnreachable);
  EXPECT_EQ(Run({"consume", "-t", "T", "--json", "-n", "127.0.0.1:1"}), kExitUnreachable);
  EXPECT_EQ(out_.str(), "") << "nothing was read, so no JSON is printed";
}

TEST_F(MqadminDriverTest, Contexts_AreSavedAndSelected) {
  EXPECT_EQ(Run({"context", "set", "prod", "127.0.0.1:1;127.0.0.1:2"}), 0) << errors_.str();
  EXPECT_EQ(Run({"context", "set", "test", "127.0.0.1:3"}), 0);
  EXPECT_EQ(Run({"context", "list"}), 0);
  EXPECT_NE(out_.str().find("*         prod"), std::string::npos) << out_.str();
  EXPECT_EQ(Run({"topicList"}), kExitUnreachable) << "the current context names a server";
  EXPECT_NE(errors_.str().find("127.0.0.1:2"), std::string::npos) << errors_.str();
  EXPECT_EQ(Run({"topicList", "--context", "test"}), kExitUnreachable);
  EXPECT_NE(errors_.str().find("127.0.0.1:3"), std::string::npos) << errors_.str();
  process_.namesrv_addr = "127.0.0.1:4";
  EXPECT_EQ(Run({"topicList"}), kExitUnreachable) << "NAMESRV_ADDR comes before the current context";
  EXPECT_NE(errors_.str().find("127.0.0.1:4"), std::string::npos) << errors_.str();
  EXPECT_EQ(Run({"topicList", "--context", "test"}), kExitUnreachable);
  EXPECT_NE(errors_.str().find("127.0.0.1:3"), std::string::npos) << errors_.str();
  EXPECT_EQ(Run({"topicList", "--context", ""}), kExitUsage);
  EXPECT_EQ(Run({"context", "use", "none"}), kExitFailed);
  EXPECT_NE(errors_.str().find("available contexts: prod, test"), std::string::npos) << errors_.str();
  EXPECT_EQ(Run({"context", "delete", "prod"}), 0);
  EXPECT_EQ(Run({"context", "set", "a b", "127.0.0.1:1"}), kExitUsage);
  EXPECT_EQ(Run({"context", "set", "x", "no,where"}), kExitUsage);
}

TEST_F(MqadminDriverTest, CorruptContextsFile_ErrorNamesTheLine) {
  ASSERT_TRUE(WriteFileAtomically(env_->files(), process_.contexts_path, "# ok\nprod = no,where\n").ok());
  EXPECT_EQ(Run({"topicList"}), kExitFailed);
  EXPECT_NE(errors_.str().find("line 2"), std::string::npos) << errors_.str();
}

class MqadminConventionsTest : public MqadminDriverTest {
 protected:
  // Shows a message with this body as queryMsgByOffset does.
  void Show(const std::string& id, const std::string& body, const Args& args) {
    out_.str("");
    Output out(out_, OutputForm::kText);
    AdminConnection admin(*env_, {});
    Session session({.env = *env_,
                     .process = process_,
                     .command = kShow,
                     .arguments = *Arguments::Parse(kShow, args),
                     .out = out,
                     .errors = errors_,
                     .input = input_},
                    admin);
    ShownMessage message;
    message.view.topic = "T";
    message.body = body;
    message.properties = {{"UNIQ_KEY", id}};
    EXPECT_TRUE(ShowMessage(session, message, {}).ok());
  }
};

TEST_F(MqadminConventionsTest, DryRun_DoesNotWriteBodyFile) {
  const std::string id = StrCat("orbitmq-test-", env_->clock().WallMillis());
  const auto path = [this] {
    const std::string text = out_.str();
    const size_t at = text.find('/');  // In the "Message Body Path" line.
    return text.substr(at, text.find('\n', at) - at);
  };
  Show(id, "hello", {"--dry-run"});
  EXPECT_TRUE(path().ends_with(id)) << out_.str();
  EXPECT_NE(out_.str().find("would write 5 bytes to " + path()), std::string::npos) << out_.str();
  EXPECT_FALSE(env_->files().Exists(path()));
  Show(id, "hello", {});
  EXPECT_EQ(*ReadWholeFile(env_->files(), path(), 100), "hello");
  struct stat info = {};
  ASSERT_EQ(stat(path().c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600u) << "only the owner may read message bodies";
  EXPECT_TRUE(env_->files().Remove(path()).ok());
}

TEST_F(MqadminConventionsTest, Json_CoversHelpVersionAndUsageErrors) {
  const auto json = [this](const Args& args, int code) {
    EXPECT_EQ(Run(args), code) << args[0];
    EXPECT_TRUE(proto::JsonDocument::Parse(out_.str()).ok()) << out_.str();
    return out_.str();
  };
  EXPECT_NE(json({"help", "--json"}, 0).find("{\"name\":\"topicList\",\"category\":\"Topics\","),
            std::string::npos);
  for (const Args& args : {Args{"help", "topicStatus", "--json"}, Args{"topicStatus", "--help", "--json"},
                           Args{"--json", "help", "topicStatus"}}) {
    const std::string page = json(args, 0);
    EXPECT_NE(page.find("\"name\":\"topic\",\"shortName\":\"t\",\"value\":\"<topic>\","
                        "\"requirement\":\"required\""),
              std::string::npos)
        << page;
  }
  EXPECT_TRUE(json({"--version", "--json"}, 0).starts_with("{\"version\":\""));
  EXPECT_EQ(json({"topicStatus", "--json"}, kExitUsage),
            "{\"error\":\"missing required option -t/--topic: topic name\"}\n");
  EXPECT_NE(errors_.str().find("missing required option -t/--topic"), std::string::npos);
  EXPECT_EQ(json({"topicStatus", "--json", "--java-exit"}, 1),
            "{\"error\":\"missing required option -t/--topic: topic name\"}\n");
  EXPECT_TRUE(json({"topiclst", "--json"}, kExitUsage).starts_with("{\"error\":\"The sub command topiclst"));
  EXPECT_TRUE(json({"topicList", "-n", "127.0.0.1:1", "--json"}, kExitUnreachable)
                  .starts_with("{\"error\":\"127.0.0.1:1: "));
}

TEST(MqadminMan, Page_OmitsUsagePrefixAndIsLeftAligned) {
  const std::string page = ManPage(*FindCommand("topicStatus"), "1");
  EXPECT_NE(page.find(".SH SYNOPSIS\n.nf\nmqadmin topicStatus"), std::string::npos) << page;
  EXPECT_EQ(page.find("usage:"), std::string::npos);
  for (const std::string& text : {page, ManPage("1")}) {
    EXPECT_LT(text.find("\n.ad l\n"), text.find(".SH NAME")) << "justified text would have wide gaps";
  }
}

TEST_F(MqadminConventionsTest, GlobalOptions_MayPrecedeTheCommand) {
  for (const Args& args :
       {Args{"-n", "127.0.0.1:1", "topicList"}, Args{"-n=127.0.0.1:1", "topicList"},
        Args{"--json", "-n127.0.0.1:1", "topicList"}, Args{"--namesrvAddr", "127.0.0.1:1", "topicList"},
        Args{"--rpc-timeout=100", "topicList", "-n", "127.0.0.1:1"}}) {
    EXPECT_EQ(Run(args), kExitUnreachable) << args[0] << ": " << errors_.str();
    EXPECT_NE(errors_.str().find("127.0.0.1:1"), std::string::npos) << errors_.str();
  }
  // A command may use the same letters for other options.
  EXPECT_EQ(Run({"-n", "127.0.0.1:1", "clusterRT", "-a", "1"}), kExitUnreachable) << errors_.str();
  EXPECT_EQ(Run({"-n", "127.0.0.1:1"}), kExitUsage);
  EXPECT_NE(errors_.str().find("missing command"), std::string::npos) << errors_.str();
  EXPECT_EQ(Run({"-t", "T", "topicStatus"}), kExitUsage);
  EXPECT_NE(errors_.str().find("unknown option '-t' before the command"), std::string::npos) << errors_.str();
  EXPECT_EQ(Run({"-n"}), kExitUsage);
  EXPECT_NE(errors_.str().find("option -n/--namesrvAddr requires a value"), std::string::npos)
      << errors_.str();
}

TEST_F(MqadminConventionsTest, Version_AcceptsCommonSpellings) {
  EXPECT_EQ(Run({"--version"}), 0);
  const std::string version = out_.str();
  for (const char* arg : {"version", "-v", "-version"}) {
    EXPECT_EQ(Run({arg}), 0) << errors_.str();
    EXPECT_EQ(out_.str(), version);
  }
}

TEST_F(MqadminConventionsTest, Why_AcceptsGroupOption) {
  EXPECT_EQ(Run({"why", "-g", "G", "-n", "127.0.0.1:1"}), kExitUnreachable) << errors_.str();
  EXPECT_EQ(Run({"why", "-g", "G", "H", "-n", "127.0.0.1:1"}), kExitUsage);
  EXPECT_EQ(Run({"why", "-n", "127.0.0.1:1"}), kExitUsage);
}

// A stream on a full disk.
class FullDisk final : public std::streambuf {
  int_type overflow(int_type) override { return traits_type::eof(); }
};

TEST_F(MqadminConventionsTest, OutputWriteFailure_IsReported) {
  for (const Args& args : {Args{"help"}, Args{"--version"}, Args{"completion", "bash"}, Args{"man"}}) {
    FullDisk disk;
    std::ostream full(&disk);
    errors_.str("");
    Driver driver({.env = *env_, .process = process_, .out = full, .errors = errors_, .input = input_});
    EXPECT_EQ(driver.Run(args), kExitFailed) << args[0];
    EXPECT_NE(errors_.str().find("cannot write the output"), std::string::npos) << args[0];
    EXPECT_EQ(errors_.str().find('\n'), errors_.str().size() - 1) << errors_.str();
  }
}

TEST_F(MqadminConventionsTest, Interrupted_StopsReadingInput) {
  std::istringstream stream("one\ntwo");
  int polls = 0;
  LineSource lines(stream, 100, [&polls] { return ++polls < 1; });
  EXPECT_EQ((*lines.Next()).value(), "one") << "buffered input is returned without waiting";
  const auto rejected = lines.Next();
  ASSERT_FALSE(rejected.ok());
  EXPECT_EQ(rejected.status().code(), StatusCode::kCancelled);
}

TEST(CommandTable, Categories_AreContiguous) {
  std::set<std::string_view> categories;
  std::string_view last;
  for (const CommandSpec* command : AllCommands()) {
    if (command->category == last) continue;
    last = command->category;
    EXPECT_TRUE(categories.insert(last).second) << last << " appears twice";
  }
}

TEST(Output, Lines_AreTruncatedToTerminalWidth) {
  EXPECT_EQ(TruncateToColumns("abcdef\ngh\n", 4), "abcd\ngh\n");
  EXPECT_EQ(TruncateToColumns("\033[1m\xC3\xBC\xC3\xBC\xC3\xBC\033[0m\n", 2),
            "\033[1m\xC3\xBC\xC3\xBC\033[0m\n");
}

TEST(Pluralize, CountOfOne_IsSingular) {
  EXPECT_EQ(Pluralize(0, "message"), "0 messages");
  EXPECT_EQ(Pluralize(1, "message"), "1 message");
  EXPECT_EQ(FormatByteCount(1), "1 byte");
  EXPECT_EQ(FormatByteCount(5000), "5000 bytes");
  EXPECT_EQ(FormatByteCount(89562100), "89562100 bytes (85.4 MiB)");
  EXPECT_EQ(FormatByteCount(int64_t{3} << 50), "3377699720527872 bytes (3072.0 TiB)");
}

TEST(Why, LagOfOne_IsSingular) {
  GroupSnapshot snapshot;
  snapshot.queues.push_back({.queue = {"T", "b", 0}, .lag = 1});
  EXPECT_EQ(DiagnoseGroup(snapshot).text, "offline: no member is connected; lag is 1 message");
}

// A NameServer that either lists one topic or never responds.
class FakeNameServer {
 public:
  enum class Mode : uint8_t { kResponsive, kUnresponsive };
  FakeNameServer(Env& env, Mode mode)
      : io_(env.NewExecutor({.name = "namesrv", .kind = ExecutorKind::kIo})),
        server_(net::RpcServer::New(env, {.listen = {{"127.0.0.1", 0}}, .name = "namesrv"}, {io_.get()})) {
    server_->Handle({proto::RequestCode::kGetAllTopicListFromNameserver}, nullptr,
                    [this, mode](net::ServerRequest request) {
                      if (mode == Mode::kUnresponsive) {
                        held_.push_back(std::move(request));
                        return;
                      }
                      net::Response response;
                      response.body.emplace_back(std::string(R"({"topicList":["KnownTopic"]})"));
                      request.Reply(std::move(response));
                    });
    const Status started = server_->Start();
    EXPECT_TRUE(started.ok()) << started.ToString();
  }
  ~FakeNameServer() {
    io_->Stop();
    for (net::ServerRequest& request : held_) request.Abandon();
  }
  std::string address() const { return server_->local_endpoints()[0].ToString(); }

 private:
  std::unique_ptr<Executor> io_;
  std::unique_ptr<net::RpcServer> server_;
  std::vector<net::ServerRequest> held_;
};

TEST_F(MqadminDriverTest, UnresponsiveNameServer_UsesTheOtherAndWarns) {
  const FakeNameServer unresponsive(*env_, FakeNameServer::Mode::kUnresponsive);
  const FakeNameServer other(*env_, FakeNameServer::Mode::kResponsive);
  // The fallback must not depend on the RPC timeout, which is very long here.
  EXPECT_EQ(Run({"topicList", "-n", StrCat(unresponsive.address(), ";", other.address()), "--rpc-timeout",
                 "3600000"}),
            kExitSuccess);
  EXPECT_EQ(out_.str(), "KnownTopic\n");
  EXPECT_NE(errors_.str().find(StrCat("NameServer ", unresponsive.address(), " did not respond within 1 s")),
            std::string::npos)
      << errors_.str();
}

// Acts as both NameServer and broker. The cluster is listed in the first response and missing afterwards.
class VanishingCluster {
 public:
  explicit VanishingCluster(Env& env)
      : io_(env.NewExecutor({.name = "vanishing", .kind = ExecutorKind::kIo})),
        server_(net::RpcServer::New(env, {.listen = {{"127.0.0.1", 0}}, .name = "vanishing"}, {io_.get()})) {
    server_->Handle({proto::RequestCode::kGetBrokerClusterInfo}, nullptr, [this](net::ServerRequest request) {
      net::Response response;
      response.body.emplace_back(
          queries_++ > 0
              ? std::string(R"({"brokerAddrTable":{},"clusterAddrTable":{}})")
              : StrCat(R"({"brokerAddrTable":{"b":{"brokerName":"b","cluster":"c","brokerAddrs":{"0":")",
                       address(), R"("}}},"clusterAddrTable":{"c":["b"]}})"));
      request.Reply(std::move(response));
    });
    server_->Handle({proto::RequestCode::kGetRouteinfoByTopic}, nullptr, [](net::ServerRequest request) {
      net::Response response;
      response.code = proto::ResponseCode::kTopicNotExist;
      request.Reply(std::move(response));
    });
    server_->Handle({proto::RequestCode::kUpdateAndCreateTopic}, nullptr,
                    [](net::ServerRequest request) { request.Reply({}); });
    const Status started = server_->Start();
    EXPECT_TRUE(started.ok()) << started.ToString();
  }
  ~VanishingCluster() { io_->Stop(); }
  std::string address() const { return server_->local_endpoints()[0].ToString(); }

 private:
  std::unique_ptr<Executor> io_;
  std::unique_ptr<net::RpcServer> server_;
  int queries_ = 0;  // Accessed only on io_.
};

TEST_F(MqadminDriverTest, UpdateTopic_ClusterDisappearsBeforeOrderConfig_Fails) {
  const VanishingCluster cluster(*env_);
  EXPECT_EQ(
      Run({"updateTopic", "-n", cluster.address(), "-c", "c", "-t", "T", "-o", "true", "--java-defaults"}),
      kExitFailed);
  EXPECT_NE(errors_.str().find("no longer lists cluster c"), std::string::npos) << errors_.str();
}

}  // namespace
}  // namespace orbitmq::tools
