// SPDX-License-Identifier: Apache-2.0
#include "test/sim/sim_network.h"

#include <algorithm>
#include <deque>
#include <optional>

#include "remoting/transport/transport.h"

namespace orbitmq::sim {

class SimConnection;

// A connection and its in-flight bytes. Side 0 is the client, side 1 the server.
struct SimNetwork::Link {
  struct Chunk {
    MonoTime arrives;
    std::string bytes;
  };
  struct Side {
    Endpoint address;
    Executor* executor = nullptr;
    SimConnection* object = nullptr;  // Null once its owner destroyed it, or its host was killed.
    std::deque<Chunk> incoming;       // FIFO; the front may arrive in the future.
    MonoTime last_arrival{};
    bool delivery_scheduled = false;
    bool peer_closed = false;  // The other end will send nothing more after `incoming`.
    Status close_reason;
    bool close_reported = false;
    size_t pending_out = 0;                        // Written by this side, not yet arrived at the other.
    std::optional<MonoTime> unacknowledged_since;  // Applies to data written by this side.
    bool killed = false;
  };
  Side sides[2];
  bool blackholed = false;
};

struct SimNetwork::Acceptor {
  ListenOptions options;
  AcceptHandler on_accept;
  size_t next_executor = 0;
};

class SimConnection final : public Connection, public net::Transport {
 public:
  SimConnection(SimNetwork& network, std::shared_ptr<SimNetwork::Link> link, int side)
      : network_(network), link_(std::move(link)), side_(side) {
    me().object = this;
  }
  ~SimConnection() override {
    me().object = nullptr;
    network_.CloseLink(link_, side_, true, "closed by the peer");
  }

  void Start(ConnectionEvents* events) override {
    events_ = events;
    network_.ScheduleDelivery(link_, side_);
  }
  void Write(BytesChain pieces) override {
    std::string bytes;
    bytes.reserve(ChainBytes(pieces));
    for (const Bytes& piece : pieces) bytes.append(piece.view());
    if (!bytes.empty() && !closing_) network_.Send(link_, side_, std::move(bytes));
  }
  size_t PendingBytes() const override { return link_->sides[side_].pending_out; }
  void PauseReading() override { paused_ = true; }
  void ResumeReading() override {
    paused_ = false;
    network_.ScheduleDelivery(link_, side_);
  }
  void CloseAfterFlush() override {
    closing_ = true;
    paused_ = false;  // Report the close even if the owner has paused reading.
    network_.CloseLink(link_, side_, true, "closed by the peer");
    me().peer_closed = true;  // This side stops reading too.
    me().incoming.clear();
    network_.ScheduleDelivery(link_, side_);
  }
  const Endpoint& local() const override { return link_->sides[side_].address; }
  const Endpoint& remote() const override { return link_->sides[1 - side_].address; }
  Executor& executor() const override { return *link_->sides[side_].executor; }

  Duration StalledFor() const override {
    const auto& since = link_->sides[side_].unacknowledged_since;
    const bool blocked = link_->blackholed || network_.Blocked(local().host, remote().host) ||
                         network_.Blocked(remote().host, local().host);
    return since && blocked ? network_.scheduler_.now() - *since : Duration::zero();
  }
  void EnableFastKeepalive() override {}  // Keepalive probes are not simulated.
  void Abort() override {
    paused_ = true;
    if (PendingBytes() > 0) network_.CloseLink(link_, side_, false, "connection reset by peer");
  }

  bool ready() const { return events_ != nullptr && !paused_; }
  bool closing() const { return closing_; }
  ConnectionEvents* events() const { return events_; }

  // Buffers `bytes` and calls OnInput. Returns false if the callback destroyed this object.
  bool Present(std::string_view bytes) {
    input_.append(bytes);
    std::shared_ptr<SimNetwork::Link> link = link_;  // OnInput may destroy `this`.
    const int side = side_;
    const size_t consumed = events_->OnInput(input_);
    if (link->sides[side].object == nullptr) return false;
    input_.erase(0, consumed);
    return true;
  }

