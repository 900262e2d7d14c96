// SPDX-License-Identifier: Apache-2.0
#include "remoting/s3/curl_client.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include <curl/curl.h>

#include "common/base/strings.h"

namespace orbitmq::net {
namespace {

constexpr long kCurlBufferBytes = 256 << 10;

CURLM* NewCurlMulti() {
  static const CURLcode initialized = curl_global_init(CURL_GLOBAL_DEFAULT);
  ORBITMQ_CHECK(initialized == CURLE_OK, "libcurl cannot be initialized");
  return curl_multi_init();
}

int OnSocketOpened(void* sockets, curl_socket_t fd, curlsocktype) {
  static_cast<std::set<int>*>(sockets)->insert(fd);
  return CURL_SOCKOPT_OK;
}

int CloseCurlSocket(void* sockets, curl_socket_t fd) {
  static_cast<std::set<int>*>(sockets)->erase(fd);
  return ::close(fd);
}

// A server with Nagle's algorithm, such as Garage, holds a small body until its headers are acknowledged,
// which Linux delays by 40 ms. The option does not persist, and libcurl does not tell a running transfer's
// socket.
void AcknowledgeNow(const std::set<int>& sockets) {
  const int on = 1;
  for (const int fd : sockets) (void)::setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof(on));
}

}  // namespace

struct CurlClient::Transfer {
  ~Transfer() {
    curl_easy_cleanup(easy);
    curl_slist_free_all(headers);
  }

  static size_t OnHeader(char* bytes, size_t, size_t count, void* context) {
    constexpr std::string_view kName = "content-range:";
    const std::string_view line(bytes, count);
    if (line == "\r\n") AcknowledgeNow(*static_cast<Transfer*>(context)->sockets);
    if (EqualsIgnoreCase(line.substr(0, kName.size()), kName))
      static_cast<Transfer*>(context)->response.content_range = Trim(line.substr(kName.size()));
    return count;
  }

  static size_t OnBody(char* bytes, size_t, size_t count, void* context) {
    Transfer& self = *static_cast<Transfer*>(context);
    CurlResponse& out = self.response;
    curl_off_t length = -1;
    curl_easy_getinfo(self.easy, CURLINFO_RESPONSE_CODE, &out.status);
    curl_easy_getinfo(self.easy, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
    const size_t limit =
        out.status / 100 == 2 ? self.request.response_bytes_max : limits::kS3SmallResponseBytesMax;
    out.oversized = count > limit - out.body.size();
    if (out.oversized) return 0;
    if (out.body.empty()) out.body.reserve(length < 0 ? limit : std::min(limit, static_cast<size_t>(length)));
    out.body.append(bytes, count);
    return count;
  }

  void Finish(CURLcode code) {
    long sent_bytes = 0;
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &response.status);
    curl_easy_getinfo(easy, CURLINFO_REQUEST_SIZE, &sent_bytes);
    if (code == CURLE_OK || response.oversized) return done(std::move(response));
    const std::string text = Printable(error[0] != '\0' ? error : curl_easy_strerror(code), sizeof(error));
    if (code == CURLE_PEER_FAILED_VERIFICATION)
      return done(
          Status(StatusCode::kPermissionDenied, text + "; for a private CA, add caFile to the address"));
    done(Status(sent_bytes > 0 ? StatusCode::kUnknown : StatusCode::kUnavailable, text));
  }

  CurlRequest request;
  Completion<CurlResponse> done;
  CurlResponse response;
  CURL* easy = nullptr;
  const std::set<int>* sockets = nullptr;
  curl_slist* headers = nullptr;
  char error[CURL_ERROR_SIZE] = {};
};

CurlClient::CurlClient(Env& env, Options options)
    : clock_(env.clock()),
      options_(std::move(options)),
      multi_(NewCurlMulti()),
      thread_(env.NewExecutor(
          {.name = "s3-http", .kind = ExecutorKind::kMayBlock, .urgency = Urgency::kBackground})) {
  ORBITMQ_CHECK(multi_ != nullptr, "libcurl is out of memory");
  curl_multi_setopt(multi_, CURLMOPT_MAXCONNECTS, 2L * limits::kS3ConcurrentRequestsMax);
  thread_->Post([this] { Run(); });
}

CurlClient::~CurlClient() {
  {
    MutexLock lock(mutex_);
    stopping_ = true;
  }
  curl_multi_wakeup(multi_);
  // Closing a TLS connection can raise SIGPIPE, which that thread blocks.
  thread_->Post([this] { curl_multi_cleanup(multi_); });
  thread_->Stop();
}

