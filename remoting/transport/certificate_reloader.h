// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <vector>

#include "common/env/env.h"
#include "remoting/transport/tls.h"

namespace orbitmq::net {

// Reloads a server's TLS contexts within a few seconds of a change to their files, and logs the result.
//
// Threads: any. Destroy it after `disk` has stopped.
class CertificateReloader final {
 public:
  static constexpr Duration kInterval = std::chrono::seconds(2);

  CertificateReloader(Env& env, Executor& disk) : env_(env), disk_(disk) {}
  // Does nothing if `context` is null or has no files.
  void Watch(std::shared_ptr<TlsContext> context);

 private:
  void ReloadChanged();

  Env& env_;
  Executor& disk_;
  std::vector<std::shared_ptr<TlsContext>> contexts_;  // Owned by `disk_`, like the timer.
  Timer timer_;
};

}  // namespace orbitmq::net
