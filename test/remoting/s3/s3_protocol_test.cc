// SPDX-License-Identifier: Apache-2.0
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/s3/s3_protocol.h"

namespace orbitmq::net {
namespace {

Result<S3Address> AddressOf(const std::string& text, std::map<std::string, std::string> variables = {}) {
  return ParseS3Address(text, [&](const char* name) { return variables[name]; });
}

std::string SummaryOf(const Result<S3Address>& a) {
  return StrCat(a->scheme, " ", a->host, a->bucket_path, " ", a->prefix, " ", a->region, " ", a->ca_file);
}

TEST(S3Address, NoEndpoint_IsAmazon) {
  EXPECT_EQ(SummaryOf(AddressOf("s3://logs")), "https logs.s3.us-east-1.amazonaws.com  us-east-1 ");
  EXPECT_EQ(SummaryOf(AddressOf("s3://a.b/x//y/?region=cn-1")),
            "https s3.cn-1.amazonaws.com.cn/a.b x/y/ cn-1 ");
}

TEST(S3Address, Parameters_OverrideTheEnvironment) {
  const std::map<std::string, std::string> variables{{"AWS_ENDPOINT_URL_S3", "http://[::1]:9/"},
                                                     {"AWS_ENDPOINT_URL", "http://b.example"},
                                                     {"AWS_DEFAULT_REGION", "r1"},
                                                     {"AWS_CA_BUNDLE", "/one"}};
  EXPECT_EQ(SummaryOf(AddressOf("s3://logs/p", variables)), "http [::1]:9/logs p/ r1 /one");
  EXPECT_EQ(SummaryOf(AddressOf("s3://logs?endpoint=https://c.example&region=r2&caFile=/two&addressing=host",
                                variables)),
            "https logs.c.example  r2 /two");
}

TEST(S3Address, Invalid_IsRejectedWithoutQuotingIt) {
  for (const char* text :
       {"HIDDEN", "s3://", "s3://id:HIDDEN@logs", "s3://id:SE/HIDDEN@logs", "s3://logs/../x",
        "s3://logs?key=HIDDEN", "s3://logs?HIDDEN", "s3://logs/p&key=HIDDEN",
        "s3://logs?region=", "s3://logs?region=a&region=b", "s3://logs?region=a/HIDDEN",
        "s3://logs?addressing=HIDDEN", "s3://logs?endpoint=http://localhost:HIDDEN@a",
        "s3://logs?endpoint=http://localhost:HIDDEN", "s3://logs?endpoint=file:///HIDDEN"}) {
    const Status status = AddressOf(text).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << text;
    EXPECT_EQ(status.text().find("HIDDEN"), std::string::npos) << text;
  }
}

// The inputs and signatures are the test vectors of Amazon's S3 API reference.
TEST(S3Signature, PublishedExamples_Match) {
  const S3Address address{.host = "examplebucket.s3.amazonaws.com", .region = "us-east-1"};
  const S3Credentials credentials{"id", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
  const auto sign = [&](const S3Request& request) {
    return std::string(
        Split(SignS3Request(request, {address, credentials, WallTime(Millis(1'369'353'600'000))})
                  .headers.back(),
              '=')
            .back());
  };
  EXPECT_EQ(sign({.key = "test.txt", .headers = {{"range", "bytes=0-9"}}}),
            "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
  EXPECT_EQ(sign({.query = {{"prefix", "J"}, {"max-keys", "2"}}}),
            "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
}

std::string ListingOf(const char* first, const char* second) {
  return StrCat("<ListBucketResult><IsTruncated>true</IsTruncated><Contents><Key>", first,
                "</Key><Size>1</Size></Contents><Contents><Size>2</Size><Key>", second,
                "</Key></Contents></ListBucketResult>");
}

TEST(S3Listing, Entities_AreDecoded) {
  const auto page = DecodeS3Listing(ListingOf("a", "b&amp;&#34;&#x3C;"), {""});
  ASSERT_TRUE(page.ok());
  EXPECT_TRUE(page->truncated);
  EXPECT_EQ(page->objects.at(1).key, "b&\"<");
  EXPECT_EQ(page->objects.at(1).bytes, 2);
}

TEST(S3Listing, TruncatedGarbledOrUnordered_IsAnError) {
  const std::string good = ListingOf("pb", "pc");
  for (size_t size = 0; size < good.size(); ++size)
    EXPECT_FALSE(DecodeS3Listing(good.substr(0, size), {"p"}).ok()) << size;
  for (size_t at = good.find("<IsTruncated>"); at < good.size(); ++at)
    EXPECT_FALSE(DecodeS3Listing(std::string(good).replace(at, 1, "&"), {"p"}).ok()) << at;
  for (const char* second : {"pa", "pb", "q", "", "pc&;", "pc&#999;"})
    EXPECT_FALSE(DecodeS3Listing(ListingOf("pb", second), {"p"}).ok()) << second;
  EXPECT_FALSE(DecodeS3Listing(good, {"p", "pb"}).ok());
}

TEST(S3Range, ShortBody_IsAcceptedOnlyAtTheEndOfTheObject) {
  EXPECT_EQ(DecodeS3Range({206, "bytes 2-3/4", "cd"}, {2, 5})->view(), "cd");
  EXPECT_TRUE(DecodeS3Range({416, "", "<Code>InvalidRange</Code>"}, {2, 5})->empty());
  for (const char* range : {"", "bytes 2-3/9", "bytes 0-1/4", "bytes 2-4/5", "bytes 2-3/*"})
    EXPECT_EQ(DecodeS3Range({206, range, "cd"}, {2, 5}).status().code(), StatusCode::kUnavailable) << range;
}

}  // namespace
}  // namespace orbitmq::net
