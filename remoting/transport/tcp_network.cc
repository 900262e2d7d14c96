// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/tcp_network.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <list>
#include <string>
#include <utility>

#include <event2/event.h>

#include "remoting/transport/event_loop.h"
#include "remoting/transport/tcp_connection.h"

namespace orbitmq::net {
namespace {

constexpr int kAcceptsPerIteration = 64;
// How long the listener waits before it accepts again when the process has no file descriptor left.
constexpr Duration kAcceptPause = std::chrono::milliseconds(100);
// How long an address has before the next one is tried beside it, as RFC 8305 recommends.
constexpr Duration kNextAddressDelay = std::chrono::milliseconds(250);
constexpr Duration kRejectionLogInterval = std::chrono::seconds(10);

ThreadExecutor& LoopOf(Executor& executor) {
  auto* real = dynamic_cast<ThreadExecutor*>(&executor);
  ORBITMQ_CHECK(real != nullptr && real->loop() != nullptr, "the network needs kIo executors of its own Env");
  return *real;
}

// Keeps the order within each family, so that a dead family delays the other by only one address.
SocketAddresses AlternateFamilies(const SocketAddresses& addresses) {
  SocketAddresses mixed;
  size_t other_count = 0;
  for (const SocketAddress& address : addresses) {
    if (address.storage.ss_family == addresses.front().storage.ss_family) mixed.push_back(address);
  }
  for (const SocketAddress& address : addresses) {
    if (address.storage.ss_family == addresses.front().storage.ss_family) continue;
    const size_t at = std::min(mixed.size(), 2 * other_count++ + 1);
    mixed.insert(mixed.begin() + static_cast<std::ptrdiff_t>(at), address);
  }
  return mixed;
}

// A Connect call in progress. It is owned by its deadline timer, so it cannot outlive the loop. Threads: the
// executor's own.
class ConnectAttempt final : public std::enable_shared_from_this<ConnectAttempt> {
 public:
  ConnectAttempt(Endpoint to, ThreadExecutor& on, Completion<std::unique_ptr<Connection>> done)
      : to_(std::move(to)), executor_(on), done_(std::move(done)) {}
  ConnectAttempt(const ConnectAttempt&) = delete;
  ConnectAttempt& operator=(const ConnectAttempt&) = delete;

  // Fails the attempt after `timeout`, unless it finishes or gets a new deadline first.
  void SetDeadline(Duration timeout) {
    deadline_ = SteadyNow() + timeout;
    timer_ = executor_.PostAt(deadline_, [self = shared_from_this()] { self->OnDeadline(); });
  }
  void OnResolved(Result<SocketAddresses> addresses, Duration connect_timeout) {
    if (!done_) return;
    if (!addresses.ok()) return Finish(addresses.status());
    addresses_ = AlternateFamilies(*addresses);
    SetDeadline(connect_timeout);
    TryNext();
  }

 private:
  // A socket that is connecting to one address.
  struct Candidate {
    ConnectAttempt& attempt;
    Socket socket;
    std::unique_ptr<event, void (*)(event*)> writable{nullptr, event_free};
  };

  void OnDeadline() {
    timer_.Detach();
    if (addresses_.empty()) last_failure_ = "DNS resolution of host '" + to_.host + "' timed out";
    Finish(Status(StatusCode::kUnavailable, last_failure_.empty() ? "timed out" : last_failure_));
  }

  // The earlier candidates stay in the race.
  void TryNext() {
    while (next_ < addresses_.size()) {
      const SocketAddress address = addresses_[next_++].WithPort(to_.port);
      Socket socket = NewSocket(address.storage.ss_family);
      if (socket.fd() >= 0 && connect(socket.fd(), address.get(), address.size) == 0)
        return Succeed(std::move(socket));
      const int error = LastSocketError();
      if (socket.fd() >= 0 && MustWaitForConnect(error)) return Watch(std::move(socket));
      last_failure_ = SocketErrorText(error);
    }
    if (candidates_.empty()) Finish(Status(StatusCode::kUnavailable, last_failure_));
  }

  void Watch(Socket socket) {
    candidates_.push_back({*this, std::move(socket)});
    Candidate& candidate = candidates_.back();
    candidate.writable.reset(event_new(
        executor_.loop()->base(), candidate.socket.fd(), EV_WRITE,
        [](evutil_socket_t, short, void* self) {
          auto& ready = *static_cast<Candidate*>(self);
          ready.attempt.OnWritable(ready);
        },
        &candidate));
    ORBITMQ_CHECK(candidate.writable != nullptr, "libevent: out of memory");
    event_add(candidate.writable.get(), nullptr);
    if (next_ == addresses_.size()) return;
    // With a short timeout, every address still gets its turn.
    const Duration share = (deadline_ - SteadyNow()) / static_cast<int64_t>(addresses_.size() - next_ + 1);
    next_timer_ =
        executor_.PostAt(SteadyNow() + std::min(share, kNextAddressDelay), [weak = weak_from_this()] {
          if (const auto self = weak.lock(); self && self->done_) self->TryNext();
        });
  }

