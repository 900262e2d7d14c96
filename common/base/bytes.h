// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/system/compiler.h"

namespace orbitmq {

// An immutable slice of memory. The backing buffer (a string, a read buffer or a mapping) is
// reference-counted, so copying a slice copies no bytes. Threads: different copies may be used concurrently.
class Bytes final {
 public:
  Bytes() noexcept = default;
  explicit Bytes(std::string text) {
    auto owner = std::make_shared<const std::string>(std::move(text));
    view_ = *owner;
    owner_ = std::move(owner);
  }
  Bytes(std::shared_ptr<const void> owner, std::string_view view) : owner_(std::move(owner)), view_(view) {}
  static Bytes Copy(std::string_view text) { return Bytes(std::string(text)); }
  // `text` must outlive every copy, as string literals do.
  static Bytes Static(std::string_view text) { return {nullptr, text}; }

  std::string_view view() const noexcept { return view_; }
  const char* data() const noexcept { return view_.data(); }
  size_t size() const noexcept { return view_.size(); }
  bool empty() const noexcept { return view_.empty(); }
  Bytes Slice(size_t offset, size_t count) const { return {owner_, view_.substr(offset, count)}; }
  // The backing buffer, for code that must keep the memory alive without the slice.
  const std::shared_ptr<const void>& owner() const noexcept { return owner_; }

 private:
  std::shared_ptr<const void> owner_;
  std::string_view view_;
};

// A list of buffers that are written in sequence without being concatenated.
using BytesChain = std::vector<Bytes>;
inline size_t ChainBytes(const BytesChain& chain) {
  size_t total = 0;
  for (const Bytes& piece : chain) total += piece.size();
  return total;
}

namespace bytes_internal {
template <class U>
inline U SwapIfLittleEndian(U bits) {
  if constexpr (std::endian::native == std::endian::big || sizeof(U) == 1) {
    return bits;
  } else {
    return SwapBytes(bits);
  }
}
}  // namespace bytes_internal

// Big-endian loads and stores at unaligned addresses.
template <class T>
inline T LoadBigEndian(const char* from) {
  std::make_unsigned_t<T> bits;
  std::memcpy(&bits, from, sizeof(T));
  return static_cast<T>(bytes_internal::SwapIfLittleEndian(bits));
}
template <class T>
inline void StoreBigEndian(char* to, T value) {
  const auto bits = bytes_internal::SwapIfLittleEndian(static_cast<std::make_unsigned_t<T>>(value));
  std::memcpy(to, &bits, sizeof(T));
}

// Reads big-endian values from untrusted input. After the first read past the end, ok() is false and all
// reads return zero or empty, so a decoder can check ok() once after a series of reads.
class ByteReader final {
 public:
  explicit ByteReader(std::string_view bytes) : bytes_(bytes) {}

  template <class T>
  T Read() {
    const std::string_view raw = ReadBytes(sizeof(T));
    return ok_ ? LoadBigEndian<T>(raw.data()) : T{};
  }
  // `count` is an int64_t so that a negative or huge length from a peer cannot wrap around.
  std::string_view ReadBytes(int64_t count) {
    if (!ok_ || count < 0 || static_cast<uint64_t>(count) > bytes_.size() - position_) {
      ok_ = false;
      return {};
    }
    const std::string_view out(bytes_.data() + position_, static_cast<size_t>(count));
    position_ += static_cast<size_t>(count);
    return out;
  }
  void Skip(int64_t count) { (void)ReadBytes(count); }
  bool ok() const noexcept { return ok_; }
  size_t position() const noexcept { return position_; }
  size_t remaining() const noexcept { return bytes_.size() - position_; }

 private:
  std::string_view bytes_;
  size_t position_ = 0;
  bool ok_ = true;
};

// Appends big-endian values to a string.
class ByteWriter final {
 public:
  explicit ByteWriter(std::string& out) : out_(out) {}
  template <class T>
  void Write(T value) {
    char raw[sizeof(T)];
    StoreBigEndian<T>(raw, value);
    out_.append(raw, sizeof(T));
  }
  void WriteBytes(std::string_view bytes) { out_.append(bytes); }

 private:
  std::string& out_;
};

}  // namespace orbitmq
