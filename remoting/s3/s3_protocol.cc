// SPDX-License-Identifier: Apache-2.0
#include "remoting/s3/s3_protocol.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <ctime>
#include <utility>
#include <vector>

#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "common/base/strings.h"
#include "common/message/percent_encoding.h"

namespace orbitmq::net {
namespace {

std::string S3Hmac(const std::string& key, std::string_view text) {
  std::string mac(SHA256_DIGEST_LENGTH, '\0');
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const uint8_t*>(text.data()),
       text.size(), reinterpret_cast<uint8_t*>(mac.data()), nullptr);
  return mac;
}

// Returns 0 unless the entity stands for an ASCII character. Servers send all others as UTF-8.
char DecodeXmlEntity(std::string_view entity) {
  for (const auto& [name, c] :
       {std::pair{"amp", '&'}, {"lt", '<'}, {"gt", '>'}, {"quot", '"'}, {"apos", '\''}}) {
    if (entity == name) return c;
  }
  if (!entity.starts_with('#')) return 0;
  const bool hex = entity.starts_with("#x");
  const char* const end = entity.data() + entity.size();
  uint8_t code = 0;
  const bool parsed = std::from_chars(entity.data() + (hex ? 2 : 1), end, code, hex ? 16 : 10).ptr == end;
  return parsed && code < 128 ? static_cast<char>(code) : '\0';
}

Status DescribeS3Error(const CurlResponse& response, std::string_view message) {
  constexpr size_t kMessageBytesMax = 400;
  const std::string code = XmlText(response.body, "Code");
  std::string text = StrCat("HTTP ", response.status);
  if (code.size() <= 64 && IsAlphanumericOr(code, ".")) StrAppend(text, " ", code);
  if (!message.empty()) StrAppend(text, " (", Printable(message, kMessageBytesMax), ")");
  const bool denied = response.status == 401 || response.status == 403 || code == "ExpiredToken";
  if (response.oversized) text += "; the response is too large";
  // Alibaba OSS and Tencent COS take the bucket's name only in the host.
  if (code == "SecondLevelDomainForbidden" || code == "PathStyleDomainForbidden") {
    text += "; add addressing=host to the address";
  } else if (denied) {
    text += "; check the credentials, their permissions and this machine's clock";
  }
  if (code == "NoSuchBucket") text += "; create the bucket first";
  if (response.status / 100 == 3 || code == "AuthorizationHeaderMalformed")
    text += "; check the region and the endpoint";
  return {denied ? StatusCode::kPermissionDenied : StatusCode::kUnavailable, text};
}

}  // namespace

std::string S3PayloadHash(std::string_view bytes) {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size(),
         reinterpret_cast<uint8_t*>(digest.data()));
  return AsciiLower(ToHex(digest));
}

std::string S3Escape(std::string_view text, const char* keep) {
  return PercentEncode(text, [keep](char byte) { return IsAlphanumericOr({&byte, 1}, keep); });
}

CurlRequest SignS3Request(S3Request request, const S3Signer& signer) {
  const std::time_t seconds = ToEpochMillis(signer.now) / 1000;
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  std::string stamp(32, '\0');
  stamp.resize(std::strftime(stamp.data(), stamp.size(), "%Y%m%dT%H%M%SZ", &parts));
  request.headers["host"] = signer.address.host;
  request.headers["x-amz-content-sha256"] = request.body_hash;
  request.headers["x-amz-date"] = stamp;
  if (!signer.credentials.token.empty()) request.headers["x-amz-security-token"] = signer.credentials.token;

  std::string path = signer.address.bucket_path;
  if (path.empty() || !request.key.empty()) StrAppend(path, "/", S3Escape(request.key, "-._~/"));
  std::string query;
  for (const auto& [name, value] : request.query)
    StrAppend(query, query.empty() ? "" : "&", name, "=", S3Escape(value));
  CurlRequest out{
      .kind = request.method == "GET" ? CurlRequest::kRead : CurlRequest::kWrite,
      .method = request.method,
      .url = StrCat(signer.address.scheme, "://", signer.address.host, path, query.empty() ? "" : "?", query),
      .body = request.body,
      .response_bytes_max = request.response_bytes_max};
  std::string names;
  for (const auto& [name, value] : request.headers) {
    out.headers.push_back(StrCat(name, ":", value));
    StrAppend(names, names.empty() ? "" : ";", name);
  }
  const std::string canonical = StrCat(request.method, "\n", path, "\n", query, "\n", Join(out.headers, "\n"),
                                       "\n\n", names, "\n", request.body_hash);
  const std::string scope = StrCat(stamp.substr(0, 8), "/", signer.address.region, "/s3/aws4_request");
  std::string key = "AWS4" + signer.credentials.secret;
  for (const std::string_view part : Split(scope, '/')) key = S3Hmac(key, part);
  const std::string signature =
      S3Hmac(key, StrCat("AWS4-HMAC-SHA256\n", stamp, "\n", scope, "\n", S3PayloadHash(canonical)));
  out.headers.push_back(StrCat("authorization:AWS4-HMAC-SHA256 Credential=", signer.credentials.key_id, "/",
                               scope, ", SignedHeaders=", names,
                               ", Signature=", AsciiLower(ToHex(signature))));
  return out;
}

