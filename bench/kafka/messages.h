// SPDX-License-Identifier: Apache-2.0
// The messages of bench/compare_kafka. Each body carries its number, so that a reader can prove that it has
// received all of them.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace orbitmq::bench {

// Prints the problem and ends the process, from any thread.
[[noreturn]] void Exit(std::string_view problem);

enum class Content : uint8_t { kJson, kRandom };

// Supplies bodies of one size from a pool, so that generating them is not timed.
// Threads: one.
class Bodies final {
 public:
  Bodies(size_t body_bytes, Content content);

  // The result is valid until the next call.
  std::string_view Numbered(uint32_t number);

 private:
  std::vector<std::string> pool_;
};

uint32_t NumberOf(std::string_view body);

// Tracks which of the messages with the numbers 0 to `count` - 1 have arrived.
// Threads: any may call Add(), and one the other methods.
class Receipts final {
 public:
  Receipts(size_t count, size_t body_bytes) : seen_(count), body_bytes_(body_bytes), missing_(count) {}

  // Exits if the body is not one of those that were sent. Ignores a duplicate.
  void Add(std::string_view body);
  // Returns how many messages have not arrived. Exits if that number has not changed for 10 s.
  size_t Missing();

 private:
  std::vector<std::atomic<bool>> seen_;
  const size_t body_bytes_;
  std::atomic<size_t> missing_;
  size_t last_missing_ = 0;
  std::chrono::steady_clock::time_point last_change_;
};

}  // namespace orbitmq::bench
