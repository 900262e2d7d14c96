// SPDX-License-Identifier: Apache-2.0
#include "remoting/s3/s3_credentials.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "common/base/time_text.h"
#include "common/config/text_file.h"
#include "remoting/protocol/json/json.h"

namespace orbitmq::net {
namespace {

constexpr std::chrono::minutes kRefreshBeforeExpiry{5};
constexpr std::chrono::seconds kEarlyRefreshInterval{10};
constexpr std::chrono::seconds kMetadataTimeout{2};
constexpr std::chrono::seconds kStsTimeout{10};

Status CredentialError(std::string text) { return {StatusCode::kPermissionDenied, std::move(text)}; }

bool FitsInHeader(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

Result<S3Credentials> Validated(S3Credentials found, std::string_view source) {
  if (!found.key_id.empty() && !found.secret.empty() && FitsInHeader(found.key_id + found.token))
    return found;
  return CredentialError(StrCat(source, " lacks a valid access key id or secret access key"));
}

// `field` returns a member of a credential service's response.
template <class Field>
Result<S3Credentials> DecodeTemporary(Field field, const char* token_name) {
  std::string text = field("Expiration");
  // Some services give nanoseconds.
  if (const size_t dot = text.find('.'); dot != std::string::npos)
    text.erase(dot, text.find_first_not_of("0123456789", dot + 1) - dot);
  const auto expires_ms = ParseTimeText(text, DefaultZone::kUtc);
  if (!expires_ms.ok()) return CredentialError("the response has no valid Expiration");
  return Validated(
      {field("AccessKeyId"), field("SecretAccessKey"), field(token_name), WallTime(Millis(*expires_ms))},
      "the response");
}

Result<S3Credentials> DecodeJsonCredentials(const Result<std::string>& text) {
  if (!text.ok()) return text.status();
  const auto json = proto::JsonDocument::Parse(*text);
  if (!json.ok()) return CredentialError("the response is not JSON");
  return DecodeTemporary(
      [&](const char* name) { return std::string(json->root()[name].Text().value_or("")); }, "Token");
}

std::string TrimmedVariable(const VariableLookup& variable, const char* name, std::string fallback) {
  std::string value(Trim(variable(name)));
  return value.empty() ? std::move(fallback) : std::move(value);
}

Result<std::string> ReadCredentialFile(FileSystem& files, const std::string& path) {
  const auto text = ReadTextFile(files, path, limits::kS3FileBytesMax, "#;");
  // A missing file must not look like a missing object.
  if (!text.ok()) return CredentialError(StrCat("cannot read credentials: ", text.status().text()));
  return std::string(Trim(*text));
}

}  // namespace

std::optional<Result<S3Credentials>> StaticS3Credentials(FileSystem& files, const VariableLookup& variable) {
  S3Credentials found{TrimmedVariable(variable, "AWS_ACCESS_KEY_ID", ""),
                      TrimmedVariable(variable, "AWS_SECRET_ACCESS_KEY", ""),
                      TrimmedVariable(variable, "AWS_SESSION_TOKEN", "")};
  if (!found.key_id.empty() || !found.secret.empty()) return Validated(found, "the environment");
  const bool required =
      !TrimmedVariable(variable, "AWS_SHARED_CREDENTIALS_FILE", variable("AWS_PROFILE")).empty();
  const std::string path =
      TrimmedVariable(variable, "AWS_SHARED_CREDENTIALS_FILE", variable("HOME") + "/.aws/credentials");
  if (!required && !files.Exists(path)) return std::nullopt;
  const auto text = ReadCredentialFile(files, path);
  if (!text.ok()) return text.status();
  const std::string section = StrCat("[", TrimmedVariable(variable, "AWS_PROFILE", "default"), "]");
  found = {};
  bool inside = false;
  for (const std::string_view line : Split(*text, '\n')) {
    if (Trim(line).starts_with('[')) inside = Trim(line).starts_with(section);
    const size_t equals = line.find('=');
    if (!inside || equals == std::string_view::npos) continue;
    const std::string name = AsciiLower(Trim(line.substr(0, equals)));
    const std::string_view value = Trim(line.substr(equals + 1));
    if (name == "aws_access_key_id") found.key_id = value;
    if (name == "aws_secret_access_key") found.secret = value;
    if (name == "aws_session_token") found.token = value;
  }
  if (!required && found.key_id.empty()) return std::nullopt;
  return Validated(found, StrCat("the profile ", section, " in ", path));
}

S3CredentialChain::S3CredentialChain(Dependencies dependencies) : deps_(std::move(dependencies)) {}

std::string S3CredentialChain::VariableOr(const char* name, std::string fallback) const {
  return TrimmedVariable(deps_.variable, name, std::move(fallback));
}

void S3CredentialChain::Get(Completion<S3Credentials> done) {
  CHECK_ON(deps_.executor);
  if (auto local = StaticS3Credentials(deps_.env.files(), deps_.variable)) return done(*std::move(local));
  const Clock& clock = deps_.env.clock();
  if (cached_ && clock.Wall() < cached_->expires) {
    done(*cached_);
    if (clock.Wall() + kRefreshBeforeExpiry < cached_->expires || clock.Monotonic() < next_early_refresh_)
      return;
    next_early_refresh_ = clock.Monotonic() + kEarlyRefreshInterval;
  } else {
    waiting_.push_back(std::move(done));
  }
  if (!std::exchange(refreshing_, true)) Refresh();
}

void S3CredentialChain::Forget(const S3Credentials& rejected) {
  if (cached_ && cached_->token == rejected.token) cached_.reset();
}

void S3CredentialChain::Refresh() {
  const auto run = [this](Async<S3Credentials> source, const char* context) {
    Spawn(deps_.executor, deps_.owner, std::move(source), [this, context](Result<S3Credentials> result) {
      if (result.status().code() == StatusCode::kCancelled) return;  // `this` may be gone.
      refreshing_ = false;
      if (result.ok()) {
        cached_ = *result;
      } else {
        result = CredentialError(StrCat(context, ": ", result.status().text()));
        if (waiting_.empty())
          deps_.env.log().Warn("S3 credentials expire soon", {{"error", result.status().text()}});
      }
      for (auto& done : std::exchange(waiting_, {})) done(result);
    });
  };
  if (!deps_.variable("AWS_WEB_IDENTITY_TOKEN_FILE").empty())
    return run(FromWebIdentity(), "cannot get credentials for the web identity");
  if (!VariableOr("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
                  deps_.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"))
           .empty())
    return run(FromContainer(), "cannot get the container's credentials");
  run(FromInstance(),
      "no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
      "AWS_SHARED_CREDENTIALS_FILE; the instance metadata service is unavailable");
}

Async<std::string> S3CredentialChain::Fetch(CurlRequest request) {
  if (!std::ranges::all_of(request.headers, FitsInHeader))
    co_return CredentialError("the token has invalid characters");
  if (!request.url.starts_with("http://") && !request.url.starts_with("https://"))
    co_return CredentialError("the service's address is not an HTTP or HTTPS URL");
  request.kind = CurlRequest::kCredentials;
  request.deadline = deps_.env.clock().Monotonic() + (request.bypass_proxy ? kMetadataTimeout : kStsTimeout);
  const auto response =
      co_await Await<CurlResponse>([&](auto done) { deps_.http.Send(request, std::move(done)); });
  if (!response.ok()) co_return response.status();
  if (response->status != 200 || response->oversized) co_return S3ErrorWithoutMessage(*response);
  co_return std::string(Trim(response->body));
}

Async<S3Credentials> S3CredentialChain::FromWebIdentity() {
  const std::string role = deps_.variable("AWS_ROLE_ARN");
  if (role.empty()) co_return CredentialError("AWS_ROLE_ARN is not set");
  const auto token = ReadCredentialFile(deps_.env.files(), deps_.variable("AWS_WEB_IDENTITY_TOKEN_FILE"));
  if (!token.ok()) co_return token.status();
  CurlRequest request;
  request.method = "POST";
  request.url = VariableOr("AWS_ENDPOINT_URL_STS",
                           VariableOr("AWS_ENDPOINT_URL", AmazonEndpoint("sts", deps_.address)));
  request.body = Bytes(StrCat("Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=", S3Escape(role),
                              "&RoleSessionName=", S3Escape(VariableOr("AWS_ROLE_SESSION_NAME", "orbitmq")),
                              "&WebIdentityToken=", S3Escape(*token)));
  const auto xml = co_await Fetch(request);
  if (!xml.ok()) co_return xml.status();
  co_return DecodeTemporary([&](const char* name) { return XmlText(*xml, name); }, "SessionToken");
}

Async<S3Credentials> S3CredentialChain::FromContainer() {
  CurlRequest request;
  request.bypass_proxy = true;
  request.url = deps_.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
  if (const auto path = deps_.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); path.starts_with('/'))
    request.url = "http://169.254.170.2" + path;
  Result<std::string> token = deps_.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
  if (const auto file = deps_.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); !file.empty())
    token = ReadCredentialFile(deps_.env.files(), file);
  if (!token.ok()) co_return token.status();
  if (!token->empty()) request.headers.push_back("authorization:" + *token);
  const auto json = co_await Fetch(request);
  co_return DecodeJsonCredentials(json);
}

Async<S3Credentials> S3CredentialChain::FromInstance() {
  if (EqualsIgnoreCase(deps_.variable("AWS_EC2_METADATA_DISABLED"), "true"))
    co_return CredentialError("AWS_EC2_METADATA_DISABLED is set");
  std::string service = VariableOr("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://169.254.169.254");
  if (service.ends_with('/')) service.pop_back();
  CurlRequest request;
  request.bypass_proxy = true;
  request.method = "PUT";
  request.url = service + "/latest/api/token";
  request.headers.emplace_back("x-aws-ec2-metadata-token-ttl-seconds:60");
  const auto token = co_await Fetch(request);
  if (!token.ok()) co_return token.status();
  request.method = "GET";
  request.url = service + "/latest/meta-data/iam/security-credentials/";
  request.headers[0] = "x-aws-ec2-metadata-token:" + *token;
  const auto role = co_await Fetch(request);
  if (!role.ok()) co_return role.status();
  request.url += S3Escape(*role, "-._+=,@");
  const auto json = co_await Fetch(request);
  co_return DecodeJsonCredentials(json);
}

}  // namespace orbitmq::net