 private:
  SimNetwork::Link::Side& me() { return link_->sides[side_]; }
  SimNetwork& network_;
  std::shared_ptr<SimNetwork::Link> link_;
  int side_;
  ConnectionEvents* events_ = nullptr;
  bool paused_ = false;
  bool closing_ = false;
  std::string input_;
};

class SimListener final : public Listener {
 public:
  SimListener(SimNetwork& network, Endpoint address) : network_(network), address_(std::move(address)) {}
  ~SimListener() override { network_.acceptors_.erase(address_); }
  const Endpoint& local() const override { return address_; }

 private:
  SimNetwork& network_;
  Endpoint address_;
};

class SimHostNetwork final : public Network {
 public:
  SimHostNetwork(SimNetwork& network, std::string host) : network_(network), host_(std::move(host)) {}

  Result<std::unique_ptr<Listener>> Listen(const ListenOptions& options, AcceptHandler on_accept) override {
    Endpoint address{host_, options.address.port};
    if (address.port == 0) address.port = network_.next_port_++;
    if (network_.acceptors_.contains(address)) {
      return Status(StatusCode::kAlreadyExists, "listen " + address.ToString() + ": address already in use");
    }
    auto acceptor = std::make_shared<SimNetwork::Acceptor>();
    acceptor->options = options;
    acceptor->on_accept = std::move(on_accept);
    network_.acceptors_[address] = std::move(acceptor);
    return std::unique_ptr<Listener>(std::make_unique<SimListener>(network_, address));
  }

  void Connect(const Endpoint& to, Executor& on, Duration timeout,
               Completion<std::unique_ptr<Connection>> done) override {
    ++network_.counters_.connects;
    const std::string host = network_.Resolve(host_, to.host);
    auto link = std::make_shared<SimNetwork::Link>();
    link->sides[0].address = Endpoint{host_, network_.next_port_++};
    link->sides[0].executor = &on;
    link->sides[1].address = Endpoint{host, to.port};
    const bool stalled = network_.Blocked(host_, host) || network_.Blocked(host, host_);
    const Duration after = stalled ? timeout : network_.DrawDelay() * 2;
    auto finish = [&network = network_, link, stalled, done = std::move(done)]() mutable {
      if (stalled) {
        done(
            Status(StatusCode::kUnavailable, "connect " + link->sides[1].address.ToString() + ": timed out"));
      } else {
        network.FinishConnect(link, std::move(done));
      }
    };
    on.PostAt(network_.scheduler_.now() + after, std::move(finish)).Detach();
  }

  void LookUp(const std::string& host, Executor& on, LookupHandler done) override {
    const auto records = network_.dns_records_.find(host);
    std::vector<std::string> hosts{network_.Resolve(host_, host)};
    if (records != network_.dns_records_.end()) hosts = records->second;
    on.Post([hosts, done = std::move(done)]() mutable {
      if (hosts.empty()) return done(Status(StatusCode::kUnavailable, "unknown host"));
      done(hosts);
    });
  }

