// SPDX-License-Identifier: Apache-2.0
#include "common/message/compression.h"

#include <algorithm>
#include <array>
#include <memory>

#include <libdeflate.h>
#include <lz4frame.h>
#include <zstd.h>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"

namespace orbitmq {
namespace {

// The output grows in steps of this size, so a decompression bomb uses at most one step more than the limit.
constexpr size_t kStepBytes = size_t{64} << 10;

Status TooLarge(std::string_view what, size_t bytes_max) {
  return {StatusCode::kResourceExhausted,
          StrCat(what, " body decompresses to more than ", bytes_max, " bytes")};
}
Status CorruptBody(std::string_view what, std::string_view why) {
  return {StatusCode::kCorrupt, StrCat(what, " body cannot be decompressed: ", why)};
}
Status Failed(std::string_view what, std::string_view why) {
  return {StatusCode::kInternal, StrCat(what, " compression failed: ", why)};
}

// An output buffer that grows in steps, up to the limit plus one byte. If a decoder fills the extra byte, the
// output is too large.
class BoundedOutput final {
 public:
  BoundedOutput(size_t bytes_max, size_t first_guess) : bytes_max_(bytes_max) {
    text_.resize(std::min(bytes_max_ + 1, std::max<size_t>(first_guess, 256)));
  }
  char* at() { return text_.data() + used_; }
  size_t available() const { return text_.size() - used_; }
  void Use(size_t count) { used_ += count; }
  // Grows the buffer if it is full. Returns false if the limit is exceeded.
  bool Grow() {
    if (used_ > bytes_max_) return false;
    if (available() > 0) return true;
    text_.resize(std::min(bytes_max_ + 1, text_.size() + std::max(text_.size(), kStepBytes)));
    return true;
  }
  bool too_large() const { return used_ > bytes_max_; }
  std::string Take() {
    text_.resize(used_);
    return std::move(text_);
  }

