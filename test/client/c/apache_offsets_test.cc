// SPDX-License-Identifier: Apache-2.0
#include <string>

#include <gtest/gtest.h>

#include "client/c/apache_offsets.h"
#include "common/env/real_file_system.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "test/common/temp_directory.h"

namespace orbitmq::client::c {
namespace {

class ApacheOffsetsTest : public ::testing::Test {
 protected:
  static std::string Archive() {
    return "22 serialization::archive 12 0 0 2 0 0 0 "
           R"(42 {"brokerName":"b","queueId":0,"topic":"T"} 5000000000 )"
           R"(42 {"brokerName":"b","queueId":1,"topic":"T"} 7)";
  }

  Status Import(const std::string& archive) {
    EXPECT_TRUE(WriteFileAtomically(*files_, directory_.path() + "/offsets.Json", archive).ok());
    return ImportOffsets(*files_, {.from = directory_.path(), .to = own_.path()});
  }

  std::map<MessageQueue, int64_t> Imported() {
    return proto::DecodeBody<proto::ResetOffsetBody>(ReadWholeFile(*files_, target_, 1000).value())
        .value()
        .offset_table;
  }

  const TempDirectory directory_;
  const TempDirectory own_;
  const std::unique_ptr<FileSystem> files_ = NewRealFileSystem();
  const std::string target_ = own_.path() + "/initial.json";
};

TEST_F(ApacheOffsetsTest, Import_TwoQueues_KeepsTheirOffsets) {
  ASSERT_TRUE(Import(Archive() + "\n").ok());
  EXPECT_EQ(Imported(),
            (std::map<MessageQueue, int64_t>{{{"T", "b", 0}, 5'000'000'000}, {{"T", "b", 1}, 7}}));
}

TEST_F(ApacheOffsetsTest, Import_Again_KeepsTheFirstCopyUntilTheSourceIsDeleted) {
  ASSERT_TRUE(Import("22 serialization::archive 12 0 0 0 0\n").ok());
  ASSERT_TRUE(Import(Archive()).ok());
  EXPECT_TRUE(Imported().empty());
  ASSERT_TRUE(files_->Remove(directory_.path() + "/offsets.Json").ok());
  ASSERT_TRUE(ImportOffsets(*files_, {.from = directory_.path(), .to = own_.path()}).ok());
  EXPECT_FALSE(files_->Exists(target_));
}

TEST_F(ApacheOffsetsTest, Import_NumberedFilesExist_PrefersTheirLowestOffsets) {
  const MessageQueue first{"T", "b", 0};
  const MessageQueue second{"T", "b", 1};
  const auto write = [&](const char* name, const std::map<MessageQueue, int64_t>& offsets) {
    return WriteFileAtomically(*files_, directory_.path() + name,
                               proto::EncodeBody(proto::ResetOffsetBody{offsets}));
  };
  ASSERT_TRUE(write("/offsets-2.json", {{first, 10}, {second, 40}}).ok());
  ASSERT_TRUE(write("/offsets-3.json.bak", {{first, 20}, {second, 30}}).ok());
  ASSERT_TRUE(Import(Archive()).ok());
  EXPECT_EQ(Imported(), (std::map<MessageQueue, int64_t>{{first, 10}, {second, 30}}));
}

TEST_F(ApacheOffsetsTest, Import_Corrupt_FailsAndWritesNothing) {
  for (size_t size = 0; size < Archive().size(); ++size)
    EXPECT_EQ(Import(Archive().substr(0, size)).code(), StatusCode::kCorrupt) << size;
  for (const std::string tail : {"9223372036854775807 0 0 0", "1 0 0 0 -1 {} 7", "1 0 0 0 1 x 7", "0 0 7"})
    EXPECT_EQ(Import("22 serialization::archive 12 0 0 " + tail).code(), StatusCode::kCorrupt) << tail;
  EXPECT_FALSE(files_->Exists(target_));
}

}  // namespace
}  // namespace orbitmq::client::c
