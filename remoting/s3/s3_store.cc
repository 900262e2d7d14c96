// SPDX-License-Identifier: Apache-2.0
#include "remoting/s3/s3_store.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "common/base/base64.h"
#include "common/base/md5.h"
#include "common/base/strings.h"
#include "common/env/async.h"
#include "common/env/log_throttle.h"
#include "common/env/platform.h"
#include "remoting/s3/s3_credentials.h"

namespace orbitmq::net {
namespace {

constexpr int64_t kSlowestBytesPerSecond = 256 << 10;
constexpr Millis kThrottledBackoffMax{10'000};

bool IsTransient(const Result<CurlResponse>& response) {
  if (!response.ok()) return response.status().code() != StatusCode::kPermissionDenied;
  const long status = response->status;
  return (status >= 500 && status != 501) || status == 408 || status == 429 ||
         (status == 400 && XmlText(response->body, "Code") == "RequestTimeout");
}

bool IsThrottled(const Result<CurlResponse>& response) {
  return response.ok() && (response->status == 503 || response->status == 429);
}

bool RejectsToken(const Result<CurlResponse>& response) {
  if (!response.ok() || response->status / 100 != 4) return false;
  const std::string code = XmlText(response->body, "Code");
  return code == "ExpiredToken" || code == "InvalidToken" || code == "TokenRefreshRequired";
}

// Threads: operations are coroutines on `control_`. Bodies are hashed on `hasher_`, so that an upload does
// not delay reads.
class S3Store final : public ObjectStore {
 public:
  S3Store(Env& env, S3Address address, S3Options options, std::unique_ptr<CurlClient> http)
      : clock_(env.clock()),
        log_(env.log()),
        address_(std::move(address)),
        options_(std::move(options)),
        random_(env.NewRandom("s3")),
        control_(env.NewExecutor({.name = "s3", .kind = ExecutorKind::kMayBlock})),
        hasher_(env.NewExecutor({.name = "s3-hash", .urgency = Urgency::kBackground})),
        http_(std::move(http)),
        credentials_({env, *control_, owner_, *http_, address_, options_.variable}) {}

  ~S3Store() override {
    alive_.reset();
    control_->Stop();
    hasher_->Stop();
  }

  void Put(std::string key, Bytes content, Completion<Done> done) override {
    ORBITMQ_CHECK(!key.empty(), "an empty key would address the bucket");
    Submit(Describe("PUT", key),
           Write({.method = "PUT",
                  .key = address_.prefix + key,
                  .headers = {{"content-type", "application/octet-stream"}},
                  .body = std::move(content)}),
           std::move(done));
  }
  void Delete(std::string key, Completion<Done> done) override {
    ORBITMQ_CHECK(!key.empty(), "an empty key would address the bucket");
    Submit(Describe("DELETE", key), Write({.method = "DELETE", .key = address_.prefix + key}),
           std::move(done));
  }
  void Get(std::string key, ByteRange range, Completion<Bytes> done) override {
    ORBITMQ_CHECK(range.offset >= 0 && range.bytes > 0 && range.bytes <= INT64_MAX - range.offset,
                  "invalid range");
    Submit(Describe("GET", key), ReadRange(address_.prefix + key, range), std::move(done));
  }
  void List(ObjectListing listing, Completion<ObjectPage> done) override {
    Submit(Describe("LIST", listing.prefix), ReadPage(listing), std::move(done));
  }

 private:
  std::string Describe(const char* verb, std::string_view key) const {
    return StrCat(verb, " ", address_.name, address_.prefix, Printable(key, 1024));
  }

  template <class T>
  void Submit(std::string what, Async<T> operation, Completion<T> done) {
    if (owner_.expired()) return;  // A cancelled completion is retrying.
    Spawn(*control_, owner_, std::move(operation),
          [what = std::move(what), done = std::move(done)](Result<T> result) mutable {
            if (!result.ok()) return done(result.status().Annotate(what));
            done(std::move(result));
          });
  }

  MonoTime DeadlineFor(int64_t bytes) const {
    return clock_.Monotonic() + options_.timeout +
           std::chrono::seconds(std::min<int64_t>(bytes, INT32_MAX) / kSlowestBytesPerSecond);
  }

  // Returns the outcome of the last attempt.
  Async<CurlResponse> Exchange(S3Request request, MonoTime deadline) {
    Millis backoff = options_.first_backoff;
    bool renewed = false;
    const MonoTime began = clock_.Monotonic();
    const Duration allowed = deadline - began;
    const MonoTime throttled_until =
        request.method == "DELETE" ? deadline : began + options_.throttling_timeout;
    for (int attempt = 1;; ++attempt) {
      const auto credentials =
          co_await Await<S3Credentials>([&](auto done) { credentials_.Get(std::move(done)); });
      if (!credentials.ok()) co_return credentials.status();
      CurlRequest outgoing = SignS3Request(request, {address_, *credentials, clock_.Wall()});
      outgoing.deadline = deadline;
      auto response =
          co_await Await<CurlResponse>([&](auto done) { http_->Send(std::move(outgoing), std::move(done)); });
      if (response.ok() && response->status / 100 != 2) RedactCredentials(*credentials, response->body);
      if (RejectsToken(response) && !std::exchange(renewed, true)) {
        credentials_.Forget(*credentials);
        continue;
      }
      const MonoTime next =
          clock_.Monotonic() + Millis(random_.Between(backoff.count() / 2, backoff.count()));
      const bool waits = IsThrottled(response) && options_.throttling_timeout > Millis(0);
      if (waits ? next >= throttled_until
                : !IsTransient(response) || attempt >= limits::kS3AttemptsMax || next >= deadline)
        co_return std::move(response);
      if (waits) {
        if (throttling_notices_.Allows(clock_))
          log_.Warn("the bucket asks for fewer requests; retrying", {{"error", S3Error(*response).text()}});
        --attempt;
        deadline = std::max(deadline, std::min(next + allowed, throttled_until));
      }
      const auto slept = co_await SleepUntil(*control_, next);
      if (!slept.ok()) co_return slept.status();
      backoff = waits ? std::min(backoff * 3, kThrottledBackoffMax) : backoff * 3;
    }
  }

  Async<Done> Write(S3Request request) {
    const auto hashed = co_await RunOn(*hasher_, [&] {
      if (owner_.expired() || request.method != "PUT") return Status();
      request.body_hash = S3PayloadHash(request.body.view());
      // Object Lock needs a checksum, and this is the only kind that every provider knows.
      const auto digest = Md5(request.body.view());
      request.headers["content-md5"] = Base64(std::string(digest.begin(), digest.end()));
      return Status();
    });
    if (!hashed.ok()) co_return hashed.status();
    const MonoTime deadline = DeadlineFor(std::ssize(request.body));
    const auto response = co_await Exchange(request, deadline);
    if (!response.ok()) co_return response.status();
    // A body means an error document, or a web server that is not S3.
    if ((response->status == 200 || response->status == 204) && IsBlank(response->body) &&
        !response->oversized)
      co_return Done{};
    if (request.method == "DELETE" && XmlText(response->body, "Code") == "NoSuchKey") co_return Done{};
    co_return S3Error(*response);
  }

  Async<Bytes> ReadRange(std::string key, ByteRange range) {
    S3Request request;
    request.key = std::move(key);
    request.headers["range"] = StrCat("bytes=", range.offset, "-", range.offset + range.bytes - 1);
    request.response_bytes_max = static_cast<size_t>(range.bytes);
    const MonoTime deadline = DeadlineFor(range.bytes);
    auto response = co_await Exchange(request, deadline);
    if (!response.ok()) co_return response.status();
    co_return DecodeS3Range(*std::move(response), range);
  }

  Async<ObjectPage> ReadPage(ObjectListing listing) {
    S3Request request;
    request.query["list-type"] = "2";
    request.query["prefix"] = listing.prefix.insert(0, address_.prefix);
    if (!listing.after.empty()) request.query["start-after"] = listing.after.insert(0, address_.prefix);
    request.response_bytes_max = limits::kS3ListingBytesMax;
    for (const MonoTime deadline = DeadlineFor(0);;) {
      const auto response = co_await Exchange(request, deadline);
      if (!response.ok()) co_return response.status();
      if (response->status != 200 || response->oversized) co_return S3Error(*response);
      auto page = DecodeS3Listing(response->body, listing);
      if (!page.ok()) co_return page.status();
      for (ObjectEntry& entry : page->objects) entry.key.erase(0, address_.prefix.size());
      // A web console creates a "folder" as an object that is named like the prefix.
      std::erase_if(page->objects, [](const ObjectEntry& entry) { return entry.key.empty(); });
      if (!page->truncated || !page->objects.empty()) co_return std::move(page);
      // A versioned bucket can return an empty page while it skips deleted objects.
      request.query["continuation-token"] = XmlText(response->body, "NextContinuationToken");
    }
  }

  Clock& clock_;
  Logger& log_;
  LogThrottle throttling_notices_;
  const S3Address address_;
  const S3Options options_;
  Random random_;
  std::shared_ptr<const void> alive_ = std::make_shared<char>();
  const std::weak_ptr<const void> owner_ = alive_;
  const std::unique_ptr<Executor> control_;
  const std::unique_ptr<Executor> hasher_;
  const std::unique_ptr<CurlClient> http_;
  S3CredentialChain credentials_;
};

Result<std::string> ChooseCaFile(FileSystem& files, const std::string& configured) {
  if (configured.empty()) {
    for (const char* path : kSystemCaBundles) {
      if (files.Exists(path)) return std::string(path);
    }
    return configured;
  }
  const auto text = ReadWholeFile(files, configured, limits::kS3FileBytesMax);
  if (text.ok() && text->find("CERTIFICATE-----") != std::string::npos) return configured;
  return Status(StatusCode::kInvalidArgument,
                StrCat("invalid caFile or AWS_CA_BUNDLE: ", text.ok() ? configured + " has no PEM certificate"
                                                                      : std::string(text.status().text())));
}

}  // namespace

Result<std::unique_ptr<ObjectStore>> OpenS3Store(Env& env, std::string_view address) {
  return OpenS3Store(env, address, {});
}

Result<std::unique_ptr<ObjectStore>> OpenS3Store(Env& env, std::string_view address, S3Options options) {
  auto parsed = ParseS3Address(address, options.variable);
  if (!parsed.ok()) return parsed.status();
  const auto ca_file = ChooseCaFile(env.files(), parsed->ca_file);
  if (!ca_file.ok()) return ca_file.status();
  auto http = std::make_unique<CurlClient>(
      env, CurlClient::Options{.ca_file = *ca_file, .stall_timeout = options.stall_timeout});
  return std::unique_ptr<ObjectStore>(
      std::make_unique<S3Store>(env, *std::move(parsed), std::move(options), std::move(http)));
}

}  // namespace orbitmq::net
