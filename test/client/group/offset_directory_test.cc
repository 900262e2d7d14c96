// SPDX-License-Identifier: Apache-2.0
// The default offset files of broadcasting consumers, in a temporary home directory.
#include <cstdlib>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "client/group/offset_directory.h"
#include "client/group/offset_file.h"
#include "common/env/platform.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/transport/real_env.h"
#include "test/common/temp_directory.h"

namespace orbitmq::client {
namespace {

class OffsetDirectoryTest : public testing::Test {
 protected:
  using Table = std::map<MessageQueue, int64_t>;
  using FilePtr = std::shared_ptr<OffsetFile>;

  OffsetDirectoryTest() {
    if (const char* home = std::getenv("HOME")) old_home_ = home;
    setenv("HOME", home_.path().c_str(), 1);
    client_.namesrv_addr = "127.0.0.1:2";
    client_.log = [this](ClientLogLevel, std::string_view line) { log_ += line; };
  }
  ~OffsetDirectoryTest() override {
    if (old_home_) {
      setenv("HOME", old_home_->c_str(), 1);
    } else {
      unsetenv("HOME");
    }
  }

  std::string Directory(std::string_view program = ExecutableName(), std::string_view group = "G") {
    return MakeOffsetDirectory(env_->files(), {client_, group, program}).value();
  }
  Result<FilePtr> Open() { return OffsetFile::OpenDefault(runtime_, client_, "G"); }
  void Write(const std::string& path, const Table& offsets) {
    ASSERT_TRUE(
        WriteFileAtomically(env_->files(), path, proto::EncodeBody(proto::ResetOffsetBody{offsets})).ok());
  }
  // Leaves the file of a consumer that stopped `hours` ago.
  void Stopped(int number, const Table& offsets, int hours) {
    const std::string path = NumberedOffsetFile(Directory(), number);
    Write(path, offsets);
    std::filesystem::last_write_time(path,
                                     std::filesystem::last_write_time(path) - std::chrono::hours(hours));
  }
  bool Logged(std::string_view text) const { return log_.find(text) != std::string::npos; }

  const MessageQueue first_{"T", "b", 0};
  const MessageQueue second_{"T", "b", 1};
  const TempDirectory home_;
  std::optional<std::string> old_home_;
  ClientOptions client_;
  std::string log_;
  const std::unique_ptr<Env> env_ = net::NewRealEnv(NullLogger());
  const std::unique_ptr<Executor> loop_ = env_->NewExecutor({"loop", ExecutorKind::kIo});
  ClientRuntime runtime_{*env_, *loop_};
};

TEST_F(OffsetDirectoryTest, OtherProgramGroupClusterOrInstance_HasItsOwnDirectory) {
  std::set<std::string> paths{Directory("shop"), Directory("billing"), Directory("shop", "H")};
  client_.namesrv_addr = "127.0.0.1:3";
  paths.insert(Directory("shop"));
  client_.instance_name = "left";
  paths.insert(Directory("shop"));
  client_.unit_name = "../../../../right";
  paths.insert(Directory("shop"));
  EXPECT_EQ(paths.size(), 6u);
  for (const std::string& path : paths)
    EXPECT_EQ(DirectoryOf(DirectoryOf(DirectoryOf(path))), home_.path() + "/.rocketmq_offsets/orbitmq");
}

TEST_F(OffsetDirectoryTest, NameServerAdded_KeepsTheOffsets) {
  Stopped(1, {{first_, 7}}, 0);
  client_.namesrv_addr = "127.0.0.1:1;127.0.0.1:2";
  EXPECT_EQ(Open().value()->offsets(), (Table{{first_, 7}}));
}

TEST_F(OffsetDirectoryTest, NameServersReplaced_StartsAfreshWithAWarning) {
  Stopped(1, {{first_, 7}}, 0);
  client_.namesrv_addr = "127.0.0.1:1";
  EXPECT_EQ(Open().value()->offsets(), Table());
  EXPECT_TRUE(Logged("stored offsets only for other"));
}

TEST_F(OffsetDirectoryTest, SecondInstance_DoesNotInheritTheOffsetsOfARunningOne) {
  Stopped(1, {{first_, 7}}, 0);
  const FilePtr running = Open().value();
  EXPECT_EQ(Open().value()->offsets(), Table());
}

TEST_F(OffsetDirectoryTest, TwoStoppedInstances_RestartInAnyOrder_NeitherSkips) {
  const MessageQueue added{"T", "b", 2};
  Stopped(1, {{first_, 10}, {second_, 40}}, 2);
  Stopped(2, {{first_, 20}, {second_, 30}, {added, 5}}, 1);
  const FilePtr earlier = Open().value();
  const FilePtr later = Open().value();
  EXPECT_EQ(earlier->offsets(), (Table{{first_, 10}, {second_, 30}, {added, 0}}));
  EXPECT_EQ(later->offsets(), earlier->offsets());
}

TEST_F(OffsetDirectoryTest, InstanceGoneForDays_IsIgnoredButKeepsItsOffsets) {
  Stopped(1, {{first_, 10}}, 48);
  Stopped(2, {{first_, 20}}, 0);
  const FilePtr restarted = Open().value();
  EXPECT_EQ(restarted->offsets(), (Table{{first_, 20}}));
  EXPECT_TRUE(Logged("ignoring the old offsets"));
  EXPECT_EQ(Open().value()->offsets(), (Table{{first_, 10}}));
}

TEST_F(OffsetDirectoryTest, InstancesThatStartTogether_AllFindAFile) {
  client_.log = {};
  std::vector<FilePtr> files(4);
  for (int number = 1; number <= 4; ++number) Stopped(number, {{first_, 7}}, 0);
  std::vector<std::thread> threads;
  threads.reserve(files.size());
  for (FilePtr& file : files) threads.emplace_back([this, &file] { file = Open().value(); });
  for (std::thread& thread : threads) thread.join();
  for (const FilePtr& file : files) EXPECT_EQ(file->offsets(), (Table{{first_, 7}}));
}

TEST_F(OffsetDirectoryTest, ImportedOffsets_ApplyToEachNewInstance) {
  Write(Directory() + "/initial.json", {{first_, 7}});
  const FilePtr running = Open().value();
  EXPECT_EQ(running->offsets(), (Table{{first_, 7}}));
  EXPECT_EQ(Open().value()->offsets(), running->offsets());
}

TEST_F(OffsetDirectoryTest, UnusableHome_FailsTheStart) {
  Write(home_.path() + "/file", {});
  setenv("HOME", (home_.path() + "/file").c_str(), 1);
  EXPECT_TRUE(Open().status().text().starts_with("cannot store offsets in the home directory"));
}

TEST_F(OffsetDirectoryTest, StoredOffsetsThatCannotBeWritten_FailTheStart) {
  Stopped(1, {{first_, 7}}, 0);
  std::filesystem::create_directory(NumberedOffsetFile(Directory(), 1) + ".tmp");
  EXPECT_FALSE(Open().ok());
}

}  // namespace
}  // namespace orbitmq::client
