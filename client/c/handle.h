// SPDX-License-Identifier: Apache-2.0
// The state and the operations that the producer and consumer handles of librocketmq have in common.
#pragma once

#include <chrono>
#include <initializer_list>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "client/c/boundary.h"
#include "client/c/client_settings.h"
#include "client/c/python_exit.h"
#include "common/base/mutex.h"
#include "orbitmq/version.h"

namespace orbitmq::client::c {

// Marks this thread as running application code for which a shutdown of `handle` would wait.
class HandleCallbackScope final {
 public:
  explicit HandleCallbackScope(const void* handle)
      : handle_(handle), outer_(std::exchange(innermost_, this)) {}
  ~HandleCallbackScope() { innermost_ = outer_; }
  HandleCallbackScope(const HandleCallbackScope&) = delete;
  HandleCallbackScope& operator=(const HandleCallbackScope&) = delete;

  static bool Inside(const void* handle) {
    for (const auto* scope = innermost_; scope != nullptr; scope = scope->outer_) {
      if (scope->handle_ == handle) return true;
    }
    return false;
  }

 private:
  static inline thread_local const HandleCallbackScope* innermost_ = nullptr;
  const void* const handle_;
  const HandleCallbackScope* const outer_;
};

// Changes the settings of a running client. Rejects a change that rocketmq-client-cpp would apply
// immediately, and without which the client would use the wrong group, user or message model.
template <class Settings, class Fn>
Status ChangeUnlessFixed(Settings& settings, Fn change) {
  Settings changed = settings;
  if (Status valid = change(changed); !valid.ok()) return valid;
  bool fixed = changed.group != settings.group;
  if constexpr (requires { settings.credentials; }) fixed |= changed.credentials != settings.credentials;
  if constexpr (requires { settings.model; }) fixed |= changed.model != settings.model;
  if (!fixed) return change(settings);  // Not a move, which would invalidate the result of Group().
  return {StatusCode::kFailedPrecondition, "the client is running; set this option before starting it"};
}

// Collects options until it is started, and then owns a `Client` of the SDK until it is shut down. `Self` is
// the type that C code points to, and `Options` are those of the `Client`.
//
// Threads: thread-safe. Calls that are in progress share ownership of the client, so a shutdown can overlap
// them.
template <class Self, class Client, class Options>
struct Handle {
  // Held while the client starts, so that a callback that arrives early and uses the handle waits until then.
  Mutex mutex;
  ClientSettings settings ORBITMQ_GUARDED_BY(mutex);
  Options options ORBITMQ_GUARDED_BY(mutex);
  std::shared_ptr<Client> client ORBITMQ_GUARDED_BY(mutex);  // Null unless running.
  // Clients whose shutdown has begun, and whose callbacks may still run.
  std::vector<std::shared_ptr<Client>> stopping ORBITMQ_GUARDED_BY(mutex);
  std::string name_space ORBITMQ_GUARDED_BY(mutex);  // That of `client`.
  // A C application's reference. The client's callbacks hold copies, so they may destroy the handle.
  std::shared_ptr<Self> self;

  static Self* Create(const char* group) {
    const auto handle = std::make_shared<Self>();
    const MutexLock lock(handle->mutex);
    handle->settings.group = group;
    handle->self = handle;
    return handle.get();
  }

  const char* Group() {
    const MutexLock lock(mutex);
    return settings.group.c_str();
  }

  Result<std::shared_ptr<Client>> Running() {
    const MutexLock lock(mutex);
    if (client) return client;
    return Status(StatusCode::kFailedPrecondition, "the client is not running; start it first");
  }

  // See CheckUnambiguous. Accepts any topic unless the client is running.
  Status CheckTopic(const std::string& topic) {
    const MutexLock lock(mutex);
    return client ? CheckUnambiguous(name_space, topic) : Status();
  }

  // Unless the client is running, calls `start(Options)`, which returns a Result<shared_ptr<Client>>.
  template <class Fn>
  Status Start(Fn start) {
    const MutexLock lock(mutex);
    if (client) return {};
    auto resolved = settings.Resolve();
    if (!resolved.ok()) return resolved.status();
    name_space = resolved->name_space;
    if (Status valid = CheckUnambiguous(name_space, settings.group); !valid.ok()) return valid;
    if constexpr (requires(Options all) { all.subscriptions; }) {
      for (const auto& subscription : options.subscriptions) {
        if (Status valid = CheckUnambiguous(name_space, subscription.topic); !valid.ok()) return valid;
      }
    }
    Options complete = options;
    complete.client = *std::move(resolved);
    complete.group = settings.group;
    auto started = start(std::move(complete));
    if (started.ok()) client = *std::move(started);
    return started.status();
  }

  // Calls `stop(Client&)`, which returns a Status, for the running client, and leaves the handle ready for
  // another start. Outside the handle's callbacks, also calls it to wait for every unfinished shutdown.
  template <class Fn>
  Status Stop(Fn stop) {
    const bool outside = !HandleCallbackScope::Inside(static_cast<Self*>(this));
    std::vector<std::shared_ptr<Client>> targets;
    {
      const MutexLock lock(mutex);
      if (client) targets.push_back(client);
      if (outside) targets.insert(targets.end(), stopping.begin(), stopping.end());
      if (client) stopping.push_back(std::move(client));
    }
    Status result;
    for (const auto& target : targets) {
      if (Status stopped = stop(*target); result.ok()) result = stopped;
      const MutexLock lock(mutex);
      if (outside) std::erase(stopping, target);
    }
    return result;
  }

