// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/file_system.h"
#include "orbitmq/result.h"
#include "remoting/access/key_file.h"
#include "remoting/protocol/command.h"

namespace orbitmq::net {

// The access key with which servers sign when they use the cluster key. No user can have this name.
inline constexpr std::string_view kServerAccessKey = "__orbitmq_server";

// The secret that the servers of a cluster share. It proves that a request comes from one of them, and it
// encrypts the users' passwords. During a rotation it consists of several keys (decision 0160). This class is
// a handle: all copies see the effect of Update.
//
// Threads: any. Format: docs/internals/wire-format/access-control.md "Cluster key".
class ClusterKey final {
 public:
  // Reads a key file. Errors name the file. Blocks.
  static Result<ClusterKey> Load(FileSystem& files, const std::string& path);
  explicit ClusterKey(std::string_view text);  // A single key.
  explicit ClusterKey(const KeyRoles& keys);

  // Replaces the keys. A key that is no longer listed still decrypts, because stored data may need it. Fails
  // with kInvalidArgument, and changes nothing, if a key is a corrupt form of a known one. Calls must not
  // overlap.
  Status Update(const KeyRoles& keys);
  // Identifies the listed keys without revealing them.
  KeyRoles Fingerprints() const;

  // Signs `request` as kServerAccessKey. Unlike a user's signature, this one also covers the request code.
  void Sign(proto::Command& request) const;
  // Signs `request` as a user, for Apache's servers, and adds this key's signature in kServerSignatureField.
  void Cosign(proto::Command& request, std::string_view access_key, std::string_view secret_key) const;
  // Whether `request` claims to be cosigned with a key that authenticates. It verifies nothing.
  bool IsNamedAsCosigner(const proto::CommandView& request) const;
  // Verifies the result of Sign or Cosign.
  bool HasSigned(const proto::CommandView& request) const;

  // The response to a challenge, and its verification in constant time.
  static constexpr size_t kProofBytes = 32;
  std::string Prove(std::string_view nonce) const;
  bool HasProven(std::string_view nonce, std::string_view proof) const;

  // Encrypts and authenticates. Equal inputs give equal outputs until the primary key changes.
  std::string Encrypt(std::string_view plaintext) const;
  // kPermissionDenied if `ciphertext` was encrypted with an unknown key or has been modified.
  Result<std::string> Decrypt(std::string_view ciphertext) const;

  // The derived password of the recovery account for the primary key, and then for each accepted one.
  std::vector<std::string> RecoveryPasswords() const;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace orbitmq::net
