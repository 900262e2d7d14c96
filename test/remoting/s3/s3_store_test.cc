// SPDX-License-Identifier: Apache-2.0
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <fstream>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/s3/s3_protocol.h"
#include "remoting/s3/s3_store.h"
#include "test/common/temp_directory.h"
#include "test/remoting/s3/stepped_env.h"
#include "tools/mqstore/blocking_object_store.h"

namespace orbitmq::net {
namespace {

// An HTTP server that sends scripted bytes, and records the requests.
class ScriptedServer final {
 public:
  ScriptedServer() {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    EXPECT_TRUE(bind(listener_, generic, size) == 0 && listen(listener_, 128) == 0 &&
                getsockname(listener_, generic, &size) == 0);
    url_ = StrCat("http://127.0.0.1:", ntohs(address.sin_port));
    acceptor_ = std::thread([this] {
      for (int fd; (fd = accept(listener_, nullptr, nullptr)) >= 0;) {
        std::lock_guard lock(mutex_);
        connections_.emplace_back([this, fd] {
          Serve(fd);
          close(fd);
        });
      }
    });
  }
  // The client must have closed its connections.
  ~ScriptedServer() {
    shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    for (std::thread& thread : connections_) thread.join();
    close(listener_);
  }

  const std::string& url() const { return url_; }
  // Requests that begin with `start` get these responses; the last one repeats. Other requests hang.
  void On(const std::string& start, const std::vector<std::string>& responses) {
    std::lock_guard lock(mutex_);
    scripts_[start] = responses;
  }
  // Waits for at least `count` requests, and returns all.
  std::vector<std::string> Requests(size_t count = 0) {
    std::unique_lock lock(mutex_);
    EXPECT_TRUE(arrived_.wait_for(lock, std::chrono::seconds(30), [&] { return requests_.size() >= count; }));
    return requests_;
  }
  size_t ConnectionCount() {
    std::lock_guard lock(mutex_);
    return connections_.size();
  }

 private:
  void Serve(int fd) {
    std::string request;
    char buffer[4096];
    for (ssize_t count; (count = recv(fd, buffer, sizeof(buffer), 0)) > 0;) {
      request.append(buffer, count);
      const size_t head = request.find("\r\n\r\n");
      const auto length = ParseInt<size_t>(Split(Split(request, "Content-Length: ").back(), '\r')[0]);
      if (head == std::string::npos || request.size() < head + 4 + length.value_or(0)) continue;
      std::lock_guard lock(mutex_);
      requests_.push_back(request);
      arrived_.notify_all();
      for (auto& [start, responses] : scripts_) {
        if (!request.starts_with(start)) continue;
        const std::string response = responses[0];
        if (responses.size() > 1) responses.erase(responses.begin());
        send(fd, response.data(), response.size(), MSG_NOSIGNAL);
        if (response.find("Connection: close") != std::string::npos) return;
      }
      request.clear();
    }
  }

  const int listener_ = socket(AF_INET, SOCK_STREAM, 0);
  std::string url_;
  std::mutex mutex_;
  std::condition_variable arrived_;
  std::map<std::string, std::vector<std::string>> scripts_;
  std::vector<std::string> requests_;
  std::vector<std::thread> connections_;
  std::thread acceptor_;
};

std::string Http(int status, std::string_view body = "", const char* headers = "") {
  return StrCat("HTTP/1.1 ", status, " X\r\n", headers, "Content-Length: ", body.size(), "\r\n\r\n", body);
}
std::string HttpError(int status, const char* code) {
  return Http(status, StrCat("<Error><Code>", code, "</Code><Message>HIDDEN</Message></Error>"));
}
std::string TwoBytes() { return Http(206, "ab", "Content-Range: bytes 0-1/2\r\n"); }
std::string ValidUntilHour(int hour) {
  return Http(200, StrCat(R"({"AccessKeyId":"id)", hour, R"(","SecretAccessKey":"HIDDEN","Token":"token)",
                          hour, R"(","Expiration":"2030-01-01T0)", hour, R"(:00:00.123456789Z"})"));
}
bool Has(std::string_view text, const std::string& part) { return text.find(part) != std::string::npos; }

class S3StoreTest : public testing::Test {
 protected:
  S3StoreTest() { s3_.On("GET", {TwoBytes()}); }

