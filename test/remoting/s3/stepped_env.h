// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "common/env/log_sinks.h"
#include "remoting/transport/real_env.h"

namespace orbitmq::net {

// The real Env, except that its wall clock moves only when it is stepped. libcurl cannot run in the
// simulator.
class SteppedEnv final : public Env, private Clock {
 public:
  void Step(Millis span) { now_ms_ += span.count(); }

  Clock& clock() override { return *this; }
  Random NewRandom(std::string_view use) override { return real_->NewRandom(use); }
  FileSystem& files() override { return real_->files(); }
  Network& network() override { return real_->network(); }
  std::unique_ptr<Executor> NewExecutor(ExecutorOptions options) override {
    return real_->NewExecutor(std::move(options));
  }
  Logger& log() override { return real_->log(); }
  const ProcessIdentity& identity() const override { return real_->identity(); }

 private:
  MonoTime Monotonic() const override { return real_->clock().Monotonic(); }
  WallTime Wall() const override { return WallTime(Millis(now_ms_.load())); }

  const std::unique_ptr<Env> real_ = NewRealEnv(NullLogger());
  std::atomic<int64_t> now_ms_{1'893'456'000'000};  // 2030-01-01T00:00:00Z
};

}  // namespace orbitmq::net