std::string XmlText(std::string_view xml, const char* name) {
  const std::string tag = StrCat("<", name, ">");
  const size_t begin = xml.find(tag);
  if (begin == std::string_view::npos) return "";
  std::string text;
  for (xml.remove_prefix(begin + tag.size()); !xml.empty() && xml[0] != '<';) {
    const size_t last = xml[0] == '&' ? xml.find(';') : 0;
    if (last == std::string_view::npos) return "";
    text += last == 0 ? xml[0] : DecodeXmlEntity(xml.substr(1, last - 1));
    if (text.back() == '\0') return "";
    xml.remove_prefix(last + 1);
  }
  return xml.starts_with(StrCat("</", name, ">")) ? text : "";
}

Status S3ErrorWithoutMessage(const CurlResponse& response) { return DescribeS3Error(response, ""); }

Status S3Error(const CurlResponse& response) {
  return DescribeS3Error(response, XmlText(response.body, "Message"));
}

void RedactCredentials(const S3Credentials& credentials, std::string& text) {
  for (const std::string& secret : {credentials.secret, credentials.token}) {
    if (!secret.empty()) text = Join(Split(text, secret), "***");
  }
}

Result<Bytes> DecodeS3Range(CurlResponse response, ByteRange range) {
  if (response.status / 100 != 2) {
    const std::string code = XmlText(response.body, "Code");
    if (response.status == 404 && code == "NoSuchKey") return Status(StatusCode::kNotFound, "no such object");
    if (response.status == 416 && code == "InvalidRange") return Bytes();
    return S3Error(response);
  }
  // HTTP lets a server ignore a range, as Alibaba OSS does if it ends beyond the object.
  if (response.status == 200 && range.offset == 0 && !response.oversized && response.content_range.empty())
    return Bytes(std::move(response.body));
  const int64_t total = ParseInt<int64_t>(Split(response.content_range, '/').back()).value_or(0);
  const int64_t count = total > range.offset ? std::min(range.bytes, total - range.offset) : -1;
  if (response.oversized || count != std::ssize(response.body) ||
      response.content_range != StrCat("bytes ", range.offset, "-", range.offset + count - 1, "/", total)) {
    return Status(StatusCode::kUnavailable, "the server did not return the requested range");
  }
  return Bytes(std::move(response.body));
}

Result<ObjectPage> DecodeS3Listing(std::string_view xml, const ObjectListing& listing) {
  const Status malformed(StatusCode::kUnavailable, "the server's listing is incomplete or malformed");
  const std::string truncated = XmlText(xml, "IsTruncated");
  const std::vector<std::string_view> entries = Split(xml, "<Contents>");
  if (!Trim(xml).ends_with("</ListBucketResult>") || (truncated != "true" && truncated != "false") ||
      entries.size() != Split(xml, "</Contents>").size() || entries.size() != Split(xml, "<Key>").size()) {
    return malformed;
  }
  ObjectPage page{.objects = {}, .truncated = truncated == "true"};
  for (size_t i = 1; i < entries.size(); ++i) {
    ObjectEntry entry{XmlText(entries[i], "Key"),
                      ParseInt<int64_t>(XmlText(entries[i], "Size")).value_or(-1)};
    if (entry.key.empty() || entry.bytes < 0 || !entry.key.starts_with(listing.prefix)) return malformed;
    if (entry.key <= (page.objects.empty() ? listing.after : page.objects.back().key))
      return Status(StatusCode::kUnavailable, "the server does not list keys in ascending order");
    page.objects.push_back(std::move(entry));
  }
  if (page.truncated && page.objects.empty() && XmlText(xml, "NextContinuationToken").empty())
    return malformed;
  return page;
}

}  // namespace orbitmq::net
