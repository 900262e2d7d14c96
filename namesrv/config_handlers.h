// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "common/base/snapshot_cell.h"
#include "common/config/option_changes.h"
#include "common/env/env.h"
#include "namesrv/kv_config.h"
#include "namesrv/namesrv_options.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::namesrv {

// Handles requests for the KV config and for the NameServer's own options.
//
// Threads: all handlers run on `disk`, the only executor that changes the KV config and the options.
class ConfigHandlers final {
 public:
  ConfigHandlers(Env& env, Executor& disk, SnapshotCell<NamesrvOptions>& options, KvConfig& kv)
      : env_(env), disk_(disk), options_(options), kv_(kv), changes_(options.Get()->overrides) {}
  void AddTo(net::RpcServer& server);

 private:
  net::Response PutKv(const net::ServerRequest& request);
  net::Response GetKv(const net::ServerRequest& request) const;
  net::Response DeleteKv(const net::ServerRequest& request);
  net::Response ListKv(const net::ServerRequest& request) const;
  net::Response UpdateOptions(const net::ServerRequest& request);
  net::Response GetOptions(const net::ServerRequest& request) const;
  net::Response GetUnsavedOptions(const net::ServerRequest& request) const;

  Env& env_;
  Executor& disk_;
  SnapshotCell<NamesrvOptions>& options_;
  KvConfig& kv_;
  OptionChanges changes_;
};

OptionFiles OptionFilesOf(const NamesrvOptions& options);

}  // namespace orbitmq::namesrv
