// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/completion.h"

namespace orbitmq {

struct ObjectEntry {
  std::string key;
  int64_t bytes = 0;
};

struct ObjectPage {
  std::vector<ObjectEntry> objects;  // In ascending order of their keys. Not empty if `truncated`.
  bool truncated = false;            // More keys follow the last one.
};

struct ObjectListing {
  std::string prefix;
  std::string after{};  // Only greater keys are listed.
};

struct ByteRange {
  int64_t offset = 0;
  int64_t bytes = 0;  // At least 1.
};

// The objects under one prefix of a bucket. Keys are relative to that prefix.
//
// Threads: any. No method blocks. Completions run on an unspecified thread, never inside the call, and must
// not block. The destructor does not wait for the network: pending completions receive kCancelled.
// Invariants:
// 1. Every operation has a deadline.
// 2. kNotFound means that the server has stated that this key does not exist. No other error implies that.
// 3. A Put or a Delete that fails may still take effect, even later.
class ObjectStore {
 public:
  virtual ~ObjectStore() = default;
  // Atomically creates or replaces an object.
  virtual void Put(std::string key, Bytes content, Completion<Done> done) = 0;
  // Yields fewer than range.bytes only if the object ends there, and never allocates more than that.
  virtual void Get(std::string key, ByteRange range, Completion<Bytes> done) = 0;
  virtual void List(ObjectListing listing, Completion<ObjectPage> done) = 0;
  // Succeeds if the object does not exist.
  virtual void Delete(std::string key, Completion<Done> done) = 0;
};

}  // namespace orbitmq
