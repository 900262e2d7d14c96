// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/request_signature.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include "common/base/base64.h"
#include "common/base/strings.h"

namespace orbitmq::net {
namespace {

// OpenSSL 3 deprecates its SHA1_* functions in favour of EVP_MAC, which takes global locks and stops working
// once exit() has run OpenSSL's cleanup. The SDK must be able to sign after fork() and during exit().
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
// RFC 2104.
class HmacSha1 final {
 public:
  explicit HmacSha1(std::string_view key) {
    if (key.size() > key_.size()) {
      SHA1_Init(&context_);
      SHA1_Update(&context_, key.data(), key.size());
      SHA1_Final(key_.data(), &context_);
    } else {
      std::ranges::copy(key, key_.begin());
    }
    Start(0x36);
  }

  void Update(std::string_view bytes) {
    const size_t count = bytes.copy(buffer_.data() + buffered_, buffer_.size() - buffered_);
    buffered_ += count;
    if (count == bytes.size()) return;
    Flush();
    SHA1_Update(&context_, bytes.data() + count, bytes.size() - count);
  }

  // The result points into this object.
  std::string_view Finish() {
    const std::string_view inner = Digest();
    Start(0x5c);
    Update(inner);
    return Digest();
  }

 private:
  void Start(unsigned char pad) {
    SHA1_Init(&context_);
    for (size_t i = 0; i < key_.size(); ++i) buffer_[i] = static_cast<char>(key_[i] ^ pad);
    buffered_ = key_.size();
  }
  void Flush() { SHA1_Update(&context_, buffer_.data(), std::exchange(buffered_, 0)); }
  std::string_view Digest() {
    Flush();
    SHA1_Final(digest_.data(), &context_);
    return {reinterpret_cast<const char*>(digest_.data()), digest_.size()};
  }

  SHA_CTX context_;
  std::array<unsigned char, SHA_CBLOCK> key_{};
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest_{};
  // Collects the short header values, because SHA-1 is faster on several blocks at a time.
  std::array<char, 8 * SHA_CBLOCK> buffer_;
  size_t buffered_ = 0;
};
#pragma GCC diagnostic pop

// Fields that some of Apache's clients send without signing them, as bits of a mask. None of them affects
// which data a request can access.
constexpr uint32_t kZoneFields = 1;      // Java adds them after it has signed.
constexpr uint32_t kTokenField = 2;      // Go omits it from the content.
constexpr uint32_t kUniqueKeyField = 4;  // Java omits it up to 4.9.3.

uint32_t UnsignedFieldBit(std::string_view key) {
  if (key == "__ZONE_NAME" || key == "__ZONE_MODE") return kZoneFields;
  if (key == kSecurityTokenField) return kTokenField;
  return key == "_UNIQUE_KEY_QUERY" ? kUniqueKeyField : 0;
}

bool EqualInConstantTime(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

// Most keys differ in their first byte, which saves a call to memcmp.
constexpr auto kKeyPrecedes = [](const proto::ExtEntry& a, const proto::ExtEntry& b) {
  if (a.first.empty() || b.first.empty() || a.first[0] == b.first[0]) return a.first < b.first;
  return std::char_traits<char>::lt(a.first[0], b.first[0]);
};

HmacSha1 HashFields(std::string_view secret_key, std::span<const proto::ExtEntry> sorted, uint32_t omitted) {
  HmacSha1 hmac(secret_key);
  for (const auto& [key, value] : sorted) {
    if (key != kSignatureField && (omitted == 0 || (UnsignedFieldBit(key) & omitted) == 0))
      hmac.Update(value);
  }
  return hmac;
}

}  // namespace

void SignRequest(proto::Command& request, std::string_view access_key, std::string_view secret_key,
                 std::string_view security_token) {
  request.ext.Set(kAccessKeyField, std::string(access_key));
  if (!security_token.empty()) request.ext.Set(kSecurityTokenField, std::string(security_token));
  std::vector<proto::ExtEntry> fields;
  fields.reserve(request.ext.entries().size());
  for (const auto& [key, value] : request.ext.entries()) fields.push_back({key, value});
  std::ranges::sort(fields, kKeyPrecedes);
  HmacSha1 hmac = HashFields(secret_key, fields, 0);
  for (const Bytes& piece : request.body) hmac.Update(piece.view());
  request.ext.Set(kSignatureField, Base64(hmac.Finish()));
}

bool IsHexSignatureOf(std::string_view text, std::string_view secret_key, std::string_view hex) {
  HmacSha1 hmac(secret_key);
  hmac.Update(text);
  return EqualInConstantTime(FromHex(hex).value_or(""), hmac.Finish());
}

bool HasValidSignature(const proto::CommandView& request, std::string_view secret_key) {
  const std::string_view claimed = request.Ext(kSignatureField).value_or("");
  std::vector<proto::ExtEntry> fields(request.ext.begin(), request.ext.end());
  std::ranges::sort(fields, kKeyPrecedes);
  if (std::ranges::adjacent_find(fields, std::not_fn(kKeyPrecedes)) != fields.end()) return false;

  const auto matches = [&](uint32_t omitted) {
    HmacSha1 hmac = HashFields(secret_key, fields, omitted);
    hmac.Update(request.body);
    return EqualInConstantTime(claimed, Base64(hmac.Finish()));
  };
  if (matches(0)) return true;
  uint32_t present = 0;
  for (const proto::ExtEntry& field : fields) present |= UnsignedFieldBit(field.first);
  // Each attempt hashes the body again, on behalf of a peer that has not authenticated. So skip the
  // combinations that no client sends: only Java has zones, and a query has no body.
  if ((present & kZoneFields) != 0) present &= ~kTokenField;
  if (!request.body.empty()) present &= ~kUniqueKeyField;
  // Every non-empty subset of the remaining bits.
  for (uint32_t omitted = present; omitted != 0; omitted = (omitted - 1) & present) {
    if (matches(omitted)) return true;
  }
  return false;
}

}  // namespace orbitmq::net