  void OnWritable(Candidate& candidate) {
    Socket socket = std::move(candidate.socket);
    candidates_.remove_if([&candidate](const Candidate& other) { return &other == &candidate; });
    int error = 0;
    if (!socket.GetOption(SOL_SOCKET, SO_ERROR, error)) error = LastSocketError();
    if (error == 0) return Succeed(std::move(socket));
    last_failure_ = SocketErrorText(error);
    TryNext();
  }

  void Succeed(Socket socket) {
    Finish(std::unique_ptr<Connection>(std::make_unique<TcpConnection>(std::move(socket), executor_)));
  }
  void Finish(Result<std::unique_ptr<Connection>> result) {
    if (!done_) return;
    candidates_.clear();
    next_timer_.Cancel();
    auto done = std::move(done_);
    // Cancel may release the last reference to this object, a short time after the call.
    timer_.Cancel();
    if (result.ok()) {
      done(std::move(result));
    } else {
      done(result.status().Annotate("cannot connect to " + to_.ToString()));
    }
  }

  const Endpoint to_;
  ThreadExecutor& executor_;
  Completion<std::unique_ptr<Connection>> done_;
  MonoTime deadline_;
  Timer timer_;
  SocketAddresses addresses_;  // Empty until the host is resolved.
  size_t next_ = 0;
  std::list<Candidate> candidates_;
  Timer next_timer_;
  std::string last_failure_;
};

// The accepting socket. It belongs to the first executor and is shared with the tasks that use it there.
class Acceptor final : public std::enable_shared_from_this<Acceptor> {
 public:
  Acceptor(Socket socket, std::vector<ThreadExecutor*> executors, AcceptHandler on_accept, Logger& log)
      : socket_(std::move(socket)),
        executors_(std::move(executors)),
        on_accept_(std::move(on_accept)),
        log_(log) {}
  ~Acceptor() {
    if (event_ != nullptr) event_free(event_);
  }
  Acceptor(const Acceptor&) = delete;
  Acceptor& operator=(const Acceptor&) = delete;

  void Start() {
    if (stopped_.load(std::memory_order_acquire)) return;
    event_ = event_new(
        accept_executor().loop()->base(), socket_.fd(), EV_READ | EV_PERSIST,
        [](evutil_socket_t, short, void* self) { static_cast<Acceptor*>(self)->AcceptSome(); }, this);
    ORBITMQ_CHECK(event_ != nullptr, "libevent: out of memory");
    event_add(event_, nullptr);
  }
  // Callable from any thread. The port is free when Stop returns; the remaining cleanup runs on the executor.
  void Stop() {
    if (stopped_.exchange(true, std::memory_order_acq_rel)) return;
    StopListening(socket_);
    accept_executor().Post([self = shared_from_this()] {
      if (self->event_ != nullptr) event_free(std::exchange(self->event_, nullptr));
      self->pause_.Cancel();
      self->socket_.Close();
    });
  }
  ThreadExecutor& accept_executor() const { return *executors_.front(); }

 private:
  void AcceptSome() {
    for (int i = 0; i < kAcceptsPerIteration && !stopped_.load(std::memory_order_acquire); ++i) {
      Socket accepted = AcceptSocket(socket_);
      if (accepted.fd() < 0) {
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) Pause();
        if (errno == ECONNABORTED || errno == EINTR) continue;
        return;
      }
      if (accepted.fd() >= fds_max_) {
        LogRejection();
        continue;  // Destroying `accepted` closes it.
      }
      ThreadExecutor& target = *executors_[next_++ % executors_.size()];
      auto deliver = [on_accept = on_accept_, socket = std::move(accepted), &target]() mutable {
        (*on_accept)(std::make_unique<TcpConnection>(std::move(socket), target));
      };
      if (&target == &accept_executor()) {
        deliver();
      } else {
        target.Post(std::move(deliver));
      }
    }
  }
  // The kernel assigns the lowest free descriptor, so a high number means that nearly all are in use.
  void LogRejection() {
    const MonoTime now = SteadyNow();
    ++rejected_;
    if (now < next_log_at_) return;
    log_.Warn(
        "rejecting connections: the remaining file descriptors are reserved for files; raise the open file "
        "limit (LimitNOFILE, ulimit -n) or close unused connections",
        {{"rejected", rejected_}, {"connection_fd_limit", fds_max_}});
    rejected_ = 0;
    next_log_at_ = now + kRejectionLogInterval;
  }
  void Pause() {
    event_del(event_);
    pause_ = accept_executor().PostAt(SteadyNow() + kAcceptPause, [this] {
      if (event_ != nullptr) event_add(event_, nullptr);
    });
  }

