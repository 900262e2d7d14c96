// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/admin/admin_core.h"

namespace orbitmq::client {

// One administrative operation on the masters of a cluster. A replica group that fails takes no part in the
// later steps, and status() reports it.
//
// Threads: one application thread. Methods block.
class ClusterOperation final {
 public:
  using Names = std::set<std::string>;  // Names of replica groups.

  // Fetches the replica groups from the NameServers. Those without a master have already failed.
  static Result<ClusterOperation> Begin(AdminCore& core);

  AdminCore& core() const { return *core_; }
  const std::string& cluster() const { return cluster_; }
  // The replica groups that have not failed.
  Names healthy() const;
  // The address of a healthy replica group's master.
  const Endpoint& master(const std::string& name) const { return masters_.at(name); }

  // Sends a request to the masters of those `names` that are healthy, concurrently. Returns the successful
  // responses by replica group. Any error fails its replica group, except the wire code given to Tolerate.
  template <class Method, class... Args, class T = AdminRpc::ValueOf<Method>>
  std::map<std::string, T> Call(const Names& names, Method method, const Args&... args) {
    std::vector<std::string> called;
    std::vector<Endpoint> servers;
    for (const std::string& name : names) {
      if (failures_.contains(name)) continue;
      called.push_back(name);
      servers.push_back(master(name));
    }
    std::vector<Result<T>> results = core_->CallAll(method, servers, args...);
    std::map<std::string, T> responses;
    for (size_t i = 0; i < results.size(); ++i) {
      if (results[i].ok()) {
        responses.emplace(called[i], *std::move(results[i]));
      } else if (!tolerated_.contains(results[i].status().wire_code())) {
        Fail(called[i], results[i].status());
      }
    }
    tolerated_.clear();
    return responses;
  }
  // Makes the next Call treat `wire_code` as the absence of a response rather than as a failure.
  ClusterOperation& Tolerate(int32_t wire_code) {
    tolerated_.insert(wire_code);
    return *this;
  }
  void Fail(const std::string& name, Status status) { failures_.emplace(name, std::move(status)); }

  // Returns OK, or an error that lists the failed replica groups and has the first one's code.
  Status status() const;
  // Returns kNotFound for an object such as "topic 'Orders'".
  Status NotFound(std::string_view kind, std::string_view name) const;

 private:
  explicit ClusterOperation(AdminCore& core) : core_(&core) {}

  AdminCore* core_;
  std::string cluster_;
  std::map<std::string, Endpoint> masters_;
  std::map<std::string, Status> failures_;
  std::set<int32_t> tolerated_;
};

}  // namespace orbitmq::client
