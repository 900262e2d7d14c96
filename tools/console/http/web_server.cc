// SPDX-License-Identifier: Apache-2.0
#include "tools/console/http/web_server.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <tuple>

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <event2/listener.h>

#include "client/runtime/blocking_wait.h"
#include "common/base/check.h"
#include "common/base/strings.h"
#include "remoting/transport/address_list.h"
#include "remoting/transport/event_loop.h"
#include "remoting/transport/tcp_connection.h"
#include "tools/console/http/limits.h"

namespace orbitmq::tools::console {
namespace {

constexpr std::pair<evhttp_cmd_type, const char*> kMethods[] = {{EVHTTP_REQ_GET, "GET"},
                                                                {EVHTTP_REQ_HEAD, "HEAD"},
                                                                {EVHTTP_REQ_POST, "POST"},
                                                                {EVHTTP_REQ_PUT, "PUT"},
                                                                {EVHTTP_REQ_DELETE, "DELETE"}};

enum class Plus : uint8_t { kLiteral, kSpace };

std::string PercentDecoded(std::string_view text, Plus plus) {
  size_t size = 0;
  const std::unique_ptr<char, decltype(&std::free)> decoded(
      evhttp_uridecode(std::string(text).c_str(), plus == Plus::kSpace ? 1 : 0, &size), &std::free);
  return decoded == nullptr ? std::string() : std::string(decoded.get(), size);
}

std::string_view OrEmpty(const char* text) { return text == nullptr ? "" : text; }

std::string PeerOf(evhttp_connection* connection) {
  char* address = nullptr;
  uint16_t port = 0;
  evhttp_connection_get_peer(connection, &address, &port);
  // A socket that listens on "::" reports IPv4 peers in this form.
  std::string_view peer = OrEmpty(address);
  if (constexpr std::string_view kMapped = "::ffff:"; peer.starts_with(kMapped))
    peer.remove_prefix(kMapped.size());
  return std::string(peer);
}

WebRequest ReadRequest(evhttp_request* from) {
  WebRequest request;
  for (const auto& [command, name] : kMethods) {
    if (command == evhttp_request_get_command(from)) request.method = name;
  }
  const evhttp_uri* uri = evhttp_request_get_evhttp_uri(from);
  for (const std::string_view segment : Split(OrEmpty(evhttp_uri_get_path(uri)), '/')) {
    if (!segment.empty()) request.path.push_back(PercentDecoded(segment, Plus::kLiteral));
  }
  for (const std::string_view pair : Split(OrEmpty(evhttp_uri_get_query(uri)), '&')) {
    if (pair.empty()) continue;
    const size_t equals = pair.find('=');
    request.query.emplace_back(
        PercentDecoded(pair.substr(0, equals), Plus::kSpace),
        equals == pair.npos ? "" : PercentDecoded(pair.substr(equals + 1), Plus::kSpace));
  }
  const evkeyvalq* headers = evhttp_request_get_input_headers(from);
  for (const evkeyval* header = headers->tqh_first; header != nullptr; header = header->next.tqe_next)
    request.headers[AsciiLower(header->key)] = header->value;
  evbuffer* body = evhttp_request_get_input_buffer(from);
  request.body.resize(evbuffer_get_length(body));
  evbuffer_remove(body, request.body.data(), request.body.size());
  request.peer = PeerOf(evhttp_request_get_connection(from));
  return request;
}

// evhttp buffers pipelined requests and chunk-size lines without limit. A read watermark does not work here,
// because libevent busy-loops while the input buffer stays above it.
void DisconnectIfFlooded(evbuffer* input, const evbuffer_cb_info* change, void* owner) {
  if (change->n_added == 0 ||
      evbuffer_get_length(input) <= limits::kConsoleHeadBytesMax + limits::kConsoleBodyBytesMax)
    return;
  auto* stream = static_cast<bufferevent*>(owner);
  bufferevent_disable(stream, EV_READ);
  bufferevent_trigger_event(stream, BEV_EVENT_ERROR | BEV_EVENT_READING, BEV_TRIG_DEFER_CALLBACKS);
}

class EvhttpServer;
// libevent passes its own object, not the server, to the listener's error callback.
thread_local EvhttpServer* server_of_thread = nullptr;

class EvhttpServer final : public WebServer {
 public:
  EvhttpServer(Env& env, Options options, std::unique_ptr<Executor> loop)
      : env_(env), options_(std::move(options)), loop_(std::move(loop)) {
    auto* thread = dynamic_cast<net::ThreadExecutor*>(loop_.get());
    ORBITMQ_CHECK(thread != nullptr, "the web server needs a real Env");
    base_ = thread->loop()->base();
  }
  ~EvhttpServer() override {
    (void)OnLoop([this] {
      resume_accepting_.Cancel();
      if (http_ != nullptr) evhttp_free(std::exchange(http_, nullptr));
      return Status();
    });
    loop_->Stop();
  }

