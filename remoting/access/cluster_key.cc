// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/cluster_key.h"

#include <cstdint>
#include <memory>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "common/base/check.h"
#include "common/base/strings.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::net {
namespace {

constexpr uint64_t kKeyFileBytesMax = 4096;
constexpr int kSivTagBytes = 16;

const unsigned char* InputBytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* OutputBytes(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

std::string DeriveKey(std::string_view purpose, std::string_view key) {
  const std::string input = StrCat("orbitmq ", purpose, "\n", key);
  std::string digest(SHA512_DIGEST_LENGTH, '\0');
  ORBITMQ_CHECK(SHA512(InputBytes(input), input.size(), OutputBytes(digest)) != nullptr, "SHA-512 failed");
  return digest;
}

enum class CipherDirection : uint8_t { kDecrypt = 0, kEncrypt = 1 };

// AES-SIV (RFC 5297) needs no nonce, so replicas cannot reuse one and the simulator stays deterministic.
// `tag` is an output when encrypting and an input when decrypting.
bool RunAesSiv(CipherDirection direction, std::string_view key, std::string_view input, std::string& tag,
               std::string& output) {
  const std::unique_ptr<EVP_CIPHER, decltype(&EVP_CIPHER_free)> cipher(
      EVP_CIPHER_fetch(nullptr, "AES-256-SIV", nullptr), EVP_CIPHER_free);
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context(EVP_CIPHER_CTX_new(),
                                                                                EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* const c = context.get();
  const bool encrypt = direction == CipherDirection::kEncrypt;
  output.resize(input.size());
  int written = 0;
  return cipher != nullptr && c != nullptr &&
         EVP_CipherInit_ex2(c, cipher.get(), InputBytes(key), nullptr, encrypt ? 1 : 0, nullptr) == 1 &&
         (encrypt || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_AEAD_SET_TAG, kSivTagBytes, tag.data()) == 1) &&
         EVP_CipherUpdate(c, OutputBytes(output), &written, InputBytes(input),
                          static_cast<int>(input.size())) == 1 &&
         EVP_CipherFinal_ex(c, OutputBytes(output) + written, &written) == 1 &&
         (!encrypt || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_AEAD_GET_TAG, kSivTagBytes, tag.data()) == 1);
}

}  // namespace

Result<ClusterKey> ClusterKey::Load(FileSystem& files, const std::string& path) {
  const Result<std::string> text = ReadWholeFile(files, path, kKeyFileBytesMax);
  if (!text.ok()) return text.status();
  if (Trim(*text).size() < kTextBytesMin) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat(path, " must contain at least ", kTextBytesMin,
                         " random characters; generate them with: openssl rand -hex 32"));
  }
  return ClusterKey(Trim(*text));
}

ClusterKey::ClusterKey(std::string_view text)
    : signing_key_(DeriveKey("signing", text).substr(0, 32)),
      proof_key_(DeriveKey("replication", text)),
      encryption_key_(DeriveKey("encryption", text)) {}

void ClusterKey::Sign(proto::Command& request) const {
  SignRequest(request, kServerAccessKey, StrCat(signing_key_, request.code));
}

bool ClusterKey::HasSigned(const proto::CommandView& request) const {
  return HasValidSignature(request, StrCat(signing_key_, request.code));
}

std::string ClusterKey::Prove(std::string_view nonce) const {
  std::string proof(kProofBytes, '\0');
  ORBITMQ_CHECK(HMAC(EVP_sha256(), proof_key_.data(), static_cast<int>(proof_key_.size()), InputBytes(nonce),
                     nonce.size(), OutputBytes(proof), nullptr) != nullptr,
                "HMAC-SHA256 failed");
  return proof;
}

bool ClusterKey::HasProven(std::string_view nonce, std::string_view proof) const {
  return proof.size() == kProofBytes && CRYPTO_memcmp(Prove(nonce).data(), proof.data(), kProofBytes) == 0;
}

std::string ClusterKey::Encrypt(std::string_view plaintext) const {
  std::string tag(kSivTagBytes, '\0');
  std::string encrypted;
  ORBITMQ_CHECK(RunAesSiv(CipherDirection::kEncrypt, encryption_key_, plaintext, tag, encrypted),
                "OpenSSL cannot encrypt with AES-256-SIV");
  return tag + encrypted;
}

Result<std::string> ClusterKey::Decrypt(std::string_view ciphertext) const {
  std::string tag(ciphertext.substr(0, kSivTagBytes));
  std::string plaintext;
  if (ciphertext.size() <= kSivTagBytes || !RunAesSiv(CipherDirection::kDecrypt, encryption_key_,
                                                      ciphertext.substr(kSivTagBytes), tag, plaintext)) {
    return Status(StatusCode::kPermissionDenied,
                  "the data was encrypted with another cluster key, or has been modified");
  }
  return plaintext;
}

}  // namespace orbitmq::net