 private:
  const size_t bytes_max_;
  size_t used_ = 0;
  std::string text_;
};

Result<std::string> CompressZlib(std::string_view plain, int level) {
  const std::unique_ptr<libdeflate_compressor, void (*)(libdeflate_compressor*)> compressor(
      ::libdeflate_alloc_compressor(std::clamp(level, 1, 9)), ::libdeflate_free_compressor);
  if (compressor == nullptr) return Failed("ZLIB", "out of memory");
  const size_t bound = ::libdeflate_zlib_compress_bound(compressor.get(), plain.size());
  const auto out = std::make_unique_for_overwrite<char[]>(bound);
  return std::string(
      out.get(), ::libdeflate_zlib_compress(compressor.get(), plain.data(), plain.size(), out.get(), bound));
}

Result<std::string> CompressLz4(std::string_view plain) {
  LZ4F_preferences_t preferences = {};
  // The same settings as Java's LZ4FrameOutputStream: independent blocks of up to 4 MiB, no checksums.
  preferences.frameInfo.blockSizeID = LZ4F_max4MB;
  preferences.frameInfo.blockMode = LZ4F_blockIndependent;
  std::string out(::LZ4F_compressFrameBound(plain.size(), &preferences), '\0');
  const size_t bytes = ::LZ4F_compressFrame(out.data(), out.size(), plain.data(), plain.size(), &preferences);
  if (::LZ4F_isError(bytes)) return Failed("LZ4", ::LZ4F_getErrorName(bytes));
  out.resize(bytes);
  return out;
}

Result<std::string> CompressZstd(std::string_view plain, int level) {
  std::string out(::ZSTD_compressBound(plain.size()), '\0');
  const size_t bytes =
      ::ZSTD_compress(out.data(), out.size(), plain.data(), plain.size(), std::clamp(level, 1, 22));
  if (::ZSTD_isError(bytes)) return Failed("ZSTD", ::ZSTD_getErrorName(bytes));
  out.resize(bytes);
  return out;
}

Result<std::string> DecompressZlib(std::string_view packed, size_t bytes_max) {
  const std::unique_ptr<libdeflate_decompressor, void (*)(libdeflate_decompressor*)> decompressor(
      ::libdeflate_alloc_decompressor(), ::libdeflate_free_decompressor);
  if (decompressor == nullptr) return Failed("ZLIB", "out of memory");
  // gRPC clients label zlib and gzip streams alike.
  const auto decompress =
      packed.starts_with("\x1F\x8B") ? ::libdeflate_gzip_decompress_ex : ::libdeflate_zlib_decompress_ex;
  // The stream does not state its size, and too small a buffer means starting again. Unused space is never
  // touched, so a generous guess costs nothing.
  constexpr size_t kGrowth = 16;
  for (size_t capacity = std::max(packed.size(), kStepBytes / kGrowth);;) {
    capacity = capacity > bytes_max / kGrowth ? bytes_max : capacity * kGrowth;
    const auto out = std::make_unique_for_overwrite<char[]>(capacity);
    size_t read = 0;
    size_t written = 0;
    const libdeflate_result result =
        decompress(decompressor.get(), packed.data(), packed.size(), out.get(), capacity, &read, &written);
    if (result == LIBDEFLATE_INSUFFICIENT_SPACE) {
      if (capacity == bytes_max) return TooLarge("ZLIB", bytes_max);
      continue;
    }
    if (result != LIBDEFLATE_SUCCESS) return CorruptBody("ZLIB", "the stream is invalid or incomplete");
    if (read < packed.size()) return CorruptBody("ZLIB", "trailing bytes after the stream");
    return std::string(out.get(), written);
  }
}

Result<std::string> DecompressLz4(std::string_view packed, size_t bytes_max) {
  LZ4F_dctx* context = nullptr;
  if (::LZ4F_isError(::LZ4F_createDecompressionContext(&context, LZ4F_VERSION)))
    return Failed("LZ4", "out of memory");
  const std::unique_ptr<LZ4F_dctx, LZ4F_errorCode_t (*)(LZ4F_dctx*)> guard(context,
                                                                           ::LZ4F_freeDecompressionContext);
  BoundedOutput out(bytes_max, packed.size() * 4);
  size_t wanted = 1;  // How many bytes the decoder still expects; 0 between frames.
  while (!packed.empty() || wanted != 0) {
    if (!out.Grow()) return TooLarge("LZ4", bytes_max);
    size_t written = out.available();
    size_t read = packed.size();
    wanted = ::LZ4F_decompress(context, out.at(), &written, packed.data(), &read, nullptr);
    if (::LZ4F_isError(wanted)) return CorruptBody("LZ4", ::LZ4F_getErrorName(wanted));
    out.Use(written);
    packed.remove_prefix(read);
    if (wanted != 0 && packed.empty() && written == 0) return CorruptBody("LZ4", "unexpected end of input");
  }
  if (out.too_large()) return TooLarge("LZ4", bytes_max);
  return out.Take();
}

Result<std::string> DecompressZstd(std::string_view packed, size_t bytes_max) {
  const std::unique_ptr<ZSTD_DCtx, size_t (*)(ZSTD_DCtx*)> context(::ZSTD_createDCtx(), ::ZSTD_freeDCtx);
  if (context == nullptr) return Failed("ZSTD", "out of memory");
  // A frame can request a window of up to 2 GiB, but zstd uses at most 8 MiB for any legal message size.
  ::ZSTD_DCtx_setParameter(context.get(), ZSTD_d_windowLogMax, 27);
  BoundedOutput out(bytes_max, packed.size() * 4);
  ZSTD_inBuffer input = {packed.data(), packed.size(), 0};
  size_t wanted = 1;
  while (input.pos < input.size || wanted != 0) {
    if (!out.Grow()) return TooLarge("ZSTD", bytes_max);
    ZSTD_outBuffer output = {out.at(), out.available(), 0};
    const size_t read_before = input.pos;
    wanted = ::ZSTD_decompressStream(context.get(), &output, &input);
    if (::ZSTD_isError(wanted)) return CorruptBody("ZSTD", ::ZSTD_getErrorName(wanted));
    out.Use(output.pos);
    if (wanted != 0 && output.pos == 0 && input.pos == read_before)
      return CorruptBody("ZSTD", "unexpected end of input");
  }
  if (out.too_large()) return TooLarge("ZSTD", bytes_max);
  return out.Take();
}

}  // namespace

Result<Compression> CompressionOf(int32_t sys_flag) {
  switch (sys_flag & sys_flag::kCompressionMask) {
    case 0:
    case sys_flag::kCompressionZlib:
      return Compression::kZlib;
    case sys_flag::kCompressionLz4:
      return Compression::kLz4;
    case sys_flag::kCompressionZstd:
      return Compression::kZstd;
    default:
      break;
  }
  return Status(StatusCode::kNotSupported,
                StrCat("compression type ", (sys_flag & sys_flag::kCompressionMask) >> 8, " in sysFlag ",
                       sys_flag, " is unknown; expected one of 1 (LZ4), 2 (ZSTD), 3 (ZLIB)"));
}

int32_t WithCompression(int32_t sys_flag, Compression compression) {
  return (sys_flag & ~sys_flag::kCompressionMask) | sys_flag::kCompressed |
         static_cast<int32_t>(compression) << 8;
}

std::string_view CompressionName(Compression compression) {
  switch (compression) {
    case Compression::kLz4:
      return "LZ4";
    case Compression::kZstd:
      return "ZSTD";
    case Compression::kZlib:
      return "ZLIB";
  }
  return "ZLIB";
}

Result<std::string> Compress(std::string_view plain, Compression compression, int level) {
  switch (compression) {
    case Compression::kLz4:
      return CompressLz4(plain);
    case Compression::kZstd:
      return CompressZstd(plain, level);
    case Compression::kZlib:
      return CompressZlib(plain, level);
  }
  return Failed("body", "unknown type");
}

Result<std::string> Decompress(std::string_view packed, Compression compression, size_t plain_bytes_max) {
  switch (compression) {
    case Compression::kLz4:
      return DecompressLz4(packed, plain_bytes_max);
    case Compression::kZstd:
      return DecompressZstd(packed, plain_bytes_max);
    case Compression::kZlib:
      return DecompressZlib(packed, plain_bytes_max);
  }
  return CorruptBody("body", "unknown type");
}

}  // namespace orbitmq
