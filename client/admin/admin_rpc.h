// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "client/runtime/blocking_wait.h"
#include "common/base/endpoint.h"
#include "common/env/env.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/nameserver_list.h"

namespace orbitmq::client {

// Adds the server's address to an error, unless the error already begins with it.
Status AtServer(const Endpoint& server, const Status& error);

namespace admin_internal {
// Deduces the stub class and the Completion's value type from a stub method.
template <class Method>
struct MethodShape;
template <class StubType, class... Parameters>
struct MethodShape<void (StubType::*)(Parameters...)> {
  template <class T>
  static T Delivered(const Completion<T>*);
  using Stub = StubType;
  using Last = std::tuple_element_t<sizeof...(Parameters) - 1, std::tuple<Parameters...>>;
  using Value = decltype(Delivered(static_cast<const Last*>(nullptr)));
};
}  // namespace admin_internal

// Calls the methods of the stubs in remoting/stubs on one server, or on many concurrently, and waits for the
// results. The SDK's AdminClient and the tools provide the connections.
// Threads: any but the loop, and only one once the timeout is changed or unreachable servers are cached.
class AdminRpc {
 public:
  virtual ~AdminRpc() = default;
  AdminRpc(const AdminRpc&) = delete;
  AdminRpc& operator=(const AdminRpc&) = delete;

  template <class Method>
  using ValueOf = typename admin_internal::MethodShape<Method>::Value;

  // Sets the timeout for subsequent calls. Commands that fetch a lot of data may need a longer one.
  void set_timeout(Duration timeout) { timeout_ = timeout; }
  Duration timeout() const { return timeout_; }

  // Calls stub.method(to, args..., timeout, completion) and waits for the result. An error includes the
  // server's address.
  template <class Method, class... Args>
  Result<ValueOf<Method>> Call(Method method, const Endpoint& to, const Args&... args) {
    if (const auto unreachable = unreachable_.find(to); unreachable != unreachable_.end())
      return unreachable->second;
    BlockingWait<ValueOf<Method>> wait;
    Start(method, to, wait.done(), args...);
    auto result = WithServer(to, wait.Wait());
    RecordIfUnreachable(to, result.status());
    return result;
  }
  // Sends the same call to many servers, at most kConcurrentCallsMax at a time. The results are in the order
  // of `to`.
  template <class Method, class... Args>
  std::vector<Result<ValueOf<Method>>> CallAll(Method method, const std::vector<Endpoint>& to,
                                               const Args&... args) {
    auto results = Gather<ValueOf<Method>>(
        to.size(), [&](size_t i) { return to[i]; },
        [&](size_t i, auto& wait) { Start(method, to[i], wait.done(), args...); });
    for (size_t i = 0; i < to.size(); ++i) RecordIfUnreachable(to[i], results[i].status());
    return results;
  }
  // Like CallAll, but also records when each request was sent and its response received. Useful for responses
  // that contain a timestamp.
  template <class T>
  struct Timed {
    Result<T> response;
    int64_t sent_ms;  // Epoch milliseconds.
    int64_t received_ms;
  };
  template <class Method, class... Args>
  std::vector<Timed<ValueOf<Method>>> CallAllTimed(Method method, const std::vector<Endpoint>& to,
                                                   const Args&... args) {
    using Value = ValueOf<Method>;
    const Clock& clock = env_.clock();
    std::vector<std::pair<int64_t, int64_t>> times(to.size());
    std::vector<Result<Value>> responses = Gather<Value>(
        to.size(), [&](size_t i) { return to[i]; },
        [&](size_t i, auto& wait) {
          times[i].first = clock.WallMillis();
          Completion<Value> record_time = [&received = times[i].second, &clock,
                                           done = wait.done()](Result<Value> response) mutable {
            received = clock.WallMillis();
            done(std::move(response));
          };
          Start(method, to[i], std::move(record_time), args...);
        });
    std::vector<Timed<Value>> timed;
    for (size_t i = 0; i < to.size(); ++i) {
      timed.push_back({std::move(responses[i]), times[i].first, times[i].second});
    }
    return timed;
  }
  // Like CallAll, with a different argument for each call.
  template <class Method, class Arg>
  std::vector<Result<ValueOf<Method>>> CallEach(Method method,
                                                const std::vector<std::pair<Endpoint, Arg>>& calls) {
    return Gather<ValueOf<Method>>(
        calls.size(), [&](size_t i) { return calls[i].first; },
        [&](size_t i, auto& wait) { Start(method, calls[i].first, wait.done(), calls[i].second); });
  }

  // Limits the wait for each unreachable server to one timeout, for commands that send many requests to many
  // servers. Subsequent calls to that server fail immediately with the same error. Failures of CallEach are
  // not recorded, because its servers may only be relaying to an unresponsive client. Clears any earlier
  // records.
  void CacheUnreachableServers() {
    cache_failures_ = true;
    unreachable_.clear();
  }
  void StopCachingUnreachableServers() {
    cache_failures_ = false;
    unreachable_.clear();
  }
  void ClearUnreachable() { unreachable_.clear(); }
  bool unreachable(const Endpoint& server) const { return unreachable_.contains(server); }

  // Returns true for a connection failure or a timeout.
  static bool Unreachable(const Status& status);
  // Sleeps for `span`. Used for --watch and polling.
  void Pause(Duration span);

  Env& env() { return env_; }
  virtual net::RpcClient& rpc() = 0;

 protected:
  static constexpr size_t kConcurrentCallsMax = 64;

  // The endpoints of a list that the loop owns. Only the first call waits for DNS, at most for timeout().
  std::vector<Endpoint> AwaitNameservers(net::NameserverList& list);

  AdminRpc(Env& env, Duration timeout) : env_(env), timeout_(timeout) {}
  virtual Executor& loop() = 0;  // The loop of rpc().

 private:
  void RecordIfUnreachable(const Endpoint& server, const Status& status) {
    if (cache_failures_ && Unreachable(status)) unreachable_.emplace(server, status);
  }
  template <class Method, class... Args>
  void Start(Method method, const Endpoint& to, Completion<ValueOf<Method>> done, const Args&... args) {
    typename admin_internal::MethodShape<Method>::Stub stub(rpc());
    (stub.*method)(to, args..., timeout_, std::move(done));
  }
  template <class T, class Server, class StartOne>
  std::vector<Result<T>> Gather(size_t count, Server server, StartOne start) {
    std::vector<Result<T>> results;
    for (size_t first = 0; first < count; first += kConcurrentCallsMax) {
      std::vector<BlockingWait<T>> waits(std::min(kConcurrentCallsMax, count - first));
      for (size_t i = 0; i < waits.size(); ++i) {
        if (!unreachable(server(first + i))) start(first + i, waits[i]);
      }
      for (size_t i = 0; i < waits.size(); ++i) {
        const auto unreachable = unreachable_.find(server(first + i));
        results.push_back(unreachable != unreachable_.end() ? unreachable->second
                                                            : WithServer(server(first + i), waits[i].Wait()));
      }
    }
    return results;
  }
  template <class T>
  static Result<T> WithServer(const Endpoint& server, Result<T> result) {
    if (result.ok()) return result;
    return AtServer(server, result.status());
  }

  Env& env_;
  Duration timeout_;
  bool cache_failures_ = false;
  std::map<Endpoint, Status> unreachable_;  // Unreachable servers and their errors.
};

}  // namespace orbitmq::client
