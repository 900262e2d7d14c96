// SPDX-License-Identifier: Apache-2.0
#include "common/base/md5.h"

#include <openssl/md5.h>

namespace orbitmq {

// OpenSSL 3 deprecates MD5() in favour of EVP_Digest, which takes global locks, rejects MD5 in FIPS mode, and
// stops working once exit() has run OpenSSL's cleanup.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
std::array<uint8_t, 16> Md5(std::string_view text) {
  std::array<uint8_t, 16> digest{};
  MD5(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  return digest;
}
#pragma GCC diagnostic pop

}  // namespace orbitmq
