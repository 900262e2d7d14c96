// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "remoting/access/cluster_key.h"

namespace orbitmq::net {
namespace {

TEST(ClusterKeyTest, Decrypt_OtherKeyOrModifiedData_Fails) {
  const ClusterKey key("one");
  const std::string encrypted = key.Encrypt("a password");
  EXPECT_EQ(encrypted.find("password"), std::string::npos);
  EXPECT_EQ(key.Decrypt(encrypted).value(), "a password");
  EXPECT_FALSE(ClusterKey("two").Decrypt(encrypted).ok());
  for (size_t i = 0; i < encrypted.size(); ++i) {
    std::string modified = encrypted;
    modified[i] ^= 1;
    EXPECT_FALSE(key.Decrypt(modified).ok()) << i;
    EXPECT_FALSE(key.Decrypt(encrypted.substr(0, i)).ok()) << i;
  }
}

TEST(ClusterKeyTest, HasSigned_OtherKeyOrRequestCode_IsFalse) {
  proto::Command request;
  request.code = 26;
  ClusterKey("one").Sign(request);
  std::vector<proto::ExtEntry> fields;
  for (const auto& [key, value] : request.ext.entries()) fields.push_back({key, value});
  proto::CommandView view;
  view.code = request.code;
  view.ext = fields;
  EXPECT_TRUE(ClusterKey("one").HasSigned(view));
  EXPECT_FALSE(ClusterKey("two").HasSigned(view));
  view.code = 3005;
  EXPECT_FALSE(ClusterKey("one").HasSigned(view));
}

}  // namespace
}  // namespace orbitmq::net