 private:
  SimNetwork& network_;
  std::string host_;
};

SimNetwork::SimNetwork(Scheduler& scheduler, NetworkFaults faults)
    : scheduler_(scheduler), faults_(faults), random_(scheduler.random().Next()) {}
SimNetwork::~SimNetwork() = default;

std::unique_ptr<Network> SimNetwork::NewView(const std::string& host, const std::string& name) {
  names_[name] = host;
  return std::make_unique<SimHostNetwork>(*this, host);
}

std::string SimNetwork::Resolve(const std::string& own_host, const std::string& name) const {
  if (name == "127.0.0.1" || name == "localhost" || name == "::1") return own_host;
  const auto records = dns_records_.find(name);
  if (records != dns_records_.end() && !records->second.empty()) return records->second.front();
  const auto it = names_.find(name);
  return it == names_.end() ? name : it->second;
}

Duration SimNetwork::DrawDelay() {
  Duration delay(random_.Between(faults_.delay_min.count(), faults_.delay_max.count()));
  if (faults_.clog_one_in > 0 && random_.Chance(1, faults_.clog_one_in)) {
    ++counters_.clogs;
    delay += Duration(random_.Between(0, faults_.clog_max.count()));
  }
  return delay;
}

void SimNetwork::FinishConnect(const std::shared_ptr<Link>& link,
                               Completion<std::unique_ptr<Connection>> done) {
  const auto it = acceptors_.find(link->sides[1].address);
  if (it == acceptors_.end() || rejected_.contains(it->first)) {
    done(Status(StatusCode::kUnavailable,
                "connect " + link->sides[1].address.ToString() + ": Connection refused"));
    return;
  }
  std::shared_ptr<Acceptor> acceptor = it->second;
  const auto& executors = acceptor->options.executors;
  link->sides[1].executor = executors[acceptor->next_executor++ % executors.size()];
  std::erase_if(links_, [](const auto& weak) { return weak.expired(); });
  links_.push_back(link);
  // Create both ends now. The server sees the connection when its executor next runs.
  auto accepted = std::make_unique<SimConnection>(*this, link, 1);
  link->sides[1].executor->Post(
      [acceptor, accepted = std::move(accepted)]() mutable { (*acceptor->on_accept)(std::move(accepted)); });
  done(std::unique_ptr<Connection>(std::make_unique<SimConnection>(*this, link, 0)));
}

void SimNetwork::Send(const std::shared_ptr<Link>& link, int from_side, std::string bytes) {
  Link::Side& from = link->sides[from_side];
  Link::Side& to = link->sides[1 - from_side];
  if (to.peer_closed) return;
  from.pending_out += bytes.size();
  if (!from.unacknowledged_since) from.unacknowledged_since = scheduler_.now();
  Duration latency{};
  for (const auto& [host, extra] : latencies_) {
    if (host == from.address.host || host == to.address.host) latency += extra;
  }
  if (const auto bandwidth = bandwidths_.find(to.address.host); bandwidth != bandwidths_.end()) {
    constexpr size_t kSegmentBytes = 8192;
    to.last_arrival = std::max(to.last_arrival, scheduler_.now() + DrawDelay() + latency);
    for (size_t begin = 0; begin < bytes.size(); begin += kSegmentBytes) {
      std::string segment = bytes.substr(begin, kSegmentBytes);
      to.last_arrival += std::chrono::microseconds(segment.size() * 1'000'000 / bandwidth->second);
      to.incoming.push_back({to.last_arrival, std::move(segment)});
    }
    return ScheduleDelivery(link, 1 - from_side);
  }
  const uint64_t pieces = 1 + random_.Below(std::max<uint64_t>(1, faults_.chunks_max));
  size_t begin = 0;
  for (uint64_t i = 0; i < pieces && begin < bytes.size(); ++i) {
    const size_t rest = bytes.size() - begin;
    const size_t count = i + 1 == pieces ? rest : 1 + random_.Below(rest);
    // Keep chunks in order, regardless of their random delays.
    to.last_arrival = std::max(to.last_arrival, scheduler_.now() + DrawDelay() + latency);
    to.incoming.push_back({to.last_arrival, bytes.substr(begin, count)});
    ++counters_.chunks;
    begin += count;
  }
  ScheduleDelivery(link, 1 - from_side);
}

void SimNetwork::ScheduleDelivery(const std::shared_ptr<Link>& link, int to_side) {
  Link::Side& to = link->sides[to_side];
  if (to.delivery_scheduled || to.object == nullptr || to.killed || !to.object->ready()) return;
  MonoTime when = scheduler_.now();
  if (!to.incoming.empty()) {
    when = to.incoming.front().arrives;
  } else if (!to.peer_closed) {
    return;
  }
  to.delivery_scheduled = true;
  to.executor->PostAt(when, [this, link, to_side] { Deliver(link, to_side); }).Detach();
}

void SimNetwork::Deliver(const std::shared_ptr<Link>& link, int to_side) {
  Link::Side& to = link->sides[to_side];
  Link::Side& from = link->sides[1 - to_side];
  to.delivery_scheduled = false;
  if (to.object == nullptr || to.killed || !to.object->ready()) return;
  const std::string& from_host = from.address.host;
  if ((link->blackholed || blackholed_addresses_.contains(from_host)) && !to.object->closing()) return;
  if (!to.incoming.empty()) {
    if (Blocked(from_host, to.address.host)) return;  // Unblock reschedules the delivery.
    if (to.incoming.front().arrives <= scheduler_.now()) {
      Link::Chunk chunk = std::move(to.incoming.front());
      to.incoming.pop_front();
      from.pending_out -= std::min(from.pending_out, chunk.bytes.size());
      if (!Blocked(to.address.host, from_host)) {
        from.unacknowledged_since.reset();
        if (from.pending_out > 0) from.unacknowledged_since = scheduler_.now();
      }
      if (from.pending_out == 0 && from.object != nullptr && !from.killed) {
        from.executor->Post([link, side = 1 - to_side] {
          SimConnection* object = link->sides[side].object;
          if (object != nullptr && object->events() != nullptr) object->events()->OnDrained();
        });
      }
      if (!to.object->Present(chunk.bytes)) return;
    }
    ScheduleDelivery(link, to_side);
    return;
  }
  if (to.peer_closed && !to.close_reported) {
    to.close_reported = true;
    to.object->events()->OnClosed(to.close_reason);
  }
}

void SimNetwork::CloseLink(const std::shared_ptr<Link>& link, int by_side, bool graceful, const char* why) {
  Link::Side& other = link->sides[1 - by_side];
  if (!other.peer_closed) {
    other.peer_closed = true;
    other.close_reason = graceful ? Status() : Status(StatusCode::kUnavailable, why);
    if (!graceful) other.incoming.clear();
    // As on a real network, the peer does not see the close until the partition ends.
    if (!Blocked(link->sides[by_side].address.host, other.address.host)) ScheduleDelivery(link, 1 - by_side);
  }
}

void SimNetwork::KillHost(const std::string& host) {
  std::erase_if(acceptors_, [&](const auto& item) { return item.first.host == host; });
  for (const auto& weak : links_) {
    const std::shared_ptr<Link> link = weak.lock();
    if (link == nullptr) continue;
    for (int side = 0; side < 2; ++side) {
      if (link->sides[side].address.host != host || link->sides[side].killed) continue;
      link->sides[side].killed = true;
      CloseLink(link, side, false, "connection reset by peer");
    }
  }
}

void SimNetwork::Block(const std::string& from, const std::string& to) { blocked_.insert({from, to}); }

void SimNetwork::Unblock(const std::string& from, const std::string& to) {
  if (blocked_.erase({from, to}) == 0) return;
  for (const auto& weak : links_) {
    if (const std::shared_ptr<Link> link = weak.lock()) {
      ScheduleDelivery(link, 0);
      ScheduleDelivery(link, 1);
    }
  }
}

void SimNetwork::BlackholeSomeConnections(const std::string& host) {
  for (const auto& weak : links_) {
    const std::shared_ptr<Link> link = weak.lock();
    if (link == nullptr || (link->sides[0].address.host == host) == (link->sides[1].address.host == host))
      continue;
    link->blackholed = link->blackholed || random_.Chance(1, 2);
  }
}

void SimNetwork::RemoveAllFaults() {
  rejected_.clear();
  latencies_.clear();
  bandwidths_.clear();
  while (!blocked_.empty()) {
    const auto pair = *blocked_.begin();
    Unblock(pair.first, pair.second);
  }
}

bool SimNetwork::ResetRandomConnection() {
  std::vector<std::shared_ptr<Link>> live;
  for (const auto& weak : links_) {
    std::shared_ptr<Link> link = weak.lock();
    if (link == nullptr || link->sides[0].peer_closed || link->sides[1].peer_closed) continue;
    if (link->sides[0].address.host != link->sides[1].address.host) live.push_back(std::move(link));
  }
  if (live.empty()) return false;
  const std::shared_ptr<Link>& link = live[random_.Below(live.size())];
  ++counters_.resets;
  CloseLink(link, 0, false, "connection reset by peer");
  CloseLink(link, 1, false, "connection reset by peer");
  return true;
}

}  // namespace orbitmq::sim
