// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/env/network.h"
#include "test/sim/sim_scheduler.h"

namespace orbitmq::sim {

// Network behaviour that applies to all hosts. Partitions and resets are injected separately.
struct NetworkFaults {
  Duration delay_min = std::chrono::microseconds(20);
  Duration delay_max = std::chrono::microseconds(500);
  // One in this many chunks (0 = none) is delayed by up to `clog_max`, which reorders traffic across
  // connections.
  uint64_t clog_one_in = 200;
  Duration clog_max = std::chrono::milliseconds(80);
  // Each write is split at random points into at most this many chunks.
  uint64_t chunks_max = 3;
};

// The network between simulated hosts. Connections are ordered byte streams, split into chunks at random
// points. Faults: delays, congestion, one-way partitions, resets and refused connections.
//
// Threads: the simulator's.
class SimNetwork final {
 public:
  explicit SimNetwork(Scheduler& scheduler, NetworkFaults faults);
  ~SimNetwork();

  // Creates the Network of one process incarnation. `host` is its address ("10.0.0.1"); `name` resolves to
  // it.
  std::unique_ptr<Network> NewView(const std::string& host, const std::string& name);
  // Makes `name` resolve to these addresses. A connection to the name uses the first.
  void SetDnsRecords(const std::string& name, std::vector<std::string> hosts) {
    dns_records_[name] = std::move(hosts);
  }
  // Resets all connections of a killed host and frees its ports. The host's objects get no more callbacks.
  void KillHost(const std::string& host);

  // Stalls data from `from` to `to` until Unblock or RemoveAllFaults. New connections between them time out.
  void Block(const std::string& from, const std::string& to);
  void Unblock(const std::string& from, const std::string& to);
  // Makes new connections to this port fail with "connection refused", as a firewall might.
  void Reject(const Endpoint& port) { rejected_.insert(port); }
  void RemoveAllFaults();
  // Permanently drops all traffic to and from this address, including resets.
  void BlackholeAddress(const std::string& host) { blackholed_addresses_.insert(host); }
  // Permanently drops all traffic on about half of the host's established connections, as if a NAT had lost
  // their state. New connections work.
  void BlackholeSomeConnections(const std::string& host);
  // Delays all data to and from the host until RemoveAllFaults.
  void SetLatency(const std::string& host, Duration latency) { latencies_[host] = latency; }
  // Limits the rate at which each connection delivers data to the host, until RemoveAllFaults.
  void SetBandwidth(const std::string& host, size_t bytes_per_second) {
    bandwidths_[host] = bytes_per_second;
  }
  // Applies to all subsequent traffic.
  void SetFaults(const NetworkFaults& faults) { faults_ = faults; }
  bool Blocked(const std::string& from, const std::string& to) const {
    return blocked_.contains({from, to}) || blackholed_addresses_.contains(from) ||
           blackholed_addresses_.contains(to);
  }
  // Resets a random live connection between two hosts. Both ends see the reset, and in-flight bytes are lost.
  bool ResetRandomConnection();

  struct Counters {
    uint64_t connects = 0;
    uint64_t chunks = 0;
    uint64_t clogs = 0;
    uint64_t resets = 0;
  };
  const Counters& counters() const { return counters_; }

  struct Link;
  struct Acceptor;

 private:
  friend class SimHostNetwork;
  friend class SimConnection;
  friend class SimListener;
  Duration DrawDelay();
  std::string Resolve(const std::string& own_host, const std::string& name) const;
  void Send(const std::shared_ptr<Link>& link, int from_side, std::string bytes);
  void ScheduleDelivery(const std::shared_ptr<Link>& link, int to_side);
  void Deliver(const std::shared_ptr<Link>& link, int to_side);
  void CloseLink(const std::shared_ptr<Link>& link, int by_side, bool graceful, const char* why);
  void FinishConnect(const std::shared_ptr<Link>& link, Completion<std::unique_ptr<Connection>> done);

  Scheduler& scheduler_;
  NetworkFaults faults_;
  Random random_;
  Counters counters_;
  std::map<std::string, std::string> names_;  // Host name -> address.
  std::map<std::string, std::vector<std::string>> dns_records_;
  std::map<Endpoint, std::shared_ptr<Acceptor>> acceptors_;
  std::set<std::pair<std::string, std::string>> blocked_;
  std::set<std::string> blackholed_addresses_;
  std::map<std::string, Duration> latencies_;
  std::map<std::string, size_t> bandwidths_;
  std::set<Endpoint> rejected_;
  std::vector<std::weak_ptr<Link>> links_;
  uint16_t next_port_ = 40000;
};

}  // namespace orbitmq::sim