  Socket socket_;
  const std::vector<ThreadExecutor*> executors_;
  const AcceptHandler on_accept_;
  Logger& log_;
  const int fds_max_ = DescriptorsForConnections();
  int64_t rejected_ = 0;  // Connections rejected since the last log line.
  MonoTime next_log_at_{};
  std::atomic<bool> stopped_{false};
  event* event_ = nullptr;
  Timer pause_;
  size_t next_ = 0;
};

class TcpListener final : public Listener {
 public:
  TcpListener(std::shared_ptr<Acceptor> acceptor, Endpoint local)
      : acceptor_(std::move(acceptor)), local_(std::move(local)) {}
  ~TcpListener() override { acceptor_->Stop(); }
  const Endpoint& local() const override { return local_; }
  int64_t connections_max() const override { return DescriptorsForConnections(); }

 private:
  std::shared_ptr<Acceptor> acceptor_;
  Endpoint local_;
};

Result<Socket> ListenAt(const SocketAddress& host, const Endpoint& requested) {
  const SocketAddress address = host.WithPort(requested.port);
  return BindAndListen(address.get(), address.size, requested);
}

class TcpNetwork final : public Network {
 public:
  TcpNetwork(Logger& log, TcpNetworkOptions options)
      : log_(log), lookup_timeout_(options.lookup_timeout), resolver_(std::move(options.resolver)) {}

  Result<std::unique_ptr<Listener>> Listen(const ListenOptions& options, AcceptHandler on_accept) override {
    ORBITMQ_CHECK(!options.executors.empty(), "Listen needs an executor");
    std::vector<ThreadExecutor*> executors;
    for (Executor* executor : options.executors) executors.push_back(&LoopOf(*executor));
    const Endpoint& requested = options.address;
    const bool wildcard = requested.host.empty() || requested.host == "0.0.0.0";
    Result<SocketAddresses> addresses = wildcard ? ParseHostAddress("::") : LookUpHost(requested.host);
    if (!addresses.ok())
      return Status(StatusCode::kIoError, std::string(addresses.status().text()))
          .Annotate("cannot listen on " + requested.ToString());
    Result<Socket> socket = ListenAt(addresses->front(), requested);
    if (wildcard && !socket.ok() && socket.status().code() == StatusCode::kUnavailable) {
      // The machine has no IPv6.
      addresses = ParseHostAddress("0.0.0.0");
      if (addresses.ok()) socket = ListenAt(addresses->front(), requested);
    }
    if (!socket.ok()) {
      if (socket.status().code() != StatusCode::kUnavailable) return socket.status();
      return Status(StatusCode::kIoError, std::string(socket.status().text()));
    }
    SocketAddress local;
    local.size = sizeof(local.storage);
    getsockname(socket->fd(), reinterpret_cast<sockaddr*>(&local.storage), &local.size);
    Endpoint endpoint = EndpointOf(local.get());
    if (wildcard) endpoint.host = "0.0.0.0";
    auto acceptor =
        std::make_shared<Acceptor>(std::move(*socket), std::move(executors), std::move(on_accept), log_);
    if (!acceptor->accept_executor().Post([acceptor] { acceptor->Start(); }))
      return Status(StatusCode::kFailedPrecondition, "cannot listen: the executor is stopped");
    return std::unique_ptr<Listener>(std::make_unique<TcpListener>(std::move(acceptor), std::move(endpoint)));
  }

  void Connect(const Endpoint& to, Executor& on, Duration timeout,
               Completion<std::unique_ptr<Connection>> done) override {
    ThreadExecutor& loop = LoopOf(on);
    auto attempt = std::make_shared<ConnectAttempt>(to, loop, std::move(done));
    loop.Post([this, attempt = std::move(attempt), &loop, host = to.host, timeout] {
      if (auto literal = ParseHostAddress(host); literal.ok())
        return attempt->OnResolved(std::move(literal), timeout);
      attempt->SetDeadline(lookup_timeout_);
      const std::weak_ptr<ConnectAttempt> weak = attempt;
      resolver_.Resolve(
          {host, weak, [weak, mailbox = loop.mailbox(), timeout](Result<SocketAddresses> found) {
             mailbox->Post([weak, timeout, found = std::move(found)]() mutable {
               if (const auto alive = weak.lock()) alive->OnResolved(std::move(found), timeout);
             });
           }});
    });
  }

  void LookUp(const std::string& host, Executor& on, LookupHandler done) override {
    const auto& mailbox = LoopOf(on).mailbox();
    auto report = [mailbox, done = std::move(done)](Result<SocketAddresses> found) mutable {
      mailbox->Post([done = std::move(done), found = std::move(found)]() mutable {
        if (!found.ok()) return done(found.status());
        std::vector<std::string> hosts;
        for (const SocketAddress& address : *found) hosts.push_back(EndpointOf(address.get()).host);
        done(std::move(hosts));
      });
    };
    resolver_.Resolve({host, mailbox, std::move(report)});
  }

  bool IsResolving(const std::string& host) const override { return resolver_.IsResolving(host); }

 private:
  Logger& log_;
  const Duration lookup_timeout_;
  HostResolver resolver_;
};

}  // namespace

std::unique_ptr<Network> NewTcpNetwork(Logger& log, TcpNetworkOptions options) {
  return std::make_unique<TcpNetwork>(log, std::move(options));
}

}  // namespace orbitmq::net