  // Releases all clients, whose callbacks may own the handle.
  void DropClients() {
    std::vector<std::shared_ptr<Client>> dropped;  // Destroyed outside the lock.
    const MutexLock lock(mutex);
    dropped.swap(stopping);
    dropped.push_back(std::move(client));
  }

  // Calls `change(ClientSettings&)` or `change(Options&)`, which returns a Status. A running client keeps its
  // settings until the next start.
  template <class Fn>
  Status Configure(Fn change) {
    const MutexLock lock(mutex);
    if constexpr (std::is_invocable_v<Fn, ClientSettings&>) {
      return client ? ChangeUnlessFixed(settings, change) : change(settings);
    } else {
      return client ? ChangeUnlessFixed(options, change) : change(options);
    }
  }
};

// Shuts down a producer or push consumer of the SDK. Waits for its callbacks, because C programs then free
// what the callbacks use, unless `wait` is false or they may be blocked forever (client/c/python_exit.h).
template <class Client>
Status StopClient(Client& client, bool wait = true) {
  const Status status = client.Shutdown(wait && !PythonIsExiting() ? std::chrono::hours(24) : Millis(0));
  // These codes mean that the call did not wait, or that the client belongs to the parent process.
  const bool stopped =
      status.code() == StatusCode::kTimeout || status.code() == StatusCode::kFailedPrecondition;
  return stopped ? Status() : status;
}

// Implements a setter: checks the arguments, then calls `change` through Handle::Configure.
template <class Self, class Fn>
int SetOption(const char* function, Self* handle, std::initializer_list<Required> arguments, Fn change) {
  if (!AllPresent(function, {{Self::kName, handle}})) return NULL_POINTER;
  return Call({function}, arguments, [&] { return handle->Configure(change); });
}

// Implements a setter for one of the strings of ClientSettings.
template <class Self>
int SetText(const char* function, Self* handle, std::string ClientSettings::*field, const char* text) {
  return SetOption(function, handle, {{"the value", text}}, [&](ClientSettings& settings) {
    settings.*field = text;
    return Status();
  });
}

}  // namespace orbitmq::client::c

// Defines the functions that exist for every `Kind` of client. The handle type needs the members `kName` and
// `Shutdown()`.
#define ORBITMQ_DEFINE_CLIENT_FUNCTIONS(Kind)                                                              \
  int Shutdown##Kind(C##Kind* handle) {                                                                    \
    return Call({__func__}, {{C##Kind::kName, handle}}, [&] { return handle->Shutdown(); });               \
  }                                                                                                        \
  int Destroy##Kind(C##Kind* handle) {                                                                     \
    return Call({__func__}, {{C##Kind::kName, handle}}, [&] {                                              \
      const std::shared_ptr<C##Kind> owned = std::move(handle->self);                                      \
      const Status stopped = owned->Shutdown();                                                            \
      owned->DropClients();                                                                                \
      return stopped;                                                                                      \
    });                                                                                                    \
  }                                                                                                        \
  const char* Show##Kind##Version(C##Kind* handle) {                                                       \
    return AllPresent(__func__, {{C##Kind::kName, handle}}) ? "OrbitMQ " ORBITMQ_VERSION_STRING : nullptr; \
  }                                                                                                        \
  int Set##Kind##NameServerAddress(C##Kind* handle, const char* addresses) {                               \
    return SetText(__func__, handle, &ClientSettings::addresses, addresses);                               \
  }                                                                                                        \
  int Set##Kind##NameServerDomain(C##Kind* handle, const char* url) {                                      \
    return SetText(__func__, handle, &ClientSettings::domain, url);                                        \
  }                                                                                                        \
  int Set##Kind##SessionCredentials(C##Kind* handle, const char* access_key, const char* secret_key,       \
                                    const char*) {                                                         \
    return SetOption(__func__, handle, {{"access_key", access_key}, {"secret_key", secret_key}},           \
                     [&](ClientSettings& settings) {                                                       \
                       settings.credentials = {.access_key = access_key, .secret_key = secret_key};        \
                       return Status();                                                                    \
                     });                                                                                   \
  }                                                                                                        \
  int Set##Kind##Ssl(C##Kind* handle, int enabled) {                                                       \
    return SetOption(__func__, handle, {}, [&](ClientSettings& settings) {                                 \
      settings.tls = enabled != 0;                                                                         \
      return Status();                                                                                     \
    });                                                                                                    \
  }                                                                                                        \
  int Set##Kind##SslPropertyFile(C##Kind* handle, const char* path) {                                      \
    return SetText(__func__, handle, &ClientSettings::tls_file, path);                                     \
  }                                                                                                        \
  int Set##Kind##LogPath(C##Kind* handle, const char* directory) {                                         \
    return SetOption(__func__, handle, {{"directory", directory}},                                         \
                     [&](ClientSettings& settings) { return settings.SetLogDirectory(directory); });       \
  }                                                                                                        \
  int Set##Kind##LogFileNumAndSize(C##Kind* handle, int count, long mebibytes) {                           \
    return SetOption(__func__, handle, {},                                                                 \
                     [&](ClientSettings& settings) { return settings.SetLogRotation(count, mebibytes); }); \
  }                                                                                                        \
  int Set##Kind##LogLevel(C##Kind* handle, CLogLevel level) {                                              \
    return SetOption(__func__, handle, {},                                                                 \
                     [&](ClientSettings& settings) { return settings.SetLogLevel(level); });               \
  }
