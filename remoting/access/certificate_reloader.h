// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <vector>

#include "common/env/env.h"
#include "remoting/transport/tls.h"

namespace orbitmq::net {

// Reloads TLS contexts within a few seconds of a change to their files, and logs the result.
//
// Threads: any. Destroy it after `disk` has stopped.
class CertificateReloader final {
 public:
  static constexpr Duration kInterval = std::chrono::seconds(2);
  using OnReload = UniqueFunction<void(const Status& outcome)>;

  CertificateReloader(Env& env, Executor& disk) : env_(env), disk_(disk) {}
  // Watches `context` until it is destroyed. Does nothing if it is null or has no files. `on_reload` may be
  // empty, and otherwise receives the outcome of each reload on `disk`.
  void Watch(const std::shared_ptr<TlsContext>& context, OnReload on_reload = {});
  static void LogReload(Logger& log, const Status& outcome);

 private:
  struct Watched {
    std::weak_ptr<TlsContext> context;
    OnReload on_reload;
  };

  void ReloadChanged();

  Env& env_;
  Executor& disk_;
  std::vector<Watched> watched_;  // Owned by `disk_`, like the timer.
  Timer timer_;
};

}  // namespace orbitmq::net
