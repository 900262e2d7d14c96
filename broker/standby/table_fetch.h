// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>
#include <vector>

#include "broker/metadata/table_copy.h"
#include "common/base/endpoint.h"
#include "common/base/task.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "orbitmq/result.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::broker {

// Fetches tables sequentially from another broker of the replica group. The worker processes each table
// before the next one is requested, because decoding a large table is slow.
//
// Threads: everything on `loop`, except the functions of a CopyStep, which run on `worker`.
// Invariants: (1) one fetch runs at a time, and a new fetch stops the previous one; (2) a stopped fetch sends
// no more requests and does not call `on_done`, but finishes processing its current table.
class TableFetch final {
 public:
  struct Dependencies {
    Executor& loop;  // The RpcClient's loop.
    Executor& worker;
    net::RpcClient& rpc;
    Duration timeout{};  // Per request.
  };
  // `status` is OK, or the reason why `table`, the first that failed, could not be fetched. A table that the
  // other broker rejects or that is invalid does not affect the later ones; a request without a response ends
  // the fetch.
  using DoneCallback = UniqueFunction<void(const Status& status, std::string_view table)>;

  explicit TableFetch(Dependencies deps) : deps_(deps) {}

  // `tables` must not be empty.
  void Start(const Endpoint& from, std::vector<CopyStep> tables, DoneCallback on_done);
  void Stop();

 private:
  // Shared, because a worker task may outlive this object.
  using Tables = std::shared_ptr<std::vector<CopyStep>>;
  void Fetch(size_t index);
  void Call(size_t index, proto::Command request);
  void Apply(size_t index, proto::Command reply);
  void OnApplied(size_t index, const Status& status);
  void RecordFailure(size_t index, const Status& status);
  void FetchAfter(size_t index);
  void End();

  Dependencies deps_;
  Endpoint from_;
  Tables tables_;
  Status first_failure_;
  std::string_view failed_table_;
  DoneCallback on_done_;
  Lifetime fetch_lifetime_;  // From Start to Stop.
};

}  // namespace orbitmq::broker
