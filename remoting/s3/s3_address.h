// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "orbitmq/result.h"

namespace orbitmq::net {

// Returns the value of an environment variable, or "" if it is not set. Called on any thread.
using VariableLookup = std::function<std::string(const char* name)>;
std::string ProcessVariable(const char* name);

struct S3Address {
  std::string name{};         // "s3://BUCKET/", for errors.
  std::string prefix{};       // Empty, or ends with a slash.
  std::string scheme{};       // "http" or "https"
  std::string host{};         // Includes the port if there is one, and the bucket with host-style addressing.
  std::string bucket_path{};  // "/BUCKET" with path-style addressing, and otherwise empty.
  std::string region{};
  std::string ca_file{};
};

// Fails with kInvalidArgument. The text never quotes the input, in which a user may have put a secret.
// Format: docs/operating/tiered-storage.md "Address".
Result<S3Address> ParseS3Address(std::string_view text, const VariableLookup& variable);

// The URL of one of Amazon's services, such as "sts", in the address's region.
std::string AmazonEndpoint(std::string_view service, const S3Address& address);

// Whether `text` is not empty and has only ASCII letters, digits and characters of `punctuation`.
bool IsAlphanumericOr(std::string_view text, const char* punctuation);

}  // namespace orbitmq::net
