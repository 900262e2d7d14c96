// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "tools/mqadmin/cli/command_table.h"
#include "tools/mqadmin/commands/help.h"
#include "tools/mqadmin/commands/registry.h"

namespace orbitmq::tools {
namespace {

// The commands of Apache's mqadmin 5.5.0, except those for features that OrbitMQ lacks: static topics,
// containers, cold data, RocksDB and pop records. The interop suite access-control checks those for users and
// ACLs.
constexpr const char* kApacheCommands[] = {"addWritePerm",
                                           "allocateMQ",
                                           "brokerConsumeStats",
                                           "brokerStatus",
                                           "checkMsgSendRT",
                                           "cleanBrokerMetadata",
                                           "cleanExpiredCQ",
                                           "cleanUnusedTopic",
                                           "cloneGroupOffset",
                                           "clusterList",
                                           "clusterRT",
                                           "consumeMessage",
                                           "consumerConnection",
                                           "consumerProgress",
                                           "consumerStatus",
                                           "deleteExpiredCommitLog",
                                           "deleteKvConfig",
                                           "deleteSubGroup",
                                           "deleteTopic",
                                           "dumpCompactionLog",
                                           "electMaster",
                                           "exportConfigs",
                                           "exportMetadata",
                                           "exportMetrics",
                                           "getBrokerConfig",
                                           "getBrokerEpoch",
                                           "getConsumerConfig",
                                           "getControllerConfig",
                                           "getControllerMetaData",
                                           "getNamesrvConfig",
                                           "getSyncStateSet",
                                           "haStatus",
                                           "printMsg",
                                           "printMsgByQueue",
                                           "producer",
                                           "producerConnection",
                                           "queryCq",
                                           "queryMsgById",
                                           "queryMsgByKey",
                                           "queryMsgByOffset",
                                           "queryMsgByUniqueKey",
                                           "queryMsgTraceById",
                                           "resetMasterFlushOffset",
                                           "resetOffsetByTime",
                                           "sendMessage",
                                           "sendMsgStatus",
                                           "setConsumeMode",
                                           "skipAccumulatedMessage",
                                           "startMonitoring",
                                           "statsAll",
                                           "topicClusterList",
                                           "topicList",
                                           "topicRoute",
                                           "topicStatus",
                                           "updateBrokerConfig",
                                           "updateControllerConfig",
                                           "updateKvConfig",
                                           "updateNamesrvConfig",
                                           "updateOrderConf",
                                           "updateSubGroup",
                                           "updateSubGroupList",
                                           "updateTopic",
                                           "updateTopicList",
                                           "updateTopicPerm",
                                           "wipeWritePerm"};

TEST(CommandTable, ApacheCommands_Exist) {
  for (const char* name : kApacheCommands) {
    const CommandSpec* command = FindCommand(name);
    ASSERT_NE(command, nullptr) << name;
    EXPECT_EQ(command->name, name) << "the letter case differs";
  }
}

TEST(CommandTable, EveryEntry_IsComplete) {
  std::set<std::string> names;
  for (const CommandSpec* command : AllCommands()) {
    const std::string name(command->name);
    EXPECT_TRUE(names.insert(AsciiLower(name)).second) << name << " appears twice";
    EXPECT_FALSE(command->description.empty()) << name;
    EXPECT_FALSE(command->category.empty()) << name;
    EXPECT_NE(command->example.find(name), std::string_view::npos) << name << " has no example";
    EXPECT_NE(command->run, nullptr) << name;
    EXPECT_EQ(FindCommand(AsciiLower(name)), command) << name;
    std::set<std::string_view> letters;
    std::set<std::string_view> options;
    for (const CliOption& option : command->options) {
      EXPECT_TRUE(options.insert(option.name).second) << name << " --" << option.name;
      EXPECT_TRUE(option.letters.empty() || letters.insert(option.letters).second)
          << name << " " << option.name;
      EXPECT_FALSE(option.text.empty()) << name << " " << option.name;
      EXPECT_EQ(option.kind == ValueKind::kChoice, !option.choices.empty()) << name << " " << option.name;
    }
  }
  EXPECT_GT(names.size(), 50u);
}

// Returns the completions of the last word, without descriptions. `query` receives the mqadmin command that
// completion ran to fetch names.
std::vector<std::string> Offered(const std::vector<std::string>& words, std::string_view printed = "",
                                 std::string* query = nullptr) {
  const auto offers = Completions(words, [&](std::span<const std::string> command) {
    if (query != nullptr) *query = Join(command, " ");
    return std::string(printed);
  });
  if (!offers) return {"a path"};
  std::vector<std::string> offered;
  for (const std::string_view line : Split(*offers, '\n')) {
    if (!line.empty()) offered.emplace_back(line.substr(0, line.find('\t')));
  }
  return offered;
}

bool Has(const std::vector<std::string>& words, const std::string& word) {
  return std::find(words.begin(), words.end(), word) != words.end();
}

TEST(CommandTable, Texts_NameEveryCommandAndOption) {
  const std::string list = HelpList();
  const std::string man = ManPage("1");
  const std::vector<std::string> offered = Offered({""});
  for (const CommandSpec* command : AllCommands()) {
    const std::string name(command->name);
    EXPECT_NE(list.find(name), std::string::npos) << name;
    EXPECT_NE(man.find(name), std::string::npos) << name;
    EXPECT_TRUE(Has(offered, name)) << name;
    const std::string page = HelpPage(*command);
    EXPECT_NE(page.find("usage: mqadmin " + name), std::string::npos);
    EXPECT_NE(page.find(command->example), std::string::npos) << name;
    EXPECT_NE(ManPage(*command, "1").find(".SH EXAMPLE"), std::string::npos);
    EXPECT_EQ(command->words.empty(), command->word_values.empty()) << name;
    if (!command->words.empty()) {
      const std::string words = Join(Split(command->words, '-'), "\\-");  // As roff spells a hyphen.
      EXPECT_NE(man.find(StrCat(".B mqadmin ", name, "\n", words, "\n")), std::string::npos) << name;
    }
    for (const CliOption& option : command->options) {
      const std::string spelled = StrCat("--", option.name);
      EXPECT_NE(page.find(spelled), std::string::npos) << name << " " << option.name;
      EXPECT_TRUE(Has(Offered({name, "-"}), spelled)) << name << " " << option.name;
    }
  }
}

TEST(Completions, LastWord_DeterminesCompletions) {
  using Words = std::vector<std::string>;
  EXPECT_EQ(Offered({"completion", ""}), (Words{"bash", "zsh", "fish"}));
  EXPECT_EQ(Offered({"--json", "context", "us"}), (Words{"list", "use", "set", "delete"}));
  EXPECT_EQ(Offered({"bench", "--mode=b"}), (Words{"--mode=produce", "--mode=consume", "--mode=both"}));
  EXPECT_EQ(Offered({"topicStatus", "--tls-ca", ""}), Words{"a path"});
  EXPECT_EQ(Offered({"sendMessage", "-k", ""}), Words{});
  EXPECT_TRUE(Has(Offered({"help", ""}), "topicStatus"));
  EXPECT_TRUE(Has(Offered({"--v"}), "--version"));
  EXPECT_TRUE(Has(Offered({"topicStatus", "--nonsense", "-t", "--js"}), "--json"));
  EXPECT_TRUE(Has(Offered({"topicStatus", ""}), "--topic"));
}

TEST(Completions, Names_ComeFromServersOnCommandLine) {
  using Words = std::vector<std::string>;
  std::string query;
  EXPECT_EQ(Offered({"-n", "h:1", "topicStatus", "--tls", "--json", "-t", "x"}, "b\na\n", &query),
            (Words{"a", "b"}));
  EXPECT_EQ(query, "topicList --namesrvAddr=h:1 --tls");
  EXPECT_EQ(Offered({"topicStatus", "--topic="}, "a\n"), Words{"--topic=a"});
  EXPECT_EQ(Offered({"brokerStatus", "-b", ""}, "#Cluster  #Broker  #BID  #Addr\nc  b  0  h:2  V5\n", &query),
            Words{"h:2"});
  EXPECT_EQ(query, "clusterList");
  EXPECT_EQ(Offered({"--context", "f"}, "#Current  #Name  #NameServers\n*  near  h:1\n   far  h:2\n"),
            (Words{"far", "near"}));
}

}  // namespace
}  // namespace orbitmq::tools