void CurlClient::Send(CurlRequest request, Completion<CurlResponse> done) {
  auto transfer = std::make_unique<Transfer>();
  transfer->request = std::move(request);
  transfer->done = std::move(done);
  {
    MutexLock lock(mutex_);
    submitted_.push_back(std::move(transfer));
  }
  curl_multi_wakeup(multi_);
}

void CurlClient::Start(Transfer& transfer) {
  const CurlRequest& request = transfer.request;
  transfer.easy = curl_easy_init();
  const auto set = [&](CURLoption option, auto value) { curl_easy_setopt(transfer.easy, option, value); };
  for (const std::string& header : request.headers)
    transfer.headers = curl_slist_append(transfer.headers, header.c_str());
  set(CURLOPT_URL, request.url.c_str());
  set(CURLOPT_PATH_AS_IS, 1L);
  set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  set(CURLOPT_HTTPHEADER, transfer.headers);
  // With HTTP/2, reads would share a connection with uploads.
  set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  if (request.method == "PUT" || request.method == "POST") {
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    set(CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
    set(CURLOPT_UPLOAD_BUFFERSIZE, kCurlBufferBytes);
  } else {
    set(CURLOPT_BUFFERSIZE, kCurlBufferBytes);
  }
  transfer.sockets = &sockets_;
  set(CURLOPT_SOCKOPTFUNCTION, &OnSocketOpened);
  set(CURLOPT_SOCKOPTDATA, &sockets_);
  set(CURLOPT_CLOSESOCKETFUNCTION, &CloseCurlSocket);
  set(CURLOPT_CLOSESOCKETDATA, &sockets_);
  set(CURLOPT_HEADERFUNCTION, &Transfer::OnHeader);
  set(CURLOPT_HEADERDATA, &transfer);
  set(CURLOPT_WRITEFUNCTION, &Transfer::OnBody);
  set(CURLOPT_WRITEDATA, &transfer);
  set(CURLOPT_ERRORBUFFER, transfer.error);
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_QUICK_EXIT, 1L);  // Otherwise, abandoning a request waits for its DNS lookup.
  set(CURLOPT_TIMEOUT_MS, std::max<long>(1, (request.deadline - clock_.Monotonic()) / Millis(1)));
  set(CURLOPT_CONNECTTIMEOUT, long{options_.stall_timeout.count()});
  set(CURLOPT_LOW_SPEED_TIME, long{options_.stall_timeout.count()});
  set(CURLOPT_LOW_SPEED_LIMIT, 1L);
  set(CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
  if (request.bypass_proxy) set(CURLOPT_PROXY, "");
  if (!options_.ca_file.empty()) {
    set(CURLOPT_CAINFO, options_.ca_file.c_str());
    set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  const CURLMcode added = curl_multi_add_handle(multi_, transfer.easy);
  ORBITMQ_CHECK(added == CURLM_OK, "libcurl is out of memory");
}

void CurlClient::Run() {
  std::list<std::unique_ptr<Transfer>> waiting;
  std::map<CURL*, std::unique_ptr<Transfer>> active;
  int active_count[CurlRequest::kKindCount] = {};
  for (;;) {
    {
      MutexLock lock(mutex_);
      if (stopping_) break;
      waiting.splice(waiting.end(), submitted_);
    }
    int ignored = 0;
    curl_multi_perform(multi_, &ignored);
    while (const CURLMsg* message = curl_multi_info_read(multi_, &ignored)) {
      const CURLcode code = message->data.result;
      const auto finished = active.extract(message->easy_handle);
      curl_multi_remove_handle(multi_, finished.key());
      --active_count[finished.mapped()->request.kind];
      finished.mapped()->Finish(code);
    }
    const MonoTime now = clock_.Monotonic();
    for (std::unique_ptr<Transfer>& transfer : waiting) {
      if (now >= transfer->request.deadline) {
        std::exchange(transfer, nullptr)->done(Status(StatusCode::kTimeout, "timed out before it was sent"));
      } else if (int& count = active_count[transfer->request.kind];
                 count < limits::kS3ConcurrentRequestsMax) {
        ++count;
        Start(*transfer);
        CURL* const easy = transfer->easy;
        active[easy] = std::move(transfer);
      }
    }
    waiting.remove(nullptr);
    curl_multi_poll(multi_, nullptr, 0, 1000, nullptr);
  }
  for (const auto& [easy, transfer] : active) curl_multi_remove_handle(multi_, easy);
}

}  // namespace orbitmq::net
