// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/table_journal.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

// The parameter selects the table: "topics" or "subscriptionGroup".
class TableJournalTest : public BrokerFixture, public testing::WithParamInterface<const char*> {
 protected:
  TableJournalTest() {
    Start();
    for (size_t i = 0; i < TableJournal::kTableSizeMin; ++i) Create(StrCat("old", i));
    Stop();
    Start();
    Run(std::chrono::seconds(1));
  }
  static bool ForTopics() { return GetParam() == std::string_view("topics"); }
  static std::string TablePath() { return StrCat("/data/config/", GetParam(), ".json"); }
  static std::string JournalPath() { return TablePath() + ".journal"; }
  std::string Read(const std::string& path) {
    return ReadWholeFile(broker_env_->files(), path, 1 << 24).value();
  }
  void Write(const std::string& path, const std::string& text) {
    sim::SimEnv writer(scheduler_, network_, broker_host_, log_);
    ASSERT_TRUE(WriteFileAtomically(writer.files(), path, text).ok());
    (void)writer.files().Remove(path + ".bak");
  }

  int32_t TryCreate(const std::string& name) {
    if (ForTopics()) return CreateTopic(name).code;
    proto::SubscriptionGroupConfig config;
    config.group_name = name;
    return caller_
        ->CallWithoutHeader(proto::RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(config))
        .code;
  }
  void Create(const std::string& name) { ASSERT_EQ(TryCreate(name), proto::ResponseCode::kSuccess); }
  void Delete(const std::string& name) {
    proto::DeleteSubscriptionGroupRequestHeader header;
    header.group_name = name;
    const proto::Command reply =
        ForTopics() ? DeleteTopic(name) : caller_->Call(proto::RequestCode::kDeleteSubscriptiongroup, header);
    ASSERT_EQ(reply.code, proto::ResponseCode::kSuccess);
  }
  bool Exists(const std::string& name) {
    const proto::Command all =
        caller_->CallWithoutHeader(ForTopics() ? proto::RequestCode::kGetAllTopicConfig
                                               : proto::RequestCode::kGetAllSubscriptiongroupConfig);
    return all.JoinedBody().view().find(StrCat('"', name, '"')) != std::string_view::npos;
  }
};

TEST_P(TableJournalTest, Create_AppendsOneLineAndSurvivesAPowerLoss) {
  const std::string table = Read(TablePath());
  for (int i = 0; i < 20; ++i) Create(StrCat("new", i));
  EXPECT_TRUE(Read(TablePath()) == table) << "the table was rewritten";
  EXPECT_EQ(std::ranges::count(Read(JournalPath()), '\n'), 20);
  for (int crash = 0; crash < 2; ++crash) {
    Crash(sim::SimEnv::Loss::kPower);
    Start();
    EXPECT_TRUE(Exists("old0") && Exists("new0") && Exists("new19"));
  }
}

// Apache's broker reads only the table's file.
TEST_P(TableJournalTest, Journal_IsFoldedIntoTheFileSoonAndAtShutdown) {
  Create("soon");
  Run(std::chrono::seconds(31));
  EXPECT_NE(Read(TablePath()).find("\"soon\""), std::string::npos);
  EXPECT_FALSE(broker_env_->files().Exists(JournalPath()));
  Create("last");
  Stop();
  StartProcess();
  EXPECT_NE(Read(TablePath()).find("\"last\""), std::string::npos);
  EXPECT_FALSE(broker_env_->files().Exists(JournalPath()));
  ASSERT_TRUE(TryStart().ok());
}

TEST_P(TableJournalTest, StaleJournal_DoesNotRestoreADeletedEntry) {
  Create("deleted");
  const std::string journal = Read(JournalPath());
  Delete("deleted");
  Crash(sim::SimEnv::Loss::kPower);
  Write(JournalPath(), journal);
  Start();
  EXPECT_FALSE(Exists("deleted"));
}

TEST_P(TableJournalTest, TornLastLine_IsIgnoredAndLaterEntriesPersist) {
  Create("complete");
  Create("torn");
  const std::string journal = Read(JournalPath());
  Crash();
  Write(JournalPath(), journal.substr(0, journal.size() - 10));
  Start();
  EXPECT_FALSE(Exists("torn"));
  Create("later1");
  Create("later2");
  Crash(sim::SimEnv::Loss::kPower);
  Start();
  EXPECT_TRUE(Exists("complete") && Exists("later1") && Exists("later2"));
}

TEST_P(TableJournalTest, JournalCannotBeWritten_TheFileIsRewritten) {
  broker_host_.disk.DenyCreate(JournalPath());
  Create("new");
  Crash(sim::SimEnv::Loss::kPower);
  Start();
  EXPECT_TRUE(Exists("new"));
}

INSTANTIATE_TEST_SUITE_P(Tables, TableJournalTest, testing::Values("topics", "subscriptionGroup"));

}  // namespace
}  // namespace orbitmq::broker
