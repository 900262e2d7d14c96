// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

#include "remoting/protocol/command.h"

// Request signatures, as in Apache's ACL 1.0 and 2.0: Base64(HMAC-SHA1(secret, content)), where the content
// is the values of all header fields except the signature, ordered by key, followed by the body. Format:
// docs/internals/wire-format/access-control.md. Threads: any.
namespace orbitmq::net {

inline constexpr std::string_view kAccessKeyField = "AccessKey";
inline constexpr std::string_view kSecurityTokenField = "SecurityToken";
inline constexpr std::string_view kSignatureField = "Signature";
// An OrbitMQ extension; see ClusterKey::Cosign.
inline constexpr std::string_view kServerSignatureField = "orbitmqServerSignature";

// A server must not pass these fields on to a client, which could replay the signature.
inline bool IsSignatureField(std::string_view key) {
  return key == kAccessKeyField || key == kSecurityTokenField || key == kSignatureField ||
         key == kServerSignatureField;
}

// Adds the access key, the security token unless it is empty, and the signature. Changing a header field or
// the body afterwards invalidates the signature.
void SignRequest(proto::Command& request, std::string_view access_key, std::string_view secret_key,
                 std::string_view security_token = {});

// Returns whether `request` was signed with `secret_key`, by SignRequest or by one of Apache's clients. The
// comparison takes constant time. A request with duplicate header keys is never valid, because two readers
// could disagree about the value.
bool HasValidSignature(const proto::CommandView& request, std::string_view secret_key);

// Returns whether `hex` is HMAC-SHA1(secret_key, text) in either case, which is how gRPC clients sign. The
// comparison takes constant time.
bool IsHexSignatureOf(std::string_view text, std::string_view secret_key, std::string_view hex);

}  // namespace orbitmq::net
