// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/async.h"
#include "remoting/s3/s3_protocol.h"

namespace orbitmq::net {

// The credentials in the environment or the credentials file. Empty if neither source is configured.
std::optional<Result<S3Credentials>> StaticS3Credentials(FileSystem& files, const VariableLookup& variable);

// Finds credentials, and replaces temporary ones before they expire. A source that is configured but fails is
// an error, so that requests never fall back to another identity. No error contains a secret.
// Threads: `executor`, which must allow blocking, because files are read on it.
// Format: docs/operating/tiered-storage.md "Credentials".
class S3CredentialChain final {
 public:
  struct Dependencies {
    Env& env;
    Executor& executor;
    std::weak_ptr<const void> owner;  // Expires before this object is destroyed.
    CurlClient& http;
    const S3Address& address;
    VariableLookup variable;
  };
  explicit S3CredentialChain(Dependencies dependencies);

  // Waits for the network only if no valid credentials are cached. `done` may run inside the call. Fails with
  // kPermissionDenied.
  void Get(Completion<S3Credentials> done);
  // Drops these credentials from the cache, because the server has rejected them.
  void Forget(const S3Credentials& rejected);

 private:
  std::string VariableOr(const char* name, std::string fallback) const;
  void Refresh();
  Async<std::string> Fetch(CurlRequest request);
  Async<S3Credentials> FromWebIdentity();
  Async<S3Credentials> FromContainer();
  Async<S3Credentials> FromInstance();

  const Dependencies deps_;
  std::optional<S3Credentials> cached_;
  bool refreshing_ = false;
  MonoTime next_early_refresh_{};
  std::vector<Completion<S3Credentials>> waiting_;
};

}  // namespace orbitmq::net