  tools::BlockingObjectStore Store() {
    variables_["HOME"] = directory_.path();
    options_.variable = [all = variables_](const char* name) {
      return all.contains(name) ? all.at(name) : "";
    };
    if (!store_) store_ = *OpenS3Store(env_, "s3://logs/p?endpoint=" + s3_.url(), options_);
    return tools::BlockingObjectStore(*store_);
  }
  Status Read() {
    const Status status = Store().Get("k", {0, 2}).status();
    EXPECT_FALSE(Has(status.text(), "HIDDEN"));
    return status;
  }
  // Returns the request of a successful read.
  std::string SignedRead() {
    const Status status = Read();
    EXPECT_TRUE(status.ok()) << status.text();
    return status.ok() ? s3_.Requests().back() : "";
  }
  std::string WriteFile(const char* text) {
    std::ofstream(directory_ / "file") << text;
    return directory_ / "file";
  }
  void UseContainer(const std::vector<std::string>& responses) {
    variables_ = {{"AWS_CONTAINER_CREDENTIALS_FULL_URI", issuer_.url() + "/c"}};
    issuer_.On("GET /c ", responses);
  }

  SteppedEnv env_;
  TempDirectory directory_;
  ScriptedServer s3_;
  ScriptedServer issuer_;
  std::map<std::string, std::string> variables_{{"AWS_ACCESS_KEY_ID", "id"},
                                                {"AWS_SECRET_ACCESS_KEY", "HIDDEN"}};
  S3Options options_{.first_backoff = Millis(1)};
  std::unique_ptr<ObjectStore> store_;
};

TEST_F(S3StoreTest, Open_BadCaFile_Fails) {
  for (const std::string& path : {directory_ / "absent", WriteFile("text")})
    EXPECT_EQ(OpenS3Store(env_, "s3://logs?caFile=" + path).status().code(), StatusCode::kInvalidArgument);
}

TEST_F(S3StoreTest, Put_ServerHangs_FailsAtTheDeadline) {
  options_.timeout = Millis(100);
  options_.stall_timeout = std::chrono::hours(1);
  const Status status = Store().Put("k", Bytes::Static("ab"));
  EXPECT_TRUE(Has(status.text(), "time")) << status.text();
}

TEST_F(S3StoreTest, Get_Stalls_IsRetriedBeforeTheDeadline) {
  options_.stall_timeout = std::chrono::seconds(1);
  s3_.On("GET", {"", TwoBytes()});
  EXPECT_TRUE(Read().ok());
}

TEST_F(S3StoreTest, HungUploads_DoNotDelayReads_AndAreCancelledByTheDestructor) {
  std::vector<std::future<Result<Done>>> uploads;
  for (int i = 0; i < limits::kS3ConcurrentRequestsMax + 5; ++i) uploads.push_back(Store().StartPut("k", {}));
  s3_.Requests(limits::kS3ConcurrentRequestsMax);
  EXPECT_TRUE(Read().ok());
  EXPECT_EQ(std::ssize(s3_.Requests()), limits::kS3ConcurrentRequestsMax + 1);
  store_.reset();
  for (auto& upload : uploads) EXPECT_EQ(upload.get().status().code(), StatusCode::kCancelled);
}

TEST_F(S3StoreTest, Destructor_DuringBackoffOrRefresh_Cancels) {
  options_.first_backoff = Millis(50'000);
  UseContainer({ValidUntilHour(1), ""});
  s3_.On("PUT", {Http(503)});
  auto sleeping = Store().StartPut("k", {});
  s3_.Requests(1);
  env_.Step(std::chrono::hours(2));
  auto waiting = Store().StartDelete("k");
  issuer_.Requests(2);
  store_.reset();
  EXPECT_EQ(sleeping.get().status().code(), StatusCode::kCancelled);
  EXPECT_EQ(waiting.get().status().code(), StatusCode::kCancelled);
}

TEST_F(S3StoreTest, Get_Fails_IsNotFoundOnlyForNoSuchKey) {
  std::string torn = Http(206, "ab", "Content-Range: bytes 0-1/2\r\nConnection: close\r\n");
  torn.pop_back();
  for (const std::string& response :
       {HttpError(404, "NoSuchBucket"), Http(404, "<html>"), HttpError(403, "AccessDenied"),
        HttpError(500, "NoSuchKey"), Http(200, "abc"), Http(416),
        Http(206, "abc", "Content-Range: bytes 0-1/2\r\n"), Http(404, std::string(70'000, 'x')), torn}) {
    s3_.On("GET", {response});
    const Status status = Read();
    EXPECT_TRUE(!status.ok() && status.code() != StatusCode::kNotFound) << Printable(response);
  }
  s3_.On("GET", {HttpError(404, "NoSuchKey")});
  EXPECT_EQ(Read().code(), StatusCode::kNotFound);
}

TEST_F(S3StoreTest, Get_RangeIsIgnored_IsAcceptedOnlyFromTheStart) {
  s3_.On("GET", {Http(200, "ab")});
  EXPECT_EQ(Store().Get("k", {0, 9}).value().view(), "ab");
  EXPECT_EQ(Store().Get("k", {1, 9}).status().code(), StatusCode::kUnavailable);
}

TEST_F(S3StoreTest, Error_CarriesTheMessageWithoutCredentials) {
  variables_["AWS_SESSION_TOKEN"] = "TOKEN";
  s3_.On("GET", {Http(400, "<Code>Bad</Code><Message>TOKEN and HIDDEN are wrong</Message>")});
  EXPECT_PRED2(Has, Read().text(), "HTTP 400 Bad (*** and *** are wrong)");
}

TEST_F(S3StoreTest, Throttling_IsRetriedUntilItsOwnTimeout) {
  options_.throttling_timeout = std::chrono::seconds(2);
  std::vector<std::string> responses(limits::kS3AttemptsMax + 1, HttpError(503, "SlowDown"));
  responses.insert(responses.end(), {TwoBytes(), HttpError(503, "SlowDown")});
  s3_.On("GET", responses);
  EXPECT_TRUE(Read().ok());
  EXPECT_PRED2(Has, Read().text(), "SlowDown");
}

TEST_F(S3StoreTest, Redirect_IsNotFollowed) {
  s3_.On("GET", {Http(307, "", "Location: /other\r\n"), TwoBytes()});
  EXPECT_PRED2(Has, Read().text(), "check the region");
}

TEST_F(S3StoreTest, TransientErrors_AreRetriedAFewTimes_OnOneConnection) {
  s3_.On("GET", {Http(503), Http(429), HttpError(400, "RequestTimeout"), TwoBytes(), Http(500)});
  EXPECT_TRUE(Read().ok());
  EXPECT_EQ(Read().code(), StatusCode::kUnavailable);
  EXPECT_EQ(std::ssize(s3_.Requests()), 4 + limits::kS3AttemptsMax);
  EXPECT_EQ(s3_.ConnectionCount(), 1U);
}

TEST_F(S3StoreTest, PutAndDelete_ArePlainRequests) {
  s3_.On("PUT /logs/p/a%20%25/b ", {Http(200), Http(200, "<html>")});
  s3_.On("DELETE /logs/p/k ", {HttpError(404, "NoSuchKey"), Http(404)});
  EXPECT_TRUE(Store().Put("a %/b", Bytes::Static("ab")).ok());
  EXPECT_TRUE(Store().Delete("k").ok());
  EXPECT_PRED2(Has, s3_.Requests()[0], S3PayloadHash("ab"));
  for (const std::string& request : s3_.Requests()) {
    const auto lines = Split(Split(request, "\r\n\r\n")[0], "\r\n");
    for (size_t i = 1; i < lines.size(); ++i) {
      EXPECT_PRED2(
          Has,
          "host accept authorization content-length content-md5 content-type x-amz-date x-amz-content-sha256",
          AsciiLower(Split(lines[i], ':')[0]));
    }
  }
  EXPECT_FALSE(Store().Put("a %/b", {}).ok());
  EXPECT_FALSE(Store().Delete("k").ok());
}

TEST_F(S3StoreTest, List_EmptyPage_IsNotTheEnd) {
  const auto page = [](bool truncated, const char* rest) {
    return Http(200, StrCat("<ListBucketResult><IsTruncated>", truncated, "</IsTruncated>", rest,
                            "</ListBucketResult>"));
  };
  s3_.On("GET", {page(true, "<NextContinuationToken>t</NextContinuationToken>"),
                 page(true, "<Contents><Key>p/m/1</Key><Size>0</Size></Contents>"), page(false, "")});
  EXPECT_EQ(Store().ListAll("m/")->at(0).key, "m/1");
  EXPECT_PRED2(Has, s3_.Requests().at(1), "continuation-token=t&");
  EXPECT_PRED2(Has, s3_.Requests().at(2), "/logs?list-type=2&prefix=p%2Fm%2F&start-after=p%2Fm%2F1 ");
}

TEST_F(S3StoreTest, Credentials_Environment_ComesFirst) {
  variables_.insert({{"AWS_SESSION_TOKEN", "t"}, {"AWS_PROFILE", "absent"}});
  EXPECT_PRED2(Has, SignedRead(), "x-amz-security-token:t\r\n");
}

TEST_F(S3StoreTest, Credentials_None_ErrorSaysWhatToSet) {
  variables_ = {{"AWS_EC2_METADATA_DISABLED", "true"}};
  EXPECT_PRED2(Has, Read().text(), "set AWS_ACCESS_KEY_ID");
}

TEST_F(S3StoreTest, Credentials_File_IsReadAgain) {
  variables_ = {{"AWS_SHARED_CREDENTIALS_FILE", directory_ / "file"}, {"AWS_PROFILE", "mq"}};
  EXPECT_EQ(Read().code(), StatusCode::kPermissionDenied);
  WriteFile("[mq]\r\naws_access_key_id = one\r\naws_secret_access_key=HIDDEN\n[mq2]\naws_access_key_id=x");
  EXPECT_PRED2(Has, SignedRead(), "Credential=one/");
  WriteFile("[mq]\naws_secret_access_key=HIDDEN\n#aws_access_key_id=one");
  EXPECT_PRED2(Has, Read().text(), "the profile [mq]");
}

TEST_F(S3StoreTest, Credentials_WebIdentity_SendsTheCurrentToken) {
  variables_ = {{"AWS_WEB_IDENTITY_TOKEN_FILE", WriteFile("old")},
                {"AWS_ROLE_ARN", "arn:r"},
                {"AWS_ENDPOINT_URL_STS", issuer_.url()}};
  issuer_.On("POST / ",
             {HttpError(400, "InvalidIdentityToken"),
              Http(200,
                   "<AccessKeyId>web</AccessKeyId><SecretAccessKey>HIDDEN</SecretAccessKey>"
                   "<SessionToken>t</SessionToken><Expiration>2030-01-01T01:00:00Z</Expiration>")});
  EXPECT_PRED2(Has, Read().text(), "InvalidIdentityToken");
  WriteFile("new+\n");
  EXPECT_PRED2(Has, SignedRead(), "Credential=web/");
  EXPECT_TRUE(issuer_.Requests().back().ends_with("arn%3Ar&RoleSessionName=orbitmq&WebIdentityToken=new%2B"));
}

TEST_F(S3StoreTest, Credentials_Container_RecoversFromBadResponses) {
  UseContainer({Http(200, "{HIDDEN"), Http(200, "{}"), ValidUntilHour(1)});
  variables_["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = WriteFile("pod\n");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Read().code(), StatusCode::kPermissionDenied);
  EXPECT_PRED2(Has, SignedRead(), "token1");
  EXPECT_PRED2(Has, issuer_.Requests().back(), "authorization:pod\r\n");
}

TEST_F(S3StoreTest, Credentials_Instance_AreFetchedOnce) {
  variables_ = {{"AWS_EC2_METADATA_SERVICE_ENDPOINT", issuer_.url()}};
  issuer_.On("PUT /latest/api/token ", {Http(200, "session")});
  issuer_.On("GET /latest/meta-data/iam/security-credentials/ ", {Http(200, "role\n")});
  issuer_.On("GET /latest/meta-data/iam/security-credentials/role ", {ValidUntilHour(1)});
  const auto concurrent = Store().StartGet("k", {0, 2});
  for (int i = 0; i < 2; ++i) EXPECT_PRED2(Has, SignedRead(), "Credential=id1/");
  ASSERT_EQ(issuer_.Requests().size(), 3U);
  EXPECT_PRED2(Has, issuer_.Requests()[2], "x-aws-ec2-metadata-token:session\r\n");
}

TEST_F(S3StoreTest, Credentials_ExpireSoon_AreRefreshedInTheBackground) {
  UseContainer({ValidUntilHour(1), ValidUntilHour(2), Http(500)});
  EXPECT_PRED2(Has, SignedRead(), "token1");
  env_.Step(std::chrono::minutes(56));
  EXPECT_PRED2(Has, SignedRead(), "token1");
  issuer_.Requests(2);
  env_.Step(std::chrono::minutes(5));
  EXPECT_PRED2(Has, SignedRead(), "token2");
}

TEST_F(S3StoreTest, Credentials_RefreshFails_AreUsedUntilTheyExpire) {
  UseContainer({ValidUntilHour(1), Http(500)});
  env_.Step(std::chrono::minutes(56));
  for (int i = 0; i < 10; ++i) EXPECT_PRED2(Has, SignedRead(), "token1");
  env_.Step(std::chrono::minutes(5));
  EXPECT_EQ(Read().code(), StatusCode::kPermissionDenied);
}

TEST_F(S3StoreTest, Credentials_ExpiredToken_AreRefreshedOnce) {
  UseContainer({ValidUntilHour(1), ValidUntilHour(2)});
  s3_.On("GET", {HttpError(400, "ExpiredToken"), TwoBytes(), HttpError(400, "ExpiredToken")});
  EXPECT_PRED2(Has, SignedRead(), "token2");
  EXPECT_EQ(Read().code(), StatusCode::kPermissionDenied);
  EXPECT_EQ(s3_.Requests().size(), 4U);
}

}  // namespace
}  // namespace orbitmq::net
