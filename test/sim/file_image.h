// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <utility>

namespace orbitmq::sim {

// Zero-initialized memory whose address is stable while mappings point into it.
class Image final {
 public:
  char* data() { return data_.get(); }
  size_t size() const { return size_; }
  bool CanHold(size_t bytes) const { return bytes <= capacity_; }
  void Resize(size_t bytes) {
    if (bytes > capacity_) {
      const size_t capacity = std::max(bytes, std::max(capacity_ * 2, size_t{1} << 16));
      std::shared_ptr<char[]> grown(static_cast<char*>(std::calloc(capacity, 1)), &std::free);
      if (size_ > 0) std::memcpy(grown.get(), data_.get(), size_);
      data_ = std::move(grown);
      capacity_ = capacity;
    }
    if (bytes < size_) std::memset(data_.get() + bytes, 0, size_ - bytes);
    size_ = bytes;
  }
  void CopyFrom(const Image& other) {
    // Allocate no spare capacity, because most copies never grow.
    data_.reset(static_cast<char*>(std::malloc(std::max<size_t>(other.size_, 1))),
                [](char* p) { std::free(p); });
    if (other.size_ > 0) std::memcpy(data_.get(), other.data_.get(), other.size_);
    size_ = capacity_ = other.size_;
  }
  const std::shared_ptr<char[]>& owner() const { return data_; }

 private:
  std::shared_ptr<char[]> data_;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

}  // namespace orbitmq::sim
