// SPDX-License-Identifier: Apache-2.0
#include "remoting/http/http_server.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <tuple>
#include <utility>

#include "common/base/strings.h"
#include "common/env/log_throttle.h"
#include "remoting/http/limits.h"

namespace orbitmq::net {
namespace {

constexpr Duration kRequestTimeout = std::chrono::seconds(limits::kHttpRequestSecondsMax);

std::string_view ReasonOf(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 431:
      return "Request Header Fields Too Large";
    case 503:
      return "Service Unavailable";
    default:
      return "Bad Request";
  }
}

struct HttpRequest {
  int error_status = 0;  // The HTTP error status; 0 if the request is valid.
  bool head_only = false;
  bool keep_alive = false;
  std::string path;
};

bool EqualsIgnoringCase(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](unsigned char x, unsigned char y) { return std::tolower(x) == std::tolower(y); });
}

std::string_view Trimmed(std::string_view text) {
  while (!text.empty() && (text.front() == ' ' || text.front() == '\t')) text.remove_prefix(1);
  while (!text.empty() && (text.back() == ' ' || text.back() == '\t')) text.remove_suffix(1);
  return text;
}

// `head` is the request line and the headers, without the terminating empty line.
HttpRequest ParseHead(std::string_view head) {
  HttpRequest request;
  const std::vector<std::string_view> lines = Split(head, '\n');
  std::string_view line = lines[0];
  if (line.ends_with('\r')) line.remove_suffix(1);
  const std::vector<std::string_view> words = Split(line, ' ');
  if (words.size() != 3 || !words[1].starts_with('/') || !words[2].starts_with("HTTP/1.")) {
    request.error_status = 400;
    return request;
  }
  request.head_only = words[0] == "HEAD";
  if (words[0] != "GET" && !request.head_only) request.error_status = 405;
  request.path = words[1].substr(0, words[1].find('?'));
  request.keep_alive = words[2] != "HTTP/1.0";
  for (size_t i = 1; i < lines.size(); ++i) {
    const size_t colon = lines[i].find(':');
    if (colon == std::string_view::npos) continue;
    std::string_view value = lines[i].substr(colon + 1);
    if (value.ends_with('\r')) value.remove_suffix(1);
    const std::string_view name = lines[i].substr(0, colon);
    if (EqualsIgnoringCase(name, "Connection") && EqualsIgnoringCase(Trimmed(value), "close")) {
      request.keep_alive = false;
    }
    // Reject requests with a body: the server would have to skip it, and no client needs one.
    const bool length = EqualsIgnoringCase(name, "Content-Length") && Trimmed(value) != "0";
    if (length || EqualsIgnoringCase(name, "Transfer-Encoding")) request.error_status = 400;
  }
  if (request.error_status != 0) request.keep_alive = false;
  return request;
}

}  // namespace

// State that outlives HttpServer while its connections close. Owned by `io`, except `handler` and the
// constants.
struct HttpServer::Core {
  Core(Env& environment, const HttpServerOptions& options, PathHandler path_handler)
      : env(environment),
        io(*options.io),
        worker(*options.worker),
        handler(std::move(path_handler)),
        clients(options.clients),
        probe(options.probe) {}
  Env& env;
  Executor& io;
  Executor& worker;
  PathHandler handler;  // Called only on `worker`.
  const std::optional<AddressList> clients;
  const decltype(HttpServerOptions::probe) probe;
  bool IsListed(const Endpoint& peer) const { return !clients || clients->Contains(peer); }
  std::map<uint64_t, std::unique_ptr<Session>> sessions;
  uint64_t next_id = 1;
  bool closed = false;
  LogThrottle rejection_log;
};

// One client connection.
class HttpServer::Session final : public ConnectionEvents {
 public:
  Session(const std::shared_ptr<Core>& core, uint64_t id, std::unique_ptr<Connection> connection)
      : core_(core),
        id_(id),
        listed_(core->IsListed(connection->remote())),
        subscriber_(SubscriberOf(connection->remote().host)),
        connection_(std::move(connection)) {}
  void Start() {
    ResetIdleTimer();
    connection_->Start(this);
  }

  size_t OnInput(std::string_view input) override {
    if (closing_) return input.size();
    input_.append(input);
    if (!handler_running_ && !response_unsent_) NextRequest();
    return input.size();
  }
  void OnDrained() override {
    if (!response_unsent_ || connection_->PendingBytes() > 0) return;
    response_unsent_ = false;
    ResetIdleTimer();
    connection_->ResumeReading();
    NextRequest();
  }
  void OnClosed(const Status&) override {
    if (const auto core = core_.lock()) core->sessions.erase(id_);  // Destroys this object.
  }

  // When the server began waiting for this client; kNever while the handler is running.
  MonoTime idle_since() const { return handler_running_ ? kNever : idle_since_; }
  bool listed() const { return listed_; }
  const std::string& subscriber() const { return subscriber_; }

