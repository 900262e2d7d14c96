// SPDX-License-Identifier: Apache-2.0
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "common/env/real_file_system.h"
#include "common/process/cpu_quota.h"
#include "test/common/temp_directory.h"

namespace orbitmq::process {
namespace {

// `groups` maps paths under /sys/fs/cgroup to their contents.
std::optional<int32_t> QuotaWith(const std::string& memberships,
                                 const std::map<std::string, std::string>& groups) {
  const TempDirectory root;
  const auto files = NewRealFileSystem();
  const auto write = [&files](const std::string& path, const std::string& text) {
    EXPECT_TRUE(files->CreateDirectories(path.substr(0, path.rfind('/'))).ok());
    const std::string_view pieces[] = {text, "\n"};
    EXPECT_TRUE(files->Open(path, OpenMode::kCreate).value()->WriteAt(0, pieces).ok());
  };
  write(root / "proc/self/cgroup", memberships);
  for (const auto& [name, text] : groups) write(root / ("sys/fs/cgroup/" + name), text);
  return CgroupCpuLimit(*files, root.path());
}

TEST(CpuQuota, Version2_InAContainer_IsRoundedUp) {
  EXPECT_EQ(QuotaWith("0::/", {{"cpu.max", "200000 100000"}}), 2);
  EXPECT_EQ(QuotaWith("0::/", {{"cpu.max", "250000 100000"}}), 3);
  EXPECT_EQ(QuotaWith("0::/", {{"cpu.max", "1000 100000"}}), 1);
}

TEST(CpuQuota, Version2_NestedGroups_LowestQuotaApplies) {
  EXPECT_EQ(QuotaWith("0::/a/b:c/d", {{"a/cpu.max", "800 100"},
                                      {"a/b:c/cpu.max", "300 100"},
                                      {"a/b:c/d/cpu.max", "max 100"},
                                      {"a/other/cpu.max", "100 100"}}),
            3);
}

TEST(CpuQuota, Version1_OnTheHostOrInAContainer_IsFound) {
  const std::string memberships = "4:cpuset:/other\n3:cpu,cpuacct:/docker/1\n0::/";
  for (const std::string group : {"cpu/docker/1/", "cpu/"}) {
    EXPECT_EQ(QuotaWith(memberships, {{group + "cpu.cfs_quota_us", "400000"},
                                      {group + "cpu.cfs_period_us", "100000"},
                                      {"cpu/other/cpu.cfs_quota_us", "1"},
                                      {"cpu/other/cpu.cfs_period_us", "1"}}),
              4);
  }
}

TEST(CpuQuota, Files_UnlimitedMissingOrMalformed_MeanNoQuota) {
  for (const char* text : {"max 100000", "", "100000", "100000 0", "a b"}) {
    EXPECT_EQ(QuotaWith("0::/", {{"cpu.max", text}}), std::nullopt) << text;
  }
  EXPECT_EQ(QuotaWith("1:cpu:/", {{"cpu/cpu.cfs_quota_us", "-1"}, {"cpu/cpu.cfs_period_us", "100"}}),
            std::nullopt);
  EXPECT_EQ(QuotaWith("nonsense", {}), std::nullopt);
}

}  // namespace
}  // namespace orbitmq::process
