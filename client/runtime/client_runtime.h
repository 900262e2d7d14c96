// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/env.h"
#include "common/message/message_id.h"
#include "orbitmq/client_options.h"
#include "orbitmq/result.h"
#include "remoting/access/certificate_reloader.h"

namespace orbitmq::client {

class ClientInstance;

enum class MemberKind : uint8_t { kProducer, kConsumer };

// Identifies a producer or consumer within a client instance. Unique per instance.
struct MemberKey {
  MemberKind kind = MemberKind::kProducer;
  std::string group;
  friend auto operator<=>(const MemberKey&, const MemberKey&) = default;
};

// The state shared by all producers and consumers of a process: the Env, one I/O loop, the message id
// generator and the table of client instances. This is the SDK's composition root. A real process has one, in
// its ProcessContext; the simulator and the tests create their own with a custom Env and so run the same
// code.
//
// Threads: thread-safe.
class ClientRuntime final : public std::enable_shared_from_this<ClientRuntime> {
 public:
  // `loop` must be of kind kIo. Both arguments must outlive the runtime.
  ClientRuntime(Env& env, Executor& loop);
  ~ClientRuntime();
  ClientRuntime(const ClientRuntime&) = delete;
  ClientRuntime& operator=(const ClientRuntime&) = delete;

  Env& env() { return env_; }
  Executor& loop() { return loop_; }
  UniqueIdGenerator& ids() { return ids_; }

  // Adds a member to the instance that `options` identify, creating the instance if necessary. Returns
  // kAlreadyExists if the instance already has this member, or kInvalidArgument naming an invalid option.
  Result<std::shared_ptr<ClientInstance>> Join(const ClientOptions& options, const MemberKey& member);
  // Called by the instance after a member has left. Returns true if that was the last member; the runtime has
  // then removed the instance, which must close.
  bool Leave(const std::string& client_id, const MemberKey& member);

  // Reloads the files of `tls`, which may be null, when they change, until it is destroyed. Writes the
  // outcome to `log` on the loop. Returns kResourceExhausted if the thread that reads the files cannot be
  // created.
  Status WatchCertificates(const std::shared_ptr<net::TlsContext>& tls, std::weak_ptr<Logger> log);
  // Returns the executors that all clients share: the loop and, once it exists, that thread.
  std::vector<Executor*> SharedExecutors();

  // Keeps a producer or consumer alive until Release, so that it can finish shutting down after its owner has
  // dropped it.
  void Retain(std::shared_ptr<void> member);
  void Release(const void* member);
  // Drops everything held by Retain. The simulator calls this when it kills the process.
  void Abandon();

 private:
  struct Entry {
    std::weak_ptr<ClientInstance> instance;  // Owned by its members.
    std::set<MemberKey> members;
  };
  std::string AutomaticName(uint64_t number) const;

  Env& env_;
  Executor& loop_;
  UniqueIdGenerator ids_;
  // Random, because containers that start together may have the same address, pid and start time.
  const int64_t name_base_;
  Mutex mutex_;
  std::map<std::string, Entry> instances_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<const void*, std::shared_ptr<void>> retained_ ORBITMQ_GUARDED_BY(mutex_);
  Mutex tls_mutex_;
  std::unique_ptr<net::CertificateReloader> certificates_ ORBITMQ_GUARDED_BY(tls_mutex_);
  std::unique_ptr<Executor> tls_executor_ ORBITMQ_GUARDED_BY(tls_mutex_);  // Stops first.
};

}  // namespace orbitmq::client

// CHECK_ON for the SDK, which must not abort its host in a release build.
#ifdef NDEBUG
#define DCHECK_ON(executor) static_cast<void>(sizeof((executor).Current()))
#else
#define DCHECK_ON(executor) CHECK_ON(executor)
#endif