  Status Bind();
  void Serve() override {
    loop_->Post([this] { evconnlistener_enable(listener_); });
  }
  uint16_t port() const override { return port_; }
  bool loopback_only() const override { return loopback_only_; }

 private:
  struct Client {
    uint64_t last_active = 0;  // A value of `activity_`.
    bool waiting = false;      // For a response. libevent would free the request with the connection.
    std::string subscriber;    // See net::SubscriberOf.
    Timer first_request;       // Also the deadline of the TLS handshake.
  };

  template <class Work>
  Status OnLoop(Work work) {
    client::BlockingWait<Done> wait;
    loop_->Post([&work, done = wait.done()]() mutable {
      const Status status = work();
      done(status.ok() ? Result<Done>(Done{}) : status);
    });
    return wait.Wait().status();
  }
  Status BindTo(const evutil_addrinfo& address);
  bufferevent* NewStream();
  void Admit(bufferevent* stream);
  void OnRequest(evhttp_request* request);
  void Respond(evhttp_request* request, const WebResponse& response);
  void OnAcceptError();

  Env& env_;
  Options options_;
  const std::unique_ptr<Executor> loop_;
  uint16_t port_ = 0;
  bool loopback_only_ = false;
  // The remaining members belong to the loop.
  event_base* base_ = nullptr;
  evhttp* http_ = nullptr;
  evconnlistener* listener_ = nullptr;  // Owned by `http_`.
  std::map<evhttp_connection*, Client> clients_;
  uint64_t activity_ = 0;
  Timer resume_accepting_;
};

// A kernel can be started without it.
bool HasIpv6() {
  const int probe = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  return probe >= 0 && evutil_closesocket(probe) == 0;
}

Status EvhttpServer::Bind() {
  evutil_addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  // Browsers try both addresses of localhost, but other clients often try only this one.
  std::string host = options_.listen.host == "localhost" ? "127.0.0.1" : options_.listen.host;
  if (host == "::" && !HasIpv6()) host = "0.0.0.0";
  evutil_addrinfo* found = nullptr;
  const int error = evutil_getaddrinfo(host.c_str(), StrCat(options_.listen.port).c_str(), &hints, &found);
  if (error != 0) return {StatusCode::kInvalidArgument, evutil_gai_strerror(error)};
  const Status bound = OnLoop([&] { return BindTo(*found); });
  evutil_freeaddrinfo(found);
  return bound;
}

Status EvhttpServer::BindTo(const evutil_addrinfo& address) {
  server_of_thread = this;
  http_ = evhttp_new(base_);
  ORBITMQ_CHECK(http_ != nullptr, "libevent: out of memory");
  listener_ = evconnlistener_new_bind(
      base_, nullptr, nullptr,
      LEV_OPT_REUSEABLE | LEV_OPT_CLOSE_ON_EXEC | LEV_OPT_CLOSE_ON_FREE | LEV_OPT_DISABLED, -1,
      address.ai_addr, static_cast<int>(address.ai_addrlen));
  if (listener_ == nullptr) {
    const int error = errno;
    return {error == EADDRINUSE ? StatusCode::kAlreadyExists : StatusCode::kInvalidArgument,
            std::strerror(error)};
  }
  evhttp_bind_listener(http_, listener_);
  evconnlistener_disable(listener_);
  evconnlistener_set_error_cb(listener_, [](evconnlistener*, void*) { server_of_thread->OnAcceptError(); });
  // Accepted sockets inherit this. Without it, the end of a response waits for a delayed ACK.
  const int on = 1;
  setsockopt(evconnlistener_get_fd(listener_), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));

  sockaddr_storage local{};
  socklen_t size = sizeof(local);
  getsockname(evconnlistener_get_fd(listener_), reinterpret_cast<sockaddr*>(&local), &size);
  const Endpoint bound = net::EndpointOf(reinterpret_cast<const sockaddr*>(&local));
  port_ = bound.port;
  loopback_only_ = net::IsLoopback(bound.host);