 private:
  // Reading is paused until the client has read the response, so responses cannot pile up.
  void NextRequest() {
    const size_t end = input_.find("\r\n\r\n");
    if (end == std::string::npos) {
      if (input_.size() > limits::kHttpHeadBytesMax) Respond({.error_status = 431, .path = {}}, {});
      return;
    }
    HttpRequest request = ParseHead(std::string_view(input_).substr(0, end));
    input_.erase(0, end + 4);
    if (request.error_status != 0) return Respond(request, {});
    connection_->PauseReading();
    RunHandler(std::move(request));
  }
  void RunHandler(HttpRequest request) {
    const auto core = core_.lock();
    if (core == nullptr) return;
    if (core->probe) {
      if (auto response = core->probe(request.path)) return Respond(request, *std::move(response));
    }
    if (!listed_) return RejectUnlisted(*core, request);
    handler_running_ = true;
    (void)core->worker.Post([weak = core_, id = id_, request = std::move(request)]() mutable {
      const auto alive = weak.lock();
      if (alive == nullptr) return;
      HttpResponse response = alive->handler(request.path);
      (void)alive->io.Post(
          [weak, id, request = std::move(request), response = std::move(response)]() mutable {
            const auto locked = weak.lock();
            if (locked == nullptr) return;
            const auto found = locked->sessions.find(id);
            if (found == locked->sessions.end()) return;
            found->second->Respond(request, std::move(response));
          });
    });
  }
  void RejectUnlisted(Core& core, const HttpRequest& request) {
    const std::string address = connection_->remote().host;
    // Prometheus shows only the status code, so the remedy must be in the log too.
    if (core.rejection_log.Allows(core.env.clock())) {
      core.env.log().Warn(
          "rejected a metrics request; to allow it, add the address to metricsAllowedAddresses",
          {{"address", address}});
    }
    Respond(
        {.head_only = request.head_only, .path = {}},
        {.status = 403,
         .body = StrCat("Forbidden: add ", address, " to metricsAllowedAddresses and restart the server\n")});
  }
  void Respond(const HttpRequest& request, HttpResponse response) {
    if (request.error_status != 0) {
      response.status = request.error_status;
      response.body = StrCat(ReasonOf(response.status), "\n");
    }
    std::string head =
        StrCat("HTTP/1.1 ", response.status, ' ', ReasonOf(response.status),
               "\r\nContent-Type: ", response.content_type, "\r\nContent-Length: ", response.body.size(),
               "\r\nConnection: ", request.keep_alive ? "keep-alive" : "close", "\r\n\r\n");
    BytesChain pieces;
    pieces.emplace_back(std::move(head));
    if (!request.head_only && !response.body.empty()) pieces.emplace_back(std::move(response.body));
    connection_->Write(std::move(pieces));
    handler_running_ = false;
    if (!request.keep_alive) {
      closing_ = true;
      return connection_->CloseAfterFlush();
    }
    response_unsent_ = true;
    ResetIdleTimer();
  }
  // Closes the connection unless the client reads its response and sends the next complete request in time.
  void ResetIdleTimer() {
    const auto core = core_.lock();
    if (core == nullptr) return;
    idle_since_ = core->env.clock().Monotonic();
    idle_timer_ = core->io.PostAt(idle_since_ + kRequestTimeout, [this] {
      if (handler_running_) return;
      closing_ = true;
      connection_->CloseAfterFlush();
    });
  }

  const std::weak_ptr<Core> core_;
  const uint64_t id_;
  const bool listed_;  // The client may request more than probes.
  const std::string subscriber_;
  std::unique_ptr<Connection> connection_;
  std::string input_;             // Unprocessed input.
  bool handler_running_ = false;  // The handler is producing a response.
  bool response_unsent_ = false;  // A response was written, but the client has not read all of it.
  bool closing_ = false;          // Further input is ignored.
  MonoTime idle_since_;
  Timer idle_timer_;
};

// At the connection limit, closes the longest-idle connection of the address that has the most, preferring
// unlisted addresses. Returns false if there is none that the new client may evict.
bool HttpServer::EvictIfFull(Core& core, bool for_listed) {
  if (core.sessions.size() < limits::kHttpConnectionsMax) return true;
  std::map<std::string_view, int> counts;
  for (const auto& [id, session] : core.sessions) ++counts[session->subscriber()];
  const auto idlest = std::ranges::min_element(core.sessions, {}, [&counts](const auto& entry) {
    const Session& session = *entry.second;
    return std::tuple(session.listed(), session.idle_since() == kNever, -counts[session.subscriber()],
                      session.idle_since());
  });
  if (idlest->second->idle_since() == kNever || (idlest->second->listed() && !for_listed)) return false;
  core.sessions.erase(idlest);
  return true;
}

Result<std::unique_ptr<HttpServer>> HttpServer::Start(Env& env, HttpServerOptions options,
                                                      PathHandler handler) {
  auto core = std::make_shared<Core>(env, options, std::move(handler));
  auto on_accept = std::make_shared<UniqueFunction<void(std::unique_ptr<Connection>)>>(
      [weak = std::weak_ptr<Core>(core)](std::unique_ptr<Connection> connection) {
        const auto alive = weak.lock();
        if (alive == nullptr || alive->closed) return;
        // Destroying `connection` closes it.
        if (!EvictIfFull(*alive, alive->IsListed(connection->remote()))) return;
        const uint64_t id = alive->next_id++;
        auto& session = alive->sessions[id];
        session = std::make_unique<Session>(alive, id, std::move(connection));
        session->Start();
      });
  std::unique_ptr<HttpServer> server(new HttpServer(core));
  auto listener = env.network().Listen({options.listen, {options.io}}, std::move(on_accept));
  if (!listener.ok()) return listener.status();
  server->local_ = (*listener)->local();
  server->listener_ = *std::move(listener);
  return server;
}

HttpServer::~HttpServer() {
  listener_.reset();
  (void)core_->io.Post([core = core_] {
    core->closed = true;
    core->sessions.clear();
  });
}

}  // namespace orbitmq::net
