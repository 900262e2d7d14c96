// SPDX-License-Identifier: Apache-2.0
// How UPDATE_BROKER_CONFIG updates the broker's configuration file (decision 0026).
#include <algorithm>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/broker_inspection.h"
#include "remoting/protocol/bodies/cluster/unsaved_config.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;

class ConfigUpdateTest : public BrokerFixture {};

TEST_F(ConfigUpdateTest, Update_RewritesOnlyTheAffectedLines) {
  BrokerOptions options = Options();
  options.config_file = "/etc/broker.conf";
  const std::string before = "# mine\nautoCreateTopicEnable = true\n\nbrokerName=b0\n";
  {
    sim::SimEnv writer(scheduler_, network_, broker_host_, log_);
    ASSERT_TRUE(writer.files().CreateDirectories("/etc").ok());
    ASSERT_TRUE(WriteFileAtomically(writer.files(), options.config_file, before).ok());
  }
  Start(options);
  const auto text = [&] { return *ReadWholeFile(broker_env_->files(), options.config_file, 10000); };
  const Command rejected =
      caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, "autoCreateTopicEnable=maybe\n");
  EXPECT_EQ(rejected.code, ResponseCode::kSystemError);
  EXPECT_EQ(text(), before) << "a rejected update leaves the file unchanged";
  ASSERT_EQ(caller_
                ->CallWithoutHeader(RequestCode::kUpdateBrokerConfig,
                                    "autoCreateTopicEnable=false\ndefaultQueryMaxNum=7\nnoSuchKey=1\n")
                .code,
            ResponseCode::kSuccess);
  EXPECT_EQ(text(), "# mine\nautoCreateTopicEnable=false\n\nbrokerName=b0\ndefaultQueryMaxNum=7\n");
  EXPECT_EQ(*ReadWholeFile(broker_env_->files(), options.config_file + ".bak", 10000), before);
  broker_host_.disk.SetQuota(0);
  const Command full =
      caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, "autoCreateTopicEnable=true\n");
  EXPECT_EQ(full.code, ResponseCode::kSystemError);
  EXPECT_NE(full.remark.find("nothing was changed: /etc/broker.conf"), std::string::npos) << full.remark;
  broker_host_.disk.SetQuota(uint64_t{1} << 40);
  EXPECT_EQ(Send({.topic = "New"}).code, ResponseCode::kTopicNotExist);
}

TEST_F(ConfigUpdateTest, Describe_AfterAChange_StillGivesTheDefault) {
  Start();
  ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, "fileReservedTime=5\n").code, 0);
  const auto list =
      BodyOf<proto::OptionDescriptionList>(caller_->CallWithoutHeader(RequestCode::kDescribeBrokerConfig));
  const auto option = std::ranges::find(list.options, "fileReservedTime", &proto::OptionDescription::name);
  ASSERT_NE(option, list.options.end());
  EXPECT_EQ(option->default_value, "72");
  EXPECT_TRUE(option->reloadable);
  EXPECT_FALSE(option->description.empty());
}

TEST_F(ConfigUpdateTest, Update_NoConfigFile_WarnsThatItIsTemporary) {
  Start();
  const Command reply =
      caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, "autoCreateTopicEnable=false\n");
  EXPECT_EQ(reply.code, ResponseCode::kSuccess);
  EXPECT_NE(reply.remark.find("only until restart"), std::string::npos) << reply.remark;
}

// A system service can typically read /etc but not write to it.
class ReadOnlyConfigTest : public ConfigUpdateTest {
 protected:
  static constexpr char kChanges[] = "/data/changed_options.properties";