  uint16_t methods = 0;
  for (const auto& [command, name] : kMethods) methods = static_cast<uint16_t>(methods | command);
  evhttp_set_allowed_methods(http_, methods);
  evhttp_set_default_content_type(http_, nullptr);
  evhttp_set_max_headers_size(http_, limits::kConsoleHeadBytesMax);
  evhttp_set_max_body_size(http_, limits::kConsoleBodyBytesMax);
  evhttp_set_timeout(http_, static_cast<int>(limits::kConsoleIdleTimeout.count()));
  evhttp_set_bevcb(
      http_, [](event_base*, void* self) { return static_cast<EvhttpServer*>(self)->NewStream(); }, this);
  evhttp_set_gencb(
      http_,
      [](evhttp_request* request, void* self) { static_cast<EvhttpServer*>(self)->OnRequest(request); },
      this);
  return {};
}

bufferevent* EvhttpServer::NewStream() {
  bufferevent* stream = nullptr;
  if (options_.tls == nullptr) {
    stream = bufferevent_socket_new(base_, -1, BEV_OPT_CLOSE_ON_FREE);
  } else if (ssl_st* session = net::NewOpenSslSession(*options_.tls)) {
    stream =
        bufferevent_openssl_socket_new(base_, -1, session, BUFFEREVENT_SSL_ACCEPTING, BEV_OPT_CLOSE_ON_FREE);
  }
  // Given null, libevent would serve the connection without TLS.
  ORBITMQ_CHECK(stream != nullptr, "libevent: out of memory");
  evbuffer_add_cb(bufferevent_get_input(stream), DisconnectIfFlooded, stream);
  // libevent 2.1 neither limits its connections nor announces them. By the time this task runs, it has made
  // the connection the argument of the stream's callbacks.
  bufferevent_incref(stream);
  const bool posted = loop_->Post([this, stream] {
    Admit(stream);
    bufferevent_decref(stream);
  });
  if (!posted) bufferevent_decref(stream);
  return stream;
}

void EvhttpServer::Admit(bufferevent* stream) {
  void* owner = nullptr;
  bufferevent_getcb(stream, nullptr, nullptr, nullptr, &owner);
  if (owner == nullptr) return;  // It has already been closed.
  auto* connection = static_cast<evhttp_connection*>(owner);
  Client& client = clients_[connection];
  client.last_active = ++activity_;
  client.subscriber = net::SubscriberOf(PeerOf(connection));
  if (!client.waiting) {
    client.first_request = loop_->PostAt(env_.clock().Monotonic() + limits::kConsoleFirstRequestTimeout,
                                         [connection] { evhttp_connection_free(connection); });
  }
  evhttp_connection_set_closecb(
      connection,
      [](evhttp_connection* closed, void* self) { static_cast<EvhttpServer*>(self)->clients_.erase(closed); },
      this);
  if (clients_.size() <= limits::kConsoleConnectionsMax) return;
  std::map<std::string_view, int> counts;
  for (const auto& [other, state] : clients_) ++counts[state.subscriber];
  const auto victim = std::ranges::min_element(clients_, {}, [&counts](const auto& entry) {
    return std::tuple(entry.second.waiting, -counts[entry.second.subscriber], entry.second.last_active);
  });
  if (!victim->second.waiting) evhttp_connection_free(clients_.extract(victim).key());
}

void EvhttpServer::OnRequest(evhttp_request* request) {
  Client& client = clients_[evhttp_request_get_connection(request)];
  client.last_active = ++activity_;
  client.waiting = true;
  client.first_request.Cancel();
  options_.handler(ReadRequest(request), [this, request](WebResponse response) {
    loop_->Post([this, request, sent = std::move(response)] { Respond(request, sent); });
  });
}

void EvhttpServer::Respond(evhttp_request* request, const WebResponse& response) {
  if (http_ == nullptr) return;
  // If the client has left, the connection is null and evhttp_send_reply only frees the request.
  if (const auto client = clients_.find(evhttp_request_get_connection(request)); client != clients_.end()) {
    client->second.last_active = ++activity_;
    client->second.waiting = false;
  }
  for (const auto& [name, value] : response.headers)
    evhttp_add_header(evhttp_request_get_output_headers(request), name.c_str(), value.c_str());
  if (evhttp_request_get_command(request) != EVHTTP_REQ_HEAD)
    evbuffer_add(evhttp_request_get_output_buffer(request), response.body.data(), response.body.size());
  evhttp_send_reply(request, response.status, nullptr, nullptr);
}

// The cause is usually a lack of file descriptors, and the pending connection would make the loop spin.
void EvhttpServer::OnAcceptError() {
  evconnlistener_disable(listener_);
  resume_accepting_ = loop_->PostAt(env_.clock().Monotonic() + std::chrono::seconds(1),
                                    [this] { evconnlistener_enable(listener_); });
}

}  // namespace

Result<std::unique_ptr<WebServer>> WebServer::Listen(Env& env, Options options) {
  auto loop = env.TryNewExecutor(
      {.name = "console-http", .kind = ExecutorKind::kIo, .urgency = Urgency::kBackground});
  if (!loop.ok()) return loop.status();
  const std::string address = options.listen.ToString();
  auto server = std::make_unique<EvhttpServer>(env, std::move(options), *std::move(loop));
  if (Status bound = server->Bind(); !bound.ok()) return bound.Annotate(StrCat("cannot listen on ", address));
  return std::unique_ptr<WebServer>(std::move(server));
}

}  // namespace orbitmq::tools::console
