// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "tools/console/api/api_call.h"
#include "tools/console/http/web_server.h"
#include "tools/console/http/worker_pool.h"
#include "tools/console/state/logins.h"

namespace orbitmq::tools::console {

// Serves /api/v1: checks a request, finds its route, and runs the handler on a worker thread.
// Threads: Handle on the web server's thread, and Stop on any other.
class ApiServer final {
 public:
  struct Options {
    bool read_only = false;
    bool tls = false;
    // Browsers send a cookie to all ports of a host, so its name must differ between consoles.
    std::string cookie_name{};
  };
  ApiServer(Env& env, Logins& logins, const std::atomic<bool>& stopping, Options options);

  void Handle(WebRequest request, Responder respond);
  // Waits for the running handlers. Set `stopping` first.
  void Stop();

 private:
  void HandleSession(const WebRequest& request, Responder respond);
  // Returns a responder that also ends the login, or null if `peer` has too many.
  Responder BeginLogin(const std::string& peer, Responder& respond);
  WebResponse SessionResponse(const std::string& token);
  void Dispatch(const Route& route, std::shared_ptr<Workspace> workspace, Parameters parameters,
                Responder respond);
  WebResponse StartJob(const Route& route, std::shared_ptr<Workspace> workspace, Parameters parameters);
  // Calls `respond` with the result of `work`, or with an error if the workers are overloaded.
  void OnWorker(UniqueFunction<WebResponse()> work, Responder respond);
  std::string TokenOf(const WebRequest& request) const;
  std::string Cookie(const std::string& token) const;

  Logins& logins_;
  const std::atomic<bool>& stopping_;
  const Options options_;
  const std::vector<Route> routes_;
  Mutex mutex_;
  std::multiset<std::string> pending_logins_ ORBITMQ_GUARDED_BY(mutex_);  // Their addresses.
  std::map<std::string, std::shared_ptr<Report>> exclusive_jobs_;  // By path. Owned by the HTTP thread.
  WorkerPool request_workers_;
  WorkerPool job_workers_;
};

}  // namespace orbitmq::tools::console
