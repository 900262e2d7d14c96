// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <memory>
#include <string_view>

#include "common/env/env.h"
#include "common/env/object_store.h"
#include "remoting/s3/s3_address.h"

namespace orbitmq::net {

struct S3Options {
  VariableLookup variable = ProcessVariable;
  // For an operation and all its attempts. Each MiB that it may transfer adds 4 seconds.
  Millis timeout{60'000};
  std::chrono::seconds stall_timeout{15};  // Ends an attempt that transfers nothing. At least 1.
  Millis first_backoff{200};               // Triples with each further attempt.
  // If positive, an operation that the server asks to slow down is retried for this long, instead of a few
  // times. A deletion is retried only within `timeout`, because the caller's lock may expire.
  Millis throttling_timeout{0};
};

// Opens `s3://BUCKET[/PREFIX][?endpoint=URL&region=R&caFile=PATH&addressing=path|host]`, without network I/O.
// Errors: kInvalidArgument for a bad address or CA file.
//
// `env` must be the real Env and outlive the store, which has three threads. Do not destroy the store in one
// of its completions. Operations retry transient errors. They fail with kNotFound (only Get),
// kPermissionDenied (also without credentials), kUnavailable, kTimeout, kUnknown or kCancelled. Keys must not
// be empty. The caller bounds the number of pending operations.
Result<std::unique_ptr<ObjectStore>> OpenS3Store(Env& env, std::string_view address);
Result<std::unique_ptr<ObjectStore>> OpenS3Store(Env& env, std::string_view address, S3Options options);

}  // namespace orbitmq::net
