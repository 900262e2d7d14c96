// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/cluster_key.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "common/base/check.h"
#include "common/base/injected_bug.h"
#include "common/base/snapshot_cell.h"
#include "common/base/strings.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::net {
namespace {

constexpr size_t kKeyFingerprintDigits = 16;
constexpr size_t kRecoveryPasswordBytes = 16;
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

std::string FingerprintOfKey(std::string_view text) {
  return AsciiLower(ToHex(DeriveKey("fingerprint", text))).substr(0, kKeyFingerprintDigits);
}

}  // namespace

struct DerivedKey {
  explicit DerivedKey(std::string_view key)
      : text(key),
        signing(DeriveKey("signing", key).substr(0, 32)),
        replication(DeriveKey("replication", key)),
        encryption(DeriveKey("encryption", key)) {}

  std::string SecretFor(int32_t code) const { return StrCat(signing, code); }
  std::string Prove(std::string_view nonce) const {
    std::string proof(ClusterKey::kProofBytes, '\0');
    ORBITMQ_CHECK(HMAC(EVP_sha256(), replication.data(), static_cast<int>(replication.size()),
                       InputBytes(nonce), nonce.size(), OutputBytes(proof), nullptr) != nullptr,
                  "HMAC-SHA256 failed");
    return proof;
  }

  std::string text;
  std::string signing;
  std::string replication;
  std::string encryption;
};

struct ClusterKey::State {
  struct Ring {
    explicit Ring(const KeyRoles& listed) : fingerprints{.primary = FingerprintOfKey(listed.primary)} {
      for (const std::string& key : listed.All()) keys.emplace_back(key);
      for (const std::string& key : listed.accepted) fingerprints.accepted.push_back(FingerprintOfKey(key));
      for (const std::string& key : listed.retired) fingerprints.retired.push_back(FingerprintOfKey(key));
    }
    const DerivedKey& primary() const { return keys.front(); }
    std::span<const DerivedKey> authenticating() const {
      if (BugInjected(Bug::kAcceptRetiredKey)) return keys;
      return {keys.data(), 1 + fingerprints.accepted.size()};
    }
    bool Has(const std::string& text) const { return std::ranges::count(keys, text, &DerivedKey::text) > 0; }

    KeyRoles fingerprints;
    std::vector<DerivedKey> keys;  // Those of KeyRoles::All, and then those that are no longer listed.
  };

  explicit State(const KeyRoles& keys) : ring(Ring(keys)) {}
  SnapshotCell<Ring> ring;
};

Result<ClusterKey> ClusterKey::Load(FileSystem& files, const std::string& path) {
  const Result<std::string> text = ReadWholeFile(files, path, kKeyFileBytesMax);
  if (!text.ok()) return text.status();
  const Result<KeyRoles> keys = ParseKeyFile(*text);
  if (!keys.ok()) return keys.status().Annotate(path);
  return ClusterKey(*keys);
}

ClusterKey::ClusterKey(std::string_view text) : ClusterKey(KeyRoles{.primary = std::string(text)}) {}
ClusterKey::ClusterKey(const KeyRoles& keys) : state_(std::make_shared<State>(keys)) {}

Status ClusterKey::Update(const KeyRoles& keys) {
  const auto current = state_->ring.Get();
  for (const std::string& key : keys.All()) {
    if (current->Has(key)) continue;
    for (const DerivedKey& known : current->keys) {
      if (known.text.starts_with(key))
        return {StatusCode::kInvalidArgument, "a key is truncated; copy the file again"};
      if (key.find('\n') != std::string::npos && key.find(known.text) != std::string::npos)
        return {StatusCode::kInvalidArgument, "an additional line must start with 'accept' or 'retired'"};
    }
  }
  State::Ring next(keys);
  for (const DerivedKey& known : current->keys) {
    if (!next.Has(known.text)) next.keys.push_back(known);
  }
  state_->ring.Set(std::move(next));
  return {};
}

KeyRoles ClusterKey::Fingerprints() const { return state_->ring.Get()->fingerprints; }

