// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "common/env/file_system.h"
#include "orbitmq/result.h"
#include "remoting/protocol/command.h"

namespace orbitmq::net {

// The access key with which servers sign when they use the cluster key. No user can have this name.
inline constexpr std::string_view kServerAccessKey = "__orbitmq_server";

// The secret that the servers of a cluster share. It proves that a request comes from one of them, and it
// encrypts the users' passwords. An immutable value. Format: docs/internals/wire-format/access-control.md
// "Cluster key".
class ClusterKey final {
 public:
  static constexpr size_t kTextBytesMin = 32;
  // Reads a key file, ignoring surrounding whitespace. Errors name the file. Blocks.
  static Result<ClusterKey> Load(FileSystem& files, const std::string& path);
  explicit ClusterKey(std::string_view text);

  // Signs `request` as kServerAccessKey. Unlike a user's signature, this one also covers the request code.
  void Sign(proto::Command& request) const;
  bool HasSigned(const proto::CommandView& request) const;

  // The response to a challenge, and its verification in constant time.
  static constexpr size_t kProofBytes = 32;
  std::string Prove(std::string_view nonce) const;
  bool HasProven(std::string_view nonce, std::string_view proof) const;

  // Encrypts and authenticates. Equal inputs give equal outputs.
  std::string Encrypt(std::string_view plaintext) const;
  // kPermissionDenied if `ciphertext` was encrypted with another key or has been modified.
  Result<std::string> Decrypt(std::string_view ciphertext) const;

 private:
  std::string signing_key_;
  std::string proof_key_;
  std::string encryption_key_;
};

}  // namespace orbitmq::net
