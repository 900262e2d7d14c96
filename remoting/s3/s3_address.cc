// SPDX-License-Identifier: Apache-2.0
#include "remoting/s3/s3_address.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::net {
namespace {

Status BadS3Address(std::string_view why) {
  return {StatusCode::kInvalidArgument, StrCat("invalid S3 address: ", why)};
}

std::pair<std::string_view, std::string_view> SplitOnce(std::string_view text, const char* separator) {
  const size_t at = text.find(separator);
  if (at == std::string_view::npos) return {text, {}};
  return {text.substr(0, at), text.substr(at + std::string_view(separator).size())};
}

bool IsHostAndPort(std::string_view text) {
  if (const size_t colon = text.rfind(':'); colon != std::string_view::npos && !text.ends_with(']')) {
    if (ParseInt<uint16_t>(text.substr(colon + 1)).value_or(0) == 0) return false;
    text = text.substr(0, colon);
  }
  return IsAlphanumericOr(text, text.starts_with('[') && text.ends_with(']') ? "[]:." : "-._");
}

}  // namespace

std::string ProcessVariable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

bool IsAlphanumericOr(std::string_view text, const char* punctuation) {
  return !text.empty() && std::ranges::all_of(text, [punctuation](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view(punctuation).find(c) != std::string_view::npos;
  });
}

std::string AmazonEndpoint(std::string_view service, const S3Address& address) {
  return StrCat("https://", service, ".", address.region, ".amazonaws.com",
                address.region.starts_with("cn-") ? ".cn" : "");
}

Result<S3Address> ParseS3Address(std::string_view text, const VariableLookup& variable) {
  if (!text.starts_with("s3://")) return BadS3Address("expected s3://BUCKET[/PREFIX][?NAME=VALUE&...]");
  const auto [path, query] = SplitOnce(text.substr(5), "?");
  if (path.find('@') != std::string_view::npos)
    return BadS3Address("it must not contain credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  const auto [bucket, prefix] = SplitOnce(path, "/");
  if (bucket.find(':') != std::string_view::npos)
    return BadS3Address(
        "it begins with the bucket, not the server: s3://BUCKET?endpoint=http[s]://HOST:PORT");
  if (bucket.size() < 3 || !IsAlphanumericOr(bucket, "-._"))
    return BadS3Address("a bucket's name has at least 3 letters, digits or characters of -._");
  S3Address out{.name = StrCat("s3://", bucket, "/")};
  for (const std::string_view part : Split(prefix, '/')) {
    if (part.empty()) continue;
    if (part == "." || part == ".." || !IsAlphanumericOr(part, "-._="))
      return BadS3Address("a prefix has only letters, digits and characters of -._=/ and no part . or ..");
    StrAppend(out.prefix, part, "/");
  }
  std::map<std::string_view, std::string> given;
  for (const std::string_view parameter : Split(query, '&')) {
    if (parameter.empty()) continue;
    const auto [name, value] = SplitOnce(parameter, "=");
    if (name != "endpoint" && name != "region" && name != "caFile" && name != "addressing")
      return BadS3Address(
          "unknown parameter; use endpoint, region, caFile or addressing, and put credentials in "
          "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    if (value.empty() || !given.emplace(name, value).second)
      return BadS3Address(StrCat(name, " needs exactly one value"));
  }
  for (const auto& [name, fallback] : {std::pair{"endpoint", "AWS_ENDPOINT_URL_S3"},
                                       {"endpoint", "AWS_ENDPOINT_URL"},
                                       {"region", "AWS_REGION"},
                                       {"region", "AWS_DEFAULT_REGION"},
                                       {"caFile", "AWS_CA_BUNDLE"}}) {
    if (given[name].empty()) given[name] = variable(fallback);
  }
  out.ca_file = given["caFile"];
  out.region = given["region"].empty() ? "us-east-1" : given["region"];
  if (!IsAlphanumericOr(out.region, "-_")) return BadS3Address("region must be a name such as eu-west-1");
  std::string& endpoint = given["endpoint"];
  std::string& addressing = given["addressing"];
  // Amazon's wildcard certificate does not cover a bucket with a dot in its name.
  if (addressing.empty()) addressing = endpoint.empty() && IsAlphanumericOr(bucket, "-") ? "host" : "path";
  if (addressing != "host" && addressing != "path") return BadS3Address("addressing must be path or host");
  if (endpoint.empty()) endpoint = AmazonEndpoint("s3", out);
  if (endpoint.ends_with('/')) endpoint.pop_back();
  const auto [scheme, host] = SplitOnce(endpoint, "://");
  if ((scheme != "http" && scheme != "https") || !IsHostAndPort(host))
    return BadS3Address("endpoint (or AWS_ENDPOINT_URL) must be http[s]://HOST[:PORT], without credentials");
  out.scheme = scheme;
  out.host = addressing == "host" ? StrCat(bucket, ".", host) : std::string(host);
  if (addressing == "path") out.bucket_path = StrCat("/", bucket);
  return out;
}

}  // namespace orbitmq::net
