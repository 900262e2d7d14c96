// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/clock.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/base/random.h"
#include "common/message/message_codec.h"
#include "orbitmq/result.h"

namespace orbitmq {

// An id that the broker derives from the record's position. Format (docs/internals/wire-format/messages.md
// "Message ids"): upper-case hex of the store host's address (4 or 16 bytes), i32 port and i64 log offset; 32
// or 56 characters.
struct OffsetMessageId {
  HostAddress store_host;
  LogOffset log_offset;
  friend bool operator==(const OffsetMessageId&, const OffsetMessageId&) = default;
};
std::string EncodeOffsetMessageId(const OffsetMessageId& id);
// Case-insensitive. On kInvalidArgument, the error quotes the input and describes the problem.
Result<OffsetMessageId> DecodeOffsetMessageId(std::string_view text);

// The fields of a client-generated id (UNIQ_KEY). All other code treats ids as opaque, case-sensitive
// strings.
struct UniqueIdParts {
  HostAddress host;              // Its port is 0.
  uint16_t pid = 0;              // The low 16 bits.
  uint32_t process_salt = 0;     // In Java, the hash of a class loader.
  uint32_t millis_of_month = 0;  // Since the first of the month, 00:00 local time.
  uint16_t counter = 0;
};
Result<UniqueIdParts> DecodeUniqueId(std::string_view text);

// Whether `id` has a format that clients generate, in which case different messages can have it.
bool HasGeneratedFormat(std::string_view id);

struct UniqueIdOptions {
  // An IP address. Anything else is replaced with random bytes, as Java does when it has no address.
  std::string ip;
  int64_t pid = 0;
};

// Generates UNIQ_KEYs in the Java client's format (docs/internals/wire-format/messages.md "Message ids"): 32
// characters, or 56 for an IPv6 address. Ids are unique within a process at up to 65,536 ids per millisecond.
// Processes are distinguished by ip, pid and a random 32-bit salt. `clock` must outlive the generator.
// Threads: any.
class UniqueIdGenerator final {
 public:
  UniqueIdGenerator(const UniqueIdOptions& options, Random random, const Clock& clock);
  UniqueIdGenerator(const UniqueIdGenerator&) = delete;
  UniqueIdGenerator& operator=(const UniqueIdGenerator&) = delete;
  std::string Next();
  // Like Next, but reuses the memory of `id`.
  void Next(std::string& id);

 private:
  int64_t MonthStart(int64_t now_ms);

  const Clock& clock_;
  std::string prefix_;  // The hex digits of ip, pid and salt.
  std::atomic<uint16_t> counter_{0};
  Mutex mutex_;  // Held to change the next two members, in this order.
  std::atomic<int64_t> month_start_ms_{0};
  std::atomic<int64_t> next_month_ms_{0};
};

}  // namespace orbitmq
