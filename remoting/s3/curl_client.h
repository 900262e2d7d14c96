// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <list>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/completion.h"
#include "common/base/mutex.h"
#include "common/env/env.h"
#include "remoting/s3/limits.h"

namespace orbitmq::net {

struct CurlRequest {
  // A request waits only for others of its own kind.
  enum Kind : uint8_t { kRead, kWrite, kCredentials, kKindCount };

  Kind kind = kRead;
  std::string method = "GET";
  std::string url{};
  std::vector<std::string> headers{};  // Each is "name:value".
  Bytes body{};
  size_t response_bytes_max = limits::kS3SmallResponseBytesMax;  // For a 2xx response.
  MonoTime deadline{};
  bool bypass_proxy = false;
};

struct CurlResponse {
  long status = 0;
  std::string content_range{};
  std::string body{};
  bool oversized = false;  // The body exceeded its limit, and is incomplete.
};

// Runs concurrent HTTP/1.1 requests on one thread, reuses connections, and follows no redirects.
// Threads: any. Completions run on the client's thread, or with kCancelled in the destructor.
class CurlClient final {
 public:
  struct Options {
    std::string ca_file;  // Empty = libcurl's default.
    std::chrono::seconds stall_timeout;
  };
  CurlClient(Env& env, Options options);
  ~CurlClient();

  // Any HTTP status is a success. Errors: kTimeout or kUnavailable before the request was sent, kUnknown
  // afterwards, and kPermissionDenied for an untrusted certificate.
  void Send(CurlRequest request, Completion<CurlResponse> done);

 private:
  struct Transfer;
  void Run();
  void Start(Transfer& transfer);

  Clock& clock_;
  const Options options_;
  void* const multi_;
  std::set<int> sockets_;  // Those of libcurl's connections. Used only on thread_.
  Mutex mutex_;
  std::list<std::unique_ptr<Transfer>> submitted_ ORBITMQ_GUARDED_BY(mutex_);
  bool stopping_ ORBITMQ_GUARDED_BY(mutex_) = false;
  const std::unique_ptr<Executor> thread_;
};

}  // namespace orbitmq::net
