// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "common/base/strings.h"
#include "common/env/env.h"

namespace orbitmq::broker {

// The executors owned by the broker. docs/internals/threading/executors.md lists what runs on each.
struct BrokerExecutors {
  static constexpr size_t kReadCount = 3;

  BrokerExecutors(Env& env, int32_t io_count) {
    for (int32_t i = 0; i < std::max(1, io_count); ++i) {
      io.push_back(env.NewExecutor({StrCat("bk-io", i), ExecutorKind::kIo}));
    }
    for (size_t i = 0; i < kReadCount; ++i) {
      read.push_back(env.NewExecutor({StrCat("bk-read", i), ExecutorKind::kMayBlock}));
    }
    housekeeping = env.NewExecutor({"bk-house", ExecutorKind::kCpu});
    disk = env.NewExecutor({"bk-disk", ExecutorKind::kMayBlock, Urgency::kBackground});
    admin = env.NewExecutor({"bk-admin", ExecutorKind::kMayBlock});
    dedup = env.NewExecutor({"bk-dedup", ExecutorKind::kMayBlock});
  }

  std::vector<std::unique_ptr<Executor>> io;
  std::vector<std::unique_ptr<Executor>> read;
  std::unique_ptr<Executor> housekeeping;
  std::unique_ptr<Executor> disk;
  std::unique_ptr<Executor> admin;
  std::unique_ptr<Executor> dedup;
};

inline std::vector<Executor*> PointersTo(const std::vector<std::unique_ptr<Executor>>& executors) {
  std::vector<Executor*> pointers;
  for (const auto& executor : executors) pointers.push_back(executor.get());
  return pointers;
}

}  // namespace orbitmq::broker