void ClusterKey::Sign(proto::Command& request) const {
  SignRequest(request, kServerAccessKey, state_->ring.Get()->primary().SecretFor(request.code));
}

void ClusterKey::Cosign(proto::Command& request, std::string_view access_key,
                        std::string_view secret_key) const {
  const auto ring = state_->ring.Get();
  const std::string& fingerprint = ring->fingerprints.primary;
  request.ext.Set(kServerSignatureField, fingerprint);
  SignRequest(request, access_key, ring->primary().SecretFor(request.code));
  request.ext.Set(kServerSignatureField, fingerprint + *request.ext.Find(kSignatureField));
  // The user signs last, because Apache's brokers include every field in the content.
  SignRequest(request, access_key, secret_key);
}

bool ClusterKey::IsNamedAsCosigner(const proto::CommandView& request) const {
  const auto field = request.Ext(kServerSignatureField);
  return field && state_->ring.Get()->fingerprints.Authenticates(field->substr(0, kKeyFingerprintDigits));
}

bool ClusterKey::HasSigned(const proto::CommandView& request) const {
  proto::CommandView as_signed = request;
  std::vector<proto::ExtEntry> fields;
  if (request.Ext(kAccessKeyField) != kServerAccessKey) {
    if (!IsNamedAsCosigner(request)) return false;
    const std::string_view cosignature = *request.Ext(kServerSignatureField);
    fields.assign(request.ext.begin(), request.ext.end());
    for (auto& [name, value] : fields) {
      if (name == kServerSignatureField) value = cosignature.substr(0, kKeyFingerprintDigits);
      if (name == kSignatureField) value = cosignature.substr(kKeyFingerprintDigits);
    }
    as_signed.ext = fields;
  }
  const auto ring = state_->ring.Get();
  return std::ranges::any_of(ring->authenticating(), [&as_signed](const DerivedKey& key) {
    return HasValidSignature(as_signed, key.SecretFor(as_signed.code));
  });
}

std::string ClusterKey::Prove(std::string_view nonce) const {
  return state_->ring.Get()->primary().Prove(nonce);
}

bool ClusterKey::HasProven(std::string_view nonce, std::string_view proof) const {
  if (proof.size() != kProofBytes) return false;
  const auto ring = state_->ring.Get();
  return std::ranges::any_of(ring->authenticating(), [&](const DerivedKey& key) {
    return CRYPTO_memcmp(key.Prove(nonce).data(), proof.data(), kProofBytes) == 0;
  });
}

std::string ClusterKey::Encrypt(std::string_view plaintext) const {
  const auto ring = state_->ring.Get();
  std::string tag(kSivTagBytes, '\0');
  std::string encrypted;
  ORBITMQ_CHECK(RunAesSiv(CipherDirection::kEncrypt, ring->primary().encryption, plaintext, tag, encrypted),
                "OpenSSL cannot encrypt with AES-256-SIV");
  return tag + encrypted;
}

Result<std::string> ClusterKey::Decrypt(std::string_view ciphertext) const {
  const auto ring = state_->ring.Get();
  std::string tag(ciphertext.substr(0, kSivTagBytes));
  const std::string_view encrypted = ciphertext.substr(tag.size());
  for (const DerivedKey& key : ring->keys) {
    std::string plaintext;
    if (!encrypted.empty() && RunAesSiv(CipherDirection::kDecrypt, key.encryption, encrypted, tag, plaintext))
      return plaintext;
  }
  return Status(
      StatusCode::kPermissionDenied,
      "the data was encrypted with another cluster key, or has been modified; if it is older than a "
      "rotation, add the line 'retired OLD_KEY' to the key file");
}

std::vector<std::string> ClusterKey::RecoveryPasswords() const {
  const auto ring = state_->ring.Get();
  std::vector<std::string> passwords;
  for (const DerivedKey& key : ring->authenticating())
    passwords.push_back(AsciiLower(ToHex(DeriveKey("recovery", key.text).substr(0, kRecoveryPasswordBytes))));
  return passwords;
}

}  // namespace orbitmq::net
