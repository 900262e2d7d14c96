// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "common/env/object_store.h"
#include "remoting/s3/curl_client.h"
#include "remoting/s3/s3_address.h"

// Signs S3 requests and decodes their responses, without any I/O. Threads: any.
namespace orbitmq::net {

struct S3Credentials {
  std::string key_id{};
  std::string secret{};
  std::string token{};  // Empty for permanent credentials.
  WallTime expires = WallTime::max();
};

std::string S3PayloadHash(std::string_view bytes);  // SHA-256 in lower-case hex.
// Percent-encodes everything except letters, digits and the characters of `keep`.
std::string S3Escape(std::string_view text, const char* keep = "-._~");

struct S3Request {
  std::string method = "GET";
  std::string key{};  // Includes the address's prefix. Empty for a request to the bucket.
  std::map<std::string, std::string> query{};
  std::map<std::string, std::string> headers{};  // With lower-case names.
  Bytes body{};
  std::string body_hash = S3PayloadHash("");
  size_t response_bytes_max = limits::kS3SmallResponseBytesMax;
};

struct S3Signer {
  const S3Address& address;
  const S3Credentials& credentials;
  WallTime now;
};
// Applies Signature Version 4. The caller sets the deadline.
CurlRequest SignS3Request(S3Request request, const S3Signer& signer);

// The text of the first element of that name, or "" if there is none or it is malformed.
std::string XmlText(std::string_view xml, const char* name);

// Describes a failed request by its status and error code. Never returns kNotFound.
Status S3ErrorWithoutMessage(const CurlResponse& response);
// Adds the server's message. It can quote credentials, so call RedactCredentials first.
Status S3Error(const CurlResponse& response);
void RedactCredentials(const S3Credentials& credentials, std::string& text);

// These return kUnavailable for a malformed response, because kCorrupt would blame the stored object.
Result<Bytes> DecodeS3Range(CurlResponse response, ByteRange range);
Result<ObjectPage> DecodeS3Listing(std::string_view xml, const ObjectListing& listing);

}  // namespace orbitmq::net
