// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace orbitmq {

// A monotonic counter. Threads: any, lock-free.
class Counter final {
 public:
  void Add(uint64_t n = 1) noexcept { value_.fetch_add(n, std::memory_order_relaxed); }
  uint64_t value() const noexcept { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> value_{0};
};

// A log-linear histogram. Each power of two is divided into 64 buckets, so quantiles are overestimated by at
// most 1.6% across the int64 range. Uses 30 KiB and needs no configuration.
// Threads: any, lock-free. A reader sees each value in at most one bucket, but may miss concurrent updates.
class Histogram final {
 public:
  Histogram() = default;
  Histogram(const Histogram& other) noexcept { Merge(other); }
  Histogram& operator=(const Histogram& other) noexcept;
  void Record(int64_t value) noexcept;  // Negative values are recorded as 0.
  void Merge(const Histogram& other) noexcept;
  // Removes the values in `earlier`, which must be an earlier copy of this histogram. Does not lower max().
  void Subtract(const Histogram& earlier) noexcept;
  uint64_t count() const noexcept;
  int64_t sum() const noexcept { return sum_.load(std::memory_order_relaxed); }
  int64_t max() const noexcept { return max_.load(std::memory_order_relaxed); }
  // Returns the upper bound of the bucket with the q-quantile (0 <= q <= 1), capped at max(), or 0 if empty.
  int64_t Quantile(double q) const noexcept;
  // The quantile in microseconds, for values in nanoseconds.
  double QuantileMicros(double q) const noexcept { return static_cast<double>(Quantile(q)) / 1000; }

 private:
  static constexpr size_t kBuckets = 3712;
  void RaiseMax(int64_t value) noexcept;
  static size_t BucketOf(uint64_t value) noexcept;
  static uint64_t UpperBound(size_t bucket) noexcept;
  std::array<std::atomic<uint64_t>, kBuckets> buckets_{};
  std::atomic<int64_t> sum_{0};
  std::atomic<int64_t> max_{0};
};

// A Prometheus-style histogram with fixed upper bounds. Histogram is more precise and needs no bounds.
// Threads: any, lock-free.
class BoundedCounts final {
 public:
  using Bounds = std::array<int64_t, 6>;  // In ascending order.
  explicit constexpr BoundedCounts(const Bounds& bounds) noexcept : bounds_(bounds) {}
  void Record(int64_t value) noexcept;
  const Bounds& bounds() const noexcept { return bounds_; }
  // The number of values <= bounds()[i]; all values if i == bounds().size().
  uint64_t UpTo(size_t i) const noexcept;
  int64_t sum() const noexcept { return sum_.load(std::memory_order_relaxed); }

 private:
  const Bounds& bounds_;
  // One count for each interval between two bounds.
  std::array<std::atomic<uint64_t>, std::tuple_size_v<Bounds> + 1> counts_{};
  std::atomic<int64_t> sum_{0};
};

}  // namespace orbitmq
