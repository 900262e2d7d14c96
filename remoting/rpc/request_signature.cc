// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/request_signature.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <string>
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
    std::array<unsigned char, SHA_CBLOCK> block{};
    if (key.size() > block.size()) {
      SHA1_Init(&inner_);
      Update(key);
      SHA1_Final(block.data(), &inner_);
    } else {
      std::ranges::copy(key, block.begin());
    }
    Start(inner_, block, 0x36);
    Start(outer_, block, 0x5c);
  }

  void Update(std::string_view bytes) { SHA1_Update(&inner_, bytes.data(), bytes.size()); }

  std::string Finish() {
    std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
    SHA1_Final(digest.data(), &inner_);
    SHA1_Update(&outer_, digest.data(), digest.size());
    SHA1_Final(digest.data(), &outer_);
    return {digest.begin(), digest.end()};
  }

 private:
  static void Start(SHA_CTX& context, std::array<unsigned char, SHA_CBLOCK> block, unsigned char pad) {
    for (unsigned char& byte : block) byte ^= pad;
    SHA1_Init(&context);
    SHA1_Update(&context, block.data(), block.size());
  }

  SHA_CTX inner_{};
  SHA_CTX outer_{};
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

HmacSha1 HashFields(std::string_view secret_key, std::span<const proto::ExtEntry> sorted, uint32_t omitted) {
  HmacSha1 hmac(secret_key);
  for (const auto& [key, value] : sorted) {
    if (key != kSignatureField && (UnsignedFieldBit(key) & omitted) == 0) hmac.Update(value);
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
  std::ranges::sort(fields, {}, &proto::ExtEntry::first);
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
  std::ranges::sort(fields, {}, &proto::ExtEntry::first);
  if (std::ranges::adjacent_find(fields, {}, &proto::ExtEntry::first) != fields.end()) return false;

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
