// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "remoting/rpc/request_signature.h"

namespace orbitmq::net {
namespace {

proto::Command SignedRequest(std::string_view secret, std::string_view token = {}) {
  proto::Command request;
  request.ext.Set("topic", "T1");
  request.ext.Set("queueId", "0");
  SignRequest(request, "alice", secret, token);
  return request;
}

bool Verifies(const proto::Command& request, std::string_view secret,
              std::vector<proto::ExtEntry> added_fields = {}) {
  for (const auto& [key, value] : request.ext.entries()) added_fields.push_back({key, value});
  const Bytes body = request.JoinedBody();
  proto::CommandView view;
  view.ext = added_fields;
  view.body = body.view();
  return HasValidSignature(view, secret);
}

TEST(RequestSignatureTest, MatchesApache) {
  EXPECT_EQ(*SignedRequest("secret").ext.Find("Signature"), "tpvRJEY1/bwirpjbEqS4iKYkg8Y=");
}

// The expected values come from Python's hmac module.
TEST(RequestSignatureTest, HashesOnlySecretsLongerThanABlock) {
  EXPECT_EQ(*SignedRequest(std::string(64, 'k')).ext.Find("Signature"), "GB06DMIK5scx6Hx6I81J1EZjT+I=");
  EXPECT_EQ(*SignedRequest(std::string(65, 'k')).ext.Find("Signature"), "A0Ya9pF55DbRv4xlTrP1UjOtZvs=");
}

// Each signature is the next secret, so the last one, which comes from Python's hmac module, covers all.
TEST(RequestSignatureTest, FieldsAndBodiesOfAnyLength_AreHashedInKeyOrder) {
  std::string secret = "secret";
  for (size_t length = 0; length < 600; ++length) {
    proto::Command request;
    request.ext.Set("\xC3\xA9", "2");
    request.ext.Set("ab", "1");
    request.ext.Set("a", std::string(length, 'v'));
    request.ext.Set("", "0");
    request.body = {Bytes(std::string(length, 'b'))};
    SignRequest(request, "alice", secret);
    ASSERT_TRUE(Verifies(request, secret)) << length;
    secret = *request.ext.Find("Signature");
  }
  EXPECT_EQ(secret, "fAfaWvbG98Ln0ndiqD/LDFmiCOs=");
}

TEST(RequestSignatureTest, CoversSecretFieldsAndBody) {
  proto::Command request;
  request.ext.Set("topic", "T1");
  request.body = {Bytes(std::string("two ")), Bytes(std::string("pieces"))};
  SignRequest(request, "alice", "secret", "token");
  EXPECT_TRUE(Verifies(request, "secret"));
  EXPECT_FALSE(Verifies(request, "Secret"));
  EXPECT_FALSE(Verifies(request, "secret", {{"queueId", "1"}}));
  request.body.pop_back();
  EXPECT_FALSE(Verifies(request, "secret"));
}

TEST(RequestSignatureTest, SigningAgainReplacesTheSignature) {
  proto::Command request = SignedRequest("old");
  SignRequest(request, "bob", "new");
  EXPECT_TRUE(Verifies(request, "new"));
}

TEST(RequestSignatureTest, AcceptsFieldsThatApacheClientsDoNotSign) {
  const proto::Command request = SignedRequest("secret");
  EXPECT_TRUE(Verifies(request, "secret", {{"__ZONE_NAME", "east"}, {"__ZONE_MODE", "true"}}));
  EXPECT_TRUE(Verifies(request, "secret", {{"SecurityToken", "token"}}));
  EXPECT_TRUE(Verifies(request, "secret", {{"_UNIQUE_KEY_QUERY", "true"}}));
  EXPECT_TRUE(Verifies(SignedRequest("secret", "token"), "secret", {{"__ZONE_NAME", "east"}}));
}

TEST(RequestSignatureTest, SkipsCombinationsThatNoClientSends) {
  proto::Command request;
  EXPECT_FALSE(
      Verifies(SignedRequest("secret"), "secret", {{"SecurityToken", "t"}, {"__ZONE_NAME", "east"}}));
  request.body = {Bytes(std::string("body"))};
  SignRequest(request, "alice", "secret");
  EXPECT_TRUE(Verifies(request, "secret", {{"__ZONE_NAME", "east"}}));
  EXPECT_FALSE(Verifies(request, "secret", {{"_UNIQUE_KEY_QUERY", "true"}}));
}

TEST(RequestSignatureTest, RejectsMissingSignatureAndDuplicateKeys) {
  EXPECT_FALSE(Verifies({}, ""));
  // An empty value leaves the signed content unchanged.
  EXPECT_TRUE(Verifies(SignedRequest("secret"), "secret", {{"other", ""}}));
  EXPECT_FALSE(Verifies(SignedRequest("secret"), "secret", {{"topic", ""}}));
}

}  // namespace
}  // namespace orbitmq::net