  void StartWith(std::string_view text) {
    BrokerOptions options = Options();
    options.config_file = "/etc/broker.conf";
    broker_host_.disk.DenyCreate({});
    {
      sim::SimEnv writer(scheduler_, network_, broker_host_, log_);
      ASSERT_TRUE(writer.files().CreateDirectories("/etc").ok());
      ASSERT_TRUE(WriteFileAtomically(writer.files(), options.config_file, text).ok());
    }
    broker_host_.disk.DenyCreate("/etc/");
    ASSERT_TRUE(ApplyConfig(BindBrokerOptions(options), *ParseProperties(text, "file"), ApplyMode::kStart)
                    .status()
                    .ok());
    Start(options);
  }
  void RestartWith(std::string_view text) {
    Crash();
    StartWith(text);
  }
  // Returns the remark.
  std::string Update(const char* text) {
    const Command reply = caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, text);
    EXPECT_EQ(reply.code, ResponseCode::kSuccess) << reply.remark;
    return reply.remark;
  }
  bool HasSetting(std::string_view line) {
    const Command reply = caller_->CallWithoutHeader(RequestCode::kGetBrokerConfig);
    return reply.JoinedBody().view().find(StrCat(line, "\n")) != std::string_view::npos;
  }
  proto::UnsavedConfig Unsaved() {
    return BodyOf<proto::UnsavedConfig>(caller_->CallWithoutHeader(RequestCode::kGetUnsavedConfig));
  }
};

TEST_F(ReadOnlyConfigTest, Update_OtherLinesAreEdited_SurvivesARestart) {
  StartWith("fileReservedTime=1\n");
  EXPECT_EQ(Update("fileReservedTime=2\nbrokerPermission=4\n"), "");
  EXPECT_EQ(Update("brokerRole=ASYNC_MASTER\n"), "");
  EXPECT_TRUE(Unsaved().settings.empty());
  RestartWith("deleteWhen=05\nfileReservedTime = 1\n");
  EXPECT_TRUE(HasSetting("fileReservedTime=2"));
  EXPECT_TRUE(HasSetting("brokerPermission=4"));
  EXPECT_TRUE(HasSetting("brokerRole=ASYNC_MASTER"));
}

TEST_F(ReadOnlyConfigTest, Update_SameKeyIsEdited_IsDiscardedPermanently) {
  StartWith("fileReservedTime=1\n");
  Update("fileReservedTime=2\n");
  RestartWith("fileReservedTime=3\n");
  EXPECT_TRUE(HasSetting("fileReservedTime=3"));
  RestartWith("fileReservedTime=1\n");
  EXPECT_TRUE(HasSetting("fileReservedTime=1"));
}

TEST_F(ReadOnlyConfigTest, Update_BackToTheConfiguredValue_EndsTheChange) {
  StartWith("fileReservedTime=1\n");
  Update("fileReservedTime=2\n");
  Update("fileReservedTime=1\n");
  RestartWith("fileReservedTime=1\n");
  EXPECT_TRUE(HasSetting("fileReservedTime=1"));
}

TEST_F(ReadOnlyConfigTest, Start_ChangesFileDeleted_UsesTheConfiguration) {
  StartWith("fileReservedTime=1\n");
  Update("fileReservedTime=2\n");
  Update("fileReservedTime=3\n");
  ASSERT_TRUE(broker_env_->files().Remove(kChanges).ok());
  RestartWith("fileReservedTime=1\n");
  EXPECT_TRUE(HasSetting("fileReservedTime=1"));
}

TEST_F(ReadOnlyConfigTest, Start_ChangesFileHasAStaticOption_IgnoresIt) {
  StartWith("\n");
  ASSERT_TRUE(WriteFileAtomically(broker_env_->files(), kChanges, "brokerName=other\n").ok());
  RestartWith("\n");
  EXPECT_TRUE(HasSetting("brokerName=b0"));
}

TEST_F(ReadOnlyConfigTest, Unsaved_FullDisk_AppliesAndListsOnlyValuesThatDiffer) {
  StartWith("deleteWhen=05\n");
  broker_host_.disk.SetQuota(0);
  const std::string remark = Update("fileReservedTime=2\ndeleteWhen=05\nbrokerName=b0\nno=1\n");
  broker_host_.disk.SetQuota(uint64_t{1} << 40);
  EXPECT_NE(remark.find("only until restart"), std::string::npos) << remark;
  const auto unsaved = Unsaved();
  EXPECT_EQ(unsaved.file, "/etc/broker.conf");
  ASSERT_EQ(unsaved.settings.size(), 1u) << unsaved.file_error;
  EXPECT_EQ(unsaved.settings[0].key, "fileReservedTime");
  EXPECT_EQ(unsaved.settings[0].value, "2");
  EXPECT_EQ(unsaved.settings[0].restart_value, "72");
}

}  // namespace
}  // namespace orbitmq::broker
