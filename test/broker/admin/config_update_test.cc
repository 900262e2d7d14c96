// SPDX-License-Identifier: Apache-2.0
// How UPDATE_BROKER_CONFIG updates the broker's configuration file (decision 0026).
#include <algorithm>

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

// A system service can typically read /etc but not write to it. The update takes effect, and the remark warns
// that it is temporary.
TEST_F(ConfigUpdateTest, Update_ReadOnlyConfigFile_AppliesUntilRestart) {
  BrokerOptions options = Options();
  options.config_file = "/etc/broker.conf";
  const std::string before = "autoCreateTopicEnable=true\n";
  {
    sim::SimEnv writer(scheduler_, network_, broker_host_, log_);
    ASSERT_TRUE(writer.files().CreateDirectories("/etc").ok());
    ASSERT_TRUE(WriteFileAtomically(writer.files(), options.config_file, before).ok());
  }
  Start(options);
  broker_host_.disk.DenyCreate("/etc/");
  const Command reply =
      caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, "autoCreateTopicEnable=false\n");
  EXPECT_EQ(reply.code, ResponseCode::kSuccess);
  EXPECT_NE(reply.remark.find("only until restart"), std::string::npos) << reply.remark;
  EXPECT_NE(reply.remark.find("/etc/broker.conf"), std::string::npos) << reply.remark;
  EXPECT_EQ(*ReadWholeFile(broker_env_->files(), options.config_file, 10000), before);
  EXPECT_EQ(Send({.topic = "New"}).code, ResponseCode::kTopicNotExist);
  // The same applies to a role change.
  const Command role =
      caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, "brokerRole=SYNC_MASTER\n");
  EXPECT_EQ(role.code, ResponseCode::kSuccess);
  EXPECT_NE(role.remark.find("only until restart"), std::string::npos) << role.remark;
}

TEST_F(ConfigUpdateTest, UnsavedConfig_ReadOnlyConfigFile_ListsOnlyValuesThatDiffer) {
  BrokerOptions options = Options();
  options.config_file = "/etc/broker.conf";
  {
    sim::SimEnv writer(scheduler_, network_, broker_host_, log_);
    ASSERT_TRUE(writer.files().CreateDirectories("/etc").ok());
    ASSERT_TRUE(WriteFileAtomically(writer.files(), options.config_file, "fileReservedTime=1\n").ok());
  }
  Start(options);
  broker_host_.disk.DenyCreate("/etc/");
  const Command reply = caller_->CallWithoutHeader(
      RequestCode::kUpdateBrokerConfig, "brokerRole=SYNC_MASTER\nfileReservedTime=1\nbrokerName=b0\nno=1\n");
  ASSERT_EQ(reply.code, ResponseCode::kSuccess) << reply.remark;
  const auto unsaved =
      BodyOf<proto::UnsavedConfig>(caller_->CallWithoutHeader(RequestCode::kGetUnsavedConfig));
  EXPECT_EQ(unsaved.file, options.config_file);
  ASSERT_EQ(unsaved.settings.size(), 1u) << unsaved.file_error;
  EXPECT_EQ(unsaved.settings[0].key, "brokerRole");
  EXPECT_EQ(unsaved.settings[0].value, "SYNC_MASTER");
  EXPECT_EQ(unsaved.settings[0].restart_value, "ASYNC_MASTER");
}

}  // namespace
}  // namespace orbitmq::broker
